"""The runs behind tables and reports: one for each row, split and seed of a target."""

import itertools
from collections.abc import Iterable, Iterator, Sequence
from functools import cache
from pathlib import Path

from msgspec.structs import replace

from pipelines.io.errors import ConfigError, PipelineError
from pipelines.papers.tables.runs_store import RunConfig
from pipelines.runner.plan import classifiers, data, evaluation, student
from pipelines.runner.plan.datasets import parts
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.scope import PAPER_SOURCE
from pipelines.runner.plan.stage import ADDRESS, Stage, addressed
from pipelines.runner.plan.training import uses_true_motions
from pipelines.settings.methods import (
    ENCODER_ROWS,
    EQUAL_COMPUTE,
    FEATURE_ROWS,
    LOOKS_ROWS,
    ROWS_WITHOUT_NETWORK,
    STUDENT,
    WITHOUT_PRETRAINING,
    transfer_method,
)
from pipelines.settings.relative import absolute
from pipelines.settings.sections import Section, at_path

# One job trains all feature classifiers of a report if the number of runs times the number of
# videos is at most this.
MOST_IN_ONE_JOB = 8000
BASELINE_RECIPE = "evaluation.methods.random"
MOTIONFIT_RECIPES = (
    "training.motion_teacher",
    "training.self_training",
    "evaluation.methods.motionfit",
)


@cache
def check_target(
    plan: Plan, target: str, needs_source: bool = True, needs_teacher: bool = True
) -> None:
    """Raise a PipelineError unless a target is defined and the needed datasets exist."""
    try:
        teacher_labels = plan.settings.targets[target]["teacher_labels"]
    except ConfigError as error:
        advice = "change to the folder of your config.yaml, or name your file with --configfile"
        raise ConfigError(f"{error}; {advice}") from error
    dataset = plan.dataset(target)
    datasets = {dataset: ""}
    if needs_teacher:
        datasets.setdefault(teacher_labels["dataset"], f"targets.{target}.teacher_labels: ")
    for name in plan.datasets.in_target(target) if needs_source else ():
        datasets.setdefault(name, f"targets.{target}.source: ")
    missing = []
    for name, place in datasets.items():
        try:
            plan.datasets.check(name)
        except PipelineError as error:
            missing.append(f"{place}{error}")
    if missing:
        cost = _cost(plan, target) if needs_source and needs_teacher else ()
        raise ConfigError("\n\n".join([*missing, *_wrong_folder(plan), *cost]))
    for name in datasets:
        plan.datasets.splits(name)
    for split in plan.splits(target):
        plan.datasets.check_split(f"targets.{target}.splits", dataset, split)


def _cost(plan: Plan, target: str) -> Iterator[str]:
    """Warn of a full-size experiment before its datasets are downloaded."""
    is_on_kinetics = plan.settings.targets[target]["source"] == [PAPER_SOURCE]
    if is_on_kinetics and plan.settings.presets.is_full_size(plan.preset(target)):
        yield (
            "Before you download: with the papers' settings, Table 5 takes days on a GPU and "
            "hundreds of GB of disk. docs/full_size.md has the forecasts, and cheaper checks to "
            "run first. For a laptop's version on nine classes of UCF101, without Kinetics, add in "
            "a clone: "
            "--configfile docs/examples/ucf101_few_labels.yaml docs/examples/one_seed.yaml"
        )


def _wrong_folder(plan: Plan) -> Iterator[str]:
    folders = [folder for folder in Path.cwd().parents if (folder / "config.yaml").is_file()]
    if folders and not plan.config_files and not Path("config.yaml").exists():
        yield (
            f"The working folder has no config.yaml, so the default datasets were expected. If "
            f"your project is {folders[0]}, which has one, change to that folder."
        )


def check_videos(plan: Plan, target: str, planned: Sequence[RunConfig], *roles: str) -> None:
    """Raise a DatasetError if a planned run's split has no training or no test videos."""
    dataset, place = plan.dataset(target), f"targets.{target}"
    needed = {(f"{place}.splits", f"{dataset}.{run.split}", roles) for run in planned}
    labels = {run.teacher_labels for run in planned} - {""}
    needed |= {(f"{place}.teacher_labels", name, ("train",)) for name in labels}
    needed |= {
        (f"{place}.source", f"{part.name}.{part.split}", part.roles)
        for source in {run.source for run in planned} - {""}
        for part in parts(source)
        if part.is_unlabelled
    }
    for where, name, wanted in sorted(needed):
        plan.datasets.check_roles(where, name, wanted)


