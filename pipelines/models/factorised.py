"""Networks whose 3D convolutions are split into space and time: R(2+1)D, S3D and S3D-G.

Sources of R(2+1)D: Tran et al., "A Closer Look at Spatiotemporal Convolutions", CVPR 2018;
torchvision/models/video/resnet.py, whose parameter names are used as they are; xudejing's
video-clip-order-prediction (VCOP) and alibaba-mmai-research's TAdaConv (MoSI) for 10 layers.
"""

from collections.abc import Sequence
from functools import partial

import torch
from torch import nn

from pipelines.models.stages import (
    RGB_CHANNELS,
    Backbone,
    ClipLimits,
    Triple,
    convolution,
    narrow_normal,
    uniform_fan_in,
)


class FactorisedBlock(nn.Module):
    """Residual block of two (2+1)D convolutions, with torchvision's parameter names."""

    def __init__(
        self,
        in_channels: int,
        out_channels: int,
        stride: int,
        mid_channels: tuple[int, int],
        shortcut: nn.Module | None,
        eps: float = 1e-5,
    ) -> None:
        """Build the block; `stride` applies to the first convolution, in time and space.

        `mid_channels` are the widths between the spatial and the temporal part of each convolution.
        `shortcut` projects the input to the output shape; None is the identity.
        """
        super().__init__()
        first, second = mid_channels
        self.conv1 = nn.Sequential(
            factorised(in_channels, first, out_channels, stride=(stride,) * 3, eps=eps),
            nn.BatchNorm3d(out_channels, eps=eps),
            nn.ReLU(inplace=True),
        )
        self.conv2 = nn.Sequential(
            factorised(out_channels, second, out_channels, eps=eps),
            nn.BatchNorm3d(out_channels, eps=eps),
        )
        self.downsample = shortcut
        self.relu = nn.ReLU(inplace=True)

    def forward(self, features: torch.Tensor) -> torch.Tensor:
        """(N, C, T, H, W) -> (N, D, T / stride, H / stride, W / stride), rounded up."""
        out: torch.Tensor = self.conv2(self.conv1(features))
        out += features if self.downsample is None else self.downsample(features)
        return self.relu(out)


def r2plus1d_18(in_channels: int) -> Backbone:
    """Build torchvision's R(2+1)D-18 without its classifier; D = 512.

    31,300,125 parameters with 3 input channels, 31,297,920 with 2.
    """
    from torchvision.models.video.resnet import BasicBlock, Conv2Plus1D, R2Plus1dStem, VideoResNet

    network = VideoResNet(BasicBlock, [Conv2Plus1D] * 4, [2, 2, 2, 2], R2Plus1dStem)
    if in_channels != RGB_CHANNELS:
        network.stem[0] = convolution(in_channels, 45, (1, 7, 7), (1, 2, 2))
    names = ("stem", "layer1", "layer2", "layer3", "layer4")
    return Backbone({name: getattr(network, name) for name in names}, num_features=512)


def r2plus1d_tiny(in_channels: int) -> Backbone:
    """Build a small R(2+1)D for CPUs: a stem of 12 and 16 channels, blocks of 16, 32 and 64.

    The middle width equals the output width, a multiple of 16. torchvision's formula gives 36, 57
    and 115, which leaves SIMD lanes idle (266 instead of 355 clips per CPU second at (16, 3, 8, 56,
    56)).

    D = 64; 112,316 parameters with 3 input channels. Weights, and therefore activations, use
    `torch.channels_last_3d`.
    """
    stem = nn.Sequential(
        *factorised(in_channels, 12, 16, (3, 7, 7), (1, 2, 2)),
        nn.BatchNorm3d(16),
        nn.ReLU(inplace=True),
    )
    stages: dict[str, nn.Module] = {"stem": stem}
    for index, (width, out) in enumerate(((16, 16), (16, 32), (32, 64)), start=1):
        shortcut = _plain_shortcut(width, out, stride=2, eps=1e-5)
        stages[f"layer{index}"] = FactorisedBlock(width, out, 2, (out, out), shortcut)
    return Backbone(stages, num_features=64).to(memory_format=torch.channels_last_3d)


def factorised(
    in_channels: int,
    mid_channels: int,
    out_channels: int,
    kernel: Triple = (3, 3, 3),
    stride: Triple = (1, 1, 1),
    eps: float = 1e-5,
) -> nn.Sequential:
    """Build a (2+1)D convolution: spatial, BatchNorm, ReLU, temporal, with no final BatchNorm."""
    time, height, width = kernel
    return nn.Sequential(
        convolution(in_channels, mid_channels, (1, height, width), (1, *stride[1:])),
        nn.BatchNorm3d(mid_channels, eps=eps),
        nn.ReLU(inplace=True),
        convolution(mid_channels, out_channels, (time, 1, 1), (stride[0], 1, 1)),
    )


def middle_channels(in_channels: int, out_channels: int, kernel: Triple = (3, 3, 3)) -> int:
    """Return the middle width that matches the parameter count of a full 3D convolution.

    Tran et al., section 3.5: floor(t h w C D / (h w C + t D)) for C to D channels.

    >>> middle_channels(3, 64, (3, 7, 7))
    83
    """
    time, height, width = kernel
    full = time * height * width * in_channels * out_channels
    return full // (height * width * in_channels + time * out_channels)


