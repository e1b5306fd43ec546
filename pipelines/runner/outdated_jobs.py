"""Jobs that must run again although Snakemake sees no change: forced ones, and wrong results."""

from collections.abc import Container
from pathlib import Path

from pipelines.io.atomic import write_text
from pipelines.io.errors import listed
from pipelines.io.forcing import REQUESTS, request_path
from pipelines.io.upgrade.wrong_results import RULES, FinishedJob, Settings, explain_wrong_result
from pipelines.runner.plan.job import Snakemake
from pipelines.runner.plan.rules import Rules
from pipelines.runner.repeated_work import is_still_forced
from pipelines.runner.reuse import JobVariables, RunJob
from pipelines.video.datasets.outdated_probes import is_probe_outdated

# Folder with one file for each wrong result that is being recomputed, giving the reason. Snakemake
# deletes a job's output when the job starts, so after an interruption only that file shows that the
# job must still run.
RENEWALS = REQUESTS.with_name("renewals")


def _renewal_path(output: str) -> Path:
    return RENEWALS / request_path(output).name


class OutdatedJobs:
    """Finder of outdated jobs. Snakemake queries each job once, before evaluating checkpoints."""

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
        if name not in RULES:
            return False
        output = str(job.output[0])
        renewal = _renewal_path(output)
        if not Path(output).exists():
            reason = renewal.read_text("utf-8") if renewal.exists() else ""
        elif (reason := self._explain(name, job)) and not self._rules.is_dry:
            write_text(renewal, reason)
        if reason:
            self._outputs_by_reason.setdefault(reason, set()).add(output)
        return bool(reason)

    def _explain(self, name: str, job: Snakemake) -> str:
        planned = self._rules.job(job.rule, frozenset(job.wildcards.items()))

        def is_screened_wrongly(run: Settings) -> bool:
            from pipelines.runner.outdated_screening import is_screening_outdated  # slow to load

            return is_screening_outdated(name, dict(job.input.items()), run)

        outputs, checks = [*map(Path, job.output)], (is_screened_wrongly, is_probe_outdated)
        finished = FinishedJob(outputs, lambda: planned.stage.settings, *checks)
        return explain_wrong_result(name, finished)

    def describe(self) -> str:
        """Return a line for each reason why stored results are wrong."""
        return "\n".join(
            f"Outdated, because {reason}: {listed(sorted(outputs), 3)}"
            for reason, outputs in self._outputs_by_reason.items()
        )


def run_renewing(run: RunJob, rule: Snakemake, job: JobVariables) -> None:
    """Run a job, then delete the record that its result was wrong, if there is one."""
    run(rule, job)
    _renewal_path(job["output"][0]).unlink(missing_ok=True)
