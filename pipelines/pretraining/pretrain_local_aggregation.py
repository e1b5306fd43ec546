"""Command: learn to be near one's clusters (Video LA, with or without trajectories).

Video LA clusters the memory bank at every epoch's start. With the IDT prior it is three recipes:
instance recognition, then fixed clusters of the trajectories' vectors, then clusters of bank rows
and vectors side by side; neighbours are always those in the bank (section 3.3).

B clips of a step, N videos, M clusterings, D entries of an embedding, S of a trajectories' vector.

The authors' code (pvtokmakov/video_cluster at e8b6b4c, LocalAggregation/src/agents/agents.py)
takes its first step with every video alone in its cluster, clusters after that step and then at
the last partial batch of an epoch, hence never again where batches divide the videos evenly.
Here videos are clustered at every epoch's start, the first included. The authors also count
positions, which shift when a video has no vector; here such videos are left out by name.

Clusters whose entropy falls, and whose largest one grows, are a collapse. Their agreement with
those before rises as the features settle; 1 from the start means that nothing is learned any more.
"""

import functools
import math
from collections.abc import Callable, Sequence

import numpy as np
import torch
from msgspec.structs import replace
from scipy.stats import entropy
from sklearn.metrics import normalized_mutual_info_score
from torch import Tensor

from pipelines.clips.colour import ClipColours
from pipelines.clustering.cluster_vectors import read_assignments
from pipelines.clustering.kmeans import assign, fit_kmeans
from pipelines.io.arrays import FloatArray, IntArray
from pipelines.io.command import log, run
from pipelines.io.errors import ConfigError
from pipelines.models.heads import Classifier
from pipelines.pretraining import memory_bank, method
from pipelines.settings.clustering import ReclusteringConfig
from pipelines.settings.pretraining import LocalAggregationOptions, LocalAggregationRecipe
from pipelines.training.clip_sources import videos_with
from pipelines.training.distributed import num_processes, rank, summed
from pipelines.training.tasks import Batch
from pipelines.training.trainer import Training
from pipelines.trajectories.encode_fisher import read_all_vectors

# Local aggregation: near videos of a clip's clusters against all near videos (Video LA, 3.2).
#
# B clips in a batch, N rows of the memory bank, K background neighbours of a clip, M clusterings.
#
# Source: Equation 3 and Zhuang et al., "Local Aggregation for Unsupervised Learning of Visual
# Embeddings", ICCV 2019. Details that both leave open are the authors' code's
# (pvtokmakov/video_cluster at e8b6b4c, LocalAggregation/src/objectives/localagg.py): the neighbours
# are found anew at every step, the clip's own row is neither forced in nor left out, and 1e-7 keeps
# the logarithm finite where no close neighbour is near.

EPSILON = 1e-7


def background_neighbours(similarity_BN: torch.Tensor, num_neighbours: int) -> torch.Tensor:
    """B_i: the K nearest rows of the bank, (B, K), in no order and without gradient.

    Rows and embeddings have unit length, so nearest means most similar.
    """
    return similarity_BN.detach().topk(num_neighbours, dim=1, sorted=False).indices


def close_neighbours(
    clusters_MN: torch.Tensor, index_B: torch.Tensor, neighbours_BK: torch.Tensor
) -> torch.Tensor:
    """Which background neighbours are in C_i, (B, K): they share a cluster in any clustering.

    `index_B` are the rows of the clips' own videos, for which it is true.
    """
    own_MB1 = clusters_MN[:, index_B, None]
    return (clusters_MN[:, neighbours_BK] == own_MB1).any(dim=0)


def local_aggregation_loss(
    similarity_BK: torch.Tensor, is_close_BK: torch.Tensor, temperature: float
) -> torch.Tensor:
    """-ln(P(C_i and B_i | d) / P(B_i | d) + 1e-7), mean over B (Equations 3 and 4).

    The sum over all videos in Equation 2 stands in both probabilities and cancels. A clip without a
    close neighbour costs -ln 1e-7 and gives no gradient.
    """
    share_BK = torch.softmax(similarity_BK / temperature, dim=1)
    close_B = torch.where(is_close_BK, share_BK, torch.zeros_like(share_BK)).sum(dim=1)
    return -torch.log(close_B + EPSILON).mean()


# Rows of the bank (N, D) -> clusters (M, N).
Cluster = Callable[[FloatArray], IntArray]
# Stands in `clusters` before the first clustering.
UNKNOWN = -1


