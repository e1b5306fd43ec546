"""Sliding windows over a recording, and the frames in each window."""

from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from pipelines.io.errors import DatasetError, MachineError, UnreadableVideoError
from pipelines.video.container import video_seconds
from pipelines.video.decoding import FrameArray, VideoReader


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

    def parts(self, path: Path, windows: Sequence[Window]) -> Iterator[Part]:
        """Yield the frames of each window, holding only one window in memory.

        Raises:
            UnreadableVideoError: After the last window that could be read.
        """
        buffer: deque[tuple[float, Any]] = deque()
        length = windows[0].shown_to - windows[0].shown_from
        with self.open(path, length) as reader:
            upcoming = self.stream(reader, length)
            for window in windows:
                while not buffer or buffer[-1][0] < window.shown_to:
                    next_frame = next(upcoming, None)
                    if next_frame is None:
                        break
                    buffer.append(next_frame)
                # Keep the frame that is displayed at the start of the window.
                while len(buffer) > 1 and buffer[1][0] <= window.shown_from:
                    buffer.popleft()
                if buffer[-1][0] + 1 / reader.fps <= window.start:
                    return  # The file is shorter than its header states.
                frames = [frame for time, frame in buffer if time < window.shown_to]
                yield Part(frames, reader.fps, path, window)


def split_recording(seconds: float, every: float, shown: float) -> Iterator[Window]:
    """Split a recording into consecutive segments of `every` seconds, each with its context window.

    The last segment absorbs the remainder, so it is up to half a segment longer or shorter.

    >>> [(part.start, part.end) for part in split_recording(3.2, every=1, shown=2)]
    [(0, 1), (1, 2), (2, 3.2)]
    >>> [(part.shown_from, part.shown_to) for part in split_recording(4, every=1, shown=2)]
    [(0, 2), (0.5, 2.5), (1.5, 3.5), (2, 4)]
    """
    last = max(1, round(seconds / every)) - 1
    for number in range(last + 1):
        start = number * every
        end = seconds if number == last else start + every
        shown_from = max(0, min((start + end - shown) / 2, seconds - shown))
        yield Window(start, end, shown_from, min(seconds, max(end, shown_from + shown)))


def num_parts(path: Path, every: float | None) -> int:
    """Return the number of results that `Encoder.results` yields for a video."""
    if every is None:
        return 1
    try:
        return sum(1 for _ in split_recording(video_seconds(path), every, every))
    except UnreadableVideoError, DatasetError, MachineError:
        return 1
