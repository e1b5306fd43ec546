"""Read the tabular and aggregated event tables exported by BORIS 7 to 9.

The versions identify videos differently, see BORIS's `boris/export_observation.py`:

| version | videos | their lengths | time offset |
|---|---|---|---|
| tabular, 7 to 8.9 | lines above the header | | a line above the header |
| aggregated, 7 to 8.6.5 | each event's own | | |
| aggregated from 8.6.8, all from 8.9.4 | `Source` | | |
| all from 8.9.11 | `Source` | `Media duration (s)` | `Time offset (s)` since 8.22.17 |

The tables without lengths have `Total length`, that of all videos together.
"""

import csv
import re
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import dropwhile, repeat
from pathlib import Path

from pipelines.io.csv_rows import TABLE_ENDINGS, Sheet, Table
from pipelines.io.errors import DatasetError, UnreadableVideoError
from pipelines.labs.annotations.annotation_table import class_key
from pipelines.labs.annotations.boris import (
    NO_SUBJECT,
    OFFSET_REMEDY,
    SLACK_SECONDS,
    LogEntry,
    Session,
    end_to_end,
    listed_subjects,
    paired,
    read_variables,
    shifted,
    to_annotations,
    without_videos,
)
from pipelines.labs.annotations.observation import Annotations, CodingScheme, Observation
from pipelines.labs.annotations.sheets import WORKBOOK, EventFile, Format
from pipelines.labs.annotations.timed_events import Event, PlacedVideo, checked, parse_seconds

TABULAR = ("Subject", "Behavior", "Time")
AGGREGATED = ("Subject", "Behavior", "Start (s)", "Stop (s)")
_OFFSET = "Time offset (s)"
_VIDEO_COLUMNS = ("Media file name", "Media file path", "Media file")
# Placeholders for the video in live observations, or when BORIS can't find the file.
_NO_VIDEO = {"", "NA", "LIVE", "Not found"}
_NO_TIME = {"NA", "nan"}  # the time cells of BORIS observations of still images
_PLAYER = re.compile(r"[|\s]*player #\d+: ?")
_TITLES = {
    title.casefold(): title
    for title in (
        *(*TABULAR, *AGGREGATED, _OFFSET, "Observation id", "Observation type", "Source", "Status"),
        *("Media duration (s)", "Total length", "FPS", "FPS (frame/s)", "Behavior type"),
        *(*_VIDEO_COLUMNS, "Image index", "Image index start"),
    )
}

Rows = Sequence[Mapping[str, str]]


def _titles(header: Sequence[str]) -> list[str]:
    """Restore BORIS's spelling of the titles, if their case was changed."""
    titles = [_TITLES.get(class_key(text), text) for text in header]
    # Require titles specific to BORIS: a plain table may also have subject, behavior and time.
    is_export = "Total length" in titles or {"Observation id", "Source"} <= {*titles}
    is_export &= any(title.startswith("Media ") for title in titles)
    if not is_export or len({*titles}) < len({*header}):
        return [*header]
    return [re.sub("(?i)^modifier", "Modifier", title) for title in titles]


def _columns(file: EventFile) -> tuple[str, ...]:
    return next(
        (needed for needed in (TABULAR, AGGREGATED) if file.has_columns(needed, _titles)), ()
    )


def _exported(worksheet: Sheet) -> tuple[Sheet, int] | None:
    """Return a worksheet that BORIS wrote, with the index of its header."""
    for index, row in enumerate(worksheet.head):
        titles = {*_titles(row.cells)}
        if titles & {*_VIDEO_COLUMNS} and (titles >= {*TABULAR} or titles >= {*AGGREGATED}):
            return worksheet, index
    return None


def _is_export(file: EventFile) -> bool:
    return bool(file.layouts(_exported) if file.ending == WORKBOOK else _columns(file))


