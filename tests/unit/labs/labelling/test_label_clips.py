"""Labelling in the browser, on made-up clips."""

import csv
import json
import signal
import subprocess
import sys
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import cv2
import numpy as np
import pytest

from pipelines.data.own.random_splits import update_annotations
from pipelines.io.errors import ConfigError
from pipelines.labs.labelling.label_clips import Labelling, label_handlers
from pipelines.labs.labelling.labelled_clips import ClipFolder
from pipelines.labs.labelling.playlist import open_annotations
from pipelines.settings.datasets import CsvOptions
from tests.browser import Browser
from tests.unit.labs.labelling.conftest import WORD, write_clip


@pytest.fixture
def folder(tmp_path):
    """Clips without any class."""
    for number in range(8):
        write_clip(tmp_path / f"clips/{number}.avi", "down" if number % 2 else "right")
    return tmp_path / "clips"


def answers(folder):
    labelling = Labelling(ClipFolder(folder))
    labelling.start()
    return label_handlers(labelling, "clips")


def labels_in(table):
    with table.open() as rows:
        return {row["video"]: row["label"] for row in csv.DictReader(rows) if row["label"]}


@pytest.mark.slow
def test_clips_are_labelled_in_a_browser(folder, served, tmp_path):
    address = served(answers(folder))
    with Browser(tmp_path / "profile") as browser:
        browser.open_address(address, 1200)
        browser.wait_for("typeof shown === 'number'")
        # The first two by new classes, the others by their digits.
        for _ in range(6):
            clip = browser.ask("state.clips[shown].name")
            name = "down" if int(clip[0]) % 2 else "right"
            place = browser.ask(f"state.classes.indexOf({json.dumps(name)})")
            if place >= 0:
                browser.press(str(place + 1))
            else:
                browser.ask(f"document.querySelector('#new input').value = {json.dumps(name)}")
                browser.ask("document.querySelector('#new button').click()")
            browser.wait_for("waiting.length === 0")
            assert labels_in(folder / "annotations.csv")[clip] == name
        browser.wait_for("!document.getElementById('change').hidden")
        browser.open_address(address, 1200)
        browser.wait_for("typeof shown === 'number'")
        assert browser.ask("state.clips.filter(one => one.label).length") == 6
        # What is left is recognised.
        guess = browser.wait_for("state.next.length === 2 && state.clips[shown].guess")
        clip = browser.ask("state.clips[shown].name")
        assert guess["label"] == ("down" if int(clip[0]) % 2 else "right")
        browser.wait_for("document.getElementById('pending').hidden")


@pytest.mark.slow
def test_a_key_or_click_labels_the_clip_on_screen_once(folder, served, tmp_path):
    for number in range(4):
        ClipFolder(folder).write_label(number, ("right", "down")[number % 2])
    expected = labels_in(folder / "annotations.csv")
    with Browser(tmp_path / "profile") as browser:

        def expect(label_expression):
            browser.wait_for("typeof shown === 'number' && suggestion")
            expected[browser.ask("state.clips[shown].name")] = browser.ask(label_expression)

        def check():
            browser.wait_for("waiting.length === 0")
            assert labels_in(folder / "annotations.csv") == expected

        browser.open_address(served(answers(folder)), 1200)
        expect("state.classes[0]")
        browser.press("1")
        browser.hold("1", is_repeated=True)
        check()

        # Click the class that the next clip's suggestion is not.
        browser.wait_for("suggestion")
        index = browser.ask("1 - state.classes.indexOf(state.clips[upcoming()[0]].guess.label)")
        expect(f"state.classes[{index}]")
        browser.click(f"#classes button:nth-child({index + 1})", num_clicks=2)
        expect("suggestion.label")
        browser.press("Enter")
        browser.hold("Enter", is_repeated=True)
        check()

        # After a wrong key, Enter accepts the suggestion on screen.
        browser.ask("Object.defineProperty(document, 'hidden', {value: true}); 0")  # Stop polling.
        browser.press("ArrowLeft")
        browser.press("2")
        browser.wait_for("waiting.length === 0")
        browser.press("ArrowLeft")
        browser.ask("state.clips[shown].guess = {label: state.classes[0], percent: 99}; draw()")
        expect("document.getElementById('guess').textContent.split('?')[0]")
        browser.press("Enter")
        check()


def test_classes_keep_their_keys_also_when_labelling_starts_again(folder):
    labelling = Labelling(ClipFolder(folder))
    for clip, name in enumerate(("wave", "hug", "bow", "arm")):
        labelling.give(clip, name)
    assert keys_of(labelling) == {"wave": "1", "hug": "2", "bow": "3", "arm": "4"}

    labelling.give(1, "wave")
    assert keys_of(Labelling(ClipFolder(folder))) == {"wave": "1", "bow": "3", "arm": "4"}
    labelling.give(5, "nod")
    assert keys_of(labelling) == {"wave": "1", "nod": "2", "bow": "3", "arm": "4"}


def keys_of(labelling):
    state = labelling.state()
    return dict(zip(state["classes"], state["keys"], strict=True))


