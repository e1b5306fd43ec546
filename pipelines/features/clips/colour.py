"""Colour jitter and random greyscale: loader workers sample the steps, and the device applies them.

Shapes: F frames, B clips, T frames per clip, K steps.

- A frame's `colours` ``(K, 2)`` float32 list its operations in order, each as a code and an amount.
- Every fifth step is `HUE` or `NOTHING`, and no other step is `HUE`. A GPU thus runs the same
  kernels on all frames, whatever their order of operations.
- Operations and ranges follow torchvision's ``ColorJitter`` and ``rgb_to_grayscale``. Contrast is
  relative to each frame's mean luma, and every operation clips to 0..1.
- A sample's augmentation depends only on its seed, not on its batch or process.
"""

import functools
import itertools
import math
from collections.abc import Sequence
from typing import Any

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

from pipelines.io.arrays import DoubleArray, FloatArray, IntArray
from pipelines.models.device import constant
from pipelines.settings.clips import ColourConfig

# Codes of the operations. Greyscale is a saturation of 0.
BRIGHTNESS, CONTRAST, SATURATION, HUE, NOTHING = range(5)
# The amount of each operation that leaves a frame unchanged.
IDENTITY = {"brightness": 1.0, "contrast": 1.0, "saturation": 1.0, "hue": 0.0}
ORDERS = np.array([*itertools.permutations(range(len(IDENTITY)))])
# The operations of a jitter, the last of which is greyscale, and their amounts without effect.
CODES, NEUTRAL = np.array([*range(len(IDENTITY)), SATURATION]), np.array([*IDENTITY.values(), 1])
NO_STEP = np.array([NOTHING, 1], np.float32)
HUE_PERIOD = 5
LUMA = (0.2989, 0.587, 0.114)


def draw_colours(
    rng: np.random.Generator, config: ColourConfig, count: int, grey_run: int = 1
) -> FloatArray:
    """Sample `count` colour jitters, ``(count, K, 2)``; each `grey_run` of them is grey or not.

    The same random numbers are always consumed, so disabling one operation does not change the
    others.
    """
    uniforms, order = rng.random((1 + len(IDENTITY), count)), rng.integers(len(ORDERS), size=count)
    is_grey = (rng.random(count) < config.grey_probability)[::grey_run].repeat(grey_run)
    lows, spans, positions, num_steps = _layout(config)
    drawn = np.zeros((count, len(CODES), 2), np.float32)
    drawn[..., 0], drawn[:, :-1, 1] = CODES, lows + spans * uniforms[1:].T
    # An operation that changes nothing would still add rounding errors.
    is_applied = (uniforms[0, :, None] < config.probability) & (drawn[..., 1] != NEUTRAL)
    is_applied[:, -1] = is_grey
    rows, operations = is_applied.nonzero()
    steps = np.empty((count, num_steps, 2), np.float32)
    steps[:] = NO_STEP
    steps[rows, positions[order[rows], operations]] = drawn[rows, operations]
    return steps


@functools.cache
def _layout(config: ColourConfig) -> tuple[DoubleArray, DoubleArray, IntArray, int]:
    """Return the amounts' minima and ranges, the step of each of `CODES` in each order, and K."""
    strengths = np.array([getattr(config, name) for name in IDENTITY])
    lows = np.maximum(NEUTRAL[:-1] - strengths, (0, 0, 0, -np.inf))
    grey_position = 0 if config.grey_first else len(IDENTITY)
    positions = np.c_[ORDERS.argsort() + config.grey_first, [grey_position] * len(ORDERS)]
    of_hue, spans = positions[:, [HUE]], NEUTRAL[:-1] + strengths - lows
    if not config.hue:
        return lows, spans, positions - (positions > of_hue), HUE_PERIOD - 1
    return lows, spans, positions - of_hue + HUE_PERIOD - 1, 2 * HUE_PERIOD - 1


def chained(first: FloatArray, second: FloatArray) -> FloatArray:
    """Return the jitters ``(F, K, 2)`` that apply `first` and then `second`."""
    gap = np.full((len(first), -first.shape[1] % HUE_PERIOD, 2), NO_STEP, np.float32)
    return np.concatenate([first, gap, second], axis=1)


def recoloured(
    frames: Tensor,
    colours: Tensor,
    mean: Sequence[float] = (0, 0, 0),
    std: Sequence[float] = (1, 1, 1),
) -> Tensor:
    """Colour-jitter uint8 frames ``(B, T, 3, H, W)``, and normalise them to ``(B, 3, T, H, W)``.

    `colours` is ``(B, T, K, 2)``, or ``(B, 1, K, 2)`` for one jitter per clip.
    """
    is_on_cpu = frames.device.type == "cpu"
    change = recoloured_per_frame if is_on_cpu else recoloured_batched
    return change(frames, colours, mean, std)


