import csv
import shutil
from collections import Counter
from pathlib import Path

import pytest

from pipelines.io.errors import ConfigError, DatasetError
from pipelines.labs.annotations.annotation_table import record_path
from pipelines.labs.datasets import folds
from pipelines.labs.datasets.manual_labels import add_labels
from pipelines.labs.datasets.random_splits import update_annotations
from pipelines.runner.datasets.catalog import list_videos, split_names

SPLITS = [f"split{number}" for number in range(1, 6)]


@pytest.fixture
def clips(tmp_path):
    """Ten clips of each of three classes, in folders."""
    add(tmp_path, *(f"{label}/{n}.mp4" for label in ("hug", "kick", "push") for n in range(10)))
    return tmp_path


def add(root, *names):
    for name in names:
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(name, encoding="utf-8")


def stanza(root, **keys):
    return {"adapter": "csv", "root": str(root), **keys}


def update(root, **keys):
    return "\n".join(update_annotations("mine", stanza(root, **keys)))


def assert_only_misfiled(messages, clip):
    (message,) = messages.splitlines()
    assert f"{clip} (label" in message


def rows(root, table="annotations.csv"):
    with (root / table).open(encoding="utf-8-sig", newline="") as source:
        return {row["video"]: row for row in csv.DictReader(source)}


def roles(row):
    return Counter(value for name, value in row.items() if name.startswith("split"))


def edit(root, old, new):
    path = root / "annotations.csv"
    text = path.read_text()
    assert old in text
    path.write_text(text.replace(old, new, 1))


def test_every_clip_is_tested_once_and_classes_are_spread_evenly(clips):
    said = update(clips)

    table = rows(clips)
    assert len(table) == 30
    assert all(roles(row) == {"test": 1, "train": 4} for row in table.values())
    for split in SPLITS:
        tested = Counter(row["label"] for row in table.values() if row[split] == "test")
        assert tested == {"hug": 2, "kick": 2, "push": 2}
    assert "annotations.csv" in said
    assert split_names("mine", stanza(clips)) == tuple(SPLITS)
    assert len(list_videos("mine", stanza(clips)).videos) == 30


def test_few_clips_give_fewer_splits_and_a_class_with_one_is_never_tested(tmp_path):
    add(
        tmp_path, *(f"{label}/{n}.mp4" for label in ("hug", "kick") for n in range(3)), "push/0.avi"
    )

    said = update(tmp_path)

    table = rows(tmp_path)
    assert split_names("mine", stanza(tmp_path)) == ("split1", "split2", "split3")
    assert roles(table["push/0.avi"]) == {"train": 3}
    assert "push (1)" in said


def test_many_clips_give_one_split(clips, monkeypatch):
    monkeypatch.setattr(folds, "MANY_CLIPS", 20)
    update(clips)
    add(clips, *(f"hug/new{n}.mp4" for n in range(10)))
    update(clips)

    table = rows(clips)
    assert split_names("mine", stanza(clips)) == ("split1",)
    tested = Counter(row["label"] for row in table.values() if row["split1"] == "test")
    assert tested == {"hug": 4, "kick": 2, "push": 2}


@pytest.mark.parametrize("recording", ["", r"^\w+/(day\d)"])
def test_clips_of_one_recording_stay_together(tmp_path, recording):
    names = [f"{label}/day{n % 6}" for label in ("hug", "kick") for n in range(24)]
    form = "{}_{}.mp4" if recording else "{}/{}.mp4"
    add(tmp_path, *(form.format(name, n) for n, name in enumerate(names)))

    update(tmp_path, **({"recording": recording} if recording else {}))

    table = rows(tmp_path).values()
    sides = {(row["group"], *(row[split] for split in SPLITS)) for row in table}
    assert len(sides) == len({row["group"] for row in table}) == 6
    for split in SPLITS:
        assert {row["label"] for row in table if row[split] == "test"} == {"hug", "kick"}


