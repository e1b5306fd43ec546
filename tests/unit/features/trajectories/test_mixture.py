import numpy as np
import pytest
from sklearn.mixture import GaussianMixture

from pipelines.features.trajectories import mixture as module
from pipelines.features.trajectories.mixture import (
    DiagonalMixture,
    MixtureStatistics,
    fit_mixture,
    initial_mixture,
    maximise,
)
from pipelines.settings.motion import GmmConfig

CONFIG = GmmConfig(4, 2, 200, 1e-4, 1e-6)


def random_mixture(num_components=5, num_dimensions=4, seed=0):
    rng = np.random.default_rng(seed)
    weights = rng.random(num_components) + 0.2
    means = rng.normal(size=(num_components, num_dimensions))
    variances = rng.random((num_components, num_dimensions)) + 0.3
    return DiagonalMixture(weights / weights.sum(), means, variances)


def random_rows(num_rows=300, num_dimensions=4, seed=1):
    rng = np.random.default_rng(seed)
    return (1.5 * rng.normal(size=(num_rows, num_dimensions))).astype(np.float32)


def sums_of(mixture, *batches):
    statistics = MixtureStatistics(mixture)
    for batch in batches:
        statistics.add(batch)
    return statistics.finish()


def literal_sums(mixture, rows):
    """By loops over descriptors and components, in float64."""
    s0, s1, s2 = np.zeros(len(mixture.weights)), *np.zeros((2, *mixture.means.shape))
    total = 0.0
    for x in rows.astype(np.float64):
        joint = np.array(
            [
                w * np.prod(np.exp(-0.5 * (x - m) ** 2 / v) / np.sqrt(2 * np.pi * v))
                for w, m, v in zip(mixture.weights, mixture.means, mixture.variances, strict=True)
            ]
        )
        total += np.log(joint.sum())
        for k, p in enumerate(joint / joint.sum()):
            s0[k] += p
            s1[k] += p * x
            s2[k] += p * x**2
    return s0, s1, s2, total


@pytest.mark.parametrize("first", [1, 100, 299])
def test_equals_loops_in_chunks_and_batches(first, monkeypatch):
    monkeypatch.setattr(module, "CHUNK_ROWS", 64)
    mixture, rows = random_mixture(), random_rows()

    found = sums_of(mixture, rows[:first], rows[first:])

    s0, s1, s2, total = literal_sums(mixture, rows)
    np.testing.assert_allclose(found.s0, s0, rtol=1e-5)
    np.testing.assert_allclose(found.s1, s1, rtol=1e-5, atol=1e-4)
    np.testing.assert_allclose(found.s2, s2, rtol=1e-5, atol=1e-4)
    assert found.log_likelihood == pytest.approx(total, rel=1e-6)
    assert found.num_descriptors == 300


def test_a_descriptor_far_from_every_component_has_posteriors():
    found = sums_of(random_mixture(), np.full((1, 4), 1e4, np.float32))

    assert found.s0.sum() == pytest.approx(1)


@pytest.mark.parametrize("value", [np.nan, np.inf, -np.inf, 1e30])
def test_values_that_are_not_finite_are_refused(value):
    rows = random_rows()
    rows[5, 2] = value

    with pytest.raises(ValueError, match="NaN, infinite or far too large"):
        sums_of(random_mixture(), rows)


def planted(num_rows=4000, num_dimensions=6, seed=0, spread=3.0):
    rng = np.random.default_rng(seed)
    means = spread * rng.normal(size=(4, num_dimensions))
    deviations = 0.5 + rng.random((4, num_dimensions))
    weights = np.array([0.1, 0.2, 0.3, 0.4])
    which = rng.choice(4, num_rows, p=weights)
    rows = means[which] + deviations[which] * rng.normal(size=(num_rows, num_dimensions))
    return rows.astype(np.float32), DiagonalMixture(weights, means, deviations**2)


def peer_fit(rows, start, config):
    """scikit-learn in float64 from the same start."""
    return GaussianMixture(
        len(start.weights),
        covariance_type="diag",
        max_iter=config.num_iterations,
        tol=config.tolerance,
        reg_covar=config.variance_floor,
        weights_init=start.weights,
        means_init=start.means,
        precisions_init=1 / start.variances,
    ).fit(rows.astype(np.float64))


@pytest.mark.slow
@pytest.mark.parametrize("num_iterations", [1, 3, 200])
@pytest.mark.parametrize("spread", [1.0, 3.0])
@pytest.mark.filterwarnings("ignore::sklearn.exceptions.ConvergenceWarning")
def test_equals_scikit_learn_from_the_same_start(num_iterations, spread):
    rows, _ = planted(spread=spread)
    config = GmmConfig(4, 1, num_iterations, 1e-4, 1e-6)
    start = initial_mixture(rows, config, np.random.default_rng(1))
    peer = peer_fit(rows, start, config)

    found = maximise(rows, start, config)

    assert found.log_likelihood == pytest.approx(peer.lower_bound_, rel=1e-5)
    assert abs(found.num_iterations - peer.n_iter_) <= 1
    assert found.has_converged == peer.converged_
    np.testing.assert_allclose(found.mixture.weights, peer.weights_, rtol=5e-3)
    np.testing.assert_allclose(found.mixture.means, peer.means_, atol=1e-2)
    np.testing.assert_allclose(found.mixture.variances, peer.covariances_, rtol=2e-2)


def test_restarts_keep_the_likeliest():
    rows, _ = planted(1000, spread=1.0)
    one = fit_mixture(rows, GmmConfig(4, 1, 50, 1e-4, 1e-6), seed=3)
    many = fit_mixture(rows, GmmConfig(4, 5, 50, 1e-4, 1e-6), seed=3)

    assert many.log_likelihood >= one.log_likelihood


def test_an_empty_component_is_placed_on_the_least_likely_descriptor():
    rows, truth = planted(3000)
    rows[0] = 60.0
    means = truth.means.copy()
    means[2] = -1e4
    start = DiagonalMixture(truth.weights, means, truth.variances)

    found = maximise(rows, start, GmmConfig(4, 1, 1, 1e-4, 1e-6))

    np.testing.assert_allclose(found.mixture.means[2], rows[0])
    assert found.mixture.weights[2] > 0.1
    assert not found.has_converged


def test_equal_descriptors_stand_at_the_variance_floor():
    rows = np.ones((50, 3), np.float32)

    found = fit_mixture(rows, GmmConfig(2, 1, 5, 1e-4, 1e-3), seed=0).mixture

    np.testing.assert_allclose(found.variances, 1e-3)
    np.testing.assert_allclose(found.means, 1.0, rtol=1e-5)
    assert found.weights.sum() == pytest.approx(1)
