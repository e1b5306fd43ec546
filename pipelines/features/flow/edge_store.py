"""Motion maps for MoDist: computation, quantisation, HDF5 shards and their index."""

import math
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Annotated, ClassVar, NamedTuple

import cv2
import hdf5plugin
import numpy as np
from numpy.typing import NDArray

from pipelines.features.flow import motion_jpeg
from pipelines.io.arrays import IntArray
from pipelines.io.errors import ContractError, remedy
from pipelines.io.hdf5 import fixed_length_text, open_checked, read_text, write_checked
from pipelines.io.parquet import Float32, schema_of
from pipelines.io.threads import mapped
from pipelines.settings.storage import MotionCodec
from pipelines.video.decoding import FlowArray, FlowStream, FrameArray, grey, lagged
from pipelines.video.ragged_store import (
    PacketWriter,
    Row,
    ShardLayout,
    ShardReader,
    ShardWriter,
    checked_rows,
)

# Motion maps (MoDist, section 3.2 and Table 3b) are ``(C, H, W)`` float32; see `EdgeLayout`. Their
# flow points backward in time: (rightward, downward) in px over the whole frame gap.

MapArray = NDArray[np.float32]
CodeArray = NDArray[np.uint8 | np.int16]

MAX_EDGE = 10.0


class MapKind(NamedTuple):
    """Storage format of one kind of motion map."""

    num_channels: int
    dtype: str  # Either "uint8" or "int16".
    units_per_value: float  # A value is stored as round(value * units_per_value).
    limit: float  # Absolute values are clipped to this.


# Values are 0 to 10 for edges, grey levels (0 to 255) for frame-difference, and px for raw-flow.
MAP_KINDS = {
    "edges": MapKind(1, "uint8", 25.5, MAX_EDGE),
    "frame-difference": MapKind(1, "uint8", 1.0, 255.0),
    "raw-flow": MapKind(2, "int16", 64.0, 32767 / 64),
}


