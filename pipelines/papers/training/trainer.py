"""Shared steps of all training commands: seeding, training and saving the model."""

import json
import math
import os
import shutil
from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, ClassVar

import msgspec
import pandas as pd
import torch
from torch.distributed.elastic.multiprocessing.errors import record

from pipelines.features.clips.clip_dataset import DrawStarts, LabelFunction
from pipelines.features.clips.sampling import random_starts
from pipelines.io import code_loading
from pipelines.io.command import Output, log
from pipelines.io.errors import ConfigError
from pipelines.io.former_outputs import FormerOutputs
from pipelines.io.provenance import module_of
from pipelines.models.backbones import Backbone
from pipelines.models.device import (
    check_precision,
    device,
    resolve_precision,
)
from pipelines.models.heads import Adapter, merged
from pipelines.models.memory import budget_gb
from pipelines.models.preparation import prepare_network
from pipelines.models.recomputation import recompute_activations
from pipelines.models.weights import ModelMeta, save_model
from pipelines.papers.training import clip_sources, distributed
from pipelines.papers.training.batch_figure import draw_next_batch
from pipelines.papers.training.engine import (
    MICRO_BATCHES,
    Batches,
    CheckpointFolder,
    Measure,
    Run,
    ignore_row,
    recompute_statistics,
    train,
)
from pipelines.papers.training.fitting import Fit, choose_fit
from pipelines.papers.training.history_remarks import COLLAPSED, NO_LOSS, failure
from pipelines.papers.training.history_store import write_history
from pipelines.papers.training.live_curves import TENSORBOARD, LiveCurves
from pipelines.papers.training.optimizer import build_optimizer, in_steps, shares_by_depth
from pipelines.papers.training.tasks import Task
from pipelines.papers.training.training_data import Sample, Samples, data_digest
from pipelines.settings.clips import ClipConfig, ColourConfig
from pipelines.settings.training import KEPT_FOLDER, KEPT_NOTE, RecipeConfig, ValidationConfig

# History column with `precision: auto`: the share of an interval's steps that ran in bfloat16.
BFLOAT16_SHARE = "bfloat16_share"


def prepare(seed: int, device_name: str | None = None) -> torch.device:
    """Seed torch, set its thread count, join the process group and return the device.

    cuDNN is made deterministic, so that resuming is exact. The thread count comes from
    OMP_NUM_THREADS (config key compute.num_threads); CPU results are bit-identical only for equal
    counts. A command whose rule requests no GPU passes "cpu", so that it doesn't wait for one.
    """
    torch.manual_seed(seed)
    torch.backends.cudnn.deterministic = True
    torch.set_num_threads(int(os.environ.get("OMP_NUM_THREADS", "1")))
    distributed.join()
    return device(device_name)


def checkpoint_seconds(device: torch.device) -> float:
    """Return the setting compute.checkpoint_seconds, or the default for this type of device."""
    default = 600 if device.type == "cuda" else 60
    return float(os.environ.get("PIPELINE_CHECKPOINT_SECONDS") or default)


class TrainingArguments(clip_sources.ClipArguments, kw_only=True):
    """Arguments of all training commands."""

    backbone: str  # Network architecture.
    recipe: RecipeConfig  # Optimiser, schedule and batch size.
    seed: int  # Random seed.
    state: Output = Path("scratch/training")  # Folder for checkpoints of unfinished runs.
    out: Output  # Trained network to write, .pt.
    history: Output  # Training curve to write, parquet.

    is_pretraining: ClassVar[bool] = False  # whether compute.kept_checkpoints applies


@dataclass(frozen=True)
class Training:
    """The method-specific parts of a training run."""

    task: Task  # The objective; `task.model` is saved.
    clips: ClipConfig  # The model's input format.
    num_videos: int  # Samples per epoch.
    batches: Batches
    validate: Measure | None  # validation score, or None without held-out videos
    modality: str = "rgb"
    classes: tuple[str, ...] = ()  # Class names; empty if the outputs are clusters.
    # Extra metrics to compute at each validation, by column name in the training history.
    measures: Mapping[str, Measure] = field(default_factory=dict)
    precise_bn_batches: int = 0
    samples: Samples | None = None  # The videos and labels, hashed to find a reusable run.


class ClipTrainingArguments(TrainingArguments, kw_only=True):
    """Arguments of commands that train on random clips."""

    clips: ClipConfig  # Clip sampling and augmentation.
    validation: ValidationConfig  # Which videos are held out.


