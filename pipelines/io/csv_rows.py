"""Reading and writing user-edited CSV tables, in the dialects that spreadsheets save.

The header is the first row that has the required columns. Lines above it are preserved.
"""

import csv
import io
import re
import unicodedata
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import lru_cache
from itertools import chain, islice
from pathlib import Path
from typing import NamedTuple

from pipelines.io.atomic import decoded, digest_of, encoding_of, write_bytes
from pipelines.io.errors import DatasetError, did_you_mean

TABLE_ENDINGS = frozenset({".csv", ".tsv", ".txt"})
# Spreadsheets use semicolons in locales with a decimal comma, and tabs for copied cells.
SEPARATORS = ",;\t|"
# Maximum number of lines above the header, such as titles and export dates.
MAX_ABOVE = 30
# A longer line, or one with a decimal number in a cell, cannot be the header.
MAX_HEADER = 10_000
_DECIMAL = re.compile(rf"(^|[{SEPARATORS}])\"?-?\d+\.\d+\"?([{SEPARATORS}]|$)")
# Spreadsheets treat cells that start like this as formulas. A leading apostrophe escapes them.
_FORMULA = re.compile(r"'*[=+\-@\t\r]")
# Whitespace and invisible characters: NUL, byte-order and direction marks, zero-width spaces.
_INVISIBLE = "".join(filter(str.isspace, map(chr, range(0x3001)))) + (
    "\0\ufeff\u200b\u200e\u200f\u2060"
)
# A file name in the first row indicates a missing header.
_FILE = re.compile(r"\.[A-Za-z]\w{2,3}\b")
WORKBOOK_ENDINGS = frozenset({".xlsx", ".xls", ".ods", ".numbers"})
_WORKBOOKS = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")


class CsvRow(NamedTuple):
    line: int  # line number in the file, starting at 1
    values: dict[str, str]  # column -> stripped text; "" for an empty cell


class Form(NamedTuple):
    """A table's file format, preserved when the table is rewritten."""

    encoding: str = "utf-8"
    separator: str = ","
    line_end: str = "\n"
    above: str = ""  # the lines above the header
    titles: Mapping[str, str] = {}  # column -> its spelling in the header
    digest: str = ""  # hash of the file when it was read, to detect concurrent edits
    below: Sequence[Mapping[str, str]] = ()  # footer rows


class Table(NamedTuple):
    """A table in memory. Unnamed and duplicate columns are named by a tab and their index."""

    columns: list[str]
    rows: list[CsvRow]
    form: Form


class _Header(NamedTuple):
    """The header's line and delimiter."""

    line: int  # zero-based line index
    separator: str
    # The spreadsheet's own delimiter, if it imported each CSV line as one cell; otherwise "".
    outer: str = ""


Names = Callable[[Sequence[str]], list[str]]


def composed(text: str) -> str:
    """Normalise to NFC; macOS stores the ü in a file name as two code points."""
    return unicodedata.normalize("NFC", text)


def as_cell(text: str) -> str:
    """Escape text that a spreadsheet would interpret as a formula.

    >>> as_cell("=1+1"), as_cell("wave")
    ("'=1+1", 'wave')
    >>> as_cell("-0.091")
    '-0.091'
    """
    is_number = re.fullmatch(r"-[0-9]+\.[0-9]+", text)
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
    """Read a CSV file, skipping empty rows and empty unnamed columns.

    `names` maps the header's cells to column names, which must include `needed`.
    """
    content = path.read_bytes()
    _check_no_workbook(path, content)
    text, encoding = decoded(path, content, DatasetError)
    lines = [*io.StringIO(text, newline="")]
    header = _find_header(lines, needed, names)
    try:
        cells = [*_read_cells(path, lines, header, needed, names, cell_text)]
    except csv.Error as error:
        raise DatasetError(f"{path}: expected a CSV file, found {error}") from error
    form = Form(
        encoding=encoding,
        separator=header.separator,
        line_end=next(iter(re.findall(r"\r\n|\r|\n", text)), "\n"),
        above="".join(lines[: header.line]),
        digest=digest_of(content),
    )
    table = table_of(path, cells[0][1] if cells else [], cells[1:], needed, names)
    return table._replace(form=form._replace(titles=table.form.titles))


