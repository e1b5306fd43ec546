"""Labelling in the browser, on made-up clips."""

import csv
import json
import signal
import subprocess
import sys
import weakref
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import cv2
import numpy as np
import pytest
from werkzeug.exceptions import BadRequest

from pipelines.io.errors import ConfigError, OutdatedEditError
from pipelines.labs.datasets.csv_adapter import annotated_recordings
from pipelines.labs.datasets.random_splits import update_annotations
from pipelines.labs.labelling.label_clips import (
    MAX_OPEN_CLIPS,
    GivenLabel,
    Labelling,
    describe_damage,
    label_handlers,
)
from pipelines.labs.labelling.labelled_clips import ClipFolder
from pipelines.labs.labelling.playlist import open_annotations
from pipelines.labs.studies.event_labels import Entry
from pipelines.settings.datasets import CsvOptions
from tests.films import write_film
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


def test_a_closed_clip_needs_no_collector_to_leave_memory(folder):
    labelling = Labelling(ClipFolder(folder))
    sheets = weakref.ref(labelling.open_clip(0)[1])
    sheets().sheet(0, 0)

    for number in range(MAX_OPEN_CLIPS):
        labelling.open_clip(1 + number)

    assert sheets() is None


@pytest.mark.parametrize(
    ("paths", "labels"),
    [
        (["clips/a/1", "clips/b/2", "clips/3"], ["a", "b"]),
        (["clips/anna/1", "clips/ben/2"], []),
        (["clips/a/1", "clips/a/2", "pool/3"], ["a", "a"]),
        (["clips/train/a/1", "clips/test/b/2", "pool/3"], ["a", "b"]),
        (["clips/mouse1/a/1", "clips/mouse2/a/2", "pool/3"], ["a", "a"]),
        (["clips/raw/1", "clips/cooked/2", "pool/3"], ["cooked", "raw"]),
        (["clips/day1/1", "clips/day1/2"], []),
        (["clips/day1/1", "clips/day1/2", "pool/3"], []),
        (["clips/videos/left/1", "clips/videos/right/2", "pool/3"], []),
    ],
)
def test_folders_keep_their_classes_while_too_few_clips_can_be_split(tmp_path, paths, labels):
    for seconds, path in enumerate(paths, 1):
        write_clip(tmp_path / f"{path}.avi", "down", seconds)
    pool = tmp_path / "pool" if "pool/3" in paths else None

    for _ in range(2):
        assert sorted(ClipFolder(tmp_path / "clips", pool).read_labels().values()) == labels


@pytest.mark.parametrize(("name", "labels"), [("wave", ["wave"] * 2), ("raw", [])])
def test_the_command_says_whether_a_lone_folder_is_a_class(tmp_path, caplog, name, labels):
    for seconds, path in enumerate([f"clips/{name}/1", f"clips/{name}/2", "pool/3"], 1):
        write_clip(tmp_path / f"{path}.avi", "down", seconds)

    clips = ClipFolder(tmp_path / "clips", tmp_path / "pool")

    assert [*clips.read_labels().values()] == labels
    assert (name in caplog.text.replace(str(tmp_path), "")) == bool(labels)


@pytest.mark.parametrize(
    "rounds", [["trial1/video trial2/video"], ["monday/a", "tuesday/b"], ["a 100CANON/b"]]
)
def test_folders_of_clips_to_label_are_no_classes(tmp_path, rounds):
    lengths = iter([1, 2])
    for paths in rounds:
        for path in paths.split():
            write_clip(tmp_path / f"{path}.avi", "down", next(lengths))

        assert not ClipFolder(tmp_path).read_labels()


@pytest.mark.parametrize("is_cleared", [False, True])
def test_a_lone_folder_that_the_user_took_for_no_class_stays_none(tmp_path, is_cleared):
    for seconds, path in enumerate(["clips/monday/1", "clips/monday/2", "pool/3"], 1):
        write_clip(tmp_path / f"{path}.avi", "down", seconds)
    root, pool = tmp_path / "clips", tmp_path / "pool"
    if is_cleared:
        table = ClipFolder(root, pool).table
        table.write_bytes(table.read_bytes().replace(b",monday", b","))
    else:
        ClipFolder(root).write_labels({0: "typed"}, {})

    assert [*ClipFolder(root, pool).read_labels().values()] == ([] if is_cleared else ["typed"])


def test_a_class_folder_that_is_added_later_gets_no_empty_labels(tmp_path):
    write_clip(tmp_path / "1.avi", "down")
    ClipFolder(tmp_path).write_labels({0: "typed"}, {})
    write_clip(tmp_path / "b/2.avi", "right")

    ClipFolder(tmp_path)

    assert labels_in(tmp_path / "annotations.csv").get("b/2.avi", "b") == "b"


