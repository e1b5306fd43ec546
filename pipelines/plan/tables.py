"""Tables: their rows, the runs behind them, and what they say beside the measured numbers.

A table of `workflow/tables` derives a target for each of its rows, see `sharing`.
"""

from collections.abc import Collection, Mapping
from functools import cache, partial
from pathlib import Path
from typing import Any

import msgspec
from msgspec.structs import asdict, replace

from pipelines.io.errors import ConfigError, PipelineError, check_one_of
from pipelines.plan.classifiers import not_trainable, on_encoder
from pipelines.plan.cost import grouped
from pipelines.plan.job import Job
from pipelines.plan.plan import Plan
from pipelines.plan.runs import (
    cached_features,
    check_target,
    check_videos,
    compared,
    rows_of,
    runs,
    unavailable,
)
from pipelines.settings.datasets import parse_entry, with_share
from pipelines.settings.methods import ENCODER_ROWS, TEACHERS
from pipelines.settings.sections import Section, canonical
from pipelines.tables.build_plan import datasets_of
from pipelines.tables.definition import (
    TARGET,
    RowDefinition,
    TableDefinition,
    read_definition,
    resolved,
)
from pipelines.tables.publication import WITHOUT_SOURCE, labels_remark

# The preset with the papers' settings.
PAPERS = "paper"
# Measures that need another file of a run than its predictions, by how their names begin.
OTHER_FILES = {"recall": "retrieval", "map": "detections"}


def compare_methods(plan: Plan, target: str) -> Job:
    methods = compared(plan, target)
    files = [path for row in methods for path in (*row["test"], *row["validation"])]
    dataset = plan.dataset(target)
    videos = [plan.split_manifest(dataset, split) for split in plan.splits(target)]
    return Job({"videos": videos}, methods=methods, other_inputs=files)


def _headline_table(plan: Plan, target: str, table: str) -> Job:
    check_target(plan, target)
    found = runs(plan, target, rows_of(plan, target, table))
    check_videos(plan, target, found, "train", "test")
    files = [*(run.predictions for run in found), *(run.model for run in found if run.model)]
    told = _headline_config(plan, target, table)
    return Job({"overlap": overlap(target)}, table=told, other_inputs=files)


build_table5 = partial(_headline_table, table="table5")
build_leaderboard = partial(_headline_table, table="leaderboard")


def build_table(plan: Plan, target: str, table: str) -> Job:
    about = definition(plan, table)
    target = about.targets.get(target, target)
    check_target(plan, target)
    told = [_row_config(plan, target, table, row) for row in about.rows]
    found = [run for row in told for run in row["runs"]]
    check_videos(plan, target, found, "train", "test")
    return Job(
        {"overlap": overlap(target)},
        title=about.title,
        target=target,
        is_smoke=is_smoke(plan, target),
        rows=[row | {"runs": [asdict(run) for run in row["runs"]]} for row in told],
        others=about.others(plan.dataset(target)),
        other_inputs=[
            *(run.predictions for run in found if run.predictions),
            *(run.model for run in found if run.model),
            *(path for row in told for path in (*row["histories"], *row["retrievals"]) if path),
        ],
    )


def overlap(target: str) -> str:
    """Videos that a target's tests share with its sources or its training."""
    return f"results/data/overlap/{target}.parquet"


