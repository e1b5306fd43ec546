"""Read a plain event table, with one row per event."""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from itertools import pairwise
from pathlib import Path

from pipelines.io.csv_rows import TABLE_ENDINGS, CsvRow, Table, has_columns, read_table
from pipelines.io.errors import ConfigError, DatasetError, listed
from pipelines.labs.annotations.annotation_table import class_key
from pipelines.labs.annotations.cells import UNCLEAR, is_missing, merged
from pipelines.labs.annotations.columns import EVENT_COLUMNS, TIMES, event_columns, title
from pipelines.labs.annotations.observation import Annotations, Observation
from pipelines.labs.annotations.observed_file import observed_path, with_observed
from pipelines.labs.annotations.review_table import (
    CLASSES,
    REPLACES,
    STATUS,
    is_review_table,
    limit_added_classes,
    limit_to_marks,
    list_named_classes,
    read_replaced,
    read_review,
    report_renamed_classes,
)
from pipelines.labs.annotations.sheets import EventFile, Format
from pipelines.labs.annotations.table_names import recording_name
from pipelines.labs.annotations.time_cells import time_reader
from pipelines.labs.annotations.timed_events import NOTHING, Event, checked
from pipelines.labs.annotations.unclear_columns import find_subject_column
from pipelines.labs.annotations.variable_columns import read_variable_columns

Values = Mapping[str, str]

# Columns that we don't use, but that may tell observers or animals apart.
_OWNER = re.compile(r"observer|rater|coder|scorer|annotator|focal|track|identity")
_OBSERVER = re.compile(r"(observer|rater|coder|scorer|annotator)(_?(id|name))?")
_UNIT_COLUMN = re.compile(r"(time_?)?units?")


def _columns_without_video(header: Sequence[str]) -> list[str]:
    return event_columns(["video", *header])[1:]


def _is_named_after_video(file: EventFile) -> bool:
    has_video = file.has_columns(EVENT_COLUMNS, event_columns)
    return not has_video and file.has_columns(EVENT_COLUMNS[1:], _columns_without_video)


def _table_of(file: EventFile) -> Table:
    if not _is_named_after_video(file):
        return tidied(file.path, file.table(EVENT_COLUMNS, event_columns))
    table = tidied(file.path, file.table(EVENT_COLUMNS[1:], _columns_without_video))
    name = {"video": recording_name(file.path)}
    return table._replace(rows=[CsvRow(line, name | values) for line, values in table.rows])


def _has_event_columns(file: EventFile) -> bool:
    return file.has_columns(EVENT_COLUMNS, event_columns) or _is_named_after_video(file)


def _has_undecodable_header(file: EventFile) -> bool:
    """Return whether a header has an event's column beside undecodable names, such as Début."""
    lines = "\n".join(line for line in file.beginning.splitlines() if "\ufffd" in line)
    return any(has_columns(lines, [name], event_columns) for name in ("label", "start", "end"))


def has_only_untimed_marks(file: EventFile) -> bool:
    if not _has_event_columns(file):
        return False
    rows = [row.values for row in _table_of(file).rows]
    labels = {values["label"].casefold() for values in rows}
    return labels == {NOTHING} and not any(_has_time(values, "start") for values in rows)


def _has_events(file: EventFile) -> bool:
    if not _has_event_columns(file) and not _has_undecodable_header(file):
        return False
    has_times = any(row.values["start"] and end_column(row.values) for row in _table_of(file).rows)
    return has_times or observed_path(file.path).is_file()


def _read(file: EventFile) -> Annotations:
    path, table = file.path, _table_of(file)
    in_frames, events = "frames" in time_units(table).values(), table_events(path, table)
    groups = {values["video"]: values["group"] for _, values in table.rows if values.get("group")}
    # A label column such as `phase` may hold the steps of a protocol instead of behaviours.
    is_guessed = not title(table.form.titles["label"]).kinds & {"label", "event"}
    variables, remarks = read_variable_columns(path, table, list_unused_columns(table))
    is_review, classes = is_review_table(path, table), list_named_classes(path, table)
    by_video, rows, observations = defaultdict(list), defaultdict(list), []
    for row, event in zip(table.rows, events, strict=True):
        by_video[row.values["video"]].append(event)
        rows[row.values["video"]].append(row)
    unread = [name for name in list_unused_columns(table) if name != "id"]
    for video, of_video in by_video.items():
        # Rows labelled `nothing` list the observed subjects.
        subjects = sorted({e.subject for e in of_video if e.label.casefold() == NOTHING} - {""})
        observation = Observation(
            video,
            of_video,
            subjects=tuple(subjects),
            counts_frames=in_frames,
            group=groups.get(video, ""),
            is_guessed=is_guessed,
            variables=variables.get(video, {}),
            bout_counts=_count_distinct_rows(of_video, rows[video], unread),
            replaces=read_replaced(rows[video]),
        )
        if is_review:
            observations.append(read_review(path, observation, rows[video]))
        else:
            marked = limit_to_marks(path, observation, rows[video], classes)
            observations += marked.observations
            remarks += marked.remarks
    remarks += on_merged(path, table) + on_pooled(path, table, events)
    if not is_review:
        remarks += report_renamed_classes(path, table)
    if notes := [next(filter(None, values.values())) for values in table.form.below]:
        remarks.append(f"{path}: the notes below the table are ignored: {listed(notes, 3)}")
    reading = with_observed(path, Annotations(observations, remarks))
    if is_review:
        return limit_added_classes(path, table, reading)
    return reading


