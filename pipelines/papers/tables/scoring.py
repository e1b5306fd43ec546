"""Count the correct answers in the files of a table's runs."""

from collections.abc import Mapping
from pathlib import Path
from statistics import fmean

import numpy as np

from pipelines.features.evaluation.metrics import is_in_top_k, is_recalled
from pipelines.io.errors import ContractError
from pipelines.papers.action_boxes.detection_store import average_precisions, read_detections
from pipelines.papers.evaluation.prediction_store import (
    read_class_names,
    read_predictions,
    read_retrieved,
)
from pipelines.papers.tables.counts import Counts, RunCounts, counted, undivided
from pipelines.papers.tables.counts_store import TableCounts
from pipelines.papers.tables.definition import BY_METHOD, RELATIVE_MEASURES, main_measure
from pipelines.papers.tables.table_config import RowConfig, TableConfig
from pipelines.papers.training.history_store import read_history
from pipelines.video.datasets.manifest import read_manifest


def count_table(table: TableConfig) -> TableCounts:
    recordings = _recordings(table) if any(row.runs for row in table.rows) else {}
    counts = {
        (row.name, measure): runs
        for row in table.rows
        for measure in dict.fromkeys(["top1", *row.measures])
        if measure not in RELATIVE_MEASURES and (runs := _count_row(row, measure, recordings))
    }
    baselines = {}
    for row in table.rows:
        measure = main_measure(row.measures)
        baseline = row.gain_over if "gain" in row.measures else ""
        if table.layout in BY_METHOD and row.name != "random":
            baseline = "random"
        repeats = counts.get((row.name, measure), {}).keys()
        if not row.unavailable and repeats & counts.get((baseline, measure), {}).keys():
            baselines[row.name, measure] = baseline
    return TableCounts(counts, baselines)


def _recordings(table: TableConfig) -> dict[str, str]:
    """Return the recording of each video that has a group."""
    videos = read_manifest(Path(table.scope.manifest)) if table.scope.manifest else []
    return {
        video.video_id: f"{video.label}/{video.group}" if table.has_groups_by_class else video.group
        for video in videos
        if video.group
    }


def _count_row(row: RowConfig, measure: str, recordings: Mapping[str, str]) -> Counts:
    counts = {}
    for run, history, retrieval in zip(row.runs, row.histories, row.retrievals, strict=True):
        if measure == "map":
            detections = read_detections(Path(retrieval))
            precisions = average_precisions(detections, row.max_labels_per_frame)
            counts[run.repeat()] = undivided(100 * fmean(precisions.values()))
        elif measure == "pretext_top1":
            if history:
                counts[run.repeat()] = undivided(_last_accuracy(Path(history)))
        elif path := (retrieval if measure.startswith("recall_") else run.predictions):
            counts[run.repeat()] = _count_run(Path(path), measure, recordings)
    return counts


def _count_run(path: Path, measure: str, recordings: Mapping[str, str]) -> RunCounts:
    answers = read_retrieved(path) if measure.startswith("recall_") else read_predictions(path)
    answers = answers.sort_values("video_id", kind="stable")  # Rows are paired by this order.
    labels = answers["label"].tolist()
    if measure == "top1":
        is_correct = (answers["label"] == answers["predicted"]).tolist()
    elif measure == "top5":
        probabilities = np.stack(answers["probabilities"].tolist())
        is_correct = is_in_top_k(probabilities, read_class_names(path), labels, 5)
    else:
        rank = int(measure.removeprefix("recall_"))
        is_correct = is_recalled(answers["neighbour_labels"].tolist(), labels, rank)
    return counted(is_correct, [recordings.get(video, video) for video in answers["video_id"]])


def _last_accuracy(history: Path) -> float:
    """Return the final pretext accuracy in percent, on validation videos if there are any."""
    curve = read_history(history)
    for column in ("validation_score", "top1"):
        if accuracies := curve[column].dropna().tolist():
            return 100.0 * accuracies[-1]
    raise ContractError(
        f"{history}: expected the accuracy of a pretext task, found none; the row's method has no "
        "classes, so remove pretext_top1 from its measures"
    )
