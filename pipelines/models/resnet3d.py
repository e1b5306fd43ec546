"""ResNets whose kernels reach over time: R-2D3D, Hara's R3D, slow-only, and MoDist's motion net.

Inside a stage the parameters are named as torchvision's 2D ResNets (`0.conv1.weight`,
`0.downsample.0.weight`); the stem is convolution 0 and BatchNorm 1, so image weights and
3D-ResNets checkpoints need one prefix changed.

Sources: DPC and TAdaConv's configs/pool/backbone/r2d3ds.yaml; Hara et al., CVPR 2018, as
pvtokmakov's video_cluster uses it; Feichtenhofer et al., "SlowFast Networks", ICCV 2019 (slow
pathway, stride in the 3 x 3 convolution); Xiao et al., "MoDist", 2021, Table 1.
"""

from collections.abc import Callable
from functools import partial

import torch
from torch import nn

from pipelines.models.stages import (
    Backbone,
    ClipLimits,
    Rule,
    Triple,
    convolution,
    he_fan_in,
    he_fan_out,
    uniform_fan_in,
)

# One number for each of the four stages.
Stages = tuple[int, int, int, int]
WIDTHS = (64, 128, 256, 512)
BOTTLENECK_EXPANSION = 4
STACKED_FRAMES = 16


class ResidualBlock(nn.Module):
    """Convolutions with BatchNorm, ReLU between them, the shortcut added before the last ReLU."""

    def __init__(
        self,
        channels: tuple[int, ...],
        kernels: tuple[Triple, ...],
        strides: tuple[Triple, ...],
        eps: float,
    ) -> None:
        """Make the convolutions conv1, conv2, ... and, where the shape changes, the shortcut.

        Channels are those of the input and after each convolution; one stride at most is not 1.
        """
        super().__init__()
        self.num_convolutions, self.out_channels = len(kernels), channels[-1]
        for index, (kernel, stride) in enumerate(zip(kernels, strides, strict=True)):
            layer = convolution(channels[index], channels[index + 1], kernel, stride)
            self.add_module(f"conv{index + 1}", layer)
            self.add_module(f"bn{index + 1}", nn.BatchNorm3d(channels[index + 1], eps=eps))
        self.relu = nn.ReLU(inplace=True)
        stride = max(strides)
        self.downsample: nn.Sequential | None = None
        if channels[0] != channels[-1] or stride != (1, 1, 1):
            self.downsample = nn.Sequential(
                convolution(channels[0], channels[-1], (1, 1, 1), stride),
                nn.BatchNorm3d(channels[-1], eps=eps),
            )

    def forward(self, features: torch.Tensor) -> torch.Tensor:
        """(N, C, T, H, W) -> (N, D, T', H', W'), each size over its stride, rounded up."""
        out = features
        for index in range(1, self.num_convolutions + 1):
            out = self.get_submodule(f"conv{index}")(out)
            out = self.get_submodule(f"bn{index}")(out)
            if index < self.num_convolutions:
                out = self.relu(out)
        out += features if self.downsample is None else self.downsample(features)
        return self.relu(out)


def zero_residual_branches(network: nn.Module) -> None:
    """Let every `ResidualBlock` start as its shortcut alone (Goyal et al. 2017, section 5.1)."""
    for block in network.modules():
        if isinstance(block, ResidualBlock):
            nn.init.zeros_(block.get_parameter(f"bn{block.num_convolutions}.weight"))


# in_channels, width, temporal kernel, stride, BatchNorm eps -> block
MakeBlock = Callable[[int, int, int, Triple, float], ResidualBlock]


class StackFrames(nn.Module):
    """Frames become channels, frame by frame: (N, C, T, H, W) -> (N, T * C, 1, H, W)."""

    def forward(self, clips: torch.Tensor) -> torch.Tensor:
        """Channel t * C + c is channel c of frame t."""
        return clips.transpose(1, 2).flatten(1, 2).unsqueeze(2)


def r2d3d_18(in_channels: int) -> Backbone:
    """R-2D3D-18 of DPC and MoSI: 3D kernels in the last two stages; D = 256.

    14,057,536 parameters with 3 input channels.
    """
    return _resnet(
        in_channels,
        _basic_block,
        depths=(2, 2, 2, 2),
        widths=(64, 128, 256, 256),
        temporal_kernels=(1, 1, 3, 3),
        temporal_strides=(1, 1, 2, 2),
        eps=1e-3,
        rule=uniform_fan_in,
    )


def r3d_18(in_channels: int, depths: Stages = (2, 2, 2, 2)) -> Backbone:
    """3D ResNet of Hara et al., of 18 layers unless `depths` say 34, shortcut B; D = 512.

    33,203,904 parameters with 3 input channels, or 63,513,536.
    """
    return _resnet(
        in_channels,
        _basic_block,
        depths=depths,
        widths=WIDTHS,
        stem_kernel=(7, 7, 7),
        pool_kernel=(3, 3, 3),
        temporal_kernels=(3, 3, 3, 3),
        temporal_strides=(1, 2, 2, 2),
        rule=he_fan_in,
    )


