"""Model members that need PyTorch: neural networks and published encoders."""

import re
import threading
from collections.abc import Iterable
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from pipelines.features.encoders.encoder_names import MODEL_CONFIG
from pipelines.features.encoders.frozen_encoder import FrozenEncoder
from pipelines.features.encoders.network_encoder import VideoNetwork
from pipelines.io.arrays import Arrays
from pipelines.io.errors import ConfigError
from pipelines.labs.classifiers.encoder_probes import PROBES
from pipelines.labs.classifiers.feature_classifier import Score
from pipelines.labs.inference.members import EncoderConfig, FeatureMember, Member
from pipelines.models.device import device as device_named
from pipelines.models.encoder_files import EncoderInput, weights_digest
from pipelines.models.hub import NAME_PATTERN
from pipelines.video.decoding import VideoReader


class Network(VideoNetwork, Member):
    uses_torch = True

    def score(self, frames: Iterable[NDArray[np.uint8]], fps: float) -> Score:
        return Score(*(tensor.numpy() for tensor in self.score_clips(self.clips(frames, fps))))


class EncoderProbe(FeatureMember):
    """A classifier on the features of a published encoder."""

    uses_torch = True

    def __init__(
        self, config: EncoderConfig, num_classes: int, arrays: Arrays, device: str | None
    ) -> None:
        self._classifier = PROBES[config.method].restore(arrays, num_classes)
        self._config, self._device = config, device_named(device)
        self._input = EncoderInput(config.encoder_frames, config.encoder_px)
        self._loading = threading.Lock()
        self._loaded: FrozenEncoder | None = None

    @property
    def _encoder(self) -> FrozenEncoder:
        with self._loading:
            if not self._loaded:
                _check_local_encoder(self._config)
                self._loaded = FrozenEncoder(self._config.encoder, self._device, self._input)
        return self._loaded

    def open(self, path: Path, part_seconds: float | None = None) -> VideoReader:
        return self._encoder.open(path)

    def score(self, frames: Iterable[NDArray[np.uint8]], fps: float) -> Score:
        return self.score_features(self._encoder.encode(frames))


def _check_local_encoder(config: EncoderConfig) -> None:
    """Raise a ConfigError if a probe's encoder was moved, or has other weights."""
    folder = Path(config.encoder)
    remedy = f"set `encoder` in the model's {MODEL_CONFIG} to the absolute path of"
    if not folder.is_dir():
        if not re.fullmatch(NAME_PATTERN, config.encoder):
            raise ConfigError(
                f"expected this model's encoder in {folder}, found no such folder. If you have "
                f"moved it, {remedy} its new folder"
            )
    elif config.encoder_digest and weights_digest(folder) != config.encoder_digest:
        raise ConfigError(
            f"expected the weights that this model was trained with in {folder}, found other ones "
            f"or none. Restore them, {remedy} a copy, or train the model again"
        )
