"""What a run does about time limits, cancelling and other executors."""

import logging
import sys
from types import SimpleNamespace

import pytest
from snakemake.resources import Resources
from snakemake.settings.types import DeploymentMethod

from pipelines.io.errors import ConfigError
from pipelines.io.progress import CHECKPOINT_SAVED, RESULTS_SAVED
from pipelines.runner import deployment, schedulers, slurm
from pipelines.runner.time_limits import TimeLimits
from tests.workflow.workspace import REPOSITORY

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="needs sh")


@pytest.mark.parametrize(
    ("logs", "is_free"),
    [
        ([f"{CHECKPOINT_SAVED} 5", f"{CHECKPOINT_SAVED} 9"], [True, True]),
        ([f"{CHECKPOINT_SAVED} 5", "resumed"], [True, False]),
        ([f"12:00:0{n} INFO {RESULTS_SAVED}" for n in (1, 2, 2)], [True, True, False]),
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
