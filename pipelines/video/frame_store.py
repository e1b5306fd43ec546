"""Frame shards: JPEG or H.264 frames of many videos packed into one HDF5 file.

Frames are written and read as RGB. JPEG at quality 90 has an error of about 2 grey levels, takes an
eighth of the space of raw frames, and gives 15 times faster random access than a video file.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Annotated, ClassVar, NamedTuple

import cv2
import numpy as np
import simplejpeg
from numpy.typing import NDArray

from pipelines.io.arrays import GrayArray, IntArray
from pipelines.io.hdf5 import write_checked
from pipelines.io.parquet import read_rows
from pipelines.io.upgrade.shards import upgrade_frames
from pipelines.settings.storage import FrameCodec
from pipelines.settings.values import Size
from pipelines.video import h264
from pipelines.video.decoding import FrameArray, TimedFrame, grey
from pipelines.video.ragged_store import (
    PacketWriter,
    ShardLayout,
    ShardReader,
    ShardWriter,
    checked_rows,
)

VERSION = 1
# libjpeg takes a slower path within this distance of its buffer's end.
JPEG_LOOKAHEAD_BYTES = 3072
GREYS_PER_READ = 256

# `frame[rows, columns]` is an RGB crop (H, W, 3), which must not be modified.
CroppableFrame = FrameArray | h264.YuvFrame


class FrameLayout(ShardLayout):
    """Decoded and resized frames, as JPEG."""

    frame_offsets: Annotated[np.int64, "videos + 1"]  # Index of each video's first frame.
    seconds: Annotated[np.float64, "frames"]  # Time of each frame since the video's first frame.
    jpeg_offsets: Annotated[np.int64, "frames + 1"]  # Byte offset of each frame in `jpeg`.
    jpeg: Annotated[np.uint8, "bytes"]  # Concatenated JPEG data of all frames.
    # Height and width of each video's frames in px. Absent from older fixed-size shards.
    sizes: Annotated[np.int64, "videos, 2"]
    jpeg_quality: int  # JPEG quality, 1 to 100.


class H264Layout:
    """With `storage.frames: h264`, a shard has these datasets instead of the JPEG fields.

    They replace `jpeg`, `jpeg_offsets` and `jpeg_quality`.

    Each video is an Annex B stream in YUV 4:2:0 (BT.601, limited range), with one packet per frame.
    Decoding can start at its frames 0, 8, 16 and so on. Odd sides are padded: crop to `sizes`.
    """

    h264_offsets: Annotated[np.int64, "frames + 1"]  # Byte offset of each frame in `h264`.
    h264: Annotated[np.uint8, "bytes"]  # Concatenated packets of all frames.


def to_jpeg(frame: FrameArray, jpeg_quality: int) -> FrameArray:
    options = [cv2.IMWRITE_JPEG_QUALITY, jpeg_quality]
    _, packed = cv2.imencode(".jpg", cv2.cvtColor(frame, cv2.COLOR_RGB2BGR), options)
    return np.asarray(packed, dtype=np.uint8)


class JpegFrames:
    """One video's frames in memory, with exactly the pixels that a frame shard would return.

    `frames` are outputs of `to_jpeg`.
    """

    def __init__(
        self, video_id: str, frames: Sequence[FrameArray], size: Size, fps: float = 30.0
    ) -> None:
        self._frames = frames
        self.num_frames = {video_id: len(frames)}
        self.fps = {video_id: fps}
        if isinstance(size, int):
            height, width, _, _ = simplejpeg.decode_jpeg_header(frames[0])
            size = (height, width)
        self.size = size
        self.sizes = {video_id: size}

    def pictures(self, video_id: str, frame_indices: IntArray) -> list[FrameArray]:
        wanted = checked_rows(frame_indices, self.num_frames[video_id], video_id)
        return [simplejpeg.decode_jpeg(self._frames[row]) for row in wanted]


class FrameShardWriter(ShardWriter):
    """Writer of a frame shard. `size` is the frames' (height, width) or shorter side in px."""

    def __init__(
        self,
        path: Path,
        size: Size,
        jpeg_quality: int,
        stamp: Mapping[str, str],
        codec: FrameCodec = "jpeg",
    ) -> None:
        self._jpeg_quality, self._codec = jpeg_quality, codec
        super().__init__(path, FrameStore, stamp, size)
        if codec == "jpeg":
            self._target.attrs["jpeg_quality"] = jpeg_quality
        self._packets = PacketWriter(self._target, codec)
        self._sizes: list[tuple[int, int]] = []
        self._seconds: list[float] = []

    def add(self, video_id: str, fps: float, frames: Iterable[TimedFrame]) -> None:
        """Append a video's RGB frames (H, W, 3). If `frames` raises, the video is not added."""
        times: list[float] = []
        size = (0, 0)

        def images() -> Iterator[FrameArray]:
            nonlocal size
            for seconds, pixels in frames:
                size = pixels.shape[0], pixels.shape[1]
                times.append(seconds)
                yield pixels

        if self._codec == "h264":
            packets = h264.encode(images())
        else:
            packets = (to_jpeg(image, self._jpeg_quality) for image in images())
        self._num_rows[video_id] = self._packets.add(packets)
        self._fps.append(fps)
        self._sizes.append(size)
        self._seconds += times

    def _finish(self) -> None:
        self._packets.finish()
        write_checked(self._target, "seconds", np.array(self._seconds, np.float64))
        sizes = np.array(self._sizes, np.int64).reshape(-1, 2)
        write_checked(self._target, "sizes", sizes)
        super()._finish()


