"""Command: pretrain by contrasting RGB and motion clips (MoDist, Xiao et al. 2021).

With only the RGB-to-RGB loss term, this is the paper's RGB-only baseline and needs no motion maps.

Shapes: B videos per batch, 2 clips each (query, key), C channels, T frames, S x S px.
"""

import copy
import math
from collections.abc import Sequence
from functools import partial

import numpy as np
import torch
from torch import Tensor, nn

from pipelines.features.clips.augment import Augment, Item, draw_clip_colours, normalise_clips
from pipelines.io.command import run
from pipelines.io.errors import ConfigError
from pipelines.models.heads import Classifier, build_classifier
from pipelines.models.memory import Pass
from pipelines.papers.pretraining.method import (
    Context,
    PretrainArguments,
    build_model,
    part_seed,
    pretrain,
)
from pipelines.papers.pretraining.modist_clips import (
    NUM_CLIPS,
    MapScale,
    MotionReader,
    QueryKeyDataset,
)
from pipelines.papers.pretraining.momentum_contrast import (
    Embedder,
    Embeddings,
    MemoryQueue,
    contrast_logits,
    modist_terms,
    spread,
    update_momentum,
)
from pipelines.papers.training.clip_sources import (
    WithEntries,
    sampled_batches,
    sampled_score,
    videos_with,
)
from pipelines.papers.training.distributed import gather_rows, local_slice, num_processes
from pipelines.papers.training.tasks import Batch, Task
from pipelines.papers.training.trainer import Training
from pipelines.settings.clips import ClipConfig
from pipelines.settings.pretraining import ModistOptions, ModistRecipe, SourceSubset
from pipelines.video.frame_store import FrameStore

# Video index that matches no row of a queue.
NO_VIDEO = -2
# Ids from which `part_seed` derives a separate initialisation seed for each module.
VISUAL_PROJECTION, MOTION_BACKBONE, MOTION_PROJECTION = range(1, 4)


class Pathway(nn.Module):
    """Online encoder, momentum encoder (`slow`) and key queue (`memory`) of one modality."""

    def __init__(self, online: Embedder, queue_size: int) -> None:
        super().__init__()
        self.online, self.slow = online, copy.deepcopy(online).requires_grad_(requires_grad=False)
        self.memory = MemoryQueue(queue_size, online.embedding_dim)

    @torch.no_grad()
    def keys(self, clips: Tensor, order: Tensor, part_size: int) -> Tensor:
        """Embed key clips ``(B, C, T, S, S)``, shuffled across processes, `part_size` at a time.

        `order` is a permutation of the clips of all processes, and the same in each of them.
        """
        local = local_slice(len(order))
        parts = torch.split(gather_rows(clips)[order[local]], part_size)
        shuffled = gather_rows(torch.cat([self.slow(part) for part in parts]))
        return shuffled[order.argsort()[local]]

    def embed(self, clips: Tensor, keys: Tensor, index: Tensor) -> Embeddings:
        """Embed query clips ``(B, C, T, S, S)`` of the videos `index`, and add their negatives."""
        query = self.online(clips)
        return Embeddings(query, keys, self.memory.rows, self.memory.is_excluded(index))