def test_later_runs_add_new_clips_and_leave_edits_alone(clips):
    update(clips)
    before = rows(clips)
    edit(clips, "hug/0.mp4,hug,", "hug/0.mp4,kick,monday")
    edit(clips, next(line for line in text(clips) if line.startswith("hug/1.mp4")) + "\n", "")
    add(clips, "kick/new.mp4", "jump/0.mp4", "jump/1.mp4")

    said = update(clips)

    table = rows(clips)
    assert (table["hug/0.mp4"]["label"], table["hug/0.mp4"]["group"]) == ("kick", "monday")
    assert "hug/1.mp4" not in table
    assert {key: row for key, row in table.items() if key in before and key != "hug/0.mp4"} == {
        key: row for key, row in before.items() if key not in ("hug/0.mp4", "hug/1.mp4")
    }
    new = table.keys() - before.keys()
    assert new == {"kick/new.mp4", "jump/0.mp4", "jump/1.mp4"}
    assert all(roles(table[key]) == {"test": 1, "train": 4} for key in new)
    assert "jump 2" in said
    assert_only_misfiled(update(clips), "hug/0.mp4")


def text(root):
    return (root / "annotations.csv").read_text().splitlines()


def test_rows_of_clips_that_are_gone_are_taken_out_and_come_back_with_their_clips(clips):
    update(clips)
    edit(clips, "kick/3.mp4,kick,", "kick/3.mp4,kick,monday")
    before = rows(clips)
    (clips / "kick").rename(clips / ".kick")

    update(clips)
    assert {row["label"] for row in rows(clips).values()} == {"hug", "push"}
    (clips / ".kick").rename(clips / "kick")
    update(clips)

    assert rows(clips) == before


def test_recordings_that_are_told_later_draw_the_splits_anew_and_keep_labels(clips):
    add(clips, "unlabelled/9.mp4")
    update(clips)
    edit(clips, "kick/3.mp4,kick,", "kick/3.mp4,hug,")
    edit(clips, "unlabelled/9.mp4,,", "unlabelled/9.mp4,push,")

    update(clips, recording=r"/\d")

    drawn = rows(clips)
    assert (drawn["kick/3.mp4"]["label"], drawn["unlabelled/9.mp4"]["label"]) == ("hug", "push")
    tested = {(row["group"], tuple(row[name] for name in SPLITS)) for row in drawn.values()}
    assert len(tested) == 10
    assert_only_misfiled(update(clips, recording=r"/\d"), "kick/3.mp4")
    line = next(line for line in text(clips) if line.startswith("kick/3.mp4"))
    edit(clips, line, line.replace("test", "train"))
    with pytest.raises(DatasetError, match="edited"):
        update(clips, recording=r"\d")
    kept = [line.rsplit(",", 6)[0] for line in text(clips)]
    (clips / "annotations.csv").write_text("\n".join(kept))
    update(clips, recording=r"\d")
    assert rows(clips)["kick/3.mp4"]["group"] == "3"


def test_fewer_recordings_leave_no_splits_of_before(tmp_path):
    days = ("monday", "tuesday", "friday")
    add(tmp_path, *(f"{label}/{day}{n}.mp4" for label in "ab" for day in days for n in range(3)))
    update(tmp_path)
    assert "split5" in text(tmp_path)[0]

    assert "3 groups" in update(tmp_path, recording=r"[a-z]+day")

    assert text(tmp_path)[0] == "video,label,group,split1,split2,split3,checksum"
    assert len({tuple(row.values())[2:-1] for row in rows(tmp_path).values()}) == 3


def test_splits_are_drawn_anew_where_they_were_deleted(tmp_path):
    add(tmp_path, *(f"{label}/{number}.mp4" for label in ("hug", "kick") for number in "01"))
    update(tmp_path)
    edit(tmp_path, "hug/0.mp4,hug,", "hug/0.mp4,wave,")
    add(tmp_path, *(f"{label}/{number}.mp4" for label in ("hug", "kick") for number in "2345"))
    said = update(tmp_path)
    assert "5 splits" in said
    assert sum(roles(rows(tmp_path)["hug/0.mp4"]).values()) == 2

    kept = [line.rsplit(",", 3)[0] for line in text(tmp_path)]
    (tmp_path / "annotations.csv").write_text("\n".join(kept))
    update(tmp_path)

    assert roles(rows(tmp_path)["kick/0.mp4"]) == {"test": 1, "train": 4}
    assert rows(tmp_path)["hug/0.mp4"]["label"] == "wave"
    assert_only_misfiled(update(tmp_path), "hug/0.mp4")


