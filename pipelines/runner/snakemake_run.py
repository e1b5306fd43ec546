"""How a run of Snakemake begins, what it shows and how it ends."""

import functools
import gc
import json
import logging
import os
import re
import shutil
import signal
import sys
from collections.abc import Callable, Iterable
from contextlib import ExitStack, nullcontext, suppress
from pathlib import Path
from types import FrameType
from typing import Any, NoReturn

import psutil
from rich.console import Console
from snakemake.exceptions import WorkflowError
from snakemake.io import strip_wildcard_constraints
from snakemake.logging import logger
from snakemake.settings.enums import RerunTrigger

from pipelines.io import shared_imports
from pipelines.io.exiting import exit_quickly
from pipelines.io.provenance import project_folder
from pipelines.io.threads import num_processors
from pipelines.plan.links import link_all
from pipelines.plan.plan import Plan
from pipelines.plan.rules import PAGES, Job, Snakemake, stop, stopping
from pipelines.plan.stage import scratch_file
from pipelines.runner import forecast, legacy
from pipelines.runner.explanations import describe_repeated_work, explain, show_results
from pipelines.runner.installation import check_commands
from pipelines.runner.machine import (
    check_temporary_folder,
    hold_for_job,
    hold_for_run,
    job_environment,
)
from pipelines.runner.start import hide_interrupt
from pipelines.runner.terminal import Terminal, last_words

# The time of a shorter run is not announced.
MIN_FORECAST_SECONDS = 10


