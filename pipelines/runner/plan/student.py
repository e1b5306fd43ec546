"""Settings for `rules/student.smk`."""

import json

from pipelines.runner.plan import classifiers, evaluation
from pipelines.runner.plan.datasets import STUDENT_SUBSETS
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.pretraining import fetch_image_network
from pipelines.runner.plan.stage import Stage, addressed, scratch_file
from pipelines.runner.plan.video import check_whole_videos
from pipelines.settings.methods import STUDENT

INPUTS = "results/student/inputs"


@addressed(INPUTS)
def extract_student_inputs(plan: Plan, preset: str, dataset: str) -> Stage:
    check_whole_videos(plan, dataset)
    settings = plan.sections(preset, "image_teacher.side_px")
    settings["timed_pairs"] = True  # Tells these inputs from stored ones that count frames.
    return Stage(settings, image_network=fetch_image_network(plan, preset))


@addressed("results/student/teacher")
def label_with_teacher(plan: Plan, target: str, feature_row: str, split: str, seed: int) -> Stage:
    teacher = plan.stages[
        classifiers.classify_videos(plan, target, feature_row, split, seed, "test")
    ]
    comparison = ""
    if plan.settings.targets[target]["student"]:
        # A variant `TARGET-HASH`, such as the run on all labels, reads the table that compares the
        # methods of TARGET.
        comparison = f"results/{target.partition('-')[0]}.csv"
    return Stage(teacher.settings, **teacher.made_from, comparison=comparison)


def source_motion(plan: Plan, stage: str) -> list[str]:
    """Return the motion feature files of the clips that a teacher labels."""
    return _source_features(plan, stage, classifiers.MOTION)


def source_looks(plan: Plan, stage: str) -> list[str]:
    encoder = plan.stages[stage].made_from.get("looks")
    return _source_features(plan, stage, f"looks/{encoder}") if encoder else []


def _source_features(plan: Plan, stage: str, folder: str) -> list[str]:
    datasets = plan.datasets.in_source(plan.stages[stage].made_from["source"])
    return classifiers.described(plan, *datasets, folder=folder, subsets=STUDENT_SUBSETS)


def clip_list(plan: Plan, dataset: str, shard: str) -> str:
    """Return a file with the ids of a shard's clips that the student may be trained on."""
    subsets = plan.datasets.described_videos(dataset).values()
    return scratch_file(json.dumps(sorted(key for ids in subsets for key in ids[int(shard[:4])])))


@addressed(evaluation.FOLDER)
def train_student(plan: Plan, target: str, split: str, seed: int) -> Stage:
    preset = plan.preset(target)
    plan.check_schedule(preset, STUDENT)
    return Stage(
        {"recipe": plan.setting(preset, STUDENT), "seed": seed},
        dataset=plan.dataset(target),
        clip_dataset=_datasets(plan, target),
        inputs=extract_student_inputs(plan, preset, plan.dataset(target)),
        teacher_run=_teacher_run(plan, target, split, seed),
    )


def export_student(plan: Plan, target: str) -> Stage:
    values, preset, splits = plan.settings.targets[target], plan.preset(target), plan.splits(target)
    seed, scored = values["seeds"][0], splits[: values["student_folds"]]
    final = target
    if values["final_labels"] == "all":
        final = plan.changed_target(target, {"evaluation.labels.test_clips": True})

    def student_file(variant: str, split: str, name: str) -> str:
        address = train_student(plan, variant, split, seed)
        return evaluation.run_file(address, STUDENT, split, seed, name)

    inputs = plan.stages[train_student(plan, target, splits[0], seed)].made_from["inputs"]
    return Stage(
        plan.stages[inputs].settings
        | {"num_folds": len(splits), "is_refitted": final != target}
        | {"root": plan.root(values["dataset"]), "model": f"results/{target}_student"},
        dataset=values["dataset"],
        image_network=fetch_image_network(plan, preset),
        student_tests=[student_file(target, split, "test.parquet") for split in scored],
        teacher_runs=[_teacher_run(plan, target, split, seed) for split in scored],
        student_weights=student_file(final, splits[0], "branches.safetensors"),
        final_teacher=_teacher_run(plan, final, splits[0], seed),
    )


def _teacher_run(plan: Plan, target: str, split: str, seed: int) -> str:
    lacks_looks = classifiers.without_looks(plan, plan.preset(target))
    row = "motion_similarity" if lacks_looks else "motion_and_looks"
    folder = plan.stages[label_with_teacher(plan, target, row, split, seed)].folder
    return f"{folder}/{row}/{split}/seed{seed}"


def _datasets(plan: Plan, target: str) -> list[str]:
    return [*dict.fromkeys([plan.dataset(target), *plan.datasets.in_target(target)])]
