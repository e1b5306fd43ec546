"""Gaussian mixture with diagonal covariances: streaming sufficient statistics and EM.

Shapes: N descriptors, D dimensions, K components.

EM and Fisher vectors use the same statistics of the posteriors p = p(k|x): s0 = sum p, s1 = sum p x
and s2 = sum p x^2. Matrix products run in float32 on `CHUNK_ROWS` descriptors at a time and are
accumulated in float64, so memory is independent of N. Descriptors should be centred (as after PCA),
or x^2 loses precision.

EM is initialised by K-means on a bounded subsample. From the same initialisation it matches
scikit-learn's diagonal `GaussianMixture`, except that variances are floored rather than increased
by `reg_covar`.
"""

import logging
import warnings
from collections.abc import Callable
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
from sklearn.cluster import KMeans
from sklearn.exceptions import ConvergenceWarning
from threadpoolctl import threadpool_limits  # type: ignore[import-untyped]

from pipelines.io.arrays import DoubleArray, FloatArray, fill_buffer
from pipelines.io.errors import PipelineError
from pipelines.settings.motion import GmmConfig

# Descriptors per E-step chunk: with 256 components, the 1 MB of posteriors stays in the CPU cache.
CHUNK_ROWS = 1024
# K-means initialisation: samples per component, and iterations.
START_ROWS = 256
START_ITERATIONS = 10
# A component whose posteriors sum to less than this counts as empty.
MIN_COUNT = 1.0

log = logging.getLogger(__name__)


@dataclass(frozen=True)
class DiagonalMixture:
    weights: DoubleArray  # (K,), positive, sum 1
    means: DoubleArray  # (K, D)
    variances: DoubleArray  # (K, D), positive

    def __post_init__(self) -> None:
        if not ((self.weights > 0).all() and (self.variances > 0).all()):
            raise ValueError("weights and variances must be positive and finite")


class Sums(NamedTuple):
    """Sufficient statistics of N descriptors."""

    num_descriptors: int
    s0: DoubleArray  # Sum of the posteriors, (K,).
    s1: DoubleArray  # Sum of the posteriors times x, (K, D).
    s2: DoubleArray  # Sum of the posteriors times x squared, (K, D).
    log_likelihood: float  # Sum of log p(x) over the descriptors.


class MixtureStatistics:
    """Accumulator of a mixture's sufficient statistics (the E-step)."""

    def __init__(self, mixture: DiagonalMixture) -> None:
        fill_buffer(np.matmul)
        precisions = 1.0 / mixture.variances
        constants = (
            np.log(mixture.weights)
            - 0.5 * np.log(2 * np.pi * mixture.variances).sum(axis=1)
            - 0.5 * (mixture.means**2 * precisions).sum(axis=1)
        )
        # Shape (2D, K): log p(x, k) = [x, x^2] @ weights + constants.
        self._weights = np.concatenate(
            [mixture.means * precisions, -0.5 * precisions], axis=1
        ).T.astype(np.float32)
        self._constants = constants.astype(np.float32)
        num_components, num_dimensions = mixture.means.shape
        self._terms = np.empty((CHUNK_ROWS, 2 * num_dimensions), np.float32)
        self._joint = np.empty((CHUNK_ROWS, num_components), np.float32)
        self._count = 0
        self._s0 = np.zeros(num_components)
        self._s12 = np.zeros((num_components, 2 * num_dimensions))
        self._log_likelihood = 0.0
        self.least_likely: list[tuple[float, FloatArray]] = []

    def add(self, descriptors: FloatArray) -> None:
        """Accumulate the sufficient statistics of finite descriptors (N, D)."""
        # `_add_chunk` reports overflow with a clearer message.
        with np.errstate(over="ignore", invalid="ignore"):
            for start in range(0, len(descriptors), CHUNK_ROWS):
                self._add_chunk(descriptors[start : start + CHUNK_ROWS])

    def finish(self) -> Sums:
        num_dimensions = self._weights.shape[0] // 2
        s1, s2 = self._s12[:, :num_dimensions], self._s12[:, num_dimensions:]
        return Sums(self._count, self._s0, s1, s2, self._log_likelihood)

    def _add_chunk(self, chunk: FloatArray) -> None:
        size, num_dimensions = chunk.shape
        terms, joint = self._terms[:size], self._joint[:size]
        terms[:, :num_dimensions] = chunk
        np.multiply(chunk, chunk, out=terms[:, num_dimensions:])
        np.matmul(terms, self._weights, out=joint)
        joint += self._constants
        largest = joint.max(axis=1)
        if not np.isfinite(largest).all():
            raise ValueError("descriptors have NaN, infinite or far too large values")
        joint -= largest[:, None]
        np.exp(joint, out=joint)
        totals = joint.sum(axis=1)
        joint *= (1 / totals)[:, None]
        self._count += size
        self._s0 += joint.sum(axis=0, dtype=np.float64)
        self._s12 += joint.T @ terms
        log_likelihoods = largest.astype(np.float64) + np.log(totals)
        self._log_likelihood += float(log_likelihoods.sum())
        worst = int(log_likelihoods.argmin())
        self.least_likely.append((float(log_likelihoods[worst]), chunk[worst].copy()))


