"""Migrate HDF5 shards and Parquet tables.

A shard's format is its attribute `version`, numbered per kind of artifact. No release has changed
one yet. A Parquet table without a format number has format 1.
"""

import re
from collections.abc import Mapping
from typing import Any

import numpy as np

TABLE_FORMAT = 1


def with_former_module(stamp: dict[str, str]) -> dict[str, str]:
    """Name a table's command as release 0.16 did, so that its recorded digests stay valid."""
    if "module" not in stamp:
        return stamp
    module = re.sub(r"^pipelines\.(runner|video)\.datasets\.", "pipelines.data.", stamp["module"])
    module = re.sub(r"(?<=^pipelines\.features\.)(descriptors|encoders|embedding)\.", "", module)
    module = re.sub(r"^pipelines\.(features|papers|labs)\.(?=\w+\.)", "pipelines.", module)
    return stamp | {"module": module}


def upgrade_frames(datasets: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return a frame shard's datasets; add evenly spaced frame times, which release 0.1 lacked."""
    if "seconds" in datasets:
        return datasets
    counts, rates = np.diff(datasets["frame_offsets"][:]), datasets["fps"][:].tolist()
    seconds = [np.arange(count) / fps for count, fps in zip(counts, rates, strict=True)]
    return {**datasets, "seconds": np.concatenate(seconds)}
