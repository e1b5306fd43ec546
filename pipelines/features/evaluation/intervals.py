"""Confidence intervals and p-values of scores and paired gains (in percent), means and ICCs.

`estimate_share` estimates a proportion of test clips, events or seconds, and `estimate_gain` the
difference of two proportions. `Estimate.score_interval` and `gain_interval` give the intervals.
`docs/scripts/simulate_coverage.py` measures their coverage.

Shapes: P splits, S seeds, D draws of the labels, G recordings.
"""

import math
from collections.abc import Sequence
from statistics import NormalDist
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from pipelines.io.arrays import DoubleArray

# Confidence level of all intervals.
LEVEL = 0.95
NORMAL_QUANTILE = NormalDist().inv_cdf((1 + LEVEL) / 2)
MIN_P_VALUE = 1e-12


class Interval(NamedTuple):
    """Mean with its 95 % confidence interval; the bounds are None for a single value."""

    mean: float
    low: float | None
    high: float | None


class Estimate(NamedTuple):
    """A mean, with the variance that each random factor adds to it."""

    mean: float
    variances: Sequence[float]
    degrees_of_freedom: Sequence[float]
    # For a proportion: the numbers of trials (clips or events) and of recordings. Otherwise 0.
    num_trials: float = 0
    num_recordings: int = 0

    def half_width(self, alpha: float = 1 - LEVEL) -> float:
        """Add the factors' Student's t half-widths in quadrature (Banerjee's interval).

        Satterthwaite's approximation is narrower, but covers too rarely with two to four seeds.
        """
        if self.num_recordings == 1:  # A variance needs at least two recordings.
            return math.inf
        quantiles = _student_quantiles(self.degrees_of_freedom, alpha)
        return math.sqrt(np.square(quantiles) @ self.variances)

    def gain_interval(self) -> tuple[float, float]:
        if self.num_recordings == 1:
            return -100.0, 100.0
        half_width = self.half_width()
        return self.mean - half_width, self.mean + half_width

    def score_interval(self) -> tuple[float, float]:
        """Return a score's interval; for a proportion, Wilson's at the effective sample size.

        The effective size is derived from the variances. It is capped at the number of trials,
        since a few recordings can agree by chance, and is reduced for few degrees of freedom as in
        Korn and Graubard (1998).

        >>> four_recordings = estimate_share([20, 19, 17, 12], [20, 20, 20, 20], num_trials=80)
        >>> [round(bound) for bound in four_recordings.score_interval()]
        [37, 98]
        """
        if not self.num_trials:
            return self.gain_interval()
        if self.num_recordings == 1:
            return 0.0, 100.0
        share, sample_size = self.mean / 100, self.num_trials
        if self.num_recordings < self.num_trials:
            quantile = _student_quantiles([self.num_recordings - 1]).item()
            sample_size *= (NORMAL_QUANTILE / quantile) ** 2
        if 0 < share < 1 and (half_width := self.half_width() / 100):
            sample_size = min(
                sample_size, share * (1 - share) * (NORMAL_QUANTILE / half_width) ** 2
            )
        low, high = _wilson_interval(share, sample_size)
        return 100 * low, 100 * high

    def p_value(self) -> float:
        """Return the two-sided p-value of a zero mean: the alpha whose interval ends at zero."""
        from scipy.optimize import brentq

        def overlap(log_alpha: float) -> float:
            return self.half_width(math.exp(log_alpha)) - abs(self.mean)

        if overlap(0) >= 0:
            return 1.0
        if overlap(math.log(MIN_P_VALUE)) <= 0:
            return MIN_P_VALUE
        return math.exp(brentq(overlap, math.log(MIN_P_VALUE), 0))


def estimate_share(correct: ArrayLike, total: ArrayLike, num_trials: float) -> Estimate:
    """Estimate a proportion from its numerators and denominators, (G,) or (P, S, D, G)."""
    return _estimate_ratio(_linearise(correct, total), total, num_trials)


