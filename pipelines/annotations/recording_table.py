"""Read per-recording event tables, which are named after their video and have no video column.

LosslessCut and Audacity write such tables without a header; many scripts write them with one.
"""

import csv
import re
from collections.abc import Iterator, Sequence
from pathlib import Path

from pipelines.annotations.columns import event_columns
from pipelines.annotations.event_table import table_records
from pipelines.annotations.timed_events import Event, EventRecord, checked, parse_seconds
from pipelines.io.csv_rows import MAX_ABOVE, SEPARATORS, CsvRow, Table
from pipelines.io.errors import DatasetError

COLUMNS = ("label", "start")
# Suffixes such as _events that follow the recording's name in a table's file name.
_ABOUT = re.compile(
    r"[ ._-]+(labels?|labell?ed|events?|annotations?|segments?|markers?|bouts?|behaviou?rs?|"
    r"scor(es?|ed|ing)|cod(es|ed|ing)|llc|edl|export)$",
    re.IGNORECASE,
)


def recording_name(table: Path) -> str:
    """Return the name of the recording that a table is named after.

    >>> recording_name(Path("day1.mp4.csv")), recording_name(Path("day 2_events.txt"))
    ('day1.mp4', 'day 2')
    """
    name, before = table.stem, ""
    while name != before:
        before, name = name, _ABOUT.sub("", name)
    return name


def columns_of(header: Sequence[str]) -> list[str]:
    """Like `event_columns`, for a table without a video column."""
    return event_columns(["video", *header])[1:]


def named_table_records(path: Path, table: Table) -> list[EventRecord]:
    """Return the events of a table whose header was read with `columns_of`."""
    name = {"video": recording_name(path)}
    return table_records(
        path, table._replace(rows=[CsvRow(line, name | values) for line, values in table.rows])
    )


def has_times_alone(beginning: str) -> bool:
    """Return whether the text starts with headerless rows of start, end and label."""
    try:
        labels = [event.label for event in _events("", beginning.splitlines()[:MAX_ABOVE])]
    except (DatasetError, csv.Error):
        return False
    # Three numeric columns could be any data, so require a letter in a label.
    return any(re.search(r"[^\W\d]", label) for label in labels)


def headerless_records(path: Path, text: str) -> list[EventRecord]:
    return [
        EventRecord(recording_name(path), event) for event in _events(str(path), text.splitlines())
    ]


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
        if cells[2].strip():
            event = Event(start or 0.0, float("inf") if end is None else end, cells[2].strip())
            yield checked(event, location)
