"""The unedited profile htcondor on a real HTCondor."""

import signal
import tempfile
from contextlib import contextmanager
from pathlib import Path

import pytest
import yaml

from tests.workflow.htcondor_pool import MEMORY_MB, running_pool
from tests.workflow.slurm_cluster import wait_until
from tests.workflow.stand_in_schedulers import age_waiting_jobs
from tests.workflow.workspace import REPOSITORY

# It downloads packages of a later Debian, which would make CI fragile.
pytestmark = [pytest.mark.release, pytest.mark.timeout(1800)]

TABLE, DEMO = "results/smoke_table5.csv", "results/data/demo_smoke/annotations.csv"
SNAKEMAKE = "python", "-m", "snakemake", "--snakefile", REPOSITORY / "workflow/Snakefile"
ON_POOL = (
    *("--workflow-profile", REPOSITORY / "workflow/profiles/htcondor"),
    *("--seconds-between-status-checks", "1"),
)


@pytest.fixture(scope="module")
def account():
    # Only their owner can enter pytest's folders.
    with tempfile.TemporaryDirectory() as name, running_pool(Path(name)) as account:
        yield account


def project(account, name):
    account.run("mkdir", name)
    targets = {"smoke": {"methods": ["random", "motionfit"], "seeds": [0]}}
    settings = {"compute": {"device": "cpu"}, "targets": targets}
    (account.home / name / "config.yaml").write_text(yaml.safe_dump(settings))
    return account.home / name


def queue(account):
    return account.run("condor_q", "-autoformat", "ClusterId").split()


@contextmanager
def running(account, folder, *options):
    """Yield a run on the pool, and the file of its output."""
    output = folder / "output.log"
    with output.open("w") as file:
        run = account.start(*SNAKEMAKE, *options, *ON_POOL, cwd=folder, stdout=file)
    try:
        yield run, output
    finally:
        run.kill()


def test_table5_equals_a_local_run(account):
    local, on_pool = project(account, "local"), project(account, "on a lab's pool")

    account.run(*SNAKEMAKE, TABLE, "--cores", "1", cwd=local)
    account.run(*SNAKEMAKE, TABLE, *ON_POOL, cwd=on_pool)

    def results(folder):
        files = [folder / TABLE, *folder.glob("results/**/*.pt")]
        files += folder.glob("results/**/*.parquet")
        return {file.relative_to(folder): file.read_bytes() for file in files}

    assert results(on_pool) == results(local)
    assert any(path.suffix == ".pt" for path in results(local))


def test_a_job_that_cannot_start_gets_a_warning_and_ctrl_c_removes_it(account):
    folder = project(account, "too large")
    too_much = "--set-resources", f"generate_demo:mem_mb={2 * MEMORY_MB}"

    with running(account, folder, DEMO, *too_much) as (run, output):
        (job_id,) = age_waiting_jobs(folder)
        wait_until(lambda: f"mem_mb={2 * MEMORY_MB}" in output.read_text(), "the warning")
        command = output.read_text().split("`")[1].split()
        assert "RequestMemory" in account.run(*command)
        assert queue(account) == [job_id]
        run.send_signal(signal.SIGINT)
        assert run.wait(60) == 130

    wait_until(lambda: not queue(account), "the job's removal")


def test_an_evicted_job_runs_again_until_its_time_limit(account):
    folder = project(account, "evicted")
    (folder / "job.sh").write_text("echo >> starts; sleep 600")
    site = [f"PIPELINE_SCHEDULER_{key}=" for key in ("QUEUE", "PROJECT", "OPTIONS")]
    scripts = REPOSITORY / "workflow/schedulers"

    def script(*words):
        variables = f"PIPELINE_SCHEDULERS={scripts}", *site
        return account.run("env", *variables, "sh", scripts / "htcondor.sh", *words, cwd=folder)

    job_id = script("submit", "nap", "1", "100", "1", "0", "job.sh").strip()
    wait_until((folder / "starts").exists, "the start")
    account.run("condor_vacate_job", job_id)
    wait_until(lambda: script("status", job_id) == "failed\n", "the time limit", 400)

    assert (folder / "starts").read_text() == "\n\n"
    assert "duration" in next(folder.glob(f".snakemake/*/{job_id}.reason")).read_text()
    assert not queue(account)
