"""Reading and writing user-edited CSV tables, in the dialects that spreadsheets save.

`Sheet` streams the rows of annotations, tracks and all other tables. `read_table` collects them by
column name, and keeps what is needed to write the file back.
"""

import csv
import io
import re
import unicodedata
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from functools import lru_cache, partial
from itertools import islice
from pathlib import Path
from typing import NamedTuple

from pipelines.io.atomic import decoded, encoding_of, rewrite_file
from pipelines.io.errors import DatasetError, did_you_mean
from pipelines.io.file_identity import digest_of

TABLE_ENDINGS = frozenset({".csv", ".tsv", ".txt"})
# Spreadsheets use semicolons in locales with a decimal comma, and tabs for copied cells.
SEPARATORS = ",;\t|"
# Maximum number of lines above the header, such as titles and export dates.
MAX_ABOVE = 30
HEAD_BYTES = 1 << 17  # Bytes read from the start of a file to recognise its format.
# Column limit of `read_table`. Tracks and per-frame labels are streamed, and may be wider.
MAX_COLUMNS = 2000
# A line with over `MAX_HEADER` characters, or with a decimal number in a cell, is not a header.
MAX_HEADER = 10_000
_DECIMAL = re.compile(rf"(^|[{SEPARATORS}])\"?-?\d+\.\d+\"?([{SEPARATORS}]|$)")
# Spreadsheets treat cells that start like this as formulas. A leading apostrophe escapes them.
_FORMULA = re.compile(r"'*[=+\-@\t\r]")
_SIGNED_NUMBER = re.compile(r"[+-]([0-9]+([.,][0-9]+)?|\.[0-9]+)([eE][+-]?[0-9]+)?")
# Whitespace and invisible characters: NUL, byte-order and direction marks, zero-width spaces.
_INVISIBLE = "".join(filter(str.isspace, map(chr, range(0x3001)))) + (
    "\0\ufeff\u200b\u200e\u200f\u2060"
)
# A file name in the first row indicates a missing header.
_FILE = re.compile(r"\.[A-Za-z]\w{2,3}\b")
WORKBOOK_ENDINGS = frozenset({".xlsx", ".xls", ".ods", ".numbers"})
_WORKBOOKS = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")


class CsvRow(NamedTuple):
    line: int  # Line number in the file, starting at 1.
    values: dict[str, str]  # Column -> stripped text; "" for an empty cell.


class Form(NamedTuple):
    """A table's file format, preserved when the table is rewritten."""

    encoding: str = "utf-8"
    separator: str = ","
    line_end: str = "\n"
    above: str = ""  # The lines above the header.
    titles: Mapping[str, str] = {}  # Column -> its spelling in the header.
    digest: str = ""  # Hash of the file when it was read, to detect concurrent edits.
    below: Sequence[Mapping[str, str]] = ()  # The rows below the data, such as a footer.


class Table(NamedTuple):
    """A table in memory.

    A column whose name is empty or repeated gets a placeholder name: a tab and the column's index.
    """

    columns: list[str]
    rows: list[CsvRow]
    form: Form


class _Header(NamedTuple):
    """The header's line and delimiter."""

    line: int  # zero-based line index
    separator: str
    is_one_cell: bool = False  # True if a spreadsheet has imported each whole line into column A


Names = Callable[[Sequence[str]], list[str]]


class Row(NamedTuple):
    line: int
    cells: list[str]


