"""Dense point tracking at one pyramid level: sampling, descriptors and pruning.

- Tracks start on a dense grid, except in textureless regions and occupied grid cells.
- Points are (x, y) in px of the level and move by the flow at the nearest pixel.
- Each step adds the histograms of the surrounding patch to one of three temporal cells. A patch has
  2 x 2 spatial cells and is shifted to stay inside the image.
- Each descriptor type is L1-normalised and square-rooted (RootSIFT), then averaged over time.
- Static, erratic and camera-induced tracks are pruned with the authors' thresholds, in frame px.

Reference: Wang et al., IJCV 2013, section 3; Wang and Schmid, ICCV 2013, section 3.
"""

from collections.abc import Sequence
from typing import Any, NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from pipelines.features.flow.farneback import PATCH_PX, Level
from pipelines.features.trajectories.tracks import LENGTH, NUM_INFO, TrackBatch
from pipelines.io.arrays import BoolArray, FloatArray, GrayArray, IntArray
from pipelines.io.compiling import compiled, compiled_loops

# Integral orientation histograms with 33 bins, sliced by ``HOG``, ``HOF``, ``MBH_X``, ``MBH_Y``.
#
# - Column sums are accumulated in one top-to-bottom pass. A cell's histogram is the difference
#   between the sums at its lower and upper edge.
# - Fixed-point uint32 sums, in units of 1 / `UNITS`, keep these differences exact for any frame
#   size: overflow cancels as long as a cell's sum is below 2**32 / `UNITS`.
# - Orientations cover 360 degrees, clockwise from rightward. Bin k is centred on k * 45 degrees,
#   and each pixel votes for its two nearest bins with linear interpolation.

CountArray = NDArray[np.uint32]

NUM_ORIENTATIONS = 8
HOG = slice(0, 8)
HOF = slice(8, 17)
MBH_X = slice(17, 25)
MBH_Y = slice(25, 33)
NUM_BINS = 33
# NUM_BINS rounded up to whole SIMD vectors.
PADDED_BINS = 40

# Flow up to this magnitude in px votes for HOF's zero-motion bin, with weight 1.
STILL_PX = 0.4
UNITS = 2048.0
# Per-pixel limit that keeps the sum over a 16 x 16 cell below 2**32 / UNITS.
MAX_MAGNITUDE = 8000.0


class Polar(NamedTuple):
    """Vector field in polar form: magnitudes ``(H, W)`` and orientations in degrees, [0, 360)."""

    lengths: FloatArray
    degrees: FloatArray


def patch_histograms(image: GrayArray, field: FloatArray, points: FloatArray) -> FloatArray:
    """Compute HOG, HOF and MBH histograms of the patches around points ``(N, 2)``.

    `field` ``(H, W, 2)`` is camera-compensated flow in px. Returns ``(N, 4, 33)`` for the 2 x 2
    cells of each patch, left column first.
    """
    across, down = field[..., 0], field[..., 1]
    polars = (gradients(image), _polar(across, down), gradients(across), gradients(down))
    max_corner = np.array(image.shape[::-1]) - PATCH_PX
    corners = np.floor(points.astype(np.float64) - CELL_PX + 0.5).astype(np.int64)
    corners = np.clip(corners, 0, max_corner)
    order = np.argsort(corners[:, 1], kind="stable")
    cells = np.empty((len(points), NUM_CELLS, NUM_BINS), np.float32)
    _cell_histograms(
        tuple(polar.lengths for polar in polars),
        tuple(polar.degrees for polar in polars),
        corners,
        order,
        CELL_PX,
        cells,
    )
    return cells


def gradients(values: NDArray[Any]) -> Polar:
    """Return central differences (right - left, below - above) in polar form."""
    across = cv2.Sobel(values, cv2.CV_32F, 1, 0, ksize=1)
    down = cv2.Sobel(values, cv2.CV_32F, 0, 1, ksize=1)
    return _polar(across, down)


