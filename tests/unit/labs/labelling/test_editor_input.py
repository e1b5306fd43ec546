"""In the editor, keys act on what is on screen, and no saved event gets lost."""

from pathlib import Path

import pytest

from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.labelling.playlist import open_annotations
from pipelines.labs.labelling.review import open_review
from pipelines.labs.studies.event_labels import EventTable
from pipelines.settings.datasets import CsvOptions
from pipelines.video.frame_times import frame_times
from tests.editor import EditorPage
from tests.numbered_videos import write_numbered
from tests.searches import motion, searched, write_search
from tests.unit.labs.labelling.conftest import write_clip

pytestmark = pytest.mark.slow
VIDEO, TABLE = Path("cam1/day.avi"), Path("cam1/annotations.csv")
HEADER = "video,start,end,label"
READ_NUMBER = """[...Array(10).keys()].reduce((sum, bit) => sum + 2 ** bit *
    (video.getContext("2d").getImageData(video.width * (bit + 0.5) / 10, 9, 1, 1).data[0] > 128), 0)
"""


@pytest.fixture(autouse=True)
def recording(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_clip(VIDEO, "down", 12)


def playlist(path=VIDEO):
    return open_annotations(path, CsvOptions(root="cam1"))


def saved(video=VIDEO):
    return sorted(EventTable(TABLE, TABLE.parent).read(video))


@pytest.mark.parametrize(
    ("name", "fps", "ticks"),
    [
        ("a.mp4", 50, range(150)),
        ("a.mkv", 60, range(180)),
        ("a.mp4", 120, [0, 1, 2, 9, 10, 14, 60, 500, 501, *range(503, 900, 4)]),
    ],
)
def test_one_step_is_one_frame(editor, name, fps, ticks):
    video = write_numbered(TABLE.with_name(name), "h264", ticks, fps)
    page = editor(playlist(video)._replace(classes=["call"], point_classes=["call"]))

    def tap_after(key):
        page.press(key)
        page.wait_until_shown()
        page.press("2")
        return page.ask(READ_NUMBER)

    assert [tap_after(".") for _ in range(9)] == [*range(1, 10)]
    starts = [event.start for event in saved(video)]
    assert starts == pytest.approx([tick / fps for tick in ticks[1:10]], abs=0.001)
    assert frame_times(video).shown_at(starts).tolist() == [*range(1, 10)]
    assert [tap_after(",") for _ in range(3)] == [8, 7, 6]

    page.press("+", "+", " ")
    page.wait_until_paused()
    assert tap_after(",") == len(ticks) - 1
    assert page.ask("unwatched.textContent") == "0:00.0"


def test_edits_that_an_older_copy_overwrites_are_offered_back(editor):
    TABLE.write_text(older := f"{HEADER},note\nday.avi,1,3,sit,\nday.avi,9,10,sit,mine\n")
    page = editor(playlist())
    for seconds in (4, 6, 7, 8):
        page.seek(seconds)
        page.press("2")
    page.press("ArrowDown", "Delete")

    TABLE.write_text(f"{older}day.avi,7,8.5,sit,corrected\n")
    with page.tab.expect_navigation():
        page.tab.click("#restore")
    page.wait_until_shown()

    assert [event[:2] for event in saved()] == [(1, 3), (4, 6), (7, 8.5)]
    page.tab.check("#losses input")
    with page.tab.expect_navigation():
        page.tab.click("#restore")
    page.wait_until_shown()
    assert [event[:2] for event in saved()] == [(1, 3), (4, 6), (7, 8)]
    assert page.ask("answered('lost')") == []


def test_a_lost_acceptance_is_restored_without_naming_a_blinded_recording(editor):
    write_search(Path("events.csv"), searched(str(VIDEO), (1, 2, "groom", 0.9)))
    review = open_review(Path("events.csv"))
    page = editor(review._replace(items=[review.items[0]._replace(alias="X7")]))
    table = review.items[0].table.path
    older = table.read_text()
    page.press("ArrowDown", "Enter")
    accepted = table.read_text()

    table.write_text(older)
    offer = page.tab.inner_text("#lost:visible")
    with page.tab.expect_navigation():
        page.tab.click("#restore")

    assert "X7" in offer
    assert "day" not in offer
    assert table.read_text() == accepted != older


def test_a_linked_table_is_written_once_it_is_writable(editor):
    Path("lab").mkdir()
    (shared := Path("lab/shared.csv")).write_text(f"{HEADER}\nday.avi,9,10,sit\n")
    shared.chmod(0o444)
    TABLE.symlink_to(shared.absolute())
    page = editor(playlist())

    page.press("2", "ArrowRight", "2")
    assert "read-only" in page.tab.inner_text("#unsaved")
    shared.chmod(0o644)
    page.tab.click("#retry")
    page.wait_for("unsaved.hidden")

    assert TABLE.is_symlink()
    assert saved() == [Event(0, 2, "sit"), Event(9, 10, "sit")]


def test_an_edit_whose_response_was_lost_is_saved_once(editor):
    page = editor(playlist()._replace(classes=["sit"]))
    page.tab.route("**/edit/*", lambda route: (route.fetch(), route.abort()), times=1)
    page.press("2", "ArrowRight", "2")

    page.tab.click("#retry")
    page.wait_for("!editor.saver.isBlocked")
    page.press("ArrowRight", "2", "ArrowRight", "2")

    assert saved() == [Event(0, 2, "sit"), Event(4, 6, "sit")]


def test_the_table_names_the_animals_without_tracks(editor):
    write_clip(Path("cam1/night.avi"), "down", 5)
    TABLE.write_text(f"{HEADER},subject\nday.avi,9,10,sit,hen\nnight.avi,1,2,sit,cock\n")
    page = editor(playlist(VIDEO.parent))

    page.press("2", "ArrowRight", "2")
    page.tab.select_option("#subject", "cock")
    page.press("2", "ArrowRight", "2", "ArrowDown", "Shift+G", "Shift+G")

    assert [event.subject for event in saved()] == ["hen", "cock", "cock"]


def test_a_point_event_gets_a_length_and_an_empty_bout_a_message(editor):
    TABLE.write_text(f"{HEADER}\nday.avi,1,1,sit\nday.avi,9,10,sit\n")
    page = editor(playlist())
    page.press("2", "2")
    assert page.tab.is_visible("#message")

    page.press("ArrowDown")
    page.seek(2.5)
    page.press("Shift+O")

    assert saved() == [Event(1, 2.5, "sit"), Event(9, 10, "sit")]


def test_keyboard_focus_outlasts_a_redraw(editor):
    TABLE.write_text(f"{HEADER}\nday.avi,9,10,sit\n")
    page = editor(playlist())
    page.tab.focus("#new input")
    page.tab.keyboard.type("dig\nyawn 2\n\n")
    page.settle()
    assert page.ask("editor.state.classes.map(({name}) => name)")[2:] == ["dig", "yawn 2"]

    page.tab.focus("#classes input[value=dig]")
    page.press(" ")
    assert page.ask("document.activeElement.checked")
    page.tab.focus("#classes .class[value=dig]")
    for _ in range(2):
        page.press("ArrowRight", "Enter")
    page.press("ArrowRight", "ArrowDown")
    page.tab.focus("#remove")
    page.press("Enter")

    assert page.tab.locator("#remove:focus:enabled").count()
    assert saved()[1:] == [Event(2, 2, "dig"), Event(4, 4, "dig")]  # after the list of classes


def test_a_class_keeps_its_key_when_its_only_event_is_corrected(editor):
    TABLE.write_text(f"{HEADER}\nday.avi,9,10,sit\n")
    page = editor(playlist())
    page.add_class("dig")
    page.press("3", "ArrowRight", "3")

    TABLE.write_text(TABLE.read_text().replace(",dig", ",sit"))
    page.add_class("run")

    assert [*map(page.key_of, ("dig", "run"))] == ["3", "4"]


def test_a_second_annotator_gets_the_classes_but_no_events(tab, served):
    TABLE.write_text(f"{HEADER}\nday.avi,9,10,sit\nday.avi,5,5,call\n")
    page = EditorPage(tab, served(motion("label cam1 --table ben.csv --as recordings")))
    sit, call = map(page.key_of, ("sit", "call"))

    page.press(sit, "ArrowRight", sit, call)
    tab.goto("about:blank")

    events = EventTable(Path("ben.csv"), TABLE.parent).read(VIDEO)
    assert events == [Event(0, 2, "sit"), Event(2, 2, "call")]


def test_the_hint_leaves_room_for_the_buttons(editor):
    write_search(Path("events.csv"), searched(str(VIDEO), (5, 6, "groom", 0.9)))
    page = editor(open_review(Path("events.csv")))

    page.tab.set_viewport_size({"width": 800, "height": 480})

    assert page.ask("selection.scrollHeight <= selection.clientHeight")
