"""Counts of correct answers per run and test recording. Tables compute all scores from them.

Shapes: P splits, S seeds, D draws of the labels, G recordings.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from statistics import fmean, stdev
from typing import NamedTuple

import numpy as np

from pipelines.features.evaluation.intervals import (
    Estimate,
    Interval,
    estimate_gain,
    estimate_share,
)
from pipelines.features.evaluation.metrics import Repeat
from pipelines.io.arrays import DoubleArray


class Count(NamedTuple):
    """A run's result on one recording's test videos, or retrieval queries."""

    correct: float
    total: int
    outcomes: str = ""  # A digit per video, by video id: 1 if correct. Empty if unknown.

    def is_correct(self) -> DoubleArray:
        """Return `outcomes`; if unknown, assume that all runs find the same videos easy."""
        digits = self.outcomes or ("1" * int(self.correct)).ljust(self.total, "0")
        return (np.frombuffer(digits.encode(), "S1") == b"1").astype(float)


RunCounts = Mapping[str, Count]  # By recording.
# The counts of one table row and metric, by (split, seed, label subset).
Counts = Mapping[Repeat, RunCounts]
# A measure such as frame-mAP can't be divided into counts by recording. Its score is stored as the
# count of a single recording with this name.
UNDIVIDED = "(all)"


def counted(is_correct: Sequence[bool], recordings: Sequence[str]) -> RunCounts:
    outcomes = defaultdict[str, str](str)
    for is_hit, recording in zip(is_correct, recordings, strict=True):
        outcomes[recording] += str(int(is_hit))
    return {name: Count(text.count("1"), len(text), text) for name, text in outcomes.items()}


def undivided(score_percent: float) -> RunCounts:
    return {UNDIVIDED: Count(score_percent / 100, 1)}


def percents(counts: Counts, baseline: Counts | None = None) -> dict[Repeat, float]:
    """Return each run's score in percent, or its gain over the baseline's matching run."""
    if baseline:
        baseline_scores = percents(baseline)
        return {run: score - baseline_scores[run] for run, score in percents(counts).items()}
    return {
        repeat: 100 * sum(count.correct for count in run.values()) / _num_tested(run)
        for repeat, run in counts.items()
    }


def recordings_of(*rows: Counts) -> list[str]:
    return sorted({recording for counts in rows for run in counts.values() for recording in run})


def estimate(counts: Counts, baseline: Counts | None = None) -> Estimate:
    """Estimate a row's score, or its gain over a baseline with matching runs (see `paired`)."""
    recordings = recordings_of(counts, baseline or {})
    arrays, num_videos = _as_arrays(counts, recordings), _num_videos(counts)
    if baseline:
        variance = _video_variance(counts, baseline)
        crossed = estimate_gain(arrays, _as_arrays(baseline, recordings), num_videos, variance)
    else:
        crossed = estimate_share(*arrays, num_videos)
    if recordings == [UNDIVIDED]:  # Without counts per recording, only seeds and draws vary.
        crossed = crossed._replace(num_trials=0, num_recordings=0)
    # Recompute the mean directly, since `crossed.mean` has rounding errors and 100 % must stay
    # exact.
    return crossed._replace(mean=fmean(percents(counts, baseline).values()))


def _video_variance(counts: Counts, baseline: Counts) -> float:
    """Return a gain's variance if all videos were independent."""
    influences: dict[tuple[str, int], DoubleArray] = {}
    for repeat, run in counts.items():
        gains = {
            (name, count.total): count.is_correct() - other.is_correct()
            for name, count in run.items()
            if (other := baseline[repeat].get(name)) and other.total == count.total
        }
        num_videos = sum(map(len, gains.values()))
        mean_gain = sum(map(np.sum, gains.values())) / max(1, num_videos)
        for key, gain in gains.items():
            influences[key] = influences.get(key, 0) + (gain - mean_gain) / num_videos / len(counts)
    return float(sum(influence @ influence for influence in influences.values()))


def _num_tested(run: RunCounts) -> int:
    return sum(count.total for count in run.values())


def _num_videos(counts: Counts) -> int:
    """Count the test videos. A recording that several splits test is counted once."""
    return _num_tested({name: pair for key in sorted(counts) for name, pair in counts[key].items()})


def _as_arrays(counts: Counts, recordings: Sequence[str]) -> tuple[DoubleArray, DoubleArray]:
    """Return the numbers of correct and of all videos, both (P, S, D, G)."""
    shape = [len({*levels}) for levels in zip(*counts, strict=True)]
    if len(counts) != np.prod(shape):
        raise ValueError(f"expected the same seeds and draws for every split, found {[*counts]}")
    cells = [[counts[key].get(name, (0, 0))[:2] for name in recordings] for key in sorted(counts)]
    correct, total = np.moveaxis(np.reshape(cells, (*shape, -1, 2)), -1, 0)
    return correct, total


def score_interval(counts: Counts) -> Interval:
    """Return a row's score with its 95 % interval."""
    score = estimate(counts)
    # One run of a metric without counts per recording (frame-mAP) has no interval.
    if not (score.num_trials or score.variances):
        return Interval(score.mean, None, None)
    return Interval(score.mean, *score.score_interval())


def paired(counts: Counts, baseline: Counts) -> tuple[Counts, Counts]:
    """Keep only the runs (split, seed, label subset) that both `counts` and `baseline` have."""
    shared = [repeat for repeat in counts if repeat in baseline]
    return {key: counts[key] for key in shared}, {key: baseline[key] for key in shared}


class Summary(NamedTuple):
    mean: float  # Mean over splits of each split's mean over seeds and label subsets (draws).
    # Sample standard deviation over splits or, with one split, over seeds and draws. None for a
    # single value.
    std: float | None
    # 95 % interval of the mean. None without repeats, since training noise is then unknown.
    low: float | None
    high: float | None
    num_splits: int
    num_seeds: int  # Training seeds per split and label subset.
    num_draws: int  # Random subsets of the labelled videos per split.


def summarise(counts: Counts, baseline: Counts | None = None) -> Summary:
    """Summarise a row's score, or its gain over a baseline with matching runs (see `paired`)."""
    values = percents(counts, baseline)
    splits, seeds, draws = map(set, zip(*values, strict=True))
    split_means = [fmean(values[run] for run in values if run.split == split) for split in splits]
    spread = split_means if len(splits) > 1 else [*values.values()]
    low = high = None
    if len(seeds) > 1 or len(draws) > 1:
        mean = estimate(counts, baseline)
        low, high = mean.gain_interval() if baseline else mean.score_interval()
    std = stdev(spread) if len(spread) > 1 else None
    return Summary(fmean(values.values()), std, low, high, len(splits), len(seeds), len(draws))
