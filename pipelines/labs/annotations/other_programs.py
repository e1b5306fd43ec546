"""Recognise unsupported annotation formats and tell the user how to convert them."""

import re
from contextlib import suppress
from itertools import product
from pathlib import Path
from typing import NamedTuple

from pipelines.io.atomic import encoding_of
from pipelines.io.csv_rows import TABLE_ENDINGS, WORKBOOK_ENDINGS
from pipelines.io.errors import DatasetError
from pipelines.labs.annotations.answers import ANSWERS, has_answers
from pipelines.labs.annotations.assumptions import Assumption
from pipelines.labs.annotations.columns import event_columns
from pipelines.labs.annotations.elan_tiers import get_documents
from pipelines.labs.annotations.event_table import has_only_untimed_marks
from pipelines.labs.annotations.observation import Readings
from pipelines.labs.annotations.sheets import EventFile
from pipelines.labs.annotations.timed_events import parse_seconds
from pipelines.video.video_files import VIDEOS


class Unread(NamedTuple):
    kind: str  # the program or format
    remedy: str
    has_events: bool = True  # False if the file more likely has other data, such as variables.

    def report(self, file: Path) -> Assumption:
        return Assumption("unread file", f"not read; {self.remedy}", f"{file} ({self.kind})")


_AS_TABLE = "save the events as a table with columns video, start, end and label"
_NO_EVENTS = Unread("no event times", "name the columns video, start, end and label", False)
NO_LABELS = Unread("no labels", "if it lists events, name the column of their classes label")
_UNTIMED_MARKS = Unread(
    "only marks without times",
    "such rows count only in the table that has your annotated events. In BORIS or ELAN, add the "
    "recordings without events there. Otherwise keep only their rows here, each from 0 to the "
    "video's end. For training, set `fully_marked: true` if every event is annotated",
)
_WORKBOOK = Unread("a workbook", "save it in the spreadsheet as 'CSV UTF-8'")
UNNAMED = Unread("unknown recording", "name the file after its recording, or add a column video")
PREDICTED = Unread(
    "predictions", "once they are corrected, end the name with _labels instead", False
)
_ELAN_TEXT = Unread("probably an export of ELAN", f"use its .eaf file, or {_AS_TABLE}")
_BY_ENDING = {
    **dict.fromkeys(WORKBOOK_ENDINGS, _WORKBOOK),
    **dict.fromkeys([".ass", ".sbv", ".srt", ".ssa", ".vtt"], Unread("subtitles", _AS_TABLE)),
    ".annot": Unread("BENTO", _AS_TABLE),
    ".anvil": Unread("ANVIL", _AS_TABLE),
    ".aup3": Unread("Audacity", "export the labels"),
    ".cha": Unread("CLAN", _AS_TABLE),
    ".llc": Unread("LosslessCut", "export the segments as CSV"),
    ".odx": Unread("The Observer", "export the event logs as text or Excel"),
    ".opf": Unread("Datavyu", _AS_TABLE),
    ".textgrid": Unread("Praat", _AS_TABLE),
}
# Patterns near the start of files whose extension is ambiguous.
_BY_CONTENT = {
    ".json": {
        r'"_via_|"vid_list"|"via"\s*:': Unread("VIA", _AS_TABLE),
        r'"(completed_by|annotation_id)"': Unread("Label Studio without TimelineLabels", _AS_TABLE),
    },
    ".xml": {r"<annotations>\s*<version>|<track\b": Unread("CVAT", _AS_TABLE)},
}
# Matches a video file name, a sign that a table may contain annotations. Extensions such as .264
# would match numbers.
_EXTENSIONS = sorted(extension for extension in VIDEOS.extensions if not extension[1:].isdigit())
_VIDEO_NAME = rf"(?i)\w({'|'.join(map(re.escape, _EXTENSIONS))})\b"
# ELAN's tab-delimited export has titles such as "Begin Time - msec", or rows of a tier, perhaps a
# participant, two to twelve times and a text. Its lines of media files start with #.
_ELAN_EXPORT = re.compile(
    r'(?:"?#.*\n|\s*\n)*'
    r"(?:.*Begin Time - |(?=[^\t\n]*[^\W\d])[^\t\n]*\t(?:[^\t\n]*\t){0,2}(?:\d[\d:.,]*\t){2,12}"
    r"(?![\d.,:-]+\s))"
)
_BUDGET = re.compile(r"video\W+subject\W+label\W+bin\W")


def refuse_other_programs(path: Path) -> None:
    """Raise a DatasetError that says how to convert a file of a program that we don't read."""
    reason = why_not_read(path)
    # Readers report other problems.
    if reason and (path.suffix.lower() in _BY_ENDING or reason == _ELAN_TEXT):
        raise DatasetError(f"{path} can't be read ({reason.kind}); {reason.remedy}")


def why_not_read(path: Path) -> Unread | None:
    """Return why a file's events can't be read, or None if it is unlikely to have any.

    >>> why_not_read(Path("day1.TextGrid")).kind
    'Praat'
    """
    file, ending = EventFile(path), path.suffix.lower()
    if ending in _BY_ENDING:  # A .xlsx file with events would have been read.
        return _BY_ENDING[ending]._replace(has_events=ending != ".xlsx")
    if has_answers(file):
        return Unread(
            "answers to `motion ask`", f"only {ANSWERS} is read, and only for training", False
        )
    if ending in TABLE_ENDINGS and has_only_untimed_marks(file):
        return _UNTIMED_MARKS
    patterns = {_VIDEO_NAME: _NO_EVENTS} if ending in TABLE_ENDINGS else _BY_CONTENT.get(ending, {})
    text = file.beginning if patterns else ""
    if _BUDGET.match(text):
        return None
    if _ELAN_EXPORT.match(text):
        return _ELAN_TEXT
    has_times = file.has_columns(["start", "end"], event_columns)
    if has_times and not file.has_columns(["label"], event_columns):
        return NO_LABELS
    if ending in TABLE_ENDINGS and path.stem.casefold().endswith("_labels"):
        return Unread("an unknown layout", "use the header frame,groom,rear or start,end,label")
    return next((why for pattern, why in patterns.items() if re.search(pattern, text)), None)


def repeats_project(export: Path, reason: Unread, readings: Readings) -> bool:
    """Return whether each row of ELAN's text export has the times and text of an annotation."""
    if reason != _ELAN_TEXT:
        return False
    tiers = (tier for document in get_documents(readings).values() for tier in document.tiers)
    annotations = {(round(e.start, 3), round(e.end, 3), e.label) for t in tiers for e in t.events}
    content = export.read_bytes()
    text = content.decode(encoding_of(content), errors="replace")
    for line in filter(re.compile(r'(?!"?#|.*Begin Time - ).*\d').match, text.splitlines()):
        cells, times = [cell.strip('" ') for cell in line.split("\t")], set[float]()
        for cell in cells:
            with suppress(DatasetError):  # A number counts seconds or milliseconds.
                times.update(round(parse_seconds(cell, "") / unit, 3) for unit in (1, 1000))
        if annotations.isdisjoint(product(times, times, cells)):
            return False
    return bool(annotations)
