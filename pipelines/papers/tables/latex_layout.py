"""Lay out rows of LaTeX cells so that they fit the width of a page. Widths are in em."""

import itertools
import math
import re
from collections.abc import Sequence
from dataclasses import dataclass, field

from pipelines.papers.tables.latex import escaped, tabular

# Text width of LaTeX's article class (10, 11 or 12 pt), in em of \footnotesize.
LINE_EM = 38.5
# Column width of a two-column paper. A wider table spans both columns.
COLUMN_EM = 24.0
# Row names wrap down to this width. If the scores still don't fit, the table is split by columns.
MIN_NAME_EM = 8.0
PAPER = " (paper)"  # Title suffix of a column or row of published values.
PADDING_EM = 0.95  # Twice the \tabcolsep of 4 pt.
# Character widths in Computer Modern, in em, rounded up. Digits and unlisted lower-case letters are
# 0.5 em wide.
_WIDTHS = {
    **dict.fromkeys(".,:;[]il'", 0.28),
    **dict.fromkeys(" -", 0.34),
    **dict.fromkeys("()frst", 0.4),
    **dict.fromkeys("bdhknpquvxy", 0.56),
    **dict.fromkeys("ABCDEFGHIJKLNOPQRSTUVXYZw+=<>@&", 0.78),
    **dict.fromkeys("Mm%#", 0.92),
    "W": 1.03,
}


@dataclass
class Cell:
    source: str  # LaTeX source.
    remarks: list[str] = field(default_factory=list)  # Footnotes, as plain text.
    marks: str = ""  # Footnote numbers.


@dataclass
class LatexRow:
    name: Cell
    cells: dict[str, Cell] = field(default_factory=dict)  # by column title


def _printed(cell: Cell | None) -> str:
    if cell is None:
        return ""
    return cell.source + (f"$^{{{cell.marks}}}$" if cell.marks else "")


def _width(source: str) -> float:
    """Estimate the width of LaTeX source; a command counts as one wide symbol."""
    text = re.sub(r"[$^{}\\]", "", re.sub(r"\\[A-Za-z]+|\$-\$", "+", source))
    return sum(_WIDTHS.get(character, 0.5 if character.isascii() else 1.0) for character in text)


def tabulars(first_column: str, *blocks: Sequence[LatexRow]) -> tuple[list[str], bool]:
    """Return the LaTeX lines, and whether the table spans both columns of a two-column paper."""
    rows = [row for block in blocks for row in block]
    titles = [*dict.fromkeys(title for row in rows for title in row.cells)]
    columns = {title: [_printed(row.cells.get(title)) for row in rows] for title in titles}
    headers = {title: escaped(title) for title in titles if any(columns[title])}
    name_width = max(map(_width, [first_column, *(_printed(row.name) for row in rows)]))

    def measured() -> dict[str, float]:
        return {
            title: PADDING_EM + max(map(_width, [header, *columns[title]]))
            for title, header in headers.items()
        }

    if name_width + PADDING_EM + sum(measured().values()) > LINE_EM:
        # Shorten "Top-1 (paper)" to "(paper)" next to "Top-1", unless the table must be split.
        full = dict(headers)
        headers |= {b: PAPER.strip() for a, b in itertools.pairwise(full) if b == a + PAPER}
        if min(name_width, MIN_NAME_EM) + PADDING_EM + sum(measured().values()) > LINE_EM:
            headers = full
    widths = measured()
    parts = _divided(widths, LINE_EM - PADDING_EM - min(name_width, MIN_NAME_EM))
    room = LINE_EM - PADDING_EM - max(sum(widths[title] for title in part) for part in parts)
    is_wrapped = name_width > room
    name_column = f"p{{{max(room, MIN_NAME_EM):.1f}em}}" if is_wrapped else "l"
    hanging = r"\raggedright\hangindent=1em " if is_wrapped else ""
    source: list[str] = []
    for part in parts:
        bodies = (
            [
                [hanging + _printed(row.name), *(_printed(row.cells.get(title)) for title in part)]
                for row in block
                if row.cells.keys() & part
            ]
            for block in blocks
        )
        header = [escaped(first_column), *(headers[title] for title in part)]
        source += [r"\par\medskip"] if source else []
        source += tabular(name_column + "r" * len(part), header, *bodies)
    return source, name_width + PADDING_EM + sum(widths.values()) > COLUMN_EM


def _divided(widths: dict[str, float], room: float) -> list[list[str]]:
    """Split the columns into the fewest equally long groups that each fit into `room`."""
    titles = [*widths]
    for num_parts in range(1, len(titles) + 1):
        size = math.ceil(len(titles) / num_parts)
        parts = [titles[start : start + size] for start in range(0, len(titles), size)]
        if size == 1 or all(sum(widths[title] for title in part) <= room for part in parts):
            return parts
    return [[]]
