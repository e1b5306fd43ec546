"""Names that modules had in version 0.1, see `pipelines.moved`."""

import importlib
import subprocess
import sys

import pytest

from pipelines.io.provenance import PACKAGE, module_of, results_version
from pipelines.moved import LABS, MODULES


@pytest.mark.parametrize("former", ["motion.edge_store", "io.arguments", "objectives.info_nce"])
def test_a_former_name_is_the_same_module(former):
    module = importlib.import_module(f"pipelines.{former}")

    today = f"pipelines.{MODULES.get(former, 'flow.edge_store')}"
    assert module is importlib.import_module(today)
    assert module.__name__ == module.__spec__.name == today


@pytest.mark.parametrize(
    ("former", "today"),
    [
        ("data.own.recordings", "labs.datasets.recordings"),
        ("data.own.folder_adapter", "data.folder_adapter"),
        ("data.own.study", "labs.studies.study"),
        ("data.recordings", "labs.datasets.recordings"),
    ],
)
def test_the_modules_of_users_datasets_keep_their_names(former, today):
    module = importlib.import_module(f"pipelines.{former}")

    assert module.__name__ == f"pipelines.{today}"


def test_a_former_module_may_lie_in_several():
    module = importlib.import_module("pipelines.tables.rows")

    assert module.HeadlineRow.__module__ == "pipelines.tables.headline"
    assert module.leak_notes.__module__ == "pipelines.tables.publication"


def test_every_module_that_has_another_name_is_there():
    for former, today in MODULES.items():
        for name in (former, *today.split()):
            assert importlib.util.find_spec(f"pipelines.{name}"), former


@pytest.mark.parametrize("package", LABS)
def test_the_labs_modules_keep_their_names(package):
    for path in (PACKAGE / "labs" / package).glob("[!_]*.py"):
        assert importlib.util.find_spec(f"pipelines.{package}.{path.stem}").origin == str(path)


def test_a_moved_training_keeps_the_name_that_its_checkpoints_hash():
    from pipelines.labs.student.train_student import TrainStudent

    arguments = type("Arguments", (), {"__module__": TrainStudent.__module__})()

    assert module_of(arguments) == "pipelines.student.train_student"
    assert results_version(module_of(arguments)) == results_version("train_student")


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

    assert function.__module__ == f"pipelines.labs.{today}"


def test_the_loaders_of_release_011_yield_todays_batches():
    import torch

    from pipelines.clips import clip_dataset, loader

    dataset = [{"rgb": torch.full((2,), number)} for number in range(4)]
    batches = [[3, 0], [1, 2]]

    former = clip_dataset.build_loader(dataset, batches, clip_dataset.num_workers(), seed=0)
    assert [batch["rgb"].tolist() for batch in former] == [
        batch["rgb"].tolist() for batch in loader.load_batches(dataset, batches, 0)
    ]
    views = clip_dataset.build_view_loader(dataset, 0, keys=[2, 1])
    assert [item["rgb"].tolist() for item in views] == [[2, 2], [1, 1]]


def test_person_boxes_are_read_as_in_release_011(tmp_path):
    from pipelines.action_boxes.detect_actions import read_person_boxes

    path = tmp_path / "boxes.csv"
    path.write_text("a,0902,-0.01,0.2,0.5,0.9,,0.95\na,0902,0.1,0.2,0.3,0.4,,0.5\n")

    boxes = read_person_boxes(path, "ava", 0.9)

    assert {key: value.tolist() for key, value in boxes.items()} == {
        ("ava/a", 902): [[0, 0.2, 0.5, 0.9]]
    }
