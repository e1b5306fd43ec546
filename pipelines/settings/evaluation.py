"""Sections `evaluation` and `figures` of a preset: how rows are judged, and what is drawn."""

from typing import Annotated, Literal, get_args

from msgspec import Meta

from pipelines.settings.clips import ClipConfig
from pipelines.settings.training import (
    BelowOne,
    FinetuningRecipe,
    LabelsConfig,
    OptimizerConfig,
    ScheduleConfig,
    TransferRecipe,
)
from pipelines.settings.values import Config, Count, Name, Positive

Distance = Literal["cosine", "l2", "centred_cosine"]
# Classes are predicted for the videos of one of these roles.
ScoredRole = Literal["test", "validation"]


class ViewsConfig(Config):
    """The views of a video that a network is tested on, and how its scores become one."""

    num_clips: Count = 10  # Clips per video.
    num_crops: Count = 1  # Windows per clip, along the longer side. A single one is centred.
    # Clips are evenly spaced, or placed at random by the run's seed and the video's id.
    placement: Literal["uniform", "random"] = "uniform"
    # `crop` takes the middle crop_px. `short_side` takes the whole shorter side and resizes it to
    # crop_px. `short_side_unresized` keeps its size, so that the network sees more pixels than in
    # training, as in SlowFast.
    window: Literal["crop", "short_side", "short_side_unresized"] = "crop"
    # The views' probabilities are averaged, or their logits as in VCOP's code.
    average: Literal["softmax", "logits"] = "softmax"


class SvmConfig(Config):
    """Row idt_svm: a linear support vector machine on the vectors of trajectories."""

    cost: Positive = 100.0  # The C of Wang and Schmid (2013).
    # `fisher` takes the vectors before the sketch, and needs `encoding.fisher.keep_unsketched`.
    vectors: Literal["sketched", "fisher"] = "sketched"


class RetrievalConfig(Config):
    """The training videos nearest to each test video, by the features of the pretrained network.

    Ask for results/evaluation/{target}/{method}/{split}/seed{seed}/retrieval.parquet.
    """

    # `video` searches for videos by the mean of their clips, and `clip` for single clips.
    unit: Literal["clip", "video"] = "video"
    num_clips: Count = 10  # Clips per video. They are evenly spaced and cropped in the centre.
    # Features are maxima over (T, H, W) parts of the last map, or with `gap` the network's own.
    pooling: Literal["gap", "max_1x2x2", "max_2x2x2"] = "max_1x2x2"
    distance: Distance = "cosine"  # `centred_cosine` first subtracts each split's mean, like CoCLR.
    # R@k is measured for these k.
    ranks: Annotated[tuple[Count, ...], Meta(min_length=1)] = (1, 5, 10, 20, 50)


class DetectorRecipe(TransferRecipe, kw_only=True):
    """The training of a detector on the annotated boxes. An epoch is counted in annotated frames.

    Weight decay, drops, warm-up and dropout are SlowFast's (SLOW_8x8_R50_SHORT); MoDist is silent.
    """

    clips_per_video: Count = 1
    batch_size: Count = 64
    optimizer: OptimizerConfig = OptimizerConfig(learning_rate=0.1, weight_decay=1.0e-7)
    schedule: ScheduleConfig = ScheduleConfig(
        length=20, drops=(10, 15), warmup=5, warmup_start=0.00125
    )
    dropout: BelowOne = 0.5
    checkpoint: Literal["best", "last"] = "last"


class DetectionConfig(Config):
    """Actions of people in boxes, for datasets that have them (MoDist, section 4.4).

    Ask for results/evaluation/{target}/{method}/{split}/seed{seed}/detections.parquet. The network
    sees a clip about each annotated frame.
    """

    recipe: DetectorRecipe = DetectorRecipe()
    # As in SlowFast, the last stage's spatial stride becomes a dilation: cells have 16 px, not 32.
    widen_last_stage: bool = True
    # The boxes whose actions are tested: `annotated`, or a detector's boxes as in the paper. Give
    # those as a CSV file with columns video, timestamp, x1, y1, x2, y2, action (ignored), score.
    boxes: Annotated[str, Meta(min_length=1)] = "annotated"
    min_box_score: float = 0.9  # A detector's boxes with a lower score are left out.
    # How many pairs of box and class count in frame-mAP. The official evaluation takes 50, and
    # SlowFast's copy of it takes all (null).
    max_labels_per_frame: Count | None = 50


class EvaluationConfig(Config):
    """How rows are judged. workflow/protocols.yaml has the papers' ways by name."""

    clips: ClipConfig = ClipConfig()  # Clips of fine-tuning, test and retrieval.
    labels: LabelsConfig = LabelsConfig()
    finetuning: FinetuningRecipe = FinetuningRecipe()  # It applies to all rows.
    methods: dict[Name, FinetuningRecipe] = {}  # What differs for one row.
    svm: SvmConfig = SvmConfig()
    test: ViewsConfig = ViewsConfig()
    retrieval: RetrievalConfig = RetrievalConfig()
    detection: DetectionConfig = DetectionConfig()


RowName = Literal["frames", "difference", "flow", "raft", "edges", "trajectories", "people"]


class MotionFigure(Config):
    """One video to look at: results/figures/motion/{preset}/{dataset}/{video}.png."""

    # flow, raft and edges are drawn with the settings `motion.flow`, `motion.raft` and
    # `motion.edges`. difference shows how the two frames differ from which edges are found. If
    # RAFT's weights are missing, a message stands in place of the pictures.
    rows: Annotated[tuple[RowName, ...], Meta(min_length=1)] = get_args(RowName)
    num_pictures: Count = 6  # Pictures per row.
    picture_px: Annotated[int, Meta(ge=32)] = 240  # Longer side of a picture.
    # At most this many stored frames from the start are used; null means all.
    max_frames: Annotated[int, Meta(ge=2)] | None = 300


class FiguresConfig(Config):
    """Pictures on request."""

    motion: MotionFigure = MotionFigure()


class CurveDefinition(Config):
    """A table's rows as curves: results/figures/curves/{target}/{table}.png."""

    x: str  # The x-axis shows this quantity; give its unit too.
    measures: tuple[str, ...]  # Each of these measures of the rows gets a plot.
    curves: dict[str, dict[str, float]]  # Each named curve maps rows to their x.
    levels: dict[str, str] = {}  # Each named level draws a row as a line across the plot.
    scale: Literal["linear", "log"] = "linear"  # It applies to the x-axis.

    def rows(self) -> list[str]:
        points = [row for places in self.curves.values() for row in places]
        return [*points, *self.levels.values()]