class Sheet(NamedTuple):
    """A text table, worksheet or DataFrame, whose rows are read on demand."""

    path: Path
    source: Callable[[], Generator[Row]]
    head: Sequence[Row]  # The header row, or the first non-empty rows until the header is found.
    separator: str = ""  # The delimiter; "" unless this is a text file.
    names: Names = list  # Maps the header's cells to column names.
    above: str = ""  # The lines above the header.

    @property
    def header(self) -> list[str]:
        return self.head[0].cells

    @property
    def titles(self) -> list[str]:
        return self.names(self.header)

    def rows(self, header: Row | None = None, may_be_longer: bool = False) -> Generator[Row]:
        """Yield the non-empty rows below the header, padded to its width, with unstripped cells."""
        header = header or self.head[0]
        width = len(header.cells)
        with closing(self.source()) as rows:
            for line, cells in rows:
                # Text copied from a Markdown code block ends with a fence.
                if line <= header.line or not any(map(cell_text, cells)) or cells[0] == "```":
                    continue
                if not may_be_longer and any(map(cell_text, cells[width:])):
                    raise DatasetError(
                        f"{self.path} line {line}: more cells than the header has columns; a comma "
                        "inside a cell needs quotes around the cell"
                    )
                yield Row(line, cells[:width] + [""] * (width - len(cells)))

    def columns(
        self, header: Row, indices: Iterable[int]
    ) -> tuple[list[int], dict[int, list[str]]]:
        """Return the line numbers of the rows below `header`, and the columns at `indices`."""
        lines, columns = [], {index: list[str]() for index in indices}
        width = 1 + max([*columns, *(index for index, cell in enumerate(header.cells) if cell)])
        # Allow cells beyond the header (notes), unless an unquoted comma may have caused them.
        may_be_longer = self.separator != "," or any(self.head[-1].cells[width:])
        clean = lru_cache(maxsize=None)(clean_cell)
        for line, cells in self.rows(Row(header.line, header.cells[:width]), may_be_longer):
            lines.append(line)
            for index, column in columns.items():
                column.append(clean(cells[index]))
        return lines, columns

    def table(self, needed: Sequence[str]) -> Table:
        """Collect the rows by column name, without empty unnamed columns."""
        _check_width(self.path, self.header)
        columns = _unique_names(self.path, self.titles, needed)
        check_columns(self.path, [name for name in columns if name[0] != "\t"], needed)
        rows = [_by_column(columns, row) for row in self.rows()]
        kept = [name for name in columns if name[0] != "\t" or any(r.values[name] for r in rows)]
        if len(kept) < len(columns):
            rows = [CsvRow(line, {name: values[name] for name in kept}) for line, values in rows]
        return Table(kept, rows, Form(titles=dict(zip(columns, self.header, strict=True))))


def composed(text: str) -> str:
    """Normalise to NFC; macOS stores the ü in a file name as two code points."""
    return unicodedata.normalize("NFC", text)


def as_cell(text: str) -> str:
    """Escape text that a spreadsheet would interpret as a formula.

    >>> as_cell("=1+1"), as_cell("wave")
    ("'=1+1", 'wave')
    >>> as_cell("-1"), as_cell("+2.5e-3"), as_cell("-1+2")
    ('-1', '+2.5e-3', "'-1+2")
    """
    is_number = _SIGNED_NUMBER.fullmatch(text)
    return f"'{text}" if _FORMULA.match(text) and not is_number else text


def check_columns(path: Path, header: Sequence[str], columns: Sequence[str]) -> None:
    missing = [name for name in columns if name not in header]
    if not missing:
        return
    unexpected = [name for name in header if name not in columns]
    hint = "".join(did_you_mean(name, unexpected) for name in missing)
    if unexpected and not hint:
        hint = f". If one of them holds the {missing[0]}, rename it"
    if any(_FILE.search(name) for name in unexpected):
        hint = f". Add a first row that names the columns: {','.join(columns)}"
    raise DatasetError(
        f"{path}: columns {', '.join(missing)} are missing; found "
        f"{', '.join(header) or 'none'}; expected {', '.join(columns)}{hint}"
    )


def read_table(path: Path, needed: Sequence[str] = (), names: Names = list) -> Table:
    """Read a whole CSV file; see `open_sheet`."""
    if path.is_dir():
        raise DatasetError(f"{path}: expected a table, found a folder; name a .csv file")
    content = path.read_bytes()
    _check_is_text(path, content)
    text, encoding = decoded(path, content, DatasetError)
    # Refuse a very wide table early: the search for its header would be slow.
    _check_width(path, re.split(f"[{SEPARATORS}]", re.split("[\r\n]", text, maxsplit=1)[0]))
    sheet = open_sheet(path, needed, names, text)
    table = sheet.table(needed)
    form = table.form._replace(
        encoding=encoding,
        separator=sheet.separator,
        line_end=next(iter(re.findall(r"\r\n|\r|\n", text)), "\n"),
        above=sheet.above,
        digest=digest_of(content),
    )
    return table._replace(form=form)


