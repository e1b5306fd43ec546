"""Recognise a table with labels for each frame, alone or next to poses, from its first rows."""

import re
from collections.abc import Collection, Mapping, Sequence
from itertools import takewhile
from typing import NamedTuple

import numpy as np

from pipelines.io.arrays import DoubleArray
from pipelines.io.csv_rows import Row, Sheet
from pipelines.io.errors import DatasetError
from pipelines.labs.annotations.cells import UNCLEAR, is_missing
from pipelines.labs.annotations.columns import column_names, title, words_of
from pipelines.labs.annotations.frame_columns import (
    DEEPLABCUT_HEADER,
    INDEX_TITLES,
    LIKELIHOODS,
    SIDES,
    SYNONYMS,
    point_columns,
    time_column,
)
from pipelines.labs.annotations.sheets import NUMBER, header_indices
from pipelines.labs.annotations.time_cells import parse_numbers
from pipelines.labs.annotations.timed_events import parse_seconds
from pipelines.video import simba_project

UNKNOWN = -1  # DeepEthogram's value for frames that are not annotated yet
_FLAGS = {
    **dict.fromkeys(("1", "true", "yes", "x", "wahr", "vrai"), 1),
    **dict.fromkeys(("0", "false", "no", "falsch", "faux"), 0),
    **dict.fromkeys(("-1", *UNCLEAR), UNKNOWN),
}
# Words in the titles of 0/1 columns that describe the tracking or the apparatus.
_TECHNICAL = re.compile(
    r"(?<![a-z])(likelihoods?|confidences?|conf|certainty|probability|prob|scores?|visibility|"
    r"interpolated|tracked|occluded|outlier|predicted|ttl|idx?|identity|keypoints?|"
    r"bodypart|trial.(start|end)|m_\d\d|center_\d)(?![a-z])"
)
# Words that denote a tracking column only alone, or next to a keypoint or a word of `_APPARATUS`.
# So `nose_lost` and `tracking_success` are ignored, but `lost_balance` is a behaviour.
_AMBIGUOUS = re.compile(
    "[cpxyz]|vis|visible|presence|detected|success|missing|lost|sync|led|index|camera|arena|trial|"
    "ind|number|node|ncams|error|(in)?valid"
)
_APPARATUS = re.compile(
    "is|has|in|not|on|off|left|right|state|status|flag|active|type|pulse|signal|trigger|"
    "[0-9]+|light|frames?|data|track(ing)?|detection|pose|face|body|animal|mouse|subject"
)
_NOTES = re.compile("(?i)note|comment|remark|observer|date")


class FrameLayout(NamedTuple):
    sheet: Sheet
    header: Row
    # Indices of the key columns: video, subject, and frame or time (by default, the row number).
    keys: Mapping[str, int]
    labels: Sequence[int]  # the columns that may have labels
    ignored: Sequence[str] = ()
    has_poses: bool = False
    is_declared: bool = False  # Whether the format guarantees that `labels` are behaviours.


class FrameRows(NamedTuple):
    lines: Sequence[int]
    cells: Mapping[int, Sequence[str]]  # The cells of each column, by its index.
    owners: dict[tuple[str, str], list[int]]  # The row indices of each (video, subject).
    positions: DoubleArray  # The frame number or the time of each row.


class _Columns(NamedTuple):
    """The first rows of a table, by column index."""

    titles: list[str]  # in lower case
    cells: Mapping[int, Sequence[str]]
    keys: dict[str, int]  # Indices of the video, subject, and frame or time columns.
    points: Sequence[str]  # The keypoints' titles without the axis, such as `nose_`.

    @property
    def has_poses(self) -> bool:
        return bool(self.points) or {*SIDES} <= {*self.titles}

    def data(self) -> list[int]:
        """Return the columns other than the row index, video, subject, frame and time."""
        named = [index for index, text in enumerate(self.titles) if text not in INDEX_TITLES]
        return [index for index in named if index not in self.keys.values()]

    def candidates(self) -> list[int]:
        """Return the data columns other than notes."""
        return [index for index in self.data() if not _NOTES.match(self.titles[index])]


