"""Appearance features of a clip: DINOv2 patch features of a few frames, pooled on a grid.

Shapes: T frames, P space-time grid cells, D features.
"""

import math
from collections.abc import Iterable, Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray
from safetensors import safe_open

from pipelines.io.arrays import FloatArray, unit
from pipelines.models.dinov2 import Dinov2, precision_of
from pipelines.settings.values import LooksPrecision, short_side_size
from pipelines.video.decoding import DeferredFrame, FrameArray, VideoReader

NUM_FRAMES = 4
# Side of the centre crop. A square crop keeps the aspect ratio from leaking the class.
SIDE_PX = 168
# Frames are sampled from the video at this rate.
FRAMES_PER_SECOND = 5.0
# Rows and columns of the pooling grid.
GRID = (4, 4)
# The frame buffer holds at most this many times the number of frames that will be encoded.
MAX_BUFFERED = 8


class ImageEncoder(NamedTuple):
    """A pretrained image encoder, as stored by `fetch_encoder`."""

    name: str  # local folder or hub name
    licence: str
    num_heads: int
    weights: Mapping[str, NDArray[Any]]  # float16, or quantised

    @property
    def precision(self) -> LooksPrecision:
        return precision_of(self.weights)


def read_encoder(path: Path) -> ImageEncoder:
    with safe_open(path, "numpy") as file:
        metadata = file.metadata()
        weights = {name: file.get_tensor(name) for name in file.keys()}  # noqa: SIM118 - no mapping
    return ImageEncoder(
        metadata["encoder"], metadata["licence"], int(metadata["num_heads"]), weights
    )


class AppearanceEncoder:
    def __init__(self, encoder: ImageEncoder) -> None:
        self._network = Dinov2(encoder.weights, encoder.num_heads)
        self.num_features = len(encoder.weights["layernorm.weight"])

    def encode_file(self, path: Path) -> NDArray[np.float16]:
        """Return the features (P, D) of a video file."""
        with open_frames(path) as reader:
            return self.encode(reader)

    def encode(self, frames: Iterable[FrameArray]) -> NDArray[np.float16]:
        """Return the features (P, D) of T evenly spaced frames, ordered by time, row and column."""
        buffered = thinned(frames, NUM_FRAMES)
        # A very short video repeats frames.
        numbers, order = np.unique(spread(range(len(buffered)), NUM_FRAMES), return_inverse=True)
        return np.concatenate(self.encode_frames([buffered[number] for number in numbers])[order])

    def encode_frames(self, frames: Sequence[FrameArray]) -> NDArray[np.float16]:
        """Return the features of each frame, (T, P / T, D)."""
        features = [_pooled(self._network(_centre_crop(frame)[None])[0]) for frame in frames]
        return np.stack(features).astype(np.float16)


def _pooled(patches: FloatArray) -> FloatArray:
    """Apply adaptive average pooling to patches (H, W, D); shape (grid cells, D)."""
    down, right = map(_pooling_matrix, patches.shape[:2], GRID, strict=True)
    return np.asarray(right @ np.tensordot(down, patches, 1)).reshape(-1, patches.shape[-1])


@cache
def _pooling_matrix(size: int, num: int) -> FloatArray:
    """Return the matrix (num, size) of 1D adaptive average pooling; bins may overlap."""
    weights = np.zeros((num, size), np.float32)
    for part, row in enumerate(weights):
        start, end = part * size // num, -(-(part + 1) * size // num)
        row[start:end] = 1 / (end - start)
    return weights


def open_frames(path: Path, part_seconds: float | None = None) -> VideoReader:
    """Open a video for appearance features.

    For classification in windows of `part_seconds`, only the frames that a window needs are read.
    """
    needed = NUM_FRAMES / part_seconds if part_seconds else FRAMES_PER_SECOND
    return VideoReader(path, SIDE_PX, min(needed, FRAMES_PER_SECOND), min_frames=1)


def tap_frames(reader: VideoReader) -> EvenSample[FrameArray]:
    """Sample frames for appearance features while `reader` runs, to decode a video only once."""
    sample = EvenSample[FrameArray](NUM_FRAMES)

    def add(frame: DeferredFrame) -> None:
        if sample.frames:
            height, width = sample.frames[0].shape[:2]
        else:
            height, width = short_side_size(*frame.converter.displayed_size(frame.frame), SIDE_PX)
        sample.add(frame.colour((height, width)))

    reader.tap(FRAMES_PER_SECOND, add)
    return sample


def _centre_crop(frame: FrameArray) -> FrameArray:
    top, left = ((side - SIDE_PX) // 2 for side in frame.shape[:2])
    return frame[top : top + SIDE_PX, left : left + SIDE_PX]


def spread[Item](frames: Sequence[Item], num: int) -> list[Item]:
    return [frames[int(position)] for position in (np.arange(num) + 0.5) * len(frames) / num]


def thinned[Item](frames: Iterable[Item], num: int) -> list[Item]:
    """Subsample a stream of unknown length evenly, to at most `MAX_BUFFERED * num` frames.

    >>> thinned(range(20), 1)
    [0, 4, 8, 12, 16]
    """
    sample = EvenSample[Item](num)
    for frame in frames:
        sample.add(frame)
    return sample.frames


class EvenSample[Item]:
    """An incremental version of `thinned`, to which frames are added one at a time."""

    def __init__(self, num: int, step: int = 1) -> None:
        self.frames: list[Item] = []
        self._limit, self._step, self._num_added = MAX_BUFFERED * num, step, 0

    def add(self, frame: Item) -> None:
        if self._num_added % self._step == 0:
            self.frames.append(frame)
        self._num_added += 1
        if len(self.frames) > self._limit:
            self.frames, self._step = self.frames[::2], 2 * self._step


def pool_statistics(features: NDArray[np.floating], num_frames: int = 0) -> FloatArray:
    """Pool a video's features into their mean (1, D), or five statistics (5, D) with `num_frames`.

    These are the mean, the standard deviation over frames, the second half minus the first half,
    the mean of the central cells, and a mean weighted by each cell's squared temporal variance.
    """
    mean = features.mean(axis=0, dtype=np.float32)
    if not num_frames:
        return mean[None]
    side = math.isqrt(len(features) // num_frames)
    grid = features.reshape(num_frames, side, side, -1).astype(np.float32)
    frames, cells = grid.mean(axis=(1, 2)), grid.mean(axis=0)
    first, last = (half.mean(axis=0) for half in np.array_split(frames, 2))
    middle = slice(side // 4, side - side // 4)
    change = grid.var(axis=0).sum(axis=2) ** 2 + 1e-6
    changing = np.tensordot(change / change.sum(), cells)
    rows = mean, frames.std(axis=0), last - first, cells[middle, middle].mean(axis=(0, 1))
    return np.stack([*rows, changing])


def join_statistics(statistics: FloatArray) -> FloatArray:
    """L2-normalise each of the statistics (5, D), and then their concatenation."""
    return unit(np.concatenate([*map(unit, statistics)]))
