"""Reading and editing a recording's event table from the labelling interface."""

from collections.abc import Iterator
from pathlib import Path

from pipelines.annotations.event_table import read_event_table, table_events, time_units
from pipelines.annotations.time_cells import decimal_mark
from pipelines.annotations.timed_events import NOTHING, Event, seconds_text
from pipelines.data.listing import nameable_files
from pipelines.io.atomic import check_unedited, update_file
from pipelines.io.csv_rows import Form, Table, write_csv_rows
from pipelines.io.errors import DatasetError, listed
from pipelines.video.video_files import path_cell
from pipelines.video.video_names import VideoNames

COLUMNS = ("video", "start", "end", "label")
Values = dict[str, str]


def read_events(path: Path, video: Path) -> list[Event]:
    return [event for name, event, _ in _rows(path, _read(path)) if name == video.name]


def classes_in(path: Path) -> list[str]:
    return sorted({event.label for _, event, _ in _rows(path, _read(path))} - {NOTHING})


def change_event(
    path: Path, video: Path, seconds: float, old: Event | None, new: Event | None
) -> None:
    """Replace the event `old` with `new`; None for `old` inserts, and None for `new` deletes.

    `seconds` is the recording's duration. The new event is merged with events of the same class and
    subject that it touches. All other rows are preserved.
    """

    def update() -> None:
        table, changed = _read(path), new
        rows: list[Values] = []
        edited_row: Values = {"video": path_cell(video.name)}
        for name, event, values in _rows(path, table):
            event = event._replace(end=min(event.end, seconds))
            if name == video.name and event == old:
                edited_row = values
            elif name == video.name and changed and _is_joined(event, changed):
                first, last = min(event.start, changed.start), max(event.end, changed.end)
                changed = changed._replace(start=first, end=last)
                # Preserve the extra columns of both events.
                edited_row = values | {column: text for column, text in edited_row.items() if text}
            else:
                rows.append(values)
        if changed:
            edited_row |= {"label": changed.label, "subject": changed.subject}
            rows.append(edited_row | _times(changed, table))
        added = ["subject"] if new and new.subject and "subject" not in table.columns else []
        check_unedited(path, table.form.digest)
        write_csv_rows(path, [*table.columns, *added], rows, table.form)

    update_file(path, update)


def _is_joined(one: Event, other: Event) -> bool:
    """Return whether two events have the same class and subject, and overlap or touch."""
    is_same = (one.label, one.subject) == (other.label, other.subject)
    return is_same and one.start <= other.end and other.start <= one.end


def _times(event: Event, table: Table) -> Values:
    """Format an event's start and end with the table's decimal separator (comma or point)."""
    marks = {decimal_mark(row.values[name]) for row in table.rows for name in ("start", "end")}
    mark = "," if "," in marks else "."
    times = {"start": event.start, "end": event.end}
    return {name: seconds_text(time).replace(".", mark) for name, time in times.items()}


def _read(path: Path) -> Table:
    if not path.exists():
        return Table([*COLUMNS], [], Form())
    table = read_event_table(path)
    if "end" not in table.columns:
        raise DatasetError(
            f"{path}: expected columns {', '.join(COLUMNS)}, found {', '.join(table.columns)}; "
            "give each event's end instead of its duration"
        )
    if units := {*time_units(table).values()} - {"seconds"}:
        raise DatasetError(
            f"{path}: expected times in seconds, found numbers of {listed(sorted(units))}; "
            "convert them to seconds and name the columns start and end"
        )
    return table


def _rows(path: Path, table: Table) -> Iterator[tuple[str | None, Event, Values]]:
    """Yield (video path or None if it is missing, event, cells) for each row."""
    names = VideoNames(nameable_files(path.parent)[0])
    videos = names.find((row.values["video"] for row in table.rows), path, path.parent)
    for row, event in zip(table.rows, table_events(path, table), strict=True):
        yield videos.get(row.values["video"]), event, row.values
