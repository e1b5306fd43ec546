"""Score the rows of a table: one line for each row and measure."""

from collections.abc import Iterator, Mapping, Sequence
from statistics import fmean
from typing import NamedTuple

from msgspec.structs import replace

from pipelines.io.command import log
from pipelines.papers.tables import publication
from pipelines.papers.tables.counts import (
    UNDIVIDED,
    Counts,
    paired,
    percents,
    recordings_of,
    summarise,
    undivided,
)
from pipelines.papers.tables.counts_store import TableCounts
from pipelines.papers.tables.definition import RELATIVE_MEASURES, Printed, main_measure
from pipelines.papers.tables.run_remarks import precision_remarks, run_remarks
from pipelines.papers.tables.runs_store import measure
from pipelines.papers.tables.scope import ONLY_PRINTED, qualify
from pipelines.papers.tables.table_config import RowConfig, TableConfig
from pipelines.settings.methods import FEATURE_METHODS, STUDENT

FEATURE_NAMES = {
    "motion": "optical flow",
    "motion and looks": "optical flow and frozen encoder",
    "encoder": "frozen encoder",
}
# The column `backbone` of methods that do not train the table's network.
WITHOUT_VIDEO_NETWORK = {
    "idt_svm": "trajectories",
    STUDENT: "small 3D network and frozen image network",
    **{name: FEATURE_NAMES[method.sees] for name, method in FEATURE_METHODS.items()},
}
SMOKE = "smoke test: the score is meaningless"
SEEDS_ONLY = "the interval does not cover the choice of test recordings"
ONE_RECORDING = "an interval needs test videos of two recordings or more"


class TableLine(NamedTuple):
    """A table that a file `{table}.yaml` defines, with one line for each row and measure.

    A cell without a value is empty.
    """

    row: str  # Row name in the table definition, or in the paper if not implemented here.
    method: str  # A row of Table 5, a recipe, motion_teacher or appearance_teacher.
    backbone: str  # Architecture of the tested network.
    frames: int  # Frames of a tested clip.
    resolution: int  # Side of the crop, in px.
    source: str  # Datasets used without labels.
    measure: str  # One of top1, top5, pretext_top1, percent_of_supervised, gain, recall_k and map.
    mean: float  # The measure in percent: the mean over splits of the mean over seeds and draws.
    std: float  # Sample standard deviation over splits; with one split, over seeds and draws.
    # Lower end of the mean's 95 % interval over seeds, draws and test recordings; empty with one
    # seed and draw.
    low: float
    high: float  # Upper end of the mean's 95 % interval.
    num_splits: int  # Number of splits behind the mean.
    num_seeds: int  # Number of seeds for each split and draw.
    num_draws: int  # Number of random subsets of the labels.
    published: float  # The value that the paper prints; in `reason` if it is not comparable.
    status: str  # One of measured, smoke, published and unavailable.
    reason: str  # The reason for the status, and remarks.


COLUMNS = TableLine._fields


def measure_runs(table: TableConfig) -> publication.Measured:
    return [
        {"row": row.name, **measure(*files)}
        for row in table.rows
        for files in zip(row.runs, row.retrievals, strict=True)
    ]


def measure_lines(table: TableConfig, scored: TableCounts) -> list[publication.Row]:
    """Return one `TableLine` per row and measure. The other layouts are derived from these."""
    remarks = {row.name: [] if table.is_smoke else run_remarks(row) for row in table.rows}
    for name, texts in remarks.items():
        if texts:
            log.warning("%s: %s", name, "; ".join(texts))
    lines = [
        _line(row, name, scored, remarks, table) for row in table.rows for name in row.measures
    ]
    shared_remarks = dict.fromkeys([*table.scope.remarks, *precision_remarks(table.rows)])
    scope = replace(table.scope, remarks=(*shared_remarks,))
    return qualify([*lines, *map(_printed_line, table.others)], scope)


