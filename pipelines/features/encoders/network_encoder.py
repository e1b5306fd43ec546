"""The features of a video network, with the same preprocessing as in the workflow's evaluation."""

import dataclasses
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import msgspec
import numpy as np
import torch
from msgspec.structs import replace
from numpy.typing import NDArray
from torch import Tensor

from pipelines.features.clips.clip_dataset import ViewDataset, view_crops
from pipelines.features.clips.transforms import Transform
from pipelines.features.encoders.encoder import Embedding, Encoder, Unusable
from pipelines.features.encoders.encoder_description import Description, as_settings
from pipelines.features.encoders.network_config import NetworkConfig
from pipelines.features.encoders.windows import FrameSource, Part
from pipelines.io.arrays import Arrays, FloatArray
from pipelines.io.code_loading import allowing_backbone
from pipelines.io.errors import ConfigError
from pipelines.io.file_identity import digest_of, file_digest
from pipelines.io.threads import in_chunks
from pipelines.models import encoder_files
from pipelines.models.backbones import NUM_CHANNELS
from pipelines.models.device import device as device_named
from pipelines.models.device import exclusive
from pipelines.models.heads import (
    Classifier,
    VideoScore,
    as_embedding,
    build_classifier,
    load_state,
    score_video,
)
from pipelines.models.memory import forward_in_parts
from pipelines.models.pretrained import RULE, build_backbone, read_frames
from pipelines.models.weights import load_stored_model
from pipelines.settings.evaluation import PROBE_VIEWS, ViewsConfig
from pipelines.settings.values import ENCODER_PREFIX
from pipelines.video.decoding import FrameArray, VideoReader, open_video
from pipelines.video.frame_store import JpegFrames, to_jpeg

UNTRAINED = "untrained"
GPU_BATCH_SIZE = 8  # Videos or windows, of up to ten clips each.


class VideoNetwork(FrameSource):
    """A neural network and its preprocessing. With 0 classes, it is only a backbone."""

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
        self.device = device_named(device)
        self.network.eval().to(self.device)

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

    def score_clips(self, clips: Tensor) -> VideoScore:
        with exclusive(self.device):
            return score_video(self.network, clips, self.config.test.average)

    def mean_features(self, videos: Sequence[Tensor]) -> list[FloatArray]:
        """Return each video's unit vector, from one batch of all their clips."""
        with exclusive(self.device), torch.inference_mode():
            features = forward_in_parts(self.network, torch.cat([*videos]), self.network.features)
            by_video = torch.split(features.float().cpu(), [*map(len, videos)])
        return [as_embedding(views)[0].numpy() for views in by_video]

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


class Checkpoint(NamedTuple):
    path: Path
    seed: int
    device: str | None
    code: str | None  # The user's backbone, as FILE.py:NAME.


