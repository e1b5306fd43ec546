"""Read labels by frame: a 0/1 column for each behaviour, or columns with the names of classes.

SimBA, DeepEthogram, A-SOiD, Solomon Coder and EthoVision write such tables.
"""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np

from pipelines.annotations.annotation_table import UNLABELLED, class_key, one_spelling
from pipelines.annotations.assumptions import Assumption
from pipelines.annotations.cells import UNCLEAR, is_missing
from pipelines.annotations.frame_columns import (
    MAX_LISTED_COLUMNS,
    SYNONYMS,
    seconds_per_unit,
    unclear_unit,
)
from pipelines.annotations.frame_layout import (
    UNKNOWN,
    FrameLayout,
    FrameRows,
    find_frame_layout,
    flag_of,
    frame_rows,
    names_classes,
)
from pipelines.annotations.intervals import Span
from pipelines.annotations.observation import (
    Annotations,
    CodingScheme,
    Observation,
    Origin,
    Readings,
)
from pipelines.annotations.sheets import NUMBER, sheet_format
from pipelines.annotations.solomon import Categories, CategorySteps, class_names
from pipelines.annotations.study_steps import Selection
from pipelines.annotations.table_names import recording_name
from pipelines.annotations.timed_events import BACKGROUND, Event
from pipelines.io.arrays import BoolArray, DoubleArray
from pipelines.io.csv_rows import Sheet, beginning_of
from pipelines.io.errors import DatasetError, listed
from pipelines.io.system import relative
from pipelines.video import simba_project

MAX_CLASSES = 200  # in one column; more values are measurements or notes
_BACKGROUND = frozenset({*BACKGROUND, *UNCLEAR, "none"})
# Class -> 1, 0 or `UNKNOWN` for each row.
Flags = dict[str, np.ndarray]


class _ConstantColumns(NamedTuple):
    """The details of a pose table, whose constant columns were not read as behaviours."""

    layout: FrameLayout
    class_keys: set[str]


class _FrameSteps(CategorySteps):
    def select(
        self,
        studies: Sequence[Readings],
        selections: Sequence[Selection],
        assumptions: list[Assumption],
    ) -> Sequence[Readings]:
        """Read a constant column as a behaviour, if it is one in another pose table."""
        readings = [reading for study in studies for reading in study.values()]
        parts = (part for reading in readings for part in reading.observations)
        poses = (part for part in parts if part.origin == Origin.POSE_TABLE)
        behaviours = {class_key(label) for part in poses for label in part.coded_behaviours}

        def complete(reading: Annotations) -> Annotations:
            constant = reading.details
            if isinstance(constant, _ConstantColumns) and constant.class_keys & behaviours:
                return read_frame_labels(constant.layout, behaviours)._replace(saved=reading.saved)
            return reading

        return [{file: complete(reading) for file, reading in study.items()} for study in studies]


def read_frame_labels(layout: FrameLayout, behaviours: Collection[str] = ()) -> Annotations:
    """Read each run of rows with a label as an event. The rows are the observed time.

    `behaviours` has the `class_key` of those that count even if they last throughout.
    """
    path = layout.sheet.path
    lines, cells = layout.sheet.columns(layout.header, [*layout.keys.values(), *layout.labels])
    table = frame_rows(layout, lines, cells)
    flags, common, remarks, constant = _flags(layout, table, behaviours)
    details = _ConstantColumns(layout, constant) if constant else None
    if not flags:
        return Annotations([], remarks, details=details)
    if "0" in flags:
        remarks.append(f"{path}: each number is a class, including 0. Leave background cells empty")
    positions, step = _positions(layout, table)
    remarks += _on_conventions(layout, table, positions)
    matrix = np.stack([*flags.values()], axis=1)
    has_background = flags.keys() != common.behaviours
    may_omit_background = not (layout.has_poses or layout.is_declared or has_background)
    may_omit_background &= bool((matrix == 1).any(axis=1).all() and (matrix != UNKNOWN).all())
    is_own_file = layout.has_poses and len({video for video, _ in table.owners}) == 1
    observations = []
    for (name, subject), rows in table.owners.items():
        starts, frames = np.unique(positions[rows], return_inverse=True)
        # A frame may have several rows: one for each keypoint, or for each behaviour.
        values = np.full((len(starts), len(flags)), UNKNOWN, np.int8)
        np.maximum.at(values, frames, matrix[rows])
        columns = dict(zip(flags, values.T, strict=True))
        is_joined = np.diff(starts, append=np.inf) < 1.75 * step
        ends = np.where(is_joined, np.roll(starts, -1), starts + step)
        events = [
            Event(*span, label, subject)
            for label in sorted(common.behaviours)
            for span in _runs(columns[label] == 1, starts, ends)
        ]
        video = path.name if is_own_file else name or common.video
        subjects = (subject,) if subject else ()
        one = common._replace(video=video, events=events, name=subject, subjects=subjects)
        has_holes, is_late = not is_joined[:-1].all(), starts[0] > step
        if may_omit_background and (has_holes or (is_late and len(events) == 1)):
            remarks.append(f"{path} lists only frames with a behaviour; the others have none")
            observations.append(one)
            continue
        if has_holes or is_late or (values == UNKNOWN).any():
            remarks.append(f"{path}: frames without a row, or without 0 or 1, are not observed")
        one = one.labelled_in({key: _runs(columns[key] != UNKNOWN, starts, ends) for key in flags})
        if one.counts_frames:
            observations.append(one._replace(is_complete=True, num_frames=int(ends[-1])))
        else:
            observations.append(one._replace(is_complete=True, seconds=round(float(ends[-1]), 6)))
    labelled = [observation for observation in observations if observation.intervals]
    project = simba_project.project_of(path)
    return Annotations(
        labelled,
        [*dict.fromkeys(remarks)],
        project=project and Path(relative(project)),
        details=details,
    )


