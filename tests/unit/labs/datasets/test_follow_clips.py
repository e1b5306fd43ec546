"""A clip's label, exclusion, group and fold belong to its content."""

import os
import random
import shutil
from dataclasses import dataclass
from pathlib import Path

import pytest

from pipelines.io.csv_rows import write_csv_rows
from pipelines.io.errors import DatasetError
from pipelines.io.file_identity import sampled_digest
from pipelines.labs.annotations.annotation_table import record_path
from pipelines.labs.datasets import clip_record, follow_clips
from pipelines.labs.datasets.manual_labels import set_labels
from pipelines.labs.datasets.random_splits import update_annotations
from pipelines.labs.labelling.labelled_clips import ClipFolder
from pipelines.labs.web_pages.findings import scope
from pipelines.runner.datasets.catalog import list_videos
from tests.unit.labs.datasets.test_random_splits import (
    SPLITS,
    add,
    assert_only_misfiled,
    edit,
    rows,
    stanza,
)
from tests.unit.labs.datasets.test_scene_groups import assert_follow, recordings

ROOT, POOL = Path("clips"), Path("others")
TABLE = ROOT / "annotations.csv"
SEEDS = [*map(int, os.environ.get("LEDGER_SEEDS", "0 1 2").split())]


@pytest.fixture(autouse=True)
def in_project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def clips(monkeypatch):
    """Text files, which need not be decoded."""
    monkeypatch.setattr("pipelines.video.identical_clips.identical_clips", lambda *_: [])
    monkeypatch.setattr("pipelines.labs.datasets.scene_groups.describe_scenes", lambda *_: {})
    add(ROOT, *(f"{label}/{n}.mp4" for label in ("hug", "kick") for n in range(6)))
    add(POOL, "0.mp4", "1.mp4", "2.mp4")


@pytest.fixture
def edited(clips):
    """The table's rows by content, with a correction, an exclusion, a group and a pool's label."""
    update()
    edit(ROOT, "hug/0.mp4,hug,", "hug/0.mp4,kick,monday")
    save(row for clip, row in rows(ROOT).items() if clip != "hug/1.mp4")
    set_labels(ROOT, TABLE, {"../others/0.mp4": "hug"})
    update()
    return by_content()


def update(copy=None):
    return "\n".join(update_annotations("mine", stanza(ROOT), copy, [POOL]))


def save(table):
    table = [*table]
    write_csv_rows(TABLE, [*table[0]], table)


def by_content():
    present = {clip: row for clip, row in rows(ROOT).items() if (ROOT / clip).exists()}
    return {(ROOT / clip).read_text(): row | {"video": ""} for clip, row in present.items()}


def swap(one, other):
    (ROOT / one).rename("aside")
    (ROOT / other).rename(ROOT / one)
    Path("aside").rename(ROOT / other)


def fold(row):
    return [name for name, role in row.items() if role == "test"]


@dataclass
class Entry:
    """What must be true of a clip."""

    path: str
    label: str = ""  # manual
    group: str = ""
    is_excluded: bool = False
    is_present: bool = True
    fold: list | None = None


