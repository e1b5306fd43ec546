"""Fit and cross-validate the temporal network, whose inputs are the step features."""

from collections.abc import Container, Sequence
from itertools import chain

import numpy as np

from pipelines.io.arrays import FloatArray, IntArray
from pipelines.labs.events import tcn
from pipelines.labs.events.feature_sets import KEYPOINTS, FeatureSet
from pipelines.labs.events.model_selection import best_blend
from pipelines.labs.events.noise_augmentation import with_wiener_filter
from pipelines.labs.events.targets import per_step_targets
from pipelines.labs.events.temporal_scorer import Projection, TemporalScorer, temporal_inputs
from pipelines.labs.events.training_recordings import held_out_folds
from pipelines.labs.events.training_set import TrainingSet
from pipelines.labs.features.step_features import StepFeatures

NUM_TEMPORAL_FOLDS = 3
# Candidates for the temporal network's weight; the kernel regressions share the rest.
TEMPORAL_WEIGHTS = (0.0, 0.5, 1.0)
# For a keypoint-only network: the maximum number of weight updates, and the radius of the unsharp
# mask on its scores. On mice, raising the updates to 1,200 gained under 0.5 points of F1.
MAX_KEYPOINT_UPDATES, SHARPENING_STEPS = 750, 10


def fit_temporal_network(
    feature_sets: Sequence[FeatureSet], training: TrainingSet, kernel_scores: dict[int, FloatArray]
) -> tuple[TemporalScorer | None, dict[int, FloatArray]]:
    """Return the temporal network, or None if it doesn't help, and blended out-of-fold scores.

    The networks of the folds stay in the ensemble, beside one that is trained on all recordings.
    """
    sample = _sample(training)
    projections = [Projection.fit(feature_set, sample) for feature_set in feature_sets]
    trainer = _Trainer(training, projections, training.targets, tcn.MAX_UPDATES)
    networks, scores = trainer.cross_validate(
        [fold for fold in training.folds if fold[0] in kernel_scores]
    )
    weight, combined = best_blend(training, kernel_scores, scores, TEMPORAL_WEIGHTS)
    if not weight:
        return None, kernel_scores
    return TemporalScorer(projections, [*networks, trainer.train(())], weight, weight), combined


def fit_keypoint_network(training: TrainingSet) -> tuple[TemporalScorer, dict[int, FloatArray]]:
    """Return the ensemble of the folds' networks on keypoints, and their out-of-fold scores."""
    standardising = Projection.standardising(KEYPOINTS, _sample(training))
    projections = [with_wiener_filter(standardising, training.recordings)]
    targets = [
        per_step_targets(recording, training.classes, training.apart, border_steps=0)
        for recording in training.recordings
    ]
    folds = held_out_folds(training.recordings, NUM_TEMPORAL_FOLDS)
    trainer = _Trainer(training, projections, targets, MAX_KEYPOINT_UPDATES)
    networks, scores = trainer.cross_validate(folds, SHARPENING_STEPS)
    return TemporalScorer(projections, networks, sharpening_steps=SHARPENING_STEPS), scores


def _sample(training: TrainingSet) -> StepFeatures:
    features = (recording.features for recording in training.recordings)
    return np.concatenate([*map(np.take, features, training.steps, strict=True)])


class _Trainer:
    def __init__(
        self,
        training: TrainingSet,
        projections: Sequence[Projection],
        targets: Sequence[FloatArray],
        max_updates: int,
    ) -> None:
        self._features = [recording.features for recording in training.recordings]
        self._copies = [recording.noisy_copies for recording in training.recordings]
        self._inputs = [temporal_inputs(projections, features) for features in self._features]
        self._projections, self._targets = projections, targets
        self._rng, self._max_updates = training.rng, max_updates

    def train(self, without: Container[int]) -> tcn.Parameters:
        used = [index for index in range(len(self._inputs)) if index not in without]
        inputs = [self._inputs[index] for index in used]
        targets = [self._targets[index] for index in used]

        def draw_version(sequence: int, steps: IntArray) -> FloatArray:
            versions = self._features[used[sequence]], *self._copies[used[sequence]]
            features = versions[self._rng.integers(len(versions))]
            return temporal_inputs(self._projections, features[steps])

        augment = draw_version if any(self._copies) else None
        return tcn.train(inputs, targets, self._rng, self._max_updates, augment)

    def cross_validate(
        self, folds: Sequence[Sequence[int]], sharpening_steps: int = 0
    ) -> tuple[list[tcn.Parameters], dict[int, FloatArray]]:
        """Merge the folds into `NUM_TEMPORAL_FOLDS`; return their networks and held-out scores."""
        networks, scores = [], {}
        for first in range(min(NUM_TEMPORAL_FOLDS, len(folds))):
            held = {*chain(*folds[first::NUM_TEMPORAL_FOLDS])}
            networks.append(self.train(held))
            scorer = TemporalScorer(
                self._projections, networks[-1:], sharpening_steps=sharpening_steps
            )
            for index in held:
                features = self._features[index]
                scores[index] = scorer.step_scores(features, np.arange(len(features)))
        return networks, scores
