"""The training loop: optimise, validate, remember, resume. Knows no objective and no dataset."""

import hashlib
import io
import itertools
import logging
import math
import shutil
import time
import zipfile
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import dataclass, field
from pathlib import Path
from types import MappingProxyType
from typing import Any

import torch
from torch import Tensor, nn
from torch.optim import Optimizer
from torch.utils.data import default_collate

from pipelines.io.atomic import write_bytes
from pipelines.io.errors import PipelineError, raise_machine_error
from pipelines.io.progress import Progress
from pipelines.models.device import arithmetic, uncompiled
from pipelines.settings.training import RecipeConfig
from pipelines.training.distributed import (
    broadcast,
    gather_lists,
    is_joint,
    rank,
    seed_step,
    sum_gradients,
    summed,
    weighted_means,
)
from pipelines.training.monitors import feature_health, non_finite_error, watched_features
from pipelines.training.optimizer import learning_rate
from pipelines.training.tasks import Batch, Task

log = logging.getLogger(__name__)

# Resumable training state, keyed by everything that determines the run.
#
# The state is no declared output: Snakemake deletes outputs of a killed job. It stands in
# `scratch/<stage>/<digest>/`, so a changed config, code or input can never meet an old state.


class CheckpointFolder:
    """The state of one run: written atomically, removed when the run is published."""

    def __init__(self, root: Path, identity: Mapping[str, str], inputs: Sequence[Path]) -> None:
        """Choose the folder below `root` by the run's provenance and the files that it reads.

        Of these, sizes and times count.
        """
        text = "".join(f"{key}={identity[key]};" for key in ("module", "code", "config", "seed"))
        for path in inputs:
            status = path.stat()
            text += f"{path}:{status.st_size}:{status.st_mtime_ns};"
        self.folder = root / hashlib.sha256(text.encode()).hexdigest()[:16]
        self.path = self.folder / "last.pt"

    def load(self) -> dict[str, Any] | None:
        """The last state, or None for a fresh start.

        A state that is damaged (on disk: writes are atomic) is reported and set aside, as
        ``last.pt.damaged``, and the run starts afresh. One that cannot be read now stays: the
        machine's error is raised.
        """
        if not self.path.exists():
            return None
        try:
            return _parsed(self.path.read_bytes())
        except Exception as error:  # noqa: BLE001 - damage raises anything
            raise_machine_error(error, self.path)
            aside = self.path.with_name(f"{self.path.name}.damaged")
            self.path.replace(aside)
            log.warning(
                f"{self.path} cannot be read ({error}): training starts afresh, it is "
                f"{aside.name} now"
            )
            return None

    def save(self, state: Mapping[str, Any]) -> None:
        """Replace the last state."""
        buffer = io.BytesIO()
        torch.save(dict(state), buffer)
        write_bytes(self.path, buffer.getvalue())

    def clear(self) -> None:
        """Remove the state of a finished run."""
        shutil.rmtree(self.folder, ignore_errors=True)


def _parsed(content: bytes) -> dict[str, Any]:
    # torch reads an archive without looking at its checksums.
    with zipfile.ZipFile(io.BytesIO(content)) as archive:
        damaged = archive.testzip()
    if damaged is not None:
        raise zipfile.BadZipFile(f"bad checksum of {damaged}")
    return torch.load(io.BytesIO(content), weights_only=True, map_location="cpu")


# (first batch, batches in all) -> the batches between; a pure function of both. A step takes
# `grad_accum_steps` of them. Each of several processes gets its own part of every batch.
Batches = Callable[[int, int], Iterable[Batch]]
# A number of a task, asked when validating.
Measure = Callable[[Task], float]


def not_reported(row: Mapping[str, float]) -> None:
    """Nobody looks on while a run goes."""


