"""Serve a recording as JPEG sprite sheets, so that the browser can play any decodable format."""

import threading
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import cache, partial
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np

from pipelines.io.arrays import DoubleArray
from pipelines.io.errors import UnreadableVideoError
from pipelines.video.decoding import FrameArray, VideoReader, resized
from pipelines.video.frame_times import FrameTimes

QUALITY = 80
# Sheets cached in memory, about 1 MB each.
MAX_SHEETS = 40
# Frames with a higher aspect ratio are scaled down, since JPEG allows at most 65,500 px per side.
MAX_ASPECT_RATIO = 4


class Layout(NamedTuple):
    num_frames: int
    num_columns: int
    short_side_px: int | None  # None for the video's own size


LAYOUTS = Layout(50, 10, 360), Layout(4, 2, None)


def sheet_times(times: FrameTimes, layout: Layout, doublings: int, number: int) -> DoubleArray:
    """Return the time of each frame of a sprite sheet, in seconds.

    Each time is a quarter of a frame after the frame's start, so that a rounded timestamp can't
    select the previous frame.
    """
    frames = (number * layout.num_frames + np.arange(layout.num_frames)) * 2**doublings
    return np.array([0.75 * times.seconds(i) + 0.25 * times.seconds(i + 1) for i in frames])


class _Frame(NamedTuple):
    seconds: float
    convert: Callable[[], FrameArray]


def _decode_from(path: Path, short_side_px: int | None, start: float) -> Iterator[_Frame]:
    """Yield all frames from shortly before `start`; subsampling would depend on the keyframe."""
    with suppress(UnreadableVideoError), VideoReader(path, short_side_px) as reader:
        reader.skip_to(start)
        for seconds, frame in reader.deferred():
            yield _Frame(seconds, cache(partial(reader.pixels, frame)))


class SpriteSheets:
    """Sheets of the frames at `times`. Each doubling of speed doubles the frame spacing."""

    def __init__(self, path: Path, times: FrameTimes, layout: Layout) -> None:
        self._path, self._times, self._layout = path, times, layout
        self._lock = threading.Lock()
        self._coming: Iterator[_Frame] = iter(())
        self._next: _Frame | None = None
        self._now: _Frame | None = None
        self._follows = (0, -1)  # (doublings, number) of the sheet at the decoder's position.
        # An `lru_cache` of a method is a reference cycle, which would keep the decoder in memory.
        self._cached: dict[tuple[int, int], bytes] = {}

    def sheet(self, doublings: int, number: int) -> bytes:
        """Return sheet `number` as JPEG, for a playback speed of 2**doublings."""
        with self._lock:
            key = doublings, number
            self._cached[key] = self._cached.pop(key, b"") or self._sheet(*key)
            if len(self._cached) > MAX_SHEETS:
                del self._cached[next(iter(self._cached))]
            return self._cached[key]

    def _sheet(self, doublings: int, number: int) -> bytes:
        times = sheet_times(self._times, self._layout, doublings, number)
        num_frames, num_columns, short_side_px = self._layout
        if self._follows != (doublings, number):
            self._coming = _decode_from(self._path, short_side_px, float(times[0]))
            self._next, self._now = next(self._coming, None), None
        frames = [self._fitted(self._shown_at(time)) for time in times.tolist()]
        self._follows = doublings, number + 1
        rows = [np.hstack(frames[i : i + num_columns]) for i in range(0, num_frames, num_columns)]
        image = cv2.cvtColor(np.vstack(rows), cv2.COLOR_RGB2BGR)
        return cv2.imencode(".jpg", image, [cv2.IMWRITE_JPEG_QUALITY, QUALITY])[1].tobytes()

    def _fitted(self, frame: FrameArray) -> FrameArray:
        height, width = frame.shape[:2]
        scale = MAX_ASPECT_RATIO * min(height, width) / max(height, width)
        if scale >= 1 or not self._layout.short_side_px:
            return frame
        return resized(frame, round(height * scale), round(width * scale))

    def _shown_at(self, seconds: float) -> FrameArray:
        """Return the frame displayed at a time; a truncated video repeats its last frame."""
        while self._next and (self._now is None or self._next.seconds <= seconds):
            self._now, self._next = self._next, next(self._coming, None)
        if self._now is None:
            raise UnreadableVideoError("unreadable", f"{self._path}: no frame at {seconds:.1f} s")
        return self._now.convert()
