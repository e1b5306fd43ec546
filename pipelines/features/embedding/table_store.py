"""Tables of features: Parquet files with a row for each video or segment."""

import json
import os
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property, lru_cache
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq

from pipelines.features.encoders.encoder import Embedding
from pipelines.features.encoders.encoder_description import Description
from pipelines.io import csv_rows
from pipelines.io.arrays import FloatArray
from pipelines.io.atomic import atomic_path, sibling
from pipelines.io.errors import ConfigError, ContractError, listed, raise_machine_error
from pipelines.io.file_identity import file_digest
from pipelines.io.former_outputs import list_former_models
from pipelines.io.parquet import (
    read_columns,
    read_stamp,
    schema_of,
)
from pipelines.io.system import relative, slashed
from pipelines.io.upgrade.builtin_vectors import upgrade_stamp
from pipelines.io.upgrade.shards import TABLE_FORMAT
from pipelines.io.upgrade.video_versions import table_versions
from pipelines.video.video_versions import UNKNOWN, Version, is_replaced

BATCH_SIZE = 500  # Rows in memory at a time, and in a row group.
# The only metadata that pandas keeps, if a user adds a column and saves the table again.
PANDAS_ATTRS = "PANDAS_ATTRS"

type Batch = pa.RecordBatch


class FeatureRow(NamedTuple):
    """Embeddings of a dataset's videos. `motion embed` writes the same table.

    The file's stamp (metadata) also has the name of the `encoder`; `model`, the digest of its
    weights; its `settings` and any `classes` or `halves`, as JSON; `request`, with the lengths of
    segments and windows; and `folder`, the base of the paths.
    """

    video_id: str  # Id of the video, or its path if it belongs to no dataset.
    video: str  # Path of the file, relative to the stamp's `folder`.
    start: float  # Start of a segment of a recording, in seconds; null for whole videos.
    end: float  # End of the segment, in seconds; null for whole videos.
    embedding: list[float]  # A unit vector. Similar videos have a large dot product.
    digest: str  # Hash of the video's content; empty in the workflow's predictions.
    status: str  # The file's size and times, which save computing that hash again.


class ClassCells(NamedTuple):
    """A classifier's table also has these columns."""

    predicted: str  # The most probable class; empty for an out-of-distribution video.
    probabilities: list[float]  # Probability of each class; they sum to 1.


def table_schema(has_classes: bool) -> pa.Schema:
    schema = schema_of(FeatureRow)
    # Values that can't be null are written in two thirds of the time.
    vectors = pa.field("embedding", pa.list_(pa.field("element", pa.float32(), nullable=False)))
    schema = schema.set(schema.get_field_index("embedding"), vectors)
    return pa.schema([*schema, *(schema_of(ClassCells) if has_classes else ())])


def has_embeddings(path: Path) -> bool:
    """Return whether a file is from `write_batches`, even with added columns.

    Raises:
        NewerFormatError: If a later release wrote it.
    """
    with suppress(ContractError, ValueError, FileNotFoundError):
        if {"video", "start", "end", "embedding"} <= {*read_columns(path)}:
            names = [field for field in pq.read_schema(path) if field.name in ("video", "video_id")]
            are_texts = all("string" in str(field.type) for field in names)
            return {"model", "folder"} <= _read_stamp(path).keys() and are_texts
    return False


def _read_stamp(path: Path) -> dict[str, str]:
    attributes = (pq.read_schema(path).metadata or {}).get(PANDAS_ATTRS.encode(), "{}")
    return upgrade_stamp(read_stamp(path) or dict(json.loads(attributes)))


def as_batch(rows: Sequence[tuple[Embedding, Version]], schema: pa.Schema) -> Batch:
    """Convert embeddings and their videos' versions to columns. A `video_id` is the path."""
    cells = [
        vars(row) | row.class_cells() | version._asdict() | {"video_id": name, "video": name}
        for row, version in rows
        for name in [as_text(row.video)]
    ]
    return pa.RecordBatch.from_pylist(cells, schema)


def with_column(batch: Batch, name: str, column: pa.Array) -> Batch:
    """Replace or add a column."""
    return batch.drop_columns({name} & {*batch.schema.names}).append_column(name, column)


