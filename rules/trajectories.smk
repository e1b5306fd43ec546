BOXES = "results/trajectories/boxes/{boxes}/{dataset}/shard-{shard}.parquet"
TRACKS = "results/trajectories/tracks/{tracks}/{dataset}/shard-{shard}.h5"
UNTRACKED = "results/trajectories/tracks/{tracks}/{dataset}/skipped/shard-{shard}.parquet"


rule detect_people:
    """Detect people, to exclude them from camera motion estimation."""
    input:
        videos=PROBED,
        weights_or_boxes=computed(person_boxes.people_file),
    output:
        out="results/trajectories/boxes/{stage}/{dataset}/shard-{shard}.parquet",
        skipped="results/trajectories/boxes/{stage}/{dataset}/skipped/shard-{shard}.parquet",
    log:
        "logs/trajectories/detect_people/{stage}-{dataset}-shard-{shard}.log",
    benchmark:
        "benchmarks/trajectories/detect_people/{stage}-{dataset}-shard-{shard}.tsv"
    priority: small_datasets_first()
    conda:
        ENVIRONMENT
    resources:
        **SHARD,
    params:
        settings=settings_of(trajectories.detect_people),
        root=root,
    shell:
        "python -m pipelines.features.trajectories.detect_people {params.settings} --videos {input.videos}"
        " --root={params.root:q} --out {output.out} --skipped {output.skipped}"


rule track_trajectories:
    """Store all trajectories, which are many times larger than the videos."""
    input:
        videos=PROBED,
        boxes=files(BOXES),
    output:
        out="results/trajectories/tracks/{stage}/{dataset}/shard-{shard}.h5",
        skipped="results/trajectories/tracks/{stage}/{dataset}/skipped/shard-{shard}.parquet",
    log:
        "logs/trajectories/track_trajectories/{stage}-{dataset}-shard-{shard}.log",
    benchmark:
        "benchmarks/trajectories/track_trajectories/{stage}-{dataset}-shard-{shard}.tsv"
    priority: small_datasets_first()
    conda:
        ENVIRONMENT
    resources:
        **preprocessing(mem_mb=3000),
    params:
        settings=settings_of(trajectories.track_trajectories),
        root=root,
    shell:
        "python -m pipelines.features.trajectories.track_trajectories {params.settings}"
        " --videos {input.videos} --boxes {input.boxes} --root={params.root:q} --out {output.out}"
        " --skipped {output.skipped}"


rule index_tracks:
    input:
        shards=files("results/trajectories/tracks/{stage}/{dataset}/shard-{shard}.h5"),
        skipped_tables=files(
            "results/trajectories/tracks/{stage}/{dataset}/skipped/shard-{shard}.parquet"
        ),
    output:
        out="results/trajectories/tracks/{stage}/{dataset}/index.parquet",
        skipped="results/trajectories/tracks/{stage}/{dataset}/skipped.parquet",
    log:
        "logs/trajectories/index_tracks/{stage}-{dataset}.log",
    benchmark:
        "benchmarks/trajectories/index_tracks/{stage}-{dataset}.tsv"
    localrule: True
    conda:
        ENVIRONMENT
    params:
        version=results_version("index_tracks"),
    shell:
        "python -m pipelines.features.trajectories.index_tracks --shards {input.shards}"
        " --skipped-tables {input.skipped_tables} --out {output.out} --skipped {output.skipped}"


rule sample_descriptors:
    input:
        videos=PROBED,
        boxes=files(BOXES),
        stored_tracks=files(TRACKS),
        untracked=files(UNTRACKED),
        source=SOURCE,
    output:
        out="results/encoding/samples/{stage}/{source}/{dataset}/shard-{shard}.h5",
        skipped="results/encoding/samples/{stage}/{source}/{dataset}/skipped/shard-{shard}.parquet",
    log:
        "logs/trajectories/sample_descriptors/{stage}-{source}-{dataset}-shard-{shard}.log",
    benchmark:
        "benchmarks/trajectories/sample_descriptors/{stage}-{source}-{dataset}-shard-{shard}.tsv"
    priority: small_datasets_first()
    conda:
        ENVIRONMENT
    resources:
        **SHARD,
    params:
        settings=settings_of(trajectories.sample_descriptors),
        root=root,
    shell:
        "python -m pipelines.features.trajectories.sample_descriptors {params.settings}"
        " --videos {input.videos} --boxes {input.boxes} --stored-tracks {input.stored_tracks}"
        " --untracked {input.untracked} --source {input.source} --root={params.root:q}"
        " --out {output.out} --skipped {output.skipped}"