def unavailable(plan: Plan, target: str, method: str) -> str:
    """Return why a row cannot be measured, or ""."""
    preset = plan.settings.presets[plan.preset(target)]
    if method == EQUAL_COMPUTE:
        recipes = (at_path(preset, path) for path in (BASELINE_RECIPE, *MOTIONFIT_RECIPES))
        in_steps = all(recipe["schedule"]["unit"] == "steps" for recipe in recipes)
        return "" if in_steps else "needs schedules whose unit is steps"
    has_encoder = method in ENCODER_ROWS and plan.settings.targets[target]["encoder"]
    needs_appearance = method in {*LOOKS_ROWS, *ENCODER_ROWS} and not has_encoder
    if needs_appearance and (reason := classifiers.without_looks(plan, plan.preset(target))):
        return reason if method in LOOKS_ROWS else f"targets.{target}.encoder names none"
    is_mosi = preset["pretraining"].get(method, {}).get("objective") == "mosi"
    needs_motion = not is_mosi and method not in (*WITHOUT_PRETRAINING, *preset["weights"])
    for dataset in plan.datasets.in_target(target):
        if method == "supervised" and not _has_more_labels(plan, target, dataset):
            return f"source {dataset} has no labels"
        if needs_motion and plan.datasets.adapter(dataset).medium.min_frames == 1:
            return f"source {dataset} holds single images"
    return ""


def _has_more_labels(plan: Plan, target: str, source: str) -> bool:
    """Return whether a source dataset has labels that only the row `supervised` may use."""
    preset = plan.preset(target)
    is_limited = plan.setting(preset, "evaluation.labels.groups_per_class") is not None
    return (
        plan.datasets.adapter(source).has_labels
        or (is_limited and source == plan.dataset(target))
        or uses_true_motions(plan, preset, source)
    )


def runs(
    plan: Plan, target: str, methods: Iterable[str], role: str = "test", splits: Sequence[str] = ()
) -> list[RunConfig]:
    """Return all runs of the measurable methods, by default on all splits of the target.

    `role` is "test" or "validation" for classification of these clips, "retrieval" for nearest
    neighbours, or "detections" for action boxes.
    """
    return [
        _run(plan, target, method, split, seed, role)
        for method in methods
        if not unavailable(plan, target, method)
        for split in splits or plan.splits(target)
        for seed in plan.settings.targets[target]["seeds"]
    ]


def _run(plan: Plan, target: str, method: str, split: str, seed: int, role: str) -> RunConfig:
    if method == EQUAL_COMPUTE:
        variant = with_equal_compute(plan, target)
        return replace(_run(plan, variant, "random", split, seed, role), method=method)
    run, model, labels = (plan, target, method, split, seed), "", ""
    if role == "retrieval":
        address = evaluation.retrieve(*run)
    elif role == "detections":
        address = evaluation.detect_actions(*run)
    elif method == STUDENT:
        address = student.train_student(plan, target, split, seed)
    elif method in FEATURE_ROWS:
        address = classifiers.classify_videos(*run, role)
    elif method in ROWS_WITHOUT_NETWORK:
        address = classifiers.classify_vectors(plan, target, split, seed, role)
    else:
        address, model = evaluation.test_model(*run, role), evaluation.tested_model(*run)
    if transfer_method(method).teacher:
        labels = evaluation.teacher_of(plan, target, split, seed, "flow").rsplit(".", 2)[0]
    is_published = method in plan.setting(plan.preset(target), "weights")
    return RunConfig(
        method=method,
        split=split,
        seed=seed,
        predictions=evaluation.run_file(address, method, split, seed, f"{role}.parquet"),
        model=model,
        initial=evaluation.initial_model(*run),
        teacher_labels=labels,
        source="" if is_published else plan.datasets.source(target, split),
    )


def with_equal_compute(plan: Plan, target: str) -> str:
    """Return a variant of a target whose baseline sees as many clips as all MotionFit trainings."""

    def num_clips(path: str) -> int:
        recipe = plan.setting(plan.preset(target), path)
        per_step = recipe["batch_size"] * recipe["grad_accum_steps"] * recipe["clips_per_video"]
        return recipe["schedule"]["length"] * per_step

    factor = sum(map(num_clips, MOTIONFIT_RECIPES)) / num_clips(BASELINE_RECIPE)
    keys = [f"{BASELINE_RECIPE}.schedule.{key}" for key in ("length", "drops")]
    longer = absolute(
        {key: {"times": factor} for key in keys}, plan.settings.presets[plan.preset(target)]
    )
    return plan.changed_target(target, longer)


def compared_methods(plan: Plan, target: str) -> list[str]:
    """Return the methods to compare; without DINOv2, motion_and_looks becomes motion-only."""
    values, preset = plan.settings.targets[target], plan.preset(target)
    methods = values["compare"] or plan.setting(preset, "compare")
    if {*LOOKS_ROWS} & {*methods} and classifiers.without_looks(plan, preset):
        methods = ["motion_similarity" if row in LOOKS_ROWS else row for row in methods]
    return [*dict.fromkeys([*methods, *(ENCODER_ROWS if values["encoder"] else ())])]


