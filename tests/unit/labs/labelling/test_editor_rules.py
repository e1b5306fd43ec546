"""Run the tests of the editor's rules, which need Node.js but no browser."""

import json
import shutil
import subprocess
from pathlib import Path

import pandas as pd
import pytest

from pipelines.labs.labelling.annotate_recording import Editor
from pipelines.labs.labelling.playlist import open_annotations
from pipelines.labs.labelling.review import open_review
from pipelines.settings.datasets import CsvOptions
from tests.searches import searched, write_search

FOLDER = Path(__file__).parent


@pytest.fixture(scope="module")
def node():
    program = shutil.which("node")
    if not program:
        pytest.skip("the editor's rules are tested with Node.js 26, which is not on PATH")
    return program


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", ["editor_rules", pytest.param("random_sessions", marks=pytest.mark.slow)]
)
def test_the_rules_hold(node, name):
    subprocess.run([node, FOLDER / f"{name}.test.mjs"], check=True)


@pytest.mark.slow
@pytest.mark.parametrize("is_review", [True, False])
def test_the_table_equals_what_two_tabs_showed_as_saved(
    node, served, tmp_path, monkeypatch, is_review
):
    monkeypatch.chdir(tmp_path)
    events = (1, 4, "groom", 0.9), (4, 7, "rear", 0.4), (14, 15, "rear", 0.7)
    recordings = [searched(f"new/{name}.avi", *events) for name in "ab"]
    if is_review:
        playlist = open_review(write_search("events.csv", *recordings))
    else:
        playlist = open_annotations(Path("new"), CsvOptions(root="new"))
        playlist = playlist._replace(classes=["call", "groom", "rear"], point_classes=["call"])
    path, address = playlist.items[0].table.path, served(Editor(playlist, "day").list_handlers())
    lock = path.with_name(f".~lock.{path.name}#")

    command = [node, FOLDER / "saving_sessions.mjs", address, lock, str(int(is_review))]
    shown = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)

    table = pd.read_csv(path, dtype=str).reindex(
        columns=["video", "start", "end", "label", "review_status"]
    )
    by_video = table.fillna("").set_index("video").agg(",".join, axis=1).groupby("video")
    assert [sorted(rows) for _, rows in by_video] == shown["rows"]
    assert all(shown["outcomes"].values())
