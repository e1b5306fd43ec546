"""A table of features that grows: new rows are saved in parts, which are merged on success.

The folder `TABLE.parts/` has numbered tables of finished videos. For each unfinished recording, a
subfolder has tables of its segments so far, each named by the index of its first row.
"""

import json
import logging
import shutil
import sqlite3
import time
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
    as_batch,
    as_path,
    as_text,
    has_embeddings,
    table_schema,
    with_cells,
    with_texts,
    write_batches,
)
from pipelines.features.encoders.encoder import Embedding
from pipelines.io.atomic import rename, sibling
from pipelines.io.errors import PipelineError
from pipelines.io.file_identity import digest_of
from pipelines.io.progress import RESULTS_SAVED
from pipelines.io.written_files import check_output
from pipelines.video.unfinished import Unfinished
from pipelines.video.video_paths import locator
from pipelines.video.video_versions import UNKNOWN, Version

SAVE_SECONDS = 20.0
# An index on disk, with an entry for each video: `stored` is its path in the table number `file`,
# and `name` its path in the output. An entry without a `location` is only there to be reused.
_INDEX = """
    CREATE TABLE videos (file, stored, digest, status, name, location UNIQUE);
    CREATE INDEX by_digest ON videos (digest);
    CREATE INDEX by_file ON videos (file, stored);
"""
_INSERT = "INSERT OR REPLACE INTO videos VALUES (?, ?, ?, ?, ?, ?)"

type AddedCells = dict[tuple[str, float | None], Batch]

log = logging.getLogger(__name__)


