"""Command: contrast RGB clips with each other and with motion clips (MoDist, Xiao et al. 2021).

With the visual term alone it is the paper's RGB-only baseline, which reads no motion maps.

B videos in a batch, 2 clips of each (query, key), C channels, T frames, S pixels.
"""

import copy
from collections.abc import Sequence

import numpy as np
import torch
from torch import Tensor, nn

from pipelines.clips.colour import network_input
from pipelines.io.command import log, run
from pipelines.io.errors import ConfigError
from pipelines.models.heads import Classifier, build_classifier
from pipelines.pretraining.method import (
    Context,
    PretrainArguments,
    build_model,
    part_seed,
    pretrain,
)
from pipelines.pretraining.modist_clips import NUM_CLIPS, MapScale, MotionReader, QueryKeyDataset
from pipelines.pretraining.momentum_contrast import (
    Embedder,
    Embeddings,
    MemoryQueue,
    contrast_logits,
    follow,
    forward_in_groups,
    forward_shuffled,
    modist_terms,
    spread,
)
from pipelines.settings.clips import ClipConfig
from pipelines.settings.pretraining import ModistOptions, ModistRecipe, SourceSubset
from pipelines.training.clip_sources import sampled_batches, sampled_score, videos_with
from pipelines.training.distributed import gather_rows, num_processes, own_part
from pipelines.training.tasks import Batch, Task
from pipelines.training.trainer import Training
from pipelines.video.frame_store import FrameStore

# Index of a video that is in no memory.
NO_VIDEO = -2
UNSCALED = MapScale()
# What is drawn at random beside the visual backbone.
VISUAL_PROJECTION, MOTION_BACKBONE, MOTION_PROJECTION = range(1, 4)


class Pathway(nn.Module):
    """One modality: its network, the slow copy, and the memory of the slow copy's keys."""

    def __init__(self, online: Embedder, queue_size: int) -> None:
        super().__init__()
        self.online, self.slow = online, copy.deepcopy(online).requires_grad_(requires_grad=False)
        self.memory = MemoryQueue(queue_size, online.embedding_dim)

    def embed(
        self, clips: Tensor, video_index: Tensor, num_groups: int, order: Tensor | None
    ) -> Embeddings:
        """Queries through the network, keys through its copy; clips are ``(B, 2, C, T, S, S)``.

        Batch norm works in `num_groups` on this process; `order` is that of the keys of all
        processes where they are shuffled.
        """
        query = forward_in_groups(self.online, clips[:, 0], num_groups)
        with torch.no_grad():
            if order is None:
                key = forward_in_groups(self.slow, clips[:, 1], num_groups)
            else:
                local = own_part(len(order))
                key = forward_shuffled(
                    self.slow, clips[:, 1], num_groups, order, local, gather_rows
                )
        return Embeddings(query, key, self.memory.rows, self.memory.is_excluded(video_index))


class MotionDistillation(Task):
    """The sum of MoDist's terms (Equation 3); with the visual term alone its RGB-only baseline.

    Keys wait until the optimiser's step is done: a step that is not taken leaves no trace.
    """

    def __init__(
        self,
        model: Classifier,
        visual: Embedder,
        motion: Embedder | None,
        options: ModistOptions,
        clips: ClipConfig,
        map_scale: MapScale = UNSCALED,
    ) -> None:
        """Wrap the pathways; the visual one is on the backbone of the published model."""
        super().__init__()
        self.model = model
        self.visual = Pathway(visual, options.queue_size)
        self.motion = None if motion is None else Pathway(motion, options.queue_size)
        self.options, self.clips, self._map_scale = options, clips, map_scale
        self.has_own_norm_groups = options.num_groups > 1
        self._waiting: list[tuple[Pathway, Tensor, Tensor]] = []

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        """Loss, its terms, the share of keys nearer than every negative, and the spread."""
        visual = self._embed(self.visual, self._rgb(batch), batch)
        motion = None
        if self.motion is not None:
            motion = self._embed(self.motion, self._maps(batch), batch)
        options = self.options
        logits = contrast_logits(visual, options.temperature)
        terms = modist_terms(visual, motion, options.temperature, options.terms, options.negatives)
        return {
            "loss": torch.stack(list(terms.values())).sum(),
            **terms,
            "top1": (logits.argmax(dim=1) == 0).float().mean(),
            "visual_spread": spread(gather_rows(visual.query)),
        }

    def score(self, batch: Batch) -> Tensor:
        """1 for a video whose visual key is nearer than every row of the memory, else 0."""
        nowhere = torch.full_like(batch["index"], NO_VIDEO)
        embeddings = self.visual.embed(self._rgb(batch), nowhere, 1, None)
        logits = contrast_logits(embeddings, self.options.temperature)
        return (logits.argmax(dim=1) == 0).float()

    def after_step(self) -> None:
        """Put the keys of all processes into the memories, and move the slow networks."""
        for pathway, keys, index in self._waiting:
            pathway.memory.enqueue(gather_rows(keys), gather_rows(index))
        self._waiting.clear()
        for moved in filter(None, (self.visual, self.motion)):
            follow(moved.slow, moved.online, self.options.momentum)

    def _embed(self, pathway: Pathway, clips: Tensor, batch: Batch) -> Embeddings:
        """Embed a batch to train on; its keys wait for the memory."""
        num_groups, order = 1, None
        if self.options.num_groups > 1:
            num_groups = self.options.num_groups // num_processes()
            seeds = gather_rows(batch["seed"])
            generator = torch.Generator().manual_seed(int(seeds[0]))
            order = torch.randperm(len(seeds), generator=generator).to(clips.device)
        embeddings = pathway.embed(clips, batch["index"], num_groups, order)
        self._waiting.append((pathway, embeddings.key, batch["index"]))
        return embeddings

    def _rgb(self, batch: Batch) -> Tensor:
        """Network input ``(B, 2, 3, T, S, S)``, varied while training."""
        jitter = self.options.colour if self.training else None
        mean, std = self.clips.rgb_mean, self.clips.rgb_std
        return network_input(batch["rgb"], mean, std, jitter, batch["seed"].tolist())

    def _maps(self, batch: Batch) -> Tensor:
        """Network input ``(B, 2, C, T, S, S)``."""
        clips = self._map_scale(batch["motion"])
        copies = self.options.motion.copies if self.options.motion else 1
        return clips if copies == 1 else clips.expand(-1, -1, copies, -1, -1, -1)


