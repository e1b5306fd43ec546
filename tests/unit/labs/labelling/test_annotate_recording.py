"""Annotating recordings in the browser, and the table that is edited."""

import io
import json
from pathlib import Path

import numpy as np
import pytest
from PIL import Image
from werkzeug.exceptions import BadRequest

from pipelines import time_budget
from pipelines.cli import label
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.datasets.class_shortcuts import ClassKeys
from pipelines.labs.datasets.csv_adapter import annotated_recordings
from pipelines.labs.labelling.annotate_recording import Editor
from pipelines.labs.labelling.labelled_clips import ClipFolder
from pipelines.labs.labelling.playlist import has_recordings, open_annotations
from pipelines.labs.labelling.saved_progress import (
    Interval,
    RecordingProgress,
    load_progress,
    save_progress,
)
from pipelines.labs.labelling.sprite_sheets import LAYOUTS, SpriteSheets
from pipelines.labs.studies.event_labels import Entry, EventTable
from pipelines.settings.datasets import CsvOptions
from pipelines.video.datasets.generate_demo import write_video
from pipelines.video.frame_times import frame_times
from tests.answers import answered
from tests.editor import EditorPage
from tests.numbered_videos import SIZE, number_in, write_numbered
from tests.unit.labs.labelling.conftest import write_clip

VIDEO, TABLE = Path("cam1/day.avi"), Path("cam1/annotations.csv")
OPTIONS = CsvOptions(root="cam1")


