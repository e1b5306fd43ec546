"""Training settings: the common recipe and the additions of each stage."""

import math
from collections.abc import Mapping, Sequence
from fractions import Fraction
from typing import Annotated, Literal

from msgspec import Meta
from msgspec.structs import force_setattr

from pipelines.io.errors import ConfigError
from pipelines.settings.clips import ColourConfig
from pipelines.settings.values import Config, Count, Former, Positive, PositiveShare, Share

Choice = Literal["random", "first"]


class ValidationConfig(Config):
    """The validation set, held out from training to select a checkpoint or method."""

    fraction: Annotated[float, Meta(ge=0, lt=1)] = 0.1  # Fraction to hold out.
    # Hold out whole groups (recordings) of a labelled dataset. With false, as in MotionFit and the
    # preset `paper`, single videos are held out: training then sees all recordings, but validation
    # scores are optimistic. This key does not affect pretraining (always single videos) or action
    # detection (always whole groups).
    by_group: Annotated[bool, Former(True)] = True


class LabelsConfig(Config):
    """How many videos are labelled, including the validation set. The rest count as unlabelled.

    Set per_class or fraction, not both.
    """

    per_class: Count | None = None  # Labelled videos per class; null means all.
    fraction: PositiveShare = 1.0  # Fraction of each class, at least one video.
    # `random` samples nested subsets. `first` takes videos in id order, which is the order of the
    # official UCF101 and HMDB51 lists.
    choice: Choice = "random"
    draw: Annotated[int, Meta(ge=0)] = 0  # Seed of the random subset.
    # Also train on the test and validation clips, for a final model that is not evaluated.
    test_clips: bool = False
    # Use the labels of at most this many groups (recordings) per class; null means all. A video
    # without a group is its own group. Each seed samples different groups. `per_class` and
    # `fraction` then select among the videos of these groups.
    groups_per_class: Annotated[Count | None, Former(None, in_checkpoints=True)] = None

    def __post_init__(self) -> None:
        if self.per_class is not None and self.fraction != 1:
            raise ValueError(
                f"expected either per_class or fraction, found per_class {self.per_class} and "
                f"fraction {self.fraction}; set per_class to null or fraction to 1.0"
            )

    @property
    def is_limited(self) -> bool:
        return bool(self.per_class or self.groups_per_class) or self.fraction < 1


Precision = Literal["float32", "bfloat16", "float16", "auto"]
NotNegative = Annotated[float, Meta(ge=0)]
BelowOne = Annotated[float, Meta(ge=0, lt=1)]
Trainable = (
    Literal["all", "linear_probe", "last_1", "last_2", "last_3"]
    | tuple[str, ...]
    | dict[Literal["freeze"], int]
)

# With this value of `finetuning.trainable`, a logistic regression replaces fine-tuning.
REGRESSION = "logistic_regression"

HEAD = "fc"
MIN_ORDERED_CLIPS = 2


def trained_stages(stages: Sequence[str], trainable: Trainable | str) -> set[str]:
    """Return the names of the stages to train, out of a backbone's `stages` and the `HEAD`.

    >>> sorted(trained_stages(["stem", "layer1", "layer2"], "last_1"))
    ['fc', 'layer2']
    """
    if isinstance(trainable, Mapping):
        first = _checked(trainable["freeze"], "freeze the first", stages)
    elif trainable in ("all", "linear_probe", REGRESSION):
        first = 0 if trainable == "all" else len(stages)
    elif isinstance(trainable, str) and trainable.removeprefix("last_").isdecimal():
        count = int(trainable.removeprefix("last_"))
        first = len(stages) - _checked(count, "train the last", stages)
    else:
        return {trainable} if isinstance(trainable, str) else {*trainable}
    return {*stages[first:], HEAD}


def _checked(count: int, asked: str, stages: Sequence[str]) -> int:
    if not 0 <= count <= len(stages):
        raise ConfigError(
            f"cannot {asked} {count} stages; the backbone has {len(stages)}: {', '.join(stages)}"
        )
    return count


