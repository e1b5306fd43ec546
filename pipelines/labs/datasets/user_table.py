"""Check that the rows of a user-written table still describe their videos. No row is changed."""

import os
import re
from collections import defaultdict
from collections.abc import Collection, Mapping
from pathlib import Path

from pipelines.io.atomic import write_bytes
from pipelines.io.csv_rows import csv_bytes
from pipelines.io.errors import DatasetError, listed
from pipelines.io.file_identity import digest_of
from pipelines.labs.annotations.annotation_table import AnnotationTable, Rows
from pipelines.labs.datasets import known_clips
from pipelines.labs.datasets.clip_columns import columns_in_use
from pipelines.labs.datasets.known_clips import ClipIndex, Implied, KnownClip
from pipelines.labs.datasets.moved_rows import MAX_LISTED_ENTRIES, describe_changed, manual_entries
from pipelines.labs.datasets.reused_names import judge_rows
from pipelines.video.video_files import path_cell

# A resolution, frame rate, codec or version in a file name, whose digits number no clip.
_FORMAT = r"\d+p\d*|\d+x\d+|\d+ ?fps|[248]k|[hx]\.?26[45]|v\d+"


def check_user_table(root: Path, table: AnnotationTable, *, may_write: bool) -> list[str]:
    """Return messages on renamed and changed clips.

    With `may_write`, the clips' digests are stored, and a corrected copy of the table is offered.

    Raises:
        DatasetError: If a row would now describe another known video.
    """
    index = known_clips.read_index(root, table.path)
    may_write = may_write and os.access(table.path.parent, os.W_OK)
    if not index.clips and not may_write:
        return []
    clips = _ListedClips(root, table, index)
    misplaced, renamed = clips.find_misplaced(), clips.describe_renamed()
    corrected = clips.find_corrected(misplaced)
    misplaced = {path: former for path, former in misplaced.items() if path not in corrected}
    remedy = "Correct the column of file names"
    if may_write and (misplaced or renamed) and clips.are_rows_unedited():
        copy = write_corrected_copy(table.path, clips.corrected_table(misplaced))
        remedy += f", or replace the table by {copy}, in which each video keeps its row"
    if misplaced:
        names = [f"{path} was {former}" for path, former in misplaced.items()]
        raise DatasetError(
            f"{table.path}: since the last run, names in this table have passed to other videos: "
            f"{listed(names, 3)}. {remedy}. If the rows are right as they are, delete "
            f"{known_clips.index_path(root, table.path)}"
        )
    messages = []
    if corrected:
        names = [f"{path} was {former}" for path, former in corrected.items()]
        messages.append(
            f"The rows of {table.path} are taken to be for the new names of the clips. These "
            f"differ from the rows that their videos had: {listed(names, MAX_LISTED_ENTRIES)}"
        )
    if renamed:
        messages.append(f"{table.path} has the former names of clips: {renamed}. {remedy}")
    if entries := clips.list_changed_entries():
        messages.append(describe_changed(table.path, entries))
    if may_write and (updated := clips.updated_index()) != index:
        known_clips.write_index(root, table.path, updated)
    return messages


def write_corrected_copy(table: Path, content: bytes) -> Path:
    copy = table.with_stem(f"{table.stem}_corrected_{digest_of(content)[:8]}")
    if not copy.exists():  # The user may have edited it.
        write_bytes(copy, content)
    return copy


