"""The scripts in workflow/schedulers/ with stand-ins, and what a run says about other executors."""

import logging
import os
import subprocess
import sys
from types import SimpleNamespace

import msgspec
import pytest
import yaml
from snakemake.resources import Resources
from snakemake.settings.types import DeploymentMethod

from pipelines.io.errors import ConfigError
from pipelines.io.progress import CHECKPOINT_SAVED
from pipelines.runner import deployment, schedulers, slurm
from pipelines.runner.time_limits import TimeLimits
from pipelines.settings.config_file import SchedulerConfig
from tests.workflow.workspace import REPOSITORY

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="needs sh")

# The submit command with its answer, and the status command with those for a running job, a
# forgotten one, and a scheduler that can't be reached.
SCHEDULERS = {
    "sge": (
        ("qsub", "echo 7"),
        ("qstat", "echo job_number: 7", "echo Following jobs do not exist: 7; exit 1"),
        ["-pe smp 4", "h_rt=5400,mem_free=2000M,gpu=1", "-q fast", "-P lab"],
    ),
    "pbs": (
        ("qsub", "echo 7"),
        ("qstat", "echo '  job_state = R'", "echo qstat: Unknown Job Id 7 >&2; exit 153"),
        ["select=1:ncpus=4:mem=8000mb:ngpus=1", "walltime=5400", "-q fast", "-A lab"],
    ),
    "lsf": (
        ("bsub", "echo 'Job <7> is submitted to queue <fast>.'"),
        ("bjobs", "echo RUN", "echo 'Job <7> is not found' >&2"),
        ["-W 90 -n 4", "rusage[mem=8000MB]", "-gpu num=1", "-q fast", "-P lab"],
    ),
    "htcondor": (
        ("condor_submit", "echo 7.0 - 7.0"),
        ("condor_q", "echo 2 undefined", "exit 0"),
        ["request_cpus=4 request_memory=8000 request_gpus=1", "duration=5400", "group=lab"],
    ),
}


@pytest.mark.parametrize("name", SCHEDULERS)
def test_a_job_gets_its_resources_and_its_end_is_noticed(name, tmp_path, monkeypatch):
    (submit, accepted), (query, running, forgotten), requests = SCHEDULERS[name]
    profile = yaml.safe_load((REPOSITORY / f"workflow/profiles/{name}/config.yaml").read_text())
    (folder := tmp_path / "a lab's $folder").mkdir()
    monkeypatch.chdir(folder)
    monkeypatch.setattr(os, "environ", {"PATH": f"{tmp_path}:{os.environ['PATH']}"})
    os.environ["PIPELINE_SCHEDULER_GRACE_SECONDS"] = "0"

    def install(program, text):
        (tmp_path / program).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / program).chmod(0o755)

    def run(command):
        return subprocess.run(command, shell=True, env=os.environ, capture_output=True, text=True)

    def submit_job(text, gpu=1):
        (folder / "job.sh").write_text(text)
        resources = SimpleNamespace(mem_mb=8000, runtime=90, gpu=gpu)
        return run(f"{settings.submit_cmd.format(name='a', threads=4, resources=resources)} job.sh")

    def status_after_running():
        (script,) = folder.glob("logs/cluster/a.??????")
        subprocess.run([script], cwd=tmp_path, check=False)
        return status(running)

    def status(answer):
        install(query, answer)
        return run(f"{profile['cluster-generic-status-cmd']} 7").stdout.strip()

    settings = SimpleNamespace(submit_cmd=profile["cluster-generic-submit-cmd"], cancel_cmd="sh")
    site = SchedulerConfig(queue="slow", gpu_queue="fast", project="lab", gpu_options="-x 'b c'")
    assert schedulers.is_our_profile(settings)
    schedulers.connect(settings, {"num_nodes": 1, "scheduler": msgspec.to_builtins(site)})
    install(submit, f'echo "$*" > submitted; {accepted}')

    assert submit_job('[ "$PIPELINE_JOB_CORES" = 4 ]').stdout == "7\n"
    assert all(text in (folder / "submitted").read_text() for text in [*requests, "-x b c"])
    assert status(running) == status("echo no connection >&2; exit 1") == "running"
    assert status_after_running() == "success"

    submit_job("exit 3", gpu=0)
    assert not any(text in (folder / "submitted").read_text() for text in ("fast", "-x", "=1:j"))
    assert status_after_running() == "failed"

    submit_job("")
    assert status(forgotten) == "failed"
    assert not [*folder.glob("logs/cluster/*")]

    install(submit, "echo no such queue >&2; exit 1")
    refused = submit_job("")
    assert (refused.returncode, refused.stdout.strip()) == (1, "no such queue")


