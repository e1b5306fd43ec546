"""Frame shards: JPEG frames of many videos packed into one HDF5 file.

Frames are RGB on both sides of this module. JPEG of quality 90 costs about 2 grey levels, takes an
eighth of the space of raw frames and reads at random places 15 times as fast as h264.
"""

from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Annotated, Any, ClassVar, NamedTuple

import cv2
import numpy as np
import simplejpeg
from numpy.typing import NDArray

from pipelines.io.arrays import IntArray
from pipelines.io.hdf5 import create_rows, offsets_of, write_checked
from pipelines.io.parquet import read_rows
from pipelines.settings.values import Size
from pipelines.video.decoding import FrameArray, TimedFrame
from pipelines.video.ragged_store import ShardLayout, ShardReader, ShardWriter, checked_rows

VERSION = 1
CHUNK_BYTES = 65_536
# h5py takes as long for one frame as its JPEG does.
FRAMES_PER_WRITE = 64


class FrameLayout(ShardLayout):
    """Decoded and resized frames, as JPEG."""

    frame_offsets: Annotated[np.int64, "videos + 1"]  # Where the frames of each video begin.
    # When each frame is shown, in seconds from the video's first frame.
    seconds: Annotated[np.float64, "frames"]
    jpeg_offsets: Annotated[np.int64, "frames + 1"]  # Where the bytes of each frame begin.
    jpeg: Annotated[np.uint8, "bytes"]  # The JPEG files of all frames, one after the other.
    # Height and width of each video's frames, in px. Older shards of one size lack it.
    sizes: Annotated[np.int64, "videos, 2"]
    jpeg_quality: int  # Quality of the JPEG files, 1 to 100.


def to_jpeg(frame: FrameArray, jpeg_quality: int) -> FrameArray:
    """An RGB frame as the bytes of a JPEG file."""
    options = [cv2.IMWRITE_JPEG_QUALITY, jpeg_quality]
    _, packed = cv2.imencode(".jpg", cv2.cvtColor(frame, cv2.COLOR_RGB2BGR), options)
    return np.asarray(packed, dtype=np.uint8)


class JpegFrames:
    """Frames of one video in memory, read with the very pixels that a frame shard would give.

    Each is given as `to_jpeg` makes it; `fps` is their rate.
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
    """Writes frames of one height and width, or of one shorter side and their video's shape."""

    def __init__(self, path: Path, size: Size, jpeg_quality: int, stamp: Mapping[str, str]) -> None:
        self._jpeg_quality = jpeg_quality
        super().__init__(path, FrameStore, stamp, size)
        self._target.attrs["jpeg_quality"] = jpeg_quality
        self._jpeg = create_rows(self._target, "jpeg", (), np.uint8, CHUNK_BYTES)
        self._sizes: list[tuple[int, int]] = []
        self._lengths: list[int] = []
        self._seconds: list[float] = []
        self._num_bytes = 0

    def add(self, video_id: str, fps: float, frames: Iterable[TimedFrame]) -> None:
        """Append one video of RGB frames (H, W, 3); if `frames` raises, the shard is as before."""
        lengths: list[int] = []
        times: list[float] = []
        end, size = self._num_bytes, (0, 0)
        waiting: list[FrameArray] = []
        for seconds, pixels in frames:
            size = pixels.shape[0], pixels.shape[1]
            times.append(seconds)
            waiting.append(to_jpeg(pixels, self._jpeg_quality))
            lengths.append(len(waiting[-1]))
            if len(waiting) == FRAMES_PER_WRITE:
                end = self._write(waiting, end)
                waiting.clear()
        self._num_bytes = self._write(waiting, end) if waiting else end
        self._num_rows[video_id] = len(lengths)
        self._fps.append(fps)
        self._sizes.append(size)
        self._lengths += lengths
        self._seconds += times

    def _write(self, frames: Sequence[FrameArray], start: int) -> int:
        """Write JPEG files from some byte on; returns the byte after them."""
        packed = np.concatenate(frames)
        end = start + len(packed)
        self._jpeg.resize((max(end, len(self._jpeg)),))
        self._jpeg[start:end] = packed
        return end

    def _finish(self) -> None:
        self._jpeg.resize((self._num_bytes,))
        write_checked(self._target, "jpeg_offsets", offsets_of(self._lengths))
        write_checked(self._target, "seconds", np.array(self._seconds, np.float64))
        sizes = np.array(self._sizes, np.int64).reshape(-1, 2)
        write_checked(self._target, "sizes", sizes)
        super()._finish()


