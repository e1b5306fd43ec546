"""Consecutive jobs of one kind share a process, which ends when its GPU may be needed."""

import os
import sys
import time
from pathlib import Path

import psutil
import pytest

from pipelines.io import shared_process
from pipelines.io.provenance import project_folder

pytestmark = [pytest.mark.slow, pytest.mark.portable]

COMMAND = """
import os, sys
from pipelines.io.command import Arguments, run

class Probe(Arguments):
    text: str

def main(args):
    assert not sys.stdin.read()
    print(os.getpid(), args.text)
    assert args.text != "fail"

run(main, Probe)
"""


@pytest.fixture
def run(tmp_path):
    """Function that runs a job, and returns its exit code, its process's id and its log's path."""
    (tmp_path / "probe.py").write_text(COMMAND)
    folders = os.pathsep.join([str(tmp_path), str(project_folder())])

    def run_job(text, kind=""):
        words, path = [sys.executable, "-m", "probe", "--text", text], tmp_path / f"{text}.log"
        with path.open("wb") as log:
            code = shared_process.run_shared(words, os.environ | {"PYTHONPATH": folders}, log, kind)
        (line,) = (line for line in path.read_text().splitlines() if line.endswith(f" {text}"))
        return code, int(line.split()[0]), path

    yield run_job
    shared_process.end_idle()


def test_jobs_of_one_kind_share_a_process_but_no_log(run):
    (code, first, first_log), (next_code, second, second_log) = run("a"), run("b")

    assert (code, next_code, first) == (0, 0, second)
    assert [Path(log).read_text().split()[1:] for log in (first_log, second_log)] == [["a"], ["b"]]


def test_another_kind_first_ends_the_idle_process(run):
    _, first, _ = run("a")
    _, second, _ = run("b", kind="other")

    assert not psutil.pid_exists(first)
    assert psutil.pid_exists(second)


def test_a_failure_is_its_own_jobs_alone(run):
    codes, _, logs = zip(run("a"), run("fail"), run("b"), strict=True)

    assert codes == (0, 1, 0)
    assert ["Traceback" in log.read_text() for log in logs] == [False, True, False]


def test_a_process_that_was_killed_while_idle_fails_no_job(run):
    process = psutil.Process(run("a")[1])
    process.kill()
    process.wait()

    assert run("b")[0] == 0


def test_an_idle_process_ends_by_itself(run, monkeypatch):
    monkeypatch.setattr(shared_process, "IDLE_SECONDS", 0.1)
    _, process_id, _ = run("a")

    deadline = time.monotonic() + 30
    while psutil.pid_exists(process_id):
        assert time.monotonic() < deadline
        time.sleep(0.05)