# Several sheets of frames could be of several recordings, animals or observers.
TABLE = sheet_format(find_frame_layout, read_frame_labels)._replace(
    recognise=lambda file: len(file.layouts(find_frame_layout)) == 1, steps=_FrameSteps()
)


def _on_conventions(layout: FrameLayout, table: FrameRows, positions: DoubleArray) -> Iterator[str]:
    """Warn where users of R or MATLAB may mean something else."""
    path, titles = layout.sheet.path, layout.header.cells
    if "frame" in layout.keys and positions.min() == 1 and not layout.has_poses:
        yield f"{path}: frames count from 0. If its frame 1 is the first, subtract 1"
    for index in layout.labels:
        if names_classes(titles[index]) and {*table.cells[index]} & {"NA", "NaN", "nan"}:
            yield f"{path}: NA in {titles[index]} is background. If it is not, write unlabelled"


def _runs(mask: BoolArray, starts: DoubleArray, ends: DoubleArray) -> list[Span]:
    continues = mask[1:] & mask[:-1] & (starts[1:] == ends[:-1])
    firsts, lasts = mask & ~np.r_[False, continues], mask & ~np.r_[continues, False]
    return [*zip(starts[firsts].round(6).tolist(), ends[lasts].round(6).tolist(), strict=True)]


def _positions(layout: FrameLayout, table: FrameRows) -> tuple[DoubleArray, float]:
    """Return each row's frame number or seconds, and the usual step between them."""
    lines, cells, owners, positions = table
    path = layout.sheet.path
    times, frames = layout.keys.get("time"), layout.keys.get("frame")
    is_valid = np.isfinite(positions) & (positions >= 0)
    is_valid &= (times is not None) | (positions == positions.round())
    for row in np.flatnonzero(~is_valid).tolist():
        raise DatasetError(
            f"{path} line {lines[row]}: expected a frame number or a time from 0, found "
            f"{positions[row]:g}. Name a column of seconds time_s"
        )
    _check_single_rows(layout, table, positions)
    steps = np.concatenate([np.diff(np.unique(positions[rows])) for rows in owners.values()])
    step = float(np.quantile(steps, 0.5, method="lower")) if len(steps) else 1.0
    if times is None:
        if frames == 0 and not layout.header.cells[0] and not layout.has_poses:
            positions -= _first_row_number(layout.sheet, positions.min())
        return positions, step
    column = layout.header.cells[times]
    if not (unit := 1.0 if ":" in cells[times][0] else seconds_per_unit(column, step)):
        raise DatasetError(f"{path}: expected frames or seconds, but {unclear_unit(column, step)}")
    if layout.has_poses:  # As for its tracks, the clock starts with the first row.
        positions -= positions.min()
    return positions * unit, step * unit


def _first_row_number(sheet: Sheet, lowest: float) -> int:
    """Return the number of frame 0 in an unnamed index: 0 in pandas, 1 in R, which quotes it."""
    text = beginning_of(sheet.path) if sheet.separator else ""
    if lowest > 0 and re.search(r'(?m)^""[,;\t].*\n"\d+"[,;\t]', text):
        return 1
    if lowest == 1:
        raise DatasetError(
            f"{sheet.path}: the unnamed first column starts at 1, which is the first frame in R "
            "and the second in pandas. If it counts from 0, name it frame; otherwise delete it"
        )
    return 0


def _check_single_rows(layout: FrameLayout, table: FrameRows, positions: DoubleArray) -> None:
    """Refuse rows that may be of several animals or recordings, which no known column names."""
    titles = [text.casefold() for text in layout.header.cells]
    has_names = not (layout.ignored or layout.has_poses) and names_classes(titles[layout.labels[0]])
    for rows in () if {*titles} & {*SYNONYMS["keypoint"]} else table.owners.values():
        if has_names and (np.diff(positions[rows]) >= 0).all():
            continue
        order = np.array(rows)[np.argsort(positions[rows], kind="stable")]
        for row in order[1:][np.diff(positions[order]) == 0]:
            raise DatasetError(
                f"{layout.sheet.path} line {table.lines[row]}: expected one row per frame, found "
                f"{positions[row]:g} again. Use a header such as video,subject,frame,groom,rear"
            )


