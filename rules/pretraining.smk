rule pretrain:
    """Train a recipe on a source's videos without their labels."""
    input:
        # The inputs `watched_*`: labelled videos for the k-NN monitor.
        unpack(computed(monitor.monitor_inputs)),
        index=files(INDEX),
        frames=files(FRAMES),
        flow=files(FLOW),
        edges=files("results/motion/edges/{edges}/{dataset}/shard-{shard}.h5"),
        # Require the index, since building it fails if too many videos lack motion maps.
        edge_index=files("results/motion/edges/{edges}/{dataset}/index.parquet"),
        source=SOURCE,
        init_from=files("{init_from}"),
        assignments=files("results/clustering/vectors/{clusters}/{source}/assignments.parquet"),
        vectors=files(VECTORS),
        image_network=files(IMAGE_NETWORK),
        image_features=files(
            "results/image_teacher/features/{image_features}/{dataset}/shard-{shard}.h5"
        ),
    output:
        out="results/pretraining/{stage}/{recipe}/{source}/seed{seed}/model.pt",
        history="results/pretraining/{stage}/{recipe}/{source}/seed{seed}/history.parquet",
    log:
        "logs/pretraining/pretrain/{stage}-{recipe}-{source}-seed{seed}.log",
    benchmark:
        "benchmarks/pretraining/pretrain/{stage}-{recipe}-{source}-seed{seed}.tsv"
    priority: in_table_order
    conda:
        ENVIRONMENT
    threads: loader_threads(NETWORK_MB, COMPUTE["num_processes"], computed(planned_work.vectors_mb))
    resources:
        **on_gpus(vectors_mb=computed(planned_work.vectors_mb)),
    params:
        settings=settings_of(pretraining.pretrain),
        command=command_of(pretraining.pretrain),
        torchrun=torchrun,
        monitor=uncompared(monitor.monitor_files),
    shell:
        "python {params.torchrun} -m pipelines.papers.pretraining.{params.command} {params.settings}"
        " --index {input.index} --frames {input.frames} --flow {input.flow} --edges {input.edges}"
        " --source {input.source} --init-from {input.init_from} --assignments {input.assignments}"
        " --vectors {input.vectors} --watched-manifest {params.monitor[watched_manifest]}"
        " --watched-index {params.monitor[watched_index]}"
        " --watched-frames {params.monitor[watched_frames]}"
        " --image-network {input.image_network} --image-features {input.image_features}"
        " --out {output.out} --history {output.history}"


rule export_network:
    """Write the folder of `motion pretrain`, from the target `{pool}_pretrain`."""
    input:
        settings=settings_of(exports.export_network),
        model=listed_by(exports.export_network, "model"),
    output:
        out="results/{pool}_{pretext}/model.pt",
        frames_file="results/{pool}_{pretext}/frames.json",
        card="results/{pool}_{pretext}/README.md",
    log:
        "logs/pretraining/export_network/{pool}_{pretext}.log",
    benchmark:
        "benchmarks/pretraining/export_network/{pool}_{pretext}.tsv"
    localrule: True
    conda:
        ENVIRONMENT
    shell:
        "python -m pipelines.papers.pretraining.export_network {input.settings} --model {input.model}"
        " --out {output.out} --frames-file {output.frames_file} --card {output.card}"


rule record_pretraining:
    input:
        settings=settings_of(exports.record_pretraining),
        model="results/{pool}_{pretext}/model.pt",
        curve=listed_by(exports.record_pretraining, "curve"),
        source_list=listed_by(exports.record_pretraining, "source_list"),
        manifests=listed_by(exports.record_pretraining, "manifests"),
        labelled=listed_by(exports.record_pretraining, "labelled"),
    output:
        out="results/{pool}_{pretext}/videos.parquet",
        curve_file="results/{pool}_{pretext}/training.png",
    log:
        "logs/pretraining/record_pretraining/{pool}_{pretext}.log",
    benchmark:
        "benchmarks/pretraining/record_pretraining/{pool}_{pretext}.tsv"
    localrule: True
    conda:
        ENVIRONMENT
    shell:
        "python -m pipelines.papers.pretraining.record_pretraining {input.settings} --model {input.model}"
        " --curve {input.curve} --source-list {input.source_list} --manifests {input.manifests}"
        " --labelled {input.labelled} --out {output.out} --curve-file {output.curve_file}"


rule fetch_image_network:
    output:
        out="results/image_teacher/network/{stage}/network.safetensors",
    log:
        "logs/pretraining/fetch_image_network/{stage}.log",
    benchmark:
        "benchmarks/pretraining/fetch_image_network/{stage}.tsv"
    # Run early, so that a failed download is reported before any training starts.
    priority: 200
    localrule: True
    conda:
        ENVIRONMENT
    params:
        settings=settings_of(pretraining.fetch_image_network),
    shell:
        "python -m pipelines.papers.pretraining.fetch_image_network {params.settings} --out {output.out}"


rule encode_frames:
    input:
        videos=PROBED,
        network=files(IMAGE_NETWORK),
    output:
        out="results/image_teacher/features/{stage}/{dataset}/shard-{shard}.h5",
        skipped="results/image_teacher/features/{stage}/{dataset}/skipped/shard-{shard}.parquet",
    log:
        "logs/pretraining/encode_frames/{stage}-{dataset}-shard-{shard}.log",
    benchmark:
        "benchmarks/pretraining/encode_frames/{stage}-{dataset}-shard-{shard}.tsv"
    group:
        session.shard_group("encode_frames")
    conda:
        ENVIRONMENT
    threads: NETWORK_THREADS
    resources:
        **NETWORK,
    params:
        settings=settings_of(pretraining.encode_frames),
        root=root,
    shell:
        "python -m pipelines.papers.pretraining.encode_frames {params.settings} --videos {input.videos}"
        " --root={params.root:q} --network {input.network} --out {output.out}"
        " --skipped {output.skipped}"


rule fetch_weights:
    """Download RAFT or a published encoder, so that compute nodes need no internet."""
    output:
        out=temp(downloads.FLAG),
    log:
        "logs/pretraining/fetch_weights/{published}-{need}-{consumer}.log",
    benchmark:
        "benchmarks/pretraining/fetch_weights/{published}-{need}-{consumer}.tsv"
    priority: 200
    localrule: True
    conda:
        ENVIRONMENT
    params:
        version=results_version("fetch_weights"),
    shell:
        "python -m pipelines.papers.pretraining.fetch_weights --name {wildcards.published}"
        " --need {wildcards.need} --out {output.out}"


rule import_weights:
    input:
        download=download_for(pretraining.import_weights),
    output:
        out="results/pretraining/weights/{stage}/{weights}.pt",
    log:
        "logs/pretraining/import_weights/{stage}-{weights}.log",
    benchmark:
        "benchmarks/pretraining/import_weights/{stage}-{weights}.tsv"
    conda:
        ENVIRONMENT
    resources:
        **QUICK,
    params:
        settings=settings_of(pretraining.import_weights),
    shell:
        "python -m pipelines.papers.pretraining.import_weights {params.settings} --out {output.out}"
