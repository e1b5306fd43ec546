"""Colour jitter and random greyscale for batches of clips: sample parameters, then apply them.

Shapes: F frames, B clips, T frames per clip.

- Frames are ``(F, 3, H, W)`` float RGB in 0..1; clips are ``(B, 3, T, H, W)``.
- `Colours` has one row of parameters per frame. Clip-wise jitter samples one row per clip and
  repeats it (`Colours.repeated`).
- Operations and ranges follow torchvision's ``ColorJitter`` and ``rgb_to_grayscale``. Contrast is
  relative to each frame's mean luma, and every operation clips to 0..1.
- A sample's augmentation depends only on its seed, not on its batch or process.
"""

import itertools
import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, fields
from typing import Any

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

from pipelines.io.arrays import FloatArray, IntArray
from pipelines.settings.clips import ColourConfig

OPERATIONS = ("brightness", "contrast", "saturation", "hue")
IDENTITY = {"brightness": 1.0, "contrast": 1.0, "saturation": 1.0, "hue": 0.0}
# All permutations of the operations, as indices into OPERATIONS.
ORDERS = tuple(itertools.permutations(range(len(OPERATIONS))))
LUMA = (0.2989, 0.587, 0.114)
# Id of the colour RNG stream, which keeps a sample's colours independent of its crop.
_STREAM = 3


@dataclass(frozen=True)
class Colours:
    """Colour jitter parameters of F frames; every array has shape ``(F,)``."""

    # Multiplicative jitter factors; 1 leaves the frame unchanged.
    brightness: NDArray[np.float32]
    contrast: NDArray[np.float32]
    saturation: NDArray[np.float32]
    hue: NDArray[np.float32]  # Shift as a fraction of the hue circle, 0 for no change.
    order: NDArray[np.int64]  # Order of the operations, as an index into `ORDERS`.
    is_grey: NDArray[np.bool_]  # Whether to convert the frame to greyscale.

    def repeated(self, count: int) -> Colours:
        """Repeat each clip's jitter parameters `count` times, once for each of its frames."""
        return Colours(*(np.repeat(getattr(self, item.name), count) for item in fields(self)))

    @property
    def amounts(self) -> FloatArray:
        """Brightness, contrast and saturation factors and hue shift, shape ``(F, 4)``."""
        return np.stack([getattr(self, name) for name in OPERATIONS], axis=1)

    @property
    def is_applied(self) -> NDArray[np.bool_]:
        """Mask ``(F, 4)`` of operations that change a frame; no-ops would add rounding errors."""
        return self.amounts != np.array([*IDENTITY.values()], np.float32)


def draw_colours(rngs: Iterable[np.random.Generator], config: ColourConfig, count: int) -> Colours:
    """Sample `count` sets of colour jitter parameters from each RNG, concatenated in order.

    The same random numbers are always consumed, so disabling one operation does not change the
    others.
    """
    samples = [
        (
            rng.random((1 + len(OPERATIONS), count)),
            rng.integers(0, len(ORDERS), count),
            rng.random(count),
        )
        for rng in rngs
    ]
    uniforms, order, grey_uniforms = (
        np.concatenate(part, axis=-1) for part in zip(*samples, strict=True)
    )
    is_jittered = uniforms[0] < config.probability
    values = {}
    for name, uniform in zip(OPERATIONS, uniforms[1:], strict=True):
        strength, neutral = getattr(config, name), IDENTITY[name]
        low = neutral - strength if name == "hue" else max(0.0, neutral - strength)
        amounts = low + (neutral + strength - low) * uniform
        values[name] = np.where(is_jittered, amounts, neutral).astype(np.float32)
    return Colours(**values, order=order, is_grey=grey_uniforms < config.grey_probability)


def recoloured(
    frames: Tensor,
    colours: Colours,
    grey_first: bool,
    mean: Sequence[float] = (0, 0, 0),
    std: Sequence[float] = (1, 1, 1),
) -> Tensor:
    """Colour-jitter each frame with its own parameters, then normalise with `mean` and `std`.

    Takes frames ``(B, T, 3, H, W)``, uint8 or float in 0..1, and returns clips ``(B, 3, T, H, W)``.
    A frame's result is bitwise independent of the other frames.
    """
    is_on_cpu = frames.device.type == "cpu"
    change = recoloured_per_frame if is_on_cpu else recoloured_batched
    return change(frames, colours, grey_first, mean, std)


