"""Every pretraining objective, built as its command builds it and trained by the engine.

`two_processes.launch` with this module does it in two gloo processes that share batches of
three videos, one and two; the same function in the test's own process is the oracle. The backbone
has no batch norm, whose statistics are each process's own, and dropout is off.
"""

import json
import sys
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest.mock import patch

import msgspec
import torch
from torch import nn

from pipelines.models.backbones import BACKBONES, Backbone
from pipelines.models.heads import build_classifier
from pipelines.models.preparation import prepare_network
from pipelines.papers.pretraining import (
    pretrain_clip_order,
    pretrain_distinit,
    pretrain_instance_recognition,
    pretrain_local_aggregation,
    pretrain_modist,
    pretrain_mosi,
    pretrain_pseudo_labels,
    pretrain_stc,
)
from pipelines.papers.pretraining.method import Context
from pipelines.papers.training.clip_sources import open_clip_source
from pipelines.papers.training.distributed import join, leave, rank
from pipelines.papers.training.engine import CheckpointFolder, Run, train
from pipelines.papers.training.optimizer import build_optimizer, in_steps
from pipelines.papers.training.tasks import Batch
from pipelines.settings.clips import ClipConfig
from pipelines.settings.pretraining import AnyRecipe
from pipelines.settings.training import Precision
from tests.commands import run_command
from tests.tiny_dataset import CLIPS, RECIPE, TEST, TRAIN, image_teacher_files

CPU = torch.device("cpu")
BACKBONE = "without-norm"
VIDEOS, HELD = sorted([*TRAIN, TEST[0]]), [TEST[1]]
NUM_STEPS = 4
IDENTITY = dict.fromkeys(("module", "code", "config", "seed"), "")

BANK = {"embedding_dim": 8, "temperature": 0.2}
KMEANS = {"num_clusters": 2, "num_iterations": 5, "init": "random", "method": "sklearn"}
MOTION = {"granularity": 1, "axes": "x", "source_px": 16, "reference_frames": 4}
CONTRAST = {
    "terms": ["visual"],
    "embedding_dim": 8,
    "queue_size": 7,
    "momentum": 0.9,
    "num_groups": 1,
    "crop_area": [0.3, 1.0],
    "colour": None,
    "blur": {"probability": 0.5, "px": [0.1, 0.5]},
    "motion": None,
}

# Objective -> its command and options, and what else its recipe says.
OBJECTIVES: dict[str, tuple[Any, dict[str, Any], dict[str, Any]]] = {
    "clip_order": (pretrain_clip_order, {"gap": 1}, {}),
    "instance_recognition": (
        pretrain_instance_recognition,
        BANK | {"num_negatives": 4},
        {"clips_per_video": 1},
    ),
    "local_aggregation": (
        pretrain_local_aggregation,
        BANK | {"num_neighbours": 4, "kmeans": KMEANS | {"num_clusterings": 2}},
        {"clips_per_video": 1, "init_from": "video_ir_warmup"},
    ),
    "distinit": (pretrain_distinit, {}, {}),
    "stc": (pretrain_stc, {"num_negatives": 2}, {}),
    "modist": (pretrain_modist, CONTRAST, {}),
    "mosi": (pretrain_mosi, {"motion": MOTION, "colours": None}, {"clips_per_video": 1}),
    "pseudo_labels": (
        pretrain_pseudo_labels,
        {"kmeans": KMEANS},
        {"init_from": "vcop"},
    ),
}


class KilledError(Exception):
    """Stands for kill -9."""


def without_norm(channels: int) -> Backbone:
    """Two convolutions and nothing that depends on the rest of a batch."""
    stem = nn.Sequential(nn.Conv3d(channels, 6, 3, stride=2, padding=1), nn.ReLU())
    layer1 = nn.Sequential(nn.Conv3d(6, 8, 3, padding=1), nn.Tanh())
    return Backbone({"stem": stem, "layer1": layer1}, num_features=8)


@patch.dict(BACKBONES, {BACKBONE: without_norm})
def built(objective: str, folder: Path, device: torch.device, options=None, changes=None, **inputs):
    """Return an objective's recipe and training, with changed options, recipe and context."""
    command, default_options, default_changes = OBJECTIVES[objective]
    recipe = _recipe(
        objective, default_options | (options or {}), default_changes | (changes or {})
    )
    return recipe, command.build(replace(_context(recipe, folder, device), **inputs), recipe)


