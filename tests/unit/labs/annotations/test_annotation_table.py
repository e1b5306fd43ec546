import os
import unicodedata
from pathlib import Path

import pytest

from pipelines.io.errors import DatasetError
from pipelines.labs.annotations.annotation_table import read_annotations
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.datasets.csv_adapter import annotated_recordings, list_videos
from pipelines.settings.datasets import CsvOptions
from pipelines.video.video_files import WINDOWS_DRIVES


def add(root, *names):
    for name in names:
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(name)


@pytest.fixture
def root(tmp_path, monkeypatch):
    """Folder `clips` with two clips, seen from the folder above."""
    monkeypatch.chdir(tmp_path)
    add(tmp_path / "clips", "wave/1.mp4", "point/2.mp4")
    return Path("clips")


def clips(root, text, table="annotations.csv"):
    (root / table).parent.mkdir(exist_ok=True)
    (root / table).write_text(text)
    return [(row.clip, row.is_there) for row in read_annotations(root, root / table).rows]


@pytest.mark.parametrize(
    "header",
    [
        "video,label",
        "Video,LABEL",
        "filepath,label",
        "file name,class",
        "path,Behaviour",
        "Dateiname,Klasse",
        "Video,Verhalten",
        "Vidéo,Geste",
    ],
)
def test_columns_are_known_by_the_names_that_people_use(root, header):
    (root / "annotations.csv").write_text(f"{header}\nwave/1.mp4,wave\n")

    (row,) = read_annotations(root, root / "annotations.csv").rows
    assert (row.clip, row.values["label"]) == ("wave/1.mp4", "wave")


def test_a_question_mark_is_no_class(root):
    (root / "annotations.csv").write_text("video,label\nwave/1.mp4,?\n")

    table = read_annotations(root, root / "annotations.csv")

    assert table.by_clip()["wave/1.mp4"]["label"] == ""
    # What somebody has typed stays in the file.
    assert table.changed(table.by_clip())[0]["label"] == "?"


def test_two_columns_that_may_be_meant_are_asked_for(root):
    (root / "annotations.csv").write_text("path,file,label\nwave/1.mp4,1.mp4,wave\n")

    with pytest.raises(DatasetError, match="video are missing; found path, file, label"):
        read_annotations(root, root / "annotations.csv")


@pytest.mark.parametrize(
    "path",
    [
        "wave/1.mp4",
        "./wave/../wave/1.mp4",
        r"wave\1.mp4",
        '"""wave\\1.mp4"""',
        "Wave/1.MP4",
        "wave/1",
        "clips/wave/1.mp4",
        "../clips/wave/1.mp4",
        "{here}/clips/wave/1.mp4",
        "file://{here}/clips/wave/1.mp4",
    ],
)
def test_a_clip_is_found_however_its_path_was_written(root, path):
    found = clips(root, f"video,label\n{path.format(here=os.getcwd())},wave\n")  # noqa: PTH109

    assert found == [("wave/1.mp4", True)]


def test_names_from_macos_are_those_that_people_type(root):
    decomposed = unicodedata.normalize("NFD", "drücken/ä.mp4")
    add(root, decomposed)

    assert clips(root, "video,label\ndrücken/ä.mp4,wave\n") == [(decomposed, True)]


def test_paths_may_begin_beside_the_table(root):
    found = clips(root, "video,label\n../wave/1.mp4,wave\n", "labels/mine.csv")

    assert found == [("wave/1.mp4", True)]


def test_of_several_files_that_may_be_meant_none_is_taken(root):
    add(root, "wave/a.mp4", "wave/A.mp4", "wave/b.mp4", "wave/b.avi")

    assert clips(root, "video,label\nWave/A.MP4,wave\nwave/b,wave\n") == [
        ("Wave/A.MP4", False),
        ("wave/b", False),
    ]


@pytest.mark.parametrize("text", ["1.mp4", "1", "C:\\films\\wave\\1.avi", "/v/wave/1.mp4"])
def test_clips_are_found_that_other_programs_call_otherwise(root, text):
    table = f"video,label\n{text},wave\npoint/2.mp4,point\n"

    assert clips(root, table) == [("wave/1.mp4", True), ("point/2.mp4", True)]


