"""Seeded K-means (Lloyd's algorithm, Euclidean distance) and cluster diagnostics.

Shapes: N samples, D features, K clusters.

Small problems use scikit-learn, and large ones PyTorch (`large_kmeans`). Both start from the same
centres, move empty clusters to the farthest samples, and are deterministic on one machine. Large
problems run on `device`, which is "cuda" only within a training job that has a GPU.

MotionFit specifies only K. The initialisation (k-means++ or random samples) and the unnormalised
features are our choice; 20 iterations is `clus.niter` of pvtokmakov/video_cluster.
"""

import warnings
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cache, partial
from typing import Any, SupportsFloat

import numpy as np
import pandas as pd
from numpy.typing import NDArray
from scipy.stats import entropy
from sklearn.cluster import KMeans, kmeans_plusplus
from sklearn.exceptions import ConvergenceWarning
from sklearn.metrics import normalized_mutual_info_score
from threadpoolctl import ThreadpoolController  # type: ignore[import-untyped]

from pipelines.io.arrays import FloatArray, IntArray, fill_buffer
from pipelines.settings.clustering import FeatureClusters, KmeansStart, ReclusteringConfig

# Samples per batch in `assign`: 16 MB of distances at K = 1000.
CHUNK_ROWS = 4096
# PyTorch replaces scikit-learn once num_samples * num_features * num_clusters reaches this size,
# at which one iteration takes about 1 s on one core.
LARGE = 2 * 10**10
# Cached because scanning for thread pools takes longer than a small clustering.
_thread_pools = cache(ThreadpoolController)


@dataclass(frozen=True)
class Clustering:
    centres: FloatArray  # Shape (K, D).
    inertia: float  # Sum of the squared distances of the fitted samples to their nearest centre.
    num_iterations: int  # Lloyd iterations run; fewer than the maximum if K-means converged.

    def __str__(self) -> str:
        return f"inertia {self.inertia:.6g} after {self.num_iterations} iterations"


def initial_centres(
    features: FloatArray, num_clusters: int, init: KmeansStart, seed: int
) -> FloatArray:
    """Select K samples as initial centres, at random or by k-means++."""
    if init == "random":
        rows = np.random.default_rng(seed).choice(len(features), num_clusters, replace=False)
        return features[rows]
    with _thread_pools().limit(limits=1):
        centres, _ = kmeans_plusplus(features, num_clusters, random_state=seed)
    return np.asarray(centres, dtype=np.float32)


def fit_kmeans(
    features: FloatArray,
    num_clusters: int,
    config: FeatureClusters | ReclusteringConfig,
    seed: int,
    num_restarts: int = 1,
    device: str = "cpu",
) -> Clustering:
    """Fit K-means to finite features (N, D), K <= N; return the restart with the lowest inertia.

    The first restart uses `seed` itself, and later ones a seed derived from it.
    """
    is_large, lloyd = features.size * num_clusters >= LARGE, _lloyd
    if is_large:
        from pipelines.features.clustering import large_kmeans

        lloyd = partial(large_kmeans.lloyd, device=device)
    # Centring changes no distance and keeps float32 products accurate.
    mean = features.mean(axis=0)
    if not np.isfinite(mean).all():
        raise ValueError("features have NaN or infinite values")
    shifted = features - mean
    clusterings = []
    for restart in range(num_restarts):
        derived = np.random.SeedSequence([seed, restart]).generate_state(1)
        start_seed = int(derived[0]) if restart else seed
        if is_large and config.init != "random":
            start = shifted[large_kmeans.plus_plus(shifted, num_clusters, start_seed, device)]
        else:
            start = initial_centres(features, num_clusters, config.init, start_seed) - mean
        centres, num_iterations = lloyd(shifted, start, config.num_iterations)
        _, distances = assign(shifted, centres, device)
        inertia = float(np.square(distances, dtype=np.float64).sum())
        clusterings.append(Clustering(centres + mean, inertia, num_iterations))
    return min(clusterings, key=lambda clustering: clustering.inertia)


def _lloyd(
    features: FloatArray, centres: FloatArray, num_iterations: int
) -> tuple[FloatArray, int]:
    """Run scikit-learn's K-means on one thread (reproducible); return centres and iterations."""
    with _thread_pools().limit(limits=1), warnings.catch_warnings():
        # Raised for fewer distinct samples than clusters; the diagnostics count empty clusters.
        warnings.simplefilter("ignore", ConvergenceWarning)
        model = KMeans(
            len(centres), init=centres, n_init=1, max_iter=num_iterations, tol=0, copy_x=False
        ).fit(features)
    return np.asarray(model.cluster_centers_, dtype=np.float32), int(model.n_iter_)


