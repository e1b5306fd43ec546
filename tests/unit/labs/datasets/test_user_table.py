"""Renaming clips never changes a user-written table, nor gives a row to another known video."""

import os
from pathlib import Path

import pytest

from pipelines.io.errors import DatasetError
from pipelines.labs.datasets.clip_labels import read_clip_labels
from pipelines.labs.datasets.clip_record import index_path
from pipelines.labs.labelling.labelled_clips import ClipFolder
from pipelines.settings.datasets import CsvOptions
from tests.unit.labs.datasets.test_follow_clips import (  # noqa: F401 - fixtures
    ROOT,
    TABLE,
    by_content,
    clips,
    in_project,
    save,
    swap,
    update,
)
from tests.unit.labs.datasets.test_random_splits import edit, rows

pytestmark = pytest.mark.usefixtures("clips")


def write_table(suffix=".mp4"):
    """Write a true table of the clips, as a user's script would, and train."""
    save(
        {
            "video": f"{path.parent.name}/{path.stem}{suffix}",
            "label": path.parent.name,
            "mouse": Path(path.read_text()).stem,
        }
        for path in sorted(ROOT.glob("*/*.mp4"))
    )
    update()
    return TABLE.read_bytes()


def copies():
    return [*ROOT.glob("*corrected*")]


def shift():
    for n in range(5):
        (ROOT / f"hug/{n + 1}.mp4").replace(ROOT / f"hug/{n}.mp4")


def insert():
    for n in reversed(range(6)):
        (ROOT / f"hug/{n}.mp4").replace(ROOT / f"hug/{n + 1}.mp4")
    (ROOT / "hug/0.mp4").write_text("new")


def swap_in_two_runs():
    (ROOT / "hug/0.mp4").rename("away")
    update()
    (ROOT / "hug/1.mp4").rename(ROOT / "hug/0.mp4")
    Path("away").rename(ROOT / "hug/1.mp4")


def replace_by_unlisted():
    (ROOT / "hug/blurred.mp4").write_text("blurred")
    update()
    (ROOT / "hug/blurred.mp4").replace(ROOT / "hug/0.mp4")


@pytest.mark.slow
@pytest.mark.parametrize("suffix", [".mp4", ""])
@pytest.mark.parametrize("rename", [shift, insert, swap_in_two_runs, replace_by_unlisted])
def test_rows_of_other_videos_are_refused_and_the_copy_corrects_them(rename, suffix):
    before = write_table(suffix)
    rename()
    for _ in range(2):
        with pytest.raises(DatasetError, match="corrected"):
            update()
    assert TABLE.read_bytes() == before
    (copy,) = copies()
    copy.replace(TABLE)
    update()

    labelled = read_clip_labels(CsvOptions(root=str(ROOT)))
    assert len(labelled) == (11 if rename in (shift, replace_by_unlisted) else 12)
    assert all(clip.path.read_text() == f"{clip.label}/{clip.group}.mp4" for clip in labelled)
    assert not copies()


def test_a_table_that_was_written_again_is_accepted():
    write_table()
    shift()
    write_table()
    assert [rows(ROOT)[f"hug/{n}.mp4"]["group"] for n in range(5)] == [*"12345"]


def test_row_numbers_need_not_move_with_their_videos():
    def write_numbered():
        paths = enumerate(sorted(ROOT.glob("*/*.mp4")))
        save(
            {"row": str(n), "video": path.relative_to(ROOT).as_posix(), "label": path.parent.name}
            for n, path in paths
        )
        update()

    write_numbered()
    shift()
    write_numbered()
    assert len(by_content()) == 11


def export(day, column="mouse", corrected=""):
    """Write a true table with a date, in which one video may have another label."""
    save(
        {
            "video": path.relative_to(ROOT).as_posix(),
            "label": "wave" if path.read_text() == corrected else path.parent.name,
            column: Path(path.read_text()).stem,
            "exported": day,
        }
        for path in sorted(ROOT.glob("*/*.mp4"))
    )


