import numpy as np
import pytest
from sklearn.cluster import kmeans_plusplus

from pipelines.features.clustering import kmeans, large_kmeans
from pipelines.features.clustering.kmeans import (
    assign,
    describe_clusterings,
    describe_clusters,
    fit_kmeans,
    grouped,
    initial_centres,
    members,
)
from pipelines.settings.clustering import KmeansConfig


@pytest.fixture(params=["sklearn", "torch"])
def backend(request, monkeypatch):
    if request.param == "torch":
        monkeypatch.setattr(kmeans, "LARGE", 0)
        monkeypatch.setattr(large_kmeans, "CHUNK_SIZE", 600)


def config(num_iterations, init):
    return KmeansConfig(num_iterations=num_iterations, init=init)


def blobs(num_units=300, num_features=5, num_blobs=6, seed=0, spread=0.3):
    rng = np.random.default_rng(seed)
    middles = rng.normal(scale=4.0, size=(num_blobs, num_features))
    which = rng.integers(num_blobs, size=num_units)
    noise = rng.normal(scale=spread, size=(num_units, num_features))
    return (middles[which] + noise).astype(np.float32), middles, which


def literal_lloyd(features, centres, num_iterations):
    """Lloyd's iterations by loops, in float64; no cluster may run empty."""
    centres = centres.astype(np.float64)
    for _ in range(num_iterations):
        labels = [
            min(range(len(centres)), key=lambda k: ((x - centres[k]) ** 2).sum()) for x in features
        ]
        centres = np.stack(
            [features[[label == k for label in labels]].mean(axis=0) for k in range(len(centres))]
        )
    inertia = sum(min(((x - c) ** 2).sum() for c in centres) for x in features)
    return centres, inertia


@pytest.mark.parametrize("init", ["k-means++", "random"])
@pytest.mark.parametrize("num_iterations", [1, 2, 5])
def test_equals_literal_lloyd_from_the_same_start(init, num_iterations, backend):
    features, _, _ = blobs(num_units=120, spread=2.0)
    start = initial_centres(features, 4, init, seed=3)

    found = fit_kmeans(features, 4, config(num_iterations, init), 3)

    centres, inertia = literal_lloyd(features.astype(np.float64), start, num_iterations)
    np.testing.assert_allclose(found.centres, centres, rtol=1e-4, atol=1e-4)
    assert found.inertia == pytest.approx(inertia, rel=1e-4)


def test_a_cluster_that_runs_empty_is_relocated(backend):
    # Ten of twelve rows are equal, so that this start has equal centres.
    features = np.array([[0.0]] * 10 + [[5.0], [9.0]], dtype=np.float32)

    start = initial_centres(features, 3, "random", seed=0)
    found = fit_kmeans(features, 3, config(20, "random"), 0)

    assert len(np.unique(start)) < 3
    assert sorted(found.centres[:, 0].tolist()) == pytest.approx([0, 5, 9], abs=1e-5)
    assert found.inertia == pytest.approx(0, abs=1e-9)


def test_restarts_keep_the_least_inertia(backend):
    features, _, _ = blobs(spread=1.0)

    found = [
        fit_kmeans(features, 12, config(3, "random"), 0, num_restarts=n).inertia
        for n in range(1, 6)
    ]

    assert found == sorted(found, reverse=True)
    assert found[-1] < found[0]


def test_reruns_are_identical_whatever_the_legacy_method(backend):
    features, _, _ = blobs(spread=2.0)
    original = features.copy()

    first, second = (
        fit_kmeans(features, 12, KmeansConfig(method=method), 0) for method in ("faiss", "sklearn")
    )

    np.testing.assert_array_equal(first.centres, second.centres)
    np.testing.assert_array_equal(features, original)


@pytest.mark.parametrize("offset", [0.0, 1e4])
def test_assignment_equals_all_distances(offset, monkeypatch):
    # Chunks that do not divide the rows; a large common offset must not cost precision.
    monkeypatch.setattr(kmeans, "CHUNK_ROWS", 7)
    rng = np.random.default_rng(0)
    features = (rng.normal(size=(50, 8)) + offset).astype(np.float32)
    centres = (rng.normal(size=(9, 8)) + offset).astype(np.float32)

    labels, distances = assign(features, centres)

    pairs = features[:, None].astype(np.float64) - centres[None].astype(np.float64)
    expected = np.linalg.norm(pairs, axis=2)
    np.testing.assert_array_equal(labels, expected.argmin(axis=1))
    np.testing.assert_allclose(distances, expected.min(axis=1), rtol=1e-2 if offset else 1e-5)


