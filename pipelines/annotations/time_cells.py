"""Times in the columns of a table, as spreadsheets save them: with thousands, or parts of a day."""

import re
import unicodedata
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from pipelines.annotations.timed_events import SECONDS_IN, parse_seconds, seconds_text
from pipelines.io.csv_rows import CsvRow
from pipelines.io.errors import DatasetError

# An event is longer than a frame of a fast camera.
SHORTEST_SECONDS = 1 / 240
_NUMBER = re.compile(r"(?=.*\d)\d*[.,]?\d*([eE][+-]?\d+)?")
_THOUSANDS = re.compile(r"[1-9]\d{0,2}([.,'\u2019\s])\d{3}(\1\d{3})*(?P<rest>(?!\1)[.,]\d+)?")
# This can be a little more than one, or more than a thousand.
_UNCLEAR = re.compile(r"[1-9]\d{0,2}[.,]\d{3}")


def time_reader(
    path: Path, rows: Sequence[CsvRow], units: Mapping[str, str]
) -> Callable[[CsvRow, str], float]:
    """A function that gives the seconds in a column of a row; of frames, their number.

    `units` has those of the columns: keys of `SECONDS_IN`, or frames.
    """
    texts = [row.values[name] for row in rows for name in units]
    factors = {name: SECONDS_IN.get(unit, 1) for name, unit in units.items()}
    decimal_marks = {*filter(None, map(decimal_mark, texts))}
    if {*units.values()} == {"seconds"}:
        if not decimal_marks:
            _check_order(path, rows)
        if _are_days(rows, [*units]) is None:
            raise DatasetError(
                f"{path} line {rows[0].line}: expected times in seconds, found "
                f"{rows[0].values['start']} and nothing above 1. If a spreadsheet has made them of "
                "clock times, give their columns the format [h]:mm:ss.000 there, and save the "
                "table again. If they are seconds, round them to 0.001"
            )

    def read(row: CsvRow, name: str) -> float:
        text = unicodedata.normalize("NFKC", row.values[name])
        if match := _THOUSANDS.fullmatch(text):
            is_whole = units[name] in ("frames", "milliseconds")
            is_other_mark = decimal_marks and match[1] not in decimal_marks
            if is_whole or is_other_mark or not _UNCLEAR.fullmatch(text):
                text = text.replace(match[1], "")
        seconds = parse_seconds(text, f"{path} line {row.line}")
        return round(_number(text) * factors[name], 6) if _NUMBER.fullmatch(text) else seconds

    return read


def decimal_mark(text: str) -> str:
    """The mark before the fraction of a number, where it can be nothing else."""
    if match := _THOUSANDS.fullmatch(text):
        return (match["rest"] or "")[:1]
    return "".join({*text} & {*".,"}) if _NUMBER.fullmatch(text) else ""


def _check_order(path: Path, rows: Sequence[CsvRow]) -> None:
    """Raise a DatasetError where 1,234 comes after 950, and so is likely more than a thousand."""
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


def without_days(rows: Sequence[CsvRow], columns: Sequence[str]) -> list[CsvRow]:
    """The rows with seconds in place of parts of a day, as which a spreadsheet stores 0:00:50."""
    if not _are_days(rows, columns):
        return [*rows]
    return [
        CsvRow(
            line,
            values
            | {
                name: seconds_text(_number(values[name]) * SECONDS_IN["days"])
                for name in columns
                if _NUMBER.fullmatch(values[name])
            },
        )
        for line, values in rows
    ]


def _are_days(rows: Sequence[CsvRow], columns: Sequence[str]) -> bool | None:
    """Whether numbers are parts of a day; None where they can be seconds, too."""
    lengths, digits = [0.0], 0
    for row in rows:
        texts = {name: row.values[name] for name in columns if _NUMBER.fullmatch(row.values[name])}
        numbers = {name: _number(text) for name, text in texts.items()}
        if max(numbers.values(), default=0) >= 1:
            return False
        digits = max([digits, *(len(re.split("[.,]", text)[-1]) for text in texts.values())])
        if len(numbers) > 1:
            lengths.append(numbers.get("duration", max(numbers.values()) - min(numbers.values())))
    return (0 < max(lengths) < SHORTEST_SECONDS or None) if digits > 6 else False


def _number(text: str) -> float:
    return float(text.replace(",", "."))
