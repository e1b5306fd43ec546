"""Warping step of TV-L1: resample the next frame along the flow and linearise the data term.

The bicubic interpolation is bit-identical to `cv2.remap` with INTER_CUBIC (OpenCV 5, CPUs with
FMA). It is faster because a pixel's value and gradients share one SIMD vector, zero padding
replaces border checks, and results go directly into the planes of `tvl1_kernel`.
"""

from collections.abc import Sequence
from functools import partial

import numpy as np
from numpy.typing import NDArray

from pipelines.io.compiling import compiled_loops
from pipelines.io.vectors import Value, Vectors, vector_loop

Array = NDArray[np.float32]

_FLOAT = np.float32
_INDEX = np.uint64
_MARGIN = 4  # Zero padding in px, wide enough for a whole 4 x 4 neighbourhood outside the image.
_TINY = np.float32(1.1920929e-07)  # Lower bound of the squared gradient norm (FLT_EPSILON).


def padded_stack(image: Array) -> Array:
    """Stack a frame ``(H, W)`` with its x and y gradients, padded with zeros.

    Pixel ``(x, y)`` is at ``[y + 4, x + 4]``. A row's left padding doubles as the right padding of
    the row above.
    """
    height, width = image.shape
    stack = np.zeros((height + 2 * _MARGIN + 1, width + _MARGIN, 4), np.float32)
    _fill(image, stack)
    return stack


@compiled_loops
def _fill(image: Array, stack: Array) -> None:
    """Fill `stack` with the image and its central differences, replicating borders."""
    height, width = image.shape
    half = _FLOAT(0.5)
    for y in range(height):
        above, below = max(y - 1, 0), min(y + 1, height - 1)
        for x in range(width):
            before, after = max(x - 1, 0), min(x + 1, width - 1)
            pixel = stack[y + _MARGIN, x + _MARGIN]
            pixel[0] = image[y, x]
            pixel[1] = half * (image[y, after] - image[y, before])
            pixel[2] = half * (image[below, x] - image[above, x])


def _weigh(t: Value, weights: Vectors, first: int) -> None:
    """Write the 4 cubic convolution weights for subpixel offset `t` (Keys 1981, a = -0.75)."""
    rest = 1 - t
    before, after = t * (rest * rest) * -0.75, t * t * rest * -0.75
    at = t.call("fma", 1.25, -2.25).call("fma", t * t, 1)
    for number, weight in enumerate((before, at, 1 - before - at - after, after)):
        weights[first + number, 0] = weight


@vector_loop
def _locate(
    u1: Vectors,
    u2: Vectors,
    columns: Vectors,
    row: Value,
    right: Value,
    bottom: Value,
    next_row: Value,
    weights: Vectors,
    corners: Vectors,
) -> None:
    """Locate the 4 x 4 interpolation neighbourhood of each pixel in a row.

    Writes the flat index of its top left pixel to `corners`, and four horizontal and four vertical
    weights to `weights` ``(8, W)``.
    """
    first = right.like(1 - _MARGIN)
    # Clamp to the padded image; NaN coordinates also end up in the zero padding.
    across = (u1[0] + columns[0]).max(first).min(right)
    down = (u2[0] + row).max(first).min(bottom)
    left, above = across.call("floor"), down.call("floor")
    _weigh(across - left, weights, 0)
    _weigh(down - above, weights, 4)
    corners[0] = (above - first).as_int() * next_row + (left - first).as_int()


def _sum(weights: Sequence[Value], pixels: Sequence[Value]) -> Value:
    total = weights[0] * pixels[0]
    for weight, pixel in zip(weights[1:], pixels[1:], strict=True):
        total = weight.call("fma", pixel, total)
    return total


@partial(vector_loop, lanes=4)
def _sample(
    stack: Vectors,
    next_row: Value,
    weights: Vectors,
    corners: Vectors,
    rho: Vectors,
    ix: Vectors,
    iy: Vectors,
) -> None:
    """Interpolate one row of the next frame into `rho`, and of its gradients into `ix` and `iy`.

    During the summation, each SIMD vector holds the channels of one pixel.
    """
    coefficients, first, sums = [weights[number, 0] for number in range(8)], corners[0], []
    for x in range(4):
        picked = [share.pick(share, x, x, x, x) for share in coefficients]
        starts = [first.number(x) + next_row * row for row in range(4)]
        rows = [
            _sum(picked[:4], [stack.at((start + i) * 4, 4) for i in range(4)]) for start in starts
        ]
        sums.append(_sum(picked[4:], rows))
    a, b, c, d = sums
    left, right = a.pick(b, 0, 4, 1, 5), c.pick(d, 0, 4, 1, 5)
    rho[0], ix[0] = left.pick(right, 0, 1, 4, 5), left.pick(right, 2, 3, 6, 7)
    iy[0] = a.pick(b, 2, 6, 3, 7).pick(c.pick(d, 2, 6, 3, 7), 0, 1, 4, 5)


@compiled_loops
def _linearise(
    image: Array, u1: Array, u2: Array, ix: Array, iy: Array, rho: Array, inverse: Array
) -> None:
    """Compute one row of the data term, I1(x + u0) + (u - u0) . grad I1(x + u0) - I0."""
    for x in range(_INDEX(image.shape[0])):
        gx, gy = ix[x], iy[x]
        rho[x] = rho[x] - gx * u1[x] - gy * u2[x] - image[x]
        inverse[x] = _FLOAT(-1) / max(gx * gx + gy * gy, _TINY)


@compiled_loops
def warp(stack: Array, image: Array, planes: Array, pitch: int) -> None:
    """Warp the next frame by the current flow; write its gradients and residual into `planes`.

    `stack` is the next frame's `padded_stack`, `image` ``(H, W)`` the previous frame.
    """
    width = image.shape[1]
    weights = np.empty((8, pitch), np.float32)
    corners = np.empty(pitch, np.int32)
    columns = np.empty(pitch, np.float32)
    for x in range(pitch):
        columns[x] = x
    right, bottom = _FLOAT(width + 1), _FLOAT(image.shape[0] + 1)
    next_row = np.int32(width + _MARGIN)
    for y in range(image.shape[0]):
        start = (y + 1) * pitch
        u1, u2 = planes[0, start : start + pitch], planes[1, start : start + pitch]
        ix, iy = planes[2, start : start + pitch], planes[3, start : start + pitch]
        rho, inverse = planes[4, start : start + pitch], planes[5, start : start + pitch]
        _locate(pitch, (u1, u2, columns, _FLOAT(y), right, bottom, next_row, weights, corners))
        _sample(width, (stack, stack.shape[1], weights, corners, rho, ix, iy))
        _linearise(image[y], u1, u2, ix, iy, rho, inverse)
