"""Tables of clips keep their labels, exclusions and splits, with each release's hidden files."""

import json
from pathlib import Path

import pytest

from pipelines.io.csv_rows import write_csv_rows
from tests.unit.labs.datasets.test_follow_clips import (  # noqa: F401 - fixture
    ROOT,
    TABLE,
    by_content,
    in_project,
    swap,
    update,
)
from tests.unit.labs.datasets.test_random_splits import add, edit

# As release 0.15 wrote them, after hug/0 was corrected, hug/3 excluded and hug/4 removed.
DRAWN = """\
video,label,group,split1,split2,split3,split4,split5,gone,recording_pattern,class_folder
hug/0.mp4,kick,monday,train,train,train,test,train,,,1
hug/1.mp4,hug,,train,train,train,train,test,,,1
hug/2.mp4,hug,,test,train,train,train,train,,,1
hug/3.mp4,hug,,train,train,test,train,train,,,1
hug/4.mp4,hug,friday,train,test,,train,train,yes,,1
kick/0.mp4,kick,,train,train,train,train,test,,,1
kick/1.mp4,kick,,train,train,train,test,train,,,1
kick/2.mp4,kick,,test,train,train,train,train,,,1
"""
ROWS = """\
video,label,group,split1,split4,split5
hug/0.mp4,kick,monday,train,test,train
hug/1.mp4,hug,,train,train,test
hug/2.mp4,hug,,test,train,train
kick/0.mp4,kick,,train,train,test
kick/1.mp4,kick,,train,test,train
kick/2.mp4,kick,,test,train,train
"""
DIGESTS = {
    "hug/4.mp4": "65379dc8df0d32b8",
    "hug/0.mp4": "17fad8c9464e847d",
    "hug/1.mp4": "ff6983531402b534",
    "hug/2.mp4": "03424aaf0196467e",
    "hug/3.mp4": "edb5e19e629d00f4",
    "kick/0.mp4": "26837e041c8c7dd4",
    "kick/1.mp4": "026df0789dd1c5dc",
    "kick/2.mp4": "67dc07cb684e615c",
}


@pytest.fixture
def before():
    """The rows by content, in a table without checksums."""
    add(ROOT, *DIGESTS.keys() - {"hug/4.mp4"})
    TABLE.write_text(ROWS)
    (ROOT / ".annotations.csv.drawn").write_text(DRAWN)
    table = by_content()
    clips = {
        path: {
            "content": [digest, len(path), ""],
            "implied": [path.partition("/")[0], "", ""],
            "cells": {name: text for name, text in table.get(path, {}).items() if name != "video"},
            "is_absent": path == "hug/4.mp4",
        }
        for path, digest in DIGESTS.items()
    }
    (ROOT / ".annotations.csv.clips").write_text(json.dumps({"clips": clips}))
    return table


def cells():
    table = by_content()
    assert all(row.pop("checksum") for row in table.values())
    return table


@pytest.mark.parametrize("has_index", [True, False])
def test_a_table_only_gains_its_checksums(before, has_index):
    if not has_index:
        (ROOT / ".annotations.csv.clips").unlink()
    update(Path("dry.csv"))
    assert not Path("dry.csv").exists()
    update()
    assert cells() == before
    assert [path.name for path in ROOT.glob(".*")] == [".annotations.csv.drawn"]

    add(ROOT, "hug/4.mp4")
    update()
    assert [cells()["hug/4.mp4"][name] for name in ("group", "split2")] == ["friday", "test"]


@pytest.mark.parametrize("is_edited", [False, True])
def test_clips_may_have_been_renamed_since_the_last_run(before, is_edited):
    if is_edited:
        edit(ROOT, "kick/0.mp4,kick,", "kick/0.mp4,kick,sunday")
        before["kick/0.mp4"]["group"] = "sunday"
    swap("hug/0.mp4", "hug/3.mp4")
    swap("kick/0.mp4", "kick/1.mp4")
    (ROOT / "hug/1.mp4").rename(ROOT / "hug/first.mp4")
    update()
    assert cells() == before


def test_a_table_whose_paths_were_updated_stays(before):
    swap("kick/0.mp4", "kick/1.mp4")
    names = {"kick/0.mp4": "kick/1.mp4", "kick/1.mp4": "kick/0.mp4"}
    rows = [row | {"video": names.get(path, path)} for path, row in before.items()]
    write_csv_rows(TABLE, [*rows[0]], rows)
    update()
    assert cells() == before
