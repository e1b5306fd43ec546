"""The result of event detection: the events in each recording, and the skipped recordings."""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from statistics import fmean
from typing import NamedTuple, Self

import numpy as np
from msgspec.structs import replace

from pipelines.io.errors import DatasetError, listed
from pipelines.labs.annotations.assumptions import Assumption, describe_assumptions
from pipelines.labs.annotations.bouts import NO_CRITERION, BoutCriterion
from pipelines.labs.annotations.intervals import ALWAYS, Span, within, without
from pipelines.labs.annotations.observation import CodingScheme, Observation
from pipelines.labs.annotations.search_record import Absence, SearchRecord, digest_events
from pipelines.labs.annotations.skipped import NONE_SKIPPED, Skipped, animal_in, skipped_notes
from pipelines.labs.annotations.timed_events import POINT_SECONDS, Event
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.observations.budget_table import StudyBudget
from pipelines.labs.observations.caveats import describe_training_recordings
from pipelines.labs.observations.scored_recording import ScoredRecording
from pipelines.video.timeline import Timeline
from pipelines.video.tracker_names import is_track_file

# Events are cut where the video has a gap. Pieces shorter than this are dropped, since the jump in
# the image looks like motion.
MIN_PIECE_SECONDS = 0.5
# Number of event start times stored per animal, to recognise the animal if the user renames it.
NUM_IDENTIFYING = 20


class Searched(NamedTuple):
    """The detections in one recording. Stored as a JSON array, so never reorder the fields."""

    video: str
    seconds: float
    fps: float
    events: Sequence[DetectedEvent]
    subjects: tuple[str, ...] = ("",)  # The tracked animals; "" for the whole frame.
    # Fraction of the time for which each animal is missing from the tracks.
    lost: Mapping[str, float] | None = None
    is_novel: bool = False  # Whether the scene is unlike every training recording.
    tracks: str = ""  # The track file that was used.
    remarks: tuple[str, ...] = ()  # Warnings about the tracks or the video.
    unusable: Mapping[str, str] | None = None  # Maps each skipped animal to the reason.
    gaps: tuple[Span, ...] = ()  # Intervals in which the video has no frames.
    on_timeline: tuple[str, ...] = ()  # Warnings about pauses and timestamp jumps.
    misses: tuple[DetectedEvent, ...] = ()  # Possible false negatives, see `likely_misses`.
    # When the tracker had lost each animal, or a clip classifier rejected the video.
    absent: Mapping[str, Sequence[Span]] = {}

    @property
    def unseen(self) -> dict[str, str]:
        """The animals on which detection could not run, with reasons. Time budgets omit them."""
        never = (subject for subject, share in (self.lost or {}).items() if share == 1)
        return {
            **dict.fromkeys(never, "this animal is in no frame of the tracks"),
            **(self.unusable or {}),
        }

    def list_absences(self) -> dict[str, Absence]:
        absences = {}
        for subject in self.subjects if any(self.absent.values()) else ():
            starts = [rounded(event).start for event in self.events if event.subject == subject]
            absences[subject] = Absence(self.absent.get(subject, ()), starts[:NUM_IDENTIFYING])
        return absences

    def renamed(self, video: str) -> Self:
        """Return a copy with another video path, also in the warnings that start with the path."""
        starts = f"{self.video} ", f"{self.video}: "
        remarks = tuple(
            video + remark.removeprefix(self.video) if remark.startswith(starts) else remark
            for remark in self.remarks
        )
        return self._replace(video=video, remarks=remarks)

    def clipped(self) -> Self:
        return self._replace(events=[clipped(event, self.seconds) for event in self.events])

    def remove_gaps(self, timeline: Timeline) -> Self:
        """Cut the video's gaps out of the events, and add the warnings about `timeline`."""
        events = [*cut_at_gaps(self.events, timeline.gaps)]
        return self._replace(
            events=events,
            misses=tuple(cut_at_gaps(self.misses, timeline.gaps)),
            gaps=tuple(timeline.gaps),
            on_timeline=tuple(timeline.remarks),
        )

    def _list_observed(self, subject: str, _label: str) -> list[Span]:
        return without(without([ALWAYS], self.gaps), self.absent.get(subject, ()))

    def apply_criterion(self, criterion: BoutCriterion) -> Self:
        """Join events into bouts, whose confidence is the duration-weighted mean of the events'."""
        if criterion == NO_CRITERION:
            return self
        events, joined, bouts = sorted(self.events), [], []
        for subject in {event.subject for event in events}:
            of_subject = (event.event for event in events if event.subject == subject)
            joined += criterion.apply(of_subject, partial(self._list_observed, subject))
        starts = [event.start for event in events]
        for bout in sorted(joined):
            meanwhile = events[bisect_left(starts, bout.start) : bisect_right(starts, bout.end)]
            parts = [part for part in meanwhile if (part.label, part.subject) == bout[2:]]
            durations = [part.end - part.start or POINT_SECONDS for part in parts]
            confidence = fmean([part.probability for part in parts], durations)
            bouts.append(parts[0]._replace(end=bout.end, probability=confidence))
        return self._replace(events=bouts)


def cut_at_gaps(events: Iterable[DetectedEvent], gaps: Sequence[Span]) -> Iterator[DetectedEvent]:
    """Split the events at a video's gaps, and yield the pieces outside them.

    >>> [piece[:2] for piece in cut_at_gaps([DetectedEvent(8, 70.2, "run", 0.9)], [(10, 70)])]
    [(8, 10)]
    """
    recorded = without([ALWAYS], gaps)
    for event in events:
        for piece in within([event.event], recorded):
            if piece == event.event or piece.end - piece.start > MIN_PIECE_SECONDS:
                yield event._replace(start=piece.start, end=piece.end)