class Ledger:
    """Edits the files and the table, and notes by content what each edit means."""

    def __init__(self, seed):
        self.rng, self.numbers = random.Random(seed), iter(range(100, 10**6))
        paths = sorted(path.relative_to(ROOT).as_posix() for path in ROOT.glob("*/*"))
        paths += [f"../others/{n}.mp4" for n in range(3)]
        self.entries = {(ROOT / path).read_text(): Entry(path) for path in paths}

    def pick(self, folder=""):
        entries = [e for e in self.entries.values() if e.is_present and e.path.startswith(folder)]
        return self.rng.sample(entries, len(entries))

    def new_path(self, entry):
        return f"{folder_of(entry)}/{next(self.numbers)}.mp4"

    def move(self, entry, path):
        os.renames(ROOT / entry.path, ROOT / path)
        entry.path = path

    def create(self, path):
        (ROOT / path).write_text(content := f"video {next(self.numbers)}")
        self.entries[content] = Entry(path)

    def rename(self, entry):
        self.move(entry, self.new_path(entry))

    def swap(self, entry):
        other = self.pick(f"{folder_of(entry)}/")[0]
        if other is not entry:
            swap(entry.path, other.path)
            entry.path, other.path = other.path, entry.path

    def insert(self, entry):
        path = entry.path
        self.rename(entry)
        self.create(path)

    def remove_and_shift(self, entry):
        removed, *others = self.pick(f"{folder_of(entry)}/")
        # A file that no run has seen would count as a new version of the removed one.
        others = [other for other in others if other.fold is not None]
        if len(others) > 4:
            (ROOT / removed.path).unlink()
            removed.is_present, free = False, removed.path
            for other in others:
                free, path = other.path, free
                self.move(other, path)
            self.check()

    def bring_back(self, _):
        for content, entry in self.entries.items():
            if not entry.is_present:
                if (
                    (ROOT / entry.path).with_suffix(".mp4").exists()
                    or ".avi" in entry.path
                    or (ROOT / entry.path).with_suffix(".avi").exists()
                ):
                    entry.path = self.new_path(entry)
                (ROOT / entry.path).write_text(content)
                entry.is_present = True

    def rename_class(self, entry):
        old, new = folder_of(entry), f"class{next(self.numbers)}"
        if old != "../others":
            (ROOT / old).rename(ROOT / new)
            for other in self.entries.values():
                other.path = other.path.replace(f"{old}/", f"{new}/")
                other.label = new if other.label == old else other.label

    def convert(self, _):
        self.check()
        suffix = self.rng.choice([".mp4", ".avi"])
        for entry in self.pick():
            self.move(entry, Path(entry.path).with_suffix(suffix).as_posix())
            content = (ROOT / entry.path).read_text()
            (ROOT / entry.path).write_text(f"{content}'")
            self.entries[f"{content}'"] = self.entries.pop(content)
        messages = self.check()
        assert all(e.path in messages for e in self.pick() if e.label or e.is_excluded)

    def other_class(self, entry):
        return min({*map(folder_of, self.pick())} - {"../others", folder_of(entry)})

    def may_change_class(self, entry):
        return entry.path[0] != "." and len(self.pick(f"{folder_of(entry)}/")) > 4

    def copy_then_delete(self, entry):
        if self.may_change_class(entry) and not entry.label:
            self.check()
            path = f"{self.other_class(entry)}/{next(self.numbers)}.mp4"
            shutil.copy(ROOT / entry.path, ROOT / path)
            update()
            (ROOT / entry.path).unlink()
            entry.path = path
            self.check()

    def save_outdated(self, entry):
        """Save a version of the table from before a change that a run has followed."""
        self.check()
        content = TABLE.read_bytes()
        if self.rng.random() < 0.5 and self.may_change_class(entry) and not entry.label:
            self.move(entry, f"{self.other_class(entry)}/{next(self.numbers)}.mp4")
        else:
            self.rng.choice([self.rename_class, self.convert, self.swap])(entry)
        self.check()
        TABLE.write_bytes(content)
        self.swap(entry)
        self.check()

    def copy_row_to_freed_name(self, entry):
        self.check()
        table, path = rows(ROOT), entry.path
        if path in table and path[0] != ".":
            self.insert(entry)
            *_, new = self.entries.values()
            new.label = self.other_class(entry)
            copy = dict.fromkeys(table[path], "") | {"video": path, "label": new.label}
            table[path]["video"] = entry.path
            save([copy | {"checksum": table[path]["checksum"]}, *table.values()])
            self.check()

    def annotate(self, entry):
        """Edit the row with a clip's checksum, although files may have been renamed since."""
        kind = self.rng.choice(["label", "page", "group", "exclusion"])
        checksum = f"c{sampled_digest(ROOT / entry.path)}"
        if kind in ("label", "page") or checksum not in TABLE.read_text():
            self.check()  # The classes may have other names.
        table = {row["checksum"]: row for row in rows(ROOT).values()}
        if entry.is_excluded:
            return
        if kind == "page" or checksum not in table:
            entry.label = self.other_class(entry)
            set_labels(ROOT, TABLE, {entry.path: entry.label})
            return
        if kind == "label":
            entry.label = self.other_class(entry)
            table[checksum]["label"] = entry.label
        elif kind == "group":
            table[checksum]["group"] = entry.group = f"mouse{next(self.numbers)}"
        elif entry.path[0] != ".":
            entry.is_excluded = bool(table.pop(checksum))
        save(self.rng.sample([*table.values()], len(table)))

    def check(self, _=None):
        messages, table = update(), rows(ROOT)
        used = [e for e in self.pick() if not e.is_excluded and (e.label or e.path[0] != ".")]
        assert {clip: (row["label"], row["group"]) for clip, row in table.items()} == {
            entry.path: (entry.label or folder_of(entry), entry.group) for entry in used
        }
        for entry in used:
            entry.fold = entry.fold or fold(table[entry.path])
            assert fold(table[entry.path]) == entry.fold != []
        return messages