class SnakemakeRun:
    """One process of Snakemake: the one that a person has started, or that of a single job."""

    def __init__(self, workflow: Snakemake, plan: Plan) -> None:
        self._workflow, self._plan = workflow, plan
        self._terminal: Terminal | None = None
        self._while_jobs_run = ExitStack()
        self.is_module = not workflow.modifier.is_main_snakefile()
        # Those of an importing workflow, which keep their own logs and environments.
        self.earlier_rules = set(workflow.rules)
        if workflow.modifier.modify_path("results/x") != "results/x" and self.is_module:
            stop(
                "module: expected no `prefix` or `replace_prefix`, since jobs name each other's "
                "files in results/; remove it, and use --directory for another place"
            )
        # Jobs call the `python` that runs this, whether or not its environment is activated.
        programs = Path(sys.executable).parent
        os.environ["PATH"] = os.pathsep.join([str(programs), os.environ.get("PATH", "")])
        logging.getLogger("pipelines").parent = logger
        exit_quickly()
        if not workflow.is_main_process:
            self._at_work = hold_for_job()
            return
        sys.excepthook = hide_interrupt
        # A large plan keeps millions of objects, and searching them for garbage finds little.
        gc.set_threshold(5_000_000)
        # This is the only part of Snakemake that is wrapped. It has no hook before it plans, none
        # for a dry run and none for a run with nothing to do. Without the wrapper users would need
        # --unlock after a kill, and would lose the quiet terminal, help with misspelt targets, the
        # price of a dry run and the results of earlier versions.
        self._execute, workflow.execute = workflow.execute, self.execute

    def add_logs(self) -> None:
        """Give every rule the environment, and a log and a benchmark named like its output."""
        for rule in self._workflow.rules:
            if rule.output and rule not in self.earlier_rules:
                output = Path(strip_wildcard_constraints(rule.output[0]))
                name = "-".join(part for part in output.with_suffix("").parts if "{" in part)
                place = f"{Path(rule.snakefile).stem}/{self._plan.rules.name_of(rule)}/{name}"
                rule.log_modifier = rule.benchmark_modifier = rule.output_modifier
                rule.conda_env = "../envs/pipeline.yaml"
                rule.set_log(f"logs/{place}.log")
                rule.benchmark = f"benchmarks/{place}.tsv"

    @stopping()
    def execute(self, *args: Any, **kwargs: Any) -> None:  # noqa: ANN401 - Snakemake's
        """Run, one at a time in a folder, with a quiet terminal and the results at the end."""
        workflow, plan = self._workflow, self._plan
        execute = functools.partial(self._execute, *args, **kwargs)
        output = workflow.output_settings
        plan.stages.is_frozen = RerunTrigger.PARAMS not in workflow.dag_settings.rerun_triggers
        plan.rules.is_dry = plan.datasets.is_planned_only = output.dryrun
        has_lock = workflow.execution_settings.lock and not output.dryrun
        if not output.dryrun:
            check_temporary_folder()
        with hold_for_run() if has_lock else nullcontext():
            self._check_asked_files()
            defaults = workflow.get_rule(workflow.default_target).input
            legacy.adopt(plan, sorted(plan.rules.asked()) or map(str, defaults))
            if output.dryrun:
                execute()
                for line in forecast.dry_run_lines(plan, self._waiting_jobs(), self._num_cores()):
                    logger.info(line)
                return
            self._keep_config()
            usual = [one for one in logger.handlers if one.name == "DefaultStreamHandler"]
            # A module's `onstart` and `onerror` are not called, which the terminal needs.
            if output.quiet or output.verbose or not usual or self.is_module:
                self._execute_and_link(execute)
            else:
                self._show(execute, *usual)

    def _execute_and_link(self, execute: Callable[[], None]) -> None:
        try:
            with self._while_jobs_run:
                execute()
        finally:
            if self._workflow.scheduler:
                self._forget_failed_jobs()
                self._link()
        if not self._plan.stages.is_frozen:
            legacy.record_adopted(self._workflow)
        self._plan.stages.remember()

    def _forget_failed_jobs(self) -> None:
        """Snakemake records the inputs of a failed job, too, and would then see nothing new."""
        for job in self._workflow.dag.needrun_jobs():
            for path in job.output:
                if not Path(path).exists():
                    self._workflow.persistence.cleanup_metadata(path)

    def _link(self) -> None:
        addresses = {job.wildcards.get("stage", "") for job in self._workflow.dag.jobs}
        link_all(self._plan.stages, addresses)

    def _waiting_jobs(self) -> dict[Job, forecast.Demand]:
        dag = self._workflow.dag
        waiting = dag.needrun_jobs(exclude_finished=False)
        jobs = {job: Job(self._plan.rules, job.rule, job.wildcards) for job in waiting}
        return {
            planned: forecast.Demand(
                job.threads,
                job.resources.get("runtime", 0),
                [jobs[other] for other in dag.dependencies[job] if other in jobs],
            )
            for job, planned in jobs.items()
        }

    def _num_cores(self) -> int:
        return int(min(self._workflow.resource_settings.cores or sys.maxsize, num_processors()))

    def _keep_config(self) -> None:
        """Let jobs that wait in a cluster's queue read the configuration as it is now."""
        config = self._workflow.globals["config"] | {"config_files": self._plan.config_files}
        kept = Path(scratch_file(json.dumps(config))).absolute()
        self._workflow.config_settings.configfiles = [kept]

    def begin(self) -> None:
        """Call this when jobs begin, after Snakemake has set its own signal handlers."""
        gc.freeze()
        gc.set_threshold(10_000)
        # Files of earlier versions name their inputs by documented paths, which jobs may follow.
        self._link()
        waiting = [*self._workflow.dag.needrun_jobs()]
        if self._workflow.local_exec and not self._workflow.deployment_settings.deployment_method:
            commands = {job.rule: job for job in waiting if job.is_shell}.values()
            check_commands(re.findall(r"pipelines[\w.]+", " ".join(j.shellcmd for j in commands)))
            environment = job_environment(self._plan.settings, project_folder())
            self._while_jobs_run.enter_context(shared_imports.serving(environment))
        if warning := describe_repeated_work(self._plan.stages, waiting):
            logger.warning(warning)
        if self._workflow.local_exec and not self._workflow.touch:
            self._announce()
        if not self._terminal:
            return
        # Snakemake would let running jobs finish, and a training takes days.
        signal.signal(signal.SIGINT, self._end_quietly)
        signal.signal(signal.SIGTERM, self._end_quietly)
        if signal.getsignal(signal.SIGHUP) is not signal.SIG_IGN:  # nohup ignores it.
            signal.signal(signal.SIGHUP, self._end_quietly)

    def _announce(self) -> None:
        """State the run's time and disk space; ask a person before one that is too large."""
        jobs, terminal = self._waiting_jobs(), self._terminal
        estimate = forecast.forecast(self._plan, jobs, self._num_cores())
        if terminal:
            terminal.planned_seconds = estimate.seconds_by_rule
        if estimate.excess:
            logger.warning(
                f"{estimate}\n{estimate.excess} {forecast.smaller_run(self._plan, jobs)}"
            )
            if terminal and not terminal.confirm("Start anyway?"):
                stop("Not started.")
        elif terminal and estimate.seconds >= MIN_FORECAST_SECONDS:
            terminal.say(str(estimate))

    def tell_failed_jobs(self) -> None:
        """Name every job that failed, with its reason."""
        jobs = _single_jobs(self._workflow.scheduler.failed)
        if failed := [(job.rule.name, dict(job.wildcards.items()), job.log) for job in jobs]:
            logger.error(last_words(failed))

    def _check_asked_files(self) -> None:
        plan = self._plan
        for path in sorted(plan.rules.asked()):
            job = plan.rules.job_of(path)
            is_made = job and (job.name != "link_result" or plan.rules.resolved(path))
            if is_made or self._workflow.is_rule(path):
                continue
            rules = [r for r in self._workflow.rules if plan.rules.name_of(r) != "link_result"]
            patterns = [documented_pattern(file) for rule in rules for file in rule.output]
            tables = [*plan.tables]
            names = {"table": tables, "page": [*tables, *PAGES], "role": ["test", "validation"]}
            stop(explain(path, patterns, names, [t for t in plan.settings.targets if "-" not in t]))

    def _show(self, execute: Callable[[], None], usual: logging.Handler) -> None:
        """Run with a line for every running job in place of the usual output, then show results."""
        self._terminal = terminal = Terminal(
            Console(stderr=True),
            lambda: {job.jobid for job in _single_jobs(self._workflow.scheduler.running)},
        )
        terminal.filters = usual.filters
        logger.removeHandler(usual)
        logger.addHandler(terminal)
        try:
            with terminal:
                self._execute_and_link(execute)
        except WorkflowError:
            if terminal.is_stopping:
                stopped = "; ".join(job.name for job in terminal.running_jobs())
                terminal.say(f"Stopped{': ' * bool(stopped)}{stopped or '.'}")
                terminal.say("The same command continues where it stopped.")
                self._leave()
            if not self._workflow.scheduler or not self._workflow.scheduler.failed:
                raise
            raise SystemExit(1) from None  # `tell_failed_jobs` has explained it.
        terminal.say(terminal.summary())
        show_results(terminal.console, self._workflow.dag.derived_targetfiles)

    def _end_quietly(self, number: int, frame: FrameType | None) -> None:
        """Stop at once by Ctrl-C, `kill` or a closed terminal; a second signal waits for no job."""
        if self._terminal is None or self._terminal.is_stopping:
            Console(stderr=True).show_cursor()
            self._leave()
        self._terminal.is_stopping = True
        if number != signal.SIGINT:  # A terminal sends Ctrl-C to the jobs itself.
            for process in psutil.Process().children(recursive=True):
                with suppress(psutil.NoSuchProcess):
                    process.send_signal(signal.SIGINT)
        raise KeyboardInterrupt

    def _leave(self) -> NoReturn:
        """End here: Ctrl-C may have met Snakemake where it can't close its event loop."""
        shutil.rmtree(self._workflow.snakemake_tmp_dir, ignore_errors=True)
        os._exit(130)


def documented_pattern(output: str) -> str:
    """A rule's output as people ask for it, with a preset or target in place of the address."""
    name = "{target}" if output.startswith("results/evaluation/") else "{preset}"
    return str(strip_wildcard_constraints(output)).replace("{stage}", name)


def _single_jobs(jobs: Iterable[Snakemake]) -> list[Snakemake]:
    return [one for job in list(jobs) for one in (job.jobs if job.is_group() else [job])]