def _count_distinct_rows(
    events: Sequence[Event], rows: Sequence[CsvRow], columns: Sequence[str]
) -> dict[Event, int]:
    """Count the rows of each event that is repeated with different values in `columns`."""
    pairs = zip(events, rows, strict=True)
    distinct = {(event, tuple(row.values[name] for name in columns)) for event, row in pairs}
    counts = Counter(event for event, _ in distinct)
    return {event: count for event, count in counts.items() if count > 1}


TABLE = Format(TABLE_ENDINGS, _read, _has_events)


def read_event_table(path: Path) -> Table:
    return tidied(path, read_table(path, EVENT_COLUMNS, event_columns))


def tidied(path: Path, table: Table) -> Table:
    """Fill an event table's merged cells, and set aside notes below the last event."""
    rows = [row for row in table.rows if not all(map(is_missing, row.values.values()))]
    titles = {**table.form.titles}
    if rows and (units := _units_below_header(rows[0].values)):
        titles |= {name: f"{titles[name]} ({unit})" for name, unit in units.items()}
        del rows[0]
    notes: list[Values] = []
    videos = {values.get("video") for _, values in rows if values["label"] and end_column(values)}
    while rows and _is_note(rows[-1].values, videos):
        notes.insert(0, rows.pop().values)
    # In detections, an empty label is more likely a rejected event than a merged cell.
    mergeable = {"video"} if "probability" in table.columns else {"video", "label"}
    for column in mergeable & {*table.columns}:
        if filled := merged([row.values[column] for row in rows]):
            pairs = zip(rows, filled, strict=True)
            rows = [CsvRow(row.line, {**row.values, column: text}) for row, text in pairs]
    table = Table(table.columns, rows, table.form._replace(titles=titles, below=notes))
    subjects = find_subject_column(path, [row.values for row in rows])
    return _rename_column(table, subjects, "subject") if subjects else table


def _rename_column(table: Table, old: str, new: str) -> Table:
    def rename(values: Values) -> dict[str, str]:
        return {new if name == old else name: text for name, text in values.items()}

    return Table(
        [new if name == old else name for name in table.columns],
        [CsvRow(line, rename(values)) for line, values in table.rows],
        table.form._replace(
            titles=rename(table.form.titles), below=[*map(rename, table.form.below)]
        ),
    )


def on_merged(path: Path, table: Table) -> list[str]:
    """Warn about optional columns that look like merged cells but may be empty on purpose."""
    videos = [row.values.get("video") for row in table.rows]
    remarks = []
    for column in ("subject", "group"):
        cells = [row.values.get(column, "") for row in table.rows]
        # An empty group cell is suspect only if no row of the recording has a group. An empty
        # subject cell is suspect only if another row of the recording has a subject.
        named = {video for video, cell in zip(videos, cells, strict=True) if cell}
        lines = [
            row.line
            for row, video, cell in zip(table.rows, videos, cells, strict=True)
            if not cell and (video in named) == (column == "subject")
            # A background row needs no subject: it then applies to all animals.
            if column == "group" or row.values.get("label", "").casefold() != NOTHING
        ]
        has_repeats = any(cell and cell == after for cell, after in pairwise(cells))
        if lines and cells[0] and not has_repeats:
            remarks.append(
                f"{path} line {lines[0]}: {len(lines)} rows have no {column}. If the cells were "
                "merged, repeat the value in every row"
            )
    return remarks


def list_unused_columns(table: Table) -> list[str]:
    return [
        name
        for name in table.columns
        if name
        not in ("video", "label", "subject", "group", "probability", STATUS, CLASSES, REPLACES)
        and name[0] != "\t"
        and title(name).role not in (*TIMES, "time")
    ]


def on_pooled(path: Path, table: Table, events: Sequence[Event]) -> list[str]:
    """Warn if an unused column seems to separate the events of several observers or animals.

    Raises:
        ConfigError: If two observers have coded the same bout, which would count twice.
    """
    unused = list_unused_columns(table)
    observer_columns = [*filter(_OBSERVER.fullmatch, unused)]
    by_class, names = defaultdict(list), set[str]()
    for event, row in zip(events, table.rows, strict=True):
        if unused and event.label.casefold() != NOTHING:
            by_class[row.values["video"], event.subject, event.label].append((event, row))
    for of_class in by_class.values():
        for (first, first_row), (second, second_row) in pairwise(sorted(of_class)):
            for name in observer_columns if second.start < first.end else ():
                cells = first_row.values[name], second_row.values[name]
                if len({class_key(cell) for cell in cells if not is_missing(cell)}) > 1:
                    raise ConfigError(
                        f"{path} lines {first_row.line} and {second_row.line}: expected one "
                        f"coding, found a bout of {first.label} by both {' and '.join(cells)}. "
                        "Move the second observer's rows to a table outside this folder. If they "
                        "watched different animals, name these in a column subject"
                    )
            names.update(
                table.form.titles.get(name, name)
                for name in unused
                if first_row.values[name] != second_row.values[name]
                and (second.start < first.end or _OWNER.search(name))
            )
    remark = (
        f"{path}: events that differ in {listed(sorted(names), 5)} are pooled, and each counts. If "
        "a column names animals, call it subject; if it names observers, give each a file"
    )
    return [remark] if names else []


