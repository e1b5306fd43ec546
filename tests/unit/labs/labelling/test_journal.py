"""Restoring lost labels never undoes a correction, and never labels another video."""

import json
from pathlib import Path

import pytest

from pipelines.labs.labelling.annotate_recording import Editor
from pipelines.labs.labelling.label_clips import GivenLabel, Labelling, label_handlers
from pipelines.labs.labelling.labelled_clips import ClipFolder
from pipelines.labs.labelling.playlist import open_annotations
from pipelines.settings.datasets import CsvOptions
from tests.unit.labs.labelling.conftest import write_clip

TABLE, HEADER = Path("annotations.csv"), "video,start,end,label"


@pytest.fixture(autouse=True)
def videos(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_clip(Path("a.avi"), "down", 10)


def open_editor():
    playlist = open_annotations(Path("a.avi"), CsvOptions(root="."))
    return Editor(playlist, "").list_handlers()


def post(handlers, route, sent, **arguments):
    return handlers[f"POST {route}"](sent=json.dumps(sent).encode(), **arguments)


def edit(handlers, removed, added):
    removed, added = (
        [dict(zip(("start", "end", "label", "cells"), row, strict=False)) for row in rows]
        for rows in (removed, added)
    )
    post(handlers, "edit/<int:index>", {"removed": removed, "added": added}, index=0)


def restore(handlers):
    """Restore all that is offered; return the table's rows."""
    post(handlers, "lost", {"keys": handlers["GET lost"]().json, "should_restore": True})
    assert handlers["GET lost"]().json == []
    return sorted(TABLE.read_text().splitlines()[1:])


def test_a_bout_with_a_corrected_start_is_not_lost():
    editor = open_editor()
    edit(editor, [], [(1, 3, "sit"), (2, 4, "dig"), (3.5, 6, "sit")])

    TABLE.write_text(f"{HEADER}\na.avi,1.5,3,sit\n")

    assert restore(editor) == ["a.avi,1.5,3,sit", "a.avi,2,4,dig", "a.avi,3.5,6,sit"]


def test_an_older_copy_with_a_new_column_is_no_correction():
    TABLE.write_text(f"{HEADER}\na.avi,1,5,sit\n")
    editor = open_editor()
    edit(editor, [(1, 5, "sit")], [(1, 3, "sit"), (3, 5, "dig")])

    TABLE.write_text(f"{HEADER},note\na.avi,1,5,sit,dark\n")

    assert restore(editor) == ["a.avi,1,3,sit,dark", "a.avi,3,5,dig,"]


def test_a_restored_mark_has_its_latest_classes():
    TABLE.write_text(older := f"{HEADER}\na.avi,1,2,sit\n")
    editor = open_editor()
    edit(editor, [], [(0.5, 8, "nothing", {"reviewed_classes": '["sit"]'})])
    for route in ("class", "absent"):
        post(editor, route, {"name": "dig"})
    rows = restore(editor)

    TABLE.write_text(older)

    assert restore(editor) == rows


def test_bouts_are_not_restored_to_a_video_that_took_over_the_name():
    edit(open_editor(), [], [(1, 3, "sit")])

    Path("a.avi").rename("b.avi")
    write_clip(Path("a.avi"), "right", 10)
    TABLE.write_text(f"{HEADER}\na.avi,7,8,dig\nb.avi,1,3,sit\n")

    assert restore(open_editor()) == ["a.avi,7,8,dig", "b.avi,1,3,sit"]


def test_a_corrected_label_is_restored_as_corrected():
    TABLE.write_text(older := "video,label\na.avi,\n")
    labelling = Labelling(ClipFolder(Path()))
    handlers = label_handlers(labelling, "")
    labelling.give(GivenLabel(0, "sit"))
    TABLE.write_text("video,label\na.avi,dig\n")
    assert restore(handlers) == ["a.avi,dig"]

    TABLE.write_text(older)

    assert restore(handlers) == ["a.avi,dig"]