def test_a_likely_typo_is_asked_about_until_it_is_answered(folder):
    labelling = Labelling(ClipFolder(folder))
    for clip, name in enumerate(("wave", "hug", "wave", "wvae")):
        labelling.give(clip, name)
    assert labelling.state()["doubt"] == (3, "wvae", "wave")

    labelling.tell_apart("wvae", "wave")
    assert labelling.state()["doubt"] is None
    labelling.give(4, "hugs")
    assert Labelling(ClipFolder(folder)).state()["doubt"] == (4, "hugs", "hug")


def test_a_training_does_not_ask_again_about_a_class_that_was_confirmed(folder):
    labelling = Labelling(ClipFolder(folder))
    for clip, name in enumerate(("wave", "hug", "wave", "hug", "waves", "hugs")):
        labelling.give(clip, name)
    labelling.tell_apart("waves", "wave")

    remarks = "\n".join(update_annotations("mine", {"adapter": "csv", "root": str(folder)}))

    assert "did you mean 'hug'" in remarks
    assert "did you mean 'wave'" not in remarks


@pytest.mark.slow
def test_a_training_goes_on_with_typed_labels(folder):
    for number in range(6):
        # Identical clips would share a fold.
        write_clip(folder / f"{number}.avi", ("down", "right")[number % 2], 1 + number // 2)
        # As if restarted each time.
        ClipFolder(folder).write_label(number, ("down", "right")[number % 2])
    ClipFolder(folder).write_label(0, "")
    write_clip(folder / "new.avi", "down")
    update_annotations("clips", {"adapter": "csv", "root": str(folder)})
    with (folder / "annotations.csv").open() as table:
        rows = {row["video"]: row for row in csv.DictReader(table)}
    assert [rows[f"{number}.avi"]["label"] for number in range(3)] == ["", "right", "down"]
    roles = {name: {row[f"split{split}"] for split in (1, 2)} for name, row in rows.items()}
    assert "test" in roles["1.avi"] | roles["3.avi"] | roles["5.avi"]
    assert roles["0.avi"] == roles["new.avi"] == {"unlabelled"}


def test_clips_of_a_second_folder_are_labelled_for_the_same_model(folder):
    more = folder.with_name("others")
    write_clip(more / "new.avi", "down")
    clips = ClipFolder(folder, more)
    names = [clip.name for clip in clips.clips]
    clips.write_label(names.index("0.avi"), "right")
    clips.write_label(names.index(str(more / "new.avi")), "down")

    assert len(names) == 9
    assert {*ClipFolder(folder, more).read_labels().values()} == {"right", "down"}
    # A training finds it without the second folder.
    assert {*ClipFolder(folder).read_labels().values()} == {"right", "down"}
    assert [path.name for path in more.iterdir()] == ["new.avi"]


def test_annotated_recordings_are_not_clips(tmp_path):
    write_clip(tmp_path / "day.avi", "down", 3)
    (tmp_path / "annotations.csv").write_text("video,start,end,label\nday.avi,1,2,sit\n")

    with pytest.raises(ConfigError, match="recordings"):
        ClipFolder(tmp_path)


def test_an_image_is_not_a_recording(tmp_path):
    cv2.imwrite(str(tmp_path / "wave.png"), np.zeros((60, 80, 3), np.uint8))

    with pytest.raises(ConfigError, match=r"wave.png: expected"):
        open_annotations(tmp_path / "wave.png", CsvOptions(root=str(tmp_path)))


def test_labels_hide_no_events_that_another_program_has_written(tmp_path):
    for name in ("day1.avi", "day2.avi"):
        write_clip(tmp_path / name, "down", 5)
    (tmp_path / "found.csv").write_text("video,start,end,label\nday1.avi,1,2,sit\n")
    (tmp_path / "annotations.csv").write_text("video,start,end,label\nday2.avi,0,4,walk\n")
    open_annotations(tmp_path / "day2.avi", CsvOptions(root=str(tmp_path)))
    with pytest.raises(ConfigError):
        open_annotations(tmp_path / "day1.avi", CsvOptions(root=str(tmp_path)))


@pytest.mark.slow
def test_only_this_computer_with_the_word_is_answered(folder, served):
    address = served(answers(folder))
    with urlopen(address + "state") as answer:
        assert len(json.load(answer)["clips"]) == 8
    for asked in (
        Request(address.replace(WORD, "other") + "state"),
        Request(address + "state", headers={"Host": "elsewhere.example"}),
        # Too long for a label.
        Request(address + "label", b'{"clip": 0, "label": "%s"}' % (b"x" * 20_000)),
        Request(address + "label", b'{"clip": 99, "label": "x"}'),
        Request(address + "label", b"x"),
    ):
        with pytest.raises(HTTPError) as error:
            urlopen(asked)
        assert 400 <= error.value.code < 500


@pytest.mark.slow
def test_the_command_tells_the_address_and_ends_with_ctrl_c(folder):
    command = [sys.executable, "-m", "pipelines.cli.main", "label", str(folder)]
    # Who starts the tests in the background has Ctrl-C ignored in all that they start.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        address = process.stdout.readline().strip()
        with urlopen(address) as answer:
            assert "<html" in answer.read().decode()
        process.send_signal(signal.SIGINT)
        assert process.wait(120) == 0
        assert f"motion train {folder}" in process.stdout.read()
