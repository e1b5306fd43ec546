"""Colour jitter and greying, batched; what is drawn stands apart from how it is applied.

F frames, B clips, T frames per clip.

- Frames are ``(F, 3, H, W)`` float, RGB on the scale 0..1; clips are ``(B, 3, T, H, W)``.
- Every frame has its own row of a `Colours`. Frame-wise jitter draws one row per frame; clip-wise
  jitter draws one per clip and repeats it (`Colours.repeated`).
- The operations and their limits are torchvision's ``ColorJitter`` and ``rgb_to_grayscale``:
  luma 0.2989 R + 0.587 G + 0.114 B; contrast moves away from the mean luma of the frame itself;
  each operation clips to 0..1.
- What happens to a sample follows from its own seed, whatever batch and process it is in.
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
# What each operation does nothing at.
IDENTITY = {"brightness": 1.0, "contrast": 1.0, "saturation": 1.0, "hue": 0.0}
# Every order of the four operations, as positions in OPERATIONS.
ORDERS = tuple(itertools.permutations(range(len(OPERATIONS))))
LUMA = (0.2989, 0.587, 0.114)
# Part of a sample's random stream, so that its crop and its colours are independent.
_STREAM = 3


@dataclass(frozen=True)
class Colours:
    """What happens to F frames; every array has shape ``(F,)``."""

    # Factors, 1 for no change.
    brightness: NDArray[np.float32]
    contrast: NDArray[np.float32]
    saturation: NDArray[np.float32]
    hue: NDArray[np.float32]  # shift in turns of the colour circle, 0 for no change
    order: NDArray[np.int64]  # position in `ORDERS` of the order of the four operations
    is_grey: NDArray[np.bool_]  # whether the frame becomes grey

    def repeated(self, count: int) -> "Colours":
        """Every row `count` times in succession: rows of clips become rows of their frames."""
        return Colours(*(np.repeat(getattr(self, item.name), count) for item in fields(self)))

    @property
    def amounts(self) -> FloatArray:
        """Of the four operations, ``(F, 4)``."""
        return np.stack([getattr(self, name) for name in OPERATIONS], axis=1)

    @property
    def is_taken(self) -> NDArray[np.bool_]:
        """Which operations change a frame, ``(F, 4)``: one that is left alone keeps its bits."""
        return self.amounts != np.array([*IDENTITY.values()], np.float32)


def draw_colours(rngs: Iterable[np.random.Generator], config: ColourConfig, count: int) -> Colours:
    """Draw `count` independent rows from every generator; those of one in succession.

    A generator is always asked for the same numbers, so that switching one operation off does
    not change the others.
    """
    drawn = [
        (
            rng.random((1 + len(OPERATIONS), count)),
            rng.integers(0, len(ORDERS), count),
            rng.random(count),
        )
        for rng in rngs
    ]
    shares, order, coins = (np.concatenate(part, axis=-1) for part in zip(*drawn, strict=True))
    is_jittered = shares[0] < config.probability
    values = {}
    for name, share in zip(OPERATIONS, shares[1:], strict=True):
        strength, neutral = getattr(config, name), IDENTITY[name]
        low = neutral - strength if name == "hue" else max(0.0, neutral - strength)
        amounts = low + (neutral + strength - low) * share
        values[name] = np.where(is_jittered, amounts, neutral).astype(np.float32)
    return Colours(**values, order=order, is_grey=coins < config.grey_probability)


def recoloured(
    frames: Tensor,
    colours: Colours,
    grey_first: bool,
    mean: Sequence[float] = (0, 0, 0),
    std: Sequence[float] = (1, 1, 1),
) -> Tensor:
    """Apply one row of `colours` to each frame, then normalise: ``(value - mean) / std``.

    Frames ``(B, T, 3, H, W)``, uint8 or float of 0..1, become clips ``(B, 3, T, H, W)``. A frame's
    result depends on its own row and pixels alone, bit by bit.
    """
    is_on_cpu = frames.device.type == "cpu"
    change = recoloured_one_by_one if is_on_cpu else recoloured_together
    return change(frames, colours, grey_first, mean, std)


def recoloured_one_by_one(
    frames: Tensor, colours: Colours, grey_first: bool, mean: Sequence[float], std: Sequence[float]
) -> Tensor:
    """`recoloured`, as a CPU likes it: each frame goes through all steps in the first cache."""
    # Importing numba takes a while, which trainings without colours need not pay.
    from pipelines.clips import colour_kernel as kernel

    order = np.array(ORDERS)[colours.order]
    steps = np.where(np.take_along_axis(colours.is_taken, order, 1), order, kernel.NOTHING)
    greying = np.where(colours.is_grey, kernel.GREY, kernel.NOTHING)
    steps = np.insert(steps, 0 if grey_first else len(OPERATIONS), greying, axis=1)
    # Contrast needs the mean of its frame, which torch adds up in an order of its own.
    is_late = np.cumsum(steps == kernel.CONTRAST, axis=1) > 0
    early, late = np.where(is_late, kernel.NOTHING, steps), np.where(is_late, steps, kernel.NOTHING)
    result = torch.empty(frames.transpose(1, 2).shape)
    luma = np.empty((len(steps), *frames.shape[-2:]), np.float32)
    target, planes = _memory(result.transpose(1, 2)), luma.reshape(len(steps), -1)
    white = np.float32(1 if frames.is_floating_point() else 255)
    weights, moments = np.array(LUMA, np.float32), np.array([mean, std], np.float32)
    kernel.begin(_memory(frames), white, target, planes, early, colours.amounts, weights)
    means = torch.from_numpy(luma).mean(dim=(-2, -1)).numpy()
    kernel.finish(target, planes, late, colours.amounts, weights, means, moments)
    return result


def _memory(frames: Tensor) -> tuple[NDArray[Any], IntArray]:
    """The memory of frames ``(B, T, 3, H, W)``, and where their channels begin in it ``(F, 3)``."""
    if not frames[0, 0, 0].is_contiguous():
        frames = frames.contiguous()
    (clips, times, channels, *size), steps = frames.shape, frames.stride()
    place = np.arange(clips)[:, None, None] * steps[0] + np.arange(times)[:, None] * steps[1]
    starts = (place + np.arange(channels) * steps[2]).reshape(-1, channels)
    length = int(starts.max()) + math.prod(size)
    return frames.as_strided((length,), (1,)).numpy(), starts


def recoloured_together(
    frames: Tensor, colours: Colours, grey_first: bool, mean: Sequence[float], std: Sequence[float]
) -> Tensor:
    """`recoloured`, as a GPU likes it: frames that take the same steps are changed at once."""
    is_taken = colours.is_taken
    # They lie side by side.
    steps = colours.order * 2 ** len(OPERATIONS) + is_taken @ 2 ** np.arange(len(OPERATIONS))
    places = np.argsort(steps, kind="stable")
    result = frames.flatten(0, 1)[places]
    if not frames.is_floating_point():
        result = result.float().div_(255)
    amounts = torch.from_numpy(colours.amounts[places]).to(result)
    if grey_first:
        grey(result, colours.is_grey[places])
    _, starts = np.unique(steps[places], return_index=True)
    for start, end in itertools.pairwise([*starts.tolist(), len(places)]):
        first = places[start]
        for operation in ORDERS[colours.order[first]]:
            if is_taken[first, operation]:
                _ADJUSTMENTS[operation](result[start:end], amounts[start:end, operation])
    if not grey_first:
        grey(result, colours.is_grey[places])
    in_order = result[np.argsort(places)].reshape(frames.shape)
    return normalised(in_order.transpose(1, 2), mean, std)


# These change the frames in place, each by its own entry of the second argument, shape ``(F,)``.


def adjust_brightness(frames: Tensor, factor: Tensor) -> None:
    """Multiply by `factor`."""
    frames.mul_(_spread(factor)).clamp_(0, 1)


def adjust_contrast(frames: Tensor, factor: Tensor) -> None:
    """Move every value away from the frame's mean luma.

    The official MoSI code takes the mean over the clip instead
    (TAdaConv datasets/utils/transformations.py::adjust_contrast); per frame is what DPC's jitter,
    which the paper follows, does to single pictures.
    """
    _blend(frames, luma(frames).mean(dim=(-2, -1), keepdim=True), factor)


def adjust_saturation(frames: Tensor, factor: Tensor) -> None:
    """Move every value away from its pixel's luma."""
    _blend(frames, luma(frames), factor)


