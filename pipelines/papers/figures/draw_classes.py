"""Command: plot a method's per-class accuracy and confusion matrix, over all splits and seeds."""

from collections.abc import Sequence
from typing import Literal

import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from sklearn.metrics import confusion_matrix

from pipelines.io.arrays import FloatArray, IntArray
from pipelines.io.command import Files, log, run
from pipelines.io.scores import score_text
from pipelines.papers.evaluation.prediction_store import read_predictions
from pipelines.papers.figures import plotting
from pipelines.papers.figures.plotting import PAGE_INCHES, SMALL_PT
from pipelines.papers.figures.text_layout import text_height, text_width, wrapped

# Cells of the confusion matrix show their values for up to this many classes.
MAX_CLASSES_WITH_VALUES = 16
# With up to this many classes, the accuracy bars are beside the matrix; with more, below it.
MAX_CLASSES_SIDE_BY_SIDE = 30
# Maximum width of a class name as a row label, as a column label, and in the list of bars.
ROW_NAME_INCHES, COLUMN_NAME_INCHES, LISTED_NAME_INCHES = 2.0, 1.5, 5.0
BAR_INCHES = 0.6  # Minimum width of a bar for 100 % accuracy, including its margins.
MATRIX_INCHES = 3.8  # Height of the confusion matrix, if the bars are below it.
BARS_TITLE = "accuracy (%)"

RESULTS_VERSION = 2


class DrawClasses(plotting.FigureArguments, kw_only=True):
    predictions: Files


def main(args: DrawClasses) -> None:
    paths = args.predictions
    predictions = pd.concat([read_predictions(path) for path in paths])
    classes = sorted({*predictions["label"], *predictions["predicted"]})
    counts = confusion_matrix(predictions["label"], predictions["predicted"], labels=classes)
    title = f"{args.title}, {len(paths)} {'runs' if len(paths) > 1 else 'run'}"
    plotting.write_figure(draw_classes(counts, classes, title), args, title)
    log.info("%s: %d predictions", args.png, len(predictions))


def draw_classes(counts: IntArray, classes: Sequence[str], title: str) -> Figure:
    """Plot per-class accuracy, best first, and the confusion matrix in the same order.

    `counts` has true classes as rows and predicted classes as columns.
    """
    totals = counts.sum(axis=1)
    # Confusion matrix in percent of each true class; 0 for a class without test videos.
    percents = 100.0 * counts / np.maximum(1, totals[:, None])
    tested = np.flatnonzero(totals + counts.sum(axis=0))
    # Sort by accuracy; classes that are predicted but have no test videos come last.
    ranks = np.where(totals, percents.diagonal(), -1)
    order = tested[np.argsort(-ranks[tested], kind="stable")]
    percents = percents[np.ix_(order, order)]
    names = [classes[index] for index in order]
    labels = [f"{name} ({total})" for name, total in zip(names, totals[order], strict=True)]
    numbered = [f"{number}. {label}" for number, label in enumerate(labels, 1)]
    with plotting.house_style():
        if len(names) > MAX_CLASSES_SIDE_BY_SIDE:
            figure = _matrix_above_bars(percents, numbered)
        elif max(text_width(name, SMALL_PT) for name in names) > COLUMN_NAME_INCHES:
            figure = _bars_beside_matrix(percents, numbered, [])
        else:
            figure = _bars_beside_matrix(percents, labels, names)
        total = int(counts.sum())
        accuracy = score_text(100.0 * counts.diagonal().sum() / max(1, total), 1)
        plotting.add_title(figure, f"{title}: {accuracy} % of {total} predictions correct")
    return figure


