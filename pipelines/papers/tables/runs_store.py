"""The runs behind a table: their files, scores and paired comparisons."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import msgspec
import pandas as pd

from pipelines.features.evaluation.metrics import Repeat
from pipelines.io.file_identity import digest_if_present
from pipelines.io.parquet import Int64, read_stamp, schema_of
from pipelines.papers.action_boxes.detection_store import read_detections
from pipelines.papers.evaluation.prediction_store import read_predictions, read_retrieved

DETECTIONS = "detections.parquet"


class RunConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One evaluation of a method with one split and seed, and the paths of its files."""

    method: str
    split: str
    seed: int
    predictions: str
    model: str  # The tested network, or "".
    initial: str  # Initial weights of fine-tuning; "" for random initialisation.
    teacher_labels: str  # Dataset and split that trained the teacher, or "".
    source: str  # Pretraining data; "" for published weights.
    draw: int = 0  # Index of the random label subset.

    def beside(self, name: str) -> str:
        """Return the path of the file `name` in the folder of the run's predictions."""
        return Path(self.predictions).with_name(name).as_posix()

    def repeat(self) -> Repeat:
        return Repeat(self.split, self.seed, self.draw)


def measure(run: RunConfig, retrieved: str = "") -> dict[str, Any]:
    """Score one run and return its row of the runs table.

    `retrieved` is the output file of a retrieval or detection run, for which `top1` is None.
    """
    files = {
        "predictions": run.predictions or retrieved,
        "model": run.model,
        "initial": run.initial,
    }
    path, top1 = Path(files["predictions"]), None
    if run.predictions:
        table = read_predictions(path)
        top1 = 100.0 * float((table["label"] == table["predicted"]).mean())
    else:
        table = read_detections(path) if path.name == DETECTIONS else read_retrieved(path)
    return {
        **msgspec.structs.asdict(run),
        **files,
        **{f"{name}_sha256": digest_if_present(Path(file)) for name, file in files.items()},
        "top1": top1,
        "num_videos": table["video_id"].nunique(),
        "git": read_stamp(path).get("git", ""),
    }


def outcomes(runs: Sequence[RunConfig]) -> pd.Series[bool]:
    """Return whether each prediction is correct, sorted by (split, seed, video id)."""
    tables = [read_predictions(Path(run.predictions)).set_index("video_id") for run in runs]
    parts = [table["label"] == table["predicted"] for table in tables]
    keys = [(run.split, run.seed) for run in runs]
    return pd.concat(parts, keys=keys).sort_index()


def comparisons(runs: Sequence[RunConfig]) -> pd.DataFrame:
    """Compare every method with random initialisation, paired by video; cells are text.

    Rows that were tested on other videos, splits or seeds are left out.
    """
    by_method: dict[str, list[RunConfig]] = {}
    for item in runs:
        by_method.setdefault(item.method, []).append(item)
    lines = []
    if "random" in by_method:
        base = outcomes(by_method.pop("random"))
        for method, method_runs in by_method.items():
            right = outcomes(method_runs)
            if right.index.equals(base.index):
                gained, lost = int((right & ~base).sum()), int((base & ~right).sum())
                lines.append((method, str(gained), str(lost)))
    header = ("against random", "videos gained", "videos lost")
    return pd.DataFrame(lines, columns=header)


class MeasuredRun:
    """The runs behind a table, one row for each method, split and seed."""

    method: str  # The method, as in the table.
    split: str  # The target's split.
    seed: Int64  # Random seed of the run.
    draw: Int64  # Index of the random label subset in few-label rows.
    top1: float  # Accuracy in percent; null for retrieval and detection runs.
    num_videos: Int64  # Number of tested videos.
    source: str  # Datasets used for pretraining.
    teacher_labels: str  # Dataset and split whose labels trained the teacher; empty without one.
    predictions: str  # The file of predictions, neighbours or detections.
    predictions_sha256: str  # SHA-256 of the predictions file.
    model: str  # The tested network; empty for idt_svm, or if `initial` was tested.
    model_sha256: str  # SHA-256 of the tested network's file; empty if that was deleted.
    initial: str  # The network that fine-tuning began with; empty for random weights.
    initial_sha256: str  # SHA-256 of the initial weights file; empty if that was deleted.
    git: str  # The commit that made the predictions, with "+" for uncommitted changes.


class _InRow:
    row: str  # Name of the table row that the run belongs to.


class RowRun(MeasuredRun, _InRow):
    """The runs behind a table of `workflow/tables/`, one row per table row and run."""


RUNS_SCHEMA, ROW_RUNS_SCHEMA = schema_of(MeasuredRun), schema_of(RowRun)
