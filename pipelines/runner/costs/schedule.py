"""The duration of a run under Snakemake's greedy scheduler."""

import heapq
import itertools
from collections import defaultdict, deque
from collections.abc import Collection, Mapping
from graphlib import TopologicalSorter
from typing import NamedTuple

import numpy as np

from pipelines.runner.plan.job import Job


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


def makespan(jobs: Mapping[Job, Demand], seconds: Mapping[Job, float], limits: Resources) -> float:
    """Simulate a run and return its seconds; ready jobs start by priority as resources allow."""
    graph = TopologicalSorter({job: demand.dependencies for job, demand in jobs.items()})
    graph.prepare()
    ready = defaultdict[tuple[float, Resources], deque[Job]](deque)
    running: list[tuple[float, int, Job, Resources]] = []  # A heap, ordered by end time.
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
                heapq.heappush(running, (now + seconds[job], next(tie_breaker), job, needs))
        now, _, job, needs = heapq.heappop(running)
        free += needs
        graph.done(job)
    return now
