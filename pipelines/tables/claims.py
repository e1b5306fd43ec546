"""The layout of the papers' claims: each is the gain of one row over another, with a verdict."""

from collections.abc import Sequence
from typing import NamedTuple

from msgspec.structs import replace

from pipelines.tables.measures import measure_lines
from pipelines.tables.publication import Measured, Row, remarked_grid, spread
from pipelines.tables.table_config import TableConfig

LEGEND = (
    "Effects are differences in points between the row and its baseline, paired by seed. Their "
    "95 % interval covers seeds and draws of the labels, but not the choice of test videos, and is "
    "not corrected for multiple comparisons. A claim is confirmed if its interval is above zero, "
    "contradicted if it is below zero, and otherwise inconclusive. One seed decides nothing. The "
    "published effects are on all of UCF101, with the papers' settings."
)
SHOWN = ("claim", "table", "measure", "scores", "effect", "seeds", "published", "verdict", "reason")


class ClaimLine(NamedTuple):
    """The claims of `workflow/tables/verdicts.yaml`, one line each."""

    claim: str  # Its wording.
    table: str  # The table that has both rows.
    row: str  # The row that should score higher.
    baseline: str  # The other row.
    measure: str  # Such as top1.
    row_mean: float  # The row's score in percent.
    baseline_mean: float  # The baseline's score.
    published_effect: float  # The paper's difference on UCF101, in points; empty if it has none.
    effect: float  # The mean paired difference, in points.
    low: float  # Lower end of its 95 % interval; empty with one seed.
    high: float  # Upper end.
    num_seeds: int  # Number of seeds.
    verdict: str  # One of confirmed, contradicted and inconclusive; empty if not measured.
    status: str  # One of measured, smoke and unavailable.
    reason: str  # The reason for the status, and remarks.


def claim_lines(table: TableConfig, measured: Measured) -> list[Row]:
    """Return a line for each row with a gain. Rows are named `CLAIM_NUMBER/TABLE/ROW`."""
    # The published effect is shown even if the settings differ from the paper's.
    unpublished = replace(table, rows=tuple(replace(row, published={}) for row in table.rows))
    cells = {(line["row"], line["measure"]): line for line in measure_lines(unpublished, measured)}
    lines = []
    for row in (row for row in table.rows if row.gain_over):
        measure, gain = row.measures[0], cells[row.name, "gain"]
        gain["published"] = row.published.get("gain", "")
        if gain["num_seeds"] == 1:
            gain |= {"low": "", "high": ""}  # Draws of the labels share one pretrained network.
        _, table_name, name = row.name.split("/", 2)
        line = ClaimLine(
            claim=row.title,
            table=table_name,
            row=name,
            baseline=row.gain_over.split("/", 2)[2],
            measure=measure,
            row_mean=cells[row.name, measure]["mean"],
            baseline_mean=cells[row.gain_over, measure]["mean"],
            published_effect=gain["published"],
            effect=gain["mean"],
            verdict=_verdict(gain),
            **{key: gain[key] for key in ("low", "high", "num_seeds", "status", "reason")},
        )
        lines.append(line._asdict())
    return lines


def _verdict(gain: Row) -> str:
    if gain["status"] != "measured":
        return ""
    if gain["low"] == "" or gain["low"] <= 0 <= gain["high"]:
        return "inconclusive"
    return "confirmed" if gain["low"] > 0 else "contradicted"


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
    return [*remarked_grid(cells, SHOWN), "", LEGEND]
