"""Time limits on a cluster for the jobs that can't resume, and so must finish in one attempt."""

import logging
import math
from collections.abc import Iterable

from pipelines.io.errors import ConfigError
from pipelines.runner.costs.durations import duration
from pipelines.runner.costs.job_forecast import job_minutes
from pipelines.runner.costs.planned_work import WORK
from pipelines.runner.job_inputs import is_training
from pipelines.runner.jobs import requests_gpu
from pipelines.runner.plan.job import Job, Snakemake, Wildcards
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.rules import Rules
from pipelines.runner.slurm import Cluster

# A job requests this multiple of its estimated time, since cores and shards differ in speed.
MARGIN = 2
MIN_MARGIN = 1.25  # Warn if the time limit is below this multiple of the estimate.
# Rules, besides trainings, that resume from a checkpoint or from their finished videos.
RESUMING_RULES = {
    *("train_network", "train_student", "extract_student_inputs"),
    *("describe_motion", "describe_looks", "encode_videos", "embed_shard"),
}

log = logging.getLogger(__name__)


class LongJobs:
    def __init__(self, plan: Plan, rules: Rules, cluster: Cluster) -> None:
        self._plan, self._rules, self._cluster = plan, rules, cluster

    def needed_minutes(
        self, rule: Snakemake, wildcards: Wildcards, num_cores: int, has_gpu: bool
    ) -> float:
        """Return `MARGIN` times a job's estimated minutes; 0 if it resumes or has no estimate."""
        if is_training(rule) or self._rules.name_of(rule) in RESUMING_RULES:
            return 0.0
        return MARGIN * job_minutes(self._plan, self._job(rule, wildcards), num_cores, has_gpu)

    def _job(self, rule: Snakemake, wildcards: Wildcards) -> Job:
        return self._rules.job(rule, frozenset(wildcards.items()))

    def check(self, jobs: Iterable[Snakemake]) -> None:
        """Raise a ConfigError if a job's estimated time exceeds its partition's time limit.

        Only warn if the time limit is the user's own, or is between 1 and `MIN_MARGIN` times the
        estimate.
        """
        minutes_of = {job: self._forecast_minutes(job) for job in jobs if not job.is_local}
        tight = [job for job in minutes_of if _limit(job) < MIN_MARGIN * minutes_of[job]]
        longest_by_rule = {job.name: job for job in sorted(tight, key=minutes_of.__getitem__)}
        errors, overrides = [], []
        for rule, job in longest_by_rule.items():
            minutes, limit = minutes_of[job], _limit(job)
            problem = (
                f"A job of {rule} will take about {duration(60 * minutes)} and can't resume, but "
                f"its time limit is {duration(60 * limit)}"
            )
            if is_at_limit := self._cluster.is_at_partition_limit(job):
                problem += (
                    ", the most that its partition allows. Choose a longer partition, or shorten "
                    "the jobs with a larger datasets.NAME.num_shards; see docs/cluster.md."
                )
            else:
                option = f"--set-resources {rule}:runtime={math.ceil(MARGIN * minutes)}"
                problem += f". To raise it, add {option}."
            # For a rule that `WORK` does not list, only warn: its time estimate can be far too
            # high.
            if not is_at_limit or minutes <= limit or self._rules.name_of(job.rule) not in WORK:
                log.warning(problem)
            else:
                errors.append(problem)
                overrides.append(f"{rule}:runtime={limit}")
        if errors:
            anyway = f"To start anyway, add --set-resources {' '.join(overrides)}"
            raise ConfigError("\n".join([*errors, anyway]))

    def _forecast_minutes(self, job: Snakemake) -> float:
        has_gpu = requests_gpu(job.resources)
        return self.needed_minutes(job.rule, job.wildcards, job.threads, has_gpu) / MARGIN


def _limit(job: Snakemake) -> float:
    """Return a job's time limit in minutes; infinity for 0, which Slurm reads as no limit."""
    minutes = job.resources.get("runtime")
    return minutes if isinstance(minutes, int) and minutes else math.inf
