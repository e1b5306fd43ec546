"""Fit a training step into the device's memory, with the recipe's batch size and learning rate."""

import bisect
import functools
import logging
import math
from typing import NamedTuple

import torch

from pipelines.io.errors import ConfigError
from pipelines.io.memory_budget import does_not_fit, needed_gb
from pipelines.models.memory import NoEstimateError, peak_bytes, size_of
from pipelines.papers.training.distributed import gather_lists, is_distributed
from pipelines.papers.training.tasks import Batch, Task
from pipelines.settings.training import RecipeConfig

log = logging.getLogger(__name__)


class Fit(NamedTuple):
    """The options that reduce the memory of a training step."""

    is_recomputed: bool = False  # Activation checkpointing, which changes no result.
    num_micro_batches: int = 1  # Batch norm sees each micro-batch separately.

    def __str__(self) -> str:
        if self.num_micro_batches > 1:
            return f"activation checkpointing and {self.num_micro_batches} micro-batches"
        return "activation checkpointing" if self.is_recomputed else "whole batches"


def step_bytes(
    task: Task, batch: Batch, recipe: RecipeConfig, device: torch.device, fit: Fit
) -> int:
    """Estimate the peak memory of a step's tensors on this process."""
    group_size = task.norm_group_size(batch)
    num_videos = group_size * math.ceil(len(batch["video_id"]) / group_size / fit.num_micro_batches)
    passes = task.passes(batch, num_videos)
    num_copies = 1 if recipe.optimizer.name == "sgd" else 2  # The optimiser's moments.
    if fit.num_micro_batches * recipe.grad_accum_steps > 1:
        num_copies += 1  # Accumulated gradients.
    if is_distributed():
        num_copies += 1  # DistributedDataParallel's buckets.
    held = [_unexpanded(value) for value in batch.values() if torch.is_tensor(value)]
    # A GPU receives the next batch during this step, with about one byte for each number.
    next_bytes = sum(value.numel() for value in held if value.is_cuda)
    return (
        size_of([*task.parameters(), *task.buffers(), *held])
        + next_bytes
        + size_of(task.model.parameters())  # A copy of the best weights so far.
        + num_copies * size_of(weight for weight in task.parameters() if weight.requires_grad)
        + peak_bytes(passes, device, recipe.precision, fit.is_recomputed)
    )


def _unexpanded(tensor: torch.Tensor) -> torch.Tensor:
    """Undo `expand`, whose repeats take no memory."""
    return tensor[tuple(slice(None if stride else 1) for stride in tensor.stride())]


def choose_fit(
    task: Task, batch: Batch, recipe: RecipeConfig, device: torch.device, budget_gb: float
) -> Fit:
    """Choose the least intrusive `Fit` that keeps every process within the memory budget."""
    max_parts = min(gather_lists([len(batch["video_id"]) // task.min_videos(batch)]))
    recomputed = [Fit(True, num_parts) for num_parts in range(1, max_parts + 1)]
    estimate = functools.cache(functools.partial(step_bytes, task.train(), batch, recipe, device))

    def fits(fit: Fit) -> bool:
        return needed_gb(estimate(fit)) <= budget_gb

    try:
        fit = next(filter(fits, (Fit(), recomputed[0])), None)
    except NoEstimateError as error:
        log.warning("%s", error)
        return Fit()
    if fit is None:
        if not fits(recomputed[-1]):
            least_gb = needed_gb(estimate(recomputed[-1]))
            raise ConfigError(does_not_fit("this training", least_gb, budget_gb))
        fit = recomputed[bisect.bisect_left(recomputed, True, key=fits)]
    fit = max(gather_lists([fit]))
    num_videos, remark = len(batch["video_id"]) // fit.num_micro_batches, ""
    if fit.num_micro_batches > 1:
        remark = f"; batch norm and in-batch negatives get {num_videos} of its videos at a time"
    log.log(
        logging.WARNING if fit.num_micro_batches > 1 else logging.INFO,
        f"memory: an estimated {estimate(fit) / 1e9:.3g} of {budget_gb:.3g} GB, with {fit}{remark}",
    )
    return fit