def _tables(file: EventFile) -> Iterator[tuple[Table, Iterable[Sequence[str]]]]:
    """Yield each table, with the rows above its header. A workbook may have several tables."""
    if file.ending == WORKBOOK:
        for sheet, index in file.layouts(_exported):
            table = sheet._replace(head=[sheet.head[index]], names=_titles).table(())
            yield table, [row.cells for row in sheet.head[:index]]
    else:
        table = file.table(_columns(file), _titles)
        yield table, csv.reader(table.form.above.splitlines(), delimiter=table.form.separator)


def _observations(file: EventFile) -> Iterator[tuple[Rows, Mapping[str, Sequence[str]]]]:
    """Yield each observation's rows, and the metadata above the table's header, keyed by title."""
    for table, rows_above in _tables(file):
        above: defaultdict[str, list[str]] = defaultdict(list)
        for title, *cells in filter(None, rows_above):
            above[title].append("".join(cells[:1]).strip())
        by_observation: defaultdict[tuple[str, ...], list[dict[str, str]]] = defaultdict(list)
        for line, values in table.rows:
            if (values.get("Time") or values.get(AGGREGATED[2])) in _NO_TIME:
                continue
            key = tuple(values.get(name, "") for name in ("Observation id", "Source", _OFFSET))
            by_observation[key].append(values | {"place": f"{file.path} line {line}"})
        yield from ((rows, above) for rows in by_observation.values())


def _read(file: EventFile) -> Annotations:
    """Read the events of all observations, skipping live and image observations."""
    path, sessions, problems, not_of_videos = file.path, [], [], []
    lacks_offset = False
    for rows, above in _observations(file):
        name = rows[0].get("Observation id") or "".join(above.get("Observation id", ()))
        has_offsets = _OFFSET in above or _OFFSET in rows[0]
        location = f"{path}, observation {name}"
        try:
            videos, remedy = _videos(file, location, rows, above)
            events, unpaired = _events(rows) if videos else ([], [])
        except DatasetError as error:
            problems.append(str(error))
            continue
        if unpaired:
            # An export may cover only part of an observation.
            problems.append(
                f"{location}: {len(unpaired)} states have no start or no stop here, and are left "
                f"out; the first is {unpaired[0].label} at {unpaired[0].time:g} s"
            )
        if not videos:
            not_of_videos.append(name)
            continue
        parts = _parts(location, rows[0], videos, bool(unpaired or remedy))
        variables = read_variables(_find_variables(rows[0], above))
        parts = [part._replace(variables=variables) for part in parts]
        if not (remedy or parts[-1].seconds):
            parts[-1] = parts[-1]._replace(seconds=_last_length(rows[0], videos, events))
        if events:
            lacks_offset |= not has_offsets and not any(map(_frame, rows))
            sessions.append(Session(location, name, videos, events, parts, remedy or OFFSET_REMEDY))
    remarks = without_videos(path, not_of_videos)
    if lacks_offset:
        remarks.append(
            f"{path}: this version of BORIS does not export time offsets; if an observation has "
            "one, use the project file instead of the table"
        )
    return to_annotations(sessions, CodingScheme(), problems, remarks)


EXPORT = Format({*TABLE_ENDINGS, WORKBOOK}, _read, _is_export)


def _find_variables(row: Mapping[str, str], above: Mapping[str, Sequence[str]]) -> dict[str, str]:
    """Return the independent variables: the last lines above the header, or columns before Subject.

    >>> _find_variables({"FPS": "25", "dose": "5", "Subject": "hen"}, {})
    {'dose': '5'}
    """
    if "variable" in above:
        titles = [*above]
        return {name: above[name][0] for name in titles[titles.index("variable") + 1 :] if name}
    titles = [*row][: [*row].index("Subject")]
    after_rate = dropwhile(lambda title: not title.startswith("FPS"), titles)
    return {name: row[name] for name in after_rate if name not in _TITLES.values()}


