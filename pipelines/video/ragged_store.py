"""Shards of frames, flow and motion maps: ragged arrays indexed by video id."""

import math
import os
from abc import ABC, abstractmethod
from collections import OrderedDict
from collections.abc import Hashable, Iterable, Mapping, Sequence
from functools import cached_property
from itertools import islice
from pathlib import Path
from typing import Annotated, Any, ClassVar, NamedTuple
from weakref import WeakSet

import h5py
import numpy as np
from numpy.typing import NDArray

from pipelines.io import hdf5
from pipelines.io.arrays import IntArray
from pipelines.io.errors import ConfigError, ContractError, PipelineError, remedy
from pipelines.io.file_identity import FileKey, file_key
from pipelines.io.system import allow_open_files, count_open_files
from pipelines.settings.values import Size

# Opening a shard takes as long as decoding a clip, so shards stay open. This limit allows two sets
# of Kinetics shards, such as frames and flow (480 shards each). An open shard costs a file
# descriptor and 0.5 MB, plus its caches.
MAX_OPEN_SHARDS = 1024
NUM_SPARE_FILES = 192  # File descriptors left free, as for the data loader's shared memory.
# With more open shards than this, their chunk caches shrink, so that the total stays the same.
NUM_CHUNK_CACHES = 64
# Limit of HDF5's metadata cache, which would otherwise keep each shard's whole chunk index.
METADATA_CACHE_BYTES = 262_144
CHUNK_BYTES = 65_536
# Writes are batched: one h5py call takes as long as encoding a frame.
PACKETS_PER_WRITE = 64
# The row cache is disabled if less than this share of all rows fits, since hits would be rare.
MIN_CACHED_SHARE = 0.05

Row = NDArray[Any]
Packet = NDArray[np.uint8]  # one row, encoded as JPEG or H.264


class ShardLayout:
    """Fields common to all shards; see `pipelines.io.hdf5` for the notation."""

    video_id: Annotated[str, "videos"]
    fps: Annotated[np.float64, "videos"]  # Stored frames per second.
    height: int  # Frame height in px, or 0 if it varies between videos.
    width: int  # Frame width in px, or 0 if it varies between videos.


class Location(NamedTuple):
    """The shard and row range of a video."""

    shard: int  # index into the reader's paths
    first_row: int
    num_rows: int