def assign(
    features: FloatArray, centres: FloatArray, device: str = "cpu"
) -> tuple[IntArray, FloatArray]:
    """Return the index (N,) of each sample's nearest centre, and the distance (N,) to it."""
    mean = centres.mean(axis=0)
    shifted_centres = centres - mean
    if features.size * len(centres) >= LARGE:
        from pipelines.features.clustering import large_kmeans

        return large_kmeans.nearest(features - mean, shifted_centres, device)
    fill_buffer(np.matmul)
    labels = np.empty(len(features), dtype=np.int64)
    distances = np.empty(len(features), dtype=np.float32)
    half_norms = 0.5 * np.square(shifted_centres).sum(axis=1)
    for start in range(0, len(features), CHUNK_ROWS):
        rows = slice(start, start + CHUNK_ROWS)
        shifted = features[rows] - mean
        labels[rows] = np.argmin(half_norms - shifted @ shifted_centres.T, axis=1)
        distances[rows] = np.linalg.norm(shifted - shifted_centres[labels[rows]], axis=1)
    return labels, distances


# Cluster index of diagnostics that describe the whole clustering.
WHOLE = -1


def describe_clusters(
    clusters: IntArray,
    distances: FloatArray,
    num_clusters: int,
    totals: Mapping[str, float],
    **columns: NDArray[Any],
) -> pd.DataFrame:
    """Return statistics of a clustering, such as cluster sizes, as (cluster, measure, value) rows.

    `totals` adds measures of the whole clustering, and `columns` (K,) measures of each cluster.
    """
    size = np.bincount(clusters, minlength=num_clusters)
    total_distance = np.bincount(clusters, distances.astype(np.float64), num_clusters)
    columns = {
        "size": size,
        **columns,
        "mean_distance": total_distance / np.where(size, size, np.nan),
    }
    summary: dict[str, SupportsFloat] = {
        "num_empty": (size == 0).sum(),
        "inertia": np.square(distances, dtype=np.float64).sum(),
        "entropy_bits": entropy(size, base=2),  # At most log2(K), for K equal clusters.
        "min_size": size.min(),
        "median_size": np.median(size),
        "max_size": size.max(),
        **totals,
    }
    rows = [(WHOLE, name, float(value)) for name, value in summary.items()]
    for name, values in columns.items():
        rows += [(cluster, name, float(value)) for cluster, value in enumerate(values)]
    return pd.DataFrame(rows, columns=["cluster", "measure", "value"])


def describe_clusterings(
    clusters: IntArray, distances: FloatArray, num_clusters: int, labels: Sequence[str | None]
) -> pd.DataFrame:
    """Describe M clusterings of V videos, and add their normalised mutual information (NMI).

    `clusters` and `distances` have shape (M, V); unlabelled videos have the label None. NMI is not
    adjusted for chance and grows with K, so compare it only at equal K.
    """
    labelled = [index for index, label in enumerate(labels) if label is not None]
    classes, tables = [labels[index] for index in labelled], []
    for number, assignment in enumerate(clusters):
        totals = {"num_videos": len(assignment)}
        if labelled:
            totals["nmi_labels"] = normalized_mutual_info_score(classes, assignment[labelled])
        for other, other_assignment in enumerate(clusters):
            if other != number:
                totals[f"nmi_clustering_{other}"] = normalized_mutual_info_score(
                    assignment, other_assignment
                )
        described = describe_clusters(assignment, distances[number], num_clusters, totals)
        tables.append(described.assign(clustering=number))
    return pd.concat(tables, ignore_index=True)


NUM_STARTS = 10


def grouped(features: FloatArray, num_clusters: int, seed: int) -> tuple[IntArray, FloatArray]:
    """Cluster L2-normalised features; return labels (V,), largest cluster first, and distances."""
    lengths = np.linalg.norm(features, axis=1, keepdims=True)
    unit = features / np.maximum(lengths, np.finfo(np.float32).tiny)
    fitted = KMeans(num_clusters, n_init=NUM_STARTS, random_state=seed).fit(unit)
    sizes = np.bincount(fitted.labels_, minlength=num_clusters)
    rank = np.argsort(np.argsort(-sizes, kind="stable"), kind="stable")
    distances = np.linalg.norm(unit - fitted.cluster_centers_[fitted.labels_], axis=1)
    return rank[fitted.labels_].astype(np.int64), distances.astype(np.float32)


def members(clusters: IntArray, distances: FloatArray, num_members: int) -> list[list[int]]:
    """Return the indices of each cluster's most central videos, nearest first."""
    by_cluster = []
    for cluster in range(int(clusters.max()) + 1):
        indices = np.flatnonzero(clusters == cluster)
        order = np.argsort(distances[indices], kind="stable")
        by_cluster.append(indices[order][:num_members].tolist())
    return by_cluster