@pytest.mark.slow
@pytest.mark.parametrize("column", ["mouse", "note"])
@pytest.mark.parametrize("corrected", ["", "hug/2.mp4"])
@pytest.mark.parametrize("rename", [shift, insert])
def test_a_new_export_may_have_another_date_and_a_corrected_label(rename, corrected, column):
    export("Monday", column)
    update()
    rename()
    export("Tuesday", column, corrected)
    assert ("was hug/2.mp4" in update()) == bool(corrected)
    assert by_content()["hug/2.mp4"]["label"] == ("wave" if corrected else "hug")


def test_a_stale_column_of_subjects_is_refused():
    export("Monday")
    update()
    export("Tuesday")
    shift()
    with pytest.raises(DatasetError, match="other videos"):
        update()


def test_updated_rows_of_one_class_excuse_no_stale_ones_of_another():
    write_table()
    shift()
    export("Tuesday")
    swap("kick/0.mp4", "kick/1.mp4")
    with pytest.raises(DatasetError, match=r"kick/0\.mp4 was"):
        update()


def replace_by(name):
    (ROOT / name).write_text("other content")
    update()
    (ROOT / name).replace(ROOT / "hug/1.mp4")


@pytest.mark.parametrize("stem", ["1_original", "1 - Trim", "cropped_1", "1_720p", "1_H264_30fps"])
def test_a_version_of_a_clip_may_replace_it(stem):
    before = write_table()
    replace_by(f"hug/{stem}.mp4")
    assert "hug/1.mp4 (label hug, group 1)" in update()
    assert (TABLE.read_bytes(), copies()) == (before, [])


@pytest.mark.parametrize("name", ["hug/11", "hug/1_2", "hug/1b", "hug/1_cam2", "kick/1_original"])
def test_a_similar_name_is_another_video(name):
    write_table()
    replace_by(f"{name}.mp4")
    with pytest.raises(DatasetError, match="other videos"):
        update()


def test_an_edited_table_gets_no_copy():
    write_table()
    shift()
    edit(ROOT, "hug/2.mp4,hug", "hug/2.mp4,kick")
    with pytest.raises(DatasetError, match="other videos"):
        update()
    assert not copies()


def test_all_commands_refuse_swapped_folders_until_the_user_confirms_the_rows():
    before = write_table()
    swap("hug", "kick")
    with pytest.raises(DatasetError, match="other videos"):
        update(Path("dry.csv"))
    with pytest.raises(DatasetError, match="other videos"):
        read_clip_labels(CsvOptions(root=str(ROOT)))
    assert not copies()
    with pytest.raises(DatasetError, match=index_path(ROOT, TABLE).name):
        ClipFolder(ROOT)
    index_path(ROOT, TABLE).unlink()
    update()
    assert TABLE.read_bytes() == before


def test_a_new_name_is_offered_in_a_copy_that_is_never_overwritten():
    before, entries = write_table(), by_content()
    (ROOT / "hug/0.mp4").rename(ROOT / "hug/first.mp4")
    assert "hug/0.mp4 -> hug/first.mp4" in update()
    (copy,) = copies()
    copy.write_bytes(edited := copy.read_bytes() + b"\n")
    update()
    assert (TABLE.read_bytes(), copy.read_bytes()) == (before, edited)
    copy.replace(TABLE)
    assert (update(), by_content()) == ("", entries)


def test_converted_clips_are_named_once_and_keep_their_rows():
    before = write_table()
    os.renames(ROOT / "hug/0.mp4", ROOT / "rejected/0.mp4")
    (ROOT / "hug/1.mp4").rename(ROOT / "hug/1_original.mp4")
    (ROOT / "hug/1.mp4").write_text("trimmed")

    assert "hug/1.mp4 (label hug, group 1)" in update()
    assert "hug/1.mp4" not in update()
    assert (TABLE.read_bytes(), copies()) == (before, [])
