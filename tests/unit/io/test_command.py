import argparse
import json
import os
import re
import subprocess
import sys
from pathlib import Path

import msgspec
import numpy as np
import pytest

from pipelines.io.command import WORKFLOW_VARIABLE, Arguments, Files, Output, read_arguments, run
from pipelines.io.errors import ConfigError, ContractError
from pipelines.io.provenance import results_version

ROOT = Path(__file__).resolve().parents[3]


@pytest.mark.parametrize(
    ("num_processes", "expected"),
    [
        ("1", ["INFO begun", "ERROR ConfigError: no key"]),
        ("2", ["ERROR process 1 of 2: ConfigError: no key"]),
    ],
)
def test_of_several_processes_the_first_tells_and_all_complain(num_processes, expected):
    # In a process of its own: the command ends its process at once.
    program = """
import argparse, logging
from pipelines.io.command import run
from pipelines.io.errors import ConfigError
def main(args):
    logging.getLogger("x").info("begun")
    raise ConfigError("no key")
run(main, argparse.ArgumentParser())
"""
    answer = subprocess.run(
        [sys.executable, "-c", program],
        capture_output=True,
        text=True,
        cwd=ROOT,
        env=os.environ | {"RANK": "1", "WORLD_SIZE": num_processes},
        check=False,
    )

    lines = [line.split(" ", 1)[1] for line in answer.stderr.splitlines()]
    assert (answer.returncode, lines) == (1, expected)


def test_pdb_stops_where_an_expected_error_is_raised(tmp_path):
    (tmp_path / "job.py").write_text("""
import argparse
from pipelines.io.command import run
from pipelines.io.errors import PipelineError
def main(args):
    step = 7
    raise PipelineError("loss is nan")
run(main, argparse.ArgumentParser())
""")
    command = [sys.executable, "-m", "pdb", str(tmp_path / "job.py")]

    printed = subprocess.check_output(command, input="c\np 'at', step\nq\ny\n", text=True, cwd=ROOT)

    assert "('at', 7)" in printed


def test_a_bug_keeps_its_traceback(monkeypatch):
    def main(args):
        raise ZeroDivisionError("a bug")

    monkeypatch.setattr(sys, "argv", ["command"])
    with pytest.raises(ZeroDivisionError, match="a bug"):
        run(main, argparse.ArgumentParser())


def test_a_command_ends_with_the_workflow_that_started_it():
    program = """
import argparse, sys, time
from pipelines.io.command import run
def main(args):
    print("begun", flush=True)
    time.sleep(60)
run(main, argparse.ArgumentParser())
"""
    workflow = subprocess.Popen([sys.executable, "-c", "import time; time.sleep(60)"])
    command = subprocess.Popen(
        [sys.executable, "-c", program],
        env={**os.environ, WORKFLOW_VARIABLE: str(workflow.pid)},
        stdout=subprocess.PIPE,
        text=True,
        cwd=ROOT,
    )
    try:
        assert command.stdout.readline() == "begun\n"
        assert command.poll() is None
        workflow.kill()
        workflow.wait()

        assert command.wait(timeout=120) == 1
    finally:
        command.kill()
        command.communicate()


class Size(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    height: int
    width: int = 3


class Shrink(Arguments, kw_only=True):
    """Shrink some pictures."""

    pictures: Files
    mask: Path | None = None
    size: Size
    seed: int = 0  # 100 % chance
    out: Output


@pytest.fixture
def told(tmp_path):
    picture = tmp_path / "a.png"
    picture.touch()
    return {"pictures": [str(picture)], "size": {"height": 2}, "out": "small.png"}


def test_a_job_file_says_all_and_options_replace_what_it_says(tmp_path, told):
    job = tmp_path / "job.json"
    job.write_text(json.dumps(told))

    found = read_arguments(Shrink, [str(job), "--seed", "7", "--size", '{"height": 5}'])

    assert found.pictures == (tmp_path / "a.png",)
    assert (found.size, found.seed, found.out) == (Size(5), 7, Path("small.png"))


def test_artifacts_say_what_made_them(tmp_path, told):
    job = tmp_path / "job.json"
    job.write_text(json.dumps(told))

    args = read_arguments(Shrink, [str(job)])
    found = args.stamp()

    assert found["module"] == Shrink.__module__
    assert found["code"] == results_version(Shrink.__module__)
    assert json.loads(found["inputs"]) == told["pictures"]
    assert found["seed"] == "0"
    assert json.loads(found["versions"])["numpy"] == np.__version__
    assert args.fixed_stamp() == {key: found[key] for key in ("module", "code", "config")}
    assert json.loads(found["config"]) == {"seed": 0, "size": {"height": 2, "width": 3}}


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"colour": "red"}, "colour"),
        ({"size": {"depth": 2}}, "depth"),
        ({"seed": "x"}, "seed"),
        ({"out": None}, "out"),
    ],
)
def test_what_does_not_fit_is_refused(tmp_path, told, change, message):
    job = tmp_path / "job.json"
    job.write_text(json.dumps(told | change))

    with pytest.raises(ConfigError, match=message):
        read_arguments(Shrink, [str(job)])


def test_a_missing_file_is_named_before_any_work(tmp_path, told):
    job = tmp_path / "job.json"
    job.write_text(json.dumps(told | {"mask": "gone.png"}))

    with pytest.raises(ContractError, match=r"gone\.png"):
        read_arguments(Shrink, [str(job)])


def test_help_says_what_stands_beside_the_fields(capsys):
    with pytest.raises(SystemExit):
        read_arguments(Shrink, ["--help"])

    assert re.search(r"--seed SEED +100 % chance", capsys.readouterr().out)
