"""What people type is taken, and outlives whoever writes the same table."""

import threading
from pathlib import Path

import pytest

from pipelines.io.errors import DatasetError
from pipelines.labs.datasets import manual_labels
from pipelines.labs.datasets.manual_labels import add_labels, write_label_table
from pipelines.labs.datasets.random_splits import update_annotations
from pipelines.runner.datasets.catalog import list_videos
from tests.unit.labs.annotations.test_annotation_table import add
from tests.unit.labs.datasets.test_random_splits import rows

pytestmark = pytest.mark.portable


@pytest.fixture
def here(tmp_path, monkeypatch):
    """Labelled clips in `clips`, others in `pool`."""
    monkeypatch.chdir(tmp_path)
    add(tmp_path, *(f"clips/{label}/{n}.mp4" for label in ("wave", "point") for n in range(4)))
    add(tmp_path, *(f"pool/{n}.mp4" for n in range(9)))
    return tmp_path


def labels(text, name="typed.csv"):
    Path(name).write_text(text)
    return Path(name)


def update():
    return update_annotations("mine", {"adapter": "csv", "root": "clips"})


def known():
    videos = list_videos("mine", {"adapter": "csv", "root": "clips"}).videos
    return {video.path: video.label for video in videos}


@pytest.mark.usefixtures("here")
def test_labels_are_taken_however_they_were_typed():
    update()
    typed = "sep=;\nFile;Class\npool\\0.mp4;WAVE\nclips\\wave\\1.mp4;Point\npool/gone.mp4;wave\n"

    said = "\n".join(add_labels(labels(typed), Path("clips")))
    next_said = update()

    found = known()
    assert f"{len(found)} clips" in next_said[0]
    assert (found["../pool/0.mp4"], found["wave/1.mp4"]) == ("wave", "point")
    assert "pool/gone.mp4" in said


@pytest.mark.usefixtures("here")
def test_two_labels_for_one_clip_are_asked_for():
    update()

    with pytest.raises(DatasetError, match="line 3"):
        add_labels(labels("video,label\npool/1.mp4,wave\npool/1.mp4,point\n"), Path("clips"))


@pytest.mark.slow
@pytest.mark.usefixtures("here")
def test_labels_that_several_people_give_at_once_are_all_there():
    Path("clips/annotations.csv").write_text(
        "video,label,split1\nwave/0.mp4,wave,train\npoint/0.mp4,point,test\n"
    )
    files = [labels(f"video,label\npool/{n}.mp4,wave\n", f"{n}.csv") for n in range(8)]
    threads = [threading.Thread(target=add_labels, args=(file, Path("clips"))) for file in files]

    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()

    assert {f"../pool/{n}.mp4" for n in range(8)} < known().keys()


@pytest.mark.slow
@pytest.mark.parametrize("work", [update, lambda: add_labels(Path("typed.csv"), Path("clips"))])
def test_what_is_saved_while_a_table_is_changed_stays(here, monkeypatch, work):
    update()
    table = here / "clips/annotations.csv"
    labels("video,label\npool/0.mp4,wave\n")
    add(here, "clips/wave/new.mp4")
    saved = iter([table.read_text().replace("wave/1.mp4,wave", "wave/1.mp4,point")])

    def check(path, digest, usual=manual_labels.check_unedited):
        for text in saved:
            table.write_text(text)
        usual(path, digest)

    monkeypatch.setattr("pipelines.labs.datasets.manual_labels.check_unedited", check)
    monkeypatch.setattr("pipelines.labs.datasets.follow_clips.check_unedited", check)
    work()
    update()

    assert known()["wave/1.mp4"] == "point"
    assert "wave/new.mp4" in known()


@pytest.mark.usefixtures("here")
def test_a_table_that_is_open_in_a_spreadsheet_is_not_written():
    update()
    before = Path("clips/annotations.csv").read_bytes()
    Path("clips/.~lock.annotations.csv#").touch()

    with pytest.raises(DatasetError, match="LibreOffice"):
        add_labels(labels("video,label\npool/0.mp4,wave\n"), Path("clips"))
    assert Path("clips/annotations.csv").read_bytes() == before


