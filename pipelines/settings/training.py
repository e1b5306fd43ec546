"""How networks are trained: the recipe that all trainings share, and what single ones add."""

from typing import Annotated, Literal

from msgspec import Meta

from pipelines.io.errors import ConfigError
from pipelines.settings.clips import ColourConfig
from pipelines.settings.values import Config, Count, Positive, PositiveShare, Share

Choice = Literal["random", "first"]


class ValidationConfig(Config):
    """Training videos that are held out to choose a checkpoint or a method."""

    # The share to hold out. If labels are learned and recordings known, it takes whole recordings.
    fraction: Annotated[float, Meta(ge=0, lt=1)] = 0.1


class LabelsConfig(Config):
    """How many labels are known, after videos were held out for validation.

    Set per_class or fraction, not both. With `checkpoint: last` the labels of validation videos are
    not looked at.
    """

    per_class: Count | None = None  # Labelled videos per class; null means all.
    fraction: PositiveShare = 1.0  # Share of every class, at least one video.
    # With `random` a larger subset contains every smaller one. `first` goes by id, which is the
    # order of the official lists of UCF101 and HMDB51.
    choice: Choice = "random"
    draw: Annotated[int, Meta(ge=0)] = 0  # Number of the random choice.
    # Whether to learn from test and validation clips too, for a model that is not tested any more.
    test_clips: bool = False

    def __post_init__(self) -> None:
        if self.per_class is not None and self.fraction != 1:
            raise ValueError(
                f"found per_class {self.per_class} and fraction {self.fraction}; set one, leave "
                "per_class null or fraction 1.0"
            )


Precision = Literal["float32", "bfloat16"]
NotNegative = Annotated[float, Meta(ge=0)]
BelowOne = Annotated[float, Meta(ge=0, lt=1)]
Trainable = (
    Literal["all", "linear_probe", "last_1", "last_2", "last_3"]
    | tuple[str, ...]
    | dict[Literal["freeze"], int]
)

MIN_ORDERED_CLIPS = 2


class OptimizerConfig(Config):
    """The optimiser."""

    name: Literal["sgd", "adam", "adamw"] = "sgd"
    learning_rate: Positive = 0.001
    momentum: BelowOne = 0.9  # Only sgd uses it.
    # sgd and adam add it to the gradient; adamw applies it separately.
    weight_decay: NotNegative = 0.0005
    # With sgd a new gradient counts 1 - dampening in the momentum. The official code of Video LA
    # fine-tunes with 0.9.
    dampening: BelowOne = 0.0
    # Whether weight decay covers normalisation layers and biases, too. The official code of MoSI
    # and Video LA decays only weights.
    decay_norm_and_bias: bool = True
    # The number of videos per step that learning_rate is meant for. Other numbers scale the rate in
    # proportion; with null it is never scaled.
    rate_for_videos: Count | None = None
    # Each block (or stage of a CNN) gets this share of the next one's rate; the last layer has the
    # whole rate. 0.75 is usual for published transformers, 1 for all others.
    layer_decay: PositiveShare = 1.0


# MotionFit lowers its rate at these epochs (section 4.2).
EPOCHS_OF_DROPS = (40, 60, 80)


class ScheduleConfig(Config):
    """The learning rate over time."""

    # The unit of length, drops, warmup and validate_every.
    unit: Literal["epochs", "steps"] = "epochs"
    length: Count = 120
    # `step` falls at `drops`, `cosine` to zero, and `plateau` when the validation score stalls.
    decay: Literal["step", "cosine", "plateau"] = "step"
    drops: tuple[Count, ...] = EPOCHS_OF_DROPS
    drop_factor: PositiveShare = 0.1  # A drop of `step` or `plateau` multiplies the rate by it.
    # The rate rises to learning_rate in this many units. If you set only a `length`, and the
    # inherited warm-up does not fit into it, the warm-up shrinks in proportion.
    warmup: Annotated[int, Meta(ge=0)] = 0
    validate_every: Count = 1
    # Share of the rate that the warm-up begins with; null for 1 / (steps + 1).
    warmup_start: Share | None = None
    # `plateau` waits this many validations for a better score. Video LA's official code uses 5.
    patience: Annotated[int, Meta(ge=0)] = 5

    def check(self, place: str) -> None:
        """Raise a ConfigError for contradictory values; called only for trainings that run."""
        if self.warmup >= self.length:
            raise ConfigError(
                f"{place}.warmup: expected less than length, which is {self.length}, found "
                f"{self.warmup}: the learning rate would never be reached"
            )
        if self.unit == "steps" and self.decay == "step" and self.drops == EPOCHS_OF_DROPS:
            raise ConfigError(
                f"{place}.drops: expected numbers of steps, found {list(self.drops)}, which are "
                "epochs; set drops, or another decay"
            )


