"""Histograms of optical flow and of moving edges on a spatial grid, for each pair of frames.

Flow is computed with Farneback's method on small grey frames. Its median is subtracted to
compensate for camera motion. Image gradients are weighted by the flow's magnitude.
"""

from itertools import pairwise
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from pipelines.features.descriptors.motion_grid import NUM_COLUMNS, NUM_DIRECTIONS, NUM_ROWS
from pipelines.features.flow.farneback import Level, expand, follow, refine, smoothed_images
from pipelines.io.arrays import FloatArray
from pipelines.io.compiling import compiled_loops, inner_loops

GreyFrames = NDArray[np.uint8]

VECTORS = 16  # SIMD width in float32 values

# Pixels refer to frames 120 px high. Speeds below this, in px per second, count as noise.
MIN_SPEED = np.float32(6)
# Speed in px per second at which a gradient gets its full weight.
FULL_SPEED = np.float32(20)
# Gradients below this, in grey levels per px, count as noise.
MIN_EDGE = np.float32(1)

# Polynomial for atan in units of 45 degrees, accurate to 1e-5 (Abramowitz and Stegun, 4.4.49).
A0, A1, A2, A3, A4 = (
    np.float32(4 / np.pi * factor)
    for factor in (0.9998660, -0.3302995, 0.1801410, -0.0851330, 0.0208351)
)


class Flow(NamedTuple):
    """Parameters of Farneback's optical flow."""

    num_levels: int  # Pyramid levels.
    iterations: int  # Iterations per pyramid level.
    window_px: int  # Side of the averaging window.
    poly_radius: int  # Neighbourhood of the polynomial expansion, in px.
    poly_sigma: float  # Standard deviation of that neighbourhood's Gaussian weights, in px.


# Farneback parameters by frame height in px. 60 px takes a third of the time of 120 px.
FLOWS = {120: Flow(2, 3, 13, 7, 1.5), 60: Flow(1, 2, 7, 5, 1.1)}


