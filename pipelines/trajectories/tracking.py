"""The tracks of one level: where they start, how they move, and which are kept.

- Tracks start on a dense grid, but not in textureless places and cells that hold one already.
- A point is (x, y) in px of the level; the flow at a point is that of the nearest pixel.
- At each step a track adds the histograms of the patch around its point to one of three
  temporal cells. A patch has 2 x 2 cells and is moved into the image where it would leave it.
- The cells' histograms of one kind are divided by their common sum and square-rooted before
  they are averaged over time (RootSIFT).
- Static, erratic and camera tracks are left out. Thresholds are the authors', in px of the frame.

Reference: Wang et al., IJCV 2013, section 3; Wang and Schmid, ICCV 2013, section 3.
"""

from collections.abc import Sequence
from typing import Any, NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from pipelines.io.arrays import BoolArray, FloatArray, GrayArray, IntArray
from pipelines.io.compiling import compiled, compiled_loops
from pipelines.trajectories.farneback import PATCH_PX, Level
from pipelines.trajectories.tracks import LENGTH, NUM_INFO, TrackBatch

# Orientation histograms of patches, 33 bins at ``HOG``, ``HOF``, ``MBH_X`` and ``MBH_Y``.
#
# - A frame is added up once from top to bottom, for every column by itself. What a cell holds is
#   the difference of its columns' sums at its lower and upper edge.
# - Whole numbers, in units of 1 / `UNITS`, make these differences exact however large the frame:
#   the sums wrap around at 2**32, which their differences undo. A cell's own sum stays below
#   2**32 / `UNITS`.
# - Orientations are whole circles from 0 (rightward) by way of downward; bin k stands for
#   k * 360 / 8 degrees, and a pixel gives to its two nearest bins, in linear shares.

CountArray = NDArray[np.uint32]

NUM_ORIENTATIONS = 8
HOG = slice(0, 8)
HOF = slice(8, 17)
MBH_X = slice(17, 25)
MBH_Y = slice(25, 33)
NUM_BINS = 33
# In whole vectors of the processor.
PADDED_BINS = 40

# Flow no longer than this counts in the last bin of HOF, as one unit per pixel; px.
STILL_PX = 0.4
UNITS = 2048.0
# Of one pixel, so that 16 x 16 of them stay below 2**32 / UNITS.
MAX_MAGNITUDE = 8000.0


class Polar(NamedTuple):
    """Vectors of an image: lengths ``(H, W)``, and orientations in degrees, [0, 360)."""

    lengths: FloatArray
    degrees: FloatArray


def patch_histograms(image: GrayArray, field: FloatArray, points: FloatArray) -> FloatArray:
    """Histograms of gradients (HOG), flow (HOF) and flow gradients (MBH) around points ``(N, 2)``.

    Shape ``(N, 4, 33)``: of the 2 x 2 cells of each patch, left column first. The flow
    ``(H, W, 2)`` is without the camera's motion, px.
    """
    across, down = field[..., 0], field[..., 1]
    polars = (gradients(image), _polar(across, down), gradients(across), gradients(down))
    most = np.array(image.shape[::-1]) - PATCH_PX
    corners = np.floor(points.astype(np.float64) - CELL_PX + 0.5).astype(np.int64)
    corners = np.clip(corners, 0, most)
    order = np.argsort(corners[:, 1], kind="stable")
    cells = np.empty((len(points), NUM_CELLS, NUM_BINS), np.float32)
    _add_up(
        tuple(polar.lengths for polar in polars),
        tuple(polar.degrees for polar in polars),
        corners,
        order,
        CELL_PX,
        cells,
    )
    return cells


def gradients(values: NDArray[Any]) -> Polar:
    """Differences of a pixel's neighbours: right minus left and lower minus upper."""
    across = cv2.Sobel(values, cv2.CV_32F, 1, 0, ksize=1)
    down = cv2.Sobel(values, cv2.CV_32F, 0, 1, ksize=1)
    return _polar(across, down)