def _magnitude(x: cv2.typing.MatLike, y: cv2.typing.MatLike) -> MapArray:
    """Call `cv2.magnitude` with an aligned output, since its rounding depends on that address."""
    memory = np.empty(x.size + 16, np.float32)
    skip = -(memory.ctypes.data // memory.itemsize) % 16
    return np.asarray(cv2.magnitude(x, y, memory[skip : skip + x.size].reshape(x.shape)))


def sobel_edges(flow: FlowArray) -> MapArray:
    """Return the Sobel edges ``(H, W)`` of the flow magnitude, clipped to [0, 10].

    Computes ``sqrt(gx**2 + gy**2)`` with unnormalised 3x3 kernels and replicated borders, so a ramp
    of slope s gives 8 s.
    """
    if not np.isfinite(flow).all():
        raise ValueError("flow has NaN or infinite components")
    magnitude = _magnitude(flow[0], flow[1])
    across = cv2.Sobel(magnitude, cv2.CV_32F, 1, 0, ksize=3, borderType=cv2.BORDER_REPLICATE)
    down = cv2.Sobel(magnitude, cv2.CV_32F, 0, 1, ksize=3, borderType=cv2.BORDER_REPLICATE)
    edges = np.minimum(_magnitude(across, down), np.float32(MAX_EDGE))
    return np.asarray(edges, dtype=np.float32)


def frame_difference(earlier: FrameArray, current: FrameArray) -> MapArray:
    """Return the absolute luma difference ``(H, W)`` of two RGB frames (ITU-R BT.601), 0..255."""
    return np.asarray(cv2.absdiff(grey(current), grey(earlier)), dtype=np.float32)


def motion_maps(
    frames: Iterable[FrameArray], kind: str, frame_gap: int, flow: FlowStream | None
) -> Iterator[MapArray]:
    """Yield a motion map ``(C, H, W)`` for each frame from index `frame_gap` on."""
    if kind == "frame-difference":
        for earlier, current in lagged(frames, frame_gap):
            yield frame_difference(earlier, current)[None]
        return
    if flow is None:
        raise ValueError(f"{kind} maps require optical flow")
    for field in flow(frames, -frame_gap):
        yield sobel_edges(field)[None] if kind == "edges" else field


def strength(values: MapArray) -> float:
    """Return the mean magnitude of a motion map over its pixels.

    MoDist samples motion clips where this exceeds a threshold (section 3.2).
    """
    length = np.abs(values[0]) if len(values) == 1 else _magnitude(values[0], values[1])
    return float(length.mean(dtype=np.float64))


def encode(values: MapArray, kind: str) -> CodeArray:
    """Quantise maps to integer codes, rounding half to even."""
    coding = MAP_KINDS[kind]
    if not np.isfinite(values).all():
        raise ValueError(f"maps of kind {kind} have NaN or infinite values")
    clipped = np.clip(values, -coding.limit, coding.limit)
    return np.rint(clipped * np.float32(coding.units_per_value)).astype(coding.dtype)


def decode(codes: CodeArray, kind: str) -> MapArray:
    """Convert integer codes of any shape back to map values."""
    unit = np.float32(1 / MAP_KINDS[kind].units_per_value)
    return np.multiply(codes, unit, dtype=np.float32)


ARTIFACT = "edges"
VERSION = 1
RULE = "extract_edges"
# HDF5 chunks are smaller than one motion map, so strided reads don't decompress skipped maps.
CHUNK_VALUES = 2**14


class EdgeLayout(ShardLayout):
    """MoDist motion maps, each computed from frame t and frame t - `frame_gap`.

    Map i of a video belongs to frame `frame_gap` + i; earlier frames have no map. Frame indices
    match the frame shards, even if the maps were computed at another resolution.

    - edges: one channel, uint8, 25.5 codes per unit. Sobel edges (3x3, unnormalised) of the flow
      magnitude, in px per px, clipped to 0..10. Flow is discontinuous at motion boundaries, so
      values grow with the resolution: only compare shards of the same size.
    - frame-difference: one channel, uint8, 1 code per grey level. Absolute luma difference, 0..255.
    - raw-flow: two channels, int16, 64 codes per px. Backward flow (rightward, downward), clipped
      to 511.98 px.
    """

    map_offsets: Annotated[np.int64, "videos + 1"]  # Index of each video's first map.
    sizes: Annotated[np.int64, "videos, 2"]  # Height and width of each video's maps, in px.
    # Quantised maps (channels, height, width), flattened and concatenated.
    values: Annotated[np.uint8 | np.int16, "codes"]
    # Spatial mean of each map before quantisation; for raw-flow, the mean magnitude.
    means: Annotated[np.float32, "maps"]
    kind: str  # One of `MAP_KINDS`.
    num_channels: int  # Number of channels per map.
    units_per_value: float  # Quantisation scale, in codes per unit.
    frame_gap: int  # Distance between the two compared frames, in frames.
    flow: str  # Optical flow method, raft or tvl1; empty for frame-difference.
    weights: str  # Name, sha256 and licence of the weights, as JSON; empty if there are none.


class IndexedEdges(NamedTuple):
    """Index of the videos in a dataset's edge shards."""

    video_id: str
    shard: int  # Shard index.
    num_frames: int  # Number of stored frames, including those without a map.
    first_frame: int  # Index of the first frame with a map.
    mean: Float32  # Mean magnitude over all maps of the video.


EDGE_INDEX_SCHEMA = schema_of(IndexedEdges)


class EdgeSettings(NamedTuple):
    """Settings shared by all motion maps of a shard."""

    kind: str  # A key of `MAP_KINDS`.
    frame_gap: int  # Distance between the two compared frames.
    flow: str  # Optical flow method, "" for none.
    weights: str  # Name, checksum and licence of the flow network's weights as JSON, "" for none.
    size: tuple[int, int]  # Height and width in px; (0, 0) if they vary between videos.


class EdgeShardWriter(ShardWriter):
    def __init__(
        self,
        path: Path,
        settings: EdgeSettings,
        stamp: Mapping[str, str],
        codec: MotionCodec = "lossless",
    ) -> None:
        self._settings, self._kind = settings, MAP_KINDS[settings.kind]
        super().__init__(path, EdgeStore, stamp, settings.size)
        for name in ("kind", "flow", "weights"):
            self._target.attrs[name] = fixed_length_text(getattr(settings, name))
        self._target.attrs.update(
            num_channels=self._kind.num_channels,
            units_per_value=self._kind.units_per_value,
            frame_gap=settings.frame_gap,
        )
        self._packets = PacketWriter(self._target, codec) if codec == "jpeg" else None
        if not self._packets:
            packed = hdf5plugin.Blosc(cname="zstd", clevel=3, shuffle=hdf5plugin.Blosc.SHUFFLE)
            options = {"maxshape": (None,), "chunks": (CHUNK_VALUES,), "fletcher32": True}
            self._values = self._target.create_dataset(
                "values", (0,), self._kind.dtype, **options, **packed
            )
        self._sizes: list[tuple[int, ...]] = []
        self._means: list[float] = []

    def add(self, video_id: str, fps: float, maps: Iterable[MapArray], num_threads: int = 1) -> int:
        """Append a video's motion maps and return their number; roll back if `maps` raises.

        `maps` must yield at least one array ``(C, H, W)``, all of one size, starting at frame
        `frame_gap`.
        """
        means: list[float] = []
        shape: tuple[int, ...] = ()

        def rows() -> Iterator[Row]:
            nonlocal shape
            for values, mean, row in mapped(self._encoded, maps, num_threads):
                shape = self._checked(values, shape)
                means.append(mean)
                yield row

        if self._packets:
            self._packets.add(rows())
        else:
            self._add_lossless(rows())
        if not means:
            raise ValueError(f"{video_id} has no map")
        self._num_rows[video_id] = len(means)
        self._fps.append(fps)
        self._sizes.append(shape[1:])
        self._means += means
        return len(means)

    def _encoded(self, values: MapArray) -> tuple[MapArray, float, Row]:
        codes = encode(values, self._settings.kind)
        row = motion_jpeg.compress(codes[None])[0] if self._packets else codes
        return values, strength(values), row

    def _add_lossless(self, maps: Iterable[CodeArray]) -> None:
        start = len(self._values)
        try:
            for codes in maps:
                self._values.resize((len(self._values) + codes.size,))
                self._values[-codes.size :] = codes.ravel()
        except Exception:
            self._values.resize((start,))
            raise

    def _checked(self, values: MapArray, shape: tuple[int, ...]) -> tuple[int, ...]:
        size = shape[1:] or (self._settings.size if any(self._settings.size) else values.shape[1:])
        expected = (self._kind.num_channels, *size)
        if values.shape != expected:
            raise ValueError(f"expected maps of {expected}, found {values.shape}")
        return expected

    def _finish(self) -> None:
        if self._packets:
            self._packets.finish()
        write_checked(self._target, "sizes", np.array(self._sizes, np.int64).reshape(-1, 2))
        write_checked(self._target, "means", np.array(self._means, np.float32))
        super()._finish()


class EdgeStore(ShardReader):
    """Random-access reader of motion map shards; see `ShardReader`.

    Attributes:
        kind: A key of `MAP_KINDS`, which gives units and ranges.
        flow: Optical flow method, "" for none.
        weights: JSON record of the flow network's weights, "" for none.
        first_frame: Index of the first frame with a map, equal to the frame gap.
        num_frames: Number of stored frames by video id, including those without a map.
    """

    artifact, version, rule = ARTIFACT, VERSION, RULE
    offsets = "map_offsets"
    cached_chunks: ClassVar = {"values": 4, "means": 4, "jpeg": 4, "jpeg_offsets": 4}
    max_gap_rows = 0

    def __init__(self, paths: Sequence[Path], cache_mb: float = 0) -> None:
        super().__init__(paths, cache_mb)
        shard_settings = [self._settings_of(shard) for shard in range(len(paths))]
        for path, settings in zip(paths, shard_settings, strict=True):
            if settings != shard_settings[0]:
                raise ContractError(
                    f"{path}: expected the settings of {paths[0]}, {shard_settings[0]}, found "
                    f"{settings}; {remedy(RULE)}"
                )
        self.kind, self.first_frame, self.flow, self.weights, _ = shard_settings[0]
        self.num_frames = {
            key: location.num_rows + self.first_frame for key, location in self.index.items()
        }
        # Offset of each video in its shard's `values`.
        self._first_values: dict[str, int] = {}
        ends = Counter[int]()
        for key, location in self.index.items():
            self._first_values[key] = ends[location.shard]
            ends[location.shard] += location.num_rows * self._num_values(key)
        kind = MAP_KINDS[self.kind]
        self.bytes_per_pixel = kind.num_channels * np.dtype(kind.dtype).itemsize

    def read(self, video_id: str, frame_indices: IntArray) -> MapArray:
        """Read the maps ``(T, C, H, W)`` of the given frames, in the units of `MAP_KINDS`."""
        codes = self.rows(video_id, self._map_rows(video_id, frame_indices))
        shape = (len(codes), MAP_KINDS[self.kind].num_channels, *self.sizes[video_id])
        return decode(np.array(codes).reshape(shape), self.kind)

    def bands(
        self, video_id: str, frame_indices: IntArray, top: int, height: int
    ) -> Iterator[CodeArray]:
        """Yield `height` pixel rows from `top` of each frame's quantised motion map, read-only."""
        rows = self._map_rows(video_id, frame_indices)
        is_jpeg = self.has_codec(video_id, "jpeg")
        if self._cached_share >= 1 or is_jpeg or MAP_KINDS[self.kind].num_channels > 1:
            yield from (codes[:, top : top + height] for codes in self.rows(video_id, rows))
            return
        # Decompression dominates the read time, so read only the requested rows.
        shard, width = self.locate(video_id).shard, self.sizes[video_id][1]
        for row in rows:
            start = self._first_values[video_id] + row * self._num_values(video_id) + top * width
            band = self.stored(shard, "values", start, start + height * width)
            yield band.reshape(1, height, width)

    def _map_rows(self, video_id: str, frame_indices: IntArray) -> list[int]:
        """Convert frame indices to map indices within the video."""
        self.locate(video_id)
        frames = checked_rows(frame_indices, self.num_frames[video_id], video_id)
        if len(frames) and frames.min() < self.first_frame:
            raise IndexError(f"{video_id}: maps begin at frame {self.first_frame}, found {frames}")
        return [frame - self.first_frame for frame in frames.tolist()]

    def _read_run(self, video_id: str, run: IntArray) -> Iterable[CodeArray]:
        shard, shape = self.locate(video_id).shard, self.sizes[video_id]
        if self.has_codec(video_id, "jpeg"):
            kind = MAP_KINDS[self.kind]
            packets = self.packets(video_id, "jpeg", run.tolist())
            with self.damage(shard):
                return motion_jpeg.decompress(packets, (kind.num_channels, *shape), kind.dtype)
        first, length = self._first_values[video_id], self._num_values(video_id)
        start, stop = first + int(run[0]) * length, first + int(run[-1] + 1) * length
        values = self.stored(shard, "values", start, stop)
        block = values.reshape(-1, MAP_KINDS[self.kind].num_channels, *shape)
        return (block[row] for row in run - run[0])

    def means(self, video_id: str) -> NDArray[np.float32]:
        """Return each map's mean magnitude before quantisation, from `first_frame` on."""
        shard, first, count = self.locate(video_id)
        return np.asarray(self.stored(shard, "means", first, first + count), np.float32)

    def _num_values(self, video_id: str) -> int:
        return MAP_KINDS[self.kind].num_channels * math.prod(self.sizes[video_id])

    def _settings_of(self, shard: int) -> EdgeSettings:
        path = self.paths[shard]
        with open_checked(path, ARTIFACT, VERSION, RULE) as source:
            gap, height, width = (int(source.attrs[n]) for n in ("frame_gap", "height", "width"))
            kind, flow, weights = (
                str(read_text(source.attrs[n])) for n in ("kind", "flow", "weights")
            )
            if kind not in MAP_KINDS:
                raise OSError(f"maps of kind {kind!r}")
        return EdgeSettings(kind, gap, flow, weights, (height, width))
