"""Shards of frames, flow and motion maps: rows of many videos, found by video id."""

import os
from abc import ABC, abstractmethod
from collections import OrderedDict
from collections.abc import Hashable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Annotated, Any, ClassVar, NamedTuple

import h5py
import numpy as np
from numpy.typing import NDArray

from pipelines.io import hdf5
from pipelines.io.arrays import IntArray
from pipelines.io.errors import ConfigError, ContractError, remedy
from pipelines.settings.values import Size

# Kinetics has 480 shards; an open one costs one or two MB of buffers and one descriptor.
MAX_OPEN_SHARDS = 64

Row = NDArray[Any]


class ShardLayout:
    """What every shard holds; `pipelines.io.hdf5` explains the notation."""

    video_id: Annotated[str, "videos"]
    fps: Annotated[np.float64, "videos"]  # Stored frames per second.
    height: int  # Height of all frames in px, or 0 if each video has its own.
    width: int  # Width of all frames in px, or 0 if each video has its own.


class Location(NamedTuple):
    """Where a video's rows stand."""

    shard: int  # position of its shard among all
    first_row: int
    num_rows: int


class ShardReader(ABC):
    """Reads rows of any video in a set of shards of one kind and size; can be pickled and forked.

    It keeps an index of all videos in memory (tens of bytes each) and a bounded number of open
    files. Files are opened per process, after a fork, because HDF5 handles do not survive one
    (pytorch#11929, h5py#934).

    Args:
        paths: Shard files.
        cache_mb: Megabytes of rows to keep per process; 0 keeps none.

    Attributes:
        index: Location per video id, in file order.
        fps: Stored frames per second per video id.
        size: Height and width in px; (0, 0) where each video has its own.
        sizes: The same per video id.
    """

    artifact: ClassVar[str]  # as in `pipelines.io.hdf5`
    version: ClassVar[int]  # of its schema
    rule: ClassVar[str]  # that makes it, named in errors
    offsets: ClassVar[str]  # dataset with the offsets
    cached_chunks: ClassVar[dict[str, int]]  # chunks that HDF5 keeps of each dataset and open shard
    # Rows with at most so many others between them are fetched by one read.
    max_gap_rows: ClassVar[int] = 7

    def __init__(self, paths: Sequence[Path], cache_mb: float = 0) -> None:
        self.paths = [Path(path) for path in paths]
        self.index: dict[str, Location] = {}
        self.fps: dict[str, float] = {}
        self.sizes: dict[str, tuple[int, int]] = {}
        self._cache = RowCache(cache_mb)
        self._open: OrderedDict[int, dict[str, Any]] = OrderedDict()
        self._process = os.getpid()
        if not paths:
            raise ConfigError(f"expected shards of {self.artifact}, found none")
        sizes = [self._read_index(shard) for shard in range(len(self.paths))]
        self.size = sizes[0]
        for path, size in zip(self.paths, sizes, strict=True):
            if size != self.size:
                raise ContractError(
                    f"{path}: expected frames of {self.size} px as in {self.paths[0]}, "
                    f"found {size}; {remedy(self.rule)}"
                )

    def __getstate__(self) -> dict[str, Any]:
        """Everything but the open files."""
        return {**self.__dict__, "_open": OrderedDict()}

    def locate(self, video_id: str) -> Location:
        if video_id not in self.index:
            raise KeyError(f"video {video_id!r} is in none of {len(self.paths)} shards")
        return self.index[video_id]

    def rows(self, video_id: str, wanted: Sequence[int]) -> list[Row]:
        """Some rows of a video in the order asked, each on its own; not to be written to."""
        place = self.locate(video_id)
        kept = {row: self._cache.get((place.shard, place.first_row + row)) for row in wanted}
        by_row = {row: values for row, values in kept.items() if values is not None}
        if missing := sorted(kept.keys() - by_row.keys()):
            for run in contiguous_runs(np.array(missing), self.max_gap_rows):
                for row, values in zip(run.tolist(), self._read_run(video_id, run), strict=True):
                    by_row[row] = values
                    self._cache.put((place.shard, place.first_row + row), values)
        return [by_row[row] for row in wanted]

    @abstractmethod
    def _read_run(self, video_id: str, run: IntArray) -> Iterable[Row]:
        """Sorted rows of a video that lie near each other, by one read."""

    def stored(self, shard: int, name: str, start: int, stop: int) -> Row:
        """Some rows of a dataset of a shard, all of them or an error that names its rule."""
        with self.damage(shard):
            rows: Row = self.dataset(shard, name)[start:stop]
            if len(rows) != stop - start:
                raise OSError(f"{start + len(rows)} {name}, expected {stop} or more")
        return rows

    def dataset(self, shard: int, name: str) -> Any:  # noqa: ANN401 - h5py is untyped
        """An open dataset of a shard, in this process."""
        if self._process != os.getpid():
            self._open = OrderedDict()
            self._process = os.getpid()
        if shard not in self._open:
            self._open[shard] = self._open_datasets(shard)
            if len(self._open) > MAX_OPEN_SHARDS:
                _, oldest = self._open.popitem(last=False)
                oldest["file"].close()
        self._open.move_to_end(shard)
        return self._open[shard][name]

    def damage(self, shard: int) -> Any:  # noqa: ANN401 - a context manager
        """Context in which read errors name the shard and the rule that remakes it."""
        return hdf5.damaged_as_contract_error(self.paths[shard], self.rule)

    def _open_datasets(self, shard: int) -> dict[str, Any]:
        with self.damage(shard):
            source = h5py.File(self.paths[shard], "r")
            opened: dict[str, Any] = {"file": source}
            for name, num_chunks in self.cached_chunks.items():
                chunk_bytes = int(np.prod(source[name].chunks)) * source[name].dtype.itemsize
                access = h5py.h5p.create(h5py.h5p.DATASET_ACCESS)
                access.set_chunk_cache(521, num_chunks * chunk_bytes, 0.75)
                handle = h5py.h5d.open(source.id, name.encode(), access)
                # h5py asks a dataset that may be written to for its shape and type at every read.
                opened[name] = h5py.Dataset(handle, readonly=True)
        return opened

    def _read_index(self, shard: int) -> tuple[int, int]:
        path = self.paths[shard]
        with hdf5.open_checked(path, self.artifact, self.version, self.rule) as source:
            videos = hdf5.read_video_rows(source, self.offsets)
            fps = source["fps"][:].tolist()
            size = (int(source.attrs["height"]), int(source.attrs["width"]))
            video_sizes = source["sizes"][:].tolist() if size == (0, 0) else [size] * len(videos)
            if not len(videos) == len(fps) == len(video_sizes):
                raise OSError(f"{len(videos)} videos but {len(fps)} frame rates")
        for (video_id, rows), rate, (height, width) in zip(
            videos.items(), fps, video_sizes, strict=True
        ):
            if video_id in self.index:
                raise ContractError(
                    f"{path}: video {video_id!r} also stands in "
                    f"{self.paths[self.index[video_id].shard]}; expected one shard per video"
                )
            self.index[video_id] = Location(shard, rows.start, rows.stop - rows.start)
            self.fps[video_id] = rate
            self.sizes[video_id] = (height, width)
        return size


