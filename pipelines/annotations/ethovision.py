"""Read manually scored behaviours from EthoVision XT's raw data and manual scoring logs."""

import math
import re
import unicodedata
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from itertools import combinations
from typing import NamedTuple

from pipelines.annotations.annotation_table import class_key
from pipelines.annotations.columns import title
from pipelines.annotations.event_logs import Log, find_log, read_log
from pipelines.annotations.frame_labels import read_frame_labels
from pipelines.annotations.frame_layout import FrameLayout, flag_of
from pipelines.annotations.intervals import shared
from pipelines.annotations.observation import Annotations, Observation
from pipelines.annotations.recording_table import recording_name
from pipelines.annotations.sheets import NUMBER, sheet_format
from pipelines.annotations.timed_events import parse_seconds
from pipelines.io.csv_rows import Row, Sheet
from pipelines.io.errors import DatasetError

# Variables that EthoVision computes, such as "In zone(floor / center-point)".
_COMPUTED = re.compile(
    r"(?i)in zone|result \d|[xy] |area(change)?$|elongation|distance|velocity|.* / "
)
_GROUP = re.compile(r"(?i)\s*\((mutually exclusive|start-stop)[ \d]*\)$")
_REMEDY = "Correct Video start time, or delete that line if both start together"


class Trial(NamedTuple):
    properties: Mapping[str, str]  # from the lines above the header, by lower-case name
    table: Log | FrameLayout


def find_trial(sheet: Sheet) -> Trial | None:
    cells = [[cell.casefold() for cell in row.cells] for row in sheet.head[:-1]]
    headers = (n for n, row in enumerate(cells) if {"trial time", "recording time"} <= {*row})
    if (index := next(headers, None)) is None:
        return None
    times = cells[index].index("trial time")
    properties = {class_key(row.cells[0]): row.cells[1] for row in sheet.head[:index]}
    header, *rows = sheet.head[index:]
    if not NUMBER.match(rows[0].cells[times]):  # units
        header = header._replace(line=rows.pop(0).line)
    if not rows:
        return Trial(properties, Log(sheet, header, {}))
    if log := find_log(sheet._replace(head=[header, *rows])):
        return Trial(properties, log)
    titles = [_GROUP.sub("", unicodedata.normalize("NFKC", text)) for text in header.cells]
    titles[times] = "time_s"
    others = [n for n, text in enumerate(cells[index]) if text and not text.endswith(" time")]
    flags = {n: [flag_of(row.cells[n]) for row in rows] for n in others}
    binary = [n for n in others if flags[n].count(None) < 0.1 * len(rows)]
    labels = [n for n in binary if not _COMPUTED.match(titles[n])]
    ignored = [titles[n] for n in flags if n not in labels]
    header = Row(header.line, titles)
    layout = FrameLayout(sheet, header, {"time": times}, labels, ignored, is_declared=True)
    return Trial(properties, layout) if labels else None


def _read(trial: Trial) -> Annotations:
    properties, table = trial
    path = table.sheet.path
    names = tuple(properties.get(f"{kind} name", "") for kind in ("trial", "arena", "subject"))
    if isinstance(table, Log) and not table.columns:
        return Annotations([], [f"{path}: the log of {' '.join(names)} is empty, and is left out"])
    names += properties.get("arena settings", ""), _animal(properties)
    duration = properties.get("trial duration", "").lstrip("+ ")
    end = parse_seconds(duration, f"{path}, trial duration") if duration else math.inf
    annotations = read_log(table, end) if isinstance(table, Log) else read_frame_labels(table)
    video = properties.get("video file") or recording_name(path)
    offset = _video_offset(properties, str(path))
    observations = []
    for one in annotations.observations:
        last = one.seconds or end
        moved = one.clipped([(0.0, last)]).retimed(lambda time: round(time + offset, 6))
        if last + offset <= 0:
            raise DatasetError(f"{path}: the trial ends before its video starts. {_REMEDY}")
        seconds = last + offset if last < math.inf else 0.0
        observations.append(moved._replace(video=video, seconds=seconds, trial=names))
    remark = f"{path}: the trial is taken to start {offset:g} s after its video"
    return Annotations(observations, [*annotations.remarks, remark])


