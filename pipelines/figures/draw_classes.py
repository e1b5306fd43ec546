"""Command: accuracy per class and confusion matrix of one row, over its splits and seeds."""

from collections.abc import Sequence

import numpy as np
import pandas as pd
from matplotlib.figure import Figure
from sklearn.metrics import confusion_matrix

from pipelines.evaluation.prediction_store import read_predictions
from pipelines.figures import plotting
from pipelines.io.arrays import IntArray
from pipelines.io.command import Files, log, run

# Numbers in the cells of a confusion matrix, up to so many classes.
MOST_WRITTEN = 16
LONGEST_NAME = 24
CLASS_INCHES = 0.22


class DrawClasses(plotting.FigureArguments, kw_only=True):
    predictions: Files


def main(args: DrawClasses) -> None:
    """Pool the predictions of all runs."""
    paths = args.predictions
    predictions = pd.concat([read_predictions(path) for path in paths])
    classes = sorted({*predictions["label"], *predictions["predicted"]})
    counts = confusion_matrix(predictions["label"], predictions["predicted"], labels=classes)
    title = f"{args.title}, {len(paths)} {'runs' if len(paths) > 1 else 'run'}"
    plotting.write_figure(draw_classes(counts, classes, title), args, title)
    log.info("%s: %d predictions", args.png, len(predictions))


def draw_classes(counts: IntArray, classes: Sequence[str], title: str) -> Figure:
    """Accuracy per class as bars, best on top, beside the confusion matrix in the same order.

    In `counts` a row is a true class, a column a predicted one.
    """
    totals = counts.sum(axis=1)
    # Percent of each true class; 0 for one without predictions.
    shares = 100.0 * counts / np.maximum(1, totals[:, None])
    tested = np.flatnonzero(totals + counts.sum(axis=0))
    # Classes that are only predicted come last.
    ranks = np.where(totals, shares.diagonal(), -1)
    order = tested[np.argsort(-ranks[tested], kind="stable")]
    shares = shares[np.ix_(order, order)]
    names = [plotting.shortened(classes[index], LONGEST_NAME) for index in order]
    places, side = np.arange(len(names)), max(2.5, CLASS_INCHES * len(names))
    with plotting.house_style():
        figure = Figure(figsize=(2 * side + 5.5, side + 1.8), layout="constrained")
        bars, matrix = figure.subplots(1, 2)
        bars.barh(places, shares.diagonal(), color=plotting.COLOURS[0])
        counted = zip(names, totals[order], strict=True)
        bars.set_yticks(places, [f"{name} ({total})" for name, total in counted])
        bars.invert_yaxis()
        bars.set(xlim=(0, 100), xlabel="recognised (%)")
        bars.set_title("accuracy per class (number of predictions)")
        bars.grid(visible=False, axis="y")
        image = matrix.imshow(shares, cmap="Blues", vmin=0, vmax=100)
        matrix.set_xticks(places, names, rotation=90)
        matrix.set_yticks(places, names)
        matrix.set(xlabel="predicted class", ylabel="true class")
        matrix.set_title("confusion (% of the true class)")
        matrix.grid(visible=False)
        figure.colorbar(image, ax=matrix, shrink=0.8)
        for row, column in np.argwhere(shares) if len(names) <= MOST_WRITTEN else ():
            share = shares[row, column]
            ink = "white" if share > 60 else "black"
            matrix.text(column, row, f"{share:.0f}", ha="center", va="center", fontsize=7, c=ink)
        total = counts.sum()
        accuracy = 100.0 * counts.diagonal().sum() / max(1, total)
        figure.suptitle(f"{title}: {accuracy:.1f} % of {total} predictions right", fontsize=10)
    return figure


if __name__ == "__main__":
    run(main, DrawClasses)
