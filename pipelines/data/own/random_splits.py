"""The annotation table of one's own clips, kept up with their folder.

Where nobody gave splits, they are drawn. The table is the user's to edit: by a hidden record beside
it later runs tell new clips from rows that were deleted, and give clips that were away their old
rows back. A table without a record is the user's own, and only missing splits are added to it.
"""

import shlex
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import msgspec

from pipelines.annotations.annotation_table import (
    COLUMNS,
    ROLE,
    AnnotationTable,
    Rows,
    class_key,
    is_there,
    joined_names,
    read_annotations,
)
from pipelines.annotations.event_files import is_event_file
from pipelines.data.catalog import explain_permission_error, options_of
from pipelines.data.listing import nameable_files
from pipelines.data.own import split_record
from pipelines.data.own.annotation_files import USUAL_TABLE
from pipelines.data.own.class_folders import (
    check_is_not_above,
    clips_in_folders,
    recordings_of,
    why_no_clips,
)
from pipelines.data.own.class_shortcuts import ClassKeys
from pipelines.data.own.clip_columns import (
    animals,
    animals_on_both_sides,
    ask_about_labels,
    folds_of,
    question_on_times,
)
from pipelines.data.own.csv_adapter import named_splits, table_path
from pipelines.data.own.recording_summary import annotations_beside_clips, remarks_on
from pipelines.io.atomic import check_unedited, update_file
from pipelines.io.csv_rows import TABLE_ENDINGS, WORKBOOK_ENDINGS, write_csv_rows
from pipelines.io.errors import ConfigError, DatasetError, PipelineError, likely_slips, listed
from pipelines.settings.datasets import CsvOptions
from pipelines.video.video_files import path_cell


@dataclass
class Draft:
    """What a table is to become."""

    said: list[str]  # sentences on it
    columns: Sequence[str] = ()
    rows: Rows | None = None  # its rows by clip; None leaves all as it is
    record: split_record.DrawnRecord | None = None  # of it; None where it is the user's own
    # The record that is written before the table. A table without any would count as the user's
    # own, and a run that is killed must lose no label of clips that are away.
    record_before: split_record.DrawnRecord | None = None


def update_annotations(name: str, stanza: Mapping[str, Any], copy: Path | None = None) -> list[str]:
    """Bring the annotation table of one's own clips up to date; other datasets stay as they are.

    Gives sentences on what was done. A run that is only planned writes the table to `copy`, if it
    changes, and nothing else.
    """
    _, options = options_of(name, stanza)
    if not isinstance(options, CsvOptions):
        return []
    root = Path(options.root)
    path = table_path(root, options)

    def update() -> list[str]:
        table = read_annotations(root, path) if path.exists() else None
        if table and not split_record.is_drawn(path):
            draft = _add_splits(table, options)
        else:
            draft = _Upkeep(root, path, table, options).draft()
        if not copy:
            _write(path, table, draft)
        elif draft.rows is None:
            copy.unlink(missing_ok=True)
        else:
            # Its paths are read from another folder.
            rows = [row | {"video": path_cell(clip)} for clip, row in draft.rows.items()]
            write_csv_rows(copy, draft.columns, rows)
        return draft.said

    with explain_permission_error(name):
        try:
            if said := remarks_on(root, options, path):
                return said
            return update() if copy else update_file(path, update)
        except (ConfigError, DatasetError) as error:
            # Messages tell what to write there.
            settings = Path(f"{name}.yaml")
            place = f"{settings}, " if settings.exists() else ""
            raise type(error)(f"{place}datasets.{name}: {error}") from error
        except PipelineError as error:
            raise PipelineError(
                f"datasets.{name}: {error}. To keep the table of labels and splits elsewhere, add "
                f"`annotations: {Path.cwd() / name}.csv` to datasets.{name} in {name}.yaml, beside "
                f"`root: {root}`"
            ) from error


def _write(path: Path, table: AnnotationTable | None, draft: Draft) -> None:
    """Write a table and its record, unless somebody has saved the table since it was read."""
    if draft.rows is None:
        return
    check_unedited(path, table.form.digest if table else "")
    if table and not split_record.is_drawn(path):
        # Of a drawn table that the user's own has replaced.
        split_record.record_path(path).unlink(missing_ok=True)
    if draft.record_before:
        split_record.write_record(path, draft.record_before, draft.columns)
    rows = table.changed(draft.rows) if table else draft.rows.values()
    write_csv_rows(path, draft.columns, rows, table.form if table else None)
    if draft.record:
        split_record.write_record(path, draft.record, draft.columns)


