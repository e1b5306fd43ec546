"""Jobs start as in the workflow, from a copy of the package that has the job `probe`."""

import os
import re
import shutil
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest
from snakemake.benchmark import BenchmarkRecord
from snakemake.exceptions import RuleException

from pipelines.io.shared_imports import SOCKET, WANTED, serving
from pipelines.runner.jobs import run_job
from pipelines.runner.plan.stage import Stage

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="other systems have no server")

ROOT = Path(__file__).resolve().parents[3]
PROBE = """
import atexit, os, sys, tempfile, threading, time
from pipelines import imported
if __name__ == "__main__":
    exec(sys.argv[1])
"""
IMPORTED = "import os, tempfile; pid, version = os.getpid(), {}; tempfile.gettempdir()"


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    monkeypatch.delenv(WANTED, raising=False)
    SOCKET.parent.mkdir()
    Path("pipelines").mkdir()
    Path("pipelines/io").symlink_to(ROOT / "pipelines/io")
    shutil.copy(ROOT / "pipelines/__init__.py", "pipelines")
    Path("pipelines/probe.py").write_text(PROBE)
    Path("pipelines/imported.py").write_text(IMPORTED.format(1))


def run(code, record=None, device="auto", launcher="", **resources):
    """Return a job's exit code and the last line of its log."""
    command = f"python {launcher} -m pipelines.probe {{code}}"
    rule = SimpleNamespace(shellcmd=command, name="probe", lineno=1, snakefile="Snakefile")
    job = dict.fromkeys(["conda_env", "container_img", "env_modules"]) | {"wildcards": {}}
    job |= {"log": ["job.log"], "threads": 3, "resources": resources, "code": code}
    exit_code = 0
    try:
        run_job(
            rule, job | {"bench_record": record or BenchmarkRecord()}, {"PIPELINE_DEVICE": device}
        )
    except RuleException as error:
        exit_code = int(str(error).split()[-1])
    return exit_code, Path("job.log").read_text().strip().rpartition("\n")[2]


def is_forked(**options):
    exit_code, line = run("print(imported.pid != os.getpid())", **options)
    assert exit_code == 0
    return line == "True"


def processes(module):
    children = psutil.Process().children(recursive=True)
    alive = [child for child in children if child.status() != psutil.STATUS_ZOMBIE]
    return [child for child in alive if f"pipelines.{module}" in child.cmdline()]


def wait_until(condition):
    end = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.02)


@pytest.fixture
def waiting_job():
    os.mkfifo("input")
    with serving({}), ThreadPoolExecutor() as pool:
        outcome = pool.submit(run, "open('input').read()")
        with Path("input").open("w"):
            server, waiter, fork = processes("io.shared_imports")
            [client] = processes("probe")
            yield SimpleNamespace(
                outcome=outcome, client=client, fork=fork, all=[server, waiter, client, fork]
            )


@pytest.mark.slow
def test_a_job_prints_and_ends_as_it_does_alone(tmp_path):
    programs = [
        "print(os.environ['PIPELINE_NUM_WORKERS'], tempfile.gettempdir(), sys.argv[1:])",
        "sys.exit(3)",
        "sys.exit('a message')",
        "1 / 0",
        "atexit.register(print, 'last')",
        "threading.Timer(0.1, print, ['late']).start()",
    ]
    alone = [run(code, tmpdir=str(tmp_path)) for code in programs]
    with serving({}):
        assert [run(code, tmpdir=str(tmp_path)) for code in programs] == alone
    assert not SOCKET.exists()
    assert not processes("io.shared_imports")


@pytest.mark.parametrize("code", [{}, {"mine.py:Mine": {"files": {}}}])
def test_a_users_code_gets_a_new_process(code):
    stage = Stage({})
    stage.version, stage.code = "probe 1", code
    # The probe's first argument is both its program and the name of its settings file.
    Path("print(imported.pid != os.getpid())").write_text(stage.text())

    with serving({}):
        assert is_forked() == (not code)


