"""The page that labels clips, in a browser."""

import csv
import random
import threading

import numpy as np
import pytest

from pipelines.labs.labelling.active_learning import Answer, Learned
from pipelines.labs.labelling.label_clips import GivenLabel, Labelling, label_handlers
from pipelines.labs.labelling.labelled_clips import ClipFolder
from pipelines.labs.labelling.sprite_sheets import Layout
from tests.browser import browser_page
from tests.films import write_film
from tests.unit.labs.labelling.conftest import write_clip

pytestmark = pytest.mark.slow
CLASSES = {"1": "right", "2": "down"}  # by key


@pytest.fixture(scope="module")
def context():
    with browser_page(400) as page:
        yield page.context


@pytest.fixture
def open_page(context, served, monkeypatch):
    """Function `open_page(labelling)`: opens a tab. An error in its scripts fails the test."""
    pages, errors = [], []
    monkeypatch.setattr("pipelines.labs.labelling.label_clips.LAYOUTS", [Layout(50, 10, 32)])

    def open_page(labelling):
        pages.append(page := context.new_page())
        page.on("pageerror", lambda error: errors.append(error))
        page.on("dialog", lambda dialog: dialog.accept())
        page.goto(served(label_handlers(labelling, "clips")))
        return page

    yield open_page
    for page in pages:
        page.close()
    assert errors == []


@pytest.fixture
def table(tmp_path):
    for number in range(8):
        write_clip(tmp_path / f"{number}.avi", "down" if number % 2 else "right")
    return tmp_path / "annotations.csv"


@pytest.fixture
def labelling(table):
    """A session with two classes, and without a classifier."""
    labelling = Labelling(ClipFolder(table.parent))
    for name in CLASSES.values():
        labelling.add_class(name)
    return labelling


def labels_in(table):
    with table.open() as rows:
        return {row["video"]: row["label"] for row in csv.DictReader(rows) if row["label"]}


def lock_of(table):
    """Return the file by which LibreOffice marks an open table."""
    return table.with_name(f".~lock.{table.name}#")


def settle(page):
    page.wait_for_function("() => !saves.numPending || saves.isBlocked")


def seen_clip(page):
    page.wait_for_selector("#classes[aria-disabled=false]", state="attached")
    return page.inner_text("#name")


def press(page, key):
    """Press a key once the clip is visible, wait for the outcome, and return that clip."""
    clip = seen_clip(page)
    page.keyboard.press(key)
    settle(page)
    return clip


def add_class(page, name):
    page.fill("#new input", name)
    for key in ("Enter", "Escape"):
        page.keyboard.press(key)
    settle(page)


def predict(labelling, label):
    labelling._last = Learned(dict.fromkeys(range(8), Answer(label, 70)), [])


def test_a_folder_is_labelled(table, open_page):
    labelling = Labelling(ClipFolder(table.parent))
    labelling.start()
    page = open_page(labelling)
    seen_clip(page)
    for name in CLASSES.values():
        add_class(page, name)
    assert labels_in(table) == {}
    for _ in range(6):
        press(page, "12"[int(seen_clip(page)[0]) % 2])
    page.wait_for_selector("#change")
    page.wait_for_function("() => state.server.next.length === 2")
    page.reload()
    press(page, "Enter")
    labels = labels_in(table)
    assert len(labels) == 7
    assert labels == {clip: CLASSES["12"[int(clip[0]) % 2]] for clip in labels}


def test_the_next_clip_waits_for_no_save_and_a_failed_one_returns(
    labelling, table, open_page, monkeypatch
):
    may_write, write_labels = threading.Event(), ClipFolder.write_labels
    monkeypatch.setattr(
        ClipFolder, "write_labels", lambda *args: may_write.wait() and write_labels(*args)
    )
    page, expected = open_page(labelling), {}
    for key in "121":
        expected[seen_clip(page)] = CLASSES[key]
        page.keyboard.press(key)
    reached = seen_clip(page)
    assert page.inner_text("#progress").startswith("0 of 8")

    lock_of(table).touch()
    may_write.set()
    settle(page)
    page.keyboard.press("ArrowRight")
    page.keyboard.press("2")
    page.evaluate("answered('progress')")
    assert "LibreOffice" in page.inner_text("#unsaved:visible")
    assert page.inner_text("#name") == next(iter(expected))

    lock_of(table).unlink()
    page.click("#retry")
    page.wait_for_function("() => !saves.numPending")
    assert labels_in(table) == expected
    assert seen_clip(page) == reached
    assert page.inner_text("#progress").startswith("3 of 8")


