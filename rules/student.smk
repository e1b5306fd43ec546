TEACHER_RUN = "results/student/teacher/{stage}/{feature_row}/{split}/seed{seed}"


rule extract_student_inputs:
    input:
        videos=PROBED,
        network=files(IMAGE_NETWORK),
    output:
        out="results/student/inputs/{stage}/{dataset}/motion/shard-{shard}.h5",
        appearance="results/student/inputs/{stage}/{dataset}/appearance/shard-{shard}.h5",
        skipped="results/student/inputs/{stage}/{dataset}/skipped/shard-{shard}.parquet",
    log:
        "logs/student/extract_student_inputs/{stage}-{dataset}-shard-{shard}.log",
    benchmark:
        "benchmarks/student/extract_student_inputs/{stage}-{dataset}-shard-{shard}.tsv"
    conda:
        ENVIRONMENT
    resources:
        **SHARD,
    params:
        settings=settings_of(student.extract_student_inputs),
        root=root,
        ids=computed(student.clip_list),
    shell:
        "python -m pipelines.labs.student.extract_student_inputs {params.settings}"
        " --videos {input.videos} --root={params.root:q} --network {input.network}"
        " --out {output.out} --appearance {output.appearance} --skipped {output.skipped}"
        " --ids {params.ids}"


rule label_with_teacher:
    input:
        **CLASSIFIER_INPUTS,
        source_looks=computed(student.source_looks),
        source_motion=computed(student.source_motion),
        comparison=files("{comparison}"),
    output:
        out=f"{TEACHER_RUN}/test.parquet",
        model=f"{TEACHER_RUN}/test.safetensors",
        targets=f"{TEACHER_RUN}/targets.parquet",
    log:
        "logs/student/label_with_teacher/{stage}-{feature_row}-{split}-seed{seed}.log",
    benchmark:
        "benchmarks/student/label_with_teacher/{stage}-{feature_row}-{split}-seed{seed}.tsv"
    conda:
        ENVIRONMENT
    resources:
        **LONG,
    params:
        settings=settings_of(student.label_with_teacher),
    shell:
        "python -m pipelines.labs.student.label_with_teacher {params.settings}"
        " --manifest {input.manifest} --features {input.features} --looks {input.looks}"
        " --looks-encoder {input.looks_encoder} --source-features {input.source_features}"
        " --source {input.source} --matches {input.matches} --source-looks {input.source_looks}"
        " --source-motion {input.source_motion} --comparison {input.comparison}"
        " --out {output.out} --model {output.model} --targets {output.targets}"


rule train_student:
    input:
        manifest=files(SPLIT),
        targets=files("{teacher_run}/targets.parquet"),
        teacher=files("{teacher_run}/test.parquet"),
        motion=files("results/student/inputs/{inputs}/{clip_dataset}/motion/shard-{shard}.h5"),
        appearance=files(
            "results/student/inputs/{inputs}/{clip_dataset}/appearance/shard-{shard}.h5"
        ),
    output:
        out="results/evaluation/{stage}/rgb_student/{split}/seed{seed}/test.parquet",
        model="results/evaluation/{stage}/rgb_student/{split}/seed{seed}/branches.safetensors",
    log:
        "logs/student/train_student/{stage}-{split}-seed{seed}.log",
    benchmark:
        "benchmarks/student/train_student/{stage}-{split}-seed{seed}.tsv"
    conda:
        ENVIRONMENT
    resources:
        **LONG,
    params:
        settings=settings_of(student.train_student),
    shell:
        "python -m pipelines.labs.student.train_student {params.settings}"
        " --manifest {input.manifest} --targets {input.targets} --teacher {input.teacher}"
        " --motion {input.motion} --appearance {input.appearance} --out {output.out}"
        " --model {output.model}"


rule export_student:
    input:
        settings=settings_of(student.export_student),
        student_tests=listed_by(student.export_student, "student_tests"),
        teacher_tests=files("{teacher_runs}/test.parquet", student.export_student),
        weights=listed_by(student.export_student, "student_weights"),
        teacher=files("{final_teacher}/test.safetensors", student.export_student),
        network=files(IMAGE_NETWORK, student.export_student),
        manifest=files("results/data/{dataset}/manifest.parquet", student.export_student),
        default_model="results/{target}_model/config.json",
        methods="results/{target}.csv",
    output:
        "results/{target}_student/config.json",
        "results/{target}_student/model.safetensors",
        "results/{target}_student/model.onnx",
        "results/{target}_student/README.md",
        comparison="results/{target}_student/comparison.json",
    log:
        "logs/student/export_student/{target}_student.log",
    benchmark:
        "benchmarks/student/export_student/{target}_student.tsv"
    conda:
        ENVIRONMENT
    resources:
        **QUICK,
    shell:
        "python -m pipelines.labs.student.export_student {input.settings}"
        " --student-tests {input.student_tests} --teacher-tests {input.teacher_tests}"
        " --weights {input.weights} --teacher {input.teacher} --network {input.network}"
        " --manifest {input.manifest} --default-model {input.default_model}"
        " --methods {input.methods} --comparison {output.comparison}"