def folder_of(entry):
    return entry.path.rpartition("/")[0]


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_random_edits_agree_with_a_ledger(clips, seed):
    ledger = Ledger(seed)
    ledger.check()
    edits = "rename swap insert remove_and_shift bring_back rename_class convert check"
    edits += " copy_then_delete save_outdated copy_row_to_freed_name" + 4 * " annotate"
    for name in ledger.rng.choices(edits.split(), k=30):
        getattr(ledger, name)(ledger.pick()[0])
    ledger.check()
    before = TABLE.stat().st_mtime_ns
    update()
    assert TABLE.stat().st_mtime_ns == before


def test_swapped_class_folders_change_only_the_labels_that_they_implied(edited):
    swap("hug", "kick")
    update()

    for content, row in edited.items():
        row["label"] = "kick" if content.startswith("hug") else "hug"
    assert by_content() == edited


@pytest.mark.slow
def test_another_video_under_the_name_of_an_absent_clip_is_new(edited):
    names = ["hug/0.mp4", "hug/1.mp4", "../others/0.mp4"]
    for name in names:
        (ROOT / name).unlink()
    update()
    for name in names:
        (ROOT / name).write_text(f"another {name}")

    assert "hug/1.mp4 (excluded)" in update()
    assert [rows(ROOT).get(name, {}).get("label") for name in names] == ["hug", "hug", None]


@pytest.mark.slow
def test_entries_survive_a_run_with_both_the_original_and_its_successor(edited):
    successors = {"hug/0.mp4": "hug/0.avi", "hug/1.mp4": "hug/copy.mp4"}
    for old, new in successors.items():
        shutil.copy(ROOT / old, ROOT / new)
    update()
    for old in successors:
        (ROOT / old).unlink()
    update()

    assert by_content() == edited


@pytest.mark.slow
def test_a_clip_is_not_used_while_it_is_in_two_classes(edited):
    shutil.copy(ROOT / "hug/2.mp4", ROOT / "kick/copy.mp4")
    for _ in range(2):
        update()
        assert by_content().keys() == edited.keys() - {"hug/2.mp4"}
    (ROOT / "kick/copy.mp4").unlink()
    update()
    assert by_content() == edited


@pytest.mark.slow
@pytest.mark.parametrize("is_all", [False, True])
def test_a_split_goes_and_returns_with_its_test_clips(edited, is_all):
    away = [clip for clip, row in rows(ROOT).items() if is_all or row["split2"] == "test"]
    header = TABLE.read_text().split()[0]
    for number, clip in enumerate(away):
        (ROOT / clip).rename(f"{number}.away")
    update()
    assert all("split2" not in row and fold(row) for row in rows(ROOT).values())
    for number, clip in enumerate(away):
        Path(f"{number}.away").rename(ROOT / clip)
    ClipFolder(ROOT, POOL)
    update()
    assert (by_content(), TABLE.read_text().split()[0]) == (edited, header)


def test_a_split_goes_and_returns_with_the_labels_of_its_test_clips(clips):
    update()
    before = rows(ROOT)
    for is_labelled in (False, True):
        for clip, row in before.items():
            if row["split2"] == "test":
                set_labels(ROOT, TABLE, {clip: row["label"] if is_labelled else ""})
        update()
        assert ("split2" in rows(ROOT)["hug/0.mp4"]) == is_labelled
    assert rows(ROOT) == before


def test_clips_that_move_into_recordings_share_their_fold(edited):
    for path in [*ROOT.glob("*/*")]:
        os.renames(path, path.parent / f"day{int(path.stem) // 2}" / path.name)
    update()

    table = by_content()
    assert table.keys() == edited.keys()
    assert table["hug/0.mp4"]["group"] == "monday"
    assert len({(row["group"], *fold(row)) for row in table.values()}) == 5


def test_clips_that_move_into_train_and_test_get_one_split(edited):
    for path in [*ROOT.glob("*/*")]:
        os.renames(path, ROOT / ("test" if path.stem > "3" else "train") / path.relative_to(ROOT))
    update()
    swap("train/hug/2.mp4", "test/hug/5.mp4")
    update()

    assert all(row["label"] == edited[clip]["label"] for clip, row in by_content().items())
    for clip, row in rows(ROOT).items():
        assert clip[0] == "." or [*row.values()][3:-1] == [clip.partition("/")[0]]


def delete_checksums():
    save({k: text for k, text in row.items() if k != "checksum"} for row in rows(ROOT).values())


