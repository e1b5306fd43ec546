"""`motion compare`: how well two files of events agree, of two observers or of one and a model."""

import logging
import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import takewhile
from operator import eq
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from pipelines.annotations.annotation_table import one_spelling
from pipelines.annotations.timed_events import NOTHING, Event
from pipelines.data.annotation_files import Source
from pipelines.events import measures
from pipelines.events.measures import Span
from pipelines.events.observations import (
    events_of,
    find_videos,
    observed_spans,
    read_film,
    read_sources,
)
from pipelines.io.csv_rows import composed
from pipelines.io.errors import DatasetError, listed
from pipelines.video.video_files import VIDEOS

log = logging.getLogger(__name__)

# Seconds in which the first file has one set of classes and the second another.
Confusion = Counter[tuple[frozenset[str], frozenset[str]]]


class Pair(NamedTuple):
    """What both files say of one subject in one recording."""

    first: Sequence[Event]
    second: Sequence[Event]
    observed: Sequence[Span]  # by both


class Compared(NamedTuple):
    """The agreement about one class, or about all."""

    label: str
    kappa: float  # not a number where both say the same all the time
    time_f1: float  # percent, as is `event_f1`
    event_f1: float
    matched: int
    only_first: int
    only_second: int


class _Names:
    """Matches the names in two files of events. Unlike `VideoNames`, it needs no videos."""

    def __init__(self, paths: Iterable[str]) -> None:
        self._by_stem = defaultdict(list)
        for path in paths:
            self._by_stem[self._from_the_end(path)[0]].append(path)

    def best(self, path: str) -> str:
        """The one of the same name that shares most folders; "" for none, or for several."""
        parts = self._from_the_end(path)
        alike = self._by_stem.get(parts[0], [])
        shared = [
            sum(takewhile(bool, map(eq, parts, self._from_the_end(other)))) for other in alike
        ]
        return alike[shared.index(max(shared))] if shared.count(max(shared, default=0)) == 1 else ""

    @staticmethod
    def _from_the_end(path: str) -> list[str]:
        whole = PurePosixPath(composed(path).casefold())
        is_video = whole.suffix in VIDEOS.extensions
        return [whole.stem if is_video else whole.name, *whole.parent.parts[::-1]]


def compare(pairs: Sequence[Pair]) -> list[Compared]:
    """A row for each class, and a last one, without a label, for all together."""
    classes = sorted({event.label for pair in pairs for event in (*pair.first, *pair.second)})
    tallies = [measures.tally(*pair[:2], classes, pair.observed) for pair in pairs]
    total = measures.Tally(*(sum(parts) for parts in zip(*tallies, strict=True)))
    times = sum(map(confusion, pairs), Confusion())
    rows = []
    for label in (*classes, ""):
        places = [place for place, name in enumerate(classes) if label in ("", name)]
        sums = [float(part[places].sum()) for part in total[:6]]
        first_time, second_time, same_time, first, second, matched = sums
        rows.append(
            Compared(
                label,
                kappa(times, frozenset([label] if label else classes)),
                200 * same_time / (first_time + second_time or math.nan),
                200 * matched / (first + second or math.nan),
                *map(round, (matched, first - matched, second - matched)),
            )
        )
    return rows


def confusion(pair: Pair) -> Confusion:
    """Exact times, without bins; a moment counts as the second around it."""
    observed = [Event(*span, "") for span in pair.observed]
    sides = (measures.with_length(pair.first), measures.with_length(pair.second), observed)
    changes = sorted(
        (time, side, event.label, step)
        for side, events in enumerate(sides)
        for event in events
        for time, step in ((event.start, 1), (event.end, -1))
    )
    going_on: list[Counter[str]] = [Counter() for _ in sides]
    times: defaultdict[tuple[frozenset[str], frozenset[str]], float] = defaultdict(float)
    before = 0.0
    for time, side, label, step in changes:
        if +going_on[2]:
            times[frozenset(+going_on[0]), frozenset(+going_on[1])] += time - before
        going_on[side][label] += step
        before = time
    return Counter(times)


