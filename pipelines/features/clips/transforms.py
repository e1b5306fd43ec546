"""Crop, flip, resize and normalise clips.

- Stored clips: RGB ``(T, H, W, 3)`` uint8; flow ``(T, 2, H, W)``, (rightward, downward).
- Raw clips: R cropped clips ``(R, C, T, S, S)`` with C = 3 or 2, still as integers. They take a
  quarter (RGB) or half (flow) of the memory, and are what a loader sends to the device.
- Network input: the same in float32, normalised.
- All frames of a clip, RGB and flow, get the same crop and flip.
- Frame sizes are (height, width) in px. A crop that does not fit raises ValueError.
"""

import math
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

import cv2
import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor, nn
from torch.nn import functional

from pipelines.io.arrays import FloatArray
from pipelines.models.device import constant
from pipelines.settings.clips import ClipConfig
from pipelines.video.frame_store import CroppableFrame

# RGB frames, as one array or a sequence.
Frames = NDArray[np.uint8] | Sequence[CroppableFrame]
# Added to the divisor when standardising flow, so that noise in static clips is not amplified.
FLOW_NOISE_PX = 0.01
# Crop attempts before falling back to a centre crop, as in torchvision.
MAX_TRIES = 10


class Crop(NamedTuple):
    """Square crop in px, with a horizontal flip flag."""

    top: int
    left: int
    side: int
    is_flipped: bool

    @property
    def height(self) -> int:
        return self.side

    @property
    def width(self) -> int:
        return self.side


class Window(NamedTuple):
    """Rectangular crop in px, with a horizontal flip flag."""

    top: int
    left: int
    height: int
    width: int
    is_flipped: bool


def training_crop(
    rng: np.random.Generator, size: tuple[int, int], config: ClipConfig
) -> Crop | Window:
    """Sample a random resized crop if `resized_crop` is set, and otherwise a random square.

    The square's side is `crop_px`, or the shorter side times one of `crop_scales`. Video LA
    (section 4.2) follows Hara et al. with scales from 1 to 0.5 in factors of 0.8409:
    MultiScaleRandomCrop in pvtokmakov/video_cluster at e8b6b4c,
    LocalAggregation/src/datasets/spatial_transforms.py. That code rounds a continuous position,
    while this samples an integer one.
    """
    if ranges := config.resized_crop:
        return random_window(rng, size, ranges.area, ranges.ratio, config.horizontal_flip)
    side = config.crop_px
    if config.crop_scales:
        side = int(min(size) * config.crop_scales[int(rng.integers(len(config.crop_scales)))])
    return random_crop(rng, size, side, config.horizontal_flip)


def random_crop(
    rng: np.random.Generator, size: tuple[int, int], side: int, is_flipping: bool
) -> Crop:
    """Sample a uniformly positioned crop, flipped with probability 0.5 if `is_flipping`.

    The same random numbers are always consumed, so enabling flips does not move the crops.
    """
    rows, columns = _max_offsets(size, side)
    # Three scalar calls of `rng.integers` are twice as fast as one vectorised call.
    top, left, coin = (int(rng.integers(count)) for count in (rows + 1, columns + 1, 2))
    return Crop(top, left, side, is_flipping and coin == 1)


def random_window(
    rng: np.random.Generator,
    size: tuple[int, int],
    area: tuple[float, float],
    ratio: tuple[float, float],
    is_flipping: bool,
) -> Window:
    """Sample a random resized crop, flipped with probability 0.5 if `is_flipping`.

    The relative area is uniform in `area`, and width / height log-uniform in `ratio`. After
    `MAX_TRIES` failures, the largest centre crop with a valid ratio is used. The same random
    numbers are always consumed.
    """
    area_uniforms, ratio_uniforms = rng.random((2, MAX_TRIES))
    down, right, coin = rng.random(3).tolist()
    low, high = math.log(ratio[0]), math.log(ratio[1])
    ratios = np.exp(low + (high - low) * ratio_uniforms)
    is_flipped = is_flipping and coin < 0.5
    for uniform, aspect in zip(area_uniforms.tolist(), ratios.tolist(), strict=True):
        covered = (area[0] + (area[1] - area[0]) * uniform) * size[0] * size[1]
        height, width = round(math.sqrt(covered / aspect)), round(math.sqrt(covered * aspect))
        if 1 <= height <= size[0] and 1 <= width <= size[1]:
            top, left = int(down * (size[0] - height + 1)), int(right * (size[1] - width + 1))
            return Window(top, left, height, width, is_flipped)
    return _centre_window(size, ratio)._replace(is_flipped=is_flipped)


