"""Command: pretrain by contrasting RGB and motion clips (MoDist, Xiao et al. 2021).

With only the RGB-to-RGB loss term, this is the paper's RGB-only baseline and needs no motion maps.

Shapes: B videos per batch, 2 clips each (query, key), C channels, T frames, S x S px.
"""

import copy
from collections.abc import Sequence

import numpy as np
import torch
from torch import Tensor, nn

from pipelines.features.clips.colour import network_input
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
    follow,
    forward_in_groups,
    forward_shuffled,
    modist_terms,
    spread,
)
from pipelines.papers.training.clip_sources import sampled_batches, sampled_score, videos_with
from pipelines.papers.training.distributed import gather_rows, local_slice, num_processes
from pipelines.papers.training.tasks import Batch, Task
from pipelines.papers.training.trainer import Training
from pipelines.settings.clips import ClipConfig
from pipelines.settings.pretraining import ModistOptions, ModistRecipe, SourceSubset
from pipelines.video.frame_store import FrameStore

# Video index that matches no row of a queue.
NO_VIDEO = -2
UNSCALED = MapScale()
# Ids from which `part_seed` derives a separate initialisation seed for each module.
VISUAL_PROJECTION, MOTION_BACKBONE, MOTION_PROJECTION = range(1, 4)


class Pathway(nn.Module):
    """Online encoder, momentum encoder (`slow`) and key queue (`memory`) of one modality."""

    def __init__(self, online: Embedder, queue_size: int) -> None:
        super().__init__()
        self.online, self.slow = online, copy.deepcopy(online).requires_grad_(requires_grad=False)
        self.memory = MemoryQueue(queue_size, online.embedding_dim)

    @torch.no_grad()
    def keys(self, clips: Tensor, num_groups: int, order: Tensor | None) -> Tensor:
        """Embed key clips ``(B, C, T, S, S)`` in `num_groups` batch norm groups on this process.

        `order`, if given, shuffles them across all processes.
        """
        if order is None:
            return forward_in_groups(self.slow, clips, num_groups)
        local = local_slice(len(order))
        return forward_shuffled(self.slow, clips, num_groups, order, local, gather_rows)

    def embed(self, clips: Tensor, keys: Tensor, index: Tensor, num_groups: int) -> Embeddings:
        """Embed query clips ``(B, C, T, S, S)`` of the videos `index`, and add their negatives."""
        query = forward_in_groups(self.online, clips, num_groups)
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
        clips: ClipConfig,
        map_scale: MapScale = UNSCALED,
    ) -> None:
        """Wrap the encoders; `visual` must share its backbone with `model`."""
        super().__init__()
        self.model = model
        self.visual = Pathway(visual, options.queue_size)
        self.motion = None if motion is None else Pathway(motion, options.queue_size)
        self.options, self.clips, self._map_scale = options, clips, map_scale
        self.has_norm_groups = options.num_groups > 1
        self._pending_keys: list[tuple[Pathway, Tensor, Tensor]] = []

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        """Return the loss, its terms, the contrastive top-1 accuracy and the embedding spread."""
        if "rgb_keys" not in batch:
            batch = self._with_keys(batch)
        index, num_groups = batch["index"], len({*batch["norm_group"]})
        visual = self.visual.embed(batch["rgb"], batch["rgb_keys"], index, num_groups)
        motion = None
        if self.motion is not None:
            motion = self.motion.embed(batch["motion"], batch["motion_keys"], index, num_groups)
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
        queries, keys = self._rgb(batch).unbind(1)
        embeddings = self.visual.embed(queries, self.visual.keys(keys, 1, None), no_video, 1)
        logits = contrast_logits(embeddings, self.options.temperature)
        return (logits.argmax(dim=1) == 0).float()

    def after_step(self) -> None:
        """Enqueue the keys of all processes and update the momentum encoders."""
        for pathway, keys, index in self._pending_keys:
            pathway.memory.enqueue(gather_rows(keys), gather_rows(index))
        self._pending_keys.clear()
        for modality in filter(None, (self.visual, self.motion)):
            follow(modality.slow, modality.online, self.options.momentum)

    def norm_group_size(self, batch: Batch) -> int:
        return len(batch["index"]) // self._num_local_groups if self.has_norm_groups else 1

    def micro_batches(self, batch: Batch, num_parts: int) -> list[Batch]:
        """Split a batch after computing its keys, which are shuffled over the whole batch.

        Keys need little memory. With batch norm groups, splitting does not change the result.
        """
        return super().micro_batches(self._with_keys(batch), num_parts)

    def passes(self, batch: Batch, num_videos: int) -> list[Pass]:
        inputs = {self.visual: batch["rgb"].to("meta", torch.float32)}
        if self.motion is not None:
            inputs[self.motion] = self._maps({"motion": batch["motion"].to("meta")})
        size = len(batch["index"]) // self._num_local_groups
        # A dummy ReLU pass adds the whole batch's normalised float clips to the memory estimate.
        passes = [Pass(nn.ReLU(), clips) for clips in inputs.values()]
        passes += [Pass(pathway.slow, clips[:size, 1]) for pathway, clips in inputs.items()]
        for pathway, clips in inputs.items():
            passes += [Pass(pathway.online, group) for group in clips[:num_videos, 0].split(size)]
        return passes

    @property
    def _num_local_groups(self) -> int:
        return max(1, self.options.num_groups // num_processes())

    def _with_keys(self, batch: Batch) -> Batch:
        """Return the normalised query clips and their keys, which are stored for `after_step`."""
        index, num_groups, order = batch["index"], self._num_local_groups, None
        if self.has_norm_groups:
            seeds = gather_rows(batch["seed"])
            generator = torch.Generator().manual_seed(int(seeds[0]))
            order = torch.randperm(len(seeds), generator=generator).to(seeds.device)
        groups = [row * num_groups // len(index) for row in range(len(index))]
        queries = {**batch, "norm_group": groups}
        pathways = ("rgb", self.visual, self._rgb), ("motion", self.motion, self._maps)
        for name, pathway, normalised in pathways:
            if pathway is not None:
                queries[name], key_clips = normalised(batch).unbind(1)
                queries[f"{name}_keys"] = keys = pathway.keys(key_clips, num_groups, order)
                self._pending_keys.append((pathway, keys, index))
        return queries

    def _rgb(self, batch: Batch) -> Tensor:
        """Return normalised clips ``(B, 2, 3, T, S, S)``, colour-jittered in training."""
        jitter = self.options.colour if self.training else None
        mean, std = self.clips.rgb_mean, self.clips.rgb_std
        return network_input(batch["rgb"], mean, std, jitter, batch["seed"].tolist())

    def _maps(self, batch: Batch) -> Tensor:
        """Return normalised motion clips ``(B, 2, C, T, S, S)``."""
        clips = self._map_scale(batch["motion"])
        copies = self.options.motion.copies if self.options.motion else 1
        return clips if copies == 1 else clips.expand(-1, -1, copies, -1, -1, -1)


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
    return Training(
        clips=context.clips,
        num_videos=len(videos),
        task=_task(context, options, reader),
        batches=sampled_batches(dataset, len(videos), recipe.batch_size, context.seed),
        validate=sampled_score(held, len(context.held), context.seed),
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
    map_scale = UNSCALED if reader is None else reader.scale
    return MotionDistillation(model, visual, motion, options, context.clips, map_scale)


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
