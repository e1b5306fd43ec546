"""Whole runs with the clusters' profiles, on schedulers that run no job."""

import re
import signal
import subprocess
import sys
from contextlib import contextmanager

import pytest

from tests.workflow.slurm_cluster import wait_until
from tests.workflow.stand_in_schedulers import (
    STAND_INS,
    age_waiting_jobs,
    calls,
    install,
    install_scheduler,
)
from tests.workflow.workspace import REPOSITORY, environment

pytestmark = pytest.mark.slow

DEMO = "results/data/demo_smoke/annotations.csv"


@contextmanager
def running(folder, profile, *options, **variables):
    """Yield a run in a folder with stand-ins, and the file of its output."""
    command = [sys.executable, "-m", "snakemake", DEMO, *options]
    command += ["--snakefile", REPOSITORY / "workflow/Snakefile"]
    command += ["--workflow-profile", REPOSITORY / "workflow/profiles" / profile]
    variables = environment(REPOSITORY) | variables
    variables["PATH"] = f"{folder}:{variables['PATH']}"
    output = folder / "output.log"
    with output.open("w") as file:
        run = subprocess.Popen(
            [*command, "--seconds-between-status-checks", "1"],
            cwd=folder,
            env=variables,
            stdout=file,
            stderr=file,
            # A test's worker may ignore SIGINT, and its children would inherit that.
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.default_int_handler),
        )
    try:
        yield run, output
    finally:
        run.kill()


@pytest.mark.parametrize(
    ("name", "options"),
    [
        ("sge", []),
        ("pbs", ["--default-resources", "runtime=30"]),
        ("lsf", ["--quiet"]),
        ("htcondor", ["--groups", "generate_demo=videos"]),
    ],
)
@pytest.mark.release
def test_retries_stay_below_the_caps_and_the_summary_has_the_reason(tmp_path, name, options):
    stand_in = install_scheduler(tmp_path, name, "given_up")
    limits = "{max_memory_mb: 9000, max_minutes: 45, options: '-M ${memory_mb}MB $minutes'}"
    (tmp_path / "config.yaml").write_text(f"compute: {{scheduler: {limits}}}")

    with running(tmp_path, name, *options, PIPELINE_SCHEDULER_GRACE_SECONDS="0") as (run, output):
        assert run.wait(300) == 1

    requests = "\n".join(calls(tmp_path, stand_in.submit))
    assert re.findall(r"-M (\d+)MB 45", requests) == ["4000", "8000", "9000"]
    summary = output.read_text().partition("1 job failed")[2]
    assert stand_in.reason in summary
    assert not re.search("probably|not submitted", summary)


@pytest.mark.parametrize("name", STAND_INS)
def test_a_waiting_job_gets_a_warning_and_a_second_ctrl_c_cancels_it(tmp_path, name):
    stand_in = install_scheduler(tmp_path, name)
    slow_answer = "while [ ! -e done ]; do : > asking; sleep 0.1; done"

    with running(tmp_path, name) as (run, output):
        age_waiting_jobs(tmp_path)
        wait_until(lambda: "mem_mb=4000" in output.read_text(), "the warning")
        # Snakemake forgets the jobs that it is checking.
        install(tmp_path, stand_in.query, slow_answer)
        age_waiting_jobs(tmp_path)
        try:
            wait_until((tmp_path / "asking").exists, "a query")
            wait_until(lambda: run.send_signal(signal.SIGINT) or run.poll(), "the run's end")
        finally:
            (tmp_path / "done").touch()

    assert output.read_text().count("mem_mb=4000") == 1
    assert calls(tmp_path, stand_in.cancel) == ["7"]


@pytest.mark.parametrize("options", [[], ["--quiet"]])
def test_ctrl_c_cancels_slurms_jobs_while_squeue_still_answers(tmp_path, options):
    programs = dict.fromkeys(["sacct", "sacctmgr", "sshare", "scancel", "sinfo"], "")
    programs |= {"sbatch": "echo 7", "scontrol": "echo 'MinJobAge = 300 sec'"}
    # Only the plugin asks by name.
    programs["squeue"] = """case "$*" in *--name*)
        while [ ! -e done ]; do : > asking; sleep 0.1; done
    esac"""
    for program, text in programs.items():
        install(tmp_path, program, text)
    often = "--slurm-init-seconds-before-status-checks=1"

    with running(tmp_path, "slurm", often, *options) as (run, _):
        try:
            wait_until((tmp_path / "asking").exists, "a query", 300)
            run.send_signal(signal.SIGINT)
            wait_until(lambda: calls(tmp_path, "scancel") == ["7"], "scancel")
        finally:
            (tmp_path / "done").touch()
