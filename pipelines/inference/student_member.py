"""The RGB student as a member of a model: an ONNX graph, and the frames that it takes."""

from collections.abc import Iterable
from pathlib import Path

import msgspec
import numpy as np

from pipelines.classifiers.feature_classifier import Score
from pipelines.inference.members import Member
from pipelines.io.arrays import Arrays, IntArray
from pipelines.models.onnx_runtime import open_session
from pipelines.video.decoding import FrameArray, VideoReader
from pipelines.video.frame_times import frame_times

GRAPH = "onnx"  # Name of the array with the bytes of the ONNX file.
NUM_PAIRS = 16
PAIR_RATE = 15  # The frames of a pair are about 1 / PAIR_RATE seconds apart.
# `pair_indices` in words, for the metadata of the ONNX file.
SAMPLING = (
    "For a clip of N frames: gap = max(1, min(floor(fps / pair_rate + 0.5), floor(N / 8))). For "
    "i = 0 to num_pairs - 1, take frame floor((i + 0.5) * (N - gap) / num_pairs), counted from 0, "
    "and then the frame gap later. Pass them in this order as uint8 RGB of any size, with the "
    "shape (2 * num_pairs, height, width, 3)."
)
# The graph reads only this many evenly spaced rows and columns of a frame.
GRID = (384, 512)


class StudentConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True, tag="student"):
    """An RGB student, whose preprocessing is part of its graph."""

    teacher_sha256: str  # `weights_sha256` of its target's model; empty if that is not its teacher
    weight: float = 1.0  # this member's weight in the ensemble average


def pair_indices(num_frames: int, fps: float, num_pairs: int = NUM_PAIRS) -> IntArray:
    """Return the indices of pairs of nearby frames, spread evenly over a clip.

    >>> pair_indices(62, 30.0, 3).tolist()
    [10, 12, 30, 32, 50, 52]
    """
    gap = max(1, min(int(fps / PAIR_RATE + 0.5), num_frames // 8))
    firsts = (2 * np.arange(num_pairs) + 1) * (num_frames - gap) // (2 * num_pairs)
    return np.minimum(firsts[:, None] + [0, gap], num_frames - 1).ravel()


def on_grid(frame: FrameArray) -> FrameArray:
    """Drop the pixels that the graph does not read, which saves memory and changes no result."""
    for axis, count in enumerate(GRID):
        if frame.shape[axis] > count:
            frame = frame.take((2 * np.arange(count) + 1) * frame.shape[axis] // (2 * count), axis)
    return frame


def read_pairs(path: Path, num_pairs: int = NUM_PAIRS) -> FrameArray:
    """Decode a clip's pairs of frames, (2 * num_pairs, H, W, 3)."""
    with VideoReader(path, None) as reader:
        indices = pair_indices(frame_times(path).num_frames, reader.fps, num_pairs)
        # Frames that can't be decoded make a clip shorter; the last one that was read fills in.
        numbers, order = np.unique([0, *indices], return_inverse=True)
        frames = [on_grid(frame) for frame in reader.select({*numbers.tolist()})]
    return np.stack([frames[min(index, len(frames) - 1)] for index in order[1:]])


class StudentMember(Member):
    def __init__(self, config: StudentConfig, arrays: Arrays) -> None:
        self.config, self.graph = config, arrays[GRAPH].tobytes()
        self._session = open_session(self.graph, {})

    def open(self, path: Path, part_seconds: float | None = None) -> VideoReader:
        return VideoReader(path, None)

    def to_buffered(self, frame: FrameArray) -> FrameArray:
        return on_grid(frame)

    def score(self, frames: Iterable[FrameArray], fps: float) -> Score:
        window = [*frames]
        return self._run(np.stack([window[index] for index in pair_indices(len(window), fps)]))

    def score_file(self, path: Path) -> Score:
        return self._run(read_pairs(path))

    def _run(self, frames: FrameArray) -> Score:
        return Score(*self._session.run(None, {"frames": frames}))
