"""The table of a review: a copy of a search's events, with a status in each row.

| label | status | meaning |
|---|---|---|
| a class | empty | a detection that nobody has checked on its own |
| a class | accepted, corrected or added | an event that a person has checked |
| nothing | reviewed | all events of all subjects in this interval are right, and none is missing |
| nothing | dismissed | a likely miss that was rejected |

A reviewed interval, or mark, lists its classes in the column `reviewed_classes`; by default it has
all. A class that the reviewer has added is observed only in its marks.

The copy for training has no confidences and no sidecar, and only its reviewed intervals are
observed. The status `observed` restricts a table of a person's own annotations likewise.
"""

import json
import math
from collections.abc import Collection, Iterable, Iterator, Sequence
from pathlib import Path

import msgspec

from pipelines.annotations.annotation_table import class_key
from pipelines.annotations.intervals import ALWAYS, Span, within
from pipelines.annotations.observation import Annotations, CodingScheme, Mark, Observation, Review
from pipelines.annotations.observed_file import (
    Sidecar,
    list_hashed_recordings,
    observed_path,
    read_sidecar,
)
from pipelines.annotations.timed_events import NOTHING, Event
from pipelines.io.atomic import sibling
from pipelines.io.csv_rows import CsvRow, Table
from pipelines.io.errors import DatasetError, listed
from pipelines.io.system import absolute

_ENDING = "_reviewed.csv"
STATUS = "review_status"
CLASSES = "reviewed_classes"
REVIEWED, OBSERVED, DISMISSED = "reviewed", "observed", "dismissed"


def review_path(events: Path) -> Path:
    return sibling(events, f"{events.stem}{_ENDING}")


def is_review_table(path: Path, table: Table) -> bool:
    return STATUS in table.columns and (
        "probability" in table.columns or observed_path(path).exists()
    )


def search_path(review: Path, sidecar: Sidecar) -> Path:
    return review.parent / (sidecar.source or review.name.replace(_ENDING, ".csv"))


def encode_classes(classes: Iterable[str]) -> str:
    return json.dumps(sorted(classes), ensure_ascii=False, separators=(",", ":"))


def decode_classes(text: str, location: str = CLASSES) -> frozenset[str] | None:
    """Return the classes of a mark, or None for all."""
    try:
        return msgspec.json.decode(text, type=frozenset[str]) if text else None
    except msgspec.DecodeError:
        raise DatasetError(
            f'{location}: expected classes such as ["groom","rear"] in {CLASSES}, found {text}. '
            "For all classes, leave the cell empty"
        ) from None


def _status(row: CsvRow) -> str:
    return row.values.get(STATUS, "").casefold()


def _read_mark(path: Path, event: Event, row: CsvRow) -> Mark:
    return Mark(*event[:2], decode_classes(row.values.get(CLASSES, ""), f"{path} line {row.line}"))


def read_review(path: Path, observation: Observation, rows: Sequence[CsvRow]) -> Observation:
    """Interpret the status of each event in a review."""
    events, checked, marks = [], [], []
    for event, row in zip(observation.events, rows, strict=True):
        if event.label.casefold() != NOTHING:
            events.append(event)
            if _status(row):
                checked.append(event)
        elif _status(row) == REVIEWED:
            marks.append(_read_mark(path, event, row))
    return observation._replace(events=events, subjects=(), review=Review(marks, checked))


def limit_added_classes(path: Path, table: Table, reading: Annotations) -> Annotations:
    """Restrict the classes that the model doesn't know to the time that was reviewed for them."""
    added, renamed = _find_new_classes(path, table, reading.observations)
    added |= (absent := _find_absent_classes(reading.observations))
    # Legacy (0.9): its reviews count all events, and its searches have no checksums.
    is_legacy = observed_path(path).exists() and not list_hashed_recordings(path)
    observations, remarks = [], [*reading.remarks]
    doubtful: dict[str, list[str]] = {label: [] for label in sorted(added)}
    for observation in reading.observations:
        review = observation.review or Review()  # The sidecar adds the recordings without rows.
        events = [event for event in observation.events if event.label in added]
        review = review._replace(marks=[_extend(mark, events, renamed) for mark in review.marks])
        spans = {label: review.time(label) for label in doubtful}
        for label, videos in doubtful.items():
            of_label = [event for event in events if event.label == label]
            remedy = "The model doesn't know this class, so mark the time that you checked for it"
            if is_legacy and _list_outside(of_label, spans[label]):
                spans[label] = [ALWAYS]
                remarks.append(f"{path}: {label} counts in all of {observation.video}. {remedy}")
            remarks += _report_outside(path, observation.video, of_label, spans[label], remedy)
            if any(not (mark.classes or within(of_label, [mark[:2]])) for mark in review.marks):
                videos.append(observation.video)
        behaviours = observation.scheme.behaviours | absent
        scheme = observation.scheme._replace(behaviours=behaviours, added=added)
        observations.append(observation._replace(review=review, scheme=scheme).limited(spans))
    remarks += [
        f"{path}: {label} was added in the review, and counts as absent in reviewed time of "
        f"{listed(videos, 3)}. If you marked that before you looked for {label}, check it again"
        for label, videos in doubtful.items()
        if videos
    ]
    return reading._replace(observations=observations, remarks=remarks)


