"""The part of a video's picture where most of the motion is, cut out and enlarged.

People and animals may be small in the picture. There their motion is described once more.
"""

from collections import deque
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

import numpy as np

from pipelines.features.motion_grid import MOTION, SHAPE
from pipelines.features.motion_volume import (
    frame_size,
    motion_between,
    open_motion,
    usual_fps,
    volume_of,
)
from pipelines.io.arrays import FloatArray
from pipelines.settings.values import MOTION_HEIGHT
from pipelines.video.decoding import FrameArray, VideoReader
from pipelines.video.shrinking import shrunk

# The part has at least this share of the picture's height and width. Frames are read so large that
# it needs no enlarging.
LEAST_SHARE = 0.25
READ_SIZE = frame_size(round(MOTION_HEIGHT / LEAST_SHARE))
# At most this many frames are kept in memory: 40 MB, half a minute of video.
MOST_KEPT = 500
# This share of the motion may lie beyond each edge of the part. Then a margin, in cells, is added.
BEYOND, MARGIN = 0.15, 1.0


class PicturePart(NamedTuple):
    """From where to where it is, as shares of height and of width."""

    rows: tuple[float, float]
    columns: tuple[float, float]


WHOLE = PicturePart((0.0, 1.0), (0.0, 1.0))


def read_both(path: Path) -> FloatArray:
    """See `both_volumes`."""
    with open_motion(path, frame_size(MOTION_HEIGHT)) as reader:
        return both_volumes(path, reader)


def both_volumes(path: Path, reader: VideoReader) -> FloatArray:
    """Motion volumes of the whole picture and of its moving part, (2, 24, 12, 16, 16).

    `reader` gives small frames of the same file. Long ones are read once more for the part.
    """
    total, kept = np.zeros(SHAPE[1:], np.float32), deque[FrameArray](maxlen=MOST_KEPT + 1)

    def frames() -> Iterator[FrameArray]:
        for frame in reader:
            kept.append(reader.grey(READ_SIZE))
            yield frame

    def added_up(motion: Iterable[FloatArray]) -> Iterator[FloatArray]:
        for step in motion:
            np.add(total, step, out=total)
            yield step

    whole = volume_of(added_up(motion_between(frames(), usual_fps(reader.fps))))
    part = moving_part(total)
    if len(kept) <= MOST_KEPT:
        return np.stack([whole, part_volume(kept, reader.fps, part)])
    kept.clear()
    with open_motion(path, frame_size(MOTION_HEIGHT)) as again:
        large = (again.grey(READ_SIZE) for _ in again)
        return np.stack([whole, part_volume(large, again.fps, part)])


def part_volume(frames: Iterable[FrameArray], fps: float, part: PicturePart) -> FloatArray:
    """Motion volume of a part of the picture; frames are grey, of `READ_SIZE`."""
    return volume_of(motion_between((small(frame, part) for frame in frames), usual_fps(fps)))


def moving_part(motion: FloatArray) -> PicturePart:
    """The part with most of the motion (12, 16, 16); it lies in the picture and has its shape."""
    amount = motion[..., MOTION].sum(axis=2, dtype=np.float64) + 1e-9
    spans = []
    for axis, num in enumerate(amount.shape):
        passed = np.concatenate([[0], np.cumsum(amount.sum(axis=1 - axis))]) / amount.sum()
        first, last = np.interp([BEYOND, 1 - BEYOND], passed, np.arange(num + 1))
        spans.append(((first - MARGIN) / num, (last + MARGIN) / num))
    size = min(max(LEAST_SHARE, *(end - start for start, end in spans)), 1.0)
    starts = (min(max((start + end - size) / 2, 0.0), 1 - size) for start, end in spans)
    rows, columns = ((start, start + size) for start in starts)
    return PicturePart(rows, columns)


def small(frame: FrameArray, part: PicturePart = WHOLE) -> FrameArray:
    """A part of a grey frame, as small as `motion_between` takes frames."""
    places = zip(part, frame.shape, strict=True)
    rows, columns = (slice(*(round(place * size) for place in span)) for span, size in places)
    return shrunk(frame[rows, columns], *frame_size(MOTION_HEIGHT))