@dataclass
class Run:
    """One training and what it accumulates; all but the recipe is in the checkpoint."""

    task: Task
    optimizer: Optimizer
    recipe: RecipeConfig  # with a schedule in steps, see `pipelines.training.optimizer.in_steps`
    step: int = 0  # steps taken
    history: list[dict[str, float]] = field(default_factory=list)  # one row per validation interval
    # Of the numbers of each step since the last row.
    sums: dict[str, float] = field(default_factory=dict)
    best_score: float = -math.inf  # highest validation score; ties go to the later step
    best_step: int = 0
    # The published model's weights then.
    best_state: dict[str, Tensor] = field(default_factory=dict)

    def state(self) -> dict[str, Any]:
        """Everything that a resumed run needs to end bit-identical on one device."""
        cuda = torch.cuda.get_rng_state() if torch.cuda.is_available() else None
        return {
            "task": self.task.state_dict(),
            "optimizer": self.optimizer.state_dict(),
            "rng": {"cpu": torch.get_rng_state(), "cuda": cuda},
            "step": self.step,
            "history": self.history,
            "sums": self.sums,
            "best": (self.best_score, self.best_step, self.best_state),
        }

    def resume(self, state: Mapping[str, Any]) -> None:
        """Continue from `state`."""
        self.task.load_state_dict(state["task"])
        self.optimizer.load_state_dict(state["optimizer"])
        torch.set_rng_state(state["rng"]["cpu"])
        if torch.cuda.is_available() and state["rng"]["cuda"] is not None:
            torch.cuda.set_rng_state(state["rng"]["cuda"])
        self.step, self.history, self.sums = state["step"], state["history"], state["sums"]
        self.best_score, self.best_step, self.best_state = state["best"]

    def learning_rate(self) -> float:
        """Rate of the next step."""
        scores = [row["validation_score"] for row in self.history if "validation_score" in row]
        return learning_rate(self.recipe.schedule, self.recipe.learning_rate, self.step, scores)

    def add(self, values: Mapping[str, float]) -> None:
        """Count the numbers of one step in."""
        for name, value in {**values, "num_steps": 1.0}.items():
            self.sums[name] = self.sums.get(name, 0.0) + value

    def means(self) -> dict[str, float]:
        """Means over the steps since the last call, and the step."""
        count = self.sums.pop("num_steps")
        row = {name: total / count for name, total in self.sums.items()}
        self.sums.clear()
        return row | {"step": float(self.step)}

    def keep(self, row: dict[str, float]) -> None:
        """Put a row into the history, and remember the weights if none were better."""
        self.history.append(row)
        score = row.get("validation_score", math.nan)  # NaN is never better
        if score >= self.best_score:
            self.best_score, self.best_step = score, self.step
            state = self.task.model.state_dict()
            self.best_state = {name: value.detach().clone() for name, value in state.items()}

    def chosen(self) -> tuple[dict[str, Tensor], int]:
        """Weights to publish and the step after which they stood."""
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
    report: Callable[[Mapping[str, float]], None] = not_reported,
    report_step: Callable[[int, float, float], None] | None = None,
) -> None:
    """Train `run`, in place, to the end of its schedule, from its last checkpoint if there is one.

    `validate` scores the task on held-out videos, if there are any; `measures` are more numbers for
    the history, by name. `report` is given every row of it, those before a resumption first.
    `report_step` is given the number, loss and learning rate of every step.
    """
    # A checkpoint brings the last step's.
    seed = torch.initial_seed()
    _begin(run, checkpoints, label)
    for row in run.history:
        report(row)
    task, recipe, schedule = run.task.train(), run.recipe, run.recipe.schedule
    num_steps, count = schedule.length, recipe.grad_accum_steps
    saved = time.monotonic()
    groups = in_groups(batches(run.step * count, num_steps * count), count)
    group, threads = next(groups, None), torch.get_num_threads()
    with (
        ThreadPoolExecutor(1, initializer=_share_settings, initargs=(threads, device)) as beside,
        Progress(label, num_steps, "steps", done=run.step, is_shown=rank() == 0) as progress,
    ):
        while group:
            rate = run.learning_rate()
            for parameters in run.optimizer.param_groups:
                parameters["lr"] = rate * parameters.get("share", 1.0)
            _prepare_step(run, seed)
            # Going through all modules takes some ms, which most steps need not pay.
            if not (task.training and task.model.training):
                task.train()
            is_last = run.step + 1 == num_steps
            is_validated = is_last or (run.step + 1) % schedule.validate_every == 0
            facts = {"label": label, "step": run.step, "learning_rate": rate}
            # The next step's clips are read during this step, and at no other time: tasks and
            # validation read the same stores, which serve one reader at a time.
            upcoming = beside.submit(next, groups, None)
            with watched_features(task, is_validated) as features:
                values = take_step(
                    task, run.optimizer, group, recipe, device, facts, checkpoints.folder
                )
            wait([upcoming])
            task.after_step()
            run.step += 1
            run.add(values | {"learning_rate": rate})
            if report_step:
                report_step(run.step, values["loss"], rate)

            if is_validated:
                # Batch norm's running statistics differ between processes: those of process 0 are
                # published.
                broadcast(task.buffers())
                row = run.means() | feature_health(features)
                with uncompiled(), arithmetic(recipe.precision, device):
                    row |= {name: measure(task) for name, measure in measures.items()}
                    if validate is not None:
                        row["validation_score"] = validate(task)
                run.keep(row)
                shown = " ".join(f"{name} {v:.4g}" for name, v in row.items() if name != "step")
                log.info("step %d of %d: %s", run.step, num_steps, shown)
                report(row)

            if not is_last and time.monotonic() - saved >= checkpoint_seconds:
                if rank() == 0:
                    checkpoints.save(run.state())
                saved = time.monotonic()
            progress.advance()
            group = upcoming.result()


