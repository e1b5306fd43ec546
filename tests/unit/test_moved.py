"""Names that modules had in version 0.1, see `pipelines.moved`."""

import importlib
import subprocess
import sys

import pytest

from pipelines.moved import MODULES


@pytest.mark.parametrize("former", ["motion.edge_store", "io.arguments", "objectives.info_nce"])
def test_a_former_name_is_the_same_module(former):
    module = importlib.import_module(f"pipelines.{former}")

    today = f"pipelines.{MODULES.get(former, 'flow.edge_store')}"
    assert module is importlib.import_module(today)
    assert module.__name__ == module.__spec__.name == today


def test_a_former_module_may_lie_in_several():
    module = importlib.import_module("pipelines.tables.rows")

    assert module.HeadlineRow.__module__ == "pipelines.tables.headline"
    assert module.leak_notes.__module__ == "pipelines.tables.publication"


def test_every_module_that_has_another_name_is_there():
    for former, today in MODULES.items():
        for name in (former, *today.split()):
            assert importlib.util.find_spec(f"pipelines.{name}"), former


@pytest.mark.slow
def test_commands_run_by_their_former_name():
    command = [sys.executable, "-m", "pipelines.frames.decode_frames", "--help"]
    answer = subprocess.run(command, capture_output=True, text=True, check=True)

    assert "--frames" in answer.stdout


@pytest.mark.parametrize(
    ("former", "name", "today"),
    [
        ("events.detector", "peaks", "events.decoding"),
        ("events.detector", "weighted", "events.streaming"),
        ("events.learn_events", "pairs_of", "events.tested_recordings"),
        ("events.learn_events", "read_tested", "events.tested_store"),
        ("features.track_use", "review_tracks", "features.track_review"),
    ],
)
def test_a_module_that_was_split_keeps_its_names(former, name, today):
    function = getattr(importlib.import_module(f"pipelines.{former}"), name)

    assert function.__module__ == f"pipelines.{today}"