def _polar(across: NDArray[Any], down: NDArray[Any]) -> Polar:
    lengths, degrees = cv2.cartToPolar(across, down, angleInDegrees=True)
    return Polar(np.asarray(lengths, np.float32), np.asarray(degrees, np.float32))


@compiled_loops
def _cell_histograms(
    lengths: tuple[FloatArray, ...],
    degrees: tuple[FloatArray, ...],
    corners: IntArray,
    order: IntArray,
    cell_px: int,
    cells: FloatArray,
) -> None:
    """Compute the 2 x 2 cell histograms of the patches at `corners`, from integral histograms."""
    height, width = lengths[0].shape
    lower, upper = np.empty((4, width), np.uint32), np.empty((4, width), np.uint32)
    bins = np.empty((4, width), np.int32)
    columns = np.zeros(width * PADDED_BINS, np.uint32)
    before = np.zeros((width + 1) * PADDED_BINS, np.uint32)
    # Per patch (sorted by y): integral histograms of its left and right half at the last cell edge.
    sums = np.empty((len(corners), 2, PADDED_BINS), np.uint32)
    # For upper, middle and lower patch edges: the next patch (in `order`) that the scan will reach.
    edges = np.zeros(3, np.int64)
    for y in range(height + 1):
        is_summed = False
        for edge in range(3):
            while edges[edge] < len(order):
                position = edges[edge]
                i = order[position]
                if corners[i, 1] + edge * cell_px != y:
                    break
                if not is_summed:
                    _prefix_sums(columns, before)
                    is_summed = True
                edges[edge] += 1
                _finish_cells(edge, before, corners[i, 0], cell_px, sums[position], cells[i])
        if y == height or edges[2] == len(order):
            break
        for kind in range(4):
            still = np.float32(STILL_PX if kind == 1 else -1)
            _split_votes(
                lengths[kind][y], degrees[kind][y], still, lower[kind], upper[kind], bins[kind]
            )
        for kind in range(4):
            first = 8 * kind + (1 if kind > 1 else 0)
            _vote(lower[kind], upper[kind], bins[kind], first, columns)


@compiled_loops
def _finish_cells(
    edge: int,
    before: CountArray,
    left: int,
    cell_px: int,
    sums: CountArray,
    cells: FloatArray,
) -> None:
    """Compute the histograms of the two cells above a patch's middle (1) or lower (2) `edge`.

    At the upper edge (0), only store the integral histograms in `sums`.
    """
    size = np.uint64(cell_px * PADDED_BINS)
    for side in range(2):
        start, side_sums = np.uint64(left * PADDED_BINS) + np.uint64(side) * size, sums[side]
        end = start + size
        if edge > 0:
            cell = cells[2 * side + edge - 1]
            for k in range(np.uint64(NUM_BINS)):
                # numba subtracts in 64 bits; cast back so that uint32 overflow cancels.
                total = np.uint32(before[end + k] - before[start + k] - side_sums[k])
                cell[k] = np.float32(total) * np.float32(1 / UNITS)
        if edge < 2:
            for k in range(np.uint64(PADDED_BINS)):
                side_sums[k] = before[end + k] - before[start + k]


@compiled_loops
def _split_votes(
    lengths: FloatArray,
    degrees: FloatArray,
    still: np.float32,
    lower: CountArray,
    upper: CountArray,
    bins: NDArray[np.int32],
) -> None:
    """Split each magnitude between two orientation bins; tiny flow goes to HOF's zero bin."""
    per_bin = np.float32(NUM_ORIENTATIONS / 360.0)
    units, limit = np.float32(UNITS), np.float32(MAX_MAGNITUDE)
    for x in range(len(lengths)):
        size, position = lengths[x], degrees[x] * per_bin
        low = np.int32(position)
        amount = (size if size < limit else limit) * units
        # Subtract after truncating, so that the two votes sum exactly to the pixel's total.
        second = np.int32(amount * (position - np.float32(low)))
        first = np.int32(amount) - second
        is_still = size <= still
        lower[x] = np.int32(UNITS) if is_still else first
        upper[x] = np.int32(0) if is_still else second
        bins[x] = np.int32(NUM_ORIENTATIONS) if is_still else low & np.int32(7)


