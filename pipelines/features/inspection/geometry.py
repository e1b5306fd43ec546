"""Neighbours, outliers, clusters and a map of vectors, in about linear time.

Shapes: N videos, D dimensions, K neighbours.
"""

import numpy as np
from sklearn.cluster import MiniBatchKMeans
from sklearn.decomposition import PCA
from sklearn.metrics import silhouette_score
from sklearn.neighbors import KNeighborsRegressor
from sklearn.preprocessing import normalize

from pipelines.features.clustering.kmeans import grouped
from pipelines.features.clustering.tsne import tsne
from pipelines.io.arrays import FloatArray, IntArray

SEED = 0
# The index has a cell for each `CELL_SIZE` vectors, of which a query searches the nearest few.
CELL_SIZE, NUM_SEARCHED_CELLS, BLOCK_SIZE = 300, 16, 500
NUM_OUTLIER_NEIGHBOURS = 10  # Up to this many similar outliers don't hide each other.
NUM_COMPONENTS = 20
CLUSTER_COUNTS = (2, 3, 4, 5, 6, 8, 10, 12, 16, 20, 24)
NUM_SAMPLES = 1000  # for choosing the number of clusters, and for t-SNE


def sample(num_videos: int, size: int = NUM_SAMPLES) -> IntArray:
    """Return up to `size` random indices. A smaller sample is the start of a larger one."""
    return np.random.default_rng(SEED).permutation(num_videos)[:size]


def nearest_neighbours(vectors: FloatArray, num_neighbours: int) -> tuple[IntArray, FloatArray]:
    """Return the indices (N, K) of the vectors' neighbours, and their dot products.

    The search uses an inverted file index, and is exact for up to 4,800 vectors. If there are too
    few other vectors, the similarity is -inf.
    """
    indices = np.zeros((len(vectors), num_neighbours), np.int64)
    similarities = np.full(indices.shape, -np.inf, np.float32)
    num_cells = -(-len(vectors) // CELL_SIZE)
    quantiser = MiniBatchKMeans(num_cells, max_iter=2, random_state=SEED).fit(vectors)
    blocks = np.array_split(vectors, num_cells)
    cells = np.vstack([_largest(-quantiser.transform(part), NUM_SEARCHED_CELLS) for part in blocks])
    for cell in range(num_cells):
        members = np.flatnonzero(cells[:, 0] == cell)
        member_vectors = vectors[members]
        queries = np.flatnonzero((cells == cell).any(axis=1))
        for rows in np.split(queries, range(BLOCK_SIZE, len(queries), BLOCK_SIZE)):
            scores = vectors[rows] @ member_vectors.T
            scores[rows[:, None] == members] = -np.inf
            scores = np.hstack([similarities[rows], scores])
            candidates = np.hstack([indices[rows], np.tile(members, (len(rows), 1))])
            best = _largest(scores, num_neighbours)
            similarities[rows] = np.take_along_axis(scores, best, axis=1)
            indices[rows] = np.take_along_axis(candidates, best, axis=1)
    return indices, similarities


def _largest(scores: FloatArray, count: int) -> IntArray:
    """Return the columns of each row's largest scores, in descending order."""
    columns = np.argpartition(-scores, min(count, scores.shape[1]) - 1, axis=1)[:, :count]
    order = np.argsort(-np.take_along_axis(scores, columns, axis=1), axis=1)
    return np.take_along_axis(columns, order, axis=1)


def outlier_scores(vectors: FloatArray) -> FloatArray:
    """Return each vector's cosine distance to its k-th nearest neighbour."""
    k = min(NUM_OUTLIER_NEIGHBOURS, max(1, len(vectors) // 2))
    _, similarities = nearest_neighbours(vectors, k)
    return np.nan_to_num(1 - similarities[:, -1], posinf=0).clip(0)


def principal_components(vectors: FloatArray) -> FloatArray:
    """Return the centred vectors' leading principal components, at unit length."""
    training = vectors[sample(len(vectors), 5 * NUM_SAMPLES)]
    if not np.ptp(training, axis=0).any():
        return np.zeros((len(vectors), 2), np.float32)
    pca = PCA(min(NUM_COMPONENTS, *training.shape), random_state=SEED).fit(training)
    return normalize(pca.transform(vectors))


def best_num_clusters(components: FloatArray) -> int:
    """Return the number of clusters with the best mean silhouette on a sample."""
    samples = components[sample(len(components))]
    most = len(np.unique(samples, axis=0)) ** 0.5
    silhouettes = {
        count: silhouette_score(samples, grouped(samples, count, SEED)[0])
        for count in CLUSTER_COUNTS
        if count <= most
    }
    return max(silhouettes, key=silhouettes.__getitem__, default=1)


def map_positions(components: FloatArray) -> FloatArray:
    """Return points (N, 2) from 0 to 1: t-SNE of `sample`, and the rest beside neighbours."""
    if len(components) < 2:
        return np.full((len(components), 2), 0.5, np.float32)
    landmarks = sample(len(components))
    points = tsne(components[landmarks], SEED)
    points = (points - points.min(axis=0)) / np.ptp(points, axis=0).clip(1e-12)
    placer = KNeighborsRegressor(2, weights="distance").fit(components[landmarks], points)
    positions = placer.predict(components).astype(np.float32)
    positions[landmarks] = points
    return positions
