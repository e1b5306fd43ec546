checkpoint compare_methods:
    input:
        settings=settings_of(tables.compare_methods),
        videos=files("results/data/{dataset}/manifest.parquet", tables.compare_methods),
        predictions=listed_by(tables.compare_methods, "predictions"),
    output:
        out="results/{target}.csv",
    log:
        "logs/tables/compare_methods/{target}.log",
    benchmark:
        "benchmarks/tables/compare_methods/{target}.tsv"
    wildcard_constraints:
        target="|".join(plan.settings.targets),
    localrule: True
    conda:
        ENVIRONMENT
    shell:
        "python -m pipelines.papers.tables.compare_methods {input.settings} --videos {input.videos}"
        " --out {output.out}"


rule build_table:
    input:
        settings=settings_of(tables.build_table),
        overlap=files("results/data/overlap/{tested}.parquet", tables.build_table),
        manifest=listed_by(tables.build_table, "manifest"),
        # The predictions of each row, split and seed, which the rule test_model makes.
        runs=listed_by(tables.build_table, "runs"),
    output:
        out=shown(
            "results/{target}_{table}.csv", "table", "Tables", table="{target}: {table}, as CSV"
        ),
        runs="results/{target}_{table}_runs.parquet",
        markdown="results/{target}_{table}.md",
        counts="results/{target}_{table}_counts.csv",
    log:
        "logs/tables/build_table/{target}_{table}.log",
    benchmark:
        "benchmarks/tables/build_table/{target}_{table}.tsv"
    localrule: True
    conda:
        ENVIRONMENT
    shell:
        "python -m pipelines.papers.tables.build_table {input.settings} --overlap {input.overlap}"
        " --out {output.out} --runs {output.runs} --markdown {output.markdown}"
        " --counts {output.counts}"


rule build_latex_table:
    input:
        settings=settings_of(table_names.build_latex_table),
        table="results/{target}_{table}.csv",
        counts="results/{target}_{table}_counts.csv",
        overlap=files("results/data/overlap/{tested}.parquet", tables.build_table),
    output:
        out="results/{target}_{table}.tex",
    log:
        "logs/tables/build_latex_table/{target}_{table}.log",
    benchmark:
        "benchmarks/tables/build_latex_table/{target}_{table}.tsv"
    localrule: True
    conda:
        ENVIRONMENT
    shell:
        "python -m pipelines.papers.tables.build_latex_table {input.settings} --table {input.table}"
        " --counts {input.counts} --overlap {input.overlap} --out {output.out}"


rule collect_tables:
    input:
        settings=settings_of(tables.collect_tables),
        tables=files("results/{target}_{table}.csv", tables.collect_tables),
        curves=files("results/figures/curves/{target}/{curve}.png", tables.collect_tables),
    output:
        out="results/{target}_all_tables.md",
    log:
        "logs/tables/collect_tables/{target}.log",
    benchmark:
        "benchmarks/tables/collect_tables/{target}.tsv"
    localrule: True
    conda:
        ENVIRONMENT
    shell:
        "python -m pipelines.papers.tables.collect_tables {input.settings} --tables {input.tables}"
        " --out {output.out}"


rule build_summary:
    input:
        settings=settings_of(tables.build_summary),
        tables=listed_by(tables.build_summary, "tables"),
        runs=listed_by(tables.build_summary, "runs"),
    output:
        out=shown("results/{target}_summary.md", "summary", "Tables", table="{target}: summary"),
    log:
        "logs/tables/build_summary/{target}_summary.log",
    benchmark:
        "benchmarks/tables/build_summary/{target}_summary.tsv"
    conda:
        ENVIRONMENT
    resources:
        **QUICK,
    shell:
        "python -m pipelines.papers.tables.build_summary {input.settings} --out {output.out}"


rule render_page:
    input:
        markdown="results/{target}_{page}.md",
        figure=computed(tables.page_figure),
    output:
        out=shown("results/{target}_{page}.html", "page", "Tables", table="{target}: {page}"),
    log:
        "logs/tables/render_page/{target}_{page}.log",
    benchmark:
        "benchmarks/tables/render_page/{target}_{page}.tsv"
    conda:
        ENVIRONMENT
    resources:
        **QUICK,
    params:
        version=results_version("render_page"),
    shell:
        "python -m pipelines.papers.tables.render_page --markdown {input.markdown}"
        " --figure {input.figure} --out {output.out}"


rule build_sweep:
    input:
        settings=settings_of(tables.build_sweep),
        runs=listed_by(tables.build_sweep, "runs"),
    output:
        out="results/{sweep}_sweep.csv",
    log:
        "logs/tables/build_sweep/{sweep}_sweep.log",
    benchmark:
        "benchmarks/tables/build_sweep/{sweep}_sweep.tsv"
    localrule: True
    conda:
        ENVIRONMENT
    shell:
        "python -m pipelines.papers.tables.build_sweep {input.settings} --out {output.out}"


rule build_plan:
    input:
        settings=settings_of(session.forecast.build_plan),
    output:
        out="results/{target}_plan.csv",
    log:
        "logs/tables/build_plan/{target}_plan.log",
    benchmark:
        "benchmarks/tables/build_plan/{target}_plan.tsv"
    localrule: True
    conda:
        ENVIRONMENT
    shell:
        "python -m pipelines.runner.costs.build_plan {input.settings} --out {output.out}"
