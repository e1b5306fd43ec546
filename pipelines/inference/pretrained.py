"""Use the backbone of any `model.pt`: as a PyTorch module, or as a model that only embeds."""

import json
from contextlib import suppress
from pathlib import Path
from typing import Any

import msgspec
import numpy as np
from torch import nn

from pipelines.inference.members import NetworkConfig
from pipelines.inference.model import Model, ModelConfig
from pipelines.io.code_loading import allowing_backbone
from pipelines.io.errors import ConfigError
from pipelines.io.file_identity import file_digest
from pipelines.models.backbones import Backbone
from pipelines.models.encoder_files import architecture
from pipelines.models.weights import StoredModel, load_classifier, load_stored_model
from pipelines.settings.clips import ClipConfig, FramesConfig
from pipelines.settings.evaluation import ViewsConfig

RULE = "that trained it"
# A centre crop would show little of a frame that was stored far larger than its crops, as MoSI's.
VIEWS = ViewsConfig(window="short_side")


def load_backbone(path: str | Path, backbone: str | None = None) -> nn.Module:
    """Load a network without its classifier, to fine-tune it [in PyTorch](export.md#in-pytorch).

    Args:
        path: The `model.pt` of any training of the workflow.
        backbone: The code of your own backbone, as for `load_model`.

    Returns:
        A trainable module on the CPU, in evaluation mode, that maps clips (N, C, T, S, S) to
        features (N, `num_features`). Its dictionary `expected_input` has the normalisation, clip
        length and crop of its training; it is None for imported weights.

    Raises:
        PipelineError: If the file is missing, damaged or no `model.pt`.
    """
    if not Path(path).is_file():
        raise ConfigError(f"{path}: expected a model.pt from results/, found no such file")
    stored = load_stored_model(Path(path), RULE)
    module = build_backbone(Path(path), stored, backbone)
    vars(module)["expected_input"] = describe_input(Path(path), stored)
    return module.requires_grad_()


def build_backbone(path: Path, stored: StoredModel, code: str | None) -> Backbone:
    clips = stored.training_clips()
    shape = (clips.num_frames, clips.crop_px) if clips else None
    with allowing_backbone(code, {stored.meta.backbone: shape}):
        return load_classifier(path, RULE)[0].backbone


def load_embedder(path: Path, device: str | None, code: str | None) -> Model:
    """Return a model with a network's embeddings and one nameless class."""
    stored = load_stored_model(path, RULE)
    name, clips, frames = stored.meta.backbone, stored.training_clips(), _read_frames(path, stored)
    if stored.meta.modality != "rgb":
        raise ConfigError(f"{path}: expected a network on RGB, found one on {stored.meta.modality}")
    if not clips or not frames:
        raise ConfigError(
            f"{path}: expected a trained network in the results/ of its project, which record its "
            "frame size and rate. For a copy or imported weights, use pipelines.load_backbone"
        )
    num_features = build_backbone(path, stored, code).num_features
    arrays = {
        f"0.{key}": tensor.numpy() for key, tensor in stored.state.items() if key[:3] != "fc."
    }
    arrays["0.fc.weight"] = np.zeros((1, num_features), np.float32)
    arrays["0.fc.bias"] = np.zeros(1, np.float32)
    member = NetworkConfig(name, frames, clips, VIEWS, architecture=architecture(name))
    # With --every, a window is two clips long. Frames are stored at about `target_fps`.
    seconds = 2 * clips.num_frames * clips.stride / (frames.target_fps or 30)
    config = ModelConfig(("",), seconds, (member,), weights_sha256=file_digest(path))
    with allowing_backbone(code, {name: (clips.num_frames, clips.crop_px)}):
        return Model(config, arrays, device)


def describe_input(path: Path, stored: StoredModel) -> dict[str, Any] | None:
    """Return how a network's training clips were prepared; None for imported weights."""
    if not (clips := stored.training_clips()):
        return None
    sizes = {name: getattr(clips, name) for name in ("num_frames", "stride", "sampling", "crop_px")}
    if frames := _read_frames(path, stored):
        sizes |= {"frame_size": frames.size, "target_fps": frames.target_fps}
    return {"layout": "NCTHW", **_describe_normalisation(clips, stored.meta.modality), **sizes}


def _describe_normalisation(clips: ClipConfig, modality: str) -> dict[str, Any]:
    if modality == "flow":
        return {
            "channels": "rightward and downward flow in px",
            "normalisation": "clip(value / scale_px, -1, 1)",
            "scale_px": clips.flow_scale_px,
        }
    return {
        "channels": "RGB",
        "normalisation": "(value / 255 - mean) / std",
        "mean": clips.rgb_mean,
        "std": clips.rgb_std,
    }


def _read_frames(path: Path, stored: StoredModel) -> FramesConfig | None:
    """Return the settings of the training frames, if the project still records them."""
    projects = [folder.parent for folder in path.resolve().parents if folder.name == "results"]
    for name in json.loads(stored.stamp.get("inputs", "[]")):
        if projects and name.startswith("results/frames/"):
            with suppress(OSError, ValueError, KeyError):
                settings = projects[0].joinpath(*Path(name).parts[:3], "settings.json")
                frames = json.loads(settings.read_bytes())["settings"]["frames"]
                return msgspec.convert(frames, FramesConfig)
    return None
