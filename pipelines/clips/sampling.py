"""Which frames form a clip: index arithmetic only.

A clip of `num_frames` frames, `stride` apart, that starts at frame s of a video of
`video_frames` frames holds the frames s, s + stride, ... In a video shorter than the clip's
span every clip starts at frame 0 and loops back to it. `clip_frames` has the other ways.
"""

from typing import NamedTuple

import numpy as np

from pipelines.io.arrays import IntArray
from pipelines.settings.clips import Sampling

# At which SlowFast and TAdaConv count the frames of a clip.
COUNTED_FPS = 30
# Keeps products of float64 that are a whole number in theory from being rounded down.
ROUNDING = 1e-9


class ClipFrames(NamedTuple):
    """The frames of a clip, counted from the one at which it starts."""

    offsets: IntArray  # (T,), not decreasing
    length: int  # frames of the video that belong to the clip, those between its own included
    # Whether a clip that is longer than its video begins again; otherwise the last frame is
    # repeated.
    is_looping: bool

    def indices(self, start: int, video_frames: int) -> IntArray:
        """Frame indices (T,) of the clip that starts at a frame."""
        positions = start + self.offsets
        return (
            positions % video_frames if self.is_looping else np.minimum(positions, video_frames - 1)
        )


def clip_frames(
    sampling: Sampling,
    num_frames: int,
    stride: int,
    video_frames: int,
    fps: float,
    rng: np.random.Generator | None = None,
) -> ClipFrames:
    """The frames of a clip of a video, see `ClipConfig.sampling`; `rng` draws those of segments.

    At 30 fps they are those of SlowFast (slowfast/datasets/decoder.py, get_start_end_idx and
    temporal_sampling) and TAdaConv (base_dataset.py, _interval_based_sampling), but for starts
    between two frames; segments are those of slowfast/datasets/ssv2.py, get_seq_frames.

    >>> clip_frames("stride", 4, 3, 5, 25.0).indices(0, 5).tolist()
    [0, 3, 1, 4]
    >>> clip_frames("at_30_fps", 8, 8, 300, 30.0).offsets.tolist()
    [0, 9, 18, 27, 36, 45, 54, 63]
    >>> clip_frames("segments", 4, 1, 9, 12.0).offsets.tolist()
    [1, 3, 5, 7]
    """
    if sampling == "stride":
        offsets = stride * np.arange(num_frames, dtype=np.int64)
        return ClipFrames(offsets, span(num_frames, stride), is_looping=True)
    if sampling == "at_30_fps":
        last = max(num_frames * stride * fps / COUNTED_FPS - 1, 0)
        offsets = np.floor(np.linspace(0, last, num_frames) + ROUNDING).astype(np.int64)
        return ClipFrames(offsets, int(last + ROUNDING) + 1, is_looping=False)
    edges = np.rint(np.arange(num_frames + 1) * (video_frames - 1) / num_frames).astype(np.int64)
    first, last_ones = edges[:-1], edges[1:]
    chosen = (first + last_ones) // 2 if rng is None else rng.integers(first, last_ones + 1)
    return ClipFrames(chosen, video_frames, is_looping=False)


def span(num_frames: int, stride: int) -> int:
    """Frames from a clip's first to its last, both counted."""
    return (num_frames - 1) * stride + 1


# Where clips begin follows from their `length` alone, the frames from the first to the last.


def last_start(length: int, video_frames: int) -> int:
    """The last frame at which a whole clip can start; 0 in a video that is too short."""
    return max(0, video_frames - length)


def random_starts(
    rng: np.random.Generator, num_clips: int, length: int, video_frames: int
) -> IntArray:
    """Independent uniform starts.

    MotionFit leaves the spacing of the clips of one video open (section 3.1); with the
    order loss off nothing ties them to each other.
    """
    return rng.integers(0, last_start(length, video_frames) + 1, size=num_clips)


def tuple_span(num_clips: int, length: int, gap: int) -> int:
    """Frames from the first to the last of `num_clips` clips in a row, `gap` frames between two."""
    return num_clips * length + (num_clips - 1) * gap


def consecutive_starts(
    rng: np.random.Generator, num_clips: int, length: int, video_frames: int, gap: int
) -> IntArray:
    """Starts of clips in a row, `gap` frames between two, the first one uniform (VCOP).

    VCOP (xudejing/video-clip-order-prediction, datasets/ucf101.py) takes 3 clips of 16 frames
    with gap 8, 64 frames in all, from videos that are long enough.
    """
    last = video_frames - tuple_span(num_clips, length, gap)
    first = int(rng.integers(0, last + 1))
    return first + (length + gap) * np.arange(num_clips, dtype=np.int64)


def uniform_starts(num_clips: int, length: int, video_frames: int) -> IntArray:
    """Evenly spaced starts from the first frame to the last possible one.

    The clips' centres are those of VCOP's test,
    ``np.linspace(clip / 2, length - clip / 2, num_clips)`` truncated (xudejing/video-clip-order-
    prediction, datasets/ucf101.py), in exact integers. A single clip is the middle one.
    """
    last = last_start(length, video_frames)
    if num_clips == 1:
        return np.array([last // 2], dtype=np.int64)
    return np.arange(num_clips, dtype=np.int64) * last // (num_clips - 1)


def dense_starts(length: int, step: int, video_frames: int) -> IntArray:
    """Starts every `step` frames; `step` equal to the length gives windows side by side.

    Where half a step or more would stay uncovered at the end, one more clip ends with the
    video.
    """
    last = last_start(length, video_frames)
    starts = np.arange(0, last + 1, step, dtype=np.int64)
    uncovered = last - int(starts[-1])
    return np.append(starts, last) if uncovered and 2 * uncovered >= step else starts
