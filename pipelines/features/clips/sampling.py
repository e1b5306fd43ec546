"""Temporal sampling of clips: start frames and frame indices.

With stride sampling, a clip that starts at frame s has the frames s, s + stride, ... If the video
is shorter than the clip's span, the clip starts at frame 0 and loops. See `clip_frames` for the
other sampling modes.
"""

from typing import NamedTuple

import numpy as np

from pipelines.io.arrays import IntArray
from pipelines.settings.clips import Sampling

# Frame rate at which SlowFast and TAdaConv define clip lengths.
COUNTED_FPS = 30
# Keeps floor() from rounding down products that are mathematically integers.
ROUNDING = 1e-9


class ClipFrames(NamedTuple):
    """Frame offsets of a clip, relative to its start."""

    offsets: IntArray  # Shape (T,), non-decreasing.
    length: int  # Span in video frames, including those skipped by the stride.
    # Whether a clip longer than its video loops; otherwise the last frame is repeated.
    is_looping: bool

    def indices(self, start: int, video_frames: int) -> IntArray:
        """Return the frame indices (T,) of the clip that starts at `start`."""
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
    """Return a clip's frame offsets for a sampling mode; see `ClipConfig.sampling`.

    "at_30_fps" follows SlowFast (slowfast/datasets/decoder.py, get_start_end_idx and
    temporal_sampling) and TAdaConv (base_dataset.py, _interval_based_sampling), except that starts
    are integers. "segments" follows slowfast/datasets/ssv2.py, get_seq_frames: one random frame per
    segment with `rng`, else the middle one.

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
    starts, ends = edges[:-1], edges[1:]
    sampled = (starts + ends) // 2 if rng is None else rng.integers(starts, ends + 1)
    return ClipFrames(sampled, video_frames, is_looping=False)


def span(num_frames: int, stride: int) -> int:
    """Return the number of video frames from a clip's first frame to its last, inclusive."""
    return (num_frames - 1) * stride + 1


# Below, `length` is a clip's span in video frames.


def last_start(length: int, video_frames: int) -> int:
    """Return the last start frame at which a clip fits, or 0 if the video is too short."""
    return max(0, video_frames - length)


def random_starts(
    rng: np.random.Generator, num_clips: int, length: int, video_frames: int
) -> IntArray:
    """Sample independent, uniformly distributed start frames.

    MotionFit (section 3.1) does not specify how a video's clips are spaced. Only its clip-order
    loss needs consecutive clips; see `consecutive_starts`.
    """
    return rng.integers(0, last_start(length, video_frames) + 1, size=num_clips)


def tuple_span(num_clips: int, length: int, gap: int) -> int:
    """Return the span of `num_clips` consecutive clips that are `gap` frames apart."""
    return num_clips * length + (num_clips - 1) * gap


def consecutive_starts(
    rng: np.random.Generator, num_clips: int, length: int, video_frames: int, gap: int
) -> IntArray:
    """Sample the starts of consecutive clips, `gap` frames apart, at a uniform offset.

    VCOP (xudejing/video-clip-order-prediction, datasets/ucf101.py) takes 3 clips of 16 frames with
    gap 8, 64 frames in all, from videos that are long enough.
    """
    last = video_frames - tuple_span(num_clips, length, gap)
    first = int(rng.integers(0, last + 1))
    return first + (length + gap) * np.arange(num_clips, dtype=np.int64)


def uniform_starts(num_clips: int, length: int, video_frames: int) -> IntArray:
    """Return start frames of clips spread evenly over the video; a single clip is centred.

    This is VCOP's test protocol (xudejing/video-clip-order-prediction, datasets/ucf101.py) in exact
    integer arithmetic: clip centres are ``np.linspace(clip / 2, length - clip / 2, num_clips)``,
    truncated.
    """
    last = last_start(length, video_frames)
    if num_clips == 1:
        return np.array([last // 2], dtype=np.int64)
    return np.arange(num_clips, dtype=np.int64) * last // (num_clips - 1)


def dense_starts(length: int, step: int, video_frames: int) -> IntArray:
    """Return the start frames of sliding-window clips, `step` frames apart.

    If at least half a step remains uncovered, a final clip is aligned with the end of the video.
    """
    last = last_start(length, video_frames)
    starts = np.arange(0, last + 1, step, dtype=np.int64)
    uncovered = last - int(starts[-1])
    return np.append(starts, last) if uncovered and 2 * uncovered >= step else starts