def test_clips_of_one_recording_stay_together_where_it_is_the_only_one(clips):
    add(clips, *(f"kick/day1/{number}.mp4" for number in range(5)))

    update(clips)

    day = [row for key, row in rows(clips).items() if "day1" in key]
    assert len({tuple(row.values())[1:-1] for row in day}) == 1


def test_a_table_of_the_users_own_is_left_alone(clips):
    table = "video,label,split1\nhug/0.mp4,hug,train\nkick/0.mp4,kick,test\n"
    (clips / "annotations.csv").write_text(table)

    assert update(clips) == ""
    assert (clips / "annotations.csv").read_text() == table


@pytest.mark.parametrize("separator", [",", ";"])
def test_splits_are_drawn_for_a_table_that_has_none(tmp_path, separator):
    add(tmp_path, *(f"videos/{n}.mp4" for n in range(10)))
    lines = [f"videos/{n}.mp4,{'hug' if n % 2 else 'kick'},{n}" for n in range(10)]
    lines += ["videos/9.mp4,hug,another event of it"]
    table = "\n".join(["video,label,note", *lines])
    (tmp_path / "annotations.csv").write_text(table.replace(",", separator))

    update(tmp_path)

    assert text(tmp_path)[0] == separator.join(["video", "label", "note", "group", *SPLITS])
    assert "another event of it" in text(tmp_path)[-1]
    videos = list_videos("mine", stanza(tmp_path)).videos
    assert all(Counter(video.roles.values()) == {"test": 1, "train": 4} for video in videos)
    assert update(tmp_path) == ""


def test_rows_added_to_a_table_of_the_users_own_have_their_splits_drawn(tmp_path):
    add(tmp_path, *(f"{label}{n}.mp4" for label in ("hug", "kick") for n in range(10)))
    names = [f"{label}{n}.mp4,{label}" for label in ("hug", "kick") for n in range(5)]
    (tmp_path / "annotations.csv").write_text("\n".join(["video,label", *names]))
    update(tmp_path)
    before = rows(tmp_path)
    with (tmp_path / "annotations.csv").open("a") as table:
        table.writelines(
            f"{label}{n}.mp4,{label}\n" for label in ("hug", "kick") for n in range(5, 8)
        )

    said = update(tmp_path)

    after = rows(tmp_path)
    assert " 6 clips" in said
    assert {clip: after[clip] for clip in before} == before
    assert all(roles(row) == {"test": 1, "train": 4} for row in after.values())
    assert update(tmp_path) == ""


def test_rows_added_to_a_table_of_the_users_own_stay_with_their_recording(tmp_path):
    names = [f"{label}_{day}_{n}.mp4" for label in "ab" for day in range(6) for n in range(3)]
    add(tmp_path, *names)
    lines = [f"{name},{name[0]}" for name in names]
    table = tmp_path / "annotations.csv"
    table.write_text("\n".join(["video,label", *lines[::3]]))
    update(tmp_path, recording=r"^._\d")
    with table.open("a") as file:
        file.writelines(f"{line}\n" for number, line in enumerate(lines) if number % 3)

    update(tmp_path, recording=r"^._\d")

    found = rows(tmp_path)
    assert len(found) == 36
    assert len({(name[:3], *list(row.values())[2:]) for name, row in found.items()}) == 12


def test_classes_typed_for_unlabelled_rows_are_told_of(tmp_path):
    add(tmp_path, *(f"{n}.mp4" for n in range(5)))
    table = "video,label\n0.mp4,x\n1.mp4,x\n2.mp4,y\n3.mp4,y\n4.mp4,\n"
    (tmp_path / "annotations.csv").write_text(table)
    update(tmp_path)
    edit(tmp_path, "4.mp4,", "4.mp4,x")

    assert " 1 clips" in update(tmp_path)

    edit(tmp_path, "unlabelled,unlabelled", ",")
    update(tmp_path)
    assert roles(rows(tmp_path)["4.mp4"]) == {"test": 1, "train": 1}


