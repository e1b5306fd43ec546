"""A recording's events and observed time, as input for time budgets and figures."""

from collections.abc import Iterable, Mapping, Sequence
from functools import cache
from typing import NamedTuple

from pipelines.labs.annotations.intervals import Span, seconds, shared, within
from pipelines.labs.annotations.observation import Observation
from pipelines.labs.annotations.observed_table import ObservedTable, Source, tabulate_observed
from pipelines.labs.annotations.timed_events import Event, PlacedVideo
from pipelines.labs.studies.review_rounds import collect_events

# Times are rounded, so a review of a whole recording may end this much too early.
ROUNDING_SECONDS = 0.01


class ScoredRecording(NamedTuple):
    video: str
    seconds: float
    events: Sequence[Event]
    observed: ObservedTable
    group: str = ""
    split_bouts: Sequence[Event] = ()  # The complete bouts of which this video has only a part.
    # The source observations; only their metadata are used.
    observations: Sequence[Observation] = ()
    # If several videos were joined into one trial, each video's position on the trial's timeline.
    # `observations` still refer to the single videos.
    parts: Sequence[PlacedVideo] = ()

    @classmethod
    def of(
        cls,
        observations: Sequence[Observation],
        labels: Iterable[str],
        subjects: Sequence[str] = (),
    ) -> ScoredRecording:
        """Combine a recording's observations, which are in seconds; see `tabulate_observed`."""
        return cls(
            observations[0].video,
            observations[0].seconds,
            collect_events(observations),
            tabulate_observed(observations, labels, subjects),
            next((part.group for part in reversed(observations) if part.group), ""),
            [bout for part in observations for bout in part.chapter.split_bouts],
            observations,
        )

    @property
    def videos(self) -> list[str]:
        return [part.video for part in self.parts] or [self.video]

    def list_stated_subjects(self) -> set[str]:
        """Return the subjects that have events or are listed, but not those that only get zeros."""
        stated = set[str]().union(*(part.stated_subjects for part in self.observations))
        return stated.intersection(self.observed.subjects)

    def clipped(
        self, spans: Mapping[str, Sequence[Span]], sources: Sequence[Source]
    ) -> ScoredRecording:
        """Keep, for each class, the time that is in `spans[class]` and that `sources` observed."""
        table = ObservedTable(
            row._replace(intervals=intervals)
            for row in self.observed.select(sources).rows
            if (intervals := shared(row.intervals, spans.get(row.label, ())))
        )
        time_of = cache(table.time)
        events = [
            piece
            for event in self.events
            for piece in within([event], time_of(event.subject, event.label), is_closed=True)
        ]
        return self._replace(events=events, observed=table)

    @property
    def unreviewed(self) -> list[Span]:
        """The time in which only a model looked for some behaviour."""
        return self.observed.time(sources=[Source.DETECTED])

    @property
    def needs_review(self) -> bool:
        return seconds(self.unreviewed) > ROUNDING_SECONDS
