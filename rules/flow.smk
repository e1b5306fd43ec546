rule extract_flow:
    """Compute flow from stored frames or, if those are H.264, from the videos."""
    input:
        frames=files("results/frames/{frames}/{dataset}/shard-{shard}.h5"),
        videos=files("results/data/{dataset}/{probed}/shard-{shard}.parquet"),
        download=download_for(flow.extract_flow),
        stand_in=computed(flow.stand_in_for_frames),
    output:
        out="results/motion/flow/{stage}/{dataset}/shard-{shard}.h5",
    log:
        "logs/flow/extract_flow/{stage}-{dataset}-shard-{shard}.log",
    benchmark:
        "benchmarks/flow/extract_flow/{stage}-{dataset}-shard-{shard}.tsv"
    priority: small_datasets_first()
    group:
        session.shard_group("extract_flow")
    conda:
        ENVIRONMENT
    threads: flow_threads
    resources:
        **flow_resources(mem_mb=2000),
    params:
        settings=settings_of(flow.extract_flow),
        root=root,
    shell:
        "python -m pipelines.features.flow.extract_flow {params.settings} --frames {input.frames}"
        " --videos {input.videos} --root={params.root:q} --out {output.out}"


rule extract_edges:
    """Compute motion maps from stored frames or, if their `size` is set, from the videos."""
    input:
        frames=files(FRAMES),
        videos=files("results/data/{dataset}/{probed}/shard-{shard}.parquet"),
        download=download_for(flow.extract_edges),
        stand_in=computed(flow.stand_in_for_frames),
    output:
        out="results/motion/edges/{stage}/{dataset}/shard-{shard}.h5",
        skipped="results/motion/edges/{stage}/{dataset}/skipped/shard-{shard}.parquet",
    log:
        "logs/flow/extract_edges/{stage}-{dataset}-shard-{shard}.log",
    benchmark:
        "benchmarks/flow/extract_edges/{stage}-{dataset}-shard-{shard}.tsv"
    # After the flow: on a GPU, only consecutive jobs of one rule share a process.
    priority: small_datasets_first(bonus=-0.25)
    group:
        session.shard_group("extract_edges")
    conda:
        ENVIRONMENT
    threads: flow_threads
    resources:
        **flow_resources(mem_mb=4000),
    params:
        settings=settings_of(flow.extract_edges),
        root=root,
    shell:
        "python -m pipelines.features.flow.extract_edges {params.settings} --frames {input.frames}"
        " --videos {input.videos} --root={params.root:q} --out {output.out}"
        " --skipped {output.skipped}"


rule index_edges:
    input:
        shards=files("results/motion/edges/{stage}/{dataset}/shard-{shard}.h5"),
        skipped_tables=files("results/motion/edges/{stage}/{dataset}/skipped/shard-{shard}.parquet"),
    output:
        out="results/motion/edges/{stage}/{dataset}/index.parquet",
        skipped="results/motion/edges/{stage}/{dataset}/skipped.parquet",
    log:
        "logs/flow/index_edges/{stage}-{dataset}.log",
    benchmark:
        "benchmarks/flow/index_edges/{stage}-{dataset}.tsv"
    localrule: True
    conda:
        ENVIRONMENT
    params:
        version=results_version("index_edges"),
    shell:
        "python -m pipelines.features.flow.index_edges --shards {input.shards}"
        " --skipped-tables {input.skipped_tables} --out {output.out} --skipped {output.skipped}"