@pytest.mark.parametrize(
    "roles", ["train,train test,test", "Train,Test Test,Train", "train,val val,train"]
)
def test_clips_left_out_of_splits_of_ones_own_stay_out(tmp_path, roles):
    add(tmp_path, *(f"{n}.mp4" for n in range(6)))
    first, second = roles.split()
    known = [f"{n}.mp4,{'xy'[n // 2]},{second if n % 2 else first}" for n in range(4)]
    (tmp_path / "annotations.csv").write_text("\n".join(["video,label,a,b", *known, "4.mp4,y,,"]))

    assert update(tmp_path) == ""
    assert rows(tmp_path)["4.mp4"]["a"] == ""


def test_folders_of_parts_say_what_is_tested(tmp_path):
    add(tmp_path, "train/hug/a.mp4", "train/kick/b.mp4", "val/hug/c.mp4", "Test/kick/d.mp4")

    update(tmp_path)

    found = {row["label"] + row["split1"] for row in rows(tmp_path).values()}
    assert found == {"hugtrain", "kicktrain", "kicktest"}


def test_clips_without_a_class_are_unlabelled(clips):
    add(clips, "stray.mp4", "unlabelled/any/where.mp4")

    update(clips)

    table = rows(clips)
    for key in ("stray.mp4", "unlabelled/any/where.mp4"):
        assert (table[key]["label"], roles(table[key])) == ("", {"unlabelled": 5})


def test_names_of_any_kind_are_read_back(tmp_path):
    names = ["Küche, groß/Ein Clip.MP4", "Küche, groß/ vorn.mp4", '~x/"quoted".mov', "~x/=1.Avi"]
    names += ["Ku\u0308che, groß/from macOS.mp4"]
    add(tmp_path, *names)

    update(tmp_path)

    listing = list_videos("mine", stanza(tmp_path))
    assert {video.path for video in listing.videos} == set(names)
    assert {video.label for video in listing.videos} == {"Küche, groß", "~x"}
    assert listing.problems == []
    assert update(tmp_path) == ""


def test_a_clip_in_two_classes_is_told_and_used_once_one_is_deleted(clips):
    shutil.copy(clips / "hug/0.mp4", clips / "kick/0.mp4")

    said = update(clips)

    assert "hug/0.mp4 and kick/0.mp4 are the same clip" in said
    assert {"hug/0.mp4", "kick/0.mp4"} & rows(clips).keys() == set()
    (clips / "kick/0.mp4").unlink()
    update(clips)
    assert "hug/0.mp4" in rows(clips)


def test_copies_of_a_clip_stay_on_one_side(clips):
    shutil.copy(clips / "hug/0.mp4", clips / "hug/0 (copy).mp4")

    update(clips)

    found = rows(clips)
    assert roles(found["hug/0.mp4"]) == roles(found["hug/0 (copy).mp4"])
    assert found["hug/0.mp4"]["group"] == found["hug/0 (copy).mp4"]["group"] != ""


@pytest.mark.parametrize(
    ("names", "keys", "error", "part"),
    [
        ([], {}, DatasetError, "no video"),
        (["a.mp4", "b.mp4"], {}, DatasetError, "labels: none"),
        (["hug/a.mp4", "hug/b.mp4"], {}, DatasetError, "hug"),
        (["hug/a.mp4", "kick/b.mp4"], {}, DatasetError, "test set"),
        (["hug/a.mp4", "kick/b.mp4"], {"recording": "("}, ConfigError, "regular expression"),
        (["hug/a.mp4", "kick/b.mp4"], {"recording": "x"}, ConfigError, "hug/a"),
    ],
)
def test_what_cannot_be_split_is_told(tmp_path, names, keys, error, part):
    add(tmp_path, *names)

    with pytest.raises(error) as failure:
        update(tmp_path, **keys)
    assert "datasets.mine" in str(failure.value)
    assert part in str(failure.value)
    assert not (tmp_path / "annotations.csv").exists()