class FrameStore(ShardReader):
    """Random access to the frames in a set of shards; see `ShardReader`."""

    artifact, version, rule = "frames", VERSION, "decode_frames"
    offsets = "frame_offsets"
    cached_chunks: ClassVar = {"jpeg": 16, "jpeg_offsets": 4, "h264": 16, "h264_offsets": 4}
    bytes_per_pixel = 3

    def __init__(self, paths: Sequence[Path], cache_mb: float = 0) -> None:
        super().__init__(paths, cache_mb)
        self.num_frames = {key: location.num_rows for key, location in self.index.items()}

    def read(self, video_id: str, frame_indices: IntArray) -> FrameArray:
        """Return uint8 RGB frames of shape (T, H, W, 3), in the requested order."""
        wanted = checked_rows(frame_indices, self.locate(video_id).num_rows, video_id)
        rows = wanted.tolist()
        if rows and not self._cache.limit_bytes and rows == [*range(rows[0], rows[0] + len(rows))]:
            return self._read_run(video_id, wanted)
        pictures = self.rows(video_id, rows)
        return np.array(pictures, np.uint8).reshape(-1, *self.sizes[video_id], 3)

    def pictures(self, video_id: str, frame_indices: IntArray) -> Sequence[CroppableFrame]:
        """Return frames in the requested order; `frame[rows, columns]` gives an RGB crop."""
        rows = checked_rows(frame_indices, self.locate(video_id).num_rows, video_id).tolist()
        if not rows or self._is_caching or not self.has_codec(video_id, "h264"):
            return self.rows(video_id, rows)
        frames = self._decode_h264(video_id, sorted(set(rows)))
        return [frames[row] for row in rows]

    def greys(self, video_id: str, frame_indices: IntArray, min_px: int) -> Iterator[GrayArray]:
        """Yield greyscale frames, possibly downscaled, but not to a side below `min_px`."""
        sides = {"min_height": min_px, "min_width": min_px}
        decode = partial(simplejpeg.decode_jpeg, colorspace="gray", fastdct=True, **sides)
        for start in range(0, len(frame_indices), GREYS_PER_READ):
            indices = frame_indices[start : start + GREYS_PER_READ]
            if self.has_codec(video_id, "h264"):
                yield from map(grey, self.read(video_id, indices))
                continue
            packets = self.packets(video_id, "jpeg", indices.tolist(), JPEG_LOOKAHEAD_BYTES)
            with self.damage(self.locate(video_id).shard):
                try:
                    frames = [decode(packet) for packet in packets]
                except ValueError as error:
                    raise OSError(f"a frame cannot be decoded: {error}") from error
            yield from (frame[..., 0] for frame in frames)

    def times(self, video_id: str) -> NDArray[np.float64]:
        """Return each frame's time in seconds since the video's first frame, shape (T,)."""
        shard, first, count = self.locate(video_id)
        with self.damage(shard):
            file = upgrade_frames(self.dataset(shard, "file"))
            return np.asarray(file["seconds"][first : first + count], np.float64)

    def _decode_h264(self, video_id: str, rows: Sequence[int]) -> dict[int, h264.YuvFrame]:
        packets = self.packets(video_id, "h264", h264.needed_frames(rows))
        with self.damage(self.locate(video_id).shard):
            return h264.decode(packets, rows, self.sizes[video_id])

    def _read_run(self, video_id: str, run: IntArray) -> FrameArray:
        rows = run.tolist()
        if self.has_codec(video_id, "h264"):
            return np.array([yuv[:, :] for yuv in self._decode_h264(video_id, rows).values()])
        packets = self.packets(video_id, "jpeg", rows, JPEG_LOOKAHEAD_BYTES)
        frames = np.empty((len(rows), *self.sizes[video_id], 3), np.uint8)
        with self.damage(self.locate(video_id).shard):
            for row, packet, frame in zip(rows, packets, frames, strict=True):
                try:
                    # Same result as cv2.imdecode, but faster.
                    decoded = simplejpeg.decode_jpeg(packet, buffer=frame)
                except ValueError as error:
                    raise OSError(f"frame {row} cannot be decoded: {error}") from error
                if decoded.shape != frame.shape:
                    raise OSError(f"frame {row} has shape {decoded.shape}, expected {frame.shape}")
        return frames


FrameReader = FrameStore | JpegFrames


class IndexedVideo(NamedTuple):
    """The videos in a dataset's frame shards."""

    video_id: str
    shard: int  # Shard index.
    num_frames: int  # Number of stored frames.


def read_frame_index(path: Path) -> list[IndexedVideo]:
    return read_rows(path, IndexedVideo, "index_frames")
