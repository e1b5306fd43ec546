"""Shared driver of the pretraining commands: load data, split, build, train and save.

Each command supplies a `build` function that turns a `Context` into a `Training`.
"""

import dataclasses
import logging
from collections.abc import Callable, Container, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import torch
from msgspec.structs import replace
from torch import Tensor
from torch.utils.data import Dataset

from pipelines.features.clips.augment import Item
from pipelines.features.clips.clip_dataset import ClipDataset, ViewDataset
from pipelines.features.flow.edge_store import EdgeStore
from pipelines.io.command import Files
from pipelines.io.errors import ConfigError, DatasetError
from pipelines.models.backbones import NUM_CHANNELS
from pipelines.models.device import device
from pipelines.models.heads import Classifier, build_classifier, take_backbone
from pipelines.models.weights import load_classifier
from pipelines.papers.training import clip_sources
from pipelines.papers.training.distributed import gather_rows, local_slice
from pipelines.papers.training.engine import Measure
from pipelines.papers.training.tasks import Task
from pipelines.papers.training.trainer import (
    Training,
    TrainingArguments,
    prepare,
    train_and_publish,
)
from pipelines.papers.training.training_data import Sample, Samples
from pipelines.settings.clips import ClipConfig
from pipelines.settings.loading import VALIDATION_CLIPS
from pipelines.settings.pretraining import PretrainingRecipe
from pipelines.video.datasets.labelled_videos import read_labelled_videos
from pipelines.video.datasets.select_source import read_source

log = logging.getLogger(__name__)

# k-NN monitor: nearest-neighbour accuracy of the features on labelled videos during pretraining.
#
# The labels affect neither training nor checkpoint selection. Only the split's training videos are
# used, so test labels stay unseen. A quarter of them are queries, split by recording group where
# groups are known, and the rest are the gallery.

# Fraction of labelled videos used as k-NN queries. A fixed seed keeps runs comparable.
QUERY_FRACTION = 0.25
SEED = 0
NUM_NEIGHBOURS = 20
# Temperature of the k-NN vote weights, from Wu et al.'s instance discrimination (CVPR 2018).
VOTE_TEMPERATURE = 0.07


def knn_monitor(args: PretrainArguments) -> Mapping[str, Measure]:
    """Return the k-NN accuracy metric `neighbour_top1` for `engine.train`; {} if it is disabled.

    Each video is represented by the mean feature of `VALIDATION_CLIPS` evenly spaced clips.
    """
    config, manifest = args.recipe.neighbour_score, args.watched_manifest
    if manifest is None or not args.has_monitor_files():
        if config or manifest:  # The workflow omits the k-NN monitor's files on a rerun.
            log.warning(
                "training without the k-NN monitor, whose files (--watched-*) are missing; to make "
                "them, stop the run and start it again"
            )
        return {}
    split = config.split if config else manifest.stem
    source = clip_sources.open_clip_source(args.watched_index, args.watched_frames)
    videos = read_labelled_videos(manifest, split, source.num_frames, QUERY_FRACTION, SEED)
    if not videos.validation:
        raise DatasetError(
            f"the k-NN monitor needs gallery and query videos, found "
            f"{len(videos.train)} gallery videos and no query in {manifest}"
        )

    def features(task: Task, video_ids: Sequence[str]) -> tuple[Tensor, Tensor]:
        local_ids = video_ids[local_slice(len(video_ids))]
        clips, num_clips = args.recipe.clips, VALIDATION_CLIPS
        views = ViewDataset(local_ids, source.frames, None, clips, num_clips, raw=True)
        rows = [
            task.model.features(item["rgb"]).float().mean(dim=0)
            for item in clip_sources.loaded_items(views, clips, is_validation=True)
        ]
        vectors = torch.stack(rows) if rows else torch.zeros(0, task.model.backbone.num_features)
        labels = torch.tensor([videos.label[video_id] for video_id in local_ids], dtype=torch.int64)
        return gather_rows(vectors.cpu()), gather_rows(labels)

    @torch.no_grad()
    def score(task: Task) -> float:
        task.eval()
        # A user's backbone may draw random numbers in evaluation mode too.
        with torch.random.fork_rng(
            [device()] if device().type == "cuda" else [], device_type="cuda"
        ):
            gallery, queries = features(task, videos.train), features(task, videos.validation)
        return neighbour_top1(*gallery, *queries)

    return {"neighbour_top1": score}


def neighbour_top1(features: Tensor, labels: Tensor, queries: Tensor, truth: Tensor) -> float:
    """Return the weighted k-NN accuracy of `queries` (M, D) against labelled `features` (N, D).

    Neighbours vote with weight `exp(cosine / temperature)` (Wu et al., section 3.4).
    """
    # Import lazily: scikit-learn is slow to load.
    from sklearn.neighbors import KNeighborsClassifier

    classifier = KNeighborsClassifier(
        min(NUM_NEIGHBOURS, len(features)),
        metric="cosine",
        weights=lambda distance: np.exp(-distance / VOTE_TEMPERATURE),
    )
    classifier.fit(features.double().numpy(), labels.numpy())
    return float(classifier.score(queries.double().numpy(), truth.numpy()))


RULE = "pretrain"