def typed(folder, **labels):
    path = folder / "labels.csv"
    lines = [f"{folder / 'pool' / video}.mp4,{label}" for video, label in labels.items()]
    path.write_text("\n".join(["video,label", *lines, ""]))
    return path


@pytest.mark.slow
def test_typed_labels_are_taken_and_have_their_splits_drawn(clips, tmp_path_factory):
    elsewhere = tmp_path_factory.mktemp("elsewhere")
    add(elsewhere, *(f"pool/{name}.mp4" for name in "abc"))
    update(clips)

    slip = typed(elsewhere, a="hugg", b="", c="wave")
    with pytest.raises(DatasetError, match="did you mean 'hug'"):
        add_labels(slip, clips)
    lines = add_labels(slip, clips, may_look_alike=True)
    assert [line.split()[:2] for line in lines] == [["1", "hugg,"], ["1", "wave,"]]
    update(clips)
    # As the page writes paths of clips that lie outside of the project.
    add_labels(typed(elsewhere / "pool" / "..", a="Hug"), clips)
    update(clips)

    new = {Path(key).stem: row for key, row in rows(clips).items() if "pool" in key}
    assert {key: row["label"] for key, row in new.items()} == {"a": "hug", "c": "wave"}
    assert roles(new["a"]) == {"test": 1, "train": 4}
    assert roles(new["c"]) == {"train": 5}
    assert update(clips) == ""


def test_a_split_of_ones_own_may_replace_those_that_were_drawn(clips):
    update(clips)
    table = clips / "annotations.csv"
    own = [
        f"{key},{row['label']},{'train' if '0' in key else 'test'}"
        for key, row in rows(clips).items()
    ]
    table.write_text("\n".join(["video,label,by_person", *own, ""]))
    before = table.read_text()

    update(clips, splits=["by_person"])

    assert table.read_text() == before


def test_typed_labels_outlive_a_deleted_table(clips, tmp_path_factory):
    add(clips, "unlabelled/a.mp4")
    update(clips)
    typed_in = tmp_path_factory.mktemp("x") / "labels.csv"
    typed_in.write_text(f"video,label\n{clips / 'unlabelled/a.mp4'},hug\n")
    add_labels(typed_in, clips)
    update(clips)

    (clips / "annotations.csv").unlink()
    said = update(clips)

    assert rows(clips)["unlabelled/a.mp4"]["label"] == "hug"
    assert "restored: 1" in said
    assert str(record_path(clips / "annotations.csv")) in said


