"""The wall time of jobs in which data loading overlaps with computing, and the GPU's idle time."""

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from pipelines.runner.costs.hardware import count_workers
from pipelines.settings.sections import Section

MIN_REPORTED_WAIT_HOURS = 1
# A GPU counts as busy if it computes for at least this fraction of the jobs' wall time.
BUSY_SHARE = 0.9


class JobTime(NamedTuple):
    num_cores: int
    is_on_gpu: bool
    compute_hours: float = 0.0  # Compute time on one GPU or core.
    loading_hours: float = 0.0  # Data loading time on one core.

    def plus(self, compute_hours: float, loading_hours: float) -> JobTime:
        return self._replace(
            compute_hours=self.compute_hours + compute_hours,
            loading_hours=self.loading_hours + loading_hours,
        )

    def elapsed_hours(self, compute: Section) -> float:
        cores, work, loading = self.num_cores, self.compute_hours, self.loading_hours
        processes = min(cores, compute["num_processes"])
        loaders = min(cores - 1, processes * count_workers(compute, cores, processes))
        if self.is_on_gpu:
            return float(max(work / processes, loading / max(processes, loaders)))
        computing = min(cores, processes * compute["num_threads"])
        if loaders:
            return float(max(work / computing, loading / loaders, (work + loading) / cores))
        return float(work / computing + loading / processes)


def describe_data_wait(
    times: Iterable[JobTime], compute: Section, cores_per_gpu: int = 0
) -> Iterator[str]:
    """Yield one line if the GPU waits for data longer than it computes.

    It suggests a value of `compute.num_workers` only if `cores_per_gpu` allows that many workers.
    """
    jobs = [time for time in times if time.is_on_gpu and time.compute_hours]
    elapsed = sum(job.elapsed_hours(compute) for job in jobs)
    busy = sum(job._replace(loading_hours=0).elapsed_hours(compute) for job in jobs)
    if elapsed - busy < max(busy, MIN_REPORTED_WAIT_HOURS):
        return
    limit, num_workers = sum(job.compute_hours for job in jobs) / BUSY_SHARE, 1
    while sum(max(job.compute_hours, job.loading_hours / num_workers) for job in jobs) > limit:
        num_workers += 1
    num_cores = (num_workers + compute["num_threads"]) * compute["jobs_per_gpu"]
    setting = f" (compute.num_workers={num_workers}, with 1 GB of memory per worker)"
    yield (
        f"The GPU will wait for data {100 * (1 - busy / elapsed):.0f} % of the time; {num_cores} "
        f"cores per GPU would keep it busy{setting if num_cores <= cores_per_gpu else ''}."
    )
