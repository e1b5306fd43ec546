"""Interpret the column `status` of an event table, and its marks (fully annotated intervals).

| label | status | meaning |
|---|---|---|
| a class | empty | a detection, which is pending unless it is in a mark |
| a class | accepted, corrected or added | an event that a person has decided on |
| nothing | reviewed | a mark: all events of all subjects in it are right, and none is missing |
| nothing | dismissed | a likely miss that was rejected |

In annotations, a mark needs no status. Any mark counts for exactly the classes in its column
`reviewed_classes`, or for all if that is empty. A mark of no length lists the classes that a
recording was annotated for, without declaring any time complete.

The table that `motion label --into` writes has no confidences and no sidecar, and only its marks
are observed. In annotations, marks with the status `observed` have the same effect.
"""

import json
import math
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import chain, pairwise
from pathlib import Path

import msgspec

from pipelines.io.atomic import sibling
from pipelines.io.csv_rows import CsvRow, Table
from pipelines.io.errors import DatasetError, listed
from pipelines.io.system import absolute
from pipelines.labs.annotations.annotation_table import class_key
from pipelines.labs.annotations.edited_names import without_names
from pipelines.labs.annotations.intervals import ALWAYS, Span, merged, shared, within, without
from pipelines.labs.annotations.observation import (
    Annotations,
    CodingScheme,
    Mark,
    Observation,
    Review,
)
from pipelines.labs.annotations.observed_file import (
    observed_path,
    read_intact_sidecar,
    read_sidecar,
)
from pipelines.labs.annotations.timed_events import NOTHING, Event

_ENDING = "_reviewed.csv"
STATUS = "review_status"
CLASSES = "reviewed_classes"
REPLACES = "replaces"  # The sources that the editor has copied, as JSON; see `Observation`.
REVIEWED, OBSERVED, DISMISSED = "reviewed", "observed", "dismissed"
_MARK_REMEDY = (
    f"To count them, mark their time for that class. If you renamed it, do so in {CLASSES} too"
)


def review_path(events: Path) -> Path:
    return sibling(events, f"{events.stem}{_ENDING}")


def is_review_table(path: Path, table: Table) -> bool:
    return STATUS in table.columns and (
        "probability" in table.columns or observed_path(path).exists()
    )


def search_path(review: Path, source: str) -> Path:
    return review.parent / (source or review.name.replace(_ENDING, ".csv"))


def encode_classes(classes: Iterable[str]) -> str:
    return json.dumps(sorted(classes), ensure_ascii=False, separators=(",", ":"))


def split_marks(time: Mapping[str, Sequence[Span]]) -> Iterator[tuple[Span, str]]:
    """Split each class's time where the classes change; yield each interval with its classes."""
    for span in pairwise(sorted({*chain(*chain(*time.values()))})):
        if labels := [label for label in time if shared([span], time[label])]:
            yield span, encode_classes(labels)


def decode_classes(text: str, location: str = CLASSES) -> frozenset[str] | None:
    """Return the classes of a mark, or None for all."""
    try:
        return msgspec.json.decode(text, type=frozenset[str]) if text else None
    except msgspec.DecodeError:
        raise DatasetError(
            f'{location}: expected classes such as ["groom","rear"] in {CLASSES}, found {text}. '
            "For all classes, leave the cell empty"
        ) from None


def read_replaced(rows: Iterable[CsvRow]) -> dict[str, str]:
    replaced = dict[str, str]()
    for row in rows:
        with suppress(msgspec.DecodeError):  # The user's own column may have that name.
            replaced |= msgspec.json.decode(row.values.get(REPLACES) or "{}", type=dict[str, str])
    return replaced


def _status(row: CsvRow) -> str:
    return row.values.get(STATUS, "").casefold()


def _read_mark(path: Path, event: Event, row: CsvRow) -> Mark:
    return Mark(*event[:2], decode_classes(row.values.get(CLASSES, ""), f"{path} line {row.line}"))


def _lists_subject(background: Event) -> bool:
    return bool(background.subject) and background.end == math.inf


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
        elif _lists_subject(event):
            events.append(event)
    return observation._replace(events=events, subjects=(), review=Review(marks, checked))


