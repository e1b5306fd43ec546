"""Recipes of a preset's `pretraining`: the common settings, then those of each objective."""

from typing import Annotated, Literal, get_args

from msgspec import Meta

from pipelines.settings.clips import ClipConfig, ColourConfig
from pipelines.settings.clustering import FeatureClusters, ReclusteringConfig
from pipelines.settings.training import (
    BelowOne,
    OptimizerConfig,
    RecipeConfig,
    ScheduleConfig,
    ValidationConfig,
)
from pipelines.settings.values import (
    BackboneName,
    Config,
    Count,
    Positive,
    PositiveShare,
    Share,
    SidePx,
)

Store = Literal["rgb", "flow", "edges"]


class NeighbourConfig(Config):
    """A monitor: how well the features separate classes while a recipe trains.

    At every validation a quarter of the split's training videos are classified by their 20 nearest
    neighbours among the rest; the history has the accuracy as neighbour_top1. No test video is
    read, and nothing is trained or chosen by it.
    """

    dataset: str  # A labelled dataset.
    split: str  # One of its splits.


class PretrainingRecipe(RecipeConfig, kw_only=True):
    """A self-supervised recipe: a row of the leaderboard, with the recipe's name."""

    # The stores whose clips it needs; edges are the motion maps of `motion.edges`.
    reads: tuple[Store, ...] = ("rgb",)
    # Training starts from the weights of this recipe, or of this entry of `weights`.
    init_from: str | None = None
    # With `trajectories` the recipe gets the clusters and vectors of the source's trajectories.
    prior: Literal["trajectories"] | None = None
    clips: ClipConfig = ClipConfig()  # How its clips are cut.
    validation: ValidationConfig = ValidationConfig()  # Videos of the source that are held out.
    neighbour_score: NeighbourConfig | None = None  # Labelled videos to watch; null for none.


class ClipOrderOptions(Config):
    """The tuples of clips whose order is learned."""

    # Frames between two clips of a tuple. Shorter videos are left out.
    gap: Annotated[int, Meta(ge=0)] = 8


class ClipOrderRecipe(PretrainingRecipe, kw_only=True, tag_field="objective", tag="clip_order"):
    """The order of shuffled clips (VCOP, Xu et al. 2019): MotionFit's lambda = 0 on RGB.

    Like VCOP's code, it trains 300 epochs without decay and keeps the best on validation videos.
    """

    schedule: ScheduleConfig = ScheduleConfig(length=300, drops=())
    options: ClipOrderOptions = ClipOrderOptions()


class PseudoMotionConfig(Config):
    """How a frame becomes moving clips."""

    granularity: Count = 2  # K speeds per direction. 2 gives 9 labels; Table 2 adds 1, 3 and 4.
    # Motion runs along both axes, or along one (Table 1), which gives 5 labels.
    axes: Literal["xy", "x", "y"] = "xy"
    # L_s, the shorter side of the enlarged frame and the square cut from it. At speed K a window
    # crosses it in one clip.
    source_px: Annotated[int, Meta(ge=9)] = 320
    # Frames of a clip for which source_px holds. For other lengths the square grows or shrinks, so
    # that the step per frame stays the same (Table 2c); null takes source_px as it is.
    reference_frames: Annotated[int, Meta(ge=2)] | None = 16
    # Least and greatest side of the moving window, as a share of the crop; equal ones fix it, null
    # makes everything move.
    mask_ratio: tuple[PositiveShare, PositiveShare] | None = (0.3, 0.5)
    # Colours are jittered frame by frame, as in the paper, or alike in a clip.
    jitter_per_frame: bool = True
    mask_after_jitter: bool = False  # If set, only the window flickers, as in the official code.
    # If set, each label gets its own square of the frame, as in the official code. Section 3.1 uses
    # one square for all.
    crop_per_label: bool = False
    # The paper lists no flip. `official` mirrors half of the clips and keeps their labels, which
    # limits the accuracy on 9 labels to 78 %. `relabel` also swaps the labels for left and right.
    flip: Literal["none", "official", "relabel"] = "none"


class MosiOptions(Config):
    """The clips that are told apart."""

    motion: PseudoMotionConfig = PseudoMotionConfig()
    # Jitter of colours, as in the paper's appendix, by the strengths of the official settings; null
    # for none.
    colours: ColourConfig | None = ColourConfig()


class MosiRecipe(PretrainingRecipe, kw_only=True, tag_field="objective", tag="mosi"):
    """MoSI (Huang et al. 2021): pseudo motions made from single frames, so pictures can be used.

    One frame of a video gives one clip of every label: 10 videos are 90 clips, as on each of the
    paper's 16 GPUs. One GPU takes their shares in turn (grad_accum_steps); with 16 processes set
    batch_size 160 and grad_accum_steps 1. On Kinetics the paper trains for 20 epochs with a warm-up
    of 2. Frames have the shorter side of UCF101's. No video is held out, since nothing is chosen by
    a score; tables of pretext accuracy hold out 10 %. The clips' stride and horizontal_flip do not
    matter. The paper's code has a mean of 0.45 and a deviation of 0.225.
    """

    clips: ClipConfig = ClipConfig(frame_size=240)
    validation: ValidationConfig = ValidationConfig(0.0)
    clips_per_video: Count = 1
    batch_size: Count = 10
    grad_accum_steps: Count = 16
    optimizer: OptimizerConfig = OptimizerConfig(
        name="adam", weight_decay=0.0001, decay_norm_and_bias=False
    )
    schedule: ScheduleConfig = ScheduleConfig(
        length=100, decay="cosine", drops=(), warmup=10, warmup_start=0.1, validate_every=5
    )
    dropout: BelowOne = 0.5
    checkpoint: Literal["best", "last"] = "last"
    options: MosiOptions = MosiOptions()