@pytest.mark.parametrize("position", [0, 2])  # The first label is sent alone.
def test_an_outdated_label_loses_no_other(labelling, table, open_page, position):
    page, held, clips = open_page(labelling), [], []
    page.route("**/label", lambda route: held.append(route))
    for _ in range(4):
        clips.append(seen_clip(page))
        page.keyboard.press("1")
    outdated = clips.pop(position)
    table.write_text(table.read_text().replace(f"{outdated},", f"{outdated},down"))
    page.unroute("**/label")

    assert outdated in page.inner_text("#unsaved:has(#reload:visible)")
    assert page.inner_text("#name") == outdated
    assert labels_in(table) == dict.fromkeys(clips, "right") | {outdated: "down"}


def test_the_page_follows_labels_that_are_given_elsewhere(labelling, table, open_page):
    page = open_page(labelling)
    clip = seen_clip(page)
    others = [number for number in range(8) if f"{number}.avi" != clip]

    ClipFolder(table.parent).write_labels(dict.fromkeys(others[1:], "down"), {})
    page.wait_for_selector("#progress:has-text('6 of 8')")

    assert [press(page, "1") for _ in range(2)] == [clip, f"{others[0]}.avi"]


@pytest.mark.parametrize("width", [390, 700, 1366])
def test_one_banner_is_in_view_and_leaves_the_controls_alone(labelling, open_page, width):
    page = open_page(labelling)
    page.set_viewport_size({"width": width, "height": 500})
    seen_clip(page)
    box = page.locator("#classes").bounding_box()
    page.route("**/{progress,label}", lambda route: route.abort())
    page.evaluate("answered('progress')")
    page.locator("#list button").last.scroll_into_view_if_needed()

    press(page, "1")

    (banner,) = (one.bounding_box() for one in page.locator(".banner:visible").all())
    assert 0 <= banner["y"] < page.locator("#play").bounding_box()["y"] - banner["height"]
    assert page.locator("#classes").bounding_box() == box
    assert banner["x"] + banner["width"] < box["x"] or banner["y"] + banner["height"] < box["y"]


def test_a_key_or_click_labels_only_the_clip_on_screen(labelling, table, open_page):
    page, held = open_page(labelling), []
    expected = {seen_clip(page): "right"}
    page.route("**/media/*", lambda route: held.append(route))
    page.keyboard.press("1")
    page.wait_for_timeout(400)
    page.keyboard.down("2")  # The next clip is still black.
    page.unroute("**/media/*")
    expected[seen_clip(page)] = "down"
    page.keyboard.down("2")  # a repeat
    page.dblclick("#classes [value=down]")
    press(page, "Enter")  # The button hasn't kept the focus.

    assert labels_in(table) == expected


def test_enter_takes_only_the_suggestion_on_screen(labelling, table, open_page):
    predict(labelling, "right")
    page = open_page(labelling)
    seen_clip(page)
    predict(labelling, "down")
    page.wait_for_function("() => state.server.guesses[0].label === 'down'")
    clip = press(page, "Enter")
    assert labels_in(table) == {clip: "right"}

    for key in ("ArrowLeft", "Enter"):  # It keeps a label.
        press(page, key)
    assert labels_in(table) == {clip: "right"}
    for key in ("ArrowLeft", "Delete", "Enter"):
        press(page, key)
    assert labels_in(table) == {}


def test_labels_are_found_by_class_and_name(labelling, table, open_page):
    labelling.give(*(GivenLabel(clip, CLASSES["12"[clip % 2]]) for clip in range(7)))
    page = open_page(labelling)
    assert seen_clip(page) == "7.avi"
    table.write_text(table.read_text().replace("0.avi,right", "0.avi,down"))
    page.reload()
    seen_clip(page)

    page.select_option("#filter", "class:down")
    assert page.locator("#list span").all_inner_texts() == [f"{n}.avi" for n in (0, 1, 3, 5)]
    assert [press(page, key) for key in ("1", "Enter", "Enter")] == ["0.avi", "1.avi", "3.avi"]
    page.select_option("#filter", "all")
    page.fill("#search", "6.A")
    for key in ("Enter", "Escape"):
        page.press("#search", key)
        assert not page.locator("#search:focus").count()
    page.click("#list button")
    assert press(page, "2") == "6.avi"

    assert [labels_in(table)[f"{n}.avi"] for n in (0, 1, 6)] == ["right", "down", "down"]
    add_class(page, "?")
    assert page.is_visible("#unsaved")
    assert page.evaluate("document.documentElement.scrollWidth") <= 400


