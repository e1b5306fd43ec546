"""Task-agnostic training loop with validation, checkpointing and exact resume."""

import io
import itertools
import logging
import math
import shutil
import time
import zipfile
from collections import deque
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from contextlib import nullcontext
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from statistics import fmean
from types import MappingProxyType
from typing import Any

import torch
from torch import Tensor, nn
from torch.nn.modules.batchnorm import _BatchNorm
from torch.optim import Optimizer
from torch.utils.data import default_collate

from pipelines.features.clips.augment import on_device
from pipelines.features.clips.inference import full_batch_size
from pipelines.io.atomic import atomic_path, rename
from pipelines.io.errors import ConfigError, PipelineError, raise_machine_error
from pipelines.io.file_identity import digest_of, size_and_time
from pipelines.io.progress import CHECKPOINT_SAVED, RESUMED, Progress
from pipelines.io.upgrade.checkpoints import FORMAT, upgrade_state
from pipelines.models.device import arithmetic, is_compilation_enabled
from pipelines.models.preparation import uncompiled
from pipelines.models.recomputation import preserved_statistics
from pipelines.papers.training.diagnostics import Diagnostics
from pipelines.papers.training.distributed import (
    accumulating,
    broadcast,
    data_parallel,
    gather_lists,
    is_distributed,
    num_processes,
    rank,
    seed_step,
    summed,
)
from pipelines.papers.training.monitors import (
    feature_health,
    head_health,
    monitored_outputs,
    non_finite_error,
)
from pipelines.papers.training.optimizer import learning_rate
from pipelines.papers.training.step_results import StepResult, read_steps
from pipelines.papers.training.tasks import Batch, Task, evaluating
from pipelines.settings.former import without_former_values
from pipelines.settings.training import RecipeConfig

log = logging.getLogger(__name__)

# Checkpoints are not rule outputs, because Snakemake deletes the outputs of a killed job. They are
# in `scratch/<stage>/<digest>/`, so a run never resumes from a different config, code or input.


class CheckpointFolder:
    """Checkpoints of one run, written atomically and removed once the model is saved."""

    def __init__(
        self, root: Path, identity: Mapping[str, str], inputs: Sequence[Path], content: str = ""
    ) -> None:
        """Name the checkpoint folder by a hash of the provenance and `content`, the data's digest.

        If `content` is empty, the paths, sizes and mtimes of `inputs` are hashed instead.
        """
        text = "".join(f"{key}={identity[key]};" for key in ("code", "config", "seed"))
        text = without_former_values(text) + identity.get("own_code", "")
        text += content
        for path in () if content else inputs:
            text += ":".join(map(str, [path, *size_and_time(path)])) + ";"
        self.folder = root / digest_of(text.encode())[:16]
        self.path, self._previous = self.folder / "last.pt", self.folder / "previous.pt"

    def load(self) -> dict[str, Any] | None:
        """Load the last readable checkpoint, or return None if there is none.

        A corrupt checkpoint gets the suffix ``.damaged``, with a warning. System errors, such as
        I/O errors, are raised and leave the file in place.
        """
        for path in filter(Path.exists, (self.path, self._previous)):
            try:
                return _parsed(path.read_bytes())
            except Exception as error:  # noqa: BLE001 - a corrupt file can raise anything
                raise_machine_error(error, path)
                aside = path.replace(path.with_name(f"{path.name}.damaged"))
                log.warning(
                    f"{path} cannot be read ({error}), so its steps are repeated; the file was "
                    f"renamed to {aside.name}"
                )
        return None

    def save(self, state: Mapping[str, Any]) -> None:
        """Write a checkpoint, and keep the one before in case this one gets damaged."""
        buffer = io.BytesIO()
        torch.save(dict(state), buffer)
        with atomic_path(self.path) as unfinished:
            unfinished.write_bytes(buffer.getvalue())
            if self.path.exists():
                rename(self.path, self._previous)

    def clear(self) -> None:
        shutil.rmtree(self.folder, ignore_errors=True)


