"""Read a CSV or TSV track file in chunks of rows, without interpreting its columns."""

import re
from collections.abc import Generator, Iterator, Sequence
from contextlib import closing, suppress
from itertools import islice
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from pipelines.io.arrays import DoubleArray
from pipelines.io.csv_rows import (
    Sheet,
    beginning_of,
    cell_text,
    clean_cell,
    has_columns,
    open_sheet,
)
from pipelines.io.errors import DatasetError
from pipelines.labs.annotations.frame_columns import (
    DEEPLABCUT_HEADER,
    SIDES,
    SYNONYMS,
    point_columns,
    time_column,
)
from pipelines.labs.annotations.time_cells import parse_numbers
from pipelines.labs.tracks.tracks import (
    Request,
    Tracks,
)
from pipelines.video.tracker_names import is_track_file

CHUNK = 5_000  # rows held in memory as text
LAYOUT = (
    "Use a header such as frame,subject,nose_x,nose_y,tail_x,tail_y with a row per frame and "
    "animal, or frame,subject,keypoint,x,y"
)
# Column names that identify the header row of each supported track format.
_HEADERS = (("scorer",), ("frame",), SIDES, ("x1", "y1"), ("trajectories1",), ("individuals",))


class Chunk(NamedTuple):
    path: Path
    titles: Sequence[str]
    lines: Sequence[int]
    columns: Sequence[Sequence[str]]

    def numbers(self, index: int) -> DoubleArray:
        return parse_numbers(self.columns[index], self.path, self.lines, self.titles[index])

    def frames(self, index: int) -> DoubleArray:
        # sleap-io's DeepLabCut export gives image names such as img012.png, not frame numbers.
        texts = [re.sub(r".*\bimg(\d+)\.png$", r"\1", text) for text in self.columns[index]]
        frames = parse_numbers(texts, self.path, self.lines, "frame", is_count=True)
        for row in np.flatnonzero(~(frames >= 0) | (frames != frames.round())).tolist():
            raise DatasetError(
                f"{self.path} line {self.lines[row]}: expected a non-negative frame number, found "
                f"{texts[row]!r}"
            )
        return frames

    def texts(self, title: str) -> list[str]:
        if title not in self.titles:
            return [""] * len(self.lines)
        column = self.columns[self.titles.index(title)]
        cleaned = {cell: clean_cell(cell) for cell in {*column}}
        return [cleaned[cell] for cell in column]


def first_rows(table: Sheet) -> list[Sequence[str]]:
    """Return a table's header and the next few rows, since DeepLabCut's header has several rows."""
    with closing(table.rows()) as rows:
        below = [[*map(cell_text, row.cells)] for row in islice(rows, len(DEEPLABCUT_HEADER))]
    return [table.header, *below]


def read_chunks(
    table: Sheet, num_header_rows: int = 1, max_rows: int | None = None
) -> Iterator[Chunk]:
    with closing(table.rows()) as stream:
        rows = islice(islice(stream, num_header_rows - 1, None), max_rows)
        if not (chunk := [*islice(rows, CHUNK)]):
            raise ValueError("no rows")
        while chunk:
            lines, cells = zip(*chunk, strict=True)
            yield Chunk(table.path, table.titles, lines, [*zip(*cells, strict=True)])
            chunk = [*islice(rows, CHUNK)]


def _titles(cells: Sequence[str]) -> list[str]:
    titles = [cell.casefold() for cell in cells]
    # Replace synonyms of column titles only in tables with frame or box columns, so that
    # DeepLabCut's header row "individuals" keeps its name.
    for name, synonyms in SYNONYMS.items() if {*titles} & {*SYNONYMS["frame"], *SIDES} else ():
        if title := next((title for title in synonyms if title in titles), None):
            titles[titles.index(title)] = name
    return titles


def open_tables(path: Path) -> Generator[Any]:
    """Yield a `Sheet` for each line that may be the header."""
    for needed in _HEADERS:
        table = open_sheet(path, needed, _titles)
        if table.header:
            yield table


def has_track_columns(path: Path) -> bool:
    """Return whether a table's header has track columns, even if its encoding or rows are bad."""
    layouts = (("frame", "x", "y"), SIDES, DEEPLABCUT_HEADER[:1])
    return any(has_columns(beginning_of(path), needed, _titles_with_axes) for needed in layouts)


def _titles_with_axes(cells: Sequence[str]) -> list[str]:
    """Return the titles, and also x and y if there is a pair such as nose_x, nose_y."""
    titles = _titles(cells)
    return [*titles, "x", "y"] if point_columns(titles) else titles


def with_times(tracks: Tracks, table: Sheet, request: Request) -> Tracks:
    """Add a table's timestamps to `tracks`, but only for a recording without video."""
    titles, column = table.titles, time_column(table.header)
    if column is None or not is_track_file(request.video):
        return tracks
    tracks = tracks._replace(time_column=table.header[column])
    if request.max_rows:
        return tracks
    frames, values = [], []
    with suppress(DatasetError):  # Ignore unparsable values, such as times of day.
        for chunk in read_chunks(table):
            frames += [chunk.frames(titles.index("frame"))] if "frame" in titles else []
            values.append(chunk.numbers(column))
        times = np.concatenate(values)
        rows = np.column_stack(
            [np.concatenate(frames or [np.arange(len(times), dtype=float)]), times]
        )
        rows = rows[np.isfinite(times)]
        return tracks._replace(timestamps=rows[np.unique(rows[:, 0], return_index=True)[1]])
    return tracks