@pytest.mark.parametrize("text", ["jump/1.mp4", "jump/2.mp4", "2.mp4"])
def test_a_missing_clip_is_none_of_another_class_or_row(root, text):
    rows = clips(root, f"video,label\n{text},jump\npoint/2.mp4,point\n")

    assert rows == [(text, False), ("point/2.mp4", True)]


def test_clips_that_are_gone_from_a_generated_table_stay_so(root):
    (root / ".annotations.csv.drawn").touch()

    assert clips(root, "video,label\n1.mp4,wave\n") == [("1.mp4", False)]


def test_drives_of_windows_are_found_from_linux_within_it(root, monkeypatch):
    monkeypatch.setattr("pipelines.video.video_files.WINDOWS_DRIVES", str(root.absolute()))
    add(root, "d/films/3.mp4")

    assert WINDOWS_DRIVES == "/mnt"
    assert clips(root, "video,label\nD:\\films\\3.mp4,wave\n") == [("d/films/3.mp4", True)]


@pytest.mark.parametrize(
    ("written", "roles"),
    [
        (["train", "Test"], ["train", "test"]),
        (["training", "val"], ["train", "test"]),
        # Of zamba: what it validates on is trained on here, and other clips are held out.
        (["train", "val", "holdout"], ["train", "train", "test"]),
        (["TRAIN", "Held-out", "Unlabeled", "NaN"], ["train", "test", "unlabelled", None]),
    ],
)
def test_roles_are_known_by_the_names_that_people_use(root, written, roles):
    add(root, *(f"{number}.mp4" for number in range(4)))
    rows = [f"{number}.mp4,wave,{role}" for number, role in enumerate(written)]
    (root / "annotations.csv").write_text("\n".join(["filepath,label,split", *rows]))

    videos = list_videos(root, CsvOptions(root="clips")).videos

    found = {video.path: video.roles.get("split") for video in videos}
    assert [found.get(f"{number}.mp4") for number in range(len(roles))] == roles


def test_spellings_of_a_class_or_a_recording_are_one(root):
    names = ["wave", "Wave", "WAVE ", "wave.", "1", "1.0", "01", "hand  shake", "hand shake"]
    add(root, *(f"{number}.mp4" for number in range(len(names))))
    rows = [f"{number}.mp4,{name},{name},train" for number, name in enumerate(names)]
    (root / "annotations.csv").write_text("\n".join(["video,label,group,split1", *rows]))

    videos = list_videos(root, CsvOptions(root="clips")).videos

    expected = ["wave"] * 4 + ["1"] * 3 + ["hand shake"] * 2
    assert [video.label for video in videos] == [video.group for video in videos] == expected


@pytest.mark.parametrize(
    "header",
    [
        "start,end",
        "Start (s),Stop (s)",
        "start_time,end_time",
        "Von,Bis",
        "Beginn,Ende",
        "begin,duration",
    ],
)
def test_times_of_events_are_not_taken_for_whole_recordings(root, header):
    text = f"video;label;{header.replace(',', ';')}\nwave/1.mp4;wave;12,5;0:14\n"
    (root / "annotations.csv").write_text(text)

    listing = list_videos(root, CsvOptions(root="clips"))
    (recording,) = (one for one in annotated_recordings(CsvOptions(root="clips")) if one.events)

    assert {video.label for video in listing.videos} == {None}
    end = 26.5 if "duration" in header else 14
    assert recording.events == (Event(12.5, end, "wave"),)


@pytest.mark.parametrize("text", ["old_start,old_end\nwave/1.mp4,wave,1,2", "start,end\na,b,,"])
def test_other_columns_are_no_times(root, text):
    (root / "annotations.csv").write_text(f"video,label,{text}\n")

    assert len(read_annotations(root, root / "annotations.csv").rows) == 1
    assert not annotated_recordings(CsvOptions(root="clips"))


def test_names_that_a_spreadsheet_has_rounded_are_not_taken_for_one_clip(tmp_path):
    for number in (1, 2):
        (tmp_path / f"2025040301010{number}.mp4").touch()
    (tmp_path / "annotations.csv").write_text("video,label\n2.02504E+13,a\n2.02504E+13,b\n")
    with pytest.raises(DatasetError, match="spreadsheet"):
        read_annotations(tmp_path, tmp_path / "annotations.csv")