class ShardReader(ABC):
    """Random access to the rows of videos in a set of shards. Safe to pickle and fork.

    It keeps an index of all videos in memory (about 500 bytes each) and a bounded number of open
    files. Files are opened per process, after a fork, because HDF5 handles do not survive one
    (pytorch#11929, h5py#934).

    Args:
        paths: Shard files.
        cache_mb: Size of the row cache per process in MB; 0 disables it, as does a dataset that is
            far larger.

    Attributes:
        index: Location per video id, in file order.
        fps: Stored frames per second per video id.
        size: Height and width in px; (0, 0) if they vary between videos.
        sizes: Height and width per video id.
    """

    artifact: ClassVar[str]  # Artifact kind; see `pipelines.io.hdf5`.
    version: ClassVar[int]  # Schema version.
    rule: ClassVar[str]  # Producing rule, for error messages.
    offsets: ClassVar[str]  # Name of the offsets dataset.
    cached_chunks: ClassVar[dict[str, int]]  # HDF5 chunk cache size per dataset, in chunks.
    bytes_per_pixel: int  # Bytes per pixel of a decoded row.
    # Losslessly stored rows up to this many rows apart are read in one call.
    max_gap_rows: ClassVar[int] = 7
    # All readers of this process, which together keep at most `MAX_OPEN_SHARDS` shards open.
    _readers: ClassVar[WeakSet[ShardReader]] = WeakSet()
    # By process id, the number of open files that are not shards. It differs between the workers of
    # a data loader.
    _num_other_files: ClassVar[dict[int, int]] = {}

    def __init__(self, paths: Sequence[Path], cache_mb: float = 0) -> None:
        self.paths = [Path(path) for path in paths]
        self.index: dict[str, Location] = {}
        self.fps: dict[str, float] = {}
        self.sizes: dict[str, tuple[int, int]] = {}
        self._chunk_bytes: list[dict[str, int]] = []  # of each shard's `cached_chunks`
        self._file_keys: list[FileKey | None] = [*map(file_key, self.paths)]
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
        empty_cache = RowCache(self._cache.limit_bytes / 10**6)
        return {**self.__dict__, "_open": OrderedDict(), "_cache": empty_cache}

    def locate(self, video_id: str) -> Location:
        if video_id not in self.index:
            raise KeyError(f"video {video_id!r} is in none of {len(self.paths)} shards")
        return self.index[video_id]

    def rows(self, video_id: str, wanted: Sequence[int]) -> list[Row]:
        """Return a video's rows in the requested order. They must not be modified."""
        location = self.locate(video_id)
        if wanted and self._cached_share >= 1:
            video = self._cache.get(video_id)
            if video is None:
                video = np.array([*self._read_run(video_id, np.arange(location.num_rows))])
                self._cache.put(video_id, video)
            return [video[row] for row in wanted]
        cached = {
            row: self._cache.get((location.shard, location.first_row + row)) for row in wanted
        }
        by_row = {row: values for row, values in cached.items() if values is not None}
        if missing := sorted(cached.keys() - by_row.keys()):
            for run in self._runs(video_id, np.array(missing)):
                for row, values in zip(run.tolist(), self._read_run(video_id, run), strict=True):
                    by_row[row] = values
                    if self._is_caching:
                        self._cache.put((location.shard, location.first_row + row), values)
        return [by_row[row] for row in wanted]

    def _runs(self, video_id: str, rows: IntArray) -> list[IntArray]:
        if self.has_codec(video_id, "jpeg") or self.has_codec(video_id, "h264"):
            return [rows]  # `packets` skips the gaps.
        return contiguous_runs(rows, self.max_gap_rows)

    @cached_property
    def _is_caching(self) -> bool:
        return self._cached_share >= MIN_CACHED_SHARE

    @cached_property
    def _cached_share(self) -> float:
        """The fraction of all rows that fits in the cache. If all fit, whole videos are cached."""
        num_pixels = sum(at.num_rows * math.prod(self.sizes[key]) for key, at in self.index.items())
        return self._cache.limit_bytes / max(1, num_pixels * self.bytes_per_pixel)

    @abstractmethod
    def _read_run(self, video_id: str, run: IntArray) -> Iterable[Row]:
        """Read the sorted rows of a video that `_runs` has grouped into one read."""

    def stored(self, shard: int, name: str, start: int, stop: int) -> Row:
        """Read rows [start, stop) of a dataset, raising a ContractError if any are missing."""
        with self.damage(shard):
            rows: Row = self.dataset(shard, name)[start:stop]
            if len(rows) != stop - start:
                raise OSError(f"{name} has {start + len(rows)} rows, expected at least {stop}")
        return rows

    def has_codec(self, video_id: str, codec: str) -> bool:
        """Return whether a video's rows are packets of this codec."""
        return codec in self._chunk_bytes[self.locate(video_id).shard]

    def packets(
        self, video_id: str, codec: str, rows: Sequence[int], num_extra_bytes: int = 0
    ) -> list[Packet]:
        """Read sorted rows of a video, each with up to `num_extra_bytes` of the following data.

        HDF5 reads and checks whole chunks, so one call covers all rows in adjacent chunks.
        """
        shard, first, _ = self.locate(video_id)
        offsets = self.stored(shard, f"{codec}_offsets", first + rows[0], first + rows[-1] + 2)
        bounds = offsets.tolist()
        groups: list[list[tuple[int, int]]] = []
        last_chunk = 0
        for row in rows:
            start = bounds[row - rows[0]]
            stop = min(bounds[row - rows[0] + 1] + num_extra_bytes, bounds[-1])
            if not groups or start // CHUNK_BYTES > last_chunk + 1:
                groups.append([])
            groups[-1].append((start, stop))
            last_chunk = stop // CHUNK_BYTES
        packets = []
        for spans in groups:
            origin = spans[0][0]
            packed = self.stored(shard, codec, origin, spans[-1][1])
            packets += [packed[start - origin : stop - origin] for start, stop in spans]
        return packets

    def dataset(self, shard: int, name: str) -> Any:  # noqa: ANN401 - h5py is untyped
        """Return a shard's dataset, opening the shard in this process if needed."""
        if self._process != os.getpid():
            self._open = OrderedDict()
            self._process = os.getpid()
        if shard not in self._open:
            self._make_room()
            self._open[shard] = self._open_datasets(shard)
        self._open.move_to_end(shard)
        return self._open[shard][name]

    def _make_room(self) -> None:
        """Close shards until another one may be opened.

        The reader with the most open shards closes its least recently used one first.
        """
        self._readers.add(self)
        open_shards = [reader._open for reader in self._readers]
        if (pid := os.getpid()) not in self._num_other_files:
            self._num_other_files[pid] = max(0, count_open_files() - sum(map(len, open_shards)))
        num_reserved = self._num_other_files[pid] + NUM_SPARE_FILES
        limit = max(1, allow_open_files(MAX_OPEN_SHARDS + num_reserved) - num_reserved)
        while sum(map(len, open_shards)) >= limit:
            # Dropping the reference closes the file. h5py's `close` would scan the objects of all
            # open files.
            max(open_shards, key=len).popitem(last=False)

    def damage(self, shard: int) -> Any:  # noqa: ANN401 - a context manager
        """Return a context that converts read errors to a ContractError naming the shard."""
        return hdf5.damaged_as_contract_error(self.paths[shard], self.rule)

    def _open_datasets(self, shard: int) -> dict[str, Any]:
        cache_share = min(1, NUM_CHUNK_CACHES / min(len(self.paths), MAX_OPEN_SHARDS))
        with self.damage(shard):
            source = h5py.File(self.paths[shard], "r")
            if file_key(self.paths[shard]) != self._file_keys[shard]:
                self._check_index(shard, hdf5.read_video_rows(source, self.offsets))
            metadata_cache = source.id.get_mdc_config()
            metadata_cache.set_initial_size = False
            metadata_cache.max_size = int(cache_share * METADATA_CACHE_BYTES)
            metadata_cache.min_size = metadata_cache.max_size
            source.id.set_mdc_config(metadata_cache)
            opened: dict[str, Any] = {"file": source}
            for name, num_chunks in self.cached_chunks.items():
                if name not in self._chunk_bytes[shard]:
                    continue  # This shard uses another codec, and lacks the dataset.
                chunk_bytes = self._chunk_bytes[shard][name]
                access = h5py.h5p.create(h5py.h5p.DATASET_ACCESS)
                access.set_chunk_cache(521, int(cache_share * num_chunks) * chunk_bytes, 0.75)
                handle = h5py.h5d.open(source.id, name.encode(), access)
                # Unless a dataset is read-only, h5py queries its shape and dtype on every read.
                opened[name] = h5py.Dataset(handle, readonly=True)
        return opened

    def _check_index(self, shard: int, videos: Mapping[str, slice]) -> None:
        """Refuse a shard that was replaced after it was indexed, as its rows may have moved."""
        stored = {key: (shard, at.start, at.stop - at.start) for key, at in videos.items()}
        if stored != {key: at for key, at in self.index.items() if at.shard == shard}:
            raise PipelineError(f"another run has replaced {self.paths[shard]}; start again")

    def _read_index(self, shard: int) -> tuple[int, int]:
        path = self.paths[shard]
        with hdf5.open_checked(path, self.artifact, self.version, self.rule) as source:
            videos = hdf5.read_video_rows(source, self.offsets)
            names = (name for name in self.cached_chunks if name in source)
            self._chunk_bytes.append({name: _chunk_bytes(source[name]) for name in names})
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
                    f"{path}: video {video_id!r} is also in "
                    f"{self.paths[self.index[video_id].shard]}; expected one shard per video"
                )
            self.index[video_id] = Location(shard, rows.start, rows.stop - rows.start)
            self.fps[video_id] = rate
            self.sizes[video_id] = (height, width)
        return size


