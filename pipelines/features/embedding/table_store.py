"""Tables of features: Parquet files with a row for each video or segment.

All that a reader needs is in columns, since other programs drop a file's metadata. In memory, a
batch has `digest` and `status` without their prefix, and paths from the working directory.
"""

import json
import os
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.parquet as pq

from pipelines.features.embedding.table_paths import PathReader, StoredPath, path_writer
from pipelines.features.encoders.encoder import Embedding
from pipelines.features.encoders.encoder_description import Description
from pipelines.io import csv_rows
from pipelines.io.arrays import FloatArray
from pipelines.io.atomic import rewritten_path, sibling
from pipelines.io.errors import ConfigError, ContractError, listed, raise_machine_error
from pipelines.io.file_identity import file_digest
from pipelines.io.former_outputs import list_former_models
from pipelines.io.parquet import read_columns, read_stamp, schema_of
from pipelines.io.system import slashed
from pipelines.io.upgrade import feature_tables
from pipelines.io.upgrade.formats import MALFORMED, migrate_json
from pipelines.io.upgrade.shards import TABLE_FORMAT
from pipelines.io.upgrade.video_versions import table_versions
from pipelines.video.video_versions import UNKNOWN, Version

BATCH_SIZE = 500  # Rows in memory at a time, and in a row group.
NUM_SAMPLED = 1000  # Rows whose videos are looked for, if a table has moved.
PREFIX = "_motion_"
MODEL, FOLDER, CHECK = (f"{PREFIX}{name}" for name in ("model", "folder", "check"))
_RESTORE = (
    "Restore it, and keep your changes in a column of another name. To score changed vectors, "
    "save only the columns video and embedding"
)

type Batch = pa.RecordBatch
type Fields = Sequence[pa.Field]


class FeatureRow:
    """Embeddings of a dataset's videos. `motion embed` writes the same table."""

    video_id: str  # Id of the video in its dataset, or else its path as the command got it.
    video: str  # Path of the file from the table's folder; in predictions, from the project's.
    start: float  # Start of a segment of a recording, in seconds; null for whole videos.
    end: float  # End of the segment, in seconds; null for whole videos.
    embedding: list[float]  # A unit vector. Similar videos have a large dot product.
    _motion_digest: str  # Hash of the video's content; empty in the workflow's predictions.
    _motion_status: str  # The file's size and times, which save computing that hash again.
    _motion_folder: str  # The folder in which `video` started when the row was written.
    _motion_model: str  # JSON: the encoder's name, hash and settings, and the segments' lengths.
    _motion_check: list[float]  # Checksums of `start`, `end` and `embedding`, which reveal edits.


class ClassCells(NamedTuple):
    """A classifier's table also has these columns."""

    predicted: str  # The most probable class; empty for an out-of-distribution video.
    probabilities: list[float]  # Probability of each class; they sum to 1.


def _file_schema(has_classes: bool) -> pa.Schema:
    schema = schema_of(FeatureRow)
    # Values that can't be null are written in two thirds of the time.
    vectors = pa.field("embedding", pa.list_(pa.field("element", pa.float32(), nullable=False)))
    schema = schema.set(schema.get_field_index("embedding"), vectors)
    return pa.schema([*schema, *(schema_of(ClassCells) if has_classes else ())])


_TYPES = {field.name: field.type for field in _file_schema(has_classes=True)}
_PLAIN_NAMES = {PREFIX + name: name for name in Version._fields}
_SCHEMA = pa.schema((_PLAIN_NAMES.get(name, name), kind) for name, kind in _TYPES.items())


def has_embeddings(path: Path) -> bool:
    """Return whether a file is from `write_batches`, even if it was edited.

    Raises:
        NewerFormatError: If a later release wrote it.
    """
    with suppress(ContractError, ValueError, TypeError, FileNotFoundError):
        read_stamp(path)
        columns = {*read_columns(path)}
        if any(name.startswith(PREFIX) for name in columns):
            return True
        has_stamp = bool(feature_tables.former_stamp(pq.read_schema(path).metadata or {}))
        is_whole = {"video_id", "video", "embedding"} <= columns
        return (has_stamp and is_whole) or feature_tables.has_former_columns(columns)
    return False


def as_batch(rows: Sequence[tuple[Embedding, Version]]) -> Batch:
    """Convert embeddings and their videos' versions to columns. A `video_id` is the path."""
    cells = [
        vars(row) | row.class_cells() | version._asdict() | {"video_id": name, "video": name}
        for row, version in rows
        for name in [as_text(row.video)]
    ]
    return pa.RecordBatch.from_pylist(cells, _SCHEMA)