def r2plus1d_10(in_channels: int, is_mosi: bool = False) -> Backbone:
    """Build the R(2+1)D-10 of VCOP or of MoSI's code; D = 512.

    VCOP has factorised shortcuts, BatchNorm eps 1e-5 and 14,365,303 parameters with 3 input
    channels; MoSI has plain shortcuts, eps 1e-3 and 14,365,477. Each of the four stages has one
    block, and each convolution has its own middle width.
    """
    kernel, eps = (3, 7, 7), 1e-3 if is_mosi else 1e-5
    mid = middle_channels(in_channels, 64, kernel)
    stages: dict[str, nn.Module] = {
        "stem": nn.Sequential(
            *factorised(in_channels, mid, 64, kernel, stride=(1, 2, 2), eps=eps),
            nn.BatchNorm3d(64, eps=eps),
            nn.ReLU(inplace=True),
        )
    }
    make_shortcut = _plain_shortcut if is_mosi else _factorised_shortcut
    for index, (width, out) in enumerate(((64, 64), (64, 128), (128, 256), (256, 512)), start=1):
        stride = 1 if width == out else 2
        shortcut = None if stride == 1 else make_shortcut(width, out, stride, eps)
        mids = (middle_channels(width, out), middle_channels(out, out))
        block = FactorisedBlock(width, out, stride, mids, shortcut, eps)
        stages[f"layer{index}"] = nn.Sequential(block)
    return Backbone(stages, num_features=512, rule=uniform_fan_in)


def _plain_shortcut(in_channels: int, out_channels: int, stride: int, eps: float) -> nn.Sequential:
    return nn.Sequential(
        convolution(in_channels, out_channels, (1, 1, 1), (stride,) * 3),
        nn.BatchNorm3d(out_channels, eps=eps),
    )


def _factorised_shortcut(
    in_channels: int, out_channels: int, stride: int, eps: float
) -> nn.Sequential:
    kernel = (1, 1, 1)
    mid = middle_channels(in_channels, out_channels, kernel)
    return nn.Sequential(
        factorised(in_channels, mid, out_channels, kernel, (stride,) * 3, eps),
        nn.BatchNorm3d(out_channels, eps=eps),
    )


# S3D and S3D-G: Inception blocks whose 3D convolutions are split into space and time.
#
# Sources: Xie et al., "Rethinking Spatiotemporal Feature Learning", ECCV 2018;
# torchvision/models/video/s3d.py, which the blocks are taken from; CoCLR's backbone/s3dg.py for the
# gates, the stem without temporal stride (`slow`) and the initial weights of S3D-G.

NUM_FEATURES = 1024
# Indices into torchvision's `features` for the paper's blocks 1 to 5.
S3D_STAGES = {
    "stem": range(0, 1),
    "layer1": range(1, 4),
    "layer2": range(4, 7),
    "layer3": range(7, 13),
    "layer4": range(13, 16),
}
# Smallest input side of S3D, which halves it four times (rounding up) and then pools it by 2.
MIN_PX = 17
MIN_FRAMES_SLOW, MIN_FRAMES = 3, 5


class BranchGates(nn.Module):
    """Feature gating of S3D-G, applied to each branch of an Inception block.

    A branch x is replaced by x * sigmoid(FC(mean of x over T, H, W)).
    """

    def __init__(self, widths: Sequence[int]) -> None:
        """Build one linear layer per branch; `widths` are in order of concatenation."""
        super().__init__()
        self.widths = list(widths)
        self.branches = nn.ModuleList(nn.Linear(width, width) for width in widths)

    def forward(self, features: torch.Tensor) -> torch.Tensor:
        """(N, D, T, H, W) -> the same shape."""
        means = torch.split_with_sizes(features.mean(dim=(2, 3, 4)), self.widths, dim=1)
        gates = [torch.sigmoid(fc(mean)) for fc, mean in zip(self.branches, means, strict=True)]
        return features * torch.cat(gates, dim=1)[:, :, None, None, None]


def s3d(in_channels: int, gated: bool = False, temporal_stride: int = 2) -> Backbone:
    """Build torchvision's S3D without its classifier, or S3D-G if `gated`.

    D = 1024; 7,910,048 parameters with 3 input channels, 9,098,000 with gates. BatchNorm uses
    torchvision's eps 1e-3, which the pretrained weights need, or CoCLR's 1e-5 with gates. Its
    momentum is PyTorch's 0.1: with torchvision's 0.001, the running statistics take thousands of
    steps to converge.
    """
    from torchvision.models.video.s3d import S3D, SepInceptionBlock3D

    norm = partial(nn.BatchNorm3d, eps=1e-5 if gated else 1e-3)
    layers = list(S3D(norm_layer=norm).features)
    over_space, over_time = layers[0][0], layers[0][1]
    if in_channels != RGB_CHANNELS:
        over_space[0] = convolution(in_channels, 64, (1, 7, 7), (1, 2, 2))
    over_time[0].stride = (temporal_stride, 1, 1)
    if gated:
        layers = [
            nn.Sequential(layer, BranchGates(branch_widths(layer)))
            if isinstance(layer, SepInceptionBlock3D)
            else layer
            for layer in layers
        ]
    stages = {name: nn.Sequential(*(layers[i] for i in span)) for name, span in S3D_STAGES.items()}
    limits = ClipLimits(MIN_FRAMES if temporal_stride == 2 else MIN_FRAMES_SLOW, MIN_PX)
    return Backbone(stages, NUM_FEATURES, narrow_normal if gated else uniform_fan_in, limits)


def branch_widths(block: nn.Module) -> list[int]:
    """Return the output channels of an Inception block's four branches."""
    widths = []
    for name in ("branch0", "branch1", "branch2", "branch3"):
        layers = block.get_submodule(name).modules()
        widths.append([layer.out_channels for layer in layers if isinstance(layer, nn.Conv3d)][-1])
    return widths
