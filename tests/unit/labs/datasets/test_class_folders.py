import os
import shutil

import pytest

from pipelines.io.errors import ConfigError, DatasetError
from pipelines.labs.datasets.manual_labels import set_labels
from pipelines.labs.datasets.random_splits import update_annotations
from pipelines.labs.labelling.labelled_clips import ClipFolder
from pipelines.runner.datasets.catalog import list_videos
from tests.unit.labs.annotations.test_annotation_table import add
from tests.unit.labs.datasets.test_random_splits import rows


def classes(root, **keys):
    """Clips, class and recording of each, and what was said."""
    stanza = {"adapter": "csv", "root": str(root), **keys}
    said = "\n".join(update_annotations("mine", stanza))
    videos = list_videos("mine", stanza).videos
    return {(video.label, video.group) for video in videos}, said


def nested(root, outer, inner):
    add(root, *(f"{one}/{other}/{n}.mp4" for one in outer for other in inner for n in range(2)))


@pytest.mark.parametrize(
    "outer",
    [
        ["mouse1", "mouse2", "mouse3"],
        ["monday", "Tuesday"],
        ["2024-01-05", "2024-01-06"],
        ["cageA", "cageB"],
    ],
)
def test_a_folder_of_classes_in_each_of_a_row_is_noticed(tmp_path, outer):
    nested(tmp_path, outer, ["groom", "rear"])

    found, said = classes(tmp_path)

    assert found == {(label, name) for label in ("groom", "rear") for name in outer}
    assert "level 2" in said
    assert "class_folder" in said


def test_animals_and_days_may_both_stand_above_the_class(tmp_path):
    nested(tmp_path, ["mouse1/day1", "mouse1/day2", "mouse2/day1"], ["groom", "rear"])

    assert {label for label, _ in classes(tmp_path)[0]} == {"groom", "rear"}


@pytest.mark.parametrize("inner", [["day1", "day2"], ["monday", "tuesday"]])
def test_recordings_below_a_class_are_no_classes(tmp_path, inner):
    nested(tmp_path, ["wave", "point"], inner)

    found, said = classes(tmp_path)

    assert found == {(label, name) for label in ("wave", "point") for name in inner}
    assert "class_folder" not in said


def test_where_either_may_be_the_class_the_run_says_which_it_took(tmp_path):
    nested(tmp_path, ["anna", "ben"], ["wave", "point"])

    found, said = classes(tmp_path)
    assert {label for label, _ in found} == {"anna", "ben"}
    assert "1 is anna, ben; 2 is point, wave" in said

    # The table was drawn by the outer folders, and is drawn anew.
    found, said = classes(tmp_path, class_folder=2)
    assert found == {(label, name) for label in ("wave", "point") for name in ("anna", "ben")}
    assert classes(tmp_path, class_folder=2)[1] == ""
    with pytest.raises(ConfigError, match="class_folder"):
        classes(tmp_path, class_folder=3)


def test_corrected_classes_outlive_another_class_folder(tmp_path):
    nested(tmp_path, ["anna", "ben"], ["wave", "point"])
    classes(tmp_path)
    table = tmp_path / "annotations.csv"
    table.write_text(table.read_text().replace("anna/wave/0.mp4,anna", "anna/wave/0.mp4,jump"))

    assert "jump" in {label for label, _ in classes(tmp_path, class_folder=2)[0]}


def test_a_table_that_was_drawn_keeps_its_classes(tmp_path):
    nested(tmp_path, ["mouse1", "mouse2"], ["groom", "rear"])
    classes(tmp_path, class_folder=1)
    add(tmp_path, "mouse1/groom/new.mp4")

    found, said = classes(tmp_path)

    assert {label for label, _ in found} == {"mouse1", "mouse2"}
    assert "class_folder" in said


def test_folders_that_differ_in_capitals_are_one_class(tmp_path):
    add(tmp_path, *(f"{name}/{name}{n}.mp4" for name in ("Wave", "wave", "point") for n in "12"))

    found, said = classes(tmp_path)

    assert {label for label, _ in found} == {"wave", "point"}
    assert "Wave and wave" in said


