"""Reviewing detections, and what budgets and training make of a review."""

import shutil
from pathlib import Path

import pandas as pd
import pytest

from pipelines import PipelineError, time_budget
from pipelines.labs.annotations.review_table import REVIEWED, STATUS
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.datasets.csv_adapter import annotated_recordings
from pipelines.labs.labelling.add_reviewed import add_reviewed
from pipelines.labs.labelling.review import open_review
from pipelines.labs.labelling.saved_progress import (
    Interval,
    RecordingProgress,
    load_progress,
    save_progress,
)
from pipelines.labs.studies.event_labels import Entry
from pipelines.settings.datasets import CsvOptions
from tests.searches import SECONDS, searched, write_search
from tests.unit.labs.labelling.conftest import write_clip

EVENTS, REVIEW = Path("events.csv"), Path("events_reviewed.csv")
TRAINING = CsvOptions(root="train", fully_marked=True)


@pytest.fixture(autouse=True)
def recordings(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_clip(Path("train/old.avi"), "right", 5)
    Path("train/annotations.csv").write_text("video,start,end,label\nold,1,2,groom\nold,3,4,rear\n")
    events = (1, 4, "groom", 0.9), (6, 10, "rear", 0.4), (14, 15, "rear", 0.7)
    misses = (11, 12, "groom", 0.2), (17, 18, "rear", 0.3)
    recordings = (
        searched("new/a.avi", *events, misses=misses),
        searched("new/b.avi", (2, 3, "groom", 0.1)),
    )
    write_search(EVENTS, *recordings)
    return recordings


def saved():
    table = pd.read_csv(REVIEW, keep_default_na=False).sort_values(["video", "start"])
    return [*table[["start", "end", "label", STATUS]].itertuples(index=False, name=None)]


def mark(start, end, events=EVENTS, index=0):
    item = open_review(events).items[index]
    item.table.edit(item.path, [], [Entry(start, end, "nothing", cells={STATUS: REVIEWED})])


def trained_on(options=TRAINING):
    return {
        Path(part.path).stem: part for part in annotated_recordings(options) if part.has_annotations
    }


@pytest.mark.slow
def test_every_correction_has_a_key_and_can_be_undone(editor):
    original, page = EVENTS.read_bytes(), editor(open_review(EVENTS))
    before = saved()

    page.press("+", "+", "ArrowDown")
    page.wait_until_paused()
    assert page.time == 4.5  # It has played whole.
    page.press("Enter")
    page.seek(8)
    page.press("Shift+S", page.key_of("groom"), ".", "Shift+I", "ArrowRight", "Shift+O")
    page.press("Enter", "Delete", "Enter")
    page.seek(5)
    page.press("Escape", page.key_of("rear"), "ArrowRight", page.key_of("rear"), "1")
    page.seek(0)
    page.press("1", "y")

    assert saved() == [
        (1, 4, "groom", "accepted"),
        (6, 8.1, "rear", "corrected"),
        (8.1, 10.1, "groom", "corrected"),
        (0, 7, "nothing", "reviewed"),
        (2, 3, "groom", ""),
        (5, 7, "rear", "added"),
    ]
    page.press(*["Control+z"] * 8)
    assert saved() == before
    assert EVENTS.read_bytes() == original


@pytest.mark.slow
def test_only_played_time_is_marked_without_a_question(editor):
    page = editor(open_review(EVENTS))

    page.press(*"+++ ")
    page.wait_until_paused()
    page.press("Shift+W", "PageDown", "ArrowDown")
    page.wait_until_paused()
    page.press("Shift+M", *["ArrowRight"] * 5, "Shift+M", "Shift+W", "Escape")
    page.drag_end(0, 300)
    assert time_budget(REVIEW)["reviewed"].tolist() == [SECONDS, SECONDS, 2, 2]
    page.press("Shift+W", "Shift+W")
    assert time_budget(REVIEW)["reviewed"].tolist() == [SECONDS] * 4


@pytest.mark.slow
def test_frames_that_fail_to_load_are_not_watched(editor):
    page = editor(open_review(EVENTS))
    page.tab.route("**/sheet/1/**", lambda route: route.abort())

    page.press("PageDown", " ")
    page.wait_for("!trouble.hidden")
    page.press(".", ".", "Shift+M")

    assert not time_budget(REVIEW)["reviewed"].any()


@pytest.mark.slow
def test_a_deleted_review_is_not_written_again(editor):
    write_search(EVENTS, searched("new/a.avi"), searched("new/b.avi", (2, 3, "groom", 0.1)))
    page = editor(open_review(EVENTS))
    REVIEW.unlink()

    page.press("PageUp", "2", "ArrowRight", "2")
    page.tab.click("#reload")

    assert REVIEW.name in page.tab.locator("#trouble:visible").inner_text()
    assert not REVIEW.exists()


@pytest.mark.slow
def test_enter_presses_a_button_that_was_reached_by_tab_but_not_by_a_click(editor):
    page = editor(open_review(EVENTS))

    page.tab.click("#next")
    page.press("Enter")
    page.tab.focus("#remove")
    page.press("Enter")

    assert saved()[:2] == [(1, 4, "groom", "accepted"), (14, 15, "rear", "")]


def test_deleting_the_last_detection_of_a_class_is_no_renaming():
    for item in open_review(EVENTS).items:
        entries = item.table.list_entries(item.path)
        item.table.edit(item.path, [entry for entry in entries if entry.label == "groom"], [])
    mark(0, SECONDS)

    assert "renamed" not in str(time_budget(REVIEW).attrs["assumptions"])


def test_a_withdrawn_review_leaves_the_training_data():
    mark(0, 8)
    add_reviewed(EVENTS, TRAINING)
    pd.read_csv(REVIEW).query("label != 'nothing'").to_csv(REVIEW, index=False)

    add_reviewed(EVENTS, TRAINING)

    assert trained_on().keys() == {"old"}


def test_a_partly_annotated_recording_counts_in_its_marks():
    table = pd.DataFrame(
        {"video": "new/a.avi", "start": 0, "end": [8, 2], "label": ["nothing", "rear"]}
    )

    assert time_budget(table.assign(review_status=["observed", ""]))["percent"].tolist() == [25]
    assert time_budget(table)["percent"].tolist() == [25]


@pytest.mark.slow
def test_stepping_by_confidence_and_through_misses_resumes(editor):
    page = editor(open_review(EVENTS))

    page.press("Shift+L")
    assert page.selected == [2, 3, "groom"]
    page.press("Enter")
    assert page.selected == [6, 10, "rear"]
    page.press("Shift+L")
    assert page.selected == [17, 18, "rear"]
    page.press("Delete", "Enter")

    page = editor(open_review(EVENTS))
    page.press("Shift+L")
    assert page.selected == [6, 10, "rear"]
    page.press("Shift+L")
    assert page.selected is None
    budget = time_budget(REVIEW)
    assert budget["events"].tolist() == [2, 2, 1, 0]
    assert not budget["reviewed"].any()


@pytest.mark.slow
def test_tracked_animals_without_video_are_drawn_reviewed_and_trained_on(editor):
    for path, speed in ((Path("poses/old.csv"), 1), (Path("more/pair.csv"), 2)):
        path.parent.mkdir()
        rows = [f"{n},hen,{9 + speed * n},30\n{n},cock,60,{9 + n}\n" for n in range(10 * SECONDS)]
        path.write_text("frame,subject,x,y\n" + "".join(rows))
        path.with_name("track_settings.csv").write_text("video,fps\n,10\n")
    Path("poses/annotations.csv").write_text("video,start,end,label,subject\nold,1,2,rear,hen\n")
    events = (1, 2, "rear", 0.9, "cock"), (12, 14, "rear", 0.9, "hen")
    search = write_search("pair.csv", searched("more/pair.csv", *events, subjects=("hen", "cock")))
    page = editor(open_review(search))

    page.press("ArrowDown")
    assert page.ask("subject.value") == "cock"
    below_the_title = "video.getContext('2d').getImageData(0, 60, 500, 440).data"
    page.wait_for(f"{below_the_title}.some((value, i) => i % 4 === 0 && value > 200)")
    page.seek(0)
    page.press("Escape", "1", *["ArrowRight"] * 4, "1", "y")
    add_reviewed(search, CsvOptions(root="poses"))

    training = trained_on(CsvOptions(root="poses"))
    assert training.keys() == {"old", "pair"}
    assert training["pair"].events == (Event(1, 2, "rear", "cock"),)
    assert training["pair"].is_labelled("hen")
    assert training["pair"].observed_spans("hen", SECONDS) == [(0, 8)]


@pytest.mark.slow
def test_a_budget_says_how_much_was_reviewed():
    mark(0, 12)

    budget = time_budget(REVIEW, "budget.csv", bin_seconds=10)

    assert budget.query("label == 'rear'")["reviewed"].tolist() == [12, 10, 2, 0, 0, 0]
    assert "30 %" in Path("budget.html").read_text()
    assert any(str(REVIEW) in note for note in time_budget(EVENTS).attrs["notes"])


def test_only_reviewed_intervals_are_added_to_training(tmp_path, monkeypatch):
    with pytest.raises(PipelineError, match="motion label"):
        add_reviewed(EVENTS, TRAINING)
    mark(0, 8)
    add_reviewed(EVENTS, TRAINING)
    add_reviewed(REVIEW, TRAINING)
    Path("moved").mkdir()
    for folder in ("new", "train"):
        shutil.move(folder, "moved")
    monkeypatch.chdir("moved")

    training = trained_on()
    assert training.keys() == {"old", "a"}
    assert training["a"].events == (Event(1, 4, "groom"), Event(6, 8, "rear"))
    assert [*training["a"].marked] == training["a"].observed_spans("", SECONDS) == [(0, 8)]
    assert {*time_budget("train")["observed"]} == {5, 8}


@pytest.mark.slow
@pytest.mark.parametrize("ending", ["csv", "boris", "eaf", "json"])
def test_unreviewed_detections_in_the_training_folder_are_no_labels(ending):
    events = (1, 2, "rear", 0.9), (2, 3.1, "groom", 0.9), (5, 5, "call", 0.9)
    write_search(
        f"train/found.{ending}", searched("train/a.avi", *events), classes=("call", "groom", "rear")
    )

    assert trained_on().keys() == {"old"}


def test_a_review_in_the_training_folder_outranks_a_newer_search():
    recording = searched("train/a.avi", (1, 2, "rear", 0.9), (9, 12, "rear", 0.9))
    search = write_search("train/found.csv", recording)
    open_review(search)
    assert trained_on().keys() == {"old"}

    mark(0, 5, search)
    write_search(search, recording)

    assert trained_on()["a"].events == (Event(1, 2, "rear"),)
    assert time_budget("train")["reviewed"].tolist() == [5] * 4


def test_a_later_search_adds_its_recordings_and_loses_no_correction(recordings):
    item = open_review(EVENTS).items[1]
    item.table.edit(item.path, item.table.list_entries(item.path), [])
    before = saved()

    write_search(EVENTS, *recordings, searched("new/c.avi", (7, 8, "rear", 0.5)))
    assert "new/c.avi" in time_budget(REVIEW).attrs["assumptions"][0]["text"]
    assert len(open_review(EVENTS).items) == 3
    write_search(EVENTS, *recordings, model="another")
    with pytest.raises(PipelineError, match="another search"):
        open_review(EVENTS)

    assert saved() == [*before, (7, 8, "rear", "")]
    assert len(open_review(REVIEW).items) == 3


def test_neither_a_users_file_nor_an_earlier_review_is_overwritten(recordings):
    mark(0, 8)
    add_reviewed(EVENTS, TRAINING)
    REVIEW.write_text("my notes")
    with pytest.raises(PipelineError, match="another file"):
        open_review(EVENTS)

    REVIEW.unlink()
    write_search(EVENTS, recordings[1])
    mark(0, 8)
    with pytest.raises(PipelineError, match=r"a\.avi"):
        add_reviewed(EVENTS, TRAINING)


def test_a_deleted_review_starts_without_watched_time():
    items = open_review(EVENTS).items
    save_progress(items[0], RecordingProgress([Interval(0, 9)], frozenset(), 9, 1, ""))
    assert load_progress(open_review(EVENTS).items, [])[0]

    items[0].table.path.unlink()

    assert not load_progress(open_review(EVENTS).items, [])[0]


def test_a_second_review_keeps_the_group_that_the_first_gave():
    mark(0, 5)
    Path("train/study.yaml").write_text("independent: video")
    pd.read_csv(REVIEW).assign(group="cage7").to_csv(REVIEW, index=False)
    add_reviewed(EVENTS, TRAINING)
    open_review(EVENTS, table=Path("ben.csv"))
    mark(0, 12, Path("ben.csv"))

    add_reviewed(Path("ben.csv"), TRAINING)

    assert {*pd.read_csv(Path(TRAINING.root, "from_ben.csv"))["group"]} == {"cage7"}
