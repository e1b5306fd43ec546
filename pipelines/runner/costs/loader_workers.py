"""The number of loader workers that keep a GPU busy with a stage's clips."""

import functools
import math

from pipelines.runner.costs import loader_memory
from pipelines.runner.costs.estimates import estimate_from_samples
from pipelines.runner.costs.planned_work import network_work, sample_paper
from pipelines.runner.costs.work import OTHER_VIDEO, Jobs, Videos
from pipelines.runner.plan.plan import Plan

# Loader workers of a GPU job by default; enough to keep an H200 busy with MotionFit's clips.
DEFAULT_WORKERS = 8
# Maximum number of loader workers: clusters cap the cores per job, and a local machine may have
# other users.
MAX_WORKERS = 32
# Safety factor on the number of workers: a core may be a hyperthread, or slower than measured.
HEADROOM = 1.5
# Jobs with crops below this size get `DEFAULT_WORKERS`, since a GPU is far slower on small crops
# than their FLOPs suggest.
MIN_CROP_PX = 112


@functools.cache
def needed_workers(plan: Plan, stage: str | None) -> int:
    """Return the loader workers per process at which loading keeps up with the reference GPU."""
    if not stage or not (work := network_work(plan, plan.stages[stage])):
        return DEFAULT_WORKERS
    if work.clips.crop_px < MIN_CROP_PX or sample_paper(plan.stages[stage]) == "MotionFit":
        return DEFAULT_WORKERS
    jobs = Jobs("", 1, work, (Videos("any", num_videos=1),))
    (hours,) = estimate_from_samples([jobs], {"any": [OTHER_VIDEO]}).to_dict("records")
    if not hours["gpu_hours"] > 0:  # The result is NaN if the network's speed is unknown.
        return DEFAULT_WORKERS
    count = min(MAX_WORKERS, math.ceil(HEADROOM * hours["loading_hours"] / hours["gpu_hours"]))
    return max(DEFAULT_WORKERS, loader_memory.of_stage(plan, stage).usable_workers(count))


def affordable_workers(plan: Plan, stage: str | None, memory_mb: float) -> int:
    """Return `needed_workers`, reduced to fit `memory_mb`, but not below the default."""
    count, memory = needed_workers(plan, stage), loader_memory.of_stage(plan, stage)
    while count > DEFAULT_WORKERS and memory.total_mb(count) > memory_mb:
        count -= 1
    return count
