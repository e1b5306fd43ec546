import h5py
import numpy as np
import pytest
from sklearn.decomposition import PCA

from pipelines.features.trajectories.fit_encoder import ScatterAccumulator, read_encoder
from pipelines.features.trajectories.mixture import MixtureStatistics
from pipelines.features.trajectories.sample_descriptors import read_sample
from pipelines.io.errors import TooManySkippedError


def sampled(workspace, **changes):
    paths = [workspace.sample(shard, num_videos=10, **changes) for shard in workspace.shards]
    return np.concatenate([rows for path in paths for _, rows in read_sample(path)])


def test_axes_are_those_of_the_joint_sample(workspace):
    rows = sampled(workspace)
    peer = PCA(0.9, svd_solver="full").fit(rows.astype(np.float64))

    path = workspace.fit()
    axes, _ = read_encoder(path)

    assert len(axes.axes) == peer.n_components_ < 426
    np.testing.assert_allclose(axes.axes, peer.components_, atol=1e-4)
    with h5py.File(path) as stored:
        assert stored.attrs["num_descriptors"] == len(rows)
        assert stored.attrs["num_videos"] == 8


def test_without_hog_the_projection_is_a_pca_of_the_other_columns(workspace):
    rows = sampled(workspace)
    other_columns = np.delete(rows, np.arange(30, 126), axis=1).astype(np.float64)
    expected = PCA(0.9, svd_solver="full").fit_transform(other_columns)

    axes, _ = read_encoder(workspace.fit(include_hog=False))

    np.testing.assert_allclose(axes.project(rows), expected, atol=1e-3)


def test_the_mixture_describes_the_projected_sample(workspace):
    rows = sampled(workspace)

    path = workspace.fit()
    axes, mixture = read_encoder(path)

    statistics = MixtureStatistics(mixture)
    statistics.add(axes.project(rows))
    sums = statistics.finish()
    assert mixture.means.shape[1] == len(axes.axes)
    with h5py.File(path) as stored:
        told = stored.attrs["log_likelihood"]
    assert sums.log_likelihood / sums.num_descriptors == pytest.approx(told, abs=0.01)
    np.testing.assert_allclose(sums.s0 / sums.num_descriptors, mixture.weights, atol=0.02)


def test_too_many_skipped_videos_stop_the_stage(workspace):
    sampled(workspace)

    with pytest.raises(TooManySkippedError, match="2 of 10 videos"):
        workspace.fit(limit=0.01)
    assert not (workspace.folder / "encoder.h5").exists()


def rows_of(num_rows=500, num_columns=12, seed=0, offset=0.0):
    rng = np.random.default_rng(seed)
    mixing = rng.normal(size=(num_columns, num_columns)) * np.geomspace(3, 0.01, num_columns)
    return (rng.normal(size=(num_rows, num_columns)) @ mixing.T + offset).astype(np.float32)


def fitted(variance, *batches):
    scatter = ScatterAccumulator(batches[0].shape[1])
    for batch in batches:
        scatter.add(batch)
    return scatter.finish(variance)


@pytest.mark.parametrize("variance", [0.3, 0.9, 0.999])
@pytest.mark.parametrize("offset", [0.0, 100.0])
def test_equals_scikit_learn_signs_included(variance, offset):
    rows = rows_of(offset=offset)
    peer = PCA(variance, svd_solver="full").fit(rows.astype(np.float64))

    found = fitted(variance, rows[:33], rows[33:])

    assert len(found.axes) == peer.n_components_
    np.testing.assert_allclose(found.axes, peer.components_, atol=1e-5)
    np.testing.assert_allclose(found.explained, peer.explained_variance_ratio_, rtol=1e-6)
    expected = peer.transform(rows.astype(np.float64))
    np.testing.assert_allclose(found.project(rows), expected, atol=1e-3)


def test_columns_without_variance_give_no_axis():
    rows = rows_of()
    rows[:, 3:] = 7.0

    assert len(fitted(1.0, rows).axes) == 3
