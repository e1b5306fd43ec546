"""The commands that write a settings file take turns, or are refused before they change it."""

import os
import subprocess
import sys
import threading
import time
from pathlib import Path

import pytest

from pipelines.cli.main import build_parser, main
from pipelines.cli.settings_file import LOCK, SettingsFile
from pipelines.io.errors import PipelineError
from pipelines.io.system import lock
from pipelines.runner import launch
from pipelines.runner.machine import hold_for_run

COMMANDS = ["train clips", "extract flow clips", "pretrain clips --method mosi"]


class WorkflowStartedError(Exception):
    pass


@pytest.fixture(autouse=True)
def clips(tmp_path, monkeypatch):
    """Work beside a folder of clips, and stop each command where it would start the workflow."""

    def start(options):
        with LOCK.open() as other, pytest.raises(BlockingIOError):
            lock(other)
        raise WorkflowStartedError

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(launch, "run_here", start)
    monkeypatch.setattr(launch, "run_or_exit", start)
    Path("clips/wave").mkdir(parents=True)
    Path("clips/wave/a.mp4").write_text("never opened")


def motion(line):
    main(build_parser().parse_args(line.split()))


@pytest.mark.parametrize("line", COMMANDS)
def test_an_active_run_refuses_a_command_before_it_saves(line):
    with hold_for_run(), pytest.raises(PipelineError, match=str(os.getpid())):
        motion(line)

    assert not any(Path().glob("*.yaml"))


@pytest.mark.slow
@pytest.mark.parametrize("line", COMMANDS)
def test_a_command_waits_for_its_turn(line, caplog):
    waiting = threading.Thread(target=pytest.raises, args=(WorkflowStartedError, motion, line))
    with SettingsFile.locked():
        waiting.start()
        while waiting.is_alive() and str(os.getpid()) not in caplog.text:
            time.sleep(0.01)
        assert not any(Path().glob("*.yaml"))
    waiting.join()

    assert len([*Path().glob("*.yaml")]) == 1


@pytest.mark.slow
def test_the_workflow_that_replaces_a_command_holds_its_lock():
    script = """
import os, sys
from pipelines.cli.settings_file import SettingsFile
from pipelines.io.system import replace_process
with SettingsFile.locked():
    replace_process([sys.executable, "-c", "print(flush=True); input()"], os.environ)
"""
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-c", script], **pipes) as workflow:
        workflow.stdout.readline()
        with LOCK.open() as other:
            with pytest.raises(BlockingIOError):
                lock(other)
            workflow.communicate(b"\n")
            lock(other)
