"""Seeded fault injection: a command fails or gives its whole result, and then it resumes.

The environment variable FAULT_SEEDS, such as "1 2 3", selects other points.
"""

import json
import os
import random
import re
import shutil
import signal
import subprocess
import sys
import time
from contextlib import suppress
from http.client import HTTPException
from pathlib import Path
from urllib.request import urlopen

import psutil
import pytest

from pipelines.io.threads import num_processors
from pipelines.labs.events.tested_store import read_tested
from tests.systems.test_own_videos import write_video
from tests.workflow.faults.sitecustomize import WORKER_FAULTS

pytestmark = pytest.mark.workflow

FAULTS = ("killed worker", "killed parent", "interrupt", "full disk", "short writes")
SEEDS = os.environ.get("FAULT_SEEDS", "0").split()
COMMANDS = {
    "train": ["train", "days"],
    "find": ["find", "results/days_model", "new", "-o", "events.csv"],
    "ask": ["ask", "results/days_model", "days"],
}
# More than a minute of new video, so that it is shared between worker processes.
NEW_SECONDS = 22
WAIT_SECONDS = 600


def run(folder, command, fault="none", point=0):
    """Run a command; return its exit code, its output, and its fault points."""
    counter, log = folder.with_suffix(".count"), folder.with_suffix(".log")
    counter.write_bytes(b"")
    variables = {
        "FAULT": f"{fault} {point}",
        "FAULT_COUNTER": str(counter),
        "PYTHONPATH": str(Path(__file__).with_name("faults")),
        "BROWSER": f'"{sys.executable}" -c "" %s',
    }
    # The output goes through `cat`, since a limit on file sizes must not affect it.
    with (
        log.open("wb") as file,
        subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=file) as cat,
        subprocess.Popen(
            [sys.executable, "-m", "pipelines.cli.main", *COMMANDS[command]],
            cwd=folder,
            env=os.environ | variables,
            stdin=subprocess.DEVNULL,
            stdout=cat.stdin,
            stderr=cat.stdin,
            start_new_session=True,
            # A shell's background jobs, and so their children, ignore Ctrl-C.
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),
        ) as process,
    ):
        try:
            if command == "ask":
                answer_once(process, log)
            process.wait(WAIT_SECONDS)
            wait_until(lambda: not members(process.pid))
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
    return process.returncode, log.read_text(), counter.read_text()


def members(session):
    """Return the processes of a session that are still running."""
    running = []
    for process in psutil.process_iter():
        with suppress(OSError, psutil.Error):
            if os.getsid(process.pid) == session and process.status() != psutil.STATUS_ZOMBIE:
                running.append(process)
    return running


def wait_until(condition):
    limit = time.monotonic() + WAIT_SECONDS
    while not (value := condition()):
        assert time.monotonic() < limit
        time.sleep(0.1)
    return value


def answer_once(process, log):
    """Wait for the whole scan, confirm a question if there is no answer yet, and press Ctrl-C."""

    def request(path, **sent):
        with urlopen(url + path, json.dumps(sent).encode() if sent else None, 60) as response:
            return json.load(response)

    def scanned():
        state = request("state")
        return state if state["read"] == state["recordings"] else None

    wait_until(lambda: process.poll() is not None or "http://" in log.read_text())
    # The command may refuse the answer, or end at any time, even in the middle of a response.
    with suppress(OSError, HTTPException, TypeError):
        url = re.search(r"http://127\.0\.0\.1\S+", log.read_text())[0]
        state = wait_until(scanned)
        assert state["skipped"] == []
        if not (log.with_suffix("") / "days/answers.csv").exists():
            request("answer", number=state["questions"][0]["number"], answer="yes")
    with suppress(subprocess.TimeoutExpired):
        process.wait(0.5)
    process.send_signal(signal.SIGINT)


def outputs(folder, command):
    """Return the contents of those outputs that exist."""

    def has_ended(path):
        return path.read_text().rstrip().endswith("</html>")

    readers = {
        "train": {
            "results/events/days/tested.parquet": read_tested,
            "results/days_model/config.json": Path.read_text,
            "results/days.html": has_ended,
        },
        "find": {
            "events.csv": lambda path: (
                path.read_text(),
                Path(f"{path}.observed.json").read_text(),
            ),
            "events_budget.csv": Path.read_text,
            "events_budget.html": has_ended,
        },
        "ask": {"days/answers.csv": Path.read_text},
    }[command]
    return {name: read(folder / name) for name, read in readers.items() if (folder / name).exists()}


@pytest.fixture(scope="module")
def references(tmp_path_factory):
    """For each command: the folder before it, its outputs, and its fault points."""
    folder = tmp_path_factory.mktemp("faults")
    start = folder / "start"
    for name, begin in {"a": 2, "b": 5}.items():
        write_video(start / f"days/{name}.avi", 12, (begin, begin + 4))
    (start / "days/annotations.csv").write_text("video,start,end,label\na,2,6,jump\nb,5,9,jump")
    (start / "config.yaml").write_text('presets: {cpu: {looks: ""}}')
    starts, references = {"train": start}, {}
    for command in COMMANDS:
        finished = shutil.copytree(starts[command], folder / command, symlinks=True)
        code, printed, points = run(finished, command)
        assert code == 0, printed
        references[command] = starts[command], outputs(finished, command), points
        if command == "train":
            for name in ("days", "new"):
                for begin in range(3):
                    write_video(finished / name / f"{begin}.avi", NEW_SECONDS, (begin, begin + 4))
            starts |= {"find": finished, "ask": finished}
    return references


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.release
def test_a_command_is_complete_or_fails_and_resumes(references, tmp_path, command, fault, seed):
    start, expected, points = references[command]
    folder = shutil.copytree(start, tmp_path / "project", symlinks=True)
    num_points = points.count("w") if fault in WORKER_FAULTS else len(points)
    if fault in WORKER_FAULTS and command != "train" and num_processors() == 1:
        pytest.skip("one processor starts no workers")
    point = random.Random(f"{command} {fault} {seed}").randrange(num_points)

    code, printed, _ = run(folder, command, fault, point)

    print(f"point {point} of {num_points}: exit code {code}\n{printed}")  # noqa: T201
    assert "skipped" not in printed.lower()
    # A job that can't write its log seems killed, since the disk does have space here.
    assert "memory" not in printed or fault == "killed worker" or command == "train"
    written = outputs(folder, command)
    assert written == {name: expected[name] for name in written}
    if fault in ("killed worker", "killed parent"):
        assert code
    if not code and written == expected:
        return  # The fault came too late to matter.
    # Ctrl-C is the normal end of `motion ask`, which shows in the browser if it can't save.
    assert code or command == "ask"

    code, printed, _ = run(folder, command)

    assert code == 0, printed
    assert outputs(folder, command) == expected