class FrameStore(ShardReader):
    """Reads frames of any video in a set of shards; see `ShardReader`."""

    artifact, version, rule = "frames", VERSION, "decode_frames"
    offsets = "frame_offsets"
    cached_chunks: ClassVar = {"jpeg": 16}

    def __init__(self, paths: Sequence[Path], cache_mb: float = 0) -> None:
        super().__init__(paths, cache_mb)
        self.num_frames = {key: place.num_rows for key, place in self.index.items()}

    def read(self, video_id: str, frame_indices: IntArray) -> FrameArray:
        """Frames ``(T, H, W, 3)``, RGB in 0..255, in the order asked."""
        wanted = checked_rows(frame_indices, self.locate(video_id).num_rows, video_id)
        rows = wanted.tolist()
        if rows and not self._cache.limit_bytes and rows == [*range(rows[0], rows[0] + len(rows))]:
            return self._read_run(video_id, wanted)
        pictures = self.rows(video_id, rows)
        return np.array(pictures, np.uint8).reshape(-1, *self.sizes[video_id], 3)

    def pictures(self, video_id: str, frame_indices: IntArray) -> list[FrameArray]:
        """Frames ``(H, W, 3)`` as `read` gives them, each on its own; not to be written to."""
        num_frames = self.locate(video_id).num_rows
        return self.rows(video_id, checked_rows(frame_indices, num_frames, video_id).tolist())

    def times(self, video_id: str) -> NDArray[np.float64]:
        """When each frame is shown, (T,), in seconds from the video's first one on."""
        shard, first, count = self.locate(video_id)
        with self.damage(shard):
            file = self.dataset(shard, "file")
            if "seconds" not in file:  # Legacy: earlier files have evenly spaced frames.
                return np.arange(count) / self.fps[video_id]
            return np.asarray(file["seconds"][first : first + count], np.float64)

    def _open_datasets(self, shard: int) -> dict[str, Any]:
        """Read the offsets of all frames at once: for each clip anew it would take too long."""
        opened = super()._open_datasets(shard)
        with self.damage(shard):
            return opened | {"jpeg_offsets": opened["file"]["jpeg_offsets"][:]}

    def _read_run(self, video_id: str, run: IntArray) -> FrameArray:
        shard, first, _ = self.locate(video_id)
        rows = run.tolist()
        ends = self.stored(shard, "jpeg_offsets", first + rows[0], first + rows[-1] + 2).tolist()
        packed = self.stored(shard, "jpeg", ends[0], ends[-1])
        frames = np.empty((len(rows), *self.sizes[video_id], 3), np.uint8)
        with self.damage(shard):
            for row, frame in zip(rows, frames, strict=True):
                try:
                    # As cv2.imdecode, which takes longer. What follows a frame is not read, but
                    # libjpeg is slower near the end of what it is given.
                    file = packed[ends[row - rows[0]] - ends[0] :]
                    decoded = simplejpeg.decode_jpeg(file, buffer=frame)
                except ValueError as error:
                    raise OSError(f"frame {row} cannot be decoded: {error}") from error
                if decoded.shape != frame.shape:
                    raise OSError(f"frame {row} has shape {decoded.shape}, expected {frame.shape}")
        return frames


FrameReader = FrameStore | JpegFrames


class IndexedVideo(NamedTuple):
    """The videos that a dataset's frame shards hold."""

    video_id: str
    shard: int  # Number of its shard.
    num_frames: int  # Number of stored frames.


def read_frame_index(path: Path) -> list[IndexedVideo]:
    return read_rows(path, IndexedVideo, "index_frames")
