"""Creation of random splits, and synchronisation of the annotation table with its folder.

Users may edit a generated table. A hidden record next to it lets later runs distinguish new clips
from deleted rows, and restore the rows of clips that were temporarily missing. A table without a
record is user-written, and only missing splits are added to it.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import product
from pathlib import Path
from typing import Any

import msgspec

from pipelines.annotations.annotation_table import (
    COLUMNS,
    ROLE,
    AnnotationTable,
    Rows,
    class_key,
    is_generated,
    is_there,
    joined_names,
    read_annotations,
    record_path,
)
from pipelines.annotations.event_files import is_event_file
from pipelines.data.catalog import explain_permission_error, options_of
from pipelines.data.listing import nameable_files
from pipelines.data.own import split_record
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
from pipelines.data.own.copied_clips import (
    Copies,
    draw_with_copies,
    follow_originals,
    labelled_copies,
)
from pipelines.data.own.csv_adapter import named_splits, table_path
from pipelines.data.own.recording_summary import annotations_beside_clips, remarks_on
from pipelines.data.own.scene_groups import (
    describe_groups,
    forget_inferred,
    infer_groups,
    named_group,
    scene_of,
)
from pipelines.io.atomic import check_unedited, update_file
from pipelines.io.csv_rows import TABLE_ENDINGS, WORKBOOK_ENDINGS, write_csv_rows
from pipelines.io.errors import ConfigError, DatasetError, PipelineError, listed, typo_warnings
from pipelines.io.system import command_line
from pipelines.settings.datasets import CsvOptions
from pipelines.studies.annotation_files import USUAL_TABLE
from pipelines.video.video_files import path_cell


@dataclass
class Draft:
    """A pending update of an annotation table."""

    messages: list[str]  # status messages and warnings for the user
    columns: Sequence[str] = ()
    rows: Rows | None = None  # updated rows by clip path; None if the table is unchanged
    record: split_record.SplitRecord | None = None  # None for a user-written table
    # Interim split record, written before the table. Otherwise a crash could leave a table without
    # a record, which would count as user-written, and the labels of missing clips would be lost.
    record_before: split_record.SplitRecord | None = None


def update_annotations(name: str, stanza: Mapping[str, Any], copy: Path | None = None) -> list[str]:
    """Update the annotation table of a csv dataset and return messages for the user.

    Other datasets are ignored. For a dry run, pass `copy`: a changed table is written there, and
    nothing else is modified.
    """
    _, options = options_of(name, stanza)
    if not isinstance(options, CsvOptions):
        return []
    root = Path(options.root)
    path = table_path(root, options)

    def update() -> list[str]:
        table = read_annotations(root, path) if path.exists() else None
        if table and not is_generated(path):
            draft = _add_splits(table, options)
        else:
            draft = _TableSync(root, path, table, options).draft()
        if not copy:
            _write(path, table, draft)
        elif draft.rows is None:
            copy.unlink(missing_ok=True)
        else:
            # The copy is in another folder, so use paths relative to the root.
            rows = [row | {"video": path_cell(clip)} for clip, row in draft.rows.items()]
            write_csv_rows(copy, draft.columns, rows)
        return draft.messages

    with explain_permission_error(name):
        try:
            if messages := remarks_on(root, options, path):
                return messages
            return update() if copy else update_file(path, update)
        except (ConfigError, DatasetError) as error:
            # Prefix the configuration file, which the error may tell the user to edit.
            settings = Path(f"{name}.yaml")
            location = f"{settings}, " if settings.exists() else ""
            raise type(error)(f"{location}datasets.{name}: {error}") from error
        except PipelineError as error:
            raise PipelineError(
                f"datasets.{name}: {error}. To store the table of labels and splits elsewhere, "
                f"add `annotations: {Path.cwd() / name}.csv` to datasets.{name} in {name}.yaml, "
                f"next to `root: {root}`"
            ) from error


def _write(path: Path, table: AnnotationTable | None, draft: Draft) -> None:
    """Write the annotation table and its split record, unless the table was edited meanwhile."""
    if draft.rows is None:
        return
    check_unedited(path, table.form.digest if table else "")
    if table and not is_generated(path):
        # Remove the stale record of a generated table that the user has replaced.
        record_path(path).unlink(missing_ok=True)
    if draft.record_before:
        split_record.write_record(path, draft.record_before, draft.columns)
    rows = table.changed(draft.rows) if table else draft.rows.values()
    write_csv_rows(path, draft.columns, rows, table.form if table else None)
    if draft.record:
        split_record.write_record(path, draft.record, draft.columns)


def _add_splits(table: AnnotationTable, options: CsvOptions) -> Draft:
    """Add random splits to a user-written table, or assign its new rows to existing splits."""
    rows = table.by_clip()
    present = {row.clip: rows[row.clip] for row in table.rows if row.is_there}
    messages = [*joined_names(table.classes), *joined_names(table.groups)]
    if missing := _missing(table):
        messages.append(f"Skipped: {missing}")
    question = question_on_times(table)
    if named_splits(table.columns, options) or table.splits:
        messages += [*filter(None, [question]), *animals_on_both_sides(table)]
        unassigned = _unassigned_clips(table, present)
        added = [key for key in unassigned if not any(present[key][name] for name in table.splits)]
        if hidden := len(unassigned) - len(added):
            messages.append(
                f"{table.path}: ignoring the labels of {hidden} clips that are unlabelled in "
                "every split. To use them, clear these cells; the next run assigns their splits"
            )
        if not added:
            return Draft(messages)
        _assign_groups(present, present, options)
        copies = _extend_scenes(present, added, options)
        draw_with_copies(present, added, table.splits, options, copies)
        summary = f"{table.path}: assigned splits to {len(added)} clips that had none"
        return Draft([summary, *messages], [*dict.fromkeys([*table.columns, "group"])], rows)
    if question:
        raise DatasetError(question)
    ask_about_labels(table)
    if rows and not present:
        raise DatasetError(missing)
    remedy = "Enter the class of each clip in column label"
    heading, names = animals(table)
    forget_inferred(present)
    if names and not options.recording and not any(row.get("group") for row in present.values()):
        for clip, row in present.items():
            row["group"] = names.get(clip, "")
        messages.append(
            f"Clips with the same {heading} stay on one side of each split: see column group"
        )
    _assign_groups(present, present, options)
    splits = _splits_by_fold(present, folds_of(table))
    if not splits:
        hint = f"; if clips with the same {heading or 'group'} are independent, prefix that "
        hint += "column's name with `note`"
        splits = _assign_all_roles(present, options, f"{table.path}", remedy, hint)
    columns = [*dict.fromkeys([*table.columns, "group", *splits])]
    return Draft([*_summary(table.path, present, splits), *messages], columns, rows)


def _missing(table: AnnotationTable, excused: Collection[str] = ()) -> str:
    absent = [row for row in table.rows if not row.is_there and row.clip not in excused]
    lost = dict.fromkeys(f"{row.clip}{row.hint}" for row in absent)
    return f"{table.path} lists missing files: {listed([*lost])}" if lost else ""


def _splits_by_fold(rows: Rows, folds: Mapping[str, int]) -> list[str]:
    """Create one split per fold, with that fold as its test set, and return the split names."""
    splits = [f"split{fold + 1}" for fold in sorted({*folds.values()})]
    for clip, row in rows.items():
        for fold, split in enumerate(splits):
            row[split] = "test" if folds.get(clip) == fold else "train"
            row[split] = row[split] if row["label"] else "unlabelled"
    return splits


def _unassigned_clips(table: AnnotationTable, present: Rows) -> list[str]:
    """Return the labelled clips without a train or test role, if the splits are k-fold.

    K-fold splits test each clip once. Other splits may omit a clip on purpose.
    """
    splits = table.splits
    has_other_words = any(name != role for s in splits for name, role in table.roles(s).items())
    roles = {
        clip: Counter(row[name] for name in splits) for clip, row in present.items() if row["label"]
    }
    tests = [counts["test"] for counts in roles.values() if counts["train"] or counts["test"]]
    tests_each_once = len(splits) > 1 and max(tests, default=0) == 1 and 2 * sum(tests) > len(tests)
    if has_other_words or not tests_each_once:
        return []
    return [clip for clip, counts in roles.items() if not counts["train"] + counts["test"]]


class _TableSync:
    """Synchronisation of a generated annotation table with its split record and the clips on disk.

    Attributes:
        table: The current rows; empty if there is no table.
        columns: The current columns.
        folder: The clips found in the folder.
        record: The rows as generated, including those of missing clips.
        rows: The updated rows.
        new: The updated rows that are not yet in the table.
        gone: Clips in the table whose files have disappeared.
        lost: Rows whose files never existed; they are left unchanged.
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
        self._repair_record()
        clips, recorded = self.folder.rows, self.record.rows
        absent = {key for key in self.table if key not in clips and not is_there(root / key)}
        self.gone = absent & recorded.keys()
        self.lost = {key: self.table[key] for key in self.table if key in absent - self.gone}
        if table and self.lost:
            self.remarks.append(f"Skipped: {_missing(table, self.gone)}")
        kept = {key: row for key, row in self.table.items() if key not in absent}
        arrived = {key: row for key, row in clips.items() if key not in self.table | recorded}
        groups = {row.get("group") for row in kept.values()} - {""}
        self.new = arrived | self._returned_clips(groups)
        self.rows = kept | self.new
        self._apply_folders()
        # Remember missing clips, in case they return.
        self.record.add(self.table, self.gone, gone="yes")

    def _repair_record(self) -> None:
        """Repair the split record after the annotation table was deleted or a run was killed."""
        record, clips = self.record, self.folder.rows
        if not self.table and not all(row[split_record.GONE] for row in record.rows.values()):
            # Keep manual labels: folder names can't restore them.
            typed = [key for key in record.rows if key not in clips or not clips[key]["label"]]
            rows = {key: record.rows[key] for key in typed if record.rows[key]["label"]}
            record.rows.clear()
            record.add(rows, rows, gone="yes")
            if rows:
                self.remarks.append(
                    f"{self.path} was deleted. Manual labels restored: {len(rows)}. To discard "
                    f"them too, delete it again together with {record_path(self.path)}"
                )
        elif not record.rows:
            record.add(self.table, self.table)

    def _returned_clips(self, recordings: Collection[str | None]) -> Rows:
        """Restore the rows of clips whose files reappeared, to be split again with their group."""
        returned = {
            key: row
            for key, row in self.record.rows.items()
            if row[split_record.GONE] and key not in self.table and is_there(self.root / key)
        }
        for row in returned.values():
            row |= dict.fromkeys(self.record.splits, "") if row["group"] in recordings else {}
        return returned

    def _apply_folders(self) -> None:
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
                # While all clips are in one recording folder, they have no group. Once there is a
                # second folder, they get their folder's name, unless the user has entered a group.
                row["group"] = row.get("group") or clip["group"]
            table_labels = names[clip["label"]]
            is_first = key in new and key not in self.record.rows
            if is_first and clip["label"] and len(table_labels) > 1 and len(set(table_labels)) == 1:
                # The user renamed this folder's class in the table, so new clips get the new name.
                row["label"] = table_labels[0]
            if key in new:
                row["label"] = usual.get(class_key(row["label"]), row["label"])

    @property
    def own_splits(self) -> list[str]:
        """Names of the split columns that the user added to the generated table."""
        named = named_splits(self.columns, self.options)
        return [name for name in named if name in self.columns and name not in self.record.splits]

    @property
    def splits(self) -> list[str]:
        """Names of the generated split columns, or of the user's if there are none."""
        return [name for name in self.record.splits if name in self.columns] or self.own_splits

    def draft(self) -> Draft:
        """Return the table with new clips added and missing ones removed.

        All splits are regenerated if their columns were deleted, or if `recording` or
        `class_folder` has changed.
        """
        record, level = self.record, self.folder.class_folder
        drawn_by = record.recording, record.class_folder or level
        has_new_rules = bool(self.table) and drawn_by != (self.options.recording, level)
        if has_new_rules:
            self._apply_new_settings()
        draft = self._extend() if self.splits and not has_new_rules else self._regenerate()
        counts = Counter(row["label"] for row in self.rows.values())
        typos = typo_warnings(counts, ClassKeys(self.path).are_different)
        draft.messages += [*typos, *self.remarks, *self.hints]
        if draft.rows is not None:
            draft.rows |= self.lost
        return draft

    def _apply_new_settings(self) -> None:
        """Infer recordings and unedited labels from the folders again, with the new settings."""
        drawn, recorded = {*self.record.splits}, self.record.rows
        are_drawn = {*named_splits(self.columns, self.options)} <= drawn <= {*self.columns}
        cells = product(self.table.keys() & recorded.keys(), drawn)
        edits = (self.table[key][name] != recorded[key][name] for key, name in cells)
        if self.splits and (not are_drawn or any(edits)):
            raise DatasetError(
                f"`recording` or `class_folder` has changed since {self.path} was generated, but "
                "its splits have been edited. Delete its split columns to regenerate them, or "
                "restore the setting"
            )
        previous = msgspec.structs.replace(self.options, class_folder=self.record.class_folder)
        previous_clips = clips_in_folders(self.root, self.files, previous).rows
        for key, row in self.rows.items():
            clip = self.folder.rows.get(key, {"label": row["label"], "group": ""})
            row["group"] = clip["group"]
            if row["label"] == previous_clips.get(key, clip)["label"]:
                row["label"] = clip["label"]

    def _regenerate(self) -> Draft:
        rows, former, options = self.rows, self.record, self.options
        for row in (*rows.values(), *former.rows.values()):
            row |= dict.fromkeys(former.splits, "")
        if not rows:
            raise DatasetError(why_no_clips(self.root, self.files, self.folder))
        forget_inferred(rows)
        forget_inferred(former.rows)
        folder = command_line([self.root])
        remedy = (
            f"Put them in one folder per class, or label them or their events: motion label "
            f"{folder}. To train on unlabelled videos, pass their folder with --unlabelled, or add "
            "`labels: none` next to its `root`"
        )
        splits = _assign_all_roles(rows, options, f"{self.root}", ". ".join([remedy, *self.hints]))
        record = split_record.SplitRecord(
            splits, former.rows, options.recording, self.folder.class_folder
        )
        record.add(rows, rows)
        kept = [name for name in self.columns if name not in former.splits]
        columns = [*dict.fromkeys([*kept, "group", *splits])]
        messages = _summary(self.path, rows, splits, is_own=False)
        return Draft(messages, columns, rows, record, replace(record, rows={}))

    def _extend(self) -> Draft:
        rows, recorded, new = self.rows, self.record.rows, self.new
        changed = [
            key
            for key, row in rows.items()
            if key in new or row["label"] != recorded.get(key, {}).get("label")
        ]
        if not changed and not self.gone:
            return Draft(self._renamed())
        unassigned = [
            key
            for key in changed
            if not {"train", "test"} & {rows[key].get(name) for name in self.splits}
            and (key in new or not recorded.get(key, {}).get("label"))
        ]
        unassigned += filter(self._is_never_tested, changed)
        messages = [*self._renamed(), *self._assign_roles(unassigned)]
        before = replace(self.record, rows={**recorded})
        self.record.add(rows, changed)
        columns = [*dict.fromkeys([*self.columns, "group", *self.splits, *self.own_splits])]
        messages = [_counted(rows), *self._changes(), *_untested(rows, self.splits, new), *messages]
        return Draft(messages, columns, rows, self.record, before)

    def _is_never_tested(self, key: str) -> bool:
        """Return whether the generated splits never test a clip, as with a misspelt label."""
        versions = self.rows[key], self.record.rows.get(key, {})
        roles = {row.get(name) for row in versions for name in self.splits}
        return len(self.splits) > 1 and self.splits != self.own_splits and roles == {"train"}

    def _assign_roles(self, unassigned: Collection[str]) -> list[str]:
        """Assign new clips to train or test; user-defined splits use the group's set, or train."""
        rows, user_splits = self.rows, self.own_splits
        _assign_groups(rows, unassigned, self.options)
        copies = _extend_scenes(rows, unassigned, self.options)
        if self.splits != user_splits:
            draw_with_copies(rows, unassigned, self.splits, self.options, copies)
        follow_originals(rows, unassigned, user_splits, copies)
        joined = False
        for name in user_splits:
            group_roles = {r["group"]: r[name] for r in rows.values() if r["group"] and r.get(name)}
            for row in (rows[key] for key in unassigned):
                if not row.get(name):
                    role = group_roles.get(row["group"], "train")
                    row[name] = role if row["label"] else "unlabelled"
                    joined = joined or bool(row["label"])
        if not joined:
            return []
        return [
            f"New clips are training clips in {', '.join(user_splits)}, unless their recording is "
            f"in the test set: see {self.path}"
        ]

    def _changes(self) -> list[str]:
        path, num_folds = self.path, split_record.num_folds_of(self.rows)
        messages = [f"New in {path}: {_classes(self.new)}"] if self.new else []
        if self.gone:
            messages.append(
                f"Removed missing clips from {path}: {listed(sorted(self.gone))}. Their labels "
                "are restored if the files return"
            )
        if self.new and 1 < len(self.splits) < num_folds:
            messages.append(
                f"There are now enough clips for {num_folds} splits, which gives larger training "
                f"sets: delete the split columns of {path} to regenerate them"
            )
        return messages

    def _renamed(self) -> list[str]:
        """Report labels that are still in use although their folder is gone or renamed."""
        num_left = Counter(row["label"] for row in self.rows.values())
        folders = {name for key in self.rows for name in key.split("/")[:-1]}
        labels = {key: self.table[key]["label"] for key in self.gone}
        classes = {label for key, label in labels.items() if label in key.split("/")[:-1]}
        abandoned = sorted(name for name in classes - folders if num_left[name])
        old_classes = {row["label"] for row in self.table.values()}
        new_class_of = {
            Path(key).name: Path(key).parent.name
            for key in self.new
            if Path(key).parent.name not in old_classes
        }
        for key, label in labels.items():
            if label in abandoned and (renamed := new_class_of.get(Path(key).name)):
                raise DatasetError(
                    f"folder {label} seems to have been renamed to {renamed}, but {self.path} "
                    f"still labels other clips as {label}. Replace {label} with {renamed} in "
                    "column label. If they are different classes, delete the rows for folder "
                    f"{label}"
                )
        return [
            f"Folder {name} is gone, but {num_left[name]} clips elsewhere still have this label. "
            f"If you renamed the class, rename it in {self.path} too"
            for name in abandoned
        ]


