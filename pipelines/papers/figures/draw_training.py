"""Command: plot the loss, learning rate, accuracy and monitors of one training run."""

from pathlib import Path

import pandas as pd
from matplotlib.figure import Figure

from pipelines.io.command import log, run
from pipelines.io.errors import ContractError
from pipelines.papers.figures import plotting
from pipelines.papers.figures.text_layout import wrapped
from pipelines.papers.training.history_store import read_history

WORDS = {
    "top1": "accuracy on training clips (%)",
    "validation_score": "score on held-out videos",
    "cluster_largest": "largest cluster (fraction)",
}
NUM_COLUMNS = 3
PANEL_INCHES = plotting.PAGE_INCHES / NUM_COLUMNS
# Curves with more points than this are plotted without markers.
MAX_MARKERS = 40

RESULTS_VERSION = 2


class DrawTraining(plotting.FigureArguments, kw_only=True):
    history: Path


def main(args: DrawTraining) -> None:
    history = read_history(args.history)
    if history.empty:
        raise ContractError(f"{args.history}: expected at least one interval, found none")
    plotting.write_figure(draw_curves(history, args.title), args)
    log.info("%s: %d intervals", args.png, len(history))


def draw_curves(history: pd.DataFrame, title: str) -> Figure:
    measured = [name for name in history.columns if name != "step" and history[name].notna().any()]
    with plotting.house_style():
        figure, grid = plotting.panels(len(measured), NUM_COLUMNS, PANEL_INCHES, 1.7)
        for axes, name in zip(grid, measured, strict=True):
            curve = history[["step", name]].dropna()
            values = curve[name] * (100 if name == "top1" else 1)
            marker = plotting.MARKERS[0] if len(curve) <= MAX_MARKERS else ""
            axes.plot(curve["step"], values, color=plotting.COLOURS[0], marker=marker, markersize=3)
            axes.set_xlabel("training step")
            axes.locator_params(axis="x", nbins=4, integer=True)
            axes.set_title(wrapped(quantity(name), 0.8 * PANEL_INCHES, plotting.HEADING_PT))
            axes.ticklabel_format(axis="y", scilimits=(-3, 4))
        plotting.add_title(figure, title)
    return figure


def quantity(name: str) -> str:
    """Convert a column name to a title, with a unit suffix in parentheses.

    >>> quantity("cluster_entropy_bits"), quantity("top1"), quantity("loss")
    ('cluster entropy (bits)', 'accuracy on training clips (%)', 'loss')
    """
    for unit in ("bits", "px"):
        if name.endswith(f"_{unit}"):
            return f"{name.removesuffix(f'_{unit}').replace('_', ' ')} ({unit})"
    return WORDS.get(name, name.replace("_", " "))


if __name__ == "__main__":
    run(main, DrawTraining)
