"""Command: pretrain on pseudo motions from static images (MoSI, Huang et al. 2021).

Each epoch takes one random frame per video (or an image), generates one clip per pseudo motion, and
classifies the motions. The pretext accuracy is logged as `top1`, and as `validation_score` on
held-out videos.

Shapes: B images per batch, R square crops of each, C_T labels, S x S px.
"""

from collections.abc import Sequence
from fractions import Fraction
from typing import NamedTuple

import cv2
import numpy as np
import torch
from torch import Tensor
from torch.utils.data import Dataset

from pipelines.features.clips.augment import Item, normalise_clips
from pipelines.features.clips.clip_dataset import SampleKey, check_stored
from pipelines.features.clips.colour import draw_colours
from pipelines.io.arrays import IntArray
from pipelines.io.command import log, run
from pipelines.io.errors import ConfigError
from pipelines.models.heads import Classifier
from pipelines.papers.pretraining.method import Context, PretrainArguments, build_model, pretrain
from pipelines.papers.training.clip_sources import WithEntries, sampled_batches, sampled_score
from pipelines.papers.training.tasks import Batch, PretextClassification
from pipelines.papers.training.trainer import Training
from pipelines.settings.clips import ClipConfig, ColourConfig
from pipelines.settings.pretraining import MosiRecipe, PseudoMotionConfig
from pipelines.settings.values import short_side_size
from pipelines.video.decoding import resized
from pipelines.video.frame_store import FrameStore

# Pseudo motion: a window of L px slides over a source image of L_s px for N frames.
#
# A batch of B sources gives M = B * C_T sequences, grouped by source in the order of the label pool
# (same-batch training, Huang et al. 2021, section 3.1).
#
# - A label is the speed (x, y) of the *window*, positive rightward and downward; the content moves
#   the other way. At least one component is 0.
# - There are K speeds per direction. With room = L_s - L, the window moves room * k / K px in N
#   frames at speed k (Eq. 2).
# - Motion, mask, colour and flip have separate RNG streams derived from the sample's seed. Results
#   are thus independent of the number of processes, and one option does not affect the others.

# Id that separates MoSI's RNG streams from other streams with the same sample seeds.
_DOMAIN = 0x4D6F5349
MOTION, MASK, COLOUR, FLIP = range(4)


class Masks(NamedTuple):
    """MoSI's static masks, which freeze a clip outside a square; one array entry per clip."""

    # The unmasked square in px, inside which the motion is visible.
    top: IntArray
    left: IntArray
    side: IntArray
    # Index of the frame that is shown, frozen, outside the square (q in MoSI's Eq. 3).
    frame: IntArray


def label_pool(granularity: int, axes: str) -> IntArray:
    """Return the crop window's speed (x, y) for each pseudo motion class (MoSI, Eq. 1).

    In the order of the official code (TAdaConv sslgenerators/mosi: `speed_set`): the speeds of x
    ascending without 0, those of y, and no motion last.

    >>> label_pool(1, "xy").tolist()
    [[-1, 0], [1, 0], [0, -1], [0, 1], [0, 0]]
    """
    speeds = [speed for speed in range(-granularity, granularity + 1) if speed]
    pairs = [(speed, 0) for speed in speeds if "x" in axes]
    pairs += [(0, speed) for speed in speeds if "y" in axes]
    return np.array([*pairs, (0, 0)], dtype=np.int64)


