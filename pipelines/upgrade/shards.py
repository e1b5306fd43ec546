"""HDF5 shards and Parquet tables.

A shard's format is its `version`, which each kind of artifact counts. No release wrote a lower one
than today's. Tables without a format have the columns of format 1.
"""

from collections.abc import Mapping
from typing import Any

import numpy as np

TABLE_FORMAT = 1


def upgrade_frames(datasets: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return a frame shard's datasets. Those of 0.1 lack the times, and are evenly spaced."""
    if "seconds" in datasets:
        return datasets
    counts, rates = np.diff(datasets["frame_offsets"][:]), datasets["fps"][:].tolist()
    seconds = [np.arange(count) / fps for count, fps in zip(counts, rates, strict=True)]
    return {**datasets, "seconds": np.concatenate(seconds)}
