"""Models without classes, which only embed: `builtin`, pretrained networks and encoders."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple, NoReturn

import numpy as np

from pipelines.features.appearance import tap_frames
from pipelines.io.arrays import FloatArray
from pipelines.io.code_loading import allowing_backbone
from pipelines.io.errors import ConfigError
from pipelines.io.file_identity import digest_of, file_digest
from pipelines.labs.classifiers.feature_classifier import Score, unit
from pipelines.labs.inference.members import EncoderConfig, Member, NetworkConfig, Window
from pipelines.labs.inference.model import Model, ModelConfig, Prediction
from pipelines.labs.inference.paths import is_builtin, is_published_encoder, network_without_test
from pipelines.models import encoder_files
from pipelines.settings.evaluation import PROBE_VIEWS

NAMELESS_CLASS = ("",)
# Default window length when `builtin` or a published encoder embeds segments (--every).
WINDOW_SECONDS = 2.0
NO_CLASSES = (
    "expected a model with classes, found one that only embeds. Use `embed`, or create a model "
    "with `motion train`"
)


class Checkpoint(NamedTuple):
    path: Path
    stamp: dict[str, str]
    device: str | None
    code: str | None


class Embedder(Model):
    """A model that only embeds. It has one nameless dummy class, and refuses to classify."""

    name = ""  # as given to `load_model`
    checkpoint: Checkpoint | None = None

    def __init__(self, config: ModelConfig, members: Sequence[Member]) -> None:
        self.config, self.members, self._refusal = config, [*members], NO_CLASSES

    def predict(self, videos: object, fps: float | None = None) -> NoReturn:
        raise ConfigError(NO_CLASSES)

    def untrained(self) -> Embedder | None:
        """Return this model's network with random weights, as a baseline.

        Returns None for `builtin`, and for models that are built on a published encoder.
        """
        config = self.config.members[0]
        # A published encoder has no random baseline: building it always loads its weights.
        if not self.checkpoint or not isinstance(config, NetworkConfig) or config.architecture:
            return None
        from pipelines.labs.inference.networks import Network
        from pipelines.models.heads import build_classifier

        _, stamp, device, code = self.checkpoint
        shape = config.clips.num_frames, config.clips.crop_px
        with allowing_backbone(code, {config.backbone: shape}):
            network = build_classifier(config.backbone, 3, 1, 0.0, int(stamp.get("seed") or 0))
            arrays = {key: tensor.numpy() for key, tensor in network.state_dict().items()}
            return Embedder(self.config, [Network(config, 1, arrays, device)])


class Builtin(Embedder):
    def _score_file(self, path: Path) -> list[Score]:
        """Score motion and appearance in one pass, since decoding large frames is slow."""
        motion, looks = self.members
        with motion.open(path) as reader:
            sample = tap_frames(reader)
            score = motion.score(reader, reader.fps)
        return [score, looks.score(sample.frames, reader.fps)]

    def _combine(
        self, video: str | Path, scores: Sequence[Score], window: Window | None = None
    ) -> Prediction:
        result = super()._combine(video, scores, window)
        # Normalise again, since a still video's motion embedding is zero.
        return replace(result, embedding=unit(result.embedding))


def load_embedder(name: str, device: str | None, code: str | None) -> Embedder | None:
    """Load a model that only embeds, by name or path; None if `name` is any other model."""
    if is_builtin(name):
        model = load_builtin()
    elif network := network_without_test(Path(name)):
        model = load_network(network, device, code)
    elif is_published_encoder(name):
        model = load_encoder(name, device)
    else:
        return None
    model.name = name
    return model


def load_builtin() -> Embedder:
    from pipelines.labs.inference import builtin

    looks_config, looks = builtin.load_appearance()
    members = builtin.MOTION_CONFIG, looks_config
    config = ModelConfig(NAMELESS_CLASS, WINDOW_SECONDS, members, builtin.DIGEST)
    return Builtin(config, [builtin.FlowHistograms(), looks])


def load_network(path: Path, device: str | None, code: str | None) -> Embedder:
    """Return a model that embeds videos with the backbone in a `model.pt`."""
    from pipelines.labs.inference.networks import PretrainedNetwork
    from pipelines.models.pretrained import RULE, build_backbone, read_frames
    from pipelines.models.weights import load_stored_model

    stored = load_stored_model(path, RULE)
    name, clips, frames = stored.meta.backbone, stored.training_clips(), read_frames(path, stored)
    if stored.meta.modality != "rgb":
        raise ConfigError(f"{path}: expected a network on RGB, found one on {stored.meta.modality}")
    if not clips or not frames:
        raise ConfigError(
            f"{path}: expected a network in the results/ of its project, or in the whole folder "
            "that `motion pretrain` wrote; these record its frame size and rate. For a single file "
            "or imported weights, use pipelines.load_backbone"
        )
    num_features = build_backbone(path, stored, code).num_features
    arrays = {
        key: tensor.numpy() for key, tensor in stored.state.items() if not key.startswith("fc.")
    }
    arrays |= {"fc.weight": _zeros(1, num_features), "fc.bias": _zeros(1)}
    architecture = encoder_files.architecture(name)
    member = NetworkConfig(name, frames, clips, PROBE_VIEWS, architecture=architecture)
    # With --every, each window must be long enough for one network input clip, even if the video's
    # frame rate is a little low.
    seconds = 1.5 * member.clip_seconds
    config = ModelConfig(NAMELESS_CLASS, seconds, (member,), weights_sha256=file_digest(path))
    with allowing_backbone(code, {name: (clips.num_frames, clips.crop_px)}):
        model = Embedder(config, [PretrainedNetwork(member, 1, arrays, device)])
    model.checkpoint = Checkpoint(path, stored.stamp, device, code)
    return model


def load_encoder(name: str, device: str | None) -> Embedder:
    """Return a model whose embedding is the mean feature of a published encoder."""
    from pipelines.labs.inference.networks import Encoder

    size, published = encoder_files.transformer(name), encoder_files.read_config(name)
    width = published["projection_dim"] if published["model_type"] == "xclip" else size.width
    arrays = {"mean": _zeros(width), "weights": _zeros(1, width), "bias": _zeros(1)}
    digest = encoder_files.weights_digest(Path(name)) or digest_of(name.encode())
    member = EncoderConfig("encoder_linear", name)
    config = ModelConfig(NAMELESS_CLASS, WINDOW_SECONDS, (member,), digest)
    return Embedder(config, [Encoder(member, 1, arrays, device)])


def _zeros(*shape: int) -> FloatArray:
    return np.zeros(shape, np.float32)
