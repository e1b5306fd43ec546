"""Tables of features up to 0.17, whose metadata had the model and the base of the paths."""

import json
import re
from collections.abc import Mapping
from typing import Any

from pipelines.io.upgrade.builtin_vectors import upgrade_stamp

# The only metadata that pandas kept, if a user added a column and saved the table again.
PANDAS_ATTRS = b"PANDAS_ATTRS"
WAY_BACK = (
    "If another program computed the vectors, save only the columns video and embedding. "
    "If release 0.17 wrote it, and pandas, Polars or DuckDB has dropped its metadata, no vector is "
    "lost. Embed one video into one.parquet with the same MODEL and options. Then copy that column "
    'in pandas: table["{0}"] = pd.read_parquet("one.parquet")["{0}"][0]'
)
EMPTY_CELLS = (
    "If you added a table of 0.17, convert that one with motion embed first, and concatenate "
    "again. After an outer join, drop the rows without a vector"
)


def has_former_columns(columns: set[str]) -> bool:
    """Return whether a table has our columns, with or without its metadata."""
    is_ours = {"digest", "status"} <= columns or {"predicted", "probabilities"} <= columns
    return is_ours and {"video_id", "video", "embedding"} <= columns


def is_status(text: str) -> bool:
    """Return whether a cell of `status` is ours. A user's notes may have replaced that column."""
    return re.fullmatch(r"([0-9a-f no]+;[0-9a-f]*)?", text) is not None


def former_stamp(metadata: Mapping[bytes, bytes]) -> dict[str, str]:
    """Return a table's stamp if it names the model and the folder, or else nothing."""
    stamp = dict(json.loads(metadata.get(b"stamp") or metadata.get(PANDAS_ATTRS, b"{}")))
    return upgrade_stamp(stamp) if {"model", "folder"} <= stamp.keys() else {}


def model_record(stamp: Mapping[str, str]) -> dict[str, Any]:
    """Convert a `former_stamp` to the record in today's column."""
    names = [name for name in ("settings", "classes", "halves", "request") if name in stamp]
    record = {"encoder": stamp.get("encoder", ""), "model": stamp["model"]}
    return record | {name: json.loads(stamp[name]) for name in names}