def test_a_typo_is_corrected_and_an_unused_class_removed(labelling, table, open_page):
    labelling.give(GivenLabel(0, "right"), GivenLabel(1, "rihgt"))
    page = open_page(labelling)

    for button in ("#typo", "#classes [title$=down]"):
        page.click(button)
        settle(page)

    assert labels_in(table) == {"0.avi": "right", "1.avi": "right"}
    assert page.locator("#classes .class").count() == 1


def test_labels_that_an_older_copy_overwrites_are_offered_back(labelling, table, open_page):
    labelling.give(GivenLabel(0, "down"))
    older, page = table.read_text(), open_page(labelling)
    lost, corrected = (press(page, "1") for _ in range(2))
    labelling.give(GivenLabel(0, "right"))

    table.write_text(older.replace(f"{corrected},", f"{corrected},down"))
    page.wait_for_selector(f"#lost:has-text('{lost}')")
    page = open_page(Labelling(ClipFolder(table.parent)))  # The offer outlasts a restart.
    for _ in range(2):
        page.click(f"#losses label:has-text('{corrected}')")
    assert page.locator("#losses :focus").count() == 0
    with page.expect_navigation():
        page.click("#restore")
    assert labels_in(table) == {"0.avi": "right", lost: "right", corrected: "down"}

    table.write_text(table.read_text().replace("0.avi,right", "0.avi,"))
    page.wait_for_selector("#losses :text('0.avi')")
    page.click("#discard")
    page.wait_for_selector("#lost", state="hidden")
    assert page.evaluate("answered('lost')") == []
    assert "0.avi" not in labels_in(table)


def test_a_linked_table_is_written_once_it_is_writable(labelling, table, open_page):
    shared = table.rename(table.with_name("shared.txt"))
    table.symlink_to(shared)
    shared.chmod(0o444)
    page = open_page(labelling)

    clip = press(page, "1")
    assert "read-only" in page.inner_text("#unsaved")
    shared.chmod(0o644)
    page.click("#retry")
    page.wait_for_function("() => !saves.numPending")

    assert labels_in(shared) == {clip: "right"}


def test_keyboard_focus_stays_on_the_field_and_on_a_class(labelling, table, open_page):
    predict(labelling, "right")
    page = open_page(labelling)
    seen_clip(page)
    page.focus("#new input")
    page.keyboard.type("hop\nrun 12\n\n")
    page.wait_for_selector("#classes .class[value='run 12']")
    expected = {press(page, "4"): "run 12"}

    page.focus("#classes .class[value=hop]")
    expected |= {press(page, "Enter"): "hop" for _ in range(2)}

    assert labels_in(table) == expected


@pytest.mark.parametrize("correction", ["down", "hop"])
def test_a_key_stays_when_its_only_clip_is_corrected(labelling, table, open_page, correction):
    labelling.give(GivenLabel(0, "right"))
    page = open_page(labelling)
    seen_clip(page)

    table.write_text(table.read_text().replace("right", correction))
    page.wait_for_function(f"() => state.labels[0] === '{correction}'")
    add_class(page, "run")

    clip = press(page, "1")
    assert labels_in(table) == {"0.avi": correction, clip: "right"}


@pytest.mark.parametrize("is_user_written", [False, True])
def test_an_excluded_clip_is_not_offered(table, open_page, is_user_written):
    if is_user_written:
        table.write_text("video,label\n" + "".join(f"{number}.avi,\n" for number in range(8)))
    page = open_page(Labelling(ClipFolder(table.parent)))
    clip = seen_clip(page)

    lines = table.read_text().splitlines(keepends=True)
    table.write_text("".join(line for line in lines if not line.startswith(clip)))
    page.wait_for_selector("#progress:has-text('of 7')")
    assert clip not in [press(page, key) for key in ("ArrowLeft", "ArrowRight")]

    ClipFolder(table.parent)
    page = open_page(Labelling(ClipFolder(table.parent)))
    assert seen_clip(page) != clip
    assert clip not in page.inner_text("#list")
    add_class(page, "hop")
    page.select_option("#filter", "excluded")
    assert press(page, "1") == clip
    assert labels_in(table) == {clip: "hop"}


