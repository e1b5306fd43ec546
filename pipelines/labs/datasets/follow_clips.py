"""Keep each row of a generated table with its clip, when files are renamed or replaced.

This step comes before any other update of a table, which can then identify clips by their paths.
"""

import os
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import NoReturn

import msgspec

from pipelines.data.listing import nameable_files
from pipelines.data.manifest import video_id_of
from pipelines.io.atomic import check_unedited, write_bytes
from pipelines.io.csv_rows import composed, csv_bytes
from pipelines.io.errors import ConfigError, DatasetError, listed
from pipelines.io.file_identity import digest_of
from pipelines.labs.annotations.annotation_table import (
    ROLE,
    Rows,
    is_user_written,
    read_annotations,
)
from pipelines.labs.datasets import known_clips, moved_rows
from pipelines.labs.datasets.class_folders import clips_in_folders
from pipelines.labs.datasets.known_clips import (
    ClipIndex,
    Content,
    Implied,
    KnownClip,
    KnownClips,
    Pending,
)
from pipelines.labs.datasets.moved_rows import MAX_LISTED_ENTRIES, Move
from pipelines.labs.datasets.reused_names import Verdict, has_cells, judge_rows
from pipelines.labs.datasets.scene_groups import named_group
from pipelines.labs.datasets.split_record import GONE, read_record, write_record
from pipelines.labs.datasets.table_backup import back_up, changes_entries
from pipelines.labs.datasets.user_table import check_user_table, write_corrected_copy
from pipelines.settings.datasets import CsvOptions
from pipelines.video.video_files import path_cell, path_from


def follow_clips(root: Path, path: Path, pools: Sequence[Path] = ()) -> list[str]:
    """Update a generated table or check a user's; return messages. Call it in `update_file`."""
    if is_user_written(path):
        return check_user_table(root, read_annotations(root, path), may_write=True)
    followed = FollowedTable(root, path, pools, may_write=True)
    followed.write()
    return followed.messages


def register_clip(root: Path, path: Path, clip: str) -> list[str]:
    """Like `follow_clips`, but fast, for one clip that is about to get a label."""
    index = known_clips.read_index(root, path)
    content = known_clips.read_contents(root, [clip], index).get(clip)
    if clip in index.clips and known_clips.is_unchanged(index.clips[clip], content):
        return []
    messages = []
    if clip in index.clips or index.pending:
        messages = follow_clips(root, path)
        index = known_clips.read_index(root, path)
    if content and content.digest and clip not in index.clips:
        index.clips[clip] = KnownClip(content)
        index.unlisted = _read_unlisted(root, index.clips, index)
        known_clips.write_index(root, path, index)
    return messages


def register_cells(root: Path, path: Path, clip: str, cells: Mapping[str, str]) -> None:
    """Record cells that were entered while the clip was shown, so they are certain to be its."""
    index = known_clips.read_index(root, path)
    if known := index.clips.get(clip):
        index.clips[clip] = msgspec.structs.replace(known, cells={**known.cells, **cells})
        known_clips.write_index(root, path, index)


def _read_unlisted(root: Path, clips: KnownClips, index: ClipIndex) -> dict[str, Content]:
    """Hash the videos that may take over a clip's name, so that they aren't taken for it."""
    outside_classes = {path for path, clip in clips.items() if not clip.implied.label}
    return known_clips.read_contents(
        root, known_clips.list_neighbours(root, outside_classes), index
    )


