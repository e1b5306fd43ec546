"""The versions of videos in 0.16's tables and arrays of features.

Its digests had only samples of a file, which are the first 16 digits of today's. They miss a new
rotation or frame rate, so they count only together with the file's size and mtime.
"""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from pipelines.io.file_identity import size_and_time


def table_versions(stamp: Mapping[str, str]) -> dict[str, tuple[str, str]]:
    """Return the digest and status of each video, which 0.16 kept in a table's metadata."""
    versions = json.loads(stamp.get("versions", "{}")) if "module" not in stamp else {}
    return {video: (digest, _status(status)) for video, (digest, *status) in versions.items()}


def array_version(origin: Mapping[str, Any], array: Path, video: str) -> tuple[str, str]:
    """Return the digest and status of an array's video. 0.16 recorded no status."""
    if "status" in origin or not origin:
        return origin.get("digest", ""), origin.get("status", "")
    status = size_and_time(video)
    is_older = bool(status) and status[1] <= array.stat().st_mtime_ns
    return origin["digest"], _status(status) if is_older else ""


def _status(size_and_mtime: list[int]) -> str:
    return f"{' '.join(map(str, size_and_mtime))};"