def validated_roles(plan: Plan, target: str) -> list[str]:
    """Return the roles to predict: "test", and "validation" if clips can be held out."""
    preset, seeds = plan.preset(target), plan.settings.targets[target]["seeds"]
    can = plan.setting(preset, "validation.fraction") and plan.datasets.can_hold_out(
        plan.dataset(target), plan.splits(target), seeds, plan.labels(preset)
    )
    return ["test", "validation"] if can else ["test"]


@cache
def compared(plan: Plan, target: str) -> list[Section]:
    """Return the measurable methods of a target's report, with their prediction files."""
    check_target(plan, target)
    reasons = {row: unavailable(plan, target, row) for row in compared_methods(plan, target)}
    if not plan.settings.targets[target]["encoder"]:
        # Without the setting `encoder`, skip the rows that need a published encoder. Tables would
        # use the appearance encoder instead, but reports don't.
        reasons |= {r: f"targets.{target}.encoder names none" for r in reasons if r in ENCODER_ROWS}
    methods = [method for method, reason in reasons.items() if not reason]
    if not methods:
        why = "; ".join(f"{method}: {reason}" for method, reason in reasons.items())
        raise ConfigError(f"targets.{target}.compare: none of its methods can be measured: {why}")
    check_videos(plan, target, runs(plan, target, methods), "train", "test")
    for method in methods:
        plan.add_row(f"{target}/{method}", target, method)
    rows: list[Section] = [{"method": method, "validation": []} for method in methods]
    is_source = plan.dataset(target) in plan.datasets.in_target(target)
    for role, row in itertools.product(validated_roles(plan, target), rows):
        # If the target's dataset is in the source, `supervised` is pretrained on the validation
        # clips' labels. Its validation score would be inflated, so it gets only a test score.
        if role == "test" or row["method"] != "supervised" or not is_source:
            row[role] = [run.predictions for run in runs(plan, target, [row["method"]], role)]
    return rows


def final_run(plan: Plan, target: str, method: str) -> RunConfig:
    """Return the run that trains on all labelled clips, including the test clips."""
    variant = plan.changed_target(target, {"evaluation.labels.test_clips": True})
    return runs(plan, variant, [method], splits=plan.splits(target)[:1])[0]


@cache
def batched_runs(plan: Plan, target: str) -> dict[str, RunConfig]:
    """Return the runs batched in `learn_classifiers`, by hash; none for a large dataset."""
    small = [row for row in FEATURE_ROWS if row not in ENCODER_ROWS]
    methods = [row for row in compared_methods(plan, target) if row in small]
    methods = [row for row in methods if not unavailable(plan, target, row)]
    roles = validated_roles(plan, target) if methods else []
    planned = [run for role in roles for run in runs(plan, target, methods, role)]
    if plan.settings.targets[target]["final_labels"] == "all":
        planned += [final_run(plan, target, method) for method in methods]
    datasets = {plan.dataset(target), *plan.datasets.in_target(target)}
    if planned and len(planned) * sum(map(plan.datasets.num_described, datasets)) > MOST_IN_ONE_JOB:
        return {}
    return {ADDRESS.findall(run.predictions)[0]: run for run in planned}


@addressed(evaluation.FOLDER)
def learn_classifiers(plan: Plan, target: str) -> Stage:
    steps: list[Section] = []
    made_from: Section = {}
    for address, run in batched_runs(plan, target).items():
        stage = plan.stages[address]
        made_from |= stage.made_from
        source = stage.made_from.get("source")
        steps.append(
            {"settings": stage.settings, "out": run.predictions}
            | {"source": data.part_settings(plan, source) if source else []}
            | {"sees_looks": "looks" in stage.made_from}
        )
    overlap = data.report_overlap(plan, target)
    made_from |= {"sources": overlap.made_from["sources"], "runs": [*batched_runs(plan, target)]}
    return Stage({"runs": steps, "overlap_settings": overlap.settings}, **made_from)


def learned(plan: Plan, target: str, name: str = "classifiers.txt") -> str:
    """Return the path of a file that `learn_classifiers` writes."""
    return f"{evaluation.FOLDER}/{learn_classifiers(plan, target)}/{name}"


def declared(plan: Plan, target: str, paths: Iterable[str]) -> list[str]:
    """Return the files that a rule must list as inputs in order to read the runs' `paths`.

    One job of `learn_classifiers` trains many runs, but declares only classifiers.txt to Snakemake.
    That file replaces the paths of those runs. Other paths stay, and empty ones are dropped.
    """

    def output(path: str) -> str:
        if any(f"/{row}/" in path for row in FEATURE_ROWS):
            run_hash = ADDRESS.findall(path)[0]
            if run_hash in batched_runs(plan, target):
                return learned(plan, target)
        return path

    return [*dict.fromkeys(map(output, filter(None, paths)))]