class ShardWriter(hdf5.ArtifactWriter):
    """Writes a shard video by video, and the index at its end; a context manager."""

    def __init__(
        self, path: Path, reader: type[ShardReader], stamp: Mapping[str, str], size: Size
    ) -> None:
        super().__init__(path, reader.artifact, reader.version, stamp)
        height, width = (0, 0) if isinstance(size, int) else size
        self._target.attrs.update(height=height, width=width)
        self._offsets = reader.offsets
        self._fps: list[float] = []

    def _finish(self) -> None:
        super()._finish()
        hdf5.write_checked(self._target, "fps", np.array(self._fps, np.float64))


def contiguous_runs(rows: IntArray, max_gap_rows: int) -> list[IntArray]:
    """Split sorted row numbers where more than some rows lie between two."""
    breaks = np.flatnonzero(np.diff(rows) > max_gap_rows + 1) + 1
    return np.split(rows, breaks) if len(breaks) else [rows]


def checked_rows(rows: IntArray, num_rows: int, video_id: str) -> IntArray:
    """Row numbers, one-dimensional and inside ``[0, num_rows)``: none count from the end."""
    wanted = np.asarray(rows, dtype=np.int64)
    listed = wanted.tolist()  # NumPy finds the least of a clip's few numbers more slowly.
    if wanted.ndim != 1 or (listed and not 0 <= min(listed) <= max(listed) < num_rows):
        raise IndexError(f"{video_id}: expected rows in 0..{num_rows - 1}, found {rows}")
    return wanted


class RowCache:
    """Keeps the most recently used arrays up to a number of megabytes (10**6 bytes)."""

    def __init__(self, limit_mb: float) -> None:
        self.limit_bytes = int(limit_mb * 10**6)
        self.num_bytes = 0
        self._rows: OrderedDict[Hashable, NDArray[Any]] = OrderedDict()

    def get(self, key: Hashable) -> NDArray[Any] | None:
        """The array stored under `key`, or None; not to be written to."""
        if key in self._rows:
            self._rows.move_to_end(key)
        return self._rows.get(key)

    def put(self, key: Hashable, row: NDArray[Any]) -> None:
        """Store a copy of `row`, dropping the least recently used rows for it.

        A row larger than the whole limit, and a key already there, are left alone.
        """
        if row.nbytes > self.limit_bytes or key in self._rows:
            return
        self._rows[key] = np.array(row)
        self.num_bytes += row.nbytes
        while self.num_bytes > self.limit_bytes:
            _, dropped = self._rows.popitem(last=False)
            self.num_bytes -= dropped.nbytes