def _flags(
    layout: FrameLayout, table: FrameRows, behaviours: Collection[str]
) -> tuple[Flags, Observation, list[str], set[str]]:
    """Return the columns' flags, what the observations share, warnings, and constant classes."""
    lines, cells, owners, _ = table
    path, titles = layout.sheet.path, layout.header.cells
    by_column: dict[str, Flags] = {}
    ignored, blank, remarks, constant = [*layout.ignored], [], [], set[str]()
    for index in layout.labels:
        name, column = titles[index], cells[index]
        if name in by_column:
            raise DatasetError(f"{path}: expected one column {name}, found several; rename them")
        flags = _column_flags(layout, table, index)
        # Next to poses, a value that never changes describes the animal or the recording.
        is_constant = all(len({column[row] for row in rows}) == 1 for rows in owners.values())
        is_constant &= any(1 in flags[key] for key in flags if key.casefold() not in _BACKGROUND)
        is_constant &= not any(class_key(key) in behaviours for key in flags)
        if not any(column) and name in flags:
            blank.append(name)
        elif is_constant and layout.has_poses and not layout.is_declared:
            constant.update(map(class_key, flags))
        elif flags:
            by_column[name] = flags
        elif not layout.has_poses:
            ignored.append(name)
    merged, categories = _joined(layout, by_column)
    # A behaviour without a column was not labelled, unless some column could have named it.
    is_closed = all(flags.keys() == {name} for name, flags in by_column.items())
    has_zeros = any(flag_of(cell) == 0 for index in layout.labels for cell in {*cells[index]})
    if merged and is_closed and not has_zeros:  # Only the ones were entered.
        merged |= {name: np.zeros(len(lines), np.int8) for name in blank}
    if ignored := ignored + [name for name in blank if name not in merged]:
        remarks.append(f"{path}: columns ignored as labels: {listed(ignored, MAX_LISTED_COLUMNS)}")
    if by_column and layout.has_poses and not layout.is_declared:
        remarks.append(f"{path}: columns read as behaviours: {listed([*by_column])}")
    classes = frozenset(name for name in merged if name.casefold() not in _BACKGROUND)
    common = Observation(
        recording_name(path),
        scheme=CodingScheme(classes, is_closed=is_closed, unused=classes & {*blank}),
        origin=Origin.POSE_TABLE if layout.has_poses else Origin.FRAME_TABLE,
        counts_frames="time" not in layout.keys,
        is_predicted=any(text.startswith("Probability_") for text in titles),
        is_guessed=not (layout.is_declared or (is_closed and merged.keys() != classes)),
        details=categories if "time" in layout.keys and not is_closed else None,
    )
    return merged, common, remarks, constant


def _joined(layout: FrameLayout, by_column: Mapping[str, Flags]) -> tuple[Flags, Categories]:
    entries = {
        name: [key for key in by_column.get(name, ()) if key != name and key not in _BACKGROUND]
        for name in (layout.header.cells[index] for index in layout.labels)
    }
    merged, categories = Flags(), class_names(layout.sheet.path, entries)
    for name, flags in by_column.items():
        for entry, values in flags.items():
            label = categories[name].get(entry, entry)
            merged[label] = np.maximum(merged.get(label, values), values)
    return merged, categories


def _column_flags(layout: FrameLayout, table: FrameRows, index: int) -> Flags:
    """Return the classes of one column; {} if it has none."""
    name, lines, cells = layout.header.cells[index], table.lines, table.cells[index]
    flags = {cell: flag_of(cell) for cell in dict.fromkeys(cells)}
    others = [cell for cell, flag in flags.items() if flag is None]
    has_names = bool(others) and not any(map(NUMBER.fullmatch, flags)) and not layout.has_poses
    if (names_classes(name) or has_names) and not layout.is_declared:
        return _class_flags(cells) if len(flags) <= MAX_CLASSES else {}
    if others and layout.has_poses and not layout.is_declared:
        return {}
    if others:
        raise DatasetError(
            f"{layout.sheet.path} line {lines[cells.index(others[0])]}: expected 0 or 1 in column "
            f"{name}, found {others[0]!r}. Correct it, or delete the column if it is no behaviour"
        )
    # People often enter only the ones.
    flags[""] = 0 if 1 in flags.values() and 0 not in flags.values() else UNKNOWN
    return {name: np.array([flags[cell] for cell in cells], np.int8)}


def _class_flags(cells: Sequence[str]) -> Flags:
    names = one_spelling(cells)
    for cell in names:
        if is_missing(cell) or cell.casefold() in _BACKGROUND:
            names[cell] = BACKGROUND[0]
        elif NUMBER.fullmatch(cell):
            names[cell] = class_key(cell)
    labels, codes = np.unique([names[cell] for cell in cells], return_inverse=True)
    is_unknown = np.isin(np.char.lower(labels), ["-1", "-1.0", *UNLABELLED])
    return {
        str(labels[code]): np.where(is_unknown[codes], UNKNOWN, codes == code).astype(np.int8)
        for code in np.flatnonzero(~is_unknown)
    }