rule fit_encoder:
    input:
        samples=files("results/encoding/samples/{samples}/{source}/{dataset}/shard-{shard}.h5"),
        skipped_tables=files(
            "results/encoding/samples/{samples}/{source}/{dataset}/skipped/shard-{shard}.parquet"
        ),
    output:
        out="results/encoding/encoder/{stage}/{source}.h5",
    log:
        "logs/trajectories/fit_encoder/{stage}-{source}.log",
    benchmark:
        "benchmarks/trajectories/fit_encoder/{stage}-{source}.tsv"
    priority: in_table_order
    conda:
        ENVIRONMENT
    threads: COMPUTE["num_threads"]
    resources:
        **growing(mem_mb=4000, runtime=720),
    params:
        settings=settings_of(trajectories.fit_encoder),
    shell:
        "python -m pipelines.features.trajectories.fit_encoder {params.settings} --samples {input.samples}"
        " --skipped-tables {input.skipped_tables} --out {output.out}"


rule encode_fisher:
    input:
        videos=PROBED,
        boxes=files(BOXES),
        stored_tracks=files(TRACKS),
        untracked=files(UNTRACKED),
        encoder=files("results/encoding/encoder/{encoder}/{source}.h5"),
    output:
        out="results/encoding/vectors/{stage}/{source}/{dataset}/shard-{shard}.h5",
        skipped="results/encoding/vectors/{stage}/{source}/{dataset}/skipped/shard-{shard}.parquet",
    log:
        "logs/trajectories/encode_fisher/{stage}-{source}-{dataset}-shard-{shard}.log",
    benchmark:
        "benchmarks/trajectories/encode_fisher/{stage}-{source}-{dataset}-shard-{shard}.tsv"
    priority: small_datasets_first()
    conda:
        ENVIRONMENT
    resources:
        **SHARD,
    params:
        settings=settings_of(trajectories.encode_fisher),
        root=root,
    shell:
        "python -m pipelines.features.trajectories.encode_fisher {params.settings} --videos {input.videos}"
        " --boxes {input.boxes} --stored-tracks {input.stored_tracks} --untracked {input.untracked}"
        " --encoder {input.encoder} --root={params.root:q} --out {output.out}"
        " --skipped {output.skipped}"


rule cluster_vectors:
    input:
        vectors=files(VECTORS),
        skipped_tables=files(
            "results/encoding/vectors/{vectors}/{whole_source}/{dataset}/skipped/shard-{shard}.parquet"
        ),
        source=SOURCE,
    output:
        out="results/clustering/vectors/{stage}/{source}/clusters.h5",
        assignments="results/clustering/vectors/{stage}/{source}/assignments.parquet",
        diagnostics="results/clustering/vectors/{stage}/{source}/diagnostics.parquet",
    log:
        "logs/trajectories/cluster_vectors/{stage}-{source}.log",
    benchmark:
        "benchmarks/trajectories/cluster_vectors/{stage}-{source}.tsv"
    priority: in_table_order
    conda:
        ENVIRONMENT
    threads: CPU_THREADS
    resources:
        **growing(mem_mb=8000, runtime=720, vectors_mb=computed(planned_work.vectors_mb)),
    params:
        settings=settings_of(trajectories.cluster_vectors),
    shell:
        "python -m pipelines.features.clustering.cluster_vectors {params.settings}"
        " --vectors {input.vectors} --skipped-tables {input.skipped_tables} --source {input.source}"
        " --out {output.out} --assignments {output.assignments} --diagnostics {output.diagnostics}"