def open_sheet(path: Path, needed: Sequence[str], names: Names = list, text: str = "") -> Sheet:
    """Open a text table at its header: the first row whose `names` include the `needed` ones.

    If `text` is given, it is parsed instead of the file, which may have been edited meanwhile.
    """
    with table_lines(path, text) as lines:
        first_lines = [*islice(lines, MAX_ABOVE)]
        header = _find_header(first_lines, needed, names)
    if header.is_one_cell:
        raise DatasetError(
            f"{path} line {header.line + 1}: expected a cell for each column, found them all in "
            "column A. Split it with the spreadsheet's 'Text to Columns', after moving any entries "
            "beside it out of the way"
        )
    source = partial(text_rows, path, header.separator, header.line, text)
    with closing(source()) as rows:
        line, cells = next(rows, Row(1, []))
    head, above = [Row(line, [*map(cell_text, cells)])], "".join(first_lines[: header.line])
    return Sheet(path, source, head, header.separator, names, above)


def text_rows(path: Path, separator: str, num_above: int = 0, text: str = "") -> Generator[Row]:
    with table_lines(path, text) as lines:
        reader = csv.reader(islice(lines, num_above, None), strict=True, delimiter=separator)
        for cells in reader:
            yield Row(num_above + reader.line_num, cells)


@contextmanager
def table_lines(path: Path, text: str = "") -> Iterator[Iterator[str]]:
    """Open a text table. Errors of decoding and of `csv.reader` become DatasetErrors."""
    try:
        if text:
            yield io.StringIO(text, newline="")
            return
        with path.open("rb") as binary:
            beginning = binary.read(4)
        _check_is_text(path, beginning)
        with path.open(encoding=encoding_of(beginning), newline="") as file:
            yield file
    except UnicodeDecodeError:
        decoded(path, path.read_bytes(), DatasetError)  # Raises an error with the line number.
        raise
    except csv.Error as error:
        raise DatasetError(f"{path}: expected a CSV file, found {error}") from error


def _check_is_text(path: Path, beginning: bytes) -> None:
    is_workbook = beginning.startswith(_WORKBOOKS)
    if is_workbook or "\0" in beginning[:4].decode(encoding_of(beginning), "replace"):
        actual = "a workbook" if is_workbook else "an unknown encoding"
        raise DatasetError(
            f"{path}: expected a CSV file, found {actual}; save it in a spreadsheet as 'CSV UTF-8'"
        )


def beginning_of(path: Path) -> str:
    """Return the start of a text file, to recognise its format; "" for a folder.

    Undecodable bytes become U+FFFD and NULs are dropped, so that a table in another encoding is
    recognised and refused, instead of being ignored.
    """
    if path.is_dir():
        return ""
    with path.open("rb") as file:
        content = file.read(HEAD_BYTES)
    return content.decode(encoding_of(content), "replace").replace("\0", "")


def has_columns(beginning: str, needed: Sequence[str], names: Names = list) -> bool:
    """Return whether text starts like a table with the `needed` columns; see `read_table`."""
    # Skip data rows: searching thousands of numbers for column names is slow.
    lines = (
        "" if len(line) > MAX_HEADER or _DECIMAL.search(line) else line
        for line in beginning.splitlines(keepends=True)[:MAX_ABOVE]
    )
    return _have_columns(tuple(lines), tuple(needed), names)


# Cached, since tables that one program has exported usually have the same header.
@lru_cache(maxsize=1024)
def _have_columns(lines: Sequence[str], needed: Sequence[str], names: Names) -> bool:
    header = _find_header(lines, needed, names)
    title = lines[header.line] if lines else ""
    return header.is_one_cell or {*needed} <= {*names(_split(title, header.separator))}


def write_csv_rows(
    path: Path, columns: Sequence[str], rows: Iterable[Mapping[str, str]], form: Form | None = None
) -> None:
    rewrite_file(path, csv_bytes(columns, rows, form))


def csv_bytes(
    columns: Sequence[str], rows: Iterable[Mapping[str, str]], form: Form | None = None
) -> bytes:
    """Format a CSV file, ignoring row keys that are not in `columns`."""
    form = form or Form()
    text = io.StringIO()
    text.write(form.above)
    writer = csv.writer(text, delimiter=form.separator, lineterminator=form.line_end)
    writer.writerow([form.titles.get(name, name) for name in columns])
    writer.writerows(
        [as_cell(row.get(name, "")) for name in columns] for row in [*rows, *form.below]
    )
    return encoded(text.getvalue(), form.encoding)


