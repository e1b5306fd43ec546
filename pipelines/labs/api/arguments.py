"""Checks of the public functions' arguments."""

import math
import numbers
import os
from collections.abc import Iterable, Sequence
from pathlib import Path

from pipelines.io.errors import ConfigError
from pipelines.labs.annotations.bouts import BoutCriterion
from pipelines.labs.inference.paths import TracksAlone, video_paths
from pipelines.video.video_paths import existing_paths

Paths = str | Path | Iterable[str | Path]
Names = str | Sequence[str]


def checked_paths(videos: Paths) -> list[str]:
    paths = [videos] if isinstance(videos, str | os.PathLike) else videos
    return existing_paths([os.fspath(path) for path in paths])


def listed_videos(videos: Paths, tracks: TracksAlone = "instead") -> list[str]:
    """Expand files and folders into the paths of recordings."""
    return video_paths(checked_paths(videos), tracks)


def output_path(out: str | Path | None, endings: Sequence[str]) -> Path | None:
    if out is not None and (Path(out).suffix not in endings or Path(out).is_dir()):
        raise ConfigError(f"out: expected a file that ends in {', '.join(endings)}, found {out}")
    return None if out is None else Path(out)


def check_number(name: str, value: float, minimum: float = 0.0) -> None:
    """Raise a ConfigError unless a value is a positive number, and at least `minimum`."""
    is_number = isinstance(value, numbers.Real)
    if not (is_number and minimum <= value < math.inf and value > 0):
        expected = f"of at least {minimum:g}" if minimum else "above 0"
        raise ConfigError(f"{name}: expected a number {expected}, found {value!r}")


def make_criterion(min_gap: float, min_bout: float) -> BoutCriterion:
    for name, seconds in (("min_gap", min_gap), ("min_bout", min_bout)):
        if seconds != 0:
            check_number(name, seconds)
    return BoutCriterion(float(min_gap), float(min_bout))


def list_names(names: Names) -> list[str]:
    return [names] if isinstance(names, str) else [*names]


def list_moved_videos(videos: Paths | None) -> list[str]:
    return [] if videos is None else listed_videos(videos)
