"""Sliding windows over a recording, and the frames in each window."""

from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Iterator, Sequence
from itertools import islice
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from pipelines.io.errors import DatasetError, MachineError, UnreadableVideoError
from pipelines.video.container import video_seconds
from pipelines.video.decoding import FrameArray, VideoReader

# Enough for 23 days in segments of 0.2 s, whose features would take about 100 GB.
MAX_SEGMENTS = 10_000_000


class Window(NamedTuple):
    """A segment of a recording and its context window, in seconds."""

    start: float
    end: float
    # The interval given to the model: centred on the segment, by default one training clip long.
    shown_from: float
    shown_to: float


class Part(NamedTuple):
    """A `FrameSource`'s per-frame data for one window of a recording."""

    frames: Sequence[Any]
    fps: float
    path: Path  # the recording's video file
    window: Window

    @property
    def clip_frames(self) -> Sequence[Any]:
        """The frames, of which a single one is repeated. That means zero motion."""
        return self.frames if len(self.frames) > 1 else [*self.frames] * 2


class FrameSource(ABC):
    """The decoding and per-frame preprocessing for one kind of features."""

    can_seek = True  # False if `stream` depends on frames long before a window.

    @abstractmethod
    def open(self, path: Path, part_seconds: float | None = None) -> VideoReader:
        """Open a video at the frame size and rate that the features need.

        `part_seconds` is the window length if a recording is processed in segments.
        """

    def to_buffered(self, frame: FrameArray) -> NDArray[np.uint8]:
        """Convert a frame to the form in which it is buffered; unchanged by default."""
        return frame

    def stream(self, reader: VideoReader, seconds: float) -> Iterator[tuple[float, Any]]:
        """Yield each frame's time and per-frame data; `seconds` is the window length."""
        return ((frame.seconds, self.to_buffered(frame.pixels)) for frame in reader.timed())

    def parts(self, path: Path, windows: Sequence[Window], first: int = 0) -> Iterator[Part]:
        """Yield the frames of each window from the `first`, holding only one in memory.

        Raises:
            UnreadableVideoError: After the last window that could be read.
        """
        buffer: deque[tuple[float, Any]] = deque()
        length = windows[0].shown_to - windows[0].shown_from
        with self.open(path, length) as reader:
            if self.can_seek and 0 < first < len(windows):
                reader.start_at(windows[first].shown_from)
            upcoming = self.stream(reader, length)
            for window in islice(windows, first, None):
                while not buffer or buffer[-1][0] < window.shown_to:
                    next_frame = next(upcoming, None)
                    if next_frame is None:
                        break
                    buffer.append(next_frame)
                    _drop_before(buffer, window.shown_from)
                _drop_before(buffer, window.shown_from)
                frames = [frame for time, frame in buffer if time < window.shown_to]
                yield Part(frames, reader.fps, path, window)


def _drop_before(buffer: deque[tuple[float, Any]], seconds: float) -> None:
    """Drop the frames before the one that is displayed at a time."""
    while len(buffer) > 1 and buffer[1][0] <= seconds:
        buffer.popleft()


class Windows(Sequence[Window]):
    """Consecutive segments of `every` seconds, each with its context window; computed on demand.

    The last segment absorbs the remainder, so it is up to half a segment longer or shorter.

    >>> [(part.start, part.end) for part in Windows(3.2, every=1, shown=2)]
    [(0, 1), (1, 2), (2, 3.2)]
    >>> [(part.shown_from, part.shown_to) for part in Windows(4, every=1, shown=2)]
    [(0, 2), (0.5, 2.5), (1.5, 3.5), (2, 4)]
    """

    def __init__(self, seconds: float, every: float, shown: float) -> None:
        self._seconds, self._every, self._shown = seconds, every, shown

    def __len__(self) -> int:
        return max(1, round(self._seconds / self._every))

    def __getitem__(self, index: int) -> Window:  # type: ignore[override] # no slices
        number, seconds, shown = range(len(self))[index], self._seconds, self._shown
        start = number * self._every
        end = seconds if number == len(self) - 1 else start + self._every
        shown_from = max(0, min((start + end - shown) / 2, seconds - shown))
        return Window(start, end, shown_from, min(seconds, max(end, shown_from + shown)))


def split_recording(path: Path, every: float, shown: float) -> Windows:
    seconds = video_seconds(path)
    if seconds / every > MAX_SEGMENTS:
        raise DatasetError(
            f"{path}: expected at most {MAX_SEGMENTS:,} segments, found {seconds:,.0f} s in "
            f"segments of {every:g} s. Choose longer ones, or repair the video's timestamps"
        )
    return Windows(seconds, every, shown)


def num_parts(path: Path, every: float | None) -> int:
    """Return the number of results that `Encoder.results` yields for a video."""
    try:
        return len(split_recording(path, every, every)) if every else 1
    except UnreadableVideoError, DatasetError, MachineError:
        return 1
