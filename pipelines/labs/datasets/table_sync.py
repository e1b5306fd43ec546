"""Synchronisation of a generated annotation table with its folder.

Users may edit a generated table. A hidden record next to it lets later runs distinguish new clips
from deleted rows, and restore the rows of clips that were temporarily missing.
"""

import json
import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable
from contextlib import suppress
from dataclasses import replace
from itertools import product
from pathlib import Path

import msgspec

from pipelines.data.listing import nameable_files
from pipelines.io.csv_rows import TABLE_ENDINGS, WORKBOOK_ENDINGS
from pipelines.io.errors import DatasetError, listed, typo_warnings
from pipelines.io.system import command_line
from pipelines.labs.annotations.annotation_table import (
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
from pipelines.labs.annotations.event_files import is_event_file
from pipelines.labs.datasets import split_record
from pipelines.labs.datasets.class_folders import (
    check_is_not_above,
    clips_in_folders,
    why_no_clips,
)
from pipelines.labs.datasets.class_shortcuts import ClassKeys
from pipelines.labs.datasets.copied_clips import (
    draw_with_copies,
    follow_originals,
)
from pipelines.labs.datasets.csv_adapter import named_splits
from pipelines.labs.datasets.recording_summary import annotations_beside_clips
from pipelines.labs.datasets.scene_groups import (
    forget_inferred,
)
from pipelines.labs.datasets.table_draft import (
    Draft,
    assign_all_roles,
    assign_groups,
    count_by_class,
    describe_counts,
    describe_missing,
    describe_splits,
    describe_untested,
    extend_scenes,
    units_of,
)
from pipelines.labs.studies.annotation_files import USUAL_TABLE
from pipelines.settings.datasets import CsvOptions


class TableSync:
    """Synchronisation of a generated annotation table with its split record and the clips on disk.

    Attributes:
        table: The current rows; empty if there is no table.
        columns: The current columns.
        folder: The clips found in the folder.
        record: The rows as generated, including those of missing clips.
        rows: The updated rows.
        new: The updated rows that are not yet in the table.
        gone: Clips in the table whose files have disappeared, or are now in two classes.
        lost: Rows whose files never existed; they are left unchanged.
    """

    def __init__(
        self,
        root: Path,
        path: Path,
        table: AnnotationTable | None,
        record: split_record.SplitRecord,
        options: CsvOptions,
        dataset: str = "",
    ) -> None:
        """Compare the table with the folder. Hints name the `dataset`; by default like `root`."""
        self.root, self.path, self.options, self._parsed = root, path, options, table
        self.record, self.files = record, nameable_files(root)[0]
        level = self.record.class_folder if table else None
        self.table: Rows = table.by_clip() if table else {}
        self.folder = clips_in_folders(root, self.files, options, level, self.table | record.rows)
        self.columns = [*table.columns] if table else [*COLUMNS]
        self.remarks = [*self.folder.remarks, *(joined_names(table.classes) if table else [])]
        self.hints: list[str] = []
        if not table and not record.rows:
            self._check_new_folder(dataset)
        self._repair_record(has_table=bool(table))
        self.gone, self.lost = self._find_missing()
        if table and self.lost:
            self.remarks.append(f"Skipped: {describe_missing(table, self.gone)}")
        absent, known = self.gone | self.lost.keys(), self.table | record.rows
        kept = {key: row for key, row in self.table.items() if key not in absent}
        arrived = {key: row for key, row in self.folder.rows.items() if key not in known}
        groups = {row.get("group") for row in kept.values()} - {""}
        self.new = arrived | self._returned_clips(groups)
        self.rows = kept | self.new
        self._apply_folders()
        # Remember missing clips, in case they return.
        self.record.add(self.table, self.gone, gone="yes")

    def _check_new_folder(self, dataset: str) -> None:
        """Before the first table, look for labels that are not read, and for a wrong root."""
        self.hints += _other_tables(self.root, self.path, self.options, dataset)
        self.hints += annotations_beside_clips(self.root, self.options, self.path)
        if self.folder.class_folder == 1 and not self.options.class_folder:
            self.remarks += check_is_not_above(self.root, self.folder.rows)

    def _find_missing(self) -> tuple[set[str], Rows]:
        """Return the table's clips that are `gone`, and its rows that are `lost`."""
        table, clips = self.table, self.folder.rows
        absent = {key for key in table if key not in clips and not is_there(self.root / key)}
        gone = (absent & self.record.rows.keys()) | (table.keys() & self.folder.conflicts.keys())
        return gone, {key: row for key, row in table.items() if key in absent and key not in gone}

    def _repair_record(self, has_table: bool) -> None:
        """Repair the split record after the annotation table was deleted or a run was killed."""
        record, clips = self.record, self.folder.rows
        are_gone = [row[split_record.GONE] for row in record.rows.values()]
        is_drive_away = all(are_gone) or (has_table and any(are_gone))
        if not self.table and not is_drive_away:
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
            if row[split_record.GONE] and key not in self.table and key not in self.folder.conflicts
            if key in self.folder.rows or is_there(self.root / key)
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

        All splits are regenerated if their columns were deleted, if `recording` or
        `class_folder` has changed, or if too few of their clips are left.
        """
        self._restore_splits()
        record, level = self.record, self.folder.class_folder
        drawn_by = record.recording, record.class_folder or level
        has_new_rules = bool(self.table) and drawn_by != (self.options.recording, level)
        if has_new_rules:
            self._apply_new_settings()
        if has_new_rules or not self.splits or self._has_lost_its_folds():
            draft = self._regenerate()
        else:
            draft = self._extend()
            self._drop_empty_splits(draft)
        counts = Counter(row["label"] for row in self.rows.values())
        typos = typo_warnings(counts, ClassKeys(self.path).are_different)
        draft.messages += [*typos, *self.remarks, *self.hints]
        if draft.rows is not None:
            draft.rows |= self.lost
        return draft

    def _is_empty(self, split: str, clips: Iterable[str]) -> bool:
        """Return whether a split tests none of the clips, and not because its cells were edited."""
        return not any(
            rows.get(key, {}).get(split) == "test"
            for key in clips
            for rows in (self.rows, self.record.rows)
        )

    def _has_lost_its_folds(self) -> bool:
        """Return whether the remaining clips can be split, but not by their former folds."""
        if self.splits == self.own_splits or any(row.get(ROLE) for row in self.rows.values()):
            return False
        num_left = sum(not self._is_empty(name, self.rows) for name in self.splits)
        # Splits that the settings name can't be dropped.
        num_needed = len(self.splits) if self.options.splits else min(2, len(self.splits))
        classes = {row["label"] for row in self.rows.values()} - {""}
        can_be_split = len(classes) > 1 and split_record.num_folds_of(self.rows) > 1
        return num_left < num_needed and can_be_split

    def _drop_empty_splits(self, draft: Draft) -> None:
        """Remove generated splits whose test clips are all gone. The other folds stay."""
        empty = [name for name in self.splits if self._is_empty(name, self.rows)]
        are_named = self.options.splits or self.splits == self.own_splits
        if empty and not are_named and len(self.splits) - len(empty) > 1:
            draft.columns = [name for name in draft.columns or self.columns if name not in empty]
            draft.rows = self.rows
            draft.messages.append(
                f"Removed from {self.path} for lack of test clips: {listed(empty)}"
            )

    def _restore_splits(self) -> None:
        """Bring back the splits that were dropped, if their test clips have returned."""
        drawn, kept = self.record.splits, self.rows.keys() - self.new.keys()
        if self.splits == self.own_splits:
            return
        for name in (name for name in drawn if name not in self.columns):
            if self._is_empty(name, kept) and not self._is_empty(name, self.new):
                later = [
                    self.columns.index(s) for s in drawn[drawn.index(name) :] if s in self.columns
                ]
                self.columns.insert(min(later, default=len(self.columns)), name)
                for row in (*self.rows.values(), *self.record.rows.values()):
                    if row.get(name):
                        continue
                    roles = [row.get(split) for split in drawn]
                    if "train" in roles:
                        row[name] = "train"
                    else:
                        row[name] = "unlabelled" if "unlabelled" in roles else ""

    def _apply_new_settings(self) -> None:
        """Infer recordings and unedited labels from the folders again, with the new settings."""
        recorded = self.record.rows
        drawn = {
            name
            for name in self.record.splits
            if name in self.columns or not self._is_empty(name, self.rows)
        }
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
        remedy = ". ".join([remedy, *self.hints])
        splits = assign_all_roles(rows, self._parsed, options, f"{self.root}", remedy)
        record = split_record.SplitRecord(
            splits, former.rows, options.recording, self.folder.class_folder
        )
        record.add(rows, rows)
        kept = [name for name in self.columns if name not in former.splits]
        columns = [*dict.fromkeys([*kept, "group", *splits])]
        messages = describe_splits(self.path, rows, splits, is_own=False)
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
        messages = [
            describe_counts(rows),
            *self._changes(),
            *describe_untested(rows, self.splits, new),
            *messages,
        ]
        return Draft(messages, columns, rows, self.record, before)

    def _is_never_tested(self, key: str) -> bool:
        """Return whether the generated splits never test a clip, as with a misspelt label."""
        versions = self.rows[key], self.record.rows.get(key, {})
        roles = {row.get(name) for row in versions for name in self.splits}
        return len(self.splits) > 1 and self.splits != self.own_splits and roles == {"train"}

    def _assign_roles(self, unassigned: Collection[str]) -> list[str]:
        """Assign new clips to train or test; user-defined splits use the group's set, or train."""
        rows, user_splits = self.rows, self.own_splits
        assign_groups(rows, unassigned, self.options)
        copies = extend_scenes(rows, unassigned, self.options)
        if self.splits != user_splits:
            units = units_of(self._parsed, rows, self.options)
            draw_with_copies(rows, unassigned, self.splits, self.options, copies, units)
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
        messages = [f"New in {path}: {count_by_class(self.new)}"] if self.new else []
        if missing := self.gone - self.folder.conflicts.keys():
            messages.append(
                f"Removed missing clips from {path}: {listed(sorted(missing))}. Their labels "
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


def _other_tables(root: Path, path: Path, options: CsvOptions, dataset: str) -> list[str]:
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
    dataset = dataset or root.resolve().name
    name, folder, table = map(_yaml_text, (dataset, str(root), tables[0]))
    return [
        f"{listed(tables)} is not read; to use its labels, save it as {path}, or set this in "
        f"{dataset}.yaml in the working directory: "
        f"`datasets: {{{name}: {{root: {folder}, annotations: {table}}}}}`"
    ]


def _yaml_text(text: str) -> str:
    """Quote a name or path, unless it is plainly a string in YAML's flow style."""
    is_plain = re.fullmatch(r"[A-Za-z/][\w./-]*", text)
    return text if is_plain else json.dumps(text, ensure_ascii=False)


def _names_clips(root: Path, file: Path) -> bool:
    """Return whether a file is a user-written table of clips below `root`.

    Event tables, such as the output of `motion find`, and tables of predictions do not count.
    """
    is_table = file.suffix.lower() in TABLE_ENDINGS and not is_generated(file)
    if not is_table or is_event_file(file):
        return False
    with suppress(DatasetError):
        table = read_annotations(root, file)
        if {"predicted", "probability"} <= {*table.form.titles.values()}:
            return False
        clips = (Path(row.clip) for row in table.rows if row.is_there)
        return any(not clip.is_absolute() and ".." not in clip.parts for clip in clips)
    return False
