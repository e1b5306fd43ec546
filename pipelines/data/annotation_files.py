"""Which files say what happens in recordings, and which of them counts for each."""

import os
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from pipelines.annotations.event_files import ending_of
from pipelines.annotations.timed_events import Annotations, Coded, Mark
from pipelines.data.drawn_record import is_drawn
from pipelines.settings.datasets import CsvOptions
from pipelines.video.video_files import files_below

USUAL_TABLE = CsvOptions(root=".").annotations
# What is written where the project lies among its recordings.
WRITTEN = ("results", "scratch", "logs", "benchmarks")
# Files that were copied together have nearly one time, whose order says nothing.
SAME_TIME_SECONDS = 2.0
MOMENT_SECONDS = 1.0
# Tables are exported from these.
_PROJECTS = frozenset({".boris", ".eaf"})


Span = tuple[float, float]


class Source(NamedTuple):
    """What a file says of one recording."""

    file: Path
    saved: float  # when, in seconds since 1970
    marks: list[Mark]
    coded: list[Coded]


def possible_files(root: Path, options: CsvOptions, table: Path) -> list[Path]:
    """Files that may say what happens in the recordings of a dataset; none for drawn clips.

    They are the table and those that lie below the root, or all in a folder that is named in the
    table's place.
    """
    if is_drawn(table):
        return []
    files: Iterable[Path] = ()
    if table.is_dir():
        files = files_below(table)
    elif options.annotations == USUAL_TABLE:
        written = tuple(f"{Path.cwd() / name}{os.sep}" for name in WRITTEN)
        files = (file for file in files_below(root) if not str(file.absolute()).startswith(written))
    candidates = sorted({*files} - {table})
    return [table, *candidates] if table.is_file() else candidates


def by_recording(
    file: Path, saved: float, annotations: Annotations, paths: Mapping[str, str]
) -> dict[str, Source]:
    """What a file says of each recording, by `paths` from what it calls them."""
    sources = {path: Source(file, saved, [], []) for path in paths.values()}
    for mark in annotations.marks:
        if mark.video in paths:
            sources[paths[mark.video]].marks.append(mark)
    for stretch in annotations.coded:
        if stretch.video in paths:
            sources[paths[stretch.video]].coded.append(stretch)
    return sources


def what_counts(sources: Sequence[Source], table: Path) -> Source:
    """The table, or else another one called like it, or else the newest file.

    So an old export beside a project, or found events beside corrected ones, never count twice.
    """
    for name in (table, USUAL_TABLE):
        sources = [one for one in sources if name in (one.file, one.file.name)] or sources
    newest = max(one.saved for one in sources)
    return max(
        (one for one in sources if one.saved > newest - SAME_TIME_SECONDS),
        key=lambda one: (ending_of(one.file) in _PROJECTS, one.saved, one.file),
    )


def last_look(source: Source) -> Source:
    """Leave out observations that a later one in the file repeats.

    One repeats another if both have events of one subject at one time: two people have looked, or
    one has looked again. Those of other animals or other stretches all count.
    """
    marks: defaultdict[str, list[Mark]] = defaultdict(list)
    for mark in source.marks:
        marks[mark.observation].append(mark)
    busy: defaultdict[str, list[Span]] = defaultdict(list)
    repeated = set()
    for name in reversed(marks):
        spans = [(mark.event.subject, _span(mark)) for mark in marks[name]]
        if any(_overlap(busy[subject], span) for subject, span in spans):
            repeated.add(name)
        else:
            for subject, span in spans:
                _add(busy[subject], span)
    return source._replace(
        marks=[mark for mark in source.marks if mark.observation not in repeated],
        coded=[part for part in source.coded if part.observation not in repeated],
    )


def _span(mark: Mark) -> Span:
    """When an event is; two people mark a moment at slightly different times."""
    start, end = mark.event[:2]
    around = MOMENT_SECONDS / 2 if start == end else 0.0
    return start - around, end + around


def _overlap(spans: Sequence[Span], span: Span) -> bool:
    """Whether a stretch overlaps one of several, which are in order and apart."""
    place = bisect_left(spans, (span[1],))
    return place > 0 and spans[place - 1][1] > span[0]


def joined_spans(spans: Iterable[Span]) -> list[Span]:
    """Stretches in order and apart from each other.

    >>> joined_spans([(5.0, 6.0), (0.0, 2.0), (1.0, 5.0)])
    [(0.0, 6.0)]
    """
    joined: list[Span] = []
    for span in spans:
        _add(joined, span)
    return joined


def _add(spans: list[Span], span: Span) -> None:
    """Add a stretch to others, which stay in order and apart."""
    start, end = span
    first = bisect_left(spans, (start,))
    first -= first > 0 and spans[first - 1][1] >= start
    last = bisect_right(spans, (end, float("inf")))
    if first < last:
        start, end = min(start, spans[first][0]), max(end, spans[last - 1][1])
    spans[first:last] = [(start, end)]
