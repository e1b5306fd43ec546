"""kill -9 in the middle, then the same command: nothing is lost, nothing differs."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from dataclasses import dataclass

import numpy as np
import pandas as pd
import pytest
import torch

from tests.workflow.conftest import once
from tests.workflow.workspace import Workspace, environment

pytestmark = pytest.mark.slow

TABLE = "results/smoke_table5.csv"
ROWS = "results/evaluation/smoke"
# Its job takes long enough to be stopped.
DEMO = "results/data/demo/annotations.csv"
LOG = "logs/evaluation/finetune/*-random-split1-seed0.log"
WAIT_SECONDS = 900


@dataclass(frozen=True)
class Killed:
    """What was seen of a run that was killed, and of the same command afterwards."""

    work: Workspace
    process_id: int
    refusal_code: int
    refusal: str
    dry_run_code: int
    locks_during_refusal: list[str]
    jobs_ended: bool
    locks_after_kill: list[str]
    untouched: dict[str, int]
    second_code: int
    second: str


@pytest.fixture(scope="module")
def killed(smoke, tmp_path_factory) -> Killed:
    """Two rows of the finished run are made again; a kill meets one in mid-training."""

    def make(folder):
        seen = kill_and_repeat(smoke.copy(folder / "work"))
        (folder / "seen.json").write_text(json.dumps(seen))

    folder = once(tmp_path_factory, "killed", make)
    work = Workspace(folder / "work", smoke.code, smoke.base)
    return Killed(work, **json.loads((folder / "seen.json").read_text()))


def kill_and_repeat(work):
    for method in ("random", "mers"):
        for folder in work.folder.glob(f"results/evaluation/*/{method}"):
            shutil.rmtree(folder)
    # Snakemake asks for missing files in between only where what follows is to be made.
    (work.folder / TABLE).unlink()
    next(work.folder.glob(LOG)).unlink()
    seen = {"untouched": times_of(work)}
    # With a profile that lacks `nolock`, as those up to version 0.4 do.
    (work.folder / "old").mkdir()
    (work.folder / "old/config.yaml").write_text("rerun-incomplete: true\nscheduler: greedy")
    command = ["snakemake", "--cores", "2", TABLE, "--workflow-profile", "old", *work.arguments()]
    first = subprocess.Popen(
        [sys.executable, "-m", *command],
        cwd=work.folder,
        env=environment(work.code),
        stdout=subprocess.DEVNULL,
        stderr=subprocess.STDOUT,
        start_new_session=True,
    )
    try:
        wait_until(first, lambda: locks_of(work))
        # The run waits until others have been told of it.
        os.killpg(first.pid, signal.SIGSTOP)
        refusal = work.execute(command)
        seen |= {"refusal_code": refusal.returncode, "refusal": refusal.stdout}
        seen |= {"process_id": first.pid, "locks_during_refusal": locks_of(work)}
        seen["dry_run_code"] = work.execute([*command, "-n"]).returncode
        os.killpg(first.pid, signal.SIGCONT)
        # Ten steps take several times compute.checkpoint_seconds, so the row has a state by then.
        wait_until(first, lambda: "step 20 of" in log_of(work))
        time.sleep(np.random.default_rng(0).uniform(0.0, 0.2))
    finally:
        seen["jobs_ended"] = kill_workflow(first)
    seen["locks_after_kill"] = locks_of(work)
    assert not any(work.folder.glob("results/evaluation/*/random/*/*/model.pt")), "killed too late"
    second = work.execute(command)
    return seen | {"second_code": second.returncode, "second": second.stdout}


def kill_workflow(process):
    """Kill snakemake, not its jobs; whether these ended by themselves."""
    process.kill()
    process.wait()
    return ended(process.pid)


def ended(group):
    """Whether all processes of a group end by themselves within two minutes."""
    limit = time.monotonic() + 120
    while time.monotonic() < limit:
        try:
            os.killpg(group, 0)
        except ProcessLookupError:
            return True
        time.sleep(0.02)
    os.killpg(group, signal.SIGKILL)
    return False


def wait_until(process, condition):
    limit = time.monotonic() + WAIT_SECONDS
    while not condition():
        assert process.poll() is None, "the run ended before it could be killed"
        assert time.monotonic() < limit
        time.sleep(0.02)


def log_of(work):
    return "".join(path.read_text() for path in work.folder.glob(LOG))


def locks_of(work):
    return sorted(path.name for path in work.folder.glob(".snakemake/locks/*"))


def times_of(work):
    """Modification time of every artifact but the table's."""
    files = (path for path in work.folder.glob("results/[!.]*/**/*") if path.is_file())
    # Every run rewrites its record of these times.
    artifacts = (path for path in files if path.name != "times.json")
    return {str(path.relative_to(work.folder)): path.stat().st_mtime_ns for path in artifacts}