def _chunk_bytes(dataset: h5py.Dataset) -> int:
    return int(math.prod(dataset.chunks) * dataset.dtype.itemsize)


class ShardWriter(hdf5.ArtifactWriter):
    """Context manager that writes a shard video by video, and its index on exit."""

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


class PacketWriter:
    """Writer of encoded rows into two datasets, such as `jpeg` and `jpeg_offsets`."""

    def __init__(self, target: h5py.File, codec: str) -> None:
        self._target, self._codec = target, codec
        self._bytes = hdf5.create_rows(target, codec, (), np.uint8, CHUNK_BYTES)
        self._lengths: list[int] = []
        self._num_bytes = 0

    def add(self, packets: Iterable[Packet]) -> int:
        """Append a video's rows and return their number. If `packets` raises, none are added."""
        lengths: list[int] = []
        remaining, end = iter(packets), self._num_bytes
        while batch := [*islice(remaining, PACKETS_PER_WRITE)]:
            packed = np.concatenate(batch)
            start, end = end, end + len(packed)
            self._bytes.resize((max(end, len(self._bytes)),))
            self._bytes[start:end] = packed
            lengths += map(len, batch)
        self._num_bytes = end
        self._lengths += lengths
        return len(lengths)

    def finish(self) -> None:
        self._bytes.resize((self._num_bytes,))
        hdf5.write_checked(self._target, f"{self._codec}_offsets", hdf5.offsets_of(self._lengths))