@compiled_loops
def _vote(
    lower: CountArray,
    upper: CountArray,
    bins: NDArray[np.int32],
    first: int,
    columns: CountArray,
) -> None:
    offset = np.uint64(first)
    for x in range(np.uint64(len(bins))):
        low = np.uint64(bins[x])
        columns[offset + low] += lower[x]
        columns[offset + ((low + np.uint64(1)) & np.uint64(7))] += upper[x]
        offset += np.uint64(PADDED_BINS)


@compiled_loops
def _prefix_sums(columns: CountArray, out: CountArray) -> None:
    """Sum the per-column histograms from left to right, giving a row of the integral histogram."""
    for k in range(np.uint64(len(columns))):
        out[k + np.uint64(PADDED_BINS)] = out[k] + columns[k]


# Size of the corner detector's neighbourhood and Sobel kernel, in px.
BLOCK_PX = 3

NUM_TEMPORAL_CELLS = 3
CELL_PX = PATCH_PX // 2
NUM_CELLS = 4
# Added to each bin's sum, so that a patch without any motion has a flat histogram.
EPSILON = 0.05
# Number of histogram bins of HOG, HOF, MBHx and MBHy.
BINS_PER_KIND = np.array([8, 9, 8, 8])

# A track is static if its standard deviation is below this in both x and y.
MIN_STD_PX = 3.0**0.5
# A track is erratic if a standard deviation exceeds MAX_STD_PX, or one step exceeds both
# MAX_STEP_PX and MAX_STEP_SHARE of the track's length.
MAX_STD_PX = 50.0
MAX_STEP_PX = 20.0
MAX_STEP_SHARE = 0.7
# A track is due to camera motion if no camera-compensated step is longer than this.
MAX_CAMERA_STEP_PX = 1.0

# Upper limit of the info columns relative_x, relative_y and relative_time.
MAX_RELATIVE_POSITION = 0.999


def new_points(image: GrayArray, tracked: FloatArray, stride_px: int, quality: float) -> FloatArray:
    """Sample new points ``(M, 2)`` at the centres of textured, unoccupied grid cells, row-major.

    `tracked` ``(N, 2)`` holds the positions of active tracks. `quality` is the corner threshold
    relative to the image's strongest response (IJCV 2013, Equation 1).
    """
    corners = cv2.cornerMinEigenVal(image, BLOCK_PX, ksize=BLOCK_PX)
    threshold = float(np.float32(corners.max() * quality))
    return _grid(np.asarray(corners, np.float32), threshold, tracked, stride_px)