def test_a_table_of_ones_own_is_found_beside_the_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    nested(tmp_path / "clips", ["monday"], ["morning", "noon"])
    rows = [f"monday/{day}/{n}.mp4,{'ab'[n]}" for day in ("morning", "noon") for n in (0, 1)]
    (tmp_path / "labels").mkdir()
    (tmp_path / "labels/mine.csv").write_text("\n".join(["video,label", *rows, ""]))

    found, _ = classes("clips", annotations="labels/mine.csv")
    assert {label for label, _ in found} == {"a", "b"}

    with pytest.raises(DatasetError, match=r"labels/mine\.csv"):
        classes("clips", annotations="labels/mien.csv")
    assert not (tmp_path / "clips/labels").exists()


def test_a_table_that_nobody_has_named_is_told(tmp_path):
    nested(tmp_path, ["wave", "point"], ["a"])
    (tmp_path / "labels.csv").write_text("video,label\nwave/a/0.mp4,jump\n")

    _, said = classes(tmp_path)

    assert "labels.csv is not read" in said


def test_a_table_of_other_videos_is_not_suggested(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    nested(tmp_path / "clips", ["wave", "point"], ["a"])
    nested(tmp_path / "others", ["jump"], ["a"])
    (tmp_path / "labels.csv").write_text("video,label\nothers/jump/a/0.mp4,jump\n")

    _, said = classes("clips")

    assert "labels.csv" not in said


def test_the_folder_above_the_one_that_was_meant_is_refused(tmp_path):
    nested(tmp_path, ["clips", "new"], ["hug", "kick"])

    with pytest.raises(ConfigError, match=f"{tmp_path}/clips"):
        classes(tmp_path)
    found, _ = classes(tmp_path, class_folder=1)
    assert {label for label, _ in found} == {"clips", "new"}


def test_the_folder_above_is_noticed_whatever_it_is_called(tmp_path):
    nested(tmp_path, ["Sommer"], ["hug", "kick"])
    (tmp_path / "unlabelled").mkdir()
    (tmp_path / "unlabelled/a.mp4").touch()

    with pytest.raises(ConfigError, match=f"{tmp_path}/Sommer"):
        classes(tmp_path)

    # Two classes, perhaps.
    (tmp_path / "neu").mkdir()
    for name in "ab":
        (tmp_path / f"neu/{name}.mp4").touch()
    assert f"{tmp_path}/Sommer" in classes(tmp_path)[1]


@pytest.mark.parametrize("part", ["train", "unlabelled"])
def test_folders_of_a_part_are_no_reason_to_doubt(tmp_path, part):
    nested(tmp_path, [part], ["hug", "kick"])
    if part == "unlabelled":
        nested(tmp_path, ["hug", "kick"], ["1"])

    found, said = classes(tmp_path)

    assert {label for label, _ in found} - {None} == {"hug", "kick"}
    assert "Ctrl-C" not in said


def test_a_class_alone_may_have_folders_of_recordings(tmp_path):
    nested(tmp_path, ["hug"], ["day 1", "day 2"])
    (tmp_path / "kick").mkdir()
    for name in "ab":
        (tmp_path / f"kick/{name}.mp4").touch()

    found, _ = classes(tmp_path)

    assert {label for label, _ in found} == {"hug", "kick"}


def test_labels_in_a_workbook_are_told(tmp_path):
    nested(tmp_path, ["a"], ["b"])
    (tmp_path / "Classes.xlsx").write_bytes(b"PK\x03\x04")

    with pytest.raises(DatasetError, match=r"Classes\.xlsx is not read; .* 'CSV UTF-8'"):
        classes(tmp_path)


def test_a_clip_that_is_gone_is_named_and_left_out_of_the_draw(tmp_path):
    names = [f"{label}{number}" for label in "ab" for number in range(5)]
    add(tmp_path, *(f"{name}.mp4" for name in names if name != "b0"))
    rows = [f"{name}.mp4,{name[0]}" for name in names]
    (tmp_path / "annotations.csv").write_text("\n".join(["video,label", *rows, ""]))

    _, said = classes(tmp_path)

    assert "b0.mp4" in said
    lines = (tmp_path / "annotations.csv").read_text().splitlines()
    assert lines[0].endswith("split5")
    assert lines[6] == "b0.mp4,b,,,,,,"
    tested = [[row.split(",")[3 + split] for row in lines[1:]] for split in range(5)]
    assert min(column.count("test") for column in tested) == 1


def test_a_backup_within_the_folder_is_left_out(tmp_path):
    nested(tmp_path, ["wave", "point"], ["a"])
    shutil.copytree(tmp_path, tmp_path / "2025/backup", ignore=lambda *_: ["2025"])

    found, said = classes(tmp_path)

    assert {label for label, _ in found} == {"wave", "point"}
    assert "4 duplicates" in said
    assert "2025/backup" in said


def test_classes_that_hold_the_same_clips_are_told(tmp_path):
    nested(tmp_path, ["wave"], ["a"])
    shutil.copytree(tmp_path / "wave", tmp_path / "Kopie von wave")

    with pytest.raises(DatasetError, match=r"two classes: .*Kopie von wave/a/0\.mp4 and wave/a"):
        classes(tmp_path)


@pytest.mark.parametrize("name", ["wave/1.tif", "wave.zip"])
def test_the_error_for_a_folder_without_videos_names_its_files(tmp_path, name):
    add(tmp_path, name)

    with pytest.raises(DatasetError, match=rf"found no video: .*{name}"):
        classes(tmp_path)


@pytest.mark.parametrize(
    "names",
    [
        *(s.split() for s in ("day1 day2", "monday friday", "s_1 s_2", "rat90 rat312")),
        *(s.split() for s in ("5jan 6jan", "Session01 Session02", "cameraA cameraB")),
        *(s.split() for s in ("2026-01-05 2026-01-06", "100CANON 101CANON", "wt_fly1 wt_fly2")),
    ],
)
def test_a_series_of_folders_is_classes_only_by_the_setting(tmp_path, names):
    add(tmp_path, *(f"{name}/{n}.mp4" for name in names for n in range(3)))
    with pytest.raises(DatasetError, match="class_folder: 1"):
        classes(tmp_path)
    assert not ClipFolder(tmp_path).read_labels()
    add(tmp_path, f"{names[0]}/new.mp4", "day3/0.mp4" if "day1" in names else "0.mp4")
    folder = ClipFolder(tmp_path)
    assert not folder.read_labels()
    folder.write_labels({0: "typed"}, {})
    with pytest.raises(DatasetError, match="class_folder: 1"):
        classes(tmp_path)

    assert {label for label, _ in classes(tmp_path, class_folder=1)[0]} >= {*names, "typed"}


@pytest.mark.parametrize(
    "names",
    [
        *(s.split() for s in ("class1 class2", "0 1", "step_1 step_2", "Score1 Score2")),
        *(s.split() for s in ("turn_l turn_r", "2pt 3pt", "turn_90 turn_180")),
        *(s.split() for s in ("activity1 activity2", "stage1 stage2", "severity_0 severity_1")),
        *(s.split() for s in ("type_a type_b", "c0 c1", "A001 A002", "1 2", "fly_l fly_r")),
    ],
)
def test_other_numbered_folders_are_classes(tmp_path, names):
    add(tmp_path, *(f"{name}/{n}.mp4" for name in names for n in range(3)))
    assert {label for label, _ in classes(tmp_path)[0]} == {*names}


@pytest.mark.parametrize("word", ["activity", "stage"])
def test_numbered_classes_may_have_folders_of_persons(tmp_path, word):
    add(tmp_path, *(f"{word}{n % 2 + 1}/person{n // 2}/1.mp4" for n in range(8)))

    assert {label for label, _ in classes(tmp_path)[0]} == {f"{word}1", f"{word}2"}


@pytest.mark.parametrize("moved", ["*/*.mp4", "*/[01].mp4"])
def test_class_folders_may_move_below_folders_of_animals(tmp_path, moved):
    add(tmp_path, *(f"{name}/{n}.mp4" for name in ("groom", "rear") for n in range(4)))
    classes(tmp_path)
    for path in [*tmp_path.glob(moved)]:
        os.renames(path, tmp_path / f"mouse{int(path.stem) % 2}" / path.relative_to(tmp_path))

    assert {label for label, _ in classes(tmp_path)[0]} == {"groom", "rear"}


@pytest.mark.parametrize(
    ("early", "later"),
    [
        ("groom/a rear/a", "groom rear"),
        ("groom/a rear/a", "groom rear sniff walk"),
        ("class1/a class2/a", "class1 class2"),
    ],
)
def test_opening_too_few_clips_for_labelling_decides_no_class(tmp_path, early, later):
    add(tmp_path, *(f"{name}.mp4" for name in early.split()))
    for _ in range(2):
        assert not ClipFolder(tmp_path).read_labels()
    add(tmp_path, *(f"{name}/{n}.mp4" for name in later.split() for n in range(3)))

    assert {label for label, _ in classes(tmp_path)[0]} == {*later.split()}
    assert all(row["label"] == clip.split("/")[0] for clip, row in rows(tmp_path).items())


@pytest.mark.parametrize(("name", "typed"), [("raw", ""), ("100CANON", ""), ("mine", "groom")])
def test_a_folder_of_clips_to_label_stays_one_beside_new_classes(tmp_path, name, typed):
    add(tmp_path, f"{name}/a.mp4", f"{name}/b.mp4")
    ClipFolder(tmp_path)
    add(tmp_path, f"{name}/c.mp4")
    set_labels(tmp_path, ClipFolder(tmp_path).table, {f"{name}/a.mp4": typed})
    add(tmp_path, *(f"{folder}/{n}.mp4" for folder in (name, "groom", "rear") for n in range(3)))

    assert {*ClipFolder(tmp_path).read_labels().values()} == {"groom", "rear"}


@pytest.mark.parametrize("is_sorted", [False, True])
def test_an_inbox_does_not_become_a_class(tmp_path, is_sorted):
    add(tmp_path, *(f"inbox/{n}.mp4" for n in range(8)))
    ClipFolder(tmp_path)
    for number in range(6):
        clip = f"{('groom', 'rear')[number % 2]}/{number}.mp4"
        if is_sorted:
            os.renames(tmp_path / f"inbox/{number}.mp4", tmp_path / clip)
        else:
            add(tmp_path, clip)

    assert {*ClipFolder(tmp_path).read_labels().values()} == {"groom", "rear"}


@pytest.mark.parametrize("is_sorted", [False, True])
def test_an_inbox_stays_one_while_classes_appear_one_by_one(tmp_path, is_sorted):
    add(tmp_path, *(f"inbox/{n}.mp4" for n in range(8)))
    ClipFolder(tmp_path)
    if is_sorted:
        os.renames(tmp_path / "inbox/0.mp4", tmp_path / "groom/9.mp4")
        ClipFolder(tmp_path)
    for name in ("groom", "rear"):
        add(tmp_path, *(f"{name}/{n}.mp4" for n in range(3)))
        labels = ClipFolder(tmp_path).read_labels()

    assert {*labels.values()} == {"groom", "rear"}


def test_an_early_correction_keeps_the_classes_of_numbered_folders(tmp_path):
    names = "tree", "cobra", "warrior2"
    add(tmp_path, *(f"{name}/a.mp4" for name in names))
    set_labels(tmp_path, ClipFolder(tmp_path).table, {"tree/a.mp4": "cobra"})
    add(tmp_path, *(f"{name}/{n}.mp4" for name in names for n in range(3)))

    assert {*ClipFolder(tmp_path).read_labels().values()} == {*names}


@pytest.mark.parametrize("rounds", [["day*"], ["day1", "day[23]"]])
def test_the_clips_of_days_may_be_sorted_into_class_folders(tmp_path, rounds):
    add(tmp_path, *(f"day{day}/{n}.mp4" for day in (1, 2, 3) for n in range(4)))
    for days in rounds:
        ClipFolder(tmp_path)
        for path in [*tmp_path.glob(f"{days}/*.mp4")]:
            os.renames(path, path.parent / ("groom", "rear")[int(path.stem) % 2] / path.name)
    classes(tmp_path)

    for clip, row in rows(tmp_path).items():
        assert [row["group"], row["label"]] == clip.split("/")[:2]
