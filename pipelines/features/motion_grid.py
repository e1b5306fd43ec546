"""The axes of a motion volume: time, rows, columns and directions.

`pipelines.features.motion_volume` makes volumes from videos. Code that only compares them
imports this module, which needs neither a decoder nor a compiler.
"""

import numpy as np

from pipelines.io.arrays import FloatArray

NUM_TIMES, NUM_ROWS, NUM_COLUMNS, NUM_DIRECTIONS = 24, 12, 16, 8
SHAPE = (NUM_TIMES, NUM_ROWS, NUM_COLUMNS, 2 * NUM_DIRECTIONS)
# The last axis has the directions of motion, then those in which what moves gets brighter.
MOTION, EDGES = slice(0, NUM_DIRECTIONS), slice(NUM_DIRECTIONS, 2 * NUM_DIRECTIONS)

# Direction d of a mirrored video was direction MIRRORED[d]: rightward (0) becomes leftward (4).
MIRRORED = [
    first + (NUM_DIRECTIONS // 2 - direction) % NUM_DIRECTIONS
    for first in (0, NUM_DIRECTIONS)
    for direction in range(NUM_DIRECTIONS)
]


def mirrored(volumes: FloatArray) -> FloatArray:
    """The volumes (V, 24, 12, 16, 16) of the same videos with left and right exchanged."""
    return np.ascontiguousarray(volumes[:, :, :, ::-1, MIRRORED])
