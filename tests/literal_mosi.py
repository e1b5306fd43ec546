"""MoSI as its paper tells it, one frame at a time: what the batched generator is held against."""

import itertools
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
import torch
from torch.utils.data import default_collate
from torchvision.transforms import functional

from pipelines.papers.pretraining.pretrain_mosi import (
    COLOUR,
    PseudoMotion,
    crop_positions,
    draw_masks,
    draw_starts,
    sample_generator,
)
from pipelines.settings.clips import ColourConfig

ADJUST = {
    "brightness": functional.adjust_brightness,
    "contrast": functional.adjust_contrast,
    "saturation": functional.adjust_saturation,
    "hue": functional.adjust_hue,
}


class Jitter(NamedTuple):
    amounts: dict[str, float]  # In the order in which the operations apply.
    is_grey: bool
    grey_first: bool

    def __call__(self, frame: torch.Tensor) -> torch.Tensor:
        """Apply torchvision's operations to a frame (3, H, W) in 0..1."""
        if self.is_grey and self.grey_first:
            frame = functional.rgb_to_grayscale(frame, 3)
        for name, amount in self.amounts.items():
            frame = ADJUST[name](frame, amount)
        if self.is_grey and not self.grey_first:
            frame = functional.rgb_to_grayscale(frame, 3)
        return frame


def literal_jitters(rng: np.random.Generator, config: ColourConfig, count: int) -> list[Jitter]:
    """Sample colour jitters from the same random numbers as `draw_colours`."""
    is_jittered, amounts = rng.random(count) < config.probability, {}
    for name in ADJUST:
        strength = getattr(config, name)
        bounds = (-strength, strength) if name == "hue" else (max(0, 1 - strength), 1 + strength)
        amounts[name] = rng.uniform(*bounds, count)
    orders = [*itertools.permutations(ADJUST)]
    order, is_grey = rng.integers(0, 24, count), rng.random(count) < config.grey_probability
    return [
        Jitter(
            {name: float(amounts[name][row]) for name in orders[order[row]] if is_jittered[row]},
            bool(is_grey[row]),
            config.grey_first,
        )
        for row in range(count)
    ]


def generated(
    motion: PseudoMotion, images: torch.Tensor, seeds: Sequence[int]
) -> tuple[torch.Tensor, torch.Tensor]:
    """Return the product's clips (M, 3, N, L, L) and labels (M,) for images (B, R, 3, S, S).

    Each seed holds a video's index above the 64 bits of its sample's seed.
    """
    items = [
        {"image": image} | motion.draw({"seed": seed % 2**64, "index": seed >> 64})
        for image, seed in zip(images, seeds, strict=True)
    ]
    batch = motion(default_collate(items))
    return batch["rgb"].flatten(0, 1), batch["label"].flatten()


def literal_clips(picture: np.ndarray, seed: int, motion: PseudoMotion) -> list[np.ndarray]:
    """The sequences of one picture as the paper tells it: crop, mask, then jitter each frame."""
    config, clips, side = motion.config, motion.clips, motion.clips.crop_px
    granularity, room = config.granularity, motion.source_px - side
    starts = draw_starts(seed, motion.pool, granularity, room)
    places = crop_positions(starts, motion.pool, granularity, room, clips.num_frames)
    masks = draw_masks(seed, motion.num_labels, config.mask_ratio, side, clips.num_frames)
    count = motion.num_labels * clips.num_frames
    jitters = literal_jitters(sample_generator(seed, COLOUR), motion.colours, count)
    found = []
    for label in range(motion.num_labels):
        frames = [picture[:, y : y + side, x : x + side] for x, y in places[label].T]
        top, left, size = masks.top[label], masks.left[label], masks.side[label]
        sequence = np.stack([frames[masks.frame[label]]] * clips.num_frames)
        for index, frame in enumerate(frames):
            window = (slice(None), slice(top, top + size), slice(left, left + size))
            sequence[index][window] = frame[window]
        first = label * clips.num_frames
        is_grey = jitters[first].is_grey
        jittered = [
            jitters[first + index]._replace(is_grey=is_grey)(torch.from_numpy(frame) / 255)
            for index, frame in enumerate(sequence)
        ]
        mean, std = (np.array(v)[:, None, None] for v in (clips.rgb_mean, clips.rgb_std))
        found.append(np.stack([(frame.numpy() - mean) / std for frame in jittered], 1))
    return found
