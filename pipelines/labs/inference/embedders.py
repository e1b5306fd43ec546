"""Models without classes, for `motion embed` and `search`: pretrained networks and encoders."""

from pathlib import Path

import numpy as np

from pipelines.io.arrays import FloatArray
from pipelines.io.code_loading import allowing_backbone
from pipelines.io.errors import ConfigError
from pipelines.io.file_identity import digest_of, file_digest
from pipelines.labs.inference.members import EncoderConfig, NetworkConfig
from pipelines.labs.inference.model import Model, ModelConfig
from pipelines.models import encoder_files
from pipelines.models.pretrained import RULE, build_backbone, read_frames
from pipelines.models.weights import load_stored_model
from pipelines.settings.evaluation import ViewsConfig

# A centre crop would show little of a frame that was stored far larger than its crops, as MoSI's.
VIEWS = ViewsConfig(window="short_side")
NAMELESS_CLASS = ("",)
# With --every, an encoder sees this much of a recording at a time.
ENCODER_SECONDS = 2.0


def load_network(path: Path, device: str | None, code: str | None) -> Model:
    """Return a model with the embeddings of a `model.pt`."""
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
        f"0.{key}": tensor.numpy()
        for key, tensor in stored.state.items()
        if not key.startswith("fc.")
    }
    arrays |= {"0.fc.weight": _zeros(1, num_features), "0.fc.bias": _zeros(1)}
    architecture = encoder_files.architecture(name)
    member = NetworkConfig(name, frames, clips, VIEWS, architecture=architecture)
    # With --every, a window is two clips long. Frames are stored at about `target_fps`.
    seconds = 2 * clips.num_frames * clips.stride / (frames.target_fps or 30)
    config = ModelConfig(NAMELESS_CLASS, seconds, (member,), weights_sha256=file_digest(path))
    with allowing_backbone(code, {name: (clips.num_frames, clips.crop_px)}):
        return Model(config, arrays, device)


def load_encoder(name: str, device: str | None) -> Model:
    """Return a model whose embedding is the mean feature of a published encoder."""
    size, published = encoder_files.transformer(name), encoder_files.read_config(name)
    width = published["projection_dim"] if published["model_type"] == "xclip" else size.width
    arrays = {"0.mean": _zeros(width), "0.weights": _zeros(1, width), "0.bias": _zeros(1)}
    digest = encoder_files.weights_digest(Path(name)) or digest_of(name.encode())
    member = EncoderConfig("encoder_linear", name)
    return Model(ModelConfig(NAMELESS_CLASS, ENCODER_SECONDS, (member,), digest), arrays, device)


def _zeros(*shape: int) -> FloatArray:
    return np.zeros(shape, np.float32)
