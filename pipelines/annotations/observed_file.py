"""NAME_observed.json: what `motion find` searched for when it wrote the table NAME.csv.

A table of events cannot name a recording, subject or class that has no event. This file does, so
that the table's time budget has their zeros.
"""

import json
from collections.abc import Sequence
from pathlib import Path

import msgspec

from pipelines.annotations.observation import Annotations, Coded, CodingScheme, Observation
from pipelines.io.atomic import short_name, write_bytes
from pipelines.io.errors import listed


class _Searched(msgspec.Struct):
    subjects: tuple[str, ...]
    seconds: float


class _Observed(msgspec.Struct):
    states: list[str]
    points: list[str]
    recordings: dict[str, _Searched]


def observed_path(table: Path) -> Path:
    return table.with_name(short_name(f"{table.stem}_observed.json"))


def write_observed(table: Path, observations: Sequence[Observation]) -> None:
    """Write the file for observations that share a coding scheme."""
    scheme = observations[0].scheme
    content = _Observed(
        sorted(scheme.behaviours - scheme.points),
        sorted(scheme.points),
        {one.video: _Searched(one.subjects, one.seconds) for one in observations},
    )
    write_bytes(observed_path(table), json.dumps(msgspec.to_builtins(content), indent=1).encode())


def with_observed(table: Path, annotations: Annotations) -> Annotations:
    """Add to a table's records what the file beside it says, if that fits the table."""
    path = observed_path(table)
    try:
        content = msgspec.convert(json.loads(path.read_bytes()), _Observed)
        unknown = sorted(annotations.videos - content.recordings.keys())
        problem = f"it does not name {listed(unknown, 3)}" if unknown else ""
    except ValueError as error:
        problem = str(error)
    if problem:
        remark = f"{path} is not used, so recordings without events are left out: {problem}"
        return annotations._replace(remarks=[*annotations.remarks, remark])
    declared = {*content.states, *content.points}
    scheme = CodingScheme.closed(declared, content.points, (m.event for m in annotations.marks))
    coded = [
        Coded(video, scheme=scheme, subjects=searched.subjects, seconds=searched.seconds)
        for video, searched in content.recordings.items()
    ]
    return annotations._replace(coded=coded)