Range = tuple[float, float]
TermName = Literal["visual", "motion", "distillation"]
NegativesName = Literal["query_modality", "key_modality"]


class BlurConfig(Config):
    """Blur of clips, as SlowFast's."""

    probability: Share = 0.5  # Share of the clips that are blurred.
    px: Range = (0.1, 2.0)  # Least and greatest deviation.

    def __post_init__(self) -> None:
        if not 0 < self.px[0] <= self.px[1]:
            raise ValueError(f"px: expected 0 < least <= largest, found {self.px}")


class MotionClipConfig(Config):
    """Clips of motion maps."""

    num_frames: Count = 16  # Maps per clip.
    stride: Count = 4  # Frames from one map to the next, counted as in the recipe's `clips`.
    # Side of the square that is cut out of the maps, whose shorter side is 256.
    crop_px: SidePx = 224
    # The paper's gamma: the least mean edge of a clip, on a scale of 0 to 10. The paper gives no
    # value. 0 takes any clip.
    threshold: Annotated[float, Meta(ge=0)] = 0.02
    # `jittered` draws all four clips anywhere; `synchronous` is Table 3c without jittering.
    pairing: Literal["jittered", "synchronous"] = "jittered"


class MotionOptions(Config):
    """The network on motion maps."""

    backbone: BackboneName = "motion-r50"
    # A map is repeated in this many channels: the paper's input is 3 x 16 x 224 x 224.
    copies: Literal[1, 3] = 3
    clips: MotionClipConfig = MotionClipConfig()


class SourceSubset(Config):
    """A part of the source. MoDist's own list is not published."""

    # Seed of the choice. It is separate from the run's, so that all runs see the same videos.
    seed: Annotated[int, Meta(ge=0)]
    num_videos: Count | None = None  # Number of videos. Give this or `fraction`.
    # Share of the videos. K400-mini is {fraction: 0.25} or {num_videos: 60000}.
    fraction: PositiveShare | None = None


class ModistOptions(Config):
    """The contrast. What the paper leaves out is as in SlowFast's MoCo."""

    # Terms of the loss in Equation 3: L_v, L_m and L_mv.
    terms: Annotated[tuple[TermName, ...], Meta(min_length=1)] = get_args(TermName)
    # `query_modality` is Equation 2 as printed, and `key_modality` the other reading. With the
    # first, a part of L_mv above log(1 + queue_size) in the history means the modalities lie apart.
    negatives: NegativesName = "query_modality"
    temperature: Positive = 0.1  # The paper's tau.
    embedding_dim: Count = 128  # Length of an embedding.
    # Keys in each modality's queue. It may exceed the source; a warning says by how much.
    queue_size: Count = 65536
    momentum: Share = 0.999  # Momentum of the key encoders.
    # Batch norm splits the batch into this many groups, as on SlowFast's 8 GPUs, and the keys are
    # shuffled (MoCo). With 1 it sees the whole batch.
    num_groups: Count = 8
    crop_area: Range = (0.2, 0.766)  # Share of the frame that a clip shows.
    crop_ratio: Range = (0.75, 1.333)  # Width / height of that crop.
    # Jitter of colours, all frames of a clip alike; null for none.
    colour: ColourConfig | None = ColourConfig(
        brightness=0.4,
        contrast=0.4,
        saturation=0.4,
        hue=0.0,
        probability=0.8,
        grey_probability=0.2,
        grey_first=False,
    )
    blur: BlurConfig | None = BlurConfig()  # null turns it off.
    motion: MotionOptions | None = MotionOptions()  # It may be null if no term needs it.
    source_subset: SourceSubset | None = None  # null takes the whole source.

    def __post_init__(self) -> None:
        area, ratio = self.crop_area, self.crop_ratio
        if not 0 < area[0] <= area[1] <= 1 or not 0 < ratio[0] <= ratio[1]:
            raise ValueError(
                "expected 0 < crop_area <= 1 and a positive crop_ratio, least before largest, "
                f"found {area} and {ratio}"
            )

    @property
    def needs_motion(self) -> bool:
        """Whether any term reads motion clips."""
        return set(self.terms) != {"visual"}


