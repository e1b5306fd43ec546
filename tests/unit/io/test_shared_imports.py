import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import psutil
import pytest

from pipelines.io.shared_imports import ADDRESS, SOCKET, WANTED, serving

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="other systems have no server")

ROOT = Path(__file__).resolve().parents[3]
JOB = (sys.executable, "-m", "pipelines.data.select_split")


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    monkeypatch.setenv(WANTED, "1")
    SOCKET.parent.mkdir()


def outcome(*arguments):
    # The width of the help shows whether the job has its own environment.
    environment = os.environ | {"COLUMNS": "50"}
    done = subprocess.run(
        [*JOB, *arguments], env=environment, capture_output=True, text=True, check=False
    )
    return done.returncode, done.stdout, done.stderr.splitlines()[-1:]


def server_processes():
    """The server first, then for each job the process that waits for it and the job."""
    children = psutil.Process().children(recursive=True)
    alive = [child for child in children if child.status() != psutil.STATUS_ZOMBIE]
    return [child for child in alive if "pipelines.io.shared_imports" in child.cmdline()]


def wait_until(condition):
    end = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.02)


@pytest.fixture
def waiting_job():
    """A job that waits for its settings: the process that was started, and the server's fork."""
    os.mkfifo("settings")
    with serving({}), subprocess.Popen([*JOB, "settings"], stderr=subprocess.PIPE) as started:
        with Path("settings").open("w"):
            yield started, server_processes()[2]
        started.kill()


@pytest.mark.slow
@pytest.mark.parametrize("argument", ["--help", "--no-such-option", "no such file.json"])
def test_a_job_prints_and_ends_as_it_does_alone(argument):
    alone = outcome(argument)
    with serving({}):
        assert outcome(argument) == alone
    assert not SOCKET.exists()
    assert not server_processes()


def test_a_killed_job_fails_and_later_ones_run(waiting_job):
    started, fork = waiting_job
    fork.kill()
    assert started.wait() == 128 + signal.SIGKILL
    assert outcome("--help")[0] == 0


def test_a_job_ends_with_the_process_that_was_started(waiting_job):
    started, fork = waiting_job
    started.kill()
    wait_until(lambda: not fork.is_running())
    assert len(server_processes()) <= 2


@pytest.mark.slow
def test_ctrl_c_interrupts_the_job_and_later_ones_run_alone(waiting_job):
    started, _ = waiting_job
    for process in (started, *server_processes()):
        process.send_signal(signal.SIGINT)
    assert b"KeyboardInterrupt" in started.stderr.read()
    assert started.wait() == 128 + signal.SIGINT
    assert outcome("--help")[0] == 0


def test_there_is_no_server_unless_one_is_wanted(monkeypatch):
    monkeypatch.setenv(WANTED, "0")
    with serving({}):
        assert ADDRESS not in os.environ


@pytest.mark.slow
def test_a_folder_that_takes_no_socket_has_no_server():
    SOCKET.parent.rmdir()
    with serving({}):
        assert outcome("--help")[0] == 0
        assert not server_processes()
