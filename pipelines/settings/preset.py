"""A preset: all settings of training and testing."""

from typing import Annotated, Literal, get_args

from msgspec import Meta

from pipelines.io.errors import ConfigError, check_one_of
from pipelines.settings.clips import ClipConfig, FramesConfig
from pipelines.settings.clustering import ClusteringConfig
from pipelines.settings.evaluation import EvaluationConfig, FiguresConfig
from pipelines.settings.methods import METHODS, ROWS_WITHOUT_NETWORK
from pipelines.settings.motion import EncodingConfig, MotionConfig, TrajectoriesConfig
from pipelines.settings.pretraining import (
    ClipOrderRecipe,
    InstanceRecognitionRecipe,
    LocalAggregationRecipe,
    ModistRecipe,
    MosiRecipe,
    PseudoLabelRecipe,
)
from pipelines.settings.training import (
    AppearanceTeacherRecipe,
    DistillationRecipe,
    MotionTeacherRecipe,
    RecipeConfig,
    SelfTrainingRecipe,
    SupervisedRecipe,
    ValidationConfig,
)
from pipelines.settings.values import ENCODER_PREFIX, BackboneName, Config, Name, shorter_side

AnyRecipe = (
    ClipOrderRecipe
    | InstanceRecognitionRecipe
    | LocalAggregationRecipe
    | ModistRecipe
    | MosiRecipe
    | PseudoLabelRecipe
)
# This maps each objective to its recipe.
RECIPES: dict[str, type[AnyRecipe]] = {
    str(kind.__struct_config__.tag): kind for kind in get_args(AnyRecipe)
}


class StudentRecipe(SelfTrainingRecipe, kw_only=True):
    """The RGB network that learns the pseudo-labels (M_RGB in MotionFit)."""

    clips: ClipConfig = ClipConfig()  # How its clips are cut.


class BaselineRecipe(SupervisedRecipe, kw_only=True):
    """The upper bound: a network trained with the labels of a fully labelled source."""

    clips: ClipConfig = ClipConfig()  # How its clips are cut.
    validation: ValidationConfig = ValidationConfig()  # Videos of the source that are held out.


class BackbonesConfig(Config):
    """The networks."""

    motion: BackboneName = "r2plus1d-18"  # The network on flow.
    # The network on RGB: one of the same names, or `encoder:NAME` of a V-JEPA 2 or VideoMAE.
    appearance: str = "r2plus1d-18"


class TrainingsConfig(Config):
    """The trainings of MotionFit and of what it is compared with."""

    # Settings here apply to all trainings, including `pretraining` and `evaluation`, unless the
    # same file overrides them for one training.
    common: RecipeConfig = RecipeConfig()
    motion_teacher: MotionTeacherRecipe = MotionTeacherRecipe()
    # This control trains on RGB. Give only what differs from `motion_teacher`.
    appearance_teacher: AppearanceTeacherRecipe = AppearanceTeacherRecipe()
    self_training: StudentRecipe = StudentRecipe()
    distillation: DistillationRecipe = DistillationRecipe()
    supervised: BaselineRecipe = BaselineRecipe()


class WeightsConfig(Config):
    """Weights of `backbones.appearance` that others published.

    The name becomes a row of the leaderboard, which is fine-tuned like all others. `init_from`
    takes it like a recipe's name. Give clips.rgb_mean and rgb_std the values that the weights were
    trained with. Example: `{vcop_official: {path: vcop.pt, layout: vcop}}`
    """

    path: Annotated[str, Meta(min_length=1)]  # The file.
    # The program that saved the file. `torchvision` is torchvision.models.video (r2plus1d-18, s3d,
    # s3d-slow, mvit-v2-s, swin3d-t). `vcop` is VCOP's official code (r2plus1d-10), and `mosi` is
    # MoSI's (r2plus1d-10-mosi, r2d3d-18). `hara` is 3D-ResNets-PyTorch or Video LA's official code
    # (r3d-18, r3d-34). `slowfast` is SlowFast's projects/contrastive_ssl with MoCo, BYOL, SimCLR
    # and SwAV (slow-r50). `severe` covers the eight methods of SEVERE-BENCHMARK (r2plus1d-18).
    # `imagenet` inflates 2D ResNets of torchvision.models (r3d-18, r3d-34, slow-r18, slow-r50).
    # `ours` is a model.pt of this project. `transformers` is a published encoder, by its folder or
    # its name on huggingface.co (with `backbones.appearance: encoder:NAME`).
    layout: Literal[
        "torchvision",
        "vcop",
        "mosi",
        "hara",
        "imagenet",
        "slowfast",
        "severe",
        "transformers",
        "ours",
    ]


