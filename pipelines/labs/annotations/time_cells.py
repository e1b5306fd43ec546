"""Parse numbers and times from spreadsheets: decimal marks and thousands separators."""

import re
import unicodedata
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import numpy as np

from pipelines.io.arrays import DoubleArray
from pipelines.io.csv_rows import CsvRow, cell_text
from pipelines.io.errors import DatasetError
from pipelines.labs.annotations.cells import UNCLEAR, is_missing
from pipelines.labs.annotations.timed_events import SECONDS_IN, parse_seconds

_NUMBER = re.compile(r"(?=.*\d)\d*[.,]?\d*([eE][+-]?\d+)?")
_THOUSANDS = re.compile(r"[1-9]\d{0,2}([.,'\u2019\s])\d{3}(\1\d{3})*(?P<rest>(?!\1)[.,]\d+)?")
# Ambiguous: 1.234 may have a decimal point or a thousands separator.
_UNCLEAR = re.compile(r"[1-9]\d{0,2}[.,]\d{3}")


def time_reader(
    path: Path, rows: Sequence[CsvRow], units: Mapping[str, str]
) -> Callable[[CsvRow, str], float]:
    """Return a function that reads a row's cell as seconds, or as a frame number.

    `units` maps each time column to a key of `SECONDS_IN`, or to "frames".
    """
    texts = [row.values[name] for row in rows for name in units]
    factors = {name: SECONDS_IN.get(unit, 1) for name, unit in units.items()}
    decimal_marks = {*filter(None, map(decimal_mark, texts))}
    if {*units.values()} == {"seconds"}:
        if not decimal_marks:
            _check_order(path, rows)
        numbers = [*filter(_NUMBER.fullmatch, texts)]
        if (
            any(re.search(r"[.,]\d{7}", text) for text in numbers)
            and max(map(_number, numbers)) < 1
        ):
            raise DatasetError(
                f"{path} line {rows[0].line}: expected times in seconds, found "
                f"{rows[0].values['start']} and nothing above 1. If a spreadsheet converted clock "
                "times to fractions of a day, format the columns as [h]:mm:ss.000 and save the "
                "table again. If they are seconds, round them to 0.001"
            )

    def read(row: CsvRow, name: str) -> float:
        is_whole = units[name] in ("frames", "milliseconds")
        text = _remove_thousands_separator(row.values[name], decimal_marks, is_whole)
        seconds = parse_seconds(text, f"{path} line {row.line}")
        return round(_number(text) * factors[name], 6) if _NUMBER.fullmatch(text) else seconds

    return read


def parse_numbers(
    cells: Sequence[str], path: Path, lines: Sequence[int], column: str, is_count: bool = False
) -> DoubleArray:
    """Parse a column with decimal points or commas; missing values become NaN.

    In a column of counts without decimals, 1.234 is read as 1234.
    """
    with suppress(ValueError, OverflowError):
        return np.array([*map(int, cells)] if is_count else [c or "nan" for c in cells], np.float64)
    texts = [*map(cell_text, cells)]
    decimal_marks = {*filter(None, map(decimal_mark, texts))}
    numbers = np.full(len(texts), np.nan)
    for row, text in enumerate(texts):
        plain = _remove_thousands_separator(text, decimal_marks, is_count and not decimal_marks)
        try:
            numbers[row] = _number(plain.replace("\u2212", "-"))
        except ValueError:
            if not is_missing(text) and text.casefold() not in (*UNCLEAR, "none"):
                raise DatasetError(
                    f"{path} line {lines[row]}: expected a number in column {column}, found "
                    f"{text!r}"
                ) from None
    return numbers


def _remove_thousands_separator(text: str, decimal_marks: Collection[str], is_whole: bool) -> str:
    """Remove a number's thousands separator, given the decimal marks in the rest of its table.

    >>> _remove_thousands_separator("1,234.5", decimal_marks="", is_whole=False)
    '1234.5'

    In 1,234 the comma is a decimal mark, unless the table has another, or counts whole frames:

    >>> [_remove_thousands_separator("1,234", marks, is_whole=False) for marks in ("", ",", ".")]
    ['1,234', '1,234', '1234']
    >>> _remove_thousands_separator("1,234", decimal_marks="", is_whole=True)
    '1234'
    """
    text = unicodedata.normalize("NFKC", text)
    if not (match := _THOUSANDS.fullmatch(text)):
        return text
    separator = match[1]
    table_allows_decimal = not decimal_marks or separator in decimal_marks
    if _UNCLEAR.fullmatch(text) and table_allows_decimal and not is_whole:
        return text
    return text.replace(separator, "")


def decimal_mark(text: str) -> str:
    """Return the decimal separator of a number, or "" if it has none or is ambiguous."""
    if match := _THOUSANDS.fullmatch(text):
        return (match["rest"] or "")[:1]
    return "".join({*text} & {*".,"}) if _NUMBER.fullmatch(text) else ""


def mark_to_write(times: Iterable[str]) -> str:
    """Return the decimal separator to add times with, so that existing `times` read the same.

    >>> mark_to_write(["1,000", "2,500"]), mark_to_write(["1,000", "2.5"]), mark_to_write(["1"])
    (',', '.', '.')

    Beside both 1.233 and 5,125, either would turn one of them into thousands:

    >>> mark_to_write(["1.233", "5,125"])
    ''
    """
    texts = [*times]
    marks = {*filter(None, map(decimal_mark, texts))}
    unclear = {text[-4] for text in texts if _UNCLEAR.fullmatch(text)}
    if not marks and len(unclear) > 1:
        return ""
    return "," if "," in (marks or unclear or "".join(texts)) else "."


def _check_order(path: Path, rows: Sequence[CsvRow]) -> None:
    """Reject an ambiguous thousands separator, as in a start time "1,234" that follows "950"."""
    former: dict[str, str] = {}
    for row in rows:
        video, start = row.values["video"], row.values["start"]
        before = former.get(video, "")
        if _UNCLEAR.fullmatch(start) and before.isdigit() and _number(start) < int(before) < 1000:
            raise DatasetError(
                f"{path} line {row.line}: found the time {start} after {before}; write "
                f"{re.sub('[.,]', '', start)}, or {start} s if it is a little more than a second"
            )
        former[video] = start


def _number(text: str) -> float:
    return float(text.replace(",", "."))
