"""Parquet storage of training curves."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import pandas as pd

from pipelines.io.parquet import Int64, read_table, schema_of, write_table


class HistoryRow(NamedTuple):
    """A training curve, with one row per validation interval.

    `scalars` holds the interval means of the task's other logged values, and these monitors:

    - feature_spread: mean per-dimension standard deviation of the last batch's D L2-normalised
      backbone features. It is 0 after a collapse and at most 1 / sqrt(D).
    - feature_rank: effective rank of these features, 1 to D.
    - head_spread: a collapse monitor for a user's objective, from 0 (collapsed) to 1. It is
      feature_spread times sqrt(D), computed for the backbone and for each head; the lowest value is
      logged. A head is the last trainable linear or convolutional layer of one of the objective's
      submodules, if it has at least 8 outputs. Feature maps are averaged over their positions.
    - backbone_change: for a user's objective or fine-tuned backbone, the L2 distance of the
      backbone's parameters from their initial values.
    - cluster_entropy_bits, cluster_largest (a fraction of all videos) and cluster_continuity
      (normalised mutual information with the previous clustering): means over the clusterings of
      local aggregation.
    - neighbour_top1: k-nearest-neighbour accuracy on labelled training videos, 0 to 1, if the
      recipe has a `neighbour_score`.
    - num_micro_batches: the maximum number of micro-batches per batch, if any batch was split.
    - bfloat16_share: with `precision: auto`, the share of the steps that ran in bfloat16.
    - num_processes: for a user's objective, the number of processes, if there were several.
    """

    step: Int64  # Number of completed steps at the end of the interval.
    learning_rate: float  # Mean learning rate over the interval.
    loss: float  # Mean loss over the interval.
    # Mean accuracy on the training task (clip classes or clip orders), 0 to 1. It is null for
    # distillation, instance recognition and local aggregation.
    top1: float
    validation_score: float  # Score on held-out videos; null if there are none.
    scalars: Mapping[str, float]  # Other logged values and monitors, by name.


HISTORY_SCHEMA = schema_of(HistoryRow)
COLUMNS = HISTORY_SCHEMA.names[:-1]
RULE = "the training rules"


def write_history(
    path: Path, rows: Sequence[Mapping[str, float]], stamp: Mapping[str, str]
) -> None:
    """Write a training curve; standard columns that the task did not log are null."""
    scalars = [
        sorted((name, value) for name, value in row.items() if name not in COLUMNS) for row in rows
    ]
    history = pd.DataFrame(rows).reindex(columns=COLUMNS).astype({"step": "int64"})
    write_table(path, history.assign(scalars=pd.Series(scalars)), HISTORY_SCHEMA, stamp)


def read_history(path: Path) -> pd.DataFrame:
    """Read a training curve, with one column per name in `scalars`; missing values are null."""
    stored = read_table(path, HISTORY_SCHEMA, RULE)
    scalars = pd.DataFrame([dict(row) for row in stored.pop("scalars")], index=stored.index)
    return pd.concat([stored, scalars.reindex(columns=sorted(scalars))], axis=1)