def slow_r50(in_channels: int) -> Backbone:
    """Slow-only R3D-50, MoDist's visual pathway: first kernel 5 x 7 x 7; D = 2048.

    31,672,128 parameters with 3 input channels. Time is never strided: the paper's Table 1 is
    cut off in the text at hand, and SlowFast's slow pathway does not.
    """
    return _resnet(
        in_channels,
        _bottleneck,
        depths=(3, 4, 6, 3),
        widths=WIDTHS,
        stem_kernel=(5, 7, 7),
        temporal_kernels=(1, 1, 3, 3),
    )


def slow_r18(in_channels: int) -> Backbone:
    """Slow-only R3D-18 of MoDist's ablations: first kernel 5 x 7 x 7; D = 512.

    20,061,504 parameters with 3 input channels. The paper is silent on its blocks: as SlowFast's
    basic transform, time is in the first convolution of a block, in the last two stages.
    """
    return _resnet(
        in_channels,
        partial(_basic_block, is_second_over_time=False),
        depths=(2, 2, 2, 2),
        widths=WIDTHS,
        stem_kernel=(5, 7, 7),
        temporal_kernels=(1, 1, 3, 3),
    )


def motion_r50(in_channels: int, stack_frames: bool = False) -> Backbone:
    """MoDist's motion pathway: a 2D ResNet-50 at 1/8 width on every frame; D = 256.

    374,152 parameters with 3 input channels. The average pool is over time, too. The other reading
    stacks 16 frames as the channels of one image, and has 391,792.
    """
    return _resnet(
        in_channels,
        _bottleneck,
        depths=(3, 4, 6, 3),
        widths=(8, 16, 32, 64),
        temporal_kernels=(1, 1, 1, 1),
        stack_frames=stack_frames,
    )


def _resnet(
    in_channels: int,
    make_block: MakeBlock,
    depths: Stages,
    widths: Stages,
    temporal_kernels: Stages,
    temporal_strides: Stages = (1, 1, 1, 1),
    stem_kernel: Triple = (1, 7, 7),
    pool_kernel: Triple = (1, 3, 3),
    eps: float = 1e-5,
    rule: Rule = he_fan_out,
    stack_frames: bool = False,
) -> Backbone:
    """A stem and four stages, whose blocks, widths, temporal kernels and strides are given.

    The stem has the first width, a stride of (1, 2, 2) and then a maximum pool, of stride 2 along
    each axis where its kernel is 3. The spatial strides of the stages are 1, 2, 2, 2.
    """
    channels, num_stacked = widths[0], STACKED_FRAMES if stack_frames else 1
    stem = nn.Sequential(
        *([StackFrames()] if stack_frames else []),
        convolution(in_channels * num_stacked, channels, stem_kernel, (1, 2, 2)),
        nn.BatchNorm3d(channels, eps=eps),
        nn.ReLU(inplace=True),
        nn.MaxPool3d(
            pool_kernel,
            stride=tuple(2 if size > 1 else 1 for size in pool_kernel),
            padding=tuple(size // 2 for size in pool_kernel),
        ),
    )
    stages: dict[str, nn.Module] = {"stem": stem}
    for index, (depth, width) in enumerate(zip(depths, widths, strict=True)):
        spatial = 1 if index == 0 else 2
        stride, blocks = (temporal_strides[index], spatial, spatial), []
        for _ in range(depth):
            blocks.append(make_block(channels, width, temporal_kernels[index], stride, eps))
            channels, stride = blocks[-1].out_channels, (1, 1, 1)
        stages[f"layer{index + 1}"] = nn.Sequential(*blocks)
    limits = ClipLimits(num_frames=STACKED_FRAMES) if stack_frames else None
    return Backbone(stages, channels, rule, limits)


def _basic_block(
    in_channels: int,
    width: int,
    time: int,
    stride: Triple,
    eps: float,
    is_second_over_time: bool = True,
) -> ResidualBlock:
    """Two 3 x 3 convolutions, the first or both over time."""
    kernels = (time, 3, 3), (time if is_second_over_time else 1, 3, 3)
    return ResidualBlock((in_channels, width, width), kernels, (stride, (1, 1, 1)), eps)


def _bottleneck(
    in_channels: int, width: int, time: int, stride: Triple, eps: float
) -> ResidualBlock:
    """Narrow (over time), 3 x 3 (strided), widen."""
    channels = (in_channels, width, width, width * BOTTLENECK_EXPANSION)
    kernels = ((time, 1, 1), (1, 3, 3), (1, 1, 1))
    return ResidualBlock(channels, kernels, ((1, 1, 1), stride, (1, 1, 1)), eps)
