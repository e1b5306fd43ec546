"""Print a table of docs/results_recordings.md from each animal's totals in docs/scores/totals.csv.

    python -m docs.scripts.score_totals
    python -m docs.scripts.score_totals results/mice_model AllLabDataOFT_final.csv

Arguments first replace their rows of that file: model folders, or DLCAnalyzer's labels.
"""

import argparse
import sys
from collections.abc import Iterator
from itertools import combinations
from pathlib import Path

import pandas as pd

from pipelines import agreement, load_model
from pipelines.inference.search_recording import validation_of
from pipelines.observations.totals import (
    MEASURES,
    PairedTotal,
    TotalAgreement,
    compare_totals,
    format_agreement,
    pair_totals,
)

SCORES = Path(__file__).parents[1] / "scores/totals.csv"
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


def format_table() -> str:
    cells: dict[tuple[str, str], dict[str, str]] = {}
    for study, row in compare_studies():
        _, _, percent, _, icc, slope, verdict = format_agreement(row)
        verdict = f"**{verdict}**" if verdict == "reliable" else verdict
        cells.setdefault((study, row.label), {})[row.measure] = (
            f"{percent} %; {icc or 'none'}; {slope or 'none'}; {verdict}"
        )
    rows = [("data", "behaviour", *MEASURES.values()), ["---"] * (2 + len(MEASURES))]
    rows += [(*key, *(cells[key].get(measure, "") for measure in MEASURES)) for key in cells]
    return "".join(f"| {' | '.join(row)} |\n" for row in rows)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sources", nargs="*", type=Path)
    if sources := parser.parse_args().sources:
        new = pd.concat(table for source in sources for table in score(source))
        old = read_scores() if SCORES.exists() else new
        pd.concat([old[~old["study"].isin(new["study"])], new]).to_csv(SCORES, index=False)
    sys.stdout.write(format_table())
