"""The files of a dataset's videos: as planning lists them, as they were read, and what is wrong."""

import os
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple, TypeVar

import msgspec

from pipelines.io.errors import ContractError, DatasetError, TooManySkippedError
from pipelines.io.parquet import Int64, read_rows, write_rows
from pipelines.settings.values import MAX_SKIPPED_FRACTION

PROBLEM_KINDS = (
    *("missing", "unreadable", "truncated", "too-large", "empty"),  # of files
    *("one-frame", "short", "small", "no-tracks", "not-finite", "no-motion"),  # of what they show
    *("duplicate", "mislabelled", "unlisted"),  # of annotations
)
# These take nothing from the dataset that was meant to be used, so they never fail a stage.
HARMLESS_KINDS = ("duplicate", "unlisted", "no-motion")

NUM_NAMED = 5

# No part of any command's --config: the limit decides whether a stage fails, never what it makes,
# so that another limit makes nothing anew.
VARIABLE = "PIPELINE_MAX_SKIPPED_FRACTION"

Row = TypeVar("Row")


class ListedFile(NamedTuple):
    """The file of one video.

    It has no size where it is missing or out of reach, which the probe reports, where a rule makes
    it, and where it is a folder of frames.
    """

    video_id: str
    path: str
    size_bytes: int | None
    digest: str = ""


@dataclass
class ProbedFile:
    """One row for each usable video file of a shard.

    It holds no labels, groups or splits, so that editing those opens no file again.
    """

    video_id: str
    path: str  # The file, relative to the dataset's root or absolute.
    shard: int  # Number of its shard.
    duration_seconds: float  # Length in seconds, pauses included.
    fps: float  # Frames per second of the file.
    height: int  # Height in px, as players show it.
    width: int  # Width in px, as players show it.
    num_frames: Int64  # Number of frames that players show.
    size_bytes: Int64  # Size of the file in bytes.
    checksum: str  # SHA-256 of the file, as 64 hexadecimal digits.


@dataclass(frozen=True)
class Problem:
    """Videos that were skipped or are remarkable, and why."""

    video_id: str  # Id of the video, or the id that its file would have.
    stage: str  # The command that noticed the problem.
    kind: str  # One of `PROBLEM_KINDS`.
    detail: str  # What was expected and what was found.

    @property
    def is_harmful(self) -> bool:
        """Whether it takes a video away that the annotations meant to be used."""
        return self.kind not in HARMLESS_KINDS


def read_list(path: Path, kind: type[Row]) -> list[Row]:
    """Read a list of `ListedFile` or `ListedVideo`."""
    try:
        return msgspec.json.decode(path.read_bytes(), type=list[kind])  # type: ignore[valid-type]
    except (FileNotFoundError, msgspec.DecodeError, UnicodeDecodeError) as error:
        raise ContractError(
            f"{path}: expected a list of {kind.__name__}, as planning writes it, found: {error}; "
            "run the same snakemake command again"
        ) from error


def write_probed(path: Path, files: Iterable[ProbedFile], stamp: Mapping[str, str]) -> None:
    """Write a probed shard; equal files and stamp give equal bytes."""
    write_rows(path, files, ProbedFile, stamp)


def read_probed(path: Path) -> list[ProbedFile]:
    return read_rows(path, ProbedFile, "probe_videos")


def write_problems(path: Path, problems: Iterable[Problem], stamp: Mapping[str, str]) -> None:
    """Write problems, sorted by id, stage and kind."""
    rows = sorted(problems, key=lambda problem: (problem.video_id, problem.stage, problem.kind))
    if unknown := {row.kind for row in rows} - {*PROBLEM_KINDS}:
        raise ValueError(f"problem kinds {unknown}; choices: {', '.join(PROBLEM_KINDS)}")
    write_rows(path, rows, Problem, stamp)


def read_problems(rule: str, *paths: Path) -> list[Problem]:
    """Problems of several tables that a rule makes."""
    return [problem for path in paths for problem in read_rows(path, Problem, rule)]


def check_skipped_share(
    problems: Iterable[Problem],
    num_usable: int,
    tables: Mapping[Problem, Path] = {},
    limit: float | None = None,
    least: int = 0,
    advice: str = "",
) -> None:
    """Raise a `TooManySkippedError` where a stage, or one of its shards, lacks too many videos.

    `tables` are the files that name a problem, where somebody has to delete them. The usual limit
    is limits.max_skipped_fraction; beside that so many videos have to be usable at `least`.
    `advice` replaces the message's general advice.
    """
    if limit is None:
        limit = float(os.environ.get(VARIABLE, MAX_SKIPPED_FRACTION))
    skipped = sorted((row for row in problems if row.is_harmful), key=lambda row: row.video_id)
    total = num_usable + len(skipped)
    if total < least:
        raise DatasetError("the dataset has no video; see its root and annotations in config.yaml")
    if num_usable >= least and not are_too_many(len(skipped), total, limit):
        return
    counts = named_counts(Counter(problem.kind for problem in skipped))
    named = skipped[:NUM_NAMED]
    first = "; ".join(f"{problem.video_id} ({problem.kind}): {problem.detail}" for problem in named)
    places = dict.fromkeys(str(tables[row]) for row in named if row in tables)
    advice = advice or (
        "Repair or add these videos, or raise the limit. If a repaired file has the same size as "
        f"before, also delete {', '.join(places) or 'its shard in results/data/DATASET/probed'}"
    )
    raise TooManySkippedError(
        f"{len(skipped)} of {total} videos cannot be used ({counts}), more than "
        f"limits.max_skipped_fraction {limit} allows. First: {first}. {advice}"
    )


def named_counts(counts: Counter[str]) -> str:
    """Counts as text, "3 missing, 1 empty"."""
    return ", ".join(f"{count} {kind}" for kind, count in sorted(counts.items()))


def are_too_many(num_skipped: int, num_videos: int, limit: float) -> bool:
    """Whether more videos are skipped than a limit allows.

    A small dataset may lose as many as one of 100 videos, up to a fifth of its own.

    >>> are_too_many(3, 30, 0.05), are_too_many(3, 10, 0.05), are_too_many(1, 30, 0)
    (False, True, True)
    """
    return num_skipped > max(limit * num_videos, min(limit * 100, num_videos / 5))
