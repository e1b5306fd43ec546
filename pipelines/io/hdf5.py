"""HDF5 artifacts with embedded kind, schema version, provenance and checksums.

A `...Layout` class next to each writer declares the file's contents for docs/artifacts.md and
tests/contract. Fields of the form `Annotated[dtype, "axes"]` are datasets; others are attributes.
"""

import hashlib
import json
import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager
from pathlib import Path
from typing import Annotated, Any, Self

import h5py
import hdf5plugin
import numpy as np
from numpy.typing import NDArray

from pipelines.io.atomic import atomic_path
from pipelines.io.errors import ContractError, error_number, reading_artifact, remedy
from pipelines.io.upgrade.formats import check_format

MAX_ATTRIBUTES = 64
HASHED_BYTES = 2**25  # Block size for hashing a dataset.


@contextmanager
def create(
    path: Path, artifact: str, version: int, stamp: Mapping[str, str], is_buffered: bool = True
) -> Iterator[h5py.File]:
    """Create an HDF5 file atomically, with its kind, schema version and provenance.

    The chosen version of the HDF5 format has metadata checksums, and fixed-length strings are
    stored in checksummed blocks. Of 1000 bit flips in a flow shard, 720 raised an error and 280 did
    not affect the data read; with the default format, one hung the reader.

    If the disk is full when h5py releases a dataset with buffered chunks, the process crashes. With
    `is_buffered=False`, a full disk raises an error instead, but appending less than a chunk at a
    time is slow.
    """
    access = h5py.h5p.create(h5py.h5p.FILE_ACCESS)
    access.set_libver_bounds(h5py.h5f.LIBVER_V110, h5py.h5f.LIBVER_LATEST)
    access.set_fclose_degree(h5py.h5f.CLOSE_STRONG)
    if not is_buffered:
        access.set_cache(0, 0, 0, 0.0)
    creation = h5py.h5p.create(h5py.h5p.FILE_CREATE)
    # By default, more than eight attributes go to a heap without a checksum.
    creation.set_attr_phase_change(MAX_ATTRIBUTES, 0)
    # Omit timestamps, so that equal content gives equal bytes.
    creation.set_obj_track_times(False)
    with atomic_path(path) as partial:
        file = h5py.h5f.create(os.fsencode(partial), h5py.h5f.ACC_TRUNC, creation, access)
        try:
            with h5py.File(file) as target:
                target.attrs["artifact"] = fixed_length_text(artifact)
                target.attrs["version"] = version
                target.attrs["stamp"] = fixed_length_text(json.dumps(dict(stamp)))
                yield target
        except RuntimeError as error:
            # h5py raises RuntimeError if the disk is full when it closes a file.
            if number := error_number(error):
                raise OSError(number, os.strerror(number)) from error
            raise


class ArtifactWriter:
    """Context manager that writes per-video rows to HDF5, and the video offsets on exit."""

    _offsets = "offsets"

    def __init__(self, path: Path, artifact: str, version: int, stamp: Mapping[str, str]) -> None:
        self._file = ExitStack()
        self._target = self._file.enter_context(create(path, artifact, version, stamp))
        self._num_rows: dict[str, int] = {}  # number of rows written for each video id

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        with self._file:
            if error:
                raise error
            self._finish()

    def _finish(self) -> None:
        write_video_rows(self._target, self._num_rows, self._offsets)


@contextmanager
def open_checked(path: Path, artifact: str, version: int, rule: str) -> Iterator[h5py.File]:
    """Open an artifact and check its kind and version. Read errors name the producing rule."""
    with damaged_as_contract_error(path, rule), h5py.File(path, "r") as source:
        identity = (read_text(source.attrs.get("artifact")), source.attrs.get("version"))
        if identity[0] == artifact:
            check_format(path, identity[1] or 0, version)
        if identity != (artifact, version):
            raise ContractError(
                f"{path}: expected {artifact} version {version}, found {identity[0]} version "
                f"{identity[1]}; {remedy(rule)}"
            )
        yield source


