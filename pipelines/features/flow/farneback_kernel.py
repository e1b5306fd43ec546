"""Numba kernels for Farneback optical flow.

- Per-pixel data is ``(H, N, P)`` float32: N channels per image row, padded from W to P columns to
  fill whole SIMD vectors. The padding is computed too, but never affects the result.
- Filter weights are tuples, so that their length is known at compile time.
"""

from collections.abc import Callable
from typing import Any

import numpy as np
from numpy.typing import NDArray

from pipelines.io.arrays import FloatArray, GrayArray
from pipelines.io.compiling import compiled_loops, inner_loops
from pipelines.io.vectors import Value, Vectors, vector_loop

Weights = tuple[np.float32, ...]  # Taps of a symmetric filter at distances of 0, 1, 2, ... px.
Row = tuple[FloatArray, ...]  # The channels of one image row.

VECTOR = 8  # Number of float32 lanes in a SIMD vector (AVX2).
VECTORS = 16  # Floats per unrolled loop iteration; rows are padded to a multiple of this.
ROWS = 4  # Rows that are smoothed in one pass, so that their shared inputs stay in the L1 cache.


def padded_width(width: int) -> int:
    return -(-width // VECTORS) * VECTORS


@inner_loops
def _round_up(width: int) -> int:
    return (width + VECTOR - 1) // VECTOR * VECTOR


@compiled_loops
def smooth(image: GrayArray, out: FloatArray) -> None:
    """Smooth by (1, 2, 1) / 4 in both directions, exactly as OpenCV's `GaussianBlur`."""
    height, width = image.shape
    column = np.empty(width + 2, np.float32)
    for y in range(height):
        above, below = image[abs(y - 1)], image[height - 1 - abs(height - 2 - y)]
        here, row = image[y], out[y]
        for x in range(width):
            column[x + 1] = (
                np.float32(above[x]) + np.float32(2) * np.float32(here[x]) + np.float32(below[x])
            )
        column[0], column[width + 1] = column[2], column[width - 1]
        for x in range(width):
            total = column[x] + np.float32(2) * column[x + 1] + column[x + 2]
            row[x] = total * np.float32(1 / 16)


@compiled_loops
def expand(image: FloatArray, weight: Weights, out: FloatArray) -> None:
    """Fit a quadratic polynomial around every pixel of an image ``(H, W)``."""
    height, width = image.shape
    radius = len(weight) - 1
    second = fourth = np.float64(0)
    for k in range(1, radius + 1):
        second += 2 * weight[k] * k * k
        fourth += 2 * weight[k] * k * k * k * k
    spread = 1 / (fourth - second * second)
    size = (width + 2 * radius + VECTORS - 1) // VECTORS * VECTORS
    # Pad the image by replicating its borders.
    wide = np.zeros((height + 2 * radius, size), np.float32)
    for y in range(height + 2 * radius):
        row, inner = wide[y], image[min(max(y - radius, 0), height - 1)]
        for x in range(width):
            row[radius + x] = inner[x]
        for x in range(radius):
            row[x], row[radius + width + x] = inner[0], inner[width - 1]
    flat, computed = wide.ravel(), _round_up(width)
    columns = np.zeros((3, size + VECTORS), np.float32)
    moments = columns[0], columns[1], columns[2]
    for y in range(height):
        _column_moments(flat, np.uint64((y + radius) * size), np.uint64(size), weight, moments)
        rows = out[y, 0][:computed], out[y, 1], out[y, 2], out[y, 3], out[y, 4]
        _coefficients(moments, weight, second, spread, rows)


@inner_loops
def _column_moments(
    image: FloatArray, start: np.uint64, size: np.uint64, weight: Weights, moments: Row
) -> None:
    """Filter the image row at `start` vertically with the Gaussian g(y), y g(y) and y^2 g(y)."""
    plain, once, twice = moments
    for x in range(size // np.uint64(VECTORS) * np.uint64(VECTORS)):
        here = start + x
        zeroth, first, second = weight[0] * image[here], np.float32(0), np.float32(0)
        for k in range(1, len(weight)):
            above, below = image[here - np.uint64(k) * size], image[here + np.uint64(k) * size]
            both, linear = above + below, weight[k] * np.float32(k)
            zeroth += weight[k] * both
            first += linear * (below - above)
            second += linear * np.float32(k) * both
        plain[x], once[x], twice[x] = zeroth, first, second


@inner_loops
def _coefficients(moments: Row, weight: Weights, second: float, spread: float, out: Row) -> None:
    """Compute one row of polynomial coefficients from the vertical moments."""
    plain, once, twice = moments
    across, down, across2, down2, mixed = out
    by_second, by_square = 1 / second, 1 / (second * second)
    for x in range(np.uint64(len(across) // VECTOR * VECTOR)):
        here = x + np.uint64(len(weight) - 1)
        mean, a, a2 = weight[0] * plain[here], np.float32(0), np.float32(0)
        d, d2, m = weight[0] * once[here], weight[0] * twice[here], np.float32(0)
        for k in range(1, len(weight)):
            left, right = here - np.uint64(k), here + np.uint64(k)
            linear = weight[k] * np.float32(k)
            both = plain[left] + plain[right]
            mean += weight[k] * both
            a += linear * (plain[right] - plain[left])
            a2 += linear * np.float32(k) * both
            d += weight[k] * (once[left] + once[right])
            m += linear * (once[right] - once[left])
            d2 += weight[k] * (twice[left] + twice[right])
        across[x], down[x], mixed[x] = a * by_second, d * by_second, m * by_square
        across2[x], down2[x] = (a2 - second * mean) * spread, (d2 - second * mean) * spread


@compiled_loops
def improve(
    first: FloatArray,
    second: FloatArray,
    field: FloatArray,
    width: int,
    is_still: bool,
    border: FloatArray,
    window: Weights,
    regularisation: np.float32,
) -> None:
    """Run one Farneback iteration on a flow field ``(H, 2, P)``, in place.

    Builds a symmetric 2 x 2 linear system per pixel (five values), averages it over the window and
    solves it. With `is_still`, the initial flow is zero whatever `field` holds. `border` holds
    weights by distance from the image border.
    """
    height, count, pitch = first.shape
    radius, size = len(window) - 1, count * pitch
    ring_size = 2 * radius + ROWS
    flat, computed = second.ravel(), _round_up(width)
    across, down = _border_weights(pitch, width, border), _border_weights(height, height, border)
    moved, still = np.zeros((5, pitch), np.float32), np.zeros(pitch, np.float32)
    sampled = moved[0], moved[1], moved[2], moved[3], moved[4]
    cells, fractions = np.empty(pitch, np.int32), np.empty((2, pitch), np.float32)
    # Ring buffer of the 2 x 2 systems of the rows being averaged; row y is at y % ring_size.
    systems = np.zeros((ring_size, count, pitch), np.float32)
    ring = systems.ravel()
    line, means = np.zeros(pitch + 2 * radius, np.float32), np.empty((ROWS, size), np.float32)
    above = np.empty((ROWS, radius + 1), np.uint64)
    below = np.empty((ROWS, radius + 1), np.uint64)
    for y in range(height + radius):
        if y < height:
            original = first[y, 0], first[y, 1], first[y, 2], first[y, 3], first[y, 4]
            right, along = (still, still) if is_still else (field[y, 0], field[y, 1])
            if is_still:
                here = second[y, 0], second[y, 1], second[y, 2], second[y, 3], second[y, 4]
                _sample_still(
                    original, here, np.uint64(width - 1 if y < height - 1 else 0), sampled
                )
            else:
                _locate(y, height, width, pitch, right, along, cells, fractions[0], fractions[1])
                _sample(
                    original, flat, pitch, cells[:computed], fractions[0], fractions[1], sampled
                )
            out = systems[y % ring_size]
            row = out[0], out[1], out[2], out[3], out[4]
            _combine(original, sampled, right, along, across, down[y], row)
        middle = y - radius
        if middle < 0:
            continue
        row_in_block = middle % ROWS
        for k in range(radius + 1):
            above[row_in_block, k] = max(middle - k, 0) % ring_size * size
            below[row_in_block, k] = min(middle + k, height - 1) % ring_size * size
        if row_in_block < ROWS - 1 and middle < height - 1:
            continue
        for begin in range(0, size, pitch):
            for i in range(row_in_block + 1):
                _average_down(ring[begin:], above[i], below[i], window, line, np.uint64(pitch))
                line[:radius], line[radius + width :] = line[radius], line[radius + width - 1]
                _average_across(line, window, means[i, begin : begin + pitch])
        for i in range(row_in_block + 1):
            out_row = middle - row_in_block + i
            _solve(means[i], regularisation, field[out_row, 0], field[out_row, 1])


@compiled_loops
def follow(
    frames: GrayArray,
    weight: Weights,
    border: FloatArray,
    window: Weights,
    regularisation: np.float32,
    iterations: int,
    out: FloatArray,
) -> None:
    """Fill `out` ``(T - 1, H, 2, P)`` with the flow between consecutive frames ``(T, H, W)``."""
    _, height, width = frames.shape
    image = np.empty((height, width), np.float32)
    polynomials = np.empty((2, height, 5, out.shape[3]), np.float32)
    for number in range(len(frames)):
        before, after = polynomials[(number + 1) % 2], polynomials[number % 2]
        smooth(frames[number], image)
        expand(image, weight, after)
        for done in range(iterations if number else 0):
            field = out[number - 1]
            improve(before, after, field, width, done == 0, border, window, regularisation)


@inner_loops
def _border_weights(size: int, length: int, border: FloatArray) -> FloatArray:
    weights = np.ones(size, np.float32)
    for x in range(length):
        edge = min(x, length - 1 - x)
        if edge < len(border):
            weights[x] = border[edge]
    return weights


@inner_loops
def _sample_still(original: Row, here: Row, end: np.uint64, out: Row) -> None:
    """Fast path of `_sample` for zero flow; columns from `end` on count as outside the image."""
    half, quarter = np.float32(0.5), np.float32(0.25)
    for x in range(np.uint64(len(original[0]) // VECTORS * VECTORS)):
        out[0][x], out[1][x] = here[0][x], here[1][x]
        out[2][x] = (original[2][x] + here[2][x]) * half
        out[3][x] = (original[3][x] + here[3][x]) * half
        out[4][x] = (original[4][x] + here[4][x]) * quarter
    for x in range(end, np.uint64(len(original[0]))):
        out[0][x] = out[1][x] = np.float32(0)
        out[2][x], out[3][x], out[4][x] = original[2][x], original[3][x], original[4][x] * half


@inner_loops
def _locate(
    y: int,
    height: int,
    width: int,
    pitch: int,
    right: FloatArray,
    down: FloatArray,
    cells: NDArray[np.int32],
    across: FloatArray,
    along: FloatArray,
) -> None:
    """Find each displaced pixel's top left neighbour (-1 if outside) and fractional offsets."""
    end, bottom, row = np.float32(width - 1), np.float32(height - 1), np.float32(y)
    size = np.int32(5 * pitch)
    for x in range(np.uint64(len(cells) // VECTORS * VECTORS)):
        px, py = np.float32(np.int32(x)) + right[x], row + down[x]
        is_inside = (px >= 0) & (px < end) & (py >= 0) & (py < bottom)
        px, py = px if is_inside else np.float32(-1), py if is_inside else np.float32(0)
        left, top = np.int32(px), np.int32(py)
        across[x], along[x] = px - np.float32(left), py - np.float32(top)
        cells[x] = top * size + left


Neighbours = Callable[[Vectors, Value, Value], tuple[Value, Value]]


def _load_contiguous(numbers: Vectors, cells: Value, offset: Value) -> tuple[Value, Value]:
    """Load consecutive pixels and their right neighbours, for bilinear interpolation."""
    first = cells.number(0) + offset
    return numbers.at(first, VECTOR), numbers.at(first + 1, VECTOR)


def _gather(numbers: Vectors, cells: Value, offset: Value) -> tuple[Value, Value]:
    """Gather the pixels at flat indices `cells` and their right neighbours into SIMD vectors."""
    pairs = [numbers.at(cells.number(lane) + offset, 2) for lane in range(VECTOR)]
    # In this lane order, one SIMD shuffle extracts the left pixels and one the right pixels.
    fours = [pairs[lane].pick(pairs[lane + 1], *range(4)) for lane in (0, 4, 2, 6)]
    first, last = fours[0].pick(fours[1], *range(8)), fours[2].pick(fours[3], *range(8))
    return first.pick(last, 0, 2, 8, 10, 4, 6, 12, 14), first.pick(last, 1, 3, 9, 11, 5, 7, 13, 15)


def _sampler(neighbours: Neighbours) -> Any:  # noqa: ANN401 - see `vector_loop`
    """Build the SIMD bilinear interpolation loop; `neighbours` loads the second frame's pixels."""

    def sample(
        start: Value,
        pitch: Value,
        second: Vectors,
        cells: Vectors,
        across: Vectors,
        along: Vectors,
        *rows: Vectors,
    ) -> None:
        fx, fy, lane_cells = across[start], along[start], cells[start]
        both, zero = fx * fy, fx.like(0)
        weights = 1 - fx - fy + both, fx - both, fy - both, both
        inside = lane_cells.max(lane_cells.like(0))
        for number, (original, out) in enumerate(zip(rows[:5], rows[5:], strict=True)):
            total = zero if number < 2 else original[start]
            for row in range(2):
                left, right = neighbours(second, inside, pitch * (5 * row + number))
                total = total + weights[2 * row] * left + weights[2 * row + 1] * right
            if number < 2:
                out[start] = lane_cells.choose(total, zero)
            elif number < 4:
                out[start] = lane_cells.choose(total * 0.5, original[start])
            else:
                out[start] = lane_cells.choose(total * 0.25, original[start] * 0.5)

    return vector_loop(sample, lanes=VECTOR)


_sample_contiguous, _sample_gathered = _sampler(_load_contiguous), _sampler(_gather)


@inner_loops
def _sample(
    original: Row,
    second: FloatArray,
    pitch: int,
    cells: NDArray[np.int32],
    across: FloatArray,
    along: FloatArray,
    out: Row,
) -> None:
    """Interpolate one row of the second frame's coefficients at the displaced positions.

    Quadratic coefficients are averaged with the first frame's. Pixels displaced outside the image
    keep the first frame's quadratic coefficients and get linear coefficients of 0.
    """
    size = np.uint64(VECTOR)
    for start in range(np.uint64(0), np.uint64(len(cells)), size):
        first, differences = cells[start], np.int32(0)
        for i in range(size):
            differences |= np.int32(cells[start + i] - first) ^ np.int32(i)
        arguments = np.int64(start), pitch, second, cells, across, along, *original, *out
        # Use contiguous loads if all lanes have the same integer displacement.
        if first >= 0 and differences == 0:
            _sample_contiguous(VECTOR, arguments)
        else:
            _sample_gathered(VECTOR, arguments)


@inner_loops
def _combine(
    original: Row,
    moved: Row,
    right: FloatArray,
    down: FloatArray,
    across: FloatArray,
    along: np.float32,
    out: Row,
) -> None:
    half = np.float32(0.5)
    for x in range(np.uint64(len(right) // VECTORS * VECTORS)):
        weight = across[x] * along
        axx, ayy, axy = moved[2][x], moved[3][x], moved[4][x]
        hx = (original[0][x] - moved[0][x]) * half + axx * right[x] + axy * down[x]
        hy = (original[1][x] - moved[1][x]) * half + axy * right[x] + ayy * down[x]
        axx, ayy, axy, hx, hy = axx * weight, ayy * weight, axy * weight, hx * weight, hy * weight
        out[0][x] = axx * axx + axy * axy
        out[1][x] = (axx + ayy) * axy
        out[2][x] = ayy * ayy + axy * axy
        out[3][x] = axx * hx + axy * hy
        out[4][x] = axy * hx + ayy * hy


@inner_loops
def _average_down(
    systems: FloatArray,
    above: NDArray[np.uint64],
    below: NDArray[np.uint64],
    weight: Weights,
    line: FloatArray,
    size: np.uint64,
) -> None:
    """Apply the vertical pass of the separable window to one row of one channel.

    `systems` is a flat ring buffer of rows. `above[k]` and `below[k]` are the offsets of the rows k
    px from this one, which share `weight[k]`. The `size` results go to `line`, after a margin of
    one radius that the caller fills for `_average_across`.
    """
    radius = np.uint64(len(weight) - 1)
    for x in range(size // np.uint64(VECTORS) * np.uint64(VECTORS)):
        total = weight[0] * systems[above[0] + x]
        for k in range(1, len(weight)):
            total += weight[k] * (systems[above[k] + x] + systems[below[k] + x])
        line[x + radius] = total


@inner_loops
def _average_across(line: FloatArray, weight: Weights, mean: FloatArray) -> None:
    for x in range(np.uint64(len(mean) // VECTORS * VECTORS)):
        here = x + np.uint64(len(weight) - 1)
        total = weight[0] * line[here]
        for k in range(1, len(weight)):
            total += weight[k] * (line[here - np.uint64(k)] + line[here + np.uint64(k)])
        mean[x] = total


@inner_loops
def _solve(
    mean: FloatArray, regularisation: np.float32, right: FloatArray, down: FloatArray
) -> None:
    size = np.uint64(len(right))
    for x in range(size // np.uint64(VECTORS) * np.uint64(VECTORS)):
        g11, g12, g22 = mean[x], mean[x + size], mean[x + np.uint64(2) * size]
        h1, h2 = mean[x + np.uint64(3) * size], mean[x + np.uint64(4) * size]
        scale = np.float32(1) / (g11 * g22 - g12 * g12 + regularisation)
        right[x] = (g22 * h1 - g12 * h2) * scale
        down[x] = (g11 * h2 - g12 * h1) * scale


@compiled_loops
def enlarge(
    field: FloatArray, old_width: int, width: int, factor: np.float32, out: FloatArray
) -> None:
    """Resize a flow field ``(H, 2, P)`` into `out`, as `cv2.resize` does, and scale by `factor`."""
    old_height, height = len(field), len(out)
    columns, fractions = np.empty((2, width), np.uint64), np.empty(width, np.float32)
    for x in range(width):
        position = np.float32((x + 0.5) * (1 / (width / old_width)) - 0.5)
        left = int(np.floor(position))
        is_between = 0 <= left < old_width - 1
        fractions[x] = position - np.float32(left) if is_between else np.float32(0)
        columns[0, x] = min(max(left, 0), old_width - 1)
        columns[1, x] = min(max(left + 1, 0), old_width - 1)
    # The two most recent source rows, resized to the new width.
    wide = np.zeros((2, 2, out.shape[2]), np.float32)
    count = 0
    for y in range(height):
        position = np.float32((y + 0.5) * (1 / (height / old_height)) - 0.5)
        top = int(np.floor(position))
        above, below = max(top, 0), min(top + 1, old_height - 1)
        while count <= below:
            for axis in range(2):
                _resize_row(
                    field[count, axis], columns[0], columns[1], fractions, wide[count % 2, axis]
                )
            count += 1
        fraction = position - np.float32(top)
        for axis in range(2):
            _blend_rows(
                wide[above % 2, axis], wide[below % 2, axis], fraction, factor, out[y, axis]
            )


@inner_loops
def _resize_row(
    row: FloatArray,
    left: NDArray[np.uint64],
    right: NDArray[np.uint64],
    fractions: FloatArray,
    out: FloatArray,
) -> None:
    for x in range(len(fractions)):
        out[x] = row[left[x]] * (np.float32(1) - fractions[x]) + row[right[x]] * fractions[x]


@inner_loops
def _blend_rows(
    above: FloatArray, below: FloatArray, fraction: np.float32, factor: np.float32, out: FloatArray
) -> None:
    rest = np.float32(1) - fraction
    for x in range(np.uint64(len(out) // VECTORS * VECTORS)):
        out[x] = (above[x] * rest + below[x] * fraction) * factor