def frame_rows(layout: FrameLayout, lines: list[int], cells: dict[int, list[str]]) -> FrameRows:
    keys, blank = layout.keys, [""] * len(lines)
    videos, subjects = (cells[keys[key]] if key in keys else blank for key in ("video", "subject"))
    owners: dict[tuple[str, str], list[int]] = {}
    for row, owner in enumerate(zip(videos, subjects, strict=True)):
        owners.setdefault(owner, []).append(row)
    path, titles = layout.sheet.path, layout.header.cells
    index = keys.get("frame", keys.get("time"))
    if index is None:
        positions = np.arange(len(lines), dtype=np.float64)
        if sum(map(bool, titles)) == 1:
            # In a table with a single column, an empty line is a frame without a label.
            positions = np.array(lines, np.float64) - layout.header.line - 1
    elif "frame" in keys:
        positions = parse_numbers(cells[index], path, lines, titles[index] or "1", is_count=True)
    elif ":" in cells[index][0]:
        places = (f"{path} line {line}" for line in lines)
        positions = np.array([*map(parse_seconds, cells[index], places, strict=False)])
    else:
        positions = parse_numbers(cells[index], path, lines, titles[index])
        has_names = any(names_classes(titles[n]) for n in layout.labels)
        may_repeat = bool(has_names or layout.has_poses or layout.ignored)
        for of_owner in owners.values():
            positions[of_owner] = _unrounded(positions[of_owner], may_repeat)
    return FrameRows(lines, cells, owners, positions)


def flag_of(cell: str) -> int | None:
    """Return 1, 0 or `UNKNOWN` for a cell of a behaviour's column; None for anything else."""
    text = re.sub(r"[.,]0*(e[+-]0+)?$", "", cell.casefold()).replace("\u2212", "-")
    return UNKNOWN if is_missing(cell) else _FLAGS.get(text)


def names_classes(column: str) -> bool:
    """Return whether a title announces the names of classes, as `label` and `Behaviour 2` do."""
    name = re.sub(r"\d+$", "", column).casefold()
    return column_names([name]) == ["label"] or name in ("state", "syllable", "annotations")


def _unrounded(times: DoubleArray, may_repeat: bool) -> DoubleArray:
    """Restore even steps where rounding looks like skipped or repeated frames.

    At 80 fps, A-SOiD writes 0, 0.01, 0.02, 0.04. With `may_repeat`, equal times are one frame.
    """
    steps = np.diff(times).round(6)
    unit = steps[steps > 0].min(initial=np.inf)
    if unit not in (0.1, 0.01, 0.001) or (may_repeat and not steps.all()):
        return times
    runs = np.split(times, np.flatnonzero(~((steps >= 0) & (steps <= 2 * unit))) + 1)
    for run in runs:
        if np.sum(np.diff(run).round(6) != unit) > 2:  # One or two uneven steps are missing rows.
            rows = np.arange(len(run))
            even = np.polyval(np.polyfit(rows, run, 1), rows)
            if np.abs(even - run).max() < 0.7 * unit:
                run[1:] = even[1:].clip(run[0] + 1e-6 * rows[1:])
    return np.concatenate(runs)


def find_frame_layout(sheet: Sheet) -> FrameLayout | None:
    stage = simba_project.stage_of(sheet.path)
    if stage and stage not in (simba_project.ANNOTATED, simba_project.PREDICTED):
        return None
    # Take the fullest row as the header: lines above a header, such as a title, have fewer cells.
    widths = {n: sum(map(bool, sheet.head[n].cells)) for n in header_indices(sheet)}
    indexed = [n for n in widths if {"frame", "time"} & _keys(sheet.head[n].cells).keys()]
    first = max(indexed or widths, key=widths.__getitem__, default=None)
    if first is None:
        return None
    top = sheet.head[: first + 5]
    levels = [row for row in top if row.cells[0].casefold() in DEEPLABCUT_HEADER]
    header = _flattened(levels) if levels else sheet.head[first]
    rows = [row for row in sheet.head if row.line > header.line]
    if not rows:
        return None
    cells = dict(enumerate(zip(*(row.cells for row in rows), strict=True)))
    layout = _layout(sheet, header, cells)
    return layout if layout.labels and _is_by_frame(layout, rows) else None


