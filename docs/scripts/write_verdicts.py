"""Derive the verdicts on the papers' claims from docs/scores/ucf101_verdicts_counts.csv.

python -m docs.scripts.write_verdicts [--check] [results/ucf101_CLAIMS_counts.csv ...]

This writes docs/scores/ucf101_verdicts.csv and the table in docs/results.md. If you give files of
counts, they replace the stored counts of the same claims, so a claim can be run on its own.
The committed counts of claims 1 to 5, 7 and 16 are from an AMD EPYC, and the rest from Intel Xeons.
"""

import re
import sys
from pathlib import Path

from pipelines.io.csv_rows import csv_bytes
from pipelines.papers.tables.claims import ClaimLine
from pipelines.papers.tables.counts_store import TableCounts, read_counts, write_counts
from pipelines.papers.tables.definition import main_measure, read_definition
from pipelines.papers.tables.gains import gain_lines
from pipelines.papers.tables.publication import Row, markdown_text, one_decimal
from pipelines.runner.plan.tables import published_gain

ROOT = Path(__file__).resolve().parents[2]
COUNTS = ROOT / "docs/scores/ucf101_verdicts_counts.csv"
VERDICTS = ROOT / "docs/scores/ucf101_verdicts.csv"
PAGE = ROOT / "docs/results.md"
TABLES = ROOT / "workflow/tables"
CLAIMS = read_definition(TABLES / "verdicts.yaml").claims
COLUMNS = [name for name in ClaimLine._fields if name not in ("status", "reason")]
INTERVAL = ("effect", "low", "high")


def merged(*tables: TableCounts) -> TableCounts:
    """Number the claims as in verdicts.yaml. If several tables have a claim, use the last."""
    numbers = {
        (claim.table, claim.row, claim.gain_over): number
        for number, claim in enumerate(CLAIMS, start=1)
    }
    comparisons = {}
    for table in tables:
        for (row, measure), baseline in table.baselines.items():
            comparison = (*row.split("/")[1:], baseline.split("/")[-1])
            if comparison not in numbers:
                sys.exit(f"expected claims of verdicts.yaml, found {row} over {baseline}")
            comparisons[numbers[comparison]] = table, row, measure, baseline
    counts, baselines = {}, {}
    for number, (table, row, measure, baseline) in sorted(comparisons.items()):
        new_row, new_baseline = (re.sub(r"^\d+", str(number), name) for name in (row, baseline))
        counts[new_baseline, measure] = table.counts[baseline, measure]
        counts[new_row, measure] = table.counts[row, measure]
        baselines[new_row, measure] = new_baseline
    return TableCounts(counts, baselines)


def verdict_lines(counts: TableCounts) -> list[Row]:
    gains = {gain["row"]: gain for gain in gain_lines(counts)}
    lines = []
    for number, claim in enumerate(CLAIMS, start=1):
        table = read_definition(TABLES / f"{claim.table}.yaml")
        rows = table.rows_by_key()
        published = published_gain(table, rows, claim, main_measure(rows[claim.row].measures))
        line = gains[f"{number}/{claim.table}/{claim.row}"]
        line |= {"claim": claim.text, "table": claim.table, "row": claim.row}
        line |= {"baseline": claim.gain_over, "published_effect": published.get("gain", "")}
        lines.append(line)
    return lines


def markdown(lines: list[Row]) -> str:
    text = (
        "| no. | claim | score | effect | baseline's score | published effect | corrected p-value "
        "| verdict |\n|---|---|---|---|---|---|---|---|\n"
    )
    for number, line in enumerate(lines, start=1):
        effect = "{} ({} to {})".format(*(one_decimal(line[key]) for key in INTERVAL))
        p_holm = "< 0.001" if line["p_holm"] < 0.001 else f"{line['p_holm']:.3f}"
        cells = [str(number), markdown_text(line["claim"]), one_decimal(line["row_mean"]), effect]
        cells += [one_decimal(line["baseline_mean"]), one_decimal(line["published_effect"])]
        text += f"| {' | '.join([*cells, p_holm, line['verdict']])} |\n"
    return text


def contents(counts: TableCounts) -> dict[Path, bytes]:
    """Return the content of each file that is generated from the counts of correct predictions."""
    lines = verdict_lines(counts)
    cells = [{name: str(line[name]) for name in COLUMNS} for line in lines]
    page = re.sub(
        r"(write_verdicts.*-->\n\n)(?:\|.*\n)*",
        lambda match: match[1] + markdown(lines),
        PAGE.read_text("utf-8"),
    )
    return {VERDICTS: csv_bytes(COLUMNS, cells), PAGE: page.encode()}


if __name__ == "__main__":
    if "--check" not in sys.argv:
        write_counts(COUNTS, merged(*map(read_counts, [COUNTS, *map(Path, sys.argv[1:])])))
    for path, content in contents(read_counts(COUNTS)).items():
        if "--check" not in sys.argv:
            path.write_bytes(content)
        elif content != path.read_bytes():
            sys.exit(f"{path} is out of date; run python -m docs.scripts.write_verdicts")