def recoloured_per_frame(
    frames: Tensor, colours: Tensor, mean: Sequence[float], std: Sequence[float]
) -> Tensor:
    """Implement `recoloured` for CPUs: apply all steps to a frame while it is in the L1 cache."""
    # Import lazily: numba is slow to load, and only colour jitter needs it.
    from pipelines.features.clips import colour_kernel as kernel

    steps = colours.expand(*frames.shape[:2], -1, -1).flatten(0, 1).contiguous().numpy()
    result = torch.empty(frames.transpose(1, 2).shape)
    source, target = _memory(frames), _memory(result.transpose(1, 2))
    weights, mean_std = np.array(LUMA, np.float32), np.array([mean, std], np.float32)
    kernel.recolour(source, target, math.prod(frames.shape[-2:]), steps, weights, mean_std)
    return result


def _memory(frames: Tensor) -> tuple[NDArray[Any], IntArray]:
    """Return a flat view of frames ``(B, T, 3, H, W)`` and each channel's offset ``(F, 3)``."""
    if not frames[0, 0, 0].is_contiguous():
        frames = frames.contiguous()
    (clips, times, channels, *size), steps = frames.shape, frames.stride()
    offsets = np.arange(clips)[:, None, None] * steps[0] + np.arange(times)[:, None] * steps[1]
    starts = (offsets + np.arange(channels) * steps[2]).reshape(-1, channels)
    length = int(starts.max()) + math.prod(size)
    return frames.as_strided((length,), (1,)).numpy(), starts


def recoloured_batched(
    frames: Tensor, colours: Tensor, mean: Sequence[float], std: Sequence[float]
) -> Tensor:
    """Implement `recoloured` for GPUs, with shapes and kernels that depend on no random number.

    Brightness, contrast and saturation blend a frame with black, its mean luma and its luma. The
    official MoSI code uses the mean over the clip (TAdaConv, transformations.py::adjust_contrast).
    The paper follows DPC's jitter, which works per frame.
    """
    clips = frames.transpose(1, 2).to(torch.float32, memory_format=torch.contiguous_format)
    clips.div_(255)
    # Each is (K, B, 1, T, 1, 1), so that a step broadcasts over channels and pixels.
    codes, amounts = colours.permute(3, 2, 0, 1)[:, :, :, None, :, None, None]
    of_mean, of_luma = ((1 - amounts) * (codes == code) for code in (CONTRAST, SATURATION))
    for step in range(len(codes)):
        if (step + 1) % HUE_PERIOD:
            luma = _luma(clips)
            offset = of_mean[step] * luma.mean(dim=(3, 4), keepdim=True)
            other = torch.addcmul(offset, luma, of_luma[step])
            torch.addcmul(other, clips, amounts[step], out=clips).clamp_(0, 1)
        else:
            clips = torch.where(codes[step] == HUE, _hue_rotated(clips, amounts[step]), clips)
    shift, scale = constant((tuple(mean), tuple(std)), clips.device)[:, :, None, None, None]
    return clips.sub_(shift).div_(scale)


def _luma(clips: Tensor) -> Tensor:
    red, green, blue = clips.chunk(3, dim=1)
    return (LUMA[0] * red).add_(green, alpha=LUMA[1]).add_(blue, alpha=LUMA[2])


def _hue_rotated(clips: Tensor, shift: Tensor) -> Tensor:
    """Rotate the hue by the fraction `shift` of the hue circle, preserving saturation and value.

    Each channel is ``low + chroma * weight``, where low is the pixel's smallest channel and the
    weight is a trapezoidal function of hue. This avoids a full HSV conversion.
    """
    red, green, blue = clips.chunk(3, dim=1)
    low, high = clips.aminmax(dim=1, keepdim=True)
    chroma = high - low
    # The hue in sixths of the circle: red and grey 0, green 2, blue 4.
    hue = torch.where(high == green, blue - red + 2 * chroma, red - green + 4 * chroma)
    hue = torch.where(high == red, green - blue, hue)
    hue.div_(chroma.clamp_min(torch.finfo(clips.dtype).tiny)).add_(shift, alpha=6)
    # A channel is lowest within a sixth of its complement: cyan 3, magenta 5 and yellow 1.
    offsets = constant((0.0, 4.0, 2.0), clips.device)[:, None, None, None]
    distance = (hue + offsets).remainder_(6).sub_(3).abs_()
    return distance.sub_(1).clamp_(0, 1).mul_(chroma).add_(low)