def _flattened(levels: Sequence[Row]) -> Row:
    """Join the header rows of DeepLabCut, to which users add columns with a name in any row."""
    titles = [""]
    for column in [*zip(*(row.cells for row in levels), strict=True)][1:]:
        names = [name for name in column if name and not name.startswith("Unnamed: ")]
        names = [name for name in names if name != levels[0].cells[1]] or names or [""]
        specific = [name for name in names if not names_classes(name) and name != "value"]
        is_pose = names[-1] in (*"xyz", *LIKELIHOODS) or names[-1][:2] in ("x_", "y_")
        titles.append("_".join(names) if is_pose else (specific or names)[-1])
    return Row(levels[-1].line, titles)


def _keys(header: Sequence[str]) -> dict[str, int]:
    keys: dict[str, int] = {}
    for index, (text, name) in enumerate(zip(header, column_names(header), strict=True)):
        column = title(text)
        is_frame = column.has_only("frame", "number", "id") and "frame" in column.kinds
        if name in (*SYNONYMS["frame"], "frames") or is_frame:
            keys.setdefault("frame", index)
        elif name == "video":
            keys.setdefault("video", index)
        # Titles such as `mouse` name the subject, but `fly` may be a 0/1 column for flying.
        elif name in (*SYNONYMS["subject"], "track_id") or (
            column.role == "subject" and name != "fly"
        ):
            keys.setdefault("subject", index)
    if "frame" not in keys and (times := time_column(header)) is not None:
        keys["time"] = times
    elif header[0].casefold() in (*INDEX_TITLES, "index", "scorer"):
        keys.setdefault("frame", 0)
    return keys


def _layout(sheet: Sheet, header: Row, cells: Mapping[int, Sequence[str]]) -> FrameLayout:
    titles = [text.casefold() for text in header.cells]
    points = [titles[x][:-1] for x in point_columns(titles)]
    columns = _Columns(titles, cells, _keys(header.cells), points)
    if targets := simba_project.configured(sheet.path, r"target_name_\d+"):
        labels = [index for index, text in enumerate(header.cells) if text in targets]
        return FrameLayout(
            sheet, header, columns.keys, labels, has_poses=columns.has_poses, is_declared=True
        )
    if _is_simba(columns):
        return FrameLayout(sheet, header, columns.keys, _simba_labels(columns), has_poses=True)
    if columns.has_poses:
        return FrameLayout(sheet, header, columns.keys, _pose_labels(columns), has_poses=True)
    if _is_subject_a_solomon_category(columns):
        del columns.keys["subject"]
    labels = [index for index in columns.candidates() if _may_have_labels(columns, index)]
    ignored = [header.cells[index] for index in columns.data() if index not in labels]
    return FrameLayout(sheet, header, columns.keys, labels, ignored)


def _is_simba(columns: _Columns) -> bool:
    """Recognise SimBA's table: pandas' index, then `x`, `y` and `p` for each keypoint."""
    has_index = columns.keys.get("frame") == 0 and columns.titles[0] != "frame"
    return has_index and any(f"{point}p" in columns.titles for point in columns.points)


def _simba_labels(columns: _Columns) -> list[int]:
    """Return the behaviours that SimBA appends to its features, some of which are 0 or 1 too.

    A predicted behaviour has a column of probabilities. Annotated ones are the last columns.
    """
    labels, titles = _pose_labels(columns), columns.titles
    if predicted := [index for index in labels if f"probability_{titles[index]}" in titles]:
        return predicted
    return sorted(takewhile(lambda index: index in labels, reversed(columns.candidates())))


def _pose_labels(columns: _Columns) -> list[int]:
    return [index for index in columns.candidates() if _may_label_poses(columns, index)]


def _may_label_poses(columns: _Columns, index: int) -> bool:
    """Accept a column of class names, or a 0/1 column that does not describe the tracking."""
    text, cells = columns.titles[index], columns.cells[index]
    if names_classes(text):
        return not _has_fractions(cells)
    if text in SIDES or _is_technical(text, columns.points) or _is_time_or_split(text):
        return False
    return _count_flags(cells) == len(cells)


