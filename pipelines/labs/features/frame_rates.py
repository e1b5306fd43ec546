"""Measure a video's frame rate without its repeated frames, and compare it with training videos."""

import math
from collections.abc import Iterable, Sequence
from contextlib import suppress
from itertools import takewhile
from pathlib import Path

import numpy as np

from pipelines.io.errors import UnreadableVideoError
from pipelines.labs.features.frame_pairs import PAIR_RATE, Frame, read_frames, without_repeats
from pipelines.video.decoding import VideoReader

# The lowest and highest frame rate of a model's training videos, not counting repeated frames.
RateRange = tuple[float, float]

# No warning is given within this factor of the training range: half the rate costs little accuracy.
TOLERANCE = 2.1
SAMPLE_SECONDS = 3.2
# Longest time for which a frame may be repeated; this covers rates down to 1 frame per second.
MAX_HOLD_SECONDS = 1.1
# A `Frame.change` below this may be noise, or a key frame in a still scene.
NOISE_CHANGE = 20.0


def distinct_rate(frames: Sequence[Frame[None]]) -> float:
    """Return the rate of non-repeated frames during motion; infinite for under three frames."""
    distinct = [*without_repeats(frames, MAX_HOLD_SECONDS)]
    changes = np.array([frame.change for frame in distinct])
    # Measure over two frame intervals, which averages out 3:2 pulldown and ignores single cuts.
    weights = np.minimum(changes[1:-1], changes[2:])
    weights[weights < NOISE_CHANGE] = 0
    if not weights.any():
        distinct, weights = [*frames], np.ones(len(frames[2:]))
    if not len(weights):
        return math.inf
    seconds = np.array([frame.seconds for frame in distinct])
    median = np.quantile(seconds[2:] - seconds[:-2], 0.5, weights=weights, method="inverted_cdf")
    return 2 / float(median) if median > 0 else math.inf


def rate_at(video: Path, start: float) -> float:
    """Return the `distinct_rate` of `SAMPLE_SECONDS` of a video; infinite if they can't be read."""
    with suppress(UnreadableVideoError), VideoReader(video, None) as reader:
        if start:
            reader.skip_to(start, earliest=start)
        frames = read_frames(reader, averages_noise=True)
        sample = takewhile(lambda frame: frame.seconds < start + SAMPLE_SECONDS, frames)
        return distinct_rate([Frame(seconds, change, None) for seconds, change, _ in sample])
    return math.inf


def rate_range(rates: Iterable[float]) -> RateRange | None:
    """Return the 10th and 90th percentile of the training videos' frame rates."""
    if not (measured := [*rates]):
        return None
    low, high = np.quantile(measured, [0.1, 0.9], method="nearest")
    return float(low), float(high)


def on_frame_rate(
    video: Path, rates: Sequence[float], trained: RateRange | None, is_robust: bool
) -> list[str]:
    """Warn if at least a third of a video's sampled frame `rates` are outside the `trained` range.

    `is_robust` means that the model uses at most about `PAIR_RATE` frames per second, as with timed
    pairs, so higher rates are clipped to that. If `trained` is unknown, `PAIR_RATE` is assumed.
    """
    low, high = trained or (PAIR_RATE, PAIR_RATE)
    if is_robust:
        low, high, *rates = (min(rate, PAIR_RATE) for rate in (low, high, *rates))
    unlike = sorted(rate for rate in rates if not low / TOLERANCE <= rate <= high * TOLERANCE)
    if not unlike or 3 * len(unlike) < len(rates):
        return []
    expected = " to ".join(dict.fromkeys(f"{rate:.3g}" for rate in (low, high)))
    return [
        f"{video.as_posix()} has another frame rate than the model expects: after subsampling and "
        f"without repeated frames, {unlike[len(unlike) // 2]:.3g} frames per second instead of "
        f"{'' if trained else 'the usual '}{expected}. Its results may be wrong, unless you train "
        "with videos like it"
    ]