class Preset(Config):
    """All settings of training and testing. The defaults are MotionFit's (sections 3 and 4.2)."""

    # Methods that results/{target}.csv compares, the preferred one first. It is chosen, unless
    # another is better on validation videos by more than a standard error.
    compare: Annotated[tuple[Name, ...], Meta(min_length=1)] = (
        "motionfit",
        "mers",
        "appearance",
        "supervised",
        "mars",
        "random",
    )
    # The DINOv2 encoder with which the method motion_and_looks sees how clips look: its name on
    # huggingface.co, such as facebook/dinov2-small, or its folder; "" means none.
    looks: str = ""
    frames: FramesConfig = FramesConfig()
    motion: MotionConfig = MotionConfig()
    trajectories: TrajectoriesConfig = TrajectoriesConfig()
    clips: ClipConfig = ClipConfig()
    backbones: BackbonesConfig = BackbonesConfig()
    validation: ValidationConfig = ValidationConfig()
    training: TrainingsConfig = TrainingsConfig()
    encoding: EncodingConfig = EncodingConfig()
    clustering: ClusteringConfig = ClusteringConfig()
    # Self-supervised recipes by name. Each is a row of the leaderboard.
    pretraining: dict[Name, AnyRecipe] = {}
    weights: dict[Name, WeightsConfig] = {}  # Published weights by name.
    evaluation: EvaluationConfig = EvaluationConfig()
    figures: FiguresConfig = FiguresConfig()


def check_whole(preset: Preset, place: str) -> None:
    """Check the constraints that involve several sections."""
    added = (*preset.pretraining, *preset.weights)
    trained = (*METHODS, *added)
    for name in added:
        if name in (*METHODS, *ROWS_WITHOUT_NETWORK) or added.count(name) > 1:
            raise ConfigError(f"{place}: two rows are called {name!r}; give one another name")
    for row in preset.evaluation.methods:
        check_one_of(f"{place}.evaluation.methods", row, trained)
    for row in preset.compare:
        check_one_of(f"{place}.compare", row, (*trained, *ROWS_WITHOUT_NETWORK))
    for name in ("appearance_teacher", "self_training"):
        init_from = getattr(preset.training, name).init_from
        if init_from is not None:
            check_one_of(f"{place}.training.{name}.init_from", init_from, added)
    backbone = preset.backbones.appearance
    if not backbone.startswith(ENCODER_PREFIX):
        check_one_of(f"{place}.backbones.appearance", backbone, get_args(BackboneName))
    for name in preset.pretraining:
        _check_initial(name, preset, place)
    _check_crops(preset, place)


def _check_initial(name: str, preset: Preset, place: str) -> None:
    """Check that a recipe's `init_from` names another recipe or published weights."""
    trail = [name]
    while (recipe := preset.pretraining.get(trail[-1])) and recipe.init_from is not None:
        where = f"{place}.pretraining.{trail[-1]}.init_from"
        check_one_of(where, recipe.init_from, (*preset.pretraining, *preset.weights))
        trail.append(recipe.init_from)
        if recipe.init_from in trail[:-1]:
            raise ConfigError(f"{place}.pretraining: a circle of `init_from` {' -> '.join(trail)}")


def _check_crops(preset: Preset, place: str) -> None:
    """Check that crops fit into the frames that they are cut from, and MoSI's have room to move."""
    if preset.clips.frame_size is not None:
        raise ConfigError(
            f"{place}.clips.frame_size: found {preset.clips.frame_size}, expected null: "
            "frames.size is the size for all; the clips of a recipe, of self-training and of "
            "evaluation may name another"
        )
    cut = {"": preset.clips, "evaluation.": preset.evaluation.clips}
    cut["training.self_training."] = preset.training.self_training.clips
    cut["training.supervised."] = preset.training.supervised.clips
    cut |= {f"pretraining.{name}.": recipe.clips for name, recipe in preset.pretraining.items()}
    tested = preset.evaluation.clips
    if tested.crop_scales and preset.evaluation.test.window == "crop":
        smaller = shorter_side(tested.frame_size or preset.frames.size)
        least = min(tested.crop_scales) * smaller
        if tested.crop_px < least:
            raise ConfigError(
                f"{place}.evaluation.test.window: expected short_side, found crop: the middle "
                f"{tested.crop_px} px are less than training ever shows, {least:.0f} px or more"
            )
    largest = max(clips.crop_px for clips in cut.values() if clips.frame_size is None)
    for name, clips in cut.items():
        smaller = shorter_side(clips.frame_size or preset.frames.size)
        if clips.crop_px > smaller:
            raise ConfigError(
                f"{place}.{name}clips.crop_px: expected at most the frames' smaller side "
                f"{smaller}, found {clips.crop_px}"
            )
        if clips.frame_size is not None and smaller < largest:
            raise ConfigError(
                f"{place}.{name}clips.frame_size: expected no side below {largest}, the "
                "largest crop of clips without a size of their own, found "
                f"{clips.frame_size}"
            )
    mosi = {n: recipe for n, recipe in preset.pretraining.items() if isinstance(recipe, MosiRecipe)}
    for name, recipe in mosi.items():
        source_px, crop_px = recipe.options.motion.source_px, recipe.clips.crop_px
        if source_px <= crop_px:
            raise ConfigError(
                f"{place}.pretraining.{name}.options.motion.source_px: expected more than the "
                f"{crop_px} px of a crop, which moves over it, found {source_px}"
            )
