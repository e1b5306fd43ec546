"""The host memory of a job's data loader, from the size of its batches."""

import math
import shutil
from collections.abc import Mapping
from pathlib import Path

from pipelines.costs.hardware import count_workers
from pipelines.costs.planned_work import WORK
from pipelines.costs.schedule import Demand
from pipelines.plan.job import Job
from pipelines.plan.plan import Plan

SHARED_MEMORY = Path("/dev/shm")
WORKER_MB = 1000  # PyTorch, and a share of the cached frames.
NUM_PREFETCHED = 2  # Batches per worker: the DataLoader's `prefetch_factor`.
BYTES_PER_PX = {"frames": 3, "flow": 4, "edges": 4}  # By the input, as the loader passes it.


def batch_bytes(plan: Plan, stage: str | None) -> int:
    """Estimate one process's batch, or the views of one test video; 0 if the stage has neither."""
    if not stage:
        return 0
    settings, inputs = plan.stages[stage].settings, plan.stages[stage].made_from
    recipe, compute = settings.get("recipe", {}), plan.settings.compute
    if not (clips := settings.get("clips") or recipe.get("clips")):
        return 0
    bytes_per_px = sum(size for name, size in BYTES_PER_PX.items() if name in inputs)
    if "clips_per_video" in recipe:
        num_processes = compute["num_nodes"] * compute["num_processes"]
        num_clips = math.ceil(recipe["batch_size"] / num_processes) * recipe["clips_per_video"]
    elif views := settings.get("test") or settings.get("retrieval"):
        num_clips = views["num_clips"] * views.get("num_crops", 1)
    else:
        num_clips = settings.get("features", {}).get("batch_size", 0)
        bytes_per_px = BYTES_PER_PX["flow" if settings.get("modality") == "flow" else "frames"]
    return int(num_clips * clips["num_frames"] * clips["crop_px"] ** 2 * bytes_per_px)


def worker_mb(num_bytes: int) -> int:
    """Return the memory for one loader worker, whose batches have `num_bytes`.

    The worker holds a batch's items and their stack. Prefetched batches are in pinned memory, which
    PyTorch allocates in powers of two.

    >>> worker_mb(0), worker_mb(308_000_000)
    (1000, 2689)
    """
    pinned_bytes = 1 << (num_bytes - 1).bit_length()
    return WORKER_MB + (2 * num_bytes + NUM_PREFETCHED * pinned_bytes) // 10**6


def shared_memory_warning(plan: Plan, jobs: Mapping[Job, Demand]) -> str:
    """Return a warning if one job's prefetched batches exceed this machine's /dev/shm, or ""."""
    if not SHARED_MEMORY.is_dir():
        return ""
    compute, needed_bytes = plan.settings.compute, 0
    for job, demand in jobs.items():
        if job.name in WORK and (num_bytes := batch_bytes(plan, job.wildcards.get("stage"))):
            num_processes = compute["num_processes"] if "recipe" in job.stage.settings else 1
            num_workers = num_processes * count_workers(compute, demand.needs.cores, num_processes)
            needed_bytes = max(needed_bytes, num_workers * NUM_PREFETCHED * num_bytes)
    free_bytes = shutil.disk_usage(SHARED_MEMORY).free
    if needed_bytes <= free_bytes:
        return ""
    return (
        f"A job's data loader needs up to {needed_bytes / 1e6:,.0f} MB of shared memory, but "
        f"{SHARED_MEMORY} has {free_bytes / 1e6:,.0f} MB free. Enlarge it (in Docker, with "
        "--ipc=host), or lower compute.num_workers."
    )
