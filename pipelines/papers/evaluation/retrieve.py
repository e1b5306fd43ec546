"""Command: retrieve each test video's nearest training videos by pretrained features.

The network is frozen, and randomly initialised if there is no checkpoint. Labels are used only for
scoring.

Shapes: Q queries, G gallery items, D features; a feature map is (R, C, T, H, W) for R clips.

Protocols: VCOP's code (xudejing/video-clip-order-prediction, retrieve_clips.py) max-pools the last
feature map by 1 x 2 x 2, averages the 10 clips of a video and uses the cosine distance. SeLaVi
max-pools by 2 x 2 x 2 and uses the Euclidean distance. CoCLR pools globally, centres each split and
uses the cosine distance. MotionFit's paper compares individual clips.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray
from torch import Tensor
from torch.nn import functional

from pipelines.features.clips.clip_dataset import ViewDataset
from pipelines.features.clips.inference import clip_outputs
from pipelines.features.evaluation.metrics import recall_percent
from pipelines.io.arrays import FloatArray, IntArray, gathered
from pipelines.io.command import log, run
from pipelines.io.errors import ConfigError
from pipelines.io.progress import counted
from pipelines.io.scores import score_text
from pipelines.models.backbones import NUM_CHANNELS, Backbone
from pipelines.models.heads import build_classifier
from pipelines.models.preparation import prepare_network
from pipelines.models.weights import load_classifier
from pipelines.papers.evaluation.prediction_store import Retrieved, write_retrieved
from pipelines.papers.training.clip_sources import (
    ClipSource,
    SplitArguments,
    loaded_items,
    open_clip_source,
)
from pipelines.papers.training.finetune import PRETRAINING_RULES
from pipelines.papers.training.trainer import prepare
from pipelines.settings.evaluation import Distance, RetrievalConfig
from pipelines.settings.training import Precision
from pipelines.video.datasets.labelled_videos import (
    LabelledVideos,
    read_labelled_videos,
    scored_videos,
)

POOLING = {"max_1x2x2": (1, 2, 2), "max_2x2x2": (2, 2, 2)}
# Gallery values per block of the distance computation (64 MB).
BLOCK_SIZE = 2**24


class Retrieve(SplitArguments, kw_only=True):
    init_from: Path | None = None  # checkpoint; random weights if omitted
    backbone: str
    retrieval: RetrievalConfig


class Item(NamedTuple):
    """A query or gallery item of retrieval: a whole video or one of its clips."""

    video_id: str
    clip: int


class Neighbours(NamedTuple):
    """Gallery indices (Q, k) and distances (Q, k), nearest first."""

    indices: IntArray
    distances: FloatArray


def main(args: Retrieve) -> None:
    """Query the split's training videos with every test video or clip."""
    device = prepare(args.seed)
    source = open_clip_source(args.index, args.frames, args.flow)
    videos = read_labelled_videos(args.manifest, args.split, source.num_frames, 0.0, args.seed)
    test_ids = scored_videos(videos, "test", args.manifest, args.split)
    if args.init_from is not None:
        model, _ = load_classifier(args.init_from, PRETRAINING_RULES)
    else:  # The same initialisation as for fine-tuning.
        model = build_classifier(args.backbone, NUM_CHANNELS["rgb"], 0, 0.0, args.seed)
    precision = prepare_network(model.eval(), device, model.training_precision, is_brief=True)
    features = partial(_features, model.backbone, precision, source, args)
    queries, query_items = _concatenate(features(test_ids, "queries"), len(test_ids))
    gallery_items: list[Item] = []

    def gallery() -> Iterator[FloatArray]:
        for items, batch in features(sorted(videos.train), "gallery"):
            gallery_items.extend(items)
            yield batch

    blocks = gathered(gallery(), BLOCK_SIZE)
    ranked = nearest(queries, blocks, args.retrieval.distance, max(args.retrieval.ranks))
    batch = _result_rows(query_items, gallery_items, ranked, videos)
    labels, neighbours = [row.label for row in batch], [row.neighbour_labels for row in batch]
    for k in sorted(set(args.retrieval.ranks)):
        recall = recall_percent(neighbours, labels, k)
        log.info(
            "R@%d %s %% of %d %s queries", k, score_text(recall, 2), len(batch), args.retrieval.unit
        )
    write_retrieved(args.out, batch, args.stamp())