@pytest.fixture(autouse=True)
def recording(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_clip(VIDEO, "down", 30)


def saved(video=VIDEO):
    return sorted(EventTable(TABLE, TABLE.parent).read(video))


@pytest.mark.slow
def test_keys_are_held_for_a_bout_and_boundaries_are_dragged(editor):
    page = editor(open_annotations(VIDEO, OPTIONS))
    keyboard = page.tab.keyboard
    page.add_class("sit")
    page.add_class("<b>eat")
    page.press("+", " ")
    for act, key in [(keyboard.down, "2"), (keyboard.down, "3"), (keyboard.up, "2")]:
        page.wait_until(page.time + 1)
        act(key)
    page.wait_until(page.time + 1)
    page.press(" ")
    keyboard.up("3")
    page.settle()
    sit, eat = saved()
    assert (sit.label, eat.label) == ("sit", "<b>eat")
    assert 0 < sit.start < eat.start < sit.end < eat.end

    page.drag_end(0, 300)
    assert saved()[0].end > sit.end + 5
    page.press("Delete")
    assert saved() == [eat]
    page.press("Control+z", "Control+z")
    assert saved() == [sit, eat]


@pytest.mark.slow
def test_taps_bound_a_bout_unless_its_class_has_points(editor):
    TABLE.write_text("video,start,end,label,note\nday.avi,3,6,sit,mine\nday.avi,9,9,call,\n")
    page = editor(open_annotations(VIDEO, OPTIONS))
    sit, call = map(page.key_of, ("sit", "call"))

    page.press("ArrowRight", sit, "ArrowRight", call, sit)

    assert saved() == [Event(2, 6, "sit"), Event(4, 4, "call"), Event(9, 9, "call")]
    assert "mine" in TABLE.read_text()


@pytest.mark.slow
def test_a_folder_is_a_playlist_whose_classes_outlast_a_restart(editor):
    write_clip(Path("cam1/night.avi"), "down", 25)
    editor(open_annotations(VIDEO.parent, OPTIONS)).add_class("sit")
    assert not TABLE.exists()

    editor(open_annotations(VIDEO.parent, OPTIONS)).press(
        "PageDown", "2", "ArrowRight", "2", "Shift+W", "y"
    )

    day, night = annotated_recordings(OPTIONS)
    assert not day.has_annotations
    assert (night.events, night.marked) == ((Event(0, 2, "sit"),), ((0, 25),))


def test_long_videos_are_recordings_until_they_are_labelled_as_clips():
    write_clip(Path("short/a.avi"), "down", 5)
    assert not has_recordings(CsvOptions(root="short"))
    assert has_recordings(OPTIONS)
    ClipFolder(VIDEO.parent).write_labels({0: "sit"}, {})
    assert not has_recordings(OPTIONS)


def test_a_blank_table_of_clips_gives_way_to_events():
    ClipFolder(VIDEO.parent)
    assert has_recordings(OPTIONS)

    open_annotations(VIDEO, OPTIONS).items[0].table.edit(VIDEO, [], [Entry(1, 2, "sit")])

    assert annotated_recordings(OPTIONS)[0].events == (Event(1, 2, "sit"),)


def test_a_new_folder_inherits_the_keys():
    ClassKeys(TABLE, labels=["punch"], recent=Path("keys"))
    first = ClassKeys(TABLE, labels=["punch", "hug"], recent=Path("keys"))
    second = ClassKeys(Path("events.csv"), labels=["hug", "punch"], recent=Path("keys"))

    assert first.by_class() == second.by_class() == {"punch": "1", "hug": "2"}


@pytest.mark.slow
def test_annotations_belong_to_the_selected_animal(editor):
    rows = [f"{frame},<b>hen,20,30\n{frame},cock,60,45\n" for frame in range(30)]
    VIDEO.with_name("day_tracks.csv").write_text("frame,subject,x,y\n" + "".join(rows))
    VIDEO.with_name("track_settings.csv").write_text("stride\n1\n")  # The animals leave early.
    TABLE.write_text("video,start,end,label\nday.avi,4,4,peck\n")
    page = editor(open_annotations(VIDEO, OPTIONS))

    positions = page.ask("answered('positions/0/0/0/0')")
    assert (positions[0], positions[40]) == ([[0.25, 0.5], [0.75, 0.75]], [[None, None]] * 2)
    page.press("ArrowRight", "2", "Shift+A", "2")

    assert saved() == [
        Event(2, 2, "peck", "<b>hen"),
        Event(2, 2, "peck", "cock"),
        Event(4, 4, "peck"),
    ]


@pytest.mark.slow
def test_1080p_is_shown_in_full_and_twelve_classes_fit_a_laptop(editor):
    video = Path("cam1/large.avi")
    write_video(video, np.full((12, 1080, 1920, 3), 128, np.uint8), 10, "")
    page = editor(open_annotations(video, OPTIONS)._replace(classes=[*"abcdefghijkl"]))
    assert page.fits_the_screen()

    page.press("Shift+F", " ")

    page.wait_until_paused()
    assert page.ask("[video.width, video.clientWidth]") == [1920, 1920]
    assert page.fits_the_screen()


@pytest.mark.slow
def test_undo_and_redo_stay_on_one_line(editor):
    page = editor(open_annotations(VIDEO, OPTIONS))

    # At some length of the text before them, the header wraps between the two.
    offsets = page.ask(
        "[...Array(300).keys()].map(length => {"
        "  progress.textContent = 'i'.repeat(length); return redo.offsetTop - undo.offsetTop;"
        "})"
    )

    assert set(offsets) == {0}


@pytest.mark.slow
def test_an_edit_of_an_outdated_event_is_refused_and_stops_later_ones(editor):
    TABLE.write_text("video,start,end,label\nday.avi,1,2,sit\n")
    page = editor(open_annotations(VIDEO, OPTIONS))
    TABLE.write_text("video,start,end,label\nday.avi,1,3,sit\n")

    page.press("ArrowDown", "Delete", "Shift+W", "y")

    assert saved() == [Event(1, 3, "sit")]
    assert page.tab.is_visible("#reload")
    assert page.tab.is_hidden("#retry")


@pytest.mark.slow
def test_a_narrow_window_shows_the_video(editor):
    tab = editor(open_annotations(VIDEO, OPTIONS)).tab
    size = tab.viewport_size
    tab.set_viewport_size({"width": 390, "height": 700})
    box = tab.locator("#screen").bounding_box()
    tab.set_viewport_size(size)

    assert min(box["width"], box["height"]) > 300


@pytest.mark.slow
def test_a_failed_save_stays_on_the_page_until_it_is_tried_again(editor):
    TABLE.write_text("video,start,end,label\nday.avi,9,10,sit\n")
    page = editor(open_annotations(VIDEO, OPTIONS))
    (lock := TABLE.with_name(f".~lock.{TABLE.name}#")).touch()

    page.press("2", "ArrowRight", "2")
    page.press("ArrowDown", "Delete")
    page.ask("answered('classes')")
    page.tab.click("#retry")
    page.wait_for("!retry.disabled")
    assert "LibreOffice" in page.tab.inner_text("#unsaved")
    assert (page.tab.inner_text("#saved"), len(saved())) == ("Not saved", 1)
    lock.unlink()
    page.tab.click("#retry")
    page.wait_for("unsaved.hidden")
    page.press("ArrowRight", "2", "ArrowRight", "2")

    assert saved() == [Event(0, 2, "sit"), Event(4, 6, "sit"), Event(9, 10, "sit")]
    assert page.tab.inner_text("#saved") == "Saved"


@pytest.mark.slow
def test_a_second_tab_must_reload_only_for_a_recording_that_has_changed(editor):
    write_clip(night := Path("cam1/night.avi"), "down", 5)
    first = editor(open_annotations(VIDEO.parent, OPTIONS)._replace(classes=["sit"]))
    with first.tab.context.new_page() as tab:
        # The second tab edits before it has noticed the first one's changes.
        tab.route("**/versions", lambda route: route.abort())
        second = EditorPage(tab, first.tab.url)
        first.press("2", "ArrowRight", "ArrowRight", "2", "Shift+W", "y")
        second.press("PageDown", "2", "ArrowRight", "2")
        second.press("PageUp", "ArrowRight", "2", "ArrowRight", "ArrowRight", "2")
        assert (saved(night), len(saved())) == ([Event(0, 2, "sit")], 2)

        with tab.expect_navigation():
            tab.click("#reload")
        second.wait_until_shown()
        second.press("PageUp", "Home", "ArrowRight", "2", "ArrowRight", "ArrowRight", "2")

    assert saved() == [Event(0, 6, "sit"), Event(0, 30, "nothing")]


@pytest.mark.parametrize("doublings", [0, 1, 3])
def test_a_sheet_has_the_frames_whose_times_are_saved(doublings):
    video = write_numbered(Path("a.mkv"), "h264", range(130), fps=30)

    sheet = SpriteSheets(video, frame_times(video), LAYOUTS[1]).sheet(doublings, 3)

    pixels = np.array(Image.open(io.BytesIO(sheet)))
    cells = [pixels[row * SIZE[0] :, column * SIZE[1] :] for row in (0, 1) for column in (0, 1)]
    assert [*map(number_in, cells)] == [frame * 2**doublings for frame in range(12, 16)]


@pytest.mark.slow
@pytest.mark.parametrize("keys", [" ", "+++ "])
def test_a_tap_saves_the_frame_on_screen(editor, keys):
    video = write_numbered(Path("cam1/numbered.mp4"), "h264", range(1000), fps=30)
    playlist = open_annotations(video, OPTIONS)._replace(classes=["call"], point_classes=["call"])
    page = editor(playlist)
    page.press(*keys)
    page.wait_until(1)

    frame = page.ask("""() => {
        document.body.dispatchEvent(new KeyboardEvent("keydown", {key: "2", bubbles: true}));
        const pen = video.getContext("2d");
        const isSet = n => pen.getImageData(video.width * (n + 0.5) / 10, 9, 1, 1).data[0] > 128;
        return [...Array(10).keys()].reduce((sum, bit) => sum + isSet(bit) * 2 ** bit, 0);
    }""")
    page.press(" ")

    assert [int(30 * event.start) for event in saved(video)] == [frame]


@pytest.mark.slow
def test_an_end_beyond_the_timeline_has_no_handle(editor):
    TABLE.write_text("video,start,end,label\nday.avi,5,26,sit\n")
    page = editor(open_annotations(VIDEO, OPTIONS))
    page.tab.click("#zoomIn")
    page.settle()

    page.drag_end(0, -80)

    assert saved() == [Event(5, 26, "sit")]


@pytest.mark.slow
def test_gaps_and_the_missing_end_of_a_truncated_file_are_shown(editor):
    ticks = [*range(100), *range(300, 1000)]
    video = write_numbered(Path("cam1/cut.mp4"), "mpeg4_no_b_frames", ticks)
    video.write_bytes(video.read_bytes()[: video.stat().st_size // 2])
    Path("cam1/pauses.txt").write_text("unobserved")
    page = editor(open_annotations(video, OPTIONS))

    colours = page.ask("""[2, 8, 14, 30].map(seconds => timeline.getContext("2d")
        .getImageData(130 + (timeline.width - 130) * seconds / 34, 1, 1, 1).data[0])""")
    page.seek(8)
    page.wait_until_shown()

    assert [red < 128 for red in colours] == [False, True, False, True]
    assert page.tab.is_visible("#captions .gap")


def test_an_edit_and_its_undo_keep_the_form_of_a_table():
    text = "video;start;end;label;note\nday;2,02;4,77;sit;mine\nday;;;nothing;\n"
    TABLE.write_text(text)
    table, new = EventTable(TABLE, TABLE.parent), [Entry(27.75, 28.683, "eat")]
    old = table.list_entries(VIDEO)

    table.edit(VIDEO, old, new)
    assert "day;27,75;28,683" in TABLE.read_text()
    table.edit(VIDEO, new, old)
    assert TABLE.read_text() == text


def test_the_group_and_variables_outlast_the_rows_that_gave_them():
    TABLE.write_text(
        "video,start,end,label,group,dose,note\nday,1,2,sit,m1,5,blurred\nday,5,6,sit,,,\n"
    )
    table = EventTable(TABLE, TABLE.parent)

    for entry in table.list_entries(VIDEO):
        table.edit(VIDEO, [entry], [])
        (remaining,) = EventTable(TABLE, TABLE.parent).list_entries(VIDEO)
        assert remaining.cells == {"group": "m1", "dose": "5", "note": ""}
    table.edit(VIDEO, [], [Entry(7, 8, "sit")])

    (recording,) = annotated_recordings(OPTIONS)
    assert (recording.group, recording.events) == ("m1", (Event(7, 8, "sit"),))


def test_a_variable_stays_with_its_animal():
    rows = "day,1,2,sit,hen,5\nday,3,4,sit,hen,\nday,5,6,sit,cock,0\n"
    TABLE.write_text("video,start,end,label,subject,dose\n" + rows)
    table = EventTable(TABLE, TABLE.parent)
    old = table.list_entries(VIDEO)[0]

    table.edit(VIDEO, [old], [Entry(1, 2, "sit", "cock", old.cells)])

    doses = [(entry.subject, entry.cells["dose"]) for entry in table.list_entries(VIDEO)]
    assert doses == [("cock", ""), ("hen", "5"), ("cock", "0")]


@pytest.mark.slow
def test_every_new_class_gets_an_answer(editor):
    page = editor(open_annotations(VIDEO, OPTIONS))

    for name in ("NA", "hug", "Hug", "hug", "Marked time", "nothing"):
        page.add_class(name)
        assert name in page.tab.inner_text("body")

    assert page.ask("editor.state.classes.map(({name}) => name)") == ["nothing", "hug"]


DIG = {"start": 3, "end": 4, "label": "dig"}


def post(route, content, **arguments):
    handlers = Editor(open_annotations(VIDEO, OPTIONS), "day").list_handlers()
    return handlers[f"POST {route}"](sent=json.dumps(content).encode(), **arguments).json


def marked_classes():
    return [classes for _, classes in EventTable(TABLE, TABLE.parent).list_marks()]


def test_a_change_of_classes_reaches_the_marks_of_recordings_that_are_not_open():
    write_clip(Path("cam1/night.avi"), "down", 5)
    TABLE.write_text("video,start,end,label\nnight.avi,1,2,sit\nnight.avi,,,nothing\n")

    post("class", {"name": "sit", "is_point": True})
    assert marked_classes() == [None]
    assert post("class", {"name": "eat"})[-1]["numAnnotatedWithout"] == 1
    assert marked_classes() == [{"sit"}]
    post("absent", {"name": "eat"})
    assert marked_classes() == [{"sit", "eat"}]
    post("class", {"name": "eat", "is_point": None})
    assert marked_classes() == [{"sit"}]
    with pytest.raises(BadRequest, match="sit"):
        post("class", {"name": "sit", "is_point": None})


@pytest.mark.parametrize("is_absent", [False, True])
def test_a_late_class_has_zeros_without_marks_only_after_a_yes(is_absent):
    write_clip(Path("cam1/night.avi"), "down", 5)
    TABLE.write_text(f"video,start,end,label\nnight.avi,1,2,sit\n{VIDEO.name},1,2,sit\n")

    assert post("class", {"name": "dig"})[-1]["numAnnotatedWithout"] == 2
    if is_absent:
        post("absent", {"name": "dig"})
    post("edit/<int:index>", {"removed": [], "added": [DIG]}, index=0)

    totals = time_budget(TABLE).groupby("label")["total"].agg(list).to_dict()
    assert totals == {"sit": [1, 1], "dig": [1, 0] if is_absent else [1]}
    day, night = annotated_recordings(CsvOptions(root="cam1"))
    assert day.marked == night.marked == day.unobserved == ()
    assert bool(night.unobserved) != is_absent


def test_a_list_of_classes_gives_no_zeros_once_the_events_are_deleted():
    write_clip(Path("cam1/night.avi"), "down", 5)
    TABLE.write_text(f"video,start,end,label\nnight.avi,1,2,dig\n{VIDEO.name},3,4,dig\n")

    post("class", {"name": "eat"})
    post("edit/<int:index>", {"removed": [DIG], "added": []}, index=0)

    assert answered(lambda: time_budget(TABLE), "not_annotated")["total"].tolist() == [1]


def test_a_typed_class_outlasts_its_events_but_not_a_renaming():
    post("class", {"name": "dig"})
    post("edit/<int:index>", {"removed": [], "added": [DIG]}, index=0)
    post("edit/<int:index>", {"removed": [DIG], "added": []}, index=0)
    assert "dig" in {row["name"] for row in post("class", {"name": "eat"})}

    post("edit/<int:index>", {"removed": [], "added": [DIG]}, index=0)
    TABLE.write_text(TABLE.read_text().replace("dig", "bury"))

    assert {row["name"] for row in post("class", {"name": "eat"})} == {"nothing", "bury", "eat"}


@pytest.mark.slow
def test_a_late_class_is_absent_from_marked_time_only_after_a_yes(editor):
    page = editor(open_annotations(VIDEO, OPTIONS))
    page.add_class("sit")
    page.press("Shift+W", "y")

    page.add_class("eat")
    page.press("y")
    assert "100 %" in page.ask("recording.textContent")
    page.add_class("dig")
    page.press("n", "y", "Control+z")

    assert marked_classes() == [{"sit", "eat"}]
    assert "(0 %" in page.ask("recording.textContent")


def test_watched_time_holds_for_the_classes_and_events_that_were_shown():
    TABLE.write_text("video,start,end,label\nday.avi,1,2,sit\n")
    items, watched = open_annotations(VIDEO, OPTIONS).items, [Interval(0, 9)]
    save_progress(items[0], RecordingProgress(watched, frozenset(["sit", "eat"]), 9, 2, ""))

    assert load_progress(items, ["sit"])[0].watched == watched
    assert load_progress(items, ["sit", "dig"])[0].watched == []
    TABLE.write_text("video,start,end,label\nday.avi,4,5,sit\n")
    assert load_progress(items, ["sit"]) == [None]


@pytest.mark.slow
def test_a_restart_during_playback_keeps_the_place_and_the_watched_time(editor):
    write_clip(night := Path("cam1/night.avi"), "down", 25)
    TABLE.write_text("video,start,end,label\nnight.avi,0,1,sit\n")
    page = editor(open_annotations(VIDEO.parent, OPTIONS))
    page.press("PageDown", "ArrowDown", "Delete", "Escape", "+", "+", "Shift+U")
    page.wait_until(4)

    page = editor(open_annotations(VIDEO.parent, OPTIONS))
    page.press("Shift+M")

    assert page.ask("[editor.state.number, editor.state.speed]") == [1, 4]
    assert page.time >= 3.5
    assert saved(night) == [(0, pytest.approx(page.time, abs=0.3), "nothing", "")]


@pytest.mark.slow
@pytest.mark.parametrize("folder", [".", "cam1"])
def test_a_named_table_is_in_the_working_folder_unless_the_recordings_have_it(folder, monkeypatch):
    def serve(playlist, title, opening, closing, is_blind):
        # Training reads only the recordings' folder, so the advice must name a table outside it.
        assert ("anna.csv" in closing) == (folder == ".")
        playlist.items[0].table.edit(VIDEO, [], [Entry(len(served), 9, "sit")])
        served.append(playlist.items[0].table.read(VIDEO))
        raise SystemExit

    served = []
    monkeypatch.setattr(label, "_serve", serve)
    if folder == "cam1":
        Path("cam1/anna.csv").write_text("video,start,end,label\n")

    for _ in range(2):
        with pytest.raises(SystemExit):
            label.label_here(VIDEO.parent, None, table=Path("anna.csv"))

    assert [*Path().rglob("anna.csv")] == [Path(folder, "anna.csv")]
    assert served[-1] == [Event(0, 9, "sit"), Event(1, 9, "sit")]


@pytest.mark.slow
def test_another_programs_bouts_are_corrected_in_the_browser(editor):
    labels = Path("cam1/day.txt")
    labels.write_text("2\t4\tdig\n10\t13\tdig\n")
    page = editor(open_annotations(VIDEO, OPTIONS))

    page.press("ArrowDown", "Delete")
    assert time_budget("cam1")["total"].tolist() == [3]
    page.press("Control+z", "Shift+W", "y")
    assert time_budget("cam1")["total"].tolist() == [5]
    assert labels.read_text() == "2\t4\tdig\n10\t13\tdig\n"
