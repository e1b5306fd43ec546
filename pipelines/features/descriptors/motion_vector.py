"""The motion half of `builtin`, which depends little on the position and size of an action.

Flow and edge histograms are computed once on a fine grid, and resampled to a crop around the
motion. So overlapping windows share their optical flow, although each has its own crop.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import partial, reduce
from itertools import batched, chain, product

import numpy as np

from pipelines.features.descriptors.flow_histograms import Flow, cell_motion
from pipelines.features.descriptors.motion_grid import (
    EDGES,
    MOTION,
    NUM_COLUMNS,
    NUM_DIRECTIONS,
    NUM_ROWS,
)
from pipelines.features.descriptors.motion_volume import volume_of
from pipelines.io.arrays import FloatArray, unit

FRAME_SIZE, FINE_GRID, NUM_TIMES = (120, 160), (24, 32), 8
fine_histograms = partial(cell_motion, grid=FINE_GRID, parameters=Flow(2, 1, 7, 5, 1.1))
# The crop has all but this fraction of the motion energy at each side, and a margin in fine cells.
TAIL_FRACTION, MARGIN, MIN_CROP_FRACTION = 0.05, 2, 0.25
# A block has the cells at the corners of a box of 1 time bin x `SPACING` x `SPACING` cells.
CORNERS, SPACING = np.array([*product((0, 1), repeat=3)]), 3
# Each of the 14 rows averages the pairs of corners with one offset; opposite offsets are redundant.
_OFFSETS = ((CORNERS - CORNERS[:, None]) @ (9, 3, 1)).ravel()
BY_OFFSET = np.stack([unit(offset == _OFFSETS) for offset in range(14)])
GRID = (2, 4, 4)  # Time bins, rows and columns of the first-order histograms of the crop.
NUM_FEATURES = 1376
ZERO_MOTION = np.zeros((*FINE_GRID, 2 * NUM_DIRECTIONS), np.float32)
# The `_peak` or `_sustained_speed` up to which a video is still, and from which its motion has
# full weight.
STILL_PEAK, MOVING_PEAK, PEAK_FRAMES = 4.0, 10.0, 4


def motion_vector(motion: Iterable[FloatArray], only_sustained: bool = False) -> FloatArray:
    """Describe the `fine_histograms` of consecutive frames.

    The vector has length 1, and fades to exactly 0 where the flow is no more than sensor noise.
    """
    peaks = [0.0]

    def measured() -> Iterator[FloatArray]:
        for steps in batched(motion, PEAK_FRAMES, strict=False):
            if not only_sustained:
                peaks.append(_peak(reduce(np.add, steps)) / PEAK_FRAMES)
            if len(steps) == PEAK_FRAMES:
                peaks.append(_sustained_speed(steps))
            yield from steps

    steps = measured()
    volume = volume_of(chain([next(steps, ZERO_MOTION)], steps), NUM_TIMES)
    if max(peaks) <= STILL_PEAK:
        return np.zeros(NUM_FEATURES, np.float32)
    volume = _cropped(volume)
    flow = volume[..., MOTION]
    # An edge's polarity depends on clothing and background, so opposite directions are merged.
    edges = np.add(*np.split(volume[..., EDGES], 2, axis=-1))
    blocks = [n for num, size in zip(GRID, flow.shape, strict=False) for n in (num, size // num)]
    grid = np.sqrt(flow.reshape(*blocks, NUM_DIRECTIONS).sum(axis=(1, 3, 5))).ravel()
    vector = unit(np.concatenate([*map(unit, (_cooccurrence(flow), _cooccurrence(edges), grid))]))
    return vector * np.float32(np.interp(max(peaks), (STILL_PEAK, MOVING_PEAK), (0, 1)))


def _peak(histograms: FloatArray) -> float:
    """Return the largest geometric mean of a cell's speed and its moving edges.

    Noise causes flow only where there is no texture. A maximum does not shrink with the subject.
    """
    sums = histograms.reshape(-1, NUM_DIRECTIONS) @ np.ones(NUM_DIRECTIONS, np.float32)
    return float(np.sqrt((sums[::2] * sums[1::2]).max()))


def _sustained_speed(steps: Sequence[FloatArray]) -> float:
    """Return the largest speed that a cell keeps in one direction throughout the steps.

    The flow of noise changes direction from frame to frame; that of a faint subject does not.
    """
    return float(reduce(np.minimum, steps)[..., MOTION].max())


def _cropped(volume: FloatArray) -> FloatArray:
    """Resample the region with most motion to (8, 12, 16, 16), keeping the frame's aspect ratio."""
    energy = volume[..., MOTION].sum(axis=(0, 3), dtype=np.float64) ** 2 + 1e-9
    spans = []
    for profile in (energy.sum(axis=1), energy.sum(axis=0)):
        cumulative = np.cumsum([0, *profile]) / profile.sum()
        tails = np.interp([TAIL_FRACTION, 1 - TAIL_FRACTION], cumulative, range(len(cumulative)))
        spans.append((tails + np.array([-MARGIN, MARGIN])) / len(profile))
    size = np.diff(spans).max().clip(MIN_CROP_FRACTION, 1)
    starts = (np.mean(spans, axis=1) - size / 2).clip(0, 1 - size)
    weights = []
    for start, num_fine, num in zip(starts, FINE_GRID, (NUM_ROWS, NUM_COLUMNS), strict=True):
        borders = num_fine * np.linspace(start, start + size, num + 1, dtype=np.float32)
        weights.append(np.diff((borders[:, None] - range(num_fine)).clip(0, 1), axis=0))
    down, right = (matrix.astype(np.float32) for matrix in weights)
    rows = down @ volume.reshape(NUM_TIMES, FINE_GRID[0], -1)
    return right @ rows.reshape(NUM_TIMES, NUM_ROWS, FINE_GRID[1], -1)


def _cooccurrence(volume: FloatArray) -> FloatArray:
    """Measure which directions occur next to which in space and time, anywhere in a volume.

    This is second-order pooling of blocks of Hellinger-normalised cells, with a matrix square root.
    """
    cells, (num_times, height, width, depth) = np.sqrt(volume), volume.shape
    corners = [
        cells[t : t + num_times - 1, y : y + height - SPACING, x : x + width - SPACING]
        for t, y, x in CORNERS * (1, SPACING, SPACING)
    ]
    blocks = np.concatenate(corners, axis=-1, dtype=np.float64).reshape(-1, len(CORNERS) * depth)
    values, vectors = np.linalg.eigh(blocks.T @ blocks)
    root = (vectors * np.sqrt(values.clip(0))) @ vectors.T
    pairs = root.reshape(len(CORNERS), depth, len(CORNERS), depth).swapaxes(1, 2)
    return np.asarray(BY_OFFSET @ pairs.reshape(-1, depth**2), np.float32).ravel()
