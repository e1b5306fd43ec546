"""Motion features of recordings, per time step and averaged over temporal windows.

Flow histograms are averaged in each time step and pooled on a grid centred on the motion's
centroid, which makes them invariant to translation. A time step is described by windows of several
lengths around it, and an event by equal parts of its duration.

Shapes: T time steps, S per-step features, W windows, F window features.
"""

import math
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence

import numpy as np
from numpy.typing import NDArray

from pipelines.features.descriptors.flow_histograms import cell_motion
from pipelines.features.descriptors.motion_grid import (
    EDGES,
    MIRRORED,
    MOTION,
    NUM_COLUMNS,
    NUM_ROWS,
)
from pipelines.features.descriptors.motion_volume import motion_between, usual_fps
from pipelines.io.arrays import DoubleArray, FloatArray
from pipelines.video.decoding import FrameArray, TimedFrame

# Rounding errors up to this fraction of a step do not move a frame across a boundary.
STEP_TOLERANCE = 1e-6
# Time steps processed per block.
BLOCK_STEPS = 1500
# Centre and length of each window, in steps relative to the time step.
WINDOWS = ((0, 3), (0, 5), (0, 11), (0, 21), (-5, 5), (5, 5), (-11, 7), (11, 7))
# Temporal bins per event.
NUM_PARTS = 4
# The motion's centroid is smoothed over this many steps on each side.
STEADY_STEPS = 5
# Rows and columns of the grid centred on the motion, and its bin size in flow histogram cells.
CENTRED_GRID, BIN_CELLS = (4, 6), (2.5, 2.0)
# Shapes of the flow and edge histograms: of the full frame, then of the motion-centred grid.
SHAPES = ((1, 1, 8), (1, 1, 8), (*CENTRED_GRID, 8), (*CENTRED_GRID, 8))
SIZES = [int(np.prod(shape)) for shape in SHAPES]
NUM_SUMMARY = sum(SIZES)
# Number of neighbouring steps, on each side, that affect a time step's features.
CONTEXT = STEADY_STEPS + max(math.ceil(abs(at) + size / 2) for at, size in WINDOWS)


def timed_motion(
    timed_frames: Iterable[TimedFrame],
    fps: float,
    num_threads: int = 1,
    histograms: Callable[..., FloatArray] = cell_motion,
) -> Iterator[tuple[float, FloatArray]]:
    """Yield the time and the histograms of each frame but the first."""
    times: deque[float] = deque()

    def frames() -> Iterator[FrameArray]:
        for seconds, pixels in timed_frames:
            times.append(seconds)
            yield pixels

    for motion in motion_between(frames(), usual_fps(fps), num_threads, histograms):
        times.popleft()
        yield times[0], motion


def step_of(seconds: float, step_seconds: float) -> int:
    """Return a frame's time step. A frame on a boundary belongs to the earlier step."""
    return max(0, math.ceil(seconds / step_seconds - STEP_TOLERANCE) - 1)


def summaries(steps: FloatArray) -> FloatArray:
    """Convert histograms (T, 12, 16, 16) to per-step features (T, S), laid out as `SHAPES`."""
    motion, edges = steps[..., MOTION], steps[..., EDGES]
    amount = motion.sum(axis=3, dtype=np.float64)
    total = _smooth(amount.sum(axis=(1, 2))) + 1e-3
    row = _smooth((amount.sum(axis=2) * np.arange(NUM_ROWS)).sum(axis=1)) / total
    column = _smooth((amount.sum(axis=1) * np.arange(NUM_COLUMNS)).sum(axis=1)) / total
    parts = [
        motion.mean(axis=(1, 2)),
        edges.mean(axis=(1, 2)),
        _around(motion, row, column),
        _around(edges, row, column),
    ]
    flat = [part.reshape(len(steps), -1) for part in parts]
    return np.concatenate(flat, axis=1, dtype=np.float32)


