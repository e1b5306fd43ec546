"""The motion around a moment of a recording, and that of a whole event, as numbers.

Motion between frames is added up in steps of a fifth of a second, around the place where most of it
is, so that the same event looks the same all over the picture. A moment is described by the mean
motion in longer and shorter windows around it, an event by that in equal parts of its time.

T steps, S columns of a step's summary, W windows, F features.
"""

import math
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import TypeVar

import numpy as np
from numpy.typing import NDArray

from pipelines.features.flow_histograms import NUM_COLUMNS, NUM_ROWS
from pipelines.features.motion_volume import (
    EDGES,
    MIRRORED,
    MOTION,
    motion_between,
    usual_fps,
)
from pipelines.io.arrays import DoubleArray, FloatArray
from pipelines.video.decoding import FrameArray, TimedFrame

Step = TypeVar("Step")

STEP_SECONDS = 0.2
# So much of a recording is summed up at a time.
BLOCK_STEPS = 1500
# Middle and length of the windows around a moment, in seconds from it.
WINDOWS = (
    (0.0, 0.6),
    (0.0, 1.0),
    (0.0, 2.2),
    (0.0, 4.2),
    (-1.0, 1.0),
    (1.0, 1.0),
    (-2.2, 1.4),
    (2.2, 1.4),
)
# Parts of an event.
NUM_PARTS = 4
# The place of most motion is that within so many steps.
STEADY_STEPS = 5
# Around it: rows and columns of places, and their size in cells.
PLACES, PLACE_CELLS = (4, 6), (2.5, 2.0)
# Directions of motion and of edges in the whole picture, then at each place.
SHAPES = ((1, 1, 8), (1, 1, 8), (*PLACES, 8), (*PLACES, 8))
SIZES = [int(np.prod(shape)) for shape in SHAPES]
NUM_SUMMARY = sum(SIZES)
# So many steps on either side of a moment have a part in its description.
CONTEXT = STEADY_STEPS + max(round((abs(at) + size / 2) / STEP_SECONDS) for at, size in WINDOWS) + 1


def timed_motion(
    shown: Iterable[TimedFrame], fps: float, num_threads: int = 1
) -> Iterator[tuple[float, FloatArray]]:
    """Motion that leads to each frame but the first, and the frame's time."""
    times: deque[float] = deque()

    def frames() -> Iterator[FrameArray]:
        for seconds, pixels in shown:
            times.append(seconds)
            yield pixels

    for motion in motion_between(frames(), usual_fps(fps), num_threads):
        times.popleft()
        yield times[0], motion


def step_of(seconds: float) -> int:
    """The step of a frame; one at the border of two steps shows what moved in the first."""
    return max(0, math.ceil(seconds / STEP_SECONDS - 1e-6) - 1)


def summaries(steps: FloatArray) -> FloatArray:
    """Motion and edges by direction, in all and around the place of most motion, (T, S).

    `steps` are (T, 12, 16, 16).
    """
    motion, edges = steps[..., MOTION], steps[..., EDGES]
    amount = motion.sum(axis=3, dtype=np.float64)
    total = _steady(amount.sum(axis=(1, 2))) + 1e-3
    row = _steady((amount.sum(axis=2) * np.arange(NUM_ROWS)).sum(axis=1)) / total
    column = _steady((amount.sum(axis=1) * np.arange(NUM_COLUMNS)).sum(axis=1)) / total
    parts = [
        motion.mean(axis=(1, 2)),
        edges.mean(axis=(1, 2)),
        _around(motion, row, column),
        _around(edges, row, column),
    ]
    flat = [part.reshape(len(steps), -1) for part in parts]
    return np.concatenate(flat, axis=1, dtype=np.float32)


