"""Model members that need PyTorch: neural networks and published encoders."""

import re
import threading
from collections.abc import Iterable
from pathlib import Path

import msgspec
import numpy as np
import torch
from msgspec.structs import replace
from numpy.typing import NDArray
from torch import Tensor

from pipelines.features.clips.clip_dataset import ViewDataset, view_crops
from pipelines.features.clips.transforms import Transform
from pipelines.features.frozen_encoder import FrozenEncoder
from pipelines.io.arrays import Arrays
from pipelines.io.errors import ConfigError
from pipelines.labs.classifiers.encoder_probes import PROBES
from pipelines.labs.classifiers.feature_classifier import Score
from pipelines.labs.inference.members import (
    EncoderConfig,
    FeatureMember,
    Member,
    NetworkConfig,
    Part,
)
from pipelines.labs.inference.paths import MODEL_CONFIG
from pipelines.models.backbones import NUM_CHANNELS
from pipelines.models.device import device as device_named
from pipelines.models.device import exclusive
from pipelines.models.encoder_files import EncoderInput, weights_digest
from pipelines.models.heads import Classifier, build_classifier, load_state, score_video
from pipelines.models.hub import NAME_PATTERN
from pipelines.settings.evaluation import ViewsConfig
from pipelines.settings.values import ENCODER_PREFIX
from pipelines.video.decoding import FrameArray, VideoReader, open_video
from pipelines.video.frame_store import JpegFrames, to_jpeg


class Network(Member):
    """A neural network, with the same preprocessing as in the workflow's evaluation."""

    def __init__(
        self, config: NetworkConfig, num_classes: int, arrays: Arrays, device: str | None
    ) -> None:
        self.config = config
        architecture = msgspec.json.encode(config.architecture).decode()
        backbone = f"{ENCODER_PREFIX}{architecture}" if config.architecture else config.backbone
        self.network: Classifier = build_classifier(
            backbone, NUM_CHANNELS["rgb"], num_classes, 0.0, seed=0
        )
        load_state(
            self.network,
            {name: torch.from_numpy(np.array(array)) for name, array in arrays.items()},
        )
        self._device = device_named(device)
        self.network.eval().to(self._device)

    def open(self, path: Path, part_seconds: float | None = None) -> VideoReader:
        frames = self.config.frames
        return open_video(path, replace(frames, max_frames=None) if part_seconds else frames)

    def to_buffered(self, frame: FrameArray) -> NDArray[np.uint8]:
        """Compress a frame to JPEG, like the stored frames that the network was trained on."""
        return to_jpeg(frame, self.config.frames.jpeg_quality)

    def clips(
        self,
        frames: Iterable[NDArray[np.uint8]],
        fps: float = 30.0,
        test: ViewsConfig | None = None,
    ) -> Tensor:
        """Return the R test views of a video as network input, shape (R, 3, T, S, S)."""
        config = self.config
        store = JpegFrames("video", list(frames), config.frames.size, fps)
        views = ViewDataset(["video"], store, None, config.clips, views=test or config.test)
        return views[0]["rgb"]

    def score(self, frames: Iterable[NDArray[np.uint8]], fps: float) -> Score:
        return self._score_clips(self.clips(frames, fps))

    def _score_clips(self, clips: Tensor) -> Score:
        with exclusive(self._device):
            tensors = score_video(self.network, clips, self.config.test.average)
        return Score(*(tensor.numpy() for tensor in tensors))

    def frame_size(self) -> tuple[int, int]:
        """Return the height and width of the frames that clips are sampled from."""
        size = self.config.frames.size
        if isinstance(size, int):
            raise ConfigError(
                "expected a network with a fixed frame size, found one that preserves each "
                "video's aspect ratio; use `predict`, which does the preprocessing"
            )
        return size

    def transforms(self) -> list[Transform]:
        """Return one preprocessing transform for each test-time spatial crop."""
        size, clips = self.frame_size(), self.config.clips
        return [
            Transform(size, crop, clips)
            for crop in view_crops(self.config.test, size, clips.crop_px)
        ]


class PretrainedNetwork(Network):
    """A pretrained network that only embeds. Short windows get fewer clips than whole videos."""

    def score_part(self, part: Part) -> Score:
        """Embed a window from as many clips as fit into it, and at least from its central clip."""
        config, seconds = self.config, part.window.shown_to - part.window.shown_from
        num_clips = int(np.clip(seconds / config.clip_seconds, 1, config.test.num_clips))
        test = replace(config.test, num_clips=num_clips)
        return self._score_clips(self.clips(part.frames, part.fps, test))


class Encoder(FeatureMember):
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