def _parts(
    location: str, row: Mapping[str, str], videos: Sequence[PlacedVideo], has_gaps: bool
) -> list[Observation]:
    lengths, subjects = _lengths(row, location), listed_subjects(row)
    seconds = lengths if len(lengths) == len(videos) else repeat(0.0)
    return [
        Observation(placed.video, subjects=subjects, seconds=length, has_gaps=has_gaps)
        for placed, length in zip(videos, seconds, strict=False)
    ]


def _events(rows: Rows) -> tuple[list[Event], list[LogEntry]]:
    """Return the events on the observation's clock, and the unpaired starts and stops."""
    events = []
    entries: dict[str, list[LogEntry]] = {"START": [], "STOP": []}
    for row in rows:
        subject = "" if row["Subject"] == NO_SUBJECT else row["Subject"]
        modifiers = "|".join(row[name] for name in row if name.startswith("Modifier"))
        entry = LogEntry(_time(row), subject, row["Behavior"], modifiers)
        if AGGREGATED[2] in row:
            events.append(entry.until(_seconds(row[AGGREGATED[3]], row["place"])))
            checked(events[-1], row["place"])
        elif (status := _status(row)) == "POINT":
            events.append(entry.until(entry.time))
        else:
            entries[status].append(entry)
    states, unpaired = paired(entries["START"], entries["STOP"])
    if unpaired and (alternating := _alternating(entries)):
        states, unpaired = alternating, []
    return events + states, unpaired


def _alternating(entries: Mapping[str, Sequence[LogEntry]]) -> list[Event]:
    """Pair each behaviour's entries in time order into bouts; [] if a status contradicts a pair.

    BORIS 7 gives all simultaneous entries the status of the first entry. So if a bout starts just
    as the previous one stops, the table has STOP, STOP in place of STOP, START.
    """
    by_state, events = defaultdict(list), []
    for entry in sorted([*entries["START"], *entries["STOP"]]):
        by_state[entry[1:]].append(entry)
    for status, of_status in entries.items():
        for entry in of_status:
            is_running = bisect_left(by_state[entry[1:]], entry) % 2 == 1
            if is_running != (status == "STOP") or len(by_state[entry[1:]]) % 2:
                return []
    for of_state in by_state.values():
        pairs = zip(of_state[::2], of_state[1::2], strict=True)
        events += [start.until(stop.time) for start, stop in pairs]
    return events


def _lengths(row: Mapping[str, str], location: str) -> list[float]:
    return [_seconds(text, location) for text in _first_player(row.get("Media duration (s)", ""))]


def _last_length(
    row: Mapping[str, str], videos: Sequence[PlacedVideo], events: Sequence[Event]
) -> float:
    """Return the seconds of `Total length` that remain for the last video; 0 if unknown."""
    try:
        total = _seconds(row.get("Total length", ""), row["place"])
    except DatasetError:
        return 0.0
    # If a time offset puts the last event beyond the videos' total length, BORIS writes that
    # event's time as `Total length`.
    if videos[0].begin > 0 and any(event.end >= total for event in events):
        return 0.0
    return max(0.0, round(total - (videos[-1].begin - videos[0].begin), 6))


def _status(row: Mapping[str, str]) -> str:
    status = (row.get("Behavior type") or row.get("Status") or "").upper()
    if status not in {"START", "STOP", "POINT"}:
        raise DatasetError(
            f"{row['place']}: expected START, STOP or POINT in a column Behavior type or Status, "
            f"found {status!r}"
        )
    return status


