"""DINOv2 inference on the CPU in NumPy, so that the default model does not need PyTorch.

Shapes: T images, H x W patches, D features, L = 1 + H * W tokens including the class token.

Source: Oquab et al., "DINOv2", TMLR 2024. Parameter names follow `Dinov2Model` of transformers.
LayerScale is folded into the preceding linear layer.
"""

from collections.abc import Mapping
from typing import Any, NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from pipelines.io.arrays import FloatArray
from pipelines.io.compiling import compiled_loops

EPSILON = np.float32(1e-6)
# ImageNet statistics on a scale of 0 to 255.
RGB_MEAN, RGB_STD = (123.675, 116.28, 103.53), (58.395, 57.12, 57.375)


class Linear(NamedTuple):
    weight: FloatArray  # (outputs, inputs)
    bias: FloatArray

    def __call__(self, tokens: FloatArray, out: FloatArray | None = None) -> FloatArray:
        out = np.matmul(tokens, self.weight.T, out=out)
        out += self.bias
        return out


class LayerNorm(NamedTuple):
    weight: FloatArray
    bias: FloatArray

    def __call__(self, tokens: FloatArray, out: FloatArray) -> FloatArray:
        np.subtract(tokens, tokens.mean(axis=-1, keepdims=True), out=out)
        variance = np.vecdot(out, out)[:, None] / out.shape[-1]
        out *= 1 / np.sqrt(variance + EPSILON)
        out *= self.weight
        out += self.bias
        return out


class Block(NamedTuple):
    norm1: LayerNorm
    qkv: Linear
    projection: Linear
    norm2: LayerNorm
    fc1: Linear
    fc2: Linear


class Dinov2:
    """The vision transformer. Weights of any precision are converted to float32."""

    def __init__(self, weights: Mapping[str, NDArray[Any]], num_heads: int) -> None:
        def array(name: str) -> FloatArray:
            return weights[name].astype(np.float32)

        def norm(name: str) -> LayerNorm:
            return LayerNorm(array(f"{name}.weight"), array(f"{name}.bias"))

        def layer(*names: str, scale: str = "") -> Linear:
            """Fuse linear layers by concatenating their outputs."""
            weight, bias = (
                np.concatenate([weights[f"{name}.{kind}"] for name in names], dtype=np.float32)
                for kind in ("weight", "bias")
            )
            if scale:
                weight *= array(scale)[:, None]
                bias *= array(scale)
            return Linear(weight.reshape(len(weight), -1), bias)

        patches = "embeddings.patch_embeddings.projection"
        self._patch_px = weights[f"{patches}.weight"].shape[-1]
        self._patches = layer(patches)
        self._class_token = array("embeddings.cls_token")[0]
        self._positions = array("embeddings.position_embeddings")[0]
        self._norm = norm("layernorm")
        self._num_heads = num_heads
        self._blocks: list[Block] = []
        while f"encoder.layer.{len(self._blocks)}.norm1.weight" in weights:
            name = f"encoder.layer.{len(self._blocks)}"
            parts = (f"{name}.attention.attention.{part}" for part in ("query", "key", "value"))
            self._blocks.append(
                Block(
                    norm(f"{name}.norm1"),
                    layer(*parts),
                    layer(f"{name}.attention.output.dense", scale=f"{name}.layer_scale1.lambda1"),
                    norm(f"{name}.norm2"),
                    layer(f"{name}.mlp.fc1"),
                    layer(f"{name}.mlp.fc2", scale=f"{name}.layer_scale2.lambda1"),
                )
            )

    def __call__(self, images: NDArray[np.uint8]) -> FloatArray:
        """Return patch features (T, H, W, D) of RGB images (T, height, width, 3)."""
        px = self._patch_px
        num, height, width = len(images), images.shape[1] // px, images.shape[2] // px
        pixels = np.asarray((images - np.array(RGB_MEAN)) / RGB_STD, np.float32)
        patches = pixels[:, : height * px, : width * px].reshape(num, height, px, width, px, 3)
        # Match the layout of the convolution kernel: (channel, row, column).
        patches = patches.transpose(0, 1, 3, 5, 2, 4).reshape(num * height * width, -1)
        embedded = self._patches(patches).reshape(num, height * width, -1)
        tokens = np.insert(embedded, 0, self._class_token, axis=1) + self._position_embeddings(
            height, width
        )
        tokens = tokens.reshape(-1, tokens.shape[-1])
        # All blocks reuse these buffers, because page faults on new memory are slow.
        normed, update = np.empty((2, *tokens.shape), np.float32)
        projected = hidden = None
        for block in self._blocks:
            projected = block.qkv(block.norm1(tokens, normed), projected)
            self._attend(projected, num, normed)
            tokens += block.projection(normed, update)
            hidden = block.fc1(block.norm2(tokens, normed), hidden)
            _gelu(hidden.reshape(-1))
            tokens += block.fc2(hidden, update)
        features = self._norm(tokens, normed).reshape(num, 1 + height * width, -1)
        return features[:, 1:].reshape(num, height, width, -1)

    def _position_embeddings(self, height: int, width: int) -> FloatArray:
        """Interpolate the position embeddings bicubically to a patch grid; shape (L, D)."""
        class_position, patch_positions = self._positions[:1], self._positions[1:]
        side = round(len(patch_positions) ** 0.5)
        down, right = (
            cv2.resize(np.eye(side, dtype=np.float32), (side, size), interpolation=cv2.INTER_CUBIC)
            for size in (height, width)
        )
        grid = np.tensordot(down, patch_positions.reshape(side, side, -1), 1)
        return np.concatenate([class_position, (right @ grid).reshape(height * width, -1)])

    def _attend(self, projected: FloatArray, num_images: int, out: FloatArray) -> None:
        """Apply multi-head self-attention within each image, from (T L, 3 D) to (T L, D)."""
        shape = num_images, len(out) // num_images
        inputs = projected.reshape(*shape, 3, self._num_heads, -1).transpose(0, 2, 3, 1, 4)
        outputs = out.reshape(*shape, self._num_heads, -1).swapaxes(1, 2)
        for (queries, keys, values), result in zip(inputs, outputs, strict=True):
            # Queries are columns: NumPy reduces faster across rows than within them.
            weights = keys @ queries.swapaxes(1, 2)
            weights -= weights.max(axis=1, keepdims=True)
            weights *= np.float32(queries.shape[-1] ** -0.5)
            np.exp(weights, out=weights)
            np.matmul(weights.swapaxes(1, 2), values, out=result)
            result /= weights.sum(axis=1)[..., None]


@compiled_loops
def _gelu(values: FloatArray) -> None:
    """Apply GELU to values (V,) in place."""
    f = np.float32
    for index in range(len(values)):
        value = values[index]
        # Rational approximation of erf, accurate to 1e-6.
        x = min(max(value * f(0.70710678), f(-3.8325069)), f(3.8325069))
        y = x * x
        numerator = f(3.4082911e-3) + y * f(2.2905065e-4)
        numerator = f(1.1283792) + y * (f(0.18520832) + y * (f(0.050955695) + y * numerator))
        denominator = f(1.0179625e-3) + y * (f(2.3547966e-5) + y * f(-1.1791603e-7))
        denominator = f(0.49746925) + y * (f(0.11098505) + y * (f(0.01407047) + y * denominator))
        values[index] = value * f(0.5) * (f(1) + x * numerator / (f(1) + y * denominator))