def _assign_groups(rows: Rows, to: Iterable[str], options: CsvOptions) -> None:
    recordings = recordings_of(rows, options)
    for key in to:
        group = named_group(rows, key) or recordings.get(key)
        rows[key]["group"] = group or rows[key].get("group", "")


def _extend_scenes(rows: Rows, clips: Collection[str], options: CsvOptions) -> Copies:
    """Infer the groups of new clips if the table has inferred groups; return identical clips."""
    copies = labelled_copies(Path(options.root), rows, clips)
    if any(scene_of(row.get("group")) for row in rows.values()):
        infer_groups(Path(options.root), rows, clips, copies)
    return copies


def _other_tables(root: Path, path: Path, options: CsvOptions) -> list[str]:
    """Suggest other annotation tables of the clips in `root` if the configured one is missing."""
    folders_to_search = {path.parent, root, Path(options.annotations).expanduser().parent}
    files = sorted(file for location in folders_to_search for file in location.glob("[!.]*"))
    tables = [str(file) for file in files if _names_clips(root, file)]
    if not tables:
        workbooks = [str(file) for file in files if file.suffix.lower() in WORKBOOK_ENDINGS]
        advice = "if it contains your labels, save it as 'CSV UTF-8'"
        return [f"{listed(workbooks)} is not read; {advice}"] if workbooks else []
    if options.annotations != USUAL_TABLE:
        raise DatasetError(
            f"annotations: {path} does not exist, but {listed(tables)} lists clips of {root}. "
            "Correct the name, or move that file away to generate a new table"
        )
    return [f"{listed(tables)} is not read; to use its labels, set `annotations: {tables[0]}`"]


