"""Which files say what happens in recordings, and which of them counts for each."""

import os
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from pipelines.annotations.event_files import ending_of
from pipelines.annotations.observation import Observation
from pipelines.annotations.repeated_observations import combined
from pipelines.data.own.split_record import is_drawn
from pipelines.settings.datasets import CsvOptions
from pipelines.video.video_files import files_below

USUAL_TABLE = CsvOptions(root=".").annotations
# What is written where the project lies among its recordings.
WRITTEN = ("results", "scratch", "logs", "benchmarks")
# Files that were copied together have nearly one time, whose order says nothing.
SAME_TIME_SECONDS = 2.0
# Tables are exported from these.
_PROJECTS = frozenset({".boris", ".eaf"})


class Source(NamedTuple):
    """What a file says of one recording."""

    file: Path
    saved: float  # when, in seconds since 1970
    observations: list[Observation]  # those that count
    left_out: list[str]  # the others, described for the user


def possible_files(root: Path, options: CsvOptions, table: Path) -> list[Path]:
    """Files that may say what happens in the recordings of a dataset; none for drawn clips.

    They are the table and those that lie below the root, or all in a folder that is named in the
    table's place.
    """
    if is_drawn(table):
        return []
    files: Iterable[Path] = ()
    if table.is_dir():
        files = files_below(table)
    elif options.annotations == USUAL_TABLE:
        written = tuple(f"{Path.cwd() / name}{os.sep}" for name in WRITTEN)
        files = (file for file in files_below(root) if not str(file.absolute()).startswith(written))
    candidates = sorted({*files} - {table})
    return [table, *candidates] if table.is_file() else candidates


def by_recording(
    file: Path, saved: float, observations: Iterable[Observation]
) -> dict[str, Source]:
    """Combine a file's observations of each recording."""
    by_video = defaultdict(list)
    for observation in observations:
        by_video[observation.video].append(observation)
    return {video: Source(file, saved, *combined(group)) for video, group in by_video.items()}


def remarks_on_repeats(sources: Mapping[str, Source]) -> list[str]:
    """Name the observations that do not count."""
    return [
        f"{source.file} has several observations of {video}. Counted: "
        f"{', '.join(dict.fromkeys(one.name for one in source.observations))}. Left out, since "
        f"the last of repeated ones counts: {', '.join(source.left_out)}"
        for video, source in sources.items()
        if source.left_out
    ]


def what_counts(sources: Sequence[Source], table: Path) -> Source:
    """The table, or else another one called like it, or else the newest file.

    So an old export beside a project, or found events beside corrected ones, never count twice.
    """
    for name in (table, USUAL_TABLE):
        sources = [one for one in sources if name in (one.file, one.file.name)] or sources
    newest = max(one.saved for one in sources)
    return max(
        (one for one in sources if one.saved > newest - SAME_TIME_SECONDS),
        key=lambda one: (ending_of(one.file) in _PROJECTS, one.saved, one.file),
    )
