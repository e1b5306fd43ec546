"""Streaming decoding of a video file to resized RGB frames with PyAV.

- A frame is ``(H, W, 3)`` uint8 RGB, with row 0 at the top.
- Frames match what a player displays; see `container` and `picture`.
- Given a height and a width, the aspect ratio is ignored. Downscaling averages areas to avoid
  aliasing.
- Decoding is single-threaded; the pipeline runs one process per shard instead.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing
from functools import partial
from itertools import count
from pathlib import Path
from typing import NamedTuple, Protocol

import av
import cv2
import numpy as np
from numpy.typing import NDArray

from pipelines.io.arrays import GrayArray
from pipelines.io.errors import UnreadableVideoError, check_memory
from pipelines.settings.clips import FramesConfig
from pipelines.settings.values import short_side_size
from pipelines.video.container import VideoContainer
from pipelines.video.picture import (
    Converter,
    FrameArray,
    Region,
    luma_samples,
    progressive,
    used_range,
)
from pipelines.video.times import ROUNDING, Thinning

__all__ = ["FrameArray", "TimedFrame", "VideoReader", "open_video"]

# Number of frames sampled to estimate the range of a greyscale video with over 8 bits.
NUM_GREY = 200


class TimedFrame(NamedTuple):
    """A frame and its time in seconds since the video's first frame."""

    seconds: float
    pixels: FrameArray


class DeferredFrame(NamedTuple):
    """A decoded frame that is converted only on request. A `size` of None means no resizing."""

    number: int  # index before subsampling
    frame: av.VideoFrame
    converter: Converter
    path: Path

    def grey(self, size: tuple[int, int] | None) -> GrayArray:
        return self._picture(size, is_grey=True)

    def colour(self, size: tuple[int, int] | None) -> FrameArray:
        return self._picture(size, is_grey=False)

    def thumbnail(self, size: tuple[int, int]) -> GrayArray:
        """Return a quick greyscale thumbnail for comparing frames; it may be aliased or rotated."""
        samples = luma_samples(self.frame, size)
        return self.grey(size) if samples is None else samples

    def _picture(self, size: tuple[int, int] | None, is_grey: bool) -> FrameArray:
        try:
            output_size = size or self.converter.stored_size(self.frame)
            return self.converter.picture(self.frame, output_size, size is not None, is_grey)
        except (av.FFmpegError, MemoryError) as error:
            raise _unreadable(self.path, error) from error


