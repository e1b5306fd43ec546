"""Strip plots of each behaviour's totals by a variable, such as treatment."""

import math
import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from itertools import chain
from typing import NamedTuple

import numpy as np

from pipelines.features.evaluation.intervals import estimate_mean
from pipelines.features.reports.short_paths import shorten_names
from pipelines.io.natural_order import natural_order
from pipelines.labs.annotations.skipped import name_animal
from pipelines.labs.observations.budget_table import StudyBudget
from pipelines.labs.observations.time_budget import Budget, time_budget
from pipelines.labs.observations.totals import MEASURES
from pipelines.labs.web_pages.svg import LINE_PX, WIDTH_PX, Figure, text_width_px, wrap
from pipelines.labs.web_pages.total_plots import AXES_WIDTH_PX, COLUMN_PX, ROW_PX, Axes, headroom_px

MAX_LEVELS = 12  # Without --by, only variables with at most this many levels are plotted.
# Bouts are plotted as a rate if the longest observed time exceeds the shortest by this factor.
MAX_LENGTH_RATIO = 1.01
PERCENT, COUNT = "% of the time", "number of bouts"
CAPTION = "Points: an animal in a recording. Bars: mean and 95 % confidence interval."
CLUSTER_CAPTION = " In brackets: independent units."


class Animal(NamedTuple):
    video: str
    unit: str
    level: str
    row: Budget


class Strip(NamedTuple):
    """The values at one level of a variable, and their mean and 95 % interval; NaN if too few."""

    values: Mapping[str, float]  # Each animal's value, keyed by the animal's name.
    num_clusters: int = 0
    mean: float = math.nan
    low: float = math.nan
    high: float = math.nan

    @property
    def is_clustered(self) -> bool:
        return self.num_clusters < len(self.values)

    def describe_size(self) -> str:
        return f"n = {len(self.values)}" + (f" ({self.num_clusters})" if self.is_clustered else "")


class Panel(NamedTuple):
    title: str
    quantity: str
    colour: str
    strips: Mapping[str, Strip]  # by level


def plot_by_variable(budget: StudyBudget, variable: str) -> str:
    """Return one SVG figure of all behaviours."""
    return _draw([*chain(*list_panels(budget, variable).values())], variable)


def plot_each_behaviour(budget: StudyBudget, variable: str) -> dict[str, str]:
    by_label = list_panels(budget, variable)
    return {label: _draw(panels, variable) for label, panels in by_label.items()}


def list_panels(budget: StudyBudget, variable: str) -> dict[str, list[Panel]]:
    """Return each behaviour's panels: time, number of bouts and mean duration."""
    level_of = budget.variables[variable]
    units = budget.find_units().by_video
    names = shorten_names(recording.video for recording in budget.recordings)
    by_label = defaultdict[str, list[Animal]](list)
    for recording in budget.recordings:
        video = recording.video
        for row in time_budget(recording, budget.classes):
            if level := level_of.get((video, row.subject)):
                by_label[row.label].append(Animal(names[video], units[video], level, row))
    levels, colours = _order_levels(level_of.values()), budget.colours
    return {
        label: [_make_panel(animals, measure, levels, colours[label]) for measure in MEASURES]
        for label, animals in sorted(by_label.items(), key=lambda item: natural_order(item[0]))
    }


def _make_panel(
    animals: Sequence[Animal], measure: str, levels: Sequence[str], colour: str
) -> Panel:
    quantity, values = _measure([animal.row for animal in animals], measure)
    by_level = {level: dict[Animal, float]() for level in levels}
    for animal, value in zip(animals, values, strict=True):
        if value is not None:
            by_level[animal.level][animal] = value
    strips = {level: _make_strip(by_level[level]) for level in levels}
    return Panel(f"{animals[0].row.label}: {MEASURES[measure]}", quantity, colour, strips)


