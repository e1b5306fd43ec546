"""Gradient norm, data loading delay and GPU memory, for the log and the live curves.

They never enter a history or a checkpoint, which must be reproducible.
"""

import logging
import math
import time
from collections import deque
from collections.abc import Collection, Generator, Iterable, Sequence
from statistics import fmean
from typing import Any, NamedTuple

import torch

from pipelines.papers.training.distributed import rank

log = logging.getLogger(__name__)

# The wait for data is averaged over this many steps, since workers deliver batches in bursts.
NUM_JUDGED_STEPS = 200
MAX_DATA_WAIT = 0.5


class Step(NamedTuple):
    seconds: float  # The step's duration, including the wait for data.
    waited_seconds: float  # The time spent waiting for its batches, and augmenting them.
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
        self._waits: list[tuple[Any, Any]] = []  # The start and end of each wait for a batch.
        self._started = time.monotonic()

    def timed[Batch](self, batches: Iterable[Batch]) -> Generator[Batch]:
        """Yield the batches, and time the wait for each but the first."""
        asked = None
        for batch in batches:
            if asked is not None:
                self._waits.append((asked, self._now()))
            yield batch
            del batch  # Free its memory before the next batch is augmented.
            asked = self._now()

    def _now(self) -> float | torch.cuda.Event:
        """Return the time on the device. A GPU that lags behind the host loses none by its wait."""
        if self._device.type != "cuda":
            return time.monotonic()
        return torch.cuda.current_stream(self._device).record_event(torch.cuda.Event(True))  # type: ignore[no-untyped-call]

    def restart(self) -> None:
        """Start the clock of the next steps, after a validation or a checkpoint."""
        self._started = time.monotonic()

    def read(self, grad_norms: Sequence[float]) -> list[dict[str, float]]:
        """Record the finished steps since `restart`; return their values for the live curves."""
        seconds, is_cuda = time.monotonic() - self._started, self._device.type == "cuda"
        waited_seconds = sum(
            start.elapsed_time(end) / 1000 if is_cuda else end - start for start, end in self._waits
        )
        self._waits.clear()
        count = len(grad_norms)
        return self.add([Step(seconds / count, waited_seconds / count, x) for x in grad_norms])

    def add(self, steps: Sequence[Step]) -> list[dict[str, float]]:
        self._interval += steps
        self._latest += steps
        is_judged = self._may_advise and len(self._latest) == NUM_JUDGED_STEPS
        if is_judged and (share := data_wait(self._latest)) > MAX_DATA_WAIT:
            self._may_advise = False
            log.warning(
                f"the GPU waits for data {100 * share:.0f} % of the time. If there are cores for "
                "them, raise compute.num_workers and run the same command again; the training "
                "resumes"
            )
        memory = self._memory()
        return [_summary([step]) | memory | {"seconds": step.seconds} for step in steps]

    def end_interval(self) -> dict[str, float]:
        """Summarise the measurements of the steps since the last call."""
        steps, self._interval = self._interval, []
        return _summary(steps) | self._memory()

    def _memory(self) -> dict[str, float]:
        if self._device.type != "cuda":
            return {}
        return {"gpu_peak_gb": torch.cuda.max_memory_allocated(self._device) / 1e9}


def _summary(steps: Collection[Step]) -> dict[str, float]:
    values = {"data_wait": data_wait(steps)}
    # In float16, steps with an overflowing gradient are skipped.
    if norms := [step.grad_norm for step in steps if math.isfinite(step.grad_norm)]:
        values["grad_norm"] = fmean(norms)
    return values
