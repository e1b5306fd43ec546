CACHED_FEATURES = "results/{features}/{dataset}/shard-{shard}.h5"
LOOKS = "results/looks/{looks}/labelled/{dataset}/shard-{shard}.h5"
LOOKS_ENCODER = "results/looks/{looks}/encoder.safetensors"
CLASSIFIER_INPUTS = {
    "manifest": files(SPLIT),
    "features": files(CACHED_FEATURES),
    "looks": files(LOOKS),
    "looks_encoder": files(LOOKS_ENCODER),
    "source_features": computed(classifiers.source_features),
    "source": computed(classifiers.source_list),
    "matches": computed(classifiers.matches),
}


rule describe_motion:
    input:
        settings=settings_of(classifiers.describe_motion),
        videos=PROBED,
    output:
        out="results/descriptors/{labelled}/{dataset}/shard-{shard}.h5",
        skipped="results/descriptors/{labelled}/{dataset}/skipped/shard-{shard}.parquet",
    log:
        "logs/classifiers/describe_motion/{labelled}-{dataset}-shard-{shard}.log",
    benchmark:
        "benchmarks/classifiers/describe_motion/{labelled}-{dataset}-shard-{shard}.tsv"
    priority: 100
    conda:
        ENVIRONMENT
    threads: 2
    resources:
        **SHARD,
    shell:
        "python -m pipelines.features.descriptors.describe_motion {input.settings}"
        " --videos {input.videos}"
        " --out {output.out} --skipped {output.skipped} --threads {threads}"


rule compare_motion:
    input:
        settings=settings_of(classifiers.compare_motion),
        # Outputs of describe_motion for the datasets.
        features=listed_by(classifiers.compare_motion, "features"),
    output:
        out="results/matches/{datasets}.h5",
    log:
        "logs/classifiers/compare_motion/{datasets}.log",
    benchmark:
        "benchmarks/classifiers/compare_motion/{datasets}.tsv"
    priority: 100
    conda:
        ENVIRONMENT
    resources:
        **growing(mem_mb=4000, runtime=720),
    shell:
        "python -m pipelines.labs.classifiers.compare_motion {input.settings}"
        " --features {input.features} --out {output.out}"


rule fetch_encoder:
    input:
        settings=settings_of(classifiers.fetch_encoder),
    output:
        out="results/looks/{encoder}/encoder.safetensors",
    log:
        "logs/classifiers/fetch_encoder/{encoder}.log",
    benchmark:
        "benchmarks/classifiers/fetch_encoder/{encoder}.tsv"
    localrule: True
    conda:
        ENVIRONMENT
    shell:
        "python -m pipelines.features.descriptors.fetch_encoder {input.settings} --out {output.out}"


rule describe_looks:
    input:
        settings=settings_of(classifiers.describe_looks),
        videos=PROBED,
        encoder="results/looks/{encoder}/encoder.safetensors",
    output:
        out="results/looks/{encoder}/{labelled}/{dataset}/shard-{shard}.h5",
        skipped="results/looks/{encoder}/{labelled}/{dataset}/skipped/shard-{shard}.parquet",
    log:
        "logs/classifiers/describe_looks/{encoder}-{labelled}-{dataset}-shard-{shard}.log",
    benchmark:
        "benchmarks/classifiers/describe_looks/{encoder}-{labelled}-{dataset}-shard-{shard}.tsv"
    conda:
        ENVIRONMENT
    threads: 2
    resources:
        **SHARD,
    shell:
        "python -m pipelines.features.descriptors.describe_looks {input.settings}"
        " --videos {input.videos}"
        " --encoder {input.encoder} --out {output.out} --skipped {output.skipped}"
        " --threads {threads}"