def _units_below_header(values: Values) -> Values:
    """Return the time columns' units if the row is a second header row of units, otherwise {}."""
    cells = {name: values[name] for name in TIMES if values.get(name)}
    are_units = all(title(text).unit and not title(text).rest for text in cells.values())
    return cells if are_units and is_missing(values.get("video", "")) else {}


def _is_note(values: Values, videos: Collection[str | None]) -> bool:
    """Return whether a row is a total or a note below the table, not an event."""
    name, label = values.get("video"), values["label"]
    times = [column for column in TIMES if values.get(column)]
    if not name:
        return not times
    if name in videos or re.search(r"\.\w{2,4}$", name):
        return False
    return is_missing(label) or (len(times) < 2 and label.replace(".", "").isdigit())


def end_column(values: Values) -> str:
    """Return the column that gives the event's end: "end", "duration", or "" if neither does."""
    return next((name for name in ("end", "duration") if _has_time(values, name)), "")


def _has_time(values: Values, column: str) -> bool:
    text = values.get(column, "")
    return not is_missing(text) and text.casefold() not in UNCLEAR


def time_units(table: Table) -> dict[str, str]:
    """Return the unit of each used time column: seconds, milliseconds, minutes, hours or frames."""
    used = {"start", *(end_column(row.values) for row in table.rows)}
    titles = {name: table.form.titles.get(name, name) for name in TIMES if name in used}
    units = {name: title(text).unit or "seconds" for name, text in titles.items()}
    return {name: "frames" if unit == "frame" else unit for name, unit in units.items()}


def _check_units(path: Path, table: Table) -> None:
    """Raise if time units conflict: between columns, within a header, or in a row's unit cell."""
    units = time_units(table)
    if "frames" in units.values() and {*units.values()} != {"frames"}:
        raise DatasetError(
            f"{path}: expected all time columns in seconds or all in frames, found "
            f"{', '.join(table.form.titles[name] for name in units)}"
        )
    unit_columns = [*filter(_UNIT_COLUMN.fullmatch, table.columns)]
    for name, unit in units.items():
        header = table.form.titles.get(name, name)
        is_clock = len(title(header).kinds & {"hours", "minutes", "seconds"}) > 1
        for line, values in table.rows if is_clock or unit_columns else ():
            if is_clock and re.fullmatch(r"\d+[.,]0*[1-9]\d*", values[name]):
                raise DatasetError(
                    f"{path} line {line}: expected a time such as 0:01:30 in column {header}, "
                    f"found {values[name]}. Use colons, or name one unit in the header"
                )
            is_bare = not title(header).unit and re.fullmatch(r"[\d.,]+", values[name])
            # In a column `unit`, a letter such as H more likely names a pen than hours.
            for stated in (values[c] for c in unit_columns if is_bare and len(values[c]) > 1):
                if not title(stated).rest and title(stated).unit not in ("", unit):
                    raise DatasetError(
                        f"{path} line {line}: expected {unit}, found the unit {stated}. Use one "
                        f"unit for all rows, and name it in the headers: {header} ({stated})"
                    )


def table_events(path: Path, table: Table) -> list[Event]:
    _check_units(path, table)
    seconds = time_reader(path, table.rows, time_units(table))
    events = []
    for row in table.rows:
        location, values = f"{path} line {row.line}", row.values
        _check_is_whole(values, location)
        # A background row without times covers the whole recording.
        start, end = 0.0, float("inf")
        if column := end_column(values):
            start = seconds(row, "start")
            end = seconds(row, column) + (start if column == "duration" else 0)
        event = Event(start, end, values["label"], values.get("subject", ""))
        events.append(checked(event, location))
    return events


def _check_is_whole(values: Values, location: str) -> None:
    label, has_start, end = values["label"], _has_time(values, "start"), end_column(values)
    if not values["video"] or is_missing(label):
        column = "label" if values["video"] else "video"
        raise DatasetError(
            f"{location}: expected a {column}, found {values[column] or 'an empty cell'}. Set it "
            "in every row: spreadsheets export only the first of merged cells"
        )
    if label.casefold() in UNCLEAR:
        raise DatasetError(
            f"{location}: found the label {label}. If it means a missing value, delete the row; if "
            "it is a class, rename it, for example to no_action"
        )
    if has_start and not end:
        raise DatasetError(
            f"{location}: expected an end, found only the start {values['start']}; for a point "
            "event, set the end equal to the start"
        )
    if not has_start and (end or label.casefold() != NOTHING):
        times_given = f"only the {end} {values[end]}" if end else "no times"
        raise DatasetError(f"{location}: expected the start of {label}, found {times_given}")
