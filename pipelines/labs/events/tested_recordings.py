"""Recordings with their out-of-fold detections, and the statistics of cross-validation."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from pipelines.io.system import command_line
from pipelines.labs.annotations.intervals import Span, merged, within, without
from pipelines.labs.annotations.timed_events import Event, with_length
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.observations.compare_observers import Pair
from pipelines.labs.observations.independence import Cell, Units
from pipelines.labs.observations.metrics import Tally, by_group, tally
from pipelines.labs.observations.validation import Validation


class Tested(NamedTuple):
    path: str  # The recording, relative to the dataset's root or absolute.
    seconds: float
    group: str  # Recordings of one group are in the same fold.
    true: Sequence[Event]  # The annotations.
    annotated: Sequence[Span]  # Fully annotated intervals.
    found: Sequence[DetectedEvent]  # Detections of a model that was not trained on this recording.
    subjects: Sequence[str] = ("",)  # The tracked animals; "" for the whole frame.
    # Intervals in which a subject was not observed for a class, or for any if the label is "".
    unobserved: Sequence[Event] = ()
    confirmed: Sequence[Event] = ()  # segments answered "yes" in `motion ask`

    def without_confirmed(self) -> Tested:
        """Drop the detections that overlap a "yes" in `motion ask`, but no annotation.

        They aren't false positives, but their boundaries are unknown. Nothing is dropped in a
        recording with fully annotated intervals.
        """
        if self.annotated:
            return self
        found = [
            detection
            for detection in self.found
            if not _overlaps(detection, self.confirmed) or _overlaps(detection, self.true)
        ]
        return self._replace(found=found)

    def by_subject(self) -> Iterator[tuple[str, list[Event], list[DetectedEvent]]]:
        for subject in self.subjects:
            true = [event for event in self.true if subject in ("", event.subject)]
            yield subject, true, [event for event in self.found if event.subject == subject]

    def judged(self, subject: str, label: str = "") -> list[Span]:
        """Return the evaluated intervals: the fully annotated ones, or else all observed time."""
        gaps = (e for e in self.unobserved if e.subject == subject and e.label in ("", label))
        return without(self.annotated or [(0.0, self.seconds)], merged(gaps))

    @property
    def evaluated(self) -> list[Span]:
        return merged(span for subject in self.subjects for span in self.judged(subject))


def _overlaps(detection: DetectedEvent, events: Sequence[Event]) -> bool:
    alike = (
        e for e in events if e.label == detection.label and detection.subject in ("", e.subject)
    )
    return bool(within(with_length([detection.event]), merged(with_length(alike))))


def count_minutes(tested: Sequence[Tested]) -> float:
    return sum(end - start for recording in tested for start, end in recording.evaluated) / 60


def classes_of(tested: Sequence[Tested]) -> list[str]:
    return sorted({event.label for recording in tested for event in recording.true})


def units_of(
    tested: Sequence[Tested], cells: Sequence[Cell] = (), independent: str = "", folds: str = ""
) -> Units:
    return Validation(pairs_of(tested)).find_units(cells, independent, folds)


def describe_leakage(tested: Sequence[Tested], units: Units) -> str:
    """Warn if one independent unit, such as an animal, is in several folds; else return ""."""
    has_groups = len({recording.group for recording in tested if recording.true}) > 1
    parts = {
        (units.by_video[recording.path], recording.group if has_groups else recording.path)
        for recording in tested
    }
    if len(parts) == units.number:
        return ""
    command = command_line(["--folds", units.column])
    remedy = f"To hold out each one whole, train with `{command}`"
    if len({units.by_video[recording.path] for recording in tested if recording.true}) < 2:
        remedy = f"Annotate others, and train with `{command}`"
    return (
        f"Cross-validation splits the recordings of one {units.kind} between folds, so the scores "
        f"are optimistic for new ones. {remedy}."
    )


def tallies_of(tested: Sequence[Tested], units: Units | None = None) -> list[Tally]:
    """Count the agreement of detections and annotations per independent unit, such as an animal.

    For a subset of a study's recordings, pass the `units` of the whole study.
    """
    classes, units = classes_of(tested), units or units_of(tested)
    tallies = [
        tally(true, [event.event for event in detected], classes, recording.judged(subject))
        for recording in tested
        for subject, true, detected in recording.by_subject()
    ]
    paths = (recording.path for recording in tested for _ in recording.subjects)
    return by_group(tallies, (units.by_video[path] for path in paths))


def pairs_of(tested: Sequence[Tested]) -> list[Pair]:
    """Return each animal's annotations and detections, within the evaluated intervals."""
    pairs = []
    for recording in tested:
        for subject, true, detected in recording.by_subject():
            observed = recording.judged(subject)
            partly_labelled = sorted({gap.label for gap in recording.unobserved} - {""})
            narrower = {label: recording.judged(subject, label) for label in partly_labelled}
            first, second = (
                [
                    piece
                    for event in events
                    for piece in within([event], narrower.get(event.label, observed), True)
                ]
                for events in (true, [detection.event for detection in detected])
            )
            pairs.append(
                Pair(first, second, observed, narrower, recording.path, subject, recording.group)
            )
    return pairs