class GrowingTable:
    """An `Output`. As a context manager it locks the table; only `merge` changes it.

    `donors` are other tables of the same request, whose rows may be reused. `stamp` is a job's
    provenance.
    """

    def __init__(
        self,
        path: Path,
        request: Request,
        donors: Sequence[Path] = (),
        stamp: Mapping[str, str] = {},
    ) -> None:
        self._stamp = stamp
        self.path, self.request, self._donors = path, request, donors
        self._parts = sibling(path, f"{path.name}.parts")
        self._schema = table_schema(bool(request.encoder.description.classes))
        self._tables: list[FeatureTable] = []
        self._unsaved: list[tuple[Embedding, Version]] = []
        self._journaled: dict[str, list[Embedding]] = {}
        self._saved_at, self._locate, self._is_changed = time.monotonic(), locator(), False

    def __enter__(self) -> Self:
        check_output(self.path, has_embeddings)
        with ExitStack() as stack:
            journal = Unfinished(self.path, self.request.encoder.result_type)
            self._journal = stack.enter_context(journal)
            self._index = stack.enter_context(closing(sqlite3.connect("")))
            self._index.executescript(_INDEX)
            for donor in self._donors:
                self._open(donor, is_donor=True)
            if self.path.exists() and self.path.stat().st_size:
                for field in self._open(self.path).added_fields():
                    self._schema = self._schema.append(field)
            for part in self._finished_parts():
                self._open(part)
            self._stack = stack.pop_all()
        return self

    def __exit__(self, kind: Any, *error: Any) -> None:  # noqa: ANN401 - those of the protocol
        with suppress(PipelineError):  # The disk may be full.
            self._save_part()
        if any(self._parts.glob("**/[0-9]*.parquet")):
            log.warning(f"Unfinished work is saved in {self._parts}; embed its videos to resume")
        self._stack.__exit__(kind, *error)

    def read_journal(self, videos: Sequence[str]) -> None:
        """Take over the results that an earlier release saved in `TABLE.unfinished`."""
        encoder, every, shown = self.request
        settings = {"model": encoder.description.digest, "every": every, "shown": shown}
        self._journaled = self._journal.begin(videos, **settings)

    def stored_version(self, video: str) -> Version:
        query = "SELECT digest, status FROM videos WHERE location = ?"
        entry = self._index.execute(query, [self._location(video)]).fetchone()
        return Version(*entry) if entry else UNKNOWN

    def reuse(self, video: str, version: Version) -> bool:
        if version == self.stored_version(video):
            return True
        location = self._location(video)
        query = "SELECT file, stored, name, location FROM videos WHERE digest = ? "
        query += "ORDER BY location IS ? DESC LIMIT 10"
        if not (sources := self._index.execute(query, [version.digest, location]).fetchall()):
            if self.request.every or video not in self._journaled:
                return False
            self.save(video, version, lambda _: self._journaled[video])
            return True
        file, stored, *_ = sources[0]
        if sources[0][3] != location:  # If the video was renamed, its rows follow it.
            gone = (old for *_, name, old in sources if old and not Path(as_path(name)).exists())
            self._release(next(gone, ""))
        self._release(location)
        self._index.execute(_INSERT, [file, stored, *version, as_text(video), location])
        self._is_changed = True
        return True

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
        """Drop the rows of all other videos."""
        self._save_part()
        query = "UPDATE videos SET location = NULL WHERE location NOT IN "
        locations = json.dumps([*map(self._location, videos)])
        self._index.execute(f"{query}(SELECT value FROM json_each(?))", [locations])
        self._is_changed = True

    def merge(self) -> int:
        """Write the table if it has changed, and delete its parts; return its number of rows."""
        self._save_part()
        parts = self._finished_parts()
        if not (parts or self._is_changed):
            return self._tables[-1].num_rows if self._tables else 0
        self._remove_leftovers()
        cells = self._former_cells()
        batches = (
            self._with_cells(batch, cells) if cells and table.path in parts else batch
            for file, table in enumerate(self._tables)
            for batch in self._current_rows(file)
        )
        num_rows = self._write(merged := self._parts / "merged.parquet", batches)
        rename(merged, self.path)
        # Oldest first: a part that outlives a newer one would bring back outdated rows.
        for part in parts:
            part.unlink()
        with suppress(OSError):
            self._parts.rmdir()
        return num_rows

    def _remove_leftovers(self) -> None:
        """Remove what a killed command has left: half files, and segments of finished videos."""
        for file in self._parts.glob(".partial-*"):
            file.unlink()
        for folder in [*self._parts.glob("*/")]:
            first = folder / "0.parquet"
            digest = first.exists() and next(FeatureTable(first).batches())["digest"][0].as_py()
            query = "SELECT 1 FROM videos WHERE digest = ?"
            if not digest or self._index.execute(query, [digest]).fetchone():
                shutil.rmtree(folder)

    def _finished_parts(self) -> list[Path]:
        return sorted(self._parts.glob("[0-9]*.parquet"))

    def _location(self, video: str) -> str:
        return as_text(self._locate(video))

    def _open(self, path: Path, is_donor: bool = False) -> FeatureTable:
        """Add a table's videos to the index, in place of earlier entries of their files."""
        table, file = FeatureTable(path), len(self._tables)
        output = self._parts if path.parent == self._parts else path
        self.request.check(output, table.description, table.request_values())
        self._tables.append(table)
        for batch in table.batches(["video"]):
            columns = (batch[name].to_pylist() for name in ("video", *Version._fields))
            entries = []
            for stored, *version in dict.fromkeys(zip(*columns, strict=True)):
                name = as_text(table.path_of(stored, Version(*version)))
                location = None if is_donor else self._location(name)
                entries.append((file, stored, *version, name, location))
            self._index.executemany(_INSERT, entries)
        return table

    def _release(self, location: str) -> None:
        query = "UPDATE videos SET location = NULL WHERE location = ?"
        self._is_changed |= bool(self._index.execute(query, [location]).rowcount)

    def _current_rows(self, file: int) -> Iterator[Batch]:
        """Yield a table's rows under the names that the output gives them: none, one or several."""
        query = "SELECT stored, name, status FROM videos WHERE location NOT NULL AND file = ?"
        if not self._index.execute(query, [file]).fetchone():
            return
        query += " AND stored IN (SELECT value FROM json_each(?))"
        for batch in self._tables[file].batches():
            indices = defaultdict[str, list[int]](list)
            for index, video in enumerate(batch["video"].to_pylist()):
                indices[video].append(index)
            entries = self._index.execute(query, [file, json.dumps([*indices])]).fetchall()
            entries.sort(key=lambda entry: indices[entry[0]][0])
            if rows := [(i, *entry) for stored, *entry in entries for i in indices[stored]]:
                order, names, statuses = zip(*rows, strict=True)
                taken = batch if order == (*range(len(batch)),) else batch.take([*order])
                yield with_texts(taken, video_id=names, video=names, status=statuses)

    def _former_cells(self) -> AddedCells:
        """Return what a user added to the rows that are dropped, by their location and start."""
        cells: AddedCells = {}
        query = "SELECT 1 FROM videos WHERE location NOT NULL AND file = ? AND stored = ?"
        for file, table in enumerate(self._tables):
            if table.path == self.path and (names := [f.name for f in table.added_fields()]):
                for batch in table.batches(["video", "start", *names]):
                    for index, (video, start) in enumerate(_row_keys(batch)):
                        if not self._index.execute(query, [file, video]).fetchone():
                            location = self._location(table.path_of(video))
                            cells[location, start] = batch.select(names).take([index])
        return cells

    def _with_cells(self, batch: Batch, cells: AddedCells) -> Batch:
        """Give the new rows of changed videos the cells that a user added to their former rows."""
        rows = [cells.get((self._location(video), start)) for video, start in _row_keys(batch)]
        return with_cells(batch, rows, next(iter(cells.values())).schema)

    def _is_due(self, rows: Sequence[object]) -> bool:
        return len(rows) >= BATCH_SIZE or time.monotonic() - self._saved_at > SAVE_SECONDS

    def _write(self, path: Path, batches: Iterable[Batch]) -> int:
        encoder = self.request.encoder
        values = json.dumps(self.request.segments() | encoder.class_settings)
        stamp = {**self._stamp, **encoder.description.as_stamp(), "request": values}
        num_rows = write_batches(path, batches, self._schema, stamp)
        if self._stamp:
            log.info("%s: %s", path.name, RESULTS_SAVED)
        return num_rows

    def _save_part(self, batches: Iterable[Batch] | None = None) -> None:
        """Save the finished videos that are still in memory, or else `batches`."""
        if batches or self._unsaved:
            last = self._tables[-1].path if self._tables else self.path
            number = int(last.stem) + 1 if last.parent == self._parts else 0
            part = self._parts / f"{number:09}.parquet"
            self._write(part, batches or [as_batch(self._unsaved, self._schema)])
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
        unsaved = [(row, version) for row in self._journaled.pop(video, [])[num_saved:]]

        def save_rows() -> None:
            nonlocal num_saved, unsaved
            self._save_part()
            if unsaved:
                files.append(folder / f"{num_saved}.parquet")
                num_saved += self._write(files[-1], [as_batch(unsaved, self._schema)])
                unsaved = []

        try:
            for row in rows(num_saved + len(unsaved)):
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


def _row_keys(batch: Batch) -> Iterator[tuple[str, float | None]]:
    return zip(batch["video"].to_pylist(), batch["start"].to_pylist(), strict=True)
