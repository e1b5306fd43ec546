"""Read event logs that have separate start and stop rows, as The Observer and EthoVision export."""

import math
import re
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from pipelines.io.csv_rows import CsvRow, Row, Sheet
from pipelines.io.errors import DatasetError, listed
from pipelines.labs.annotations.boris import LogEntry, paired
from pipelines.labs.annotations.cells import is_missing
from pipelines.labs.annotations.columns import event_columns, title, words_of
from pipelines.labs.annotations.observation import Annotations, Observation
from pipelines.labs.annotations.sheets import header_indices, sheet_format
from pipelines.labs.annotations.table_names import recording_name
from pipelines.labs.annotations.time_cells import time_reader
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.annotations.unclear_columns import find_subject_column

_KINDS = {
    **dict.fromkeys(("state start", "start", "begin", "onset", "on"), "start"),
    **dict.fromkeys(("state stop", "stop", "end", "offset", "off"), "stop"),
    **dict.fromkeys(("state point", "point event", "point"), "point"),
}
# The titles of Noldus' programs, in order of preference.
_TITLES = {
    "start": (
        *("time relative sf", "relative time seconds", "time relative hmsf", "time relative hms"),
        "trial time",
    ),
    "duration": ("duration sf",),
    "video": ("observation", "observation name"),
    "log": ("event log", "event log file name"),
}

# A log's rows by kind (start, stop or point). The inner dict removes duplicates: The Observer
# repeats an entry in each of its result containers.
_Entries = dict[str, dict[LogEntry, CsvRow]]
_Seconds = Callable[[CsvRow, str], float]  # reads a row's time in a column


class Log(NamedTuple):
    sheet: Sheet
    header: Row
    columns: Mapping[str, int]  # by canonical name; "kind" tells starts from stops


def _words(text: str) -> str:
    return " ".join(words_of(text))


def find_log(sheet: Sheet) -> Log | None:
    for index in header_indices(sheet):
        header, *rows = sheet.head[index:]
        titles = [*map(_words, header.cells)]
        if not any(title(text).kinds & {"label", "event"} for text in titles):
            continue
        kinds = [
            number
            for number, text in enumerate(titles)
            if _has_kinds(text, [row.cells[number] for row in rows])
        ]
        if not kinds:
            continue
        # EthoVision's "Recording time" does not name a recording.
        skipped = titles[kinds[-1]], "recording time"
        names = event_columns(["" if _words(text) in skipped else text for text in header.cells])
        columns = {name: names.index(name) for name in names if name} | {"kind": kinds[-1]}
        for name, known in _TITLES.items():
            for text in filter(titles.__contains__, known):
                columns.setdefault(name, titles.index(text))
        if times := [n for n, text in enumerate(titles) if title(text).role == "time"]:
            columns.setdefault("start", times[0])
        if {"start", "label"} <= columns.keys():
            return Log(sheet, header, columns)
    return None


def _has_kinds(column: str, cells: Sequence[str]) -> bool:
    kinds = [*filter(_KINDS.get, map(_words, cells))]
    # In a column such as `light`, the values on and off are conditions, not starts and stops.
    is_clear = {*kinds} - {"on", "off"} or re.search("type|stat|event", column)
    is_noldus = any(kind.startswith("state ") for kind in kinds)
    return is_noldus or (bool(is_clear) and 2 * len(kinds) > sum(map(bool, cells)))


def has_stop_rows(log: Log) -> bool:
    """Return whether a table with an end or duration column also has separate stop rows."""
    if not {"end", "duration"} & log.columns.keys():
        return False
    stops = [row.values for row in _rows(log) if _KINDS.get(_words(row.values["kind"])) == "stop"]
    return bool(stops) and all(
        not re.search("[1-9]", values.get("duration", ""))
        and values.get("end", "") in ("", values["start"])
        for values in stops
    )