@pytest.mark.parametrize(
    ("logs", "is_free"),
    [
        ([f"{CHECKPOINT_SAVED} 5", f"{CHECKPOINT_SAVED} 9"], [True, True]),
        ([f"{CHECKPOINT_SAVED} 5", "resumed"], [True, False]),
        ([f"{CHECKPOINT_SAVED} 5\n12:00:00 ERROR ValueError: NaN"], [False]),
        ([f"{CHECKPOINT_SAVED} 5\nFatal Python error: Segmentation fault"], [False]),
        ([f"{CHECKPOINT_SAVED} 5\nTraceback (\nSignalException: Process 7 got signal: 15"], [True]),
    ],
)
def test_only_a_killed_job_with_progress_keeps_its_retries(tmp_path, logs, is_free):
    job = SimpleNamespace(jobid=1, log=[tmp_path / "log"])
    limits = TimeLimits(SimpleNamespace(scheduler=SimpleNamespace(running=[job])), is_slurm=False)
    for text, expected in zip(logs, is_free, strict=True):
        job.attempt = 1
        job.log[0].write_text(text)
        limits.emit(logging.makeLogRecord({"event": "job_error", "jobid": 1}))
        assert job.attempt == (0 if expected else 1)


@pytest.mark.parametrize(
    ("device", "gpu", "warns"), [("auto", 1, True), ("auto", 0, False), ("cuda", 1, False)]
)
def test_another_executor_gets_a_warning_about_gpus(caplog, device, gpu, warns):
    jobs = [SimpleNamespace(resources={"gpu": gpu})]
    schedulers.warn_of_unknown_executor("lsf", jobs, {"device": device})

    assert ("GPU" in caplog.text) == warns


def test_a_sites_defaults_are_named_with_the_option_that_keeps_the_others():
    def warning(*items):
        settings = SimpleNamespace(
            default_resources=Resources.parse(items, defaults="full", allow_expressions=True)
        )
        return slurm.describe_site_defaults(SimpleNamespace(resource_settings=settings))

    assert not warning("slurm_account=lab")
    text = warning("cpus_per_task=1", "slurm_account=lab")
    assert "cpus_per_task=1" in text
    assert text.endswith("--default-resources slurm_account=lab")


def test_mig_slices_do_not_shrink_a_gpus_share(monkeypatch):
    nodes = (
        "gpu|up|1:00:00|64|256000|gpu:a100:4\ngpu|up|1:00:00|64|256000|gpu:a100_1g.5gb:28(S:0-1)"
    )
    monkeypatch.setattr(slurm, "ask", lambda *_: nodes)

    assert slurm.read_partitions()["gpu"].cores_per_gpu == 16
    nodes = "gpu|up|1:00:00|32|40000|gpu:1g.10gb:7"
    assert slurm.read_partitions()["gpu"].max_memory_mb == 40000


def test_condas_recipe_follows_the_pins_and_needs_a_clone(tmp_path, monkeypatch):
    workflow = SimpleNamespace(
        deployment_settings=SimpleNamespace(deployment_method={DeploymentMethod.CONDA})
    )
    (clone := tmp_path / "clone/envs").mkdir(parents=True)
    for name in (deployment.RECIPE, deployment.SCRIPT):
        (clone.parent / name).write_bytes((REPOSITORY / name).read_bytes())
    monkeypatch.setattr(deployment, "project_folder", lambda: clone.parent)
    monkeypatch.chdir(tmp_path)
    scripts = []
    for pins in ("numpy==2.0", "numpy==2.1"):
        (clone / "requirements.txt").write_text(pins)
        recipe = deployment.conda_recipe(workflow)
        scripts.append((tmp_path / recipe).with_suffix(".post-deploy.sh").read_text())

    assert scripts[0] != scripts[1]
    assert f"-r {clone}/requirements.txt" in scripts[0]
    monkeypatch.setattr(deployment, "is_installed", lambda: True)
    with pytest.raises(ConfigError, match="clone"):
        deployment.check_deployment(workflow)


def test_an_interrupted_run_cancels_its_own_jobs(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (cancel := tmp_path / "qdel").write_text('#!/bin/sh\necho "$@" > cancelled\n')
    cancel.chmod(0o755)
    schedulers.RECORDS.mkdir(parents=True)
    (schedulers.RECORDS / "6.job").touch()

    def run():
        with schedulers.cancelling(SimpleNamespace(cancel_cmd=str(cancel))):
            (schedulers.RECORDS / "7.server.job").touch()
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        run()

    assert (tmp_path / "cancelled").read_text() == "7.server\n"
