"""A neural network's architecture and preprocessing, which can be read without PyTorch."""

import msgspec

from pipelines.settings.clips import ClipConfig, FramesConfig
from pipelines.settings.evaluation import ViewsConfig


class NetworkConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True, tag="network"):
    backbone: str  # A name in `pipelines.models.backbones.BACKBONES`, or of a published encoder.
    frames: FramesConfig  # Size and rate of the frames that clips are sampled from.
    clips: ClipConfig  # Length, stride, crop and normalisation of a clip.
    test: ViewsConfig  # Number and position of a video's clips, and how scores are averaged.
    weight: float = 1.0  # This member's weight in the ensemble average.
    # A published encoder's config.json, so that the model loads without the encoder's files.
    architecture: dict[str, object] = {}

    @property
    def clip_seconds(self) -> float:
        """The approximate duration of a clip in seconds, assuming frames at `target_fps`."""
        return self.clips.num_frames * self.clips.stride / (self.frames.target_fps or 30)