class RecipeConfig(Config):
    """A training. The defaults are MotionFit's (section 4.2)."""

    clips_per_video: Count = 3  # Clips of a video in a batch (R).
    batch_size: Count = 8  # Videos per batch, in all processes together.
    optimizer: OptimizerConfig = OptimizerConfig()
    schedule: ScheduleConfig = ScheduleConfig()
    dropout: BelowOne = 0.0  # Dropout before the last layer.
    # Training keeps the `best` weights on validation videos, or the `last` ones of the schedule.
    checkpoint: Literal["best", "last"] = "best"
    # Batches per optimiser step, to train larger batches than fit in memory.
    grad_accum_steps: Count = 1
    # Precision of both passes. bfloat16 needs a GPU; weights are always float32.
    precision: Precision = "float32"
    # Longer gradients are shortened to this norm; null means no clipping.
    clip_grad_norm: Positive | None = None

    @property
    def videos_per_step(self) -> int:
        """Videos that one optimiser step is made of, over all batches and processes."""
        return self.batch_size * self.grad_accum_steps

    def held_fraction(self, validation: ValidationConfig) -> float:
        """Share of a source's videos to hold out; 0 if no decision depends on validation."""
        is_used = self.checkpoint == "best" or self.schedule.decay == "plateau"
        return validation.fraction if is_used else 0.0

    @property
    def learning_rate(self) -> float:
        """Rate that the schedule scales: linear in the videos of a step where that is wanted.

        The linear rule of Goyal et al. (2017). It counts videos, not processes: more processes
        alone split the same step and change nothing.
        """
        meant_for = self.optimizer.rate_for_videos
        share = 1.0 if meant_for is None else self.videos_per_step / meant_for
        return self.optimizer.learning_rate * share


class ClassAndOrderRecipe(RecipeConfig, kw_only=True):
    """A network that learns classes, and optionally the order of a video's clips."""

    # The lambda of MotionFit's Equation 3. 1 learns only classes. 0 learns only the order of a
    # video's clips, which then follow each other, as in VCOP.
    class_weight: Share = 1.0
    # This many frames separate the clips that the network must put in order. Videos that are too
    # short for them are left out. The paper gives no value.
    clip_gap: Annotated[int, Meta(ge=0)] = 8

    def __post_init__(self) -> None:
        if self.class_weight < 1 and self.clips_per_video < MIN_ORDERED_CLIPS:
            raise ValueError(
                "class_weight below 1 learns the order of a video's clips and needs "
                f"clips_per_video of at least {MIN_ORDERED_CLIPS}, found {self.clips_per_video}"
            )


class MotionTeacherRecipe(ClassAndOrderRecipe, kw_only=True):
    """The network on flow whose features are clustered (M_MPLG in MotionFit)."""

    labels: LabelsConfig = LabelsConfig()  # The labels that it learns from.


class AppearanceTeacherRecipe(MotionTeacherRecipe, kw_only=True):
    """The same on RGB, as a control."""

    # A recipe of `pretraining`, trained on the same videos without their labels, or an entry of
    # `weights` to start from; null for none.
    init_from: str | None = None


class SelfTrainingRecipe(ClassAndOrderRecipe, kw_only=True):
    """The RGB network that learns the pseudo-labels, in the place of classes."""

    batch_size: Count = 16
    schedule: ScheduleConfig = ScheduleConfig(length=45, drops=(20, 40))
    # Whether it also predicts the labels of the clips before and after (MotionFit, section 4.4).
    neighbour_labels: bool = False
    # A recipe of `pretraining` or an entry of `weights` to start from; null for random weights, as
    # in the paper.
    init_from: str | None = None

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.neighbour_labels and self.class_weight < 1:
            raise ValueError("neighbour_labels needs class_weight 1: it learns no order of clips")
        if self.class_weight == 0:
            raise ValueError(
                "class_weight 0 learns no pseudo-labels; `pretraining` with objective clip_order "
                "learns the order of clips alone"
            )


class DistillationRecipe(RecipeConfig, kw_only=True):
    """MERS: features on RGB follow those of the motion teacher, without labels."""

    batch_size: Count = 16
    schedule: ScheduleConfig = ScheduleConfig(length=45, drops=(20, 40))
    # The alpha of the original code. It matters with SGD, but hardly with AdamW.
    distillation_weight: Positive = 50.0


class LabelledRecipe(RecipeConfig, kw_only=True):
    """A training on true labels."""

    # In a network with random weights, the last batch norm of each residual block starts at zero,
    # as SlowFast's ZERO_INIT_FINAL_BN. It affects the backbones r3d-*, r2d3d-18 and slow-*.
    zero_init_residual: bool = False


class SupervisedRecipe(LabelledRecipe, kw_only=True):
    """The upper bound: a network trained with the labels of a fully labelled source."""

    clips_per_video: Count = 1
    batch_size: Count = 16
    schedule: ScheduleConfig = ScheduleConfig(length=45, drops=(20, 40))


class TransferRecipe(LabelledRecipe, kw_only=True):
    """A training that may freeze stages of its network."""

    # `all` trains every stage, and `linear_probe` only the last layer. `last_1` to `last_3` add one
    # to three stages before it. `{freeze: 2}` trains all but the first two; the stem (conv1) counts
    # as one. A list such as `[layer3, layer4, fc]` trains the stages that it names.
    trainable: Trainable = "all"
    # Batch norm statistics of frozen stages are `kept`, or `updated` as in Video LA's code.
    frozen_statistics: Literal["kept", "updated"] = "kept"


class FinetuningRecipe(TransferRecipe, kw_only=True):
    """Fine-tuning on the target's labels."""

    trainable: Trainable = "last_2"
    # Linear layers of a transformer are frozen, and adapters of this rank are trained beside
    # them (LoRA); null trains the layers. 8 is usual.
    adapter_rank: Count | None = None
    distillation_weight: NotNegative = 50.0  # Weight of the feature term in the row mars.
    # Jitter of training clips, all frames of a clip alike; null for none.
    colour: ColourConfig | None = None
    # `checkpoint: best` and `plateau` follow the accuracy, or the loss as in Video LA's code.
    validation_score: Literal["accuracy", "loss"] = "accuracy"
