"""A training that waits for a stalled loader worker, which is then killed, or gets Ctrl-C."""

import os
import shutil
import signal
import subprocess
import sys
import time
from contextlib import suppress

import psutil
import pytest

from pipelines.io.progress import CHECKPOINT_SAVED, RESUMED
from tests.workflow.test_interruption import LOG, ended, log_of, wait_until
from tests.workflow.workspace import environment

pytestmark = pytest.mark.slow

MODEL = "results/evaluation/smoke/random/split1/seed0/model.pt"
OPTIONS = MODEL, "--cores", "1", "--config", "set=compute.num_workers=2"
LIMIT_SECONDS = 120  # A hang would last an hour.


def stalled_worker(run, work):
    """Stop a worker after a checkpoint, and return it once the training waits for it."""
    wait_until(run, lambda: CHECKPOINT_SAVED in log_of(work))
    processes = psutil.Process(run.pid).children(recursive=True)
    (job,) = (process for process in processes if len(process.children()) >= 2 and is_job(process))
    worker = min(job.children(), key=lambda process: process.create_time())
    worker.suspend()
    time.sleep(3)
    return worker


def is_job(process):
    return "pipelines.papers.training.finetune" in process.cmdline()


@pytest.mark.release
def test_a_dead_worker_and_ctrl_c_end_a_training_which_then_resumes(smoke, tmp_path):
    work, outputs = smoke.copy(tmp_path / "work"), []
    for folder in work.folder.glob("results/evaluation/*/random"):
        shutil.rmtree(folder)
    for is_killed in (True, False):
        next(work.folder.glob(LOG)).unlink()
        run = subprocess.Popen(
            [sys.executable, "-m", "snakemake", *OPTIONS, *work.arguments()],
            cwd=work.folder,
            env=environment(work.code) | {"PIPELINE_SHARE_IMPORTS": "0"},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
        )
        try:
            worker = stalled_worker(run, work)
            if is_killed:
                worker.kill()
            else:
                os.killpg(run.pid, signal.SIGINT)
            outputs.append(run.communicate(timeout=LIMIT_SECONDS)[0])
            assert ended(run.pid)
        finally:
            with suppress(ProcessLookupError):
                os.killpg(run.pid, signal.SIGKILL)

    finished = work.snakemake(*OPTIONS)

    assert "lack of memory" in outputs[0]
    assert "compute.num_workers" in outputs[0]
    assert "failed" not in outputs[1]
    assert finished.returncode == 0, finished.stdout
    assert RESUMED in log_of(work)
    assert (work.folder / MODEL).read_bytes() == (smoke.folder / MODEL).read_bytes()
