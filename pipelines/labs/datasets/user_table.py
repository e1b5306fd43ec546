"""Check that the rows of a user-written table still describe their videos. No row is changed."""

import os
import re
from pathlib import Path

from msgspec.structs import replace

from pipelines.io.csv_rows import csv_bytes
from pipelines.io.errors import DatasetError, listed
from pipelines.labs.annotations.annotation_table import CHECKSUM, AnnotationTable, clip_cell
from pipelines.labs.datasets.clip_columns import columns_in_use
from pipelines.labs.datasets.clip_record import (
    Clip,
    Record,
    index_path,
    location_of,
    read_record,
    write_record,
)
from pipelines.labs.datasets.known_clips import (
    is_unchanged,
    list_neighbours,
    match_clips,
    read_contents,
)
from pipelines.labs.datasets.moved_rows import MAX_LISTED_ENTRIES, describe_changed
from pipelines.labs.datasets.row_owners import CHECKSUM_FORM, has_cells, write_corrected_copy

# Matches a resolution, frame rate, codec or version in a file name, such as 720p, so that its
# digits are not mistaken for a clip's number.
_FORMAT = r"\d+p\d*|\d+x\d+|\d+ ?fps|[248]k|[hx]\.?26[45]|v\d+"


def check_user_table(root: Path, table: AnnotationTable, *, may_write: bool) -> list[str]:
    """Return messages on renamed and changed clips.

    With `may_write`, the clips' digests are stored, and a corrected copy of the table is offered.

    Raises:
        DatasetError: If a row would now describe another known video.
    """
    may_write = may_write and os.access(table.path.parent, os.W_OK)
    path = index_path(root, table.path)
    if not may_write and not path.exists() and CHECKSUM not in table.columns:
        return []
    clips = _ListedClips(root, table)
    remedy = "Correct the column of file names"
    if may_write and (clips.misplaced or clips.renamed) and clips.are_rows_unedited:
        copy = write_corrected_copy(table.path, clips.corrected_table())
        remedy += f", or replace the table by {copy}, in which each video keeps its row"
    if clips.misplaced:
        names = [f"{name} was {former}" for name, former in clips.misplaced.items()]
        raise DatasetError(
            f"{table.path}: since the last run, names in this table have passed to other videos: "
            f"{listed(names, 3)}. {remedy}. If the rows are right as they are, delete {path} and "
            f"any column {CHECKSUM}"
        )
    messages = []
    if corrected := listed(clips.corrected, MAX_LISTED_ENTRIES):
        messages.append(
            f"The rows of {table.path} are taken to be for the new names of the clips. These "
            f"differ from the rows that their videos had: {corrected}"
        )
    if renamed := listed(clips.renamed, 3):
        messages.append(f"{table.path} has the former names of clips: {renamed}. {remedy}")
    messages += describe_changed(table.path, clips.changed)
    if may_write:
        write_record(path, clips.record)
    return messages


class _ListedClips:
    """Compares the video that each row referred to at the last run with its current video.

    Attributes:
        renamed: The missing clips that were found under a name without a row, as text.
        misplaced: The former path of each video that has taken over the name in an unedited row.
        corrected: The videos that took over a name whose row was edited too, as text.
        changed: The clips with new content, such as converted ones.
    """

    def __init__(self, root: Path, table: AnnotationTable) -> None:
        self._table, rows, location = table, table.by_clip(), location_of(root, table.path)
        self._root = root
        record = read_record(root, table.path, index_path(root, table.path))
        # If a generated table has lost its sidecar file, rebuild the clips from the column
        # `checksum`.
        record.clips = record.clips or [
            Clip(path, row[CHECKSUM], cells=row)
            for path, row in rows.items()
            if CHECKSUM_FORM.fullmatch(row.get(CHECKSUM, ""))
        ]
        # Look up clips by their `video` cell too: a cell without extension, such as `7`, resolves
        # to another path once 7.mp4 is deleted or converted.
        known = {clip.cells.get("video"): clip for clip in record.clips}
        known |= {clip.path: clip for clip in record.clips}
        before = {p: c for p, row in rows.items() if (c := known.get(p) or known.get(row["video"]))}
        contents = read_contents(root, rows, record, location)
        unlisted = read_contents(root, list_neighbours(root, rows), record, location)
        paths = match_clips(record, contents | unlisted, location)
        self._renames = {path: paths[c] for path, c in before.items() if paths.get(c, path) != path}
        renames = self._renames.items()
        self.renamed = [f"{a} -> {b}" for a, b in renames if a not in contents and b not in rows]
        affected = [p for p, c in before.items() if not is_unchanged(c, contents.get(p), location)]
        self.are_rows_unedited = all(rows[path] == before[path].cells for path in affected)

        owners = {clip.checksum: clip for clip in record.clips}
        owners |= {clip.checksum: clip for clip, path in paths.items() if path != clip.path}
        strangers = {content.checksum: path for path, content in record.unlisted.items()}
        self.misplaced, self.corrected, self.changed = {}, [], []
        columns = columns_in_use(table)
        for path in (path for path in affected if path in contents):
            cells, former = {name: rows[path][name] for name in columns}, before[path].cells
            checksum = contents[path].checksum
            owner, stranger = owners.get(checksum), strangers.get(checksum)
            if owner and not has_cells(cells, owner.cells):
                has_former_label = former.get("label") == cells["label"] != owner.cells.get("label")
                if has_former_label or has_cells(cells, former):
                    self.misplaced[path] = owner.path
                else:
                    self.corrected.append(f"{path} was {owner.path}")
            elif (
                not owner
                and stranger
                and has_cells(rows[path], former)
                and not _is_named_after(stranger, path)
            ):
                self.misplaced[path] = stranger
            elif not owner:
                self.changed.append(Clip(path, cells=rows[path]))

        # Remember the clips whose rows were deleted, so that `motion label` doesn't offer them.
        excluded = [
            replace(clip, path=path, is_excluded=True)
            for clip, path in paths.items()
            if path not in rows and clip.path not in rows
        ]
        self.record = Record(excluded, unlisted)
        for path, row in rows.items():
            last = before.get(path, Clip(path))
            clip = Clip(
                path, last.checksum, {**last.contents}, cells=row, is_absent=path not in contents
            )
            if path in contents and contents[path].digest:
                clip.checksum, clip.contents = contents[path].checksum, {location: contents[path]}
            clip.given_label = owners.get(clip.checksum, last).given_label
            self.record.clips += [clip] if clip.checksum else []

    def corrected_table(self) -> bytes:
        """Return the table as CSV with renamed videos' new paths, omitting overwritten videos."""
        table, rows = self._table, []
        taken = {*self.misplaced, *self._renames.values()}
        for row in table.rows:
            if row.clip in self._renames:
                cell = clip_cell(self._root, table.path, self._renames[row.clip])
                rows.append(row.values | {"video": cell})
            elif row.clip not in taken:
                rows.append(row.values)
        return csv_bytes(table.columns, rows, table.form)


def _is_named_after(version: str, clip: str) -> bool:
    """Return whether the file name `version` extends that of `clip`, as 1_720p.mp4 does 1.mp4."""
    words = rf"(\D|(?<![^\W_])(?i:{_FORMAT})(?![^\W_]))*"
    pattern = rf"({words}[ _.-])?{re.escape(Path(clip).stem)}([ _.-]{words})?"
    is_beside = Path(version).parent == Path(clip).parent
    return is_beside and bool(re.fullmatch(pattern, Path(version).stem))
