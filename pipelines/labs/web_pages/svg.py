"""Draw SVG figures with editable text, without Matplotlib, which only the extra [train] has."""

import math
import textwrap
import unicodedata
from collections.abc import Sequence
from xml.etree import ElementTree

WIDTH_PX = 960
FONT_PX, LINE_PX = 13, 16
SIGNATURE = "Drawn by motion-pipelines"
INK, GREY = "#1b1e23", "#8a919c"


class Figure:
    def __init__(self, height_px: float) -> None:
        self._root = ElementTree.Element(
            "svg",
            {"font-family": "Arial, Helvetica, sans-serif", "font-size": str(FONT_PX)},
            xmlns="http://www.w3.org/2000/svg",
            viewBox=f"0 0 {WIDTH_PX} {height_px:g}",
            width=str(WIDTH_PX),
            height=f"{height_px:g}",
        )
        ElementTree.SubElement(self._root, "desc").text = SIGNATURE
        self.add("rect", width=WIDTH_PX, height=height_px, fill="#fff")

    def add(self, tag: str, tooltip: str = "", **attributes: str | float) -> ElementTree.Element:
        texts = {
            name.replace("_", "-"): value if isinstance(value, str) else f"{value:.1f}"
            for name, value in attributes.items()
        }
        element = ElementTree.SubElement(self._root, tag, texts)
        if tooltip:
            ElementTree.SubElement(element, "title").text = tooltip
        return element

    def line(
        self, x1: float, y1: float, x2: float, y2: float, colour: str = INK, dashes: str = "none"
    ) -> None:
        self.add("line", x1=x1, y1=y1, x2=x2, y2=y2, stroke=colour, stroke_dasharray=dashes)

    def text(
        self,
        x: float,
        y: float,
        text: str,
        anchor: str = "middle",
        room_px: float = WIDTH_PX,
        angle: int = 0,
    ) -> None:
        """Write a line of text, in a smaller font if it would be wider than `room_px`."""
        size = min(FONT_PX, FONT_PX * room_px / text_width_px(text))
        element = self.add("text", x=x, y=y, text_anchor=anchor, font_size=size, fill=INK)
        element.text = text
        if angle:
            element.set("transform", f"rotate({angle} {x:.1f} {y:.1f})")

    def paragraph(self, x: float, y: float, lines: Sequence[str], anchor: str = "middle") -> None:
        for index, line in enumerate(lines):
            self.text(x, y + index * LINE_PX, line, anchor)

    def render(self) -> str:
        return ElementTree.tostring(self._root, "unicode") + "\n"


def text_width_px(text: str) -> float:
    """Estimate the width of a line of text; the exact font is unknown until it is displayed."""
    return FONT_PX * sum(map(_width_em, text or " "))


def _width_em(character: str) -> float:
    if character in "mwMW%" or unicodedata.east_asian_width(character) in ("W", "F"):
        return 1.0
    return 0.75 if character.isupper() else 0.35 if character in "ijl .,:" else 0.6


def wrap(text: str, room_px: float) -> list[str]:
    """Break a text into the longest lines that fit."""
    wrappings = (textwrap.wrap(text, length) or [""] for length in range(len(text), 0, -1))
    return next((lines for lines in wrappings if max(map(text_width_px, lines)) <= room_px), [text])


def choose_ticks(values: Sequence[float]) -> list[float]:
    """Return up to seven round numbers that span the values.

    >>> choose_ticks([-3, 41])
    [-10, 0, 10, 20, 30, 40, 50]
    """
    low, high = min(values), max(values)
    if math.isclose(low, high, abs_tol=1e-6):
        low, high = low - 1, high + 1
    power = 10 ** math.floor(math.log10((high - low) / 5))
    step = next(factor * power for factor in (1, 2, 5, 10, 20) if 5 * factor * power >= high - low)
    return [index * step for index in range(math.floor(low / step), math.ceil(high / step) + 1)]