def _videos(
    file: EventFile, location: str, rows: Rows, above: Mapping[str, Sequence[str]]
) -> tuple[list[PlacedVideo], str]:
    """Return an observation's videos on its timeline, and advice if a duration is missing."""
    first, names = rows[0], _video_names(rows, above)
    if not names or first.get("Observation type", "").startswith(("Live", "From")):
        return [], ""
    lengths = _lengths(first, location)
    if len(lengths) != len(names):
        # Durations are needed only to place the following video, so don't measure the last video.
        lengths = [*(_measure_video(file.find_video(name)) for name in names[:-1]), 0.0]
    offset = first.get(_OFFSET) or "".join(above.get(_OFFSET, ()))
    videos = end_to_end(names, lengths, _seconds(offset or "0", location))
    if len(videos) < len(names):
        last = videos[-1].video
        # The video lasts at least until its last event.
        times = [_time(row) for row in rows if _video_of(row) in names[: len(videos)]]
        end = max(times, default=0.0) + 1e-4  # The end is exclusive, so add a margin.
        videos[-1] = videos[-1]._replace(end=end)
        return videos, f"the table lacks the length of {last}: use the project file instead"
    return _align_by_frames(location, rows, videos, has_offset=bool(offset)), ""


def _video_names(rows: Rows, above: Mapping[str, Sequence[str]]) -> list[str]:
    names = _first_player(rows[0].get("Source", "")) or above.get("Player #1")
    names = names or [*dict.fromkeys(_video_of(row) for row in sorted(rows, key=_time))]
    return [name for name in names if name not in _NO_VIDEO]


def _align_by_frames(
    location: str, rows: Rows, videos: list[PlacedVideo], has_offset: bool
) -> list[PlacedVideo]:
    """Shift the videos to fit the events' frame indices, if the table omits their time offset."""
    is_outside = not any(videos[0].begin <= _time(row) < videos[-1].end for row in rows)
    if has_offset and not is_outside:
        return videos
    begins = _begins_by_frames(rows, [placed.video for placed in videos])
    shifts = [begins.get(video, begin) - begin for video, begin, _ in videos]
    is_shifted = max(map(abs, shifts)) > SLACK_SECONDS
    if is_shifted and len(videos) > 1 and not is_outside:
        raise DatasetError(
            f"{location}: expected the time offset, which this version of BORIS does not export; "
            "use the project file instead of the table"
        )
    return [*map(shifted, videos, shifts, strict=False)] if is_shifted else videos


def _begins_by_frames(rows: Rows, names: Sequence[str]) -> dict[str, float]:
    """Infer each video's start on the observation's clock from its events' frame indices."""
    begins: dict[str, float] = {}
    rates = _first_player(rows[0].get("FPS") or rows[0].get("FPS (frame/s)") or "")
    for row in rows:
        frame = _frame(row)
        video = names[0] if len(names) == 1 else _video_of(row)
        if frame and video in names and len(rates) == len(names):
            fps = _seconds(rates[names.index(video)], row["place"])
            begin = round(_time(row) - int(frame) / fps, 3)
            begins[video] = min(begin, begins.get(video, begin))
    return begins


def _measure_video(path: Path | None) -> float:
    """Return a video's duration in seconds; 0 if it is missing or unreadable."""
    from pipelines.video.container import video_seconds  # slow to load

    with suppress(UnreadableVideoError):
        return video_seconds(path) if path else 0.0
    return 0.0


def _first_player(cell: str) -> list[str]:
    """Return the first player's values in a cell like `player #1:a.mp4;b.mp4|player #2:c.mp4`."""
    players = [part for part in _PLAYER.split(cell) if part.strip()]
    one = players[0] if players else ""
    if "player #" not in cell:
        one = one.partition("|")[0]
    return [part.strip() for part in one.split(";") if part.strip()]


def _frame(row: Mapping[str, str]) -> str:
    frame = row.get("Image index") or row.get("Image index start") or ""
    return frame if frame.isdecimal() else ""


def _video_of(row: Mapping[str, str]) -> str:
    return next((row[name] for name in _VIDEO_COLUMNS if name in row), "")


def _time(row: Mapping[str, str]) -> float:
    return _seconds(row.get("Time") or row.get(AGGREGATED[2], ""), row["place"])


def _seconds(text: str, location: str) -> float:
    """Parse a time on BORIS's clock, which may be negative."""
    return -parse_seconds(text[1:], location) if text[:1] == "-" else parse_seconds(text, location)
