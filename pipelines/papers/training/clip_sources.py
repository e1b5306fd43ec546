"""Data loading for training commands: stores, video selection, batches and validation."""

import logging
import os
import textwrap
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import numpy as np
import torch
from torch.utils.data import Dataset

from pipelines.features.clips.augment import (
    Augment,
    Item,
    draw_clip_colours,
    normalise_clips,
    staged,
)
from pipelines.features.clips.clip_dataset import (
    ClipDataset,
    DrawStarts,
    LabelFunction,
    SampleKey,
    ViewDataset,
    step_batches,
)
from pipelines.features.clips.inference import clip_outputs
from pipelines.features.clips.loader import load_batches, load_items, num_workers
from pipelines.features.clips.sampling import random_starts, span, tuple_span
from pipelines.features.flow.edge_store import EdgeStore
from pipelines.features.flow.extract_flow import FlowStore
from pipelines.io.command import Arguments, Files, Output
from pipelines.io.errors import ConfigError, DatasetError
from pipelines.models.device import device
from pipelines.models.preparation import uncompiled
from pipelines.papers.training.distributed import gather_rows, local_slice
from pipelines.papers.training.engine import Batches, mean_score
from pipelines.papers.training.tasks import Batch, Task
from pipelines.settings.clips import ClipConfig, ColourConfig
from pipelines.settings.config_file import ComputeConfig
from pipelines.settings.loading import MAX_VALIDATION_WORKERS, VALIDATION_CLIPS
from pipelines.settings.training import Precision, RecipeConfig
from pipelines.video.frame_store import FrameStore, read_frame_index

log = logging.getLogger(__name__)


class ClipArguments(Arguments, kw_only=True):
    """Arguments of commands that read clips."""

    index: Files  # Index tables of the frame shards.
    frames: Files = ()  # Frame shards, if RGB is needed.
    flow: Files = ()  # Flow shards, if flow is needed.


class SplitArguments(ClipArguments, kw_only=True):
    """Arguments of commands that run a network on the videos of a split."""

    manifest: Path  # manifest of the split
    split: str
    clips: ClipConfig  # Clip sampling and preprocessing.
    seed: int  # Random seed.
    out: Output


@dataclass(frozen=True)
class ClipSource:
    """Frame and flow stores, and the frame count of every usable video."""

    num_frames: Mapping[str, int]
    frames: FrameStore | None
    flow: FlowStore | None

    def usable(self, video_ids: Iterable[str]) -> list[str]:
        """Return the ids of the videos that were decoded; skipped.parquet lists the failures."""
        return [video_id for video_id in video_ids if video_id in self.num_frames]


def open_clip_source(index: Files, frames: Files = (), flow: Files = ()) -> ClipSource:
    """Open the frame and flow stores; see `ClipArguments` for the arguments."""
    store_mb = cache_mb() / max(1, bool(frames) + bool(flow))
    return ClipSource(
        num_frames={
            video.video_id: video.num_frames for path in index for video in read_frame_index(path)
        },
        frames=FrameStore(frames, store_mb) if frames else None,
        flow=FlowStore(flow, store_mb) if flow else None,
    )


def hold_out_at_random(
    video_ids: Sequence[str], fraction: float, seed: int
) -> tuple[list[str], list[str]]:
    """Split video ids at random into training and validation ids, both sorted."""
    ids = sorted(video_ids)
    if not ids:
        raise DatasetError(
            "no video to train on: no source video could be decoded; see skipped.parquet next to "
            "the frame shards for the reasons"
        )
    count = min(round(fraction * len(ids)), len(ids) - 1)
    positions = np.random.default_rng([seed, len(ids)]).permutation(len(ids))[:count]
    held_out = {ids[position] for position in positions.tolist()}
    return [key for key in ids if key not in held_out], sorted(held_out)


class WithEntries(Dataset[Item]):
    """Dataset wrapper that merges the dict `entries(item)` into each item, in loader workers."""

    def __init__(self, dataset: Dataset[Item], entries: Callable[[Item], Item]) -> None:
        self._dataset, self._entries = dataset, entries

    def __getitem__(self, key: SampleKey) -> Item:
        item = self._dataset[key]
        return item | self._entries(item)


def training_batches(
    source: ClipSource,
    videos: Sequence[str],
    clips: ClipConfig,
    label: LabelFunction | None,
    recipe: RecipeConfig,
    seed: int,
    draw_starts: DrawStarts = random_starts,
    edges: EdgeStore | None = None,
    entries: Callable[[Item], Item] | None = None,
    colour: ColourConfig | None = None,
) -> Batches:
    """Return a function that yields batches of random clips, deterministically for each step.

    See `pipelines.features.clips.clip_dataset.ClipDataset` and `WithEntries` for the arguments.
    `colour` is a recipe's colour jitter, which follows that of `clips`.
    """
    if all(source.num_frames[video_id] == 1 for video_id in videos):
        raise DatasetError(
            "every training video has only one frame, so its clips have no motion; to train on "
            "single images, use a pretraining recipe with objective mosi"
        )
    stores, num_clips = (source.frames, source.flow), recipe.clips_per_video
    dataset: Dataset[Item] = ClipDataset(
        videos, *stores, clips, num_clips, label, draw_starts, raw=True, edges=edges
    )
    if entries:
        dataset = WithEntries(dataset, entries)
    if source.frames:
        dataset = WithEntries(dataset, partial(draw_clip_colours, clips.colour_jitter, colour))
    return sampled_batches(dataset, len(videos), recipe.batch_size, seed, clips)