class FollowedTable:
    """A generated table and its split record, with each row under its clip's current path.

    `pools` are folders of unlabelled clips, in which manually labelled ones are sought too.

    Attributes:
        table: None if there is none.
        record: Its split record.
        has_changes: Whether they differ from their files.
        has_backup: Whether `write` has kept the previous table.

    Raises:
        DatasetError: If it is unclear which clips the rows describe. With `may_write`, a corrected
            copy of the table is offered.
    """

    def __init__(
        self, root: Path, path: Path, pools: Sequence[Path] = (), *, may_write: bool = False
    ) -> None:
        self._root, self._path = root, path
        self._index = known_clips.read_index(root, path)  # It has the format of the record too.
        self.table = self._stored_table = read_annotations(root, path) if path.exists() else None
        self.record = read_record(root, path)
        self.messages: list[str] = []
        self.has_changes = self.has_backup = False
        self._unclear_renames: list[str] = []
        self._known = self._index.clips if self.table or self.record.rows else {}
        pending = self._index.pending
        if pending and pending.table_digest == (self.table.form.digest if self.table else ""):
            self._known, self.record, self.has_changes = pending.clips, pending.record, True
        self._is_writable = os.access(path.parent, os.W_OK)
        if self._known or self._is_writable:
            self._follow(pools)
        if self._unclear_renames:
            self._refuse(may_write and self._is_writable)

    def _refuse(self, may_write: bool) -> NoReturn:
        assert self.table
        root, path, table = self._root, self._path, self.table
        remedy = "`motion train` offers a corrected copy"
        if may_write:
            content = csv_bytes(table.columns, [row.values for row in table.rows], table.form)
            copy = write_corrected_copy(path, content)
            # The run that finds this copy in place of the table must not move its rows again.
            self._index.pending = Pending(digest_of(content), self._known, self.record)
            known_clips.write_index(root, path, self._index)
            remedy = f"replace the table by {copy}, in which each video keeps its row"
        raise DatasetError(
            f"{path}: since the last run, names in this table have passed to other videos "
            f"({listed(self._unclear_renames, 3)}), and their rows were edited. If the rows are "
            f"for the former names, {remedy}. If they are right as they are, delete "
            f"{known_clips.index_path(root, path)}"
        )

    def write(self) -> None:
        """Write the table, its record and the index of its clips, as far as they have changed."""
        root, path, table = self._root, self._path, self.table
        if self.has_changes:
            content, digest = b"", table.form.digest if table else ""
            check_unedited(path, digest)
            if table and table != self._stored_table:
                content = csv_bytes(table.columns, [row.values for row in table.rows], table.form)
                digest = digest_of(content)
                assert self._stored_table
                if changes_entries(self._stored_table.by_clip(), table.by_clip()):
                    back_up(path)
                    self.has_backup = True
            self._index.pending = Pending(digest, self._known, self.record)
            known_clips.write_index(root, path, self._index)
            if content:
                write_bytes(path, content)
                self.table = read_annotations(root, path)
            write_record(path, self.record, table.columns if table else ())
        unlisted = _read_unlisted(root, self._known, self._index)
        index = ClipIndex(self._known, unlisted, given_labels=self._index.given_labels)
        if self._is_writable and index != self._index:
            known_clips.write_index(root, path, index)

    def _follow(self, pools: Sequence[Path]) -> None:
        """Match the clips of the last run to today's files, move their rows, and update them."""
        known = self._read_clips(pools)
        matches = known_clips.match_clips(known, self._contents, self._index.unlisted)
        new_paths = self._new_paths(known, matches)

        rows_before, record_before = self._rows, self.record.rows
        self._move_rows(known, {old: new for old, new in new_paths.items() if old != new})
        self._known = {new_paths[path]: clip for path, clip in known.items()}
        self._update_rows({new: old for old, new in matches.items()})

        self._describe_absent(known, new_paths)
        if renamed := [f"{old} -> {new}" for old, new in matches.items() if old != new]:
            self.messages.insert(0, f"Renamed clips keep their rows: {listed(renamed, 3)}")
        if self._rows != rows_before:
            self._update_table()
        self.has_changes |= self.table != self._stored_table or self.record.rows != record_before
        self._remember()

    def _read_clips(self, pools: Sequence[Path]) -> KnownClips:
        """Return the clips of the last run, and set three mappings by today's paths.

        `_rows` has the table's rows, `_implied` the label, group and role that a clip's folder
        implies, and `_contents` the digests of the files that exist.
        """
        self._rows = self.table.by_clip() if self.table else {}
        self._respell_known()
        paths = dict.fromkeys([*self._known, *self._rows, *self.record.rows])
        self._implied = self._read_folders(paths) if paths else {}
        self._contents = known_clips.read_contents(self._root, paths | self._implied, self._index)
        # The index may have been deleted; a clip can still be followed to another extension.
        missing = [path for path in self.record.rows if path not in self._contents]
        known = {path: KnownClip() for path in missing if not self.record.rows[path][GONE]}
        known |= self._known
        self._search_elsewhere(known, pools)
        return known

    def _respell_known(self) -> None:
        """Spell paths as the table's reader does, which ignores case and Unicode normalisation."""
        paths = self._rows.keys() | self.record.rows.keys()
        spellings = {composed(path).casefold(): path for path in paths - self._known.keys()}
        self._known = {
            path if path in paths else spellings.get(composed(path).casefold(), path): clip
            for path, clip in self._known.items()
        }

    def _read_folders(self, listed_paths: Collection[str]) -> dict[str, Implied]:
        """Return what each path implies, by the settings with which the table was generated."""
        root, level = self._root, self.record.class_folder
        files, options = nameable_files(root)[0], CsvOptions(root=str(root))
        try:
            with_pattern = msgspec.structs.replace(options, recording=self.record.recording)
            folder = clips_in_folders(root, files, with_pattern, level, listed_paths)
        except ConfigError:  # The former pattern matches none of the new names.
            folder = clips_in_folders(root, files, options, level, listed_paths)
        rows = folder.rows | folder.conflicts
        return {
            path: Implied(row["label"], named_group(rows, path), row[ROLE])
            for path, row in rows.items()
        }

    def _search_elsewhere(self, known: KnownClips, pools: Sequence[Path]) -> None:
        """Add the contents of other files that may be missing clips with a manual label."""
        root, rows = self._root, self._included_rows()
        sought = {
            path: clip
            for path, clip in known.items()
            if not clip.implied.label and rows.get(path, {}).get("label")
            if not known_clips.is_unchanged(clip, self._contents.get(path))
        }
        if not sought:
            return
        outside = (path for path in sought if path.startswith("../") or Path(path).is_absolute())
        folders = {*pools, *((root / path).parent for path in outside)}
        files = set()
        for folder in filter(Path.is_dir, folders):
            with suppress(PermissionError):
                files |= {path_from(root, f"{folder}/{path}") for path in nameable_files(folder)[0]}
        likely = known_clips.likely_matches(root, sorted(files - self._contents.keys()), sought)
        self._contents |= known_clips.read_contents(root, likely, self._index)

    def _new_paths(self, known: KnownClips, matches: Mapping[str, str]) -> dict[str, str]:
        """Return the path for each known clip's row. A missing clip gives way to another video."""
        taken = {*known, *self._contents, *self._rows, *self.record.rows}
        new_paths = {path: matches.get(path, path) for path in known}
        for path in (known.keys() - matches.keys()) & self._contents.keys():
            new_paths[path] = known_clips.placeholder_path(path, taken)
        return new_paths

    def _move_rows(self, known: KnownClips, renames: Mapping[str, str]) -> None:
        self.record.rows = _renamed_rows(self.record.rows, renames)
        verdict = Verdict(set(), is_unclear=False)
        if self.table:
            verdict = judge_rows(self._rows, known, renames, self._contents)
        if verdict.is_unclear:
            reused = ((old, new) for old, new in renames.items() if new in known)
            self._unclear_renames = [f"{new} was {old}" for old, new in reused]
        elif verdict.updated:
            self.messages.append(
                f"{self._path} was edited too, so its rows are taken to be for the new names"
            )
        # If it is unclear, the rows move in the corrected copy.
        staying = () if verdict.is_unclear else verdict.updated
        self._row_renames = {old: new for old, new in renames.items() if old not in staying}
        # The rows that the user has put under their clips' new paths.
        self._placed = ({*renames.values()} & self._rows.keys()) - self._row_renames.keys()
        rows = _renamed_rows(self._rows, self._row_renames)
        for path in self._placed:  # They prevail over a row under the former path.
            rows[path] |= {name: text for name, text in self._rows[path].items() if text}
        edited = [
            f"{old} -> {new}"
            for old, new in self._row_renames.items()
            if self.table and old in self._contents and new in self._contents
            if not has_cells(self._rows.get(old, {}), known[old].cells)
        ]
        if edited:
            self.messages.append(
                "These rows were edited or deleted, and their names have passed to other videos. "
                f"The edits follow the former videos; check them in {self._path}: "
                f"{listed(edited, MAX_LISTED_ENTRIES)}"
            )
        self._rows = rows

    def _included_rows(self) -> Rows:
        """Return the rows of all clips that are not excluded, also of missing ones."""
        recorded = self.record.rows.items()
        return {path: row for path, row in recorded if row[GONE] or not self.table} | self._rows

    def _update_rows(self, former_paths: Mapping[str, str]) -> None:
        """Adapt labels, groups and folds to the clips' new folders and contents."""
        rows, moves, changed = self._included_rows(), {}, set()
        for path, former in former_paths.items():
            clip, implied = self._known[path], self._implied.get(path, Implied())
            if path != former and clip.content.digest:
                moves[path] = Move(clip.implied, implied)
            else:
                moves[path] = Move(implied, implied)
            if not known_clips.is_unchanged(clip, self._contents[path]):
                changed.add(path)
        if changed or any(before != after for before, after in moves.values()):
            self.messages += moved_rows.relabel(rows, moves, self._placed)
            self._update_groups_and_folds(moves, changed)
            self.messages += moved_rows.describe_placed(rows, moves, self._placed)
        concerned = ((path, path, self._implied.get(path, Implied())) for path in changed)
        if entries := self._list_entries(concerned):
            self.messages.append(moved_rows.describe_changed(self._path, entries))
        self._extend_to_copies(moves)

    def _update_groups_and_folds(self, moves: Mapping[str, Move], changed: Collection[str]) -> None:
        rows, splits = self._included_rows(), self.table.splits if self.table else []
        present = {path: row for path, row in self._rows.items() if path in self._contents}
        regrouped = moved_rows.regroup(rows, moves, self._placed)
        regrouped += moved_rows.infer_again(self._root, present, changed)
        if not self.table:
            return
        drawn = [name for name in splits if name in self.record.splits]
        moved_rows.apply_roles(rows, moves, splits)
        has_role_folders = any(move.after.role for move in moves.values())
        if has_role_folders != any(move.before.role for move in moves.values()):
            # `table_sync` generates them again.
            columns = [name for name in self.table.columns if name not in drawn]
            self.table = replace(self.table, columns=columns)
        elif not has_role_folders:
            relabelled = {path for path, (old, new) in moves.items() if old.label != new.label}
            relabelled &= self.record.rows.keys()  # The user may have chosen the other folds.
            redrawn = moved_rows.redraw_folds(self._root, present, {*regrouped}, relabelled, drawn)
            for path in self.record.rows.keys() & redrawn:
                self.record.rows[path] |= {name: rows[path][name] for name in drawn}
            if redrawn:
                self.messages.append(f"New folds, for a new group or class: {listed(redrawn, 3)}")

    def _extend_to_copies(self, moves: Mapping[str, Move]) -> None:
        """Give a new copy of a clip, in the same class folder, the manual entries of that clip."""
        originals = {
            (self._contents[path].digest, moves[path].after): path
            for path in sorted(moves, key=self._rows.__contains__)
            if path in self.record.rows and not self.record.rows[path][GONE]
        }
        for path in sorted(self._implied.keys() & self._contents.keys() if self.table else ()):
            digest, implied = self._contents[path].digest, self._implied[path]
            original = originals.get((digest, implied)) if digest else None
            if not original or path in self._rows or path in self.record.rows:
                continue
            if entries := moved_rows.manual_entries(self._rows, original, implied):
                self.messages.append(f"{path} is a copy of {original}: {', '.join(entries)}")
                for rows in (self._rows, self.record.rows):
                    if original in rows:
                        rows[path] = rows[original] | {"video": path_cell(path)}

    def _describe_absent(self, known: KnownClips, new_paths: Mapping[str, str]) -> None:
        """Name the manual entries of missing clips, if new files may be versions of them."""
        new_ids = {*map(video_id_of, self._implied.keys() - self._known.keys())}
        absent = [
            (old, new, known[old].implied)
            for old, new in new_paths.items()
            if new not in self._contents and known[old].content.digest
            if old != new or video_id_of(old) in new_ids or (new_ids and not known[old].is_absent)
        ]
        if entries := self._list_entries(absent):
            self.messages.append(
                "These clips are gone or were replaced. Their manual entries pass to no other "
                f"file, and apply again if they return: {entries}"
            )

    def _list_entries(self, clips: Iterable[tuple[str, str, Implied]]) -> str:
        """List the manual entries of clips: (name to show, path of the row, what it implies)."""
        rows, texts = self._included_rows(), []
        for name, path, implied in clips:
            is_listed = path in rows or path in self.record.rows
            if is_listed and (entries := moved_rows.manual_entries(rows, path, implied)):
                # Often all clips have a group, so labels and exclusions come first.
                texts.append((entries[0].startswith("group"), f"{name} ({', '.join(entries)})"))
        return listed([text for _, text in sorted(texts)], MAX_LISTED_ENTRIES)

    def _update_table(self) -> None:
        """Put the updated rows into the table, keeping its order and the text of other cells."""
        assert self.table
        renames = self._row_renames
        staying = {row.clip for row in self.table.rows} - renames.keys()
        moved = [
            row._replace(clip=renames.get(row.clip, row.clip))
            for row in self.table.rows
            if renames.get(row.clip) not in staying
        ]
        new = self._rows.keys() - {row.clip for row in moved}
        moved += [moved[-1]._replace(clip=path, values=self._rows[path]) for path in sorted(new)]
        cells = replace(self.table, rows=moved).changed(self._rows)
        rows = [
            row._replace(values=values, is_there=row.clip in self._contents)
            for row, values in zip(moved, cells, strict=True)
        ]
        self.table = replace(self.table, rows=rows)

    def _remember(self) -> None:
        columns = {"label", "group", *(self.table.splits if self.table else ())}
        former, self._known = self._known, {}
        for path in dict.fromkeys([*former, *self._rows, *self.record.rows]):
            clip, content = former.get(path, KnownClip()), self._contents.get(path)
            row = self._rows.get(path, {})
            cells = {name: text for name, text in row.items() if name in columns}
            if content and content.digest:
                self._known[path] = KnownClip(content, self._implied.get(path, Implied()), cells)
            elif clip.content.digest and (row or path in self.record.rows):
                self._known[path] = KnownClip(clip.content, clip.implied, cells, not content)
                if path not in self.record.rows:
                    # It was labelled since the last run; its row is not a misspelt one.
                    self.record.add(self._rows, [path])


def _renamed_rows(rows: Rows, renames: Mapping[str, str]) -> Rows:
    """Return a copy of the rows, under their new paths."""
    renamed: Rows = {}
    for path, row in rows.items():
        if path in renames:
            renamed[renames[path]] = row | {"video": path_cell(renames[path])}
        else:
            renamed.setdefault(path, {**row})
    for row in renamed.values():
        if row.get("group") in renames:  # Identical files are grouped by the path of one.
            row["group"] = renames[row["group"]]
    return renamed