rule encode_videos:
    input:
        settings=settings_of(classifiers.encode_videos),
        videos=PROBED,
        download=download_for(classifiers.encode_videos),
    output:
        out="results/encoders/{encoder}/{dataset}/shard-{shard}.h5",
        skipped="results/encoders/{encoder}/{dataset}/skipped/shard-{shard}.parquet",
    log:
        "logs/classifiers/encode_videos/{encoder}-{dataset}-shard-{shard}.log",
    benchmark:
        "benchmarks/classifiers/encode_videos/{encoder}-{dataset}-shard-{shard}.tsv"
    conda:
        ENVIRONMENT
    threads: COMPUTE["num_threads"]
    resources:
        **growing(mem_mb=8000, runtime=1440, gpus=1),
    shell:
        "python -m pipelines.features.encoders.encode_videos {input.settings}"
        " --videos {input.videos}"
        " --out {output.out} --skipped {output.skipped}"


rule classify_videos:
    input:
        **CLASSIFIER_INPUTS,
    output:
        out="results/evaluation/{stage}/{feature_row}/{split}/seed{seed}/{role}.parquet",
        model="results/evaluation/{stage}/{feature_row}/{split}/seed{seed}/{role}.safetensors",
    log:
        "logs/classifiers/classify_videos/{stage}-{feature_row}-{split}-seed{seed}-{role}.log",
    benchmark:
        "benchmarks/classifiers/classify_videos/{stage}-{feature_row}-{split}-seed{seed}-{role}.tsv"
    priority: 100
    conda:
        ENVIRONMENT
    resources:
        **LONG,
    params:
        settings=settings_of(classifiers.classify_videos),
    shell:
        "python -m pipelines.labs.classifiers.classify_videos {params.settings}"
        " --manifest {input.manifest} --features {input.features} --looks {input.looks}"
        " --looks-encoder {input.looks_encoder} --source-features {input.source_features}"
        " --source {input.source} --matches {input.matches} --out {output.out}"
        " --model {output.model}"


rule learn_classifiers:
    """Batch all classify_videos and report_overlap jobs of a small dataset."""
    input:
        manifest=files("results/data/{dataset}/manifest.parquet"),
        source_manifests=files("results/data/{sources}/manifest.parquet"),
        features=files(CACHED_FEATURES),
        looks=files(LOOKS),
        looks_encoder=files(LOOKS_ENCODER),
        source_features=computed(classifiers.source_features),
    output:
        out="results/evaluation/{stage}/classifiers.txt",
        overlap="results/evaluation/{stage}/overlap.parquet",
    log:
        "logs/classifiers/learn_classifiers/{stage}.log",
    benchmark:
        "benchmarks/classifiers/learn_classifiers/{stage}.tsv"
    priority: 100
    conda:
        ENVIRONMENT
    resources:
        **LONG,
    params:
        settings=settings_of(runs.learn_classifiers),
    shell:
        "python -m pipelines.labs.classifiers.learn_classifiers {params.settings}"
        " --manifest {input.manifest} --source-manifests {input.source_manifests}"
        " --features {input.features} --looks {input.looks} --looks-encoder {input.looks_encoder}"
        " --source-features {input.source_features} --out {output.out} --overlap {output.overlap}"


rule classify_vectors:
    input:
        manifest=files(SPLIT),
        index=files(INDEX),
        vectors=files(VECTORS),
    output:
        out="results/evaluation/{stage}/idt_svm/{split}/seed{seed}/{role}.parquet",
    log:
        "logs/classifiers/classify_vectors/{stage}-{split}-seed{seed}-{role}.log",
    benchmark:
        "benchmarks/classifiers/classify_vectors/{stage}-{split}-seed{seed}-{role}.tsv"
    conda:
        ENVIRONMENT
    resources:
        **growing(8000, 720, vectors_mb=computed(planned_work.svm_vectors_mb)),
    params:
        settings=settings_of(classifiers.classify_vectors),
    shell:
        "python -m pipelines.papers.evaluation.classify_vectors {params.settings}"
        " --manifest {input.manifest} --index {input.index} --vectors {input.vectors}"
        " --out {output.out}"
