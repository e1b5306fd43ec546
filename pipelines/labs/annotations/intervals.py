"""Set operations on time intervals, in seconds.

Except for `merged`, the functions expect intervals that are sorted and disjoint.
"""

import math
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Mapping, Sequence
from itertools import chain

from pipelines.labs.annotations.timed_events import Event

Span = tuple[float, float]
ALWAYS: Span = (0.0, math.inf)
# Class -> the intervals that were not labelled for it. They are neither positive nor negative.
Unobserved = Mapping[str, Sequence[Span]]
ALL_OBSERVED: Unobserved = {}


def merged(spans: Iterable[Span | Event]) -> list[Span]:
    """Return the union of intervals or events, sorted and disjoint.

    >>> merged([(5.0, 6.0), (0.0, 2.0), (1.0, 5.0)])
    [(0.0, 6.0)]
    """
    union: list[Span] = []
    for start, end in sorted(span[:2] for span in spans):
        if union and start <= union[-1][1]:
            union[-1] = union[-1][0], max(end, union[-1][1])
        else:
            union.append((start, end))
    return union


def shared(first: Sequence[Span], second: Sequence[Span]) -> list[Span]:
    """Return the intersection of two lists of intervals."""
    common = []
    for start, end in first:
        index = bisect_left(second, start, key=lambda span: span[1])
        while index < len(second) and second[index][0] < end:
            if second[index][1] > start:
                common.append((max(start, second[index][0]), min(end, second[index][1])))
            index += 1
    return common


def without(spans: Sequence[Span], removed: Sequence[Span]) -> list[Span]:
    """Return the parts of the intervals `spans` that are outside the intervals `removed`.

    >>> without([(0, 10)], [(0, 2), (5, 6)])
    [(2, 5), (6, 10)]
    """
    borders = [-math.inf, *chain(*removed), math.inf]
    return shared(spans, [*zip(borders[::2], borders[1::2], strict=True)])


def seconds(spans: Iterable[Span]) -> float:
    """Return the total duration of the intervals."""
    return float(sum(end - start for start, end in spans))


def within(events: Iterable[Event], spans: Sequence[Span], is_closed: bool = False) -> list[Event]:
    """Clip events to intervals; `is_closed` keeps point events at an interval's end."""
    clipped = []
    for event in events:
        if event.start < event.end:
            parts = shared([event[:2]], spans)
            clipped += [event._replace(start=start, end=end) for start, end in parts]
        elif index := bisect_right(spans, event.start, key=lambda span: span[0]):
            start, end = spans[index - 1]
            if event.start < end or (event.start == end and (is_closed or start == end)):
                clipped.append(event)
    return clipped