def contiguous_runs(rows: IntArray, max_gap_rows: int) -> list[IntArray]:
    breaks = np.flatnonzero(np.diff(rows) > max_gap_rows + 1) + 1
    return np.split(rows, breaks) if len(breaks) else [rows]


def checked_rows(rows: IntArray, num_rows: int, video_id: str) -> IntArray:
    """Validate a 1-D array of row indices in ``[0, num_rows)``; negative ones are rejected."""
    wanted = np.asarray(rows, dtype=np.int64)
    listed = wanted.tolist()  # Faster than NumPy's min and max for a few values.
    if wanted.ndim != 1 or (listed and not 0 <= min(listed) <= max(listed) < num_rows):
        raise IndexError(f"{video_id}: expected rows in 0..{num_rows - 1}, found {rows}")
    return wanted


class RowCache:
    """An LRU cache of arrays with a size limit in MB (10**6 bytes)."""

    def __init__(self, limit_mb: float) -> None:
        self.limit_bytes = int(limit_mb * 10**6)
        self.num_bytes = 0
        self._rows: OrderedDict[Hashable, NDArray[Any]] = OrderedDict()

    def get(self, key: Hashable) -> NDArray[Any] | None:
        """Return the cached array, which must not be modified, or None."""
        if key in self._rows:
            self._rows.move_to_end(key)
        return self._rows.get(key)

    def put(self, key: Hashable, row: NDArray[Any]) -> None:
        """Cache a copy of `row`, evicting the least recently used rows.

        Does nothing if the key exists or the row exceeds the limit.
        """
        if row.nbytes > self.limit_bytes or key in self._rows:
            return
        self._rows[key] = np.array(row)
        self.num_bytes += row.nbytes
        while self.num_bytes > self.limit_bytes:
            _, dropped = self._rows.popitem(last=False)
            self.num_bytes -= dropped.nbytes
