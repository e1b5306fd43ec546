"""Keep each row of a generated annotation table with its clip when files are renamed or replaced.

This module runs before any other update of the table, so later steps can identify clips by path.
"""

import os
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

import msgspec

from pipelines.io.atomic import check_unedited, is_writable, rewrite_file, write_bytes
from pipelines.io.csv_rows import Form, composed, csv_bytes
from pipelines.io.errors import ConfigError, DatasetError, listed
from pipelines.io.file_identity import digest_of
from pipelines.labs.annotations.annotation_table import (
    CHECKSUM,
    COLUMNS,
    ROLE,
    Annotation,
    AnnotationTable,
    Rows,
    class_key,
    read_annotations,
    record_path,
)
from pipelines.labs.datasets import known_clips, moved_rows
from pipelines.labs.datasets.class_folders import (
    FolderClips,
    clips_in_folders,
    level_of_classes,
    possible_classes,
)
from pipelines.labs.datasets.clip_record import (
    Clip,
    Implied,
    Record,
    index_path,
    location_of,
    read_record,
    write_record,
)
from pipelines.labs.datasets.folds import has_role
from pipelines.labs.datasets.row_owners import find_owners, take_rows
from pipelines.labs.datasets.scene_groups import infer_groups, named_group, scene_of
from pipelines.labs.datasets.table_backup import back_up, changes_entries
from pipelines.settings.datasets import CsvOptions
from pipelines.video.datasets.listing import nameable_files
from pipelines.video.datasets.manifest import video_id_of
from pipelines.video.video_files import path_cell