def test_missing_things_are_explained(labelling, table, open_page):
    page = open_page(labelling)
    other = "1.avi" if seen_clip(page) == "0.avi" else "0.avi"
    table.with_name(other).rename(table.with_name("moved.avi"))
    page.click(f"#list button:has-text('{other}')")
    assert "renamed" in page.inner_text("#notice:not(:empty)")

    page.fill("#search", "zebra")
    assert "zebra" in page.inner_text("#empty")

    table.unlink()
    # Until the next poll, the banner may still be about the renamed clip.
    page.wait_for_selector(f"#trouble:has-text('{table.name} was deleted')")


def test_a_corrected_test_clip_stays_one(table, open_page):
    text = "video,label,group,split1\n0.avi,right,ann,test\n1.avi,down,ben,train\n"
    table.write_text(text)
    page = open_page(Labelling(ClipFolder(table.parent)))
    seen_clip(page)
    page.select_option("#filter", "class:right")
    seen_clip(page)

    page.click("#clear")
    settle(page)
    page.click("#classes [value=down]")
    settle(page)

    assert table.read_text() == text.replace("right", "down")


def test_random_actions_leave_the_labels_that_were_shown_as_saved(labelling, table, open_page):
    tabs, rng = [open_page(labelling) for _ in range(2)], random.Random(0)
    expected, outcomes = {}, set()
    for page in tabs:  # A poll could change the label between the test's look and its key.
        page.route("**/progress", lambda route: route.abort())
    for _ in range(24):
        page, is_locked = rng.choice(tabs), rng.random() < 0.3
        key = rng.choice([*"1212", "Delete", "ArrowLeft", "ArrowRight"])
        if rng.random() < 0.1:
            page.reload()
        if is_locked:
            lock_of(table).touch()
        shown = (seen_clip(page), page.inner_text("#label").removeprefix("Label: "))
        clip = press(page, key)
        lock_of(table).unlink(missing_ok=True)
        outcome = next((b for b in ("#retry", "#reload") if page.is_visible(b)), "saved")
        outcomes.add(outcome)
        assert outcome == "saved" or page.inner_text("#name") == clip
        if outcome == "#retry" and rng.random() < 0.7:
            page.click("#retry")
            page.wait_for_function("() => !saves.numPending")
        elif outcome != "saved":
            page.reload()
            continue
        if not key.startswith("Arrow"):
            # No label is overwritten unseen.
            assert expected.get(clip, "") in (shown[1], CLASSES.get(key, ""))
            expected[clip] = CLASSES.get(key, "")

    assert labels_in(table) == {clip: label for clip, label in expected.items() if label}
    assert outcomes == {"saved", "#retry", "#reload"}


def test_the_player_reaches_a_single_frame_late_in_a_long_clip(tmp_path, open_page):
    frames = np.zeros((200, 48, 64, 3), np.uint8)
    frames[171] = 255
    write_film(tmp_path / "a.avi", frames, "ffv1")  # No browser plays this codec.
    brightness = "at('video').getContext('2d').getImageData(0, 0, 1, 1).data[0]"
    page = open_page(Labelling(ClipFolder(tmp_path)))
    page.wait_for_function("() => at('position').value > 0")
    assert "20.0" in page.inner_text("#time")

    page.fill("#position", "171")
    page.wait_for_function(f"() => {brightness} > 200")
    page.keyboard.press(" ")
    page.wait_for_function(f"() => at('position').value > 171 && {brightness} < 50")
    assert not page.inner_text("#notice")


def test_a_truncated_clip_has_a_notice(tmp_path, open_page):
    frames = np.random.default_rng(0).integers(0, 255, (40, 48, 64, 3), np.uint8)
    clip = write_film(tmp_path / "a.mp4", frames, movflags="+faststart")
    clip.write_bytes(clip.read_bytes()[: clip.stat().st_size // 2])

    page = open_page(Labelling(ClipFolder(tmp_path)))

    assert "a.mp4" in page.inner_text("#notice:not(:empty)")
