"""How often and how long each animal does what: the time budget of a recording."""

import math
from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import product
from statistics import fmean, stdev
from typing import NamedTuple

from pipelines.annotations.timed_events import Event
from pipelines.events.measures import Span, merged, shared
from pipelines.events.measures import seconds as length_of


class Budget(NamedTuple):
    """One class of one subject in one time bin. Times are seconds; None where there are too few.

    An event counts, with its whole duration and the gap before it, in the bin in which it starts.
    Only `total` and `percent` divide it among the bins that it reaches into.
    """

    subject: str
    label: str
    bin: int  # from 1; 0 is the whole recording
    bin_start: float
    observed: float  # the length of the bin, without stretches that nobody looked through
    events: int
    total: float
    percent: float  # of the observed time
    mean_duration: float | None
    sd_duration: float | None
    mean_gap: float | None  # from the end of one event to the start of the next
    sd_gap: float | None
    latency: float | None  # from the start of the bin to its first event


def time_budget(
    events: Sequence[Event],
    seconds: float,
    classes: Sequence[str],
    subjects: Sequence[str] = ("",),
    bin_seconds: float = math.inf,
    observed: Sequence[Span] | None = None,
) -> Iterator[Budget]:
    """Rows for a whole recording of some seconds, and for its bins if it has several.

    Classes that never happen have their rows too: a count of 0 is a result. Bins outside the
    `observed` stretches have none.
    """
    by_kind = defaultdict(list)
    for event in sorted(events):
        by_kind[event.subject, event.label].append(event)
    # A recording of ten minutes and a frame has one bin.
    lengths = [None, bin_seconds] if seconds > bin_seconds + 1 else [None]
    spans = [(0.0, math.inf)] if observed is None else observed
    for subject, label in product(subjects, classes):
        for length in lengths:
            yield from _binned(by_kind[subject, label], subject, label, seconds, length, spans)


def _binned(
    events: Sequence[Event],
    subject: str,
    label: str,
    seconds: float,
    bin_seconds: float | None,
    spans: Sequence[Span],
) -> Iterator[Budget]:
    length = bin_seconds or max(seconds, 1e-3)
    num_bins = max(1, math.ceil((seconds - min(1, length / 2)) / length))
    borders = [number * length for number in range(num_bins)] + [max(seconds, 1e-3)]

    def bin_of(time: float) -> int:
        return min(int(time // length), num_bins - 1)

    started, gaps, totals = defaultdict(list), defaultdict(list), [0.0] * num_bins
    for place, event in enumerate(events):
        started[bin_of(event.start)].append(event)
        if place:
            gaps[bin_of(event.start)].append(max(0.0, event.start - events[place - 1].end))
    for start, end in merged(events):
        for number in range(bin_of(start), bin_of(end) + 1):
            totals[number] += max(0.0, min(end, borders[number + 1]) - max(start, borders[number]))
    for number, total in enumerate(totals):
        observed = length_of(shared([(borders[number], borders[number + 1])], spans))
        if not observed:
            continue
        durations = [event.end - event.start for event in started[number]]
        yield Budget(
            subject,
            label,
            number + 1 if bin_seconds else 0,
            borders[number],
            observed,
            len(durations),
            total,
            100 * total / observed,
            *_mean_and_sd(durations),
            *_mean_and_sd(gaps[number]),
            started[number][0].start - borders[number] if durations else None,
        )


def _mean_and_sd(values: Sequence[float]) -> tuple[float | None, float | None]:
    return fmean(values) if values else None, stdev(values) if len(values) > 1 else None
