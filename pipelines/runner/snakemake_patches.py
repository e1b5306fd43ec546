"""Patches of Snakemake's objects, each with the reason why it is needed.

None of this is public API, so each function first checks that the installed version fits.
`tests/architecture/test_rules.py` fails on a patch in any other file. docs/architecture.md lists
the other uses of its internals.
"""

import inspect
import logging
import re
import threading
from collections.abc import Callable, Collection
from functools import partial
from importlib.metadata import requires
from typing import Any

import snakemake
from snakemake.logging import logger

from pipelines.io.errors import ConfigError
from pipelines.io.provenance import NAME
from pipelines.runner.launch import pip_install

Snakemake = Any


def wrap_execute(workflow: Snakemake, wrapper: Callable[..., None]) -> None:
    """Route `workflow.execute` through `wrapper(call, executor_plugin, executor_settings)`.

    Snakemake has no hook before planning, for a dry run, or for a run with nothing to do. We need
    one to lock the folder, move old results, explain misspelt targets and print the forecast.
    """
    signature = _signature(workflow, "execute", "executor_plugin", "executor_settings")
    execute = workflow.execute

    def wrapped(*args: object, **kwargs: object) -> None:
        arguments = signature.bind(*args, **kwargs).arguments
        executor = arguments["executor_plugin"], arguments["executor_settings"]
        wrapper(partial(execute, *args, **kwargs), *executor)

    workflow.execute = wrapped


def replace_shell(rule: Snakemake, run: Callable[[Snakemake, dict[str, Any]], None]) -> None:
    """Run a rule's jobs with `run(rule, variables)`; Snakemake always starts a shell."""
    used = ("log", "threads", "resources", "bench_record", "conda_env", "container_img")
    signature = _signature(rule, "run_func", *used, "env_modules")
    rule.run_func = lambda *args, **kwargs: run(rule, signature.bind(*args, **kwargs).arguments)


def turn_off_trigger(trigger: str, rules: Collection[Snakemake]) -> None:
    """Turn off the rerun trigger `code`, `input` or `software_stack` for some rules.

    Snakemake's --rerun-triggers applies to all rules, and an importing workflow has its own.
    """
    _replace_check(f"{trigger}_changed", lambda job: () if job.rule in rules else None)


def treat_as_incomplete(is_unfinished: Callable[[Snakemake], bool]) -> None:
    """Force the jobs for which `is_unfinished` is true, even if no other job needs them.

    Snakemake forgets --forcerun when a run ends, and rebuilds a missing file only on demand.
    """

    async def outputs(job: Snakemake) -> list[Snakemake]:
        job.dag.forcefiles.update(job.output)  # An importing workflow has no --rerun-incomplete.
        return []

    _replace_check("incomplete", lambda job: outputs(job) if is_unfinished(job) else None)


def _replace_check(name: str, answer: Callable[[Snakemake], object]) -> None:
    """Override Snakemake's metadata check `name` with `answer(job)`, unless that returns None."""
    from snakemake import persistence

    _signature(getattr(persistence, "PersistenceBase", None), name, "job")
    original = getattr(persistence.PersistenceBase, name)

    def check(self: Snakemake, job: Snakemake, *args: object, **kwargs: object) -> object:
        outputs = answer(job)
        return original(self, job, *args, **kwargs) if outputs is None else outputs

    setattr(persistence.PersistenceBase, name, check)


def replace_log_handler(
    workflow: Snakemake, wrap: Callable[[logging.Handler | None], logging.Handler]
) -> None:
    """Replace Snakemake's console handler by `wrap(handler)`; a logger plugin may have left none.

    A logger plugin would need a separate package, and users' copied profiles would not enable it.
    """
    handlers = (handler for handler in logger.handlers if handler.name == "DefaultStreamHandler")
    if default := next(handlers, None):
        logger.removeHandler(default)
    elif not workflow.output_settings.log_handler_settings:
        raise _misfit("console handler")
    logger.addHandler(wrap(default))


def keep_one_timer() -> None:
    """Make the scheduler cancel its pending wake-up when it sets the next one.

    For --max-jobs-per-timespan, each round of scheduling starts a timer that causes another round.
    Every finished job thus adds one round per second for the rest of the run. A longer timespan
    in a profile would only slow that growth, and allow bursts of submissions to a cluster.
    """
    from snakemake.scheduling.job_scheduler import JobScheduler

    _signature(JobScheduler, "_schedule_reevalutation", "delay")
    timer: threading.Timer | None = None

    def restart_timer(scheduler: Snakemake, delay: float) -> None:
        nonlocal timer
        if timer:
            timer.cancel()
        timer = threading.Timer(delay, scheduler._open_jobs.release)
        timer.daemon = True  # A pending timer must not delay the end of the run.
        timer.start()

    JobScheduler._schedule_reevalutation = restart_timer


def keep_group_messages() -> None:
    """Add the executor's message to the log record of a failed job group, as `executor_msg`.

    Snakemake drops it, although nothing else says why sbatch refused the group.
    """
    from snakemake.jobs import GroupJob

    _signature(GroupJob, "log_error", "msg", "kwargs")
    log_error = GroupJob.log_error

    def with_message(group: Snakemake, msg: str | None = None, **kwargs: object) -> None:
        log_error(group, msg, **kwargs | {"executor_msg": msg})

    GroupJob.log_error = with_message


def order_jobs(scheduler: Snakemake, may_start: Callable[[Snakemake], bool]) -> None:
    """Hold back ready jobs until `may_start`, and submit the selected jobs by priority.

    Snakemake fills a free GPU at once, and submits a round's jobs to a cluster in arbitrary order.
    An input that only orders jobs would make them fail together, and run again together.
    """
    _signature(scheduler, "job_selector", "jobs")
    select = scheduler.job_selector

    def select_in_order(jobs: Collection[Snakemake]) -> list[Snakemake]:
        # After a failure, or if no job is running, the awaited jobs may never finish.
        allowed = {job for job in jobs if scheduler.failed or may_start(job)}
        selected = select(allowed if allowed or scheduler.running else jobs)
        return sorted(selected, key=lambda job: -job.priority)

    scheduler.job_selector = select_in_order


def _signature(owner: Snakemake, name: str, *parameters: str) -> inspect.Signature:
    """Return the signature of a function that is to be patched, if it has these parameters."""
    function = getattr(owner, name, None)
    if callable(function) and {*parameters} <= {*(found := inspect.signature(function)).parameters}:
        return found
    raise _misfit(f"`{name}`")


def _misfit(what: str) -> ConfigError:
    tested = next(line for line in requires(NAME) or () if re.match(r"snakemake[<>=]", line))
    return ConfigError(
        f"Snakemake {snakemake.__version__} has changed its {what}, which this workflow replaces; "
        f"run: {pip_install(tested)}"
    )