def _row_config(plan: Plan, target: str, table: str, row: RowDefinition) -> dict[str, Any]:
    """What `build_table` is told of one row."""
    try:
        reason = not_trainable(plan, target) if row.on_encoder else ""
        targets = (target,) if reason else _row_targets(plan, target, table, row)
    except PipelineError as error:
        raise ConfigError(f"{table}, row {row.name}: {error}") from error
    chosen = plan.settings.targets[targets[0]]
    preset = plan.settings.presets[chosen["preset"]]
    dataset, other = chosen["dataset"], _other_file(row)
    reason = reason or row.unavailable or _row_unavailable(plan, targets[0], row)
    splits = plan.splits(targets[0])
    if definition(plan, table).splits == "first":
        splits = splits[:1]
    found = [
        replace(run, draw=draw)
        for draw, each in enumerate(() if reason else targets)
        for run in runs(plan, each, [row.method], splits=splits)
    ]
    own = {f"{dataset}.{split}" for split in splits}
    labels = labels_remark({run.teacher_labels for run in found} - own)
    network = "motion" if row.method == "motion_teacher" else "appearance"
    clips = preset["clips"] if row.method in TEACHERS else preset["evaluation"]["clips"]
    is_learnt = row.method not in (*WITHOUT_SOURCE, *TEACHERS, *preset["weights"])
    wants_curve = "pretext_top1" in row.measures
    return {
        "name": row.name,
        "method": row.method,
        "backbone": preset["backbones"][network],
        "num_frames": clips["num_frames"],
        "resolution": clips["crop_px"],
        "source": "+".join(chosen["source"]) if is_learnt else "",
        "measures": row.measures,
        "gain_over": row.gain_over,
        "supervised": row.supervised,
        "published": definition(plan, table).published(row, dataset),
        "unavailable": reason,
        "note": "; ".join(filter(None, [row.note, labels])),
        # Where neighbours or boxes are asked for, no classes are predicted.
        "runs": [replace(run, predictions="", model="") for run in found] if other else found,
        "histories": [
            str(Path(run.initial).with_name("history.parquet"))
            if wants_curve and run.initial
            else ""
            for run in found
        ],
        "retrievals": [run.beside(f"{other}.parquet") if other else "" for run in found],
        "max_labels_per_frame": preset["evaluation"]["detection"]["max_labels_per_frame"],
    }


def _row_targets(plan: Plan, target: str, table: str, row: RowDefinition) -> tuple[str, ...]:
    """The targets that a row derives, one for each draw of its labels."""
    chosen, own = plan.settings.targets[target], plan.preset(target)
    base = definition(plan, table).presets.get(own, own)
    if not row.on_encoder:
        known = (*TEACHERS, *plan.settings.methods(base), *row.changes.get("weights", ()))
        check_one_of("method", row.method, known)
    source = row.source and tuple(chosen["dataset"] if s == TARGET else s for s in row.source)
    if row.source_percent < 100:
        source = tuple(with_share(each, row.source_percent) for each in source or chosen["source"])
    changes = {**row.changes, **row.changes_on.get(chosen["dataset"], {})}
    changes = resolved(changes, plan.settings.presets[base])
    if row.on_encoder:
        changes = on_encoder(plan, target, row.method) | changes
    protocol, other = row.judged_by(chosen["dataset"]), _other_file(row)

    def derived(draw: Mapping[str, int]) -> str:
        changed = {**changes, **draw}
        found = plan.sharing.changed_target(target, changed, protocol, source, base)
        return judged_target(plan, found, row.method, other)

    first = derived({})
    # Also built here so that a preset that the changes make senseless names the row.
    labels = plan.setting(plan.preset(first), "evaluation.labels")
    knows_few = labels["per_class"] is not None or labels["fraction"] < 1
    is_drawn = knows_few and labels["choice"] == "random" and other != "detections"
    draws = range(1, (row.draws or 1) if is_drawn else 1)
    return first, *(derived({"evaluation.labels.draw": draw}) for draw in draws)


def pretrained_row(plan: Plan, table: str, row: str) -> tuple[str, str]:
    """The preset and the recipe, or published weights, of a row of a table, `{target}_{table}`."""
    for name in plan.tables:
        target = table.removesuffix(f"_{name}")
        if target in plan.settings.targets:
            target = definition(plan, name).targets.get(target, target)
            rows = {each.name: each for each in definition(plan, name).rows}
            check_one_of(f"{table}, row", row, rows)
            derived = _row_targets(plan, target, name, rows[row])[0]
            return plan.preset(derived), rows[row].method
    raise ConfigError(
        f"{table}: expected a preset or a table, {{target}}_{{table}}, found neither; presets: "
        f"{', '.join(plan.settings.presets)}"
    )


