"""Scores, and means, spreads and gaps of runs; every share is in percent.

V videos or queries, K classes.
"""

import math
from collections.abc import Mapping, Sequence
from statistics import NormalDist, fmean, stdev
from typing import NamedTuple

import numpy as np

from pipelines.io.arrays import FloatArray

# Probability that an interval covers the true value.
LEVEL = 0.95
NORMAL_QUANTILE = NormalDist().inv_cdf((1 + LEVEL) / 2)


class Interval(NamedTuple):
    """A mean and the ends of its 95 % confidence interval, None for one value."""

    mean: float
    low: float | None
    high: float | None


def top_k_percent(
    probabilities: FloatArray, classes: Sequence[str], labels: Sequence[str], k: int
) -> float:
    """Share of videos whose class is among the k most probable ones.

    Of equally probable classes the earlier one counts as more probable, as in `argmax`.

    `probabilities` are (V, K), `classes` their K names; a label that is none of them is never
    found.
    """
    best = np.argsort(-probabilities, axis=1, kind="stable")[:, :k]
    right = (np.asarray(classes)[best] == np.asarray(labels)[:, None]).any(axis=1)
    return 100.0 * float(right.mean())


def recall_percent(
    neighbour_labels: Sequence[Sequence[str]], labels: Sequence[str], k: int
) -> float:
    """R@k: share of queries with one of their class among the k nearest, which come first."""
    pairs = zip(neighbour_labels, labels, strict=True)
    return 100.0 * fmean(label in list(nearest)[:k] for nearest, label in pairs)


def student_quantile(num_draws: int) -> float:
    """How many standard errors the interval of the mean of two or more draws reaches."""
    # SciPy is slow to import, and most commands don't need it.
    from scipy.special import stdtrit

    return float(stdtrit(num_draws - 1, (1 + LEVEL) / 2))


def confidence_interval(values: Sequence[float]) -> Interval:
    """Student's t interval of the mean over draws, one value each."""
    mean = float(np.mean(values))
    if len(values) == 1:
        return Interval(mean, None, None)
    half = student_quantile(len(values)) * float(np.std(values, ddof=1)) / math.sqrt(len(values))
    return Interval(mean, mean - half, mean + half)


def wilson_interval(share: float, count: float) -> tuple[float, float]:
    """Wilson's 95 % interval of a share: honest for few clips and for shares near 0 and 1.

    >>> low, high = wilson_interval(0.9, 10)
    >>> round(low, 2), round(high, 2)
    (0.6, 0.98)

    It was found in `count` independent trials, at least one.
    """
    z = NORMAL_QUANTILE
    centre = share + z * z / (2 * count)
    half = z * math.sqrt(share * (1 - share) / count + (z / (2 * count)) ** 2)
    scale = 1 + z * z / count
    return max(0.0, (centre - half) / scale), min(1.0, (centre + half) / scale)


class TestScore(NamedTuple):
    """How many test clips a method is right about, in percent."""

    top1: float
    low: float  # ends of the 95 % interval
    high: float
    clips: int


def score_tests(right: Sequence[float], recordings: Sequence[str]) -> TestScore:
    """The share of clips that are classified rightly, with Wilson's interval.

    Clips of one recording are alike, so they count for fewer than they are: for as many independent
    clips as would make the share as uncertain as it is from recording to recording. A clip whose
    recording is not known has one of its own.
    """
    scores, share = np.asarray(right), fmean(right)
    _, places, sizes = np.unique(recordings, return_inverse=True, return_counts=True)
    count = float(len(scores))
    # Where all are right, nothing tells how alike they are.
    if 1 < len(sizes) < count and 0 < share < 1:
        deviations = np.bincount(places, scores) - share * sizes
        variance = len(sizes) / (len(sizes) - 1) * float(np.square(deviations).sum()) / count**2
        count = min(count, max(1.0, share * (1 - share) / max(variance, 1e-12)))
    low, high = wilson_interval(share, count)
    return TestScore(100 * share, 100 * low, 100 * high, len(scores))


class Repeat(NamedTuple):
    """Which run of a row; `draw` is that of the labels that it knows."""

    split: str
    seed: int
    draw: int = 0


Values = Mapping[Repeat, float]


class Summary(NamedTuple):
    mean: float  # over splits of the mean over seeds and draws
    # Sample standard deviation over splits, or over seeds and draws where there is one split; None
    # for a single value.
    std: float | None
    # Ends of the mean's 95 % interval over seeds and draws (Student's t): how far others would move
    # it, not other splits or videos. None where nothing was repeated.
    low: float | None
    high: float | None
    num_splits: int  # behind the mean
    num_seeds: int  # of each split and draw
    num_draws: int  # of each split


def summarise(values: Values) -> Summary:
    if not values:
        raise ValueError("expected at least one run, found none")
    repeats: dict[str, list[tuple[int, int]]] = {}
    for split, *repeat in sorted(values):
        repeats.setdefault(split, []).append((repeat[0], repeat[1]))
    first_repeats = next(iter(repeats.values()))
    if any(split_repeats != first_repeats for split_repeats in repeats.values()):
        raise ValueError(f"expected the same seeds and draws for every split, found {repeats}")
    of_split = [
        fmean(values[Repeat(split, *repeat)] for repeat in first_repeats) for split in repeats
    ]
    spread = of_split if len(of_split) > 1 else list(values.values())
    of_repeat = [
        fmean(values[Repeat(split, *repeat)] for split in repeats) for repeat in first_repeats
    ]
    mean, low, high = confidence_interval(of_repeat)
    return Summary(
        mean=mean,
        std=stdev(spread) if len(spread) > 1 else None,
        low=low,
        high=high,
        num_splits=len(of_split),
        num_seeds=len({seed for seed, _ in first_repeats}),
        num_draws=len({draw for _, draw in first_repeats}),
    )


def paired_gap(top1: Values, base: Values) -> Interval:
    """How far a row stands above another one on the same splits and seeds, in points.

    The gap of a seed is the mean over splits of the differences; the 95 % interval is Student's t
    over the seeds' gaps, which says how far another draw of seeds would move it, not another draw
    of videos.
    """
    if not top1 or top1.keys() != base.keys():
        raise ValueError(
            f"expected the same splits and seeds, found {sorted(top1)} and {sorted(base)}"
        )
    seeds = sorted({run.seed for run in top1})
    gaps = [
        fmean(top1[run] - base[run] for run in sorted(top1) if run.seed == seed) for seed in seeds
    ]
    return confidence_interval(gaps)
