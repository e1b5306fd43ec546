"""The unedited profile sge on a real Grid Engine."""

import random
import signal
import subprocess
import sys
from contextlib import contextmanager, suppress

import psutil
import pytest
import yaml

from pipelines.io.progress import CHECKPOINT_SAVED, RESUMED
from tests.workflow.edited_projects import Table5
from tests.workflow.grid_engine import obstacle, running_grid_engine
from tests.workflow.slurm_cluster import wait_until
from tests.workflow.workspace import REPOSITORY, environment

pytestmark = [pytest.mark.slow, pytest.mark.skipif(bool(obstacle()), reason=str(obstacle()))]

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
                if is_here and "pipelines.training.finetune" in process.cmdline():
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
        assert project.results() == local.results()

        # The node grants a GPU that it lacks.
        options = "--set-threads", "finetune=1", "--config", "set=compute.device=auto"
        with running(MODEL.format(1), *options) as run:
            pass
        assert run.returncode == 1
        assert "GPU" in output.read_text()
        assert not project.files(MODEL.format(1))
