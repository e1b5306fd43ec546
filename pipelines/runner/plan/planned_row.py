"""A table's row during planning. Commands read it as `RowConfig`, which explains the fields."""

from collections.abc import Mapping, Sequence
from typing import TypedDict

from pipelines.papers.tables.runs_store import RunConfig


class NetworkFields(TypedDict):
    backbone: str
    num_frames: int
    resolution: int
    source: str


class RunFields(TypedDict):
    runs: Sequence[RunConfig]
    histories: list[str]
    teacher_split: str
    retrievals: list[str]
    trainings: Mapping[str, Sequence[str]]
    num_clusters: Mapping[str, int]


class PlannedRow(NetworkFields, RunFields):
    name: str
    method: str
    has_other_source: bool
    measures: tuple[str, ...]
    gain_over: str
    supervised: str
    published: dict[str, float]
    unavailable: str
    note: str
    max_labels_per_frame: int | None
    title: str
    caption: str
    additional_labels: str
    is_quoted: bool
