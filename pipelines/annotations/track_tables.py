"""Tracks in text files: of DeepLabCut, SLEAP, idtracker.ai and Ultralytics, and plain tables.

Sources, beside those of `track_store`: sleap_io/io/csv.py (0.9), and `save_txt` in
ultralytics/engine/results.py (8.4).
"""

import codecs
import csv
import json
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import takewhile
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from pipelines.annotations.annotation_table import one_spelling
from pipelines.annotations.event_files import beginning_of
from pipelines.annotations.tracks import (
    Tracks,
    boxes_around,
    boxes_at,
    by_frame,
    by_row,
    deeplabcut_boxes,
)
from pipelines.io.csv_rows import MAX_ABOVE, SEPARATORS, composed

if TYPE_CHECKING:
    import pandas as pd

CHUNK = 50_000  # rows that are in memory with all their points
DEEPLABCUT_HEADER = ("scorer", "individuals", "bodyparts", "coords")
MISSING = ("", "nan", "NaN", "NA", "N/A", "n/a", "#N/A", "None", "-")
SIDES = ("left", "top", "right", "bottom")
FRAME_COLUMNS, SUBJECT_COLUMNS = ("frame", "frame_idx"), ("subject", "track", "individual")


class _Table(NamedTuple):
    path: Path
    separator: str
    num_above: int  # lines above the header
    head: Sequence[Sequence[str]]  # the cells of its first rows

    @property
    def columns(self) -> list[str]:
        return [cell.casefold() for cell in self.head[0]]

    def chunks(
        self, num_skipped: int, max_rows: int | None = None, text_columns: Sequence[int] = ()
    ) -> Iterator["pd.DataFrame"]:
        """The rows below the header, with columns that are called by their numbers."""
        import pandas as pd

        with self.path.open("rb") as file:
            is_wide = file.read(2) in (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)
        numbers = range(len(self.head[0]))
        missing: Any = {n: MISSING for n in numbers if n not in text_columns}
        has_commas = self.separator != "," and any("," in cell for cell in self.head[-1])
        with pd.read_csv(
            self.path,
            sep=self.separator,
            names=numbers,
            usecols=numbers,
            skiprows=self.num_above + num_skipped,
            nrows=max_rows,
            dtype={n: str if n in text_columns else np.float64 for n in numbers},
            keep_default_na=False,
            na_values=missing,
            decimal="," if has_commas else ".",
            encoding="utf-16" if is_wide else "utf-8-sig",
            skipinitialspace=True,
            chunksize=CHUNK,
        ) as chunks:
            yield from chunks


def has_tracks(path: Path) -> bool:
    return _reader(_open(path)) is not None


def read_table(path: Path, max_rows: int | None) -> Tracks:
    """`max_rows` limits only the tables whose header names the animals."""
    table = _open(path)
    if read := _reader(table):
        return read(table, max_rows)
    raise ValueError(f"no header such as frame,subject,{','.join(SIDES)}")


def _open(path: Path) -> _Table:
    """The table from its header on, which may stand below a title; else from its first line."""
    lines = beginning_of(path).splitlines() or [""]
    tables = []
    for first, line in enumerate(lines[:MAX_ABOVE]):
        separator = max(SEPARATORS, key=line.count)
        rows = csv.reader(lines[first : first + 6], delimiter=separator)
        head = [[composed(cell.strip()) for cell in row] or [""] for row in rows]
        tables.append(_Table(path, separator, first, head))
        if _reader(tables[-1]):
            return tables[-1]
    return tables[0]


def _reader(table: _Table) -> Callable[[_Table, int | None], Tracks] | None:
    columns = table.columns
    if columns[0] == DEEPLABCUT_HEADER[0]:
        return _deeplabcut
    # With one animal idtracker.ai takes x and y for two of something.
    if {"x1", "y1"} <= {*columns} or columns[-2:] == ["trajectories1", "trajectories2"]:
        is_plain = all(re.fullmatch(r"time|(x|y|trajectories)\d+", name) for name in columns)
        return _idtracker if is_plain else None
    has_points = any(name in columns for name in FRAME_COLUMNS) and _point_columns(columns)
    return _rows if has_points or {*SIDES} <= {*columns} else None


def _point_columns(columns: Sequence[str]) -> list[tuple[int, int]]:
    """The places of x and y, of nose.x and nose.y, and so on."""
    return [
        (place, columns.index(f"{name[:-1]}y"))
        for place, name in enumerate(columns)
        if re.fullmatch(r"(.+[._])?x", name) and f"{name[:-1]}y" in columns
    ]


