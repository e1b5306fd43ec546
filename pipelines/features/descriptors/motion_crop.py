"""The motion crop: an enlarged region of interest that contains most of a clip's motion.

People and animals can be small in the frame, so a second motion volume is computed on this crop.
"""

from collections import deque
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np

from pipelines.features.descriptors.motion_grid import MOTION, SHAPE
from pipelines.features.descriptors.motion_volume import (
    frame_size,
    motion_between,
    open_motion,
    usual_fps,
    volume_of,
)
from pipelines.io.arrays import FloatArray
from pipelines.settings.values import MOTION_HEIGHT
from pipelines.video.decoding import FrameArray, VideoReader

# Smallest crop, as a fraction of height and width. Frames are decoded at a size at which such a
# crop needs no upsampling.
MIN_CROP_FRACTION = 0.25
READ_SIZE = frame_size(round(MOTION_HEIGHT / MIN_CROP_FRACTION))
# Frames buffered in memory: 40 MB, or half a minute of video.
MAX_BUFFERED = 500
# Fraction of the motion allowed beyond each edge of the crop, and a margin in grid cells.
TAIL_FRACTION, MARGIN = 0.15, 1.0


class CropRegion(NamedTuple):
    """A crop's start and end, as fractions of the frame's height and width."""

    rows: tuple[float, float]
    columns: tuple[float, float]


WHOLE = CropRegion((0.0, 1.0), (0.0, 1.0))


def read_both(path: Path) -> FloatArray:
    """Return the motion volumes of a video file's full frame and of its motion crop."""
    with open_motion(path, frame_size(MOTION_HEIGHT)) as reader:
        return both_volumes(path, reader)


def both_volumes(path: Path, reader: VideoReader) -> FloatArray:
    """Return the motion volumes of the full frame and of the motion crop, (2, 24, 12, 16, 16).

    `reader` yields small frames of `path`. Videos too long to buffer are decoded twice.
    """
    total, buffered = np.zeros(SHAPE[1:], np.float32), deque[FrameArray](maxlen=MAX_BUFFERED + 1)

    def frames() -> Iterator[FrameArray]:
        for frame in reader:
            buffered.append(reader.grey(READ_SIZE))
            yield frame

    def added_up(motion: Iterable[FloatArray]) -> Iterator[FloatArray]:
        for step in motion:
            np.add(total, step, out=total)
            yield step

    whole = volume_of(added_up(motion_between(frames(), usual_fps(reader.fps))))
    part = moving_part(total)
    if len(buffered) <= MAX_BUFFERED:
        return np.stack([whole, part_volume(buffered, reader.fps, part)])
    buffered.clear()
    with open_motion(path, frame_size(MOTION_HEIGHT)) as second_reader:
        large = (second_reader.grey(READ_SIZE) for _ in second_reader)
        return np.stack([whole, part_volume(large, second_reader.fps, part)])


def part_volume(frames: Iterable[FrameArray], fps: float, part: CropRegion) -> FloatArray:
    """Return the motion volume of a crop of grey frames of `READ_SIZE`."""
    return volume_of(motion_between((small(frame, part) for frame in frames), usual_fps(fps)))


def moving_part(motion: FloatArray) -> CropRegion:
    """Find the crop with most of the motion (12, 16, 16), with the frame's aspect ratio."""
    amount = motion[..., MOTION].sum(axis=2, dtype=np.float64) + 1e-9
    spans = []
    for axis, num in enumerate(amount.shape):
        cumulative = np.concatenate([[0], np.cumsum(amount.sum(axis=1 - axis))]) / amount.sum()
        first, last = np.interp([TAIL_FRACTION, 1 - TAIL_FRACTION], cumulative, np.arange(num + 1))
        spans.append(((first - MARGIN) / num, (last + MARGIN) / num))
    size = min(max(MIN_CROP_FRACTION, *(end - start for start, end in spans)), 1.0)
    starts = (min(max((start + end - size) / 2, 0.0), 1 - size) for start, end in spans)
    rows, columns = ((start, start + size) for start in starts)
    return CropRegion(rows, columns)


def small(frame: FrameArray, part: CropRegion = WHOLE) -> FrameArray:
    """Crop a grey frame and resize it for `motion_between`."""
    axes = zip(part, frame.shape, strict=True)
    rows, columns = (slice(*(round(fraction * size) for fraction in span)) for span, size in axes)
    height, width = frame_size(MOTION_HEIGHT)
    resized = cv2.resize(frame[rows, columns], (width, height), interpolation=cv2.INTER_AREA)
    return np.asarray(resized, np.uint8)