def table_of(
    path: Path,
    titles: Sequence[str],
    lines: Iterable[tuple[int, Sequence[str]]],
    needed: Sequence[str] = (),
    names: Names = list,
) -> Table:
    """Check and build a table from its header and its (line number, cells); see `read_table`."""
    columns = _unique_names(path, names(titles), needed)
    check_columns(path, [name for name in columns if name[0] != "\t"], needed)
    # Text copied from a Markdown code block ends with a fence.
    rows = [
        _row(path, line, columns, row_cells)
        for line, row_cells in lines
        if any(row_cells) and row_cells[0] != "```"
    ]
    kept = [name for name in columns if name[0] != "\t" or any(row.values[name] for row in rows)]
    if len(kept) < len(columns):
        rows = [CsvRow(line, {name: values[name] for name in kept}) for line, values in rows]
    return Table(kept, rows, Form(titles=dict(zip(columns, titles, strict=True))))


def stream_rows(
    path: Path, needed: Sequence[str], names: Names = list
) -> Generator[tuple[int, list[str]]]:
    """Yield (line number, cells) for each row of a table too large for `read_table`.

    The header comes first and is not validated. Other rows are padded to its length, and their
    cells are not yet cleaned by `cell_text`.
    """
    with table_lines(path) as lines:
        head = [*islice(lines, MAX_ABOVE)]
        header = _find_header(head, needed, names)
        rows = _read_cells(path, chain(head, lines), header, needed, names, str)
        line, titles = next(rows, (1, []))
        yield line, [*map(cell_text, titles)]
        for line, cells in rows:
            if any(map(cell_text, cells)) and cells[0] != "```":
                check_width(path, line, len(titles), cells)
                yield line, cells[: len(titles)] + [""] * (len(titles) - len(cells))


@contextmanager
def table_lines(path: Path) -> Iterator[Iterator[str]]:
    """Open a text table. Errors of decoding and of `csv.reader` become DatasetErrors."""
    with path.open("rb") as binary:
        beginning = binary.read(4)
    _check_no_workbook(path, beginning)
    try:
        with path.open(encoding=encoding_of(beginning), newline="") as file:
            yield file
    except UnicodeDecodeError:
        decoded(path, path.read_bytes(), DatasetError)  # raises with the line number
        raise
    except csv.Error as error:
        raise DatasetError(f"{path}: expected a CSV file, found {error}") from error


def _check_no_workbook(path: Path, beginning: bytes) -> None:
    if beginning.startswith(_WORKBOOKS):
        raise DatasetError(
            f"{path}: expected a CSV file, found a workbook; save it in the spreadsheet as 'CSV "
            "UTF-8'"
        )


def has_columns(beginning: str, needed: Sequence[str], names: Names = list) -> bool:
    """Return whether text starts like a table with the `needed` columns; see `read_table`."""
    # Skip data rows: searching thousands of numbers for column names is slow.
    lines = (
        "" if len(line) > MAX_HEADER or _DECIMAL.search(line) else line
        for line in beginning.splitlines(keepends=True)[:MAX_ABOVE]
    )
    return _have_columns(tuple(lines), tuple(needed), names)


# Files from the same program usually share a header.
@lru_cache(maxsize=1024)
def _have_columns(lines: Sequence[str], needed: Sequence[str], names: Names) -> bool:
    header = _find_header(lines, needed, names)
    title = lines[header.line] if lines else ""
    if header.outer:
        title = _split(title, header.outer)[0]
    return {*needed} <= {*names(_split(title, header.separator))}


def write_csv_rows(
    path: Path, columns: Sequence[str], rows: Iterable[Mapping[str, str]], form: Form | None = None
) -> None:
    """Write a CSV file atomically; see `csv_bytes`."""
    write_bytes(path, csv_bytes(columns, rows, form))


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
    """Encode a table, adding a byte-order mark if Excel needs one for non-ASCII text."""
    if encoding == "utf-8" and not text.isascii():
        encoding = "utf-8-sig"
    return text.encode("utf-16" if "utf-16" in encoding else encoding)


