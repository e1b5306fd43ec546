"""Command: draw a forest plot of the papers' claims."""

from pathlib import Path

import pandas as pd
from matplotlib.figure import Figure

from pipelines.figures import plotting
from pipelines.io.command import log, run
from pipelines.io.csv_rows import cell_text

COLOURS = {"confirmed": plotting.COLOURS[0], "contradicted": plotting.COLOURS[1]}
UNDECIDED = "#666666"

RESULTS_VERSION = 2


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
    y = range(len(claims))
    with plotting.house_style():
        figure, (axes,) = plotting.panels(1, 1, 9.5, 1.3 + 0.27 * len(claims))
        axes.axvline(0, color="black", linewidth=0.8)
        axes.hlines(y, claims["low"], claims["high"], colours, linewidth=2)
        axes.scatter(claims["effect"], y, c=colours, label="measured, with its 95 % interval")
        if claims["published_effect"].notna().any():
            axes.plot(claims["published_effect"], y, "kD", fillstyle="none", label="published")
        axes.set_yticks(y, claims["claim"])
        axes.set_ylim(len(claims) - 0.5, -0.5)
        axes.set_xlabel("gain over the baseline (points); verdicts are after Holm's correction")
        for row, verdict, colour in zip(y, verdicts, colours, strict=True):
            axes.text(
                1.02, row, verdict, color=colour, va="center", transform=axes.get_yaxis_transform()
            )
        figure.legend(loc="outside lower right", ncols=2, frameon=False)
        figure.suptitle(title, fontsize=10)
    return figure


if __name__ == "__main__":
    run(main, DrawClaims)