def _parsed(content: bytes) -> dict[str, Any]:
    # torch.load does not verify the archive's checksums.
    with zipfile.ZipFile(io.BytesIO(content)) as archive:
        damaged = archive.testzip()
    if damaged is not None:
        raise zipfile.BadZipFile(f"bad checksum of {damaged}")
    return torch.load(io.BytesIO(content), weights_only=True, map_location="cpu")


# History column: the maximum number of micro-batches per batch; absent if no batch was split.
MICRO_BATCHES = "num_micro_batches"
# Data source: (start, stop) -> the batches in that range, deterministically. Each step uses
# `grad_accum_steps` batches of equal size, and each process gets its own part of every batch.
Batches = Callable[[int, int], Iterable[Batch]]
# A metric of a task, computed at each validation.
Measure = Callable[[Task], float]
# Steps between two readings of the losses on a GPU. Each reading leaves it idle for a moment.
STEPS_PER_READING = 20


def ignore_row(row: Mapping[str, float]) -> None:
    """Do nothing; this is the default `report` callback of `train`."""


@dataclass
class Run:
    """State of a training run; `state` returns what is checkpointed."""

    task: Task
    optimizer: Optimizer
    recipe: RecipeConfig  # With the schedule converted to steps, see `optimizer.in_steps`.
    step: int = 0  # Steps taken.
    history: list[dict[str, float]] = field(default_factory=list)  # A row per validation interval.
    # Running sums of the logged scalars since the last history row.
    sums: dict[str, float] = field(default_factory=dict)
    counts: dict[str, float] = field(default_factory=dict)  # The number of steps in each sum.
    best_score: float = -math.inf  # Highest validation score; ties go to the later step.
    best_step: int = 0
    # Weights of `task.model` at `best_step`.
    best_state: dict[str, Tensor] = field(default_factory=dict)
    num_micro_batches: int = 1  # Micro-batches per batch, see `pipelines.papers.training.fitting`.
    is_recomputed: bool = False  # Whether the task has activation checkpointing.
    constants: Mapping[str, float] = field(default_factory=dict)  # Logged with every step.
    latest_losses: deque[float] = field(default_factory=lambda: deque(maxlen=20))

    def __post_init__(self) -> None:
        # Small gradients underflow in float16 unless the loss is scaled up.
        self.scaler = torch.amp.GradScaler("cuda", enabled=self.recipe.precision == "float16")

    def state(self) -> dict[str, Any]:
        """Return the state needed to resume bit-identically on the same device."""
        cuda = torch.cuda.get_rng_state() if self._is_on("cuda") else None
        mps = torch.mps.get_rng_state() if self._is_on("mps") else None
        return {
            "format": FORMAT,
            "task": self.task.state_dict(),
            "optimizer": self.optimizer.state_dict(),
            # Save buffers, train/eval modes and `requires_grad`: an objective may change them.
            "buffers": dict(self.task.named_buffers()),  # Includes non-persistent buffers.
            "modes": [layer.training for layer in self.task.modules()],
            "requires_grad": [weight.requires_grad for weight in self.task.parameters()],
            "scaler": self.scaler.state_dict(),
            "rng": {"cpu": torch.get_rng_state(), "cuda": cuda, "mps": mps},
            "step": self.step,
            "history": self.history,
            "sums": self.sums,
            "counts": self.counts,
            "best": (self.best_score, self.best_step, self.best_state),
        }

    def resume(self, state: Mapping[str, Any]) -> None:
        """Restore a checkpoint made by `state`."""
        for name, values in state["buffers"].items():
            self._restore_buffer(name, values, name in state["task"])
        self.task.load_state_dict(state["task"])
        self.optimizer.load_state_dict(state["optimizer"])
        # Fused Adam needs its moments in the weights' memory format, which depends on the GPU.
        for weight, moments in self.optimizer.state.items():
            for name in moments.keys() & {"exp_avg", "exp_avg_sq"}:
                moments[name] = torch.empty_like(weight).copy_(moments[name])
        self.scaler.load_state_dict(state["scaler"])
        # SyncBatchNorm keeps the layer order, so the saved train/eval modes still match.
        for layer, mode in zip(self.task.modules(), state["modes"], strict=True):
            layer.training = mode
        for weight, is_trained in zip(self.task.parameters(), state["requires_grad"], strict=True):
            weight.requires_grad = is_trained
        torch.set_rng_state(state["rng"]["cpu"])
        if self._is_on("cuda") and state["rng"]["cuda"] is not None:
            torch.cuda.set_rng_state(state["rng"]["cuda"])
        if self._is_on("mps") and state["rng"]["mps"] is not None:
            torch.mps.set_rng_state(state["rng"]["mps"])
        self.step, self.history, self.sums = state["step"], state["history"], state["sums"]
        self.best_score, self.best_step, self.best_state = state["best"]
        self.counts = state["counts"]

    @torch.no_grad()
    def _restore_buffer(self, name: str, values: Tensor, is_persistent: bool) -> None:
        """Restore a buffer, which may have grown or been created during the training."""
        path, _, key = name.rpartition(".")
        layer = self.task.get_submodule(path)
        buffer = getattr(layer, key, None)
        if buffer is not None and buffer.shape == values.shape:
            buffer.copy_(values)
        else:
            device = next(self.task.parameters()).device
            layer.register_buffer(key, values.to(device), is_persistent)

    def _is_on(self, device_type: str) -> bool:
        return any(parameter.device.type == device_type for parameter in self.task.parameters())

    def learning_rate(self) -> float:
        """Return the learning rate of the next step."""
        scores = [row["validation_score"] for row in self.history if "validation_score" in row]
        return learning_rate(self.recipe.schedule, self.recipe.learning_rate, self.step, scores)

    def describe_health(self) -> str:
        """Return the mean of the latest losses, their value at chance, and the last validation."""
        text = f"loss {fmean(self.latest_losses):.3g}"
        if not math.isnan(chance := float(self.task.chance_loss)):
            text += f" (chance {chance:.3g})"
        if self.history and "validation_score" in self.history[-1]:
            text += f", validation {self.history[-1]['validation_score']:.3g}"
        return text

    def add(self, values: Mapping[str, float]) -> None:
        """Accumulate the logged scalars of one step."""
        for name, value in {**values, **self.constants}.items():
            self.sums[name] = self.sums.get(name, 0.0) + value
            self.counts[name] = self.counts.get(name, 0.0) + 1
        if self.num_micro_batches > self.sums.get(MICRO_BATCHES, 1):
            self.sums[MICRO_BATCHES] = float(self.num_micro_batches)

    def means(self) -> dict[str, float]:
        """Return the step and the mean of each logged value since the last call; reset the sums."""
        # The number of micro-batches is logged as a maximum, not as a mean.
        self.counts[MICRO_BATCHES] = 1
        row = {name: total / self.counts[name] for name, total in self.sums.items()}
        self.sums.clear()
        self.counts.clear()
        return row | {"step": float(self.step)}

    def record(self, row: dict[str, float]) -> None:
        """Append a history row, and snapshot the weights if its score is the best so far."""
        self.history.append(row)
        score = row.get("validation_score", math.nan)  # NaN is never better
        if score >= self.best_score:
            self.best_score, self.best_step = score, self.step
            state = self.task.model.state_dict()
            self.best_state = {name: value.detach().clone() for name, value in state.items()}

    def final_weights(self) -> tuple[dict[str, Tensor], int]:
        """Return the weights to save (best or last, as the recipe specifies) and their step."""
        if self.recipe.checkpoint == "best" and self.best_state:
            return self.best_state, self.best_step
        return self.task.model.state_dict(), self.step