def _polar(across: NDArray[Any], down: NDArray[Any]) -> Polar:
    lengths, degrees = cv2.cartToPolar(across, down, angleInDegrees=True)
    return Polar(np.asarray(lengths, np.float32), np.asarray(degrees, np.float32))


@compiled_loops
def _add_up(
    lengths: tuple[FloatArray, ...],
    degrees: tuple[FloatArray, ...],
    corners: IntArray,
    order: IntArray,
    cell_px: int,
    cells: FloatArray,
) -> None:
    """Sums of the cells whose patches begin at `corners` (x, y); `order` is that of their y."""
    height, width = lengths[0].shape
    lower, upper = np.empty((4, width), np.uint32), np.empty((4, width), np.uint32)
    bins = np.empty((4, width), np.int32)
    columns = np.zeros(width * PADDED_BINS, np.uint32)
    before = np.zeros((width + 1) * PADDED_BINS, np.uint32)
    # Of each patch's two columns of cells, at the last edge that was reached. Patches in order.
    sums = np.empty((len(corners), 2, PADDED_BINS), np.uint32)
    # For the upper, the middle and the lower edge: the next patch, in order, to reach its own.
    edges = np.zeros(3, np.int64)
    for y in range(height + 1):
        is_summed = False
        for edge in range(3):
            while edges[edge] < len(order):
                place = edges[edge]
                i = order[place]
                if corners[i, 1] + edge * cell_px != y:
                    break
                if not is_summed:
                    _sum_before(columns, before)
                    is_summed = True
                edges[edge] += 1
                _reach(edge, before, corners[i, 0], cell_px, sums[place], cells[i])
        if y == height or edges[2] == len(order):
            break
        for kind in range(4):
            still = np.float32(STILL_PX if kind == 1 else -1)
            _share(lengths[kind][y], degrees[kind][y], still, lower[kind], upper[kind], bins[kind])
        for kind in range(4):
            first = 8 * kind + (1 if kind > 1 else 0)
            _vote(lower[kind], upper[kind], bins[kind], first, columns)


@compiled_loops
def _reach(
    edge: int,
    before: CountArray,
    left: int,
    cell_px: int,
    sums: CountArray,
    cells: FloatArray,
) -> None:
    """At a patch's upper, middle or lower edge: fill in the cells that end there."""
    size = np.uint64(cell_px * PADDED_BINS)
    for side in range(2):
        start, side_sums = np.uint64(left * PADDED_BINS) + np.uint64(side) * size, sums[side]
        end = start + size
        if edge > 0:
            cell = cells[2 * side + edge - 1]
            for k in range(np.uint64(NUM_BINS)):
                # numba subtracts in 64 bits.
                total = np.uint32(before[end + k] - before[start + k] - side_sums[k])
                cell[k] = np.float32(total) * np.float32(1 / UNITS)
        if edge < 2:
            for k in range(np.uint64(PADDED_BINS)):
                side_sums[k] = before[end + k] - before[start + k]


@compiled_loops
def _share(
    lengths: FloatArray,
    degrees: FloatArray,
    still: np.float32,
    lower: CountArray,
    upper: CountArray,
    bins: NDArray[np.int32],
) -> None:
    """What pixels give to a bin and to the next one; those that are `still` to the ninth."""
    per_bin = np.float32(NUM_ORIENTATIONS / 360.0)
    units, limit = np.float32(UNITS), np.float32(MAX_MAGNITUDE)
    for x in range(len(lengths)):
        size, place = lengths[x], degrees[x] * per_bin
        low = np.int32(place)
        amount = (size if size < limit else limit) * units
        # Cut alike, so that the two shares sum to the pixel's own amount.
        second = np.int32(amount * (place - np.float32(low)))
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
    place = np.uint64(first)
    for x in range(np.uint64(len(bins))):
        low = np.uint64(bins[x])
        columns[place + low] += lower[x]
        columns[place + ((low + np.uint64(1)) & np.uint64(7))] += upper[x]
        place += np.uint64(PADDED_BINS)


