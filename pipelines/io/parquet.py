"""Parquet tables with a declared schema, provenance in the metadata and page checksums."""

import hashlib
import json
from collections.abc import Iterable, Mapping
from operator import attrgetter
from pathlib import Path
from typing import Annotated, Any, get_type_hints

import msgspec
import pandas as pd
import pyarrow as pa
import pyarrow.parquet as pq

from pipelines.io.atomic import atomic_path
from pipelines.io.errors import ContractError, reading_artifact, remedy
from pipelines.io.upgrade.formats import check_format
from pipelines.io.upgrade.shards import TABLE_FORMAT, with_former_module

Schema = pa.Schema

# By default, `int` columns are int32 and `float` columns float64.
Int64 = Annotated[int, "int64"]
Float32 = Annotated[float, "float32"]
_TYPES = {
    str: pa.string(),
    str | None: pa.string(),
    int: pa.int32(),
    Int64: pa.int64(),
    Float32: pa.float32(),
    float: pa.float64(),
    bool: pa.bool_(),
    Mapping[str, str]: pa.map_(pa.string(), pa.string()),
    Mapping[str, float]: pa.map_(pa.string(), pa.float64()),
    list[str]: pa.list_(pa.string()),
    list[int]: pa.list_(pa.int32()),
    list[float]: pa.list_(pa.float32()),
}


def schema_of(kind: type) -> pa.Schema:
    """Build a schema with one column per annotated field; see `_TYPES` for the supported types."""
    hints = get_type_hints(kind, include_extras=True)
    return pa.schema([(name, _TYPES[hint]) for name, hint in hints.items()])


def write_table(
    path: Path, frame: pd.DataFrame, schema: pa.Schema, stamp: Mapping[str, str]
) -> None:
    """Write `frame` with exactly the columns and types of `schema`, and its provenance."""
    table = pa.Table.from_pandas(frame[schema.names], schema=schema, preserve_index=False)
    _write(path, table, stamp)


def write_rows[Row](
    path: Path, rows: Iterable[Row], kind: type[Row], stamp: Mapping[str, str]
) -> None:
    rows, schema = list(rows), schema_of(kind)
    columns = [pa.array([*map(attrgetter(field.name), rows)], field.type) for field in schema]
    _write(path, pa.Table.from_arrays(columns, schema=schema), stamp)


def _write(path: Path, table: pa.Table, stamp: Mapping[str, str]) -> None:
    metadata = {"stamp": json.dumps(dict(stamp))}
    # If the provenance (`stamp`) has no git commit, reruns must give a byte-identical file. Such a
    # file therefore gets no `format` key as long as `TABLE_FORMAT` is 1.
    if "git" in stamp or TABLE_FORMAT > 1:
        metadata["format"] = str(TABLE_FORMAT)
    table = table.replace_schema_metadata(metadata)
    with atomic_path(path) as partial:
        pq.write_table(table, partial, write_page_checksum=True)


def read_table(path: Path, schema: pa.Schema, rule: str) -> pd.DataFrame:
    # Corrupt metadata can surface as unknown types, negative sizes or undecodable names.
    with reading_artifact(path, rule, OSError, ValueError, pa.ArrowException):
        return _read(path, schema, rule).to_pandas()


def read_rows[Row](path: Path, kind: type[Row], rule: str) -> list[Row]:
    with reading_artifact(path, rule, OSError, ValueError, pa.ArrowException):
        values = [_values(column) for column in _read(path, schema_of(kind), rule).columns]
    return [kind(*row) for row in zip(*values, strict=True)]


def _values(column: pa.ChunkedArray) -> list[Any]:
    """Convert a column to Python values, avoiding the slow `to_pylist` where possible."""
    if pa.types.is_list(column.type):
        return list(column.to_pylist())
    if pa.types.is_map(column.type):
        return list(column.to_pandas(maps_as_pydicts="strict"))
    return list(column.to_numpy().tolist())


def _read(path: Path, schema: pa.Schema, rule: str) -> pa.Table:
    file = pq.ParquetFile(path, page_checksum_verification=True)
    _check_format(path, file.schema_arrow.metadata or {})
    table = file.read()
    if not table.schema.equals(schema, check_metadata=False):
        raise ContractError(
            f"{path}: expected columns {schema.names}, found {table.schema.names} "
            f"(or other types); {remedy(rule)}"
        )
    return table


def _check_format(path: Path, metadata: Mapping[bytes, bytes]) -> None:
    check_format(path, int(metadata.get(b"format", 1)), TABLE_FORMAT)


def read_columns(path: Path) -> list[str]:
    """Return the names of a table's columns; [] for a file that is not Parquet."""
    try:
        return list(pq.read_schema(path).names)
    except ValueError, pa.ArrowException:
        return []


def table_digest(path: Path) -> str:
    """Hash a table's values and provenance, except for the versions of the code that wrote it."""
    with reading_artifact(path, "", OSError, ValueError, TypeError, pa.ArrowException):
        stamp = with_former_module(read_stamp(path)) | {"git": "", "versions": ""}
        digest = hashlib.sha256(msgspec.json.encode(stamp))
        for column in pq.ParquetFile(path).read().columns:
            digest.update(msgspec.json.encode(_values(column)))
    return digest.hexdigest()


def read_stamp(path: Path) -> dict[str, str]:
    metadata = pq.read_schema(path).metadata or {}
    try:
        _check_format(path, metadata)
        return dict(json.loads(metadata.get(b"stamp", b"{}")))
    except ValueError as error:
        raise ContractError(
            f"{path}: its provenance metadata is damaged ({error}); regenerate the file"
        ) from error