def judged_target(plan: Plan, derived: str, method: str, other_file: str = "") -> str:
    """The target whose folder holds the runs of a row. Targets with equal settings share them.

    `other_file` is what they are judged by where it is not their predictions of classes.
    """
    if other_file == "detections":
        return plan.sharing.target(derived, method, f"detection.{method}")
    tests = "evaluation.test", "evaluation.retrieval"
    return plan.sharing.target(derived, method, f"finetuning.{method}", *tests)


def _row_unavailable(plan: Plan, target: str, row: RowDefinition) -> str:
    """Why a row cannot be measured; "" where it can."""
    known = (*plan.settings.datasets, *plan.settings.views)
    chosen = plan.settings.targets[target]
    for entry in chosen["source"]:
        name = parse_entry(entry).name
        if name not in known:
            return f"needs a dataset {name} as the source, and none is configured"
        try:
            plan.datasets.check(plan.datasets.dataset_of_view(name))
        except PipelineError:
            return f"needs the source {name}, which is not there"
    dataset, preset = chosen["dataset"], chosen["preset"]
    if row.method in TEACHERS and chosen["teacher_labels"]["dataset"] != dataset:
        return f"the teacher knows the classes of {chosen['teacher_labels']['dataset']} alone"
    weights = row.changes.get("weights", {}).get(row.method)
    if weights and not Path(weights["path"]).is_file():
        return f"needs the weights {weights['path']}, which are not there"
    wanted = plan.setting(preset, "evaluation.labels.per_class")
    if wanted is not None and _other_file(row) != "detections":
        held, seeds = plan.setting(preset, "validation.fraction"), tuple(chosen["seeds"])
        splits = tuple(plan.splits(target))
        fewest = plan.datasets.fewest_per_class(dataset, splits, held, seeds)
        if fewest < wanted:
            return (
                f"needs {wanted} training videos of every class, and {dataset} has {fewest} of one"
            )
    if "map" in row.measures and not plan.datasets.adapter(dataset).list_boxes:
        return f"needs boxes of actions, which {dataset} has not"
    return unavailable(plan, target, row.method)


def _other_file(row: RowDefinition) -> str:
    """The file that a row's measures need beside predictions of classes; "" for none."""
    kinds = (measure.split("_")[0] for measure in row.measures)
    return next((OTHER_FILES[kind] for kind in kinds if kind in OTHER_FILES), "")


def build_summary(plan: Plan, target: str) -> Job:
    """What is there of the headline tables; it waits for those that the same command makes."""
    check_target(plan, target)
    tables = {table: _headline_config(plan, target, table) for table in ("table5", "leaderboard")}
    methods = {method for table in tables.values() for method in table["methods"]}
    found = [Path(run.predictions) for run in runs(plan, target, sorted(methods))]
    asked = plan.workflow.asked_files()
    return Job(
        table5=tables["table5"],
        leaderboard=tables["leaderboard"],
        other_inputs=sorted({f"results/{target}_{table}.csv" for table in tables} & asked),
        rerun_if_changed={str(path): path.stat().st_mtime_ns for path in found if path.is_file()},
    )


def _headline_config(plan: Plan, target: str, table: str) -> Section:
    chosen, methods = plan.settings.targets[target], rows_of(plan, target, table)
    preset = plan.settings.presets[chosen["preset"]]
    return {
        "target": target,
        "dataset": chosen["dataset"],
        "source": "+".join(chosen["source"]),
        "backbone": preset["backbones"]["appearance"],
        "num_frames": preset["evaluation"]["clips"]["num_frames"],
        "resolution": preset["evaluation"]["clips"]["crop_px"],
        "is_smoke": is_smoke(plan, target),
        "methods": methods,
        "unavailable": {method: unavailable(plan, target, method) for method in methods},
        "runs": [asdict(run) for run in runs(plan, target, methods)],
        "published": {
            name: weights["layout"]
            for name, weights in preset["weights"].items()
            if name in methods
        },
    }


