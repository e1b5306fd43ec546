"""The unedited profile sge on a real Grid Engine."""

import os
import random
import signal
import subprocess
import sys
from contextlib import contextmanager, suppress
from types import SimpleNamespace

import msgspec
import psutil
import pytest
import yaml

from pipelines.io.progress import CHECKPOINT_SAVED, RESUMED
from pipelines.runner import schedulers
from pipelines.settings.config_file import SchedulerConfig
from tests.workflow.edited_projects import Table5
from tests.workflow.grid_engine import obstacle, running_grid_engine
from tests.workflow.slurm_cluster import wait_until
from tests.workflow.stand_in_schedulers import age_waiting_jobs
from tests.workflow.workspace import REPOSITORY, environment

pytestmark = [
    pytest.mark.slow,
    pytest.mark.release,
    pytest.mark.skipif(bool(obstacle()), reason=str(obstacle())),
]

MODEL = "results/evaluation/ucf101/random/split1/seed{}/model.pt"
SNAKEMAKE = [
    *(sys.executable, REPOSITORY / "tests/workflow/asking_often.py"),
    *("--snakefile", REPOSITORY / "workflow/Snakefile"),
    *("--workflow-profile", REPOSITORY / "workflow/profiles/sge", "--retries", "0"),
]


def create(folder):
    project = Table5(folder, random.Random(0))
    project.create(device="cpu", checkpoint_seconds=0.1)
    settings = yaml.safe_load((folder / "config.yaml").read_text())
    settings["targets"]["ucf101"] |= {"methods": ["random", "motionfit"], "source": ["ucf101"]}
    longer = {"evaluation": {"methods": {"random": {"schedule": {"length": 250}}}}}
    project.configure(**settings, datasets={"ucf101": {"num_shards": 1}}, presets={"smoke": longer})
    return project


@pytest.mark.timeout(1500)
def test_table5_equals_a_local_run_after_ctrl_c_and_a_time_limit(tmp_path):
    local = create(tmp_path / "local")
    project = local.fresh(tmp_path / "on cluster")
    local.make()
    output = tmp_path / "output.log"

    @contextmanager
    def running(*options):
        with output.open("w") as file:
            run = subprocess.Popen(
                [*SNAKEMAKE, *options],
                cwd=project.folder,
                env=variables,
                stdout=file,
                stderr=file,
                # A test's worker may ignore SIGINT, and its children would inherit that.
                preexec_fn=lambda: signal.signal(signal.SIGINT, signal.default_int_handler),
            )
        try:
            yield run
            run.wait(900)
        finally:
            run.kill()

    def suspend_after_a_checkpoint(run):
        def has_checkpoint():
            assert run.poll() is None, output.read_text()
            logs = project.files("logs/*/finetune/*.log")
            return any(CHECKPOINT_SAVED in log.read_text() for log in logs)

        wait_until(has_checkpoint, "a checkpoint", 600)
        for process in psutil.process_iter():
            with suppress(psutil.Error):
                is_here = process.cwd() == str(project.folder)
                if is_here and "pipelines.papers.training.finetune" in process.cmdline():
                    process.suspend()

    def queued():
        return subprocess.check_output(["qstat"], env=variables, text=True)

    with running_grid_engine(tmp_path / "cluster") as cluster:
        variables = environment(REPOSITORY) | cluster | {"PIPELINE_SCHEDULER_GRACE_SECONDS": "2"}
        with running(MODEL.format(0)) as run:
            suspend_after_a_checkpoint(run)
            run.send_signal(signal.SIGINT)
        assert run.returncode == 130, output.read_text()
        wait_until(lambda: not queued(), "the job to be deleted")

        (log,) = project.files("logs/*/finetune/*.log")
        log.unlink()
        with running(MODEL.format(0), "--set-resources", "finetune:runtime=2") as run:
            suspend_after_a_checkpoint(run)
        assert run.returncode == 0, output.read_text()
        assert "time limit" in output.read_text()
        assert RESUMED in output.read_text().partition("time limit")[2]

        with running("results/ucf101_table5.csv") as run:
            pass
        assert run.returncode == 0, output.read_text()
        expected, found = local.results(), project.results()
        assert [name for name in expected | found if found.get(name) != expected.get(name)] == []

        # The node grants a GPU that it lacks.
        options = "--set-threads", "finetune=1", "--config", "set=compute.device=auto"
        with running(MODEL.format(1), *options) as run:
            pass
        assert run.returncode == 1
        assert "GPU" in output.read_text()
        assert not project.files(MODEL.format(1))


def test_jobs_that_cannot_start_and_one_that_is_rescheduled(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "job.sh").write_text("echo >> starts; [ $(wc -l < starts) = 2 ] || sleep 600")
    site = msgspec.to_builtins(SchedulerConfig(options="-r y"))
    monkeypatch.setattr(os, "environ", os.environ | {"PIPELINE_SCHEDULER_GRACE_SECONDS": "0"})
    schedulers.connect(SimpleNamespace(cancel_cmd="qdel"), {"num_nodes": 1, "scheduler": site})

    def run(*command):
        return subprocess.run(command, env=os.environ, capture_output=True, text=True).stdout

    def script(*words):
        return run("sh", REPOSITORY / "workflow/schedulers/sge.sh", *words).strip()

    def outcome(job_id):
        states = []
        wait_until(lambda: states.append(script("status", job_id)) or states[-1] != "running", "it")
        return states[-1]

    with running_grid_engine(tmp_path / "cluster") as cluster:
        os.environ.update(cluster)
        too_large = script("submit", "large", "9", "900", "1", "1", "job.sh")
        age_waiting_jobs(tmp_path)
        assert script("status", too_large) == "running"
        (warning,) = schedulers.MESSAGES.glob("*.warning")
        assert "no suitable queues" in run(*warning.read_text().split("`")[1].split())
        run("qdel", too_large)

        rescheduled = script("submit", "nap", "1", "100", "5", "0", "job.sh")
        wait_until((tmp_path / "starts").exists, "the start")
        wait_until(lambda: "rescheduling" in run("qmod", "-rj", rescheduled), "the rescheduling")
        assert outcome(rescheduled) == "success"

        os.environ["PIPELINE_SCHEDULER_OPTIONS"] = "-wd /missing -o /dev/null"
        lost = script("submit", "lost", "1", "100", "1", "0", "job.sh")
        assert outcome(lost) == "failed"
        assert "/missing" in (schedulers.MESSAGES / f"{lost}.reason").read_text()
