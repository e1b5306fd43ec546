"""The layouts of Table 5 and the leaderboard, which have one line for each method."""

from collections.abc import Sequence
from pathlib import Path

import msgspec

from pipelines.io.code_files import is_reference
from pipelines.io.csv_rows import read_table
from pipelines.papers.tables.counts_store import TableCounts
from pipelines.papers.tables.gains import gain_lines
from pipelines.papers.tables.measures import measure_lines
from pipelines.papers.tables.publication import Row, grid, markdown_text, remarked_grid, spread
from pipelines.papers.tables.runs_store import comparisons
from pipelines.papers.tables.table_config import TableConfig


class HeadlineRow(msgspec.Struct):
    """MotionFit's Table 5, with one row for each method. A cell without a value is empty."""

    # A row of workflow/tables/table5.yaml, or another method that the target names.
    method: str
    backbone: str  # The network, or the features of a method without one, such as optical flow.
    frames: int  # Frames of a clip.
    resolution: int  # Side of the crop, in px.
    additional_labels: str  # Labels that were used beyond the target's.
    source: str  # Datasets used without labels.
    top1_mean: float  # Accuracy in percent: the mean over splits of the mean over seeds.
    top1_std: float  # Sample standard deviation of top-1 over splits; with one split, over seeds.
    num_splits: int  # Number of splits behind the mean.
    num_seeds: int  # Number of seeds for each split.
    # The paper's accuracy; in `reason` if it is not comparable. Empty in the leaderboard.
    published_top1: float
    status: str  # One of measured, smoke, published and unavailable.
    reason: str  # The reason for the status, and remarks.


class LeaderboardRow(HeadlineRow):
    """Every method on one backbone under one protocol, the best mean first."""

    # Difference to random initialisation on the same splits, in points: the mean over seeds.
    paired_gap_to_random: float
    # Lower end of the gap's 95 % interval over seeds and test recordings; empty with one seed.
    gap_low: float
    gap_high: float  # Upper end of the gap's 95 % interval.


COLUMNS = {"table5": HeadlineRow.__struct_fields__, "leaderboard": LeaderboardRow.__struct_fields__}
GAP_COLUMNS = ("paired_gap_to_random", "gap_low", "gap_high")
RENAMED = {"mean": "top1_mean", "std": "top1_std", "published": "published_top1"}


def gaps_by_row(scored: TableCounts) -> dict[str, Row]:
    """Return the gain and its 95 % interval for each row that has a baseline."""
    return {
        gain["row"]: dict(
            zip(GAP_COLUMNS, (gain["effect"], gain["low"], gain["high"]), strict=True)
        )
        for gain in gain_lines(scored)
    }


def method_lines(table: TableConfig, scored: TableCounts) -> list[Row]:
    """Return one `LeaderboardRow` line per method. Table 5 later drops the `GAP_COLUMNS`."""
    lines, gaps = [], gaps_by_row(scored)
    for row, cells in zip(table.rows, measure_lines(table, scored), strict=True):
        line = {RENAMED.get(name, name): cell for name, cell in cells.items() if name != "row"}
        line |= dict.fromkeys(GAP_COLUMNS, "") | {"additional_labels": row.additional_labels}
        lines.append(line | gaps.get(row.name, {}))
    if table.layout == "leaderboard":
        lines.sort(key=lambda line: -(line["top1_mean"] or -1.0))
    return lines


def read_lines(path: Path) -> list[Row]:
    """Read a table's CSV file as text.

    Lines of Table 5 and of leaderboards also get the other tables' columns, such as `row`.
    """
    lines = [row.values for row in read_table(path).rows]
    for line in lines:
        if "top1_mean" in line:
            line.update({name: line[renamed] for name, renamed in RENAMED.items()})
            line.update(row=line["method"], measure="top1")
    return lines


def markdown(table: TableConfig, rows: Sequence[Row]) -> list[str]:
    cells = [
        row
        | {
            "top1": spread(row["top1_mean"], row["top1_std"]),
            "gap": spread(row["paired_gap_to_random"], "", row["gap_low"], row["gap_high"]),
        }
        for row in rows
    ]
    lines = [
        "gap: points above random on the same splits and seeds, with the 95 % interval",
        "over seeds and test recordings where there are several seeds.",
        "",
        "Top-1 in percent: mean over splits of the mean over seeds +- sample standard",
        "deviation over splits (over seeds where there is one split).",
    ]
    for row in table.rows:
        if row.method == "random" and is_reference(row.backbone):
            lines[2:2] = [f"The row random is {markdown_text(row.title)}."]
    pairs = comparisons([run for row in table.rows for run in row.runs])
    if len(pairs):
        is_single = all(row["num_seeds"] in ("", 1) for row in rows)
        caution = " (one seed, so a gap may be chance)" if is_single else ""
        lines += ["", f"Paired, same videos, splits and seeds{caution}:", "", *grid(pairs)]
    columns = ["method", "top1", "gap", "published_top1", "source", "status", "reason"]
    titles = {}
    if table.layout == "table5":
        titles = {row.method: row.title for row in table.rows}
    else:
        columns.remove("published_top1")
    return [*remarked_grid(cells, columns, titles), "", *lines]