class MotionDistillation(Task):
    """MoDist's loss (Equation 3), or its RGB-only baseline with only the visual term.

    Keys are enqueued after the optimiser step, so a failed step leaves the queues unchanged.
    """

    def __init__(
        self,
        model: Classifier,
        visual: Embedder,
        motion: Embedder | None,
        options: ModistOptions,
        batch_size: int,
    ) -> None:
        """Wrap the encoders; `visual` must share its backbone with `model`.

        `batch_size` is that of all processes. One group means ordinary batch norm.
        """
        super().__init__()
        self.model, self.options = model, options
        self.has_norm_groups = options.num_groups > 1
        self._group_size = batch_size // options.num_groups if self.has_norm_groups else 1
        for embedder in filter(None, (visual, motion)) if self.has_norm_groups else ():
            embedder.normalise_in_groups(self._group_size)
        self.visual = Pathway(visual, options.queue_size)
        self.motion = None if motion is None else Pathway(motion, options.queue_size)
        self._pending_keys: list[tuple[Pathway, Tensor, Tensor]] = []

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        """Return the loss, its terms, the contrastive top-1 accuracy and the embedding spread."""
        if "rgb_keys" not in batch:
            batch = self._with_keys(batch)
        index = batch["index"]
        visual = self.visual.embed(batch["rgb"], batch["rgb_keys"], index)
        motion = None
        if self.motion is not None:
            motion = self.motion.embed(batch["motion"], batch["motion_keys"], index)
        options = self.options
        logits = contrast_logits(visual, options.temperature)
        terms = modist_terms(visual, motion, options.temperature, options.terms, options.negatives)
        self.chance_loss = len(terms) * logits.isfinite().sum(dim=1).log().mean()
        return {
            "loss": torch.stack(list(terms.values())).sum(),
            **terms,
            "top1": (logits.argmax(dim=1) == 0).float().mean(),
            "visual_spread": spread(gather_rows(visual.query)),
        }

    def score(self, batch: Batch) -> Tensor:
        """Return 1 for each video whose visual key outranks all negatives, else 0."""
        no_video = torch.full_like(batch["index"], NO_VIDEO)
        queries, keys = batch["rgb"].unbind(1)
        embeddings = self.visual.embed(queries, self.visual.slow(keys), no_video)
        logits = contrast_logits(embeddings, self.options.temperature)
        return (logits.argmax(dim=1) == 0).float()

    def after_step(self) -> None:
        """Enqueue the keys of all processes and update the momentum encoders."""
        for pathway, keys, index in self._pending_keys:
            pathway.memory.enqueue(gather_rows(keys), gather_rows(index))
        self._pending_keys.clear()
        for modality in filter(None, (self.visual, self.motion)):
            update_momentum(modality.slow, modality.online, self.options.momentum)

    def norm_group_size(self, batch: Batch) -> int:
        return self._group_size

    def micro_batches(self, batch: Batch, num_parts: int) -> list[Batch]:
        """Split a batch after computing its keys, which are shuffled over the whole batch.

        Keys need little memory. With batch norm groups, splitting does not change the result.
        """
        return super().micro_batches(self._with_keys(batch, num_parts), num_parts)

    def passes(self, batch: Batch, num_videos: int) -> list[Pass]:
        num_keys = num_videos if self.has_norm_groups else None
        pathways = self._pathways.items()
        passes = [Pass(pathway.slow, batch[name][:num_keys, 1]) for name, pathway in pathways]
        return passes + [Pass(path.online, batch[name][:num_videos, 0]) for name, path in pathways]

    @property
    def _pathways(self) -> dict[str, Pathway]:
        return {"rgb": self.visual} | ({"motion": self.motion} if self.motion else {})

    def _with_keys(self, batch: Batch, num_parts: int = 1) -> Batch:
        """Return the query clips and their keys, which are stored for `after_step`."""
        queries, index = dict(batch), batch["index"]
        for name, pathway in self._pathways.items():
            queries[name], clips = batch[name].unbind(1)
            if self.has_norm_groups:
                # The samples' seeds are random, so sorting them shuffles the batch.
                order = gather_rows(batch["seed"]).argsort(stable=True)
                num_groups = math.ceil(len(index) / self._group_size / num_parts)
                keys = pathway.keys(clips, order, num_groups * self._group_size)
            else:
                with torch.no_grad():
                    keys = pathway.slow(clips)
            queries[f"{name}_keys"] = keys
            self._pending_keys.append((pathway, keys, index))
        return queries


def network_input(clips: ClipConfig, map_scale: MapScale, copies: int, batch: Item) -> Item:
    """Jitter and normalise the RGB clips, and scale the motion clips to `copies` channels each."""
    maps = map_scale(batch["motion"])
    shape = *maps.shape[:2], copies * maps.shape[2], *maps.shape[3:]
    return normalise_clips(batch, clips) | {"motion": maps.expand(shape)}


class PretrainModist(PretrainArguments, kw_only=True):
    recipe: ModistRecipe


def build(context: Context, recipe: ModistRecipe) -> Training:
    """Set up training on two RGB clips per video, plus two motion clips if the loss needs them."""
    options = recipe.options
    frames = _checked_frames(context, options)
    reader = _motion_reader(context, options)
    usable = context.videos
    if reader is not None:
        usable = videos_with("motion maps", reader.store.num_frames, usable)
    videos = take_subset(usable, options.source_subset)
    samples = (context.clips, options.crop_area, options.crop_ratio)
    dataset = QueryKeyDataset(videos, frames, reader, *samples, options.blur)
    held = QueryKeyDataset(context.held, frames, None, *samples, None)
    jittered = WithEntries(dataset, partial(draw_clip_colours, options.colour, None))
    augment: ClipConfig | Augment = context.clips
    if reader is not None and options.motion is not None:
        augment = partial(network_input, context.clips, reader.scale, options.motion.copies)
    return Training(
        clips=context.clips,
        num_videos=len(videos),
        task=_task(context, options, reader),
        batches=sampled_batches(jittered, len(videos), recipe.batch_size, context.seed, augment),
        validate=sampled_score(held, len(context.held), context.seed, context.clips),
    )


def _checked_frames(context: Context, options: ModistOptions) -> FrameStore:
    """Check the recipe's inputs, clip count and batch norm groups; return the frame store."""
    recipe = context.recipe
    if context.source.frames is None:
        raise ConfigError("modist: every term needs RGB frames; add rgb to reads")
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
            "equally; choose a multiple of the number of processes, or 1"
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
            f"modist: options.motion.copies {motion.copies} needs single-channel maps, but "
            f"{edges.kind} maps have {reader.num_channels} channels; set copies: 1"
        )
    return reader


def _task(
    context: Context, options: ModistOptions, reader: MotionReader | None
) -> MotionDistillation:
    """Build the RGB and motion encoders; only the RGB backbone can start from trained weights."""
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
    return MotionDistillation(model, visual, motion, options, context.recipe.batch_size)


def take_subset(videos: Sequence[str], subset: SourceSubset | None) -> list[str]:
    """Return a sorted random subset of the videos, or all if `subset` is None.

    Subsets with the same seed are nested.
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
            f"source_subset asks for {count} videos, but the source has "
            f"{len(ordered)} training videos; lower it, or set it to null to use all"
        )
    permutation = np.random.default_rng(subset.seed).permutation(len(ordered))
    return sorted(ordered[index] for index in permutation[:count].tolist())


def main(args: PretrainModist) -> None:
    pretrain(args, build)


if __name__ == "__main__":
    run(main, PretrainModist)
