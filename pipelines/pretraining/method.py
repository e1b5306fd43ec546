"""The common frame of every pretraining command: open, hold out, build, train, publish.

A command brings `build`, which turns a `Context` into a `Training`; what it must know is in the
context, and nothing else of the command line.
"""

import dataclasses
import logging
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch import Tensor

from pipelines.clips.clip_dataset import ViewDataset, build_view_loader
from pipelines.data.labelled_videos import read_labelled_videos
from pipelines.data.select_source import read_source
from pipelines.flow.edge_store import EdgeStore
from pipelines.io.command import Files
from pipelines.io.errors import ConfigError, DatasetError
from pipelines.models.backbones import NUM_CHANNELS
from pipelines.models.device import device
from pipelines.models.heads import Classifier, build_classifier, take_backbone
from pipelines.models.weights import load_classifier
from pipelines.settings.clips import ClipConfig
from pipelines.settings.pretraining import PretrainingRecipe
from pipelines.training import clip_sources
from pipelines.training.distributed import gather_rows, own_part
from pipelines.training.engine import Measure, on_device
from pipelines.training.tasks import Task
from pipelines.training.trainer import Training, TrainingArguments, prepare, train_and_publish

log = logging.getLogger(__name__)

# A watch over a pretraining: how well its features tell the classes of labelled videos.
#
# Nothing is learned from the labels and no checkpoint is chosen by the score. The videos are
# training videos of the split, so that no test label is looked at while methods are developed; a
# quarter of them, whole recording groups where these are known, asks the others.

# Share of the videos whose class is asked for, and the seed of their choice: one for all runs, so
# that the scores of two runs compare.
ASKED_SHARE = 0.25
SEED = 0
NUM_NEIGHBOURS = 20
# Wu et al., "Unsupervised Feature Learning via Non-Parametric Instance Discrimination", CVPR 2018.
VOTE_TEMPERATURE = 0.07


def neighbour_watch(args: "PretrainArguments") -> Mapping[str, Measure]:
    """Measures for `engine.train`: `neighbour_top1`, or none where none is asked for.

    A video is the mean of the features of `VALIDATION_CLIPS` evenly spaced clips.
    """
    config, manifest = args.recipe.neighbour_score, args.watched_manifest
    if (config is None) != (manifest is None):
        raise ConfigError(
            "neighbour_score and --watched-manifest, --watched-index, --watched-frames belong "
            "together: give all of them or none"
        )
    if config is None or manifest is None:
        return {}
    source = clip_sources.open_clip_source(args.watched_index, args.watched_frames)
    videos = read_labelled_videos(manifest, config.split, source.num_frames, ASKED_SHARE, SEED)
    if not videos.validation:
        raise DatasetError(
            f"nearest neighbours need videos that vote and others to ask for, found "
            f"{len(videos.train)} and none in {manifest}"
        )

    def features(task: Task, video_ids: Sequence[str]) -> tuple[Tensor, Tensor]:
        local_ids = video_ids[own_part(len(video_ids))]
        views = ViewDataset(
            local_ids,
            source.frames,
            None,
            args.recipe.clips,
            num_clips=clip_sources.VALIDATION_CLIPS,
        )
        rows = [
            task.model.features(on_device(item, device())["rgb"]).float().mean(dim=0)
            for item in build_view_loader(views, clip_sources.num_workers())
        ]
        vectors = torch.stack(rows) if rows else torch.zeros(0, task.model.backbone.num_features)
        labels = torch.tensor([videos.label[video_id] for video_id in local_ids], dtype=torch.int64)
        return gather_rows(vectors.cpu()), gather_rows(labels)

    @torch.inference_mode()
    def score(task: Task) -> float:
        task.eval()
        gallery, asked = features(task, videos.train), features(task, videos.validation)
        return neighbour_top1(*gallery, *asked)

    return {"neighbour_top1": score}


