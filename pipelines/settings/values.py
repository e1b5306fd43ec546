"""Kinds of values and names that several sections have."""

from typing import Annotated, Literal, dataclass_transform

import msgspec
from msgspec import Meta


@dataclass_transform(frozen_default=True)
class Config(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A section of settings; a key that it does not have is a mistake."""


Count = Annotated[int, Meta(ge=1)]
Positive = Annotated[float, Meta(gt=0)]
Share = Annotated[float, Meta(ge=0, le=1)]
PositiveShare = Annotated[float, Meta(gt=0, le=1)]
JpegQuality = Annotated[int, Meta(ge=1, le=100)]
MIN_SIDE_PX = 8
SidePx = Annotated[int, Meta(ge=MIN_SIDE_PX)]
# A size is height and width, or the shorter side of pictures that keep their shape. `check_size`
# checks it: constraints inside this union crash msgspec 0.22 at the next garbage collection.
Size = tuple[int, int] | int
# K-means takes seeds of 32 bits.
Seed = Annotated[int, Meta(ge=0, le=2**32 - 1)]

# Names of rows, datasets and so on are restricted because they appear in paths.
Name = Annotated[str, Meta(pattern="^[a-z][a-z0-9_]*$")]
SplitName = Annotated[str, Meta(pattern="^[a-z0-9_]+$")]

# A stage goes on if at most this share of its videos is unusable.
MAX_SKIPPED_FRACTION = 0.05

# A network sees one of these.
Modality = Literal["flow", "rgb"]
# The default method measures motion in frames of this height, in px.
MOTION_HEIGHT = 60
# Legacy (0.1): its projects used this height, and their files don't say so.
LEGACY_MOTION_HEIGHT = 120


def shorter_side(size: Size) -> int:
    """The shorter side of pictures of a size.

    >>> shorter_side((128, 171)), shorter_side(256)
    (128, 256)
    """
    return size if isinstance(size, int) else min(size)


def short_side_size(height: int, width: int, short_side_px: int) -> tuple[int, int]:
    """Height and width after scaling to a shorter side; the longer one is rounded.

    >>> short_side_size(240, 320, 256)
    (256, 341)
    >>> short_side_size(640, 480, 256)
    (341, 256)
    """
    scale = short_side_px / min(height, width)
    return round(height * scale), round(width * scale)


def check_size(name: str, size: Size | None) -> None:
    """Raise a ValueError for sides that are too short."""
    if size is not None and shorter_side(size) < MIN_SIDE_PX:
        raise ValueError(f"{name}: expected at least {MIN_SIDE_PX} px, found {size}")


# This prefix marks the name of a published encoder where a backbone is expected.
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
    "motion-r50",
    "motion-r50-stacked",
    "s3d",
    "s3d-slow",
    "s3d-g",
    "s3d-g-slow",
    "mvit-v2-s",
    "swin3d-t",
]