def _find_absent_classes(observations: Sequence[Observation]) -> frozenset[str]:
    """Return the classes that a reviewer added and looked for, but never saw."""
    closed = [part for part in observations if part.scheme.is_closed]
    keys = {class_key(label) for part in closed for label in part.behaviours}
    marks = (mark for part in closed if part.review for mark in part.review.marks)
    labels = {label for mark in marks for label in mark.classes or ()}
    return frozenset(label for label in labels if class_key(label) not in keys)


def _find_new_classes(
    path: Path, table: Table, observations: Sequence[Observation]
) -> tuple[frozenset[str], frozenset[str]]:
    """Return the classes that a reviewer added, and the model's that were renamed by hand."""
    scored = [row for row in table.rows if row.values.get("probability")]
    labels = frozenset(event.label for part in observations for event in part.events)
    scheme = next((part.scheme for part in observations if part.scheme.is_closed), None)
    if not scheme:  # Without a sidecar, only the confidences tell.
        return labels - {row.values["label"] for row in scored or table.rows}, frozenset()
    renamed = frozenset[str]()
    if scheme.behaviours - labels:
        unchanged = (row.values["label"] for row in scored if _status(row) in ("", "accepted"))
        renamed = scheme.added.intersection(unchanged) - _list_proposed_classes(path)
    return scheme.added - renamed, renamed


def _list_proposed_classes(path: Path) -> set[str]:
    """Return the classes as they were detected, also by the models of earlier rounds."""
    sidecar = read_sidecar(path)
    recordings = sidecar.recordings.values() if sidecar else ()
    return {event.label for recording in recordings for event in recording.proposed or ()}


def _extend(mark: Mark, events: Sequence[Event], labels: Collection[str] = ()) -> Mark:
    """Add `labels` to a mark, and the classes of the events inside it: somebody looked for them."""
    if mark.classes is None:
        return mark
    unlisted = (event for event in events if event.label not in mark.classes)
    inside = (event.label for event in within(unlisted, [mark[:2]]))
    return mark._replace(classes=mark.classes.union(inside, labels))


def limit_to_marks(path: Path, observation: Observation, rows: Sequence[CsvRow]) -> Annotations:
    """Restrict a person's annotations, or a review's copy, if a background row has a status."""
    background = [
        (event, row)
        for event, row in zip(observation.events, rows, strict=True)
        if event.label.casefold() == NOTHING and _status(row) != DISMISSED
        # A row without times may only list its subject, and one without length its variables.
        if _status(row)
        or not (event.start == event.end or (event.subject and event.end == math.inf))
    ]
    statuses = {_status(row) for _, row in background}
    if statuses.isdisjoint([REVIEWED, OBSERVED]):
        return Annotations([observation])
    marks = [(event.subject, _read_mark(path, event, row)) for event, row in background]
    all_marks = [mark for _, mark in marks]
    by_subject = {
        subject: [mark for name, mark in marks if class_key(name) in ("", class_key(subject))]
        for subject in sorted({*observation.subjects, *observation.coded_subjects})
    }
    times = {(*Review(of_subject).intervals,) for of_subject in by_subject.values() if of_subject}
    if REVIEWED in statuses or len(times) < 2:
        return _limit(path, observation, all_marks, is_reviewed=REVIEWED in statuses)
    observations, remarks = list[Observation](), list[str]()
    for subject, of_subject in by_subject.items():
        focal = observation.with_events_of({subject})._replace(subjects=(subject,))
        reading = _limit(path, focal, of_subject or all_marks, is_reviewed=False)
        observations += reading.observations
        remarks += reading.remarks
    return Annotations(observations, remarks)


def _limit(
    path: Path, observation: Observation, marks: Sequence[Mark], is_reviewed: bool
) -> Annotations:
    events = [event for event in observation.events if event.label.casefold() != NOTHING]
    marks = [_extend(mark, events) for mark in marks]
    review = Review(marks)
    remedy = f"To count them, mark their time as fully annotated, with the label {NOTHING}"
    remarks = [*_report_outside(path, observation.video, events, review.intervals, remedy)]
    observation = observation._replace(
        intervals=review.intervals, review=review if is_reviewed else None
    )
    if classes := frozenset(label for mark in marks for label in mark.classes or ()):
        is_closed = all(mark.classes for mark in marks)
        scheme = CodingScheme(classes, is_closed=is_closed, added=classes)
        spans = {label: review.time(label) for label in classes}
        observation = observation._replace(scheme=scheme).limited(spans)
    # Training accepts a recording outside its folder only by an absolute path.
    video = Path(absolute(path.parent.resolve() / observation.video))
    if observation.video.startswith("../") and video.exists():
        observation = observation._replace(video=video.as_posix())
    return Annotations([observation], remarks)


def _list_outside(events: Iterable[Event], spans: Sequence[Span]) -> list[Event]:
    return [event for event in events if within([event], spans, True) != [event]]


def _report_outside(
    path: Path, video: str, events: Iterable[Event], spans: Sequence[Span], remedy: str
) -> Iterator[str]:
    if outside := _list_outside(events, spans):
        yield (
            f"{path}: {len(outside)} events of {video} are left out or cut, since they are outside "
            f"the observed time, such as {outside[0].label} at {outside[0].start:g}. {remedy}"
        )
