"""What a tested network said of a split's videos: classes, or the clips nearest to them."""

import json
import math
from collections.abc import Mapping, Sequence
from pathlib import Path
from statistics import fmean
from typing import NamedTuple

import pandas as pd

from pipelines.io.errors import ContractError, PipelineError, remedy
from pipelines.io.parquet import read_stamp, read_table, schema_of, write_rows

RULE = "test_model"
CLASSES = "classes"


class PredictionRow(NamedTuple):
    """One row for each tested video, sorted by id.

    The stamp also has `classes`, a JSON list of the class names in the order of the probabilities.
    """

    video_id: str
    label: str  # Its true class.
    predicted: str  # The most probable class.
    # Probability of each class. For idt_svm it is the softmax of the SVM's margins.
    probabilities: list[float]


def top1_percent(predictions: Sequence[PredictionRow]) -> float:
    return 100.0 * fmean(row.predicted == row.label for row in predictions)


def write_predictions(
    path: Path,
    predictions: Sequence[PredictionRow],
    stamp: Mapping[str, str],
    classes: Sequence[str] = (),
) -> None:
    """Write predictions, sorted by video id, and the names of the classes in their order."""
    for row in predictions:
        if not all(map(math.isfinite, row.probabilities)):
            raise PipelineError(
                f"{row.video_id}: found probabilities {row.probabilities}; what classifies it has "
                "diverged or has met a clip that it cannot use. Please report this"
            )
    named = {CLASSES: json.dumps(list(classes))} if classes else {}
    write_rows(path, sorted(predictions), PredictionRow, {**stamp, **named})


def read_predictions(path: Path) -> pd.DataFrame:
    return read_table(path, schema_of(PredictionRow), RULE)


def read_class_names(path: Path) -> tuple[str, ...]:
    """Names of the classes whose probabilities a file of predictions holds, in their order."""
    text = read_stamp(path).get(CLASSES)
    if text is None:
        raise ContractError(
            f"{path}: expected the names of the classes in its metadata, found none; {remedy(RULE)}"
        )
    return tuple(json.loads(text))


RETRIEVAL_RULE = "retrieve"


class Retrieved(NamedTuple):
    """The training videos or clips nearest to each test video or clip, by pretrained features.

    Rows are sorted by video and clip. Lists begin with the nearest, and are as long as the largest
    wanted rank or as the gallery.
    """

    video_id: str  # Id of the query.
    clip: int  # Number of its clip, from 0; always 0 if whole videos are compared.
    label: str  # Its class.
    neighbours: list[str]  # Ids of the training videos.
    neighbour_clips: list[int]  # Numbers of their clips.
    neighbour_labels: list[str]  # Their classes.
    distances: list[float]  # Their distances, 1 - cosine or Euclidean.


def write_retrieved(path: Path, rows: Sequence[Retrieved], stamp: Mapping[str, str]) -> None:
    """Write what was found, sorted by video id and clip."""
    write_rows(path, sorted(rows), Retrieved, stamp)


def read_retrieved(path: Path) -> pd.DataFrame:
    return read_table(path, schema_of(Retrieved), RETRIEVAL_RULE)
