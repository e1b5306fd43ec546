"""Video file to resized RGB frames, one at a time, with PyAV.

- A frame is ``(H, W, 3)`` uint8, RGB in 0..255, row 0 at the top.
- Frames are those that players show, as they show them; see `container` and `picture`.
- Every video is squeezed to the asked height and width, whatever its aspect ratio, unless only
  the shorter side or none is asked for; area averaging, so shrinking does not alias.
- One thread: the pipeline runs one process per shard instead.
"""

from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import NamedTuple, Protocol, TypeVar

import av
import cv2
import numpy as np
from numpy.typing import NDArray

from pipelines.io.arrays import GrayArray
from pipelines.io.errors import UnreadableVideoError, check_memory
from pipelines.settings.clips import FramesConfig
from pipelines.settings.values import short_side_size
from pipelines.video.container import VideoContainer
from pipelines.video.picture import Converter, FrameArray, progressive, used_range
from pipelines.video.times import Thinning

__all__ = ["FrameArray", "TimedFrame", "VideoReader", "open_video", "short_side_size"]

# Frames of a video that tell which greys it uses.
NUM_GREY = 200


class TimedFrame(NamedTuple):
    """A frame and its time in seconds from the first frame of the video on."""

    seconds: float
    pixels: FrameArray


class VideoReader:
    """Iterates over the kept frames of one video file; a context manager.

    Nothing but the current frame is held. Frames whose data cannot be decoded are left out
    and count as lost. Problems that show only at the end (too few frames) are raised after
    the last frame, so a consumer has to drop what it took until then.

    Args:
        path: Video file.
        size: Height and width of the frames in px; one number is the length of the shorter side,
            the aspect ratio being kept; None keeps the first frame's, as displayed.
        target_fps: Keep frames about so far apart, which is every
            ``max(1, round(fps / target_fps))``-th where the frame rate is even; None keeps all.
        max_frames: Stop after so many kept frames, at least 2; None means no limit.
        max_height_px: Where no size is asked, higher frames are shrunk to this height, in their
            own aspect ratio; None shrinks none.
        min_frames: Least number of kept frames; 1 takes single images too.

    Attributes:
        fps: Usual frames per second after thinning.
        recorded_fps: The same before it.
        number: Of the last frame that was read, among all that players show, from 0 on.
        seconds: From the first frame of the video to the last one that was read.
        own_size: Height and width of the first frame as displayed, before any scaling; None
            before it was read.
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
        self._path, self._asked_size, self._max_frames = path, size, max_frames
        self._max_height_px, self._min_frames = max_height_px, min_frames
        self.own_size: tuple[int, int] | None = None
        self._size = (0, 0)
        self._video = VideoContainer(path)
        self.recorded_fps = self._video.fps
        # A method of this reader would keep it in memory until Python collects garbage.
        self._converter = Converter(self._video.pixel_aspect, partial(_grey_range, path))
        self.thin(target_fps)
        self._clock = self._video.clock()
        self._is_from_start = True
        self.seconds, self.number = 0.0, -1

    def __enter__(self) -> "VideoReader":
        return self

    def __exit__(self, *error: object) -> None:
        self._video.close()

    def __iter__(self) -> Iterator[FrameArray]:
        """Yield kept frames, each ``(H, W, 3)``."""
        num_kept = 0
        for frame in progressive(self._video.frames()):
            self.number += 1
            self.seconds = self._clock.seconds(frame.time)
            if self._thinning.keeps(self.seconds):
                yield self._picture(frame)
                num_kept += 1
            if num_kept == self._max_frames:
                return
        if self._is_from_start:
            self._check_complete(num_kept)

    def timed(self) -> Iterator[TimedFrame]:
        """Yield kept frames with their times, which need not be evenly spaced."""
        for pixels in self:
            yield TimedFrame(self.seconds, pixels)

    def thin(self, target_fps: float | None) -> None:
        """Choose anew how many frames are kept; called before the first frame is read."""
        self._thinning = Thinning(self.recorded_fps, target_fps)
        self.fps = self.recorded_fps / self._thinning.step

    def skip_to(self, seconds: float) -> None:
        """Begin a little before a time; called before the first frame is read."""
        self._clock = self._video.clock(self._video.seek(seconds))
        self._is_from_start = False

    def grey(self, size: tuple[int, int]) -> "GrayArray":
        """The frame that was read last, without colours, at another height and width."""
        return self._converter.picture(self._last, size, is_grey=True)

    def colour(self, size: tuple[int, int]) -> FrameArray:
        """The frame that was read last, at another height and width."""
        return self._converter.picture(self._last, size)

    def stored_size(self) -> tuple[int, int]:
        """Height and width of that frame as trackers count them: upright, but not stretched."""
        return self._converter.stored_size(self._last)

    def _picture(self, frame: av.VideoFrame) -> FrameArray:
        self._last = frame
        try:
            if self.own_size is None:
                self.own_size = self._converter.displayed_size(frame)
                self._size = self._size_of(*self.own_size)
            is_scaled = self._asked_size is not None or self._size != self.own_size
            return self._converter.picture(frame, self._size, is_scaled)
        except (av.FFmpegError, MemoryError) as error:
            check_memory(self._path)
            raise UnreadableVideoError("unreadable", f"{self._path}: {error}") from error

    def _size_of(self, height: int, width: int) -> tuple[int, int]:
        """Height and width to give frames whose first is displayed at these."""
        if isinstance(self._asked_size, int):
            return short_side_size(height, width, self._asked_size)
        limit = self._max_height_px or height
        small = (limit, max(1, round(width * limit / height)))
        return self._asked_size or ((height, width) if height <= limit else small)

    def _check_complete(self, num_kept: int) -> None:
        num_frames = self.number + 1
        if num_frames == 0:
            raise UnreadableVideoError("unreadable", f"{self._path}: no frame could be decoded")
        self._video.check_complete(num_frames)
        if num_kept < self._min_frames:
            raise UnreadableVideoError(
                "one-frame",
                f"{self._path}: {num_kept} of {num_frames} frames is kept, motion needs 2",
            )


def _grey_range(path: Path) -> tuple[int, int]:
    with closing(VideoContainer(path)) as video:
        return used_range(video.spread_frames(NUM_GREY))


def open_video(path: Path, frames: FramesConfig, min_frames: int = 2) -> VideoReader:
    """Reader of the frames that are stored of a video."""
    return VideoReader(
        path, frames.size, frames.target_fps, frames.max_frames, min_frames=min_frames
    )


# A field (2, H, W): rightward, then downward, px.
FlowArray = NDArray[np.float32]
Frame = TypeVar("Frame")


class FlowStream(Protocol):
    """Computes the flow of a video while its frames come."""

    def __call__(self, frames: Iterable[FrameArray], offset: int = 1) -> Iterator[FlowArray]:
        """Flow from each frame ``(H, W, 3)`` to the one `offset` frames later or, below 0, earlier.

        T frames give T less ``abs(offset)`` fields.
        """


def grey(frame: FrameArray) -> GrayArray:
    """Luma of an RGB frame (ITU-R BT.601), 0..255: (H, W, 3) -> (H, W) uint8."""
    return np.asarray(cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY), dtype=np.uint8)


def resized(frame: FrameArray, height: int, width: int) -> FrameArray:
    """A frame at another size: areas are averaged where it shrinks, so that nothing aliases."""
    shrinks = height < frame.shape[0] and width < frame.shape[1]
    how = cv2.INTER_AREA if shrinks else cv2.INTER_LINEAR
    return np.asarray(cv2.resize(frame, (width, height), interpolation=how), np.uint8)


def lagged(frames: Iterable[Frame], gap: int) -> Iterator[tuple[Frame, Frame]]:
    """Each frame from the gap-th on, after the one `gap` frames before it; holds gap + 1."""
    waiting: deque[Frame] = deque(maxlen=gap)
    for frame in frames:
        if len(waiting) == gap:
            yield waiting[0], frame
        waiting.append(frame)
