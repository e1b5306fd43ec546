"""Fit and cross-validate the temporal network, whose inputs are the step features."""

from collections.abc import Container, Sequence
from itertools import chain

import numpy as np

from pipelines.events import tcn
from pipelines.events.feature_sets import FeatureSet
from pipelines.events.model_selection import best_blend
from pipelines.events.temporal_scorer import Projection, TemporalScorer, temporal_inputs
from pipelines.events.training_set import TrainingSet
from pipelines.io.arrays import FloatArray

NUM_TEMPORAL_FOLDS = 3
# Candidates for the temporal network's weight; the kernel regressions share the rest.
TEMPORAL_WEIGHTS = (0.0, 0.5, 1.0)


def fit_temporal_network(
    feature_sets: Sequence[FeatureSet], training: TrainingSet, kernel_scores: dict[int, FloatArray]
) -> tuple[TemporalScorer | None, dict[int, FloatArray]]:
    """Return the temporal network unless it gets no weight, and the blended out-of-fold scores.

    The networks of the folds stay in the ensemble, beside one that is trained on all recordings.
    """
    per_step = [one.features for one in training.recordings]
    sample = np.concatenate([*map(np.take, per_step, training.steps)])
    projections = [Projection.fit(feature_set, sample) for feature_set in feature_sets]
    inputs = [temporal_inputs(projections, features) for features in per_step]

    def train(without: Container[int]) -> tcn.Parameters:
        used = [number for number in range(len(inputs)) if number not in without]
        targets = [training.targets[number] for number in used]
        return tcn.train([inputs[number] for number in used], targets, training.rng)

    folds = [fold for fold in training.folds if fold[0] in kernel_scores]
    networks, temporal_scores = [], {}
    for first in range(min(NUM_TEMPORAL_FOLDS, len(folds))):
        held = {*chain(*folds[first::NUM_TEMPORAL_FOLDS])}
        networks.append(train(held))
        scorer = TemporalScorer(projections, networks[-1:])
        for number in held:
            steps = np.arange(len(per_step[number]))
            temporal_scores[number] = scorer.step_scores(per_step[number], steps)

    weight, combined = best_blend(training, kernel_scores, temporal_scores, TEMPORAL_WEIGHTS)
    if not weight:
        return None, kernel_scores
    return TemporalScorer(projections, [*networks, train(())], weight, weight), combined
