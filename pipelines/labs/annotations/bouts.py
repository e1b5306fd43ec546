"""The bout criterion: join short gaps between the events of a behaviour, then drop short bouts."""

from collections.abc import Callable, Iterable, Sequence
from functools import cache
from typing import NamedTuple

from pipelines.labs.annotations.intervals import Span, shared
from pipelines.labs.annotations.timed_events import Event


class BoutCriterion(NamedTuple):
    min_gap: float = 0.0  # in seconds
    min_bout: float = 0.0

    def describe(self) -> str:
        steps = []
        if self.min_gap:
            steps.append(f"gaps below {self.min_gap:g} s were joined")
        if self.min_bout:
            steps.append(f"bouts below {self.min_bout:g} s were dropped")
        return ", then ".join(steps)

    def apply(
        self, events: Iterable[Event], observed_for: Callable[[str], Sequence[Span]]
    ) -> list[Event]:
        """Return the bouts of each subject and class. Point events stay as they are.

        A gap is joined only if it was observed for that class, unlike the one at 5 s here:

        >>> events = [Event(*span, "rear") for span in [(1, 2), (2.1, 5), (5.1, 5.2)]]
        >>> BoutCriterion(0.3, 0.3).apply(events, lambda label: [(0, 5), (5.1, 9)])
        [Event(start=1, end=5, label='rear', subject='')]
        """
        if self == NO_CRITERION:
            return [*events]
        points, bouts, observed_for = [], list[Event](), cache(observed_for)
        for event in sorted(events, key=lambda event: (event.subject, event.label, event.start)):
            if event.start == event.end:
                points.append(event)
            elif bouts and self._joins(bouts[-1], event, observed_for(event.label)):
                bouts[-1] = bouts[-1]._replace(end=max(bouts[-1].end, event.end))
            else:
                bouts.append(event)
        # Without rounding, 0.7 - 0.4 would be below 0.3.
        long_bouts = [bout for bout in bouts if round(bout.end - bout.start, 6) >= self.min_bout]
        return sorted(points + long_bouts)

    def _joins(self, bout: Event, event: Event, observed: Sequence[Span]) -> bool:
        if not self.min_gap or (bout.label, bout.subject) != (event.label, event.subject):
            return False
        gap, gap_seconds = [(bout.end, event.start)], round(event.start - bout.end, 6)
        return gap_seconds <= 0 or (gap_seconds < self.min_gap and shared(gap, observed) == gap)


NO_CRITERION = BoutCriterion()
