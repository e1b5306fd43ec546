from argparse import Namespace
from pathlib import Path

import pytest

from pipelines.models.hub import UnreachableHubError
from pipelines.runner.configuration import split_overrides
from pipelines.runner.offline import offline_entries
from pipelines.settings.overrides import combined, parse_entry

DATASET = "datasets: {clips: {root: clips}}"


@pytest.fixture(autouse=True)
def offline_project(tmp_path, monkeypatch):
    def unreachable(encoder):
        raise UnreachableHubError(f"no route to {encoder}")

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("pipelines.runner.offline.size_to_fetch", unreachable)
    Path("clips.yaml").write_text(DATASET)


def entries(*options, target="results/clips.html", dryrun=False):
    args = Namespace(targets=[target], dryrun=dryrun, directory=None)
    return offline_entries(split_overrides(options)[0], args)


@pytest.mark.slow
@pytest.mark.parametrize(
    "target", ["results/clips.html", "./results/clips_model/config.json", "results/clips.csv"]
)
@pytest.mark.parametrize(
    "options", [["--configfile", "clips.yaml"], ["--config", "datasets.clips.root=clips"], []]
)
def test_the_default_encoder_is_turned_off_wherever_the_dataset_is_defined(options, target):
    if not options:
        Path("config.yaml").write_text(DATASET)

    config = combined(map(parse_entry, entries(*options, target=target)))

    assert config["presets"] == {"cpu": {"looks": ""}}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "changes"),
    [
        ([], {"dryrun": True}),
        ([], {"target": "results/demo_table5.csv"}),
        ([], {"target": "results/data/clips/manifest.parquet"}),
        (["absent.yaml"], {}),
        (["--config", "set=looks=facebook/dinov2-base"], {}),
        (["--config", "presets.cpu.looks=facebook/dinov2-base"], {}),
    ],
)
def test_dry_runs_other_files_faulty_options_and_named_encoders_stay(options, changes):
    assert entries("--configfile", "clips.yaml", *options, **changes) == []


def test_training_on_poses_does_not_ask_the_hub(monkeypatch):
    monkeypatch.setattr("pipelines.runner.offline.size_to_fetch", pytest.fail)
    Path("clips").mkdir()
    Path("clips/day1.csv").write_text("frame,nose_x,nose_y\n0,1,2\n1,2,3\n")

    assert entries("--configfile", "clips.yaml") == []
