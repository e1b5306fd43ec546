import logging
import threading
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
import snakemake
from snakemake.jobs import GroupJob
from snakemake.scheduling.job_scheduler import JobScheduler

from pipelines.io.errors import ConfigError
from pipelines.runner import snakemake_patches as patches

WITHOUT_PLUGINS = SimpleNamespace(output_settings=SimpleNamespace(log_handler_settings={}))


@pytest.mark.parametrize(
    "patch",
    [
        lambda: patches.wrap_execute(SimpleNamespace(), print),
        lambda: patches.wrap_execute(SimpleNamespace(execute=lambda plugin: None), print),
        lambda: patches.replace_shell(SimpleNamespace(run_func=lambda job: None), print),
        lambda: patches.turn_off_trigger("code", ()),
        lambda: patches.replace_log_handler(WITHOUT_PLUGINS, lambda _: logging.NullHandler()),
    ],
)
def test_a_patch_that_does_not_fit_names_the_version(monkeypatch, patch):
    monkeypatch.delattr("snakemake.persistence.PersistenceBase.code_changed")
    monkeypatch.setattr(patches.logger, "handlers", [])

    with pytest.raises(ConfigError, match=snakemake.__version__):
        patch()


def test_many_rounds_of_scheduling_leave_one_wake_up(monkeypatch):
    name = "_schedule_reevalutation"
    monkeypatch.setattr(JobScheduler, name, getattr(JobScheduler, name))  # to undo the patch
    scheduler, earlier = SimpleNamespace(_open_jobs=threading.Semaphore(0)), threading.enumerate()
    patches.keep_one_timer()

    for delay in (20, 20, 20, 0):
        getattr(JobScheduler, name)(scheduler, delay)
    for timer in {*threading.enumerate()} - {*earlier}:
        timer.join()

    assert [scheduler._open_jobs.acquire(blocking=False) for _ in range(2)] == [True, False]


@pytest.mark.parametrize(
    ("running", "failed", "is_held"),
    [({"flow"}, set(), True), ({"flow"}, {"teacher"}, False), (set(), set(), False)],
)
def test_a_job_is_held_back_only_while_the_awaited_ones_can_finish(running, failed, is_held):
    scheduler = SimpleNamespace(job_selector=lambda jobs: jobs, running=running, failed=failed)
    job = Mock(priority=10)
    patches.order_jobs(scheduler, may_start=lambda job: False)

    assert scheduler.job_selector({job}) == ([] if is_held else [job])


def test_a_failed_groups_record_keeps_the_executors_message(monkeypatch):
    records = Mock()
    monkeypatch.setattr("snakemake.jobs.logger", records)
    monkeypatch.setattr(GroupJob, "log_error", GroupJob.log_error)  # to undo the patch
    patches.keep_group_messages()

    GroupJob.log_error(SimpleNamespace(jobs=[], groupid="flow"), msg="sbatch: no such partition")

    assert records.error.call_args.kwargs["extra"]["executor_msg"] == "sbatch: no such partition"
