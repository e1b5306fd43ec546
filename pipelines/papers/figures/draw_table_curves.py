"""Command: plot the accuracies in a results table against the parameter that its rows vary."""

import math
import re
from pathlib import Path

import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from pipelines.io.command import log, run
from pipelines.io.csv_rows import cell_text
from pipelines.io.errors import ContractError
from pipelines.papers.figures import plotting
from pipelines.papers.figures.text_layout import text_height, text_width, wrapped
from pipelines.settings.evaluation import CurveDefinition
from pipelines.settings.methods import RANDOM_ROWS, as_built

NUM_COLUMNS = 2
PANEL_HEIGHT_INCHES = 2.6
# Width of a legend entry without its text.
HANDLE_INCHES = 0.7
WORDS = {
    "top1": "top-1 (%)",
    "top5": "top-5 (%)",
    "pretext_top1": "pretext accuracy (%)",
    "percent_of_supervised": "relative to supervised accuracy (%)",
    "gain": "gain (points)",
}

RESULTS_VERSION = 3


class DrawTableCurves(plotting.FigureArguments, kw_only=True):
    table: Path
    curves: CurveDefinition
    is_own: bool = False  # True for a user's own table, whose legend labels are never changed.


def main(args: DrawTableCurves) -> None:
    table = pd.read_csv(args.table, converters={"row": cell_text})
    try:
        figure = draw_table_curves(table, args.curves, args.title, args.is_own)
    except ValueError as error:
        raise ContractError(f"{args.table}: {error}") from error
    plotting.write_figure(figure, args)
    log.info("%s: %s", args.png, args.title)


def draw_table_curves(
    table: pd.DataFrame, definition: CurveDefinition, title: str, is_own: bool = False
) -> Figure:
    """Plot one panel per metric: our results with error bars, published ones as hollow markers.

    Missing values are omitted.
    """
    points = {measure: read_points(table, measure) for measure in definition.measures}
    shown = pd.concat([series[series.index.isin(definition.rows())] for series in points.values()])
    if shown[["mean", "published"]].isna().all(axis=None):
        raise ValueError(
            f"{title}: expected measured or published rows for a curve, found none; the table's "
            "column reason explains why"
        )
    if (table["status"] == "smoke").any():
        title = f"{title} (smoke test: the numbers are meaningless)"
    width = plotting.PAGE_INCHES / NUM_COLUMNS if len(points) > 1 else 0.75 * plotting.PAGE_INCHES
    baselines = table[table["method"].isin(RANDOM_ROWS)]
    backbones = {} if is_own else dict(zip(baselines["row"], baselines["backbone"], strict=True))
    with plotting.house_style():
        figure, grid = plotting.panels(len(points), NUM_COLUMNS, width, PANEL_HEIGHT_INCHES)
        for axes, (measure, by) in zip(grid, points.items(), strict=True):
            _draw(axes, by, definition, backbones, width)
            axes.set_xlabel(wrapped(definition.x, 0.8 * width, plotting.HEADING_PT))
            axes.set_ylabel(WORDS.get(measure, re.sub(r"recall_(\d+)", r"R@\1 (%)", measure)))
        _add_legend(figure)
        plotting.add_title(figure, title)
    return figure


def read_points(table: pd.DataFrame, measure: str) -> pd.DataFrame:
    """Return one metric's mean, std and published value for each row of a results table."""
    rows = table[(table["measure"] == measure) & (table["status"] != "published")]
    return rows.set_index("row")[["mean", "std", "published"]].apply(pd.to_numeric)


def _draw(
    axes: Axes,
    points: pd.DataFrame,
    definition: CurveDefinition,
    backbones: dict[str, str],
    width: float,
) -> None:
    """Draw one panel; `backbones` maps table rows without pretraining to their architecture."""
    for number, (title, x_by_row) in enumerate(definition.curves.items()):
        name = as_built(title, backbones.get(min(x_by_row, default=""), ""))
        style = {**plotting.series_style(number), "markersize": 5, "linewidth": 1}
        ordered = points.assign(x=points.index.map(x_by_row)).dropna(subset="x").sort_values("x")
        measured, published = (ordered.dropna(subset=kind) for kind in ("mean", "published"))
        if len(measured):
            x, mean, spread = measured["x"], measured["mean"], measured["std"].fillna(0)
            # The legend shows the line alone, since an error bar would hide its marker's shape.
            axes.errorbar(x, mean, spread, capsize=2, **style).lines[0].set_label(name)
        if len(published):
            hollow = {**style, "markerfacecolor": "white", "linestyle": ":"}
            axes.plot(published["x"], published["published"], label=f"{title}, published", **hollow)
    for number, (title, row) in enumerate(definition.levels.items()):
        name = as_built(title, backbones.get(row, ""))
        if row in points.index and not math.isnan(level := points["mean"][row]):
            colour = plotting.series_style(len(definition.curves) + number)["color"]
            # Three dash patterns times eight colours give 24 distinct line styles.
            dashes = (4, 1.5, *(1, 1.5) * (number % 3))
            axes.axhline(level, color=colour, dashes=dashes, linewidth=1, label=name)
    axes.set_xscale(definition.scale)
    plotted = points.dropna(how="all").index
    curves = definition.curves.values()
    ticks = sorted({x for curve in curves for row, x in curve.items() if row in plotted})
    labels = {float(x): text for x, text in enumerate(definition.ticks)}
    room = 0.8 * width / max(1, len(ticks))
    texts = [
        wrapped(labels[x], room, plotting.SMALL_PT) if x in labels else f"{x:g}" for x in ticks
    ]
    axes.set_xticks(ticks, texts)
    axes.minorticks_off()


def _add_legend(figure: Figure) -> None:
    """Add one legend below all panels, where it hides no data, and make room for it."""
    width, height = figure.get_size_inches()
    handles = {
        wrapped(label, width - HANDLE_INCHES, plotting.SMALL_PT): handle
        for axes in figure.axes
        for handle, label in zip(*axes.get_legend_handles_labels(), strict=True)
    }
    if not handles:  # A single unnamed curve needs no legend.
        return
    labels = [*handles]
    widest = HANDLE_INCHES + max(text_width(label, plotting.SMALL_PT) for label in labels)
    num_columns = max(1, int(width / widest))
    heights = [text_height(label, plotting.SMALL_PT) + 0.04 for label in labels]
    figure.set_figheight(height + sum(heights) / num_columns + max(heights))
    figure.legend(
        handles.values(), labels, loc="outside lower center", ncols=num_columns, handlelength=4
    )


if __name__ == "__main__":
    run(main, DrawTableCurves)
