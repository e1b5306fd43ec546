"""The reader that all annotation formats share, for text tables, workbooks and DataFrames."""

import csv
import io
import re
import warnings
from collections.abc import Callable, Collection, Generator, Iterable, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from functools import cache, cached_property
from itertools import islice
from pathlib import Path
from typing import Any, NamedTuple, TypeVar
from zipfile import BadZipFile

from pipelines.annotations.observation import Annotations
from pipelines.io import csv_rows
from pipelines.io.atomic import decoded
from pipelines.io.csv_rows import MAX_ABOVE, SEPARATORS, TABLE_ENDINGS, Names, cell_text, composed
from pipelines.io.errors import DatasetError, PipelineError

WORKBOOK = ".xlsx"
# A format is recognised by this many rows, within this many bytes of a text file.
HEAD_ROWS, HEAD_BYTES = 200, 1 << 17
NUMBER = re.compile(r"[-+\u2212]?(\d+[.,]?\d*|[.,]\d+)([eE][-+]?\d+)?")
Layout = TypeVar("Layout")


class Row(NamedTuple):
    line: int
    cells: list[str]


class Sheet(NamedTuple):
    path: Path
    key: str  # the name of a worksheet, or the separator of a text file
    head: Sequence[Row]  # the first rows that are not empty, padded to one length
    in_memory: Sequence[Sequence[str]] = ()  # all rows, if there is no file

    def headers(self) -> Iterator[int]:
        """Yield the indices in `head` of the rows without numbers, which may be the header."""
        for index, (_, cells) in enumerate(self.head[:MAX_ABOVE]):
            if not any(map(NUMBER.fullmatch, cells)):
                yield index

    def columns(
        self, header: Row, indices: Iterable[int]
    ) -> tuple[list[int], dict[int, list[str]]]:
        """Return the line numbers of the rows below a header, and some columns by their index."""
        lines, columns = [], {index: list[str]() for index in indices}
        width = max((index + 1 for index, cell in enumerate(header.cells) if cell), default=0)
        width = max([width, *(index + 1 for index in columns)])
        is_unquoted = self.key == "," and not any(self.head[-1].cells[width:])
        cleaned: dict[str, str] = {}
        with closing(self._rows()) as rows:
            for line, cells in islice(enumerate(rows, 1), header.line, None):
                if is_unquoted:
                    csv_rows.check_width(self.path, line, width, cells)
                if any(map(cell_text, cells)):
                    lines.append(line)
                    for index, column in columns.items():
                        cell = cells[index] if index < len(cells) else ""
                        column.append(cleaned.get(cell) or cleaned.setdefault(cell, _clean(cell)))
        return lines, columns

    def _rows(self) -> Generator[list[str]]:
        if self.in_memory:
            yield from map(list, self.in_memory)
        elif ending_of(self.path) == WORKBOOK:
            with _workbook(self.path) as workbook:
                yield from _cells(workbook[self.key])
        else:
            with csv_rows.table_lines(self.path) as lines:
                yield from csv.reader(lines, delimiter=self.key, strict=True)


