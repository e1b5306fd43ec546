"""Read per-recording event tables, which are named after their video and have no video column.

LosslessCut and Audacity write such tables without a header; many scripts write them with one.
"""

import csv
import re
from collections.abc import Iterator, Sequence

from pipelines.io.csv_rows import MAX_ABOVE, SEPARATORS, TABLE_ENDINGS, table_lines
from pipelines.io.errors import DatasetError
from pipelines.labs.annotations.observation import Annotations, Observation
from pipelines.labs.annotations.sheets import EventFile, Format
from pipelines.labs.annotations.table_names import recording_name
from pipelines.labs.annotations.timed_events import Event, checked, parse_seconds


def _has_times_alone(file: EventFile) -> bool:
    """Return whether the text starts with headerless rows of start, end and label."""
    try:
        labels = [event.label for event in _events("", file.beginning.splitlines()[:MAX_ABOVE])]
    except DatasetError, csv.Error:
        return False
    # Three numeric columns could be any data, so require a letter in a label.
    return any(re.search(r"[^\W\d]", label) for label in labels)


def _read_headerless(file: EventFile) -> Annotations:
    with table_lines(file.path) as lines:
        events = [*_events(str(file.path), [*lines])]
    remarks = [
        f"{file.path}: the region at {event.start:g} s has no label, and is left out"
        for event in events
        if not event.label
    ]
    labelled = [event for event in events if event.label]
    return Annotations([Observation(recording_name(file.path), labelled)], remarks)


def _events(path: str, lines: Sequence[str]) -> Iterator[Event]:
    """Parse headerless rows; an empty start means 0, and an empty end the recording's end."""
    separator = next((record for record in SEPARATORS if record in "".join(lines[:1])), ",")
    for number, cells in enumerate(csv.reader(lines, delimiter=separator), 1):
        # Audacity writes a label's frequency range on the next line.
        if not any(cells) or cells[0] == "\\":
            continue
        location = f"{path} line {number}"
        if len(cells) != len(("start", "end", "label")) or not any(cells[:2]):
            raise DatasetError(f"{location}: expected start, end and label, found {cells}")
        start, end = (parse_seconds(text, location) if text else None for text in cells[:2])
        event = Event(start or 0.0, float("inf") if end is None else end, cells[2].strip())
        yield checked(event, location) if event.label else event


HEADERLESS = Format(TABLE_ENDINGS, _read_headerless, _has_times_alone)
