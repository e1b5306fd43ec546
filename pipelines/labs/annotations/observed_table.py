"""The table of what was observed: recording, animal, behaviour, intervals, and by whom.

Budgets, agreement, figures and training take their observed time from it. Without a row there is
no zero, no agreement and no background.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from enum import Enum
from functools import reduce
from typing import NamedTuple

from pipelines.labs.annotations.intervals import Span, merged, shared, without
from pipelines.labs.annotations.observation import Observation
from pipelines.labs.annotations.timed_events import NOTHING, with_length
from pipelines.video.tracker_names import is_track_file


class Source(Enum):
    """Who observed an interval. If several sources apply, the first in this list is used."""

    ANNOTATED = "annotated"  # Annotated by a person.
    REVIEWED = "reviewed"  # Detected by a model, then reviewed by a person.
    DETECTED = "detected"  # Detected by a model, and not reviewed.


BY_PERSON = Source.ANNOTATED, Source.REVIEWED
BY_MODEL = Source.REVIEWED, Source.DETECTED


class ObservedRow(NamedTuple):
    recording: str
    subject: str
    label: str
    intervals: Sequence[Span]
    source: Source


class ObservedTable:
    """The rows of one recording. Those of one subject and label don't overlap."""

    def __init__(self, rows: Iterable[ObservedRow]) -> None:
        self.rows = [*rows]
        self.subjects = [*dict.fromkeys(row.subject for row in self.rows)]
        self._by_label = defaultdict[str, list[ObservedRow]](list)
        for row in self.rows:
            self._by_label[row.label].append(row)

    def select(self, sources: Collection[Source]) -> ObservedTable:
        return ObservedTable(row for row in self.rows if row.source in sources)

    def time(
        self,
        subject: str | None = None,
        label: str | None = None,
        sources: Collection[Source] = (*Source,),
    ) -> list[Span]:
        """Return the intervals in which `subject` was observed for `label`; None matches any."""
        return merged(
            span
            for row in (self.rows if label is None else self._by_label[label])
            if subject in (None, row.subject) and row.source in sources
            for span in row.intervals
        )

    def time_together(self, label: str) -> list[Span]:
        """Return the intersection of the times in which each subject was observed for `label`.

        Subjects that were never observed for `label` are ignored. If the intersection is empty,
        because the subjects were observed one after another, return the union.
        """
        of_any = self.time(label=label)
        of_subjects = (self.time(subject, label) for subject in self.subjects)
        return reduce(shared, filter(None, of_subjects), of_any) or of_any

    def is_partly_observed(self, label: str) -> bool:
        """Return whether `time_together` includes time in which some subject was not labelled."""
        together = self.time_together(label)
        return any(without(together, self.time(subject, label)) for subject in self.subjects)


def tabulate_observed(
    observations: Sequence[Observation], labels: Iterable[str], subjects: Sequence[str] = ()
) -> ObservedTable:
    """Return a recording's table, by default for the subjects that its observations name.

    >>> focal = Observation("a.mp4", intervals=[(0, 60)], subjects=("hen",))
    >>> table = tabulate_observed([focal], ["peck"], ["cock", "hen"])
    >>> table.time("hen", "peck"), table.time("cock", "peck")
    ([(0, 60)], [])
    """
    rows, labels = list[ObservedRow](), [*labels]
    for subject in subjects or list_subjects(observations):
        watching = [part for part in observations if part.watches_subject(subject)]
        if not (subject or watching):  # Events may lack a subject, even if the files declare some.
            watching = [*observations]
        for label in labels:
            rows += _list_rows(watching, subject, label)
    return ObservedTable(rows)


def list_subjects(observations: Iterable[Observation]) -> list[str]:
    names = (name for part in observations for name in part.subjects or sorted(part.coded_subjects))
    return [*dict.fromkeys(names)] or [""]


def _list_absent_time(observation: Observation, subject: str) -> list[Span]:
    """Return the intervals in which the tracker had lost `subject`, minus the subject's events."""
    if not (spans := observation.absent.get(subject, observation.absent.get(""))):
        return []
    events = (event for event in observation.events if event.subject == subject)
    return without(spans, merged(with_length(e for e in events if e.label != NOTHING)))


def _list_rows(
    observations: Sequence[Observation], subject: str, label: str
) -> Iterator[ObservedRow]:
    by_source = defaultdict[Source, list[Span]](list)
    for observation in observations:
        spans = observation.observed(label)
        tracked = without(spans, _list_absent_time(observation, subject))
        by_source[Source.DETECTED if observation.is_detected else Source.ANNOTATED] += tracked
        if observation.review:  # With a video, a reviewer sees an animal that the tracker lost.
            spans = tracked if is_track_file(observation.video) else spans
            by_source[Source.REVIEWED] += shared(spans, observation.review.time(label))
    counted: list[Span] = []
    for source in Source:
        if intervals := without(merged(by_source[source]), counted):
            yield ObservedRow(observations[0].video, subject, label, intervals, source)
            counted = merged(counted + intervals)