@compiled_loops
def _sum_before(columns: CountArray, out: CountArray) -> None:
    """Sums of all columns before each one, the first of which is 0."""
    for k in range(np.uint64(len(columns))):
        out[k + np.uint64(PADDED_BINS)] = out[k] + columns[k]


# Neighbourhood of the autocorrelation matrix and its Sobel filter, px.
BLOCK_PX = 3

NUM_TEMPORAL_CELLS = 3
CELL_PX = PATCH_PX // 2
NUM_CELLS = 4
# Added to each bin's sum, so that a patch without any motion has a flat histogram.
EPSILON = 0.05
# Bins of HOG, HOF, MBHx and MBHy.
BINS_PER_KIND = np.array([8, 9, 8, 8])

# A track is static if both its standard deviations are below this.
MIN_STD_PX = 3.0**0.5
# Erratic: one of them is above this, or one step is longer than MAX_STEP_PX and than this share
# of the whole track.
MAX_STD_PX = 50.0
MAX_STEP_PX = 20.0
MAX_STEP_SHARE = 0.7
# A track whose longest step without the camera's motion is no longer follows the camera.
MAX_CAMERA_STEP_PX = 1.0

# Of a track's mean place and time, as shares of the video.
MAX_RELATIVE_PLACE = 0.999


def new_points(image: GrayArray, tracked: FloatArray, stride_px: int, quality: float) -> FloatArray:
    """Points ``(M, 2)`` worth tracking, at the centres of grid cells that hold none, row by row.

    `tracked` are points ``(N, 2)`` of live tracks; `quality` is a share of the image's largest
    cornerness (IJCV 2013, Equation 1).
    """
    corners = cv2.cornerMinEigenVal(image, BLOCK_PX, ksize=BLOCK_PX)
    threshold = float(np.float32(corners.max() * quality))
    return _grid(np.asarray(corners, np.float32), threshold, tracked, stride_px)


# numba keeps compiled functions until this very file changes: constants of other modules come as
# arguments, or from the shape of an array.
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
    """Tracks that reached their full length; px of the level."""

    points: FloatArray  # shape ``(N, LENGTH + 1, 2)``
    steps: FloatArray  # displacements without the camera's motion, ``(N, LENGTH, 2)``
    # Shape ``(N, 3, 132)``: per temporal cell HOG, HOF, MBHx, MBHy of 4 cells.
    histograms: FloatArray