def test_classes_keep_their_keys_until_they_are_removed(folder):
    labelling = Labelling(ClipFolder(folder))
    labelling.add_class("wave")
    for clip, name in enumerate(("hug", "bow")):
        labelling.give(GivenLabel(clip, name))

    labelling.give(GivenLabel(0, "bow", before="hug"))
    labelling = Labelling(ClipFolder(folder))
    labelling.add_class("arm")
    assert keys_of(labelling) == {"wave": "1", "hug": "2", "bow": "3", "arm": "4"}

    labelling.remove_class("hug")
    with pytest.raises(BadRequest):
        labelling.remove_class("bow")
    assert keys_of(labelling) == {"wave": "1", "bow": "3", "arm": "4"}


@pytest.mark.parametrize("name", ["?", "-", "n/a", "HUG"])
def test_a_class_that_the_table_would_drop_or_merge_is_refused(folder, name):
    labelling = Labelling(ClipFolder(folder))
    labelling.add_class("Hug")

    with pytest.raises(BadRequest):
        labelling.add_class(name)
    labelling.give(GivenLabel(0, "HUG"))

    assert labels_in(folder / "annotations.csv") == {"0.avi": "Hug"}


def test_only_an_edit_of_a_label_that_has_changed_is_outdated(folder):
    labelling, table = Labelling(ClipFolder(folder)), folder / "annotations.csv"
    labelling.give(GivenLabel(0, "hug"), GivenLabel(1, "bow"))
    table.write_text(table.read_text().replace("hug", "arm").replace("bow", "Bow"))

    with pytest.raises(OutdatedEditError, match=r"0\.avi"):
        labelling.give(GivenLabel(0, "bow", before="hug"))
    assert labelling.give(GivenLabel(2, "bow"), GivenLabel(0, "bow", before="hug")) == {0}
    assert labelling.read_labels()[:3] == ["arm", "Bow", "Bow"]
    for _ in range(2):  # again, as after a lost response
        labelling.give(GivenLabel(1, "nod", "bow"), GivenLabel(1, "arm", "nod"))
    assert labels_in(table) == {"0.avi": "arm", "1.avi": "arm", "2.avi": "Bow"}


def test_a_label_for_a_renamed_clip_is_refused(folder):
    labelling = Labelling(ClipFolder(folder))
    (folder / "0.avi").rename(folder / "renamed.avi")

    with pytest.raises(OutdatedEditError, match=r"0\.avi"):
        labelling.give(GivenLabel(0, "hug", ""))
    assert labelling.give(GivenLabel(0, "hug", ""), GivenLabel(1, "hug", "")) == {0}
    assert labels_in(folder / "annotations.csv") == {"1.avi": "hug"}


@pytest.mark.parametrize("is_restarted", [False, True])
def test_a_class_that_is_renamed_in_the_table_passes_on_its_key(folder, is_restarted):
    labelling, table = Labelling(ClipFolder(folder)), folder / "annotations.csv"
    for name in ("hug", "bow", "nod"):
        labelling.add_class(name)
    labelling.give(GivenLabel(0, "hug"), GivenLabel(1, "bow"), GivenLabel(2, "hug"))
    labelling.give(GivenLabel(1, "", "bow"))

    table.write_text(table.read_text().replace("hug", "embrace"))
    if is_restarted:
        labelling = Labelling(ClipFolder(folder))

    assert keys_of(labelling) == {"embrace": "1", "bow": "2", "nod": "3"}


def test_classes_that_are_renamed_together_keep_their_keys(folder):
    labelling, table = Labelling(ClipFolder(folder)), folder / "annotations.csv"
    for clip, name in enumerate(("walk", "run") * 2):
        labelling.give(GivenLabel(clip, name))

    table.write_text(table.read_text().replace("walk", "walking").replace("run", "running"))

    assert keys_of(labelling) == {"walking": "1", "running": "2"}


def test_a_pending_label_does_not_revive_a_renamed_class(folder):
    labelling, table = Labelling(ClipFolder(folder)), folder / "annotations.csv"
    labelling.give(GivenLabel(0, "hug"), GivenLabel(3, "hug"))
    table.write_text(table.read_text().replace("hug", "embrace"))

    with pytest.raises(OutdatedEditError, match="hug"):
        labelling.give(GivenLabel(1, "hug"))
    assert labelling.give(GivenLabel(1, "hug"), GivenLabel(2, "bow")) == {1}
    assert labels_in(table) == {"0.avi": "embrace", "2.avi": "bow", "3.avi": "embrace"}
    labelling.add_class("hug")
    assert not labelling.give(GivenLabel(1, "hug"))


