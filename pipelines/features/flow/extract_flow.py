"""Command: compute the optical flow of every video in one frame shard.

Flow is quantised to int16 and stored in checksummed chunks, compressed with Blosc (bit shuffle and
Zstandard) or as JPEG.
"""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext
from itertools import chain
from pathlib import Path
from typing import Annotated, ClassVar

import numpy as np
from numpy.typing import NDArray

from pipelines.features.flow import motion_jpeg
from pipelines.features.flow.batches import Source, Video, flow_threads, solved_ahead
from pipelines.features.flow.methods import build_flow
from pipelines.io.arrays import IntArray
from pipelines.io.command import Arguments, Output, log, run
from pipelines.io.errors import ConfigError, ContractError
from pipelines.io.hdf5 import append_rows, create_rows, fixed_length_text
from pipelines.io.progress import Progress
from pipelines.io.threads import in_chunks, mapped
from pipelines.settings.clips import FramesConfig
from pipelines.settings.motion import FlowConfig, RaftParameters
from pipelines.settings.storage import MotionCodec
from pipelines.video.decoding import FlowArray, FrameArray
from pipelines.video.frame_store import FrameStore
from pipelines.video.probed_files import ProbedFile, read_probed
from pipelines.video.ragged_store import (
    PacketWriter,
    Row,
    ShardLayout,
    ShardReader,
    ShardWriter,
    checked_rows,
)
from pipelines.video.segment_reader import open_stored_frames

QuantisedArray = NDArray[np.int16]

ARTIFACT = "flow"
VERSION = 3
RULE = "extract_flow"

AXES = "field, right then down, row, column"
# Keep chunks small: reading one field decompresses its whole chunk.
CHUNK_FIELDS = 4
UNITS_PER_PX = 64
# Fields are encoded in groups of this many pixels, since each call of NumPy has to win the GIL.
ENCODED_PIXELS = 2**18


class FlowLayout(ShardLayout):
    """Quantised optical flow. Field i of a video is the motion from frame i to frame i + 1.

    Values are rounded half to even and clipped to the bound. Zero stays exactly zero.
    """

    field_offsets: Annotated[np.int64, "videos + 1"]  # Index of each video's first field.
    # Flow in 1/64 px per stored frame. Channel 0 is rightward and channel 1 downward.
    fields: Annotated[np.int16, "fields, 2, height, width"]
    bound_px: float  # Flow components are clipped to this magnitude, in px.
    units_per_px: int  # Divide `fields` by this to get px.
    axes: str  # Description of the axes of `fields`.
    source: str  # Optical flow method: tvl1, tvl1-dis, tvl1-opencv, dis or raft.
    weights: str  # Name, sha256 and licence of the weights, as JSON; empty if there are none.


def quantise(flow: FlowArray, bound_px: float) -> QuantisedArray:
    """Round flow in px to multiples of 1/64 px, clipped to ``[-bound_px, bound_px]``; any shape.

    Rounds half to even, which is symmetric and unbiased.
    """
    if not np.isfinite(flow).all():
        raise ValueError("flow has NaN or infinite components")
    limit = np.floor(bound_px * UNITS_PER_PX)
    rounded = np.rint(np.asarray(flow, dtype=np.float32) * np.float32(UNITS_PER_PX))
    return np.asarray(np.clip(rounded, -limit, limit), dtype=np.int16)


def dequantise(quantised: QuantisedArray) -> FlowArray:
    """Convert units of 1/64 px to px; exact in float32."""
    return np.multiply(quantised, np.float32(1 / UNITS_PER_PX), dtype=np.float32)


