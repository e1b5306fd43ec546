rule draw_motion:
    input:
        settings=settings_of(figures.draw_motion),
        videos=files(PROBED, figures.draw_motion),
        weights_or_boxes=computed(person_boxes.people_file_of_figure),
        download=download_for(figures.draw_motion),
    output:
        **figure(
            "motion/{preset}/{dataset}/{video}",
            "Motion of a video",
            "{dataset}/{video}, preset {preset}",
        ),
    log:
        "logs/figures/draw_motion/{preset}-{dataset}-{video}.log",
    benchmark:
        "benchmarks/figures/draw_motion/{preset}-{dataset}-{video}.tsv"
    conda:
        ENVIRONMENT
    resources:
        **QUICK,
    shell:
        "python -m pipelines.papers.figures.draw_motion {input.settings:q} --videos {input.videos}"
        " --png {output.png:q} --svg {output.svg:q}"


rule draw_training:
    input:
        settings=settings_of(figures.draw_training),
        history=listed_by(figures.draw_training, "history"),
    output:
        **figure("training/{run}", "Training curves", "{run}"),
    log:
        "logs/figures/draw_training/{run}.log",
    benchmark:
        "benchmarks/figures/draw_training/{run}.tsv"
    conda:
        ENVIRONMENT
    resources:
        **QUICK,
    shell:
        "python -m pipelines.papers.figures.draw_training {input.settings:q} --history {input.history}"
        " --png {output.png:q} --svg {output.svg:q}"


rule draw_classes:
    input:
        settings=settings_of(figures.draw_classes),
        runs=listed_by(figures.draw_classes, "runs"),
    output:
        **figure("classes/{target}/{row}", "Accuracy per class", "{target}: {row}"),
    log:
        "logs/figures/draw_classes/{target}-{row}.log",
    benchmark:
        "benchmarks/figures/draw_classes/{target}-{row}.tsv"
    conda:
        ENVIRONMENT
    resources:
        **QUICK,
    shell:
        "python -m pipelines.papers.figures.draw_classes {input.settings} --png {output.png:q}"
        " --svg {output.svg:q}"


rule draw_clusters:
    input:
        settings=settings_of(figures.draw_clusters),
        index=files(INDEX, figures.draw_clusters),
        frames=files(FRAMES, figures.draw_clusters),
        source=SOURCE,
        model=listed_by(figures.draw_clusters, "model"),
    output:
        **figure(
            "clusters/{preset}/{recipe}/{source}/seed{seed}/k{num_clusters}",
            "Clusters",
            "{recipe} on {source}, seed {seed}, {num_clusters} clusters",
        ),
    log:
        "logs/figures/draw_clusters/{preset}-{recipe}-{source}-seed{seed}-k{num_clusters}.log",
    benchmark:
        "benchmarks/figures/draw_clusters/{preset}-{recipe}-{source}-seed{seed}-k{num_clusters}.tsv"
    conda:
        ENVIRONMENT
    threads: NETWORK_THREADS
    resources:
        **NETWORK,
    shell:
        "python -m pipelines.papers.figures.draw_clusters {input.settings} --index {input.index}"
        " --frames {input.frames} --source {input.source} --model {input.model}"
        " --png {output.png:q} --svg {output.svg:q}"


# This figure repeats the training's clustering, and so needs as much memory.
learned_clusters_mb = lambda wildcards: planned_work.vectors_mb(
    plan,
    planned.stage(figures.draw_learned_clusters, wildcards).made_from["pretraining"],
    wildcards.source,
)


rule draw_learned_clusters:
    input:
        settings=settings_of(figures.draw_learned_clusters),
        index=files(INDEX, figures.draw_learned_clusters),
        frames=files(FRAMES, figures.draw_learned_clusters),
        source=SOURCE,
        model=listed_by(figures.draw_learned_clusters, "model"),
        assignments=files(
            "results/clustering/vectors/{clusters}/{source}/assignments.parquet",
            figures.draw_learned_clusters,
        ),
        vectors=files(VECTORS, figures.draw_learned_clusters),
    output:
        **figure(
            "learned_clusters/{preset}/{recipe}/{source}/seed{seed}",
            "Clusters",
            "{recipe} on {source}, seed {seed}, some of its own clusters",
        ),
    log:
        "logs/figures/draw_learned_clusters/{preset}-{recipe}-{source}-seed{seed}.log",
    benchmark:
        "benchmarks/figures/draw_learned_clusters/{preset}-{recipe}-{source}-seed{seed}.tsv"
    conda:
        ENVIRONMENT
    threads: loader_threads(NETWORK_MB, vectors_mb=learned_clusters_mb)
    resources:
        **growing(NETWORK_MB, 720, gpus=1, has_loader=True, vectors_mb=learned_clusters_mb),
    shell:
        "python -m pipelines.papers.figures.draw_learned_clusters {input.settings} --index {input.index}"
        " --frames {input.frames} --source {input.source} --model {input.model}"
        " --assignments {input.assignments} --vectors {input.vectors}"
        " --png {output.png:q} --svg {output.svg:q}"


