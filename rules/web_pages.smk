rule build_page:
    """Write a report, by build_page for clips or build_recording_page for recordings."""
    input:
        settings=settings_of(web_pages.build_page),
        # For clips, the table that compares methods, the predictions and the manifests. For
        # recordings, the cross-validated events.
        files=listed_by(web_pages.build_page, "files"),
    output:
        out=shown("results/{target}.html", "result", "Results", page="{target}"),
    log:
        "logs/web_pages/build_page/{target}.log",
    benchmark:
        "benchmarks/web_pages/build_page/{target}.tsv"
    wildcard_constraints:
        target="|".join(plan.settings.targets),
    conda:
        ENVIRONMENT
    threads: 2
    resources:
        **QUICK,
    params:
        command=command_of(web_pages.build_page),
    shell:
        "python -m pipelines.labs.web_pages.{params.command} {input.settings} --out {output.out}"


rule build_table5_page:
    input:
        settings=settings_of(web_pages.build_table5_page),
        table="results/{target}_table5.csv",
        runs="results/{target}_table5_runs.parquet",
        counts="results/{target}_table5_counts.csv",
        overlap="results/data/overlap/{target}.parquet",
        manifests=listed_by(web_pages.build_table5_page, "files"),
    output:
        out=shown("results/{target}_table5.html", "page", "Tables", table="{target}: table5"),
    log:
        "logs/web_pages/build_table5_page/{target}_table5.log",
    benchmark:
        "benchmarks/web_pages/build_table5_page/{target}_table5.tsv"
    conda:
        ENVIRONMENT
    resources:
        **QUICK,
    shell:
        "python -m pipelines.papers.tables.build_table5_page {input.settings} --table {input.table}"
        " --runs {input.runs} --counts {input.counts} --overlap {input.overlap}"
        " --out {output.out}"


rule choose_clips:
    input:
        settings=settings_of(web_pages.choose_clips),
        manifests_and_embeddings=listed_by(web_pages.choose_clips, "files"),
    output:
        # update() preserves labels that the user has entered.
        table=update("results/{target}_label_next.csv"),
        page="results/{target}_label_next.html",
    log:
        "logs/web_pages/choose_clips/{target}_label_next.log",
    benchmark:
        "benchmarks/web_pages/choose_clips/{target}_label_next.tsv"
    wildcard_constraints:
        target="|".join(plan.settings.targets),
    localrule: True
    conda:
        ENVIRONMENT
    shell:
        "python -m pipelines.labs.labelling.choose_clips {input.settings} --table {output.table}"
        " --page {output.page}"
