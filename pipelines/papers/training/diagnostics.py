"""Gradient norm, data loading delay and GPU memory, for the log and the live curves.

They never enter a history or a checkpoint, which must be reproducible.
"""

import logging
import math
from collections import deque
from collections.abc import Collection
from statistics import fmean
from typing import NamedTuple

import torch

from pipelines.papers.training.distributed import rank

log = logging.getLogger(__name__)

# The wait for data is averaged over this many steps, since workers deliver batches in bursts.
NUM_JUDGED_STEPS = 200
MAX_DATA_WAIT = 0.5


class Step(NamedTuple):
    seconds: float  # The step's duration, including the wait for data.
    waited_seconds: float  # The time spent waiting for the next step's batches.
    grad_norm: float


def data_wait(steps: Collection[Step]) -> float:
    seconds = sum(step.seconds for step in steps)
    return sum(step.waited_seconds for step in steps) / seconds if seconds else 0.0


class Diagnostics:
    """Gradient norm, data loading delay and GPU memory of one training process."""

    def __init__(self, device: torch.device) -> None:
        self._device = device
        self._interval: list[Step] = []
        self._latest: deque[Step] = deque(maxlen=NUM_JUDGED_STEPS)
        self._may_advise = device.type != "cpu" and rank() == 0

    def add(self, step: Step) -> dict[str, float]:
        """Record a training step, and return its measurements for the live curves."""
        self._interval.append(step)
        self._latest.append(step)
        is_judged = self._may_advise and len(self._latest) == NUM_JUDGED_STEPS
        if is_judged and (share := data_wait(self._latest)) > MAX_DATA_WAIT:
            self._may_advise = False
            log.warning(
                f"the GPU waits for data {100 * share:.0f} % of the time. If there are cores for "
                "them, raise compute.num_workers and run the same command again; the training "
                "resumes"
            )
        return self._summary([step])

    def end_interval(self) -> dict[str, float]:
        """Summarise the measurements of the steps since the last call."""
        steps, self._interval = self._interval, []
        return self._summary(steps)

    def _summary(self, steps: Collection[Step]) -> dict[str, float]:
        values = {"data_wait": data_wait(steps)}
        # In float16, steps with an overflowing gradient are skipped.
        if norms := [step.grad_norm for step in steps if math.isfinite(step.grad_norm)]:
            values["grad_norm"] = fmean(norms)
        if self._device.type == "cuda":
            # PyTorch tracks memory use on the host, so reading it does not synchronise the GPU.
            values["gpu_peak_gb"] = torch.cuda.max_memory_allocated(self._device) / 1e9
        return values