def train(
    run: Run,
    batches: Batches,
    validate: Measure | None,
    checkpoints: CheckpointFolder,
    checkpoint_seconds: float,
    device: torch.device,
    label: str,
    measures: Mapping[str, Measure] = MappingProxyType({}),
    report: Callable[[Mapping[str, float]], None] = ignore_row,
    report_step: Callable[[int, Mapping[str, float]], None] | None = None,
    kept_steps: Container[int] = (),
) -> None:
    """Train `run` in place to the end of its schedule, resuming from a checkpoint if present.

    `validate` computes the validation score, and `measures` further history columns. `report`
    receives every history row, starting with the restored ones. `report_step` receives the number
    of every step with its loss, learning rate and `Diagnostics`, before a checkpoint is saved.
    On a GPU that happens a few steps later, but the weights are still those of any `kept_steps`.
    """
    # Read the run's seed first: resuming overwrites it with the seed of the last step.
    seed = torch.initial_seed()
    run.task.train()
    _begin(run, checkpoints, label)
    for row in run.history:
        report(row)
    task, recipe, schedule = run.task, run.recipe, run.recipe.schedule
    num_steps, count = schedule.length, recipe.grad_accum_steps
    measures = {**measures, **({"validation_score": validate} if validate else {})}
    network, saved = data_parallel(task), time.monotonic()
    diagnostics, unread = Diagnostics(device), list[StepResult]()
    inputs = diagnostics.timed(batches(run.step * count, num_steps * count))
    # In float16, the gradient scaler waits for the GPU in every step anyway.
    read_every = STEPS_PER_READING if device.type == "cuda" and not run.scaler.is_enabled() else 1
    read = partial(_read, run, unread, diagnostics, label, checkpoints.folder, report_step)
    with Progress(label, num_steps, "steps", done=run.step, is_shown=rank() == 0) as progress:
        progress.describe_health = run.describe_health
        while run.step < num_steps:
            is_last = run.step + 1 == num_steps
            is_validated = is_last or (run.step + 1) % schedule.validate_every == 0
            try:
                _prepare_step(run, seed)
                with monitored_outputs(task, is_validated) as (features, *embeddings):
                    unread.append(take_step(run, network, itertools.islice(inputs, count), device))
                run.step += 1
                task.after_step()
            except Exception:
                # The cause may be an earlier step that was not finite.
                if unread and not is_distributed():
                    read()
                raise
            if not (is_validated or len(unread) == read_every or run.step in kept_steps):
                continue
            read()
            if is_last:
                inputs.close()  # End the loader's workers.

            problem = ""
            if is_validated:
                row = run.means() | feature_health(features[-run.num_micro_batches :])
                row |= head_health(embeddings) | _validation(run, measures, device)
                run.record(row)
                logged = (row | diagnostics.end_interval()).items()
                summary = " ".join(f"{name} {v:.4g}" for name, v in logged if name != "step")
                log.info("step %d of %d: %s", run.step, num_steps, summary)
                report(row)
                problem = task.reason_to_stop(row, is_last)

            if not is_last and (problem or time.monotonic() - saved >= checkpoint_seconds):
                _save(run, checkpoints)
                saved = time.monotonic()
            if problem:
                raise ConfigError(problem)
            progress.reach(run.step)
            diagnostics.restart()


