"""Dual TV-L1 optical flow, streamed over a video on one core.

Frames are greyscale uint8; flow is ``(2, H, W)`` float32 as in `pipelines.features.flow.methods`.

The algorithm and parameters follow OpenCV contrib's DualTVL1, the reference in the tests. This
version is faster because it builds each frame's pyramid and gradients once for both of its pairs,
warps the frame and its gradients together, and makes one pass per iteration (see `tvl1_kernel`).

References: Zach, Pock and Bischof, "A Duality Based Approach for Realtime TV-L1 Optical Flow", DAGM
2007; Sanchez, Meinhardt-Llopis and Facciolo, "TV-L1 Optical Flow Estimation", IPOL 2013.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import zip_longest
from typing import NamedTuple

import cv2
import numpy as np

from pipelines.features.flow import tvl1_kernel as kernel
from pipelines.features.flow.median import median
from pipelines.features.flow.tvl1_warp import padded_stack, warp
from pipelines.io.arrays import FloatArray, GrayArray, GrayPair
from pipelines.io.errors import ConfigError
from pipelines.settings.motion import OPENCV_SCALES, Tvl1Parameters
from pipelines.video.decoding import FlowArray, lagged

# Minimum side of a pyramid level, as in OpenCV.
MIN_LEVEL_PX = 16
# Grey levels by which a pixel of a still background may change.
NOISE = 2
STILL_SHARE = 0.5  # A background is still if less than this share of the pixels changes.


class PreparedFrame(NamedTuple):
    """Image pyramid of a frame, finest level first."""

    images: list[FloatArray]  # Shape (H, W), values 0..255.
    stacks: list[FloatArray]  # Each image with its gradients; see `padded_stack`.


class Tvl1Solver:
    """TV-L1 solver with reusable buffers for frames of one size, ``(height, width)`` px."""

    def __init__(self, size: tuple[int, int], parameters: Tvl1Parameters) -> None:
        self.size, self._parameters = size, parameters
        self._levels = [
            _Level(level_size, parameters) for level_size in level_sizes(size, parameters)
        ]

    def fields(self, frames: Iterable[GrayArray], offset: int = 1) -> Iterator[FlowArray]:
        """Yield the flow ``(2, H, W)`` from each frame t to t + `offset`, which may be negative."""
        for earlier, later in lagged(map(self.prepare, frames), abs(offset)):
            yield self.flow(earlier, later) if offset > 0 else self.flow(later, earlier)

    def prepare(self, frame: GrayArray) -> PreparedFrame:
        images: list[FloatArray] = [frame.astype(np.float32)]
        step = self._parameters.scale_step
        for _ in self._levels[1:]:
            smaller = cv2.resize(images[-1], None, fx=step, fy=step)
            images.append(np.asarray(smaller, np.float32))
        return PreparedFrame(images, [padded_stack(image) for image in images])

    def flow(
        self, previous: PreparedFrame, current: PreparedFrame, start: FlowArray | None = None
    ) -> FlowArray:
        """Compute the flow ``(2, H, W)`` in px between two prepared frames, from `start` or 0."""
        coarsest = self._levels[-1].flow
        coarsest[:] = 0
        if start is not None:
            coarsest[:] = coarsest_start(start, self._parameters)
            _reset_still_background(coarsest, previous.images[-1], current.images[-1])
        for number in reversed(range(len(self._levels))):
            level = self._levels[number]
            if number == reset_level(self._parameters):
                _reset_still_background(level.flow, previous.images[number], current.images[number])
            level.solve(previous.images[number], current.stacks[number])
            if number:
                self._levels[number - 1].start_from(level, 1 / self._parameters.scale_step)
        return self._levels[0].flow.copy()

    def solve(self, pairs: Sequence[GrayPair], starts: Sequence[FlowArray] = ()) -> list[FlowArray]:
        """Compute the flow of each pair of frames, from its start or else from 0."""
        return [
            self.flow(self.prepare(previous), self.prepare(current), start)
            for (previous, current), start in zip_longest(pairs, starts)
        ]


class _Level:
    """Buffers and solver loops of one pyramid level."""

    def __init__(self, size: tuple[int, int], parameters: Tvl1Parameters) -> None:
        height, width = self._size = size
        self._parameters = parameters
        self._pitch = -(-(width + 1) // kernel.VECTOR) * kernel.VECTOR
        length = (height + 2) * self._pitch
        self._planes = _allocate(length)
        grids = self._planes[:2, :length].reshape(2, height + 2, self._pitch)
        self.flow = grids[:, 1:-1, :width]
        bound, theta, step, self._limit = level_constants(size, parameters)
        self._bound, self._theta, self._step = map(np.float32, (bound, theta, step))
        self._steps = np.zeros(self._pitch, np.float32)
        self._steps[: width - 1] = self._step

    def start_from(self, coarser: _Level, factor: float) -> None:
        height, width = self._size
        for component, coarse in zip(self.flow, coarser.flow, strict=True):
            component[:] = cv2.resize(coarse, (width, height), interpolation=cv2.INTER_LINEAR)
        self._planes[:2] *= np.float32(factor)

    def solve(self, image: FloatArray, stack: FloatArray) -> None:
        """Refine the flow from `image` to the next frame, given as its `padded_stack`."""
        self._planes[6:] = 0
        for _ in range(self._parameters.num_warps):
            warp(stack, image, self._planes, self._pitch)
            self._minimise()

    def _minimise(self) -> None:
        parameters = self._parameters
        for _ in range(parameters.outer_iterations):
            if parameters.median_filtering == 5:
                for plane in self._planes[:2]:
                    median(plane, self._pitch, self._pitch, self._size)
            elif parameters.median_filtering > 1:
                for component in self.flow:
                    component[:] = cv2.medianBlur(component, parameters.median_filtering)
            has_converged = kernel.iterate(
                self._planes,
                self._steps,
                self._size[0],
                self._bound,
                self._theta,
                self._step,
                self._limit,
                parameters.inner_iterations,
            )
            if has_converged:
                break


def level_sizes(size: tuple[int, int], parameters: Tvl1Parameters) -> list[tuple[int, int]]:
    """Return the (height, width) of each pyramid level, finest first.

    Sides shrink by `scale_step`, rounded half to even, while both are at least 16 px. The first
    level is always included.
    """
    sizes = [size]
    while len(sizes) < parameters.max_scales:
        height, width = (round(side * parameters.scale_step) for side in sizes[-1])
        if min(height, width) < MIN_LEVEL_PX:
            break
        sizes.append((height, width))
    return sizes


def level_constants(size: tuple[int, int], parameters: Tvl1Parameters) -> tuple[float, ...]:
    """Return the `bound`, `theta`, `step` and `limit` of `tvl1_kernel.iterate`."""
    theta, limit = parameters.theta, parameters.epsilon**2 * size[0] * size[1]
    return parameters.lambda_ * theta, theta, parameters.tau / theta, limit


def reset_level(parameters: Tvl1Parameters) -> int | None:
    """Return the index of the level before which the flow of a still background is reset."""
    return OPENCV_SCALES - 1 if parameters.num_scales == "auto" else None


def coarsest_start(start: FlowArray, parameters: Tvl1Parameters) -> FlowArray:
    """Shrink an initial flow ``(2, H, W)`` to the coarsest level."""
    sizes = level_sizes(start.shape[1:], parameters)
    scaled = start * parameters.scale_step ** (len(sizes) - 1)
    return np.stack([cv2.resize(x, sizes[-1][::-1], interpolation=cv2.INTER_AREA) for x in scaled])


def check_supported(parameters: Tvl1Parameters) -> None:
    """Reject a non-zero illumination term, which only OpenCV's implementation supports."""
    if parameters.gamma != 0:
        raise ConfigError(
            f"motion.flow.tvl1.gamma: tvl1 has no illumination term, expected 0, found "
            f"{parameters.gamma}; set it to 0, or replace tvl1 with tvl1-opencv "
            "(motion.flow.source, motion.edges.flow)"
        )


def _reset_still_background(flow: FlowArray, previous: FloatArray, current: FloatArray) -> None:
    """Zero the flow of unchanged pixels if they are the majority, as with a still camera.

    Coarse levels smear an animal's flow over a textureless background; finer ones can't undo that.
    """
    has_changed = (np.abs(current - previous) > NOISE).astype(np.uint8)
    if has_changed.mean() < STILL_SHARE:
        flow *= cv2.dilate(has_changed, np.ones((3, 3), np.uint8))


def _allocate(length: int) -> FloatArray:
    """Allocate zeroed, SIMD-aligned planes that start at different offsets within a memory page.

    Equal offsets cause L1 cache conflicts: 320 x 240 px, where a plane is a whole number of pages,
    ran three times slower.
    """
    num_planes, page = kernel.NUM_PLANES, 1024  # float32 values
    stride = -(-length // page) * page + 10 * kernel.VECTOR
    memory = np.zeros(num_planes * stride + kernel.VECTOR, np.float32)
    skip = -(memory.ctypes.data // memory.itemsize) % kernel.VECTOR
    return memory[skip : skip + num_planes * stride].reshape(num_planes, stride)
