"""Fisher vectors and the mixture fit."""

import tracemalloc
import warnings
from functools import cache, partial

import numpy as np
from skimage.feature import fisher_vector as skimage_fisher_vector
from sklearn.exceptions import ConvergenceWarning
from sklearn.mixture import GaussianMixture
from threadpoolctl import threadpool_limits

from pipelines.settings.motion import GmmConfig
from pipelines.trajectories.encode_fisher import fisher_vector
from pipelines.trajectories.mixture import DiagonalMixture, MixtureStatistics, maximise
from tests.benchmarks.contest import Contest, benchmark, rate, seconds

# The paper's components, and the axes that PCA keeps of real trajectories.
NUM_COMPONENTS, NUM_AXES, NUM_ROWS = 256, 138, 20_000
SCIKIT_LEARN = "scikit-learn, float64, equal start"


@cache
def sample():
    """Descriptors, the same in float64, and a mixture to start from."""
    rng = np.random.default_rng(0)
    middles = rng.normal(size=(NUM_COMPONENTS, NUM_AXES))
    rows = middles[rng.integers(NUM_COMPONENTS, size=NUM_ROWS)]
    rows = (rows + rng.normal(size=rows.shape)).astype(np.float32)
    means = rows[rng.choice(NUM_ROWS, NUM_COMPONENTS, replace=False)].astype(np.float64)
    weights = np.full(NUM_COMPONENTS, 1 / NUM_COMPONENTS)
    start = DiagonalMixture(weights, means, np.full_like(means, 2.0))
    return rows, rows.astype(np.float64), start


@benchmark(
    f"Fisher vectors, {NUM_COMPONENTS} x {NUM_AXES}",
    unit="descriptors/s",
    peer="skimage.feature.fisher_vector",
    target=2.5,
)
def encoding():
    rows, wide, mixture = sample()
    peer = GaussianMixture(NUM_COMPONENTS, covariance_type="diag")
    peer.weights_, peer.means_ = mixture.weights, mixture.means
    peer.covariances_ = mixture.variances
    peer.precisions_cholesky_ = 1 / np.sqrt(mixture.variances)

    def ours():
        statistics = MixtureStatistics(mixture)
        statistics.add(rows)
        fisher_vector(statistics.finish(), mixture)

    return Contest(rate(ours, NUM_ROWS), rate(lambda: skimage_fisher_vector(wide, peer), NUM_ROWS))


def fit(num_iterations):
    rows, _, start = sample()
    maximise(rows, start, GmmConfig(NUM_COMPONENTS, 1, num_iterations, 0.0, 1e-6))


def peers_fit(num_iterations):
    """The same iterations from the same start."""
    _, wide, start = sample()
    mixture = GaussianMixture(
        NUM_COMPONENTS,
        covariance_type="diag",
        tol=0.0,
        max_iter=num_iterations,
        weights_init=start.weights,
        means_init=start.means,
        precisions_init=1 / start.variances,
        init_params="random",
    )
    with threadpool_limits(limits=1), warnings.catch_warnings():
        warnings.simplefilter("ignore", ConvergenceWarning)
        mixture.fit(wide)


@benchmark(f"an iteration of EM, {NUM_ROWS} descriptors", "s", peer=SCIKIT_LEARN, target=1.5)
def iteration():
    def measured(work):
        # What four more take, as scikit-learn also works before and after them.
        return (seconds(partial(work, 5)) - seconds(partial(work, 1))) / 4

    return Contest(partial(measured, fit), partial(measured, peers_fit), repetitions=3)


@benchmark(f"peak memory of EM, {NUM_ROWS} descriptors", "bytes", peer=SCIKIT_LEARN, target=10)
def fitting_memory():
    def peak(work):
        tracemalloc.start()
        work(1)
        _, found = tracemalloc.get_traced_memory()
        tracemalloc.stop()
        return found

    return Contest(partial(peak, fit), partial(peak, peers_fit), 3, has_warm_up=False)
