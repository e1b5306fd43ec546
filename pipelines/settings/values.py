"""Value types and constants shared by several sections."""

from dataclasses import dataclass
from typing import Annotated, Literal, dataclass_transform

import msgspec
from msgspec import Meta


@dataclass_transform(frozen_default=True)
class Config(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Base class of settings sections. Unknown keys are an error."""


@dataclass(frozen=True, eq=False)
class Former:
    """Annotation of a newly added setting: `value` gives the behaviour from before it existed.

    With that value the setting is not hashed, so finished jobs stay valid and interrupted trainings
    resume: `nesterov: Annotated[bool, Former(False)] = False`.
    """

    value: object
    # Whether the setting is hashed into the name of a checkpoint folder even if it equals `value`.
    in_checkpoints: bool = False


Count = Annotated[int, Meta(ge=1)]
Positive = Annotated[float, Meta(gt=0)]
Share = Annotated[float, Meta(ge=0, le=1)]
PositiveShare = Annotated[float, Meta(gt=0, le=1)]
JpegQuality = Annotated[int, Meta(ge=1, le=100)]
MIN_SIDE_PX = 8
SidePx = Annotated[int, Meta(ge=MIN_SIDE_PX)]
# (height, width), or the shorter side with the aspect ratio preserved. Validated by `check_size`,
# because constraints inside this union crash msgspec 0.22 at the next garbage collection.
Size = tuple[int, int] | int
# K-means takes 32-bit seeds.
Seed = Annotated[int, Meta(ge=0, le=2**32 - 1)]

# Names are restricted because they appear in paths.
Name = Annotated[str, Meta(pattern="^[a-z][a-z0-9_]*$")]
SplitName = Annotated[str, Meta(pattern="^[a-z0-9_]+$")]

# Maximum fraction of unusable videos before a stage fails.
MAX_SKIPPED_FRACTION = 0.05
# Even a small dataset may have this many shards, since empty shards cost little and leave room for
# more videos.
FEW_SHARDS = 16
MAX_SHARDS = 9999  # Shard names have four digits.

Modality = Literal["flow", "rgb"]
LooksPrecision = Literal["int8", "float32"]
# Frame height in px at which the default method computes motion.
MOTION_HEIGHT = 60
# `motion_height` is left out of content hashes if it has this value.
UNHASHED_MOTION_HEIGHT = 120


def shorter_side(size: Size) -> int:
    """Return the shorter side of a size.

    >>> shorter_side((128, 171)), shorter_side(256)
    (128, 256)
    """
    return size if isinstance(size, int) else min(size)


def short_side_size(height: int, width: int, short_side_px: int) -> tuple[int, int]:
    """Return (height, width) after scaling to a shorter side, rounding the longer one.

    >>> short_side_size(240, 320, 256)
    (256, 341)
    >>> short_side_size(640, 480, 256)
    (341, 256)
    """
    scale = short_side_px / min(height, width)
    return round(height * scale), round(width * scale)


def check_size(name: str, size: Size | None) -> None:
    if size is not None and shorter_side(size) < MIN_SIDE_PX:
        raise ValueError(f"{name}: expected at least {MIN_SIDE_PX} px, found {size}")


# Prefix of a backbone name that refers to a pretrained encoder.
ENCODER_PREFIX = "encoder:"

# `pipelines.models.backbones` builds these networks.
BackboneName = Literal[
    "r2plus1d-18",
    "r2plus1d-10",
    "r2plus1d-10-mosi",
    "r2plus1d-tiny",
    "tiny3d",
    "r2d3d-18",
    "r3d-18",
    "r3d-34",
    "slow-r18",
    "slow-r50",
    "modist-r18",
    "modist-r50",
    "motion-r50",
    "motion-r50-stacked",
    "s3d",
    "s3d-slow",
    "s3d-g",
    "s3d-g-slow",
    "mvit-v2-s",
    "swin3d-t",
]

# Default length of the time bins in a time budget (the totals per behaviour).
BIN_SECONDS = 600
MIN_BIN_SECONDS = 1.0
# Choices of `--zeros`: which subjects without events in a recording get a count of 0.
ZEROS = ("companions", "all", "none")
