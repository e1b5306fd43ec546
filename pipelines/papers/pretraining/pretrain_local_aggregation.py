"""Command: pretrain by local aggregation (Video LA, optionally with the IDT prior).

Video LA clusters the memory bank at the start of every epoch. With the IDT prior there are three
stages: instance recognition, fixed clusters of the Fisher vectors, then clusters of the
concatenated bank rows and Fisher vectors. Neighbours always come from the bank (section 3.3).

Shapes: B clips per step, N videos, M clusterings, K background neighbours, D embedding dimensions.

The authors' code (pvtokmakov/video_cluster at e8b6b4c, LocalAggregation/src/agents/agents.py) takes
its first step with singleton clusters, clusters once, and then only at an epoch's last partial
batch, so never again if the batch size divides N. Here clustering starts every epoch. The authors
also match videos by position, which shifts if one has no Fisher vector; here such videos are
dropped by id.

Falling cluster entropy and a growing largest cluster indicate collapse. The agreement between
successive clusterings rises as features converge; 1 from the start means that nothing is learned.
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

from pipelines.features.clustering.cluster_vectors import read_assignments
from pipelines.features.clustering.kmeans import assign, fit_kmeans
from pipelines.features.trajectories.encode_fisher import read_all_vectors
from pipelines.io.arrays import FloatArray, IntArray
from pipelines.io.command import log, run
from pipelines.io.errors import ConfigError
from pipelines.models.heads import Classifier
from pipelines.papers.pretraining import memory_bank, method
from pipelines.papers.training.clip_sources import videos_with
from pipelines.papers.training.distributed import num_processes, rank, summed
from pipelines.papers.training.tasks import Batch
from pipelines.papers.training.trainer import Training
from pipelines.settings.clustering import ReclusteringConfig
from pipelines.settings.pretraining import LocalAggregationOptions, LocalAggregationRecipe
from pipelines.video.segments import possible_clusters

# The loss follows Video LA (section 3.2, Equation 3) and Zhuang et al., "Local Aggregation for
# Unsupervised Learning of Visual Embeddings", ICCV 2019. Unspecified details follow the authors'
# code (pvtokmakov/video_cluster at e8b6b4c, LocalAggregation/src/objectives/localagg.py):
# neighbours are recomputed at every step, the clip's own row gets no special treatment, and 1e-7
# keeps the logarithm finite if there is no close neighbour.

EPSILON = 1e-7


def background_neighbours(similarity_BN: torch.Tensor, num_neighbours: int) -> torch.Tensor:
    """Return each clip's background neighbours: its K most similar memory bank rows, unsorted."""
    return similarity_BN.detach().topk(num_neighbours, dim=1, sorted=False).indices


def close_neighbours(
    clusters_MN: torch.Tensor, index_B: torch.Tensor, neighbours_BK: torch.Tensor
) -> torch.Tensor:
    """Return a mask (B, K) of the background neighbours that are also close neighbours.

    A neighbour is close if it shares a cluster with the clip's video, `index_B`, in any clustering.
    """
    own_MB1 = clusters_MN[:, index_B, None]
    return (clusters_MN[:, neighbours_BK] == own_MB1).any(dim=0)


def local_aggregation_loss(
    similarity_BK: torch.Tensor, is_close_BK: torch.Tensor, temperature: float
) -> torch.Tensor:
    """Return the mean of -ln(P(close neighbours) / P(background neighbours) + 1e-7) over clips.

    These are Video LA's Equations 3 and 4; the softmax normaliser cancels in the ratio. A clip
    without close neighbours has a loss of -ln 1e-7 and no gradient.
    """
    probability_BK = torch.softmax(similarity_BK / temperature, dim=1)
    close_B = torch.where(is_close_BK, probability_BK, torch.zeros_like(probability_BK)).sum(dim=1)
    return -torch.log(close_B + EPSILON).mean()


# Clustering function: memory bank (N, D) -> cluster indices (M, N) of N videos in M clusterings.
Cluster = Callable[[FloatArray], IntArray]
# Value of `clusters` before the first clustering.
UNKNOWN = -1


class LocalAggregation(memory_bank.BankTask):
    """Pull each clip towards its close neighbours, relative to its background neighbours."""

    options: LocalAggregationOptions
    clusters: Tensor  # Cluster index of each video, (clusterings, videos) int64.
    entropy: Tensor  # Entropy of the cluster sizes in bits, a scalar buffer.
    largest: Tensor
    # Normalised mutual information of this epoch's and the last epoch's clusters; 0 at first.
    continuity: Tensor

    def __init__(
        self,
        options: LocalAggregationOptions,
        clusters: IntArray | None,
        cluster: Cluster | None,
        steps_per_epoch: int,
        model: Classifier,
        bank: memory_bank.MemoryBank,
        embed_videos: memory_bank.EmbedVideos | None = None,
    ) -> None:
        """Use fixed `clusters` (M, N), or call `cluster` at the start of every epoch."""
        super().__init__(options, model, bank, embed_videos)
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
        """Return the loss, the fraction of close neighbours, and bank and cluster monitors."""
        embeddings, index = self.embed(batch)
        # Disable autocast: dividing by the temperature amplifies half-precision errors.
        with torch.autocast(self.bank.rows.device.type, enabled=False):
            similarity = embeddings.to(self.bank.rows.dtype) @ self.bank.rows.T
        neighbours = background_neighbours(similarity, self.options.num_neighbours)
        is_close = close_neighbours(self.clusters, index, neighbours)
        near = similarity.gather(1, neighbours)
        self.chance_loss = local_aggregation_loss(torch.zeros_like(near), is_close, 1.0)
        return {
            "loss": local_aggregation_loss(near, is_close, self.options.temperature),
            "close_share": is_close.float().mean(),
            "cluster_entropy_bits": self.entropy,
            "cluster_largest": self.largest,
            "cluster_continuity": self.continuity,
            **self.health(embeddings, index),
        }


