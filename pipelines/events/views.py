"""The ways to look at a recording. Each describes moments and whole events by some numbers.

| view | tells | fails |
|---|---|---|
| motion | directions and shapes of what moves, wherever it is | on tiny or still animals |
| amounts | how much and how fast the picture changes | between equally lively classes |
| places | where it changes | with another camera |
| looks | postures and things, by DINOv2 | between classes that only move differently |

Held-out recordings decide how much each counts, see `learning`.

T steps, S columns of a summary, C of a view, F features, E events.
"""

import math
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

import numpy as np

from pipelines.annotations.intervals import Span
from pipelines.features import step_features
from pipelines.features.motion_windows import (
    BLOCK_STEPS,
    CONTEXT,
    NUM_PARTS,
    STEP_SECONDS,
    WINDOWS,
    motion_features,
    window_means,
)
from pipelines.io.arrays import FloatArray, IntArray

# The places with the most change, the second most and so on, whichever they are.
RANKS = (0, 1, 3, 7, 15, 31)
# Looks are held from the step in which they were seen, so they are so many seconds late on average.
LOOKS_DELAY = (step_features.LOOKS_STEPS - 1) / 2 * STEP_SECONDS


def _side_by_side(means: FloatArray) -> FloatArray:
    return means.reshape(len(means), -1).astype(np.float32)


class View(NamedTuple):
    name: str
    columns: Callable[[FloatArray], FloatArray]  # (T, C) of a summary (T, S)
    windows: Sequence[tuple[float, float]]  # middle and length around a moment, in seconds
    # Two usual moments, and two usual events, are alike to exp(-sharpness).
    moment_sharpness: float
    event_sharpness: float
    num_parts: int = 2  # of an event
    features: Callable[[FloatArray], FloatArray] = _side_by_side  # of the means (N, windows, C)
    is_standardised: bool = False  # whether its features have different scales

    def of_moments(self, summary: FloatArray, steps: IntArray) -> Iterator[FloatArray]:
        """Features (N, F) of some steps, which are in order, a few minutes at a time."""
        middles, lengths = np.array(self.windows).T / STEP_SECONDS
        for block in np.split(steps, np.flatnonzero(np.diff(steps // BLOCK_STEPS)) + 1):
            if len(block):
                first = max(0, block[0] - CONTEXT)
                columns = self.columns(summary[first : block[-1] + CONTEXT + 1].astype(np.float32))
                centres = (block - first + 0.5)[:, None] + middles
                starts, ends = centres - lengths / 2, centres + lengths / 2
                yield self.features(window_means(columns, starts, ends))

    def of_events(self, summary: FloatArray, spans: Sequence[Span]) -> FloatArray:
        """Features (E, F) of one or more events, from and to seconds: those of equal parts."""
        means = []
        for start, end in np.array(spans) / STEP_SECONDS:
            first = min(max(0, math.floor(start)), len(summary) - 1)
            columns = self.columns(summary[first : max(first, math.ceil(end)) + 2].astype("f4"))
            borders = np.linspace(start, end, self.num_parts + 1)[None] - first
            means.append(window_means(columns, borders[:, :-1], borders[:, 1:]))
        return self.features(np.concatenate(means))


# The numbers that are added before a logarithm are about the noise of a camera.


def _amounts(summary: FloatArray) -> FloatArray:
    ranked = -np.sort(-summary[:, step_features.PLACES], axis=1)[:, RANKS]
    speed = summary[:, :8].sum(axis=1, keepdims=True)
    return np.log(np.hstack([ranked + 0.1, summary[:, step_features.AMOUNTS] + 0.01, speed + 0.01]))


def _places(summary: FloatArray) -> FloatArray:
    return np.log(summary[:, step_features.PLACES] + 0.3)


def _looks(summary: FloatArray) -> FloatArray:
    halves = np.split(summary[:, step_features.LOOKS], 2, axis=1)
    return np.hstack(
        [half / (np.linalg.norm(half, axis=1, keepdims=True) + 1e-6) for half in halves]
    )


MOTION = View(
    "motion",
    lambda summary: summary[:, step_features.MOTION],
    WINDOWS,
    3,
    1,
    NUM_PARTS,
    motion_features,
)
AMOUNTS = View("amounts", _amounts, WINDOWS, 0.5, 0.25, is_standardised=True)
PLACES = View("places", _places, ((0, 1.0), (0, 4.2)), 1.5, 0.75)
LOOKS = View("looks", _looks, ((LOOKS_DELAY, 1.0), (LOOKS_DELAY, 3.0)), 1.0, 0.5)
VIEWS = MOTION, AMOUNTS, PLACES, LOOKS


def views_of(summary: FloatArray) -> Sequence[View]:
    """The views for which a summary has columns."""
    if summary.shape[1] <= step_features.MOTION.stop:
        return (MOTION,)
    return VIEWS if summary.shape[1] > step_features.LOOKS.start else (MOTION, AMOUNTS, PLACES)