def adjust_hue(frames: Tensor, shift: Tensor) -> None:
    """Turn the hue by `shift` of the colour circle; value and saturation (HSV) stay.

    A colour is ``low + (high - low) * weight``, high and low being its largest and smallest
    channel and the weights of R, G and B three trapezoids over the circle, a third apart; so
    only the hue is worked out, never the other two coordinates.
    """
    high, low = frames.amax(1), frames.amin(1)
    hue = _sextant(frames, high, high - low).add_(6 * shift[:, None, None]).remainder_(6)
    reach = high.sub_(low)
    # Far from the opposite colour (3, cyan) for R; near the own colour (2, 4) for G and B.
    torch.addcmul(low, reach, (hue - 3).abs_().sub_(1).clamp_(0, 1), out=frames[:, 0])
    torch.addcmul(low, reach, (hue - 2).abs_().neg_().add_(2).clamp_(0, 1), out=frames[:, 1])
    torch.addcmul(low, reach, hue.sub_(4).abs_().neg_().add_(2).clamp_(0, 1), out=frames[:, 2])


def grey(frames: Tensor, is_grey: NDArray[np.bool_]) -> None:
    """Let the chosen frames show their luma in all channels, in place."""
    chosen = np.flatnonzero(is_grey)
    frames[chosen] = luma(frames[chosen]).expand(-1, 3, -1, -1)


