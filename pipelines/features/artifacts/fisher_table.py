"""A user's table of Fisher vectors, with one row per video."""

from collections.abc import Mapping
from pathlib import Path

import numpy as np
import pandas as pd

from pipelines.io.atomic import atomic_path
from pipelines.io.parquet import read_columns
from pipelines.video.ragged_store import Row
from pipelines.video.video_files import path_cell


def _columns(size: int) -> list[str]:
    return ["video", *(f"fisher_{index}" for index in range(size))]


def is_fisher_table(path: Path) -> bool:
    """Return whether a file has exactly the columns that `write_fisher_table` writes."""
    if path.suffix == ".csv":
        with path.open("rb") as file:
            columns = file.readline(2**20).decode(errors="replace").rstrip().split(",")
    else:
        columns = read_columns(path)
    return len(columns) > 1 and columns == _columns(len(columns) - 1)


def write_fisher_table(path: Path, vectors: Mapping[str, Row]) -> None:
    """Write one row per video as .csv or .parquet; `vectors` is keyed by video path."""
    values = np.stack([*vectors.values()])
    name, *columns = _columns(values.shape[1])
    table = pd.DataFrame(values, columns=columns, copy=False)
    with atomic_path(path) as partial:
        if path.suffix == ".csv":
            table.insert(0, name, [*map(path_cell, vectors)])
            table.to_csv(partial, index=False, encoding="utf-8")
        else:
            table.insert(0, name, [*vectors])
            table.to_parquet(partial, index=False)
