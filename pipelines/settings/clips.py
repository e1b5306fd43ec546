"""Which frames are stored, and how clips of them are cut, coloured and shown."""

from typing import Annotated, Literal

from msgspec import Meta

from pipelines.settings.values import (
    Config,
    Count,
    JpegQuality,
    Positive,
    PositiveShare,
    Share,
    SidePx,
    Size,
    check_size,
)

Strength = Annotated[float, Meta(ge=0)]
Sampling = Literal["stride", "at_30_fps", "segments"]


class ColourConfig(Config):
    """Jitter of colours. The defaults are those of MoSI's official settings."""

    brightness: Strength = 0.5  # The factor is uniform in [max(0, 1 - x), 1 + x].
    contrast: Strength = 0.5  # It works like brightness.
    saturation: Strength = 0.5  # It works like brightness.
    # The shift is uniform in [-x, x] of the colour circle.
    hue: Annotated[float, Meta(ge=0, le=0.5)] = 0.25
    probability: Share = 1.0  # Share of the clips, or frames, that are jittered at all.
    grey_probability: Share = 0.3  # Share of the clips that become grey.
    # Whether clips turn grey before the other operations, as in the code of MoSI and Video LA.
    grey_first: bool = True


class ClipConfig(Config):
    """How clips are cut and normalised."""

    num_frames: Count = 16  # Frames per clip.
    stride: Count = 1  # Frames from one frame of a clip to the next, see `sampling`.
    crop_px: SidePx = 112  # Side of the square crop. It is random in training, central in tests.
    # Whether half of the training clips are mirrored. MotionFit and VCOP don't mirror.
    horizontal_flip: bool = False
    # It is subtracted from red, green and blue, which run from 0 to 1. VCOP has mean 0 and std 1.
    rgb_mean: tuple[float, float, float] = (0.0, 0.0, 0.0)
    # Red, green and blue are divided by it.
    rgb_std: tuple[Positive, Positive, Positive] = (1.0, 1.0, 1.0)
    # Flow is divided by it and clipped to -1 to 1. The paper gives no value.
    flow_scale_px: Positive = 20.0
    # If set, each flow field's mean is subtracted, which removes camera translation (Simonyan and
    # Zisserman 2014), and each clip is scaled by its own magnitude instead of flow_scale_px.
    standardise_flow: bool = False
    # Colour jitter of RGB training clips, the same for all frames of a clip; null for none. MoSI
    # and MoDist ignore it and use their `options`.
    colour_jitter: ColourConfig | None = None
    # Training clips are square windows of one of these shares of the shorter side, resized to
    # crop_px. If the list is empty, the window is the crop. It can't be used with flow.
    crop_scales: tuple[PositiveShare, ...] = ()
    # Size of the stored frames that these clips are cut from; null means `frames.size`. It may vary
    # for one training or for `evaluation`; the videos are then decoded once more at that size.
    frame_size: Size | None = None
    # `stride` takes every stride-th stored frame, and loops a video that is too short (VCOP, Video
    # LA). `at_30_fps` spaces frames evenly over num_frames x stride / 30 s, whatever the video's
    # rate, and repeats the last frame if the video ends (SlowFast, TAdaConv). `segments` takes one
    # frame from each of num_frames equal parts of the video, a random one in training (SlowFast on
    # Something-Something).
    sampling: Sampling = "stride"

    def __post_init__(self) -> None:
        check_size("frame_size", self.frame_size)


class FramesConfig(Config):
    """The frames that are stored for every video."""

    # Height and width in px, to which every video is squeezed (MotionFit, section 4.2); or the
    # shorter side alone, so that videos keep their shape, as in the other papers.
    size: Size = (128, 171)
    # Every round(fps / target_fps)-th frame is kept; null keeps all, like VCOP's code.
    target_fps: Positive | None = None
    # At most this many frames from the start are kept; null keeps all.
    max_frames: Annotated[int, Meta(ge=2)] | None = None
    # Quality from 1 to 100. On UCF101, 90 takes 26 % less disk than 95 and is read 1.17 times as
    # fast; the flow is then wrong by 0.048 px instead of 0.039.
    jpeg_quality: JpegQuality = 90

    def __post_init__(self) -> None:
        check_size("size", self.size)