@pytest.mark.slow
def test_only_single_processes_on_the_cpu_are_forked(monkeypatch):
    with serving({}):
        monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "")
        assert is_forked(gpu=1)
        assert not is_forked(launcher="-m cProfile -o profile")  # In place of torchrun.
        monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "0")
        assert not is_forked(gpu=1)
        assert is_forked(gpu=1, device="cpu")
        assert is_forked()


@pytest.mark.slow
def test_the_benchmark_has_the_cpu_time_and_memory_of_the_fork():
    record = BenchmarkRecord()
    with serving({}):
        run("data = b'x' * 2**27\nwhile time.process_time() < 2: pass", record)
    assert 1.9 < record.cpu_time < 2.5
    assert record.max_uss > 128


@pytest.mark.slow
def test_jobs_after_an_edit_run_the_edited_code():
    with serving({}):
        assert run("print(imported.version)") == (0, "1")
        Path("pipelines/imported.py").write_text(IMPORTED.format(22))
        assert run("print(imported.version)") == (0, "22")
        assert not is_forked()


def test_an_edit_during_the_import_reaches_the_job():
    edit = f"; import time; time.sleep(0.05); open(__file__, 'w').write({IMPORTED.format(22)!r})"
    Path("pipelines/imported.py").write_text(IMPORTED.format(1) + edit)
    with serving({}):
        assert run("print(imported.version)") == (0, "22")


@pytest.mark.slow
def test_jobs_get_the_warnings_of_imports_and_their_own_random_numbers():
    Path("pipelines/imported.py").write_text(
        "import sys; from numpy.random import random; print('a warning', file=sys.stderr)"
    )
    with serving({}):
        assert run("pass") == (0, "a warning")
        assert run("print(imported.random())") != run("print(imported.random())")


def test_a_killed_job_fails_and_later_ones_run(waiting_job):
    waiting_job.fork.kill()
    assert waiting_job.outcome.result()[0] == 128 + signal.SIGKILL
    assert is_forked()


def test_a_job_ends_with_the_process_that_was_started(waiting_job):
    waiting_job.client.kill()
    assert waiting_job.outcome.result()[0] == -signal.SIGKILL
    wait_until(lambda: not waiting_job.fork.is_running())


def test_ctrl_c_interrupts_the_job_and_later_ones_run_alone(waiting_job):
    for process in waiting_job.all:
        process.send_signal(signal.SIGINT)
    assert waiting_job.outcome.result() == (128 + signal.SIGINT, "KeyboardInterrupt")
    assert not is_forked()


def test_the_server_can_be_turned_off(monkeypatch):
    monkeypatch.setenv(WANTED, "0")
    with serving({}):
        assert not is_forked()


def test_a_folder_that_takes_no_socket_has_no_server():
    SOCKET.parent.rmdir()
    with serving({}):
        assert not is_forked()


@pytest.mark.slow
def test_importing_the_jobs_starts_neither_cuda_nor_openmp():
    """Neither works in a fork of a process that has used it: OpenMP would hang."""
    modules = [
        ".".join(path.relative_to(ROOT).with_suffix("").parts)
        for path in sorted(ROOT.glob("pipelines/**/*.py"))
        if re.search(r"^    run\(", path.read_text(), re.MULTILINE)
    ]
    program = f"""
import gc, os, signal
gc.disable()
import torch
torch._C._cuda_getDeviceCount = lambda: os._exit(2)
import torch._dynamo, {", ".join(modules)}
if not os.fork():
    signal.alarm(60)
    torch.ones(2**22).exp().sum()
    os._exit(0)
os._exit(os.waitstatus_to_exitcode(os.wait()[1]))
"""
    environment = os.environ | {"OMP_NUM_THREADS": "2", "MKL_NUM_THREADS": "2", "PYTHONPATH": ""}

    assert "pipelines.papers.training.finetune" in modules
    subprocess.run([sys.executable, "-c", program], cwd=ROOT, env=environment, check=True)
