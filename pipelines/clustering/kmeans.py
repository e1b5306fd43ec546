"""K-means with Euclidean distance: Lloyd's iterations from a seeded start, by faiss.

N units, D features, K clusters.

The paper gives K only. Start, iterations and normalisation are ours: k-means++ or random
rows, 20 iterations (`clus.niter` of pvtokmakov/video_cluster), features as they are.

faiss trains on 256 K units unless told otherwise; here it always takes all of them. One of its
iterations is run at a time: it splits a large cluster in two where one runs empty, which does
nothing for units that are equal, while scikit-learn and this module take the farthest units.
With as many threads two runs on one machine give the same bits. What would take one core minutes is
done by `large_kmeans`.
"""

import warnings
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from typing import Any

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

# Rows compared with all centres at a time: 16 MB of distances at K = 1000.
CHUNK_ROWS = 4096
# N D K from which a clustering is large: an iteration takes one core about a second.
LARGE = 2 * 10**10
# Those that compute with threads; to look for them takes longer than a small clustering.
_libraries = cache(ThreadpoolController)


@dataclass(frozen=True)
class Clustering:
    centres: FloatArray  # (K, D)
    inertia: float  # sum of squared distances of the fitted units to their nearest centre
    num_iterations: int  # Lloyd iterations done; fewer than asked if nothing moved any more

    def __str__(self) -> str:
        return f"inertia {self.inertia:.6g} after {self.num_iterations} iterations"


def initial_centres(
    features: FloatArray, num_clusters: int, init: KmeansStart, seed: int
) -> FloatArray:
    """Choose K of N rows to start from."""
    if init == "random":
        rows = np.random.default_rng(seed).choice(len(features), num_clusters, replace=False)
        return features[rows]
    with _libraries().limit(limits=1):
        centres, _ = kmeans_plusplus(features, num_clusters, random_state=seed)
    return np.asarray(centres, dtype=np.float32)


def fit_kmeans(
    features: FloatArray,
    num_clusters: int,
    config: FeatureClusters | ReclusteringConfig,
    seed: int,
    num_restarts: int = 1,
) -> Clustering:
    """Run Lloyd's iterations; a cluster that runs empty restarts at the farthest unit.

    Features are (N, D), finite, and K at most N. Of several starts, the first uses `seed` as it is,
    the clustering with the least inertia stays.
    """
    lloyd = _lloyd_faiss if config.method == "faiss" else _lloyd_sklearn
    if features.size * num_clusters >= LARGE:
        from pipelines.clustering.large_kmeans import lloyd
    # Subtracting a common point changes no distance and keeps float32 products accurate.
    middle = features.mean(axis=0)
    if not np.isfinite(middle).all():
        raise ValueError("features have NaN or infinite values")
    shifted = features - middle
    clusterings = []
    for restart in range(num_restarts):
        derived = np.random.SeedSequence([seed, restart]).generate_state(1)
        start_seed = int(derived[0]) if restart else seed
        start = initial_centres(features, num_clusters, config.init, start_seed) - middle
        centres, done = lloyd(shifted, start, config.num_iterations, start_seed)
        _, distances = assign(shifted, centres)
        inertia = float(np.square(distances, dtype=np.float64).sum())
        clusterings.append(Clustering(centres + middle, inertia, done))
    return min(clusterings, key=lambda clustering: clustering.inertia)


def _lloyd_faiss(
    features: FloatArray, centres: FloatArray, num_iterations: int, seed: int
) -> tuple[FloatArray, int]:
    """Centres after at most `num_iterations`, and how many were done."""
    # Only here: importing ptlflow fails in a process that has faiss.
    import faiss

    fill_buffer(faiss.pairwise_distances)
    parameters = {
        "niter": 1,
        "seed": seed % 2**31,
        "max_points_per_centroid": len(features),
        "min_points_per_centroid": 1,
        "check_input_data_for_NaNs": False,
    }
    for iteration in range(num_iterations):
        step = faiss.Kmeans(features.shape[1], len(centres), **parameters)
        step.train(features, init_centroids=centres)
        moved = np.asarray(step.centroids, dtype=np.float32)
        if step.iteration_stats and step.iteration_stats[-1]["nsplit"]:
            from pipelines.clustering import large_kmeans

            moved, _ = large_kmeans.lloyd(features, centres, 1, seed)
        if np.array_equal(moved, centres):
            return moved, iteration + 1
        centres = moved
    return centres, num_iterations


def _lloyd_sklearn(
    features: FloatArray, centres: FloatArray, num_iterations: int, seed: int
) -> tuple[FloatArray, int]:
    """Like `_lloyd_faiss`; one thread, so that the sums are the same on every run."""
    with _libraries().limit(limits=1), warnings.catch_warnings():
        # Fewer distinct units than clusters: the empty clusters show in the diagnostics.
        warnings.simplefilter("ignore", ConvergenceWarning)
        model = KMeans(
            len(centres), init=centres, n_init=1, max_iter=num_iterations, tol=0, random_state=seed
        ).fit(features)
    return np.asarray(model.cluster_centers_, dtype=np.float32), int(model.n_iter_)


