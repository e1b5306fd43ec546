"""The axes of plots with a point for each animal, and Bland-Altman plots of totals."""

import math
from collections.abc import Iterable, Mapping, Sequence
from functools import partial

import numpy as np

from pipelines.features.reports.short_paths import shorten_names
from pipelines.io.colours import assign_colours
from pipelines.labs.annotations.skipped import name_animal
from pipelines.labs.observations.totals import MEASURES, PairedTotal, TotalAgreement
from pipelines.labs.web_pages.svg import GREY, INK, LINE_PX, WIDTH_PX, Figure, choose_ticks, wrap

ROW_PX, COLUMN_PX = 220, WIDTH_PX // len(MEASURES)
AXES_WIDTH_PX, AXES_HEIGHT_PX = COLUMN_PX - 85, ROW_PX - 85
OVERHANG_PX = 30  # Titles may be this much wider than their axes.
UNITS = {"total": "s", "events": "bouts", "mean_duration": "s"}
tick_text = partial(np.format_float_positional, precision=10, trim="-")


class Axes:
    def __init__(
        self, figure: Figure, left: float, top: float, title: str, width_px: float = AXES_WIDTH_PX
    ) -> None:
        self._figure, self._width_px = figure, width_px
        self._left, self._bottom = left + 65, top + 42 + AXES_HEIGHT_PX
        self._x_range = self._y_range = 0.0, 1.0
        lines = wrap(title, width_px + OVERHANG_PX)
        figure.paragraph(self._x(0.5), self._y(1) - 12 - (len(lines) - 1) * LINE_PX, lines)
        figure.line(self._left, self._bottom, self._x(1), self._bottom)
        figure.line(self._left, self._bottom, self._left, self._y(1))

    def _x(self, value: float) -> float:
        low, high = self._x_range
        return self._left + self._width_px * (value - low) / (high - low)

    def _y(self, value: float) -> float:
        low, high = self._y_range
        return self._bottom - AXES_HEIGHT_PX * (value - low) / (high - low)

    def set_x(self, name: str, ticks: Mapping[float, str]) -> None:
        self._figure.text(
            self._left + AXES_WIDTH_PX / 2, self._bottom + 36, name, room_px=AXES_WIDTH_PX
        )
        self._x_range = min(ticks), max(ticks)
        for tick, text in ticks.items():
            x = self._x(tick)
            self._figure.line(x, self._bottom, x, self._bottom + 4)
            self._figure.text(x, self._bottom + 18, text, room_px=AXES_WIDTH_PX / len(ticks))

    def set_levels(self, name: str, labels: Sequence[Sequence[str]]) -> None:
        """Put categories at x = 0, 1, ..., each with its lines of text."""
        self._x_range = -0.5, len(labels) - 0.5
        for index, lines in enumerate(labels):
            x = self._x(index)
            self._figure.line(x, self._bottom, x, self._bottom + 4)
            self._figure.paragraph(x, self._bottom + 18, lines)
        y = self._bottom + 22 + LINE_PX * max(map(len, labels))
        self._figure.text(
            self._left + self._width_px / 2, y, name, room_px=self._width_px + OVERHANG_PX
        )

    def set_y(self, name: str, values: Sequence[float], is_count: bool = False) -> None:
        middle, ticks = self._bottom - AXES_HEIGHT_PX / 2, choose_ticks(values)
        if is_count and ticks[1] - ticks[0] < 1:
            ticks = [*range(math.floor(min(values)), math.ceil(max(values)) + 1)]
        self._figure.text(self._left - 54, middle, name, room_px=ROW_PX - 20, angle=-90)
        self._y_range = ticks[0], ticks[-1]
        for tick in ticks:
            y = self._y(tick)
            self._figure.line(self._left - 4, y, self._left, y)
            self._figure.text(self._left - 7, y + 4, tick_text(tick), "end", room_px=42)

    def draw_level(
        self, y: float, first: float, last: float, colour: str = INK, dashes: str = "none"
    ) -> None:
        self._figure.line(self._x(first), self._y(y), self._x(last), self._y(y), colour, dashes)

    def draw_interval(self, x: float, low: float, high: float) -> None:
        """Draw an error bar. If it exceeds the y range, clip it and omit the cap at that end."""
        bottom, top = self._y_range
        self._figure.line(
            self._x(x), self._y(max(low, bottom)), self._x(x), self._y(min(high, top))
        )
        for y in (low, high):
            if bottom <= y <= top:
                self.draw_level(y, x - 0.08, x + 0.08)

    def draw_point(self, x: float, y: float, colour: str, tooltip: str) -> None:
        self._figure.add(
            "circle",
            tooltip,
            cx=self._x(x),
            cy=self._y(y),
            r=4,
            fill=colour,
            fill_opacity=0.8,
            stroke=INK,
            stroke_width=0.5,
        )


def headroom_px(titles: Iterable[str], width_px: float = AXES_WIDTH_PX) -> float:
    """Return the height that titles need above `Axes`, which have room for two lines."""
    num_lines = max((len(wrap(title, width_px + OVERHANG_PX)) for title in titles), default=0)
    return LINE_PX * max(0, num_lines - 2)


def plot_agreement(
    totals: Sequence[PairedTotal], rows: Sequence[TotalAgreement], difference: str
) -> str:
    """Return Bland-Altman plots as SVG. `difference` names the vertical axis."""
    colours = assign_colours(row.label for row in rows)
    labels = [*dict.fromkeys(row.label for row in rows)]
    headroom = headroom_px(row.name for row in rows)
    figure = Figure((row_px := headroom + ROW_PX) * len(labels))
    names = shorten_names(total.video for total in totals)
    difference = difference.replace("minus", "\N{MINUS SIGN}")
    for row in rows:
        points = [
            total for total in totals if (total.label, total.measure) == (row.label, row.measure)
        ]
        means = [(total.first + total.second) / 2 for total in points]
        differences = [total.second - total.first for total in points]
        limits = [*filter(math.isfinite, (row.limit_low, row.limit_high))]
        ticks, unit = choose_ticks(means), UNITS[row.measure]
        left, top = COLUMN_PX * [*MEASURES].index(row.measure), row_px * labels.index(row.label)
        axes = Axes(figure, left, top + headroom, row.name)
        axes.set_x(f"mean of both ({unit})", {tick: tick_text(tick) for tick in ticks})
        axes.set_y(f"{difference} ({unit})", [0, *differences, *limits])
        axes.draw_level(0, ticks[0], ticks[-1], GREY, "1 3")
        axes.draw_level(row.bias, ticks[0], ticks[-1])
        for limit in limits:
            axes.draw_level(limit, ticks[0], ticks[-1], dashes="6 4")
        for total, x, y in zip(points, means, differences, strict=True):
            values = f"{round(total.first, 2):g} and {round(total.second, 2):g}"
            axes.draw_point(
                x,
                y,
                colours[row.label],
                f"{name_animal(names[total.video], total.subject)}: {values}",
            )
    return figure.render()