@pytest.mark.usefixtures("here")
def test_what_was_typed_into_the_next_clips_to_label_stays():
    table = Path("next.csv")
    clips = [{"video": f"pool/{n}.mp4", "guess": "wave"} for n in range(3)]
    write_label_table(table, clips, [])
    text = table.read_text("utf-8-sig").replace(",", ";").splitlines()
    # Taken already, a label, a remark alone.
    typed = [f"{text[0]};note", "pool/0.mp4;point;wave;", "pool/1.mp4;point;wave;sure"]
    table.write_text("\n".join([*typed, "pool/2.mp4;;wave;dark", ""]))

    clips = [{"video": f"pool/{n}.mp4", "guess": "point"} for n in (2, 5)]
    write_label_table(table, clips, [str(Path("pool/0.mp4").absolute())])

    assert table.read_text().splitlines() == [
        "video;label;guess;note",
        "pool/2.mp4;;point;dark",
        "pool/5.mp4;;point;",
        "pool/1.mp4;point;wave;sure",
    ]


@pytest.mark.usefixtures("here")
def test_a_planned_run_writes_nothing_beside_the_clips():
    before = sorted(Path("clips").rglob("*"))
    stanza = {"adapter": "csv", "root": "clips"}
    copy = Path("scratch/mine.csv").absolute()

    update_annotations("mine", stanza, copy)

    assert sorted(Path("clips").rglob("*")) == before
    planned = list_videos("mine", {**stanza, "annotations": str(copy)})
    update()
    assert planned == list_videos("mine", stanza)
    # Nothing more is to be done.
    update_annotations("mine", stanza, copy)
    assert not copy.exists()


def test_a_table_keeps_what_people_did_to_it(here):
    text = "Anna's table\n\nVideo;Label;Remark\nwave\\1.mp4;Wave;=1+1\npoint/1.mp4;point;\n"
    text += "wave/2.mp4;wave;ü\npoint/2.mp4;point;\n"
    table = here / "clips/annotations.csv"
    table.write_text(text, encoding="utf-16")

    update()

    first, second, header, row, *_ = table.read_text("utf-16").splitlines()
    assert (first, second) == ("Anna's table", "")
    assert header == "Video;Label;Remark;group;split1;split2"
    assert row.startswith("wave\\1.mp4;Wave;'=1+1;;")
    assert ["Wave and wave" in note for note in update()] == [True]


@pytest.mark.usefixtures("here")
def test_each_run_names_a_misfiled_clip_unless_its_label_was_given_by_hand():
    update()
    table = Path("clips/annotations.csv")
    manual_labels.set_labels(Path("clips"), table, {"wave/0.mp4": "point"})
    add_labels(labels("video,label\nclips/wave/1.mp4,point\n"), Path("clips"))
    Path("clips/wave/2.mp4").rename("clips/point/7.mp4")
    table.write_text(table.read_text().replace("wave/2.mp4", "point/7.mp4"))
    Path("clips/wave/0.mp4").rename("clips/wave/9.mp4")
    update()

    messages = "\n".join(update())

    assert known()["point/7.mp4"] == "wave"
    assert [name in messages for name in ("7.mp4", "9.mp4", "1.mp4")] == [True, False, False]


@pytest.mark.usefixtures("here")
@pytest.mark.parametrize("is_generated", [True, False])
def test_labelling_changes_no_role(is_generated):
    table = Path("clips/annotations.csv")
    if not is_generated:
        lines = ["wave/0.mp4,wave,test,unlabelled", "wave/1.mp4,wave,train,test"]
        lines += ["point/0.mp4,point,train,", "point/1.mp4,point,unlabelled,unlabelled"]
        table.write_text("\n".join(["video,label,split1,split2", *lines]))
    update()
    before = rows(Path("clips"))

    for clip, row in before.items():
        for label in ("", "jump", row["label"]):
            manual_labels.set_labels(Path("clips"), table, {clip: label})
            update()

    assert rows(Path("clips")) == before


@pytest.mark.usefixtures("here")
def test_a_label_that_means_a_missing_value_is_named():
    update()

    lines = add_labels(labels("video,label\nwave/1.mp4,n/a\nwave/2.mp4,point\n"), Path("clips"))

    assert "n/a" in lines[-1]


@pytest.mark.usefixtures("here")
def test_a_first_label_in_a_users_table_gives_the_role_of_the_group():
    table = Path("clips/annotations.csv")
    lines = ["wave/0.mp4,wave,ann,test", "wave/1.mp4,,ann,unlabelled", "wave/2.mp4,,ben,"]
    table.write_text("\n".join(["video,label,group,split1", *lines]))

    add_labels(labels("video,label\nwave/1.mp4,wave\nwave/2.mp4,wave\n"), Path("clips"))

    assert [row["split1"] for row in rows(Path("clips")).values()] == ["test", "test", "train"]
