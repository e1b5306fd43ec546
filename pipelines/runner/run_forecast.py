"""The forecast of a Snakemake run: the demands of its jobs, and the machine that runs them."""

import json
import os
from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from pathlib import Path

from pipelines.io.atomic import write_text
from pipelines.runner.cores import PREPROCESSING, Cores
from pipelines.runner.costs import forecast
from pipelines.runner.costs.planned_work import PRETRAININGS
from pipelines.runner.costs.schedule import Demand, Resources
from pipelines.runner.launch import FORECAST_FILE
from pipelines.runner.plan.job import Job, Snakemake
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.rules import Rules
from pipelines.runner.plan.runs import check_target
from pipelines.runner.plan.stage import Stage

# Without reserved cores, no score comes before all optical flow is done, which takes days.
MAX_RESERVING_SLOWDOWN = 1.2


class RunForecast:
    def __init__(self, workflow: Snakemake, plan: Plan, rules: Rules, cores: Cores) -> None:
        self._workflow, self._plan, self._rules, self._cores = workflow, plan, rules, cores

    def waiting_jobs(self) -> dict[Job, Demand]:
        dag = self._workflow.dag
        return self._demands(
            {job: dag.dependencies[job] for job in dag.needrun_jobs(exclude_finished=False)}
        )

    def _demands(
        self, dependencies: Mapping[Snakemake, Collection[Snakemake]]
    ) -> dict[Job, Demand]:
        """Return the demands of Snakemake's jobs, or of ours."""
        jobs = {
            job: self._rules.job(job.rule, frozenset(job.wildcards.items())) for job in dependencies
        }
        awaited = self.awaited_jobs(jobs)
        return {
            planned: Demand(
                Resources(
                    *(job.resources.get(name, 0) for name in ("_cores", "gpu", PREPROCESSING))
                ),
                job.resources.get("runtime", 0),
                [jobs[other] for other in dependencies[job] if other in jobs],
                job.priority,
                [jobs[other] for other in awaited.get(job, ())],
            )
            for job, planned in jobs.items()
        }

    def awaited_jobs(self, jobs: Collection[Snakemake]) -> dict[Snakemake, list[Snakemake]]:
        """Return, for each pretraining, the pseudo-labelling jobs of a higher priority.

        While the CPU computes those, a day of other pretraining must not take the only GPU.
        """
        if not 0 < self._cores.limits().gpus < 2 * self._plan.settings.compute["num_processes"]:
            return {}
        names = {job: self._rules.name_of(job.rule) for job in jobs}
        held = {*PRETRAININGS}
        if any(names[job] == "train_teacher" and job.input.get("init_from") for job in jobs):
            held.remove("pretrain")  # The pseudo-labels may depend on it.
        labelling = [job for job in jobs if names[job] == "assign_pseudolabels"]
        return {
            job: [other for other in labelling if other.priority > job.priority]
            for job in jobs
            if names[job] in held
        }

    def of(self, jobs: Mapping[Job, Demand]) -> forecast.Forecast:
        """Return the forecast, with cores reserved for the GPU unless that takes much longer."""
        is_here = self._cores.is_here
        estimate = forecast.forecast(self._plan, jobs, self._cores.limits(), is_here)
        if reserved := self._cores.with_reserved_cores(jobs):
            overlapping = forecast.forecast(self._plan, *reserved, is_here)
            if overlapping.seconds <= MAX_RESERVING_SLOWDOWN * estimate.seconds:
                return overlapping
        return estimate

    def dry_run_lines(self, jobs: Mapping[Job, Demand]) -> Iterator[str]:
        """Yield the table rows that can't be measured, and the forecast."""
        if any(job.name == "build_table" for job in jobs):
            for table_and_reason, rows in self._plan.missing_rows.items():
                yield f"Not measured in {table_and_reason} ({', '.join(rows)})"
        if forecast.has_costs(jobs):
            estimate = self.of(jobs)
            yield from estimate.details()
            if path := os.environ.get(FORECAST_FILE):
                counts = Counter(job.name for job in jobs)
                by_rule = {
                    rule: counts[rule] * [seconds]
                    for rule, seconds in estimate.seconds_by_rule.items()
                }
                write_text(Path(path), json.dumps([estimate.seconds, by_rule]))

    def build_plan(self, plan: Plan, target: str) -> Stage:
        """Return the settings of the rule `build_plan`, which also counts finished jobs."""
        check_target(plan, target)
        jobs = self._rules.jobs_behind([f"results/{target}_table5.csv"])
        inputs = {job: [self._rules.job_of(str(path)) for path in job.input] for job in jobs}
        estimate = self.of(self._demands(inputs))
        # The rows are not hashed, since the measured speed of this CPU varies.
        content = [estimate.hardware, *estimate.total]
        return Stage({"forecast": estimate.rows}, content=content)
