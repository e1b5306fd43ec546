"""Plot and tabulate the agreement of the animals' totals in docs/scores/totals.csv.

    python -m docs.scripts.score_totals
    python -m docs.scripts.score_totals results/mice_model AllLabDataOFT_final.csv

Each argument is a model folder or DLCAnalyzer's label file. Its rows in totals.csv are recomputed.
"""

import argparse
from collections.abc import Iterator
from itertools import combinations
from pathlib import Path

import pandas as pd
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from matplotlib.patches import Patch

from pipelines import agreement, load_model
from pipelines.labs.inference.search_recording import validation_of
from pipelines.labs.observations.totals import (
    MEASURES,
    PairedTotal,
    TotalAgreement,
    compare_totals,
    pair_totals,
)
from pipelines.papers.figures.plotting import PAGE_INCHES, house_style

SCORES = Path(__file__).parents[1] / "scores/totals.csv"
AGREEMENT = SCORES.with_name("totals_agreement.csv")
PICTURE = Path(__file__).parents[1] / "pictures/totals_agreement.webp"
COLOURS = {
    "reliable": "#0072B2",
    "inconclusive": "#56B4E9",
    "unreliable": "#E69F00",
    "biased": "#882255",
    "not validated": "#999999",
}
BEHAVIOURS = {
    "Supported": "supported rearing",
    "Unsupported": "unsupported rearing",
    "Grooming": "grooming",
}


def score(path: Path) -> Iterator[pd.DataFrame]:
    if path.is_dir():
        validation = validation_of(load_model(path))
        yield pd.DataFrame(pair_totals(validation.pairs)).assign(
            study=path.name.removesuffix("_model")
        )
        return
    labels = pd.read_csv(path, sep=";")
    events = labels.assign(video=labels["ID"], label=labels["type"].map(BEHAVIOURS))
    events = events[["video", "from", "to", "label"]].dropna()
    raters = enumerate((table for _, table in events.groupby(labels["Experimenter"])), 1)
    for (first_number, first), (second_number, second) in combinations(raters, 2):
        paired = pd.DataFrame(agreement(first, second).attrs["paired_totals"])
        yield paired.assign(study=f"raters {first_number} and {second_number}")


def read_scores() -> pd.DataFrame:
    return pd.read_csv(SCORES, keep_default_na=False, dtype={"group": str})


def compare_studies() -> Iterator[tuple[str, TotalAgreement]]:
    for study, rows in read_scores().groupby("study"):
        paired = map(PairedTotal._make, rows[[*PairedTotal._fields]].itertuples(index=False))
        yield from ((str(study), row) for row in compare_totals(paired))


def tabulate() -> pd.DataFrame:
    table = pd.DataFrame({"study": study, **row._asdict()} for study, row in compare_studies())
    numbers = ["n", "bias_percent", "icc", "icc_low", "icc_high", "slope"]
    return table[["study", "label", "measure", *numbers, "verdict"]].round(3)


def draw(table: pd.DataFrame) -> Figure:
    """Draw a band for each behaviour, with a marker for each of its measures."""
    figure = Figure(figsize=(PAGE_INCHES, 8), layout="constrained")
    bias, icc, slope = figure.subplots(1, 3, sharey=True)
    markers = dict(zip(MEASURES, "os^", strict=True))
    offsets = dict(zip(MEASURES, (-0.28, 0, 0.28), strict=True))
    bands, names = pd.factorize(table["study"] + ": " + table["label"])
    for band, row in zip(bands, table.itertuples(), strict=True):
        y, colour = band + offsets[row.measure], COLOURS[row.verdict]
        icc.hlines(y, row.icc_low, row.icc_high, colour, linewidth=0.8)
        for axes, x in ((bias, row.bias_percent), (icc, row.icc), (slope, row.slope)):
            axes.plot(x, y, markers[row.measure], color=colour, markersize=3.5)
    panels = (bias, "bias in %", 0), (icc, "ICC, with its 95 % interval", 1), (slope, "slope", 1)
    for axes, title, perfect in panels:
        axes.set_title(title)
        axes.axvline(perfect, color="black", linewidth=0.6, zorder=1)
        axes.grid(False, axis="y")
        axes.tick_params(left=False, labeltop=True)
        for band in range(0, len(names), 2):
            axes.axhspan(band - 0.5, band + 0.5, color="#f2f2f2", zorder=0)
    bias.set(yticks=range(len(names)), yticklabels=names, ylim=(len(names) - 0.5, -0.5))
    legend = [
        Line2D([], [], color="black", marker=markers[key], linestyle="", markersize=4, label=name)
        for key, name in MEASURES.items()
    ]
    legend += [Patch(color=colour, label=verdict) for verdict, colour in COLOURS.items()]
    figure.legend(
        handles=legend, loc="outside upper center", ncols=8, handlelength=1, columnspacing=1
    )
    return figure


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sources", nargs="*", type=Path)
    if sources := parser.parse_args().sources:
        new = pd.concat(table for source in sources for table in score(source))
        old = read_scores() if SCORES.exists() else new
        pd.concat([old[~old["study"].isin(new["study"])], new]).to_csv(SCORES, index=False)
    table = tabulate()
    table.to_csv(AGREEMENT, index=False)
    with house_style():
        draw(table).savefig(PICTURE, dpi=140, pil_kwargs={"lossless": True})