def _names_clips(root: Path, file: Path) -> bool:
    """Return whether a file is a user-written table of clips below `root`.

    Event tables, such as the output of `motion find`, do not count.
    """
    is_table = file.suffix.lower() in TABLE_ENDINGS and not is_generated(file)
    if not is_table or is_event_file(file):
        return False
    with suppress(DatasetError):
        clips = (Path(row.clip) for row in read_annotations(root, file).rows if row.is_there)
        return any(not clip.is_absolute() and ".." not in clip.parts for clip in clips)
    return False


def _assign_all_roles(
    rows: Rows, options: CsvOptions, location: str, remedy: str, hint: str = ""
) -> list[str]:
    """Assign roles to all clips, or raise a DatasetError if training or testing is impossible."""
    _assign_groups(rows, rows, options)
    classes = defaultdict(set)
    for path, row in rows.items():
        if row["label"]:
            classes[row["label"]].add(row.get("group") or path)
    if len(classes) < 2:
        detail = f"of one class, {min(classes)}" if classes else "without a class"
        raise DatasetError(
            f"expected clips of two classes or more in {location}, found {len(rows)} {detail}. "
            f"{remedy}"
        )
    if max(map(len, classes.values())) == 1 and not any(row.get(ROLE) for row in rows.values()):
        hint = hint or (
            "; if the clips in a subfolder come from different recordings, add `recording: "
            "'[^/]+$'` next to the dataset's `root`"
        )
        if not any(row.get("group") for row in rows.values()):
            hint = ""
        raise DatasetError(
            f"cannot create a test set: expected a class in {location} with at least two clips "
            f"from different recordings, found none. Add clips{hint}"
        )
    copies = labelled_copies(Path(options.root), rows, rows)
    if not options.recording:
        infer_groups(Path(options.root), rows, rows, copies)
    return draw_with_copies(rows, rows, [], options, copies)


