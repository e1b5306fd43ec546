"""The axes of a motion volume: time, rows, columns and directions.

Separate from `motion_volume`, so that classifiers need not import the decoder or Numba.
"""

import numpy as np

from pipelines.io.arrays import FloatArray

NUM_TIMES, NUM_ROWS, NUM_COLUMNS, NUM_DIRECTIONS = 24, 12, 16, 8
SHAPE = (NUM_TIMES, NUM_ROWS, NUM_COLUMNS, 2 * NUM_DIRECTIONS)
# The last axis has the flow directions, then the gradient directions of moving edges.
MOTION, EDGES = slice(0, NUM_DIRECTIONS), slice(NUM_DIRECTIONS, 2 * NUM_DIRECTIONS)

# Permutation of the last axis under a horizontal flip: rightward (0) becomes leftward (4).
MIRRORED = [
    first + (NUM_DIRECTIONS // 2 - direction) % NUM_DIRECTIONS
    for first in (0, NUM_DIRECTIONS)
    for direction in range(NUM_DIRECTIONS)
]


def mirrored(volumes: FloatArray) -> FloatArray:
    """Flip volumes (V, 24, 12, 16, 16) horizontally."""
    return np.ascontiguousarray(volumes[:, :, :, ::-1, MIRRORED])
