"""Confidence intervals and p-values over seeds, draws of the labels and test recordings.

Shapes: S seeds, D draws, G recordings.
"""

import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from pipelines.evaluation.metrics import LEVEL, Interval

MIN_P_VALUE = 1e-12


class Estimate(NamedTuple):
    """A mean, with the variance that each random factor adds to it."""

    mean: float
    variances: Sequence[float]
    degrees_of_freedom: Sequence[int]

    def half_width(self, alpha: float = 1 - LEVEL) -> float:
        """Add the factors' Student's t half-widths in quadrature (Banerjee's interval).

        Satterthwaite's approximation is narrower, but covers too rarely with two to four seeds.
        """
        # SciPy is slow to import, and most commands don't need it.
        from scipy.special import stdtrit

        return math.sqrt(np.square(stdtrit(self.degrees_of_freedom, alpha / 2)) @ self.variances)

    def interval(self) -> Interval:
        if not self.variances:
            return Interval(self.mean, None, None)
        half = self.half_width()
        return Interval(self.mean, self.mean - half, self.mean + half)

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


def crossed_estimate(values: NDArray[np.float64], resolution: float = 0.0) -> Estimate:
    """Estimate the mean of values (S, D, G), whose three axes are crossed random effects.

    The variance components are those of an ANOVA; negative ones count as zero. An axis of length 1
    adds none, so with seeds alone this is Student's t interval.

    `resolution` is the change of the mean by one test video. It is the least standard error over
    recordings, so that a few videos which all agree prove nothing.
    """

    def mean_square(*axes: int) -> float:
        """Return the mean square of a factor or an interaction, over the number of values."""
        effects = values.mean(axis=tuple({0, 1, 2} - {*axes}), keepdims=True)
        for axis in axes:
            effects = effects - effects.mean(axis=axis, keepdims=True)
        degrees = math.prod(values.shape[axis] - 1 for axis in axes)
        return float(np.square(effects).mean()) / degrees if degrees else 0.0

    seed, draw, recording = range(3)
    # An interaction is part of the mean squares of all its factors. Count it with the first only.
    interactions = (
        mean_square(seed, recording)
        + mean_square(draw, recording)
        - mean_square(seed, draw, recording)
    )
    variances = (
        mean_square(seed),
        max(mean_square(draw) - mean_square(seed, draw), 0.0),
        max(mean_square(recording) - interactions, resolution**2),
    )
    factors = [axis for axis in (seed, draw, recording) if values.shape[axis] > 1]
    return Estimate(
        float(values.mean()),
        [variances[axis] for axis in factors],
        [values.shape[axis] - 1 for axis in factors],
    )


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