class OptimizerConfig(Config):
    """The optimiser."""

    name: Literal["sgd", "adam", "adamw"] = "sgd"
    learning_rate: Positive = 0.001  # The learning rate after the warm-up, before any decay.
    momentum: BelowOne = 0.9  # Momentum, for sgd only.
    # An L2 penalty for sgd and adam; decoupled weight decay for adamw.
    weight_decay: NotNegative = 0.0005
    # Dampening of sgd's momentum. Video LA's official code fine-tunes with 0.9.
    dampening: BelowOne = 0.0
    # Also apply weight decay to normalisation layers and biases. The official MoSI and Video LA
    # code does not.
    decay_norm_and_bias: bool = True
    # Reference batch size (videos per step) for scaling `learning_rate` linearly; null disables
    # scaling.
    rate_for_videos: Count | None = None
    # Layer-wise learning rate decay: the factor per block or CNN stage, going back from the last
    # layer. 0.75 is usual for pretrained transformers, 1 otherwise.
    layer_decay: PositiveShare = 1.0
    # Nesterov momentum for sgd, as in MoDist's official code.
    nesterov: Annotated[bool, Former(False)] = False

    def __post_init__(self) -> None:
        if self.name == "sgd" and self.nesterov and (self.dampening or not self.momentum):
            raise ValueError(
                f"nesterov needs a momentum above 0 and a dampening of 0, found {self.momentum} "
                f"and {self.dampening}; change them, or set nesterov to false"
            )


# Epochs at which MotionFit lowers the learning rate (section 4.2).
EPOCHS_OF_DROPS = (40, 60, 80)
# The default number of intermediate checkpoints (compute.kept_checkpoints), and their folder.
NUM_KEPT_CHECKPOINTS, KEPT_FOLDER = 5, "checkpoints"
KEPT_NOTE = "checkpoint"  # The key in a model's notes that marks an intermediate checkpoint.
# The zip member of a checkpoint that holds the training's settings. torch.load requires that all
# members are in `archive/`.
KEPT_SETTINGS = "archive/training.json"


def scaled_drops(drops: Sequence[int], factor: float) -> list[int]:
    return [max(1, round(factor * drop)) for drop in drops]