def _find_header(lines: Sequence[str], needed: Sequence[str], names: Names) -> _Header:
    """Find the header: the first row with all needed columns, else with some, else row 1."""
    stated = re.match(r"\"?sep=(.)", lines[0], re.IGNORECASE) if lines else None
    separators = dict.fromkeys([*(stated[1] if stated else ""), *SEPARATORS])

    def has_needed(line: str, separator: str) -> bool:
        return {*needed} <= {*names(_split(line, separator))}

    head = [number for number, line in enumerate(lines[:MAX_ABOVE]) if line.strip()]
    for number in head if needed else ():
        for outer in separators:
            first, *rest = _split(lines[number], outer) or [""]
            if rest and {*names(rest)} <= {"", *needed}:
                for separator in separators:
                    if separator in first and has_needed(first, separator):
                        return _Header(number, separator, outer)
        for separator in separators:
            if has_needed(lines[number], separator):
                return _Header(number, separator)
    if stated:
        del head[0]
    rows = [(number, delimiter) for number in head for delimiter in separators]
    split = [row for row in rows if len(_split(lines[row[0]], row[1])) > 1]
    partial_matches = [row for row in split if {*needed} & {*names(_split(lines[row[0]], row[1]))}]
    top = [row for row in split if row[0] == rows[0][0]]
    return _Header(*[*partial_matches, *top, (rows[0][0] if rows else 0, ",")][0])


def _split(line: str, separator: str) -> list[str]:
    """Split one line into cells, tolerating unbalanced quotes."""
    return [cell_text(cell) for cell in next(csv.reader([line], delimiter=separator), [])]


def _read_cells(
    path: Path,
    lines: Iterable[str],
    header: _Header,
    needed: Sequence[str],
    names: Names,
    clean: Callable[[str], str],
) -> Iterator[tuple[int, list[str]]]:
    """Yield (line number, cells) for each row, starting with the header."""
    lines = islice(lines, header.line, None)
    reader = csv.reader(lines, strict=True, delimiter=header.outer or header.separator)
    if not header.outer:
        yield from ((header.line + reader.line_num, [*map(clean, cells)]) for cells in reader)
        return
    titles = _split(next(reader)[0], header.separator)
    yield header.line + reader.line_num, titles
    # The spreadsheet put each whole CSV line in column A, so read the user's entries from column B.
    index = names(titles).index(needed[-1])
    for first, *beside in reader:
        line = header.line + reader.line_num
        cells = [*_split(first, header.separator), *[""] * len(titles)][: len(titles)]
        typed = [*filter(None, map(cell_text, beside))]
        if {*typed, *filter(None, [cells[index]])} - {*typed[:1]} and typed:
            raise DatasetError(
                f"{path} line {line}: found {cells[index] or typed[1]!r} and {typed[0]!r} for "
                f"column {needed[-1]}; keep only one of them"
            )
        cells[index] = "".join(typed) or cells[index]
        yield line, cells


def cell_text(cell: str) -> str:
    """Strip whitespace and the formula escape that `as_cell` adds."""
    text = cell.strip(_INVISIBLE)
    return text[1:] if text[:1] == "'" and _FORMULA.match(text) else text


def _unique_names(path: Path, names: Sequence[str], needed: Sequence[str]) -> list[str]:
    if repeated := [name for name in needed if names.count(name) > 1]:
        raise DatasetError(
            f"{path}: expected one column {repeated[0]}, found {names.count(repeated[0])}; rename "
            "the others"
        )
    return [
        f"\t{number}" if not name or name in names[:number] else name
        for number, name in enumerate(names)
    ]


def check_width(path: Path, line: int, num_columns: int, cells: Sequence[str]) -> None:
    if any(map(cell_text, cells[num_columns:])):
        raise DatasetError(
            f"{path} line {line}: more cells than the header has columns; a comma inside a cell "
            "needs quotes around the cell"
        )


def _row(path: Path, line: int, columns: Sequence[str], cells: Sequence[str]) -> CsvRow:
    check_width(path, line, len(columns), cells)
    texts = dict.fromkeys(columns, "")
    for name, cell in zip(columns, cells, strict=False):
        # Paths must keep the Unicode form that they have on disk.
        texts[name] = cell if name == "video" else composed(cell)
    return CsvRow(line, texts)
