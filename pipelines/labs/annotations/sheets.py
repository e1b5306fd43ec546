"""Give the format readers access to a file's first bytes and, for a table, its worksheets."""

import csv
import io
import re
import warnings
from collections.abc import Callable, Collection, Generator, Iterable, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from functools import cache, cached_property, partial
from itertools import islice
from pathlib import Path
from typing import Any, NamedTuple
from zipfile import BadZipFile

from pipelines.io import csv_rows
from pipelines.io.csv_rows import MAX_ABOVE, SEPARATORS, TABLE_ENDINGS, Names, Row, Sheet, text_rows
from pipelines.io.errors import DatasetError
from pipelines.labs.annotations.observation import Annotations
from pipelines.labs.annotations.study_steps import StudySteps
from pipelines.video.video_files import plain_path

WORKBOOK = ".xlsx"
HEAD_ROWS = 200  # Number of rows that are read to recognise a format.
NUMBER = re.compile(r"[-+\u2212]?(\d+[.,]?\d*|[.,]\d+)([eE][-+]?\d+)?")
# Label Studio counts frames at this rate, whatever the video's, unless its project sets another.
DEFAULT_RATE = 24.0


def _find_beside(file: Path, name: str) -> Path:
    return file.parent / Path(plain_path(name)).name


class EventFile:
    """A file that may have annotations, or the `rows` of a table in memory, header first.

    `find_video` locates a video that the file names, for a format whose times depend on it.
    """

    def __init__(
        self,
        path: Path,
        frame_rate: float | None = None,
        rows: Sequence[Sequence[str]] = (),
        find_video: Callable[[Path, str], Path | None] = _find_beside,
    ) -> None:
        self.find_video = partial(find_video, path)
        self.path, self.rows = path, rows
        self.frame_rate = frame_rate  # the setting for Label Studio
        self.ending = ".csv" if rows else ending_of(path)
        self.table = cache(self._table)

    @cached_property
    def beginning(self) -> str:
        return "" if self.rows else csv_rows.beginning_of(self.path)

    def has_columns(self, needed: Sequence[str], names: Names = list) -> bool:
        if self.rows:
            return {*needed} <= {*names(self.rows[0])}
        return self.ending in TABLE_ENDINGS and csv_rows.has_columns(self.beginning, needed, names)

    def _table(self, needed: Sequence[str], names: Names = list) -> csv_rows.Table:
        if not self.rows:
            return csv_rows.read_table(self.path, needed, names)
        header = Row(1, [*self.rows[0]])
        return self._sheets[0]._replace(head=[header], names=names).table(needed)

    def layouts[Layout](self, find: Callable[[Sheet], Layout | None]) -> list[Layout]:
        """Return the layouts that `find` recognises, at most one per worksheet.

        A text file is tried with each likely separator, and only the first layout is returned.
        """
        layouts = filter(None, map(find, self._sheets))
        return [*layouts] if self.ending == WORKBOOK else [*islice(layouts, 1)]

    @cached_property
    def _sheets(self) -> list[Sheet]:
        path, sheets = self.path, []
        if self.rows:
            return [Sheet(path, partial(_numbered, self.rows), _head(_numbered(self.rows)))]
        if self.ending == WORKBOOK:
            with suppress(DatasetError), _workbook(path) as workbook:
                for one in workbook.worksheets:
                    source = partial(_worksheet_rows, path, one.title)
                    sheets.append(Sheet(path, source, _head(_numbered(one.values))))
            return sheets
        lines = [*io.StringIO(self.beginning, newline="")]
        if path.stat().st_size > csv_rows.HEAD_BYTES:
            # Only the file's first bytes were read, so the last line may be incomplete.
            del lines[-1:]
        lines = lines[:HEAD_ROWS]
        counts = {sign: sum(sign in line for line in lines) for sign in SEPARATORS[::-1]}
        frequent = [sign for sign in counts if 2 * counts[sign] > max(counts.values())]
        for separator in frequent or ",":
            with suppress(csv.Error):
                reader = csv.reader(lines, delimiter=separator)
                head = _head(Row(reader.line_num, cells) for cells in reader)
                sheets.append(Sheet(path, partial(text_rows, path, separator), head, separator))
        return sheets


class Format(NamedTuple):
    """An annotation format: its file extensions, and how to recognise and read it."""

    endings: Collection[str]
    read: Callable[[EventFile], Annotations]
    recognise: Callable[[EventFile], object] = lambda _: True  # true for a file of this format
    steps: StudySteps = StudySteps()


def sheet_format[Layout](
    find: Callable[[Sheet], Layout | None], read: Callable[[Layout], Annotations]
) -> Format:
    """Return a format that reads every sheet in which `find` recognises its layout."""

    def read_all(file: EventFile) -> Annotations:
        parts = [*map(read, file.layouts(find))]
        observations = [observation for part in parts for observation in part.observations]
        remarks = dict.fromkeys(remark for part in parts for remark in part.remarks)
        return parts[0]._replace(observations=observations, remarks=[*remarks])

    return Format({*TABLE_ENDINGS, WORKBOOK}, read_all, lambda file: file.layouts(find))


def ending_of(path: Path) -> str:
    """Return the lower-case extension, treating .boris.gz as .boris."""
    return ".boris" if path.name.lower().endswith(".boris.gz") else path.suffix.lower()


def header_indices(sheet: Sheet) -> list[int]:
    """Return the indices in `head` of the rows without numbers, which may be the header."""
    rows = enumerate(sheet.head[:MAX_ABOVE])
    return [index for index, row in rows if not any(map(NUMBER.fullmatch, row.cells))]


def _head(rows: Iterable[Row]) -> list[Row]:
    head = [(line, [*map(csv_rows.clean_cell, cells)]) for line, cells in islice(rows, HEAD_ROWS)]
    width = max((len(cells) for _, cells in head), default=0)
    return [Row(line, cells + [""] * (width - len(cells))) for line, cells in head if any(cells)]


def _numbered(rows: Iterable[Iterable[object]]) -> Generator[Row]:
    for line, values in enumerate(rows, 1):
        yield Row(line, ["" if value is None else str(value) for value in values])


@contextmanager
def _workbook(path: Path) -> Iterator[Any]:
    import openpyxl  # slow to load

    try:
        # openpyxl warns about styles, which don't matter here.
        with warnings.catch_warnings(action="ignore"):
            workbook = openpyxl.load_workbook(path, read_only=True, data_only=True)
        with closing(workbook):
            for worksheet in workbook.worksheets:
                # Some programs store wrong row and column counts in a worksheet.
                worksheet.reset_dimensions()
            yield workbook
    except (BadZipFile, KeyError, SyntaxError, TypeError, ValueError) as error:
        raise DatasetError(
            f"{path}: expected an Excel workbook, found {error}; export it again"
        ) from error


def _worksheet_rows(path: Path, name: str) -> Generator[Row]:
    with _workbook(path) as workbook:
        yield from _numbered(workbook[name].values)