rule draw_table_curves:
    input:
        settings=settings_of(figures.draw_table_curves),
        table="results/{target}_{table}.csv",
    output:
        **figure("curves/{target}/{table}", "Curves", "{target}: {table}"),
    log:
        "logs/figures/draw_table_curves/{target}-{table}.log",
    benchmark:
        "benchmarks/figures/draw_table_curves/{target}-{table}.tsv"
    conda:
        ENVIRONMENT
    resources:
        **QUICK,
    shell:
        "python -m pipelines.papers.figures.draw_table_curves {input.settings} --table {input.table}"
        " --png {output.png:q} --svg {output.svg:q}"


rule draw_claims:
    input:
        settings=settings_of(figures.draw_claims),
        table="results/{target}_{table}.csv",
    output:
        **figure("claims/{target}/{table}", "Claims", "{target}: {table}"),
    log:
        "logs/figures/draw_claims/{target}-{table}.log",
    benchmark:
        "benchmarks/figures/draw_claims/{target}-{table}.tsv"
    conda:
        ENVIRONMENT
    resources:
        **QUICK,
    shell:
        "python -m pipelines.papers.figures.draw_claims {input.settings} --table {input.table}"
        " --png {output.png:q} --svg {output.svg:q}"


rule draw_attention:
    input:
        settings=settings_of(figures.draw_attention),
        index=files(INDEX, figures.draw_attention),
        frames=files(FRAMES, figures.draw_attention),
        models=listed_by(figures.draw_attention, "models"),
        predictions=listed_by(figures.draw_attention, "predictions"),
    output:
        **figure(
            "attention/{target}/{protocol}/{row}-{other}",
            "Where networks look",
            "{target}, {protocol}: {row} and {other}",
        ),
    log:
        "logs/figures/draw_attention/{target}-{protocol}-{row}-{other}.log",
    benchmark:
        "benchmarks/figures/draw_attention/{target}-{protocol}-{row}-{other}.tsv"
    conda:
        ENVIRONMENT
    resources:
        **QUICK,
    shell:
        "python -m pipelines.papers.figures.draw_attention {input.settings} --index {input.index}"
        " --frames {input.frames} --models {input.models} --predictions {input.predictions}"
        " --png {output.png:q} --svg {output.svg:q}"


rule draw_pretext:
    input:
        settings=settings_of(figures.draw_pretext),
        index=files(INDEX, figures.draw_pretext),
        frames=files(FRAMES, figures.draw_pretext),
        flow=files(FLOW, figures.draw_pretext),
        source=SOURCE,
        model=listed_by(figures.draw_pretext, "model"),
    output:
        **figure(
            "pretext/{preset}/{recipe}/{source}/seed{seed}",
            "Where networks look",
            "{recipe} on {source}, seed {seed}, not fine-tuned",
        ),
    log:
        "logs/figures/draw_pretext/{preset}-{recipe}-{source}-seed{seed}.log",
    benchmark:
        "benchmarks/figures/draw_pretext/{preset}-{recipe}-{source}-seed{seed}.tsv"
    conda:
        ENVIRONMENT
    resources:
        **QUICK,
    shell:
        "python -m pipelines.papers.figures.draw_pretext {input.settings} --index {input.index}"
        " --frames {input.frames} --flow {input.flow} --source {input.source} --model {input.model}"
        " --png {output.png:q} --svg {output.svg:q}"


rule draw_retrieval:
    input:
        settings=settings_of(figures.draw_retrieval),
        index=files(INDEX, figures.draw_retrieval),
        frames=files(FRAMES, figures.draw_retrieval),
        retrieved=files(
            "results/evaluation/{retrieval}/{row}/{split}/seed{seed}/retrieval.parquet",
            figures.draw_retrieval,
        ),
    output:
        **figure(
            "retrieval/{target}/{row}/{split}/seed{seed}",
            "Retrieval",
            "{target}: {row}, {split}, seed {seed}",
        ),
    log:
        "logs/figures/draw_retrieval/{target}-{row}-{split}-seed{seed}.log",
    benchmark:
        "benchmarks/figures/draw_retrieval/{target}-{row}-{split}-seed{seed}.tsv"
    conda:
        ENVIRONMENT
    resources:
        **QUICK,
    shell:
        "python -m pipelines.papers.figures.draw_retrieval {input.settings} --index {input.index}"
        " --frames {input.frames} --retrieved {input.retrieved} --png {output.png:q}"
        " --svg {output.svg:q}"
