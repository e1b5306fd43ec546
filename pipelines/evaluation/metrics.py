"""Accuracy and recall in percent, and their confidence intervals for one model.

Shapes: V videos or queries, K classes.
"""

import math
from collections.abc import Sequence
from statistics import NormalDist, fmean
from typing import NamedTuple

import numpy as np

from pipelines.io.arrays import FloatArray

# Confidence level of all intervals.
LEVEL = 0.95
NORMAL_QUANTILE = NormalDist().inv_cdf((1 + LEVEL) / 2)


class Interval(NamedTuple):
    """Mean with its 95 % confidence interval; the bounds are None for a single value."""

    mean: float
    low: float | None
    high: float | None


def is_in_top_k(
    probabilities: FloatArray, classes: Sequence[str], labels: Sequence[str], k: int
) -> list[bool]:
    """Return whether each video's class is among its k most probable.

    `probabilities` is (V, K), with columns named by `classes`. Ties go to the earlier class, as in
    `argmax`. A label that is not in `classes` counts as an error.
    """
    best = np.argsort(-probabilities, axis=1, kind="stable")[:, :k]
    return (np.asarray(classes)[best] == np.asarray(labels)[:, None]).any(axis=1).tolist()


def is_recalled(
    neighbour_labels: Sequence[Sequence[str]], labels: Sequence[str], k: int
) -> list[bool]:
    """Return whether each query's class is among its first k neighbours."""
    pairs = zip(neighbour_labels, labels, strict=True)
    return [label in list(nearest)[:k] for nearest, label in pairs]


def recall_percent(
    neighbour_labels: Sequence[Sequence[str]], labels: Sequence[str], k: int
) -> float:
    """Return R@k in percent."""
    return 100.0 * fmean(is_recalled(neighbour_labels, labels, k))


def student_quantile(num_draws: int) -> float:
    """Return the Student's t quantile for a 95 % interval of the mean of at least two samples."""
    # SciPy is slow to import, and most commands don't need it.
    from scipy.special import stdtrit

    return float(stdtrit(num_draws - 1, (1 + LEVEL) / 2))


def wilson_interval(share: float, count: float) -> tuple[float, float]:
    """Return the 95 % Wilson score interval of a proportion observed in `count` > 0 trials.

    Unlike the normal approximation, it is reliable for small samples and proportions near 0 or 1.

    >>> low, high = wilson_interval(0.9, 10)
    >>> round(low, 2), round(high, 2)
    (0.6, 0.98)
    """
    z = NORMAL_QUANTILE
    centre = share + z * z / (2 * count)
    half = z * math.sqrt(share * (1 - share) / count + (z / (2 * count)) ** 2)
    scale = 1 + z * z / count
    return max(0.0, (centre - half) / scale), min(1.0, (centre + half) / scale)


class TestScore(NamedTuple):
    """Top-1 accuracy on the test clips, in percent."""

    top1: float
    low: float  # lower bound of the 95 % confidence interval
    high: float
    clips: int


def score_tests(right: Sequence[float], recordings: Sequence[str]) -> TestScore:
    """Return the accuracy with a Wilson interval that accounts for clustering by recording.

    Clips of one recording are correlated, so the interval uses the effective sample size from the
    cluster-robust variance. Give each clip of unknown origin its own recording id.
    """
    scores, accuracy = np.asarray(right), fmean(right)
    _, groups, sizes = np.unique(recordings, return_inverse=True, return_counts=True)
    count = float(len(scores))
    # The correlation within recordings can't be estimated at an accuracy of 0 or 1.
    if 1 < len(sizes) < count and 0 < accuracy < 1:
        deviations = np.bincount(groups, scores) - accuracy * sizes
        variance = len(sizes) / (len(sizes) - 1) * float(np.square(deviations).sum()) / count**2
        count = min(count, max(1.0, accuracy * (1 - accuracy) / max(variance, 1e-12)))
    low, high = wilson_interval(accuracy, count)
    return TestScore(100 * accuracy, 100 * low, 100 * high, len(scores))


def paired_difference(gains: Sequence[float], recordings: Sequence[str]) -> tuple[float, float]:
    """Return the 95 % interval in points of the mean of per-clip differences between -1 and 1.

    It is the wider of a cluster-robust t interval over recordings and a Wald interval over clips.
    The latter adds one disagreement (Agresti and Min 2005), so that it never has zero width.
    """
    deviations = np.asarray(gains) - (mean := fmean(gains))
    half = NORMAL_QUANTILE * math.sqrt(np.square(deviations).sum() + 1)
    sums = np.bincount(np.unique(recordings, return_inverse=True)[1], deviations)
    if len(sums) > 1:
        half = max(half, student_quantile(len(sums)) * math.sqrt(len(sums) * sums.var(ddof=1)))
    return 100 * max(-1, mean - half / len(gains)), 100 * min(1, mean + half / len(gains))


class Repeat(NamedTuple):
    """Identifier of one repeat of an experiment; `draw` numbers the random subset of labels."""

    split: str
    seed: int
    draw: int = 0