def recoloured_per_frame(
    frames: Tensor, colours: Colours, grey_first: bool, mean: Sequence[float], std: Sequence[float]
) -> Tensor:
    """Implement `recoloured` for CPUs: apply all steps to a frame while it is in the L1 cache."""
    # Import lazily: numba is slow to load, and only colour jitter needs it.
    from pipelines.features.clips import colour_kernel as kernel

    order = np.array(ORDERS)[colours.order]
    steps = np.where(np.take_along_axis(colours.is_applied, order, 1), order, kernel.NOTHING)
    greying = np.where(colours.is_grey, kernel.GREY, kernel.NOTHING)
    steps = np.insert(steps, 0 if grey_first else len(OPERATIONS), greying, axis=1)
    result = torch.empty(frames.transpose(1, 2).shape)
    source, target = _memory(frames), _memory(result.transpose(1, 2))
    white = np.float32(1 if frames.is_floating_point() else 255)
    weights, mean_std = np.array(LUMA, np.float32), np.array([mean, std], np.float32)
    size = math.prod(frames.shape[-2:])
    kernel.recolour(source, white, target, size, steps, colours.amounts, weights, mean_std)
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
    frames: Tensor, colours: Colours, grey_first: bool, mean: Sequence[float], std: Sequence[float]
) -> Tensor:
    """Implement `recoloured` for GPUs: batch the frames that share a sequence of operations."""
    is_applied = colours.is_applied
    # Sort the frames so that those with the same operations are contiguous.
    steps = colours.order * 2 ** len(OPERATIONS) + is_applied @ 2 ** np.arange(len(OPERATIONS))
    indices = np.argsort(steps, kind="stable")
    result = frames.flatten(0, 1)[indices]
    if not frames.is_floating_point():
        result = result.float().div_(255)
    amounts = torch.from_numpy(colours.amounts[indices]).to(result)
    if grey_first:
        grey(result, colours.is_grey[indices])
    _, starts = np.unique(steps[indices], return_index=True)
    for start, end in itertools.pairwise([*starts.tolist(), len(indices)]):
        first = indices[start]
        for operation in ORDERS[colours.order[first]]:
            if is_applied[first, operation]:
                _ADJUSTMENTS[operation](result[start:end], amounts[start:end, operation])
    if not grey_first:
        grey(result, colours.is_grey[indices])
    in_order = result[np.argsort(indices)].reshape(frames.shape)
    return normalised(in_order.transpose(1, 2), mean, std)


# The `adjust_*` functions work in place and take one parameter per frame, shape ``(F,)``.


def adjust_brightness(frames: Tensor, factor: Tensor) -> None:
    frames.mul_(_spread(factor)).clamp_(0, 1)


def adjust_contrast(frames: Tensor, factor: Tensor) -> None:
    """Blend each frame with its mean luma.

    The official MoSI code uses the mean over the clip (TAdaConv
    datasets/utils/transformations.py::adjust_contrast). The paper follows DPC's jitter, which works
    per frame.
    """
    _blend(frames, luma(frames).mean(dim=(-2, -1), keepdim=True), factor)


def adjust_saturation(frames: Tensor, factor: Tensor) -> None:
    _blend(frames, luma(frames), factor)


def adjust_hue(frames: Tensor, shift: Tensor) -> None:
    """Rotate the hue by the fraction `shift` of the hue circle, preserving saturation and value.

    Each channel is ``low + (high - low) * weight``, where high and low are the pixel's largest and
    smallest channel and the weight is a trapezoidal function of hue. This avoids a full HSV
    conversion.
    """
    high, low = frames.amax(1), frames.amin(1)
    hue = _sextant(frames, high, high - low).add_(6 * shift[:, None, None]).remainder_(6)
    chroma = high.sub_(low)
    # Red's weight grows with the distance from hue 3 (cyan); green peaks at hue 2, and blue at 4.
    torch.addcmul(low, chroma, (hue - 3).abs_().sub_(1).clamp_(0, 1), out=frames[:, 0])
    torch.addcmul(low, chroma, (hue - 2).abs_().neg_().add_(2).clamp_(0, 1), out=frames[:, 1])
    torch.addcmul(low, chroma, hue.sub_(4).abs_().neg_().add_(2).clamp_(0, 1), out=frames[:, 2])


