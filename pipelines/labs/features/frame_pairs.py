"""Pairs of frames a fixed time apart, so that their motion does not depend on the frame rate.

Repeated frames are dropped, the pair is selected by timestamps, and its second frame is
interpolated to the exact time. The video network and the student both take such pairs.
"""

import math
from collections import deque
from collections.abc import Iterable, Iterator
from typing import NamedTuple

import cv2
import numpy as np

from pipelines.video.decoding import DeferredFrame, FrameArray, VideoReader

PAIR_RATE = 15
PAIR_SECONDS = 1 / PAIR_RATE
GREY_SIZE = (96, 128)
# After lossy compression, a repeated frame differs from its predecessor as much as a slowly moving
# one does. So it is recognised by its neighbours: it lies between two changes that are
# `REPEAT_RATIO` times as large and at most `MAX_HOLD_SECONDS` apart.
REPEAT_RATIO, MAX_HOLD_SECONDS = 3, 0.29
# Limits of the interpolation weight. The lower limit keeps the motion of a time-lapse video
# visible.
MIN_WEIGHT, MAX_WEIGHT = 0.125, 2
EPSILON_SECONDS = 1e-6


class Frame[Content](NamedTuple):
    seconds: float
    change: float  # Difference from the previous frame (see `read_frames`); infinite if none.
    content: Content


class Pair[Content](NamedTuple):
    first: Frame[Content]
    second: Frame[Content]
    weight: float  # Interpolation weight of the second frame, see `interpolated`.


def read_frames(
    reader: VideoReader, averages_noise: bool = False
) -> Iterator[Frame[DeferredFrame]]:
    """Yield each frame with the L4 norm of its difference from the previous frame.

    The fourth power lets a small moving animal outweigh sensor noise.
    """
    previous = None
    for seconds, frame in reader.deferred():
        grey = frame.grey(GREY_SIZE) if averages_noise else frame.thumbnail(GREY_SIZE)
        change = math.inf
        if previous is not None:
            change = math.sqrt(cv2.norm(np.square(cv2.absdiff(grey, previous), dtype=np.uint16)))
        yield Frame(seconds, change, frame)
        previous = grey


def without_repeats[Content](
    frames: Iterable[Frame[Content]], max_hold_seconds: float = MAX_HOLD_SECONDS
) -> Iterator[Frame[Content]]:
    """Drop the frames that repeat an earlier one, as in 10 fps video that is stored at 30.

    >>> changes = [90, 2, 0, 80, 70, 1, 60, 0, 0]
    >>> frames = [Frame(number / 30, change, number) for number, change in enumerate(changes)]
    >>> [frame.content for frame in without_repeats(frames)]
    [0, 3, 4, 6, 7, 8]
    """
    recent: deque[Frame[Content]] = deque()
    for frame in frames:
        while recent and frame.seconds - recent[0].seconds > max_hold_seconds:
            yield recent.popleft()
        num_repeats, needed_change = 0, 0.0
        for num_between, earlier in enumerate(reversed(recent)):
            if frame.change <= needed_change:
                break
            if earlier.change > needed_change:
                num_repeats = num_between
            needed_change = max(needed_change, REPEAT_RATIO * earlier.change)
        for _ in range(num_repeats):
            recent.pop()
        recent.append(frame)
    yield from recent


def pairs_at[Content](
    frames: Iterable[Frame[Content]], starts: Iterable[float], gap_seconds: float = PAIR_SECONDS
) -> Iterator[Pair[Content]]:
    """Pair the frame shown at each ascending time with the one nearest to `gap_seconds` after it.

    The weight scales the frames' difference to that of `gap_seconds`: it is 0.5 if they are twice
    as far apart, and above 1, which extrapolates, if they are closer. It is clipped to
    [`MIN_WEIGHT`, `MAX_WEIGHT`]. The last frame is paired with itself.
    """
    upcoming = without_repeats(frames)
    window: deque[Frame[Content]] = deque()
    for start in starts:
        while len(window) < 2 or window[-1].seconds < start + gap_seconds:
            if (frame := next(upcoming, None)) is None:
                break
            window.append(frame)
            if frame.seconds <= start:  # Free the memory of earlier frames.
                window = deque([frame])
        while len(window) > 1 and window[1].seconds <= start + EPSILON_SECONDS:
            window.popleft()
        if not window:
            return
        first, *later = window
        errors = [abs(candidate.seconds - first.seconds - gap_seconds) for candidate in later]
        second = later[errors.index(min(errors))] if later else first
        # Limiting the divisor also avoids a division by zero at the last frame.
        weight = gap_seconds / max(second.seconds - first.seconds, gap_seconds / MAX_WEIGHT)
        yield Pair(first, second, max(weight, MIN_WEIGHT))


def interpolated(first: FrameArray, second: FrameArray, weight: float) -> FrameArray:
    """Return first + weight * (second - first), rounded and clipped to uint8."""
    return np.asarray(cv2.addWeighted(first, 1 - weight, second, weight, 0), np.uint8)
