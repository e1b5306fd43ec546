"""The distilled RGB student as a model member: its ONNX graph and frame sampling."""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

import msgspec
import numpy as np

from pipelines.features.encoders.windows import Part
from pipelines.io.arrays import Arrays, IntArray
from pipelines.labs.classifiers.feature_classifier import Score
from pipelines.labs.features import frame_pairs
from pipelines.labs.features.frame_pairs import PAIR_RATE, PAIR_SECONDS, Frame, read_frames
from pipelines.labs.inference.members import Member
from pipelines.models.onnx_runtime import open_session
from pipelines.video.decoding import DeferredFrame, FrameArray, VideoReader
from pipelines.video.frame_times import frame_times

GRAPH = "onnx"  # Name of the array with the bytes of the ONNX file.
NUM_PAIRS = 16
# Descriptions of how `timed_pairs` and `pair_indices` sample frames, for the ONNX file's metadata.
_INPUT = (
    "Pass them in this order as uint8 RGB of any size, with the shape (2 * num_pairs, height, "
    "width, 3)."
)
TIMED_SAMPLING = (
    "Drop frames that repeat the previous one. For a clip of D seconds: gap = min(1 / pair_rate, "
    "D / 8). For i = 0 to num_pairs - 1, let A be the frame shown at (i + 0.5) * (D - gap) / "
    "num_pairs seconds, and B the later frame that is nearest to gap seconds after A, or A if "
    "there is none. Take A, and then A + w * (B - A), where w = gap / (seconds from A to B), "
    f"clipped to [{frame_pairs.MIN_WEIGHT}, {frame_pairs.MAX_WEIGHT}]. {_INPUT}"
)
COUNTED_SAMPLING = (
    "For a clip of N frames: gap = max(1, min(floor(fps / pair_rate + 0.5), floor(N / 8))). For "
    "i = 0 to num_pairs - 1, take frame floor((i + 0.5) * (N - gap) / num_pairs), counted from 0, "
    f"and then the frame gap later. {_INPUT}"
)
# The ONNX graph reads only this many evenly spaced rows and columns of a frame.
GRID = (384, 512)


class StudentConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True, tag="student"):
    """An RGB student, whose preprocessing is part of its graph."""

    # Checksum of the teacher's weights; "" unless the teacher is the default model.
    teacher_sha256: str
    weight: float = 1.0  # This member's weight in the ensemble average.
    has_timed_pairs: bool = False


def _gap_seconds(clip_seconds: float) -> float:
    return min(PAIR_SECONDS, clip_seconds / 8)


def timed_pairs[Content](
    frames: Iterable[Frame[Content]],
    to_rgb: Callable[[Content], FrameArray],
    start: float,
    seconds: float,
    num_pairs: int = NUM_PAIRS,
) -> FrameArray:
    """Return frame pairs (2 * num_pairs, H, W, 3), spread evenly from `start` for `seconds`."""
    gap, images = _gap_seconds(seconds), []
    times = start + (np.arange(num_pairs) + 0.5) * (seconds - gap) / num_pairs
    for first, second, weight in frame_pairs.pairs_at(frames, times, gap):
        before, after = to_rgb(first.content), to_rgb(second.content)
        images += [before, frame_pairs.interpolated(before, after, weight)]
    return np.stack(images)


def pair_indices(num_frames: int, fps: float, num_pairs: int = NUM_PAIRS) -> IntArray:
    """Return the frame indices of evenly spread pairs, for a stored student that counts frames.

    >>> pair_indices(62, 30.0, 3).tolist()
    [10, 12, 30, 32, 50, 52]
    """
    gap = max(1, min(int(fps / PAIR_RATE + 0.5), num_frames // 8))
    firsts = (2 * np.arange(num_pairs) + 1) * (num_frames - gap) // (2 * num_pairs)
    return np.minimum(firsts[:, None] + [0, gap], num_frames - 1).ravel()


def on_grid(frame: FrameArray) -> FrameArray:
    """Drop the pixels that the student's ONNX graph does not read, to save memory."""
    for axis, count in enumerate(GRID):
        if frame.shape[axis] > count:
            frame = frame.take((2 * np.arange(count) + 1) * frame.shape[axis] // (2 * count), axis)
    return frame


def _open(path: Path, has_timed_pairs: bool, clip_seconds: float | None) -> VideoReader:
    if has_timed_pairs and clip_seconds:
        return VideoReader(path, None, target_fps=2 / _gap_seconds(clip_seconds))
    return VideoReader(path, None)


def read_pairs(path: Path, has_timed_pairs: bool, num_pairs: int = NUM_PAIRS) -> FrameArray:
    """Decode a clip's pairs of frames, (2 * num_pairs, H, W, 3)."""
    times = frame_times(path)
    with _open(path, has_timed_pairs, times.duration) as reader:

        def to_rgb(frame: DeferredFrame) -> FrameArray:
            return on_grid(reader.pixels(frame))

        frames = read_frames(reader)
        if has_timed_pairs:
            pairs = timed_pairs(frames, to_rgb, 0, times.duration, num_pairs)
            deque(frames, maxlen=0)  # Read to the end, so that a truncated video raises its error.
        else:
            indices = pair_indices(times.num_frames, reader.fps, num_pairs)
            numbers, order = np.unique([0, *indices], return_inverse=True)
            images = [to_rgb(one.content) for one in frames if one.content.number in numbers]
            # If the last frames can't be decoded, repeat the last one that could.
            pairs = np.stack([images[min(index, len(images) - 1)] for index in order[1:]])
    return pairs


class StudentMember(Member):
    uses_onnx, can_seek = True, False

    def __init__(self, config: StudentConfig, arrays: Arrays) -> None:
        self.config, self.graph = config, arrays[GRAPH].tobytes()
        self._session = open_session(self.graph, {})

    def open(self, path: Path, part_seconds: float | None = None) -> VideoReader:
        return _open(path, self.config.has_timed_pairs, part_seconds)

    def stream(
        self, reader: VideoReader, seconds: float
    ) -> Iterator[tuple[float, Frame[FrameArray]]]:
        for time, change, frame in read_frames(reader):
            yield time, Frame(time, change, on_grid(reader.pixels(frame)))

    def score(self, frames: Iterable[FrameArray], fps: float) -> Score:
        window = [*frames]
        return self._run(np.stack([window[index] for index in pair_indices(len(window), fps)]))

    def score_part(self, part: Part) -> Score:
        if not self.config.has_timed_pairs:
            return self.score([frame.content for frame in part.frames], part.fps)
        start, end = part.window.shown_from, part.window.shown_to
        return self._run(timed_pairs(part.frames, np.asarray, start, end - start))

    def score_file(self, path: Path) -> Score:
        return self._run(read_pairs(path, self.config.has_timed_pairs))

    def _run(self, frames: FrameArray) -> Score:
        return Score(*self._session.run(None, {"frames": frames}))