def _share_settings(num_threads: int, device: torch.device) -> None:
    """Give a thread the number of torch's threads and the GPU that its starter has."""
    torch.set_num_threads(num_threads)
    # "cuda" without a number is the first GPU, with which every thread begins.
    if device.type == "cuda" and device.index is not None:
        torch.cuda.set_device(device)


def take_step(
    task: Task,
    optimizer: Optimizer,
    batches: Sequence[Batch],
    recipe: RecipeConfig,
    device: torch.device,
    facts: Mapping[str, object],
    folder: Path,
) -> dict[str, float]:
    """Move the weights down the gradient of the mean loss over all samples of the step.

    Several batches on several processes, of whatever sizes, give the gradient of one large batch,
    as far as the loss is a mean over samples and no batch norm looks at the batch.

    Returns loss and logged scalars, means over all samples of the step. `facts` and `folder` are
    for `non_finite_error`, which all processes raise before the step.
    """
    videos = [video_id for batch in batches for video_id in batch["video_id"]]
    num_samples = float(summed(torch.tensor([len(videos)], dtype=torch.float64)))
    optimizer.zero_grad(set_to_none=True)
    values: dict[str, float] = {}
    for batch in batches:
        share = len(batch["video_id"]) / num_samples
        with arithmetic(recipe.precision, device):
            outputs = task(on_device(batch, device))
        numbers = {name: float(value.detach()) for name, value in outputs.items()}
        for name, value in weighted_means(numbers, share).items():
            values[name] = values.get(name, 0.0) + value
        if not math.isfinite(values["loss"]):
            raise non_finite_error(values["loss"], task, videos, facts, folder)
        (outputs["loss"] * share).backward()
    sum_gradients(task.parameters())
    followed = (value for group in optimizer.param_groups for value in group["params"])
    gradients = [value.grad for value in followed if value.grad is not None]
    # The largest of all numbers.
    if not nn.utils.get_total_norm(gradients, math.inf).isfinite():
        raise non_finite_error(values["loss"], task, videos, facts, folder)
    if recipe.clip_grad_norm is not None:
        nn.utils.clip_grad_norm_(task.parameters(), recipe.clip_grad_norm)
    optimizer.step()
    return values


def on_device(batch: Batch, device: torch.device) -> dict[str, Any]:
    """The batch with its tensors on `device`; ids stay as they are."""
    return {
        key: value.to(device, non_blocking=True) if isinstance(value, Tensor) else value
        for key, value in batch.items()
    }


def in_groups(batches: Iterable[Batch], size: int) -> Iterator[list[Batch]]:
    """So many batches at a time; the last group may be smaller."""
    left = iter(batches)
    while group := list(itertools.islice(left, size)):
        yield group


@torch.inference_mode()
def mean_score(task: Task, videos: Iterable[Batch], device: torch.device) -> float:
    """Mean of `task.score` over all clips of all videos; items have no batch axis.

    Several processes may each have some of the videos, and any number of them.
    """
    task.eval()
    batches = (on_device(default_collate([item]), device) for item in videos)
    scores = [task.score(batch).flatten().cpu() for batch in batches]
    values = torch.cat(scores).double() if scores else torch.zeros(0)
    local_sums = torch.tensor([float(values.sum()), len(values)], dtype=torch.float64)
    total, count = summed(local_sums).tolist()
    return float(total / count)


def _begin(run: Run, checkpoints: CheckpointFolder, label: str) -> None:
    """Resume if there is a state; process 0 decides, and all begin with its weights."""
    state = checkpoints.load() if rank() == 0 else None
    (is_there,) = gather_lists([state is not None] if rank() == 0 else [])
    if is_there and rank() > 0:
        state = checkpoints.load()
        if state is None:
            raise PipelineError(
                f"process {rank()} cannot read {checkpoints.path}; share its folder"
            )
    if state is not None:
        run.resume(state)
        log.info("%s: resumed after step %d of %d", label, run.step, run.recipe.schedule.length)
    broadcast((*run.task.parameters(), *run.task.buffers()))


def _prepare_step(run: Run, seed: int) -> None:
    """Let the task get ready; several processes do it with common random numbers."""
    if is_joint():
        seed_step(seed, run.step)
    run.task.before_step(run.step)
    if is_joint():
        seed_step(seed, run.step, rank())