@partial(record, error_handler=distributed.FirstError())
def train_and_publish(args: TrainingArguments, training: Training) -> None:
    """Train and save the model and its history, or restore them from a run on the same data."""
    training.task.to(device())
    _check(args.recipe, training)
    identity = args.stamp()
    if code_loading.allowed:
        identity["own_code"] = msgspec.json.encode(code_loading.allowed, order="sorted").decode()
    content = data_digest(args, training.samples, training.classes) if training.samples else ""
    if content:
        identity["data_digest"] = content
    checkpoints = CheckpointFolder(args.state, identity, args.inputs(), content)
    former = FormerOutputs([args.out, args.history])
    version = former.find(content) if content else None
    if version is None:
        _train(args, training, identity, checkpoints)
    if distributed.rank() == 0:
        if version:
            shutil.rmtree(args.history.parent / TENSORBOARD, ignore_errors=True)
            former.restore(version)
            log.info("the videos and labels are those of %s, which is reused", version)
        elif content:
            former.record(content)
        checkpoints.clear()
    distributed.leave()


def _train(
    args: TrainingArguments,
    training: Training,
    identity: Mapping[str, str],
    checkpoints: CheckpointFolder,
) -> None:
    """Train to the end of the schedule, and save model and history."""
    recipe, task, validate = args.recipe, training.task, training.validate
    # If one process lacks bfloat16, all use float32.
    precision = max(distributed.gather_lists([resolve_precision(recipe.precision, device())]))
    recipe = msgspec.structs.replace(recipe, precision=precision)
    run = _new_run(task, recipe, training.num_videos, _fit(training, recipe))
    if args.recipe.precision == "auto":
        log.info("precision: %s", precision)
        identity = {**identity, "precision": precision}
        run.constants = {BFLOAT16_SHARE: float(precision == "bfloat16")}
    # Config key compute.tensorboard.
    has_tensorboard = os.environ.get("PIPELINE_TENSORBOARD") == "1"
    is_first = distributed.rank() == 0
    if is_first:
        draw_next_batch(task, training.clips, args.history.parent)
    kept_paths = _kept_paths(args, training.num_videos)

    def report_step(curves: LiveCurves, step: int, values: Mapping[str, float]) -> None:
        curves.add_step(step, values)
        if path := kept_paths.get(step):
            notes = {KEPT_NOTE: path.stem} | _split_note(run)
            _save(path, task.model.state_dict(), step, args, training, identity, notes)
            log.info("kept the network as %s", path)

    reported_failures = {""}

    def report_interval(curves: LiveCurves, row: Mapping[str, float]) -> None:
        curves.add_interval(row)
        predicate = failure(pd.DataFrame(run.history))
        is_last = run.step == run.recipe.schedule.length
        # Early in a training, chance level and a frozen backbone may be as intended.
        if (is_last or predicate in (COLLAPSED, NO_LOSS)) and predicate not in reported_failures:
            reported_failures.add(predicate)
            text = "by step %d, this training %s; check its learning rate and its loss"
            log.warning(text, run.step, predicate)

    with LiveCurves(args.history.parent, has_tensorboard) if is_first else nullcontext() as curves:
        if curves:
            curves.add_settings(identity["config"])
        train(
            run,
            training.batches,
            validate,
            checkpoints,
            checkpoint_seconds(device()),
            device(),
            module_of(args).rsplit(".", 1)[-1],
            training.measures,
            partial(report_interval, curves) if curves else ignore_row,
            partial(report_step, curves) if curves else None,
            kept_paths,
        )
        if training.precise_bn_batches:
            recompute_statistics(run, training.batches, training.precise_bn_batches, device())
        if distributed.rank() == 0:
            _publish(run, args, training, identity)


def train_on_clips(
    args: ClipTrainingArguments,
    source: clip_sources.ClipSource,
    task: Task,
    train: Sequence[str],
    held: Sequence[str],
    label: LabelFunction | None,
    draw: DrawStarts = random_starts,
    colour: ColourConfig | None = None,
    **more: Any,  # noqa: ANN401 - other fields of `Training`
) -> None:
    """Train on clips of the videos `train`, validate on `held`, and save the model."""
    clips, recipe = args.clips, args.recipe

    def sample(video_id: str) -> Sample:
        # One label per video is enough for the digest, which also covers the pseudo-label file.
        return Sample(video_id, label(video_id, 0, 0) if label else None)

    defaults = {
        "samples": Samples([*map(sample, train)], [*map(sample, held)]),
        "batches": clip_sources.training_batches(
            source, train, clips, label, recipe, args.seed, draw, colour=colour
        ),
        "validate": clip_sources.validation_score(source, held, clips, label),
    }
    training = Training(task=task, clips=clips, num_videos=len(train), **{**defaults, **more})
    train_and_publish(args, training)


