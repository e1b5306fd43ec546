"""Numba kernels for colour jitter, applying all steps to a frame while it is in the L1 cache.

Results equal those of the tensor operations in `colour.py`, which GPUs use, up to
rounding. Each channel is a flat array ``(P,)`` of values in 0..1 and is modified in place.
"""

from typing import Any

import numpy as np
from numpy.typing import NDArray

from pipelines.io.arrays import IntArray
from pipelines.io.compiling import compiled, compiled_loops

Plane = NDArray[np.float32]
# Flat buffer of F frames, and the offset of each channel in it, shape ``(F, 3)``.
Frames = tuple[NDArray[Any], IntArray]

# The codes of `pipelines.features.clips.colour`. Numba's cache would miss a change to an import.
BRIGHTNESS, CONTRAST, SATURATION, HUE = range(4)

_FLOAT = np.float32
_INDEX = np.uint64
_FIXED_POINT = np.float32(2**30)
_TINY = np.finfo(np.float32).tiny


@compiled_loops
def _blend(plane: Plane, factor: np.float32, rest: np.float32) -> None:
    for i in range(_INDEX(plane.size)):
        plane[i] = min(max(plane[i] * factor + rest, _FLOAT(0)), _FLOAT(1))


@compiled_loops
def _mean_luma(red: Plane, green: Plane, blue: Plane, weights: Plane) -> np.float32:
    # A sum of integers can be vectorised, because its result does not depend on the order.
    total = 0
    for i in range(_INDEX(red.size)):
        luma = weights[0] * red[i] + weights[1] * green[i] + weights[2] * blue[i]
        total += int(np.int32(luma * _FIXED_POINT))
    return _FLOAT(total / (red.size * _FIXED_POINT))


@compiled_loops
def _blend_luma(red: Plane, green: Plane, blue: Plane, factor: np.float32, weights: Plane) -> None:
    other = _FLOAT(1) - factor
    for i in range(_INDEX(red.size)):
        rest = other * (weights[0] * red[i] + weights[1] * green[i] + weights[2] * blue[i])
        red[i] = min(max(red[i] * factor + rest, _FLOAT(0)), _FLOAT(1))
        green[i] = min(max(green[i] * factor + rest, _FLOAT(0)), _FLOAT(1))
        blue[i] = min(max(blue[i] * factor + rest, _FLOAT(0)), _FLOAT(1))


# "contract" enables fused multiply-add.
@compiled(error_model="numpy", boundscheck=False, nogil=True, fastmath={"contract"})
def _rotate_hue(red: Plane, green: Plane, blue: Plane, shift: np.float32) -> None:
    turn = _FLOAT(6) * shift
    for i in range(_INDEX(red.size)):
        r, g, b = red[i], green[i], blue[i]
        high, low = max(max(r, g), b), min(min(r, g), b)
        chroma = high - low
        sector = (b - r) + _FLOAT(2) * chroma if high == g else (r - g) + _FLOAT(4) * chroma
        sector = g - b if high == r else sector
        hue = sector / max(chroma, _TINY) + turn
        hue = hue + _FLOAT(6) if hue < _FLOAT(0) else hue
        hue = hue - _FLOAT(6) if hue >= _FLOAT(6) else hue
        red[i] = low + chroma * min(max(abs(hue - _FLOAT(3)) - _FLOAT(1), _FLOAT(0)), _FLOAT(1))
        green[i] = low + chroma * min(max(_FLOAT(2) - abs(hue - _FLOAT(2)), _FLOAT(0)), _FLOAT(1))
        blue[i] = low + chroma * min(max(_FLOAT(2) - abs(hue - _FLOAT(4)), _FLOAT(0)), _FLOAT(1))


@compiled_loops
def _load(source: NDArray[Any], plane: Plane) -> None:
    for i in range(_INDEX(plane.size)):
        plane[i] = _FLOAT(source[i]) / _FLOAT(255)


@compiled_loops
def _normalise(plane: Plane, mean: np.float32, deviation: np.float32) -> None:
    for i in range(_INDEX(plane.size)):
        plane[i] = (plane[i] - mean) / deviation


@compiled_loops
def _channels(frames: Frames, number: int, size: int) -> tuple[Plane, Plane, Plane]:
    flat, (red, green, blue) = frames[0], frames[1][number]
    return flat[red : red + size], flat[green : green + size], flat[blue : blue + size]


@compiled_loops
def _apply_steps(planes: tuple[Plane, Plane, Plane], steps: Plane, weights: Plane) -> None:
    red, green, blue = planes
    for number in range(len(steps)):
        code, amount = int(steps[number, 0]), steps[number, 1]
        if code in (BRIGHTNESS, CONTRAST):
            rest = _FLOAT(0)
            if code == CONTRAST:
                rest = (_FLOAT(1) - amount) * _mean_luma(red, green, blue, weights)
            for plane in planes:
                _blend(plane, amount, rest)
        elif code == SATURATION:
            _blend_luma(red, green, blue, amount, weights)
        elif code == HUE:
            _rotate_hue(red, green, blue, amount)


@compiled_loops
def recolour(
    source: Frames, target: Frames, size: int, steps: Plane, weights: Plane, mean_std: Plane
) -> None:
    """Scale uint8 frames of `size` pixels to 0..1, apply `steps` ``(F, K, 2)``, and normalise.

    `weights` ``(3,)`` are the luma coefficients, and `mean_std` ``(2, 3)`` the normalisation.
    """
    for f in range(len(steps)):
        planes = _channels(target, f, size)
        for values, plane in zip(_channels(source, f, size), planes):  # noqa: B905
            _load(values, plane)
        _apply_steps(planes, steps[f], weights)
        for channel in range(3):
            _normalise(planes[channel], mean_std[0, channel], mean_std[1, channel])
