"""Command: summarise a target's Table 5 and leaderboard from the runs finished so far."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import pandas as pd
from msgspec.structs import replace

from pipelines.io.atomic import write_text
from pipelines.io.command import Arguments, Output, log, run
from pipelines.papers.tables.headline import method_lines
from pipelines.papers.tables.publication import Row, grid, scope_lines, spread
from pipelines.papers.tables.scope import shared_remarks
from pipelines.papers.tables.scoring import count_table
from pipelines.papers.tables.table_config import RowConfig, TableConfig

NUMERIC = ("top-1 (%)", "published (%)", "runs")
NOTE = (
    "Top-1: test accuracy, averaged over seeds and then splits, with the sample standard deviation "
    "over splits (over seeds if there is one split). Published: the value in the method's paper "
    "for this dataset, often with another backbone or source. Runs: splits times seeds. Rows with "
    "status smoke come from a smoke test; their scores are meaningless."
)

RESULTS_VERSION = 2


class BuildSummary(Arguments):
    leaderboard: TableConfig
    table5: TableConfig
    out: Output


class Summary(NamedTuple):
    table: pd.DataFrame  # Columns: method, top-1, published value, number of runs, status.
    missing: Sequence[str]  # Methods with unfinished runs.
    whole: str  # File name of the complete table.
    remarks: Sequence[str]  # Caveats that apply to all measured rows.


def main(args: BuildSummary) -> None:
    tables = {
        "Every method on one backbone, one protocol": summarise(args.leaderboard),
        "Knowledge transfer from motion (MotionFit, Table 5)": summarise(args.table5),
    }
    page = summary_page(args.table5.target, tables)
    write_text(args.out, page)
    log.info("%s\n%s", args.out, page)


def _with_finished_runs(row: RowConfig) -> RowConfig:
    runs = tuple(run for run in row.runs if Path(run.predictions).is_file())
    unused = ("",) * len(runs)
    return replace(row, runs=runs, histories=unused, retrievals=unused)


def summarise(config: TableConfig) -> Summary:
    finished = replace(config, rows=tuple(map(_with_finished_runs, config.rows)))
    planned = {row.method: len(row.runs) for row in config.rows}
    counts = {row.method: len(row.runs) for row in finished.rows}
    rows = method_lines(finished, count_table(finished))
    for row in rows:
        if planned[row["method"]] and not counts[row["method"]]:
            row["status"] = "not measured"
    missing = [
        f"{method} ({counts[method]} of {count} runs)" if counts[method] else method
        for method, count in planned.items()
        if counts[method] < count
    ]
    remarks = shared_remarks([row["reason"] for row in rows if row["status"] == "measured"])
    return Summary(headline(rows), missing, f"{config.target}_{config.layout}.csv", remarks)


def headline(rows: Sequence[Row]) -> pd.DataFrame:
    """Return the main columns, as text, of rows with a measured or published value."""
    shown = [
        {
            "method": row["method"],
            "top-1 (%)": spread(row["top1_mean"], row["top1_std"]),
            "published (%)": row["published_top1"],
            "runs": row["num_splits"] and row["num_splits"] * row["num_seeds"],
            "status": row["status"],
        }
        for row in rows
        if row["top1_mean"] != "" or row["published_top1"] != ""
    ]
    return pd.DataFrame(shown).astype(str)


def summary_page(target: str, tables: Mapping[str, Summary]) -> str:
    """Render all tables in Markdown and then in LaTeX, without empty columns."""
    lines, latex = [f"# {target}: summary", "", NOTE], []
    for title, (table, missing, whole, remarks) in tables.items():
        lines += ["", f"## {title}", "", *scope_lines(remarks)]
        if len(table):
            filled = table.loc[:, (table != "").any()]
            lines += [*grid(filled), ""]
            alignment = "".join("r" if name in NUMERIC else "l" for name in filled.columns)
            source = filled.to_latex(index=False, escape=True, column_format=alignment)
            source = source.replace("+-", r"$\pm$")
            latex += ["", title, "", "```latex", *source.splitlines(), "```"]
        if missing:
            lines += [
                f"Not measured yet: {', '.join(missing)}. "
                f"`motion make results/{whole}` measures them."
            ]
    if latex:
        lines += ["", "## The same in LaTeX", "", "For the package booktabs.", *latex]
    return "\n".join(lines) + "\n"


if __name__ == "__main__":
    run(main, BuildSummary)