def _add_splits(table: AnnotationTable, options: CsvOptions) -> Draft:
    """Draw the splits of a table that the user wrote, if it has none, and of rows added since."""
    rows = table.by_clip()
    there = {row.clip: rows[row.clip] for row in table.rows if row.is_there}
    said = [*joined_names(table.classes), *joined_names(table.groups)]
    if missing := _missing(table):
        said.append(f"Left out, for {missing}")
    question = question_on_times(table)
    if named_splits(table.columns, options) or table.splits:
        said += [*filter(None, [question]), *animals_on_both_sides(table)]
        undrawn = _undrawn(table, there)
        added = [key for key in undrawn if not any(there[key][name] for name in table.splits)]
        if hidden := len(undrawn) - len(added):
            said.append(
                f"{table.path}: not used are the classes of {hidden} clips that all splits call "
                "unlabelled. To use them, empty these cells: the next run draws their splits"
            )
        if not added:
            return Draft(said)
        _give_groups(there, there, options)
        split_record.draw_roles(there, added, table.splits, options)
        summary = f"{table.path}: drew the splits of {len(added)} clips that had none"
        return Draft([summary, *said], [*dict.fromkeys([*table.columns, "group"])], rows)
    if question:
        raise DatasetError(question)
    ask_about_labels(table)
    if rows and not there:
        raise DatasetError(missing)
    remedy = "Write the class of each clip into column label"
    heading, names = animals(table)
    if names and not options.recording and not any(row.get("group") for row in there.values()):
        for clip, row in there.items():
            row["group"] = names.get(clip, "")
        said.append(f"The clips of each {heading} stay together: see column group")
    _give_groups(there, there, options)
    splits = _splits_by_fold(there, folds_of(table))
    if not splits:
        hint = f"; if those with the same {heading or 'group'} need not stay together, put `note` "
        hint += "before the name of that column"
        splits = _draw_all(there, options, f"{table.path}", remedy, hint)
    columns = [*dict.fromkeys([*table.columns, "group", *splits])]
    return Draft([*_summary(table.path, there, splits), *said], columns, rows)


def _missing(table: AnnotationTable, excused: Collection[str] = ()) -> str:
    """What to say of the files that a table names and that are not there, without some others."""
    away = [row for row in table.rows if not row.is_there and row.clip not in excused]
    lost = dict.fromkeys(f"{row.clip}{row.hint}" for row in away)
    return f"{table.path} names files that are not there: {listed([*lost])}" if lost else ""


def _splits_by_fold(rows: Rows, folds: Mapping[str, int]) -> list[str]:
    """Give all clips roles, so that each fold is tested in a split; returns their names."""
    splits = [f"split{fold + 1}" for fold in sorted({*folds.values()})]
    for clip, row in rows.items():
        for fold, split in enumerate(splits):
            row[split] = "test" if folds.get(clip) == fold else "train"
            row[split] = row[split] if row["label"] else "unlabelled"
    return splits


def _undrawn(table: AnnotationTable, there: Rows) -> list[str]:
    """Clips with a class that no split trains or tests on, if the splits look like drawn ones.

    Those test every clip once. In other splits a clip may be left out on purpose.
    """
    splits = table.splits
    has_other_words = any(name != role for s in splits for name, role in table.roles(s).items())
    roles = {
        clip: Counter(row[name] for name in splits) for clip, row in there.items() if row["label"]
    }
    tests = [counts["test"] for counts in roles.values() if counts["train"] or counts["test"]]
    tests_each_once = len(splits) > 1 and max(tests, default=0) == 1 and 2 * sum(tests) > len(tests)
    if has_other_words or not tests_each_once:
        return []
    return [clip for clip, counts in roles.items() if not counts["train"] + counts["test"]]


