"""3D ResNets: R-2D3D, Hara's R3D, SlowOnly and MoDist's motion network.

Within a stage, parameter names follow torchvision's 2D ResNets (`0.conv1.weight`,
`0.downsample.0.weight`), and the stem is convolution 0 and BatchNorm 1. Importing ImageNet or
3D-ResNets checkpoints therefore only changes a prefix.

Sources: DPC and TAdaConv's configs/pool/backbone/r2d3ds.yaml; Hara et al., CVPR 2018, as used by
pvtokmakov/video_cluster; Feichtenhofer et al., "SlowFast Networks", ICCV 2019 (slow pathway, stride
in the 3 x 3 convolution); Xiao et al., "MoDist", 2021, Table 1.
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
    """Basic or bottleneck block; the shortcut is added before the last ReLU."""

    def __init__(
        self,
        channels: tuple[int, ...],
        kernels: tuple[Triple, ...],
        strides: tuple[Triple, ...],
        eps: float,
    ) -> None:
        """Build conv1, conv2, ..., and a projection shortcut if the shape changes.

        `channels` lists the input width and each convolution's output width. At most one
        convolution may be strided.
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
        """(N, C, T, H, W) -> (N, D, T', H', W'), each size divided by its stride, rounded up."""
        out = features
        for index in range(1, self.num_convolutions + 1):
            out = self.get_submodule(f"conv{index}")(out)
            out = self.get_submodule(f"bn{index}")(out)
            if index < self.num_convolutions:
                out = self.relu(out)
        out += features if self.downsample is None else self.downsample(features)
        return self.relu(out)


def zero_residual_branches(network: nn.Module) -> None:
    """Zero the last BatchNorm weight of each residual block (Goyal et al. 2017, section 5.1)."""
    for block in network.modules():
        if isinstance(block, ResidualBlock):
            nn.init.zeros_(block.get_parameter(f"bn{block.num_convolutions}.weight"))


# in_channels, width, temporal kernel, stride, BatchNorm eps -> block
MakeBlock = Callable[[int, int, int, Triple, float], ResidualBlock]


class StackFrames(nn.Module):
    """Stack frames along the channel axis: (N, C, T, H, W) -> (N, T * C, 1, H, W)."""

    def forward(self, clips: torch.Tensor) -> torch.Tensor:
        """Channel t * C + c is channel c of frame t."""
        return clips.transpose(1, 2).flatten(1, 2).unsqueeze(2)


def r2d3d_18(in_channels: int) -> Backbone:
    """Build the R-2D3D-18 of DPC and MoSI, with 3D kernels in the last two stages; D = 256.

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
    """Build Hara et al.'s 3D ResNet-18, or -34 with other `depths`, with shortcut B; D = 512.

    33,203,904 or 63,513,536 parameters with 3 input channels.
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


def slow_r50(in_channels: int, stem_stride: int = 1) -> Backbone:
    """Build SlowOnly R3D-50, MoDist's visual pathway, with a 5 x 7 x 7 stem; D = 2048.

    31,672,128 parameters with 3 input channels. The stem's temporal stride is 1 in SlowFast's slow
    pathway, and 2 in MoDist's code (amazon-science/self-supervised-maclr, configs/UCF101).
    """
    return _resnet(
        in_channels,
        _bottleneck,
        depths=(3, 4, 6, 3),
        widths=WIDTHS,
        stem_kernel=(5, 7, 7),
        stem_stride=stem_stride,
        temporal_kernels=(1, 1, 3, 3),
    )


def slow_r18(in_channels: int, stem_stride: int = 1) -> Backbone:
    """Build the SlowOnly R3D-18 of MoDist's ablations, with a 5 x 7 x 7 stem; D = 512.

    20,061,504 parameters with 3 input channels. The paper does not specify the blocks. As in
    SlowFast's basic transform, only the first convolution of a block is temporal, and only in the
    last two stages.
    """
    return _resnet(
        in_channels,
        partial(_basic_block, is_second_over_time=False),
        depths=(2, 2, 2, 2),
        widths=WIDTHS,
        stem_kernel=(5, 7, 7),
        stem_stride=stem_stride,
        temporal_kernels=(1, 1, 3, 3),
    )


def motion_r50(in_channels: int, stack_frames: bool = False) -> Backbone:
    """Build MoDist's motion pathway, a per-frame 2D ResNet-50 at 1/8 width; D = 256.

    374,152 parameters with 3 input channels; features are also averaged over time. `stack_frames`
    is the other interpretation of the paper, with 16 frames as the channels of one image (391,792
    parameters).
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
    stem_stride: int = 1,
    pool_kernel: Triple = (1, 3, 3),
    eps: float = 1e-5,
    rule: Rule = he_fan_out,
    stack_frames: bool = False,
) -> Backbone:
    """Build a stem and four stages with spatial strides 1, 2, 2, 2.

    The stem has width `widths[0]` and stride (`stem_stride`, 2, 2). Its max pooling has stride 2
    along each axis whose kernel size is 3.
    """
    channels, num_stacked = widths[0], STACKED_FRAMES if stack_frames else 1
    stem = nn.Sequential(
        *([StackFrames()] if stack_frames else []),
        convolution(in_channels * num_stacked, channels, stem_kernel, (stem_stride, 2, 2)),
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
    """Build two 3 x 3 convolutions, of which the first or both are temporal."""
    kernels = (time, 3, 3), (time if is_second_over_time else 1, 3, 3)
    return ResidualBlock((in_channels, width, width), kernels, (stride, (1, 1, 1)), eps)


def _bottleneck(
    in_channels: int, width: int, time: int, stride: Triple, eps: float
) -> ResidualBlock:
    """Build a bottleneck whose first convolution is temporal and whose second is strided."""
    channels = (in_channels, width, width, width * BOTTLENECK_EXPANSION)
    kernels = ((time, 1, 1), (1, 3, 3), (1, 1, 1))
    return ResidualBlock(channels, kernels, ((1, 1, 1), stride, (1, 1, 1)), eps)
