"""Command: find the nearest training videos of every test video by a pretrained network's features.

Nothing is trained: the network is as pretraining left it, or random where a row has none. Labels
are read to say what was found and change nothing.

Q queries, G items of the gallery, D features; a feature map is (R, C, T, H, W) for R clips.

Protocols: VCOP's code (xudejing/video-clip-order-prediction, retrieve_clips.py) pools the last
map by 1 x 2 x 2 maxima, averages the 10 clips of a video and takes the cosine distance. SeLaVi
pools by 2 x 2 x 2 maxima and takes the Euclidean distance. CoCLR pools globally and, before the
cosine, takes from each split its own mean. MotionFit's text compares clips with clips.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import NamedTuple

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor
from torch.nn import functional

from pipelines.clips.clip_dataset import ViewDataset, build_view_loader
from pipelines.data.labelled_videos import LabelledVideos, read_labelled_videos, scored_videos
from pipelines.evaluation.metrics import recall_percent
from pipelines.evaluation.prediction_store import Retrieved, write_retrieved
from pipelines.io.arrays import FloatArray, IntArray, gathered
from pipelines.io.command import log, run
from pipelines.io.errors import ConfigError
from pipelines.io.progress import counted
from pipelines.models.backbones import NUM_CHANNELS
from pipelines.models.heads import Classifier, build_classifier
from pipelines.models.weights import load_classifier
from pipelines.settings.evaluation import Distance, RetrievalConfig
from pipelines.training.clip_sources import (
    ClipSource,
    SplitArguments,
    num_workers,
    open_clip_source,
)
from pipelines.training.finetune import PRETRAINING_RULES
from pipelines.training.trainer import prepare

POOLING = {"max_1x2x2": (1, 2, 2), "max_2x2x2": (2, 2, 2)}
# Numbers of the gallery that all queries are compared with at a time: 64 MB.
BLOCK_SIZE = 2**24


class Retrieve(SplitArguments, kw_only=True):
    init_from: Path | None = None  # random weights without
    backbone: str
    retrieval: RetrievalConfig


class Item(NamedTuple):
    """A video, or one of its clips."""

    video_id: str
    clip: int


class Neighbours(NamedTuple):
    """Nearest first: places in the gallery (Q, k) and distances (Q, k)."""

    places: IntArray
    distances: FloatArray


def main(args: Retrieve) -> None:
    """Look up every test video, or clip of one, among all training videos of the split."""
    device = prepare(args.seed)
    source = open_clip_source(args.index, args.frames, args.flow)
    videos = read_labelled_videos(args.manifest, args.split, source.num_frames, 0.0, args.seed)
    tested = scored_videos(videos, "test", args.manifest, args.split)
    if args.init_from is not None:
        model, _ = load_classifier(args.init_from, PRETRAINING_RULES)
    else:  # As fine-tuning would start.
        model = build_classifier(args.backbone, NUM_CHANNELS["rgb"], 0, 0.0, args.seed)
    model.to(device).eval()
    features = partial(_features, model, source, args)
    queries, asked = _joined(features(tested, "queries"), len(tested))
    gallery_items: list[Item] = []

    def gallery() -> Iterator[FloatArray]:
        for owners, batch in features(sorted(videos.train), "gallery"):
            gallery_items.extend(owners)
            yield batch

    blocks = gathered(gallery(), BLOCK_SIZE)
    ranked = nearest(queries, blocks, args.retrieval.distance, max(args.retrieval.ranks))
    batch = _found(asked, gallery_items, ranked, videos)
    labels, neighbours = [row.label for row in batch], [row.neighbour_labels for row in batch]
    for k in sorted(set(args.retrieval.ranks)):
        recall = recall_percent(neighbours, labels, k)
        log.info("R@%d %.2f %% of %d %s queries", k, recall, len(batch), args.retrieval.unit)
    write_retrieved(args.out, batch, args.stamp())


@torch.inference_mode()
def _features(
    model: Classifier, source: ClipSource, args: Retrieve, video_ids: Sequence[str], what: str
) -> Iterator[tuple[list[Item], FloatArray]]:
    """Items of each video, and their features (N, D)."""
    chosen, device = args.retrieval, next(model.parameters()).device
    dataset = ViewDataset(video_ids, source.frames, None, args.clips, num_clips=chosen.num_clips)
    for item in counted(build_view_loader(dataset, num_workers()), len(video_ids), what):
        views = item["rgb"].to(device)
        if chosen.pooling == "gap":
            vectors = model.features(views).float()
        else:
            vectors = pool_map(model.backbone.forward_map(views), chosen.pooling).float()
        if chosen.unit == "video":
            vectors = vectors.mean(dim=0, keepdim=True)
        owners = [Item(item["video_id"], clip) for clip in range(len(vectors))]
        yield owners, vectors.cpu().numpy()


def _joined(
    batches: Iterable[tuple[list[Item], FloatArray]], num_videos: int
) -> tuple[FloatArray, list[Item]]:
    """All features in one array, without a second copy of them."""
    items: list[Item] = []
    joined = np.empty((0, 0), np.float32)
    for owners, features in batches:
        if not items:
            joined = np.empty((num_videos * len(owners), features.shape[1]), np.float32)
        joined[len(items) : len(items) + len(owners)] = features
        items += owners
    return joined, items


def pool_map(features: Tensor, pooling: str) -> Tensor:
    """Maxima of blocks of a feature map, (R, C, T, H, W) -> (R, D); incomplete blocks drop."""
    block = POOLING[pooling]
    size = tuple(features.shape[2:])
    if any(extent < least for extent, least in zip(size, block, strict=True)):
        raise ConfigError(
            f"evaluation.retrieval.pooling: {pooling} needs a feature map of at least {block}, "
            f"found {size} (time, height, width); take gap, or larger or longer clips"
        )
    return functional.max_pool3d(features, block).flatten(1)


def nearest(
    queries: FloatArray, gallery: Iterable[FloatArray], distance: Distance, k: int
) -> Neighbours:
    """The k nearest items of the gallery, all if it has fewer; of equal ones the earlier first.

    "cosine" is 1 - cosine; so is "centred_cosine", after queries (Q, D) and gallery each lost their
    own mean; "l2" is Euclidean. Features of the gallery come in blocks (G, D), which need not be
    kept: with large maps they take more memory than there is.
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
        # Numbers in the order of distances and then of places.
        places = np.arange(first, first + len(block))
        ranks = _ordered(block_distances.view(np.int32)).astype(np.int64) << 32 | places
        best = np.concatenate([best, ranks], axis=1)
        if best.shape[1] > k:
            best = np.partition(best, k - 1, axis=1)[:, :k]
        first += len(block)
    best.sort(axis=1)
    return Neighbours(best & 0xFFFFFFFF, _ordered((best >> 32).astype(np.int32)).view(np.float32))


def _ordered(bits: NDArray[np.int32]) -> NDArray[np.int32]:
    """Bits of float32 numbers as whole numbers in the same order, and back."""
    return bits ^ (bits >> 31 & 0x7FFFFFFF)


def _found(
    queries: Sequence[Item], gallery: Sequence[Item], ranked: Neighbours, videos: LabelledVideos
) -> list[Retrieved]:
    names = {key: videos.classes[index] for key, index in videos.label.items()}
    rows = []
    for query, places, distances in zip(queries, *ranked, strict=True):
        ids, clips = map(list, zip(*(gallery[place] for place in places), strict=True))
        labels = [names[video_id] for video_id in ids]
        label, far = names[query.video_id], distances.tolist()
        rows.append(Retrieved(*query, label, ids, clips, labels, far))
    return rows


if __name__ == "__main__":
    run(main, Retrieve)
