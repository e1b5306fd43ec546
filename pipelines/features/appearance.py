"""How a video looks: what a published encoder of pictures, DINOv2, sees in a few of its frames.

T frames, P places in time and picture, D numbers for each place.
"""

from collections.abc import Iterable, Mapping, Sequence
from functools import cache, cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple, TypeVar

import numpy as np
from numpy.typing import NDArray
from safetensors import safe_open

from pipelines.io.arrays import FloatArray
from pipelines.io.threads import in_chunks
from pipelines.video.decoding import FrameArray, VideoReader

if TYPE_CHECKING:
    from pipelines.models.dinov2 import Dinov2

Item = TypeVar("Item")

NUM_FRAMES = 4
# The encoder sees a square of this side in the middle of a frame. The shape of a video may reveal
# its class, which would not help on new videos.
SIDE_PX = 168
# The frames are picked from a video that is thinned to this rate.
FRAMES_PER_SECOND = 5.0
# Features are averaged in so many parts of height and width.
GRID = (4, 4)
# Longer videos are thinned to this many frames for each that the encoder takes.
MOST_FRAMES = 8


class PictureEncoder(NamedTuple):
    """A published encoder as `fetch_encoder` keeps it."""

    name: str  # This is its folder, or its name on huggingface.co.
    licence: str
    num_heads: int
    weights: Mapping[str, NDArray[Any]]  # They have half precision.


def read_encoder(path: Path) -> PictureEncoder:
    """Read what `fetch_encoder` wrote."""
    with safe_open(path, "numpy") as file:
        about = file.metadata()
        weights = {name: file.get_tensor(name) for name in file.keys()}  # noqa: SIM118 - no mapping
    return PictureEncoder(about["encoder"], about["licence"], int(about["num_heads"]), weights)


class Looks:
    """Looks at videos with an encoder."""

    def __init__(self, encoder: PictureEncoder) -> None:
        self._encoder = encoder
        self.num_features = len(encoder.weights["layernorm.weight"])

    @cached_property
    def _network(self) -> "Dinov2":
        """It is built at its first use, since jobs that find all features stored need none."""
        from pipelines.models.dinov2 import Dinov2

        return Dinov2(self._encoder.weights, self._encoder.num_heads)

    def encode_file(self, path: Path) -> NDArray[np.float16]:
        """Features (P, D) of a video file."""
        with open_frames(path) as reader:
            return self.encode(reader)

    def encode(self, frames: Iterable[FrameArray]) -> NDArray[np.float16]:
        """Features (P, D) of a video, from T frames spread evenly over those that are given.

        Places are ordered by time, then by row.
        """
        kept = thinned(frames, NUM_FRAMES)
        # A very short video repeats frames.
        numbers, order = np.unique(spread(range(len(kept)), NUM_FRAMES), return_inverse=True)
        return np.concatenate(self.encode_frames([kept[number] for number in numbers])[order])

    def encode_frames(self, frames: Sequence[FrameArray]) -> NDArray[np.float16]:
        """Features of each frame, (T, P / T, D)."""
        features: list[FloatArray] = []
        for chunk in in_chunks(map(_middle, frames), NUM_FRAMES):
            features += map(_pooled, self._network(np.stack(chunk)))
        return np.stack(features).astype(np.float16)


def _pooled(patches: FloatArray) -> FloatArray:
    """Means (P, D) of the patches (H, W, D) in each part of a picture; parts may share patches."""
    down, right = map(_part_means, patches.shape[:2], GRID)
    return np.asarray(right @ np.tensordot(down, patches, 1)).reshape(-1, patches.shape[-1])


@cache
def _part_means(size: int, num: int) -> FloatArray:
    """The matrix (num, size) that averages a row of patches in so many parts."""
    weights = np.zeros((num, size), np.float32)
    for part, row in enumerate(weights):
        start, end = part * size // num, -(-(part + 1) * size // num)
        row[start:end] = 1 / (end - start)
    return weights


def open_frames(path: Path, part_seconds: float | None = None) -> VideoReader:
    """Reader of the frames of which some are looked at.

    Of a recording that is judged in parts of some length only as many are read as one part needs.
    """
    needed = NUM_FRAMES / part_seconds if part_seconds else FRAMES_PER_SECOND
    return VideoReader(path, SIDE_PX, min(needed, FRAMES_PER_SECOND), min_frames=1)


def _middle(frame: FrameArray) -> FrameArray:
    """The square in the middle of a frame."""
    top, left = ((side - SIDE_PX) // 2 for side in frame.shape[:2])
    return frame[top : top + SIDE_PX, left : left + SIDE_PX]


def spread(frames: Sequence[Item], num: int) -> list[Item]:
    """So many frames from all parts of a video."""
    return [frames[int(place)] for place in (np.arange(num) + 0.5) * len(frames) / num]


def thinned(frames: Iterable[Item], num: int) -> list[Item]:
    """Frames equally far apart, at most `MOST_FRAMES` for each of `num`.

    >>> thinned(range(20), 1)
    [0, 4, 8, 12, 16]
    """
    kept: list[Item] = []
    step = 1
    for number, frame in enumerate(frames):
        if number % step:
            continue
        kept.append(frame)
        if len(kept) > MOST_FRAMES * num:
            kept, step = kept[::2], 2 * step
    return kept