def with_cells(batch: Batch, rows: Sequence[Batch | None], schema: pa.Schema) -> Batch:
    """Set the columns of `schema` from batches of one row each. None gives null cells."""
    for field in schema:
        column = [row[field.name] if row else pa.nulls(1, field.type) for row in rows]
        batch = with_column(batch, field.name, pa.concat_arrays(column))
    return batch


def with_texts(batch: Batch, **columns: Sequence[str]) -> Batch:
    for name, texts in columns.items():
        batch = with_column(batch, name, pa.array(texts, pa.string()))
    return batch


def vectors_of(batch: Batch, path: Path) -> FloatArray:
    """Return the column `embedding` as a matrix (rows, E)."""
    with suppress(pa.ArrowException):
        column = batch["embedding"].cast(pa.list_(pa.float32()))
        lengths = set(column.value_lengths().to_pylist())
        if len(lengths) == 1 and all(lengths):
            return np.asarray(column.flatten(), np.float32).reshape(len(batch), -1)
    raise ConfigError(f"{path}: expected lists of numbers of one length in the column embedding")


def write_batches(
    path: Path, batches: Iterable[Batch], schema: pa.Schema, stamp: Mapping[str, str]
) -> int:
    """Write a table whose paths start in the working directory; return its number of rows.

    A column that a batch lacks is null there.
    """
    stamp, num_rows = {**stamp, "folder": Path.cwd().as_posix()}, 0
    metadata = dict.fromkeys(["stamp", PANDAS_ATTRS], json.dumps(stamp))
    schema = schema.with_metadata(metadata | {"format": str(TABLE_FORMAT)})
    # Vectors don't compress, and trying takes several times as long as writing them.
    scalar_columns = [name for name in schema.names if name != "embedding"]
    options: dict[str, object] = {
        "compression": dict.fromkeys(scalar_columns, "snappy"),
        "write_statistics": scalar_columns,
        "use_dictionary": scalar_columns,
        "write_batch_size": 2**16,
        "write_page_checksum": True,
    }
    with atomic_path(path) as partial, pq.ParquetWriter(partial, schema, **options) as writer:
        for batch in filter(len, batches):
            cells = dict(zip(batch.schema.names, batch.columns, strict=True))
            columns = [cells.get(name, pa.nulls(len(batch))) for name in schema.names]
            writer.write_batch(pa.record_batch(columns, schema.names).cast(schema))
            num_rows += len(batch)
    return num_rows


def read_batches(path: Path, columns: Sequence[str] | None = None) -> Iterator[Batch]:
    """Read a Parquet file in flat memory, whatever the size of its row groups."""
    options = {"page_checksum_verification": True, "pre_buffer": False, "buffer_size": 2**20}
    try:
        with pq.ParquetFile(path, **options) as file:
            yield from file.iter_batches(BATCH_SIZE, columns=columns, use_threads=False)
    except (OSError, ValueError, pa.ArrowException) as error:
        if isinstance(error, OSError):
            raise_machine_error(error, path)
        raise ContractError(f"{path} is damaged ({error}); restore or delete it") from error