class LocalAggregation(memory_bank.BankTask):
    """A clip's embedding against the rows near it: those of its clusters and all others."""

    options: LocalAggregationOptions
    clusters: Tensor  # (M, N) int64 buffer
    entropy: Tensor  # of a video's cluster in bits, a scalar buffer
    largest: Tensor
    # Agreement of the last two clusterings, a scalar buffer; 0 before there are two.
    continuity: Tensor

    def __init__(
        self,
        options: LocalAggregationOptions,
        clusters: IntArray | None,
        cluster: Cluster | None,
        steps_per_epoch: int,
        model: Classifier,
        bank: memory_bank.MemoryBank,
        colours: ClipColours | None = None,
        embed_videos: memory_bank.EmbedVideos | None = None,
    ) -> None:
        """Keep the clusters (M, N), or make new ones at every epoch's start by `cluster`."""
        super().__init__(options, model, bank, colours, embed_videos)
        if clusters is None:
            shape = (options.kmeans.num_clusterings, len(bank.video_ids))
            clusters = np.full(shape, UNKNOWN, np.int64)
        self.register_buffer("clusters", torch.from_numpy(clusters.copy()))
        self.register_buffer("continuity", torch.zeros(()))
        self.register_buffer("entropy", torch.tensor(entropy_bits(clusters)))
        self.register_buffer("largest", torch.tensor(largest_share(clusters)))
        self._cluster, self._steps_per_epoch = cluster, steps_per_epoch

    def before_step(self, step: int) -> None:
        super().before_step(step)
        if self._cluster is None or step % self._steps_per_epoch:
            return
        before = self.clusters.cpu().numpy().copy()
        after = self._cluster(self.bank.rows.cpu().numpy())
        self.clusters.copy_(torch.from_numpy(after))
        self.entropy.fill_(entropy_bits(after))
        self.largest.fill_(largest_share(after))
        if (before != UNKNOWN).all():
            self.continuity.fill_(agreement(before, after))
        summary = f"entropy {self.entropy:.2f} bits, agreement {self.continuity:.3f}"
        log.info(f"step {step}: clustered {after.shape[1]} videos {len(after)} times, {summary}")

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        """Loss, share of close neighbours, and the health of bank and clusters."""
        embeddings, index, _ = self.embed(batch)
        # As `InstanceRecognition` does.
        with torch.autocast(self.bank.rows.device.type, enabled=False):
            similarity = embeddings.to(self.bank.rows.dtype) @ self.bank.rows.T
        neighbours = background_neighbours(similarity, self.options.num_neighbours)
        is_close = close_neighbours(self.clusters, index, neighbours)
        near = similarity.gather(1, neighbours)
        return {
            "loss": local_aggregation_loss(near, is_close, self.options.temperature),
            "close_share": is_close.float().mean(),
            "cluster_entropy_bits": self.entropy,
            "cluster_largest": self.largest,
            "cluster_continuity": self.continuity,
            **self.health(embeddings, index),
        }


def cluster_rows(rows: FloatArray, options: ReclusteringConfig) -> IntArray:
    """Cluster of every row in every clustering, (N, D) -> (M, N).

    Processes that train together share the clusterings out.
    """
    assignments = np.zeros((options.num_clusterings, len(rows)), np.int64)
    for number in range(rank(), options.num_clusterings, num_processes()):
        clustering = fit_kmeans(rows, options.num_clusters, options, options.first_seed + number)
        assignments[number] = assign(rows, clustering.centres)[0]
    return np.asarray(summed(torch.from_numpy(assignments)))


def entropy_bits(clusters: IntArray) -> float:
    """Entropy of the cluster of a video, mean over clusterings (M, N); log2 K if balanced."""
    sizes = [np.unique(labels, return_counts=True)[1] for labels in clusters]
    return float(np.mean([entropy(cluster_sizes, base=2) for cluster_sizes in sizes]))


def largest_share(clusters: IntArray) -> float:
    """Share of videos in the largest cluster, mean over clusterings (M, N); 1 / K if balanced."""
    sizes = [np.unique(labels, return_counts=True)[1].max() for labels in clusters]
    return float(np.mean(sizes) / clusters.shape[1])


def agreement(before: IntArray, after: IntArray) -> float:
    """Normalised mutual information of successive clusterings (M, N), mean over M; 1 if equal."""
    pairs = zip(before, after, strict=True)
    return float(np.mean([normalized_mutual_info_score(old, new) for old, new in pairs]))


def _places(
    what: str, available: Sequence[str], videos: Sequence[str]
) -> tuple[list[str], list[int]]:
    """Videos that are among known ones, in the given order, and their places there."""
    place = {video_id: number for number, video_id in enumerate(available)}
    kept = videos_with(f"{what} of trajectories", place, videos)
    return kept, [place[video_id] for video_id in kept]


class PretrainLocalAggregation(method.PretrainArguments, kw_only=True):
    recipe: LocalAggregationRecipe


def build(context: method.Context, recipe: LocalAggregationRecipe) -> Training:
    """A bank of all videos, their clusters and a network that respects both."""
    options = recipe.options
    videos, clusters, cluster = _clusters(context, options)
    near = method.at_most("num_neighbours", options.num_neighbours, len(videos))
    options = replace(options, num_neighbours=near)
    if cluster is not None:
        method.check_at_most("kmeans.num_clusters", options.kmeans.num_clusters, len(videos))
    steps_per_epoch = math.ceil(len(videos) / recipe.videos_per_step)
    parts = memory_bank.bank_parts(context, options, videos)
    task = LocalAggregation(options, clusters, cluster, steps_per_epoch, *parts)
    return memory_bank.bank_training(context, task)


def _clusters(
    context: method.Context, options: LocalAggregationOptions
) -> tuple[list[str], IntArray | None, Cluster | None]:
    """Who is trained on, fixed clusters (M, N) or None, and how new ones are made, or None."""
    videos, kmeans = memory_bank.all_videos(context), options.kmeans
    if options.space == "bank":
        if context.assignments is not None:
            raise ConfigError("options.space is bank, which takes no prior; set prior to null")
        return videos, None, functools.partial(cluster_rows, options=kmeans)
    if context.assignments is None:
        raise ConfigError(
            f"options.space is {options.space}, which needs the trajectories of the source's "
            "videos; set prior to trajectories"
        )
    if options.space == "trajectories":
        assigned, clusters = read_assignments(context.assignments)
        kept, places = _places("cluster", assigned, videos)
        return kept, clusters[:, places], None
    stored = read_all_vectors(context.vectors)
    kept, places = _places("vector", stored.video_ids, videos)
    vectors = stored.vectors[places]

    def cluster(rows: FloatArray) -> IntArray:
        # Side by side; both are about as long, neither is scaled.
        return cluster_rows(np.concatenate([rows, vectors], axis=1), kmeans)

    return kept, None, cluster


def main(args: PretrainLocalAggregation) -> None:
    method.pretrain(args, build)


if __name__ == "__main__":
    run(main, PretrainLocalAggregation)