def _features(
    backbone: Backbone,
    precision: Precision,
    source: ClipSource,
    args: Retrieve,
    video_ids: Sequence[str],
    description: str,
) -> Iterator[tuple[list[Item], FloatArray]]:
    """Yield each video's retrieval items (the video or its N clips) and their features (N, D)."""
    config = args.retrieval
    dataset = ViewDataset(video_ids, source.frames, None, args.clips, config.num_clips, raw=True)

    def pooled_map(clips: Tensor) -> Tensor:
        check_map(backbone, config.pooling)
        return pool_map(backbone.forward_map(clips), config.pooling)

    forward = None if config.pooling == "gap" else pooled_map
    videos = counted(loaded_items(dataset, args.clips), len(video_ids), description)
    for item, clip_vectors in clip_outputs(backbone, videos, precision, forward=forward):
        vectors = clip_vectors.mean(dim=0, keepdim=True) if config.unit == "video" else clip_vectors
        items = [Item(item["video_id"], clip) for clip in range(len(vectors))]
        yield items, vectors.numpy()


def _concatenate(
    batches: Iterable[tuple[list[Item], FloatArray]], num_videos: int
) -> tuple[FloatArray, list[Item]]:
    """Concatenate features into a preallocated array, avoiding a second copy."""
    items: list[Item] = []
    joined = np.empty((0, 0), np.float32)
    for batch_items, features in batches:
        if not items:
            joined = np.empty((num_videos * len(batch_items), features.shape[1]), np.float32)
        joined[len(items) : len(items) + len(batch_items)] = features
        items += batch_items
    return joined, items


def check_map(backbone: Backbone, pooling: str) -> None:
    alternative = "add `changes: {evaluation.retrieval.pooling: gap}` to the row"
    backbone.check_map(f"retrieval with the pooling {pooling}", alternative)


def pool_map(features: Tensor, pooling: str) -> Tensor:
    """Max-pool and flatten a feature map, (R, C, T, H, W) -> (R, D), dropping partial windows."""
    block = POOLING[pooling]
    size = tuple(features.shape[2:])
    if any(extent < minimum for extent, minimum in zip(size, block, strict=True)):
        raise ConfigError(
            f"evaluation.retrieval.pooling: {pooling} needs a feature map of at least {block}, "
            f"found {size} (time, height, width); use gap, or larger or longer clips"
        )
    return functional.max_pool3d(features, block).flatten(1)


def nearest(
    queries: FloatArray, gallery: Iterable[FloatArray], distance: Distance, k: int
) -> Neighbours:
    """Find each query's k nearest gallery items, or all if fewer; ties go to the earlier one.

    "cosine" is 1 - cosine similarity, "centred_cosine" the same after centring queries (Q, D) and
    gallery separately, and "l2" is Euclidean. The gallery is streamed in blocks (G, D), since large
    feature maps may not fit into memory.
    """
    if distance == "centred_cosine":
        items = np.concatenate(list(gallery))
        queries, gallery = queries - queries.mean(axis=0), [items - items.mean(axis=0)]
    query_norms = np.einsum("qd,qd->q", queries, queries)[:, None]
    best, first = np.empty((len(queries), 0), np.int64), 0
    for block in gallery:
        products, block_norms = queries @ block.T, np.einsum("gd,gd->g", block, block)
        if distance == "l2":
            block_distances = np.sqrt(np.maximum(query_norms - 2 * products + block_norms, 0))
        else:
            block_distances = 1 - products / np.maximum(
                np.sqrt(query_norms) * np.sqrt(block_norms), 1e-12
            )
        # Pack distance and index into one int64 sort key.
        indices = np.arange(first, first + len(block))
        ranks = _ordered(block_distances.view(np.int32)).astype(np.int64) << 32 | indices
        best = np.concatenate([best, ranks], axis=1)
        if best.shape[1] > k:
            best = np.partition(best, k - 1, axis=1)[:, :k]
        first += len(block)
    best.sort(axis=1)
    return Neighbours(best & 0xFFFFFFFF, _ordered((best >> 32).astype(np.int32)).view(np.float32))


def _ordered(bits: NDArray[np.int32]) -> NDArray[np.int32]:
    """Map float32 bits to integers with the same order; the map is its own inverse."""
    return bits ^ (bits >> 31 & 0x7FFFFFFF)


def _result_rows(
    queries: Sequence[Item], gallery: Sequence[Item], ranked: Neighbours, videos: LabelledVideos
) -> list[Retrieved]:
    names = {key: videos.classes[index] for key, index in videos.label.items()}
    rows = []
    for query, indices, distances in zip(queries, *ranked, strict=True):
        ids, clips = map(list, zip(*(gallery[position] for position in indices), strict=True))
        labels = [names[video_id] for video_id in ids]
        label, distance_list = names[query.video_id], distances.tolist()
        rows.append(Retrieved(*query, label, ids, clips, labels, distance_list))
    return rows


if __name__ == "__main__":
    run(main, Retrieve)