def feature_blocks[Step](
    steps: Iterable[Step], size: int, summarise: Callable[[Sequence[Step]], NDArray[np.void]]
) -> Iterator[NDArray[np.void]]:
    """Yield per-step features (..., T) of a long recording in blocks of `size` steps.

    `summarise` also receives `STEADY_STEPS` of context on each side, for smoothing the centroid.
    """
    pending: list[Step] = []
    # Number of leading steps in the buffer that are only context.
    done = 0
    for step in steps:
        pending.append(step)
        if len(pending) == done + size + STEADY_STEPS:
            yield summarise(pending)[..., done : done + size]
            num_context = min(done + size, STEADY_STEPS)
            del pending[: done + size - num_context]
            done = num_context
    if len(pending) > done:
        yield summarise(pending)[..., done:]


def _smooth(values: DoubleArray) -> DoubleArray:
    size = 2 * STEADY_STEPS + 1
    return np.convolve(np.pad(values, STEADY_STEPS, "edge"), np.ones(size) / size, "valid")


def _around(cells: FloatArray, row: DoubleArray, column: DoubleArray) -> FloatArray:
    """Pool histograms bilinearly on a grid centred at (row, column); shape (T, 4, 6, 8)."""
    by_row = _bin_weights(NUM_ROWS, row, CENTRED_GRID[0], BIN_CELLS[0])
    by_column = _bin_weights(NUM_COLUMNS, column, CENTRED_GRID[1], BIN_CELLS[1])
    # Matrix products are ten times faster than einsum here.
    num = len(cells)
    rows = by_row.transpose(0, 2, 1) @ cells.reshape(num, NUM_ROWS, -1)
    rows = rows.reshape(num, CENTRED_GRID[0], NUM_COLUMNS, -1)
    return np.asarray(by_column.transpose(0, 2, 1)[:, None] @ rows, np.float32)


def _bin_weights(num_cells: int, centre: DoubleArray, num_bins: int, size: float) -> FloatArray:
    """Return linear interpolation weights, (T, cells, bins)."""
    at = (np.arange(num_cells) - centre[:, None]) / size + (num_bins - 1) / 2
    return np.asarray((1 - np.abs(at[:, :, None] - np.arange(num_bins))).clip(0), np.float32)


def window_means(columns: FloatArray, starts: DoubleArray, ends: DoubleArray) -> FloatArray:
    """Average columns (T, C) between fractional steps (N, W); shape (N, W, C)."""
    num = len(columns)
    total = np.concatenate([np.zeros((1, columns.shape[1])), np.cumsum(columns, 0, np.float64)])
    # Each window covers at least one step inside the recording.
    starts = starts.clip(0, num - 1)
    ends = ends.clip(np.minimum(starts + 1, num), num)

    def up_to(positions: DoubleArray) -> DoubleArray:
        whole = np.minimum(positions.astype(np.int64), num - 1)
        part = (positions - whole)[..., None]
        return np.asarray(total[whole] * (1 - part) + total[whole + 1] * part, np.float64)

    return np.asarray((up_to(ends) - up_to(starts)) / (ends - starts)[..., None], np.float32)


def motion_features(means: FloatArray) -> FloatArray:
    """Flatten the square roots of window means (N, W, S) to (N, F), ordered as `parts_of`."""
    parts = np.split(np.sqrt(means.clip(0)), np.cumsum(SIZES)[:-1], axis=2)
    return np.concatenate([part.reshape(len(means), -1) for part in parts], axis=1)


def parts_of(features: FloatArray) -> list[FloatArray]:
    """Split features (N, F) into one array per histogram type (`SHAPES`) and temporal window."""
    sizes = [size for size in SIZES for _ in range(features.shape[1] // NUM_SUMMARY)]
    return np.split(features, np.cumsum(sizes)[:-1], axis=1)


def mirrored(num_features: int) -> NDArray[np.int64]:
    """Return the permutation of the features under a horizontal flip."""
    num_windows = num_features // NUM_SUMMARY
    indices, first = [], 0
    for shape, size in zip(SHAPES, SIZES, strict=True):
        flipped = np.arange(size).reshape(shape)[:, ::-1][..., MIRRORED[: shape[2]]].ravel()
        for _ in range(num_windows):
            indices.append(first + flipped)
            first += size
    return np.concatenate(indices)
