"""Per-frame motion and appearance features, which overlapping windows share."""

import logging
from collections import deque
from collections.abc import Iterator, Sequence
from itertools import chain
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from pipelines.features.descriptors.appearance import (
    NUM_FRAMES,
    AppearanceEncoder,
    open_frames,
    spread,
)
from pipelines.features.descriptors.motion_crop import READ_SIZE
from pipelines.features.descriptors.motion_grid import SHAPE
from pipelines.features.descriptors.motion_volume import LEAST_FRAMES, are_few_frames, open_motion
from pipelines.features.descriptors.motion_windows import timed_motion
from pipelines.features.encoders.windows import FrameSource, Part
from pipelines.io.arrays import FloatArray
from pipelines.io.threads import in_chunks, in_order, num_processors
from pipelines.video.decoding import FrameArray, TimedFrame, VideoReader

log = logging.getLogger(__name__)

# Longest window whose frames are kept in memory for the motion crop. Longer windows are decoded a
# second time instead.
MAX_BUFFERED_SECONDS = 20.0
ZERO_MOTION = np.zeros(SHAPE[1:], np.float32)


class FrameMotion(NamedTuple):
    motion: FloatArray  # Histograms of the optical flow from the previous frame to this one.
    grey: FrameArray | None  # The frame, for the motion crop or a time lapse.


class MotionSource(FrameSource):
    """Flow and edge histograms of frames of `size`, and with `has_crop` the grey frames too."""

    def __init__(self, size: tuple[int, int], has_crop: bool = False) -> None:
        self._size, self._has_crop = size, has_crop

    def open(self, path: Path, part_seconds: float | None = None) -> VideoReader:
        reader = open_motion(path, self._size, part_seconds)
        if part_seconds and are_few_frames(reader.recorded_fps, part_seconds):
            log.warning(
                f"{path}: expected {LEAST_FRAMES} frames or more to measure motion, found "
                f"{part_seconds:.2g} seconds with {reader.recorded_fps:.3g} frames per second; "
                "the result is unreliable"
            )
        return reader

    def stream(self, reader: VideoReader, seconds: float) -> Iterator[tuple[float, FrameMotion]]:
        """Yield each frame's motion since the previous frame, computed once for all windows."""
        grey_frames: deque[FrameArray | None] = deque()
        is_buffered = self._has_crop and seconds <= MAX_BUFFERED_SECONDS

        def frames() -> Iterator[TimedFrame]:
            for frame in reader.timed():
                grey_frames.append(reader.grey(READ_SIZE) if is_buffered else None)
                yield frame

        upcoming = frames()
        first = next(upcoming)
        yield 0.0, FrameMotion(ZERO_MOTION, grey_frames.popleft())
        for time, motion in timed_motion(chain([first], upcoming), reader.fps, num_processors()):
            yield time, FrameMotion(motion, grey_frames.popleft())

    def window_motion(self, part: Part) -> list[FloatArray]:
        """Return a window's histograms, without the flow from the frame before the window."""
        return [frame.motion for frame in part.frames[1:]] or [ZERO_MOTION]


class AppearanceSource(FrameSource):
    """The features of an image encoder."""

    def __init__(self, encoder: AppearanceEncoder) -> None:
        self.encoder = encoder

    def open(self, path: Path, part_seconds: float | None = None) -> VideoReader:
        return open_frames(path, part_seconds)

    def stream(self, reader: VideoReader, seconds: float) -> Iterator[tuple[float, NDArray[Any]]]:
        """Yield the features of each frame, computed once for all overlapping windows."""

        def encode(frames: Sequence[TimedFrame]) -> list[tuple[float, NDArray[Any]]]:
            encoded = self.encoder.encode_frames([frame.pixels for frame in frames])
            # Use Fortran order: the memory layout affects the rounding of a window's mean.
            features = map(np.asfortranarray, encoded)
            return [(frame.seconds, array) for frame, array in zip(frames, features, strict=True)]

        chunks = in_chunks(reader.timed(), NUM_FRAMES)
        return chain.from_iterable(in_order(encode, chunks, num_processors()))

    def window_features(self, part: Part) -> NDArray[np.float16]:
        """Return a window's features (P, D), like `AppearanceEncoder.encode`."""
        return np.concatenate(spread(part.frames, NUM_FRAMES))
