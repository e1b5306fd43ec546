BOXES_OF_ACTIONS = "results/data/{dataset}/action_boxes.parquet"


rule finetune:
    input:
        index=files(INDEX),
        frames=files(FRAMES),
        flow=files(FLOW),
        manifest=files(SPLIT),
        init_from=files("{init_from}"),
        teacher=files("{teacher_model}"),
    output:
        out="results/evaluation/{stage}/{method}/{split}/seed{seed}/model.pt",
        history="results/evaluation/{stage}/{method}/{split}/seed{seed}/history.parquet",
    log:
        "logs/evaluation/finetune/{stage}-{method}-{split}-seed{seed}.log",
    benchmark:
        "benchmarks/evaluation/finetune/{stage}-{method}-{split}-seed{seed}.tsv"
    priority: in_table_order
    conda:
        ENVIRONMENT
    threads: TRAINING_THREADS
    resources:
        **on_gpus(),
    params:
        settings=settings_of(evaluation.finetune),
        torchrun=torchrun,
    shell:
        "python {params.torchrun} -m pipelines.papers.training.finetune {params.settings}"
        " --index {input.index} --frames {input.frames} --flow {input.flow}"
        " --manifest {input.manifest} --init-from {input.init_from} --teacher {input.teacher}"
        " --out {output.out} --history {output.history}"


rule test_model:
    input:
        index=files(INDEX),
        frames=files(FRAMES),
        flow=files(FLOW),
        manifest=files(SPLIT),
        # Output of finetune or of train_teacher.
        model=files("{model}"),
    output:
        out="results/evaluation/{stage}/{method}/{split}/seed{seed}/{role}.parquet",
    log:
        "logs/evaluation/test_model/{stage}-{method}-{split}-seed{seed}-{role}.log",
    benchmark:
        "benchmarks/evaluation/test_model/{stage}-{method}-{split}-seed{seed}-{role}.tsv"
    priority: score_order.TEST_PRIORITY
    conda:
        ENVIRONMENT
    threads: NETWORK_THREADS
    resources:
        **NETWORK,
    params:
        settings=settings_of(evaluation.test_model),
    shell:
        "python -m pipelines.papers.evaluation.test_model {params.settings} --index {input.index}"
        " --frames {input.frames} --flow {input.flow} --manifest {input.manifest}"
        " --model {input.model} --out {output.out}"


rule retrieve:
    input:
        index=files(INDEX),
        frames=files(FRAMES),
        manifest=files(SPLIT),
        init_from=files("{init_from}"),
    output:
        out="results/evaluation/{stage}/{method}/{split}/seed{seed}/retrieval.parquet",
    log:
        "logs/evaluation/retrieve/{stage}-{method}-{split}-seed{seed}.log",
    benchmark:
        "benchmarks/evaluation/retrieve/{stage}-{method}-{split}-seed{seed}.tsv"
    priority: score_order.TEST_PRIORITY
    conda:
        ENVIRONMENT
    threads: RETRIEVAL_THREADS
    resources:
        **growing(mem_mb=RETRIEVAL_MB, runtime=720, gpus=1, has_loader=True),
    params:
        settings=settings_of(evaluation.retrieve),
    shell:
        "python -m pipelines.papers.evaluation.retrieve {params.settings} --index {input.index}"
        " --frames {input.frames} --manifest {input.manifest} --init-from {input.init_from}"
        " --out {output.out}"


rule finetune_detector:
    input:
        index=files(INDEX),
        frames=files(FRAMES),
        manifest=files(SPLIT),
        boxes=files(BOXES_OF_ACTIONS),
        init_from=files("{init_from}"),
    output:
        out="results/evaluation/{stage}/{method}/{split}/seed{seed}/detector.pt",
        history="results/evaluation/{stage}/{method}/{split}/seed{seed}/detector_history.parquet",
    log:
        "logs/evaluation/finetune_detector/{stage}-{method}-{split}-seed{seed}.log",
    benchmark:
        "benchmarks/evaluation/finetune_detector/{stage}-{method}-{split}-seed{seed}.tsv"
    priority: in_table_order
    conda:
        ENVIRONMENT
    threads: TRAINING_THREADS
    resources:
        **on_gpus(),
    params:
        settings=settings_of(evaluation.finetune_detector),
        torchrun=torchrun,
    shell:
        "python {params.torchrun} -m pipelines.papers.action_boxes.finetune_detector {params.settings}"
        " --index {input.index} --frames {input.frames} --manifest {input.manifest}"
        " --boxes {input.boxes} --init-from {input.init_from} --out {output.out}"
        " --history {output.history}"


rule detect_actions:
    input:
        index=files(INDEX),
        frames=files(FRAMES),
        manifest=files(SPLIT),
        annotated=files(BOXES_OF_ACTIONS),
        model=files("results/evaluation/{detector}/{method}/{split}/seed{seed}/detector.pt"),
        detected_boxes=files("{detected_boxes}"),
    output:
        out="results/evaluation/{stage}/{method}/{split}/seed{seed}/detections.parquet",
    log:
        "logs/evaluation/detect_actions/{stage}-{method}-{split}-seed{seed}.log",
    benchmark:
        "benchmarks/evaluation/detect_actions/{stage}-{method}-{split}-seed{seed}.tsv"
    priority: score_order.TEST_PRIORITY
    conda:
        ENVIRONMENT
    threads: NETWORK_THREADS
    resources:
        **NETWORK,
    params:
        settings=settings_of(evaluation.detect_actions),
    shell:
        "python -m pipelines.papers.action_boxes.detect_actions {params.settings} --index {input.index}"
        " --frames {input.frames} --manifest {input.manifest} --annotated {input.annotated}"
        " --model {input.model} --out {output.out}"
