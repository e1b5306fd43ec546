"""Command: what has been measured of a target's headline tables, and what has not, on one page."""

from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import msgspec
import pandas as pd

from pipelines.io.atomic import write_text
from pipelines.io.command import Arguments, Output, log, run
from pipelines.tables.build_leaderboard import leaderboard_rows
from pipelines.tables.build_table5 import table5_rows
from pipelines.tables.publication import MakeRows, Row, grid, scope_lines, spread
from pipelines.tables.runs_store import TableConfig, measure
from pipelines.tables.scope import shared_remarks

NUMERIC = ("top-1 (%)", "published (%)", "runs")
NOTE = (
    "Top-1: share of test videos classified rightly, mean over splits of the mean over seeds, with "
    "the sample standard deviation over splits (over seeds where there is one split). Published: "
    "what the method's paper prints for this dataset, often with another backbone or source. Runs: "
    "splits times seeds. Rows with status smoke only prove that the pieces fit; their numbers mean "
    "nothing."
)


class BuildSummary(Arguments):
    leaderboard: TableConfig
    table5: TableConfig
    out: Output


class Summary(NamedTuple):
    table: pd.DataFrame  # what `headline` gives
    missing: Sequence[str]  # rows that are not measured, or not all of whose runs are
    whole: str  # name of the file that has them all
    remarks: Sequence[str]  # on all measured rows


def main(args: BuildSummary) -> None:
    leaderboard = summarise(args.leaderboard, "leaderboard", leaderboard_rows)
    table5 = summarise(args.table5, "table5", table5_rows)
    tables = {
        "Every method on one backbone, one protocol": leaderboard,
        "Knowledge transfer from motion (MotionFit, Table 5)": table5,
    }
    page = summary_page(args.table5.target, tables)
    write_text(args.out, page)
    log.info("%s\n%s", args.out, page)


def summarise(config: TableConfig, name: str, make_rows: MakeRows) -> Summary:
    """One table, as far as its runs are there; `name` is as in the file name of the whole table."""
    # The networks are not looked at: they may have been removed since.
    there = [
        msgspec.structs.replace(item, model="", initial="")
        for item in config.runs
        if Path(item.predictions).is_file()
    ]
    planned = Counter(item.method for item in config.runs)
    counts = Counter(item.method for item in there)
    rows = make_rows(config, [measure(item) for item in there])
    for row in rows:
        if planned[row["method"]] and not counts[row["method"]]:
            row["status"] = "not measured"
    missing = [
        f"{method} ({counts[method]} of {count} runs)" if counts[method] else method
        for method, count in planned.items()
        if counts[method] < count
    ]
    remarks = shared_remarks([row["reason"] for row in rows if row["status"] == "measured"])
    return Summary(headline(rows), missing, f"{config.target}_{name}.csv", remarks)


def headline(rows: Sequence[Row]) -> pd.DataFrame:
    """The columns that matter, as text, of rows that have a number, ours or printed."""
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
    """Every table in Markdown with what is missing, then every table in LaTeX.

    Columns that are empty everywhere are left out.
    """
    lines, latex = [f"# {target}: summary", "", NOTE], []
    for title, (table, missing, whole, remarks) in tables.items():
        lines += ["", f"## {title}", "", *scope_lines(remarks)]
        if len(table):
            filled = table.loc[:, (table != "").any()]
            lines += [*grid(filled), ""]
            places = "".join("r" if name in NUMERIC else "l" for name in filled.columns)
            source = filled.to_latex(index=False, escape=True, column_format=places)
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
