"""Parquet storage of classification and retrieval results."""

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
    """One row per test video, sorted by id.

    The stamp also has `classes`, a JSON list of the class names in the order of the probabilities.
    Classifiers on cached features add `unlabelled`, the numbers of unlabelled clips given and used,
    and `screened_by`, the method by which test clips were recognised among the unlabelled clips.
    """

    video_id: str
    label: str  # True class.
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
    """Write predictions sorted by video id; `classes` names the entries of `probabilities`."""
    for row in predictions:
        if not all(map(math.isfinite, row.probabilities)):
            raise PipelineError(
                f"{row.video_id}: non-finite probabilities {row.probabilities}; the classifier "
                "diverged or cannot handle this clip. Please report this"
            )
    metadata = {CLASSES: json.dumps(list(classes))} if classes else {}
    write_rows(path, sorted(predictions), PredictionRow, {**stamp, **metadata})


def read_predictions(path: Path) -> pd.DataFrame:
    return read_table(path, schema_of(PredictionRow), RULE)


def read_class_names(path: Path) -> tuple[str, ...]:
    """Read the class names of a predictions file, in the order of its probabilities."""
    text = read_stamp(path).get(CLASSES)
    if text is None:
        raise ContractError(
            f"{path}: expected the names of the classes in its metadata, found none; {remedy(RULE)}"
        )
    return tuple(json.loads(text))


RETRIEVAL_RULE = "retrieve"


class Retrieved(NamedTuple):
    """Nearest training neighbours of each test video or clip, by pretrained features.

    Rows are sorted by video and clip. Lists are ordered nearest first and extend to the largest
    requested rank, or to the size of the gallery if that is smaller.
    """

    video_id: str  # Id of the query.
    clip: int  # Clip index of the query, from 0; always 0 for video-level retrieval.
    label: str  # Class of the query.
    neighbours: list[str]  # Ids of the training videos.
    neighbour_clips: list[int]  # Clip indices of the neighbours.
    neighbour_labels: list[str]  # Classes of the neighbours.
    distances: list[float]  # Distances to the neighbours, 1 - cosine or Euclidean.


def write_retrieved(path: Path, rows: Sequence[Retrieved], stamp: Mapping[str, str]) -> None:
    write_rows(path, sorted(rows), Retrieved, stamp)


def read_retrieved(path: Path) -> pd.DataFrame:
    return read_table(path, schema_of(Retrieved), RETRIEVAL_RULE)