class PretrainArguments(TrainingArguments, kw_only=True):
    """Arguments of the pretraining commands, which ignore any class labels of the videos."""

    source: Path  # Table of the pretraining videos.
    edges: Files = ()  # Shards of motion maps.
    init_from: Path | None = None  # Trained network to start from.
    assignments: Path | None = None  # Cluster assignments of the videos' Fisher vectors.
    vectors: Files = ()  # Shards of Fisher vectors.
    image_network: Path | None = None  # Weights of the image teacher.
    image_features: Files = ()  # Shards of the image teacher's features.
    watched_manifest: Path | None = None  # Labelled videos for the k-NN monitor, as SPLIT.parquet.
    watched_index: Files = ()  # Frame index tables for the k-NN monitor.
    watched_frames: Files = ()  # Frame shards for the k-NN monitor.
    recipe: PretrainingRecipe

    is_pretraining = True

    def has_monitor_files(self) -> bool:
        paths = self.watched_manifest, *self.watched_index, *self.watched_frames
        return all(path and path.exists() for path in paths)

    def paths(self) -> list[Path]:
        """Return the input paths without the k-NN monitor's, which must not affect resuming."""
        if not self.watched_manifest:
            return super().paths()
        return replace(self, watched_manifest=None, watched_index=(), watched_frames=()).paths()


@dataclass(frozen=True)
class Context:
    """Inputs from which a pretraining method builds its `Training`."""

    backbone: str
    clips: ClipConfig
    recipe: PretrainingRecipe
    source: clip_sources.ClipSource
    videos: list[str]  # Ids to train on, sorted.
    held: list[str]  # Ids held out for validation, sorted; may be empty.
    seed: int
    device: torch.device
    init_from: Classifier | None  # Trained network that the recipe starts from, or None.
    # Cluster assignments of the Fisher vectors (`pipelines.features.clustering.cluster_vectors`);
    # None unless the recipe uses the IDT prior.
    assignments: Path | None = None
    # Shards of Fisher vectors, see `pipelines.features.trajectories.encode_fisher`.
    vectors: Files = ()
    edges: EdgeStore | None = None  # store of motion maps, or None
    image_network: Path | None = None
    image_features: Files = ()

    @property
    def kmeans_device(self) -> str:
        # MPS has no `segment_reduce`.
        return str(self.device) if self.device.type == "cuda" else "cpu"

    def image_teacher_files(self) -> tuple[Path, Files]:
        if self.image_network is None:
            raise ConfigError(f"prior: expected image_teacher, found {self.recipe.prior}; set it")
        return self.image_network, self.image_features

    def with_videos(self, what: str, available: Container[str]) -> Context:
        """Keep only the videos in `available`; warn of the rest, naming the missing `what`."""
        videos = clip_sources.videos_with(what, available, self.videos)
        held = [video_id for video_id in self.held if video_id in available]
        return dataclasses.replace(self, videos=videos, held=held)


def clip_training(
    context: Context,
    task: Task,
    num_held_clips: int = VALIDATION_CLIPS,
    entries: Callable[[Item], Item] | None = None,
) -> Training:
    """Set up training on random clips, and validation on a fixed sample of such clips.

    `entries` computes further entries of each item, in the loader's workers.
    """
    source, clips, seed, edges = context.source, context.clips, context.seed, context.edges
    held: Dataset[Item] = ClipDataset(
        context.held, source.frames, source.flow, clips, num_held_clips, raw=True, edges=edges
    )
    if entries:
        held = clip_sources.WithEntries(held, entries)
    return Training(
        task,
        clips,
        len(context.videos),
        clip_sources.training_batches(
            source, context.videos, clips, None, context.recipe, seed, edges=edges, entries=entries
        ),
        clip_sources.sampled_score(held, len(context.held), seed, clips),
    )


class Clip(NamedTuple):
    video_id: str
    first_frame: int
    last_frame: int


def clips_of(item: Item) -> list[Clip]:
    spans = zip(item["first_frame"].tolist(), item["last_frame"].tolist(), strict=True)
    return [Clip(item["video_id"], *span) for span in spans]


def build_model(context: Context, num_outputs: int) -> Classifier:
    """Build the network, with the initial model's backbone if there is one.

    `fc` is always randomly initialised, and absent if `num_outputs` is 0.
    """
    model = build_classifier(
        context.backbone, NUM_CHANNELS["rgb"], num_outputs, context.recipe.dropout, context.seed
    )
    if context.init_from is not None:
        take_backbone(model, context.init_from)
    return model


def part_seed(context: Context, part: int) -> int:
    """Derive an independent seed for initialising a module other than the backbone."""
    return int(np.random.SeedSequence([context.seed, part]).generate_state(1)[0])


def check_at_most(option: str, value: int, num_videos: int) -> None:
    """Raise ConfigError if an option exceeds the number of training videos."""
    if value > num_videos:
        raise ConfigError(
            f"options.{option} is {value}, but the number of training videos limits it to "
            f"{num_videos}; lower it or add source videos"
        )


def at_most(option: str, value: int, num_videos: int) -> int:
    """Cap an option at `num_videos`, with a warning."""
    if value > num_videos:
        log.warning("options.%s: too few videos, using %d instead of %d", option, num_videos, value)
    return min(value, num_videos)


def pretrain(args: PretrainArguments, build: Callable[[Context, Any], Training]) -> None:
    """Train one recipe and save its model and history.

    `build` must reject invalid settings, so that errors occur before training starts.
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
        edges=EdgeStore(args.edges, clip_sources.cache_mb()) if args.edges else None,
        image_network=args.image_network,
        image_features=args.image_features,
    )
    training = build(context, recipe)
    measures = {**training.measures, **knn_monitor(args)}
    samples = Samples([*map(Sample, train)], [*map(Sample, held)])
    train_and_publish(args, dataclasses.replace(training, measures=measures, samples=samples))