class _Upkeep:
    """A table that was drawn, or is to be, brought together with its record and its folder.

    Attributes:
        table: Rows as they are; none where there is no table.
        columns: Those of the table.
        folder: What the folder says of its clips.
        record: Rows as they were drawn, those of clips that are away among them.
        rows: What the table is to have.
        new: Rows among them that it has not.
        gone: Clips of the table that are away.
        lost: Rows of the table whose clips were never there, and which stay as they are.
    """

    def __init__(
        self, root: Path, path: Path, table: AnnotationTable | None, options: CsvOptions
    ) -> None:
        self.root, self.path, self.options = root, path, options
        self.record, self.files = split_record.read_record(root, path), nameable_files(root)[0]
        level = self.record.class_folder if table else None
        self.folder = clips_in_folders(root, self.files, options, level)
        self.table: Rows = table.by_clip() if table else {}
        self.columns = [*table.columns] if table else [*COLUMNS]
        self.remarks = [*self.folder.remarks, *(joined_names(table.classes) if table else [])]
        is_first = not table and not self.record.rows
        self.hints = _other_tables(root, path, options) if is_first else []
        self.hints += annotations_beside_clips(root, options, path) if is_first else []
        if is_first and self.folder.class_folder == 1 and not options.class_folder:
            self.remarks += check_is_not_above(root, self.folder.rows)
        self._mend_record()
        clips, recorded = self.folder.rows, self.record.rows
        away = {key for key in self.table if key not in clips and not is_there(root / key)}
        self.gone = away & recorded.keys()
        self.lost = {key: self.table[key] for key in self.table if key in away - self.gone}
        if table and self.lost:
            self.remarks.append(f"Left out, for {_missing(table, self.gone)}")
        kept = {key: row for key, row in self.table.items() if key not in away}
        came = {key: row for key, row in clips.items() if key not in self.table | recorded}
        self.new = came | self._come_back({row.get("group") for row in kept.values()} - {""})
        self.rows = kept | self.new
        self._heed_folders()
        # The record has clips that are away, too.
        self.record.add(self.table, self.gone, gone="yes")

    def _mend_record(self) -> None:
        """Bring a record up to date whose table was deleted, or whose run was killed."""
        record, clips = self.record, self.folder.rows
        if not self.table and not all(row[split_record.GONE] for row in record.rows.values()):
            # Typed labels are in no folder's name.
            typed = [key for key in record.rows if key not in clips or not clips[key]["label"]]
            rows = {key: record.rows[key] for key in typed if record.rows[key]["label"]}
            record.rows.clear()
            record.add(rows, rows, gone="yes")
            if rows:
                self.remarks.append(
                    f"{self.path} was deleted. Labels that somebody had typed there are kept: "
                    f"{len(rows)}. To forget them, too, delete it again together with "
                    f"{split_record.record_path(self.path)}"
                )
        elif not record.rows:
            record.add(self.table, self.table)

    def _come_back(self, recordings: Collection[str | None]) -> Rows:
        """Rows of clips that were away; without their splits if their recording was drawn since."""
        back = {
            key: row
            for key, row in self.record.rows.items()
            if row[split_record.GONE] and key not in self.table and is_there(self.root / key)
        }
        for row in back.values():
            row |= dict.fromkeys(self.record.splits, "") if row["group"] in recordings else {}
        return back

    def _heed_folders(self) -> None:
        """Update roles, recordings and classes from the clips' folders."""
        rows, clips, new = self.rows, self.folder.rows, self.new
        names = defaultdict(list)
        for key in (rows.keys() & clips.keys()) - new.keys():
            names[clips[key]["label"]].append(rows[key]["label"])
        old_labels = (rows[key]["label"] for key in rows.keys() - new.keys())
        usual = {class_key(label): label for label in old_labels}
        for key in rows.keys() & clips.keys():
            row, clip = rows[key], clips[key]
            row[ROLE] = clip[ROLE]
            if not self.record.rows.get(key, {}).get("group"):
                # The folder of the first recording counts as one from the second on.
                row["group"] = row.get("group") or clip["group"]
            called = names[clip["label"]]
            is_first = key in new and key not in self.record.rows
            if is_first and clip["label"] and len(called) > 1 and len(set(called)) == 1:
                # The class was renamed in the table.
                row["label"] = called[0]
            if key in new:
                row["label"] = usual.get(class_key(row["label"]), row["label"])

    @property
    def own_splits(self) -> list[str]:
        """Splits of the table that were not drawn."""
        named = named_splits(self.columns, self.options)
        return [name for name in named if name in self.columns and name not in self.record.splits]

    @property
    def splits(self) -> list[str]:
        """Splits that new clips get roles in."""
        return [name for name in self.record.splits if name in self.columns] or self.own_splits

    def draft(self) -> Draft:
        """The table with new clips and without those that are gone.

        All splits are drawn again if they were deleted, or if `recording` or `class_folder` has
        changed.
        """
        record, level = self.record, self.folder.class_folder
        drawn_by = record.recording, record.class_folder or level
        has_new_rules = bool(self.table) and drawn_by != (self.options.recording, level)
        if has_new_rules:
            self._heed_new_rules()
        draft = self._grown() if self.splits and not has_new_rules else self._drawn_anew()
        counts = Counter(row["label"] for row in self.rows.values())
        slips = likely_slips(counts, ClassKeys(self.path).are_different)
        draft.said += [*slips, *self.remarks, *self.hints]
        if draft.rows is not None:
            draft.rows |= self.lost
        return draft

    def _heed_new_rules(self) -> None:
        """Take recordings, and classes that nobody has corrected, from the folders again."""
        drawn, recorded = {*self.record.splits}, self.record.rows
        are_drawn = {*named_splits(self.columns, self.options)} <= drawn <= {*self.columns}
        if self.splits and not (
            are_drawn
            and all(
                row[name] == recorded[key][name]
                for key, row in self.table.items()
                if key in recorded
                for name in drawn
            )
        ):
            raise DatasetError(
                f"`recording` or `class_folder` is not the one that {self.path} was drawn by, and "
                "its splits have been edited since. Delete its split columns to have them drawn "
                "anew, or leave the setting as it was"
            )
        then = msgspec.structs.replace(self.options, class_folder=self.record.class_folder)
        clips_then = clips_in_folders(self.root, self.files, then).rows
        for key, row in self.rows.items():
            clip = self.folder.rows.get(key, {"label": row["label"], "group": ""})
            row["group"] = clip["group"]
            if row["label"] == clips_then.get(key, clip)["label"]:
                row["label"] = clip["label"]

    def _drawn_anew(self) -> Draft:
        rows, former, options = self.rows, self.record, self.options
        for row in (*rows.values(), *former.rows.values()):
            row |= dict.fromkeys(former.splits, "")
        if not rows:
            raise DatasetError(why_no_clips(self.root, self.files, self.folder))
        folder = shlex.quote(str(self.root))
        remedy = (
            f"Put them into a folder per class, or label them: motion label {folder}. To learn "
            "from videos without labels, name their folder after --unlabelled, or write "
            "`labels: none` below its `root`"
        )
        splits = _draw_all(rows, options, f"{self.root}", ". ".join([remedy, *self.hints]))
        record = split_record.DrawnRecord(
            splits, former.rows, options.recording, self.folder.class_folder
        )
        record.add(rows, rows)
        kept = [name for name in self.columns if name not in former.splits]
        columns = [*dict.fromkeys([*kept, "group", *splits])]
        said = _summary(self.path, rows, splits, is_own=False)
        return Draft(said, columns, rows, record, replace(record, rows={}))

    def _grown(self) -> Draft:
        rows, recorded, new = self.rows, self.record.rows, self.new
        changed = [
            key
            for key, row in rows.items()
            if key in new or row["label"] != recorded.get(key, {}).get("label")
        ]
        if not changed and not self.gone:
            return Draft(self._renamed())
        undrawn = [
            key
            for key in changed
            if not {"train", "test"} & {rows[key].get(name) for name in self.splits}
            and (key in new or not recorded.get(key, {}).get("label"))
        ]
        undrawn += filter(self._is_never_tested, changed)
        said = [*self._renamed(), *self._give_roles(undrawn)]
        before = replace(self.record, rows={**recorded})
        self.record.add(rows, changed)
        columns = [*dict.fromkeys([*self.columns, "group", *self.splits, *self.own_splits])]
        said = [_counted(rows), *self._changes(), *_untested(rows, self.splits, new), *said]
        return Draft(said, columns, rows, self.record, before)

    def _is_never_tested(self, key: str) -> bool:
        """Say whether the drawn splits never test a clip. A misspelt label has that effect."""
        versions = self.rows[key], self.record.rows.get(key, {})
        roles = {row.get(name) for row in versions for name in self.splits}
        return len(self.splits) > 1 and self.splits != self.own_splits and roles == {"train"}

    def _give_roles(self, undrawn: Collection[str]) -> list[str]:
        """Draw the roles of new clips; in splits of the user's own they train, or follow others."""
        rows, user_splits = self.rows, self.own_splits
        _give_groups(rows, undrawn, self.options)
        if self.splits != user_splits:
            split_record.draw_roles(rows, undrawn, self.splits, self.options)
        joined = False
        for name in user_splits:
            group_roles = {r["group"]: r[name] for r in rows.values() if r["group"] and r.get(name)}
            for row in (rows[key] for key in undrawn):
                if not row.get(name):
                    row[name] = (
                        group_roles.get(row["group"], "train") if row["label"] else "unlabelled"
                    )
                    joined = joined or bool(row["label"])
        if not joined:
            return []
        return [
            f"New clips train in {', '.join(user_splits)}, unless their recording is tested: see "
            f"{self.path}"
        ]

    def _changes(self) -> list[str]:
        """Sentences on clips that came and went."""
        path, num_folds = self.path, split_record.num_folds_of(self.rows)
        said = [f"New in {path}: {_classes(self.new)}"] if self.new else []
        if self.gone:
            said.append(
                f"No longer there, and taken out of {path}: {listed(sorted(self.gone))}. Their "
                "labels come back once they are there again"
            )
        if self.new and 1 < len(self.splits) < num_folds:
            said.append(
                f"There are clips enough for {num_folds} splits now, by which models learn from "
                f"more of them: delete the split columns of {path} to have them drawn anew"
            )
        return said

    def _renamed(self) -> list[str]:
        """Tell of classes that may have been renamed: their folder is gone, but not all clips."""
        left = Counter(row["label"] for row in self.rows.values())
        folders = {name for key in self.rows for name in key.split("/")[:-1]}
        labels = {key: self.table[key]["label"] for key in self.gone}
        classes = {label for key, label in labels.items() if label in key.split("/")[:-1]}
        abandoned = sorted(name for name in classes - folders if left[name])
        old_classes = {row["label"] for row in self.table.values()}
        new_class_of = {
            Path(key).name: Path(key).parent.name
            for key in self.new
            if Path(key).parent.name not in old_classes
        }
        for key, label in labels.items():
            if label in abandoned and (renamed := new_class_of.get(Path(key).name)):
                raise DatasetError(
                    f"it seems that folder {label} is now called {renamed}, but {self.path} still "
                    f"labels other clips as {label}. Replace {label} by {renamed} in its column "
                    f"label. If these are two classes, delete its rows of the folder {label}"
                )
        return [
            f"Folder {name} is gone, and {left[name]} clips elsewhere are still called so. If you "
            f"have renamed the class, rename it in {self.path}, too"
            for name in abandoned
        ]