@pytest.mark.parametrize("has_checksums", [False, True])
@pytest.mark.parametrize("updates_table", [False, True])
def test_rows_move_once_when_numbers_shift(clips, updates_table, has_checksums):
    update()
    before, table = by_content(), rows(ROOT)
    del before["hug/0.mp4"], table["hug/0.mp4"]
    for n in range(5):
        (ROOT / f"hug/{n + 1}.mp4").replace(ROOT / f"hug/{n}.mp4")
        table[f"hug/{n + 1}.mp4"]["video"] = f"hug/{n}.mp4"
    if updates_table:
        save(table.values())
    if not has_checksums:
        delete_checksums()

    for _ in range(2):
        update()
        assert by_content() == before


def test_labelling_keeps_the_groups_and_folds_of_a_pattern(clips):
    update_annotations("mine", stanza(ROOT, recording=r"\d"))
    before = rows(ROOT)
    ClipFolder(ROOT)
    assert rows(ROOT) == before


def test_the_report_counts_added_clips_without_a_group(clips):
    update()
    save(row | {"group": f"day{n}"} for n, row in enumerate(rows(ROOT).values()))
    add(ROOT, "hug/new.mp4")
    update()
    assert "1 of the 13 test" in scope(list_videos("mine", stanza(ROOT)).videos, SPLITS).sentence


def test_an_unlabelled_clip_that_takes_over_a_name_gets_no_label(edited):
    (POOL / "1.mp4").replace(POOL / "0.mp4")

    assert "others/0.mp4 (label hug)" in update()
    assert by_content().keys() == edited.keys() - {"0.mp4"}


def test_a_dry_run_follows_clips_only_in_its_copy(edited):
    swap("hug/0.mp4", "hug/1.mp4")
    files = {path: path.read_bytes() for path in ROOT.glob("*annotations*")}
    update(Path("copy.csv"))
    assert files == {path: path.read_bytes() for path in ROOT.glob("*annotations*")}
    update()
    assert rows(Path(), "copy.csv") == rows(ROOT)


@pytest.mark.slow
@pytest.mark.parametrize("num_writes", range(3))
def test_a_killed_run_moves_no_row_twice(edited, monkeypatch, num_writes):
    swap("hug/0.mp4", "hug/2.mp4")
    (ROOT / "hug/1.mp4").rename(ROOT / "hug/9.mp4")
    add(ROOT, "kick/new.mp4")
    writes = iter(range(num_writes))

    def write(path, content):
        if next(writes, None) is None:
            raise KeyboardInterrupt
        path.write_bytes(content)

    with monkeypatch.context() as patch:
        patch.setattr(follow_clips, "rewrite_file", write)
        patch.setattr(clip_record, "write_bytes", write)
        with pytest.raises(KeyboardInterrupt):
            update()
    update()
    assert by_content() == edited | {"kick/new.mp4": rows(ROOT)["kick/new.mp4"] | {"video": ""}}


def test_deleted_checksums_return_to_their_clips(edited):
    delete_checksums()
    swap("hug/0.mp4", "hug/2.mp4")
    update()
    assert by_content() == edited
    assert_only_misfiled(update(), "hug/2.mp4")


def test_a_table_without_its_record_is_refused_for_other_videos(edited):
    record_path(TABLE).unlink()
    swap("hug/0.mp4", "hug/2.mp4")
    with pytest.raises(DatasetError, match="other videos"):
        update()


def test_a_damaged_record_is_named(edited):
    record_path(TABLE).write_text("{")
    with pytest.raises(DatasetError, match=record_path(TABLE).name):
        update()


def test_a_row_that_is_copied_for_another_file_describes_that_file(edited):
    add(ROOT, "new.mp4")
    swap("hug/0.mp4", "hug/2.mp4")
    save([rows(ROOT)["hug/0.mp4"] | {"video": "new.mp4", "label": "hug"}, *rows(ROOT).values()])
    update()

    after = by_content()
    assert after.pop("new.mp4")["label"] == "hug"
    assert after == edited


def test_sorting_all_columns_but_the_checksums_changes_nothing(edited):
    table = [*rows(ROOT).values()]
    pairs = zip(reversed(table), table, strict=True)
    save(row | {"checksum": other["checksum"]} for row, other in pairs)
    update()
    assert by_content() == edited


def test_an_earlier_version_of_the_table_may_be_restored(edited):
    content = TABLE.read_bytes()
    swap("hug/0.mp4", "hug/2.mp4")
    update()
    TABLE.write_bytes(content)
    update()
    assert by_content() == edited


