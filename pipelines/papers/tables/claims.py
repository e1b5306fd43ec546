"""Tables of the papers' claims. A claim is one row's gain over another, and gets a verdict."""

from collections.abc import Sequence
from typing import NamedTuple

from msgspec.structs import replace

from pipelines.papers.tables.counts_store import TableCounts
from pipelines.papers.tables.gains import gain_lines
from pipelines.papers.tables.measures import measure_lines
from pipelines.papers.tables.publication import Row, remarked_grid, spread
from pipelines.papers.tables.table_config import TableConfig

LEGEND = (
    "Effects are differences in points between the row and its baseline, paired by seed. Their "
    "95 % interval covers seeds, draws of the labels and test recordings, for one claim at a time. "
    "A claim is confirmed or contradicted if its p-value is below 0.05 after Holm's correction for "
    "all claims of the table, and otherwise inconclusive. One seed decides nothing."
)
PUBLISHED = "The published effects are on all of UCF101, with the papers' settings."
SHOWN = (
    *("claim", "table", "measure", "scores", "effect", "seeds", "published"),
    *("p_holm", "verdict", "reason"),
)


class ClaimLine(NamedTuple):
    """A table of claims, such as `workflow/tables/verdicts.yaml`, with one line for each."""

    claim: str  # The claim in words.
    table: str  # The table that has both rows.
    row: str  # The row that should score higher.
    baseline: str  # The row that it is compared with.
    measure: str  # The metric, such as top1.
    row_mean: float  # The row's score in percent.
    baseline_mean: float  # The baseline's score.
    published_effect: float  # The paper's difference on UCF101, in points; empty if it has none.
    effect: float  # The mean paired difference, in points.
    low: float  # Lower end of its 95 % interval over seeds and recordings; empty with one seed.
    high: float  # Upper end of that interval.
    num_seeds: int  # Number of seeds.
    verdict: str  # One of confirmed, contradicted and inconclusive; empty if not measured.
    status: str  # One of measured, smoke and unavailable.
    reason: str  # The reason for the status, and remarks.
    p_value: float  # Two-sided p-value of the effect; empty with one seed.
    p_holm: float  # The p-value after Holm's correction, which decides the verdict.


def claim_lines(table: TableConfig, scored: TableCounts) -> list[Row]:
    """Return one CSV line per claim. The table's rows are named `CLAIM_NUMBER/TABLE/ROW`."""
    # The paper's gain is shown even if our settings differ from the paper's.
    unpublished = replace(table, rows=tuple(replace(row, published={}) for row in table.rows))
    cells = {(line["row"], line["measure"]): line for line in measure_lines(unpublished, scored)}
    gains = {gain["row"]: gain for gain in gain_lines(scored)}
    lines = []
    for row in (row for row in table.rows if row.gain_over):
        measure, remarked = row.measures[0], cells[row.name, "gain"]
        _, table_name, name = row.name.split("/", 2)
        line: Row = dict.fromkeys(ClaimLine._fields, "")
        line["baseline_mean"] = cells[row.gain_over, measure]["mean"]
        line |= gains.get(row.name, {})
        line |= {
            "claim": row.title,
            "table": table_name,
            "row": name,
            "baseline": row.gain_over.split("/", 2)[2],
            "measure": measure,
            "published_effect": row.published.get("gain", ""),
            "status": remarked["status"],
            "reason": remarked["reason"],
        }
        if line["status"] != "measured":
            line["verdict"] = ""
        lines.append(line)
    return lines


def legend(lines: Sequence[Row]) -> str:
    has_published = any(line["published_effect"] != "" for line in lines)
    return f"{LEGEND} {PUBLISHED}" if has_published else LEGEND


def markdown(lines: Sequence[Row]) -> list[str]:
    cells = [
        line
        | {
            "scores": f"{line['row_mean']} against {line['baseline_mean']}",
            "effect": spread(line["effect"], "", line["low"], line["high"]),
            "seeds": line["num_seeds"],
            "published": line["published_effect"],
        }
        for line in lines
    ]
    return [*remarked_grid(cells, SHOWN), "", legend(lines)]
