"""Training curves on disk."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import pandas as pd

from pipelines.io.parquet import Int64, read_table, schema_of, write_table


class HistoryRow(NamedTuple):
    """A training curve, with one row for each validation interval.

    The scalars hold the interval's means of the task's other numbers, and these:

    - feature_spread: the mean standard deviation per dimension of the last batch's D backbone
      features, scaled to length 1. It is 0 after a collapse and at most 1 / sqrt(D).
    - feature_rank: the effective rank of these features, 1 to D.
    - cluster_entropy_bits, cluster_largest (a share of all videos) and cluster_continuity
      (normalised mutual information with the clustering before): means over the clusterings of
      local aggregation.
    - neighbour_top1: the share of labelled training videos, 0 to 1, whose neighbours predict their
      class, if the recipe has a `neighbour_score`.
    """

    step: Int64  # Steps done at the end of the interval.
    learning_rate: float  # Mean learning rate over the interval.
    loss: float  # Mean loss over the interval.
    # Mean accuracy on the task (clips, or orders of clips), 0 to 1. It is null for distillation,
    # instance recognition and local aggregation.
    top1: float
    validation_score: float  # Score on held-out videos after the interval; null without any.
    scalars: Mapping[str, float]  # Other numbers of the task and its monitors, by name.


HISTORY_SCHEMA = schema_of(HistoryRow)
COLUMNS = HISTORY_SCHEMA.names[:-1]
RULE = "the training rules"


def write_history(
    path: Path, rows: Sequence[Mapping[str, float]], stamp: Mapping[str, str]
) -> None:
    """Write a curve; columns that no row has are null."""
    scalars = [
        sorted((name, value) for name, value in row.items() if name not in COLUMNS) for row in rows
    ]
    history = pd.DataFrame(rows).reindex(columns=COLUMNS).astype({"step": "int64"})
    write_table(path, history.assign(scalars=pd.Series(scalars)), HISTORY_SCHEMA, stamp)


def read_history(path: Path) -> pd.DataFrame:
    """Read a curve; every scalar is a column of its own, null where a row lacks it."""
    stored = read_table(path, HISTORY_SCHEMA, RULE)
    scalars = pd.DataFrame([dict(row) for row in stored.pop("scalars")], index=stored.index)
    return pd.concat([stored, scalars.reindex(columns=sorted(scalars))], axis=1)
