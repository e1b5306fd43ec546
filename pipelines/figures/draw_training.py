"""Command: the curves of one training: loss, learning rate, accuracy, and what its monitors say."""

from pathlib import Path

import pandas as pd
from matplotlib.figure import Figure

from pipelines.figures import plotting
from pipelines.io.command import log, run
from pipelines.io.errors import ContractError
from pipelines.training.history_store import read_history

WORDS = {
    "top1": "accuracy on training clips (%)",
    "validation_score": "score on held-out videos",
    "cluster_largest": "cluster largest (share)",
}
NUM_COLUMNS = 3
# More points than this need no mark each.
MOST_MARKED = 40


class DrawTraining(plotting.FigureArguments, kw_only=True):
    history: Path


def main(args: DrawTraining) -> None:
    history = read_history(args.history)
    if history.empty:
        raise ContractError(f"{args.history}: expected at least one interval, found none")
    plotting.write_figure(draw_curves(history, args.title), args)
    log.info("%s: %d intervals", args.png, len(history))


def draw_curves(history: pd.DataFrame, title: str) -> Figure:
    """One plot per quantity over training steps."""
    measured = [name for name in history.columns if name != "step" and history[name].notna().any()]
    with plotting.house_style():
        figure, grid = plotting.panels(len(measured), NUM_COLUMNS, 3.2, 2.3)
        for axes, name in zip(grid, measured, strict=True):
            chosen = history[["step", name]].dropna()
            values = chosen[name] * (100 if name == "top1" else 1)
            marker = plotting.MARKERS[0] if len(chosen) <= MOST_MARKED else ""
            axes.plot(
                chosen["step"], values, color=plotting.COLOURS[0], marker=marker, markersize=3
            )
            axes.set_xlabel("training step")
            axes.set_title(quantity(name))
            axes.ticklabel_format(axis="y", scilimits=(-3, 4))
        figure.suptitle(plotting.shortened(title), fontsize=10)
    return figure


def quantity(name: str) -> str:
    """A column's name in words; some names end in their unit.

    >>> quantity("cluster_entropy_bits"), quantity("top1"), quantity("loss")
    ('cluster entropy (bits)', 'accuracy on training clips (%)', 'loss')
    """
    for unit in ("bits", "px"):
        if name.endswith(f"_{unit}"):
            return f"{name.removesuffix(f'_{unit}').replace('_', ' ')} ({unit})"
    return WORDS.get(name, name.replace("_", " "))


if __name__ == "__main__":
    run(main, DrawTraining)