def test_errors_name_the_file_that_has_the_settings(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    add(tmp_path, "clips/hug/1.mp4", "mine.yaml")

    with pytest.raises(DatasetError, match=r"^mine\.yaml, datasets\.mine: "):
        update(tmp_path / "clips")


def test_a_disk_that_is_away_for_one_run_costs_nothing(clips, tmp_path_factory):
    table = tmp_path_factory.mktemp("tables") / "mine.csv"
    update(clips, annotations=str(table))
    table.write_text(table.read_text().replace("hug/1.mp4,hug", "hug/1.mp4,kick"))
    before = rows(table.parent, "mine.csv")
    away = [folder.rename(folder.with_name(f".{folder.name}")) for folder in clips.iterdir()]

    update(clips, annotations=str(table))
    assert rows(table.parent, "mine.csv") == {}
    for folder in away:
        folder.rename(folder.with_name(folder.name[1:]))
    update(clips, annotations=str(table))

    assert rows(table.parent, "mine.csv") == before


def test_labels_reach_clips_beside_a_linked_folder(clips, tmp_path_factory, monkeypatch):
    project = tmp_path_factory.mktemp("project")
    monkeypatch.chdir(project)
    (project / "clips").symlink_to(clips)
    add(project, "pool/a.mp4")
    update("clips")

    add_labels(typed(project, a="hug"), Path("clips"))
    update("clips")

    assert [row["label"] for key, row in rows(clips).items() if key.endswith("pool/a.mp4")] == [
        "hug"
    ]


def test_new_clips_are_called_as_their_folder_was_renamed_in_the_table(clips):
    update(clips)
    table = clips / "annotations.csv"
    table.write_text(table.read_text().replace(",hug,", ",embrace,"))
    add(clips, "hug/new.mp4")
    update(clips)

    assert rows(clips)["hug/new.mp4"]["label"] == "embrace"


def test_a_third_folder_leaves_train_and_test_what_they_are(tmp_path):
    add(
        tmp_path,
        *(f"{part}/{name}/1.mp4" for part in ("train", "test") for name in ("hug", "kick")),
    )
    update(tmp_path)
    add(tmp_path, "extra/1.mp4", "train/hug/2.mp4")
    update(tmp_path)

    assert rows(tmp_path)["train/hug/2.mp4"]["label"] == "hug"


@pytest.fixture
def elsewhere(clips, tmp_path_factory):
    """A folder with clip `pool/a.mp4`, which was labelled as `hug`."""
    elsewhere = tmp_path_factory.mktemp("elsewhere")
    add(elsewhere, "pool/a.mp4")
    update(clips)
    add_labels(typed(elsewhere, a="hug"), clips)
    update(clips)
    return elsewhere


@pytest.mark.slow
@pytest.mark.usefixtures("elsewhere")
@pytest.mark.parametrize("are_two_classes", [False, True])
def test_a_renamed_class_that_other_clips_still_have_stops_the_run(clips, are_two_classes):
    (clips / "hug").rename(clips / "embrace")
    add(clips, *(f"embrace/{n}.mp4" for n in range(10)))  # With new content, it is only a guess.
    table = clips / "annotations.csv"

    with pytest.raises(DatasetError, match=r"hug .* embrace"):
        update(clips)

    lines = table.read_text().splitlines(keepends=True)
    if are_two_classes:
        table.write_text("".join(line for line in lines if not line.startswith("hug/")))
    else:
        table.write_text("".join(lines).replace(",hug,", ",embrace,"))
    update(clips)
    labels = {row["label"] for row in rows(clips).values()}
    assert ("embrace" in labels, "hug" in labels) == (True, are_two_classes)


@pytest.mark.usefixtures("elsewhere")
def test_a_removed_folder_is_told_of_clips_that_keep_its_name(clips, tmp_path_factory):
    (clips / "hug").rename(tmp_path_factory.mktemp("away") / "hug")

    assert "Folder hug" in update(clips)


@pytest.mark.slow
def test_typed_labels_of_clips_elsewhere_come_back_with_them(clips, elsewhere):
    before = rows(clips)

    (elsewhere / "pool").rename(elsewhere / "away")
    assert "a.mp4" in update(clips)
    assert len(rows(clips)) == len(before) - 1
    (elsewhere / "away").rename(elsewhere / "pool")
    update(clips)

    assert rows(clips) == before


@pytest.mark.slow
@pytest.mark.parametrize("header", ["video,label", "video,label,group"])
def test_a_misspelt_row_of_a_table_that_replaces_a_drawn_one_is_told_and_stays(clips, header):
    update(clips)
    names = sorted(str(path.relative_to(clips)) for path in clips.rglob("*.mp4"))
    lines = [f"{name},{name.partition('/')[0]}" for name in ["hug/99.mp4", *names[1:]]]
    lines = [line + "," * (header.count(",") - 1) for line in lines]
    (clips / "annotations.csv").write_text("\n".join([header, *lines]))

    for _ in range(2):
        assert "hug/99.mp4" in update(clips)
        assert rows(clips)["hug/99.mp4"]["label"] == "hug"
        assert names[0] not in rows(clips)


def test_a_table_of_events_may_replace_a_drawn_one(clips):
    update(clips)
    (clips / "annotations.csv").write_text("video,start,end,label\nhug/1.mp4,1,2,wave\n")
    assert "events" in update(clips)


def test_a_clip_is_tested_once_its_misspelt_label_is_corrected(clips):
    update(clips)
    add(clips, "hugs/x.mp4")
    update(clips)
    assert roles(rows(clips)["hugs/x.mp4"]) == {"train": 5}

    edit(clips, ",hugs,", ",hug,")
    update(clips)

    assert roles(rows(clips)["hugs/x.mp4"]) == {"train": 4, "test": 1}
