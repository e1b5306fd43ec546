"""Paired gains with their verdicts, computed from a table's counts."""

from collections.abc import Iterable
from pathlib import Path

import pandas as pd

from pipelines.features.evaluation.intervals import LEVEL, holm
from pipelines.io.errors import ConfigError, check_one_of
from pipelines.papers.tables.counts import estimate, paired, summarise
from pipelines.papers.tables.counts_store import TableCounts, read_counts
from pipelines.papers.tables.publication import Row, rounded

COLUMNS = (
    *("row", "baseline", "measure", "row_mean", "baseline_mean", "effect", "low", "high"),
    *("num_seeds", "p_value", "p_holm", "verdict"),
)


def paired_gains(
    counts: str | Path, pairs: Iterable[tuple[str, str]] | None = None
) -> pd.DataFrame:
    """Recompute a table's gains and verdicts from its counts, without any other file.

    Args:
        counts: A file `results/{target}_{table}_counts.csv`.
        pairs: Names of a row and its baseline, such as `[("motionfit", "mers")]`, to compare in
            each measure that both have. By default, the table's own comparisons.

    Returns:
        One line per comparison: `row`, `baseline`, `measure`, `row_mean`, `baseline_mean`,
        `effect` with its 95 % interval from `low` to `high`, `num_seeds`, `p_value`, `p_holm` and
        `verdict`. Holm's correction is over these lines. With one seed, there are no intervals
        and p-values.
    """
    table = read_counts(Path(counts))
    comparisons = None
    if pairs is not None:
        comparisons = [
            (row, measure, baseline)
            for row, baseline in pairs
            for measure in _shared_measures(table, row, baseline)
        ]
    lines = gain_lines(table, comparisons)
    filled = [{name: cell for name, cell in line.items() if cell != ""} for line in lines]
    return pd.DataFrame(filled, columns=[*COLUMNS])


def _shared_measures(table: TableCounts, row: str, baseline: str) -> list[str]:
    for name in (row, baseline):
        check_one_of("pairs", name, dict.fromkeys(key for key, _ in table.counts))
    measures = [measure for name, measure in table.counts if name == row]
    return [measure for measure in measures if (baseline, measure) in table.counts] or measures


def gain_lines(
    table: TableCounts, comparisons: Iterable[tuple[str, str, str]] | None = None
) -> list[Row]:
    """Return a line of `COLUMNS` for each comparison; by default for the table's own ones."""
    if comparisons is None:
        comparisons = [(*key, baseline) for key, baseline in table.baselines.items()]
    lines = [_line(table, *comparison) for comparison in comparisons]
    tested = [line for line in lines if line["p_value"] != ""]
    for line, p_holm in zip(tested, holm([line["p_value"] for line in tested]), strict=True):
        if p_holm < 1 - LEVEL:
            line["verdict"] = "confirmed" if line["effect"] > 0 else "contradicted"
        line.update(p_value=float(f"{line['p_value']:.3g}"), p_holm=float(f"{p_holm:.3g}"))
    return lines


def _line(table: TableCounts, row: str, measure: str, baseline: str) -> Row:
    pair = paired(table.counts[row, measure], table.counts.get((baseline, measure), {}))
    if not pair[0]:
        raise ConfigError(
            f"{row} and {baseline} share no run that is scored by {measure}; compare rows that "
            "have the same measure and seeds"
        )
    gain = summarise(*pair)
    line: Row = dict.fromkeys(COLUMNS, "") | {
        "row": row,
        "baseline": baseline,
        "measure": measure,
        "row_mean": rounded(summarise(pair[0]).mean),
        "baseline_mean": rounded(summarise(pair[1]).mean),
        "effect": rounded(gain.mean),
        "num_seeds": gain.num_seeds,
        "verdict": "inconclusive",
    }
    # A verdict needs several seeds: runs on different label subsets share one pretrained network.
    if gain.num_seeds > 1:
        line |= {"low": rounded(gain.low), "high": rounded(gain.high)}
        line["p_value"] = estimate(*pair).p_value()
    return line