def _may_have_labels(columns: _Columns, index: int) -> bool:
    """Accept a column of class names, or of mostly 0 and 1, in a table without poses."""
    text, cells = columns.titles[index], columns.cells[index]
    if names_classes(text):
        return not _has_fractions(cells)
    if _is_time_or_split(text):
        return False
    if _is_technical(text, ()) and not _is_deepethogram(columns):
        return False
    return _count_flags(cells) > 0.9 * len(cells) or _is_solomon_category(columns, index)


def _is_deepethogram(columns: _Columns) -> bool:
    """Recognise DeepEthogram's table: an index, `background`, and then only behaviours."""
    return columns.titles[:2] == ["", "background"]


def _is_solomon_category(columns: _Columns, index: int) -> bool:
    """Return whether a column fits Solomon Coder: text entries, in a table with a time column."""
    if "time" not in columns.keys:
        return False
    return not any(NUMBER.fullmatch(cell) or ":" in cell for cell in columns.cells[index])


def _is_subject_a_solomon_category(columns: _Columns) -> bool:
    """Return whether a column titled like a subject, such as `Dog`, holds behaviours, not names."""
    titles, cells, keys, _ = columns
    if not {"time", "subject"} <= keys.keys():
        return False
    if titles[keys["subject"]] in SYNONYMS["subject"]:
        return False
    if "" in cells[keys["subject"]]:
        return True
    # Solomon Coder writes neither a `label` column nor 0/1 columns.
    if any(map(names_classes, titles)):
        return False
    first_row = [column[0] for index, column in cells.items() if index not in keys.values()]
    return not any(flag_of(cell) in (0, 1) for cell in first_row)


def _count_flags(cells: Sequence[str]) -> int:
    return sum(flag_of(cell) is not None for cell in cells)


def _has_fractions(cells: Sequence[str]) -> bool:
    return any(re.fullmatch(r"-?\d*[.,]\d*[1-9]\d*", cell) for cell in {*cells})


def _is_time_or_split(column: str) -> bool:
    return title(column).role in ("time", "split")


def _is_technical(column: str, points: Collection[str]) -> bool:
    words = {*words_of(column)}
    ambiguous = {*filter(_AMBIGUOUS.fullmatch, words)}
    others = words.difference(ambiguous, words_of(" ".join(points)))
    return bool(_TECHNICAL.search(column) or (ambiguous and all(map(_APPARATUS.fullmatch, others))))


def _is_by_frame(layout: FrameLayout, head: Sequence[Row]) -> bool:
    """Return whether the rows are frames, rather than clips, events or animals."""
    if layout.has_poses:
        return True
    index = layout.keys.get("frame", layout.keys.get("time"))
    is_only_numbered = index is None or layout.header.cells[index].casefold() in INDEX_TITLES
    if is_only_numbered and not _has_only_repeating_labels(layout, head):
        return False
    if index is not None:
        # Leave bad cells to the reader, which reports their line.
        head = [row for row in head if re.match(r"[-.,]?\d", row.cells[index])] or head[:1]
    return _has_even_steps(layout, head)


def _has_only_repeating_labels(layout: FrameLayout, head: Sequence[Row]) -> bool:
    """Return whether the rows have only labels and repeat, as in groom, groom, rear."""
    if layout.keys.keys() - {"frame"}:
        return False
    ignored_indices = [
        layout.header.cells.index(text) for text in layout.ignored if not _NOTES.match(text)
    ]
    if any(flag_of(row.cells[index]) is None for row in head for index in ignored_indices):
        return False
    distinct_rows = {tuple(row.cells[index] for index in layout.labels) for row in head}
    return len(distinct_rows) < len(head)


def _has_even_steps(layout: FrameLayout, head: Sequence[Row]) -> bool:
    cells = {index: [row.cells[index] for row in head] for index in layout.keys.values()}
    try:
        table = frame_rows(layout, [row.line for row in head], cells)
    except DatasetError:
        return False
    positions = [np.unique(table.positions[rows]) for rows in table.owners.values()]
    steps = np.concatenate([np.diff(of_owner) for of_owner in positions])
    if len(steps) <= 1:
        return False
    if len(steps) <= 3 and steps.min() > 1:  # A few events may be evenly spaced by chance.
        return False
    # Rounded times have uneven steps, such as 0.02 and 0.03 at 40 fps.
    return bool(np.mean(steps < 1.51 * steps.min()) > 0.7)
