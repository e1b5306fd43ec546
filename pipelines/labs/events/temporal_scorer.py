"""Step scores from temporal convolutional networks, which help on large training sets.

The input of the networks is the leading principal components of some feature sets, or without
video the standardised keypoint features.

Shapes: T steps, K classes, E events, C columns of a feature set, A principal components.
"""

from collections.abc import Sequence
from typing import NamedTuple, Self

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from pipelines.features.descriptors.motion_windows import BLOCK_STEPS
from pipelines.io.arrays import Arrays, FloatArray, IntArray, below
from pipelines.labs.events import tcn
from pipelines.labs.events.feature_sets import FEATURE_SETS, MOTION, FeatureSet
from pipelines.labs.events.kernel_ridge import column_scale
from pipelines.labs.events.viterbi import Run
from pipelines.labs.features.step_features import StepFeatures, absent_steps


class Projection(NamedTuple):
    feature_set: FeatureSet
    mean: FloatArray  # (C,).
    axes: FloatArray  # (C, A).

    @classmethod
    def fit(cls, feature_set: FeatureSet, sample: StepFeatures) -> Self:
        """Fit PCA, and divide each component by the square root of its standard deviation."""
        columns = _columns(feature_set, sample)
        mean, scale = columns.mean(axis=0), column_scale(columns, feature_set.is_standardised)
        scaled = (columns - mean) * scale
        variances, axes = np.linalg.eigh((scaled.T @ scaled).astype(np.float64) / len(scaled))
        leading = slice(-feature_set.num_components, None)
        deviations = np.sqrt(variances[leading].clip(1e-4 * variances[-1] + 1e-6))
        whitened = scale[:, None] * axes[:, leading] / np.sqrt(deviations * deviations.mean())
        return cls(feature_set, mean, np.ascontiguousarray(whitened, np.float32))

    @classmethod
    def standardising(cls, feature_set: FeatureSet, sample: StepFeatures) -> Self:
        columns = _columns(feature_set, sample)
        return cls(feature_set, columns.mean(axis=0), np.diag(column_scale(columns, True)))

    def __call__(self, features: StepFeatures) -> FloatArray:
        return np.asarray(
            (_columns(self.feature_set, features) - self.mean) @ self.axes, np.float32
        )


def _columns(feature_set: FeatureSet, features: StepFeatures) -> FloatArray:
    columns = feature_set.columns(features)
    return np.sqrt(columns) if feature_set is MOTION else columns


def temporal_inputs(projections: Sequence[Projection], features: StepFeatures) -> FloatArray:
    """Return the concatenated components of each step; 0 where the animal is not tracked."""
    blocks = np.split(features, range(BLOCK_STEPS, len(features), BLOCK_STEPS))
    inputs = np.vstack([np.hstack([project(block) for project in projections]) for block in blocks])
    return inputs * ~absent_steps(features)[:, None]


class TemporalScorer(NamedTuple):
    """An ensemble of temporal networks, and its weights among the detector's scorers."""

    projections: Sequence[Projection]
    networks: Sequence[tcn.Parameters]
    detection_weight: float = 1.0
    classification_weight: float = 1.0
    sharpening_steps: int = 0  # radius of the unsharp mask; 0 for none

    @property
    def context(self) -> int:
        return tcn.RECEPTIVE_STEPS + self.sharpening_steps

    @property
    def name(self) -> str:
        return "temporal network"

    @property
    def feature_sets(self) -> list[FeatureSet]:
        return [projection.feature_set for projection in self.projections]

    def scaled(self, factor: float) -> Self:
        return self._replace(
            detection_weight=factor * self.detection_weight,
            classification_weight=factor * self.classification_weight,
        )

    def step_scores(
        self, features: StepFeatures, steps: IntArray, by_motion: FloatArray | None = None
    ) -> FloatArray:
        """Return the class probabilities (N, K) of N > 0 sorted steps."""
        del by_motion
        first = max(0, steps[0] - self.context)
        inputs = temporal_inputs(self.projections, features[first : steps[-1] + self.context + 1])
        scores = np.mean([tcn.predict(network, inputs) for network in self.networks], axis=0)
        if self.sharpening_steps:
            scores = sharpened(scores, self.sharpening_steps)
        return scores[steps - first] * ~absent_steps(features)[steps, None]

    def event_scores(
        self, features: StepFeatures, scores: FloatArray, events: Sequence[Run]
    ) -> FloatArray:
        """Return the mean step `scores` (E, K) of each event."""
        del features
        return mean_scores(scores, events)

    def arrays(self) -> Arrays:
        arrays = {"shares": np.array([self.detection_weight, self.classification_weight])}
        if self.sharpening_steps:
            arrays["sharpening_steps"] = np.array([self.sharpening_steps])
        for feature_set, mean, axes in self.projections:
            arrays |= {f"{feature_set.name}.mean": mean, f"{feature_set.name}.axes": axes}
        return arrays | {
            f"tcn.{name}": np.stack([network[name] for network in self.networks])
            for name in self.networks[0]
        }

    @classmethod
    def restore(cls, arrays: Arrays) -> Self:
        floats = {name: array.astype(np.float32) for name, array in arrays.items()}
        projections = [
            Projection(feature_set, of_set["mean"], of_set["axes"])
            for feature_set in FEATURE_SETS
            if (of_set := below(f"{feature_set.name}.", floats))
        ]
        stacked = below("tcn.", floats)
        networks = [
            dict(zip(stacked, network, strict=True))
            for network in zip(*stacked.values(), strict=True)
        ]
        detection_weight, classification_weight = map(float, arrays["shares"])
        (sharpening_steps,) = map(int, arrays.get("sharpening_steps", (0,)))
        return cls(projections, networks, detection_weight, classification_weight, sharpening_steps)


def sharpened(scores: FloatArray, radius: int) -> FloatArray:
    """Double the difference of scores (T, K) from their moving average (unsharp masking).

    A network blurs short bouts and pauses, so it yields too few bouts even with no transition cost.
    """
    padded = np.pad(scores, ((radius, radius), (0, 0)), "edge")
    average = sliding_window_view(padded, 2 * radius + 1, axis=0).mean(axis=2)
    return np.asarray((2 * scores - average).clip(0, 1), np.float32)


def mean_scores(scores: FloatArray, events: Sequence[Run]) -> FloatArray:
    return np.stack([scores[max(0, event.first) : event.end].mean(axis=0) for event in events])