def limit_added_classes(path: Path, table: Table, reading: Annotations) -> Annotations:
    """Limit the observed time of each reviewer-added class to the marks that list the class."""
    added, former = _find_edited_classes(path, table, reading.observations)
    counts_unmarked = (sidecar := read_intact_sidecar(path)) and sidecar.counts_unmarked
    observations, remarks = [], [*reading.remarks]
    doubtful: dict[str, list[str]] = {label: [] for label in sorted(added)}
    for observation in reading.observations:
        review = observation.review or Review()  # A recording without rows has no review.
        video, events = observation.video, _without_background(observation.events)
        without_list = [mark for mark in review.marks if mark.classes is None]
        spans = dict[str, list[Span]]()
        for label, videos in doubtful.items():
            of_label = [event for event in events if class_key(event.label) == class_key(label)]
            time = review.time(label)
            if counts_unmarked and time == review.intervals and _list_outside(of_label, time):
                time = [ALWAYS]
                remarks.append(
                    f"{path}: {label} counts in all of {video}. The model doesn't know this "
                    "class, so mark the time in which you looked for it"
                )
            remarks += _report_outside(path, video, of_label, time)
            spans |= dict.fromkeys([label, *(event.label for event in of_label)], time)
            if any(not within(of_label, [mark[:2]]) for mark in without_list):
                videos.append(video)
        scheme = observation.scheme._replace(added=added)
        if scheme.is_closed:
            absent = without_names(added, scheme.behaviours)
            scheme = scheme._replace(behaviours=scheme.behaviours.union(absent) - former)
        observation = observation._replace(events=events, review=review, scheme=scheme)
        observations.append(observation.limited(spans))
    remarks += [
        f"{path}: {label} was added in the review, and counts as absent in marked time of "
        f"{listed(videos, 3)}. If you marked that before you looked for {label}, watch it again"
        for label, videos in doubtful.items()
        if videos
    ]
    return reading._replace(observations=observations, remarks=remarks)


def _find_edited_classes(
    path: Path, table: Table, observations: Sequence[Observation]
) -> tuple[frozenset[str], set[str]]:
    """Return the classes that a reviewer added, and the former names of the model's."""
    scored = [row for row in table.rows if row.values.get("probability")]
    labels = {event.label for part in observations for event in _without_background(part.events)}
    scheme = next((part.scheme for part in observations if part.scheme.is_closed), None)
    if not scheme:
        # Without a sidecar, the model's classes are taken from the rows that have a confidence.
        return frozenset(labels - {row.values["label"] for row in scored or table.rows}), set()
    marked = {label for part in observations if part.review for label in part.review.classes}
    added = scheme.added.union(without_names(marked, scheme.behaviours))
    # The editor sets `corrected` when it changes a class, so any other change is a renaming.
    renamed = added & {row.values["label"] for row in scored if _status(row) in ("", "accepted")}
    if renamed and (unused := without_names(scheme.behaviours, labels)):
        sidecar = read_sidecar(path)
        proposed = sidecar.proposed_classes if sidecar else set()
        # A class that an earlier round's model detected is not a renamed one.
        if renamed := renamed - proposed:
            return added - renamed, proposed.intersection(without_names(unused, marked))
    return added, set()


def _without_background(events: Iterable[Event]) -> list[Event]:
    return [event for event in events if event.label.casefold() != NOTHING]


def list_named_classes(path: Path, table: Table) -> set[str]:
    """Return the classes that a table names in `label` or in `reviewed_classes`."""
    classes = set[str]()
    for line, values in table.rows:
        if values["label"].casefold() == NOTHING:
            classes.update(decode_classes(values.get(CLASSES, ""), f"{path} line {line}") or ())
        else:
            classes.add(values["label"])
    return classes


def report_renamed_classes(path: Path, table: Table) -> Iterator[str]:
    """Warn of a likely renaming: one class only in `label`, one only in `reviewed_classes`."""
    marks = [row for row in table.rows if row.values["label"].casefold() == NOTHING]
    marked = list_named_classes(path, table._replace(rows=marks))
    labels = without_names({row.values["label"] for row in table.rows}, [NOTHING])
    unlisted, unused = without_names(labels, marked), without_names(marked, labels)
    if unlisted and unused:
        yield (
            f"{path}: no mark lists {listed(sorted(unlisted))}, and {listed(sorted(unused))} has "
            f"no events. If you renamed a class, do so in {CLASSES} too"
        )


def limit_to_marks(
    path: Path, observation: Observation, rows: Sequence[CsvRow], classes: Collection[str]
) -> Annotations:
    """Restrict the observed time to the fully annotated intervals. `classes` are the table's."""
    background = [pair for pair in zip(observation.events, rows, strict=True) if _is_mark(*pair)]
    statuses = {_status(row) for _, row in background}
    marks = [(event.subject, _read_mark(path, event, row)) for event, row in background]
    all_marks = [mark for _, mark in marks]
    if statuses.isdisjoint([REVIEWED, OBSERVED]):
        return _limit_only_classes(path, observation, rows, all_marks, classes)
    by_subject = {
        subject: [mark for name, mark in marks if class_key(name) in ("", class_key(subject))]
        for subject in sorted({*observation.subjects, *observation.coded_subjects})
    }
    times = {(*Review(of_subject).intervals,) for of_subject in by_subject.values() if of_subject}
    if REVIEWED in statuses or len(times) < 2:
        return _limit(path, observation, all_marks, classes, is_reviewed=REVIEWED in statuses)
    observations, remarks = list[Observation](), list[str]()
    for subject, of_subject in by_subject.items():
        focal = observation.with_events_of({subject})._replace(subjects=(subject,))
        reading = _limit(path, focal, of_subject or all_marks, classes, is_reviewed=False)
        observations += reading.observations
        remarks += reading.remarks
    return Annotations(observations, remarks)


