"""Accuracy and recall in percent, of one model.

Shapes: V videos or queries, K classes.
"""

from collections.abc import Sequence
from statistics import fmean
from typing import NamedTuple

import numpy as np

from pipelines.features.evaluation.intervals import estimate_gain, estimate_share
from pipelines.io.arrays import DoubleArray, FloatArray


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
    return 100.0 * fmean(is_recalled(neighbour_labels, labels, k))


class TestScore(NamedTuple):
    """Top-1 accuracy on the test clips, in percent."""

    top1: float
    low: float  # lower bound of the 95 % confidence interval
    high: float
    clips: int
    groups: int  # The number of independent units behind the interval.


def score_tests(right: Sequence[float], recordings: Sequence[str]) -> TestScore:
    """Return the accuracy with its cluster-robust interval; `recordings` has one id per clip."""
    accuracy = estimate_share(*_sum_by_recording(right, recordings), len(right))
    accuracy = accuracy._replace(mean=100 * fmean(right))  # without rounding errors
    return TestScore(accuracy.mean, *accuracy.score_interval(), len(right), len({*recordings}))


def paired_difference(gains: Sequence[float], recordings: Sequence[str]) -> tuple[float, float]:
    """Return the 95 % interval, in percentage points, of the mean of per-clip gains in [-1, 1]."""
    sums, sizes = _sum_by_recording(gains, recordings)
    no_gains = np.zeros_like(sums), sizes
    gain = estimate_gain((sums, sizes), no_gains, len(gains), float(np.var(gains)) / len(gains))
    low, high = gain.gain_interval()
    return max(low, -100.0), min(high, 100.0)


def _sum_by_recording(
    values: Sequence[float], recordings: Sequence[str]
) -> tuple[DoubleArray, DoubleArray]:
    _, indices, sizes = np.unique(recordings, return_inverse=True, return_counts=True)
    return np.bincount(indices, values).astype(float), sizes.astype(float)


class Repeat(NamedTuple):
    """Identifier of one repeat of an experiment; `draw` numbers the random subset of labels."""

    split: str
    seed: int
    draw: int = 0
