"""Farneback's optical flow at every level of an image pyramid.

Each neighbourhood is described by a quadratic polynomial; the displacement between two frames
follows from how the polynomial moved, averaged over a Gaussian window. A frame's polynomials
serve as the second image of one pair and as the first image of the next.

- A field is float32, rightward and downward, px of its level.
- A polynomial has the coefficients of x, y, x^2, y^2 and xy, with x rightward and y downward.
- Images end in copies of their border pixels.

Reference: Farneback, "Two-Frame Motion Estimation Based on Polynomial Expansion", SCIA 2003. Border
weights, regularisation and the shape of the window follow OpenCV (Apache-2.0), the tests' oracle.
"""

from collections.abc import Sequence
from functools import cache
from typing import NamedTuple

import cv2
import numpy as np

from pipelines.flow.median import median
from pipelines.io.arrays import FloatArray, GrayArray
from pipelines.trajectories import farneback_kernel as kernel

# The sizes at which a video is tracked, and a frame at these sizes.
#
# - Level 0 is the frame; each following one is smaller by the square root of 2.
# - Points are tracked and described on images that are shrunk from level to level; flow is
#   computed on images that are smoothed and shrunk from the frame itself.

STEP = 2.0**0.5
# A level's short side holds at least one patch of the descriptors.
PATCH_PX = 32


class Level(NamedTuple):
    height: int
    width: int
    scale: float  # px of the frame per px of the level


def build_levels(height: int, width: int, max_levels: int) -> list[Level]:
    """Levels of a frame, finest first; none if the frame is smaller than a patch."""
    scales = [STEP**number for number in range(max_levels)]
    # Of the unrounded side; the powers of STEP are not exact, and 256 / 8 is a patch.
    fitting = [scale for scale in scales if min(height, width) / scale >= PATCH_PX - 1e-6]
    return [Level(round(height / scale), round(width / scale), scale) for scale in fitting]


def shrunk_images(image: GrayArray, levels: Sequence[Level]) -> list[GrayArray]:
    """A grey frame at every level, each from the level before, bilinear."""
    images = [image]
    for level in levels[1:]:
        size = (level.width, level.height)
        smaller = cv2.resize(images[-1], size, interpolation=cv2.INTER_LINEAR)
        images.append(np.asarray(smaller, np.uint8))
    return images


def smoothed_images(image: GrayArray, levels: Sequence[Level]) -> list[FloatArray]:
    """A grey frame at every level, each smoothed against aliasing and shrunk from the frame.

    The Gaussian's sigma is (scale - 1) / 2 frame px, as in OpenCV's pyramid for Farneback's flow;
    the frame itself is smoothed by the 3 px binomial-like kernel that OpenCV uses there.
    """
    images = [np.empty(image.shape, np.float32)]
    kernel.smooth(image, images[0])
    for level in levels[1:]:
        sigma = (level.scale - 1) / 2
        side = max(round(5 * sigma) | 1, 3)
        smooth = cv2.GaussianBlur(image.astype(np.float32), (side, side), sigma)
        size = (level.width, level.height)
        images.append(
            np.asarray(cv2.resize(smooth, size, interpolation=cv2.INTER_LINEAR), np.float32)
        )
    return images


# The neighbourhood of a polynomial and its Gaussian weight, px.
POLY_RADIUS, POLY_SIGMA = 7, 1.5
# The window that a displacement is averaged over, likewise, and the rounds per level.
WINDOW_RADIUS, WINDOW_SIGMA = 5, 1.5
ITERATIONS = 2
# A displacement is less sure where the neighbourhood leaves the image: weight by distance.
BORDER_WEIGHTS = np.array([0.14, 0.14, 0.4472, 0.4472, 0.4472], np.float32)
# Added to the determinant; keeps textureless places at zero flow.
REGULARISATION = np.float32(1e-3)


class Polynomials(NamedTuple):
    """Of every pixel of an image, see `farneback_kernel`."""

    values: FloatArray  # shape ``(H, 5, P)``
    width: int


def expand(image: FloatArray, radius: int = POLY_RADIUS, sigma: float = POLY_SIGMA) -> Polynomials:
    """Fit a quadratic polynomial around every pixel of an image ``(H, W)``, 0..255."""
    height, width = image.shape
    values = np.empty((height, 5, kernel.padded_width(width)), np.float32)
    kernel.expand(image, _gaussian(radius, sigma), values)
    return Polynomials(values, width)


def follow(
    frames: GrayArray, radius: int, sigma: float, window: kernel.Weights, iterations: int
) -> FloatArray:
    """What `refine` gives from each frame ``(T, H, W)`` to the next, at their own size."""
    count, height, width = frames.shape
    fields = np.empty((count - 1, height, 2, kernel.padded_width(width)), np.float32)
    weight = _gaussian(radius, sigma)
    kernel.follow(frames, weight, BORDER_WEIGHTS, window, REGULARISATION, iterations, fields)
    return fields


def refine(
    field: FloatArray | None,
    first: Polynomials,
    second: Polynomials,
    window: kernel.Weights,
    iterations: int,
) -> FloatArray:
    """A field that explains better how the first polynomials became the second.

    `window` has the weights with which displacements are averaged. Without a field nothing moves at
    first. The result is ``(H, 2, P)``, padded as polynomials are.
    """
    height, _, pitch = first.values.shape
    refined = np.empty((height, 2, pitch), np.float32)
    if field is not None:
        refined[..., : first.width] = np.moveaxis(field, 2, 1)
    _improve(refined, field is None, first, second, window, iterations)
    return refined


def _improve(
    refined: FloatArray,
    is_still: bool,
    first: Polynomials,
    second: Polynomials,
    window: kernel.Weights,
    iterations: int,
) -> None:
    (before, width), after = first, second.values
    for number in range(iterations):
        is_first = is_still and number == 0
        kernel.improve(
            before, after, refined, width, is_first, BORDER_WEIGHTS, window, REGULARISATION
        )


def pyramid_flow(first: Sequence[Polynomials], second: Sequence[Polynomials]) -> list[FloatArray]:
    """Flow ``(H, W, 2)`` at every level, each median-filtered and the start of the next finer one.

    Points move by the median of the flow around them (IJCV 2013, Equation 2).

    Takes the polynomials of both frames, and gives fields, finest level first.
    """
    window = _gaussian(WINDOW_RADIUS, WINDOW_SIGMA)
    fields: list[FloatArray] = []
    coarse: FloatArray | None = None
    for before, after in zip(reversed(first), reversed(second), strict=True):
        field = np.zeros_like(before.values[:, :2])
        if coarse is not None:
            kernel.enlarge(coarse, fields[-1].shape[1], before.width, np.float32(STEP), field)
        _improve(field, coarse is None, before, after, window, ITERATIONS)
        height, _, pitch = field.shape
        for axis in range(2):
            median(field.reshape(-1), axis * pitch, 2 * pitch, (height, before.width))
        coarse = field
        fields.append(np.moveaxis(field[..., : before.width], 1, 2))
    return fields[::-1]


@cache
def _gaussian(radius: int, sigma: float) -> kernel.Weights:
    """Normalised samples at 0..radius; the other half is its mirror image."""
    samples = np.exp(-0.5 * (np.arange(radius + 1) / sigma) ** 2)
    return tuple(np.float32(share) for share in samples / (samples[0] + 2 * samples[1:].sum()))