def _give_groups(rows: Rows, to: Iterable[str], options: CsvOptions) -> None:
    """Name the recordings of clips that have none."""
    recordings = recordings_of(rows, options)
    for key in to:
        rows[key]["group"] = rows[key].get("group") or recordings.get(key, "")


def _other_tables(root: Path, path: Path, options: CsvOptions) -> list[str]:
    """Tell of tables that name clips of this folder, while the one that is asked for is missing."""
    places = {path.parent, root, Path(options.annotations).expanduser().parent}
    files = sorted(file for place in places if place.is_dir() for file in place.iterdir())
    tables = [str(file) for file in files if _names_clips(root, file)]
    if not tables:
        workbooks = [str(file) for file in files if file.suffix.lower() in WORKBOOK_ENDINGS]
        can_be = "if your labels stand there, save it in the spreadsheet as 'CSV UTF-8'"
        return [f"{listed(workbooks)} is not read; {can_be}"] if workbooks else []
    if options.annotations != USUAL_TABLE:
        raise DatasetError(
            f"annotations: expected the table {path}, which is not there; {listed(tables)} names "
            f"clips of {root}. Correct the name, or move that file away to have a new table written"
        )
    return [f"{listed(tables)} is not read; `annotations: {tables[0]}` takes its classes"]


