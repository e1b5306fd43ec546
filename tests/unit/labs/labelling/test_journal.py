"""Restoring lost labels misses none, undoes no correction unasked, and labels no other video."""

import json
import shutil
from pathlib import Path

import pytest

from pipelines.labs.labelling.annotate_recording import Editor
from pipelines.labs.labelling.label_clips import GivenLabel, Labelling, label_handlers
from pipelines.labs.labelling.labelled_clips import ClipFolder
from pipelines.labs.labelling.playlist import open_annotations
from pipelines.labs.labelling.review import open_review
from pipelines.labs.studies.search_tables import require_sidecar
from pipelines.settings.datasets import CsvOptions
from tests.searches import searched, write_search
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


def list_ticks(handlers):
    return [is_ticked for _, is_ticked in handlers["GET lost"]().json]


def restore(handlers, ticks_all=False):
    """Restore what is ticked; return the table's rows."""
    texts = [text for text, is_ticked in handlers["GET lost"]().json if is_ticked or ticks_all]
    post(handlers, "lost", {"texts": texts, "should_restore": True})
    assert not any(list_ticks(handlers))
    return sorted(TABLE.read_text().splitlines()[1:])


def open_clips(*labels):
    labelling = Labelling(ClipFolder(Path()))
    for label in labels:
        labelling.give(GivenLabel(0, label))
    return label_handlers(labelling, "")


def test_a_bout_with_a_corrected_start_is_replaced_only_if_ticked():
    editor = open_editor()
    edit(editor, [], [(1, 3, "sit"), (2, 4, "dig"), (3.5, 6, "sit")])

    TABLE.write_text(f"{HEADER}\na.avi,1.5,3,sit\n")

    assert restore(editor) == ["a.avi,1.5,3,sit", "a.avi,2,4,dig", "a.avi,3.5,6,sit"]
    assert restore(editor, True) == ["a.avi,1,3,sit", "a.avi,2,4,dig", "a.avi,3.5,6,sit"]


def test_a_bout_is_offered_although_another_row_has_its_start():
    editor = open_editor()
    edit(editor, [], [(0, 4, "rear")])

    TABLE.write_text(f"{HEADER}\na.avi,0,9,light\n")

    assert list_ticks(editor) == [False]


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
    assert list_ticks(editor) == []
    rows = restore(editor)

    TABLE.write_text(older)

    assert restore(editor) == rows


def test_bouts_are_not_restored_to_a_video_that_took_over_the_name():
    edit(open_editor(), [], [(1, 3, "sit")])

    Path("a.avi").rename("b.avi")
    write_clip(Path("a.avi"), "right", 10)
    TABLE.write_text(f"{HEADER}\na.avi,7,8,dig\nb.avi,1,3,sit\n")

    assert restore(open_editor()) == ["a.avi,7,8,dig", "b.avi,1,3,sit"]


def test_a_label_is_offered_although_the_older_copy_renames_its_class():
    TABLE.write_text("video,label\na.avi,walk\n")
    page = open_clips("rear")

    TABLE.write_text("video,label\na.avi,walking\n")

    assert restore(page) == ["a.avi,walking"]
    assert restore(page, True) == ["a.avi,rear"]


def test_restore_leaves_a_label_that_has_changed_since_it_was_offered():
    TABLE.write_text(older := "video,label\na.avi,\n")
    page = open_clips("rear")
    TABLE.write_text(older)
    ((text, _),) = page["GET lost"]().json

    TABLE.write_text(newer := "video,label\na.avi,dig\n")
    post(page, "lost", {"texts": [text], "should_restore": True})

    assert TABLE.read_text() == newer


@pytest.mark.parametrize("is_replaced", [False, True])
@pytest.mark.parametrize("is_clip", [False, True])
def test_the_offer_follows_the_content_of_a_copied_video(
    is_clip, is_replaced, tmp_path_factory, monkeypatch
):
    TABLE.write_text(older := "video,label\na.avi,\n" if is_clip else f"{HEADER}\n")
    if is_clip:
        open_clips("rear")
    else:
        edit(open_editor(), [], [(2, 4, "rear")])
    copy = tmp_path_factory.mktemp("copy") / "study"
    monkeypatch.chdir(shutil.copytree(Path(), copy, copy_function=shutil.copy))

    TABLE.write_text(older)
    if is_replaced:
        write_clip(Path("a.avi"), "right", 10)

    assert list_ticks(open_clips() if is_clip else open_editor()) == ([] if is_replaced else [True])


def test_the_journal_does_not_grow_with_repeated_edits():
    TABLE.write_text("video,label\na.avi,\n")
    open_clips("rear", "walk", "rear")
    (journal,) = Path().rglob("*.journal")
    size = journal.stat().st_size

    open_clips("walk", "rear")

    assert journal.stat().st_size == size


@pytest.mark.parametrize("first_alias", ["", "X7"])
def test_a_review_is_blind_only_if_its_restored_edits_were(first_alias):
    write_search(Path("events.csv"), searched("a.avi", (1, 2, "groom", 0.9)))
    review = open_review(Path("events.csv"))
    (item,) = review.items
    first, second = (
        Editor(review._replace(items=[item._replace(alias=alias)]), "").list_handlers()
        for alias in (first_alias, "X7")
    )
    older = item.table.path.read_text()
    edit(first, [], [(3, 4, "groom")])

    item.table.path.write_text(older)
    edit(second, [], [(6, 7, "groom")])
    ((text, _),) = second["GET lost"]().json
    post(second, "lost", {"texts": [text], "should_restore": True})

    (recording,) = require_sidecar(item.table.path).recordings.values()
    assert recording.is_blind == bool(first_alias)
