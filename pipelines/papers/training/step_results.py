"""The losses and gradient norms of steps, which stay on the device until the host reads them."""

import math
from collections.abc import Sequence
from typing import NamedTuple

import torch
from torch import Tensor

from pipelines.papers.training.distributed import gather_lists, weighted_means


class StepResult(NamedTuple):
    """A step that the device may still be computing."""

    videos: list[str]  # Those of this process.
    learning_rate: float
    # Each micro-batch's number of videos, and its loss and logged scalars.
    parts: list[tuple[int, dict[str, Tensor]]]
    weights: list[Tensor]  # The parameters that got a gradient.
    grad_norms: Tensor  # The L2 norm of each of those gradients, before clipping.
    may_overflow: bool  # In float16, an overflow only skips the step and halves the loss scale.


class StepReading(NamedTuple):
    means: dict[str, float]  # Of the loss and the logged scalars, over all processes.
    grad_norm: float
    not_finite: list[Tensor]  # The parameters whose gradient must stop the training.


def read_steps(steps: Sequence[StepResult]) -> list[StepReading]:
    """Copy the results of steps to the host in one transfer. All processes must call this."""
    device = steps[0].grad_norms.device
    tensors = [step.grad_norms for step in steps]
    tensors += [value for step in steps for _, scalars in step.parts for value in scalars.values()]
    dtype = torch.float32 if device.type == "mps" else torch.float64
    numbers = iter(torch.cat([value.to(device, dtype).flatten() for value in tensors]).tolist())
    all_norms = [[next(numbers) for _ in step.weights] for step in steps]
    local_parts = [
        [(count, {name: next(numbers) for name in scalars}) for count, scalars in step.parts]
        for step in steps
    ]
    parts_by_step = zip(*gather_lists([local_parts]), strict=True)
    readings = []
    for step, norms, by_process in zip(steps, all_norms, parts_by_step, strict=True):
        parts = [part for process_parts in by_process for part in process_parts]
        num_videos = sum(count for count, _ in parts)
        means = weighted_means((count / num_videos, scalars) for count, scalars in parts)
        pairs = () if step.may_overflow else zip(step.weights, norms, strict=True)
        not_finite = [weight for weight, norm in pairs if not math.isfinite(norm)]
        readings.append(StepReading(means, math.hypot(*norms), not_finite))
    return readings
