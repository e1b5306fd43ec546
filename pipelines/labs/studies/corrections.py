"""Record a reviewer's decisions on detections, and apply them to later searches.

A review's table has only the current events. Its sidecar lists those that were `proposed`, so the
difference shows deletions, and also edits in a spreadsheet.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import cache
from typing import Literal, NamedTuple

from pipelines.labs.annotations.intervals import (
    ALWAYS,
    Span,
    merged,
    seconds,
    shared,
    within,
    without,
)
from pipelines.labs.annotations.observation import Decision, Review
from pipelines.labs.annotations.timed_events import Event


class Corrections(NamedTuple):
    proposed: set[Event]
    events: set[Event]
    review: Review

    @property
    def rejected(self) -> set[Event]:
        """The detections that were deleted or changed."""
        return self.proposed - self.events

    @property
    def confirmed(self) -> set[Event]:
        """The events that the reviewer added or checked, or that are in a reviewed interval."""
        reviewed = cache(self.review.time)
        seen = {event for event in self.events if _overlaps(event, reviewed(event.label))}
        return seen | {*self.review.checked} | (self.events - self.proposed)

    def list_decisions(self) -> Iterator[tuple[Event, Decision]]:
        """Yield each detection and each added event, with what the reviewer decided.

        A detection was changed, not deleted, if a new event of its animal overlaps it.

        >>> first, second = Event(1, 4, "groom"), Event(6, 8, "rear")
        >>> edited = {first._replace(end=3), Event(9, 10, "rear")}
        >>> [name for _, name in Corrections({first, second}, edited, Review()).list_decisions()]
        ['changed', 'deleted', 'added']
        """
        new_events, confirmed = self.events - self.proposed, self.confirmed
        new_time = _index_time(event._replace(label="") for event in new_events)
        rejected_time = _index_time(event._replace(label="") for event in self.rejected)
        for event in sorted(self.proposed):
            if event in self.events:
                yield event, "accepted" if event in confirmed else "unchecked"
            elif _overlaps(event, new_time["", event.subject]):
                yield event, "changed"
            else:
                yield event, "deleted"
        for event in sorted(new_events):
            if not _overlaps(event, rejected_time["", event.subject]):
                yield event, "added"

    def follow_renaming(
        self,
        column: Literal["label", "subject"],
        before: set[str],
        after: set[str],
        detections: Iterable[Event] = (),
    ) -> Corrections:
        """Apply renamings to the original detections, so that a renaming is no correction.

        If one old name was replaced by several, each detection gets the name in use at its time.
        """
        proposed, in_tables = self.proposed & self.events, self.events.union(detections)
        for event in self.rejected:
            names = after - before if getattr(event, column) in before - after else ()
            renamed = {Event._make((event._asdict() | {column: name}).values()) for name in names}
            if len(renamed) > 1:
                renamed &= in_tables
            proposed |= renamed or {event}
        return self._replace(proposed=proposed)

    def find_undecided(self, detections: Iterable[Event]) -> dict[Event, list[Event]]:
        """Map the detections of a later search to their pieces that still need a review."""
        confirmed = self.confirmed
        confirmed_time, rejected_time = _index_time(confirmed), _index_time(self.rejected)
        unreviewed = cache(lambda label: without([ALWAYS], self.review.time(label)))
        pieces = {}
        for event in detections:
            key = event.label, event.subject
            if event in self.events and event not in confirmed:
                pieces[event] = [event]
            elif _overlaps(event, confirmed_time[key]) or _is_mostly_in(event, rejected_time[key]):
                pieces[event] = []
            else:
                pieces[event] = within([event], unreviewed(event.label))
        return pieces


def _index_time(events: Iterable[Event]) -> defaultdict[tuple[str, str], list[Span]]:
    """Return the intervals of each label and subject."""
    groups = defaultdict(list)
    for event in events:
        groups[event.label, event.subject].append(event)
    return defaultdict(list, {key: merged(group) for key, group in groups.items()})


def _overlaps(event: Event, spans: Sequence[Span]) -> bool:
    return bool(within([event], spans, is_closed=True))


def _is_mostly_in(event: Event, spans: Sequence[Span]) -> bool:
    common_seconds = seconds(shared([event[:2]], spans))
    return _overlaps(event, spans) and 2 * common_seconds >= event.end - event.start
