"""A video's motion as one small array: what moves where, when, in which direction and shape.

The motion between two frames each is added up in cells and directions. The time from the first to
the last motion is cut into equal parts, so that a slow and a quick performance of the same action
look alike.
"""

from collections.abc import Iterable, Iterator
from functools import partial
from itertools import chain
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from pipelines.features.flow_histograms import cell_motion
from pipelines.features.motion_grid import EDGES as EDGES
from pipelines.features.motion_grid import MIRRORED as MIRRORED
from pipelines.features.motion_grid import MOTION as MOTION
from pipelines.features.motion_grid import NUM_TIMES as NUM_TIMES
from pipelines.features.motion_grid import SHAPE as SHAPE
from pipelines.io.arrays import FloatArray
from pipelines.io.threads import in_chunks, in_order
from pipelines.settings.values import LEGACY_MOTION_HEIGHT
from pipelines.video.container import video_seconds
from pipelines.video.decoding import VideoReader, grey

FRAME_SIZE = (LEGACY_MOTION_HEIGHT, LEGACY_MOTION_HEIGHT * 4 // 3)
FRAMES_PER_SECOND = 15.0
# A video with more frames a second keeps at least one frame for each part of time.
FAST = 60.0
# Videos of 10 to 60 frames a second have a rate in this range after thinning.
USUAL_FPS = (10.0, 22.5)
# Fewer frames show no action.
LEAST_FRAMES = 4
# So many pairs of frames are computed together.
CHUNK = 16
# Longer videos, of 4 minutes or more, are summed up in fewer steps than they have frames.
MAX_STEPS = 4096
# This share of all motion is cut off at either end.
STILL_SHARE = 0.03


def kept_fps(fps: float, seconds: float) -> float:
    """At most about so many frames a second are looked at, of a video or part of that length.

    >>> kept_fps(30, 2), kept_fps(500, 2), kept_fps(500, 0.2)
    (15.0, 15.0, 120.0)
    """
    if fps <= FAST:
        return FRAMES_PER_SECOND
    return max(FRAMES_PER_SECOND, NUM_TIMES / max(seconds, 1 / fps))


def usual_fps(fps: float) -> float:
    """The rate by which speeds are told: that of thinned frames, or the nearest usual one.

    Time lapse and high speed have no natural speed.
    """
    return float(np.clip(fps, *USUAL_FPS))


def are_few_frames(fps: float, seconds: float) -> bool:
    """Whether so little of a video, or of a part of it, is looked at that it shows no action."""
    return seconds * min(fps, kept_fps(fps, seconds)) < LEAST_FRAMES


def frame_size(height: int) -> tuple[int, int]:
    return height, height * 4 // 3


def open_motion(
    path: Path, size: tuple[int, int], part_seconds: float | None = None
) -> VideoReader:
    """Reader of the frames between which motion is found.

    With `part_seconds` motion is asked for in parts of that length, not in the whole video.
    """
    reader = VideoReader(path, size, FRAMES_PER_SECOND)
    if reader.recorded_fps > FAST:
        reader.thin(kept_fps(reader.recorded_fps, part_seconds or video_seconds(path)))
    return reader


def read_motion(path: Path, height: int = LEGACY_MOTION_HEIGHT) -> FloatArray:
    """Motion volume of a video file, see `motion_volume`."""
    with open_motion(path, frame_size(height)) as reader:
        return volume_of(motion_between(reader, usual_fps(reader.fps)))


def motion_volume(frames: Iterable[NDArray[np.uint8]], fps: float) -> FloatArray:
    """Mean speed in px per second and edges in grey levels per px, shape `SHAPE`.

    Frames are two or more, RGB, (120, 160, 3) or (60, 80, 3).
    """
    return volume_of(motion_between(frames, fps))


def motion_between(
    frames: Iterable[NDArray[np.uint8]], fps: float, num_threads: int = 1
) -> Iterator[FloatArray]:
    """Motion from each frame, RGB or grey, to the next, (12, 16, 16).

    With several threads, the next frames are read meanwhile.
    """
    greys = (frame if frame.ndim == 2 else grey(frame) for frame in frames)
    chunks = map(np.stack, in_chunks(greys, CHUNK, num_shared=1))
    find = partial(cell_motion, fps=fps)
    motion = map(find, chunks) if num_threads == 1 else in_order(find, chunks, num_threads - 1)
    return chain.from_iterable(motion)


def volume_of(motion: Iterable[FloatArray]) -> FloatArray:
    """The volume of a video, or of a part of it, from the motion between its frames."""
    return _retimed(_steps(motion))


def _steps(motion: Iterable[FloatArray]) -> FloatArray:
    """Motion between two frames each, or means over 2, 4, 8 ... of them where there are many."""
    steps: list[FloatArray] = []
    waiting: list[FloatArray] = []
    num_frames = 1
    for one in motion:
        waiting.append(one)
        if len(waiting) < num_frames:
            continue
        steps.append(one if num_frames == 1 else np.mean(waiting, axis=0, dtype=np.float32))
        waiting.clear()
        if len(steps) == MAX_STEPS:
            steps = [*np.stack(steps).reshape(-1, 2, *one.shape).mean(axis=1)]
            num_frames *= 2
    return np.stack(steps)


def _retimed(motion: FloatArray) -> FloatArray:
    """Means over 24 equal parts of the time in which something moves, from (T, 12, 16, 16)."""
    num_frames = len(motion)
    amount = np.concatenate(
        [[0], np.cumsum(motion[..., MOTION].sum(axis=(1, 2, 3), dtype=np.float64))]
    )
    start, end = 0.0, float(num_frames)
    if amount[-1] > 0:
        limits = np.array([STILL_SHARE, 1 - STILL_SHARE]) * amount[-1]
        start, end = np.interp(limits, amount, np.arange(num_frames + 1)).tolist()
    # The shares say how much of each part of time lies between each two frames.
    passed = np.linspace(start, end, NUM_TIMES + 1)[:, None] - np.arange(num_frames)
    shares = np.diff(passed.clip(0, 1), axis=0) / (max(end - start, 1e-6) / NUM_TIMES)
    return np.tensordot(shares.astype(np.float32), motion, 1)