class FollowedTable:
    """A generated annotation table whose rows were updated to their clips' current paths.

    `pools` are folders of unlabelled clips; they are also searched for manually labelled clips that
    were renamed. With `may_write`, a corrected copy of the table may be written before an error.

    Attributes:
        stored: The table as it was read; None if there is none.
        table: The rows of the clips in use, under their current paths, and rows that match no file.
        clips: The clips in use by path, also those that get their first row.
        new: The paths of the `clips` that `stored` has no row for.
        gone: The clips whose files have disappeared since the last run.
    """

    def __init__(
        self,
        options: CsvOptions,
        path: Path,
        pools: Sequence[Path] = (),
        *,
        may_write: bool = False,
    ) -> None:
        self.root, self.path = Path(options.root), path
        self._location = location_of(self.root, path)
        self.record = read_record(self.root, path, record_path(path))
        self._stored_record = msgspec.json.encode(self.record)
        self.stored = read_annotations(self.root, path) if path.exists() else None
        self.table = self.stored or AnnotationTable(path, COLUMNS, [], Form())
        self.columns = [*self.table.columns]
        self.messages: list[str] = []
        self.files = nameable_files(self.root)[0]
        if not self.table.rows and any(clip.is_listed for clip in self.record.clips):
            self._start_again()
        self._match_files(options, pools)
        owners = find_owners(self.table, self.record.clips, self._paths, may_write)
        self.messages += take_rows(self.table, owners, self.record.clips, self._paths)
        self._follow(owners)

    @property
    def rows(self) -> Rows:
        return {path: clip.cells for path, clip in self.clips.items()}

    def _start_again(self) -> None:
        """Reset the state after the table was deleted, keeping manual labels of unsorted clips.

        A clip is unsorted if it is in no class folder.
        """
        typed = [
            msgspec.structs.replace(clip, is_listed=False, drawn={})
            for clip in self.record.clips
            if clip.cells["label"] and not clip.is_excluded
            if not (
                clip.implied.label if clip.implied else clip.cells["label"] in clip.path.split("/")
            )
        ]
        for clip in typed:
            clip.cells = {name: clip.cells.get(name, "") for name in ("label", "group")}
        self.record = Record(typed, splits=self.record.splits)
        if typed:
            self.messages.append(
                f"{self.path} was deleted. Manual labels restored: {len(typed)}. To discard "
                f"them too, delete it again together with {record_path(self.path)}"
            )

    def _read_folders(self, options: CsvOptions) -> FolderClips:
        """Infer classes and groups from the paths, with the settings that generated the table."""
        record, in_table = self.record, {row.clip for row in self.table.rows}
        in_table |= {clip.path for clip in record.clips}
        classes = {clip.implied.label for clip in record.clips if clip.implied} - {""}
        level = level_of_classes(self.files, classes) or record.class_folder
        if not level:
            record.recording = options.recording
        elif options.class_folder != level or record.non_classes:
            options = msgspec.structs.replace(options, class_folder=None)
        if not classes and all(clip.implied for clip in record.clips):
            level = None  # No clip was in a class folder.

        def read(non_classes: Collection[str]) -> FolderClips:
            former = msgspec.structs.replace(options, recording=record.recording)
            try:
                return clips_in_folders(self.root, self.files, former, level, in_table, non_classes)
            # The last run's `recording` pattern may match none of the renamed files.
            except ConfigError:
                return clips_in_folders(
                    self.root, self.files, options, level, in_table, non_classes
                )

        if (undecided := self._undecided_folders()) and not in_table.issuperset(self.files):
            folder = read({*record.non_classes} - undecided)
            labels = [row["label"] for row in folder.rows.values() if row["label"]]
            if len(labels) > len({*labels}) > 1:  # There are now enough clips to train on.
                return folder
        return read(record.non_classes)

    def _undecided_folders(self) -> set[str]:
        """Return the folders in `non_classes` that may become classes once they have enough clips.

        A folder is ruled out if one of its clips has a label that matches none of these folders'
        names, as when the user has labelled session/1.mp4 as groom.
        """
        # A single folder is no class: it may just hold the clips to be labelled.
        if len(self.record.non_classes) < 2:
            return set()
        names = possible_classes(self.record.non_classes)
        keys = {"", *map(class_key, names)}
        for row in self.table.rows if names else ():
            if class_key(row.values["label"]) not in keys:
                names -= {*row.clip.split("/")}
        return names

    def _match_files(self, options: CsvOptions, pools: Sequence[Path]) -> None:
        """Find the current path of each clip from the last run, and register new files as clips."""
        root, record, location = self.root, self.record, self._location
        in_table = dict.fromkeys(row.clip for row in self.table.rows)
        # Compare paths as `read_annotations` does, ignoring case and Unicode normalisation.
        spellings = {composed(path).casefold(): path for path in [*self.files, *in_table]}
        names = {*self.files, *in_table}
        for clip in (clip for clip in record.clips if clip.path not in names):
            clip.path = spellings.get(composed(clip.path).casefold(), clip.path)
        self.folder = self._read_folders(options)
        layout = self.folder.class_folder, self.folder.non_classes
        self._has_new_layout = layout != (record.class_folder, record.non_classes)
        record.class_folder, record.non_classes = layout
        paths = [*in_table, *self.folder.rows, *self.folder.conflicts]
        candidates = dict.fromkeys([*paths, *(clip.path for clip in record.clips)])
        self._contents = known_clips.read_contents(root, candidates, record, location)
        if sought := [
            clip
            for clip in record.clips
            if not (clip.implied and clip.implied.label) and not clip.is_excluded
            if not known_clips.is_unchanged(clip, self._contents.get(clip.path), location)
        ]:
            outside = (
                c.path for c in sought if c.path.startswith("../") or Path(c.path).is_absolute()
            )
            folders = {*pools, *((root / path).parent for path in outside)}
            likely = known_clips.search_folders(root, folders, sought)
            self._contents |= known_clips.read_contents(root, likely, record, location)
        self._paths = known_clips.match_clips(record, self._contents, location)
        matched = {*self._paths.values()}
        for path in dict.fromkeys(paths):
            if path in self._contents and path not in matched:
                record.clips.append(Clip(path, self._contents[path].checksum))
                self._paths[record.clips[-1]] = path

    def _follow(self, owners: Sequence[Clip | None]) -> None:
        """Give renamed clips their current paths, and update their labels, groups and splits."""
        clips, paths, location = self.record.clips, self._paths, self._location
        renames = {c.path: path for c, path in paths.items() if path != c.path}
        named = {(clip, row.clip) for clip, row in zip(owners, self.table.rows, strict=True)}
        implied, moves, changed = _implied_by_path(self.folder), {}, []
        former_classes = {c.implied.label for c in clips if c.implied and not c.is_absent}
        self.gone = [c for c in clips if c not in paths and not c.is_absent and not c.is_excluded]
        self._describe_absent()
        for clip in clips:
            clip.is_absent = clip not in paths
            # Identical clips use one clip's path as their group name.
            if clip.cells.get("group") in renames:
                clip.cells["group"] = renames[clip.cells["group"]]
        for clip, path in paths.items():
            after, content = implied.get(path, Implied()), self._contents[path]
            had_group = clip.implied.group if clip.implied else clip.drawn and after.group
            if path != clip.path:
                before = moved_rows.moved_from(clip, path, after, is_named=(clip, path) in named)
                moves[clip] = before, after
            elif self._has_new_layout and clip.implied and after.label and not clip.implied.label:
                moves[clip] = clip.implied, after  # The clip's folder has become a class.
            elif clip.cells and not had_group and not clip.cells.get("group"):
                # Folders count as groups only once there are two, so a clip that had no group may
                # get one now.
                clip.cells["group"] = after.group
            if location in clip.contents and not known_clips.is_unchanged(clip, content, location):
                changed.append(clip)
            known_clips.set_content(clip, content, location)
            clip.move(path, after)
        if renames:
            texts = [f"{old} -> {new}" for old, new in renames.items()]
            self.messages.insert(0, f"Renamed clips keep their rows: {listed(texts, 3)}")
        with_rows = [clip for clip in clips if clip.cells]
        self.messages += moved_rows.relabel(with_rows, moves)
        self.messages += moved_rows.describe_changed(self.path, changed)
        self._list_clips(owners, with_rows)
        self._move_rows(owners)
        self._check_vanished(former_classes)
        self._update_roles(moves, changed)

    def _describe_absent(self) -> None:
        """Warn of missing clips with a manual label or group, if new files may be replacements."""
        new_ids = {video_id_of(clip.path) for clip in self._paths if not clip.implied}
        if entries := moved_rows.list_entries(
            clip
            for clip in self.record.clips
            if clip not in self._paths and clip.implied
            if video_id_of(clip.path) in new_ids
            or (not clip.is_absent and (new_ids or clip.path in self._contents))
        ):
            self.messages.append(
                "These clips are gone or were replaced. Their manual entries pass to no other "
                f"file, and apply again if they return: {entries}"
            )

    def _list_clips(self, owners: Sequence[Clip | None], with_rows: Sequence[Clip]) -> None:
        """Create the rows of new clips, and set the attributes `clips` and `new`."""
        aliases = moved_rows.class_aliases(clip for clip in with_rows if not clip.is_absent)
        usual = {class_key(label): label for label in self.table.classes.values()}
        originals = {
            (c.checksum, c.implied): c for c in with_rows if c.checksum and not c.is_absent
        }
        in_class = {(key, implied.label): c for (key, implied), c in originals.items() if implied}
        # A copy of a clip in another class's folder gets no row until the original is deleted.
        in_folder = self.folder.rows
        for clip in (clip for clip in self._paths if not clip.cells and clip.path in in_folder):
            row = in_folder[clip.path]
            label = aliases.get(row["label"], row["label"])
            clip.cells = {"label": usual.get(class_key(label), label), "group": row["group"]}
            original = originals.get((clip.checksum, clip.implied))
            if original and (entries := moved_rows.list_entries([original])):
                self.messages.append(f"{clip.path} is a copy of {entries}")
                clip.cells, clip.drawn = {**original.cells}, {**original.drawn}
                clip.is_excluded = original.is_excluded
            elif original := in_class.get((clip.checksum, row["label"])):
                # A copy in another recording or train/test folder gets the original's label, but
                # not its group or splits.
                clip.cells["label"] = original.cells["label"]
                clip.is_excluded = original.is_excluded
        self.record.clips = [clip for clip in self.record.clips if clip.cells]
        self._paths = {clip: path for clip, path in self._paths.items() if clip.cells}
        used = {c for c in self._paths if not c.is_excluded and c.path not in self.folder.conflicts}
        self.clips = {clip.path: clip for clip in owners if clip and clip in used}
        unlisted = {clip.path: clip for clip in self._paths if clip in used}
        self.new = [path for path in unlisted if path not in self.clips]
        groups = {row["group"] for row in self.rows.values()} - {""}
        for path in self.new:
            clip = self.clips[path] = unlisted[path]
            # If a missing clip is back, clear its splits, so that it gets the fold of its group.
            if clip.drawn and clip.cells.get("group") in groups:
                clip.cells, clip.drawn = clip.cells | dict.fromkeys(self.record.splits, ""), {}
        for path, clip in self.clips.items():
            role = self.folder.rows[path][ROLE] if path in self.folder.rows else ""
            clip.cells |= {"video": path_cell(path), CHECKSUM: clip.checksum, ROLE: role}
            clip.cells.setdefault("group", "")

    def _move_rows(self, owners: Sequence[Clip | None]) -> None:
        """Update the path in each row, and drop the rows of excluded and missing clips."""
        rows, spelled, used = [], dict[Clip, str](), {*self.clips.values()}
        for row, clip in zip(self.table.rows, owners, strict=True):
            if not clip:
                rows.append(row)
            elif clip in used and spelled.setdefault(clip, row.clip) == row.clip:
                cell = row.values["video"] if row.clip == clip.path else path_cell(clip.path)
                clip.cells["video"] = cell
                rows.append(Annotation(clip.path, True, "", row.line, row.values | {"video": cell}))
        self.table = replace(self.table, rows=rows)

    def _check_vanished(self, former_classes: set[str]) -> None:
        """Report the labels that are still in use although their folder is gone."""
        folders = {class_key(name) for path in self.clips for name in path.split("/")[:-1]}
        labels = {row["label"] for row in self.rows.values()} - {""}
        new_classes = {Path(path).name: self.clips[path].cells["label"] for path in self.new}
        for name in sorted(former_classes & labels):
            if class_key(name) in folders:
                continue
            files = (Path(clip.path).name for clip in self.gone if clip.cells["label"] == name)
            if renamed := {*map(new_classes.get, files)} - {None, "", *former_classes}:
                raise DatasetError(
                    f"folder {name} seems to have been renamed to {renamed.pop()}, but {self.path} "
                    f"still labels other clips as {name}. Replace it in column label. If they are "
                    f"different classes, delete the rows for folder {name}"
                )
            self.messages.append(
                f"Folder {name} is gone, but clips elsewhere still have this label. If you renamed "
                f"the class, rename it in {self.path} too"
            )

    def _update_roles(self, moves: moved_rows.Moves, changed: Sequence[Clip]) -> None:
        """Update the splits of clips whose recording, scene or train/test folder has changed."""
        regrouped = [clip for clip in moved_rows.regroup(moves) if clip.path in self.clips]
        unsure = [c for c in changed if c.path in self.clips and scene_of(c.cells["group"])]
        for clip in unsure:
            clip.cells["group"] = ""
        infer_groups(self.root, self.rows, [clip.path for clip in unsure])
        splits = [name for name in self.record.splits if name in self.columns]
        for clip, (before, after) in moves.items():
            if after.role not in ("", before.role) and has_role(clip.cells, self.table.splits):
                clip.cells |= dict.fromkeys(self.table.splits, after.role)
                clip.drawn = {name: clip.cells.get(name, "") for name in ("label", *splits)}
            elif before.label != after.label and not clip.cells.get("label"):
                clip.cells |= dict.fromkeys(self.table.splits, "unlabelled")
                clip.drawn = {}
        stay = [
            clip.implied or Implied()
            for clip in self.clips.values()
            if clip not in moves and clip.drawn
        ]
        had_parts, has_parts = (
            any(implied.role for implied in [*stay, *(move[side] for move in moves.values())])
            for side in (0, 1)
        )
        if had_parts != has_parts:  # `table_sync` generates them again.
            self.columns = [name for name in self.columns if name not in splits]
        elif not has_parts and (
            cleared := moved_rows.clear_divided(self.rows, [*regrouped, *unsure], splits)
        ):
            self.messages.append(f"Clips that changed group get a new fold: {listed(cleared, 3)}")

    def apply_settings(self, options: CsvOptions) -> None:
        """Infer labels and groups again with new settings, and keep the manually entered ones."""
        record, in_table = self.record, {clip.path for clip in self.record.clips}
        self.folder = clips_in_folders(
            self.root, self.files, options, record.class_folder, in_table, record.non_classes
        )
        record.recording, record.class_folder = options.recording, self.folder.class_folder
        record.non_classes, implied = self.folder.non_classes, _implied_by_path(self.folder)
        for clip in (clip for clip in self._paths if clip.path in implied):
            moved_rows.imply_again(clip, implied[clip.path])
            clip.cells[ROLE] = implied[clip.path].role

    def write(self, copy: Path | None = None) -> None:
        """Write the table and its sidecar if they have changed; a dry run writes only to `copy`."""
        path, table, stored, rows = self.path, self.table, self.stored, self.rows
        columns = [*dict.fromkeys([*self.columns, CHECKSUM])]
        if table.columns[-1] == CHECKSUM:
            columns.sort(key=CHECKSUM.__eq__)
        before = table.by_clip()
        lines = table.changed(rows | {key: before[key] for key in before.keys() - rows.keys()})

        def differs(ignored: str = "") -> bool:
            names = [name for name in columns if name != ignored]
            if not stored or names != [name for name in stored.columns if name != ignored]:
                return True
            old = ([row.values[name] for name in names] for row in stored.rows)
            return [*old] != [[line.get(name, "") for name in names] for line in lines]

        is_read_only = stored and not (is_writable(path) and os.access(path.parent, os.W_OK))
        if (copy or is_read_only) and not differs(ignored=CHECKSUM):
            if copy:
                copy.unlink(missing_ok=True)
            return
        # A dry run's table is in another folder, so its paths must be relative to the root.
        if copy:
            relative = (row | {"video": path_cell(clip)} for clip, row in (before | rows).items())
            write_bytes(copy, csv_bytes(columns, relative))
            return
        record = self._updated_record()
        if differs():
            check_unedited(path, table.form.digest)
            if changes_entries(before, rows):
                back_up(path)
            content = csv_bytes(columns, lines, table.form)
            interim = msgspec.json.decode(self._stored_record, type=Record)
            interim.pending = digest_of(content), record
            write_record(record_path(path), interim)
            rewrite_file(path, content)
        write_record(record_path(path), record)
        index_path(self.root, path).unlink(missing_ok=True)

    def _updated_record(self) -> Record:
        record, clips = self.record, []
        for clip in record.clips:
            cells = {
                k: text for k, text in clip.cells.items() if k not in ("video", CHECKSUM, ROLE)
            }
            is_listed = self.clips.get(clip.path) is clip
            clips.append(msgspec.structs.replace(clip, cells=cells, is_listed=is_listed))
        outside = {c.path for c in self._paths if not (c.implied and c.implied.label)}
        neighbours = known_clips.list_neighbours(self.root, outside)
        unlisted = known_clips.read_contents(self.root, neighbours, record, self._location)
        return msgspec.structs.replace(record, clips=clips, unlisted=unlisted)


def _implied_by_path(folder: FolderClips) -> Mapping[str, Implied]:
    rows = folder.rows | folder.conflicts
    return {
        path: Implied(row["label"], named_group(rows, path), row[ROLE])
        for path, row in rows.items()
    }
