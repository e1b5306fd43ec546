"""The arguments of the commands that build a table: its rows and their runs."""

import msgspec

from pipelines.io.command import Arguments
from pipelines.papers.action_boxes.detection_store import MAX_LABELS_PER_FRAME
from pipelines.papers.tables.definition import Layout, Printed
from pipelines.papers.tables.runs_store import RunConfig
from pipelines.papers.tables.scope import Scope


class RowConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    name: str
    method: str
    backbone: str  # Architecture of the tested network.
    num_frames: int  # Frames per clip.
    resolution: int  # Crop size in px.
    source: str  # Datasets used without labels.
    measures: tuple[str, ...]  # Metrics to report, one table line each.
    gain_over: str  # Baseline row of the measure `gain`.
    supervised: str  # Reference row of the measure `percent_of_supervised`.
    published: dict[str, float]  # The paper's value for each metric.
    unavailable: str  # Why the row has no score, or "".
    note: str
    runs: tuple[RunConfig, ...]  # One per split, seed and label subset.
    # Training curves of the runs' initial weights, or "", in the order of `runs`.
    histories: tuple[str, ...]
    retrievals: tuple[str, ...]  # Retrieval or detection files, or "", in the order of `runs`.
    # Maximum (box, class) pairs per frame that frame-mAP scores; None means no limit.
    max_labels_per_frame: int | None = MAX_LABELS_PER_FRAME
    # Whether the row pretrains on other videos because the paper's pretraining dataset is missing.
    has_other_source: bool = False
    title: str = ""  # Name to display.
    caption: str = ""
    additional_labels: str = ""
    is_quoted: bool = False  # Whether the row shows the published value instead of a score.
    # History files of the runs' trainings, by the training's name in remarks ("the teacher").
    trainings: dict[str, tuple[str, ...]] = {}
    num_clusters: dict[str, int] = {}  # MotionFit's configured K, by file of pseudo-labels.
    teacher_split: str = ""  # If all splits share one teacher, the split that trained it.


class TableConfig(Arguments, kw_only=True):
    title: str
    target: str
    is_smoke: bool
    rows: tuple[RowConfig, ...]
    others: tuple[Printed, ...]  # Published values of methods that are not implemented.
    scope: Scope = Scope()
    layout: Layout = "measures"
    has_groups_by_class: bool = False  # See `Adapter`.
