"""A table that says what happens when in recordings: a row for each event."""

import re
from collections.abc import Collection, Mapping, Sequence
from itertools import pairwise
from pathlib import Path

from pipelines.annotations.cells import UNCLEAR, is_missing, merged
from pipelines.annotations.columns import EVENT_COLUMNS, TIMES, event_columns, title
from pipelines.annotations.time_cells import time_reader, without_days
from pipelines.annotations.timed_events import (
    NOTHING,
    Event,
    Mark,
    checked,
)
from pipelines.io.csv_rows import CsvRow, Names, Table, read_table
from pipelines.io.errors import DatasetError

Values = Mapping[str, str]


def read_event_table(
    path: Path, needed: Sequence[str] = EVENT_COLUMNS, names: Names = event_columns
) -> Table:
    """A table with a row for each event; merged cells are filled, and notes below it set aside."""
    table = read_table(path, needed, names)
    rows = [row for row in table.rows if not all(map(is_missing, row.values.values()))]
    titles = {**table.form.titles}
    if rows and (units := _units_below_header(rows[0].values)):
        titles |= {name: f"{titles[name]} ({unit})" for name, unit in units.items()}
        del rows[0]
    notes: list[Values] = []
    videos = {
        row.values.get("video") for row in rows if row.values["label"] and end_column(row.values)
    }
    while rows and _is_note(rows[-1].values, videos):
        notes.insert(0, rows.pop().values)
    for column in {"video", "label"} & {*needed}:
        if filled := merged([row.values[column] for row in rows]):
            rows = [
                CsvRow(row.line, {**row.values, column: text})
                for row, text in zip(rows, filled, strict=True)
            ]
    table = Table(table.columns, rows, table.form._replace(titles=titles, below=notes))
    in_seconds = [name for name, unit in time_units(table).items() if unit == "seconds"]
    return table._replace(rows=without_days(rows, in_seconds))


def on_merged(path: Path, table: Table) -> list[str]:
    """Return remarks on optional columns that look like merged cells; they may be meant empty."""
    videos = [row.values.get("video") for row in table.rows]
    remarks = []
    for column in ("subject", "group"):
        cells = [row.values.get(column, "") for row in table.rows]
        # One row gives a recording its group, and a recording may be without subjects.
        named = {video for video, cell in zip(videos, cells, strict=True) if cell}
        lines = [
            row.line
            for row, video, cell in zip(table.rows, videos, cells, strict=True)
            if not cell and (video in named) == (column == "subject")
        ]
        has_repeats = any(cell and cell == after for cell, after in pairwise(cells))
        if lines and cells[0] and not has_repeats:
            remarks.append(
                f"{path} line {lines[0]}: {len(lines)} rows have no {column}. If its cells were "
                "merged, write it into every row"
            )
    return remarks


def _units_below_header(values: Values) -> Values:
    """The units of the columns of times, where the first row names them."""
    cells = {name: values[name] for name in TIMES if values.get(name)}
    are_units = all(title(text).unit and not title(text).rest for text in cells.values())
    return cells if are_units and is_missing(values.get("video", "")) else {}


def _is_note(values: Values, videos: Collection[str | None]) -> bool:
    """Whether a row is no event, but a total or a remark below the table."""
    name, label = values.get("video"), values["label"]
    times = [column for column in TIMES if values.get(column)]
    if not name:
        return not times
    if name in videos or re.search(r"\.\w{2,4}$", name):
        return False
    return is_missing(label) or (len(times) < 2 and label.replace(".", "").isdigit())


def end_column(values: Values) -> str:
    """The column that says when an event ends; "" where none does."""
    return next((name for name in ("end", "duration") if _has_time(values, name)), "")


def _has_time(values: Values, column: str) -> bool:
    text = values.get(column, "")
    return not is_missing(text) and text.casefold() not in UNCLEAR


def time_units(table: Table) -> dict[str, str]:
    """The unit of each column of times in use: seconds, milliseconds, minutes, hours or frames."""
    used = {"start", *(end_column(row.values) for row in table.rows)}
    titles = {name: table.form.titles.get(name, name) for name in TIMES if name in used}
    units = {name: title(text).unit or "seconds" for name, text in titles.items()}
    return {name: "frames" if unit == "frame" else unit for name, unit in units.items()}


def counts_frames(path: Path, table: Table) -> bool:
    """Whether a table's times are numbers of frames, as its columns `start_frame` and so on say."""
    units = time_units(table)
    if "frames" in units.values() and {*units.values()} != {"frames"}:
        raise DatasetError(
            f"{path}: expected seconds or numbers of frames in all columns of times, found "
            f"{', '.join(table.form.titles[name] for name in units)}"
        )
    return "frames" in units.values()


def table_marks(path: Path, table: Table) -> list[Mark]:
    """The event of each row of a table that `read_event_table` has read."""
    in_frames = counts_frames(path, table)
    seconds = time_reader(path, table.rows, time_units(table))
    marks = []
    for row in table.rows:
        place, values = f"{path} line {row.line}", row.values
        _check_is_whole(values, place)
        # A recording in which nothing happens needs no times.
        start, end = 0.0, float("inf")
        if column := end_column(values):
            start = seconds(row, "start")
            end = seconds(row, column) + (start if column == "duration" else 0)
        event = checked(Event(start, end, values["label"], values.get("subject", "")), place)
        marks.append(Mark(values["video"], event, values.get("group", ""), in_frames))
    return marks


def _check_is_whole(values: Values, place: str) -> None:
    """Raise a DatasetError for a row in which a cell was forgotten."""
    label, has_start, end = values["label"], _has_time(values, "start"), end_column(values)
    if not values["video"] or is_missing(label):
        column = "label" if values["video"] else "video"
        raise DatasetError(
            f"{place}: expected a {column}, found {values[column] or 'an empty cell'}. Write it "
            "into every row: of merged cells, a spreadsheet saves only the first"
        )
    if label.casefold() in UNCLEAR:
        raise DatasetError(
            f"{place}: found the label {label}. If nobody knows what happens there, delete the "
            "row; if it is a class, call it otherwise, such as no_action"
        )
    if has_start and not end:
        raise DatasetError(
            f"{place}: expected an end, found the start {values['start']} alone; an event "
            "without length ends when it starts"
        )
    if not has_start and (end or label.casefold() != NOTHING):
        times_given = f"the {end} {values[end]} alone" if end else "no times"
        raise DatasetError(f"{place}: expected the start of {label}, found {times_given}")
