"""Check tracks against their video by frame differencing: boxes should be where pixels change.

Shapes: A animals, F frames.
"""

from collections.abc import Iterator, Sequence
from contextlib import closing
from itertools import chain
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np

from pipelines.io.arrays import BoolArray, FloatArray, IntArray
from pipelines.video.decoding import TimedFrame, grey
from pipelines.video.film_strip import frames_from
from pipelines.video.frame_times import FrameTimes

NUM_SAMPLES = 40
SHORT_SIDE_PX = 240
LAG_SECONDS = 0.3  # Time between the two frames that are differenced.
# Seek to each frame pair, rather than decode the whole video, if the pairs are over `SEEK_SECONDS`
# apart and a keyframe is within `MAX_KEYFRAME_SECONDS`.
SEEK_SECONDS, MAX_KEYFRAME_SECONDS = 2.0, 15.0
# Smallest pixel change that counts, in grey levels; above sensor and compression noise.
MIN_CHANGE = 12
MIN_CHANGED_PX = 6
# Skip frame pairs in which more than this share of pixels changes: camera motion or lighting.
MAX_CHANGED_SHARE = 0.3
# In body lengths: how far a box must move to count as moving, and the margin around it.
MIN_SHIFT, MARGIN = 0.1, 0.15
# With tracking jitter, `MIN_SHIFT` is raised, at most to this many body lengths.
MAX_JITTER = 0.5
# A box contains motion if its share of changed pixels is this many times the share outside all
# boxes.
MIN_CONTRAST = 2.0
MIN_JUDGED = 4
# Boxes that never move mismatch the video only if they contain motion in less than this share of
# the frames with any motion. The limit is low, since a clock or a shadow may move outside them.
MAX_RESTING_SHARE = 0.2


class Change(NamedTuple):
    frames: list[int]
    mask: BoolArray


def sample_changes(video: Path, times: FrameTimes) -> list[Change]:
    """Return masks of the changed pixels in frame pairs that are spread evenly over a video."""
    changes = []
    for pair in _frame_pairs(video, times.duration):
        first, second = (cv2.blur(grey(frame.pixels), (3, 3)).astype(np.int16) for frame in pair)
        difference = second - first
        mask = np.abs(difference - np.median(difference[::4, ::4])) >= MIN_CHANGE
        if mask.mean() <= MAX_CHANGED_SHARE:
            changes.append(Change(times.shown_at([frame.seconds for frame in pair]).tolist(), mask))
    return changes


def _frame_pairs(video: Path, duration: float) -> Iterator[tuple[TimedFrame, TimedFrame]]:
    spacing = max(duration / NUM_SAMPLES, LAG_SECONDS)
    starts = np.arange(0, duration - LAG_SECONDS, spacing).tolist()
    reached = -1.0
    for index, target in enumerate(starts):
        with closing(frames_from(video, SHORT_SIDE_PX, target, 3 / LAG_SECONDS)) as frames:
            keyframe = next(frames, None)
            if keyframe is None:
                return
            can_seek = spacing > SEEK_SECONDS and target - keyframe.seconds < MAX_KEYFRAME_SECONDS
            coming = chain([keyframe], frames)
            # Without seeking, decode all remaining frame pairs in one sequential pass.
            for start in [keyframe.seconds] if can_seek else starts[index:]:
                first = next((frame for frame in coming if frame.seconds >= start), None)
                if first and first.seconds > reached:
                    reached = first.seconds + 0.9 * LAG_SECONDS
                    if second := next((f for f in coming if f.seconds >= reached), None):
                        yield first, second
        if not can_seek:
            return


def share_on_motion(
    boxes: FloatArray,
    body_px: float,
    frame_size: IntArray,
    changes: Sequence[Change],
    counts_resting: bool = True,
) -> float | None:
    """Return the fraction of sampled boxes (A, F, 4) that contain motion; None if inconclusive.

    Only moving boxes are evaluated, since a resting animal changes no pixels. If the boxes never
    move, `counts_resting` evaluates the frames with any motion instead.
    """
    moving: list[bool] = []
    resting: list[bool] = []
    min_shift = np.clip(_estimate_jitter(boxes), MIN_SHIFT * body_px, MAX_JITTER * body_px)
    for frames, mask in changes:
        if max(frames) >= boxes.shape[1]:
            continue
        pairs = boxes[:, frames].reshape(-1, 2, 2, 2)  # animal, frame, corner, x and y
        pairs = pairs[~np.isnan(pairs).any(axis=(1, 2, 3))]
        scale = mask.shape[::-1] / frame_size
        margin = MARGIN * body_px + np.maximum(body_px / 2 - np.ptp(pairs, axis=(1, 2)), 0) / 2
        starts = np.floor((pairs.min(axis=(1, 2)) - margin) * scale).clip(0).astype(int)
        ends = np.ceil((pairs.max(axis=(1, 2)) + margin) * scale).clip(0).astype(int)
        regions = [np.s_[y1:y2, x1:x2] for (x1, y1), (x2, y2) in zip(starts, ends, strict=True)]
        is_outside = np.ones_like(mask)
        for region in regions:
            is_outside[region] = False
        background = mask[is_outside].sum() / max(1, int(is_outside.sum()))
        has_motion = [
            mask[region].sum() >= max(MIN_CHANGED_PX, MIN_CONTRAST * background * mask[region].size)
            for region in regions
        ]
        # A box moves only if both corners shift the same way; a lost keypoint shifts just one.
        shifts = pairs[:, 1] - pairs[:, 0]
        shift = np.maximum(shifts.min(axis=1), -shifts.max(axis=1)).max(axis=1)
        is_moving = shift > max(min_shift, 2 / scale.min())
        moving += np.array(has_motion, bool)[is_moving].tolist()
        if regions and mask.sum() >= MIN_CHANGED_PX:
            resting.append(any(has_motion))
    if len(moving) >= MIN_JUDGED:
        return float(np.mean(moving))
    is_clear = len(resting) >= MIN_JUDGED and np.mean(resting) < MAX_RESTING_SHARE
    return float(np.mean(resting)) if is_clear and counts_resting else None


def _estimate_jitter(boxes: FloatArray) -> float:
    """Return a shift in px that tracking noise rarely exceeds.

    Second differences cancel steady motion. For white noise, three times their median magnitude is
    3.5 standard deviations of a shift.
    """
    residuals = np.abs(np.diff(boxes, 2, axis=1))
    residuals = residuals[np.isfinite(residuals)]
    return 3 * float(np.median(residuals)) if residuals.size else 0.0