@pytest.mark.parametrize("folder", ["test/hug/m0", "train/kick/m0", "train/hug/m1", "hug/m1"])
def test_an_outdated_table_undoes_no_move(clips, folder):
    top = "train/" if folder.count("/") == 2 else ""
    for path in [*ROOT.glob("*/*")]:
        number = int(path.stem)
        part = top and ("test/" if number > 3 else top)
        os.renames(path, ROOT / f"{part}{path.parent.name}/m{number // 2}/{path.name}")
    update()
    content = TABLE.read_bytes()
    os.renames(ROOT / f"{top}hug/m0/0.mp4", ROOT / folder / "9.mp4")
    update()
    moved = by_content()
    for _ in range(2):
        TABLE.write_bytes(content)
        update()
        assert by_content() == moved


def test_an_outdated_table_undoes_no_renaming_of_a_class(edited):
    content = TABLE.read_bytes()
    (ROOT / "hug").rename(ROOT / "embrace")
    update()
    renamed = by_content()
    TABLE.write_bytes(content)
    update()
    assert by_content() == renamed


def test_rows_with_the_checksums_from_before_a_conversion_follow_their_clips(edited):
    content = TABLE.read_bytes()
    for name in ("hug/0.mp4", "hug/2.mp4"):
        (ROOT / name).write_text(f"converted {name}")
    update()
    converted = by_content()
    TABLE.write_bytes(content)
    swap("hug/0.mp4", "hug/2.mp4")
    update()
    assert by_content() == converted


def test_a_copy_in_another_class_takes_over_from_its_deleted_original(edited):
    for number in range(3):
        shutil.copy(ROOT / f"hug/{number}.mp4", ROOT / f"kick/copy{number}.mp4")
    update()
    for number in range(3):
        (ROOT / f"hug/{number}.mp4").unlink()
    update()
    edited["hug/2.mp4"]["label"] = "kick"
    assert by_content() == edited


def test_a_copy_in_another_recording_keeps_the_corrected_label(edited):
    save(row | {"label": "kick"} if "hug/2" in clip else row for clip, row in rows(ROOT).items())
    (ROOT / "hug/later").mkdir()
    shutil.copy(ROOT / "hug/2.mp4", ROOT / "hug/later/2.mp4")
    update()
    (ROOT / "hug/2.mp4").unlink()
    update()
    assert rows(ROOT)["hug/later/2.mp4"]["label"] == "kick"


def test_a_row_that_is_copied_for_the_successor_of_a_renamed_clip_describes_it(edited):
    (ROOT / "hug/2.mp4").rename(ROOT / "hug/9.mp4")
    (ROOT / "hug/2.mp4").write_text("new")
    table = rows(ROOT)
    row = table.pop("hug/2.mp4")
    save([row | {"label": "kick"}, row | {"video": "hug/9.mp4"}, *table.values()])
    update()

    after = by_content()
    assert after.pop("new")["label"] == "kick"
    assert after == edited


def test_identical_files_keep_their_own_rows(clips):
    shutil.copy(ROOT / "hug/0.mp4", ROOT / "hug/copy.mp4")
    update()
    edit(ROOT, "hug/copy.mp4,hug", "hug/copy.mp4,kick")
    (ROOT / "hug/copy.mp4").rename(ROOT / "hug/twin.mp4")
    update()
    assert [rows(ROOT)[f"hug/{name}.mp4"]["label"] for name in ("0", "twin")] == ["hug", "kick"]


def test_a_new_pattern_keeps_a_manual_group(edited):
    update_annotations("mine", stanza(ROOT, recording=r"\d"))
    assert [rows(ROOT)[f"hug/{n}.mp4"]["group"] for n in (0, 2)] == ["monday", "2"]


def test_two_versions_of_the_clips_may_share_a_table(clips):
    shutil.copytree(ROOT, "cropped")
    for path in Path("cropped").glob("*/*"):
        path.write_text(f"cropped {path}")
    update()
    before = TABLE.read_bytes()
    for _ in range(2):
        update_annotations("cropped", stanza("cropped", annotations=str(TABLE.absolute())))
        assert TABLE.read_bytes() == before
        assert update() == ""


@pytest.mark.slow
def test_converted_clips_keep_their_folds_only_if_they_keep_their_scenes():
    def convert():
        for clip in scenes:
            (ROOT / clip).write_bytes((ROOT / clip).read_bytes() + bytes(8))
        update()

    scenes = recordings()
    update()
    delete_checksums()
    before = rows(ROOT)
    convert()
    delete_checksums()
    assert rows(ROOT) == before

    one, other = [*scenes][:7:6]
    swap(one, other)
    scenes[one], scenes[other] = scenes[other], scenes[one]
    convert()
    assert_follow(rows(ROOT), scenes)
