"""Command: learn motion from single frames (MoSI, Huang et al. 2021).

One random frame of every video per epoch, or an image, becomes one clip of every pseudo motion;
their labels are told apart. Pretext top-1 stands in the history as `top1` and, on held-out
videos, as `validation_score`.

B pictures in a batch, R squares of each, C_T labels, S px.
"""

from collections.abc import Sequence
from dataclasses import replace
from fractions import Fraction
from typing import NamedTuple

import numpy as np
import torch
from torch import Tensor
from torch.nn.functional import cross_entropy
from torch.utils.data import Dataset

from pipelines.clips.clip_dataset import Item, SampleKey, check_stored
from pipelines.clips.colour import draw_colours, normalised, recoloured
from pipelines.io.arrays import IntArray
from pipelines.io.command import log, run
from pipelines.io.errors import ConfigError
from pipelines.models.heads import Classifier
from pipelines.pretraining.method import Context, PretrainArguments, build_model, pretrain
from pipelines.settings.clips import ClipConfig, ColourConfig
from pipelines.settings.pretraining import MosiRecipe, PseudoMotionConfig
from pipelines.settings.values import short_side_size
from pipelines.training.clip_sources import sampled_batches, sampled_score
from pipelines.training.tasks import Batch, Task
from pipelines.training.trainer import Training
from pipelines.video.decoding import resized
from pipelines.video.frame_store import FrameStore

# MoSI's pseudo motions: single frames, what moves over them, and the clips that this gives.
#
# C_T labels, N frames, a window of L px on a source of L_s px; B sources in a batch, M = B * C_T
# sequences. The sequences of one source follow each other in the order of the pool; all of them are
# in the batch (same-batch training, Huang et al. 2021, section 3.1).
#
# - A label is a pair of speeds (x, y) of the *window* over the source, rightward and downward
#   positive (section 3.1); what is seen moves the other way. One of the two is 0.
# - K speeds in each direction. Room is L_s - L, what the window can move; at speed k it moves
#   room * k / K in N frames, to the left or up where that is negative (Eq. 2).
# - Everything random follows from a sample's own seed, in streams of their own for motion, mask,
#   colours and flip, so that a batch does not depend on how it was divided among processes, and
#   switching one option does not change what the others draw.

# Keeps these streams apart from those that other stages draw from the same sample seeds.
_DOMAIN = 0x4D6F5349
MOTION, MASK, COLOUR, FLIP = range(4)


class Masks(NamedTuple):
    """The moving windows of M sequences; every array has shape ``(M,)``, px."""

    # The square inside of which the sequence moves.
    top: IntArray
    left: IntArray
    side: IntArray
    # q, the frame that is seen outside of it all the time (Eq. 3).
    frame: IntArray


def label_pool(granularity: int, axes: str) -> IntArray:
    """Speeds (x, y) of every label, Eq. 1.

    In the order of the official code (TAdaConv sslgenerators/mosi: `speed_set`): the speeds of
    x ascending without 0, those of y, and no motion last.

    >>> label_pool(1, "xy").tolist()
    [[-1, 0], [1, 0], [0, -1], [0, 1], [0, 0]]
    """
    speeds = [speed for speed in range(-granularity, granularity + 1) if speed]
    pairs = [(speed, 0) for speed in speeds if "x" in axes]
    pairs += [(0, speed) for speed in speeds if "y" in axes]
    return np.array([*pairs, (0, 0)], dtype=np.int64)


