"""Submit many shards to a cluster as one GPU job, which computes them one after the other.

The shards' jobs form a Snakemake group, and share a process (`pipelines.io.shared_process`).
Snakemake deletes all outputs of a failed group, so `reuse.py` backs up each finished shard.
"""

from collections.abc import Callable
from typing import Any

from pipelines.runner.jobs import requests_gpu
from pipelines.runner.plan.job import Snakemake, Wildcards

Grouping = Callable[[Wildcards], str | None]  # Returns a job's group.

# A resource that each shard takes, and of which a cluster job has one. Without that limit,
# Snakemake would run a group's jobs side by side, and request a GPU for each.
SLOT = "shard_slots"
# A group's time limit is the sum of its shards'. Even a group of one needs time to start up.
MIN_SHARD_MINUTES = 10
# The most that a group's shards may need together, so that many GPUs can share a large dataset.
MAX_GROUP_MINUTES = 60


def group_size(limit_minutes: float, shard_minutes: float) -> int:
    """Return how many shards go into one cluster job; `shard_minutes` is 0 if unknown.

    >>> group_size(720, 0.2), group_size(720, 18), group_size(30, 0.2), group_size(720, 90)
    (72, 3, 3, 1)
    """
    size = limit_minutes / max(shard_minutes, MIN_SHARD_MINUTES)
    if shard_minutes:
        size = min(size, MAX_GROUP_MINUTES / shard_minutes)
    return max(1, int(size))


def group_shards(
    workflow: Snakemake,
    rule: Snakemake,
    needed_minutes: Callable[[str, Wildcards, int, bool], float],
) -> Grouping:
    """Group a rule's GPU jobs by stage and dataset, and divide its time limit among each group.

    The rule must be one of `REUSABLE_RULES`, and have a forecast.
    """
    runtime = rule.resources["runtime"]
    if runtime.raw is not None:  # The user has set the time limit of a single shard.
        return lambda wildcards: None

    def value(resource: Snakemake, wildcards: Wildcards, threads: int = 1, attempt: int = 1) -> Any:  # noqa: ANN401
        job = {"rulename": rule.name, "threads": threads, "attempt": attempt}
        return resource.evaluate(wildcards, input=None, async_run=None, **job).value

    def size(wildcards: Wildcards) -> int:
        gpus = {name: value(rule.resources.get(name), wildcards) for name in ("gpu", "gres")}
        if not requests_gpu(gpus):
            return 1
        threads = value(rule.resources["_cores"], wildcards)
        needed = needed_minutes(rule.name, wildcards, threads, True)
        num_shards = int(wildcards["shard"][-4:])
        return min(num_shards, group_size(value(runtime, wildcards, threads), needed))

    def group(wildcards: Wildcards) -> str | None:
        if (num_shards := size(wildcards)) == 1:
            return None
        name = f"{rule.name}.{wildcards['stage']}.{wildcards['dataset']}.{num_shards}"
        settings = workflow.group_settings
        settings.group_components = {name: num_shards, **settings.group_components}
        return name

    def minutes(wildcards: Wildcards, threads: int, attempt: int) -> int:
        return int(value(runtime, wildcards, threads, attempt) // size(wildcards))

    rule.resources["runtime"] = minutes
    rule.resources[SLOT] = lambda wildcards: 1 if size(wildcards) > 1 else None
    workflow.register_resource(SLOT, 1)
    return group
