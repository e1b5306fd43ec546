"""Convert a video's annotations in other files to the rows that the editor copies to its table."""

import json
from collections.abc import Iterator
from itertools import chain, product
from pathlib import Path

from pipelines.io.errors import listed
from pipelines.labs.annotations.annotation_table import class_key
from pipelines.labs.annotations.intervals import ALWAYS, merged, shared
from pipelines.labs.annotations.observation import StudyRecording
from pipelines.labs.annotations.observed_table import ObservedTable, tabulate_observed
from pipelines.labs.annotations.review_table import CLASSES, REPLACES, encode_classes, split_marks
from pipelines.labs.annotations.study_steps import Observations
from pipelines.labs.annotations.timed_events import NOTHING, Event
from pipelines.labs.studies.event_labels import OPEN_END, Entry, EventTable
from pipelines.labs.studies.marked_time import is_mark, limit_to_marks
from pipelines.labs.studies.review_rounds import collect_events
from pipelines.labs.studies.sources import is_by_participant, name_source
from pipelines.labs.studies.study_file import StudyFile
from pipelines.labs.studies.study_time import convert_frames, drop_late
from pipelines.labs.studies.study_videos import is_same_entry


def list_copied_rows(
    recording: StudyRecording,
    table: EventTable,
    classes: set[str],
    seconds: float,
    answers: StudyFile,
    has_all_tiers: bool,
) -> list[Entry]:
    """Return the rows that replace a video's other sources. `classes` are the whole study's.

    If one table can't state the same events and observed time, the video becomes read-only.
    """
    video = Path(recording.name)
    in_table = [part for part in recording.sources if is_same_entry(part.file, table.path)]
    replaced = {digest for part in in_table for digest in part.replaces.values()}
    digests = {
        name_source(part, table.path.parent): part.digest
        for part in recording.sources
        if part.digest and part.digest not in replaced and part not in in_table
    }
    if not digests:
        return []
    parts = recording.observations
    if any(part.counts_frames for part in parts):
        parts = convert_frames(parts, video, [])
    foreign = [part for part in parts if not is_same_entry(part.file, table.path)]
    as_read = recording.observations
    limited = limit_to_marks(parts, classes, lambda: (seconds, 1.0), answers, False, as_read)
    if is_by_participant(foreign):  # The file still says which participant has which tier.
        limited = [part._replace(subjects=()) for part in limited]
    observed = tabulate_observed(
        [part.clipped([(0, seconds)]) for part in limited], sorted(classes)
    )
    existing = {*map(_identify, table.read(video))}
    events = [event for event in collect_events(foreign) if _identify(event) not in existing]
    is_unused = len(foreign) == len(parts) and any(part.coded_behaviours for part in in_table)
    if (is_unused and events) or not _is_tabular(observed, any(map(is_mark, table.read(video)))):
        table.refusals[video] = (
            f"can't replace {listed([*digests])}, which count instead of it or cover other times. "
            "Edit those files, or join them into one table"
        )
    rows = [
        Entry(start, min(end, seconds if start < seconds else OPEN_END), label, subject)
        for start, end, label, subject in drop_late(events, seconds)
    ]
    rows += (
        row
        for row in _list_marks(foreign, observed, classes if has_all_tiers else set())
        if _identify(row.event) not in existing
    )
    # Rows without length list the observed animals, and declare no time complete.
    rows += (
        Entry(0, 0, NOTHING, name)
        for name in sorted({*chain(*(p.subjects for p in foreign))} - {""})
    )
    group = next((part.group for part in reversed(foreign) if part.group), "")
    record = json.dumps(digests, ensure_ascii=False)
    return [*rows, Entry(0, 0, NOTHING, cells={"group": group, REPLACES: record})]


def _identify(event: Event) -> tuple[object, ...]:
    return round(event.start, 3), round(event.end, 3), *map(class_key, event[2:])


def _is_uniform(observed: ObservedTable) -> bool:
    return all(observed.time(row.subject, row.label) == observed.time() for row in observed.rows)


def _is_tabular(observed: ObservedTable, has_marks: bool) -> bool:
    """Return whether table rows can express the observed time, by animal or class but not both."""
    pairs = product(observed.subjects, {row.label for row in observed.rows})
    return (_is_uniform(observed) or not has_marks) and all(
        observed.time(subject, label) == shared(observed.time(subject), observed.time(label=label))
        for subject, label in pairs
    )


def _list_marks(
    sources: Observations, observed: ObservedTable, classes: set[str]
) -> Iterator[Entry]:
    labels = {row.label for row in observed.rows}
    if not _is_uniform(observed):
        is_by_subject = any(observed.time(name) != observed.time() for name in observed.subjects)
        for subject in observed.subjects if is_by_subject else [None]:
            for span, names in split_marks({name: observed.time(subject, name) for name in labels}):
                yield Entry(*span, NOTHING, subject or "", {CLASSES: names})
        return
    cells = {CLASSES: encode_classes(labels)} if labels != classes else {}
    marks = {event for part in sources for event in part.events if is_mark(event)}
    stated = [part for part in sources if part.is_explicit or ALWAYS not in part.intervals]
    marks.update(Event(*span, NOTHING) for span in merged(chain(*(p.intervals for p in stated))))
    for start, end, _, subject in sorted(marks) or [Event(0, 0, NOTHING)] * bool(cells):
        yield Entry(start, min(end, OPEN_END), NOTHING, subject, {**cells})
