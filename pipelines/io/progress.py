"""Progress reporting: a bar on a terminal, or parseable lines in a log."""

import logging
import os
import re
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Sized
from pathlib import Path
from typing import NamedTuple

from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, TaskID, TextColumn, TimeRemainingColumn
from rich.progress import Progress as Bar

LOG_SECONDS = 30.0
REPORT_SECONDS = 5.0
_TAIL_BYTES = 4096
# "train: 30 of 50 steps, 2.0 steps/s, 10 s left" or "train: 50 of 50 steps in 25.0 s, 2.0 steps/s".
# A training adds "; loss 4.1 (chance 4.62), validation 0.12".
_LINE = re.compile(
    r": (\d+) of (\d+) (\w+)(?: in [\d.]+ s)?, [\d.]+ \3/s(?:, (\d+) s left)?(?:; (.+))?"
)

# Log messages of a training that the workflow parses. Each is followed by a step number.
CHECKPOINT_SAVED, RESUMED = "saved a checkpoint after step", "resumed after step"
# Log message of any other job that would resume from what it has saved.
RESULTS_SAVED = "saved results, from which this job would resume"

log = logging.getLogger(__name__)


class Logged(NamedTuple):
    done: int
    total: int
    unit: str
    seconds_left: int
    health: str = ""


def logged_progress(path: Path) -> Logged | None:
    """Parse the latest progress from a job's log; None until it has a time estimate."""
    try:
        with path.open("rb") as handle:
            handle.seek(max(0, os.fstat(handle.fileno()).st_size - _TAIL_BYTES))
            reports = _LINE.findall(handle.read().decode(errors="replace"))
    except OSError:
        return None
    if not reports:
        return None
    done, total, unit, seconds, health = reports[-1]
    if not seconds and done != total:
        return None
    return Logged(int(done), int(total), unit, int(seconds or 0), health.strip())


class Progress:
    """Context manager that reports progress, rate and remaining time.

    `done` is the work finished before a resumed job started. In a distributed job, set `is_shown`
    in one process only.
    """

    def __init__(
        self, label: str, total: int, unit: str, done: int = 0, is_shown: bool = True
    ) -> None:
        self.label, self.total, self.unit = label, total, unit
        self._is_shown = is_shown
        self.describe_health: Callable[[], str] = str  # Text to append to each logged line.
        self.first = self.done = done
        self._bar: Bar | None = None
        self._task = TaskID(0)
        self._started = self._reported = 0.0
        self._first_done: tuple[float, int] | None = None  # (time, count) at the first update

    def __enter__(self) -> Progress:
        self._started = self._reported = time.monotonic()
        if self._is_shown and sys.stderr.isatty():
            rate = TextColumn("{task.fields[rate]}")
            columns = TextColumn(self.label), BarColumn(), MofNCompleteColumn(), rate
            self._bar = Bar(*columns, TimeRemainingColumn(), console=Console(stderr=True))
            self._task = self._bar.add_task("", total=self.total, completed=self.done, rate="")
            self._bar.start()
        return self

    def advance(self, count: int = 1) -> None:
        self.done += count
        now = time.monotonic()
        self._first_done = self._first_done or (now, self.done)
        # Log after one second, then at doubling intervals up to LOG_SECONDS.
        pause = min(LOG_SECONDS, max(1.0, self._reported - self._started))
        if self._bar is not None:
            self._bar.update(self._task, completed=self.done, rate=self._rate(now))
        elif self._is_shown and now - self._reported >= pause:
            self._reported = now
            log.info("%s", self.line(now))

    def reach(self, done: float) -> None:
        """Advance to an absolute count, never backwards or beyond the total."""
        self.advance(max(0, min(int(done), self.total) - self.done))

    def line(self, now: float) -> str:
        """Format a log line with the count, rate and remaining time.

        The estimate excludes the first unit, which includes compilation and file loading.
        """
        since, done = self._first_done or (now, self.done)
        left = ""
        if self.done > done:
            seconds = (self.total - self.done) * (now - since) / (self.done - done)
            left = f", {seconds:.0f} s left"
        return f"{self._counted}, {self._rate(now)}{left}; {self.describe_health()}".rstrip("; ")

    def __exit__(self, *error: object) -> None:
        if self._bar is not None:
            self._bar.stop()
        if self._is_shown:
            now = time.monotonic()
            log.info("%s in %.1f s, %s", self._counted, now - self._started, self._rate(now))

    @property
    def _counted(self) -> str:
        return f"{self.label}: {self.done} of {self.total} {self.unit}"

    def _per_second(self, now: float) -> float:
        return (self.done - self.first) / max(now - self._started, 1e-9)

    def _rate(self, now: float) -> str:
        return f"{self._per_second(now):.1f} {self.unit}/s"


def reported[Item](files: Iterable[Item], label: str) -> Iterator[Item]:
    """Yield files during planning, and log their count if that takes long."""
    total = f" of {len(files):,}" if isinstance(files, Sized) else ""
    pause, last = REPORT_SECONDS, time.monotonic()
    for count, file in enumerate(files, start=1):
        yield file
        if (now := time.monotonic()) - last >= pause:
            # This is an f-string because Snakemake's logger ignores a message's arguments.
            log.info(f"{label}, {count:,}{total} files")
            pause, last = min(2 * pause, LOG_SECONDS), now


def counted[Item](
    items: Iterable[Item], total: int, label: str, unit: str = "videos"
) -> Iterator[Item]:
    """Yield items, counting each as finished when the next is requested."""
    with Progress(label, total, unit) as progress:
        for item in items:
            yield item
            progress.advance()