def grey(frames: Tensor, is_grey: NDArray[np.bool_]) -> None:
    """Convert the frames selected by `is_grey` to three-channel greyscale, in place."""
    indices = np.flatnonzero(is_grey)
    frames[indices] = luma(frames[indices]).expand(-1, 3, -1, -1)


def luma(frames: Tensor) -> Tensor:
    """Return the luma, shape ``(F, 1, H, W)``."""
    red, green, blue = frames.unbind(1)
    return (LUMA[0] * red + LUMA[1] * green + LUMA[2] * blue)[:, None]


def _sextant(frames: Tensor, high: Tensor, chroma: Tensor) -> Tensor:
    """Return the hue in sixths of the circle, in [-1, 5]: red and grey 0, green 2, blue 4."""
    red, green, blue = frames.unbind(1)
    is_red, is_green = (high == red).to(frames.dtype), (high == green).to(frames.dtype)
    # lerp with weights 0 and 1 selects exactly, and is five times faster than torch.where on CPUs.
    hue = torch.lerp(
        (red - green).add_(chroma, alpha=4), (blue - red).add_(chroma, alpha=2), is_green
    )
    hue = torch.lerp(hue, green - blue, is_red)
    return hue.div_(chroma.clamp_min(torch.finfo(frames.dtype).tiny))


def _blend(frames: Tensor, other: Tensor, factor: Tensor) -> None:
    weight = _spread(factor)
    frames.mul_(weight).add_((1 - weight) * other).clamp_(0, 1)


def _spread(factor: Tensor) -> Tensor:
    return factor[:, None, None, None]


# The function of each colour operation, in the order of `OPERATIONS`.
_ADJUSTMENTS = (adjust_brightness, adjust_contrast, adjust_saturation, adjust_hue)


class ClipColours:
    """Colour jitter for clips that are already normalised with `mean` and `std`."""

    def __init__(self, config: ColourConfig, mean: Sequence[float], std: Sequence[float]) -> None:
        self._config, self._mean_std = config, (mean, std)

    def __call__(self, clips: Tensor, seeds: Sequence[Sequence[int]]) -> Tensor:
        """Jitter clips (N, 3, T, S, S); `seeds` holds one seed sequence per clip."""
        # Seeds of 2**63 or more are negative in an int64 tensor; make them unsigned again.
        streams = [[number % 2**64 for number in numbers] for numbers in seeds]
        rngs = (np.random.default_rng([*stream, _STREAM]) for stream in streams)
        rows = draw_colours(rngs, self._config, 1).repeated(clips.shape[2])
        mean, std = (
            torch.tensor(values, device=clips.device)[:, None, None, None]
            for values in self._mean_std
        )
        unnormalised = (clips * std).add_(mean).clamp_(0, 1)
        return recoloured(
            unnormalised.transpose(1, 2), rows, self._config.grey_first, *self._mean_std
        )


def network_input(
    clips: Tensor,
    mean: Sequence[float],
    std: Sequence[float],
    jitter: ColourConfig | None = None,
    seeds: Sequence[int] = (),
) -> Tensor:
    """Normalise uint8 clips ``(B, R, 3, T, S, S)`` to ``(value / 255 - mean) / std``.

    With `jitter`, first apply colour jitter, sampled once per clip. This requires one non-negative
    seed for each of the B samples.
    """
    flat = clips.flatten(0, 1)
    if jitter is None:
        return normalised(flat.float().div_(255), mean, std).reshape(clips.shape)
    rows = draw_colours(map(np.random.default_rng, seeds), jitter, clips.shape[1])
    jitter_arguments = rows.repeated(clips.shape[3]), jitter.grey_first, mean, std
    return recoloured(flat.transpose(1, 2), *jitter_arguments).reshape(clips.shape)


def normalised(clips: Tensor, mean: Sequence[float], std: Sequence[float]) -> Tensor:
    """Return a normalised, contiguous copy of clips ``(N, 3, T, S, S)`` in 0..1."""
    shift, scale = (
        torch.tensor(values, device=clips.device)[:, None, None, None] for values in (mean, std)
    )
    # After frame-wise jitter the input is not contiguous.
    result = torch.empty(clips.shape, device=clips.device)
    return torch.sub(clips, shift, out=result).div_(scale)