def estimate_gain(
    scored: tuple[ArrayLike, ArrayLike],
    baseline: tuple[ArrayLike, ArrayLike],
    num_trials: float,
    trial_variance: float,
) -> Estimate:
    """Estimate the paired difference of two proportions, each given as for `estimate_share`.

    A few recordings can agree by chance, so the variance is floored at `trial_variance`, its value
    if all clips or events were independent (as a fraction, not in percent). The recordings add at
    least the variance of one more discordant trial, as in Agresti and Min (2005).
    """
    values = _linearise(*scored) - _linearise(*baseline)
    one_trial = (100 / num_trials) ** 2
    gain = _estimate_ratio(values, scored[1], num_trials, 100**2 * trial_variance + one_trial)
    if gain.num_recordings == 1:
        return gain
    return gain._replace(variances=[*gain.variances[:-1], max(gain.variances[-1], one_trial)])


def _estimate_ratio(
    values: DoubleArray, total: ArrayLike, num_trials: float, min_variance: float = 0.0
) -> Estimate:
    """Estimate the mean of linearised scores, and allow for their skewness.

    A sample that misses the few hard recordings has both a high mean and a low variance. For a
    skewness of 1, the Edgeworth expansion of the t statistic widens its interval by about 1 / G.
    """
    num_effective = _effective_number(total)
    if values.shape[-1] < num_trials:
        values = values + (values - values.mean(axis=-1, keepdims=True)) / num_effective
    estimate = crossed_estimate(values, num_effective, min_variance)
    return estimate._replace(num_trials=num_trials, num_recordings=values.shape[-1])


def estimate_mean(values: DoubleArray, clusters: Sequence[str]) -> tuple[float, float, float]:
    """Return a mean with its cluster-robust t interval, whose bounds are NaN for one cluster.

    The variance is at least that of independent values.
    """
    mean, indices = float(values.mean()), np.unique(clusters, return_inverse=True)[1]
    if not indices.any():
        return mean, math.nan, math.nan
    sizes, min_variance = np.bincount(indices), float(values.var(ddof=1)) / len(values)
    by_cluster = _linearise(np.bincount(indices, values), sizes) / 100
    half_width = crossed_estimate(by_cluster, _effective_number(sizes), min_variance).half_width()
    return mean, mean - half_width, mean + half_width


def estimate_icc(ratings: DoubleArray, num_clusters: int = 0) -> tuple[float, float, float]:
    """Return ICC(A,1) of n targets by k raters, with the F interval of McGraw and Wong (1996).

    It is the two-way, absolute-agreement, single-rater ICC. Undefined values are NaN. If the
    targets are clustered, `num_clusters` replaces n in the degrees of freedom.
    """
    from scipy.special import fdtri

    n, k = ratings.shape
    if n < 2 or not np.ptp(ratings):
        return math.nan, math.nan, math.nan
    if not np.ptp(ratings, axis=1).any():
        return 1.0, 1.0, 1.0
    target_means, rater_means = ratings.mean(axis=1, keepdims=True), ratings.mean(axis=0)
    residuals = ratings - target_means - rater_means + ratings.mean()
    # The mean squares of a two-way ANOVA.
    targets, raters = k * target_means.var(ddof=1), n * rater_means.var(ddof=1)
    error = np.square(residuals).sum() / ((n - 1) * (k - 1))

    def icc_at(quantile: float) -> float:
        disagreement = k * raters + (k * n - k - n) * error
        value = n * (targets - quantile * error) / (quantile * disagreement + n * targets)
        return float(value) if np.isfinite(value) else math.nan

    with np.errstate(divide="ignore", invalid="ignore", over="ignore"):
        icc = icc_at(1.0)
        of_raters, of_error = k * icc * raters, (n * (1 + (k - 1) * icc) - k * icc) * error
        between = (num_clusters or n) - 1
        degrees = (k - 1) * (of_raters + of_error) ** 2 / (of_raters**2 + of_error**2 / between)
        upper, lower = fdtri(between, degrees, [(1 + LEVEL) / 2, (1 - LEVEL) / 2])
        return icc, icc_at(upper), icc_at(lower)