# numba's cache only notices changes to this file, so constants from other modules must come from
# arguments or array shapes.
@compiled()
def _grid(corners: FloatArray, threshold: float, tracked: FloatArray, stride: int) -> FloatArray:
    num_rows, num_columns = corners.shape[0] // stride, corners.shape[1] // stride
    taken = np.zeros((num_rows, num_columns), np.bool_)
    for i in range(len(tracked)):
        column, row = int(tracked[i, 0] // stride), int(tracked[i, 1] // stride)
        if 0 <= row < num_rows and 0 <= column < num_columns:
            taken[row, column] = True
    points = np.empty((num_rows * num_columns, 2), np.float32)
    count = 0
    for row in range(num_rows):
        for column in range(num_columns):
            x, y = column * stride + stride // 2, row * stride + stride // 2
            if not taken[row, column] and corners[y, x] > threshold:
                points[count, 0], points[count, 1] = x, y
                count += 1
    return points[:count].copy()


class FinishedTracks(NamedTuple):
    """Tracks that reached `LENGTH` steps, with coordinates in px of their pyramid level."""

    points: FloatArray  # Shape ``(N, LENGTH + 1, 2)``.
    steps: FloatArray  # Camera-compensated displacements, ``(N, LENGTH, 2)``.
    # Shape ``(N, 3, 132)``: for 3 temporal cells, the HOG, HOF, MBHx and MBHy of 4 spatial cells.
    histograms: FloatArray


class TrackTable:
    """Active tracks of one pyramid level."""

    def __init__(self) -> None:
        # The arrays have spare capacity; only the first `_count` rows are in use.
        self._count = 0
        self._points: FloatArray = np.empty((0, LENGTH + 1, 2), np.float32)
        self._steps: FloatArray = np.empty((0, LENGTH, 2), np.float32)
        cells = (0, NUM_TEMPORAL_CELLS, NUM_CELLS * NUM_BINS)
        self._histograms: FloatArray = np.empty(cells, np.float32)
        self._ages: IntArray = np.empty(0, np.int64)

    def __len__(self) -> int:
        return self._count

    def positions(self) -> FloatArray:
        rows = np.arange(self._count)
        return self._points[rows, self._ages[rows]]

    def start(self, points: FloatArray) -> None:
        new = slice(self._count, self._count + len(points))
        if new.stop > len(self._ages):
            more = new.stop + new.stop // 2 - len(self._ages)
            self._points, self._steps, self._histograms = (
                np.concatenate([array, np.empty((more, *array.shape[1:]), np.float32)])
                for array in (self._points, self._steps, self._histograms)
            )
            self._ages = np.concatenate([self._ages, np.empty(more, np.int64)])
        self._points[new, 0], self._histograms[new], self._ages[new] = points, 0, 0
        self._count = new.stop

    def advance(self, field: FloatArray, steady: FloatArray, patches: FloatArray) -> FinishedTracks:
        """Advance every track by one frame, then remove and return the finished ones.

        `field` (H, W, 2) is the flow that moves the points. `steady` is the camera-compensated
        flow, recorded as the steps. `patches` holds the `patch_histograms` at the current
        positions.
        """
        arrays, ages = (self._points, self._steps, self._histograms), self._ages[: self._count]
        _advance(*arrays, ages, field, steady, patches, BINS_PER_KIND)
        is_finished = np.flatnonzero(ages == LENGTH)
        finished = FinishedTracks(*(array[is_finished] for array in arrays))
        alive = _alive(ages, LENGTH)
        self._count = len(alive)
        moved = np.flatnonzero(alive != np.arange(self._count))
        for array in (*arrays, self._ages):
            array[moved] = array[alive[moved]]
        return finished


@compiled()
def _advance(
    points: FloatArray,
    steps: FloatArray,
    histograms: FloatArray,
    ages: IntArray,
    field: FloatArray,
    steady: FloatArray,
    patches: FloatArray,
    bins: IntArray,
) -> None:
    height, width = field.shape[:2]
    buffers = np.empty((2, histograms.shape[2]), np.float32)
    steps_per_cell = steps.shape[1] // NUM_TEMPORAL_CELLS
    for i in range(len(ages)):
        age = ages[i]
        x, y = points[i, age, 0], points[i, age, 1]
        column = min(max(int(np.floor(x + 0.5)), 0), width - 1)
        row = min(max(int(np.floor(y + 0.5)), 0), height - 1)
        cell = histograms[i, age // steps_per_cell]
        _describe(patches[i], bins, np.float32(steps_per_cell), buffers[0], buffers[1], cell)
        steps[i, age] = steady[row, column]
        x, y = x + field[row, column, 0], y + field[row, column, 1]
        points[i, age + 1, 0], points[i, age + 1, 1] = x, y
        ages[i] = age + 1 if 0 < x < width and 0 < y < height else -1


@compiled_loops
def _describe(
    patch: FloatArray,
    bins: IntArray,
    steps_per_cell: np.float32,
    sums: FloatArray,
    totals: FloatArray,
    histogram: FloatArray,
) -> None:
    """RootSIFT-normalise a patch's HOG, HOF and MBH; add them to the track's mean `histogram`."""
    first = 0
    index = 0
    for kind in range(len(bins)):
        total = np.float32(0)
        start = index
        for cell in range(NUM_CELLS):
            for k in range(first, first + bins[kind]):
                sums[index] = patch[cell, k] + np.float32(EPSILON)
                total += sums[index]
                index += 1
        totals[start:index] = total
        first += bins[kind]
    for k in range(len(histogram)):
        histogram[k] += np.sqrt(sums[k] / totals[k]) / steps_per_cell


@compiled()
def _alive(ages: IntArray, length: int) -> IntArray:
    """Return the indices of active tracks; the last ones take the positions of those that ended."""
    indices = np.arange(len(ages))
    count = len(ages)
    i = 0
    while i < count:
        if 0 <= ages[indices[i]] < length:
            i += 1
        else:
            count -= 1
            indices[i] = indices[count]
    return indices[:count]


def select_tracks(
    by_level: Sequence[FinishedTracks],
    levels: Sequence[Level],
    frame: Level,
    last_frame: int,
    num_frames: int | None,
) -> TrackBatch:
    """Prune static, erratic and camera-induced tracks, and compute the descriptors of the rest.

    `by_level` holds, for each of `levels`, the tracks that ended in `last_frame`. `frame` is the
    full-resolution level. `num_frames` is None if the video's length is unknown.
    """
    tracks = FinishedTracks(*map(np.concatenate, zip(*by_level, strict=True)))
    counts = [len(finished.points) for finished in by_level]
    scales = np.repeat(np.array([level.scale for level in levels], np.float32), counts)
    points = tracks.points * scales[:, None, None]
    is_valid = _is_valid(points, tracks.steps * scales[:, None, None])
    points = points[is_valid]
    info = np.empty((len(points), NUM_INFO), np.float32)
    mean = points.mean(axis=1)
    info[:, 0] = last_frame
    info[:, 1:3] = mean
    info[:, 3:5] = points.std(axis=1)
    info[:, 5] = _lengths(np.diff(points, axis=1)).sum(axis=1)
    info[:, 6] = scales[is_valid]
    info[:, 7] = np.clip(mean[:, 0] / frame.width, 0, MAX_RELATIVE_POSITION)
    info[:, 8] = np.clip(mean[:, 1] / frame.height, 0, MAX_RELATIVE_POSITION)
    middle = last_frame - LENGTH / 2
    info[:, 9] = np.nan if num_frames is None else min(middle / num_frames, MAX_RELATIVE_POSITION)
    descriptors = _descriptors(tracks.steps[is_valid], tracks.histograms[is_valid])
    return TrackBatch(info, descriptors, points)


def _is_valid(points: FloatArray, steps: FloatArray) -> BoolArray:
    """Return which tracks ``(N, 16, 2)`` survive pruning, given compensated steps in frame px."""
    spread = points.std(axis=1)
    moves = _lengths(np.diff(points, axis=1))
    longest = moves.max(axis=1)
    is_static = (spread < MIN_STD_PX).all(axis=1)
    is_erratic = (spread > MAX_STD_PX).any(axis=1)
    is_jump = (longest > MAX_STEP_PX) & (longest > MAX_STEP_SHARE * moves.sum(axis=1))
    is_camera = _lengths(steps).max(axis=1) <= MAX_CAMERA_STEP_PX
    return np.asarray(~(is_static | is_erratic | is_jump | is_camera), np.bool_)


def _descriptors(steps: FloatArray, histograms: FloatArray) -> FloatArray:
    """Concatenate the normalised trajectory shape, HOG, HOF, MBHx and MBHy into (N, 426)."""
    shape = steps / _lengths(steps).sum(axis=1)[:, None, None]
    kinds = np.split(histograms, np.cumsum(BINS_PER_KIND * NUM_CELLS)[:-1], axis=2)
    flat = [values.reshape(len(steps), np.prod(values.shape[1:])) for values in (shape, *kinds)]
    return np.asarray(np.concatenate(flat, axis=1), np.float32)


def _lengths(vectors: FloatArray) -> FloatArray:
    return np.asarray(np.hypot(vectors[..., 0], vectors[..., 1]), np.float32)