def neighbour_top1(features: Tensor, labels: Tensor, queries: Tensor, truth: Tensor) -> float:
    """Share of queries (M, D) whose class their nearest neighbours tell; nothing is trained.

    The neighbours by cosine, labelled samples (N, D), vote with weight `exp(cosine / temperature)`
    (Wu et al., section 3.4).
    """
    # Slow to import.
    from sklearn.neighbors import KNeighborsClassifier

    voters = KNeighborsClassifier(
        min(NUM_NEIGHBOURS, len(features)),
        metric="cosine",
        weights=lambda distance: np.exp(-distance / VOTE_TEMPERATURE),
    )
    voters.fit(features.double().numpy(), labels.numpy())
    return float(voters.score(queries.double().numpy(), truth.numpy()))


RULE = "pretrain"


class PretrainArguments(TrainingArguments, kw_only=True):
    """What pretraining takes. It does not read the videos' labels."""

    source: Path  # table of the source's videos
    edges: Files = ()  # shards of motion maps
    init_from: Path | None = None  # trained network to start from
    assignments: Path | None = None  # clusters of the videos' trajectories
    vectors: Files = ()  # shards of their vectors
    watched_manifest: Path | None = None  # labelled videos to watch, see `NeighbourConfig`
    watched_index: Files = ()  # tables of those whose frames are stored
    watched_frames: Files = ()  # shards of their frames
    recipe: PretrainingRecipe


@dataclass(frozen=True)
class Context:
    """What an objective builds on."""

    backbone: str
    clips: ClipConfig
    recipe: PretrainingRecipe
    source: clip_sources.ClipSource
    videos: list[str]  # ids to train on, sorted
    held: list[str]  # ids held out for validation, sorted, maybe none
    seed: int
    device: torch.device
    init_from: Classifier | None  # trained network that the recipe starts from, or None
    # Clusters of the videos' trajectories, see `pipelines.clustering.cluster_vectors`; None without
    # a prior.
    assignments: Path | None = None
    # Shards of the trajectories' vectors, see `pipelines.trajectories.encode_fisher`.
    vectors: Files = ()
    edges: EdgeStore | None = None  # store of motion maps, or None


def build_model(context: Context, num_outputs: int) -> Classifier:
    """The network to train: random weights of the seed, or the backbone of the initial model.

    Its `fc` always begins at random; it is none for 0 outputs.
    """
    model = build_classifier(
        context.backbone, NUM_CHANNELS["rgb"], num_outputs, context.recipe.dropout, context.seed
    )
    if context.init_from is not None:
        take_backbone(model, context.init_from)
    return model


def part_seed(context: Context, part: int) -> int:
    """A seed of its own for a part beside the backbone, whose weights follow from the seed."""
    return int(np.random.SeedSequence([context.seed, part]).generate_state(1)[0])


def check_at_most(option: str, value: int, num_videos: int) -> None:
    """Refuse an option that counts videos and exceeds the number of those to train on."""
    if value > num_videos:
        raise ConfigError(
            f"options.{option} is {value}, which the source's videos to train on allow up to "
            f"{num_videos}; lower it or add source videos"
        )


def at_most(option: str, value: int, num_videos: int) -> int:
    """An option that counts other videos; where there are fewer, their number."""
    if value > num_videos:
        log.warning("options.%s: %d for want of more videos, not %d", option, num_videos, value)
    return min(value, num_videos)


def pretrain(args: PretrainArguments, build: Callable[[Context, Any], Training]) -> None:
    """Train one recipe and publish its model and history.

    `build` makes the training of a recipe; wrong use must raise there, before anything is trained.
    """
    recipe, device = args.recipe, prepare(args.seed)
    source = clip_sources.open_clip_source(args.index, args.frames, args.flow)
    videos = source.usable(read_source(args.source))
    train, held = clip_sources.hold_out_at_random(videos, recipe.validation.fraction, args.seed)
    context = Context(
        backbone=args.backbone,
        clips=recipe.clips,
        recipe=recipe,
        source=source,
        videos=train,
        held=held,
        seed=args.seed,
        device=device,
        init_from=load_classifier(args.init_from, RULE)[0] if args.init_from else None,
        assignments=args.assignments,
        vectors=args.vectors,
        edges=EdgeStore(args.edges, clip_sources.MAP_CACHE_MB) if args.edges else None,
    )
    watch = neighbour_watch(args)
    train_and_publish(args, dataclasses.replace(build(context, recipe), measures=watch))