def is_smoke(plan: Plan, target: str) -> bool:
    """Whether a target's numbers mean nothing."""
    preset = plan.preset(target)
    return "smoke" in (preset, *plan.settings.bases_of(preset))


def render_page(plan: Plan, target: str, page: str) -> Job:
    return Job({"markdown": f"results/{target}_{page}.md"})


def build_sweep(plan: Plan, sweep: str) -> Job:
    known = plan.settings.trials
    if sweep not in known:
        raise ConfigError(
            f"sweeps: no sweep {sweep!r}; choices: {', '.join(known) or 'none defined'}"
        )
    trials, needs = [], []
    for trial in known[sweep]:
        check_target(plan, trial.target)
        found = runs(plan, trial.target, [trial.method], "validation")
        check_videos(plan, trial.target, found, "train")
        needs += [run.predictions for run in found]
        trials.append(
            {
                "method": trial.method,
                "trial": trial.target,
                "overrides": canonical(trial.overrides),
                "runs": [asdict(run) for run in found],
            }
        )
    return Job(trials=trials, other_inputs=needs)


def build_plan(plan: Plan, target: str) -> Job:
    check_target(plan, target)
    behind = plan.workflow.jobs_behind
    rows = {
        row: behind([run.predictions for run in runs(plan, target, [row])])
        for row in rows_of(plan, target, "table5")
    }
    wanted = [f"results/{target}_table5.csv"]
    if plan.settings.targets[target]["encoder"]:
        wanted += cached_features(plan, target, ENCODER_ROWS[0])
    jobs = grouped(plan, behind(wanted), rows)
    papers = {
        name: (tables, grouped(plan, behind([f"results/{table}.csv" for table in tables]), {}))
        for name, tables in _tables_of_papers(plan, target).items()
    }
    everything = [*jobs, *(job for _, behind_it in papers.values() for job in behind_it)]
    manifests = [plan.manifest(dataset) for dataset in datasets_of(everything)]
    told: Section = {"jobs": msgspec.to_builtins(jobs)}
    if papers:
        # Not told otherwise: plans that were made before it could be stay.
        told["papers"] = [
            {"name": name, "tables": tables, "jobs": msgspec.to_builtins(behind_it)}
            for name, (tables, behind_it) in papers.items()
        ]
    return Job({"manifests": manifests}, **told)


def _tables_of_papers(plan: Plan, target: str) -> dict[str, list[str]]:
    """Paper -> its tables, as `{target}_{table}`, for a target with the papers' settings.

    A table about another dataset is that of the dataset's own target, if its videos are there.
    """
    preset = plan.preset(target)
    if PAPERS not in (preset, *plan.settings.bases_of(preset)):
        return {}
    found: dict[str, list[str]] = {"MotionFit": [f"{target}_table5"]}
    for table in plan.tables:
        about = {each for row in definition(plan, table).rows for each in row.columns}
        # Where nothing is printed, any dataset does.
        about = about or {plan.dataset(target)}
        chosen = next(
            (each for each in (target, *sorted(about)) if _is_about(plan, each, about)), ""
        )
        if (paper := definition(plan, table).paper) and chosen:
            found.setdefault(paper, []).append(f"{chosen}_{table}")
    return found


@cache
def definition(plan: Plan, table: str) -> TableDefinition:
    """What `workflow/tables` says of a table."""
    return read_definition(plan.tables[table])


def _is_about(plan: Plan, target: str, datasets: Collection[str]) -> bool:
    """Whether there is such a target, on one of the datasets, and its videos are there."""
    if target not in plan.settings.targets or plan.dataset(target) not in datasets:
        return False
    return Path(plan.root(plan.dataset(target))).is_dir()
