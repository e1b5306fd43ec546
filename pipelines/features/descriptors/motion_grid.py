"""The axes of a motion volume: time, rows, columns and directions.

Separate from `motion_volume`, so that classifiers need not import the decoder or Numba.
"""

from collections.abc import Sequence

import numpy as np

from pipelines.io.arrays import FloatArray

NUM_TIMES, NUM_ROWS, NUM_COLUMNS, NUM_DIRECTIONS = 24, 12, 16, 8
SHAPE = (NUM_TIMES, NUM_ROWS, NUM_COLUMNS, 2 * NUM_DIRECTIONS)
# The last axis has the flow directions, then the gradient directions of moving edges.
MOTION, EDGES = slice(0, NUM_DIRECTIONS), slice(NUM_DIRECTIONS, 2 * NUM_DIRECTIONS)
# Spatial smoothing kernel as (offset, weight).
BLUR = ((-1, 0.25), (0, 0.5), (1, 0.25))
# Time bins after downsampling.
NUM_PARTS = 8
# The temporal crop that keeps everything, as (start, end) fractions of the duration.
WHOLE = ((0.0, 1.0),)

# Permutation of the last axis under a horizontal flip: rightward (0) becomes leftward (4).
MIRRORED = [
    first + (NUM_DIRECTIONS // 2 - direction) % NUM_DIRECTIONS
    for first in (0, NUM_DIRECTIONS)
    for direction in range(NUM_DIRECTIONS)
]


def mirrored(volumes: FloatArray) -> FloatArray:
    """Flip volumes (V, 24, 12, 16, 16) horizontally."""
    return np.ascontiguousarray(volumes[:, :, :, ::-1, MIRRORED])


def in_parts(volumes: FloatArray, crops: Sequence[tuple[float, float]] = WHOLE) -> FloatArray:
    """Smooth volumes spatially and resample each temporal crop; (crops, V, 8, 12, 16, 16)."""
    down, right = (
        sum(weight * np.eye(size, k=k, dtype=np.float32) for k, weight in BLUR)
        for size in volumes.shape[2:4]
    )
    blurred = right @ (down @ volumes.reshape(*volumes.shape[:3], -1)).reshape(volumes.shape)
    times, weights = np.arange(NUM_TIMES), []
    for start, end in crops:
        positions = np.linspace(start, end, NUM_TIMES) * (NUM_TIMES - 1)
        interpolation = np.maximum(1 - np.abs(positions[:, None] - times), 0)
        weights.append(interpolation.reshape(NUM_PARTS, -1, NUM_TIMES).mean(axis=1))
    table = np.concatenate(weights).astype(np.float32)
    parts = table @ blurred.reshape(len(volumes), NUM_TIMES, -1)
    shape = len(volumes), len(crops), NUM_PARTS, *volumes.shape[2:]
    return np.ascontiguousarray(parts.reshape(shape).swapaxes(0, 1))