def encoded(text: str, encoding: str = "utf-8") -> bytes:
    """Encode a table's text. UTF-16 and non-ASCII UTF-8 get a byte-order mark, for Excel."""
    if encoding == "utf-8" and not text.isascii():
        encoding = "utf-8-sig"
    return text.encode(encoding)


def _find_header(lines: Sequence[str], needed: Sequence[str], names: Names) -> _Header:
    """Find the header: the first row with all needed columns, else with some, else row 1."""
    stated = re.match(r"\"?sep=(.)", lines[0], re.IGNORECASE) if lines else None
    separators = [*dict.fromkeys([*(stated[1] if stated else ""), *SEPARATORS])]
    head = {number: line for number, line in enumerate(lines[:MAX_ABOVE]) if line.strip()}
    if needed and (header := _complete_header(head, separators, needed, names)):
        return header
    if stated:
        del head[0]
    return _likeliest_header(head, separators, needed, names)


def _complete_header(
    head: Mapping[int, str], separators: Sequence[str], needed: Sequence[str], names: Names
) -> _Header | None:
    """Return the first line with all needed columns, even if a spreadsheet put them in one cell."""

    def has_needed(line: str, separator: str) -> bool:
        return {*needed} <= {*names(_split(line, separator))}

    for number, line in head.items():
        for outer in separators:
            first, *rest = _split(line, outer) or [""]
            if rest and {*names(rest)} <= {"", *needed}:
                for separator in separators:
                    if separator in first and has_needed(first, separator):
                        return _Header(number, separator, is_one_cell=True)
        for separator in separators:
            if has_needed(line, separator):
                return _Header(number, separator)
    return None


def _likeliest_header(
    head: Mapping[int, str], separators: Sequence[str], needed: Sequence[str], names: Names
) -> _Header:
    """Guess the header: the first line with several cells and a needed column, else line 1."""
    cells = {_Header(n, sep): _split(line, sep) for n, line in head.items() for sep in separators}
    candidates = [header for header in cells if len(cells[header]) > 1]
    with_needed = [header for header in candidates if {*needed} & {*names(cells[header])}]
    first = min(head, default=0)
    in_first_line = [header for header in candidates if header.line == first]
    return [*with_needed, *in_first_line, _Header(first, ",")][0]


def _split(line: str, separator: str) -> list[str]:
    """Split one line into cells, tolerating unbalanced quotes."""
    return [cell_text(cell) for cell in next(csv.reader([line], delimiter=separator), [])]


def clean_cell(cell: str) -> str:
    return composed(cell_text(cell))


def cell_text(cell: str) -> str:
    """Strip whitespace and the formula escape that `as_cell` adds."""
    text = cell.strip(_INVISIBLE)
    return text[1:] if text[:1] == "'" and _FORMULA.match(text) else text


def _check_width(path: Path, header: Sequence[str]) -> None:
    """Refuse a table with over `MAX_COLUMNS` columns.

    Empty columns don't count, since a spreadsheet may save thousands of them.
    """
    if (num_columns := len(header) - header.count("")) > MAX_COLUMNS:
        raise DatasetError(
            f"{path}: expected at most {MAX_COLUMNS} columns, found {num_columns}; remove those "
            "that are not needed, or transpose the table"
        )


def _unique_names(path: Path, names: Sequence[str], needed: Sequence[str]) -> list[str]:
    if repeated := [name for name in needed if names.count(name) > 1]:
        raise DatasetError(
            f"{path}: expected one column {repeated[0]}, found {names.count(repeated[0])}; rename "
            "the others"
        )
    first_numbers = {name: number for number, name in reversed([*enumerate(names)])}
    return [
        name if name and first_numbers[name] == number else f"\t{number}"
        for number, name in enumerate(names)
    ]


def _by_column(columns: Sequence[str], row: Row) -> CsvRow:
    texts = {}
    for name, cell in zip(columns, row.cells, strict=True):
        # Paths must keep the Unicode form that they have on disk.
        texts[name] = cell_text(cell) if name == "video" else clean_cell(cell)
    return CsvRow(row.line, texts)
