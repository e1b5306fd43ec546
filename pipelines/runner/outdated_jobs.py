"""Jobs that must run again although Snakemake sees no change: forced ones, and wrong results."""

from collections.abc import Container, Mapping
from pathlib import Path

from pipelines.io.atomic import write_text
from pipelines.io.errors import listed
from pipelines.io.forcing import REQUESTS, request_path
from pipelines.plan.job import Snakemake
from pipelines.plan.rules import Rules
from pipelines.runner.repeated_work import is_still_forced
from pipelines.runner.reuse import JobVariables, RunJob
from pipelines.upgrade.wrong_results import RULES, FinishedJob, Settings, explain_wrong_result


def _has_test_footage(settings: Settings, stamp: Mapping[str, str]) -> bool:
    from pipelines.labs.classifiers.unlabelled_clips import used_test_footage  # slow to load

    return used_test_footage(settings, stamp)


class OutdatedJobs:
    """Snakemake asks `is_outdated` once about each job, before it evaluates its checkpoints."""

    def __init__(self, rules: Rules, our_rules: Container[Snakemake]) -> None:
        self._rules, self._our_rules = rules, our_rules
        self._has_forced_jobs = any(REQUESTS.glob("*"))
        self._outputs_by_reason: dict[str, set[str]] = {}

    def is_outdated(self, job: Snakemake) -> bool:
        if job.rule not in self._our_rules:
            return False
        return self._is_wrong(job) or (self._has_forced_jobs and is_still_forced(job))

    def _is_wrong(self, job: Snakemake) -> bool:
        name = self._rules.name_of(job.rule)
        if name not in RULES or not Path(job.output[0]).exists():
            return False
        planned = self._rules.job(job.rule, frozenset(job.wildcards.items()))
        finished = FinishedJob(
            [*map(Path, job.output)], lambda: planned.stage.settings, _has_test_footage
        )
        if reason := explain_wrong_result(name, finished):
            self._outputs_by_reason.setdefault(reason, set()).add(str(job.output[0]))
        return bool(reason)

    def request_renewal(self) -> None:
        """Force the wrong jobs until they finish, since a started job has no output to test."""
        for output in set().union(*self._outputs_by_reason.values()):
            write_text(request_path(output), output)

    def describe(self) -> str:
        """Return a line for each reason why stored results are wrong."""
        return "\n".join(
            f"Outdated, because {reason}: {listed(sorted(outputs), 3)}"
            for reason, outputs in self._outputs_by_reason.items()
        )


def run_requested(run: RunJob, rule: Snakemake, job: JobVariables) -> None:
    """Run a job that is never reused, and end its request."""
    run(rule, job)
    request_path(job["output"][0]).unlink(missing_ok=True)
