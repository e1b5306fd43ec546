"""Farneback optical flow at every level of an image pyramid.

Each neighbourhood is approximated by a quadratic polynomial. Displacements are solved from the
change in coefficients, averaged over a Gaussian window. A frame's polynomial expansion is computed
once and used with both the previous and the next frame.

- Flow fields are float32, (rightward, downward) in px of their level.
- Polynomial coefficients are those of x, y, x^2, y^2 and xy, with x rightward and y downward.
- Image borders are replicated.

Reference: Farneback, "Two-Frame Motion Estimation Based on Polynomial Expansion", SCIA 2003. Border
weights, regularisation and window shape follow OpenCV (Apache-2.0), the reference in the tests.
"""

from collections.abc import Sequence
from functools import cache
from typing import NamedTuple

import cv2
import numpy as np

from pipelines.features.flow import farneback_kernel as kernel
from pipelines.features.flow.median import median
from pipelines.io.arrays import FloatArray, GrayArray

# Pyramid level 0 is the frame, and each further level is smaller by a factor of sqrt(2). Tracking
# and descriptors use images resized from the previous level; flow uses images smoothed and resized
# from the full frame.

STEP = 2.0**0.5
# Side of a descriptor patch, and thus the minimum side of a level.
PATCH_PX = 32


class Level(NamedTuple):
    height: int
    width: int
    scale: float  # Downscaling factor of this pyramid level, relative to the frame.


def build_levels(height: int, width: int, max_levels: int) -> list[Level]:
    """Return the pyramid levels, finest first; empty if the frame is smaller than a patch."""
    scales = [STEP**number for number in range(max_levels)]
    # The tolerance covers rounding in powers of STEP: 256 / STEP**6 must count as 32 px.
    fitting = [scale for scale in scales if min(height, width) / scale >= PATCH_PX - 1e-6]
    return [Level(round(height / scale), round(width / scale), scale) for scale in fitting]


def shrunk_images(image: GrayArray, levels: Sequence[Level]) -> list[GrayArray]:
    """Build a greyscale pyramid by bilinearly resizing each level from the previous one."""
    images = [image]
    for level in levels[1:]:
        size = (level.width, level.height)
        smaller = cv2.resize(images[-1], size, interpolation=cv2.INTER_LINEAR)
        images.append(np.asarray(smaller, np.uint8))
    return images


def smoothed_images(image: GrayArray, levels: Sequence[Level]) -> list[FloatArray]:
    """Build an anti-aliased greyscale pyramid, resizing each level from the full frame.

    As in OpenCV's Farneback flow, the Gaussian has a sigma of (scale - 1) / 2 px, and level 0 is
    smoothed with a 3 x 3 binomial kernel.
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


# Radius and Gaussian sigma of the polynomial expansion, in px.
POLY_RADIUS, POLY_SIGMA = 7, 1.5
# Radius and sigma of the averaging window in px, and iterations per level.
WINDOW_RADIUS, WINDOW_SIGMA = 5, 1.5
ITERATIONS = 2
# Weights of pixels 0 to 4 px from the image border, where displacements are less reliable.
BORDER_WEIGHTS = np.array([0.14, 0.14, 0.4472, 0.4472, 0.4472], np.float32)
# Added to the determinant of each pixel's 2 x 2 system, so that textureless regions get zero flow.
REGULARISATION = np.float32(1e-3)


class Polynomials(NamedTuple):
    """Polynomial coefficients for each pixel; see `farneback_kernel` for the layout."""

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
    """Compute single-scale flow ``(T - 1, H, 2, P)`` between consecutive frames ``(T, H, W)``."""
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
    """Refine a flow field between two polynomial expansions, starting from zero if it is None.

    `window` holds the averaging weights. Returns ``(H, 2, P)``, padded like the polynomials.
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
    """Compute coarse-to-fine flow ``(H, W, 2)`` at every level, with median filtering.

    The median filter is that of Wang et al., IJCV 2013, Equation 2. Inputs and outputs are ordered
    finest level first.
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
    """Return the taps 0..radius of a normalised, symmetric Gaussian kernel."""
    samples = np.exp(-0.5 * (np.arange(radius + 1) / sigma) ** 2)
    return tuple(np.float32(tap) for tap in samples / (samples[0] + 2 * samples[1:].sum()))