def summary_blocks(
    steps: Iterable[Step], size: int, summarise: Callable[[Sequence[Step]], FloatArray]
) -> Iterator[FloatArray]:
    """Summaries (..., T, S) of a long recording, `size` steps at a time.

    `summarise` gets the steps around them too, which `summaries` needs.
    """
    waiting: list[Step] = []
    # Steps of those waiting that have been summed up.
    done = 0
    for step in steps:
        waiting.append(step)
        if len(waiting) == done + size + STEADY_STEPS:
            yield summarise(waiting)[..., done : done + size, :]
            kept = min(done + size, STEADY_STEPS)
            del waiting[: done + size - kept]
            done = kept
    if len(waiting) > done:
        yield summarise(waiting)[..., done:, :]


def _steady(values: DoubleArray) -> DoubleArray:
    """Means over the steps around each one."""
    size = 2 * STEADY_STEPS + 1
    return np.convolve(np.pad(values, STEADY_STEPS, "edge"), np.ones(size) / size, "valid")


def _around(cells: FloatArray, row: DoubleArray, column: DoubleArray) -> FloatArray:
    """Sums over places around a centre, (T, 4, 6, 8); a cell between two places counts for both."""
    by_row = _shares(NUM_ROWS, row, PLACES[0], PLACE_CELLS[0])
    by_column = _shares(NUM_COLUMNS, column, PLACES[1], PLACE_CELLS[1])
    # As products of matrices they take a tenth of einsum's time.
    num = len(cells)
    rows = by_row.transpose(0, 2, 1) @ cells.reshape(num, NUM_ROWS, -1)
    rows = rows.reshape(num, PLACES[0], NUM_COLUMNS, -1)
    return np.asarray(by_column.transpose(0, 2, 1)[:, None] @ rows, np.float32)


def _shares(num_cells: int, centre: DoubleArray, num_places: int, size: float) -> FloatArray:
    """How much of each cell belongs to each place, (T, cells, places)."""
    at = (np.arange(num_cells) - centre[:, None]) / size + (num_places - 1) / 2
    return np.asarray((1 - np.abs(at[:, :, None] - np.arange(num_places))).clip(0), np.float32)


def window_means(columns: FloatArray, starts: DoubleArray, ends: DoubleArray) -> FloatArray:
    """Means (N, W, C) of columns (T, C) from and to steps (N, W), which need not be whole."""
    num = len(columns)
    total = np.concatenate([np.zeros((1, columns.shape[1])), np.cumsum(columns, 0, np.float64)])
    # At least the step in which a window begins, or the last one.
    starts = starts.clip(0, num - 1)
    ends = ends.clip(np.minimum(starts + 1, num), num)

    def up_to(places: DoubleArray) -> DoubleArray:
        whole = np.minimum(places.astype(np.int64), num - 1)
        part = (places - whole)[..., None]
        return np.asarray(total[whole] * (1 - part) + total[whole + 1] * part, np.float64)

    return np.asarray((up_to(ends) - up_to(starts)) / (ends - starts)[..., None], np.float32)


def motion_features(means: FloatArray) -> FloatArray:
    """Roots (N, F) of the mean motion in some windows, (N, W, S), in the order of `parts_of`."""
    parts = np.split(np.sqrt(means.clip(0)), np.cumsum(SIZES)[:-1], axis=2)
    return np.concatenate([part.reshape(len(means), -1) for part in parts], axis=1)


def parts_of(features: FloatArray) -> list[FloatArray]:
    """Split features (N, F) into an array for each of SHAPES and each window."""
    sizes = [size for size in SIZES for _ in range(features.shape[1] // NUM_SUMMARY)]
    return np.split(features, np.cumsum(sizes)[:-1], axis=1)


def mirrored(num_features: int) -> NDArray[np.int64]:
    """Feature f of a mirrored recording is feature mirrored[f] of the recording."""
    num_windows = num_features // NUM_SUMMARY
    places, first = [], 0
    for shape, size in zip(SHAPES, SIZES, strict=True):
        flipped = np.arange(size).reshape(shape)[:, ::-1][..., MIRRORED[: shape[2]]].ravel()
        for _ in range(num_windows):
            places.append(first + flipped)
            first += size
    return np.concatenate(places)
