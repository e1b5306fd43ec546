"""Correct answers by run and test recording, from which all scores and gains of tables follow.

Shapes: S seeds, D draws of the labels, G recordings.
"""

from collections.abc import Mapping, Sequence
from statistics import fmean, stdev
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from pipelines.evaluation.intervals import Estimate, crossed_estimate
from pipelines.evaluation.metrics import NORMAL_QUANTILE, Interval, Repeat, wilson_interval

# Recording -> the numbers of correct and of all test videos; in retrieval, of queries.
RunCounts = Mapping[str, tuple[float, int]]
# The runs of one row, in one measure.
Counts = Mapping[Repeat, RunCounts]
# The only recording of a measure that is no share of the test videos, such as frame-mAP.
UNDIVIDED = "(all)"


def counted(is_correct: Sequence[bool], recordings: Sequence[str]) -> RunCounts:
    counts: dict[str, tuple[float, int]] = {}
    for is_hit, recording in zip(is_correct, recordings, strict=True):
        correct, total = counts.get(recording, (0, 0))
        counts[recording] = correct + is_hit, total + 1
    return counts


def undivided(score_percent: float) -> RunCounts:
    return {UNDIVIDED: (score_percent / 100, 1)}


def percents(counts: Counts, baseline: Counts | None = None) -> dict[Repeat, float]:
    """Return the score of each run, or its gain over a baseline that has the same repeats."""
    if baseline:
        baseline_scores = percents(baseline)
        return {run: score - baseline_scores[run] for run, score in percents(counts).items()}
    return {
        repeat: 100 * sum(correct for correct, _ in run.values()) / _num_tested(run)
        for repeat, run in counts.items()
    }


def recordings_of(*rows: Counts) -> list[str]:
    return sorted({recording for counts in rows for run in counts.values() for recording in run})


def estimate(counts: Counts, baseline: Counts | None = None) -> Estimate:
    """Estimate a row's score, or its gain over a baseline that has the same repeats."""
    recordings = recordings_of(counts, baseline or {})
    values = _linearised(counts, recordings)
    if baseline:
        values -= _linearised(baseline, recordings)
    crossed = crossed_estimate(values, resolution=100 / _num_videos(counts))
    # The same mean without the linearisation's rounding errors, so that 100 % stays exact.
    return crossed._replace(mean=fmean(percents(counts, baseline).values()))


def _num_tested(run: RunCounts) -> int:
    return sum(total for _, total in run.values())


def _num_videos(counts: Counts) -> int:
    """Count the test videos, and those of a recording that several splits test only once."""
    return _num_tested({name: pair for key in sorted(counts) for name, pair in counts[key].items()})


def _linearised(counts: Counts, recordings: Sequence[str]) -> NDArray[np.float64]:
    """Return values (S, D, G) whose mean over recordings is the mean score over splits.

    A score is a ratio of sums over recordings of unequal size, so it is linearised as for a
    cluster-robust variance. A recording that several splits test remains one observation.
    """
    shape = [len({*levels}) for levels in zip(*counts, strict=True)]
    if len(counts) != np.prod(shape):
        raise ValueError(f"expected the same seeds and draws for every split, found {[*counts]}")
    cells = [[counts[repeat].get(name, (0, 0)) for name in recordings] for repeat in sorted(counts)]
    # Both are (splits, S, D, G).
    correct, total = np.moveaxis(np.reshape(cells, (*shape, -1, 2)), -1, 0)
    mean_size = total.mean(axis=-1, keepdims=True)
    split_scores = (correct / mean_size).mean(axis=(1, 2, 3), keepdims=True)
    return 100 * (split_scores + (correct - split_scores * total) / mean_size).mean(axis=0)


def score_interval(counts: Counts) -> Interval:
    """Return a row's score with its 95 % interval.

    That of an accuracy is the Wilson interval of the effective sample size, which also holds near
    100 %.
    """
    score = estimate(counts)
    if recordings_of(counts) == [UNDIVIDED]:
        return score.interval()
    share, size = score.mean / 100, float(_num_videos(counts))
    if 0 < share < 1 and any(score.variances):
        size = share * (1 - share) * (100 * NORMAL_QUANTILE / score.half_width()) ** 2
    low, high = wilson_interval(share, size)
    return Interval(score.mean, 100 * low, 100 * high)


def paired(counts: Counts, baseline: Counts) -> tuple[Counts, Counts]:
    """Restrict two rows to the splits, seeds and draws that both have."""
    shared = [repeat for repeat in counts if repeat in baseline]
    return {key: counts[key] for key in shared}, {key: baseline[key] for key in shared}


class Summary(NamedTuple):
    mean: float  # mean over splits of each split's mean over seeds and label subsets (draws)
    # Sample standard deviation over splits or, with one split, over seeds and draws. None for a
    # single value.
    std: float | None
    # 95 % interval of the mean. None without repeats, since training noise is then unknown.
    low: float | None
    high: float | None
    num_splits: int
    num_seeds: int  # training seeds per split and label subset
    num_draws: int  # random subsets of the labelled videos per split


def summarise(counts: Counts, baseline: Counts | None = None) -> Summary:
    """Summarise a row's score, or its gain over a baseline that has the same repeats."""
    values = percents(counts, baseline)
    splits, seeds, draws = map(set, zip(*values, strict=True))
    split_means = [fmean(values[run] for run in values if run.split == split) for split in splits]
    spread = split_means if len(splits) > 1 else [*values.values()]
    low = high = None
    if len(seeds) > 1 or len(draws) > 1:
        _, low, high = estimate(counts, baseline).interval() if baseline else score_interval(counts)
    std = stdev(spread) if len(spread) > 1 else None
    return Summary(fmean(values.values()), std, low, high, len(splits), len(seeds), len(draws))