class _ListedClips:
    """The video that each row named at the last run, and the one that it names now."""

    def __init__(self, root: Path, table: AnnotationTable, index: ClipIndex) -> None:
        self._table, self._index, self._rows = table, index, table.by_clip()
        columns = columns_in_use(table)
        self._used_cells: Rows = {
            path: {name: row[name] for name in columns} for path, row in self._rows.items()
        }
        # A cell such as `7` resolves to another path once 7.mp4 is missing or converted.
        by_cell = {clip.cells.get("video"): clip for clip in index.clips.values()}
        self._before = {
            path: clip
            for path, row in self._rows.items()
            if (clip := index.clips.get(path) or by_cell.get(row["video"]))
        }
        self._contents = known_clips.read_contents(root, self._rows, index)
        neighbours = known_clips.list_neighbours(root, self._rows)
        self._unlisted = known_clips.read_contents(root, neighbours, index)
        self._affected = [
            path
            for path, clip in self._before.items()
            if not known_clips.is_unchanged(clip, self._contents.get(path))
        ]
        self._changed = [path for path in self._affected if path in self._contents]
        files = self._contents | self._unlisted
        matches = known_clips.match_clips(self._before, files, index.unlisted)
        self._renames = {old: new for old, new in matches.items() if old != new}

    def find_misplaced(self) -> dict[str, str]:
        """Return the former paths of the known videos that are under another video's row."""
        known, misplaced = self._index.clips, {}
        former_paths = defaultdict(list)
        for path, clip in known.items():
            former_paths[clip.content.digest].append(path)
        unlisted = {content.digest: path for path, content in self._index.unlisted.items()}
        for path in self._changed:
            row, digest = self._rows[path], self._contents[path].digest
            if paths := former_paths[digest]:
                cells = self._used_cells[path]
                if not any(_has_cells(cells, known[former].cells) for former in paths):
                    misplaced[path] = paths[0]
            elif digest in unlisted and _has_cells(row, self._before[path].cells):
                is_version = _is_named_after(unlisted[digest], path)
                if not is_version:
                    misplaced[path] = unlisted[digest]
        return misplaced

    def find_corrected(self, misplaced: Mapping[str, str]) -> dict[str, str]:
        """Return those misplaced videos whose rows were edited in a table of the new names."""
        if not misplaced:
            return {}
        known, files = self._index.clips, self._contents | self._unlisted
        matches = known_clips.match_clips(known, files, self._index.unlisted)
        renames = {old: new for old, new in matches.items() if old != new}
        by_cell = {row["video"]: self._used_cells[path] for path, row in self._rows.items()}
        rows = self._used_cells | {
            path: by_cell[cell]
            for path, clip in known.items()
            if (cell := clip.cells.get("video", "")) in by_cell
        }
        verdict = judge_rows(rows, known, renames, files)
        updated = set() if verdict.is_unclear else {renames[old] for old in verdict.updated}
        return {path: former for path, former in misplaced.items() if path in updated}

    def describe_renamed(self) -> str:
        """List the missing clips that are in the table's folders under a name without a row."""
        names = [
            f"{old} -> {new}"
            for old, new in self._renames.items()
            if old not in self._contents and new not in self._rows
        ]
        return listed(names, 3)

    def list_changed_entries(self) -> str:
        """List the labels and groups of the files whose content no row has had."""
        digests, texts = {clip.content.digest for clip in self._index.clips.values()}, []
        for path in self._changed:
            entries = manual_entries(self._rows, path, Implied())
            if entries and self._contents[path].digest not in digests:
                texts.append(f"{path} ({', '.join(entries)})")
        return listed(texts, MAX_LISTED_ENTRIES)

    def are_rows_unedited(self) -> bool:
        """Return whether the affected rows are certain to be for the former names."""
        return all(self._rows[path] == self._before[path].cells for path in self._affected)

    def corrected_table(self, misplaced: Collection[str]) -> bytes:
        """Return the rows under their videos' new names, without those of overwritten videos."""
        table, rows = self._table, []
        taken = {*misplaced, *self._renames.values()}
        for row in table.rows:
            if row.clip in self._renames:
                rows.append(row.values | {"video": path_cell(self._renames[row.clip])})
            elif row.clip not in taken:
                rows.append(row.values)
        return csv_bytes(table.columns, rows, table.form)

    def updated_index(self) -> ClipIndex:
        clips = {}
        for path, row in self._rows.items():
            content = self._contents.get(path)
            if content and content.digest:
                clips[path] = KnownClip(content, cells=row)
            elif before := self._before.get(path):
                clips[path] = KnownClip(before.content, cells=row, is_absent=not content)
        return ClipIndex(clips, self._unlisted, given_labels=self._index.given_labels)


def _is_named_after(version: str, clip: str) -> bool:
    """Return whether a file is named like a version of a clip, as 1_720p.mp4 is of 1.mp4."""
    words = rf"(\D|(?<![^\W_])(?i:{_FORMAT})(?![^\W_]))*"
    pattern = rf"({words}[ _.-])?{re.escape(Path(clip).stem)}([ _.-]{words})?"
    is_beside = Path(version).parent == Path(clip).parent
    return is_beside and bool(re.fullmatch(pattern, Path(version).stem))


def _has_cells(row: Mapping[str, str], cells: Mapping[str, str]) -> bool:
    """Return whether a row's filled cells, other than its path, agree with these recorded ones."""
    names = (row.keys() & cells.keys()) - {"video"}
    return bool(names) and all(row[name] in ("", cells[name]) for name in names)