def _is_mark(event: Event, row: CsvRow) -> bool:
    if event.label.casefold() != NOTHING or _status(row) == DISMISSED:
        return False
    # Without a status, a row with no times or no length only lists a subject or its variables.
    return bool(_status(row)) or not (event.start == event.end or _lists_subject(event))


def _limit_only_classes(
    path: Path,
    observation: Observation,
    rows: Sequence[CsvRow],
    marks: Sequence[Mark],
    classes: Collection[str],
) -> Annotations:
    """Restrict classes to the marks that list them, but leave the overall observed time alone."""
    events, marks = [], [*marks]
    for event, row in zip(observation.events, rows, strict=True):
        has_list = event.label.casefold() == NOTHING and bool(row.values.get(CLASSES))
        is_empty_mark = has_list and event.start == event.end
        if is_empty_mark or (has_list and _lists_subject(event)):
            marks.append(_read_mark(path, event, row))
        if not is_empty_mark:  # A zero-length mark must not count as background in training.
            events.append(event)
    if not (
        events or observation.replaces
    ):  # The table had only zero-length marks, which list classes but cover no time.
        return Annotations([])
    observation = observation._replace(events=events)
    return _limit_classes(path, observation, Review(marks), classes)


def _limit(
    path: Path,
    observation: Observation,
    marks: Sequence[Mark],
    classes: Collection[str],
    is_reviewed: bool,
) -> Annotations:
    review, events = Review(marks), _without_background(observation.events)
    remedy = f"To count them, mark their time with the label {NOTHING}"
    remarks = [*_report_outside(path, observation.video, events, review.intervals, remedy)]
    reading = _limit_classes(
        path, observation._replace(intervals=review.intervals), review, classes
    )
    (observation,) = reading.observations
    # `motion label --into` doesn't record the model's classes, so treat all as added by a person.
    if is_reviewed:
        scheme = observation.scheme._replace(added=review.classes)
        observation = observation._replace(review=review, scheme=scheme)
    # Training accepts a recording outside its folder only by an absolute path.
    video = Path(absolute(path.parent.resolve() / observation.video))
    if observation.video.startswith("../") and video.exists():
        observation = observation._replace(video=video.as_posix())
    return Annotations([observation], [*remarks, *reading.remarks])


def _limit_classes(
    path: Path, observation: Observation, review: Review, classes: Collection[str]
) -> Annotations:
    """Make each class unobserved in the fully annotated intervals that don't list the class.

    An omitted class was added after annotation began. Outside the fully annotated intervals, it
    therefore counts as observed only if it has an event outside them.
    """
    if all(mark.classes is None for mark in review.marks):
        return Annotations([observation])
    empty_marks = [mark for mark in review.marks if mark.start == mark.end]
    marked = Review([mark for mark in review.marks if mark.start < mark.end])
    unmarked = without(observation.intervals, marked.intervals)
    in_unmarked = {class_key(event.label) for event in within(observation.events, unmarked)}
    spans, remarks = {}, list[str]()
    for label in sorted(classes):
        time = marked.time(label)
        if time != marked.intervals or not all(mark.covers(label) for mark in empty_marks):
            spans[label] = merged(time + unmarked) if class_key(label) in in_unmarked else time
            events = [event for event in observation.events if event.label == label]
            remarks += _report_outside(path, observation.video, events, spans[label])
    observation = observation.limited(spans)
    scheme = CodingScheme.closed(review.classes, observation.events)
    scheme = scheme._replace(is_closed=all(mark.classes is not None for mark in review.marks))
    return Annotations([observation._replace(scheme=scheme, marks=marked.marks)], remarks)


def _list_outside(events: Iterable[Event], spans: Sequence[Span]) -> list[Event]:
    return [event for event in events if within([event], spans, True) != [event]]


def _report_outside(
    path: Path,
    video: str,
    events: Iterable[Event],
    spans: Sequence[Span],
    remedy: str = _MARK_REMEDY,
) -> Iterator[str]:
    if outside := _list_outside(events, spans):
        yield (
            f"{path}: {len(outside)} events of {video} are left out or cut, since they are outside "
            f"the observed time, such as {outside[0].label} at {outside[0].start:g}. {remedy}"
        )
