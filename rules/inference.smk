rule export_model:
    """Export a model, by the command export_model for clips or export_finder for recordings."""
    input:
        settings=settings_of(inference.export_model),
        # For clips, the table that compares methods, and each method's model. For recordings, the
        # outputs of learn_events.
        files=listed_by(inference.export_model, "files"),
    output:
        "results/{target}_model/config.json",
        "results/{target}_model/model.safetensors",
        "results/{target}_model/README.md",
    log:
        "logs/inference/export_model/{target}_model.log",
    benchmark:
        "benchmarks/inference/export_model/{target}_model.tsv"
    localrule: True
    conda:
        ENVIRONMENT
    params:
        command=command_of(inference.export_model),
    shell:
        "python -m pipelines.labs.inference.{params.command} {input.settings}"


rule export_fast_model:
    """Export the fast event detector, by the command export_finder."""
    input:
        settings=settings_of(inference.export_fast_model),
        files=listed_by(inference.export_fast_model, "files"),
    output:
        "results/{target}_fast/config.json",
        "results/{target}_fast/model.safetensors",
        "results/{target}_fast/README.md",
    log:
        "logs/inference/export_fast_model/{target}_fast.log",
    benchmark:
        "benchmarks/inference/export_fast_model/{target}_fast.tsv"
    localrule: True
    conda:
        ENVIRONMENT
    params:
        command=command_of(inference.export_fast_model),
    shell:
        "python -m pipelines.labs.inference.{params.command} {input.settings}"


rule predict_videos:
    input:
        settings=settings_of(inference.predict_videos),
        model="results/{target}_model/config.json",
        videos=PROBED,
        # Stored outputs of describe_motion or encode_videos, and of describe_looks.
        features=listed_by(inference.predict_videos, "features"),
        looks=listed_by(inference.predict_videos, "looks"),
    output:
        out="results/predictions/{target}/{dataset}/shard-{shard}.parquet",
    log:
        "logs/inference/predict_videos/{target}-{dataset}-shard-{shard}.log",
    benchmark:
        "benchmarks/inference/predict_videos/{target}-{dataset}-shard-{shard}.tsv"
    conda:
        ENVIRONMENT
    threads: session.cores.threads(gpus=computed(inference.gpus_for_model))
    resources:
        **growing(mem_mb=8000, runtime=720, gpus=computed(inference.gpus_for_model)),
    shell:
        "python -m pipelines.labs.inference.predict_videos {input.settings} --videos {input.videos}"
        " --features {input.features} --looks {input.looks} --out {output.out} --threads {threads}"


rule join_predictions:
    input:
        shards=files("results/predictions/{target}/{dataset}/shard-{shard}.parquet"),
    output:
        out="results/predictions/{target}/{dataset}.csv",
    log:
        "logs/inference/join_predictions/{target}-{dataset}.log",
    benchmark:
        "benchmarks/inference/join_predictions/{target}-{dataset}.tsv"
    localrule: True
    conda:
        ENVIRONMENT
    params:
        version=results_version("join_predictions"),
    shell:
        "python -m pipelines.labs.inference.join_predictions --shards {input.shards}"
        " --out {output.out}"


rule embed_shard:
    input:
        settings=settings_of(inference.embed_shard),
        videos=PROBED,
        download=download_for(inference.embed_shard),
    output:
        out="results/embeddings/{features}/{dataset}/shard-{shard}.parquet",
    log:
        "logs/inference/embed_shard/{features}-{dataset}-shard-{shard}.log",
    benchmark:
        "benchmarks/inference/embed_shard/{features}-{dataset}-shard-{shard}.tsv"
    conda:
        ENVIRONMENT
    threads: session.cores.threads(gpus=computed(inference.gpus_for_features))
    resources:
        **growing(mem_mb=8000, runtime=720, gpus=computed(inference.gpus_for_features)),
    shell:
        "python -m pipelines.cli.embed_shard {input.settings} --videos {input.videos}"
        " --out {output.out} --threads {threads}"


rule join_embeddings:
    input:
        shards=files("results/embeddings/{features}/{dataset}/shard-{shard}.parquet"),
    output:
        out="results/embeddings/{features}/{dataset}.parquet",
    log:
        "logs/inference/join_embeddings/{features}-{dataset}.log",
    benchmark:
        "benchmarks/inference/join_embeddings/{features}-{dataset}.tsv"
    localrule: True
    conda:
        ENVIRONMENT
    params:
        version=results_version("join_embeddings"),
    shell:
        "python -m pipelines.features.embedding.join_embeddings --shards {input.shards}"
        " --out {output.out}"
