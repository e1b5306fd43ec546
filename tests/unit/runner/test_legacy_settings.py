"""A project of version 0.1 keeps its method through a setting in config.yaml."""

import json
from pathlib import Path

import pytest
import yaml

from pipelines.io.atomic import write_text
from pipelines.runner.legacy import FORMER_NAMES, has_records, missing_pins, record_path, save_pins
from pipelines.video.probed_files import write_problems

PINS = {"legacy_motion": True}


@pytest.fixture(autouse=True)
def in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(("stored", "expected"), [({"ids": []}, PINS), ({"motion_height": 60}, {})])
def test_only_old_features_are_pinned_and_the_configuration_wins(stored, expected):
    assert missing_pins({}) == {}
    path = Path("results/descriptors/labelled/mine/skipped/shard-0000-of-0001.parquet")
    path.parent.mkdir(parents=True)
    write_problems(path, [], {"config": json.dumps(stored)})

    assert missing_pins({}) == expected
    assert missing_pins({"legacy_motion": False}) == {}


@pytest.mark.parametrize("old", ["", "# mine\r\ntargets: {}"])
def test_a_real_run_appends_the_setting(old):
    path = Path("config.yaml")
    if old:
        path.write_bytes(old.encode())

    save_pins(PINS, is_dry=False)

    assert path.read_bytes().startswith(old.encode())
    assert yaml.safe_load(path.read_bytes())["legacy_motion"] is True


@pytest.mark.parametrize(
    ("old", "is_dry"),
    [
        (b"targets: {}\n", True),
        (b'{"targets": {}}', False),
        (b"camera: left\n", False),
        ("targets: {}\n".encode("utf-16"), False),
    ],
)
def test_other_files_and_dry_runs_get_only_advice(old, is_dry, caplog):
    Path("config.yaml").write_bytes(old)

    save_pins(PINS, is_dry)

    assert Path("config.yaml").read_bytes() == old
    assert "legacy_motion: true" in caplog.text


@pytest.mark.parametrize(
    ("output", "is_seen_at_once"),
    [
        ("results/mine.html", True),
        ("results/mine_model/config.json", True),
        ("results/data/mine/probed/shard-0000-of-0001.parquet", True),
        ("results/evaluation/mine/mers/split1/seed0/model.pt", False),
    ],
)
def test_only_a_project_of_an_early_release_is_searched_in_depth(output, is_seen_at_once):
    assert not has_records()
    write_text(record_path(output), "{}")
    assert has_records() == is_seen_at_once

    write_text(FORMER_NAMES, "{}")
    assert has_records()
