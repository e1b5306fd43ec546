"""Candidate forms of a convolutional backbone, for `bench_gpu.py`. They compute the same function.

They swap the classes of built layers, so parameter names and stored weights don't change. Feature
maps are (N, C, T, H, W) and channels-last, which makes the reshapes of the 2D form views.
"""

import torch
from torch import nn
from torch.nn import functional

from pipelines.models.stages import RGB_CHANNELS

# cuDNN's fast kernels need channels in multiples of 8. Others are padded to a multiple of 32.
ALIGNMENT, PADDED_MULTIPLE = 8, 32
FACTORISED = [nn.Conv3d, nn.BatchNorm3d, nn.ReLU, nn.Conv3d]


def align_channels(backbone):
    """Pad the middle of (2+1)D convolutions with zero channels, and stack a stem's pixels."""
    for block in backbone.modules():
        if isinstance(block, nn.Sequential) and [*map(type, block)][:4] == FACTORISED:
            block[0].is_padded, block[1].__class__ = True, PaddedNorm
    for layer in _convolutions(backbone):
        is_strided = layer.kernel_size[1:] == (7, 7) and layer.stride[1:] == (2, 2)
        layer.stacks_pixels = is_strided and layer.in_channels <= RGB_CHANNELS


def flatten_layers(backbone):
    """Run spatial and temporal convolutions, and max pooling, as 2D ones."""
    for layer in _convolutions(backbone):
        layer.is_flat = True
    for layer in backbone.modules():
        if type(layer) is nn.MaxPool3d:
            layer.__class__ = FlatPool


def _convolutions(backbone):
    layers = [layer for layer in backbone.modules() if isinstance(layer, nn.Conv3d)]
    for layer in layers:
        layer.__class__ = Convolution
    return layers


def _padded(values, axis, size):
    if values.shape[axis] == size:
        return values
    padding = (0, 0) * (values.ndim - 1 - axis) + (0, size - values.shape[axis])
    return functional.pad(values, padding)


def _aligned(size, multiple):
    return size if size % ALIGNMENT == 0 else size + -size % multiple


def _space_to_depth(values):
    """Stack each 2 x 2 pixels as aligned channels."""
    blocks = values.unflatten(4, (-1, 2)).unflatten(3, (-1, 2))
    stacked = blocks.permute(0, 2, 3, 5, 4, 6, 1).flatten(4)
    return _padded(stacked, 4, _aligned(stacked.shape[4], ALIGNMENT)).movedim(4, 1)


def _per_frame(function, features, *arguments):
    frames = features.transpose(1, 2)
    output = function(frames.flatten(0, 1), *arguments)
    return output.unflatten(0, frames.shape[:2]).transpose(1, 2)


def _per_pixel(function, features, *arguments):
    return function(features.flatten(3), *arguments).unflatten(3, features.shape[3:])


class Convolution(nn.Conv3d):
    is_padded = stacks_pixels = is_flat = False

    def forward(self, features):
        weight, stride, padding = self.weight, self.stride, self.padding
        if self.is_padded:
            weight = _padded(weight, 0, _aligned(self.out_channels, PADDED_MULTIPLE))
        if self.stacks_pixels:
            # A kernel of 7 x 7 with stride 2 is one of 4 x 4 on blocks of 2 x 2 pixels.
            height, width = features.shape[3:]
            features = functional.pad(features, (4, 2 + width % 2, 4, 2 + height % 2))
            features = _space_to_depth(features)
            weight = _space_to_depth(functional.pad(weight, (1, 0, 1, 0)))
            stride, padding = (stride[0], 1, 1), (padding[0], 0, 0)
        weight = _padded(weight, 1, features.shape[1])
        weight = weight.contiguous(memory_format=torch.channels_last_3d)
        if self.is_flat and weight.shape[2] == 1:
            options = weight[:, :, 0], self.bias, stride[1:], padding[1:], self.dilation[1:]
            return _per_frame(functional.conv2d, features[:, :, :: stride[0]], *options)
        if self.is_flat and weight.shape[3:] == stride[1:] == (1, 1):
            options = weight[..., 0], self.bias, (stride[0], 1), (padding[0], 0)
            return _per_pixel(functional.conv2d, features, *options)
        return functional.conv3d(features, weight, self.bias, stride, padding, self.dilation)


class PaddedNorm(nn.BatchNorm3d):
    def forward(self, features):
        values = self.running_mean, self.running_var, self.weight, self.bias
        mean, variance, scale, shift = (_padded(part, 0, features.shape[1]) for part in values)
        options = self.training, self.momentum, self.eps
        output = functional.batch_norm(features, mean, variance, scale, shift, *options)
        if self.training:
            self.num_batches_tracked.add_(1)
            if len(mean) > self.num_features:
                self.running_mean.copy_(mean[: self.num_features])
                self.running_var.copy_(variance[: self.num_features])
        return output


class FlatPool(nn.MaxPool3d):
    def forward(self, features):
        options = self.kernel_size, self.stride, self.padding
        features = _per_frame(functional.max_pool2d, features, *(sizes[1:] for sizes in options))
        if self.kernel_size[0] == 1:
            return features
        kernel, stride, padding = (sizes[0] for sizes in options)
        return _per_pixel(functional.max_pool2d, features, (kernel, 1), (stride, 1), (padding, 0))
