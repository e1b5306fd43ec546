"""Compare the frames of a proposed match at a resolution that shows a small animal.

The frames are aligned in time and space, and band-pass filtered. Compression and resampling leave
errors at edges all over a frame, whereas another animal leaves a large error in one place. Of two
frames, the one with the stronger edges in that place shows something that the other lacks.
"""

from contextlib import suppress
from enum import Enum, auto
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from pipelines.io.arrays import GrayArray, IntArray
from pipelines.io.errors import UnreadableVideoError
from pipelines.video.decoding import VideoReader
from pipelines.video.thumbnails import Floats

DETAIL_PX, NUM_FRAMES = 160, 12
SHIFTS = np.linspace(-0.2, 0.2, 25)  # The error of a proposal's start, in seconds.
FINE_SIGMA_PX, COARSE_SIGMA_PX = 0.8, 4.0
# An error counts if it exceeds `MIN_ERROR` grey levels, plus a share of the edges that both frames
# have there, plus the noise. That is a multiple of the frame's 95th percentile of errors, or of the
# mean error nearby if that is less, as beside a stimulus that is out of phase.
MIN_ERROR, EDGE_SHARE, FRAME_NOISE_FACTOR, LOCAL_NOISE_FACTOR, LOCAL_PX = 5.0, 0.15, 3.0, 6.0, 31
# A frame adds detail where its edges are `EDGE_RATIO` times any within `NEARBY_PX` in the other.
EDGE_RATIO, NEARBY_PX = 2.0, 7
GROSS_ERROR = 4.0  # as a multiple of the least error that counts; compression reached 1.8
FEW_FRAMES, MOST_FRAMES = 0.25, 0.6  # as shares of the frames
# After a change of frame rate, some frames of a copy differ. But the changes in its best quarter of
# frames correlate at 0.94 or more, and those of repeated baseball pitches at 0.87 or less.
MIN_CORRELATION = 0.9


class Verdict(Enum):
    SAME = auto()  # A logo may have been added near the border.
    MOTIONLESS = auto()  # The frames are the same, but nothing moves in them.
    NEARLY_SAME = auto()  # The frames differ only briefly, or by a fixed pattern like a watermark.
    ALTERED = auto()  # The motion differs in a way that an overlay or resampling could explain.
    DIFFERENT = auto()


class Frames(NamedTuple):
    seconds: Floats  # (T,)
    pixels: GrayArray  # (T, H, W)


def read_frames(path: Path, start: float, end: float, size: tuple[int, int]) -> Frames:
    """Decode the frames between two times of a file; a single black one if it is damaged there."""
    seconds, pixels = list[float](), list[GrayArray]()
    with suppress(UnreadableVideoError), VideoReader(path, size) as reader:
        reader.start_at(max(0, start))
        for time, frame in reader.deferred():
            if seconds and time > end:
                break
            seconds.append(time)
            pixels.append(frame.grey(size))
    return Frames(np.array(seconds or [start]), np.array(pixels or [np.zeros(size, np.uint8)]))


def compare_frames(first: Frames, second: Frames, may_be_cropped: bool) -> Verdict:
    """Compare frames of one size and about the same times, of which `first` has the lower rate.

    If they `may_be_cropped`, they are first registered by ECC (Evangelidis and Psarakis, 2008).
    """
    rows = np.unique(((np.arange(NUM_FRAMES) + 0.5) * len(first.seconds) / NUM_FRAMES).astype(int))
    ours, theirs = first.pixels[rows].astype(np.float32), second.pixels.astype(np.float32)
    theirs = theirs[_counterparts(ours, first.seconds[rows], theirs, second.seconds)]
    if may_be_cropped:
        theirs = _registered(theirs, ours)
    return _judge(*(np.stack([*map(band_pass, frames)]) for frames in (ours, theirs)))


def _counterparts(ours: Floats, our_seconds: Floats, theirs: Floats, seconds: Floats) -> IntArray:
    """Return the index of each frame's counterpart: at the best shift in time, or next to it."""
    correlations = _normalised(ours) @ _normalised(theirs).T
    frames = np.arange(len(ours))
    by_shift = np.searchsorted((seconds[1:] + seconds[:-1]) / 2, our_seconds + SHIFTS[:, None])
    nearest = by_shift[correlations[frames, by_shift].sum(axis=1).argmax()]
    near = np.clip(nearest + np.array([[0], [-1], [1]]), 0, len(theirs) - 1)
    return near[correlations[frames, near].argmax(axis=0), frames]


def _normalised(frames: Floats) -> Floats:
    rows = frames.reshape(len(frames), -1) - frames.mean(axis=(1, 2))[:, None]
    return rows / (np.linalg.norm(rows, axis=1, keepdims=True) + 1e-6)


