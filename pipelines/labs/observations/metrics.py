"""Detection metrics: F1 by time and by event.

F1 by event is the segmental F1@50 of MS-TCN. F1 by time is the frame-wise F1 of DeepEthogram,
computed on exact times. Only marked intervals are evaluated.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Sequence
from operator import add
from typing import NamedTuple

import numpy as np

from pipelines.features.evaluation.intervals import estimate_share
from pipelines.io.arrays import DoubleArray
from pipelines.labs.annotations.intervals import Span, merged, seconds, shared, within
from pipelines.labs.annotations.timed_events import POINT_SECONDS, Event, with_length

# Minimum temporal intersection over union (IoU) for a detection to match an annotated event.
MIN_IOU = 0.5


class Tally(NamedTuple):
    """Agreement counts of one recording. Arrays are (K,), by class; times are in seconds."""

    true_seconds: DoubleArray
    detected_seconds: DoubleArray
    right_seconds: DoubleArray  # duration of true positives
    true_events: DoubleArray
    detected_events: DoubleArray
    right_events: DoubleArray
    background_seconds: float  # Marked time without any annotated event.
    false_positive_seconds: float  # Background time covered by a detection.


class Measured(NamedTuple):
    """A percentage with its 95 % confidence interval."""

    value: float
    low: float
    high: float


class Agreement(NamedTuple):
    time_f1: Measured  # micro-averaged over classes
    event_f1: Measured
    recall: Measured  # Share of annotated events that were detected.
    precision: Measured  # Share of detections that match an annotated event.
    false_positive_rate: Measured  # Fraction of the background time covered by a detection.


def tally(
    true: Sequence[Event],
    detected: Sequence[Event],
    classes: Sequence[str],
    annotated: Sequence[Span],
) -> Tally:
    """Count agreement within the marked intervals of a recording."""
    true, detected = (within(events, annotated, is_closed=True) for events in (true, detected))
    lasting = with_length(true), with_length(detected)
    true_spans, detected_spans = (
        [merged(event for event in events if event.label == name) for name in classes]
        for events in lasting
    )
    any_true, any_detected = map(merged, lasting)
    right = matches(true, detected)
    return Tally(
        np.array([*map(seconds, true_spans)]),
        np.array([*map(seconds, detected_spans)]),
        np.array([*map(seconds, map(shared, true_spans, detected_spans, strict=True))]),
        _counts(true, classes),
        _counts(detected, classes),
        _counts([true[index] for index, _ in right], classes),
        seconds(annotated) - seconds(any_true),
        seconds(any_detected) - seconds(shared(any_true, any_detected)),
    )


def by_group(tallies: Iterable[Tally], groups: Iterable[str]) -> list[Tally]:
    """Sum the tallies of each group, since recordings of one animal are not independent."""
    sums: dict[str, Tally] = {}
    for one, group in zip(tallies, groups, strict=True):
        sums[group] = Tally(*map(add, sums[group], one, strict=True)) if group in sums else one
    return [*sums.values()]


def agreement(tallies: Sequence[Tally]) -> Agreement:
    """Compute the metrics and their confidence intervals from the counts per recording group."""
    ratios, num_true = _list_ratios(tallies), _count_true(tallies)
    num_detected = min(num_true, float(ratios[3][:, 1].sum()))  # The trials of the precision.
    sample_sizes = num_true, num_true, num_true, num_detected, num_true
    return Agreement(*map(_measure, ratios, sample_sizes, strict=True))


def _count_true(tallies: Sequence[Tally]) -> float:
    return float(sum(np.sum(counts.true_events) for counts in tallies))


def _list_ratios(tallies: Sequence[Tally]) -> list[DoubleArray]:
    """Return each group's numerator and denominator, (G, 2), for each field of `Agreement`."""
    sums = [Tally._make(np.sum(part) for part in one) for one in tallies]
    shares = (
        [(t.right_seconds, (t.true_seconds + t.detected_seconds) / 2) for t in sums],
        [(t.right_events, (t.true_events + t.detected_events) / 2) for t in sums],
        [(t.right_events, t.true_events) for t in sums],
        [(t.right_events, t.detected_events) for t in sums],
        [(t.false_positive_seconds, t.background_seconds) for t in sums],
    )
    return [np.array(parts) for parts in shares]


def f1_by_class(tallies: Sequence[Tally]) -> tuple[DoubleArray, DoubleArray]:
    """Return per-class F1 by time and by event, in percent; NaN for classes without events."""
    total = Tally._make(sum(parts) for parts in zip(*tallies, strict=True))
    with np.errstate(invalid="ignore"):
        return (
            200 * total.right_seconds / (total.true_seconds + total.detected_seconds),
            200 * total.right_events / (total.true_events + total.detected_events),
        )


def matches(true: Sequence[Event], detected: Sequence[Event]) -> list[tuple[int, int]]:
    """Match annotated to detected events of the same class; return pairs of indices.

    The matching is one-to-one and greedy, in order of decreasing IoU.
    """
    order = sorted(range(len(detected)), key=lambda index: detected[index].start)
    starts = [detected[index].start for index in order]
    longest = max((event.end - event.start for event in detected), default=0.0)

    def near(one: Event) -> list[int]:
        first = bisect_left(starts, one.start - longest - POINT_SECONDS)
        return order[first : bisect_right(starts, one.end + POINT_SECONDS)]

    pairs = sorted(
        (-overlap(one, detected[other]), index, other)
        for index, one in enumerate(true)
        for other in near(one)
        if one.label == detected[other].label and overlap(one, detected[other]) >= MIN_IOU
    )
    matched: dict[int, int] = {}
    used: set[int] = set()
    for _, index, other_index in pairs:
        if index not in matched and other_index not in used:
            matched[index] = other_index
            used.add(other_index)
    return [*matched.items()]


def overlap(one: Event, other: Event) -> float:
    """Return the temporal IoU of two events.

    For two point events it falls linearly from 1 to 0 at a distance of one second. A point event
    inside a state scores 1.
    """
    if one.start == one.end and other.start == other.end:
        return max(0.0, 1 - abs(one.start - other.start) / POINT_SECONDS)
    if one.start == one.end or other.start == other.end:
        return float(max(one.start, other.start) <= min(one.end, other.end))
    both = min(one.end, other.end) - max(one.start, other.start)
    return max(0.0, both) / (max(one.end, other.end) - min(one.start, other.start))


def _counts(events: Iterable[Event], classes: Sequence[str]) -> DoubleArray:
    labels = [event.label for event in events]
    return np.array([float(labels.count(name)) for name in classes])


def _measure(ratios: DoubleArray, num_events: float) -> Measured:
    """Return a percentage and its confidence interval from a (numerator, denominator) per group."""
    numerators, denominators = ratios[ratios[:, 1] > 0].T
    percent = float(100 * numerators.sum() / max(denominators.sum(), 1e-9))
    if not (len(denominators) and num_events):
        return Measured(percent, 0.0, 100.0)
    share = estimate_share(numerators, denominators, num_events)._replace(mean=percent)
    return Measured(percent, *share.score_interval())