class ModistRecipe(PretrainingRecipe, kw_only=True, tag_field="objective", tag="modist"):
    """MoDist (Xiao et al. 2021): RGB clips contrasted with each other and with motion maps.

    Clips are the paper's "8x8", about 2 seconds; 16x8 and 32x8 have num_frames 16 and 32. Its crops
    of 224 px take frames.size [256, 340] and clips.crop_px 224. 600 epochs are 100 on K400-mini.
    Batch, optimiser and warm-up are those of SlowFast's MoCo_SlowR50_8x8. No video is held out:
    "the whole 240k videos".
    """

    reads: tuple[Store, ...] = ("rgb", "edges")
    clips: ClipConfig = ClipConfig(num_frames=8, stride=8, horizontal_flip=True)
    validation: ValidationConfig = ValidationConfig(0.0)
    clips_per_video: Count = 2
    batch_size: Count = 64
    optimizer: OptimizerConfig = OptimizerConfig(
        learning_rate=0.1, weight_decay=0.0001, decay_norm_and_bias=False
    )
    schedule: ScheduleConfig = ScheduleConfig(
        length=600, decay="cosine", drops=(), warmup=35, warmup_start=0.01, validate_every=10
    )
    checkpoint: Literal["best", "last"] = "last"
    options: ModistOptions = ModistOptions()


class BankOptions(Config):
    """A memory bank with one embedding of every video."""

    embedding_dim: Count = 128  # Length of an embedding.
    temperature: Positive = 0.07  # The paper's tau.
    # Share of the old row in an updated one.
    bank_momentum: Annotated[float, Meta(ge=0, lt=1)] = 0.5
    # Jitter of colours; null for none. The official code and the tables idt_* use it.
    colour: ColourConfig | None = None


class InstanceRecognitionOptions(BankOptions, kw_only=True):
    """How a video is told from all others."""

    form: Literal["softmax", "nce"] = "softmax"  # The official code uses `nce`.
    num_negatives: Count = 4096  # Other videos that a clip is compared with.


class LocalAggregationOptions(BankOptions, kw_only=True):
    """Which videos a clip is drawn to."""

    # A clip has this many neighbours in the bank. Those in its cluster attract it.
    num_neighbours: Count = 4096
    # `bank` clusters the memory bank. `trajectories` keeps the clusters of `clustering.vectors`
    # throughout. `joint` clusters the bank and the trajectories' vectors side by side.
    space: Literal["bank", "trajectories", "joint"] = "bank"
    kmeans: ReclusteringConfig = ReclusteringConfig()  # Its keys are as in `clustering.vectors`.


class BankRecipe(PretrainingRecipe, kw_only=True):
    """Settings that both objectives of Video LA (Tokmakov et al. 2020) share.

    The frames' height is the code's, 240. Clips are cropped as Hara et al. do (section 4.2), who
    mirror them, too. The paper subtracts a mean, [0.4501, 0.4225, 0.3901] in the code; the tables
    idt_* set it for all clips: stages that fine-tuning freezes must meet the values that they were
    trained on. The last checkpoint is kept, since all videos are trained on.

    The code leaves batch norm out of weight decay (decay_norm_and_bias); the paper is silent. Its
    instance recognition has batches of 128.
    """

    clips: ClipConfig = ClipConfig(
        frame_size=240, crop_scales=(1.0, 0.8409, 0.7071, 0.5946, 0.5), horizontal_flip=True
    )
    clips_per_video: Count = 1
    batch_size: Count = 256
    optimizer: OptimizerConfig = OptimizerConfig(learning_rate=0.03, weight_decay=0.0001)
    schedule: ScheduleConfig = ScheduleConfig(length=200, drops=(160, 190))
    checkpoint: Literal["best", "last"] = "last"


class InstanceRecognitionRecipe(
    BankRecipe, kw_only=True, tag_field="objective", tag="instance_recognition"
):
    """Video IR: every video is told from all others (section 3.1)."""

    options: InstanceRecognitionOptions = InstanceRecognitionOptions()


class LocalAggregationRecipe(
    BankRecipe, kw_only=True, tag_field="objective", tag="local_aggregation"
):
    """Video LA (Tokmakov et al. 2020, section 3.2): a video is drawn to those of its cluster."""

    options: LocalAggregationOptions = LocalAggregationOptions()


class PseudoLabelOptions(Config):
    """Where labels and first weights come from."""

    # `trajectories` takes a clustering of `clustering.vectors`, and needs `prior: trajectories`.
    # `features` clusters what the recipe in `init_from` computes for each video's middle clip.
    labels_from: Literal["trajectories", "features"] = "features"
    # The first weights are random, like those of MotionFit's student, or come from `init_from`.
    start: Literal["random", "init_from"] = "random"
    clustering: Annotated[int, Meta(ge=0)] = 0  # Number of the trajectories' clustering, from 0.
    kmeans: FeatureClusters = FeatureClusters()  # Its keys are as in `clustering.kmeans`.


class PseudoLabelRecipe(
    PretrainingRecipe, kw_only=True, tag_field="objective", tag="pseudo_labels"
):
    """MotionFit's self-training on pseudo-labels of whole videos. No paper has these rows."""

    batch_size: Count = 16
    schedule: ScheduleConfig = ScheduleConfig(length=45, drops=(20, 40))
    options: PseudoLabelOptions = PseudoLabelOptions()