class PretrainModist(PretrainArguments, kw_only=True):
    recipe: ModistRecipe


def build(context: Context, recipe: ModistRecipe) -> Training:
    """Two RGB clips, and two motion clips where a term needs them, of every usable video."""
    options = recipe.options
    frames = _checked_frames(context, options)
    reader = _motion_reader(context, options)
    usable = context.videos
    if reader is not None:
        usable = videos_with("motion maps", reader.store.num_frames, usable)
    videos = take_subset(usable, options.source_subset)
    if options.queue_size > len(videos):
        log.warning(
            f"a memory of {options.queue_size} negatives is longer than the source: each of "
            f"{len(videos)} videos stands in it {options.queue_size / len(videos):.1f} times; "
            "those of a query's own video are left out"
        )
    samples = (context.clips, options.crop_area, options.crop_ratio)
    dataset = QueryKeyDataset(videos, frames, reader, *samples, options.blur)
    held = QueryKeyDataset(context.held, frames, None, *samples, None)
    return Training(
        clips=context.clips,
        num_videos=len(videos),
        task=_task(context, options, reader),
        batches=sampled_batches(dataset, len(videos), recipe.batch_size, context.seed),
        validate=sampled_score(held, len(context.held), context.seed),
    )


def _checked_frames(context: Context, options: ModistOptions) -> FrameStore:
    """The store of frames, once recipe and options fit together."""
    recipe = context.recipe
    if context.source.frames is None:
        raise ConfigError("modist: reads lacks rgb, which every term needs")
    if recipe.clips_per_video != NUM_CLIPS:
        raise ConfigError(
            f"modist: clips_per_video must be {NUM_CLIPS}, a query and a key, found "
            f"{recipe.clips_per_video}"
        )
    per_group, rest = divmod(recipe.batch_size, options.num_groups)
    if rest or per_group < 2:
        raise ConfigError(
            f"modist: batch_size {recipe.batch_size} does not divide into num_groups "
            f"{options.num_groups} equal groups of at least 2 videos for batch norm"
        )
    if options.num_groups > 1 and options.num_groups % num_processes():
        raise ConfigError(
            f"modist: {num_processes()} processes cannot share num_groups {options.num_groups} "
            "equally; choose a multiple of the processes, or 1"
        )
    return context.source.frames


def _motion_reader(context: Context, options: ModistOptions) -> MotionReader | None:
    if not options.needs_motion:
        return None
    edges, motion, clips = context.edges, options.motion, context.clips
    if edges is None or motion is None:
        raise ConfigError(
            f"modist: terms {', '.join(options.terms)} need reads: [rgb, edges] and "
            "options.motion; terms: [visual] needs neither"
        )
    reader = MotionReader(edges, motion.clips, clips.flow_scale_px, clips.sampling)
    if motion.copies > 1 and reader.num_channels > 1:
        raise ConfigError(
            f"modist: options.motion.copies {motion.copies} repeats maps of one channel, and "
            f"those of kind {edges.kind} have {reader.num_channels}; set copies: 1"
        )
    return reader


def _task(
    context: Context, options: ModistOptions, reader: MotionReader | None
) -> MotionDistillation:
    """Both pathways, random but for the visual backbone where the recipe starts from another."""
    model = build_model(context, num_outputs=0)
    visual = Embedder(model.backbone, options.embedding_dim, part_seed(context, VISUAL_PROJECTION))
    motion = None
    if reader is not None and options.motion is not None:
        channels = options.motion.copies * reader.num_channels
        seed = part_seed(context, MOTION_BACKBONE)
        network = build_classifier(options.motion.backbone, channels, 0, 0.0, seed).backbone
        shape = options.motion.clips
        network.check_clip(shape.num_frames, shape.crop_px, shape.crop_px)
        motion = Embedder(network, options.embedding_dim, part_seed(context, MOTION_PROJECTION))
    map_scale = UNSCALED if reader is None else reader.scale
    return MotionDistillation(model, visual, motion, options, context.clips, map_scale)


def take_subset(videos: Sequence[str], subset: SourceSubset | None) -> list[str]:
    """Videos chosen at random, sorted; all of them where there is no subset.

    A larger subset of the same videos and seed holds the smaller one.
    """
    ordered = sorted(videos)
    if subset is None:
        return ordered
    if (subset.num_videos is None) == (subset.fraction is None):
        raise ConfigError(
            f"source_subset: expected num_videos or fraction, found {subset.num_videos} and "
            f"{subset.fraction}; set one"
        )
    count = subset.num_videos or max(1, round((subset.fraction or 0.0) * len(ordered)))
    if count > len(ordered):
        raise ConfigError(
            f"source_subset asks for {count} videos, and the source has "
            f"{len(ordered)} to train on; ask for fewer, or for null to take all"
        )
    places = np.random.default_rng(subset.seed).permutation(len(ordered))
    return sorted(ordered[place] for place in places[:count].tolist())


def main(args: PretrainModist) -> None:
    pretrain(args, build)


if __name__ == "__main__":
    run(main, PretrainModist)
