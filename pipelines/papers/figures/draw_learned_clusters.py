"""Command: show some clusters that Video LA has learned, as in that paper's Figures 2 and 3.

A model file holds neither the memory bank nor its clusters. They are recomputed: all videos are
embedded, then clustered with the recipe's feature space and K-means settings. The paper does not
say how it chose its four clusters; here they are a random sample.
"""

from collections.abc import Sequence
from pathlib import Path

import numpy as np
import torch
from msgspec.structs import replace
from torch.nn import functional

from pipelines.features.clustering.cluster_vectors import read_assignments
from pipelines.features.trajectories.encode_fisher import read_all_vectors
from pipelines.io.arrays import IntArray
from pipelines.io.command import Files, log, run
from pipelines.models.preparation import prepare_network
from pipelines.models.weights import load_classifier
from pipelines.papers.figures import plotting
from pipelines.papers.figures.clip_ends import clip_ends
from pipelines.papers.pretraining.pretrain_local_aggregation import cluster_rows
from pipelines.papers.training.clip_sources import centre_features, open_clip_source, videos_with
from pipelines.papers.training.trainer import prepare
from pipelines.settings.clips import ClipConfig
from pipelines.settings.pretraining import LocalAggregationOptions
from pipelines.video.datasets.select_source import read_source
from pipelines.video.frame_store import FrameStore

NUM_SHOWN = 4
NUM_MEMBERS = 6


class DrawLearnedClusters(plotting.FigureArguments, kw_only=True):
    index: Files
    frames: Files
    source: Path
    model: Path
    assignments: Path | None = None  # Clusters of the Fisher vectors, for Video LA + IDT.
    vectors: Files = ()  # Shards of Fisher vectors, for Video LA + IDT.
    clips: ClipConfig
    options: LocalAggregationOptions
    seed: int


def main(args: DrawLearnedClusters) -> None:
    frames, labels = FrameStore(args.frames), read_source(args.source)
    video_ids = sorted(open_clip_source(args.index).usable(labels))
    video_ids, clusters = learned_clusters(args, video_ids, frames)
    sizes, rows = np.bincount(clusters), []
    for cluster, indices in sample_clusters(clusters, args.seed).items():
        shown = [video_ids[index] for index in indices]
        pictures = [clip_ends(video_id, frames, args.clips) for video_id in shown]
        captions = [labels[video_id] or video_id.rpartition("/")[2] for video_id in shown]
        heading = f"cluster {cluster + 1}: {len(shown)} of its {sizes[cluster]} videos"
        rows.append(plotting.GridRow(heading, pictures, captions))
    title = (
        f"{args.title}\n{len(rows)} of its {np.count_nonzero(sizes)} clusters of {len(video_ids)} "
        "videos; first and last frame of each clip"
    )
    figure = plotting.draw_grid(rows, [""] * NUM_MEMBERS, title)
    plotting.write_figure(figure, args, title)
    log.info("%s: %s", args.png, title)


@torch.no_grad()  # Not inference_mode, since building a user's backbone checks its gradients.
def learned_clusters(
    args: DrawLearnedClusters, video_ids: Sequence[str], frames: FrameStore
) -> tuple[list[str], IntArray]:
    """Return the pretraining videos and their cluster indices, in the first K-means clustering."""
    device = prepare(args.seed)
    if args.options.space == "trajectories":
        assert args.assignments
        assigned_ids, clusterings = read_assignments(args.assignments)
        video_ids, indices = _videos_in(assigned_ids, video_ids)
        return video_ids, clusterings[0, indices]
    vectors = np.empty((len(video_ids), 0), np.float32)
    if args.options.space == "joint":
        stored = read_all_vectors(args.vectors)
        video_ids, indices = _videos_in(stored.video_ids, video_ids)
        vectors = stored.vectors[indices]
    model, _ = load_classifier(args.model, "pretrain")
    precision = prepare_network(model, device, model.training_precision, is_brief=True)
    outputs = centre_features(model, video_ids, frames, args.clips, precision)
    rows = np.concatenate([functional.normalize(outputs, dim=1).numpy(), vectors], axis=1)
    kmeans = replace(args.options.kmeans, num_clusterings=1)
    kmeans_device = str(device) if device.type == "cuda" else "cpu"
    return [*video_ids], cluster_rows(rows, kmeans, kmeans_device)[0]


def _videos_in(available: Sequence[str], video_ids: Sequence[str]) -> tuple[list[str], list[int]]:
    """Return those of `video_ids` that are in `available`, and their indices in `available`."""
    position = {video_id: index for index, video_id in enumerate(available)}
    present = videos_with("Fisher vector", position, video_ids)
    return present, [position[video_id] for video_id in present]


def sample_clusters(clusters: IntArray, seed: int) -> dict[int, list[int]]:
    """Return the indices of random members of NUM_SHOWN random clusters, by cluster.

    If too few clusters have NUM_MEMBERS videos, the largest of the smaller ones are added.
    """
    rng, sizes = np.random.default_rng(seed), np.bincount(clusters)
    shuffled = rng.permutation(np.flatnonzero(sizes)).tolist()
    num_members = np.minimum(sizes, NUM_MEMBERS)
    shown = sorted(shuffled, key=lambda cluster: -num_members[cluster])[:NUM_SHOWN]
    return {
        cluster: sorted(rng.permutation(np.flatnonzero(clusters == cluster))[:NUM_MEMBERS].tolist())
        for cluster in sorted(shown)
    }


if __name__ == "__main__":
    run(main, DrawLearnedClusters)