class NetworkEncoder(Encoder):
    """A pretrained backbone. A video's vector is the mean feature of evenly spaced clips."""

    uses_torch = True

    def __init__(
        self, name: str, digest: str, config: NetworkConfig, arrays: Arrays, checkpoint: Checkpoint
    ) -> None:
        settings = as_settings(frames=config.frames, clips=config.clips, test=config.test)
        self.description = Description(name, digest, settings).with_code(checkpoint.code)
        self._checkpoint, self.checkpoint_path = checkpoint, checkpoint.path
        with allowing_backbone(checkpoint.code, _input_shapes(config)):
            self.backbone = VideoNetwork(config, 0, arrays, checkpoint.device)
        self.sources = [self.backbone]
        # A window must be long enough for one clip, even if the video's frame rate is a little low.
        self.window_seconds = 1.5 * config.clip_seconds

    def encode(self, path: Path) -> FloatArray:
        return self._encode_clips(self._video_clips(path))

    def encode_window(self, parts: Sequence[Part]) -> FloatArray:
        return self._encode_clips(self._window_clips(parts[0]))

    def _video_clips(self, path: Path) -> Tensor:
        with self.backbone.open(path) as reader:
            return self.backbone.clips(map(self.backbone.to_buffered, reader), reader.fps)

    def _window_clips(self, part: Part) -> Tensor:
        """Return as many clips as fit into a window, and at least its central clip."""
        config, seconds = self.backbone.config, part.window.shown_to - part.window.shown_from
        num_clips = int(np.clip(seconds / config.clip_seconds, 1, config.test.num_clips))
        test = replace(config.test, num_clips=num_clips)
        return self.backbone.clips(part.frames, part.fps, test)

    def _encode_clips(self, clips: Tensor) -> FloatArray:
        return self.backbone.score_clips(clips).embedding.numpy()

    # On a GPU, threads only prepare the clips, which take the embedding's place until `_finish`.

    def _video_result(self, video: str, path: Path) -> Embedding:
        if self.backbone.device.type == "cpu":
            return super()._video_result(video, path)
        return Embedding(video, self._video_clips(path).numpy())

    def _window_result(self, video: str, parts: Sequence[Part]) -> Embedding:
        if self.backbone.device.type == "cpu":
            return super()._window_result(video, parts)
        start, end, *_ = parts[0].window
        return Embedding(video, self._window_clips(parts[0]).numpy(), start=start, end=end)

    def _finish(self, results: Iterator[Embedding | Unusable]) -> Iterator[Embedding | Unusable]:
        if self.backbone.device.type == "cpu":
            yield from results
            return
        for batch in in_chunks(results, GPU_BATCH_SIZE):
            clips = [torch.from_numpy(row.embedding) for row in batch if isinstance(row, Embedding)]
            vectors = iter(self.backbone.mean_features(clips) if clips else ())
            for row in batch:
                if isinstance(row, Embedding):
                    row = dataclasses.replace(row, embedding=next(vectors))
                yield row

    def untrained(self) -> NetworkEncoder | None:
        """Return this network with random weights, as a baseline.

        Returns None for a published encoder, since building one always loads its weights.
        """
        config, checkpoint = self.backbone.config, self._checkpoint
        if config.architecture:
            return None
        with allowing_backbone(checkpoint.code, _input_shapes(config)):
            network = build_classifier(config.backbone, 3, 0, 0.0, checkpoint.seed)
        arrays = {key: tensor.numpy() for key, tensor in network.state_dict().items()}
        digest = digest_of(f"{UNTRAINED} {self.description.digest}".encode())
        return NetworkEncoder(UNTRAINED, digest, config, arrays, checkpoint)


def _input_shapes(config: NetworkConfig) -> dict[str, tuple[int, int]]:
    return {config.backbone: (config.clips.num_frames, config.clips.crop_px)}


def load_network(name: str, path: Path, device: str | None, code: str | None) -> NetworkEncoder:
    """Load the backbone in the `model.pt` at `path`."""
    stored = load_stored_model(path, RULE)
    backbone, clips, frames = (
        stored.meta.backbone,
        stored.training_clips(),
        read_frames(path, stored),
    )
    if stored.meta.modality != "rgb":
        raise ConfigError(f"{path}: expected a network on RGB, found one on {stored.meta.modality}")
    if not clips or not frames:
        raise ConfigError(
            f"{path}: expected a network in the results/ of its project, or in the whole folder "
            "that `motion pretrain` wrote; these record its frame size and rate. For a single file "
            "or imported weights, use pipelines.load_backbone"
        )
    build_backbone(path, stored, code)  # This explains why a user's own backbone can't be built.
    arrays = {
        key: tensor.numpy() for key, tensor in stored.state.items() if not key.startswith("fc.")
    }
    architecture = encoder_files.architecture(backbone)
    config = NetworkConfig(backbone, frames, clips, PROBE_VIEWS, architecture=architecture)
    checkpoint = Checkpoint(path, int(stored.stamp.get("seed") or 0), device, code)
    return NetworkEncoder(name, file_digest(path), config, arrays, checkpoint)