def start_range(speeds: IntArray, granularity: int, room: int) -> tuple[IntArray, IntArray]:
    """Return the first and last start position that keep the moving crop inside the image.

    The official code truncates the lower bound and clamps windows that overshoot by a fraction of a
    pixel. These bounds need no clamping.
    """
    distance = room * speeds
    first = np.maximum(0, -(distance // granularity))
    last = np.minimum(room, room - -(-distance // granularity))
    return first, last


def crop_positions(
    starts: IntArray, speeds: IntArray, granularity: int, room: int, num_frames: int
) -> IntArray:
    """Return the window's positions, evenly spaced from start to end inclusive, truncated to px.

    The arithmetic is exact. The official ``torch.linspace(start, end, N).long()`` is 1 px short
    where float32 falls just below an integer.

    `starts` and `speeds` have the same shape S. The result is ``(*S, N)``, in 0..room for starts
    within `start_range`.
    """
    gaps = granularity * (num_frames - 1)
    moved = (room * speeds)[..., None] * np.arange(num_frames, dtype=np.int64)
    return (starts[..., None] * gaps + moved) // gaps


def source_side(config: PseudoMotionConfig, num_frames: int, crop_px: int) -> int:
    """Return the side L_s in px of the square image over which the crop of L px moves.

    With `reference_frames`, the per-frame step matches that of a clip of that length: L_s = L +
    (source_px - L) (N - 1) / (reference_frames - 1), rounded.
    """
    room = Fraction(config.source_px - crop_px)
    if config.reference_frames is not None:
        room *= Fraction(num_frames - 1, config.reference_frames - 1)
    if room < config.granularity:
        raise ConfigError(
            f"objective mosi: a source of {config.source_px} px leaves a crop of {crop_px} px "
            f"{float(room):g} px to move, fewer than the {config.granularity} speeds; raise "
            "source_px or lower crop_px or granularity"
        )
    return crop_px + round(room)


def draw_starts(seed: int, pool: IntArray, granularity: int, room: int) -> IntArray:
    """Sample the crop window's start (x, y) for each pseudo motion of an image, (labels, 2)."""
    first, last = start_range(pool, granularity, room)
    return sample_generator(seed, MOTION).integers(first, last + 1)


def draw_masks(
    seed: int, count: int, ratio: tuple[float, float], crop_px: int, num_frames: int
) -> Masks:
    """Sample a static mask (size, position, frozen frame) for each of an image's `count` clips."""
    rng = sample_generator(seed, MASK)
    side = np.maximum(1, (rng.uniform(*ratio, count) * crop_px).astype(np.int64))
    top, left = rng.integers(0, (crop_px - side + 1)[None].repeat(2, 0))
    return Masks(top, left, side, rng.integers(0, num_frames, count))


def sample_generator(seed: int, stream: int) -> np.random.Generator:
    """Return a sample's RNG for `MOTION`, `MASK`, `COLOUR` or `FLIP`; `seed` must be >= 0."""
    return np.random.default_rng([seed, stream, _DOMAIN])


class PseudoMotion:
    """Generator of labelled pseudo-motion clips: loader workers `draw`, and the device makes them.

    The stride and flip settings of `clips` are ignored.
    """

    def __init__(
        self, config: PseudoMotionConfig, clips: ClipConfig, colours: ColourConfig | None
    ) -> None:
        if clips.num_frames < 2:
            raise ConfigError(f"objective mosi needs num_frames >= 2, found {clips.num_frames}")
        if config.mask_ratio is not None and config.mask_ratio[0] > config.mask_ratio[1]:
            raise ConfigError(
                f"options.motion.mask_ratio: expected [min, max], found {config.mask_ratio}"
            )
        self.config, self.clips, self.colours = config, clips, colours
        self.pool = label_pool(config.granularity, config.axes)
        self.source_px = source_side(config, clips.num_frames, clips.crop_px)
        # Label of each motion after a horizontal flip, (C_T,).
        label_of = {(x, y): label for label, (x, y) in enumerate(self.pool.tolist())}
        self._mirrored = np.array([label_of[-x, y] for x, y in self.pool.tolist()])

    @property
    def num_labels(self) -> int:
        return len(self.pool)

    @property
    def num_crops(self) -> int:
        """Number of square crops per image."""
        return self.num_labels if self.config.crop_per_label else 1

    def draw(self, item: Item) -> Item:
        """Sample the parameters of an image's clips, one row for each pseudo motion class."""
        config, count, num_frames = self.config, self.num_labels, self.clips.num_frames
        seed, crop_px = item["seed"] + (item["index"] << 64), self.clips.crop_px
        room = self.source_px - crop_px
        starts = draw_starts(seed, self.pool, config.granularity, room)
        positions = crop_positions(starts, self.pool, config.granularity, room, num_frames)
        is_flipped = (sample_generator(seed, FLIP).random(count) < 0.5) & (config.flip != "none")
        is_relabelled = is_flipped & (config.flip == "relabel")
        labels = np.where(is_relabelled, self._mirrored, np.arange(count))
        arrays = {"positions": positions, "is_flipped": is_flipped, "label": labels}
        if config.mask_ratio is not None:
            masks = draw_masks(seed, count, config.mask_ratio, crop_px, num_frames)
            left = np.where(is_flipped, crop_px - masks.side - masks.left, masks.left)
            arrays["masks"] = np.stack(masks._replace(left=left), axis=1)
        if self.colours is not None:
            times = num_frames if config.jitter_per_frame else 1
            rng = sample_generator(seed, COLOUR)
            # Greyscale applies to whole clips, even with per-frame jitter.
            colours = draw_colours(rng, self.colours, count * times, grey_run=times)
            arrays["colours"] = colours.reshape(count, times, -1, 2)
        return {name: torch.from_numpy(values) for name, values in arrays.items()}

    def __call__(self, batch: Item) -> Item:
        """Add the normalised clips `rgb`, ``(B, C_T, 3, N, L, L)``, to a batch or a single item."""
        left, top = batch["positions"].flatten(0, -3).unbind(1)
        frames = crop_windows(batch["image"].flatten(0, -4), left, top, self.clips.crop_px)
        if self.config.flip != "none":
            frames = torch.where(batch["is_flipped"].view(-1, 1, 1, 1, 1), frames.flip(-1), frames)
        masks = batch["masks"].flatten(0, -2) if "masks" in batch else None
        if masks is not None and not self.config.mask_after_jitter:
            frames = apply_static_mask(frames, masks)
        clips = normalise_clips(batch | {"rgb": frames.transpose(1, 2)}, self.clips)["rgb"]
        if masks is not None and self.config.mask_after_jitter:
            clips = apply_static_mask(clips.transpose(1, 2), masks).transpose(1, 2)
        return batch | {"rgb": clips.unflatten(0, batch["label"].shape)}


def crop_windows(sources: Tensor, left: Tensor, top: Tensor, crop_px: int) -> Tensor:
    """Crop moving windows from still images, giving M clips of N frames ``(M, N, 3, L, L)``.

    `left` and `top` are ``(M, N)``. `sources` ``(S, 3, L_s, L_s)`` has one image per clip, or one
    per group of consecutive clips.
    """
    source_index = torch.arange(len(left), device=sources.device) // (len(left) // len(sources))
    # Strided view of the crop at every possible position, without copying.
    windows = sources.unfold(2, crop_px, 1).unfold(3, crop_px, 1).permute(0, 2, 3, 1, 4, 5)
    return windows[source_index[:, None], top, left]


def apply_static_mask(frames: Tensor, masks: Tensor) -> Tensor:
    """Freeze each clip of ``(M, N, C, L, L)`` outside its `Masks` ``(M, 4)`` (MoSI, Eq. 3)."""
    top, left, side, still = masks[:, :, None].unbind(1)
    position = torch.arange(frames.shape[-1], device=frames.device)
    rows, columns = ((position >= first) & (position < first + side) for first in (top, left))
    window = rows[:, :, None] & columns[:, None, :]  # (M, L, L)
    sequence = torch.arange(len(frames), device=frames.device)[:, None]
    return torch.where(window[:, None, None], frames, frames[sequence, still])


class FrameDataset(Dataset[Item]):
    """Dataset of one random frame per video, resampled every epoch.

    The frame's shorter side is resized to S px and random squares are cropped (Huang et al. 2021,
    section 3.3). Upscaling is bilinear (the paper enlarges UCF101 and HMDB51 from 240 to 320 px)
    and downscaling averages areas. Single-frame videos are supported.

    An item is a dict with ``video_id``, ``image`` ``(num_crops, 3, S, S)`` uint8 RGB,
    ``frame_index`` int64, ``index`` and ``seed``.
    """

    def __init__(
        self, videos: Sequence[str], frames: FrameStore, side_px: int, num_crops: int = 1
    ) -> None:
        check_stored(videos, frames.num_frames)
        self._videos, self._frames = list(videos), frames
        self._side_px, self._num_crops = side_px, num_crops

    def __len__(self) -> int:
        return len(self._videos)

    def __getitem__(self, key: SampleKey) -> Item:
        """Return square crops of a random frame; the same key always gives the same crops."""
        video_id, side = self._videos[key.index], self._side_px
        rng = np.random.default_rng([key.seed, key.index])
        frame_index = int(rng.integers(self._frames.num_frames[video_id]))
        image = self._frames.read(video_id, np.array([frame_index]))[0]
        height, width, _ = image.shape
        image = resized(image, *short_side_size(height, width, side))
        num_positions = np.array(image.shape[:2]) - side + 1
        corners = rng.integers(0, num_positions, (self._num_crops, 2)).tolist()
        squares = np.empty((self._num_crops, 3, side, side), np.uint8)
        for planes, (top, left) in zip(squares, corners, strict=True):
            cv2.split(image[top : top + side, left : left + side], list(planes))
        item = {
            "video_id": video_id,
            "image": torch.from_numpy(squares),
            "frame_index": torch.tensor(frame_index),
        }
        return item | key.entries()


class MotionClassification(PretextClassification):
    """Cross-entropy over the pseudo motions of a batch from `PseudoMotion`."""

    def __init__(self, model: Classifier) -> None:
        super().__init__()
        self.model = model

    def predict(self, batch: Batch) -> tuple[Tensor, Tensor]:
        return self.model(batch["rgb"].flatten(0, 1)), batch["label"].flatten()


class PretrainMosi(PretrainArguments, kw_only=True):
    recipe: MosiRecipe


def build(context: Context, recipe: MosiRecipe) -> Training:
    """Set up training on the pseudo motions of one frame per video."""
    options, frames = recipe.options, context.source.frames
    if frames is None:
        raise ConfigError("objective mosi works on frames: the recipe's `reads` must be [rgb]")
    if recipe.clips_per_video != 1:
        raise ConfigError(
            "objective mosi makes all its clips from one frame of a video: clips_per_video must "
            f"be 1, found {recipe.clips_per_video}"
        )
    motion = PseudoMotion(options.motion, context.clips, options.colours)
    _log_motions(motion)
    train, held = (
        WithEntries(FrameDataset(videos, frames, motion.source_px, motion.num_crops), motion.draw)
        for videos in (context.videos, context.held)
    )
    model = build_model(context, motion.num_labels)
    return Training(
        clips=context.clips,
        num_videos=len(context.videos),
        task=MotionClassification(model),
        batches=sampled_batches(
            train, len(context.videos), recipe.batch_size, context.seed, motion
        ),
        validate=sampled_score(held, len(context.held), context.seed, motion),
    )


def _log_motions(motion: PseudoMotion) -> None:
    granularity, gaps = motion.config.granularity, motion.clips.num_frames - 1
    room = motion.source_px - motion.clips.crop_px
    steps = [f"{room * speed / granularity / gaps:.3g}" for speed in range(1, granularity + 1)]
    sources = f"{motion.num_labels} labels, sources of {motion.source_px} px"
    log.info(f"{sources}, steps of {' and '.join(steps)} px per frame")


def main(args: PretrainMosi) -> None:
    pretrain(args, build)


if __name__ == "__main__":
    run(main, PretrainMosi)