class TrackTable:
    """The live tracks of one level."""

    def __init__(self) -> None:
        # With room for more tracks: the first `_count` rows are in use.
        self._count = 0
        self._points: FloatArray = np.empty((0, LENGTH + 1, 2), np.float32)
        self._steps: FloatArray = np.empty((0, LENGTH, 2), np.float32)
        cells = (0, NUM_TEMPORAL_CELLS, NUM_CELLS * NUM_BINS)
        self._histograms: FloatArray = np.empty(cells, np.float32)
        self._ages: IntArray = np.empty(0, np.int64)

    def __len__(self) -> int:
        return self._count

    def positions(self) -> FloatArray:
        places = np.arange(self._count)
        return self._points[places, self._ages[places]]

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
        """Move every track by one frame and take out those that end.

        The flow to the next frame, (H, W, 2), moves the points; `steady`, which is without the
        camera's motion, makes the steps. `patches` are the `patch_histograms` around the tracks'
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
    shares = np.empty((2, histograms.shape[2]), np.float32)
    steps_per_cell = steps.shape[1] // NUM_TEMPORAL_CELLS
    for i in range(len(ages)):
        age = ages[i]
        x, y = points[i, age, 0], points[i, age, 1]
        column = min(max(int(np.floor(x + 0.5)), 0), width - 1)
        row = min(max(int(np.floor(y + 0.5)), 0), height - 1)
        cell = histograms[i, age // steps_per_cell]
        _describe(patches[i], bins, np.float32(steps_per_cell), shares[0], shares[1], cell)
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
    """Normalise each kind over its four cells and add it to a temporal cell."""
    first = 0
    place = 0
    for kind in range(len(bins)):
        total = np.float32(0)
        start = place
        for cell in range(NUM_CELLS):
            for k in range(first, first + bins[kind]):
                sums[place] = patch[cell, k] + np.float32(EPSILON)
                total += sums[place]
                place += 1
        totals[start:place] = total
        first += bins[kind]
    for k in range(len(histogram)):
        histogram[k] += np.sqrt(sums[k] / totals[k]) / steps_per_cell


@compiled()
def _alive(ages: IntArray, length: int) -> IntArray:
    """Places of the tracks that have not ended; gaps are closed with tracks from the end."""
    places = np.arange(len(ages))
    count = len(ages)
    i = 0
    while i < count:
        if 0 <= ages[places[i]] < length:
            i += 1
        else:
            count -= 1
            places[i] = places[count]
    return places[:count]


def select_tracks(
    by_level: Sequence[FinishedTracks],
    levels: Sequence[Level],
    frame: Level,
    last_frame: int,
    num_frames: int | None,
) -> TrackBatch:
    """Leave out static, erratic and camera tracks and put the others into rows.

    They are those `by_level` at each of some levels and ended in frame `last_frame`; `frame` is the
    level of the whole frame, `num_frames` None if that is not known.
    """
    tracks = FinishedTracks(*map(np.concatenate, zip(*by_level, strict=True)))
    counts = [len(finished.points) for finished in by_level]
    scales = np.repeat(np.array([level.scale for level in levels], np.float32), counts)
    points = tracks.points * scales[:, None, None]
    kept = _is_wanted(points, tracks.steps * scales[:, None, None])
    points = points[kept]
    info = np.empty((len(points), NUM_INFO), np.float32)
    mean = points.mean(axis=1)
    info[:, 0] = last_frame
    info[:, 1:3] = mean
    info[:, 3:5] = points.std(axis=1)
    info[:, 5] = _lengths(np.diff(points, axis=1)).sum(axis=1)
    info[:, 6] = scales[kept]
    info[:, 7] = np.clip(mean[:, 0] / frame.width, 0, MAX_RELATIVE_PLACE)
    info[:, 8] = np.clip(mean[:, 1] / frame.height, 0, MAX_RELATIVE_PLACE)
    middle = last_frame - LENGTH / 2
    info[:, 9] = np.nan if num_frames is None else min(middle / num_frames, MAX_RELATIVE_PLACE)
    descriptors = _descriptors(tracks.steps[kept], tracks.histograms[kept])
    return TrackBatch(info, descriptors, points)


def _is_wanted(points: FloatArray, steps: FloatArray) -> BoolArray:
    """Whether tracks ``(N, 16, 2)`` with steady steps ``(N, 15, 2)`` are kept; px of the frame."""
    spread = points.std(axis=1)
    moves = _lengths(np.diff(points, axis=1))
    longest = moves.max(axis=1)
    is_static = (spread < MIN_STD_PX).all(axis=1)
    is_erratic = (spread > MAX_STD_PX).any(axis=1)
    is_jump = (longest > MAX_STEP_PX) & (longest > MAX_STEP_SHARE * moves.sum(axis=1))
    is_camera = _lengths(steps).max(axis=1) <= MAX_CAMERA_STEP_PX
    return np.asarray(~(is_static | is_erratic | is_jump | is_camera), np.bool_)


def _descriptors(steps: FloatArray, histograms: FloatArray) -> FloatArray:
    """Shape (N, 426): the normalised steps, then each kind's three temporal cells."""
    shape = steps / _lengths(steps).sum(axis=1)[:, None, None]
    kinds = np.split(histograms, np.cumsum(BINS_PER_KIND * NUM_CELLS)[:-1], axis=2)
    flat = [values.reshape(len(steps), np.prod(values.shape[1:])) for values in (shape, *kinds)]
    return np.asarray(np.concatenate(flat, axis=1), np.float32)


def _lengths(vectors: FloatArray) -> FloatArray:
    return np.asarray(np.hypot(vectors[..., 0], vectors[..., 1]), np.float32)