def _names_clips(root: Path, file: Path) -> bool:
    """Whether a file is somebody's table of clips below a root.

    One that says when something happens is not; `motion find` writes such tables.
    """
    is_table = file.suffix.lower() in TABLE_ENDINGS and not split_record.is_drawn(file)
    if not is_table or is_event_file(file):
        return False
    with suppress(DatasetError):
        return any(row.is_there for row in read_annotations(root, file).rows)
    return False


def _draw_all(
    rows: Rows, options: CsvOptions, place: str, remedy: str, hint: str = ""
) -> list[str]:
    """Give all clips roles, or raise a DatasetError where nothing could be learned or tested."""
    _give_groups(rows, rows, options)
    classes = defaultdict(set)
    for path, row in rows.items():
        if row["label"]:
            classes[row["label"]].add(row.get("group") or path)
    if len(classes) < 2:
        detail = f"of one class, {min(classes)}" if classes else "without a class"
        raise DatasetError(
            f"expected clips of two classes or more in {place}, found {len(rows)} {detail}. "
            f"{remedy}"
        )
    if max(map(len, classes.values())) == 1 and not any(row.get(ROLE) for row in rows.values()):
        hint = hint or (
            "; if the clips of an inner folder are not of one recording, write "
            "`recording: '[^/]+$'` below the dataset's `root`"
        )
        has_groups = any(row.get("group") for row in rows.values())
        raise DatasetError(
            f"nothing can be tested: expected a class in {place} with two clips or more, from "
            f"different recordings, found none. Add clips{hint * has_groups}"
        )
    return split_record.draw_roles(rows, rows, [], options)