TRIALS = sheet_format(find_trial, _read)


def _animal(properties: Mapping[str, str]) -> str:
    """Return the value of a user-defined variable such as `Mouse ID`; "" without one."""
    built_in = "subject name", "subject id", "subject not found", "track"
    names = (name for name in properties if name not in built_in)
    for name in names:
        # Property names are lower-case, so MouseID is one word.
        if name == "id" or title(name.removesuffix("id")).role == "subject":
            return properties[name]
    return ""


def _video_offset(properties: Mapping[str, str], location: str) -> float:
    """Return the seconds from the start of the video to that of the trial; 0 if one is missing."""
    starts = [properties.get(name, "") for name in ("start time", "video start time")]
    (date, _, time), (video_date, _, video_time) = (text.partition(" ") for text in starts)
    if not (time and video_time):
        return 0.0
    offset = parse_seconds(time, location) - parse_seconds(video_time, location)
    if date == video_date:
        return round(offset, 6)
    dates = [re.sub(r"\D", " ", text) for text in (date, video_date)]
    # The order of day and month follows the computer's locale.
    for form in ("%m %d %Y", "%d %m %Y", "%Y %m %d", "%m %d %y", "%d %m %y"):
        with suppress(ValueError):
            day, video_day = (datetime.strptime(text, form) for text in dates)
            if abs((day - video_day).days) <= 1:
                return round(offset + (day - video_day).total_seconds(), 6)
    raise DatasetError(
        f"{location}: expected a trial that starts within a day of its video, found {starts[0]} "
        f"and {starts[1]}. {_REMEDY}"
    )


def _distinct_animals(observations: Sequence[Observation]) -> dict[tuple[str, ...], str]:
    """Name the trials that have one video, arena name and subject name, but different animals.

    Arena settings tell them apart only in simultaneous trials: a later phase may have other zones.
    """
    by_arena = defaultdict(list)
    for one in observations:
        if one.trial:
            by_arena[one.video, one.trial[1:3]].append(one)
    names: dict[tuple[str, ...], str] = {}
    has_several_ids = False
    for trials in by_arena.values():
        animals = {one.trial: one.trial[4] for one in trials}
        settings = {one.trial: one.trial[3] for one in trials}
        if all(animals.values()):
            has_several_ids |= len({*animals.values()}) > 1
        elif all(settings.values()) and any(
            settings[one.trial] != settings[other.trial] and shared(one.intervals, other.intervals)
            for one, other in combinations(trials, 2)
        ):
            names |= settings
    if has_several_ids:  # Use them in all videos, so that an animal has one name.
        return {one.trial: one.trial[4] for one in observations if one.trial} | names
    return names


def with_arenas(
    observations: Sequence[Observation], compared: Sequence[Observation]
) -> Iterator[Observation]:
    """Name the animals of all trials alike, whether they are sheets of a workbook or files.

    The names of arenas and subjects are used if a video has several. Logs replace raw data.
    """
    logged = {(one.video, one.trial[:2]) for one in observations if one.trial and not one.origin}
    used = [
        one for one in observations if not one.origin or (one.video, one.trial[:2]) not in logged
    ]

    def has_several(index: int) -> bool:
        trials = [one for one in (*used, *compared) if one.trial and one.trial[index]]
        names = {(one.video, one.trial[index]) for one in trials}
        return len(names) > len({one.video for one in trials})

    varying = [*filter(has_several, (1, 2))]
    animals = _distinct_animals(used)
    # Two observers may name their settings differently, so each input is searched on its own.
    for path in sorted({one.file for one in compared}):
        animals |= _distinct_animals([one for one in compared if one.file == path])
    for one in used:
        if not one.trial:
            yield one
            continue
        owner = " ".join(one.trial[index] for index in varying).strip()
        name = " ".join(f"{one.trial[0]} {owner}".split())
        owner = f"{animals.get(one.trial, '')} {owner}".strip()
        subjects = {
            subject: owner if subject in owner else f"{owner} {subject}".strip()
            for subject in sorted(one.coded_subjects) or [""]
        }
        named = tuple(subjects.values()) if owner else ()
        yield one.renamed({}, subjects)._replace(name=name, subjects=named)
