"""The schedule of a run under Snakemake's greedy scheduler."""

import heapq
import itertools
from collections import defaultdict, deque
from collections.abc import Collection, Mapping
from graphlib import TopologicalSorter
from typing import NamedTuple

import numpy as np

from pipelines.runner.plan.job import Job

UNLIMITED = 10**9  # The cores and GPUs of a cluster.


class Resources(NamedTuple):
    """An amount of compute resources that a job needs or a machine offers."""

    cores: int
    gpus: int = 0
    preprocessing: int = 0  # Concurrent preprocessing jobs; see `pipelines.runner.cores`.


class Demand(NamedTuple):
    """A job's requested resources and dependencies."""

    needs: Resources
    minutes: float
    dependencies: Collection[Job]  # Upstream jobs that have yet to run.
    priority: float = 0
    awaited: Collection[Job] = ()  # Further jobs that must end first.


class Slot(NamedTuple):
    """A job's place in a schedule."""

    seconds: float
    end: float
    predecessor: Job | None  # The job whose end let it start.


def simulate(
    jobs: Mapping[Job, Demand], seconds: Mapping[Job, float], limits: Resources
) -> dict[Job, Slot]:
    """Return the jobs in the order of their ends. Ready jobs start by priority, if they fit."""
    graph = TopologicalSorter(
        {job: [*demand.dependencies, *demand.awaited] for job, demand in jobs.items()}
    )
    graph.prepare()
    ready = defaultdict[tuple[float, Resources], deque[Job]](deque)
    running: list[tuple[float, int, Job, Resources, Job | None]] = []  # A heap, by end time.
    slots, ended = dict[Job, Slot](), None
    now, free, tie_breaker = 0.0, np.array(limits), itertools.count()
    while graph.is_active():
        for job in graph.get_ready():
            # Snakemake caps a job's requested resources at what the machine offers.
            needs = Resources(*map(min, jobs[job].needs, limits, strict=True))
            ready[-jobs[job].priority, needs].append(job)
        for (_, needs), queue in sorted(ready.items()):
            while queue and (free >= needs).all():
                job = queue.popleft()
                free -= needs
                heapq.heappush(running, (now + seconds[job], next(tie_breaker), job, needs, ended))
        now, _, ended, needs, predecessor = heapq.heappop(running)
        slots[ended] = Slot(seconds[ended], now, predecessor)
        free += needs
        graph.done(ended)
    return slots


def critical_path(slots: Mapping[Job, Slot]) -> list[Job]:
    """Return the jobs whose durations add up to that of the run, from the last to the first."""
    path = [*slots][-1:]
    while predecessor := slots[path[-1]].predecessor:
        path.append(predecessor)
    return path