def kappa(times: Confusion, classes: frozenset[str]) -> float:
    """Cohen's kappa over time; each combination of the classes, also none, is one category."""
    first: defaultdict[frozenset[str], float] = defaultdict(float)
    second: defaultdict[frozenset[str], float] = defaultdict(float)
    agreed, total = 0.0, sum(times.values()) or math.nan
    for (one, other), seconds in times.items():
        first[one & classes] += seconds / total
        second[other & classes] += seconds / total
        agreed += seconds / total * (one & classes == other & classes)
    by_chance = sum(share * second[category] for category, share in first.items())
    return (agreed - by_chance) / (1 - by_chance) if by_chance < 1 - 1e-12 else math.nan


def read_pairs(first: Path, second: Path, videos: Sequence[str], frame_rate: float) -> list[Pair]:
    """The recordings that both files name; `videos` are searched for their lengths."""
    sources = [read_sources(path, frame_rate) for path in (first, second)]
    partners = _partners(sources[0], sources[1], first, second)
    spelling = one_spelling(
        mark.event.label for side in sources for one in side.values() for mark in one.marks
    )
    of_first, of_second = (
        find_videos(first, sources[0], videos),
        find_videos(second, sources[1], videos),
    )
    pairs, without_length = [], []
    for names in partners:
        both = [side[name] for side, name in zip(sources, names, strict=True)]
        video = of_first.get(names[0]) or of_second.get(names[1])
        film = read_film(video) if video else None
        events = [events_of(source, film, spelling) for source in both]
        last = max((event.end for side in events for event in side), default=0.0)
        seconds = film.seconds if film else last + measures.POINT_SECONDS / 2
        observed = measures.shared(*(observed_spans(source, seconds) for source in both))
        if not film and observed and observed[-1][1] == seconds:
            without_length.append(names[0])
        pairs += [
            Pair(*of_subject, observed)
            for of_subject in _by_subject(events[0], events[1], names[0])
        ]
    if without_length:
        log.warning(
            f"{listed(without_length, 3)}: the video was not found, so it counts up to its last "
            "event. Kappa depends on the time in which nothing happens: add --videos FOLDER"
        )
    if not any(pair.observed for pair in pairs):
        raise DatasetError(f"expected time that both {first} and {second} cover, found none")
    return pairs


def _partners(
    first: Mapping[str, Source], second: Mapping[str, Source], first_path: Path, second_path: Path
) -> list[tuple[str, str]]:
    """What the two files call each recording that they share."""
    in_first, in_second = _Names(first), _Names(second)
    partners = [
        (name, other)
        for name in first
        if (other := in_second.best(name)) and in_first.best(other) == name
    ]
    if not partners and len(first) == len(second) == 1:
        (name,), (other,) = first, second
        log.warning(f"{name} and {other} are taken for one recording")
        return [(name, other)]
    if not partners:
        raise DatasetError(
            f"expected a recording in both files, found {listed([*first], 3) or 'none'} in "
            f"{first_path} and {listed([*second], 3) or 'none'} in {second_path}"
        )
    for side, (names, path) in enumerate(((first, first_path), (second, second_path))):
        if alone := sorted({*names} - {pair[side] for pair in partners}):
            log.warning(
                f"Left out, since only {path} names them: {listed(alone, 5)}. If the other saw "
                f"no event there, give its table a row with label {NOTHING}"
            )
    return partners


def _by_subject(
    first: Sequence[Event], second: Sequence[Event], recording: str
) -> Iterator[tuple[list[Event], list[Event]]]:
    """The events of each subject, or all at once where one file names no subjects."""
    named = [{event.subject.casefold() for event in side} - {""} for side in (first, second)]
    if all(named) and not named[0] & named[1]:
        log.warning(
            f"{recording}: the files have no subject in common ({listed(sorted(named[0]), 3)} and "
            f"{listed(sorted(named[1]), 3)}), so who does something is not compared"
        )
    if not named[0] & named[1]:
        yield [*first], [*second]
        return
    if in_one_file := sorted(named[0] ^ named[1]):
        log.warning(
            f"{recording}: only one file has events of {listed(in_one_file, 3)}, so these count as "
            "missed by the other. Check how the subjects are spelt"
        )
    for subject in sorted({event.subject.casefold() for event in (*first, *second)}):
        yield _of(first, subject), _of(second, subject)


def _of(events: Iterable[Event], subject: str) -> list[Event]:
    return [event for event in events if event.subject.casefold() == subject]