def _deeplabcut(table: _Table, max_rows: int | None) -> Tracks:
    header = [*takewhile(lambda row: row[0] in DEEPLABCUT_HEADER, table.head)]
    columns = [*zip(*header, strict=True)][1:]
    frames, boxes, subjects = [], [], list[str]()
    for chunk in table.chunks(len(header), max_rows):
        values = chunk.to_numpy()
        subjects, in_chunk = deeplabcut_boxes(columns, values[:, 1:])
        frames.append(values[:, 0].copy())
        boxes.append(in_chunk)
    return by_frame(table.path, subjects, np.concatenate(frames), np.hstack(boxes))


def _idtracker(table: _Table, max_rows: int | None) -> Tracks:
    first = int(table.columns[0] == "time")
    values = np.concatenate([chunk.to_numpy()[:, first:] for chunk in table.chunks(1, max_rows)])
    centres = values.reshape(len(values), -1, 2).swapaxes(0, 1)
    beside = table.path.with_name("attributes.json")
    about = json.loads(beside.read_bytes()) if beside.is_file() else {}
    subjects = [*map(str, about.get("identities_labels") or range(1, len(centres) + 1))]
    boxes = boxes_at(centres, float(about.get("body_length") or 0))
    return by_frame(table.path, subjects, np.arange(len(values)), boxes)


def _rows(table: _Table, _: int | None) -> Tracks:
    """A row for each animal in each frame, as SLEAP's; without frames the boxes stand still."""
    columns = table.columns
    frame, subject = (
        next((columns.index(name) for name in names if name in columns), None)
        for names in (FRAME_COLUMNS, SUBJECT_COLUMNS)
    )
    points = _point_columns(columns)
    if has_sides := {*SIDES} <= {*columns}:
        left, top, right, bottom = map(columns.index, SIDES)
        points = [(left, top), (right, bottom)]
    coordinates = [place for point in points for place in point]
    texts = [place for place in range(len(columns)) if place not in (frame, *coordinates)]
    subjects, frames, boxes = [], [], []
    for chunk in table.chunks(1, text_columns=texts):
        names = [""] * len(chunk) if subject is None else chunk[subject].fillna("").tolist()
        subjects += [composed(name.strip()) for name in names]
        frames.append(np.zeros(len(chunk)) if frame is None else chunk[frame].to_numpy())
        values = chunk[coordinates].to_numpy().reshape(len(chunk), len(points), 2)
        # A box needs all its sides, but a body not all its points.
        is_lost = np.isnan(values).any(axis=(1, 2) if has_sides else 2, keepdims=True)
        boxes.append(boxes_around(np.where(is_lost, np.nan, values)))
    spelling = one_spelling(subjects)
    subjects = [spelling[name] for name in subjects]
    # SLEAP also lists bodies that belong to no track.
    is_kept = ~np.isnan(np.concatenate(boxes)[:, 0]) & ((np.array(subjects) != "") == any(subjects))
    kept = [name for name, keep in zip(subjects, is_kept, strict=True) if keep]
    numbers = np.concatenate(frames)[is_kept]
    if not any(kept) and len(np.unique(numbers)) < len(numbers):
        raise ValueError("several animals without names; add a column subject, or track them")
    tracks = by_row(table.path, kept, numbers, np.concatenate(boxes)[is_kept])
    return tracks._replace(is_fixed=frame is None)


def read_ultralytics(folder: Path, files: Mapping[int, Path]) -> Tracks:
    """A file for each frame, from 1, with a line for each box.

    A line has the class, the centre and the size, then keypoints and the confidence if they were
    asked for, and last the number of the track if the box has one.
    """
    lines = [
        (frame - 1, line.split())
        for frame, path in sorted(files.items())
        for line in path.read_text().splitlines()
        if line.strip()
    ]
    lengths = {len(cells) for _, cells in lines}
    # Turned boxes have eight coordinates, and outlines any number.
    if len(lengths) > 2 or max(lengths) in (9, 10, 11):
        raise ValueError("outlines or turned boxes; track with a model that detects, or of poses")
    longest = [(frame, cells) for frame, cells in lines if len(cells) == max(lengths)]
    has_ids = max(lengths) > 5 and all(re.fullmatch(r"[1-9]\d*", row[-1]) for _, row in longest)
    frames = [frame for frame, _ in longest]
    if not has_ids and len({*frames}) < len(frames):
        raise ValueError("several boxes in a frame without tracks; use `yolo track`")
    values = np.array([cells[1:5] for _, cells in longest], np.float32)
    subjects = [cells[-1] if has_ids else "" for _, cells in longest]
    tracks = by_row(folder, subjects, frames, boxes_at(values[:, :2], values[:, 2:]))
    return tracks._replace(is_relative=True)
