"""The member of a model that finds events in recordings."""

from collections.abc import Iterable, Sequence
from pathlib import Path

import msgspec
import numpy as np
from msgspec.structs import replace
from numpy.typing import NDArray

from pipelines.classifiers.feature_classifier import Score, unit
from pipelines.events.finder import ENCODER, EventFinder
from pipelines.features.appearance import PictureEncoder
from pipelines.features.motion_volume import frame_size, open_motion
from pipelines.features.motion_windows import STEP_SECONDS
from pipelines.features.step_features import motion_summary
from pipelines.inference.members import Member, check_same
from pipelines.io.arrays import Arrays, below
from pipelines.settings.values import MOTION_HEIGHT
from pipelines.tracks.crops import Cutting
from pipelines.video.decoding import VideoReader


class EventsConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True, tag="events"):
    """Finds events in recordings; only the weight may be changed."""

    # Height and width of the frames between which motion is found, px.
    frame_size: tuple[int, int] = frame_size(MOTION_HEIGHT)
    step_seconds: float = STEP_SECONDS  # of which each has a score
    weight: float = 1.0  # of its probabilities in the model's
    cutting: Cutting = "whole"  # anything else needs tracks beside each recording
    encoder: str = ""  # where the weights come from with which it sees looks, if it does
    num_heads: int = 0  # of that encoder's attention


class Events(Member):
    """Finds events in recordings; a clip is judged as one event, or nothing."""

    def __init__(self, config: EventsConfig, classes: Sequence[str], arrays: Arrays) -> None:
        usual = EventsConfig()
        check_same(
            config, replace(config, frame_size=usual.frame_size, step_seconds=usual.step_seconds)
        )
        # The last class is nothing.
        self.finder = EventFinder.restore(arrays, classes[:-1])
        self.cutting = config.cutting
        encoder = PictureEncoder(config.encoder, "", config.num_heads, below(ENCODER, arrays))
        self.encoder = encoder if config.encoder else None

    def open(self, path: Path, part_seconds: float | None = None) -> VideoReader:
        return open_motion(path, frame_size(MOTION_HEIGHT), part_seconds)

    def score(self, frames: Iterable[NDArray[np.uint8]], fps: float) -> Score:
        probabilities, place = self.finder.judge(motion_summary(frames, fps))
        return Score(probabilities, unit(place))
