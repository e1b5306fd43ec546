"""A frozen image classifier of the library timm, as stored by `fetch_image_network`."""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import safetensors.torch
import timm
import torch
from torch import Tensor, nn

from pipelines.io.errors import ConfigError


class ImageNetwork(nn.Module):
    """The network with its input normalisation. Images are RGB (N, 3, H, W), from 0 to 255."""

    mean: Tensor
    std: Tensor

    def __init__(self, path: Path) -> None:
        super().__init__()
        with safetensors.safe_open(path, "pt") as file:
            metadata = file.metadata()
        config = json.loads(metadata["timm_config"])
        self.name: str = metadata["network"]
        self.licence = licence_of(config)
        try:
            # Random initialisation must not advance a training's generator.
            with torch.random.fork_rng(devices=[]):
                self.network: Any = timm.create_model(
                    config["architecture"], num_classes=config["num_classes"]
                )
            self.network.load_state_dict(safetensors.torch.load_file(path))
        except RuntimeError as error:
            raise ConfigError(
                f"{self.name}: expected weights of timm's {config['architecture']}, found "
                f"{str(error)[:200]}; upgrade timm or choose another network"
            ) from error
        for name in ("mean", "std"):
            values = 255 * torch.tensor(config["pretrained_cfg"][name])
            self.register_buffer(name, values.view(3, 1, 1))
        self.eval().requires_grad_(requires_grad=False)

    @property
    def classifier(self) -> nn.Linear:
        """The last layer, which maps the output of `forward` to logits."""
        return self.network.get_classifier()

    def is_convolutional(self, side_px: int) -> bool:
        """Return whether images of this size give feature maps (N, C, S, S)."""
        try:
            shape = self.feature_maps(torch.zeros(1, 3, side_px, side_px)).shape
        except AssertionError, RuntimeError:  # Transformers take one size only.
            return False
        return len(shape) == 4 and shape[2] == shape[3]

    def feature_maps(self, images: Tensor) -> Tensor:
        """Return the features before pooling, (N, C, H', W') for a CNN."""
        images = (images.float() - self.mean) / self.std
        return self.network.forward_features(images)

    def forward(self, images: Tensor) -> Tensor:
        """Return the penultimate features (N, D)."""
        return self.network.forward_head(self.feature_maps(images), pre_logits=True)


def licence_of(config: Mapping[str, Any]) -> str:
    """Return the licence in a network's config.json, else in timm's registry; "" if unknown."""
    weights = config["pretrained_cfg"]
    licence, name = weights.get("license"), f"{config['architecture']}.{weights.get('tag')}"
    if not licence and timm.is_model_pretrained(name):
        licence = timm.get_pretrained_cfg_value(name, "license")
    return str(licence or "").replace("apache", "Apache")
