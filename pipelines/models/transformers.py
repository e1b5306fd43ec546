"""Transformers of torchvision as backbones: MViT-v2-S and Swin3D-T.

Both accept any clip size: MViT interpolates its relative position embeddings, and Swin pads to
its windows. The published weights were trained on 16 (MViT) and 32 (Swin) frames of 224 px.

Sources: Li et al., "MViTv2", CVPR 2022; Liu et al., "Video Swin Transformer", CVPR 2022;
torchvision/models/video/mvit.py and swin_transformer.py, whose blocks are used as they are.
"""

from collections.abc import Sequence
from typing import Any

import torch
from torch import nn

from pipelines.models.stages import RGB_CHANNELS, Backbone, Blocks, Triple, transformer

# Blocks per stage; queries are strided in blocks 1, 3 and 14.
MVIT_DEPTHS = (1, 2, 11, 2)

# Tokens (N, 1 + T * H * W, D), the class token first, and their (T, H, W).
Tokens = tuple[torch.Tensor, Triple]


class TokenStem(nn.Module):
    """Patch embedding with a prepended class token."""

    def __init__(self, projection: nn.Conv3d, pos_encoding: nn.Module) -> None:
        super().__init__()
        self.conv_proj = projection
        self.pos_encoding = pos_encoding

    def forward(self, clips: torch.Tensor) -> Tokens:
        """Embed clips (N, C, T, H, W); return the tokens and the size of their grid."""
        patches: torch.Tensor = self.conv_proj(clips)
        time, height, width = patches.shape[2:]
        return self.pos_encoding(patches.flatten(2).transpose(1, 2)), (time, height, width)


class TokenStage(Blocks):
    """MViT blocks of one scale."""

    def forward(self, state: Tokens) -> Tokens:
        tokens, size = state
        for block in self.blocks:
            tokens, size = block(tokens, size)
        return tokens if self.norm is None else self.norm(tokens), size


class ClassTokenBackbone(Backbone):
    """Backbone whose features are the class token, as the pretrained classifier expects."""

    def run_stages(self, clips: torch.Tensor) -> torch.Tensor:
        """Return patch tokens after the final norm, (N, C, T, H, W) -> (N, D, T', H', W')."""
        tokens, size = self._tokens(clips)
        return tokens[:, 1:].transpose(1, 2).reshape(len(tokens), self.num_features, *size)

    def forward(self, clips: torch.Tensor) -> torch.Tensor:
        """Return the class token after the final norm, (N, C, T, H, W) -> (N, D)."""
        return self._tokens(clips)[0][:, 0]

    def _tokens(self, clips: torch.Tensor) -> Tokens:
        tokens: Any = super().run_stages(clips)
        return tokens


class ChannelsLastStage(nn.Sequential):
    """Channels-last layers with channels-first input and output."""

    def forward(self, features: torch.Tensor) -> torch.Tensor:
        """(N, C, T, H, W) -> (N, D, T, H', W')."""
        out = features.permute(0, 2, 3, 4, 1)
        for layer in self:
            out = layer(out)
        return out.permute(0, 4, 1, 2, 3)


class ChannelsFirst(nn.Module):
    """Patch embedding whose channels-last output is permuted to channels first."""

    def __init__(self, patch_embed: nn.Module) -> None:
        super().__init__()
        self.patch_embed = patch_embed

    def forward(self, clips: torch.Tensor) -> torch.Tensor:
        """(N, C, T, H, W) -> (N, D, T', H', W')."""
        out: torch.Tensor = self.patch_embed(clips)
        return out.permute(0, 4, 1, 2, 3)


def mvit_v2_s(in_channels: int) -> Backbone:
    """Build torchvision's MViT-v2-S without its classifier; D = 768.

    34,230,144 parameters with 3 input channels.
    """
    from torchvision.models.video import mvit_v2_s as torchvision_mvit_v2_s

    return from_mvit(torchvision_mvit_v2_s(), in_channels, MVIT_DEPTHS)


def swin3d_t(in_channels: int) -> Backbone:
    """Build torchvision's Swin3D-T without its classifier; D = 768.

    27,850,470 parameters with 3 input channels. Features are averaged after the final norm, as the
    pretrained classifier expects.
    """
    from torchvision.models.video import swin3d_t as torchvision_swin3d_t

    return from_swin(torchvision_swin3d_t(), in_channels)


def from_mvit(network: Any, in_channels: int, depths: Sequence[int]) -> Backbone:  # noqa: ANN401 - torchvision publishes no types
    """Wrap a torchvision `MViT` with relative positions; `depths` are the blocks per stage."""
    projection = _with_channels(network.conv_proj, in_channels)
    stages: dict[str, nn.Module] = {"stem": TokenStem(projection, network.pos_encoding)}
    first = 0
    for index, depth in enumerate(depths, start=1):
        norm = network.norm if index == len(depths) else None
        stages[f"layer{index}"] = TokenStage(network.blocks[first : first + depth], norm)
        first += depth
    return ClassTokenBackbone(stages, network.norm.normalized_shape[0], rule=transformer)


def from_swin(network: Any, in_channels: int) -> Backbone:  # noqa: ANN401 - torchvision publishes no types
    """Wrap a torchvision `SwinTransformer3d` as a backbone.

    Each stage after the first begins with its patch merging, and the last ends with the norm.
    """
    network.patch_embed.proj = _with_channels(network.patch_embed.proj, in_channels)
    layers = list(network.features)
    # `features` alternates between stages and patch merging layers.
    groups = [layers[:1], *(layers[i : i + 2] for i in range(1, len(layers), 2))]
    groups[-1].append(network.norm)
    stages: dict[str, nn.Module] = {"stem": ChannelsFirst(network.patch_embed)}
    for index, group in enumerate(groups, start=1):
        stages[f"layer{index}"] = ChannelsLastStage(*group)
    return Backbone(stages, network.num_features, rule=transformer)


def _with_channels(layer: Any, in_channels: int) -> nn.Conv3d:  # noqa: ANN401 - torchvision publishes no types
    """Return the convolution unchanged for RGB, and otherwise a new one for `in_channels`."""
    convolution: nn.Conv3d = layer
    if in_channels != RGB_CHANNELS:
        convolution = nn.Conv3d(
            in_channels, layer.out_channels, layer.kernel_size, layer.stride, layer.padding
        )
    return convolution
