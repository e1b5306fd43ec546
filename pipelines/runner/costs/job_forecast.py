"""Estimate the duration of a cluster job, without benchmarking the login node."""

import functools

import numpy as np
import pandas as pd

from pipelines.runner.costs.device_memory import fitted_groups
from pipelines.runner.costs.estimates import datasets_of, estimate_from_samples
from pipelines.runner.costs.forecast import sample_videos, seconds_by_video
from pipelines.runner.costs.job_time import JobTime
from pipelines.runner.costs.planned_work import WORK
from pipelines.runner.costs.work import Clustering, Jobs
from pipelines.runner.plan.job import Job
from pipelines.runner.plan.plan import Plan


def job_minutes(plan: Plan, job: Job, num_cores: int, has_gpu: bool) -> float:
    """Return a job's minutes on the reference CPU and GPU; 0 if unknown."""
    if job.name not in WORK:
        return seconds_by_video(plan, job) / 60
    ((group, _), *_) = fitted_groups(plan, [job])
    # Assume one process per job; only trainings can have more.
    compute = plan.settings.compute | {"num_processes": 1}
    if isinstance(group.work, Clustering):  # K-means computes on all its cores.
        compute["num_threads"] = num_cores
    return 60 * _job_time(plan, group, num_cores, has_gpu).elapsed_hours(compute)


@functools.cache  # The jobs for all shards of a dataset get the same time estimate.
def _job_time(plan: Plan, group: Jobs, num_cores: int, has_gpu: bool) -> JobTime:
    samples = {name: sample_videos(plan, name) for name in datasets_of([group])}
    (line,) = estimate_from_samples([group], samples).to_dict("records")
    is_on_gpu = has_gpu and pd.notna(line["gpu_hours"])
    hours = line["gpu_hours" if is_on_gpu else "cpu_hours"], line["loading_hours"]
    return JobTime(num_cores, is_on_gpu, *np.nan_to_num(hours).tolist())
