"""The motion volume of a clip: flow and edge histograms on a space-time grid.

The interval from the first to the last motion is resampled to a fixed number of time bins, so that
slow and fast performances of an action are aligned.
"""

import math
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from itertools import chain
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from pipelines.features.descriptors.flow_histograms import cell_motion
from pipelines.features.descriptors.motion_grid import MOTION, NUM_TIMES, SHAPE
from pipelines.io.arrays import FloatArray
from pipelines.io.threads import in_chunks, in_order
from pipelines.settings.values import MOTION_HEIGHT
from pipelines.video.container import video_seconds
from pipelines.video.decoding import VideoReader, grey

FRAMES_PER_SECOND = 15.0
# Faster videos keep more than FRAMES_PER_SECOND, so that each time bin still gets a frame.
FAST = 60.0
# Range of frame rates after subsampling videos of 10 to 60 frames per second.
USUAL_FPS = (10.0, 22.5)
# Minimum number of sampled frames in which an action is recognisable.
LEAST_FRAMES = 4
# Frame pairs per batch.
CHUNK = 16
# Beyond this many frames (about 4 minutes), consecutive histograms are averaged; sooner on a
# finer grid, so that they take the same memory.
MAX_STEPS = 4096
# Fraction of a clip's total flow magnitude that is trimmed from its start and from its end.
STILL_SHARE = 0.03


def sampling_fps(fps: float, seconds: float) -> float:
    """Return the target frame rate for a video or window of this duration.

    >>> sampling_fps(30, 2), sampling_fps(500, 2), sampling_fps(500, 0.2)
    (15.0, 15.0, 120.0)
    """
    if fps <= FAST:
        return FRAMES_PER_SECOND
    return max(FRAMES_PER_SECOND, NUM_TIMES / max(seconds, 1 / fps))


def usual_fps(fps: float) -> float:
    """Return the frame rate that converts flow to speed, clipped to `USUAL_FPS`.

    Time-lapse and high-speed videos are thereby treated as if played at a normal rate.
    """
    return float(np.clip(fps, *USUAL_FPS))


def are_few_frames(fps: float, seconds: float) -> bool:
    """Return whether a video or window has too few sampled frames to show an action."""
    return seconds * min(fps, sampling_fps(fps, seconds)) < LEAST_FRAMES


def frame_size(height: int) -> tuple[int, int]:
    return height, height * 4 // 3


def open_motion(
    path: Path, size: tuple[int, int], part_seconds: float | None = None
) -> VideoReader:
    """Open a video for optical flow; `part_seconds` is the length of a sliding window, if any."""
    reader = VideoReader(path, size, FRAMES_PER_SECOND)
    if reader.recorded_fps > FAST:
        reader.thin(sampling_fps(reader.recorded_fps, part_seconds or video_seconds(path)))
    return reader


def read_motion(path: Path, height: int = MOTION_HEIGHT) -> FloatArray:
    with open_motion(path, frame_size(height)) as reader:
        return volume_of(motion_between(reader, usual_fps(reader.fps)))


def motion_volume(frames: Iterable[NDArray[np.uint8]], fps: float) -> FloatArray:
    """Return mean flow (px per second) and edge (grey levels per px) histograms of `SHAPE`.

    Needs at least two RGB frames of shape (120, 160, 3) or (60, 80, 3).
    """
    return volume_of(motion_between(frames, fps))


def motion_between(
    frames: Iterable[NDArray[np.uint8]],
    fps: float,
    num_threads: int = 1,
    histograms: Callable[..., FloatArray] = cell_motion,
) -> Iterator[FloatArray]:
    """Yield histograms (12, 16, 16) for each pair of consecutive RGB or grey frames.

    With several threads, decoding overlaps with the computation.
    """
    greys = (frame if frame.ndim == 2 else grey(frame) for frame in frames)
    chunks = map(np.stack, in_chunks(greys, CHUNK, num_shared=1))
    compute = partial(histograms, fps=fps)
    motion = (
        map(compute, chunks) if num_threads == 1 else in_order(compute, chunks, num_threads - 1)
    )
    return chain.from_iterable(motion)


def volume_of(motion: Iterable[FloatArray], num_times: int = NUM_TIMES) -> FloatArray:
    return _retimed(_steps(motion), num_times)


def _steps(motion: Iterable[FloatArray]) -> FloatArray:
    """Stack per-frame histograms, averaging runs of 2, 4, 8, ... to stay below `MAX_STEPS`."""
    steps: list[FloatArray] = []
    pending: list[FloatArray] = []
    num_frames = 1
    for histograms in motion:
        pending.append(histograms)
        if len(pending) < num_frames:
            continue
        steps.append(histograms if num_frames == 1 else np.mean(pending, axis=0, dtype=np.float32))
        pending.clear()
        if len(steps) * histograms.size == MAX_STEPS * math.prod(SHAPE[1:]):
            steps = [*np.stack(steps).reshape(-1, 2, *histograms.shape).mean(axis=1)]
            num_frames *= 2
    return np.stack(steps)


def _retimed(motion: FloatArray, num_times: int = NUM_TIMES) -> FloatArray:
    """Resample histograms (T, rows, columns, 16) to equal time bins of the interval with motion."""
    num_frames = len(motion)
    amount = np.concatenate(
        [[0], np.cumsum(motion[..., MOTION].sum(axis=(1, 2, 3), dtype=np.float64))]
    )
    start, end = 0.0, float(num_frames)
    if amount[-1] > 0:
        limits = np.array([STILL_SHARE, 1 - STILL_SHARE]) * amount[-1]
        start, end = np.interp(limits, amount, np.arange(num_frames + 1)).tolist()
    # Each frame pair is weighted by its overlap with the time bin.
    offsets = np.linspace(start, end, num_times + 1)[:, None] - np.arange(num_frames)
    weights = np.diff(offsets.clip(0, 1), axis=0) / (max(end - start, 1e-6) / num_times)
    return np.tensordot(weights.astype(np.float32), motion, 1)