def _save(run: Run, checkpoints: CheckpointFolder) -> None:
    if rank() == 0:
        checkpoints.save(run.state())
        log.info("%s %d", CHECKPOINT_SAVED, run.step)


def _validation(
    run: Run, measures: Mapping[str, Measure], device: torch.device
) -> dict[str, float]:
    # Batch norm's running statistics differ between processes; use those of rank 0.
    broadcast(run.task.buffers())
    with evaluating(run.task), uncompiled(), arithmetic(run.recipe.precision, device):
        return {name: measure(run.task) for name, measure in measures.items()}


def _read(
    run: Run,
    unread: list[StepResult],
    diagnostics: Diagnostics,
    label: str,
    folder: Path,
    report_step: Callable[[int, Mapping[str, float]], None] | None,
) -> None:
    """Wait for the `unread` steps and log them; raise `non_finite_error` in all processes."""
    readings = read_steps(unread)
    measured = diagnostics.read([reading.grad_norm for reading in readings])
    steps = zip(unread, readings, measured, strict=True)
    for step, (result, reading, values) in enumerate(steps, start=run.step - len(unread)):
        loss, logged = reading.means["loss"], {"learning_rate": result.learning_rate}
        if not math.isfinite(loss) or reading.not_finite:
            failed = {*reading.not_finite}
            names = [name for name, weight in run.task.named_parameters() if weight in failed]
            facts = {"label": label, "step": step, **logged}
            raise non_finite_error(loss, names, result.videos, facts, folder, run.recipe.precision)
        run.latest_losses.append(loss)
        run.add(reading.means | logged)
        if report_step:
            report_step(step + 1, {"loss": loss} | logged | values)
    unread.clear()


