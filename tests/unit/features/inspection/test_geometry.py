"""Neighbours, outliers, clusters and the map, on vectors with a known structure."""

import numpy as np
import pytest
from sklearn.preprocessing import normalize

from pipelines.features.inspection import geometry


def blobs(num_blobs, size, seed=0):
    rng = np.random.default_rng(seed)
    centres = np.repeat(rng.normal(size=(num_blobs, 32)), size, axis=0)
    return normalize(centres + 0.2 * rng.normal(size=centres.shape)).astype(np.float32)


@pytest.mark.parametrize("cell_size", [300, 3])
def test_neighbours_are_those_of_a_full_search(monkeypatch, cell_size):
    monkeypatch.setattr(geometry, "CELL_SIZE", cell_size)
    vectors = blobs(10, 12)
    scores = vectors @ vectors.T
    scores[np.diag_indices(120)] = -np.inf
    expected = -np.sort(-scores, axis=1)[:, :3]

    indices, similarities = geometry.nearest_neighbours(vectors, 3)

    is_close = expected > 0.9  # Far neighbours may be in cells that are not searched.
    assert is_close.mean() > 0.8
    np.testing.assert_allclose(similarities[is_close], expected[is_close], atol=1e-5)
    pointed_at = np.take_along_axis(scores, indices, axis=1)
    np.testing.assert_allclose(pointed_at[is_close], expected[is_close], atol=1e-5)


def test_five_similar_outliers_do_not_hide_each_other_among_varied_videos():
    varied = normalize(np.random.default_rng(0).normal(size=(120, 32)) + 1)
    outliers = normalize(blobs(1, 5, seed=1) * 0.1 + np.where(np.arange(32) < 21, 1, -1))

    scores = geometry.outlier_scores(np.vstack([outliers, varied]).astype(np.float32))

    assert sorted(np.argsort(-scores)[:5]) == [*range(5)]


@pytest.mark.parametrize("num_inliers", [2, 3, 4, 11])
def test_an_outlier_among_few_videos_does_not_raise_the_other_scores(num_inliers):
    scores = geometry.outlier_scores(np.vstack([blobs(1, 1, seed=1), blobs(1, num_inliers)]))

    assert scores[0] > 5 * scores[1:].max()
    assert geometry.outlier_scores(blobs(1, 1)).tolist() == [0]


@pytest.mark.parametrize("num_blobs", [2, 5])
def test_the_number_of_clusters_is_that_of_the_blobs(num_blobs):
    components = geometry.principal_components(blobs(num_blobs, 10))

    assert geometry.best_num_clusters(components) == num_blobs


@pytest.mark.slow
def test_videos_outside_the_sample_are_placed_among_their_kind(monkeypatch):
    monkeypatch.setattr(geometry.sample, "__defaults__", (45,))

    points = geometry.map_positions(geometry.principal_components(blobs(3, 40)))

    centres = points.reshape(3, 40, 2).mean(axis=1)
    nearest = np.linalg.norm(points[:, None] - centres, axis=2).argmin(axis=1)
    assert nearest.tolist() == np.repeat(range(3), 40).tolist()
    assert 0 <= points.min() < points.max() <= 1