def arrays_digest(path: Path) -> str:
    """Hash a file's datasets, without its provenance."""
    digest = hashlib.sha256()
    with damaged_as_contract_error(path, ""), h5py.File(path, "r") as source:
        for name, dataset in source.items():
            digest.update(f"{name} {dataset.shape} {dataset.dtype}".encode())
            if dataset.nbytes <= HASHED_BYTES:
                digest.update(dataset[()].tobytes())
                continue
            num_rows = max(1, HASHED_BYTES * len(dataset) // dataset.nbytes)
            for start in range(0, len(dataset), num_rows):
                digest.update(dataset[start : start + num_rows].tobytes())
    return digest.hexdigest()


def fixed_length_text(text: str) -> np.ndarray[Any, Any]:
    """Encode a string as a fixed-length attribute, which is checksummed; see `read_text`."""
    return fixed_length_texts([text]).reshape(())


def fixed_length_texts(texts: Sequence[str]) -> np.ndarray[Any, Any]:
    """Encode strings as a fixed-length array; checksums do not cover variable-length data."""
    encoded = [text.encode() for text in texts]
    width = max([1, *map(len, encoded)])
    return np.array(encoded, dtype=h5py.string_dtype("utf-8", width))


def read_text(value: Any) -> str | None:  # noqa: ANN401 - an HDF5 attribute of any type
    """Decode an attribute written by `fixed_length_text`; return other values unchanged."""
    return value.decode() if isinstance(value, bytes) else value


def damaged_as_contract_error(path: Path, rule: str) -> AbstractContextManager[None]:
    """Return a context that reports corruption as a `ContractError`; see `reading_artifact`.

    h5py raises OSError for truncated files and failed fletcher32 checksums, and KeyError for a
    missing dataset. Inconsistent arrays raise ValueError.
    """
    return reading_artifact(path, rule, OSError, KeyError, ValueError, MemoryError)


class VideoRowsLayout:
    """The rows of video v are ``offsets[v]`` to ``offsets[v + 1]``, exclusive."""

    video_id: Annotated[str, "videos"]
    offsets: Annotated[np.int64, "videos + 1"]  # Index of each video's first row.


def create_rows(
    target: h5py.File,
    name: str,
    row_shape: tuple[int, ...],
    kind: type[np.generic],
    chunk_rows: int,
    is_packed: bool = False,
) -> h5py.Dataset:
    """Create an empty checksummed dataset. `is_packed` enables Blosc (bit shuffle, Zstandard)."""
    packing = hdf5plugin.Blosc(cname="zstd", clevel=3, shuffle=hdf5plugin.Blosc.BITSHUFFLE)
    return target.create_dataset(
        name,
        (0, *row_shape),
        kind,
        maxshape=(None, *row_shape),
        chunks=(chunk_rows, *row_shape),
        fletcher32=True,
        compression=packing if is_packed else None,
    )


def append_rows(dataset: h5py.Dataset, rows: NDArray[np.generic]) -> None:
    """Append rows (N, ...). Prefer whole chunks: a partial chunk is compressed again later."""
    start = len(dataset)
    dataset.resize(start + len(rows), axis=0)
    dataset[start:] = rows


def write_checked(target: h5py.File, name: str, values: NDArray[Any]) -> None:
    """Write a whole dataset ``(N, ...)`` with checksums; N may be 0."""
    target.create_dataset(
        name,
        data=values,
        maxshape=(None, *values.shape[1:]),
        chunks=(max(1, min(len(values), 8192)), *values.shape[1:]),
        fletcher32=True,
    )


def offsets_of(counts: Sequence[int]) -> NDArray[np.int64]:
    """Return the start offsets of N consecutive blocks and the final end, shape (N + 1,)."""
    return np.concatenate([[0], np.cumsum(counts)]).astype(np.int64)


def write_video_rows(
    target: h5py.File, num_rows: Mapping[str, int], offsets: str = "offsets"
) -> None:
    write_checked(target, "video_id", fixed_length_texts([*num_rows]))
    write_checked(target, offsets, offsets_of([*num_rows.values()]))


def read_video_rows(source: h5py.File, offsets_name: str = "offsets") -> dict[str, slice]:
    """Return each video's row slice in file order; raise OSError for an inconsistent index."""
    video_ids = [raw.decode() for raw in source["video_id"][:]]
    offsets = source[offsets_name][:].tolist()
    if len(offsets) != len(video_ids) + 1 or sorted(offsets) != offsets:
        raise OSError(f"{len(video_ids)} videos, {len(offsets)} offsets")
    return dict(zip(video_ids, map(slice, offsets, offsets[1:], strict=False), strict=False))
