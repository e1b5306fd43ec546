"""Command: collect the measured rows of a target's tables in one Markdown file."""

from pathlib import Path

from pipelines.io.atomic import write_text
from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.csv_rows import read_table
from pipelines.io.provenance import written_by
from pipelines.tables.headline import RENAMED
from pipelines.tables.publication import Row, remarked_grid, scope_lines, spread
from pipelines.tables.scope import shared_remarks, without_remarks

LEGEND = (
    "All scores are of the target {target}, even if a title names the dataset of the paper's "
    "table. They are in percent and gains in points, +- the standard deviation over splits, or "
    "else over seeds and random subsets of the labels. Each table's own file, "
    "`results/{target}_{{table}}.csv`, also quotes the methods that are not implemented here."
)
ONE_SEED = (
    "**One seed decides nothing.** With another seed, a difference of several points between two "
    "rows can vanish or change its sign. The table `verdicts` tests the large effects with several."
)
SHOWN = ("row", "backbone", "frames", "resolution", "measure", "score", "published", "reason")


class CollectTables(Arguments):
    target: str
    titles: tuple[str, ...]  # one for each table
    tables: Files
    out: Output


def main(args: CollectTables) -> None:
    tables = [*map(_read_lines, args.tables)]
    measured = [line for lines in tables for line in lines if line["status"] == "measured"]
    shared = shared_remarks([line["reason"] for line in measured])
    page = [f"# {args.target}: all tables", "", LEGEND.format(target=args.target), ""]
    if any(line["num_seeds"] == "1" for line in measured):
        page += [ONE_SEED, ""]
    page += scope_lines(shared)
    for title, lines in zip(args.titles, tables, strict=True):
        lines = [line | {"reason": without_remarks(line["reason"], shared)} for line in lines]
        filled = [column for column in SHOWN if any(line[column] for line in lines)]
        page += [f"## {title}", "", *remarked_grid(lines, filled), ""]
    write_text(args.out, "\n".join([*page, written_by(), ""]))
    log.info("%s", args.out)


def _read_lines(path: Path) -> list[Row]:
    lines = []
    for line in (row.values for row in read_table(path).rows):
        if "top1_mean" in line:
            cells = {name: line[renamed] for name, renamed in RENAMED.items()}
            line = {"row": line["method"], "measure": "top1", **cells, **line}
        if line["status"] != "published":
            lines.append({**line, "score": spread(line["mean"], line["std"])})
    return lines


if __name__ == "__main__":
    run(main, CollectTables)