class FlowShardWriter(ShardWriter):
    """Writer of flow fields of one size, clipped to `bound_px`."""

    def __init__(
        self,
        path: Path,
        size: tuple[int, int],
        bound_px: float,
        source: str,
        stamp: Mapping[str, str],
        weights: str = "",
        codec: MotionCodec = "lossless",
    ) -> None:
        self._size, self._bound_px = size, bound_px
        super().__init__(path, FlowStore, stamp, size)
        self._target.attrs.update(
            bound_px=bound_px,
            units_per_px=UNITS_PER_PX,
            axes=fixed_length_text(AXES),
            source=fixed_length_text(source),
            weights=fixed_length_text(weights),
        )
        self._packets = PacketWriter(self._target, codec) if codec == "jpeg" else None
        if not self._packets:
            self._fields = create_rows(
                self._target, "fields", (2, *size), np.int16, CHUNK_FIELDS, is_packed=True
            )
        # Buffer whole chunks, since each partial write would compress the chunk again.
        self._pending: list[QuantisedArray] = []

    def add(
        self, video_id: str, fps: float, fields: Iterable[FlowArray], num_threads: int = 1
    ) -> int:
        """Append a video's flow fields ``(2, H, W)``, in px, and return their number."""
        groups = in_chunks(fields, max(1, ENCODED_PIXELS // math.prod(self._size)))
        rows = chain.from_iterable(mapped(self._encoded, groups, num_threads))
        count = self._packets.add(rows) if self._packets else self._add_lossless(rows)
        self._num_rows[video_id] = count
        self._fps.append(fps)
        return count

    def _encoded(self, fields: Sequence[FlowArray]) -> Iterable[Row]:
        if wrong := {field.shape for field in fields} - {(2, *self._size)}:
            raise ValueError(f"expected fields of {(2, *self._size)}, found {wrong.pop()}")
        codes = quantise(np.stack(fields), self._bound_px)
        return motion_jpeg.compress(codes) if self._packets else codes

    def _add_lossless(self, fields: Iterable[QuantisedArray]) -> int:
        count = 0
        for field in fields:
            self._pending.append(field)
            count += 1
            if len(self._pending) == CHUNK_FIELDS:
                self._flush()
        return count

    def _finish(self) -> None:
        if self._packets:
            self._packets.finish()
        self._flush()
        super()._finish()

    def _flush(self) -> None:
        if self._pending:
            append_rows(self._fields, np.stack(self._pending))
            self._pending = []


class FlowStore(ShardReader):
    """Random-access reader of flow shards; see `ShardReader`."""

    artifact, version, rule = ARTIFACT, VERSION, RULE
    offsets = "field_offsets"
    cached_chunks: ClassVar = {"fields": 4, "jpeg": 4, "jpeg_offsets": 4}
    bytes_per_pixel = 4

    def __init__(self, paths: Sequence[Path], cache_mb: float = 0) -> None:
        super().__init__(paths, cache_mb)
        self.num_frames = {key: location.num_rows + 1 for key, location in self.index.items()}

    def read(self, video_id: str, field_indices: IntArray) -> FlowArray:
        """Read flow fields ``(T, 2, H, W)`` in px per stored frame, in the given order.

        Frame indices are valid field indices: the last frame has no successor and gets the last
        field.
        """
        return dequantise(self.read_quantised(video_id, field_indices))

    def read_quantised(self, video_id: str, field_indices: IntArray) -> QuantisedArray:
        """Read fields like `read`, but in units of 1/64 px."""
        num_fields = self.locate(video_id).num_rows
        frames = checked_rows(field_indices, num_fields + 1, video_id)
        if len(frames) and not num_fields:
            raise IndexError(f"{video_id} has one frame and so no flow")
        fields = self.rows(video_id, np.minimum(frames, num_fields - 1).tolist())
        return np.array(fields, np.int16).reshape(-1, 2, *self.size)

    def _read_run(self, video_id: str, run: IntArray) -> Iterable[QuantisedArray]:
        shard, first, _ = self.locate(video_id)
        start, stop = int(run[0]), int(run[-1]) + 1
        if self.has_codec(video_id, "jpeg"):
            packets = self.packets(video_id, "jpeg", run.tolist())
            with self.damage(shard):
                return motion_jpeg.decompress(packets, (2, *self.size), np.int16)
        block = self.stored(shard, "fields", first + start, first + stop)
        return (block[row] for row in run - run[0])


# Number of frames read at a time, which bounds memory for long videos.
BLOCK_FRAMES = 64


def stored_frames(store: FrameStore, video_id: str) -> Iterator[FrameArray]:
    """Yield a video's frames, reading `BLOCK_FRAMES` at a time."""
    num_frames = store.num_frames[video_id]
    for start in range(0, num_frames, BLOCK_FRAMES):
        yield from store.read(video_id, np.arange(start, min(start + BLOCK_FRAMES, num_frames)))


class ExtractFlow(Arguments, kw_only=True):
    frames: Path
    flow: FlowConfig
    raft: RaftParameters = RaftParameters()
    codec: MotionCodec = "lossless"
    # If given, the shard's frames are decoded from the videos again, with these settings.
    decoding: FramesConfig | None = None
    videos: Path | None = None  # The list of videos to decode, if `decoding` is set.
    root: Path | None = None
    out: Output


def main(args: ExtractFlow) -> None:
    config = args.flow
    flow, weights = build_flow(config.source, config, args.raft)
    store = FrameStore([args.frames])
    stamp, sources, sizes = args.stamp(), _sources(args, store), store.sizes.values()
    num_pairs = sum(max(count - 1, 0) for count in store.num_frames.values())
    with (
        solved_ahead(sources, flow, config, sizes) as (sources, flow),
        FlowShardWriter(
            args.out, store.size, config.bound_px, config.source, stamp, weights, args.codec
        ) as writer,
        Progress("extract flow", num_pairs, "pairs") as progress,
    ):
        for video_id, source in sources.items():
            with source as (_, frames):
                fields = _counted(flow(frames), progress)
                count = writer.add(video_id, store.fps[video_id], fields, flow_threads())
            if args.decoding and count + 1 != store.num_frames[video_id]:
                raise ContractError(
                    f"{video_id}: expected {store.num_frames[video_id]} frames as in "
                    f"{args.frames}, found {count + 1}; if the video has changed, remove that shard"
                )
    log.info("%s: %d fields of %d videos", args.out, num_pairs, len(store.num_frames))


def stored_sources(store: FrameStore) -> Mapping[str, Source]:
    return {key: nullcontext((fps, stored_frames(store, key))) for key, fps in store.fps.items()}


def _sources(args: ExtractFlow, store: FrameStore) -> Mapping[str, Source]:
    """Return a lazy reader for each video of the frame shard."""
    if args.decoding is None:
        return stored_sources(store)
    if args.videos is None or args.root is None:
        raise ConfigError("decoding is set: pass --videos and --root")
    videos = {video.video_id: video for video in read_probed(args.videos)}
    return {key: _decoded(args.root, videos[key], args.decoding) for key in store.num_frames}


@contextmanager
def _decoded(root: Path, video: ProbedFile, config: FramesConfig) -> Iterator[Video]:
    with open_stored_frames(root, video, config, min_frames=1) as reader:
        yield reader.fps, iter(reader)


def _counted(fields: Iterable[FlowArray], progress: Progress) -> Iterator[FlowArray]:
    for field in fields:
        yield field
        progress.advance()


if __name__ == "__main__":
    run(main, ExtractFlow)
