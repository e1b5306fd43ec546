"""A GPU job takes many shards, locally and on a cluster, and a kill loses at most one."""

import re
import shutil
import subprocess
import sys

import pytest

from pipelines.runner.reuse import REUSED
from tests.simulated_cuda.device import REPORT
from tests.simulated_cuda.machines import HERE, with_gpus
from tests.workflow.conftest import once
from tests.workflow.slurm_cluster import wait_until
from tests.workflow.stand_in_schedulers import calls, install, install_scheduler
from tests.workflow.workspace import REPOSITORY, TIMEOUT_SECONDS, Workspace, environment

pytestmark = pytest.mark.slow

NUM_SHARDS = 6
CONFIG = {"datasets": {"demo_smoke": {"num_shards": NUM_SHARDS}}}
FEATURES = "results/artifacts/smoke/demo_smoke/features.parquet"
SHARDS = "results/clustering/features/????????????/*/*"
KILL = f"""
import os, signal, sys
from pathlib import Path

__file__ = {str(HERE / "sitecustomize.py")!r}
exec(Path(__file__).read_text())
written = []

def kill(event, arguments):
    if event == "os.rename" and Path(arguments[1]).match("{SHARDS}/shard-*.h5"):
        written.append(arguments[1])
        if len(written) == 3 and not Path("killed").exists():
            Path("killed").touch()
            os.kill(os.getpid(), signal.SIGKILL)

sys.addaudithook(kill)
"""


def with_teacher(factory):
    """Return a project in which the CPU has trained a teacher and extracted its features."""

    def make(folder):
        Workspace.create(folder / "work", CONFIG).make(FEATURES)

    return Workspace(once(factory, "many_shards", make) / "work", REPOSITORY, CONFIG)


def without_features(work, folder):
    work = work.copy(folder)
    for name in ("results/clustering", "results/artifacts", "logs"):
        shutil.rmtree(work.folder / name)
    return work


@pytest.fixture
def work(tmp_path_factory, tmp_path):
    return without_features(with_teacher(tmp_path_factory), tmp_path / "work")


def count_shards(work):
    return len([*work.folder.glob(f"{SHARDS}/shard-*.h5")])


def logs_of(work):
    return [path.read_text() for path in work.folder.glob("logs/*/extract_features/*.log")]


def run(work, variables, *options, snakemake=(sys.executable, "-m", "snakemake")):
    return subprocess.run(
        [*snakemake, FEATURES, *options, *work.arguments()],
        cwd=work.folder,
        env=variables,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
        timeout=TIMEOUT_SECONDS,
    )


def with_kill(work, variables):
    """Return the variables of a simulated GPU on which one process dies in its third shard."""
    (folder := work.folder / "fault").mkdir()
    (folder / "sitecustomize.py").write_text(KILL)
    return variables | {"PYTHONPATH": f"{folder}:{variables['PYTHONPATH']}"}


def test_one_process_computes_all_shards_and_each_has_its_log(work):
    answer = run(work, with_gpus(environment(REPOSITORY)), "--cores", "2")

    assert answer.returncode == 0, answer.stdout
    logs = logs_of(work)
    assert count_shards(work) == len(logs) == NUM_SHARDS
    assert sum(log.count(REPORT) for log in logs) == 1  # A process reports once, when it ends.
    assert all(len(re.findall(r"extract features: .* in ", log)) == 1 for log in logs)
    assert work.plan(FEATURES) == []


def test_a_gpu_computes_only_the_shard_that_is_missing(tmp_path_factory, tmp_path):
    work = with_teacher(tmp_path_factory).copy(tmp_path / "work")
    work.variables.update(with_gpus(environment(REPOSITORY)))
    assert work.plan(FEATURES) == []

    next(work.folder.glob(f"{SHARDS}/shard-0002-*.h5")).unlink()

    assert work.counts(FEATURES) == {"extract_features": 1, "index_artifact": 1}


def test_a_killed_process_loses_one_shard(work):
    answer = run(work, with_kill(work, with_gpus(environment(REPOSITORY))), "--cores", "2")

    assert answer.returncode == 1
    assert count_shards(work) == NUM_SHARDS - 1
    assert work.counts(FEATURES) == {"extract_features": 1, "index_artifact": 1}


def resume_on_cluster(work, variables, *options, **more):
    """Kill a cluster job in its third shard, and check what its retry computes."""
    answer = run(work, with_kill(work, variables), *options, **more)

    assert answer.returncode == 0, answer.stdout
    logs = logs_of(work)
    assert count_shards(work) == NUM_SHARDS
    assert sum(REUSED in log for log in logs) == 2
    assert sum(log.count(REPORT) for log in logs) == 1
    assert not any(work.folder.glob("results/former/**/*.h5"))
    assert work.plan(FEATURES) == []


@pytest.mark.release
def test_a_cluster_job_takes_all_shards_with_one_gpu_and_its_retry_keeps_the_finished(
    work, tmp_path
):
    install_scheduler(tmp_path, "sge", "running")
    install(tmp_path, "qsub", 'for script; do :; done; sh "$script" > "$script.log" 2>&1 & echo $$')
    variables = with_gpus(environment(REPOSITORY))
    variables["PATH"] = f"{tmp_path}:{variables['PATH']}"
    profile = "--workflow-profile", str(REPOSITORY / "workflow/profiles/sge")
    limits = "--config", "set=compute.scheduler.max_minutes=120 compute.num_workers=0"

    resume_on_cluster(work, variables, *profile, "--seconds-between-status-checks", "1", *limits)

    requests = [
        re.search(r"h_rt=(\d+),.*gpu=(\d+)", call).groups() for call in calls(tmp_path, "qsub")
    ]
    assert requests == [("7200", "1")] * 2


@pytest.mark.parametrize(("device", "num_jobs"), [("auto", 2), ("cpu", NUM_SHARDS)])
def test_a_short_time_limit_gives_several_jobs_at_once(work, tmp_path, device, num_jobs):
    install_scheduler(tmp_path, "sge")
    variables = environment(REPOSITORY)
    variables["PATH"] = f"{tmp_path}:{variables['PATH']}"
    options = ["--workflow-profile", str(REPOSITORY / "workflow/profiles/sge"), *work.arguments()]
    options += ["--config", f"set=compute.scheduler.max_minutes=30 compute.device={device}"]

    command = [sys.executable, "-m", "snakemake", FEATURES, *options]
    with subprocess.Popen(command, cwd=work.folder, env=variables) as process:
        try:
            wait_until(lambda: len(calls(tmp_path, "qsub")) == num_jobs, "all submissions")
        finally:
            process.kill()

    assert all("h_rt=1800," in call for call in calls(tmp_path, "qsub"))