class FeatureTable:
    """A reader of one file of features."""

    def __init__(self, path: Path) -> None:
        if not has_embeddings(path):
            raise _no_embeddings(path, "another file, a damaged one or one without its metadata")
        self.path, self.stamp = path, _read_stamp(path)
        self.description = Description.of_stamp(self.stamp)
        self._folder, self._here = Path(self.stamp["folder"]), Path.cwd()
        self._is_from_here = self._folder == self._here
        # This may read a whole recording, whose rows fill many batches.
        self._is_replaced = lru_cache(BATCH_SIZE)(is_replaced)

    def check_encoder(self, description: Description) -> None:
        """Raise a ConfigError unless an encoder's vectors are comparable with the table's."""
        if not description.is_comparable(self.description):
            other = description.name_of_other(self.description)
            advice = "give that MODEL, or " if other == self.description.name else ""
            raise ConfigError(
                f"{self.path}: expected embeddings of this model, found those of {other}; "
                f"{_advise_former_model(self.stamp) or advice}run motion embed again, with "
                "another -o"
            )

    @property
    def num_rows(self) -> int:
        return int(pq.read_metadata(self.path).num_rows)

    def request_values(self) -> dict[str, Any]:
        """Return the lengths of the segments and windows, and the settings of a classifier."""
        if "request" in self.stamp:
            return dict(json.loads(self.stamp["request"]))
        batch = next(read_batches(self.path, ["start"]), None)
        has_segments = batch is not None and batch["start"].null_count < len(batch)
        return {"window_seconds": "no record of it" if has_segments else None}

    def added_fields(self) -> list[pa.Field]:
        """Return the columns that a user has added."""
        usual = table_schema(bool(self.description.classes)).names
        return [field for field in pq.read_schema(self.path) if field.name not in usual]

    def batches(self, columns: Sequence[str] | None = None) -> Iterator[Batch]:
        """Yield the rows in batches, which always have `digest` and `status`."""
        versions = table_versions(self.stamp)
        for batch in read_batches(self.path, columns and [*columns, *Version._fields]):
            if "digest" in batch.schema.names:
                yield batch
            else:
                pairs = [versions.get(video, UNKNOWN) for video in batch["video"].to_pylist()]
                digests, statuses = zip(*pairs, strict=True)
                yield with_texts(batch, digest=digests, status=statuses)

    def path_of(self, video: str, version: Version = UNKNOWN) -> str:
        """Make a stored path valid in the working directory, also in a moved or copied project."""
        if self._is_from_here:
            return video
        path = self._folder / video
        has_left = (self._is_copy and version.digest) or not path.exists()
        if has_left and Path(video).exists() and not self._is_replaced(video, version):
            return video
        return slashed(path.relative_to(self._here) if path.is_relative_to(self._here) else path)

    @cached_property
    def _is_copy(self) -> bool:
        """Whether the table was copied with its project: its original is still in the old folder.

        A table that already lists videos in this folder is shared by both folders instead.
        """
        original = self._folder / relative(self.path, self._here)
        if not original.is_file() or original.samefile(self.path):
            return False
        return not any(
            Path(os.path.normpath(self._folder / video)).is_relative_to(self._here)
            for batch in read_batches(self.path, ["video"])
            for video in {*batch["video"].to_pylist()}
        )


def open_tables(path: Path) -> list[FeatureTable]:
    """Open a table, or a folder of shards."""
    files = _list_shards(path) if path.is_dir() else [path]
    if not files or not files[0].exists():
        raise _no_embeddings(path, "a folder without any" if path.is_dir() else "nothing")
    return [*map(FeatureTable, files)]


def _list_shards(folder: Path) -> list[Path]:
    """List a folder's shard files.

    If runs with different numbers of shards left several sets, return the set that has as many rows
    as the merged CSV table.
    """
    files, sets = sorted(folder.glob("[!.]*.parquet")), defaultdict(list)
    for file in files:
        if "-of-" in file.name:
            sets[file.stem.rpartition("-of-")[2]].append(file)
    if len(sets) < 2:
        return files
    table = sibling(folder, f"{folder.name}.csv")
    num_rows = len(csv_rows.read_table(table).rows) if table.is_file() else None
    fitting = [
        shards
        for shards in sets.values()
        if sum(pq.read_metadata(file).num_rows for file in shards) == num_rows
    ]
    if len(fitting) != 1:
        names = listed([f"*-of-{num_shards}.parquet" for num_shards in sets])
        raise ConfigError(
            f"{folder}: expected one set of shards, found {names}; delete the outdated"
        )
    return fitting[0]


def _no_embeddings(path: Path, actual: str) -> ContractError:
    return ContractError(
        f"{path}: expected a file that `motion embed MODEL VIDEOS -o FILE` wrote, found {actual}"
    )


def _advise_former_model(metadata: Mapping[str, str]) -> str:
    """Return advice to use the earlier model that computed a file's embeddings; "" if deleted."""
    for weights in (*list_former_models(), *list_former_models(Path(metadata["folder"]))):
        if file_digest(weights) == metadata["model"]:
            return f"search with their model, which is kept in {weights.parent.as_posix()}, or "
    return ""


def as_text(path: str) -> str:
    """Return a path with forward slashes, and with escapes for undecodable bytes."""
    return os.fsencode(slashed(path)).decode(errors="backslashreplace")


def as_path(text: str) -> str:
    """Undo the escapes of `as_text`, unless a file has them in its name."""
    path = re.sub(r"\\x([89a-f][0-9a-f])", lambda byte: chr(0xDC00 + int(byte[1], 16)), text)
    return text if path == text or Path(text).exists() else path
