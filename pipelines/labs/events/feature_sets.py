"""The detector's feature sets. Each describes time steps and whole events.

| name | captures | fails |
|---|---|---|
| motion | direction and shape of motion, at any position | on tiny or still animals |
| amounts | magnitude and speed of frame differences | between equally active classes |
| activity | the mean of `amounts`, which transfers to other cameras | likewise |
| places | frame differences on a spatial grid | with another camera position |
| looks | appearance (DINOv2): postures and objects | between classes that differ only in motion |
| keypoints | distances, angles and speeds of tracked keypoints | on objects that aren't tracked |

The names are stored in model files. The sets' weights are cross-validated, see `model_selection`.

Shapes: T steps, C columns of one set, F features, E events.
"""

import math
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

import numpy as np

from pipelines.features.descriptors.motion_windows import (
    BLOCK_STEPS,
    CONTEXT,
    NUM_PARTS,
    WINDOWS,
    motion_features,
    window_means,
)
from pipelines.io.arrays import FloatArray, IntArray
from pipelines.labs.annotations.intervals import Span
from pipelines.labs.features.step_features import StepFeatures, field_names

# The grid cells are sorted by frame difference, largest first, and the values at these ranks are
# used as features. Sorting makes them position-invariant.
RANKS = (0, 1, 3, 7, 15, 31)
# Mean lag of appearance features, which are computed once per second, in steps of 0.2 s.
LOOKS_DELAY = 2


def _flattened(means: FloatArray) -> FloatArray:
    return means.reshape(len(means), -1).astype(np.float32)


class FeatureSet(NamedTuple):
    name: str
    columns: Callable[[StepFeatures], FloatArray]  # Selects the columns (T, C) of steps (T,).
    windows: Sequence[tuple[float, float]]  # Pooling windows: (offset, length) in steps.
    # RBF gamma for steps and for events, in units of 1 / median squared distance.
    step_gamma: float
    event_gamma: float
    num_parts: int = 2  # Number of equal segments over which an event's features are pooled.
    # Maps the window means (N, windows, C) to feature vectors (N, F).
    features: Callable[[FloatArray], FloatArray] = _flattened
    is_standardised: bool = False  # Whether to scale the features to unit variance before PCA.
    num_components: int = 64  # Principal components used as input of the temporal network.

    def of_steps(self, per_step: StepFeatures, steps: IntArray) -> Iterator[FloatArray]:
        """Yield the features (N, F) of sorted steps, in blocks of a few minutes."""
        middles, lengths = np.array(self.windows).T
        for block in np.split(steps, np.flatnonzero(np.diff(steps // BLOCK_STEPS)) + 1):
            if len(block):
                first = max(0, block[0] - CONTEXT)
                columns = self.columns(per_step[first : block[-1] + CONTEXT + 1])
                centres = (block - first + 0.5)[:, None] + middles
                starts, ends = centres - lengths / 2, centres + lengths / 2
                yield self.features(window_means(columns, starts, ends))

    def of_events(self, per_step: StepFeatures, spans: Sequence[Span]) -> FloatArray:
        """Return the features (E, F) of intervals in steps, pooled over equal segments."""
        means = []
        for start, end in np.array(spans):
            first = min(max(0, math.floor(start)), len(per_step) - 1)
            columns = self.columns(per_step[first : max(first, math.ceil(end)) + 2])
            borders = np.linspace(start, end, self.num_parts + 1)[None] - first
            means.append(window_means(columns, borders[:, :-1], borders[:, 1:]))
        return self.features(np.concatenate(means))


# Each constant that is added before a logarithm is about the level of camera noise.


def _amounts(per_step: StepFeatures) -> FloatArray:
    ranked = -np.sort(-per_step["places"].astype("f4"), axis=1)[:, RANKS]
    speed = per_step["motion"][:, :8].astype("f4").sum(axis=1, keepdims=True)
    return np.log(np.hstack([ranked + 0.1, per_step["amounts"].astype("f4") + 0.01, speed + 0.01]))


def _activity(per_step: StepFeatures) -> FloatArray:
    return np.asarray(_amounts(per_step).mean(axis=1, keepdims=True), np.float32)


def _places(per_step: StepFeatures) -> FloatArray:
    return np.log(per_step["places"].astype("f4") + 0.3)


def _looks(per_step: StepFeatures) -> FloatArray:
    halves = np.split(per_step["looks"].astype("f4"), 2, axis=1)
    return np.hstack(
        [half / (np.linalg.norm(half, axis=1, keepdims=True) + 1e-6) for half in halves]
    )


MOTION = FeatureSet(
    "motion",
    lambda per_step: per_step["motion"].astype("f4"),
    WINDOWS,
    3,
    1,
    NUM_PARTS,
    motion_features,
)
AMOUNTS = FeatureSet(
    "amounts", _amounts, WINDOWS, 0.5, 0.25, is_standardised=True, num_components=8
)
ACTIVITY = FeatureSet("activity", _activity, ((0, 5), (0, 21)), 0.1, 0.1, is_standardised=True)
PLACES = FeatureSet("places", _places, ((0, 5), (0, 21)), 1.5, 0.75, num_components=24)
LOOKS = FeatureSet(
    "looks", _looks, ((LOOKS_DELAY, 5), (LOOKS_DELAY, 15)), 1.0, 0.5, num_components=32
)
KEYPOINTS = FeatureSet(
    "keypoints",
    lambda per_step: per_step["keypoints"].astype("f4"),
    WINDOWS,
    1.0,
    0.5,
    is_standardised=True,
)
FEATURE_SETS = MOTION, AMOUNTS, ACTIVITY, PLACES, LOOKS, KEYPOINTS


def feature_sets_of(per_step: StepFeatures) -> Sequence[FeatureSet]:
    """Return the feature sets that can be computed from the fields of `per_step`."""
    fields = {*field_names(per_step)}
    fields |= {ACTIVITY.name} if AMOUNTS.name in fields else set()
    return [feature_set for feature_set in FEATURE_SETS if feature_set.name in fields]
