"""A table of features that grows: new rows are saved in parts, which are merged on success.

The folder `TABLE.parts/` has numbered tables of finished videos. For each unfinished recording, a
subfolder has tables of its segments so far, each named by the index of its first row.

Rows belong to a video's content. Those that lose their file go to `TABLE.replaced/` if the table
has a user's columns, and come back when that content is embedded again.
"""

import json
import logging
import re
import shutil
import sqlite3
import time
import uuid
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from typing import Any, Self

from pipelines.features.embedding.embed_videos import Request, RowSource
from pipelines.features.embedding.table_store import (
    BATCH_SIZE,
    Batch,
    FeatureTable,
    Fields,
    as_batch,
    as_path,
    as_text,
    has_embeddings,
    with_texts,
    write_batches,
)
from pipelines.features.encoders.encoder import Embedding
from pipelines.io.atomic import (
    check_writable,
    is_writable,
    link_target,
    open_locked,
    remove_locked,
    rewritten_path,
    sibling,
)
from pipelines.io.errors import PipelineError
from pipelines.io.file_identity import digest_of, file_key
from pipelines.io.progress import RESULTS_SAVED
from pipelines.io.written_files import check_output
from pipelines.video.video_paths import locator
from pipelines.video.video_versions import UNKNOWN, Version, is_replaced

SAVE_SECONDS = 20.0
# An index on disk, with an entry for each video: `stored` names its rows in the table number
# `file`, and `name` is its path in the output. An entry without a `location` is only there to be
# reused.
_TABLE = "CREATE TABLE videos (file, stored, digest, status, name, location, video_id)"
_INDEXES = """
    CREATE INDEX by_digest ON videos (digest);
    CREATE INDEX by_file ON videos (file, stored, location);
    CREATE INDEX by_location ON videos (location);
"""
_INSERT = "INSERT INTO videos VALUES (?, ?, ?, ?, ?, ?, ?)"

log = logging.getLogger(__name__)