def sampled_batches(
    dataset: Dataset[Item], num_videos: int, batch_size: int, seed: int, clips: ClipConfig | Augment
) -> Batches:
    """Return a function that yields batches of `dataset` on the device, deterministically by step.

    `dataset` is indexed by `SampleKey`. `seed` determines both the order and the augmentation.
    Raw clips are converted to network input by `clips`: its normalisation, or a method's function.
    """

    def batches(first_step: int, num_steps: int) -> Iterable[Batch]:
        part = local_slice(batch_size)
        keys = step_batches(num_videos, batch_size, seed, first_step, num_steps, part)
        loader = load_batches(dataset, keys, num_workers(), pin_memory=device().type == "cuda")
        return staged(loader, _augment(clips))

    return batches


def loaded_items(
    dataset: Dataset[Item],
    clips: ClipConfig | Augment,
    keys: Sequence[SampleKey] | None = None,
    is_validation: bool = False,
) -> Iterable[Item]:
    """Load unbatched items onto the device, in order. See `sampled_batches` for `clips`."""
    count = min(num_workers(), MAX_VALIDATION_WORKERS) if is_validation else num_workers()
    loader = load_items(dataset, count, keys, pin_memory=device().type == "cuda")
    return staged(loader, _augment(clips))


def _augment(clips: ClipConfig | Augment) -> Augment:
    return partial(normalise_clips, config=clips) if isinstance(clips, ClipConfig) else clips


def validation_score(
    source: ClipSource, videos: Sequence[str], clips: ClipConfig, label: LabelFunction | None
) -> Callable[[Task], float] | None:
    """Return a function that scores a task on the validation videos, or None if there are none."""
    if not videos:
        return None
    local_videos = videos[local_slice(len(videos))]
    dataset = ViewDataset(
        local_videos, source.frames, source.flow, clips, VALIDATION_CLIPS, label, raw=True
    )

    def score(task: Task) -> float:
        return mean_score(task, loaded_items(dataset, clips, is_validation=True), device())

    return score


def sampled_score(
    dataset: Dataset[Item], num_videos: int, seed: int, clips: ClipConfig | Augment
) -> Callable[[Task], float] | None:
    """Return a function that scores a task on one fixed random sample per validation video.

    Returns None if there are no videos. See `sampled_batches` for `clips`.
    """
    if not num_videos:
        return None
    seeds = np.random.SeedSequence([seed, num_videos]).generate_state(num_videos)

    def score(task: Task) -> float:
        local_indices = range(num_videos)[local_slice(num_videos)]
        keys = [SampleKey(index, int(seeds[index])) for index in local_indices]
        return mean_score(task, loaded_items(dataset, clips, keys, is_validation=True), device())

    return score


def centre_features(
    network: torch.nn.Module,
    videos: Sequence[str],
    frames: FrameStore | None,
    clips: ClipConfig,
    precision: Precision,
) -> torch.Tensor:
    """Return the network's output for each video's centre clip, (N, D) on the CPU.

    The videos are divided among the processes, and every process returns all N rows.
    """
    local_videos = videos[local_slice(len(videos))]
    # A process that gets no videos must still know the output dimension D.
    views = ViewDataset(local_videos or videos[:1], frames, None, clips, num_clips=1, raw=True)
    with uncompiled():
        outputs = [rows for _, rows in clip_outputs(network, loaded_items(views, clips), precision)]
    return gather_rows(torch.cat(outputs)[: len(local_videos)])


def cache_mb() -> float:
    """Return each loader worker's share of the config key compute.cache_mb."""
    total_mb = float(os.environ.get("PIPELINE_CACHE_MB", ComputeConfig().cache_mb))
    return total_mb / max(1, num_workers())


def videos_with(what: str, available: Container[str], videos: Sequence[str]) -> list[str]:
    """Return the `videos` that are in `available`; warn of the rest, naming the missing `what`."""
    present = [video_id for video_id in videos if video_id in available]
    if not present:
        raise DatasetError(
            f"no {what} for any of {len(videos)} videos; expected them from the same source. Its "
            "tables of skipped videos give the reasons"
        )
    if len(present) < len(videos):
        missing = [video_id for video_id in videos if video_id not in available]
        names = textwrap.shorten(", ".join(missing), 300, placeholder=" ...")
        text = "%d of %d videos have no %s and are skipped: %s"
        log.warning(text, len(missing), len(videos), what, names)
    return present


def long_enough(
    videos: Sequence[str],
    num_frames: Mapping[str, int],
    clips: ClipConfig,
    clips_per_video: int,
    gap: int,
    gap_key: str,
    may_be_none: bool = False,
) -> list[str]:
    """Keep the videos long enough for `clips_per_video` consecutive clips, `gap` frames apart.

    Shorter videos would loop, which leaves the clip order undefined. `gap_key` names the gap in
    messages. Raises DatasetError if no video is left, unless `may_be_none`.
    """
    if clips.sampling != "stride":
        raise ConfigError(
            f"clips.sampling is {clips.sampling}, but consecutive clips require stride sampling"
        )
    needed = tuple_span(clips_per_video, span(clips.num_frames, clips.stride), gap)
    usable = [key for key in videos if num_frames[key] >= needed]
    if len(usable) < len(videos):
        log.warning(
            f"{len(videos) - len(usable)} of {len(videos)} videos have fewer than the {needed} "
            f"frames needed for {clips_per_video} consecutive clips"
        )
    if videos and not usable and not may_be_none:
        raise DatasetError(
            f"none of {len(videos)} videos has the {needed} frames needed for {clips_per_video} "
            f"consecutive clips of {clips.num_frames} frames; lower clips.num_frames, or the "
            f"recipe's clips_per_video or {gap_key}"
        )
    return usable