def _measure(rows: Sequence[Budget], measure: str) -> tuple[str, Sequence[float | None]]:
    """Return a quantity that is comparable between the recordings, and its values."""
    if measure == "total":
        return PERCENT, [row.percent for row in rows]
    if measure == "mean_duration":
        return "mean duration (s)", [row.mean_duration for row in rows]
    seconds = [row.observed for row in rows]
    if max(seconds) > MAX_LENGTH_RATIO * min(seconds):
        return "bouts per minute", [60 * row.events / row.observed for row in rows]
    return COUNT, [row.events for row in rows]


def _make_strip(values: Mapping[Animal, float]) -> Strip:
    if not values:
        return Strip({})
    clusters = [animal.unit for animal in values]
    by_name = {name_animal(animal.video, animal.row.subject): values[animal] for animal in values}
    estimate = estimate_mean(np.array([*values.values()], float), clusters)
    return Strip(by_name, len({*clusters}), *estimate)


def _order_levels(values: Iterable[str]) -> list[str]:
    """Sort a variable's levels by the numbers in them. Levels without a number come first.

    >>> _order_levels(["10 mg", "saline", "2.5 mg", "drug"]), _order_levels(["7", "-1", "-3"])
    (['saline', 'drug', '2.5 mg', '10 mg'], ['-3', '-1', '7'])
    """

    def numeric_order(text: str) -> list[str | float]:
        parts = re.split(r"((?:(?<!\w)-)?\d+\.?\d*(?:e-?\d+)?)", text)
        if len(parts) == 1:
            return []
        return [float(part) if index % 2 else part for index, part in enumerate(parts)]

    return sorted(dict.fromkeys(values), key=numeric_order)


def _draw(panels: Sequence[Panel], variable: str) -> str:
    """Draw a behaviour's panels side by side, or below each other if the levels need the width."""
    strips = [strip for panel in panels for strip in panel.strips.values()]
    levels = [*panels[0].strips] if panels else [""]
    words = [*" ".join(levels).split(), *(strip.describe_size() for strip in strips)]
    needed_px = len(levels) * max(map(text_width_px, words), default=0)
    num_columns = len(MEASURES) if needed_px <= 0.9 * AXES_WIDTH_PX else 1
    width_px = WIDTH_PX / num_columns - (COLUMN_PX - AXES_WIDTH_PX)
    lines = {level: wrap(level, width_px / len(levels)) for level in levels}
    headroom = headroom_px((panel.title for panel in panels), width_px)
    row_px = headroom + ROW_PX + LINE_PX * max(map(len, lines.values())) + 8
    bottom = row_px * len(panels) / num_columns
    figure = Figure(bottom + 2 * LINE_PX)
    for index, panel in enumerate(panels):
        row, column = divmod(index, num_columns)
        axes = Axes(figure, column * COLUMN_PX, row * row_px + headroom, panel.title, width_px)
        labels = [[*lines[level], strip.describe_size()] for level, strip in panel.strips.items()]
        axes.set_levels(variable, labels)
        _draw_strips(axes, panel)
    is_clustered = any(strip.is_clustered for strip in strips)
    figure.text(WIDTH_PX / 2, bottom + LINE_PX, CAPTION + (CLUSTER_CAPTION if is_clustered else ""))
    return figure.render()


def _draw_strips(axes: Axes, panel: Panel) -> None:
    heights = [y for strip in panel.strips.values() for y in (strip.high, *strip.values.values())]
    top = max(filter(math.isfinite, heights), default=0) or 1
    if panel.quantity == PERCENT:
        top = min(top, 100)
    axes.set_y(panel.quantity, [0, top], is_count=panel.quantity == COUNT)
    for x, strip in enumerate(panel.strips.values()):
        for index, (name, y) in enumerate(strip.values.items()):
            shift = 0.5 * ((index + 0.5) / len(strip.values) - 0.5)
            axes.draw_point(x + shift, y, panel.colour, f"{name}: {round(y, 2):g}")
        if strip.values:
            axes.draw_level(strip.mean, x - 0.3, x + 0.3)
        if math.isfinite(strip.high):
            axes.draw_interval(x, strip.low, strip.high)
