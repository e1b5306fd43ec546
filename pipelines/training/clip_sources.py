"""From stores to clips: which videos, with which labels, in which batches."""

import logging
import os
import textwrap
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import torch
from torch.utils.data import Dataset

from pipelines.clips.clip_dataset import (
    ClipDataset,
    DrawStarts,
    Item,
    LabelFunction,
    SampleKey,
    ViewDataset,
    build_loader,
    build_view_loader,
    step_batches,
)
from pipelines.clips.colour import network_input
from pipelines.clips.sampling import random_starts, span, tuple_span
from pipelines.flow.extract_flow import FlowStore
from pipelines.io.command import Arguments, Files, Output
from pipelines.io.errors import ConfigError, DatasetError
from pipelines.models.device import device
from pipelines.settings.clips import ClipConfig
from pipelines.settings.training import RecipeConfig
from pipelines.training.distributed import own_part
from pipelines.training.engine import Batches, in_groups, mean_score
from pipelines.training.tasks import Batch, Task
from pipelines.video.frame_store import FrameStore, read_frame_index

# Cache of decoded frames and flow, shared out among a training's loader processes. Decoding costs
# a small network as much as its training step.
CACHE_MB = 1024
# And so of motion maps: one byte for a frame's three.
MAP_CACHE_MB = 128

# Clips per held-out video when a checkpoint is chosen.
VALIDATION_CLIPS = 4
# Middle clips per forward pass.
CENTRE_CLIPS = 32

log = logging.getLogger(__name__)


class ClipArguments(Arguments, kw_only=True):
    """What a command takes that reads clips."""

    index: Files  # tables of the videos whose frames are stored
    frames: Files = ()  # shards of frames; none for clips without RGB
    flow: Files = ()  # shards of flow; none for clips without it


class SplitArguments(ClipArguments, kw_only=True):
    """What a command takes that shows the videos of a split to a network."""

    manifest: Path  # videos of the split
    split: str
    clips: ClipConfig  # how they are cut
    seed: int  # of everything random
    out: Output


@dataclass(frozen=True)
class ClipSource:
    """Where clips are read, and the stored frames of every usable video."""

    num_frames: Mapping[str, int]
    frames: FrameStore | None
    flow: FlowStore | None

    def usable(self, video_ids: Iterable[str]) -> list[str]:
        """Ids that were decoded, in order; skipped videos are on record in skipped.parquet."""
        return [video_id for video_id in video_ids if video_id in self.num_frames]


def open_clip_source(index: Files, frames: Files = (), flow: Files = ()) -> ClipSource:
    """Open the stores of some datasets; arguments as of `ClipArguments`."""
    cache_mb = CACHE_MB / max(1, bool(frames) + bool(flow)) / max(1, num_workers())
    return ClipSource(
        num_frames={
            video.video_id: video.num_frames for path in index for video in read_frame_index(path)
        },
        frames=FrameStore(frames, cache_mb) if frames else None,
        flow=FlowStore(flow, cache_mb) if flow else None,
    )


def hold_out_at_random(
    video_ids: Sequence[str], fraction: float, seed: int
) -> tuple[list[str], list[str]]:
    """Ids to train on and a share of them held out (MotionFit 4.2: about 10 %), both sorted."""
    ids = sorted(video_ids)
    if not ids:
        raise DatasetError(
            "no video to train on: none of the source's videos has frames; skipped.parquet beside "
            "the frame shards says why"
        )
    count = min(round(fraction * len(ids)), len(ids) - 1)
    drawn = np.random.default_rng([seed, len(ids)]).permutation(len(ids))[:count]
    held = {ids[position] for position in drawn.tolist()}
    return [key for key in ids if key not in held], sorted(held)


def training_batches(
    source: ClipSource,
    videos: Sequence[str],
    clips: ClipConfig,
    label: LabelFunction | None,
    recipe: RecipeConfig,
    seed: int,
    draw_starts: DrawStarts = random_starts,
) -> Batches:
    """Batches of randomly placed clips as a pure function of the step.

    See `pipelines.clips.clip_dataset.ClipDataset` for the arguments.
    """
    if all(source.num_frames[video_id] == 1 for video_id in videos):
        raise DatasetError(
            "the videos to train on have one frame each, and clips of them no motion; of the "
            "pretraining recipes, those with objective mosi learn from single images"
        )
    stores, num_clips = (source.frames, source.flow), recipe.clips_per_video
    jitter = clips.colour_jitter if source.frames else None
    dataset = ClipDataset(videos, *stores, clips, num_clips, label, draw_starts, raw=bool(jitter))
    batches = sampled_batches(dataset, len(videos), recipe.batch_size, seed)

    def jittered(batch: Batch) -> Batch:
        moments, seeds = (clips.rgb_mean, clips.rgb_std), batch["seed"].tolist()
        return {**batch, "rgb": network_input(batch["rgb"], *moments, jitter, seeds)}

    return (lambda *steps: map(jittered, batches(*steps))) if jitter else batches