def _registered(frames: Floats, reference: Floats) -> Floats:
    warp, criteria = np.eye(2, 3, dtype=np.float32), (cv2.TERM_CRITERIA_COUNT, 5, 0)
    with suppress(cv2.error):  # Frames without texture can't be registered, and need not be.
        means = reference.mean(axis=0), frames.mean(axis=0)
        warp[:] = cv2.findTransformECC(*means, warp.copy(), cv2.MOTION_AFFINE, criteria)[1]
    # Where a warped frame has no pixels, the reference's stay.
    options = cv2.INTER_CUBIC | cv2.WARP_INVERSE_MAP, cv2.BORDER_TRANSPARENT
    pairs = zip(frames, reference.copy(), strict=True)
    return np.stack([cv2.warpAffine(a, warp, a.shape[::-1], b, *options) for a, b in pairs])


def band_pass(frame: Floats, fine_px: float = FINE_SIGMA_PX) -> Floats:
    """Return a difference of Gaussians, which removes noise and changes of illumination."""
    fine, coarse = (cv2.GaussianBlur(frame, (0, 0), px) for px in (fine_px, COARSE_SIGMA_PX))
    return fine - coarse


def _judge(ours: Floats, theirs: Floats) -> Verdict:
    theirs *= ours.std() / (theirs.std() + 1e-6)  # Re-encoding may change the range of grey levels.
    edges, errors = (_edges(ours), _edges(theirs)), abs(ours - theirs)
    noise = np.minimum(
        FRAME_NOISE_FACTOR * np.percentile(errors[:, ::2, ::2], 95, axis=(1, 2), keepdims=True),
        LOCAL_NOISE_FACTOR * np.stack([cv2.blur(frame, (LOCAL_PX, LOCAL_PX)) for frame in errors]),
    )
    tolerance = MIN_ERROR + EDGE_SHARE * np.minimum(*edges) + noise
    differs = errors > tolerance
    changes = ours - ours.mean(axis=0), theirs - theirs.mean(axis=0)
    motion_errors = abs(changes[0] - changes[1]) / tolerance
    moves = np.multiply(*changes).max() > MIN_ERROR**2
    has_gross_error = motion_errors.max() > GROSS_ERROR
    if _share_of_frames(differs) < FEW_FRAMES:
        if has_gross_error or _has_other_background(ours, theirs):
            return Verdict.NEARLY_SAME if moves else Verdict.ALTERED
        return Verdict.SAME if moves else Verdict.MOTIONLESS
    additions = [
        differs & (first > EDGE_RATIO * _dilated(second, NEARBY_PX))
        for first, second in (edges, edges[::-1])
    ]
    fewer_add, more_add = sorted(map(_share_of_frames, additions))
    correlations = (_normalised(changes[0]) * _normalised(changes[1])).sum(axis=1)
    moves_alike = np.quantile(correlations, 1 - FEW_FRAMES) >= MIN_CORRELATION
    has_overlay = fewer_add < FEW_FRAMES and more_add >= MOST_FRAMES
    if not (has_overlay or (moves_alike and fewer_add < MOST_FRAMES)):
        return Verdict.DIFFERENT
    if not moves or _share_of_frames(motion_errors > 1) >= FEW_FRAMES:
        return Verdict.ALTERED
    # A logo is near the border, and nothing else differs, such as an animal that rests at a wall.
    logo = _dilated(np.any(additions, axis=0).astype(np.float32), 2 * NEARBY_PX + 1) > 0
    logo[:, *(slice(side // 4, -side // 4) for side in logo.shape[1:])] = False
    is_explained = _share_of_frames(differs & ~logo) < FEW_FRAMES and not has_gross_error
    return Verdict.SAME if has_overlay and is_explained else Verdict.NEARLY_SAME


def _has_other_background(ours: Floats, theirs: Floats) -> bool:
    """Return whether the mean frames have different textures, whose errors would pass for noise."""
    means = ours.mean(axis=0), theirs.mean(axis=0)
    texture = max(float(np.median(abs(mean))) for mean in means)
    return float(np.median(abs(means[0] - means[1]))) > max(texture, MIN_ERROR) / 2


def _share_of_frames(mask: NDArray[np.bool]) -> float:
    return float(mask.any(axis=(1, 2)).mean())


def _edges(frames: Floats) -> Floats:
    """Return the morphological gradient."""
    return _dilated(frames, 3) + _dilated(-frames, 3)


def _dilated(frames: Floats, side_px: int) -> Floats:
    return np.stack([cv2.dilate(frame, np.ones((side_px, side_px), np.uint8)) for frame in frames])