CLUSTERS = np.array([[0, 0, 0, 1, 1, 3], [2, 2, 2, 0, 0, 1], [0, 1, 0, 1, 0, 1]])
DISTANCES = np.arange(18, dtype=np.float32).reshape(3, 6)
LABELS = ["a", "a", "a", "b", "b", None]


def test_hand_counted_example():
    clusters = np.array([0, 0, 1, 1, 3, 3, 3, 3])
    distances = np.array([1, 3, 2, 4, 0, 0, 0, 0], np.float32)

    frame = describe_clusters(clusters, distances, 4, {"num_videos": 3})

    found = frame.groupby("measure")["value"].apply(list)
    assert found["size"] == [2, 2, 0, 4]
    np.testing.assert_allclose(found["mean_distance"], [2.0, 3.0, np.nan, 0.0])
    # Shares 1/4, 1/4, 1/2: 1.5 bits.
    assert found.drop(["size", "mean_distance"]).to_dict() == {
        "num_videos": [3],
        "num_empty": [1],
        "inertia": [1 + 9 + 4 + 16],
        "entropy_bits": [pytest.approx(1.5)],
        "min_size": [0],
        "median_size": [2],
        "max_size": [4],
    }


def literal_nmi(one, other):
    """Mutual information by the contingency table over the mean of both entropies."""
    joint = np.zeros((max(one) + 1, max(other) + 1))
    for i, j in zip(one, other, strict=True):
        joint[i, j] += 1 / len(one)
    rows, columns = joint.sum(axis=1), joint.sum(axis=0)
    entropies = [-sum(p * np.log(p) for p in side if p > 0) for side in (rows, columns)]
    mutual = sum(
        p * np.log(p / (rows[i] * columns[j])) for (i, j), p in np.ndenumerate(joint) if p > 0
    )
    return mutual / np.mean(entropies)


def value(frame, clustering, measure, cluster=-1):
    chosen = frame[
        (frame.clustering == clustering) & (frame.measure == measure) & (frame.cluster == cluster)
    ]
    return chosen["value"].item()


@pytest.fixture
def frame():
    return describe_clusterings(CLUSTERS, DISTANCES, 4, LABELS)


def test_nmi_by_hand(frame):
    assert value(frame, 0, "nmi_labels") == pytest.approx(1)
    expected = literal_nmi([0, 0, 0, 1, 1], CLUSTERS[2][:5])
    assert value(frame, 2, "nmi_labels") == pytest.approx(expected)
    # The second clustering is the first with other names.
    assert value(frame, 0, "nmi_clustering_1") == pytest.approx(1)
    expected = literal_nmi(CLUSTERS[0], CLUSTERS[2])
    assert value(frame, 0, "nmi_clustering_2") == pytest.approx(expected)
    assert value(frame, 2, "nmi_clustering_0") == pytest.approx(expected)


RNG = np.random.default_rng(0)
# Three directions in 8 dimensions, 8, 6 and 4 videos; lengths differ and must not matter.
SIZES = (8, 6, 4)
DIRECTION = np.repeat(np.arange(3), SIZES)
FEATURES = np.eye(3, 8)[DIRECTION] + RNG.normal(0, 0.05, (18, 8))
FEATURES = (FEATURES * RNG.uniform(0.1, 10, (18, 1))).astype(np.float32)


def test_directions_are_found_the_largest_first():
    clusters, distances = grouped(FEATURES, 3, seed=0)

    assert clusters.tolist() == DIRECTION.tolist()
    unit = FEATURES / np.linalg.norm(FEATURES, axis=1, keepdims=True)
    centres = np.stack([unit[clusters == k].mean(axis=0) for k in range(3)])
    np.testing.assert_allclose(
        distances,
        [np.linalg.norm(u - centres[k]) for u, k in zip(unit, clusters, strict=True)],
        atol=1e-6,
    )


def test_members_stand_nearest_first():
    found = members(np.array([0, 1, 0, 0]), np.array([0.3, 0.5, 0.1, 0.2], np.float32), 2)

    assert found == [[2, 3], [1]]


@pytest.mark.parametrize("seed", range(3))
def test_large_problems_start_from_the_centres_of_scikit_learn(seed):
    features = np.random.default_rng(seed).normal(size=(500, 6)).astype(np.float32)

    indices = large_kmeans.plus_plus(features, 20, seed)

    np.testing.assert_array_equal(indices, kmeans_plusplus(features, 20, random_state=seed)[1])