class VideoReader:
    """Context manager that iterates over the frames of a video, holding one at a time.

    Frames that cannot be decoded are skipped and counted as lost. Truncation is raised only after
    the last frame, so the caller must then discard the frames that it has received.

    Args:
        path: Video file.
        size: Output (height, width) in px; or the shorter side, preserving the aspect ratio; or
            None for the first frame's displayed size.
        target_fps: Subsample to about this rate, taking every
            ``max(1, round(fps / target_fps))``-th frame at a constant rate; None takes all.
        max_frames: Stop after this many output frames, at least 2; None means no limit.
        max_height_px: If `size` is None, downscale taller frames to this height, preserving the
            aspect ratio.
        min_frames: Minimum number of output frames; 1 accepts still images.

    Attributes:
        fps: Nominal frame rate after subsampling.
        recorded_fps: Nominal frame rate before subsampling.
        number: Index of the current frame before subsampling, from 0.
        seconds: Time of the current frame since the video's first frame.
        own_size: Displayed (height, width) of the first frame; None until it is read.
        repeated: Indices of the output frames that `with_repeats` has put in for lost ones.
    """

    def __init__(
        self,
        path: Path,
        size: tuple[int, int] | int | None,
        target_fps: float | None = None,
        max_frames: int | None = None,
        max_height_px: int | None = None,
        min_frames: int = 2,
    ) -> None:
        self._path, self._requested_size, self._max_frames = path, size, max_frames
        self._max_height_px, self._min_frames = max_height_px, min_frames
        self.own_size: tuple[int, int] | None = None
        self.repeated: list[int] = []
        self._size = (0, 0)
        self._video = VideoContainer(path)
        try:
            self._index = self._video.index
        except BaseException:
            self._video.close()
            raise
        self.recorded_fps = self._index.fps
        # A bound method would create a reference cycle and delay freeing this reader.
        self._converter = Converter(self._video.pixel_aspect, partial(_grey_range, path))
        self.thin(target_fps)
        self._is_from_start, self._start_seconds, self._earliest = True, 0.0, 0.0
        self.seconds, self.number, self._num_decoded = 0.0, -1, 0
        self._tap: tuple[Thinning, Callable[[DeferredFrame], None]] | None = None

    def __enter__(self) -> VideoReader:
        return self

    def __exit__(self, *error: object) -> None:
        self._video.close()

    def __iter__(self) -> Iterator[FrameArray]:
        yield from map(self._convert, self._kept(self._thinned()))

    def with_repeats(self) -> Iterator[FrameArray]:
        """Yield frames from the start, with the last readable one in place of each lost one."""
        return map(self._convert, self._kept(self._restored()))

    def deferred(self) -> Iterator[tuple[float, DeferredFrame]]:
        """Yield frames with their times, for callers that need the pixels of only some."""
        for frame in self._kept(self._thinned()):
            yield self.seconds, DeferredFrame(self.number, frame, self._converter, self._path)

    def _kept(self, frames: Iterator[av.VideoFrame]) -> Iterator[av.VideoFrame]:
        num_kept = 0
        try:
            for frame in frames:
                yield frame
                if (num_kept := num_kept + 1) == self._max_frames:
                    return
        except (av.FFmpegError, MemoryError) as error:  # Some FFmpeg errors are also OSErrors.
            raise _unreadable(self._path, error) from error
        if self._is_from_start:
            self._check_complete(num_kept)

    def timed(self) -> Iterator[TimedFrame]:
        """Yield frames with their times, which may be unevenly spaced."""
        for pixels in self:
            yield TimedFrame(self.seconds, pixels)

    def pixels(self, frame: DeferredFrame) -> FrameArray:
        """Convert a frame from `deferred` to RGB at the reader's output size."""
        return self._convert(frame.frame)

    def thin(self, target_fps: float | None) -> None:
        """Set the target frame rate. Call before reading the first frame."""
        self._thinning = Thinning(self.recorded_fps, target_fps)
        self.fps = self.recorded_fps / self._thinning.step

    def crop(self, region: Region | None) -> VideoReader:
        """Read only a region of the frames. Call before reading the first frame."""
        self._converter.region = region
        return self

    def tap(self, target_fps: float, receive: Callable[[DeferredFrame], None]) -> None:
        """Also subsample to a second frame rate, and pass those frames to `receive`."""
        self._tap = Thinning(self.recorded_fps, target_fps), receive

    def skip_to(self, seconds: float, earliest: float = 0.0) -> None:
        """Begin with a keyframe at or before a time. Call before reading the first frame.

        Frames before `earliest` seconds are dropped, which saves converting them.
        """
        self._start_seconds, self._earliest, self._is_from_start = seconds, earliest, False

    def start_at(self, seconds: float) -> None:
        """Begin with the last frame at or before a time. Call before reading the first frame.

        Slower than `skip_to`, but subsampling and deinterlacing are as in a read from the start.
        """
        self._start_seconds, self._min_frames = seconds, 0

    def grey(self, size: tuple[int, int]) -> GrayArray:
        """Return the current frame in greyscale at the given (height, width)."""
        return self._converter.picture(self._last, size, is_grey=True)

    def colour(self, size: tuple[int, int]) -> FrameArray:
        """Return the current frame in RGB at the given (height, width)."""
        return self._converter.picture(self._last, size)

    def stored_size(self) -> tuple[int, int]:
        """Return (height, width) as animal trackers see it: rotated, pixel aspect uncorrected."""
        return self._converter.stored_size(self._last)

    def _thinned(self) -> Iterator[av.VideoFrame]:
        index, due, replayed = self._index, -1, -1
        first = index.number_at(self._start_seconds + min(ROUNDING, 0.4 / index.fps))
        if self._is_from_start and self._start_seconds:
            replayed = index.number_at(self._start_seconds + 1e-9)
            for number in range(replayed + 1):
                due = number if self._thinning.keeps(index.seconds_of(number)) else due
            first = due - 1  # The deinterlacer needs the previous frame.
        self._num_decoded = max(0, first)  # Frames that are skipped count as readable.
        for number, frame in progressive(self._video.frames(first)):
            self._num_decoded += number >= first
            self.number, self.seconds = number, index.seconds_of(number)
            if self._tap and self._tap[0].keeps(self.seconds):
                self._tap[1](DeferredFrame(number, frame, self._converter, self._path))
            is_kept = number == due or (number > replayed and self._thinning.keeps(self.seconds))
            if is_kept and self.seconds >= self._earliest - 1e-9:
                yield frame

    def _restored(self) -> Iterator[av.VideoFrame]:
        indices = count()
        for seconds, number, frame in self._video.restored(progressive(self._video.frames())):
            self.seconds, self.number = seconds, max(self.number, number)
            self._num_decoded += number >= 0
            if self._thinning.keeps(seconds):
                index = next(indices)
                if number < 0:
                    self.repeated.append(index)
                yield frame

    def _convert(self, frame: av.VideoFrame) -> FrameArray:
        self._last = frame
        try:
            if self.own_size is None:
                self.own_size = self._converter.displayed_size(frame)
                self._size = self._size_of(*self.own_size)
            is_scaled = self._requested_size is not None or self._size != self.own_size
            return self._converter.picture(frame, self._size, is_scaled)
        except (av.FFmpegError, MemoryError) as error:
            raise _unreadable(self._path, error) from error

    def _size_of(self, height: int, width: int) -> tuple[int, int]:
        if isinstance(self._requested_size, int):
            return short_side_size(height, width, self._requested_size)
        limit = self._max_height_px or height
        small = (limit, max(1, round(width * limit / height)))
        return self._requested_size or ((height, width) if height <= limit else small)

    def _check_complete(self, num_kept: int) -> None:
        num_frames = self.number + 1
        if num_frames == 0:
            raise UnreadableVideoError("unreadable", f"{self._path}: no frame could be decoded")
        self._video.check_complete(self._num_decoded)
        if num_kept < self._min_frames:
            raise UnreadableVideoError(
                "one-frame",
                f"{self._path}: only {num_kept} of {num_frames} frames is used, but motion needs "
                "at least 2",
            )