def _counted(rows: Rows) -> str:
    """What there is to learn from."""
    labelled = {key: row for key, row in rows.items() if row["label"]}
    return f"{len(labelled)} clips by class: {_classes(labelled)}"


def _summary(path: Path, rows: Rows, splits: Sequence[str], is_own: bool = True) -> list[str]:
    labelled = {key: row for key, row in rows.items() if row["label"]}
    recordings = {row["group"] for row in labelled.values()} - {""}
    said = [_counted(rows)]
    endings = Counter(Path(key).suffix or "without extension" for key in rows)
    if len(endings) > 1:
        counts = [f"{count} {ending}" for ending, count in endings.most_common()]
        said.append(f"Their files: {listed(counts)}")
    if len(labelled) < len(rows):
        said.append(f"{len(rows) - len(labelled)} more without a class are used as unlabelled")
    if any(row.get(ROLE) for row in rows.values()):
        said.append("Their folders say which are trained and which are tested on")
    elif len(splits) > 1:
        otherwise = "trained on in the others"
        said.append(f"Each is tested in one of {splits[0]} to {splits[-1]} and {otherwise}")
    else:
        said.append(f"A part of every class is tested in {splits[0]}")
    new = "without splits, which later runs draw" if len(splits) > 1 else "with their splits"
    later = f"add new rows {new}, or delete the split columns to have all drawn anew"
    if not is_own:
        later = "edit it as you like, later runs only add new clips"
    said.append(f"The split is saved in {path}: {later}")
    if recordings:
        said.append(f"The clips of each of {len(recordings)} recordings stay together")
    else:
        said.append(
            "If several clips were cut from one recording, put them into a folder, "
            "<class>/<recording>/. Otherwise the test makes the model look better than it is"
        )
    return [*said, *_untested(rows, splits, rows)]


def _untested(rows: Rows, splits: Sequence[str], among: Rows) -> list[str]:
    """A sentence on classes of some clips that no split tests, if there are any."""
    tested = {row["label"] for row in rows.values() for s in splits if row.get(s) == "test"}
    counts = Counter(row["label"] for row in rows.values())
    untested = sorted({row["label"] for row in among.values()} - tested - {""})
    if not untested:
        return []
    named = listed([f"{label} ({counts[label]})" for label in untested])
    return [f"Trained on and never tested, for lack of another clip or recording: {named}"]


def _classes(rows: Rows) -> str:
    """Number of clips by class, "kick 10, hug 9"."""
    counts = Counter(row["label"] or "without labels" for row in rows.values())
    return listed([f"{label} {count}" for label, count in counts.most_common()])