def _linearise(correct: ArrayLike, total: ArrayLike) -> DoubleArray:
    """Return linearised scores per recording (S, D, G), whose mean is the mean over splits.

    A score is a ratio of sums over recordings of unequal size, so it is linearised as for a
    cluster-robust variance. A large recording pulls the score towards its own, so residuals are
    scaled as in the cluster jackknife (CR3; MacKinnon, Nielsen and Webb, 2023). A recording that
    several splits test remains one observation.
    """
    correct, total = np.array(correct, float, ndmin=4), np.array(total, float, ndmin=4)
    mean_size = total.mean(axis=-1, keepdims=True)
    split_scores = (correct / mean_size).mean(axis=(1, 2, 3), keepdims=True)
    run_scores = correct.mean(axis=-1, keepdims=True) / mean_size
    leverage = total / total.sum(axis=-1, keepdims=True)
    scale = (1 - 1 / total.shape[-1]) / np.where(leverage < 1, 1 - leverage, 1)
    correction = (scale - 1) * (correct - run_scores * total)
    correction -= correction.mean(axis=-1, keepdims=True)
    residuals = correct - split_scores * total + correction
    return 100 * (split_scores + residuals / mean_size).mean(axis=0)


def _effective_number(total: ArrayLike) -> float:
    """Return Kish's effective number of recordings, from their sizes (G,) or (P, S, D, G)."""
    sizes = np.array(total, float, ndmin=4).sum(axis=(0, 1, 2))
    return float(sizes.sum() ** 2 / np.square(sizes).sum())


def crossed_estimate(
    values: DoubleArray, num_effective: float = math.inf, min_variance: float = 0.0
) -> Estimate:
    """Estimate the mean of values (S, D, G), whose three axes are crossed random effects.

    The variance components are those of an ANOVA; negative ones count as zero. An axis of length 1
    adds none, so with seeds alone this is Student's t interval. The recordings' component has the
    degrees of freedom of `num_effective` recordings, and raises the sum to `min_variance`.
    """

    def mean_square(*axes: int) -> float:
        """Return a factor's or interaction's mean square, divided by the number of values."""
        effects = values.mean(axis=tuple({0, 1, 2} - {*axes}), keepdims=True)
        for axis in axes:
            effects = effects - effects.mean(axis=axis, keepdims=True)
        degrees = math.prod(values.shape[axis] - 1 for axis in axes)
        return float(np.square(effects).mean()) / degrees if degrees else 0.0

    seed, draw, recording = range(3)
    # An interaction enters the mean square of each of its factors. To count it once, subtract it
    # from every factor but the first.
    interactions = (
        mean_square(seed, recording)
        + mean_square(draw, recording)
        - mean_square(seed, draw, recording)
    )
    variances = [mean_square(seed), max(mean_square(draw) - mean_square(seed, draw), 0.0)]
    variances.append(max(mean_square(recording) - interactions, min_variance - sum(variances), 0.0))
    sizes = *values.shape[:2], min(values.shape[recording], max(num_effective, 2))
    factors = [axis for axis in (seed, draw, recording) if values.shape[axis] > 1]
    return Estimate(
        float(values.mean()),
        [variances[axis] for axis in factors],
        [sizes[axis] - 1 for axis in factors],
    )


def _student_quantiles(
    degrees_of_freedom: Sequence[float], alpha: float = 1 - LEVEL
) -> DoubleArray:
    # SciPy is slow to import, and most commands don't need it.
    from scipy.special import stdtrit

    return -stdtrit(degrees_of_freedom, alpha / 2)


def _wilson_interval(share: float, sample_size: float) -> tuple[float, float]:
    """Return the Wilson score interval, which also holds for few trials and near 0 or 1.

    >>> [round(bound, 2) for bound in _wilson_interval(0.9, 10)]
    [0.6, 0.98]
    """
    z = NORMAL_QUANTILE
    centre = share + z * z / (2 * sample_size)
    half_width = z * math.sqrt(share * (1 - share) / sample_size + (z / (2 * sample_size)) ** 2)
    scale = 1 + z * z / sample_size
    return max(0.0, (centre - half_width) / scale), min(1.0, (centre + half_width) / scale)


def holm(p_values: Sequence[float]) -> list[float]:
    """Adjust p-values for multiple comparisons by Holm's step-down method.

    >>> holm([0.04, 0.01, 0.03])
    [0.06, 0.03, 0.06]
    """
    adjusted, largest = [*p_values], 0.0
    for rank, index in enumerate(np.argsort(p_values)):
        largest = max(largest, (len(p_values) - rank) * p_values[index])
        adjusted[index] = min(largest, 1.0)
    return adjusted