def _unreadable(path: Path, error: Exception) -> UnreadableVideoError:
    check_memory(path)
    return UnreadableVideoError("unreadable", f"{path}: {error}")


def _grey_range(path: Path) -> tuple[int, int]:
    with closing(VideoContainer(path)) as video:
        return used_range(video.spread_frames(NUM_GREY))


def open_video(path: Path, frames: FramesConfig) -> VideoReader:
    return VideoReader(path, frames.size, frames.target_fps, frames.max_frames)


# Flow field of shape (2, H, W): x (rightward) and y (downward) displacement in px.
FlowArray = NDArray[np.float32]


class FlowStream(Protocol):
    """Streaming optical flow computation."""

    def __call__(self, frames: Iterable[FrameArray], offset: int = 1) -> Iterator[FlowArray]:
        """Yield the flow from each frame (H, W, 3) to the one `offset` frames later.

        `offset` may be negative. T frames give ``T - abs(offset)`` fields.
        """


def grey(frame: FrameArray) -> GrayArray:
    """Convert an RGB frame (H, W, 3) to uint8 luma (H, W), following ITU-R BT.601."""
    return np.asarray(cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY), dtype=np.uint8)


def resized(frame: FrameArray, height: int, width: int) -> FrameArray:
    """Resize a frame, with area averaging when downscaling to avoid aliasing."""
    shrinks = height < frame.shape[0] and width < frame.shape[1]
    interpolation = cv2.INTER_AREA if shrinks else cv2.INTER_LINEAR
    return np.asarray(cv2.resize(frame, (width, height), interpolation=interpolation), np.uint8)


def lagged[Frame](frames: Iterable[Frame], gap: int) -> Iterator[tuple[Frame, Frame]]:
    """Yield the pairs (frame t - gap, frame t), holding gap + 1 frames in memory."""
    previous: deque[Frame] = deque(maxlen=gap)
    for frame in frames:
        if len(previous) == gap:
            yield previous[0], frame
        previous.append(frame)