def test_a_live_run_is_neither_unlocked_nor_joined(killed):
    assert killed.refusal_code != 0
    assert f"process {killed.process_id} " in killed.refusal
    assert "unlock" not in killed.refusal
    assert killed.locks_during_refusal != []
    assert killed.dry_run_code == 0


@pytest.mark.parametrize("sent", [signal.SIGINT, signal.SIGTERM])
def test_a_run_that_is_stopped_ends_its_jobs_and_says_so(workspace, sent):
    work = workspace()
    process = subprocess.Popen(
        [sys.executable, "-m", "snakemake", DEMO, "--cores", "1", *work.arguments()],
        cwd=work.folder,
        env=environment(work.code),
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        start_new_session=True,
    )
    try:
        assert any(" begin " in line for line in process.stdout)
        if sent == signal.SIGINT:
            # A terminal sends it to the whole group.
            os.killpg(process.pid, sent)
        else:
            process.send_signal(sent)
        printed, _ = process.communicate(timeout=WAIT_SECONDS)
    finally:
        has_ended = ended(process.pid)
    assert has_ended
    assert process.returncode == 130
    # There are two lines, and a line that the signal met while it was printed may come again.
    assert len(printed.splitlines()) <= 3, printed
    assert "Traceback" not in printed


def test_no_job_outlives_the_run_that_started_it(killed):
    assert killed.jobs_ended


def test_same_command_needs_no_unlock(killed):
    assert killed.locks_after_kill != []
    assert killed.second_code == 0, killed.second
    assert locks_of(killed.work) == []


def test_another_workflows_locks_and_temporary_files_survive_a_run(workspace):
    work = workspace()
    foreign = [work.folder / ".snakemake" / name for name in ("locks/0.output.lock", "tmp.a/b")]
    for path in foreign:
        path.parent.mkdir(parents=True)
        path.write_text("results/plot.png\n")

    work.make("results/data/demo_smoke/annotations.csv")

    assert all(path.exists() for path in foreign)


def test_training_continues_from_its_last_state(killed):
    text = log_of(killed.work)

    done, total = map(int, re.search(r"resumed after step (\d+) of (\d+)", text).groups())
    assert 0 < done < total
    assert list(killed.work.folder.glob("scratch/evaluation/*")) == []


def test_finished_work_is_kept(killed):
    now = times_of(killed.work)

    assert {path: now[path] for path in killed.untouched} == killed.untouched


def test_table_is_that_of_the_uninterrupted_run(killed, smoke):
    for name in (TABLE, TABLE.replace(".csv", ".md")):
        assert (killed.work.folder / name).read_bytes() == (smoke.folder / name).read_bytes()


@pytest.mark.parametrize("method", ["random", "mers"])
def test_weights_and_predictions_are_bit_identical(killed, smoke, method):
    # `random` was killed in mid-training; `mers` shows that a repeated run is the same run.
    row = f"{ROWS}/{method}/split1/seed0"
    again, before = (work.folder / row for work in (killed.work, smoke))

    for name in ("test.parquet", "history.parquet"):
        pd.testing.assert_frame_equal(
            pd.read_parquet(again / name), pd.read_parquet(before / name), check_exact=True
        )
    resumed, wanted = (torch.load(path / "model.pt", weights_only=True) for path in (again, before))
    assert resumed["state"].keys() == wanted["state"].keys()
    assert all(
        torch.equal(resumed["state"][name], wanted["state"][name]) for name in wanted["state"]
    )


def test_a_job_that_failed_is_not_forgotten(smoke, tmp_path):
    work = smoke.copy(tmp_path / "work")
    wild = {"training": {"self_training": {"optimizer": {"learning_rate": 1e30}}}}
    overlay = {"presets": {"smoke": wild}}

    for _ in range(2):
        answer = work.snakemake(TABLE, "--cores", "2", overlay=overlay)
        assert answer.returncode != 0, answer.stdout
        assert "non_finite.json" in answer.stdout
    assert "self_train" in work.counts(TABLE, overlay=overlay)
    assert work.counts(TABLE).keys() <= {"build_table"}
