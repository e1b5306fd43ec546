"""Area downscaling of greyscale images.

It matches `cv2.resize` with INTER_AREA in a quarter of the time.
"""

from functools import cache

import cv2
import numpy as np
from numpy.typing import NDArray

from pipelines.io.arrays import FloatArray, GrayArray, IntArray
from pipelines.io.compiling import compiled_loops, inner_loops


def shrunk(image: GrayArray, height: int, width: int) -> GrayArray:
    """Downscale an image of shape (H, W) by area averaging.

    >>> shrunk(np.array([[0, 30, 60], [90, 120, 150]], np.uint8), 2, 2)
    array([[ 10,  50],
           [100, 140]], dtype=uint8)
    """
    if not image.shape[0] % height and not image.shape[1] % width:
        # OpenCV is fast for integer factors.
        return np.asarray(
            cv2.resize(image, (width, height), interpolation=cv2.INTER_AREA), np.uint8
        )
    across = _weighted_sums(cv2.transpose(image), *_areas(image.shape[1], width))
    sums = _weighted_sums(cv2.transpose(across), *_areas(image.shape[0], height))
    return np.rint(sums).astype(np.uint8)


Rows = NDArray[np.integer | np.floating]


@cache
def _areas(size: int, target: int) -> tuple[IntArray, FloatArray]:
    """Return each output pixel's first input index (target,) and weights (target, N)."""
    scale = size / target
    starts = np.arange(target) * scale
    ends = np.minimum(starts + scale, size)
    first = np.floor(starts + 1e-3).astype(np.int64)
    pixels = first[:, None] + np.arange(int(np.ceil(scale)) + 1)
    covered = np.minimum(pixels + 1, ends[:, None]) - np.maximum(pixels, starts[:, None])
    covered[covered < 1e-3] = 0
    return first, (covered / (ends - starts)[:, None]).astype(np.float32)


@compiled_loops
def _weighted_sums(rows: Rows, first: IntArray, weights: FloatArray) -> FloatArray:
    """Compute each output row as a weighted sum of consecutive input rows."""
    out = np.zeros((len(first), rows.shape[1]), np.float32)
    for y in range(len(first)):
        for number in range(weights.shape[1]):
            weight = weights[y, number]
            if weight > 0:
                _add(rows[first[y] + number], weight, out[y])
    return out


@inner_loops
def _add(row: Rows, weight: np.float32, total: FloatArray) -> None:
    for x in range(np.uint64(len(row))):
        total[x] += np.float32(row[x]) * weight
