"""Export a network with its preprocessing to ONNX, from RGB frames to probabilities.

The input `frames` is uint8 (R, T, H, W, 3): R clips of one video, each with T frames of the size
that the file declares. The outputs are the video's `probabilities` (K,) and `embedding` (D,). The
metadata hold the class names and the model's config. A pretrained network has only the `embedding`.
"""

import json
from collections.abc import Sequence
from copy import copy
from pathlib import Path

import msgspec
import numpy as np
import torch
from msgspec.structs import replace
from torch import Tensor, nn
from torch.nn import functional

from pipelines.features.encoders.network_encoder import VideoNetwork
from pipelines.labs.inference.model import Model
from pipelines.models.heads import as_embedding, average_clips
from pipelines.models.onnx_export import Signature, write_onnx


class VideoClassifier(nn.Module):
    """Preprocessing, network and averaging over clips, in one graph."""

    def __init__(self, member: VideoNetwork) -> None:
        super().__init__()
        self.network = member.network
        self.transforms = nn.ModuleList(member.transforms())
        self._average = member.config.test.average

    def forward(self, frames: Tensor) -> tuple[Tensor, ...]:
        features = self.network.features(torch.cat([crop(frames) for crop in self.transforms]))
        embedding = functional.normalize(features.mean(dim=0), dim=0)
        if not self.network.num_classes:
            return (embedding,)
        inputs = as_embedding(features) if self._average == "embedding" else features
        probabilities = average_clips(self.network.classify(inputs), self._average)
        return probabilities, embedding


def export_onnx(model: Model, path: Path) -> float:
    """Export a single-network model; return the largest difference of ONNX and PyTorch outputs."""
    member = model.only_network()
    # Omit the training date and clip digests, so that equal weights give identical ONNX files.
    anonymous = replace(model.config, training_date="", training_digests=())
    config = msgspec.json.encode(anonymous).decode()
    metadata = {"classes": json.dumps(model.classes), "config": config}
    return write_onnx(VideoClassifier(member), _signature(member), metadata, path)


def export_pretrained(network: VideoNetwork, path: Path) -> float:
    """Export a network without classes, like `export_onnx`."""
    metadata = {"config": msgspec.json.encode({"members": [network.config]}).decode()}
    if isinstance(side_px := (frames := network.config.frames).size, int):
        # The network sees only the central square, so that is the graph's input.
        network, frames = copy(network), replace(frames, size=(side_px, side_px))
        network.config = replace(network.config, frames=frames)
    signature = _signature(network)._replace(output_names=["embedding"])
    return write_onnx(VideoClassifier(network), signature, metadata, path)


def _signature(network: VideoNetwork) -> Signature:
    shape = network.config.clips.num_frames, *network.frame_size(), 3
    return clip_signature([(2, *shape), (3, *shape)], {0: "clips"})


def clip_signature(shapes: Sequence[tuple[int, ...]], dynamic_axes: dict[int, str]) -> Signature:
    """Return the signature of a clip classifier, with random frames of two shapes as examples."""
    rng = np.random.default_rng(0)
    traced, tested = (torch.from_numpy(rng.integers(0, 256, shape, np.uint8)) for shape in shapes)
    return Signature("frames", dynamic_axes, ["probabilities", "embedding"], traced, tested)