def _compared(row: RowConfig, measure: str, scored: TableCounts) -> tuple[Counts, Counts]:
    """Return a row's counts in a measure and, for a gain, those of its baseline."""
    counts = scored.counts
    if measure == "gain":
        main = main_measure(row.measures)
        return paired(counts.get((row.name, main), {}), counts.get((row.gain_over, main), {}))
    if measure == "percent_of_supervised":
        top1, supervised = (counts.get((name, "top1"), {}) for name in (row.name, row.supervised))
        return percent_of(top1, supervised), {}
    return counts.get((row.name, measure), {}), {}


def percent_of(counts: Counts, supervised: Counts) -> Counts:
    """Return a row's values as percentages of the supervised row's on the same split.

    The supervised value of a split is the mean of its runs (Video LA, section 4.1, "% sup."), which
    may have other seeds. Splits where that is zero are left out.
    """
    by_split: dict[str, list[float]] = {}
    for repeat, value in percents(supervised).items():
        by_split.setdefault(repeat.split, []).append(value)
    ceiling = {
        split: fmean(split_scores)
        for split, split_scores in by_split.items()
        if fmean(split_scores) > 0
    }
    return {
        run: undivided(100.0 * value / ceiling[run.split])
        for run, value in percents(counts).items()
        if run.split in ceiling
    }


def _line(
    row: RowConfig,
    measure: str,
    scored: TableCounts,
    remarks_by_row: Mapping[str, Sequence[str]],
    table: TableConfig,
) -> publication.Row:
    """Summarise the runs of one row and measure."""
    counts, baseline = _compared(row, measure, scored)
    other = row.gain_over if measure == "gain" else row.supervised
    line: publication.Row = dict.fromkeys(COLUMNS, "") | {
        "row": row.name,
        "method": row.method,
        **_network_cells(row),
        "source": row.source,
        "has_other_source": row.has_other_source,
        "measure": measure,
        "published": row.published.get(measure, ""),
    }
    if row.unavailable or not counts:
        reason = row.unavailable or f"needs the row {other}, which was not measured"
        reason = "; ".join(filter(None, [reason, row.note if row.is_quoted else ""]))
        return line | {"status": "published" if row.is_quoted else "unavailable", "reason": reason}
    numbers = summarise(counts, baseline)._asdict()
    remarks = [*_clean_scores(table, counts, baseline), *remarks_by_row[row.name], row.note]
    if measure in RELATIVE_MEASURES and other != row.name:
        remarks += [f"in the baseline, {remark}" for remark in remarks_by_row[other]]
    if numbers["low"] is not None and len(recordings_of(counts)) == 1:
        remarks.append(SEEDS_ONLY if UNDIVIDED in recordings_of(counts) else ONE_RECORDING)
    return line | {
        **{name: publication.rounded(value) for name, value in numbers.items()},
        "status": "smoke" if table.is_smoke else "measured",
        "reason": SMOKE if table.is_smoke else "; ".join(filter(None, remarks)),
    }


def _clean_scores(table: TableConfig, counts: Counts, baseline: Counts) -> Iterator[str]:
    """Yield a remark with the score on the split that trained a teacher shared by all splits.

    That teacher has seen test videos of the other splits, so only this score is free of leakage.
    """
    for split in sorted({row.teacher_split for row in table.rows}):
        scores = [score for run, score in percents(counts, baseline).items() if run.split == split]
        if 0 < len(scores) < len(counts):
            yield f"{publication.rounded(fmean(scores))} on {split} alone"


def _printed_line(item: Printed) -> publication.Row:
    """Return the line of a published method that is not implemented here."""
    return dict.fromkeys(COLUMNS, "") | {
        "row": item.row,
        "measure": item.measure,
        "published": item.value,
        "status": "published",
        "reason": f"{ONLY_PRINTED}{item.column}",
    }


def _network_cells(row: RowConfig) -> publication.Row:
    if row.method in WITHOUT_VIDEO_NETWORK:
        return {"backbone": WITHOUT_VIDEO_NETWORK[row.method]}
    return {"backbone": row.backbone, "frames": row.num_frames, "resolution": row.resolution}
