"""The event detector as a member of a model's ensemble."""

from collections.abc import Iterable, Sequence
from pathlib import Path

import msgspec
import numpy as np
from msgspec.structs import replace
from numpy.typing import NDArray

from pipelines.features.descriptors.appearance import ImageEncoder
from pipelines.features.descriptors.motion_volume import frame_size, open_motion
from pipelines.io.arrays import Arrays, below, unit
from pipelines.io.errors import ConfigError
from pipelines.labs.classifiers.feature_classifier import Score
from pipelines.labs.events.detector import ENCODER, EventDetector
from pipelines.labs.features.step_features import step_motion
from pipelines.labs.features.step_settings import STEP_SECONDS
from pipelines.labs.inference.members import Member, check_same
from pipelines.labs.tracks.tracks import CropMode
from pipelines.settings.values import MOTION_HEIGHT
from pipelines.video.decoding import VideoReader

# Name of the array that holds the cross-validation results as JSON.
VALIDATION = "validation"


class EventsConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True, tag="events"):
    """An event detector's settings. Only `weight` may be edited in a model's config.json."""

    # Height and width of the frames used for optical flow, in px.
    frame_size: tuple[int, int] = frame_size(MOTION_HEIGHT)
    step_seconds: float = STEP_SECONDS  # Length of a time step.
    weight: float = 1.0  # This member's weight in the ensemble average.
    cutting: CropMode = "whole"  # Unless "whole", each recording needs tracks for cropping.
    encoder: str = ""  # Source of the appearance encoder's weights; empty for motion only.
    num_heads: int = 0  # Attention heads of the appearance encoder.
    # Pairs of a training recording and its independent unit, such as its animal; empty for the
    # default units. They are not stored with the weights, so changing them keeps the checksum.
    units: tuple[tuple[str, str], ...] = ()


class Events(Member):
    """An event detector. It classifies a whole clip as one event or as background."""

    def __init__(self, config: EventsConfig, classes: Sequence[str], arrays: Arrays) -> None:
        # The last class is the background.
        self.detector = EventDetector.restore(arrays, classes[:-1])
        self._step_seconds = self.detector.step_settings.step_seconds
        check_same(
            config,
            replace(config, frame_size=EventsConfig().frame_size, step_seconds=self._step_seconds),
        )
        self.validation_json = bytes(arrays[VALIDATION])
        self.units = dict(config.units)
        self.cutting = config.cutting
        encoder = ImageEncoder(config.encoder, "", config.num_heads, below(ENCODER, arrays))
        self.encoder = encoder if config.encoder else None
        self.uses_onnx = bool(self.encoder or self.detector.video_network)

    def open(self, path: Path, part_seconds: float | None = None) -> VideoReader:
        if not self.detector.step_settings.uses_video:
            raise ConfigError(
                "this model was trained on keypoints without video, so it can't classify clips; "
                "give their track files to `motion find`"
            )
        if self.detector.is_fast:
            raise ConfigError(
                "this fast model only searches recordings, with `motion find`; to classify clips, "
                "use the model whose name ends in _model"
            )
        return open_motion(path, frame_size(MOTION_HEIGHT), part_seconds)

    def score(self, frames: Iterable[NDArray[np.uint8]], fps: float) -> Score:
        probabilities, embedding = self.detector.classify_clip(
            step_motion(frames, fps, self._step_seconds)
        )
        return Score(probabilities, unit(embedding))