@torch.no_grad()
def recompute_statistics(
    run: Run, batches: Batches, num_batches: int, device: torch.device
) -> None:
    """Give a finished run's final weights the mean batch norm statistics of training batches.

    This is precise batch norm (Wu and Johnson 2021). Frozen statistics are left alone.
    """
    task, recipe = run.task, run.recipe
    task.model.load_state_dict(run.final_weights()[0])
    layers = [layer for layer in task.model.modules() if isinstance(layer, _BatchNorm)]
    num_batches = min(num_batches, run.step * recipe.grad_accum_steps)
    for count, batch in enumerate(_micro_batches(run, batches(0, num_batches), device), start=1):
        for layer in layers:
            layer.momentum = 1 / count  # A cumulative mean.
        with uncompiled(), arithmetic(recipe.precision, device):
            task(batch)
    if run.best_state:
        run.best_state = task.model.state_dict()


def take_step(
    run: Run, network: nn.Module, batches: Iterable[Batch], device: torch.device
) -> StepResult:
    """Start an optimiser step on `grad_accum_steps` batches, without waiting for a GPU.

    `network` is the run's task, wrapped by `data_parallel`. Accumulating over batches and processes
    gives the gradient of one large batch, provided that the loss is a mean over samples and there
    is no batch norm.
    """
    optimizer, recipe, scaler = run.optimizer, run.recipe, run.scaler
    rate = run.learning_rate()
    for group in optimizer.param_groups:
        group["lr"] = rate * group.get("share", 1.0)
    optimizer.zero_grad(set_to_none=True)
    videos, parts = list[str](), list[tuple[int, dict[str, Tensor]]]()
    for batch in batches:
        videos += batch["video_id"]
        is_last = len(parts) == (recipe.grad_accum_steps - 1) * run.num_micro_batches
        parts += _accumulate_gradients(run, network, batch, is_last, device)
        del batch  # Free its memory before the next batch is augmented.
    scaler.unscale_(optimizer)
    optimised = (weight for group in optimizer.param_groups for weight in group["params"])
    weights = [weight for weight in optimised if weight.grad is not None]
    gradients = [w.grad.to_dense() if w.grad.is_sparse else w.grad for w in weights]
    norms = torch.zeros(0, device=device)
    if gradients:
        norms = torch.stack(torch._foreach_norm(gradients))
    if recipe.clip_grad_norm is not None:
        nn.utils.clip_grads_with_norm_(weights, recipe.clip_grad_norm, norms.norm())
    may_overflow = scaler.get_scale() > 1
    scaler.step(optimizer)
    scaler.update()
    return StepResult(videos, rate, parts, weights, norms, may_overflow)


