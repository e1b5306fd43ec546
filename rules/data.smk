rule generate_demo:
    input:
        settings=settings_of(data.generate_demo),
    output:
        annotations="results/data/{dataset}/annotations.csv",
    log:
        "logs/data/generate_demo/{dataset}.log",
    benchmark:
        "benchmarks/data/generate_demo/{dataset}.tsv"
    conda:
        ENVIRONMENT
    threads: 2
    resources:
        **QUICK,
    shell:
        "python -m pipelines.video.datasets.generate_demo {input.settings}"
        " --annotations {output.annotations} --threads {threads}"


rule generate_action_demo:
    input:
        settings=settings_of(data.generate_action_demo),
    output:
        report="results/data/{dataset}/action_demo.md",
    log:
        "logs/data/generate_action_demo/{dataset}.log",
    benchmark:
        "benchmarks/data/generate_action_demo/{dataset}.tsv"
    conda:
        ENVIRONMENT
    resources:
        **QUICK,
    shell:
        "python -m pipelines.video.datasets.generate_action_demo {input.settings} --report {output.report}"


rule list_action_boxes:
    input:
        settings=settings_of(data.list_action_boxes),
        generated=computed(data.generated_videos),
    output:
        out="results/data/{dataset}/action_boxes.parquet",
    log:
        "logs/data/list_action_boxes/{dataset}.log",
    benchmark:
        "benchmarks/data/list_action_boxes/{dataset}.tsv"
    conda:
        ENVIRONMENT
    resources:
        **QUICK,
    shell:
        "python -m pipelines.runner.datasets.list_action_boxes {input.settings} --out {output.out}"


rule build_manifest:
    input:
        settings=settings_of(data.build_manifest),
        probed=files(PROBED),
        problem_tables=files("results/data/{dataset}/problems/shard-{shard}.parquet"),
        generated=computed(data.generated_videos),
    output:
        out="results/data/{dataset}/manifest.parquet",
        problems="results/data/{dataset}/problems.parquet",
        report="results/data/{dataset}/report.md",
    log:
        "logs/data/build_manifest/{dataset}.log",
    benchmark:
        "benchmarks/data/build_manifest/{dataset}.tsv"
    localrule: True
    conda:
        ENVIRONMENT
    shell:
        "python -m pipelines.runner.datasets.build_manifest {input.settings} --probed {input.probed}"
        " --problem-tables {input.problem_tables} --out {output.out} --problems {output.problems}"
        " --report {output.report}"


rule select_split:
    """Write one file per split, so that editing a split re-runs only its own trainings."""
    input:
        settings=settings_of(data.select_split),
        probed=files(PROBED),
        problem_tables=files("results/data/{dataset}/problems/shard-{shard}.parquet"),
    output:
        out="results/data/{dataset}/splits/{split}.parquet",
    log:
        "logs/data/select_split/{dataset}-{split}.log",
    benchmark:
        "benchmarks/data/select_split/{dataset}-{split}.tsv"
    localrule: True
    conda:
        ENVIRONMENT
    shell:
        "python -m pipelines.runner.datasets.select_split {input.settings} --probed {input.probed}"
        " --problem-tables {input.problem_tables} --out {output.out}"


rule extract_thumbnails:
    input:
        videos=PROBED,
        frames="results/frames/{stage}/{dataset}/shard-{shard}.h5",
    output:
        out="results/frames/{stage}/{dataset}/thumbnails-{shard}.h5",
    log:
        "logs/data/extract_thumbnails/{stage}-{dataset}-shard-{shard}.log",
    benchmark:
        "benchmarks/data/extract_thumbnails/{stage}-{dataset}-shard-{shard}.tsv"
    conda:
        ENVIRONMENT
    resources:
        **SHARD,
    params:
        version=results_version("extract_thumbnails"),
        root=root,
    shell:
        "python -m pipelines.video.datasets.extract_thumbnails --videos {input.videos}"
        " --frames {input.frames} --root={params.root:q} --out {output.out}"


rule extract_test_thumbnails:
    input:
        manifest=SPLIT,
    output:
        out="results/data/{dataset}/test_thumbnails/{split}.h5",
    log:
        "logs/data/extract_test_thumbnails/{dataset}-{split}.log",
    benchmark:
        "benchmarks/data/extract_test_thumbnails/{dataset}-{split}.tsv"
    conda:
        ENVIRONMENT
    resources:
        **SHARD,
    params:
        version=results_version("extract_test_thumbnails"),
        root=root,
    shell:
        "python -m pipelines.video.datasets.extract_test_thumbnails --manifest {input.manifest}"
        " --split {wildcards.split} --root={params.root:q} --out {output.out}"


rule select_source:
    input:
        settings=settings_of(data.select_source),
        manifests=files("results/data/{splits}.parquet", data.select_source),
        tested=files("results/data/{tested}.parquet", data.select_source),
        test_thumbnails=files("results/data/{test_thumbnails}.h5", data.select_source),
        thumbnails=files("results/frames/{thumbnails}.h5", data.select_source),
    output:
        out="results/data/sources/{source}.parquet",
    log:
        "logs/data/select_source/{source}.log",
    benchmark:
        "benchmarks/data/select_source/{source}.tsv"
    localrule: True
    conda:
        ENVIRONMENT
    shell:
        "python -m pipelines.video.datasets.select_source {input.settings} --manifests {input.manifests}"
        " --tested {input.tested} --test-thumbnails {input.test_thumbnails}"
        " --thumbnails {input.thumbnails} --out {output.out}"


rule select_unscreened:
    """List a source without removing test footage; feature classifiers do that themselves."""
    input:
        manifests=computed(data.source_manifests),
    output:
        out="results/data/unscreened/{source}.parquet",
    log:
        "logs/data/select_unscreened/{source}.log",
    benchmark:
        "benchmarks/data/select_unscreened/{source}.tsv"
    localrule: True
    conda:
        ENVIRONMENT
    params:
        version=results_version("select_unscreened"),
        parts=computed(data.unscreened_parts),
        withheld=computed(data.withheld_list),
    shell:
        "python -m pipelines.video.datasets.select_unscreened --parts={params.parts:q}"
        " --withheld {params.withheld} --manifests {input.manifests} --out {output.out}"


rule report_overlap:
    """List the test videos that also occur in the sources or the training set."""
    input:
        settings=settings_of(data.report_overlap),
        target=files("results/data/{dataset}/manifest.parquet", data.report_overlap),
        sources=files("results/data/{sources}/manifest.parquet", data.report_overlap),
    output:
        out="results/data/overlap/{target}.parquet",
    log:
        "logs/data/report_overlap/{target}.log",
    benchmark:
        "benchmarks/data/report_overlap/{target}.tsv"
    wildcard_constraints:
        target=patterns["target"] + f"({data.NO_SOURCE})?",
    localrule: True
    conda:
        ENVIRONMENT
    shell:
        "python -m pipelines.video.datasets.report_overlap {input.settings} --target {input.target}"
        " --sources {input.sources} --out {output.out}"