def test_a_second_command_takes_no_key_of_the_first(folder):
    first, second = (Labelling(ClipFolder(folder)) for _ in range(2))
    first.add_class("hug")
    second.add_class("bow")
    first.give(GivenLabel(0, "bow"))

    assert keys_of(first) == {"hug": "1", "bow": "2"}


def test_a_missing_table_is_named(folder, served):
    address = served(label_handlers(Labelling(ClipFolder(folder)), "clips"))
    (folder / "annotations.csv").unlink()

    with pytest.raises(HTTPError) as error:
        urlopen(address + "label", b'{"clip": 0, "label": "hug"}')

    assert error.value.code == 409
    assert b"annotations.csv" in error.value.read()


def test_a_notice_of_damage_decodes_nothing(folder, monkeypatch):
    monkeypatch.delattr("pipelines.video.container.VideoContainer.frames")

    assert not describe_damage(folder / "0.avi")


def test_a_very_wide_clip_has_a_sheet(tmp_path):
    write_film(tmp_path / "wide.avi", np.zeros((2, 64, 1280, 3), np.uint8))

    sheet = Labelling(ClipFolder(tmp_path)).open_clip(0)[1].sheet(0, 0)

    height, width = cv2.imdecode(np.frombuffer(sheet, np.uint8), cv2.IMREAD_GRAYSCALE).shape
    assert (width / 10) / (height / 5) == 20


def keys_of(labelling):
    state = labelling.state()
    return dict(zip(state["classes"], state["keys"], strict=True))


def test_a_likely_typo_is_asked_about_until_it_is_answered(folder):
    labelling = Labelling(ClipFolder(folder))
    for clip, name in enumerate(("wave", "hug", "wave", "wvae")):
        labelling.give(GivenLabel(clip, name))
    assert labelling.state()["doubt"] == (3, "wvae", "wave")

    labelling.tell_apart("wvae", "wave")
    assert labelling.state()["doubt"] is None
    labelling.give(GivenLabel(4, "hugs"))
    assert Labelling(ClipFolder(folder)).state()["doubt"] == (4, "hugs", "hug")

    labelling.give(GivenLabel(4, "hug", "hugs", was_typo=True))
    assert [*keys_of(labelling)] == ["wave", "hug", "wvae"]


def test_a_training_does_not_ask_again_about_a_class_that_was_confirmed(folder):
    write_clip(folder / "2.avi", "right", 2)  # Identical clips would leave none to test.
    labelling = Labelling(ClipFolder(folder))
    for clip, name in enumerate(("wave", "hug", "wave", "hug", "waves", "hugs")):
        labelling.give(GivenLabel(clip, name))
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
        ClipFolder(folder).write_labels({number: ("down", "right")[number % 2]}, {})
    ClipFolder(folder).write_labels({0: ""}, {})
    write_clip(folder / "new.avi", "down")
    update_annotations("clips", {"adapter": "csv", "root": str(folder)})
    with (folder / "annotations.csv").open() as table:
        rows = {row["video"]: row for row in csv.DictReader(table)}
    assert [rows[f"{number}.avi"]["label"] for number in range(3)] == ["", "right", "down"]
    roles = {name: {row[f"split{split}"] for split in (1, 2)} for name, row in rows.items()}
    assert "test" in roles["1.avi"] | roles["3.avi"] | roles["5.avi"]
    assert (roles["0.avi"], roles["new.avi"]) == ({"train", "test"}, {"unlabelled"})


def test_clips_of_a_second_folder_are_labelled_for_the_same_model(folder):
    more = folder.with_name("others")
    write_clip(more / "new.avi", "down")
    clips = ClipFolder(folder, more)
    names = [clip.name for clip in clips.clips]
    clips.write_labels({names.index("0.avi"): "right"}, {})
    clips.write_labels({names.index(str(more / "new.avi")): "down"}, {})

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
    options = CsvOptions(root=str(tmp_path))
    (item,) = open_annotations(tmp_path / "day1.avi", options).items

    item.table.edit(item.path, [], [Entry(3, 4, "walk")])

    day1, _ = annotated_recordings(options)
    assert sorted(event[:3] for event in day1.events) == [(1, 2, "sit"), (3, 4, "walk")]


@pytest.mark.slow
def test_only_this_computer_with_the_word_is_answered(folder, served):
    address = served(answers(folder))
    with urlopen(address + "state") as answer:
        assert len(json.load(answer)["clips"]) == 8
    for asked in (
        Request(address.replace(WORD, "other") + "state"),
        Request(address + "state", headers={"Host": "elsewhere.example"}),
        # Too long for a label.
        Request(address + "add_class", b'{"name": "%s"}' % (b"x" * 20_000)),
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