class GrowingTable:
    """An `Output`. As a context manager it locks the table; only `merge` changes it.

    `stamp` is a job's provenance.
    """

    def __init__(self, path: Path, request: Request, stamp: Mapping[str, str] = {}) -> None:
        self.path, self.request, self._stamp = path, request, stamp
        self._parts, self._replaced = self._sibling("parts"), self._sibling("replaced")
        self._tables: list[FeatureTable] = []
        self._added: Fields = []
        self._unsaved: list[tuple[Embedding, Version]] = []
        self._saved_at, self._locate = time.monotonic(), locator()
        self._is_changed = self._keeps_all = self._is_writable = False

    def __enter__(self) -> Self:
        check_output(self.path, has_embeddings)
        with ExitStack() as stack:
            stack.callback(remove_locked, lock := self._sibling("unfinished"), open_locked(lock))
            self._index = stack.enter_context(closing(sqlite3.connect("")))
            self._index.execute(_TABLE)
            self._opened_key, self._num_rows = file_key(self.path), 0
            for file in _numbered(self._replaced):
                with suppress(PipelineError):  # They may be from a table that was deleted since.
                    self.add_donor(file)
            if self._opened_key and self._opened_key.size_bytes:
                table = self._open(self.path)
                next(table.batches(), None)  # Refuse edited columns before any work.
                self._added, self._num_rows = table.added_fields(), table.num_rows
                self._is_writable = is_writable(self.path)  # If not, it may still be complete.
                self._is_changed = table.is_outdated and self._is_writable
            self._index.executescript(_INDEXES)  # Adding rows would be slower with them.
            for part in _numbered(self._parts):
                self._open(part)
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *error: Any) -> None:  # noqa: ANN401 - those of the protocol
        with suppress(PipelineError):  # The disk may be full.
            self._save_part()
        if any(self._parts.glob("**/[0-9]*.parquet")):
            log.warning(f"Unfinished work is saved in {self._parts}; embed its videos to resume")
        self._stack.close()

    def add_donor(self, path: Path) -> None:
        """Reuse the rows of another table of this request, which must not change meanwhile."""
        self._open(path, is_donor=True)

    def stored_version(self, video: str) -> Version:
        query = "SELECT DISTINCT digest, status FROM videos WHERE location = ?"
        versions = self._index.execute(query, [self._location(video)]).fetchall()
        return Version(*versions[0]) if len(versions) == 1 else UNKNOWN

    def reuse(self, video: str, version: Version) -> bool:
        if version == self.stored_version(video):
            return True
        location, name = self._location(video), as_text(video)
        query = "UPDATE videos SET status = ? WHERE location = ? AND digest = ?"
        if self._index.execute(query, [version.status, location, version.digest]).rowcount:
            self._is_changed |= self._is_writable
            self._release(location, but=version.digest)
            return True
        check_writable(self.path)
        if not (source := self._find_source(version)):
            return False
        self._release(location)
        self._index.execute(_INSERT, [*source, *version, name, location, name])
        self._is_changed = True
        return True

    def _find_source(self, version: Version) -> tuple[int, str] | None:
        """Return the rows of this content. A renamed video takes its own, with the user's cells."""
        query = """
            SELECT DISTINCT file, stored, digest, status, name, location FROM videos
            WHERE digest = ? ORDER BY file DESC LIMIT 100
        """
        entries = self._index.execute(query, [version.digest]).fetchall()
        for file, stored, digest, status, name, location in entries:
            if file < entries[0][0]:  # The cells of an earlier table may be outdated.
                break
            is_gone = not location or not Path(as_path(name)).exists()
            if is_gone or is_replaced(as_path(name), Version(digest, status)):
                query = "DELETE FROM videos WHERE file = ? AND stored = ? AND location IS ?"
                self._index.execute(query, [file, stored, location])
                return file, stored
        return entries[0][:2] if entries else None

    def save(self, video: str, version: Version, rows: RowSource) -> None:
        if self.request.every:
            self._save_segments(video, version, rows)
        else:
            self._unsaved += [(row, version) for row in rows(0)]
        if self._is_due(self._unsaved):
            self._save_part()

    def discard(self, video: str) -> None:
        self._release(self._location(video))
        self._remove_segments(video)

    def keep_only(self, videos: Sequence[str]) -> None:
        """Move the rows of all other videos to `TABLE.replaced/`."""
        self._save_part()
        query = "UPDATE videos SET location = NULL WHERE location NOT IN "
        locations = json.dumps([*map(self._location, videos)])
        self._index.execute(f"{query}(SELECT value FROM json_each(?))", [locations])
        self._is_changed = self._keeps_all = True

    def merge(self) -> int:
        """Write the table if it has changed, and delete its parts; return its number of rows."""
        self._save_part()
        parts = [table.path for table in self._tables if table.path.parent == self._parts]
        if not (parts or self._is_changed):
            return self._num_rows
        self._check_unchanged()
        self._remove_leftovers()
        with rewritten_path(self.path) as partial:
            self._keep_replaced()
            rows = (batch for file in range(len(self._tables)) for batch in self._rows(file))
            num_rows = self._write(partial, rows, self._added)
            self._check_unchanged()
        # Oldest first: a part that outlives a newer one would bring back outdated rows.
        for part in parts:
            part.unlink(missing_ok=True)
        with suppress(OSError):
            self._parts.rmdir()
        return num_rows

    def _check_unchanged(self) -> None:
        """Locks may not work, and other programs ignore them."""
        if file_key(self.path) != self._opened_key:
            raise PipelineError(
                f"{self.path} was changed while its videos were embedded. Run the same command "
                "again, which adds the new rows without computing them again"
            )

    def _keep_replaced(self) -> None:
        """Save the table's rows that no video has taken, if they are worth it."""
        query = (
            "SELECT stored FROM videos WHERE file = ? GROUP BY stored HAVING NOT count(location)"
        )
        for file, table in enumerate(self._tables):
            if table.path != self.path or not (self._added or self._keeps_all):
                continue
            if not (dropped := {stored for (stored,) in self._index.execute(query, [file])}):
                return
            batches = (
                batch.filter([key in dropped for key in _row_keys(batch)])
                for batch in table.batches(added=self._added)
            )
            self._write(path := _next_file(self._replaced), batches, self._added)
            if self._added:
                log.warning(f"The rows of videos that have changed, with your cells, are in {path}")

    def _remove_leftovers(self) -> None:
        """Remove what a killed command has left: half files, and segments of finished videos."""
        target = link_target(self.path)
        for file in target.parent.glob(".partial-*"):
            if re.sub(r"\.partial-\d+-\d+-", "", file.name) == target.name:
                file.unlink(missing_ok=True)
        for file in [*self._parts.glob(".partial-*"), *self._replaced.glob(".partial-*")]:
            file.unlink(missing_ok=True)
        for folder in [*self._parts.glob("*/")]:
            first = folder / "0.parquet"
            digest = first.exists() and next(FeatureTable(first).batches())["digest"][0].as_py()
            query = "SELECT 1 FROM videos WHERE digest = ?"
            if not digest or self._index.execute(query, [digest]).fetchone():
                shutil.rmtree(folder)

    def _sibling(self, suffix: str) -> Path:
        target = link_target(self.path)
        return sibling(target, f"{target.name}.{suffix}")

    def _location(self, video: str) -> str:
        return path if (path := self._locate(video)).isascii() else as_text(path)

    def _open(self, path: Path, is_donor: bool = False) -> FeatureTable:
        """Add a table's videos to the index. A part's replace the other versions of their files."""
        table, file, is_part = FeatureTable(path), len(self._tables), path.parent == self._parts
        if table.num_rows:
            output = self._parts if is_part else path
            self.request.check(output, table.description, table.request_values())
        self._tables.append(table)
        for batch in table.batches(["video_id"]):
            columns = (batch[name].to_pylist() for name in (*Version._fields, "video", "video_id"))
            rows = dict(zip(_row_keys(batch), zip(*columns, strict=True), strict=True))
            entries = []
            for stored, (digest, status, name, video_id) in rows.items():
                location = None if is_donor else self._location(name)
                if is_part and location:
                    self._release(location, but=digest)
                    # A command that was killed after its merge has left the part.
                    location = None if self.stored_version(name).digest else location
                entries.append((file, stored, digest, status, name, location, video_id))
            self._index.executemany(_INSERT, entries)
        return table

    def _release(self, location: str, but: str | None = None) -> None:
        query = "UPDATE videos SET location = NULL WHERE location = ? AND digest IS NOT ?"
        self._is_changed |= bool(self._index.execute(query, [location, but]).rowcount)

    def _rows(self, file: int) -> Iterator[Batch]:
        """Yield a table's rows under the names that the output gives them: none, one or several."""
        query = "SELECT stored, name, digest, status, video_id FROM videos"
        query += " WHERE location NOT NULL AND file = ?"
        if not self._index.execute(query, [file]).fetchone():
            return
        query += " AND stored IN (SELECT value FROM json_each(?)) GROUP BY stored, location"
        for batch in self._tables[file].batches(added=self._added):
            indices = defaultdict[str, list[int]](list)
            for index, key in enumerate(_row_keys(batch)):
                indices[key].append(index)
            entries = self._index.execute(query, [file, json.dumps([*indices])])
            if rows := sorted((i, *cells) for stored, *cells in entries for i in indices[stored]):
                order, *columns = zip(*rows, strict=True)
                taken = batch if order == (*range(len(batch)),) else batch.take([*order])
                names = "video", *Version._fields, "video_id"
                yield with_texts(taken, **dict(zip(names, columns, strict=True)))

    def _is_due(self, rows: Sequence[object]) -> bool:
        return len(rows) >= BATCH_SIZE or time.monotonic() - self._saved_at > SAVE_SECONDS

    def _write(self, path: Path, batches: Iterable[Batch], added: Fields = ()) -> int:
        num_rows = write_batches(path, batches, self.request.as_record(), self._stamp, added)
        if self._stamp:
            log.info("%s: %s", path.name, RESULTS_SAVED)
        return num_rows

    def _save_part(self, batches: Iterable[Batch] | None = None) -> None:
        """Save the finished videos that are still in memory, or else `batches`."""
        if batches or self._unsaved:
            self._write(part := _next_file(self._parts), batches or [as_batch(self._unsaved)])
            self._unsaved = []
            self._open(part)
        self._saved_at = time.monotonic()

    def _save_segments(self, video: str, version: Version, rows: RowSource) -> None:
        key = self.request.key(version.digest)
        folder = self._parts / f"{key}-{self._tag(video)}"
        if not folder.exists() and (renamed := next(self._parts.glob(f"{key}-*"), None)):
            renamed.rename(folder)
        files, num_saved = [], 0
        while (file := folder / f"{num_saved}.parquet").exists():
            files.append(file)
            num_saved += FeatureTable(file).num_rows
        unsaved: list[tuple[Embedding, Version]] = []

        def save_rows() -> None:
            nonlocal num_saved, unsaved
            self._save_part()
            if unsaved:
                files.append(folder / f"{num_saved}.parquet")
                num_saved += self._write(files[-1], [as_batch(unsaved)])
                unsaved = []

        try:
            for row in rows(num_saved):
                unsaved.append((row, version))
                if self._is_due(unsaved):
                    save_rows()
        except BaseException:
            with suppress(PipelineError):
                save_rows()
            raise
        if not files:
            self._unsaved += unsaved
            self._remove_segments(video)
            return
        save_rows()
        cells = {"video_id": as_text(video), "video": as_text(video), "status": version.status}
        self._save_part(
            with_texts(batch, **{name: [text] * len(batch) for name, text in cells.items()})
            for file in files
            for batch in FeatureTable(file).batches()
        )
        self._remove_segments(video)

    def _tag(self, video: str) -> str:
        return digest_of(self._location(video).encode())[:8]

    def _remove_segments(self, video: str) -> None:
        """Remove the unfinished work on any version of a video."""
        for folder in self._parts.glob(f"*-{self._tag(video)}"):
            shutil.rmtree(folder)


def _row_keys(batch: Batch) -> list[str]:
    """Name the video of each row. Concatenated tables may have two versions of one path."""
    digests, videos = batch["digest"].to_pylist(), batch["video"].to_pylist()
    return [video + digest[:8] + digest[-8:] for digest, video in zip(digests, videos, strict=True)]


def _numbered(folder: Path) -> list[Path]:
    return sorted(folder.glob("[0-9]*.parquet"))


def _next_file(folder: Path) -> Path:
    """Return a name that sorts last, and that another command would not choose."""
    number = max((int(file.name[:9]) for file in folder.glob("[0-9]*.parquet")), default=-1) + 1
    return folder / f"{number:09}-{uuid.uuid4().hex[:8]}.parquet"