def start_range(speeds: IntArray, granularity: int, room: int) -> tuple[IntArray, IntArray]:
    """First and last place from which a window at these speeds stays inside the source.

    The official code truncates the first place, so that a window that moves back by a fraction
    of a px may end outside and is clamped; these never leave.
    """
    distance = room * speeds
    first = np.maximum(0, -(distance // granularity))
    last = np.minimum(room, room - -(-distance // granularity))
    return first, last


def crop_positions(
    starts: IntArray, speeds: IntArray, granularity: int, room: int, num_frames: int
) -> IntArray:
    """Places of the window: a uniform grid from start to end, both included, truncated to px.

    Exact integers; ``torch.linspace(start, end, N).long()`` of the official code is a px short
    where its float32 falls below a whole number.

    Starts, px, and speeds have one shape S; the places are ``(*S, N)``, each in 0..room if the
    start is in `start_range`.
    """
    gaps = granularity * (num_frames - 1)
    moved = (room * speeds)[..., None] * np.arange(num_frames, dtype=np.int64)
    return (starts[..., None] * gaps + moved) // gaps


def source_side(config: PseudoMotionConfig, num_frames: int, crop_px: int) -> int:
    """L_s for clips of `num_frames` frames.

    With `reference_frames` the step per frame is that of a clip of so many frames:
    L + (source_px - L) (N - 1) / (reference - 1), to the nearest px.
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
    """Places (x, y) of the first windows of one source's sequences, uniform, ``(C_T, 2)``."""
    first, last = start_range(pool, granularity, room)
    return sample_generator(seed, MOTION).integers(first, last + 1)


def draw_masks(
    seed: int, count: int, ratio: tuple[float, float], crop_px: int, num_frames: int
) -> Masks:
    """Moving windows of one source's `count` sequences: side, place and still frame at random."""
    rng = sample_generator(seed, MASK)
    side = np.maximum(1, (rng.uniform(*ratio, count) * crop_px).astype(np.int64))
    top, left = rng.integers(0, (crop_px - side + 1)[None].repeat(2, 0))
    return Masks(top, left, side, rng.integers(0, num_frames, count))


def sample_generator(seed: int, stream: int) -> np.random.Generator:
    """Generator of one sample's stream: `MOTION`, `MASK`, `COLOUR` or `FLIP`; no seed below 0."""
    return np.random.default_rng([seed, stream, _DOMAIN])


class PseudoMotion:
    """Turns sources into labelled clips, on the device where the sources are.

    Stride and flip of the clips do not matter here.
    """

    def __init__(
        self, config: PseudoMotionConfig, clips: ClipConfig, colours: ColourConfig | None
    ) -> None:
        if clips.num_frames < 2:
            raise ConfigError(f"objective mosi needs 2 frames, found num_frames {clips.num_frames}")
        if config.mask_ratio is not None and config.mask_ratio[0] > config.mask_ratio[1]:
            raise ConfigError(
                f"options.motion.mask_ratio: the least side comes first, found {config.mask_ratio}"
            )
        self.config, self.clips, self.colours = config, clips, colours
        self.pool = label_pool(config.granularity, config.axes)
        self.source_px = source_side(config, clips.num_frames, clips.crop_px)
        # Label of each label's mirror image: left and right swapped, (C_T,).
        place = {(x, y): label for label, (x, y) in enumerate(self.pool.tolist())}
        self._mirrored = np.array([place[-x, y] for x, y in self.pool.tolist()])

    @property
    def num_labels(self) -> int:
        return len(self.pool)

    @property
    def num_crops(self) -> int:
        """Squares that are cut from each picture."""
        return self.num_labels if self.config.crop_per_label else 1

    def generate(self, sources: Tensor, seeds: list[int]) -> tuple[Tensor, Tensor]:
        """Make every label's sequence of every source, by the samples' own seeds.

        Sources are ``(B, num_crops, 3, L_s, L_s)`` uint8. Returns normalised clips
        ``(M, 3, N, L, L)`` float32 and their labels ``(M,)``.
        """
        frames = self._cut(sources.flatten(0, 1), seeds)
        masks = self._masks(seeds)
        if masks is not None and not self.config.mask_after_jitter:
            frames = still_outside(frames, masks)
        clips = self._jittered(frames, seeds)
        if masks is not None and self.config.mask_after_jitter:
            clips = still_outside(clips.transpose(1, 2), masks).transpose(1, 2)
        return self._flipped(clips, seeds)

    def _cut(self, sources: Tensor, seeds: list[int]) -> Tensor:
        clips, granularity = self.clips, self.config.granularity
        room = self.source_px - clips.crop_px
        starts = np.concatenate([draw_starts(s, self.pool, granularity, room) for s in seeds])
        speeds = np.tile(self.pool, (len(seeds), 1))
        places = crop_positions(starts, speeds, granularity, room, clips.num_frames)
        return cut_windows(sources, places[:, 0], places[:, 1], clips.crop_px)

    def _masks(self, seeds: list[int]) -> Masks | None:
        ratio, clips = self.config.mask_ratio, self.clips
        if ratio is None:
            return None
        drawn = [
            draw_masks(seed, self.num_labels, ratio, clips.crop_px, clips.num_frames)
            for seed in seeds
        ]
        return Masks(*map(np.concatenate, zip(*drawn, strict=True)))

    def _jittered(self, frames: Tensor, seeds: list[int]) -> Tensor:
        """Normalised clips ``(M, 3, N, L, L)``."""
        moments = self.clips.rgb_mean, self.clips.rgb_std
        if self.colours is None:
            return normalised(frames.float().div_(255).transpose(1, 2), *moments)
        num_frames = self.clips.num_frames
        times, frames_alike = (num_frames, 1) if self.config.jitter_per_frame else (1, num_frames)
        count = self.num_labels * times
        rngs = (sample_generator(seed, COLOUR) for seed in seeds)
        rows = draw_colours(rngs, self.colours, count).repeated(frames_alike)
        # A clip is grey as a whole, also where its frames are jittered one by one.
        rows = replace(rows, is_grey=np.repeat(rows.is_grey[::num_frames], num_frames))
        return recoloured(frames, rows, self.colours.grey_first, *moments)

    def _flipped(self, clips: Tensor, seeds: list[int]) -> tuple[Tensor, Tensor]:
        labels = np.tile(np.arange(self.num_labels), len(seeds))
        if self.config.flip != "none":
            count = self.num_labels
            coins = [sample_generator(seed, FLIP).random(count) < 0.5 for seed in seeds]
            chosen = np.flatnonzero(np.concatenate(coins))
            index = torch.from_numpy(chosen).to(clips.device)
            clips[index] = clips[index].flip(-1)
            if self.config.flip == "relabel":
                labels[chosen] = self._mirrored[labels[chosen]]
        return clips, torch.from_numpy(labels).to(clips.device)


def cut_windows(sources: Tensor, left: IntArray, top: IntArray, crop_px: int) -> Tensor:
    """Cut the frames of all sequences out of their sources.

    The places are ``(M, N)``; the sources ``(S, 3, L_s, L_s)`` are one per sequence or per C_T
    sequences. Returns ``(M, N, 3, L, L)``.
    """
    device = sources.device
    owner = torch.arange(len(sources), device=device).repeat_interleave(len(left) // len(sources))
    # A view: windows at every place, (S, 3, P, P, L, L).
    windows = sources.unfold(2, crop_px, 1).unfold(3, crop_px, 1).permute(0, 2, 3, 1, 4, 5)
    rows, columns = torch.from_numpy(top).to(device), torch.from_numpy(left).to(device)
    return windows[owner[:, None], rows, columns]


def still_outside(frames: Tensor, masks: Masks) -> Tensor:
    """Keep the motion of ``(M, N, C, L, L)`` inside the M windows; elsewhere show frame q (Eq. 3).

    A copy is returned.
    """
    top, left, side, still = (
        torch.from_numpy(mask_part).to(frames.device)[:, None] for mask_part in masks
    )
    place = torch.arange(frames.shape[-1], device=frames.device)
    rows, columns = ((place >= first) & (place < first + side) for first in (top, left))
    window = rows[:, :, None] & columns[:, None, :]  # (M, L, L)
    sequence = torch.arange(len(frames), device=frames.device)[:, None]
    return torch.where(window[:, None, None], frames, frames[sequence, still])


class PictureDataset(Dataset[Item]):
    """A random frame of each video, another one in each epoch.

    The frame is resized until its shorter side is S px, and squares are cut at random from it
    (Huang et al. 2021, section 3.3). Stored frames are often smaller than S: they are enlarged
    bilinearly, as the paper's 320 px from the 240 of UCF101 and HMDB51; larger ones are averaged
    down. All stored frames have one size, so items join. Videos of one frame will do.

    An item is a dict with ``video_id`` (text), ``picture`` ``(num_crops, 3, S, S)`` uint8 RGB,
    ``frame_index`` int64, and ``index`` and ``seed`` of its sample.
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
        """A picture of one video; the same key gives the same one, bit by bit."""
        video_id, side = self._videos[key.index], self._side_px
        rng = np.random.default_rng([key.seed, key.index])
        frame_index = int(rng.integers(self._frames.num_frames[video_id]))
        picture = self._frames.read(video_id, np.array([frame_index]))[0]
        height, width, _ = picture.shape
        picture = resized(picture, *short_side_size(height, width, side))
        free = np.array(picture.shape[:2]) - side + 1
        places = rng.integers(0, free, (self._num_crops, 2)).tolist()
        squares = np.stack([picture[top : top + side, left : left + side] for top, left in places])
        item = {
            "video_id": video_id,
            "picture": torch.from_numpy(np.ascontiguousarray(squares.transpose(0, 3, 1, 2))),
            "frame_index": torch.tensor(frame_index),
        }
        return item | key.entries()


class MotionClassification(Task):
    """Cross-entropy over the labels of sequences made from single pictures.

    A batch holds ``picture`` ``(B, R, 3, S, S)`` and the sample's ``index`` and ``seed``
    ``(B,)``; its clips are made here, on the device. The same sample gives the same clips
    whatever batch it is in.
    """

    def __init__(self, model: Classifier, motion: PseudoMotion) -> None:
        super().__init__()
        self.model = model
        self.motion = motion

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        logits, labels = self._predict(batch)
        accuracy = (logits.argmax(-1) == labels).float().mean()
        return {"loss": cross_entropy(logits, labels), "top1": accuracy}

    def score(self, batch: Batch) -> Tensor:
        """1 for a sequence whose motion is told, else 0; shape (B * C_T,)."""
        logits, labels = self._predict(batch)
        return (logits.argmax(-1) == labels).float()

    def _predict(self, batch: Batch) -> tuple[Tensor, Tensor]:
        with torch.no_grad():
            clips, labels = self.motion.generate(batch["picture"], sample_seeds(batch))
        logits: Tensor = self.model(clips)
        return logits, labels


def sample_seeds(batch: Batch) -> list[int]:
    """A number per sample that holds its seed and its video's place.

    In training the seed alone differs by sample; held-out videos share one.
    """
    pairs = zip(batch["seed"].tolist(), batch["index"].tolist(), strict=True)
    return [seed + (index << 64) for seed, index in pairs]


class PretrainMosi(PretrainArguments, kw_only=True):
    recipe: MosiRecipe


def build(context: Context, recipe: MosiRecipe) -> Training:
    """Every label's clip of one frame of each video."""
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
        PictureDataset(videos, frames, motion.source_px, motion.num_crops)
        for videos in (context.videos, context.held)
    )
    model = build_model(context, motion.num_labels)
    return Training(
        clips=context.clips,
        num_videos=len(context.videos),
        task=MotionClassification(model, motion),
        batches=sampled_batches(train, len(train), recipe.batch_size, context.seed),
        validate=sampled_score(held, len(held), context.seed),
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
