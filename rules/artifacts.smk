rule extract_images:
    """Compute the images of `motion extract`."""
    input:
        videos=PROBED,
        download=download_for(artifacts.extract_images),
    output:
        out="results/images/{stage}/{images}/{dataset}/shard-{shard}.h5",
        skipped="results/images/{stage}/{images}/{dataset}/skipped/shard-{shard}.parquet",
    log:
        "logs/artifacts/extract_images/{stage}-{images}-{dataset}-shard-{shard}.log",
    benchmark:
        "benchmarks/artifacts/extract_images/{stage}-{images}-{dataset}-shard-{shard}.tsv"
    priority: computed(artifacts.images_priority)
    group:
        session.shard_group("extract_images")
    conda:
        ENVIRONMENT
    threads: flow_threads
    resources:
        **flow_resources(mem_mb=4000),
    params:
        settings=settings_of(artifacts.extract_images),
        root=root,
    shell:
        "python -m pipelines.features.artifacts.extract_images {params.settings} --videos {input.videos}"
        " --root={params.root:q} --out {output.out} --skipped {output.skipped}"


rule index_artifact:
    """List one artifact of a whole dataset. `owner` is a preset or a target."""
    input:
        settings=settings_of(artifacts.index_artifact),
        stored=listed_by(artifacts.index_artifact, "stored"),
        skipped_tables=listed_by(artifacts.index_artifact, "skipped"),
        stand_in=computed(artifacts.stand_in_for_deleted),
    output:
        out="results/artifacts/{owner}/{dataset}/{artifact}.parquet",
        skipped="results/artifacts/{owner}/{dataset}/skipped/{artifact}.parquet",
    log:
        "logs/artifacts/index_artifact/{owner}-{dataset}-{artifact}.log",
    benchmark:
        "benchmarks/artifacts/index_artifact/{owner}-{dataset}-{artifact}.tsv"
    localrule: True
    conda:
        ENVIRONMENT
    shell:
        "python -m pipelines.features.artifacts.index_artifact {input.settings} --stored {input.stored}"
        " --skipped-tables {input.skipped_tables} --out {output.out} --skipped {output.skipped}"