def cell_motion(
    frames: GreyFrames,
    fps: float,
    grid: tuple[int, int] = (NUM_ROWS, NUM_COLUMNS),
    parameters: Flow | None = None,
) -> FloatArray:
    """Compute histograms (T - 1, *grid, 16) from grey frames (T, H, W).

    The last axis has 8 flow directions in px per second, then 8 gradient directions in grey levels
    per px.
    """
    flow = _flow(frames, parameters)
    sums = np.zeros((len(flow), *grid, 2 * NUM_DIRECTIONS), np.float32)
    parts = flow[..., : frames.shape[2]].swapaxes(1, 2).reshape(len(flow), 2, -1)
    middle = parts.shape[2] // 2
    parts.sort()  # Sorting finds the median faster than `partition` if many values are 0.
    _accumulate(flow, parts[..., middle], frames, fps, sums)
    return sums / np.float32((frames.shape[1] // grid[0]) ** 2)


def _flow(frames: GreyFrames, parameters: Flow | None = None) -> FloatArray:
    """Return the flow between consecutive frames in px, (T - 1, H, 2, padded width)."""
    height, width = frames.shape[1:]
    parameters = parameters or FLOWS[height]
    levels = [Level(height >> n, width >> n, 2.0**n) for n in range(parameters.num_levels)]
    window = (np.float32(1 / parameters.window_px),) * (parameters.window_px // 2 + 1)
    if parameters.num_levels == 1:
        # Process all frames in one call to amortise Numba's dispatch overhead.
        return follow(
            frames, parameters.poly_radius, parameters.poly_sigma, window, parameters.iterations
        )
    polynomials = (
        [
            expand(image, parameters.poly_radius, parameters.poly_sigma)
            for image in smoothed_images(frame, levels)
        ]
        for frame in frames
    )
    fields = []
    for first, second in pairwise(polynomials):
        field = refine(None, first[-1], second[-1], window, parameters.iterations)
        for number in reversed(range(len(levels) - 1)):
            coarse = np.moveaxis(field[..., : levels[number + 1].width], 1, 2)
            size = levels[number].width, levels[number].height
            start = 2 * np.asarray(cv2.resize(coarse, size), np.float32)
            field = refine(start, first[number], second[number], window, parameters.iterations)
        fields.append(field)
    return np.stack(fields)


@compiled_loops
def _accumulate(
    flow: FloatArray, camera: FloatArray, frames: GreyFrames, fps: float, sums: FloatArray
) -> None:
    """Accumulate flow (T, H, 2, P) and weighted gradients into the histograms `sums`.

    Rows of the flow and of all buffers are padded to P, a multiple of the SIMD width.
    """
    count, height, _, pitch = flow.shape
    cell_px = height // sums.shape[1]
    to_speed, to_moves = np.float32(fps * 120 / height), np.float32(height / 120)
    bright = np.zeros((height, pitch + VECTORS), np.float32)
    rows = np.zeros((5, pitch), np.float32)
    right, down, moves, lower, upper = rows[0], rows[1], rows[2], rows[3], rows[4]
    directions = np.zeros(pitch, np.int32)
    for number in range(count):
        _brightness(frames[number], frames[number + 1], bright)
        for y in range(height):
            here, cells = flow[number, y], sums[number, y // cell_px]
            _speeds(here[0], here[1], camera[number], to_speed, to_moves, right, down, moves)
            _soft_bin(right, down, MIN_SPEED, directions, lower, upper)
            _add(directions, lower, upper, cell_px, 0, cells)
            above, below = bright[max(y - 1, 0)], bright[min(y + 1, height - 1)]
            vertical = np.float32(0.5 if 0 < y < height - 1 else 1)
            _edges(above, bright[y], below, vertical, moves, right, down)
            _soft_bin(right, down, MIN_EDGE, directions, lower, upper)
            _add(directions, lower, upper, cell_px, cells.shape[1] // 2, cells)


@inner_loops
def _brightness(before: GreyFrames, after: GreyFrames, out: FloatArray) -> None:
    """Average two frames and smooth them with a 2 x 2 box filter.

    Pixel x is stored at x + 1. The border columns are extrapolated linearly, so that a central
    difference there equals the one-sided difference.
    """
    height, width = before.shape
    both = np.empty((height, width + 1), np.float32)
    for y in range(height):
        for x in range(width):
            both[y, x + 1] = np.float32(before[y, x]) + np.float32(after[y, x])
        both[y, 0] = both[y, 2]
    for y in range(height):
        here, above, row = both[y], both[y - 1 if y else 1], out[y]
        for x in range(width):
            total = here[x] + here[x + 1] + above[x] + above[x + 1]
            row[x + 1] = total * np.float32(0.125)
        row[0] = np.float32(2) * row[1] - row[2]
        row[width + 1] = np.float32(2) * row[width] - row[width - 1]


@inner_loops
def _speeds(
    right: FloatArray,
    down: FloatArray,
    camera: FloatArray,
    to_speed: np.float32,
    to_moves: np.float32,
    across: FloatArray,
    along: FloatArray,
    moves: FloatArray,
) -> None:
    """Compute a row's camera-compensated velocities, and the weights of its gradients."""
    for x in range(np.uint64(len(moves) // VECTORS * VECTORS)):
        a, b = (right[x] - camera[0]) * to_speed, (down[x] - camera[1]) * to_speed
        across[x], along[x] = a, b
        moves[x] = min(np.sqrt(a * a + b * b) * (1 / FULL_SPEED), np.float32(1)) * to_moves


@inner_loops
def _edges(
    above: FloatArray,
    here: FloatArray,
    below: FloatArray,
    vertical: np.float32,
    moves: FloatArray,
    across: FloatArray,
    along: FloatArray,
) -> None:
    """Compute a row's image gradients, weighted by the flow magnitudes `moves`."""
    one, two = np.uint64(1), np.uint64(2)
    for x in range(np.uint64(len(moves) // VECTORS * VECTORS)):
        across[x] = (here[x + two] - here[x]) * np.float32(0.5) * moves[x]
        along[x] = (below[x + one] - above[x + one]) * vertical * moves[x]


@inner_loops
def _soft_bin(
    right: FloatArray,
    down: FloatArray,
    threshold: np.float32,
    directions: NDArray[np.int32],
    lower: FloatArray,
    upper: FloatArray,
) -> None:
    """Split each vector's magnitude linearly between its two nearest direction bins.

    Direction 0 is rightward, 2 downward.
    """
    for x in range(np.uint64(len(right) // VECTORS * VECTORS)):
        across, along = abs(right[x]), abs(down[x])
        length = np.sqrt(across * across + along * along)
        length = length if length >= threshold else np.float32(0)
        slope = min(across, along) / max(across, along, np.float32(1e-9))
        square = slope * slope
        part = A3 + square * A4
        part = slope * (A0 + square * (A1 + square * (A2 + square * part)))
        part = np.float32(2) - part if along > across else part
        part = np.float32(4) - part if right[x] < 0 else part
        turn = np.float32(8) - part if down[x] < 0 else part
        direction = np.int32(turn)
        for_next = length * (turn - np.float32(direction))
        directions[x] = direction & np.int32(7)
        lower[x], upper[x] = length - for_next, for_next


@inner_loops
def _add(
    directions: NDArray[np.int32],
    lower: FloatArray,
    upper: FloatArray,
    cell_px: int,
    start: int,
    cells: FloatArray,
) -> None:
    """Add one pixel row to the direction histograms of its grid cells, from bin `start` on."""
    last = np.uint64(cells.shape[1] // 2 - 1)
    for first in range(cell_px):
        # Iterate over cells innermost, so that consecutive additions are independent.
        for column in range(len(cells)):
            x = column * cell_px + first
            direction = np.uint64(directions[x])
            following = (direction + np.uint64(1)) & last
            cells[column, np.uint64(start) + direction] += lower[x]
            cells[column, np.uint64(start) + following] += upper[x]
