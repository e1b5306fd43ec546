"""Find re-encoded copies of clips, which may be resized, padded or cropped to the central square.

Thumbnails of the first frames are correlated. The backgrounds must match, and so must the changes
over time, in which other footage of the same camera differs.
"""

from collections.abc import Sequence
from itertools import islice
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np

from pipelines.io.arrays import FloatArray
from pipelines.io.errors import UnreadableVideoError
from pipelines.io.threads import in_order, num_processors
from pipelines.video.decoding import FrameArray, VideoReader, grey
from pipelines.video.scenes import without_bars

NUM_FRAMES, READ_PX, SIDE_PX = 48, 64, 8
# If nothing moves, this share of the background outweighs the noise of compression in the changes.
BACKGROUND_WEIGHT = 0.02
# A missed copy inflates a score, and a false positive costs one video, so this favours recall.
MIN_CORRELATION = 0.6


class _View(NamedTuple):
    """Two unit vectors."""

    background: FloatArray
    changes: FloatArray


def similar_to_any(videos: Sequence[Path], clips: Sequence[Path]) -> list[Path]:
    """Return the `videos` that look like one of `clips`. All must have the same length."""
    originals = [view for views in in_order(_views, clips, num_processors()) for view in views]
    return [
        video
        for video, views in zip(videos, in_order(_views, videos, num_processors()), strict=True)
        if any(_are_alike(view, original) for view in views for original in originals)
    ]


def _are_alike(first: _View, second: _View) -> bool:
    return all(a @ b >= MIN_CORRELATION for a, b in zip(first, second, strict=True))


def _views(path: Path) -> list[_View]:
    """Describe the whole frames, their central squares, and the frames without bars."""
    try:
        with VideoReader(path, READ_PX) as reader:
            frames = [*islice(reader, NUM_FRAMES)]
    except UnreadableVideoError:
        return []  # The probe reports it.
    height, width = frames[0].shape[:2]
    side = min(height, width)
    top, left = (height - side) // 2, (width - side) // 2
    centres = [frame[top : top + side, left : left + side] for frame in frames]
    return [_view(frames), _view(centres), _view(without_bars(frames))]


def _view(frames: Sequence[FrameArray]) -> _View:
    size = SIDE_PX, SIDE_PX
    greys = (grey(np.ascontiguousarray(frame)).astype(np.float32) for frame in frames)
    small = np.array([cv2.resize(frame, size, interpolation=cv2.INTER_AREA) for frame in greys])
    small = np.resize(small, (NUM_FRAMES, *size))  # repeats a short clip
    background = np.median(small, axis=0)
    background -= background.mean()
    changes = small - small.mean(axis=0) + BACKGROUND_WEIGHT * background
    return _View(_unit(background), _unit(changes))


def _unit(values: FloatArray) -> FloatArray:
    return np.ravel(values / (np.linalg.norm(values) + 1e-6))
