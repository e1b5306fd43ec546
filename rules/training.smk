TEACHER = "results/training/teacher/{network}/{teacher}/model.pt"
FEATURES = "results/clustering/features/{features}/{teacher}/{dataset}/shard-{shard}.h5"


rule train_teacher:
    input:
        index=files(INDEX),
        frames=files(FRAMES),
        flow=files(FLOW),
        manifest=files(SPLIT),
        init_from=files("{init_from}"),
    output:
        out="results/training/teacher/{stage}/{labels}.{modality}.seed{seed}/model.pt",
        history="results/training/teacher/{stage}/{labels}.{modality}.seed{seed}/history.parquet",
    log:
        "logs/training/train_teacher/{stage}-{labels}.{modality}.seed{seed}.log",
    benchmark:
        "benchmarks/training/train_teacher/{stage}-{labels}.{modality}.seed{seed}.tsv"
    priority: in_table_order
    conda:
        ENVIRONMENT
    threads: TRAINING_THREADS
    resources:
        **on_gpus(),
    params:
        settings=settings_of(training.train_teacher),
        torchrun=torchrun,
    shell:
        "python {params.torchrun} -m pipelines.papers.training.train_teacher {params.settings}"
        " --index {input.index} --frames {input.frames} --flow {input.flow}"
        " --manifest {input.manifest} --init-from {input.init_from} --out {output.out}"
        " --history {output.history}"


rule extract_features:
    input:
        model=files(TEACHER),
        shard=files("results/{frames_or_flow}/{dataset}/shard-{shard}.h5"),
        stand_in=computed(flow.stand_in_for_frames),
    output:
        out="results/clustering/features/{stage}/{teacher}/{dataset}/shard-{shard}.h5",
    log:
        "logs/training/extract_features/{stage}-{teacher}-{dataset}-shard-{shard}.log",
    benchmark:
        "benchmarks/training/extract_features/{stage}-{teacher}-{dataset}-shard-{shard}.tsv"
    priority: in_table_order
    group:
        session.shard_group("extract_features")
    conda:
        ENVIRONMENT
    threads: NETWORK_THREADS
    resources:
        **growing(mem_mb=4000, runtime=720, gpus=1, has_loader=True),
    params:
        settings=settings_of(training.extract_features),
    shell:
        "python -m pipelines.features.clustering.extract_features {params.settings} --model {input.model}"
        " --shard {input.shard} --out {output.out}"


rule fit_clusters:
    input:
        features=files(FEATURES),
        source=SOURCE,
    output:
        out="results/clustering/clusters/{stage}/{teacher}/{source}/clusters.h5",
    log:
        "logs/training/fit_clusters/{stage}-{teacher}-{source}.log",
    benchmark:
        "benchmarks/training/fit_clusters/{stage}-{teacher}-{source}.tsv"
    priority: in_table_order
    conda:
        ENVIRONMENT
    threads: CPU_THREADS
    resources:
        **growing(mem_mb=4000, runtime=720, vectors_mb=computed(planned_work.units_mb)),
    params:
        settings=settings_of(training.fit_clusters),
    shell:
        "python -m pipelines.features.clustering.fit_clusters {params.settings} --features {input.features}"
        " --source {input.source} --out {output.out}"


rule assign_pseudolabels:
    input:
        features=files(FEATURES),
        source=SOURCE,
        clusters="results/clustering/clusters/{stage}/{teacher}/{source}/clusters.h5",
    output:
        out="results/clustering/clusters/{stage}/{teacher}/{source}/pseudolabels.parquet",
        diagnostics="results/clustering/clusters/{stage}/{teacher}/{source}/diagnostics.parquet",
    log:
        "logs/training/assign_pseudolabels/{stage}-{teacher}-{source}.log",
    benchmark:
        "benchmarks/training/assign_pseudolabels/{stage}-{teacher}-{source}.tsv"
    priority: in_table_order
    conda:
        ENVIRONMENT
    threads: COMPUTE["num_threads"]
    resources:
        **LONG,
    params:
        settings=settings_of(training.fit_clusters),
        version=results_version("assign_pseudolabels"),
    shell:
        "python -m pipelines.features.clustering.assign_pseudolabels {params.settings}"
        " --features {input.features} --source {input.source} --clusters {input.clusters}"
        " --out {output.out} --diagnostics {output.diagnostics}"


rule self_train:
    input:
        index=files(INDEX),
        frames=files(FRAMES),
        pseudolabels=files(
            "results/clustering/clusters/{clusters}/{teacher}/{source}/pseudolabels.parquet"
        ),
        init_from=files("{init_from}"),
    output:
        out="results/training/self_training/{stage}/{teacher}/{source}/model.pt",
        history="results/training/self_training/{stage}/{teacher}/{source}/history.parquet",
    log:
        "logs/training/self_train/{stage}-{teacher}-{source}.log",
    benchmark:
        "benchmarks/training/self_train/{stage}-{teacher}-{source}.tsv"
    priority: in_table_order
    conda:
        ENVIRONMENT
    threads: TRAINING_THREADS
    resources:
        **on_gpus(),
    params:
        settings=settings_of(training.self_train),
        torchrun=torchrun,
    shell:
        "python {params.torchrun} -m pipelines.papers.training.self_train {params.settings}"
        " --index {input.index} --frames {input.frames} --pseudolabels {input.pseudolabels}"
        " --init-from {input.init_from} --out {output.out} --history {output.history}"


rule distill_motion:
    input:
        index=files(INDEX),
        frames=files(FRAMES),
        flow=files(FLOW),
        teacher=files(TEACHER),
        source=SOURCE,
    output:
        out="results/training/distillation/{stage}/{teacher}/{source}/model.pt",
        history="results/training/distillation/{stage}/{teacher}/{source}/history.parquet",
    log:
        "logs/training/distill_motion/{stage}-{teacher}-{source}.log",
    benchmark:
        "benchmarks/training/distill_motion/{stage}-{teacher}-{source}.tsv"
    priority: in_table_order
    conda:
        ENVIRONMENT
    threads: TRAINING_THREADS
    resources:
        **on_gpus(),
    params:
        settings=settings_of(training.distill_motion),
        torchrun=torchrun,
    shell:
        "python {params.torchrun} -m pipelines.papers.training.distill_motion {params.settings}"
        " --index {input.index} --frames {input.frames} --flow {input.flow}"
        " --teacher {input.teacher} --source {input.source} --out {output.out}"
        " --history {output.history}"


rule train_supervised:
    input:
        index=files(INDEX),
        frames=files(FRAMES),
        source=SOURCE,
    output:
        out="results/training/supervised/{stage}/{source}/seed{seed}/model.pt",
        history="results/training/supervised/{stage}/{source}/seed{seed}/history.parquet",
    log:
        "logs/training/train_supervised/{stage}-{source}-seed{seed}.log",
    benchmark:
        "benchmarks/training/train_supervised/{stage}-{source}-seed{seed}.tsv"
    priority: in_table_order
    conda:
        ENVIRONMENT
    threads: TRAINING_THREADS
    resources:
        **on_gpus(),
    params:
        settings=settings_of(training.train_supervised),
        torchrun=torchrun,
    shell:
        "python {params.torchrun} -m pipelines.papers.training.train_supervised {params.settings}"
        " --index {input.index} --frames {input.frames} --source {input.source} --out {output.out}"
        " --history {output.history}"
