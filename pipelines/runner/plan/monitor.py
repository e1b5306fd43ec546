"""The inputs of the k-NN monitor, which scores a network during pretraining.

These inputs are not hashed, and only unfinished jobs depend on them, so changing the monitor never
repeats a training.
"""

import json
from functools import cache
from pathlib import Path

from pipelines.io.errors import check_one_of
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.stage import write_if_changed
from pipelines.runner.plan.video import frames_for
from pipelines.settings.sections import Section

FOLDER, MONITOR_RECORD = Path("results/pretraining"), ".monitor.json"
Inputs = dict[str, list[str]]  # Paths, by the name of the rule's input.


def configured_monitor(plan: Plan, preset: str, recipe: str) -> Section:
    """Return the dataset, split and frames of a recipe's monitor; {} if it has none."""
    monitor = plan.setting(preset, "pretraining").get(recipe, {}).get("neighbour_score")
    if not monitor:
        return {}
    place = f"presets.{preset}.pretraining.{recipe}.neighbour_score"
    check_one_of(f"{place}.dataset", monitor["dataset"], plan.settings.datasets)
    plan.datasets.check_split(f"{place}.split", monitor["dataset"], monitor["split"])
    return {
        "watched_dataset": monitor["dataset"],
        "watched_split": monitor["split"],
        "watched_frames": frames_for(plan, preset, f"pretraining.{recipe}.clips"),
    }


def monitor_inputs(plan: Plan, stage: str, recipe: str, source: str, seed: int) -> Inputs:
    """Return the monitor's files that must be up to date before a job starts."""
    files = monitor_files(plan, stage, recipe, source, seed)
    is_finished = _is_finished(FOLDER / stage / recipe / source / f"seed{seed}")
    return files if plan.datasets.is_main_process and not is_finished else {}


@cache
def monitor_files(plan: Plan, stage: str, recipe: str, source: str, seed: int) -> Inputs:
    """Return the paths of the k-NN monitor's manifest, frame index and frames for a job.

    The paths are stored beside the job's outputs, since a cluster job can't compute them: it knows
    its content hash, but not its preset.
    """
    folder = FOLDER / stage / recipe / source / f"seed{seed}"
    record, presets = folder / MONITOR_RECORD, sorted(plan.stages.names[stage])
    recorded = json.loads(record.read_bytes()) if record.exists() else _paths(plan, {})
    if not plan.datasets.is_main_process or not presets:
        return recorded
    monitors = (configured_monitor(plan, preset, recipe) for preset in presets)
    monitor: Section = next(filter(None, monitors), {})
    files = _paths(plan, monitor)
    if files != recorded and not plan.is_dry:
        write_if_changed(record, json.dumps(files))
    return files


def _is_finished(folder: Path) -> bool:
    return (folder / "model.pt").exists() or (folder / "history.parquet").exists()


def _paths(plan: Plan, monitor: Section) -> Inputs:
    if not (dataset := monitor.get("watched_dataset")):
        return {"watched_manifest": [], "watched_index": [], "watched_frames": []}
    frames = f"results/frames/{monitor['watched_frames']}/{dataset}"
    return {
        "watched_manifest": [f"results/data/{dataset}/splits/{monitor['watched_split']}.parquet"],
        "watched_index": [f"{frames}/index.parquet"],
        "watched_frames": [f"{frames}/shard-{shard}.h5" for shard in plan.datasets.shards(dataset)],
    }