def _bars_beside_matrix(
    percents: FloatArray, labels: Sequence[str], column_names: Sequence[str]
) -> Figure:
    """Draw bars and matrix with shared row labels; number the columns if they have no names."""
    labels = [wrapped(label, ROW_NAME_INCHES, SMALL_PT) for label in labels]
    row_height = max(text_height(label, SMALL_PT) for label in labels) + 0.02
    names_height = max((text_width(name, SMALL_PT) for name in column_names), default=0.1)
    height = max(min(0.35 * len(labels), 3.0), row_height * len(labels)) + names_height + 0.7
    figure = Figure(figsize=(PAGE_INCHES, height), layout="constrained")
    bars, matrix = figure.subplots(1, 2, width_ratios=(1, 3.5))
    _draw_bars(bars, percents.diagonal(), labels, np.ones_like(percents[0]), len(labels))
    bars.set(ylabel="true class (predictions)", title=BARS_TITLE)
    _draw_matrix(matrix, percents, "auto")
    matrix.set_yticks([])
    if column_names:
        matrix.set_xticks(range(1, len(labels) + 1), column_names, rotation=90)
    return figure


def _matrix_above_bars(percents: FloatArray, labels: Sequence[str]) -> Figure:
    """Draw the matrix with numbered classes, and below it the bars in as many columns as fit."""
    labels = [wrapped(label, LISTED_NAME_INCHES, SMALL_PT) for label in labels]
    widest = max(text_width(label, SMALL_PT) for label in labels)
    num_columns = max(1, int(PAGE_INCHES / (widest + BAR_INCHES)))
    columns = np.array_split(np.arange(len(labels)), num_columns)
    heights = np.array([text_height(label, SMALL_PT) for label in labels])
    list_height = max(heights[indices].sum() for indices in columns)
    parts = MATRIX_INCHES, list_height + 0.5
    figure = Figure(figsize=(PAGE_INCHES, sum(parts) + 0.1), layout="constrained")
    above, below = np.ravel(figure.subfigures(2, 1, height_ratios=parts, hspace=0, squeeze=False))
    matrix = above.subplots()
    _draw_matrix(matrix, percents, "equal")
    matrix.set_ylabel("true class")
    below.suptitle(f"class (predictions) and its {BARS_TITLE}", fontsize=plotting.HEADING_PT)
    for bars, indices in zip(np.ravel(below.subplots(1, num_columns)), columns, strict=True):
        column_labels = [labels[index] for index in indices]
        _draw_bars(bars, percents.diagonal()[indices], column_labels, heights[indices], list_height)
    return figure


def _draw_bars(
    axes: Axes, accuracies: FloatArray, labels: Sequence[str], heights: FloatArray, bottom: float
) -> None:
    """Draw one bar in each row. `heights` of the rows and `bottom` are in units of the y-axis."""
    centres = heights.cumsum() - heights / 2
    axes.barh(centres, accuracies, 0.75 * heights.min(), color=plotting.COLOURS[0])
    axes.set_yticks(centres, labels)
    axes.set(xlim=(0, 100), xticks=(0, 50, 100), ylim=(bottom, 0))
    axes.tick_params(axis="y", length=0)
    axes.grid(visible=False, axis="y")


def _draw_matrix(axes: Axes, percents: FloatArray, aspect: Literal["auto", "equal"]) -> None:
    """Draw the confusion matrix, with the first class at position 1."""
    end = len(percents) + 0.5
    image = axes.imshow(
        percents,
        cmap="Blues",
        vmin=0,
        vmax=100,
        aspect=aspect,
        interpolation="none",
        extent=(0.5, end, end, 0.5),
    )
    axes.set(xlabel="predicted class", title="confusion (% of the true class)")
    axes.locator_params(integer=True, nbins=MAX_CLASSES_WITH_VALUES if aspect == "auto" else 10)
    axes.grid(visible=False)
    if len(percents) > MAX_CLASSES_WITH_VALUES:
        axes.figure.colorbar(image, cax=axes.inset_axes((1.03, 0, 0.03, 1)))
        return
    for row, column in np.argwhere(percents):
        percent = percents[row, column]
        style = {"ha": "center", "va": "center", "color": "white" if percent > 60 else "black"}
        axes.text(column + 1, row + 1, score_text(percent), style, size=SMALL_PT)


if __name__ == "__main__":
    run(main, DrawClasses)
