"""DINOv2 for processors, in numpy, since PyTorch takes seconds to start and 7 GB.

Each of T pictures has H x W patches with D numbers. The class token makes that L = 1 + H W tokens.

Source: Oquab et al., "DINOv2", TMLR 2024; transformers/models/dinov2/modeling_dinov2.py, whose
names the weights have. LayerScale is multiplied into the layer before it.
"""

from collections.abc import Mapping
from typing import Any, NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from pipelines.io.arrays import FloatArray
from pipelines.io.compiling import compiled_loops
from pipelines.models.linear import Linear, fastest_linear

EPSILON = np.float32(1e-6)
# These describe the pictures that it was trained on: red, green, blue, from 0 to 255.
RGB_MEAN, RGB_STD = (123.675, 116.28, 103.53), (58.395, 57.12, 57.375)


class Norm(NamedTuple):
    """Gives each token mean 0 and variance 1, then scales and shifts its numbers."""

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
    norm1: Norm
    attention: Linear  # It gives queries, keys and values.
    mixed: Linear
    norm2: Norm
    widened: Linear
    narrowed: Linear


class Dinov2:
    """The network with its published weights, whatever their precision."""

    def __init__(self, weights: Mapping[str, NDArray[Any]], num_heads: int) -> None:
        def array(name: str) -> FloatArray:
            return weights[name].astype(np.float32)

        def norm(name: str) -> Norm:
            return Norm(array(f"{name}.weight"), array(f"{name}.bias"))

        def layer(*names: str, scale: str = "") -> Linear:
            """Join layers, so that their outputs lie side by side."""
            weight, bias = (
                np.concatenate([weights[f"{name}.{kind}"] for name in names], dtype=np.float32)
                for kind in ("weight", "bias")
            )
            if scale:
                weight *= array(scale)[:, None]
                bias *= array(scale)
            return fastest_linear(weight.reshape(len(weight), -1), bias)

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

    def __call__(self, pictures: NDArray[np.uint8]) -> FloatArray:
        """The features of every patch, (T, H, W, D), of RGB pictures (T, height, width, 3).

        A few pictures at a time are faster than single ones.
        """
        px = self._patch_px
        num, height, width = len(pictures), pictures.shape[1] // px, pictures.shape[2] // px
        colours = np.asarray((pictures - np.array(RGB_MEAN)) / RGB_STD, np.float32)
        patches = colours[:, : height * px, : width * px].reshape(num, height, px, width, px, 3)
        # The weights are ordered by colour, then by row.
        patches = patches.transpose(0, 1, 3, 5, 2, 4).reshape(num * height * width, -1)
        embedded = self._patches(patches).reshape(num, height * width, -1)
        tokens = np.insert(embedded, 0, self._class_token, axis=1) + self._resized(height, width)
        tokens = tokens.reshape(-1, tokens.shape[-1])
        # All blocks write into the same arrays, because fresh memory is slow.
        normed, update = np.empty((2, *tokens.shape), np.float32)
        projected = wide = None
        for block in self._blocks:
            projected = block.attention(block.norm1(tokens, normed), projected)
            self._attend(projected, num, normed)
            tokens += block.mixed(normed, update)
            wide = block.widened(block.norm2(tokens, normed), wide)
            _gelu(wide.reshape(-1))
            tokens += block.narrowed(wide, update)
        features = self._norm(tokens, normed).reshape(num, 1 + height * width, -1)
        return features[:, 1:].reshape(num, height, width, -1)

    def _resized(self, height: int, width: int) -> FloatArray:
        """The position embeddings (L, D) for another number of patches than in its training."""
        of_class, of_patches = self._positions[:1], self._positions[1:]
        side = round(len(of_patches) ** 0.5)
        down, right = (
            cv2.resize(np.eye(side, dtype=np.float32), (side, size), interpolation=cv2.INTER_CUBIC)
            for size in (height, width)
        )
        grid = np.tensordot(down, of_patches.reshape(side, side, -1), 1)
        return np.concatenate([of_class, (right @ grid).reshape(height * width, -1)])

    def _attend(self, projected: FloatArray, num_pictures: int, out: FloatArray) -> None:
        """Self-attention within each picture, from (T L, 3 D) to (T L, D)."""
        shape = num_pictures, len(out) // num_pictures
        inputs = projected.reshape(*shape, 3, self._num_heads, -1).transpose(0, 2, 3, 1, 4)
        outputs = out.reshape(*shape, self._num_heads, -1).swapaxes(1, 2)
        for (queries, keys, values), result in zip(inputs, outputs, strict=True):
            # A query has a column, since numpy is faster at sums over rows than within them.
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
    for place in range(len(values)):
        value = values[place]
        # This quotient of polynomials is the error function to within 1e-6.
        x = min(max(value * f(0.70710678), f(-3.8325069)), f(3.8325069))
        y = x * x
        above = f(3.4082911e-3) + y * f(2.2905065e-4)
        above = f(1.1283792) + y * (f(0.18520832) + y * (f(0.050955695) + y * above))
        below = f(1.0179625e-3) + y * (f(2.3547966e-5) + y * f(-1.1791603e-7))
        below = f(0.49746925) + y * (f(0.11098505) + y * (f(0.01407047) + y * below))
        values[place] = value * f(0.5) * (f(1) + x * above / (f(1) + y * below))