def _counted(rows: Rows) -> str:
    labelled = {key: row for key, row in rows.items() if row["label"]}
    return f"{len(labelled)} clips by class: {_classes(labelled)}"


def _summary(path: Path, rows: Rows, splits: Sequence[str], is_own: bool = True) -> list[str]:
    labelled = {key: row for key, row in rows.items() if row["label"]}
    recordings = {row["group"] for row in labelled.values()} - {""}
    messages = [_counted(rows)]
    endings = Counter(Path(key).suffix or "without extension" for key in rows)
    if len(endings) > 1:
        counts = [f"{count} {ending}" for ending, count in endings.most_common()]
        messages.append(f"File types: {listed(counts)}")
    if len(labelled) < len(rows):
        messages.append(
            f"{len(rows) - len(labelled)} more clips have no class and are used as unlabelled data"
        )
    if any(row.get(ROLE) for row in rows.values()):
        messages.append("The training and test sets follow the folder names")
    elif len(splits) > 1:
        messages.append(
            f"Cross-validation: each clip is tested in one of {splits[0]} to {splits[-1]}"
        )
    else:
        messages.append(f"Part of each class is held out as the test set of {splits[0]}")
    new = "without splits, which later runs assign" if len(splits) > 1 else "with their splits"
    later = f"add new rows {new}, or delete the split columns to regenerate them"
    if not is_own:
        later = "you may edit it; later runs only add new clips"
    messages.append(f"The split is saved in {path}: {later}")
    if inferred := describe_groups([row["group"] for row in labelled.values()]):
        messages.append(inferred)
    elif recordings:
        messages.append(f"The clips form {len(recordings)} groups, each on one side of a split")
    else:
        messages.append(
            "If several clips come from one recording, put them in one folder, "
            "<class>/<recording>/. Otherwise the test score is too optimistic"
        )
    return [*messages, *_untested(rows, splits, rows)]


def _untested(rows: Rows, splits: Sequence[str], among: Rows) -> list[str]:
    """Return a warning about classes that are in no test set, checking only those in `among`."""
    tested = {row["label"] for row in rows.values() for s in splits if row.get(s) == "test"}
    counts = Counter(row["label"] for row in rows.values())
    untested = sorted({row["label"] for row in among.values()} - tested - {""})
    if not untested:
        return []
    named = listed([f"{label} ({counts[label]})" for label in untested])
    return [f"Classes with too few clips or recordings to test, used for training only: {named}"]


def _classes(rows: Rows) -> str:
    counts = Counter(row["label"] or "without labels" for row in rows.values())
    return listed([f"{label} {count}" for label, count in counts.most_common()])