def clipped[AnyEvent: (Event, DetectedEvent)](event: AnyEvent, seconds: float) -> AnyEvent:
    """Clip an event to the video's duration, which the last time step usually exceeds."""
    # Round down, since exports round to the nearest millisecond.
    last = float(np.floor(round(1000 * seconds, 6))) / 1000
    return event._replace(start=min(event.start, last), end=min(event.end, last))


def rounded(event: DetectedEvent) -> Event:
    """Round an event's times as in exported files."""
    return event.event._replace(start=round(event.start, 3), end=round(event.end, 3))


class Detections(NamedTuple):
    recordings: Sequence[Searched]
    classes: Sequence[str] = ()  # The classes that the model can detect.
    point_classes: Sequence[str] = ()
    skipped: Skipped = NONE_SKIPPED
    search: SearchRecord | None = None

    def finish(self, search: SearchRecord) -> Self:
        """Merge events into bouts, and complete `search`, the metadata of a `motion find` run.

        Warnings, event digests and the intervals in which animals were lost are added to `search`.
        """
        recordings = [recording.apply_criterion(search.criterion) for recording in self.recordings]
        digests = [
            digest_events(video, map(rounded, events)) for video, _, _, events, *_ in recordings
        ]
        notes = self._list_doubts()
        if trained_on := [*search.training_recordings]:
            notes[describe_training_recordings(trained_on)] = trained_on
        search = replace(search, notes=[*notes], recordings_by_note=notes, event_digests=digests)
        absences = {recording.video: recording.list_absences() for recording in recordings}
        search = replace(search, absences=absences if any(absences.values()) else {})
        return self._replace(recordings=recordings, search=search)

    @property
    def has_subjects(self) -> bool:
        return any(any(recording.subjects) for recording in self.recordings)

    def observations(self) -> list[Observation]:
        """Convert each recording's detections to an `Observation`; all list the same classes."""
        events = [event for recording in self.recordings for event in recording.events]
        labels = {event.label for event in events}
        states = {event.label for event in events if event.end > event.start}
        points = {*self.point_classes, *labels} - states
        scheme = CodingScheme(frozenset({*self.classes, *labels}), frozenset(points))
        return [
            _observation(recording, scheme)._replace(search=self.search, is_unedited=True)
            for recording in self.recordings
        ]

    def to_budget(self) -> StudyBudget:
        criterion = self.search.criterion if self.search else NO_CRITERION
        recordings = [ScoredRecording.of([part], self.classes) for part in self.observations()]
        return StudyBudget(recordings, self.classes, criterion)

    def all_skipped(self) -> Skipped:
        """Return the skipped recordings, and the never-tracked animals of the usable recordings."""
        return {**self.skipped} | {
            animal_in(recording.video, subject): reason
            for recording in self.recordings
            for subject, reason in recording.unseen.items()
        }

    def track_use(self, most: int = 5) -> list[str]:
        """Return a report line naming up to `most` track files used with videos; [] if none."""
        files = [
            recording.tracks
            for recording in self.recordings
            if recording.tracks and not is_track_file(recording.video)
        ]
        return [f"Track files used: {listed([*dict.fromkeys(files)], most)}"] if files else []

    def notes(self) -> list[str]:
        """Return the warnings for the user: skipped recordings, and doubtful tracks or videos."""
        notes = skipped_notes(self.all_skipped())
        notes += self.search.notes if self.search else self._list_doubts()
        notes += describe_assumptions(
            Assumption("time", remark, recording.video)
            for recording in self.recordings
            for remark in recording.on_timeline
        )
        if self.skipped:
            total = len(self.recordings) + len(self.skipped)
            notes.append(
                f"The result lacks {len(self.skipped)} of {total} recordings. They have no rows in "
                "time budgets, and don't count in comparisons."
            )
        return notes

    def _list_doubts(self) -> dict[str, list[str]]:
        """Map each warning that is stored for `motion budget` to the recordings it concerns."""
        notes = dict[str, list[str]]()
        for recording in self.recordings:
            for note in recording.remarks:
                notes.setdefault(note, []).append(recording.video)
        if novel := [recording.video for recording in self.recordings if recording.is_novel]:
            total = len(self.recordings) + len(self.skipped)
            note = (
                f"{len(novel)} of {total} recordings look unlike the training recordings, as with "
                f"another camera position or lighting: {listed(novel, 3)}. Their events may be "
                "wrong. Check some, or annotate a recording of this setup and train again."
            )
            notes[note] = novel
        return notes


def _observation(recording: Searched, scheme: CodingScheme) -> Observation:
    events = [*map(rounded, recording.events)]
    subjects = dict.fromkeys([*recording.subjects, *(event.subject for event in events)])
    seen = tuple(subject for subject in subjects if subject not in recording.unseen)
    observed = without([(0.0, recording.seconds)], recording.gaps)
    video, seconds, fps, *_ = recording
    return Observation(video, events, observed, scheme, seen, seconds, fps, absent=recording.absent)


def none_usable(skipped: Skipped) -> DatasetError:
    reasons = "\n".join(skipped_notes(skipped)[:3])
    return DatasetError(f"none of {len(skipped)} recordings can be used\n{reasons}")
