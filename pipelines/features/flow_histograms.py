"""Motion between two frames, added up in the cells of a grid and in directions.

Farneback's optical flow between small grey frames, less the camera's motion (the median over the
picture), and the edges of what moves.
"""

from itertools import pairwise
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from pipelines.features.motion_grid import NUM_COLUMNS as NUM_COLUMNS
from pipelines.features.motion_grid import NUM_DIRECTIONS as NUM_DIRECTIONS
from pipelines.features.motion_grid import NUM_ROWS as NUM_ROWS
from pipelines.io.arrays import FloatArray
from pipelines.io.compiling import compiled_loops, inner_loops
from pipelines.trajectories.farneback import Level, expand, follow, refine, smoothed_images

GreyFrames = NDArray[np.uint8]

VECTORS = 16  # A loop takes so many float32 values at a time.

# All px are those of frames 120 px high. Points slower than this, in px per second, are noise.
MIN_SPEED = np.float32(6)
# At this speed, in px per second, the edges of a point count in full.
FULL_SPEED = np.float32(20)
# Edges fainter than this, in grey levels per px, are noise.
MIN_EDGE = np.float32(1)

# This polynomial is the arc tangent in eighths of a turn, to 1e-5 (Abramowitz and Stegun, 4.4.49).
A0, A1, A2, A3, A4 = (
    np.float32(4 / np.pi * factor)
    for factor in (0.9998660, -0.3302995, 0.1801410, -0.0851330, 0.0208351)
)


class Flow(NamedTuple):
    """Settings of Farneback's flow that fit the size of the frames."""

    num_levels: int  # Each level halves the size of the frames.
    iterations: int  # Every level gets so many.
    window_px: int  # Points in a square of this side are taken to move alike.
    poly_radius: int  # A polynomial describes a neighbourhood of this radius in px.
    poly_sigma: float  # The neighbourhood has Gaussian weights with this sigma in px.


# The key is the height of the frames in px. The smaller frames take a third of the time.
FLOWS = {120: Flow(2, 3, 13, 7, 1.5), 60: Flow(1, 2, 7, 5, 1.1)}


def cell_motion(frames: GreyFrames, fps: float) -> FloatArray:
    """From each frame to the next motion in px per second and edges in grey levels per px.

    Frames are (T, H, W), the result (T - 1, 12, 16, 16).
    """
    flow = _flow(frames)
    sums = np.zeros((len(flow), NUM_ROWS, NUM_COLUMNS, 2 * NUM_DIRECTIONS), np.float32)
    parts = flow[..., : frames.shape[2]].swapaxes(1, 2).reshape(len(flow), 2, -1)
    middle = parts.shape[2] // 2
    parts.partition(middle)  # This sorts a copy.
    _add_up(flow, parts[..., middle], frames, fps, sums)
    return sums / np.float32((frames.shape[1] // NUM_ROWS) ** 2)


def _flow(frames: GreyFrames) -> FloatArray:
    """Flow from each frame to the next, px, as `refine` gives it."""
    height, width = frames.shape[1:]
    how = FLOWS[height]
    levels = [Level(height >> n, width >> n, 2.0**n) for n in range(how.num_levels)]
    window = (np.float32(1 / how.window_px),) * (how.window_px // 2 + 1)
    if how.num_levels == 1:
        # One call handles all frames, because each call of compiled code takes time to start.
        return follow(frames, how.poly_radius, how.poly_sigma, window, how.iterations)
    polynomials = (
        [expand(image, how.poly_radius, how.poly_sigma) for image in smoothed_images(frame, levels)]
        for frame in frames
    )
    fields = []
    for first, second in pairwise(polynomials):
        field = refine(None, first[-1], second[-1], window, how.iterations)
        for number in reversed(range(len(levels) - 1)):
            coarse = np.moveaxis(field[..., : levels[number + 1].width], 1, 2)
            size = levels[number].width, levels[number].height
            start = 2 * np.asarray(cv2.resize(coarse, size), np.float32)
            field = refine(start, first[number], second[number], window, how.iterations)
        fields.append(field)
    return np.stack(fields)


@compiled_loops
def _add_up(
    flow: FloatArray, camera: FloatArray, frames: GreyFrames, fps: float, sums: FloatArray
) -> None:
    """Add the sum over each cell of flow (T, H, 2, P) and of the edges of what moves.

    The flow's rows are padded to whole vectors, and so is everything that is computed from it.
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
            _share(right, down, MIN_SPEED, directions, lower, upper)
            _add(directions, lower, upper, cell_px, 0, cells)
            above, below = bright[max(y - 1, 0)], bright[min(y + 1, height - 1)]
            vertical = np.float32(0.5 if 0 < y < height - 1 else 1)
            _edges(above, bright[y], below, vertical, moves, right, down)
            _share(right, down, MIN_EDGE, directions, lower, upper)
            _add(directions, lower, upper, cell_px, cells.shape[1] // 2, cells)


@inner_loops
def _brightness(before: GreyFrames, after: GreyFrames, out: FloatArray) -> None:
    """Means of two frames over 2 x 2 px; pixel x stands at x + 1, between two that go on evenly.

    Half the difference of a border pixel's neighbours is then that to its only one.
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
    """A row's speeds less the camera's, and how much its edges count."""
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
    """A row's gradient where something moves."""
    one, two = np.uint64(1), np.uint64(2)
    for x in range(np.uint64(len(moves) // VECTORS * VECTORS)):
        across[x] = (here[x + two] - here[x]) * np.float32(0.5) * moves[x]
        along[x] = (below[x + one] - above[x + one]) * vertical * moves[x]


@inner_loops
def _share(
    right: FloatArray,
    down: FloatArray,
    least: np.float32,
    directions: NDArray[np.int32],
    lower: FloatArray,
    upper: FloatArray,
) -> None:
    """Share the lengths of a row between the two directions next to their own.

    Direction 0 is rightward, 2 downward.
    """
    for x in range(np.uint64(len(right) // VECTORS * VECTORS)):
        across, along = abs(right[x]), abs(down[x])
        length = np.sqrt(across * across + along * along)
        length = length if length >= least else np.float32(0)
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
    """Add a row's lengths to its cells, whose directions begin at `start`."""
    last = np.uint64(cells.shape[1] // 2 - 1)
    for first in range(cell_px):
        # The inner loop changes the cell, or the processor would wait for each sum in turn.
        for column in range(len(cells)):
            x = column * cell_px + first
            direction = np.uint64(directions[x])
            following = (direction + np.uint64(1)) & last
            cells[column, np.uint64(start) + direction] += lower[x]
            cells[column, np.uint64(start) + following] += upper[x]
