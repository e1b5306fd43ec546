"""Command: collect the measured rows of a target's tables in one Markdown file."""

from collections.abc import Mapping, Sequence

from pipelines.io.atomic import write_text
from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.provenance import written_by
from pipelines.papers.tables.headline import read_lines
from pipelines.papers.tables.publication import (
    Row,
    markdown_text,
    one_decimal,
    remarked_grid,
    scope_lines,
    spread,
)
from pipelines.papers.tables.render_page import anchor
from pipelines.papers.tables.scope import shared_remarks, split_published, without_remarks

LEGEND = (
    "All scores are of the target {target}, even if a title names the dataset of the paper's "
    "table. They are in percent and gains in points, +- the standard deviation over splits, or "
    "else over seeds and random subsets of the labels. Each table's own file, "
    "`results/{target}_{{table}}.csv`, also quotes the methods that are not implemented here."
)
NOT_COMPARABLE = (
    "**A published value in parentheses is not comparable** with the score beside it, because the "
    "data or the settings differ. Rows keep the names of the paper's settings, such as `full_r50` "
    "or `k128`; the other columns say what was run."
)
ONE_SEED = (
    "**One seed decides nothing.** With another seed, a difference of several points between two "
    "rows can vanish or change its sign. The table `verdicts` tests the large effects with several."
)
SHOWN = ("row", "backbone", "frames", "resolution", "measure", "score", "published", "reason")

RESULTS_VERSION = 2


class CollectTables(Arguments):
    target: str
    titles: tuple[str, ...]  # One title per table.
    tables: Files
    out: Output


def main(args: CollectTables) -> None:
    tables = dict(zip(args.titles, map(read_lines, args.tables), strict=True))
    write_text(args.out, f"{report(args.target, tables)}\n{written_by()}\n")
    log.info("%s", args.out)


def report(target: str, tables: Mapping[str, Sequence[Row]]) -> str:
    """Return the Markdown of some tables, given the lines of their CSV files by title."""
    shown = {
        title: [_shown(line) for line in lines if line["status"] != "published"]
        for title, lines in tables.items()
    }
    measured = [line for lines in shown.values() for line in lines if line["score"]]
    shared = shared_remarks([line["reason"] for line in measured])
    page = [f"# {target}: all tables", "", LEGEND.format(target=target), ""]
    if any(line["published"].startswith("(") for line in measured):
        page += [NOT_COMPARABLE, ""]
    if any(line["num_seeds"] == "1" for line in measured):
        page += [ONE_SEED, ""]
    page += [*scope_lines(shared), "## Contents", ""]
    page += [f"- [{markdown_text(title)}](#{anchor(title)})" for title in shown]
    for title, lines in shown.items():
        lines = [line | {"reason": without_remarks(line["reason"], shared)} for line in lines]
        page += [
            "",
            f"## {markdown_text(title)}",
            "",
            *remarked_grid(lines, SHOWN, is_compact=True),
        ]
    return "\n".join(page) + "\n"


def _shown(line: Row) -> Row:
    reason, incomparable = split_published(line["reason"])
    published = f"({one_decimal(incomparable)})" if incomparable else one_decimal(line["published"])
    score = spread(one_decimal(line["mean"]), one_decimal(line["std"]))
    # `row` comes first, since the list of rows that were not run names each by its first cell.
    return {"row": line["row"], **line, "score": score, "published": published, "reason": reason}


if __name__ == "__main__":
    run(main, CollectTables)