@dataclass(frozen=True)
class MixtureFit:
    mixture: DiagonalMixture
    log_likelihood: float  # mean log p(x) per descriptor, before the last M-step
    num_iterations: int
    has_converged: bool


def fit_mixture(
    descriptors: FloatArray, config: GmmConfig, seed: int, report: Callable[[], None] = lambda: None
) -> MixtureFit:
    """Run EM `num_restarts` times and keep the highest likelihood; call `report` per iteration."""
    if len(descriptors) < config.num_components:
        raise PipelineError(
            f"cannot fit {config.num_components} components to {len(descriptors)} descriptors; "
            "lower num_components or sample more videos"
        )
    fits = []
    for restart in range(config.num_restarts):
        rng = np.random.default_rng([seed, restart])
        start = initial_mixture(descriptors, config, rng)
        fits.append(maximise(descriptors, start, config, report))
        summary = f"{fits[-1].log_likelihood:.6g} after {fits[-1].num_iterations} iterations"
        log.info(f"start {restart}: log-likelihood {summary}")
    return max(fits, key=lambda fit: fit.log_likelihood)


def initial_mixture(
    descriptors: FloatArray, config: GmmConfig, rng: np.random.Generator
) -> DiagonalMixture:
    """Initialise a mixture by K-means (k-means++) on at most `START_ROWS` rows per component."""
    size = min(len(descriptors), START_ROWS * config.num_components)
    rows = descriptors[np.sort(rng.choice(len(descriptors), size, replace=False))]
    with threadpool_limits(limits=1), warnings.catch_warnings():
        # With fewer distinct rows than components, the empty ones are reinitialised below.
        warnings.simplefilter("ignore", ConvergenceWarning)
        labels = KMeans(
            config.num_components,
            n_init=1,
            max_iter=START_ITERATIONS,
            random_state=int(rng.integers(2**31)),
        ).fit_predict(rows)
    order = np.argsort(labels, kind="stable")
    groups = np.split(rows[order], np.cumsum(np.bincount(labels))[:-1])
    groups += [rows[:0]] * (config.num_components - len(groups))
    s0 = np.array([len(group) for group in groups], np.float64)
    s1 = np.stack([group.sum(axis=0, dtype=np.float64) for group in groups])
    s2 = np.stack([np.square(group.astype(np.float64)).sum(axis=0) for group in groups])
    spare = rows[rng.choice(size, config.num_components, replace=False)]
    return _updated(Sums(size, s0, s1, s2, 0.0), list(spare), config.variance_floor)[0]


def maximise(
    descriptors: FloatArray,
    start: DiagonalMixture,
    config: GmmConfig,
    report: Callable[[], None] = lambda: None,
) -> MixtureFit:
    """Run EM from `start` until the log-likelihood converges; see `fit_mixture`."""
    mixture, previous = start, -np.inf
    for iteration in range(1, config.num_iterations + 1):
        statistics = MixtureStatistics(mixture)
        statistics.add(descriptors)
        sums = statistics.finish()
        likelihood = sums.log_likelihood / sums.num_descriptors
        spare = [row for _, row in sorted(statistics.least_likely, key=lambda pair: pair[0])]
        mixture, num_reinitialised = _updated(sums, spare, config.variance_floor)
        report()
        if not num_reinitialised and abs(likelihood - previous) < config.tolerance:
            return MixtureFit(mixture, likelihood, iteration, True)
        previous = likelihood
    return MixtureFit(mixture, previous, config.num_iterations, False)


def _updated(
    sums: Sums, spare: list[FloatArray], variance_floor: float
) -> tuple[DiagonalMixture, int]:
    """Run the M-step. Move empty components to `spare` descriptors, and also return how many."""
    empty = np.flatnonzero(sums.s0 < MIN_COUNT)
    counts = np.maximum(sums.s0, MIN_COUNT)[:, None]
    means = sums.s1 / counts
    variances = sums.s2 / counts - means**2
    weights = sums.s0 / sums.num_descriptors
    global_mean = sums.s1.sum(axis=0) / sums.num_descriptors
    global_variance = sums.s2.sum(axis=0) / sums.num_descriptors - global_mean**2
    for component, row in zip(empty, spare, strict=False):
        means[component] = row
        variances[component] = global_variance
        weights[component] = 1 / len(weights)
    weights = np.maximum(weights, np.finfo(np.float32).tiny)
    floored = np.maximum(variances, variance_floor)
    return DiagonalMixture(weights / weights.sum(), means, floored), min(len(empty), len(spare))