class ScheduleConfig(Config):
    """The learning rate schedule."""

    # The unit of length, drops, warmup and validate_every.
    unit: Literal["epochs", "steps"] = "epochs"
    length: Count = 120  # Length of the training, in epochs or steps according to `unit`.
    # `step` lowers the rate at `drops`, `cosine` anneals it to zero, and `plateau` lowers it when
    # the validation score stops improving.
    decay: Literal["step", "cosine", "plateau"] = "step"
    # Epochs or steps at which `decay: step` lowers the rate. If you shorten `length` so that the
    # last inherited drop no longer fits, all drops are scaled by the same factor.
    drops: tuple[Count, ...] = EPOCHS_OF_DROPS
    drop_factor: PositiveShare = 0.1  # Factor applied at each `step` or `plateau` drop.
    # Length of the warm-up, which may be a fraction of an epoch. If you set only `length` and the
    # inherited warm-up does not fit, it is shortened in proportion.
    warmup: Annotated[int, Meta(ge=0)] | NotNegative = 0
    validate_every: Count = 1  # Epochs or steps between validations.
    # Initial fraction of the learning rate in the warm-up; null means 1 / (steps + 1).
    warmup_start: Share | None = None
    # Validations without improvement before a `plateau` drop. Video LA's official code uses 5.
    patience: Annotated[int, Meta(ge=0)] = 5

    def __post_init__(self) -> None:
        if self.warmup % 1 == 0:  # A warm-up of 5.0 must hash like a warm-up of 5.
            force_setattr(self, "warmup", int(self.warmup))

    def steps_per_unit(self, num_videos: int, videos_per_step: int) -> Fraction:
        """Return 1 for a schedule in steps, and `ceil(num_videos / videos_per_step)` for epochs.

        If a step has more samples than there are videos, it spans several epochs.
        """
        if self.unit == "steps":
            return Fraction(1)
        epoch = Fraction(num_videos, videos_per_step)
        return Fraction(math.ceil(epoch)) if epoch > 1 else epoch

    def kept_at(self, num_kept: int | None) -> list[int]:
        """Return the epochs or steps after which compute.kept_checkpoints keeps the network.

        >>> ScheduleConfig(length=600).kept_at(None), ScheduleConfig(length=3).kept_at(9)
        ([100, 200, 300, 400, 500], [1, 2])
        """
        if num_kept is None:
            num_kept = NUM_KEPT_CHECKPOINTS if self.unit == "epochs" else 0
        num_intervals = min(num_kept + 1, self.length)
        return [self.length * number // num_intervals for number in range(1, num_intervals)]

    def check(self, key_path: str) -> None:
        """Raise a ConfigError for inconsistent values. Called only for stages that will run."""
        if self.warmup >= self.length:
            raise ConfigError(
                f"{key_path}.warmup: expected less than length, which is {self.length}, found "
                f"{self.warmup}: the learning rate would never be reached"
            )
        if self.unit == "steps" and self.decay == "step" and self.drops == EPOCHS_OF_DROPS:
            raise ConfigError(
                f"{key_path}.drops: expected step numbers, found the default epochs "
                f"{list(self.drops)}; set drops or choose another decay"
            )

    def list_inherited_epochs(self, built_in: ScheduleConfig) -> list[str]:
        """Return the keys that still have a built-in value in epochs, though the unit is steps."""
        if (built_in.unit, self.unit) != ("epochs", "steps"):
            return []
        matters = {
            "drops": self.decay == "step" and self.drops,
            "warmup": self.warmup % 1,
            # Validating after every step is plausible only in a short run.
            "validate_every": self.validate_every == 1 and self.length > 1000,
        }
        keys = filter(matters.get, matters)
        return [key for key in keys if getattr(self, key) == getattr(built_in, key)]


class RecipeConfig(Config):
    """A training recipe. The defaults are MotionFit's (section 4.2)."""

    clips_per_video: Count = 3  # Clips per video in a batch (MotionFit's R).
    batch_size: Count = 8  # Videos per batch, summed over all processes.
    optimizer: OptimizerConfig = OptimizerConfig()
    schedule: ScheduleConfig = ScheduleConfig()
    # Dropout before the last layer. MERS, STC and MoDist's pretraining have none, and VCOP's head
    # always has 0.5.
    dropout: BelowOne = 0.0
    # Checkpoint to use: the `best` on the validation set, or the `last`.
    checkpoint: Literal["best", "last"] = "best"
    grad_accum_steps: Count = 1  # Gradient accumulation: batches per optimiser step.
    # Precision of the forward and backward pass; weights stay float32. The full-size presets, `gpu`
    # and `gpu_pretraining` have `auto`: bfloat16 on a GPU that has it, and otherwise float32. Both
    # half precisions need CUDA. float16 scales the loss, and is for GPUs without bfloat16, such as
    # the T4 and V100.
    precision: Precision = "float32"
    clip_grad_norm: Positive | None = None  # Maximum gradient norm; null disables clipping.

    @property
    def videos_per_step(self) -> int:
        """The effective batch size in videos, over all accumulation steps and processes."""
        return self.batch_size * self.grad_accum_steps

    def held_fraction(self, validation: ValidationConfig) -> float:
        """Return the validation fraction, or 0 if nothing depends on validation."""
        is_used = self.checkpoint == "best" or self.schedule.decay == "plateau"
        return validation.fraction if is_used else 0.0

    @property
    def learning_rate(self) -> float:
        """The base learning rate, after the linear scaling rule of Goyal et al. (2017).

        It depends on the effective batch size, not on the number of processes.
        """
        reference_size = self.optimizer.rate_for_videos
        share = 1.0 if reference_size is None else self.videos_per_step / reference_size
        return self.optimizer.learning_rate * share


class ClassAndOrderRecipe(RecipeConfig, kw_only=True):
    """Training on classes, optionally with clip order prediction."""

    # Weight of classification against clip order prediction (lambda in MotionFit's Equation 3). 1
    # is classification only; 0 is order prediction only, on consecutive clips as in VCOP.
    class_weight: Share = 1.0
    # Frames between clips for order prediction. Videos that are too short are skipped. The paper
    # gives no value.
    clip_gap: Annotated[int, Meta(ge=0)] = 8

    def __post_init__(self) -> None:
        if self.class_weight < 1 and self.clips_per_video < MIN_ORDERED_CLIPS:
            raise ValueError(
                "class_weight below 1 enables clip order prediction, which needs "
                f"clips_per_video of at least {MIN_ORDERED_CLIPS}, found {self.clips_per_video}"
            )


class MotionTeacherRecipe(ClassAndOrderRecipe, kw_only=True):
    """The teacher network on flow, whose features are clustered (M_MPLG in MotionFit)."""

    labels: LabelsConfig = LabelsConfig()  # Overrides of the top-level `labels` for this teacher.


class AppearanceTeacherRecipe(MotionTeacherRecipe, kw_only=True):
    """The teacher network on RGB, as a control."""

    # A `pretraining` recipe (trained on the same videos without labels) or an entry of `weights` to
    # initialise from; null means random weights.
    init_from: str | None = None


class SelfTrainingRecipe(ClassAndOrderRecipe, kw_only=True):
    """The RGB student network, trained on pseudo-labels."""

    batch_size: Count = 16
    schedule: ScheduleConfig = ScheduleConfig(length=45, drops=(20, 40))
    # Also predict the pseudo-labels of the previous and next clip (MotionFit, section 4.4).
    neighbour_labels: bool = False
    # A `pretraining` recipe or an entry of `weights` to initialise from; null means random weights,
    # as in the paper.
    init_from: str | None = None

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.neighbour_labels and self.class_weight < 1:
            raise ValueError(
                "neighbour_labels needs class_weight 1: it cannot be combined with clip order "
                "prediction"
            )
        if self.class_weight == 0:
            raise ValueError(
                "class_weight 0 ignores the pseudo-labels; for clip order prediction alone, use "
                "`pretraining` with objective clip_order"
            )


class DistillationRecipe(RecipeConfig, kw_only=True):
    """MERS: distillation of the motion teacher's features into an RGB network, without labels."""

    batch_size: Count = 16
    schedule: ScheduleConfig = ScheduleConfig(length=45, drops=(20, 40))
    # Weight of the distillation loss (MERS's alpha). It matters with SGD, but hardly with AdamW.
    distillation_weight: Positive = 50.0


class LabelledRecipe(RecipeConfig, kw_only=True):
    """Supervised training."""

    # When training from scratch, zero-initialise the last batch norm of each residual block
    # (SlowFast's ZERO_INIT_FINAL_BN). Applies to r3d-*, r2d3d-18, slow-* and modist-*.
    zero_init_residual: Annotated[bool, Former(False, in_checkpoints=True)] = False


class SupervisedRecipe(LabelledRecipe, kw_only=True):
    """The supervised upper bound: pretraining on the labels of a fully labelled source."""

    clips_per_video: Count = 1
    batch_size: Count = 16
    schedule: ScheduleConfig = ScheduleConfig(length=45, drops=(20, 40))


class TransferRecipe(LabelledRecipe, kw_only=True):
    """Transfer learning, optionally with frozen stages."""

    # Stages to train. `all` trains everything and `linear_probe` only the last layer. `last_1` to
    # `last_3` also train the last one to three stages. `{freeze: 2}` freezes the first two,
    # counting the stem (conv1) as one. A list such as `[layer3, layer4, fc]` names the stages to
    # train.
    trainable: Trainable = "all"
    # Batch norm statistics of frozen stages are `kept`, or `updated` as in Video LA's code.
    frozen_statistics: Literal["kept", "updated"] = "kept"


class FinetuningRecipe(TransferRecipe, kw_only=True):
    """Fine-tuning on the target's labels."""

    # Stages to train. `all` trains everything, `linear_probe` the last layer, and `last_1` to
    # `last_3` also the last one to three stages. `{freeze: 2}` freezes the stem and the next stage.
    # A list such as `[layer3, layer4, fc]` names the stages. `logistic_regression` fits the
    # classifier of `motion evaluate` on frozen features, and ignores the other keys here and
    # `evaluation.test`.
    trainable: Trainable | Literal["logistic_regression"] = (
        # The next line is separate so that docs/settings.md does not quote its comment.
        "last_2"  # type: ignore[assignment]
    )
    # Rank of LoRA adapters, trained instead of a transformer's linear layers; 8 is usual. Null
    # disables LoRA.
    adapter_rank: Count | None = None
    distillation_weight: NotNegative = 50.0  # Weight of the distillation loss in the method mars.
    # Colour jitter, the same for all frames of a training clip; null disables it.
    colour: ColourConfig | None = None
    # Metric for `checkpoint: best` and `plateau`. Video LA's code uses the loss.
    validation_score: Literal["accuracy", "loss"] = "accuracy"
    # Precise batch norm: after training, recompute the running statistics on this many training
    # batches, but no more than the training itself used. MoDist's code uses 200; 0 disables it.
    precise_bn_batches: Annotated[int, Meta(ge=0), Former(0)] = 0


class RgbStudentRecipe(RecipeConfig, kw_only=True):
    """Training of the motion branch of a target's `student`. `training.common` does not apply."""

    batch_size: Count = 32
    optimizer: OptimizerConfig = OptimizerConfig("adamw", 0.006, weight_decay=0.05)
    schedule: ScheduleConfig = ScheduleConfig(
        "steps", 1000, "cosine", drops=(), warmup=100, validate_every=250
    )
    dropout: BelowOne = 0.3
    min_epochs: NotNegative = 40  # Minimum epochs; on large datasets this extends the schedule.


# The video network trains on sequences of `SEQUENCE_STEPS` time steps for `NUM_EPOCHS` epochs, but
# for at least `MIN_SHARE` of the configured schedule length.
SEQUENCE_STEPS, NUM_EPOCHS, MIN_SHARE = 96, 100, 0.4


class VideoNetworkRecipe(RecipeConfig, kw_only=True):
    """The event detector's video network. `training.common` does not apply."""

    batch_size: Count = 3  # Sequences of 96 time steps per batch.
    optimizer: OptimizerConfig = OptimizerConfig("adamw", 0.005, weight_decay=0.05)
    # The schedule's `length` is a maximum: with few annotations, as little as 40 % of it is run.
    schedule: ScheduleConfig = ScheduleConfig(
        "steps", 2500, "cosine", drops=(), warmup=250, validate_every=250
    )
    dropout: BelowOne = 0.3
    # Networks to train, each with another cross-validation fold held out. The last four form the
    # model's ensemble.
    num_folds: Annotated[int, Meta(ge=2, le=16)] = 8
    horizontal_flip: bool = False  # Flip clips at random. Unsuitable if left and right matter.

    def __post_init__(self) -> None:
        if self.schedule.unit != "steps":
            raise ValueError("schedule.unit: expected steps, found epochs; remove that key")

    def num_updates(self, num_labelled_steps: float) -> int:
        """Return the length of the schedule for this many labelled time steps."""
        length = self.schedule.length
        updates_per_epoch = num_labelled_steps / SEQUENCE_STEPS / self.videos_per_step
        return math.ceil(min(length, max(MIN_SHARE * length, NUM_EPOCHS * updates_per_epoch)))