def _accumulate_gradients(
    run: Run, network: nn.Module, batch: Batch, is_last: bool, device: torch.device
) -> Iterator[tuple[int, dict[str, Tensor]]]:
    """Run each micro-batch's forward and backward pass; yield its size and logged scalars."""
    batch_size = float(summed(torch.tensor([len(batch["video_id"])], dtype=torch.float64)))
    is_compiled_and_recomputed = run.is_recomputed and is_compilation_enabled()
    for number, part in enumerate(_micro_batches(run, [batch], device), start=1):
        num_videos = len(part["video_id"])
        share = num_videos / (batch_size * run.recipe.grad_accum_steps)
        with accumulating(network, is_last and number == run.num_micro_batches):
            with arithmetic(run.recipe.precision, device):
                outputs = network(part)
            # Copy the scalars, since a task may log a buffer that it changes later.
            scalars = {name: value.detach().clone() for name, value in outputs.items()}
            with preserved_statistics(run.task) if is_compiled_and_recomputed else nullcontext():
                # Multiply by the number of processes, since DDP averages their gradients.
                run.scaler.scale(outputs["loss"] * (share * num_processes())).backward()
        yield num_videos, scalars


def _micro_batches(run: Run, batches: Iterable[Batch], device: torch.device) -> Iterator[Batch]:
    for batch in batches:
        if run.num_micro_batches == 1:
            yield on_device(batch, device)
            continue
        with arithmetic(run.recipe.precision, device):
            parts = run.task.micro_batches(on_device(batch, device), run.num_micro_batches)
        yield from parts


# Not inference mode: a layer may cache a tensor and use it later in training.
@torch.no_grad()
def mean_score(task: Task, videos: Iterable[Batch], device: torch.device) -> float:
    """Return the mean `task.score` over all clips; `videos` yields unbatched items.

    Each process may pass any number of the videos, including none.
    """
    task.eval()
    scores = [task.score(batch).flatten() for batch in _scored_batches(task, videos, device)]
    values = torch.cat(scores).cpu().double() if scores else torch.zeros(0)
    local_sums = torch.tensor([float(values.sum()), len(values)], dtype=torch.float64)
    total, count = summed(local_sums).tolist()
    return float(total / count)


def _scored_batches(task: Task, videos: Iterable[Batch], device: torch.device) -> Iterator[Batch]:
    """Collate videos into full batches on a GPU, and one by one elsewhere."""
    remaining = iter(videos)
    for first in remaining:
        size = 1
        if device.type == "cuda" and not task.scores_single_videos:
            clips = first[task.modality]
            # Half of a full batch leaves room for a teacher's clips and the optimiser's state.
            size = full_batch_size(task.model.backbone, clips) // (2 * len(clips))
        more_videos = itertools.islice(remaining, max(0, size - 1))
        yield on_device(default_collate([first, *more_videos]), device)


def _begin(run: Run, checkpoints: CheckpointFolder, label: str) -> None:
    """Resume if rank 0 finds a checkpoint, then broadcast its weights."""
    state = checkpoints.load() if rank() == 0 else None
    (has_checkpoint,) = gather_lists([state is not None] if rank() == 0 else [])
    if has_checkpoint and rank() > 0:
        state = checkpoints.load()
        if state is None:
            raise PipelineError(
                f"process {rank()} cannot read {checkpoints.path}; use a shared file system"
            )
    if state is not None:
        run.resume(upgrade_state(checkpoints.path, state, run.state()))
        log.info("%s: %s %d of %d", label, RESUMED, run.step, run.recipe.schedule.length)
    broadcast((*run.task.parameters(), *run.task.buffers()))


def _prepare_step(run: Run, seed: int) -> None:
    """Call `before_step` with the same seed on all processes, then give each its own seed."""
    if is_distributed():
        seed_step(seed, run.step)
    run.task.before_step(run.step)
    if is_distributed():
        seed_step(seed, run.step, rank())
