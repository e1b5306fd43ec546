"""Compare the frames of a proposed match at a resolution that shows a small animal.

The frames are aligned in time and space, and band-pass filtered. Compression and resampling leave
errors at edges all over a frame, whereas another animal leaves a large error in one place.

A region that differs in most frames may be an overlay, such as a caption, a logo or a clock. It is
ignored, unless the difference is mutual: each video shows something that the other lacks.
"""

from contextlib import suppress
from enum import Enum, auto
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from pipelines.io.arrays import GrayArray
from pipelines.io.errors import UnreadableVideoError
from pipelines.video.decoding import VideoReader
from pipelines.video.picture import Region
from pipelines.video.shared_footage import nearest_frames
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
# The balance of a region's difference was at most 0.25 for captions and watermarks.
OVERLAY_MARGIN_PX, MAX_OVERLAY_BALANCE = 4, 0.35
# As multiples of the least error that counts. Compression reached 1.8.
SLIGHT_ERROR, GROSS_ERROR = 1.8, 4.0
HIGH_NOISE = 3.0  # in grey levels; compression of a fine texture left 5 or more
FEW_FRAMES, MOST_FRAMES = 0.25, 0.6  # as shares of the frames
# After a change of frame rate, some frames of a copy differ. But the changes in its best quarter of
# frames correlate at 0.94 or more, and those of repeated baseball pitches at 0.87 or less.
MIN_CORRELATION = 0.9


class Verdict(Enum):
    SAME = auto()
    OVERLAID = auto()  # The frames are the same outside an overlay.
    ALTERED = auto()  # They differ in a way that resampling or a moving overlay could explain.
    DIFFERENT = auto()


class Comparison(NamedTuple):
    verdict: Verdict
    has_motion: bool
    only_lacks: bool  # The first video lacks something in most frames, and has nothing extra.
    has_same_motion: bool  # Outside any overlay, whether or not its difference is mutual.


class Frames(NamedTuple):
    seconds: Floats  # (T,)
    pixels: GrayArray  # (T, H, W)


def read_frames(
    path: Path, start: float, end: float, size: tuple[int, int], region: Region | None
) -> Frames:
    """Decode the frames between two times of a file; a single black one if it is damaged there."""
    seconds, pixels = list[float](), list[GrayArray]()
    with suppress(UnreadableVideoError), VideoReader(path, size) as reader:
        reader.crop(region).start_at(max(0, start))
        for time, frame in reader.deferred():
            if seconds and time > end:
                break
            seconds.append(time)
            pixels.append(frame.grey(size))
    return Frames(np.array(seconds or [start]), np.array(pixels or [np.zeros(size, np.uint8)]))


def compare_frames(first: Frames, second: Frames, may_be_cropped: bool) -> Comparison:
    """Compare frames of one size and about the same times.

    If they `may_be_cropped`, they are first registered by ECC (Evangelidis and Psarakis, 2008).
    """
    sparse, dense = sorted((first, second), key=lambda frames: len(frames.seconds))
    rows = np.unique(((np.arange(NUM_FRAMES) + 0.5) * len(sparse.seconds) / NUM_FRAMES).astype(int))
    sample = Frames(sparse.seconds[rows], sparse.pixels[rows])
    ours, theirs = (
        pixels.astype(np.float32) for pixels in (sample.pixels, _aligned(dense, sample))
    )
    if may_be_cropped:
        theirs = _registered(theirs, ours)
    ours, theirs = (np.stack([*map(band_pass, frames)]) for frames in (ours, theirs))
    return _judge(ours, theirs) if sparse is first else _judge(theirs, ours)


def _aligned(video: Frames, sample: Frames) -> GrayArray:
    """Return the counterpart of each sampled frame: at the best shift in time, or next to it."""
    ours, theirs = (frames.pixels[:, ::2, ::2].astype(np.float32) for frames in (sample, video))
    correlations, rows = _normalised(ours) @ _normalised(theirs).T, np.arange(len(ours))
    by_shift = nearest_frames(video.seconds, sample.seconds + SHIFTS[:, None])
    nearest = by_shift[correlations[rows, by_shift].sum(axis=1).argmax()]
    near = np.clip(nearest + np.array([[0], [-1], [1]]), 0, len(theirs) - 1)
    return video.pixels[near[correlations[rows, near].argmax(axis=0), rows]]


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


def _judge(ours: Floats, theirs: Floats) -> Comparison:
    theirs *= ours.std() / (theirs.std() + 1e-6)  # Re-encoding may change the range of grey levels.
    edges, errors = (_edges(ours), _edges(theirs)), abs(ours - theirs)
    noise = np.minimum(
        FRAME_NOISE_FACTOR * np.percentile(errors[:, ::2, ::2], 95, axis=(1, 2), keepdims=True),
        LOCAL_NOISE_FACTOR * np.stack([cv2.blur(frame, (LOCAL_PX, LOCAL_PX)) for frame in errors]),
    )
    errors /= MIN_ERROR + EDGE_SHARE * np.minimum(*edges) + noise
    differs, extra_edges = errors > 1, edges[0] - edges[1]
    is_persistent = differs.mean(axis=0, keepdims=True) >= MOST_FRAMES
    overlay = _dilated(is_persistent.astype(np.float32), 2 * OVERLAY_MARGIN_PX + 1) > 0
    # An animal in another place adds as much brightness and as many edges as it takes away.
    balance = min(_balance(values[:, overlay[0]]) for values in (ours - theirs, extra_edges))
    fewer_add, more_add = sorted(
        _share_of_frames(differs & (first > EDGE_RATIO * _dilated(second, NEARBY_PX)))
        for first, second in (edges, edges[::-1])
    )
    changes = [(frames - frames.mean(axis=0)) * ~overlay for frames in (ours, theirs)]
    correlations = (_normalised(changes[0]) * _normalised(changes[1])).sum(axis=1)
    moves_alike = np.quantile(correlations, 1 - FEW_FRAMES) >= MIN_CORRELATION
    errors *= ~overlay
    is_gross = errors.max() > GROSS_ERROR or _has_other_background(ours, theirs)
    # In clean frames, even a slight error is another animal.
    is_compression = moves_alike and errors.max() < SLIGHT_ERROR and noise.mean() > HIGH_NOISE
    if balance > MAX_OVERLAY_BALANCE or fewer_add >= MOST_FRAMES:
        verdict = Verdict.DIFFERENT
    elif _share_of_frames(errors > 1) >= FEW_FRAMES and not is_compression:
        is_one_sided = fewer_add < FEW_FRAMES and more_add >= MOST_FRAMES
        verdict = Verdict.ALTERED if moves_alike or is_one_sided else Verdict.DIFFERENT
    elif is_gross:
        verdict = Verdict.ALTERED
    else:
        verdict = Verdict.OVERLAID if overlay.any() else Verdict.SAME
    has_extra = _share_of_frames(differs & (extra_edges > MIN_ERROR)) >= FEW_FRAMES
    only_lacks = not has_extra and _share_of_frames(differs) >= MOST_FRAMES
    has_motion = np.multiply(*changes).max() > MIN_ERROR**2
    return Comparison(verdict, has_motion, only_lacks, bool(moves_alike and not is_gross))


def _balance(values: Floats) -> float:
    """Return the ratio of the energies of the positive and the negative values, from 0 to 1."""
    smaller, larger = sorted(np.square(values[mask]).sum() for mask in (values > 0, values < 0))
    return float(smaller / (larger + 1e-6))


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