def found_by(
    objective: str,
    folder: Path,
    device: torch.device = CPU,
    precision: Precision = "float32",
    killed_before: int | None = None,
    num_micro_batches: int = 1,
) -> dict[str, Any]:
    """History and whole state, banks, queues and clusters included, after four steps.

    Args:
        objective: A key of `OBJECTIVES`.
        folder: Of the dataset and of what a killed run leaves behind.
        device: Where to train.
        precision: Of the network's arithmetic.
        killed_before: The step that a `KilledError` ends the run at; the next run goes on there.
        num_micro_batches: Parts of each batch.
    """
    torch.manual_seed(0)
    recipe, training = built(objective, folder, device)
    for layer in training.task.modules():
        if isinstance(layer, nn.Dropout):
            layer.p = 0.0
    prepare_network(training.task, device, precision)
    schedule = in_steps(recipe.schedule, training.num_videos, recipe.videos_per_step)
    recipe = msgspec.structs.replace(recipe, schedule=schedule, precision=precision)
    task = training.task
    run = Run(task, build_optimizer(task.parameters(), recipe.optimizer), recipe)
    run.num_micro_batches = num_micro_batches
    checkpoints = CheckpointFolder(folder / f"state-{objective}-{rank()}", IDENTITY, [])

    def batches(first: int, last: int) -> Iterator[Batch]:
        for step, batch in enumerate(training.batches(first, last), first):
            if step == killed_before:
                raise KilledError
            yield batch

    seconds = 1e9 if killed_before is None else 0.0
    train(run, batches, training.validate, checkpoints, seconds, device, objective)
    return {"history": run.history, "state": run.task.state_dict()}


def _recipe(objective: str, options: dict[str, Any], changes: dict[str, Any]) -> AnyRecipe:
    text = RECIPE | {
        "objective": objective,
        "reads": ["rgb"],
        "init_from": None,
        "prior": None,
        "clips": CLIPS,
        "validation": {"fraction": 0.0},
        "batch_size": 3,
        "grad_accum_steps": 1,
        "optimizer": RECIPE["optimizer"] | {"name": "sgd", "learning_rate": 0.05},
        "schedule": RECIPE["schedule"] | {"length": NUM_STEPS},
        "dropout": 0.0,
        "options": options,
    }
    return msgspec.json.decode(json.dumps(text | changes), type=AnyRecipe)


def _context(recipe: AnyRecipe, folder: Path, device: torch.device) -> Context:
    init_from = build_classifier(BACKBONE, 3, 8, 0.0, seed=3) if recipe.init_from else None
    clips = msgspec.json.decode(json.dumps(CLIPS), type=ClipConfig)
    return Context(
        backbone=BACKBONE,
        clips=clips,
        recipe=recipe,
        source=open_clip_source([folder / "index.parquet"], [folder / "frames.h5"]),
        videos=VIDEOS,
        held=HELD,
        seed=0,
        device=device,
        init_from=init_from,
        **image_teacher_files(folder),
    )


def pretrain_with_and_without_watching(folder: Path) -> None:
    """Run MoDist's command with batch norm, to the subfolders `plain` and `watched`."""
    stores = {"index": [folder / "index.parquet"], "frames": [folder / "frames.h5"]}
    monitor = {f"watched_{name}": paths for name, paths in stores.items()}
    for name, num_kept, options in [
        ("plain", "0", {}),
        ("watched", "3", {**monitor, "watched_manifest": folder / "split1.parquet"}),
    ]:
        with (
            patch.dict("os.environ", PIPELINE_KEPT_CHECKPOINTS=num_kept),
            patch("pipelines.papers.training.distributed.leave"),
        ):
            run_command(
                pretrain_modist,
                **stores,
                **options,
                source=folder / "source.parquet",
                backbone="r2plus1d-tiny",
                recipe=_recipe("modist", CONTRAST, {"batch_size": 4}),
                seed=0,
                state=folder / name / "state",
                out=folder / name / "model.pt",
                history=folder / name / "history.parquet",
            )


def everything(folder: Path) -> None:
    """All objectives, one after the other, by one start."""
    join()
    results = {name: found_by(name, folder) for name in OBJECTIVES}
    pretrain_with_and_without_watching(folder)
    own = folder / f"rank{rank()}.pt"
    leave()
    names = [task.read_text() for task in Path("/proc/self/task").glob("*/comm")]
    results["threads"] = [name for name in names if "gloo" in name]
    torch.save(results, own)


if __name__ == "__main__":
    torch.set_num_threads(1)
    everything(Path(sys.argv[1]))
