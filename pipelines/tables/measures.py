"""Score the rows of a table: one line for each row and measure."""

import math
from collections.abc import Sequence
from pathlib import Path
from statistics import fmean
from typing import NamedTuple

import numpy as np

from pipelines.action_boxes.detection_store import (
    average_precisions,
    read_detections,
)
from pipelines.evaluation.metrics import Repeat, Values, recall_percent, summarise, top_k_percent
from pipelines.evaluation.prediction_store import read_class_names, read_predictions, read_retrieved
from pipelines.io.errors import ContractError
from pipelines.settings.methods import FEATURE_METHODS, STUDENT
from pipelines.tables import publication
from pipelines.tables.definition import Printed, main_measure
from pipelines.tables.runs_store import measure
from pipelines.tables.scope import qualify
from pipelines.tables.table_config import RowConfig, TableConfig
from pipelines.training.history_store import read_history

FEATURE_NAMES = {
    "motion": "optical flow",
    "motion and looks": "optical flow and frozen encoder",
    "encoder": "frozen encoder",
}
# The column `backbone` of methods that do not train the table's network.
WITHOUT_NETWORK = {
    "idt_svm": "trajectories",
    STUDENT: "small 3D network and frozen image network",
    **{name: FEATURE_NAMES[method.sees] for name, method in FEATURE_METHODS.items()},
}
SMOKE = "smoke test: the score is meaningless"


class TableLine(NamedTuple):
    """A table that `workflow/tables/{table}.yaml` defines, with one line for each row and measure.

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
    low: float  # Lower end of the mean's 95 % interval over seeds and draws; empty without repeats.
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


def measure_lines(table: TableConfig, measured: publication.Measured) -> list[publication.Row]:
    """Return the lines of `TableLine`, from which the other layouts are derived."""
    values = {
        row.name: _absolute_values(row, [run for run in measured if run["row"] == row.name])
        for row in table.rows
    }
    for row in table.rows:
        _compare(row, values)
    lines = [
        _line(row, name, values[row.name].get(name, {}), table.is_smoke)
        for row in table.rows
        for name in row.measures
    ]
    return qualify([*lines, *map(_printed_line, table.others)], table.scope)


def _absolute_values(row: RowConfig, measured: publication.Measured) -> dict[str, Values]:
    """Return a row's values by measure, except those relative to another row."""
    values: dict[str, Values] = {}
    if any(run.predictions for run in row.runs):
        values["top1"] = publication.top1_of(measured)
    repeats = [run.repeat() for run in row.runs]
    for name in row.measures:
        if name == "top5":
            values[name] = {run.repeat(): _top5(Path(run.predictions)) for run in row.runs}
        elif name == "pretext_top1":
            curves = zip(repeats, row.histories, strict=True)
            values[name] = {repeat: _last_accuracy(Path(path)) for repeat, path in curves if path}
        elif name.startswith("recall_") or name == "map":
            files = zip(repeats, row.retrievals, strict=True)
            values[name] = {repeat: _retrieved(Path(path), name, row) for repeat, path in files}
    return values


def _top5(predictions: Path) -> float:
    table = read_predictions(predictions)
    probabilities = np.stack(table["probabilities"].tolist())
    return top_k_percent(probabilities, read_class_names(predictions), table["label"].tolist(), 5)


def _retrieved(path: Path, measure: str, row: RowConfig) -> float:
    """Return R@k for retrieval or frame-mAP for detection, in percent."""
    if measure == "map":
        precisions = average_precisions(read_detections(path), row.max_labels_per_frame)
        return 100.0 * fmean(precisions.values())
    table, rank = read_retrieved(path), int(measure.removeprefix("recall_"))
    return recall_percent(table["neighbour_labels"].tolist(), table["label"].tolist(), rank)


def _last_accuracy(history: Path) -> float:
    """Return the final pretext accuracy in percent, on validation videos if there are any."""
    curve = read_history(history)
    for column in ("validation_score", "top1"):
        accuracies: Sequence[float] = curve[column].dropna().tolist()
        if accuracies and not math.isnan(accuracies[-1]):
            return 100.0 * accuracies[-1]
    raise ContractError(
        f"{history}: expected the accuracy of a pretext task, found none; the row's method has no "
        "classes, so remove pretext_top1 from its measures"
    )


def _compare(row: RowConfig, values: dict[str, dict[str, Values]]) -> None:
    """Add the measures that are relative to another row."""
    row_values = values[row.name]
    top1 = row_values.get("top1", {})
    if "gain" in row.measures:
        measure = main_measure(row.measures)
        row_values["gain"] = gain_of(
            row_values.get(measure, {}), values[row.gain_over].get(measure, {})
        )
    if "percent_of_supervised" in row.measures:
        ceiling = values.get(row.supervised, {}).get("top1", {})
        row_values["percent_of_supervised"] = percent_of(top1, ceiling)


def gain_of(values: Values, base: Values) -> dict[Repeat, float]:
    """Return paired differences in points, on the splits, seeds and draws that both rows have."""
    return {run: value - base[run] for run, value in values.items() if run in base}


def percent_of(values: Values, supervised: Values) -> dict[Repeat, float]:
    """Return a row's values as percentages of the supervised row's on the same split.

    The supervised value of a split is the mean of its runs (Video LA, section 4.1, "% sup."), which
    may have other seeds. Splits where that is zero are left out.
    """
    by_split: dict[str, list[float]] = {}
    for repeat, value in supervised.items():
        by_split.setdefault(repeat.split, []).append(value)
    ceiling = {
        split: fmean(split_scores)
        for split, split_scores in by_split.items()
        if fmean(split_scores) > 0
    }
    return {
        run: 100.0 * value / ceiling[run.split]
        for run, value in values.items()
        if run.split in ceiling
    }


def _line(row: RowConfig, measure: str, values: Values, is_smoke: bool) -> publication.Row:
    """Summarise the runs of one row and measure; `values` is empty if it was not measured."""
    line: publication.Row = dict.fromkeys(COLUMNS, "") | {
        "row": row.name,
        "method": row.method,
        **_network_cells(row),
        "source": row.source,
        "has_other_source": row.has_other_source,
        "measure": measure,
        "published": row.published.get(measure, ""),
    }
    if row.unavailable or not values:
        other = row.gain_over if measure == "gain" else row.supervised
        reason = row.unavailable or f"needs the row {other}, which was not measured"
        return line | {"status": "published" if row.is_quoted else "unavailable", "reason": reason}
    numbers = summarise(values)._asdict()
    return line | {
        **{name: publication.rounded(value) for name, value in numbers.items()},
        "status": "smoke" if is_smoke else "measured",
        "reason": SMOKE if is_smoke else row.note,
    }


def _printed_line(item: Printed) -> publication.Row:
    """Return the line of a published method that is not implemented here."""
    return dict.fromkeys(COLUMNS, "") | {
        "row": item.row,
        "measure": item.measure,
        "published": item.value,
        "status": "published",
        "reason": f"not reimplemented, printed value only: {item.column}",
    }


def _network_cells(row: RowConfig) -> publication.Row:
    if row.method in WITHOUT_NETWORK:
        return {"backbone": WITHOUT_NETWORK[row.method]}
    return {"backbone": row.backbone, "frames": row.num_frames, "resolution": row.resolution}