def assign(features: FloatArray, centres: FloatArray) -> tuple[IntArray, FloatArray]:
    """Nearest of the centres (K, D) for every row of features (N, D), and the distances (N,)."""
    middle = centres.mean(axis=0)
    shifted_centres = centres - middle
    if features.size * len(centres) >= LARGE:
        from pipelines.clustering import large_kmeans

        return large_kmeans.nearest(features - middle, shifted_centres)
    fill_buffer(np.matmul)
    labels = np.empty(len(features), dtype=np.int64)
    distances = np.empty(len(features), dtype=np.float32)
    half_norms = 0.5 * np.square(shifted_centres).sum(axis=1)
    for start in range(0, len(features), CHUNK_ROWS):
        rows = slice(start, start + CHUNK_ROWS)
        shifted = features[rows] - middle
        labels[rows] = np.argmin(half_norms - shifted @ shifted_centres.T, axis=1)
        distances[rows] = np.linalg.norm(shifted - shifted_centres[labels[rows]], axis=1)
    return labels, distances


# Every number counts the units that got a label, not the fitted sample.
#
# Normalised mutual information (NMI) is scikit-learn's, over the arithmetic mean of both entropies:
# 0 for independent labels, 1 for equal ones. With many small clusters it is well above 0 for
# independent labels too: compare equal K only.

WHOLE = -1


def describe_clusters(
    clusters: IntArray,
    distances: FloatArray,
    num_clusters: int,
    totals: Mapping[str, float],
    **columns: NDArray[Any],
) -> pd.DataFrame:
    """Rows of (cluster, measure, value) for N units; cluster -1 is the whole clustering.

    `distances` are those to the centres, `totals` and `columns` (K,) what else is to be told.
    """
    size = np.bincount(clusters, minlength=num_clusters)
    far = np.bincount(clusters, distances.astype(np.float64), num_clusters)
    columns = {"size": size, **columns, "mean_distance": far / np.where(size, size, np.nan)}
    totals = {
        "num_empty": (size == 0).sum(),
        "inertia": np.square(distances, dtype=np.float64).sum(),
        "entropy_bits": entropy(size, base=2),  # log2 K if balanced
        "min_size": size.min(),
        "median_size": np.median(size),
        "max_size": size.max(),
        **totals,
    }
    rows = [(WHOLE, name, float(value)) for name, value in totals.items()]
    for name, values in columns.items():
        rows += [(cluster, name, float(value)) for cluster, value in enumerate(values)]
    return pd.DataFrame(rows, columns=["cluster", "measure", "value"])


def describe_clusterings(
    clusters: IntArray, distances: FloatArray, num_clusters: int, labels: Sequence[str | None]
) -> pd.DataFrame:
    """The same of M clusterings of V videos, with their number in column `clustering`.

    Clusters and distances are (M, V); a label is None where it is not known.
    """
    labelled = [place for place, label in enumerate(labels) if label is not None]
    classes, tables = [labels[place] for place in labelled], []
    for number, assignment in enumerate(clusters):
        totals = {"num_videos": len(assignment)}
        if labelled:
            totals["nmi_labels"] = normalized_mutual_info_score(classes, assignment[labelled])
        for other, theirs in enumerate(clusters):
            if other != number:
                totals[f"nmi_clustering_{other}"] = normalized_mutual_info_score(assignment, theirs)
        described = describe_clusters(assignment, distances[number], num_clusters, totals)
        tables.append(described.assign(clustering=number))
    return pd.concat(tables, ignore_index=True)


NUM_STARTS = 10


def grouped(features: FloatArray, num_clusters: int, seed: int) -> tuple[IntArray, FloatArray]:
    """Cluster of each video (V,), the largest being 0, and the distances to their centres (V,)."""
    lengths = np.linalg.norm(features, axis=1, keepdims=True)
    unit = features / np.maximum(lengths, np.finfo(np.float32).tiny)
    fitted = KMeans(num_clusters, n_init=NUM_STARTS, random_state=seed).fit(unit)
    sizes = np.bincount(fitted.labels_, minlength=num_clusters)
    rank = np.argsort(np.argsort(-sizes, kind="stable"), kind="stable")
    distances = np.linalg.norm(unit - fitted.cluster_centers_[fitted.labels_], axis=1)
    return rank[fitted.labels_].astype(np.int64), distances.astype(np.float32)


def members(clusters: IntArray, distances: FloatArray, num_members: int) -> list[list[int]]:
    """Per cluster the places of its videos nearest to the centre, nearest first."""
    by_cluster = []
    for cluster in range(int(clusters.max()) + 1):
        places = np.flatnonzero(clusters == cluster)
        order = np.argsort(distances[places], kind="stable")
        by_cluster.append(places[order][:num_members].tolist())
    return by_cluster