def with_texts(batch: Batch, **columns: Sequence[str]) -> Batch:
    """Replace or add columns."""
    for name, texts in columns.items():
        batch = batch.drop_columns({name} & {*batch.schema.names})
        batch = batch.append_column(name, pa.array(texts, pa.string()))
    return batch


def _as_type(column: pa.Array, kind: pa.DataType) -> pa.Array:
    return column if column.type == kind else column.cast(kind)


def vectors_of(batch: Batch, path: Path, name: str = "embedding") -> FloatArray:
    """Return a column of lists as a matrix (rows, E)."""
    with suppress(pa.ArrowException):
        column = _as_type(batch[name], _TYPES[name])
        lengths = np.diff(column.offsets)
        if not column.null_count and 0 < lengths.min() == lengths.max():
            return np.asarray(column.flatten(), np.float32).reshape(len(batch), -1)
    raise ConfigError(f"{path}: expected lists of numbers of one length in the column {name}")


def _checksums(batch: Batch, path: Path) -> dict[str, FloatArray]:
    """Return the times (-1 for null), and the L1 norm of about 64 components, which is cheap."""
    vectors = vectors_of(batch, path)
    sums = {name: np.fmax(np.asarray(batch[name], np.float32), -1) for name in ("start", "end")}
    return sums | {"embedding": np.abs(vectors[:, :: vectors.shape[1] // 64 + 1]).sum(axis=1)}


def added_name(name: str) -> str:
    """Name a user's column in a batch, where it might otherwise clash with ours."""
    return f"added {name}"


def write_batches(
    path: Path,
    batches: Iterable[Batch],
    record: Mapping[str, Any],
    stamp: Mapping[str, str] = {},
    added: Fields = (),
    is_beside: bool = True,
) -> int:
    """Write a table, and return its number of rows.

    Args:
        path: The file, which keeps its mode.
        batches: The rows.
        record: `Description.as_record`, and any `request`.
        stamp: A job's provenance.
        added: A user's columns. They are null in a batch that lacks them, or has another type.
        is_beside: Whether paths are made relative to the table, or to the working directory.
    """
    folder, num_rows = path.resolve().parent if is_beside else Path.cwd(), 0
    write_path = path_writer(folder) if is_beside else str
    ours, model = _file_schema(bool(record.get("classes"))), json.dumps(record)
    metadata = {"stamp": json.dumps(stamp), "format": str(TABLE_FORMAT)}
    added = [field for field in added if field.name not in ours.names]
    schema = pa.schema([*ours, *added], metadata)
    # Vectors don't compress, and trying takes several times as long as writing them.
    scalar_columns = [name for name in schema.names if name != "embedding"]
    options: dict[str, object] = {
        "compression": dict.fromkeys(scalar_columns, "snappy"),
        "write_statistics": scalar_columns,
        "use_dictionary": scalar_columns,
        "write_batch_size": 2**16,
        "write_page_checksum": True,
    }
    with rewritten_path(path) as partial, pq.ParquetWriter(partial, schema, **options) as writer:
        for batch in filter(len, batches):
            sums = np.column_stack([*_checksums(batch, path).values()])
            cells = {
                "video": pa.array(map(write_path, batch["video"].to_pylist())),
                FOLDER: pa.repeat(as_text(str(folder)), len(batch)),
                MODEL: pa.repeat(model, len(batch)),
                CHECK: pa.FixedSizeListArray.from_arrays(sums.ravel(), sums.shape[1]),
            }
            columns = [
                cells.get(name) or batch[_PLAIN_NAMES.get(name, name)] for name in ours.names
            ]
            columns += [_added_column(batch, field) for field in added]
            writer.write_batch(pa.record_batch(columns, schema.names).cast(schema))
            num_rows += len(batch)
    return num_rows


def _added_column(batch: Batch, field: pa.Field) -> pa.Array:
    with suppress(KeyError, pa.ArrowException):
        return batch[added_name(field.name)].cast(field.type)
    return pa.nulls(len(batch), field.type)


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
    """A reader of one file of features, which refuses edits that would give wrong results."""

    def __init__(self, path: Path) -> None:
        if not has_embeddings(path):
            raise _no_embeddings(path, "another file or a damaged one")
        self.path, self._folder = path, path.resolve().parent
        with pq.ParquetFile(path) as file:
            self._schema, self.num_rows = file.schema_arrow, int(file.metadata.num_rows)
        # An earlier release wrote it, and at most the model's column was added since.
        self._is_former = not any(PREFIX in name for name in {*self._schema.names} - {MODEL})
        self._stamp = feature_tables.former_stamp(self._schema.metadata or {})
        self._versions = table_versions(self._stamp)
        needed = ["video", "embedding", *([] if self._stamp else [MODEL])]
        needed += [] if self._is_former else [*_PLAIN_NAMES, FOLDER, CHECK]
        if missing := [name for name in needed if name not in self._schema.names]:
            advice = feature_tables.WAY_BACK.format(MODEL) if self._is_former else _RESTORE
            raise ConfigError(f"{path}: expected the column {missing[0]}, found none. {advice}")
        first = next(self._read([MODEL, FOLDER, "start"]), None)
        self._first = first.slice(0, 1).to_pylist()[0] if first else {}
        self.record: dict[str, Any] = self._parse(self._first[MODEL]) if first else {"model": ""}
        self.description = Description.of_record(self.record)
        self._paths = PathReader(self._folder, self._sample_paths)

    @property
    def is_outdated(self) -> bool:
        """Whether it has an earlier format, or was written in another folder."""
        return self._is_former or self._first.get(FOLDER) != as_text(str(self._folder))

    def check_encoder(self, description: Description) -> None:
        """Raise a ConfigError unless an encoder's vectors are comparable with the table's."""
        if not description.is_comparable(self.description):
            other = description.name_of_other(self.description)
            advice = "give that MODEL, or " if other == self.description.name else ""
            raise ConfigError(
                f"{self.path}: expected embeddings of this model, found those of {other}; "
                f"{self._advise_former_model() or advice}run motion embed again, with another -o"
            )

    def request_values(self) -> dict[str, Any]:
        """Return the lengths of the segments and windows, and the settings of a classifier."""
        window = None if self._first.get("start") is None else "no record of it"
        return dict(self.record.get("request", {"window_seconds": window}))

    def added_fields(self) -> list[pa.Field]:
        """Return the columns that a user has added, without the row numbers that pandas saves."""
        ours = _file_schema(bool(self.description.classes)).names
        if self._is_former:
            statuses = (batch["status"].to_pylist() for batch in self._read([PREFIX + "status"]))
            is_ours = all(all(map(feature_tables.is_status, texts)) for texts in statuses)
            ours += ["digest", "status"] if is_ours else ["digest"]
        return [
            field.with_nullable(True)
            for field in self._schema
            if field.name not in ours and not field.name.startswith("__index_level_")
        ]

    def batches(self, columns: Sequence[str] | None = None, added: Fields = ()) -> Iterator[Batch]:
        """Yield batches that always have `video`, `digest` and `status`.

        Without `columns`, they have all of ours. Those of `added` are only for `write_batches`.
        """
        checked = ["start", "end", CHECK] if not columns or "embedding" in columns else []
        names = {*(columns or _TYPES), *checked, "video", *_PLAIN_NAMES, FOLDER, MODEL}
        for batch in self._read([name for name in _TYPES if name in names], added):
            for text in {*batch[MODEL].unique().to_pylist()} - {self._first[MODEL]}:
                self._check_model(self._parse(text))
            if checked:
                self._check_unedited(batch)
            folders = {*map(Path, batch[FOLDER].unique().to_pylist()), Path.cwd()}
            if len(folders if self._is_former else folders | {self._folder}) > 1:
                stored = (batch[name].to_pylist() for name in (FOLDER, "video", *Version._fields))
                batch = with_texts(batch, video=[*map(self._paths.read, *stored, strict=True)])
            yield batch.drop_columns({FOLDER, MODEL, CHECK} & names)

    def _read(self, names: Sequence[str], added: Fields = ()) -> Iterator[Batch]:
        """Yield our columns with our types, also from a table of an earlier release."""
        sources = {
            name: _PLAIN_NAMES.get(name, name) if self._is_former else name for name in names
        }
        if "video_id" not in self._schema.names and "video_id" in names:
            sources["video_id"] = "video"
        theirs = [field.name for field in added if field.name in self._schema.names]
        present = {*sources.values(), "video", "start", "end", *theirs} & {*self._schema.names}
        for batch in filter(len, read_batches(self.path, sorted(present))):
            columns = {
                _PLAIN_NAMES.get(name, name): self._column(batch, name, source)
                for name, source in sources.items()
            }
            if "start" in names:
                columns |= self._times(batch)
            yield pa.record_batch(columns | {added_name(name): batch[name] for name in theirs})

    def _times(self, batch: Batch) -> dict[str, pa.Array]:
        """Return `start` and `end`. They are null for a whole video, also after `fillna(0)`."""
        times = {name: self._column(batch, name, name) for name in ("start", "end")}
        is_filled = pc.and_(pc.equal(*times.values()), pc.less_equal(times["end"], 0))
        return {
            name: pc.if_else(is_filled.fill_null(False), None, cells)
            for name, cells in times.items()
        }

    def _column(self, batch: Batch, name: str, source: str) -> pa.Array:
        if source in batch.schema.names:
            try:
                column = _as_type(batch[source], _TYPES[name])
            except pa.ArrowException as error:
                if name not in ("predicted", "probabilities"):
                    raise self._edited(source, "values of another type") from error
                return pa.nulls(len(batch), _TYPES[name])  # A user's column of that name.
            if self._is_former and name in _PLAIN_NAMES:
                return column.fill_null("")
            if column.null_count and name.startswith((PREFIX, "embedding")):
                raise self._edited(source, f"empty cells. {feature_tables.EMPTY_CELLS}")
            if column.null_count and name == "video":
                raise self._edited(source, "empty cells")
            return column
        if name in _PLAIN_NAMES:
            index, videos = Version._fields.index(source), batch["video"].to_pylist()
            return pa.array(self._versions.get(video, UNKNOWN)[index] for video in videos)
        if name == MODEL:
            return pa.repeat(json.dumps(feature_tables.model_record(self._stamp)), len(batch))
        if name == FOLDER:
            return pa.repeat(as_text(self._stamp.get("folder", str(Path.cwd()))), len(batch))
        return pa.nulls(len(batch), _TYPES[name])

    def _parse(self, text: str) -> dict[str, Any]:
        try:
            record = migrate_json(self.path, json.loads(text), ())
            Description.of_record(record)
        except (*MALFORMED, KeyError, TypeError) as error:
            raise self._edited(MODEL) from error
        return record

    def _check_model(self, record: Mapping[str, Any]) -> None:
        ours, other = self.description, Description.of_record(record)
        kinds = ours.name, ours.name_of_other(other)
        if ours.is_comparable(other):
            kinds = json.dumps(self.record.get("request")), json.dumps(record.get("request"))
        if kinds[0] != kinds[1]:
            raise ConfigError(
                f"{self.path}: expected rows of one model and one --every, found {kinds[0]} and "
                f"{kinds[1]}. Split the table by its column {MODEL}"
            )

    def _check_unedited(self, batch: Batch) -> None:
        if self._is_former:
            vectors = vectors_of(batch, self.path)
            squares = np.einsum("ij,ij->i", vectors, vectors)
            if not ((np.abs(squares - 1) < 0.01) | (squares == 0)).all():
                raise self._edited("embedding", "vectors that are not of unit length")
            return
        sums, stored = _checksums(batch, self.path), vectors_of(batch, self.path, CHECK).T
        if len(stored) != len(sums):
            raise self._edited(CHECK)
        for (name, actual), expected in zip(sums.items(), stored, strict=True):
            tolerance = 1e-3 * expected if name == "embedding" else 0  # float16 may round.
            if not (np.abs(actual - expected) <= tolerance).all():
                raise self._edited(name)

    def _edited(self, name: str, actual: str = "other values") -> ConfigError:
        return ConfigError(
            f"{self.path}: expected the column {name} as it was written, found {actual}. {_RESTORE}"
        )

    def _sample_paths(self) -> Iterator[StoredPath]:
        for batch in self._read([FOLDER, "video", *_PLAIN_NAMES]):
            for row in batch[:: self.num_rows // NUM_SAMPLED + 1].to_pylist():
                yield row[FOLDER], as_path(row["video"]), Version(row["digest"], row["status"])

    def _advise_former_model(self) -> str:
        """Return advice to use the earlier model that computed the vectors; "" if it is deleted."""
        for project in (Path(), Path(self._first[FOLDER]), *self._folder.parents):
            for weights in list_former_models(project):
                if file_digest(weights) == self.description.digest:
                    return (
                        f"search with their model, which is kept in {slashed(weights.parent)}, or "
                    )
        return ""


def open_tables(path: Path) -> list[FeatureTable]:
    """Open a table, or a folder of shards. Empty ones are left out."""
    files = _list_shards(path) if path.is_dir() else [path]
    if not files or not files[0].exists():
        raise _no_embeddings(path, "a folder without any" if path.is_dir() else "nothing")
    if not (tables := [table for table in map(FeatureTable, files) if table.num_rows]):
        raise _no_embeddings(path, "no rows")
    return tables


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


def as_text(path: str) -> str:
    """Return a path with forward slashes, and with escapes for undecodable bytes."""
    return os.fsencode(slashed(path)).decode(errors="backslashreplace")


def as_path(text: str) -> str:
    """Undo the escapes of `as_text`, unless a file has them in its name."""
    path = re.sub(r"\\x([89a-f][0-9a-f])", lambda byte: chr(0xDC00 + int(byte[1], 16)), text)
    return text if path == text or Path(text).exists() else path