def sampled_batches(dataset: Dataset[Item], num_videos: int, batch_size: int, seed: int) -> Batches:
    """Batches of random samples as a pure function of the step.

    The dataset gives an item for a `SampleKey`; the seed is that of the order and the samples.
    """

    def batches(first_step: int, num_steps: int) -> Iterable[Batch]:
        part = own_part(batch_size)
        keys = step_batches(num_videos, batch_size, seed, first_step, num_steps, part)
        is_fetched = device().type == "cuda"
        return build_loader(dataset, keys, num_workers(), seed, pin_memory=is_fetched)

    return batches


def validation_score(
    source: ClipSource, videos: Sequence[str], clips: ClipConfig, label: LabelFunction | None
) -> Callable[[Task], float] | None:
    """A function that scores a task on held-out videos; None without any."""
    if not videos:
        return None
    local_videos = videos[own_part(len(videos))]
    dataset = ViewDataset(
        local_videos, source.frames, source.flow, clips, num_clips=VALIDATION_CLIPS, label=label
    )

    def score(task: Task) -> float:
        return mean_score(task, build_view_loader(dataset, num_workers()), device())

    return score


def sampled_score(
    dataset: Dataset[Item], num_videos: int, seed: int
) -> Callable[[Task], float] | None:
    """A function that scores a task on one random sample of each held-out video; None without any.

    Every call uses the same samples. Each video has its own seed.
    """
    if not num_videos:
        return None
    seeds = np.random.SeedSequence([seed, num_videos]).generate_state(num_videos)

    def score(task: Task) -> float:
        local_places = range(num_videos)[own_part(num_videos)]
        items = (dataset[SampleKey(index, int(seeds[index]))] for index in local_places)
        return mean_score(task, items, device())

    return score


@torch.inference_mode()
def centre_features(
    network: Callable[[torch.Tensor], torch.Tensor],
    videos: Sequence[str],
    frames: FrameStore | None,
    clips: ClipConfig,
) -> torch.Tensor:
    """What a network says of the middle clip of every video, in order, (N, D) on the CPU."""
    views, batches = ViewDataset(videos, frames, None, clips, num_clips=1), []
    for items in in_groups(build_view_loader(views, num_workers()), CENTRE_CLIPS):
        batch = torch.cat([item["rgb"] for item in items])
        batches.append(network(batch.to(device())).float().cpu())
    return torch.cat(batches)


def num_workers() -> int:
    """PIPELINE_NUM_WORKERS (config key compute.num_workers)."""
    return int(os.environ.get("PIPELINE_NUM_WORKERS", "0"))


def videos_with(what: str, available: Container[str], videos: Sequence[str]) -> list[str]:
    """Videos of which something is known, in order; the others are left out with a warning."""
    kept = [video_id for video_id in videos if video_id in available]
    if not kept:
        raise DatasetError(
            f"no {what} for any of {len(videos)} videos; expected those of the same source, whose "
            "skipped tables say why a video has none"
        )
    if len(kept) < len(videos):
        missing = [video_id for video_id in videos if video_id not in available]
        names = textwrap.shorten(", ".join(missing), 300, placeholder=" ...")
        text = "%d of %d videos have no %s and are left out: %s"
        log.warning(text, len(missing), len(videos), what, names)
    return kept


def long_enough(
    videos: Sequence[str],
    num_frames: Mapping[str, int],
    clips: ClipConfig,
    clips_per_video: int,
    gap: int,
    gap_key: str,
    may_be_none: bool = False,
) -> list[str]:
    """Videos that hold a whole tuple of clips, `gap` frames between two.

    A looping clip would have no order. `gap_key` is the gap's name in the recipe, for messages.
    Without `may_be_none` it is an error where no video does.
    """
    if clips.sampling != "stride":
        raise ConfigError(
            f"clips.sampling is {clips.sampling}, and clips in a row are taken with stride only"
        )
    needed = tuple_span(clips_per_video, span(clips.num_frames, clips.stride), gap)
    kept = [key for key in videos if num_frames[key] >= needed]
    if len(kept) < len(videos):
        log.warning(
            f"{len(videos) - len(kept)} of {len(videos)} videos have fewer than the {needed} "
            f"frames that {clips_per_video} clips in a row need"
        )
    if videos and not kept and not may_be_none:
        raise DatasetError(
            f"none of {len(videos)} videos has the {needed} frames that {clips_per_video} clips "
            f"of {clips.num_frames} frames in a row need; lower clips.num_frames, or the recipe's "
            f"clips_per_video or {gap_key}"
        )
    return kept