def luma(frames: Tensor) -> Tensor:
    """Brightness of each pixel, shape ``(F, 1, H, W)``."""
    red, green, blue = frames.unbind(1)
    return (LUMA[0] * red + LUMA[1] * green + LUMA[2] * blue)[:, None]


def _sextant(frames: Tensor, high: Tensor, reach: Tensor) -> Tensor:
    """Hue in sixths of the circle, in [-1, 5]; red is 0, green 2, blue 4, and grey 0."""
    red, green, blue = frames.unbind(1)
    is_red, is_green = (high == red).to(frames.dtype), (high == green).to(frames.dtype)
    # Chosen by weights of 0 and 1, exactly: torch.where is five times slower on a CPU.
    place = torch.lerp(
        (red - green).add_(reach, alpha=4), (blue - red).add_(reach, alpha=2), is_green
    )
    place = torch.lerp(place, green - blue, is_red)
    return place.div_(reach.clamp_min(torch.finfo(frames.dtype).tiny))


def _blend(frames: Tensor, other: Tensor, factor: Tensor) -> None:
    weight = _spread(factor)
    frames.mul_(weight).add_((1 - weight) * other).clamp_(0, 1)


def _spread(factor: Tensor) -> Tensor:
    return factor[:, None, None, None]


# In the order of `OPERATIONS`.
_ADJUSTMENTS = (adjust_brightness, adjust_contrast, adjust_saturation, adjust_hue)


class ClipColours:
    """Jitters normalised clips, from which `mean` was subtracted and which `std` divided."""

    def __init__(self, config: ColourConfig, mean: Sequence[float], std: Sequence[float]) -> None:
        self._config, self._moments = config, (mean, std)

    def __call__(self, clips: Tensor, seeds: Sequence[Sequence[int]]) -> Tensor:
        """Recolour clips (N, 3, T, S, S); `seeds` holds the numbers that make each one's stream."""
        # A 64-bit seed may have arrived as a negative int64.
        streams = [[number % 2**64 for number in numbers] for numbers in seeds]
        rngs = (np.random.default_rng([*stream, _STREAM]) for stream in streams)
        rows = draw_colours(rngs, self._config, 1).repeated(clips.shape[2])
        mean, std = (
            torch.tensor(moment, device=clips.device)[:, None, None, None]
            for moment in self._moments
        )
        plain = (clips * std).add_(mean).clamp_(0, 1)
        return recoloured(plain.transpose(1, 2), rows, self._config.grey_first, *self._moments)


def network_input(
    clips: Tensor,
    mean: Sequence[float],
    std: Sequence[float],
    jitter: ColourConfig | None = None,
    seeds: Sequence[int] = (),
) -> Tensor:
    """``(value / 255 - mean) / std`` per channel of clips ``(B, R, 3, T, S, S)`` uint8.

    With `jitter` their colours vary, all frames of a clip alike and every clip on its own; each of
    the B samples then has a seed, at least 0.
    """
    flat = clips.flatten(0, 1)
    if jitter is None:
        return normalised(flat.float().div_(255), mean, std).reshape(clips.shape)
    rows = draw_colours(map(np.random.default_rng, seeds), jitter, clips.shape[1])
    jitter_arguments = rows.repeated(clips.shape[3]), jitter.grey_first, mean, std
    return recoloured(flat.transpose(1, 2), *jitter_arguments).reshape(clips.shape)


def normalised(clips: Tensor, mean: Sequence[float], std: Sequence[float]) -> Tensor:
    """A contiguous copy of clips ``(N, 3, T, S, S)`` of 0..1."""
    shift, scale = (
        torch.tensor(values, device=clips.device)[:, None, None, None] for values in (mean, std)
    )
    # Clips that were recoloured frame by frame lie in memory in another order.
    result = torch.empty(clips.shape, device=clips.device)
    return torch.sub(clips, shift, out=result).div_(scale)