def _rows(log: Log) -> list[CsvRow]:
    lines, cells = log.sheet.columns(log.header, log.columns.values())
    default = {"video": recording_name(log.sheet.path)}
    return [
        CsvRow(line, default | {name: cells[index][row] for name, index in log.columns.items()})
        for row, line in enumerate(lines)
    ]


def read_log(log: Log, last_stop: float = math.nan) -> Annotations:
    """Pair start and stop rows. An unpaired start ends after its duration, or at `last_stop`."""
    path, rows = log.sheet.path, list[CsvRow]()
    others: list[CsvRow] = []
    for row in _rows(log):
        is_event = _words(row.values["kind"]) in _KINDS and not is_missing(row.values["label"])
        (rows if is_event else others).append(row)
    starts = [values for _, values in rows if _KINDS[_words(values["kind"])] != "stop"]
    if subjects := find_subject_column(path, starts):
        rows = [CsvRow(line, values | {"subject": values[subjects]}) for line, values in rows]
    units = {
        name: re.sub("frame$", "frames", title(log.header.cells[index]).unit or "seconds")
        for name, index in log.columns.items()
        if name in ("start", "duration")
    }
    seconds = time_reader(path, rows, units)
    modifiers = [name for name in log.columns if name.startswith("modifier")]
    groups = {row.values["video"]: row.values["group"] for row in rows if row.values.get("group")}
    in_frames, has_modifiers, observations = units["start"] == "frames", bool(modifiers), []
    for (video, name), entries in _group_entries(path, rows, seconds, modifiers).items():
        events = _events(path, entries, seconds, last_stop, len({*units.values()}) == 1)
        one = Observation(video, sorted(events), name=name, counts_frames=in_frames)
        observations.append(one._replace(group=groups.get(video, ""), has_modifiers=has_modifiers))
    lines = listed([str(row.line) for row in others], 5)
    remark = f"{path}: ignored rows that are no start, stop or point of a behaviour: line {lines}"
    return Annotations(observations, [remark] if others else [])


def _group_entries(
    path: Path, rows: Sequence[CsvRow], seconds: _Seconds, modifiers: Sequence[str]
) -> dict[tuple[str, str], _Entries]:
    """Group a table's start, stop and point entries by (recording, name of the event log)."""
    entries: dict[tuple[str, str], _Entries] = defaultdict(lambda: defaultdict(dict))
    for row in rows:
        values = defaultdict(str, row.values)
        if not values["video"]:
            raise DatasetError(f"{path} line {row.line}: expected a recording's name in every row")
        modified = "|".join(filter(None, map(values.get, modifiers)))
        entry = LogEntry(seconds(row, "start"), values["subject"], values["label"], modified)
        entries[values["video"], values["log"]][_KINDS[_words(values["kind"])]][entry] = row
    return entries


def _events(
    path: Path, entries: _Entries, seconds: _Seconds, last_stop: float, has_one_unit: bool
) -> list[Event]:
    """Convert one log's entries to events. Durations are used only in the start times' unit."""
    starts, stops = entries["start"], entries["stop"]
    events, unpaired = paired(starts, stops)
    events += [entry.until(entry.time) for entry in entries["point"]]
    for entry in unpaired:
        row = starts.get(entry) or stops[entry]
        is_last = all(
            start_entry[1:] != entry[1:] or start_entry <= entry for start_entry in starts
        )
        end = last_stop if is_last else math.nan
        if row.values.get("duration") and has_one_unit:
            end = entry.time + seconds(row, "duration")
        if entry not in starts or not end > entry.time:
            raise DatasetError(
                f"{path} line {row.line}: expected a start and a stop of {entry.label}, found "
                f"only {row.values['kind']}. Add the missing row, or delete this one"
            )
        events.append(entry.until(round(end, 6)))
    return events


LOG = sheet_format(find_log, read_log)
# Logs with an end or duration column look like plain event tables, so they are tried first.
LOG_WITH_DURATIONS = LOG._replace(recognise=lambda f: any(map(has_stop_rows, f.layouts(find_log))))