def _centre_window(size: tuple[int, int], ratio: tuple[float, float]) -> Window:
    """Return the largest centred window with an allowed aspect ratio."""
    shape = min(max(size[1] / size[0], ratio[0]), ratio[1])
    height = min(size[0], max(1, round(size[1] / shape)))
    width = min(size[1], max(1, round(size[0] * shape)))
    return Window((size[0] - height) // 2, (size[1] - width) // 2, height, width, False)


def centre_crop(size: tuple[int, int], side: int) -> Crop:
    """Return the centre crop, rounding its position down."""
    rows, columns = _max_offsets(size, side)
    return Crop(rows // 2, columns // 2, side, False)


def spread_crops(size: tuple[int, int], side: int, count: int) -> list[Crop]:
    """Return `count` crops evenly spaced along the longer side; a single crop is centred.

    Three crops match SlowFast's test (facebookresearch/SlowFast, slowfast/datasets/transform.py,
    uniform_crop): left, centre and right, or top, centre and bottom for portrait videos.
    """
    middle = centre_crop(size, side)
    if count == 1:
        return [middle]
    starts = [(max(size) - side) * number // (count - 1) for number in range(count)]
    if size[0] > size[1]:
        return [middle._replace(top=start) for start in starts]
    return [middle._replace(left=start) for start in starts]


def _slices(crop: Crop | Window) -> tuple[slice, slice]:
    return slice(crop.top, crop.top + crop.height), slice(crop.left, crop.left + crop.width)


def resized_window(frames: Frames, crop: Crop | Window, side: int) -> NDArray[np.uint8]:
    """Crop and resize frames to ``(T, side, side, 3)``, without flipping.

    Resizing is bilinear with antialiasing, as in PIL.
    """
    rows, columns = _slices(crop)
    window = np.array([frame[rows, columns] for frame in frames])
    if crop.height == crop.width == side:
        return window
    pixels = torch.from_numpy(window).permute(0, 3, 1, 2)
    scaled = functional.interpolate(pixels, size=(side, side), mode="bilinear", antialias=True)
    return scaled.permute(0, 2, 3, 1).numpy()


def rgb_clips(
    clips: Sequence[Frames], crops: Sequence[Crop | Window], side: int
) -> NDArray[np.uint8]:
    """Crop, flip and resize RGB clips to raw clips of `side` px."""
    raw = np.empty((len(clips), 3, len(clips[0]), side, side), np.uint8)
    for crop in dict.fromkeys(crops):
        # Transform each distinct frame once: test clips overlap, and short videos repeat frames.
        frames_by_clip = {n: [*clip] for n, clip in enumerate(clips) if crops[n] == crop}
        unique = {id(frame): frame for clip in frames_by_clip.values() for frame in clip}
        if len(unique) == len(frames_by_clip) * len(clips[0]):
            for number, clip in frames_by_clip.items():
                _transform_into(raw[number], clip, crop)
            continue
        planes = np.empty((3, len(unique), side, side), np.uint8)
        _transform_into(planes, [*unique.values()], crop)
        positions = {identity: position for position, identity in enumerate(unique)}
        for number, clip in frames_by_clip.items():
            indices = [positions[id(frame)] for frame in clip]
            planes.take(indices, axis=1, out=raw[number], mode="clip")  # "raise" is slower.
    return raw


def _transform_into(planes: NDArray[np.uint8], frames: Frames, crop: Crop | Window) -> None:
    """Crop, resize and flip T frames into contiguous `planes` (3, T, S, S)."""
    side = planes.shape[-1]
    # OpenCV splits and flips far faster than NumPy.
    window = resized_window(frames, crop, side)
    cv2.split(window.reshape(-1, side, 3), list(planes.reshape(3, -1, side)))
    if crop.is_flipped:
        _flip(planes)


def _flip(values: NDArray[Any]) -> None:
    """Reverse the last axis of a contiguous array, in place."""
    rows = values.reshape(-1, values.shape[-1])
    cv2.flip(rows, 1, rows)


def rgb_input(raw: Tensor, config: ClipConfig) -> Tensor:
    """Normalise raw clips ``(..., 3, T, H, W)`` to ``(value / 255 - mean) / std`` per channel."""
    scales = tuple(1 / (255 * std) for std in config.rgb_std)
    offsets = tuple(mean / std for mean, std in zip(config.rgb_mean, config.rgb_std, strict=True))
    scale, offset = constant((scales, offsets), raw.device)[:, :, None, None, None]
    return raw.to(torch.float32, memory_format=torch.contiguous_format).mul_(scale).sub_(offset)


def flow_clips(clips: Iterable[NDArray[Any]], crops: Sequence[Crop | Window]) -> NDArray[Any]:
    """Crop and flip flow clips to raw clips. Flipping also negates the horizontal component."""
    windows = [
        clip[:, :, *_slices(crop)].transpose(1, 0, 2, 3)
        for clip, crop in zip(clips, crops, strict=True)
    ]
    raw = np.array(windows)
    for clip, crop in zip(raw, crops, strict=True):
        if crop.is_flipped:
            _flip(clip)
            clip[0] *= -1
    return raw


def flow_input(raw: Tensor, scale: float) -> Tensor:
    """Normalise raw flow clips to ``flow / scale``, clipped to [-1, 1]."""
    return (raw.float() * (1 / scale)).clamp_(-1, 1)


def standardised_flow(raw: NDArray[Any], units_per_px: float) -> FloatArray:
    """Centre each field of raw clips, and divide each clip by three times its mean magnitude."""
    values = raw.astype(np.float32)
    for clip in values:
        num_pixels = clip.shape[-2] * clip.shape[-1]
        fields = clip.reshape(-1, num_pixels)
        fields -= np.einsum("ij->i", fields)[:, None] / num_pixels
        divisor = 3 * cv2.norm(fields, cv2.NORM_L1) / fields.size + FLOW_NOISE_PX * units_per_px
        clip *= np.float32(1 / divisor)
    return values.clip(-1, 1, out=values)


def _max_offsets(size: tuple[int, int], side: int) -> tuple[int, int]:
    """Return the largest valid (top, left) of a crop."""
    rows, columns = size[0] - side, size[1] - side
    if side < 1 or rows < 0 or columns < 0:
        raise ValueError(f"a crop of {side} px does not fit into frames of {size} px")
    return rows, columns


class Transform(nn.Module):
    """Resize, crop and normalise clips, for use in Python and in exported ONNX graphs.

    Frames are resized to `size`, ignoring their aspect ratio. The crop is then resized to the
    network's input side S. Shapes: N clips, T frames, H x W px.
    """

    scale: Tensor
    shift: Tensor

    def __init__(self, size: tuple[int, int], crop: Crop, clips: ClipConfig) -> None:
        super().__init__()
        self._size, self._crop, self._side = size, crop, clips.crop_px
        mean, std = torch.tensor([clips.rgb_mean, clips.rgb_std], dtype=torch.float64)
        self.register_buffer("scale", (1 / (255 * std)).float(), persistent=False)
        self.register_buffer("shift", (-mean / std).float(), persistent=False)

    def forward(self, frames: Tensor) -> Tensor:
        """Convert RGB frames in 0..255 to network input, (N, T, H, W, 3) -> (N, 3, T, S, S)."""
        top, left, side, _ = self._crop
        images = frames.flatten(0, 1).permute(0, 3, 1, 2).float()
        images = _resized(images, self._size)[:, :, top : top + side, left : left + side]
        images = _resized(images, (self._side, self._side))
        values = images * self.scale[:, None, None] + self.shift[:, None, None]
        return values.reshape(*frames.shape[:2], *values.shape[1:]).transpose(1, 2)


def _resized(images: Tensor, size: tuple[int, int]) -> Tensor:
    """Resize images (N, 3, H, W), rounding to integer values as uint8 resizing would."""
    if images.shape[2:] == size:
        return images
    return functional.interpolate(images, size, mode="bilinear", antialias=True).round()