class EventFile:
    """A file that may have annotations, or the `rows` of a table in memory, header first."""

    def __init__(
        self, path: Path, frame_rate: float = 1, rows: Sequence[Sequence[str]] = ()
    ) -> None:
        self.path, self.rows = path, rows
        self.frame_rate = frame_rate  # the setting for Label Studio
        self.ending = ".csv" if rows else ending_of(path)
        self.table = cache(self._table)

    @cached_property
    def beginning(self) -> str:
        return "" if self.rows else beginning_of(self.path)

    def has_columns(self, needed: Sequence[str], names: Names = list) -> bool:
        if self.rows:
            return {*needed} <= {*names(self.rows[0])}
        return self.ending in TABLE_ENDINGS and csv_rows.has_columns(self.beginning, needed, names)

    def _table(self, needed: Sequence[str], names: Names = list) -> csv_rows.Table:
        if not self.rows:
            return csv_rows.read_table(self.path, needed, names)
        header, *rows = self.rows
        return csv_rows.table_of(self.path, header, enumerate(rows, 2), needed, names)

    def layouts(self, find: Callable[[Sheet], Layout | None]) -> list[Layout]:
        """Return what `find` recognises in each worksheet, or with the first separator to fit."""
        layouts = filter(None, map(find, self._sheets))
        return [*layouts] if self.ending == WORKBOOK else [*islice(layouts, 1)]

    @cached_property
    def _sheets(self) -> list[Sheet]:
        path, sheets = self.path, []
        if self.rows:
            return [Sheet(path, "", _head(map(list, self.rows)), self.rows)]
        if self.ending == WORKBOOK:
            with suppress(DatasetError), _workbook(path) as workbook:
                sheets = [Sheet(path, one.title, _head(_cells(one))) for one in workbook.worksheets]
            return sheets
        lines = [*io.StringIO(self.beginning, newline="")]
        if path.stat().st_size > HEAD_BYTES:
            del lines[-1:]  # It may be cut off.
        lines = lines[:HEAD_ROWS]
        counts = {sign: sum(sign in line for line in lines) for sign in SEPARATORS[::-1]}
        frequent = [sign for sign in counts if 2 * counts[sign] > max(counts.values())]
        for separator in frequent or ",":
            with suppress(csv.Error):
                sheets.append(Sheet(path, separator, _head(csv.reader(lines, delimiter=separator))))
        return sheets


class Format(NamedTuple):
    """An entry of the registry in `event_files`."""

    endings: Collection[str]
    read: Callable[[EventFile], Annotations]
    recognise: Callable[[EventFile], object] = lambda _: True  # true for a file of this format
    is_project: bool = False  # whether it is preferred to tables that were exported with it


def sheet_format(
    find: Callable[[Sheet], Layout | None], read: Callable[[Layout], Annotations]
) -> Format:
    """Return a format that reads every sheet in which `find` recognises its layout."""

    def read_all(file: EventFile) -> Annotations:
        parts = [*map(read, file.layouts(find))]
        remarks = dict.fromkeys(remark for part in parts for remark in part.remarks)
        return Annotations([one for part in parts for one in part.observations], [*remarks])

    return Format({*TABLE_ENDINGS, WORKBOOK}, read_all, lambda file: file.layouts(find))


def ending_of(path: Path) -> str:
    """Return the lower-case extension, treating .boris.gz as .boris."""
    return ".boris" if path.name.lower().endswith(".boris.gz") else path.suffix.lower()


def beginning_of(path: Path) -> str:
    """Return the start of a text file, detecting its encoding."""
    with path.open("rb") as file:
        content = file.read(HEAD_BYTES)
    # The prefix may end inside a multi-byte character.
    for end in range(len(content), max(len(content) - 4, 0), -1):
        with suppress(PipelineError):
            return decoded(path, content[:end])[0]
    return content.decode("cp1252", "replace")


def _clean(cell: str) -> str:
    return composed(cell_text(cell))


def _head(rows: Iterable[list[str]]) -> list[Row]:
    head = [[*map(_clean, cells)] for cells in islice(rows, HEAD_ROWS)]
    width = max(map(len, head), default=0)
    return [
        Row(line, cells + [""] * (width - len(cells)))
        for line, cells in enumerate(head, 1)
        if any(cells)
    ]


@contextmanager
def _workbook(path: Path) -> Iterator[Any]:
    import openpyxl  # slow to load

    try:
        # openpyxl warns about styles, which don't matter here.
        with warnings.catch_warnings(action="ignore"):
            workbook = openpyxl.load_workbook(path, read_only=True, data_only=True)
        with closing(workbook):
            yield workbook
    except (BadZipFile, KeyError, SyntaxError, TypeError, ValueError) as error:
        raise DatasetError(
            f"{path}: expected an Excel workbook, found {error}; export it again"
        ) from error


def _cells(worksheet: Any) -> Iterator[list[str]]:  # noqa: ANN401
    worksheet.reset_dimensions()  # Some programs state a wrong size.
    for values in worksheet.values:
        yield ["" if value is None else str(value) for value in values]