def _check(recipe: RecipeConfig, training: Training) -> None:
    """Reject invalid settings before training starts."""
    backbone, clips = getattr(training.task.model, "backbone", None), training.clips
    if isinstance(backbone, Backbone):
        backbone.check_clip(clips.num_frames, clips.crop_px, clips.crop_px)
    check_precision(recipe.precision, device())
    if recipe.schedule.decay == "plateau" and training.validate is None:
        raise ConfigError(
            "schedule.decay is plateau, which needs a validation score, but no video is held "
            "out; raise validation.fraction or choose step or cosine"
        )
    if recipe.batch_size < distributed.num_processes():
        raise ConfigError(
            f"batch_size is {recipe.batch_size}, fewer than the {distributed.num_processes()} "
            "processes; it is the total over all processes, so raise it or use fewer processes"
        )


def _fit(training: Training, recipe: RecipeConfig) -> Fit:
    if (budget := budget_gb(device())) is None:
        return Fit()
    (batch,) = training.batches(0, 1)
    return choose_fit(training.task, batch, recipe, device(), budget)


def _new_run(task: Task, recipe: RecipeConfig, num_videos: int, fit: Fit) -> Run:
    distributed.convert_batch_norm(task, device())
    if fit.is_recomputed:
        recompute_activations(task)
    prepare_network(task, device(), recipe.precision)
    backbone = getattr(task.model, "backbone", None)
    shares = None
    if recipe.optimizer.layer_decay < 1 and isinstance(backbone, Backbone):
        shares = shares_by_depth(backbone, recipe.optimizer.layer_decay)
    optimizer = build_optimizer(task.parameters(), recipe.optimizer, shares)
    schedule = in_steps(recipe.schedule, num_videos, recipe.videos_per_step)
    recipe = msgspec.structs.replace(recipe, schedule=schedule)
    return Run(task, optimizer, recipe, **fit._asdict())


def _kept_paths(args: TrainingArguments, num_videos: int) -> dict[int, Path]:
    """Map each step that compute.kept_checkpoints selects to the path of its checkpoint."""
    if not args.is_pretraining:
        return {}
    num_kept = json.loads(os.environ.get("PIPELINE_KEPT_CHECKPOINTS", "null"))
    schedule, folder = args.recipe.schedule, args.out.parent / KEPT_FOLDER
    num_steps = schedule.steps_per_unit(num_videos, args.recipe.videos_per_step)
    return {
        math.ceil(number * num_steps): folder / f"{schedule.unit.removesuffix('s')}{number}.pt"
        for number in schedule.kept_at(num_kept)
    }


def _publish(
    run: Run, args: TrainingArguments, training: Training, identity: Mapping[str, str]
) -> None:
    notes = {"best_validation_score": f"{run.best_score:.6f}"} if training.validate else {}
    if run.constants:  # A training may have resumed on another kind of GPU.
        shares = [row[BFLOAT16_SHARE] for row in run.history]
        is_used = {"bfloat16": max(shares) > 0, "float32": min(shares) < 1}
        identity = {**identity, "precision": " and ".join(filter(is_used.get, is_used))}
    write_history(args.history, run.history, identity)
    _save(args.out, *run.final_weights(), args, training, identity, notes | _split_note(run))


def _split_note(run: Run) -> dict[str, str]:
    num_parts = max(row.get(MICRO_BATCHES, 1) for row in [*run.history, run.sums])
    return {MICRO_BATCHES: f"{num_parts:g}"} if num_parts > 1 else {}


def _save(
    path: Path,
    state: dict[str, torch.Tensor],
    step: int,
    args: TrainingArguments,
    training: Training,
    identity: Mapping[str, str],
    notes: Mapping[str, str],
) -> None:
    model = training.task.model
    meta = ModelMeta(
        args.backbone,
        training.modality,
        model.num_classes,
        args.recipe.dropout,
        training.classes,
        {"step": str(step), "num_videos": str(training.num_videos), **notes},
    )
    has_adapters = any(isinstance(layer, Adapter) for layer in model.modules())
    save_model(path, meta, merged(state) if has_adapters else state, identity)