def cluster_rows(rows: FloatArray, options: ReclusteringConfig, device: str = "cpu") -> IntArray:
    """Run K-means with several seeds, shared among processes; return labels (seeds, videos)."""
    assignments = np.zeros((options.num_clusterings, len(rows)), np.int64)
    for number in range(rank(), options.num_clusterings, num_processes()):
        seed = options.first_seed + number
        clustering = fit_kmeans(rows, options.num_clusters, options, seed, device=device)
        assignments[number] = assign(rows, clustering.centres, device)[0]
    return np.asarray(summed(torch.from_numpy(assignments)))


def entropy_bits(clusters: IntArray) -> float:
    """Return the entropy of the cluster sizes in bits, averaged over the clusterings (rows)."""
    sizes = [np.unique(labels, return_counts=True)[1] for labels in clusters]
    return float(np.mean([entropy(cluster_sizes, base=2) for cluster_sizes in sizes]))


def largest_share(clusters: IntArray) -> float:
    """Return the mean fraction of videos in the largest cluster, over clusterings (M, N)."""
    sizes = [np.unique(labels, return_counts=True)[1].max() for labels in clusters]
    return float(np.mean(sizes) / clusters.shape[1])


def agreement(before: IntArray, after: IntArray) -> float:
    """Return the mean normalised mutual information of successive clusterings (M, N)."""
    pairs = zip(before, after, strict=True)
    return float(np.mean([normalized_mutual_info_score(old, new) for old, new in pairs]))


def _available_videos(
    what: str, available: Sequence[str], videos: Sequence[str]
) -> tuple[list[str], list[int]]:
    """Keep the `videos` that are in `available`; also return their indices in `available`."""
    position = {video_id: number for number, video_id in enumerate(available)}
    present = videos_with(f"trajectory {what}", position, videos)
    return present, [position[video_id] for video_id in present]


class PretrainLocalAggregation(method.PretrainArguments, kw_only=True):
    recipe: LocalAggregationRecipe


def build(context: method.Context, recipe: LocalAggregationRecipe) -> Training:
    """Set up local aggregation with a memory bank of all videos."""
    options = recipe.options
    videos, clusters, cluster = _clusters(context, options)
    num_neighbours = method.at_most("num_neighbours", options.num_neighbours, len(videos))
    options = replace(options, num_neighbours=num_neighbours)
    if cluster is not None:
        wanted = options.kmeans.num_clusters
        num_clusters = possible_clusters(wanted, len(videos), memory_bank.all_videos(context))
        method.check_at_most("kmeans.num_clusters", num_clusters, len(videos))
        if num_clusters < wanted:
            options = replace(options, kmeans=replace(options.kmeans, num_clusters=num_clusters))
            _, _, cluster = _clusters(context, options)
    steps_per_epoch = math.ceil(len(videos) / recipe.videos_per_step)
    parts = memory_bank.bank_parts(context, options, videos)
    task = LocalAggregation(options, clusters, cluster, steps_per_epoch, *parts)
    return memory_bank.bank_training(context, task)


def _clusters(
    context: method.Context, options: LocalAggregationOptions
) -> tuple[list[str], IntArray | None, Cluster | None]:
    """Return the training videos, and either fixed clusters (M, N) or a clustering function."""
    videos = memory_bank.all_videos(context)
    kmeans = functools.partial(cluster_rows, options=options.kmeans, device=context.kmeans_device)
    if options.space == "bank":
        if context.assignments is not None:
            raise ConfigError("options.space is bank, which takes no prior; set prior to null")
        return videos, None, kmeans
    if context.assignments is None:
        raise ConfigError(
            f"options.space is {options.space}, which needs the trajectories of the source's "
            "videos; set prior to trajectories"
        )
    if options.space == "trajectories":
        assigned, clusters = read_assignments(context.assignments)
        present, indices = _available_videos("cluster", assigned, videos)
        return present, clusters[:, indices], None
    stored = read_all_vectors(context.vectors)
    present, indices = _available_videos("vector", stored.video_ids, videos)
    vectors = stored.vectors[indices]

    def cluster(rows: FloatArray) -> IntArray:
        # No scaling is needed: embeddings and Fisher vectors both have about unit norm.
        return kmeans(np.concatenate([rows, vectors], axis=1))

    return present, None, cluster


def main(args: PretrainLocalAggregation) -> None:
    method.pretrain(args, build)


if __name__ == "__main__":
    run(main, PretrainLocalAggregation)
