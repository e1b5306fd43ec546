"""Serve a recording as JPEG sprite sheets, so that the browser can play any decodable format."""

import threading
from collections.abc import Iterator
from contextlib import closing
from functools import lru_cache
from pathlib import Path

import cv2
import numpy as np

from pipelines.io.arrays import DoubleArray
from pipelines.io.errors import UnreadableVideoError
from pipelines.video.container import VideoContainer
from pipelines.video.decoding import FrameArray, TimedFrame
from pipelines.video.film_strip import frames_from

NUM_FRAMES, NUM_COLUMNS = 50, 10
MAX_FPS = 30.0
SHORT_SIDE_PX = 360
QUALITY = 80
# Sheets cached in memory, about 1 MB each.
MAX_SHEETS = 40


class SpriteSheets:
    """Sprite sheets of `NUM_FRAMES` frames. Each doubling of speed doubles the frame spacing.

    Attributes:
        fps: Frame rate of the sheets at normal speed.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        with closing(VideoContainer(path)) as video:
            self.fps = min(video.fps, MAX_FPS)
        self._lock = threading.Lock()
        self._coming: Iterator[TimedFrame] = iter(())
        self._next: TimedFrame | None = None
        self._now: FrameArray | None = None
        self._follows = (0, -1)  # (doublings, number) of the sheet at the decoder's position
        self._cached = lru_cache(MAX_SHEETS)(self._sheet)

    def sheet(self, doublings: int, number: int) -> bytes:
        """Return sheet `number` as JPEG, for a playback speed of 2**doublings."""
        with self._lock:
            return self._cached(doublings, number)

    def times(self, doublings: int, number: int) -> DoubleArray:
        """Return the time of each frame of a sheet, in seconds, at the centre of its interval."""
        return (number * NUM_FRAMES + np.arange(NUM_FRAMES) + 0.5) / (self.fps / 2**doublings)

    def _sheet(self, doublings: int, number: int) -> bytes:
        fps, times = self.fps / 2**doublings, self.times(doublings, number)
        if self._follows != (doublings, number):
            self._coming = frames_from(self._path, SHORT_SIDE_PX, float(times[0] - 0.5 / fps), fps)
            self._next, self._now = next(self._coming, None), None
        frames = [self._shown_at(time) for time in times.tolist()]
        self._follows = doublings, number + 1
        rows = [np.hstack(frames[i : i + NUM_COLUMNS]) for i in range(0, NUM_FRAMES, NUM_COLUMNS)]
        image = cv2.cvtColor(np.vstack(rows), cv2.COLOR_RGB2BGR)
        return cv2.imencode(".jpg", image, [cv2.IMWRITE_JPEG_QUALITY, QUALITY])[1].tobytes()

    def _shown_at(self, seconds: float) -> FrameArray:
        """Return the frame displayed at a time; a truncated video repeats its last frame."""
        while self._next and (self._now is None or self._next.seconds <= seconds):
            self._now, self._next = self._next.pixels, next(self._coming, None)
        if self._now is None:
            raise UnreadableVideoError("unreadable", f"{self._path}: no frame at {seconds:.1f} s")
        return self._now
