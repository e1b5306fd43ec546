"""Command: draw a forest plot of the papers' claims."""

from pathlib import Path

import numpy as np
import pandas as pd
from matplotlib.figure import Figure

from pipelines.io.command import log, run
from pipelines.io.csv_rows import cell_text
from pipelines.papers.figures import plotting
from pipelines.papers.figures.text_layout import text_height, wrapped

COLOURS = {"confirmed": plotting.COLOURS[0], "contradicted": plotting.COLOURS[1]}
UNDECIDED = "#666666"
CLAIM_INCHES = 3.0

RESULTS_VERSION = 4


class DrawClaims(plotting.FigureArguments, kw_only=True):
    table: Path


def main(args: DrawClaims) -> None:
    table = pd.read_csv(args.table, converters={"claim": cell_text})
    plotting.write_figure(forest_plot(table, args.title), args)
    log.info("%s: %s", args.png, args.title)


def forest_plot(claims: pd.DataFrame, title: str) -> Figure:
    """Plot each claim's published effect, and the measured one with its interval and verdict."""
    verdicts = claims["verdict"].astype(object).fillna(claims["status"]).tolist()
    colours = [COLOURS.get(verdict, UNDECIDED) for verdict in verdicts]
    texts = [wrapped(claim, CLAIM_INCHES, plotting.SMALL_PT) for claim in claims["claim"]]
    # The y-axis is in inches, so that a row is as high as its text.
    heights = np.array([text_height(text, plotting.SMALL_PT) + 0.07 for text in texts])
    y = heights.cumsum() - heights / 2
    with plotting.house_style():
        figure, (axes,) = plotting.panels(1, 1, plotting.PAGE_INCHES, 0.9 + heights.sum())
        axes.axvline(0, color="black", linewidth=0.8)
        axes.hlines(y, claims["low"], claims["high"], colours, linewidth=2)
        axes.scatter(claims["effect"], y, 16, colours, label="measured, with its 95 % interval")
        if claims["published_effect"].notna().any():
            published = claims["published_effect"]
            label = "published, on all of UCF101"
            axes.plot(published, y, "kD", fillstyle="none", markersize=4, label=label)
        axes.set_yticks(y, texts)
        axes.set_ylim(heights.sum(), 0)
        axes.set_xlabel("gain over the baseline (points)\nverdicts are after Holm's correction")
        for row, verdict, colour in zip(y, verdicts, colours, strict=True):
            beside = axes.get_yaxis_transform()
            axes.text(
                1.02, row, verdict, c=colour, size=plotting.SMALL_PT, va="center", transform=beside
            )
        figure.legend(loc="outside lower right", ncols=2)
        plotting.add_title(figure, title)
    return figure


if __name__ == "__main__":
    run(main, DrawClaims)
