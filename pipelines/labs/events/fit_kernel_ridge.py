"""Fit and cross-validate the kernel ridge regressions of one feature set.

Shapes: T steps, K classes, E events.
"""

from collections.abc import Iterable, Sequence, Sized
from itertools import chain
from typing import NamedTuple

import numpy as np

from pipelines.features.descriptors.motion_windows import mirrored
from pipelines.io.arrays import FloatArray
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.events import detector
from pipelines.labs.events.feature_sets import LOOKS, MOTION, FeatureSet
from pipelines.labs.events.kernel_ridge import KernelRidge, KernelSpace
from pipelines.labs.events.training_set import TrainingSet, owners_of
from pipelines.labs.events.viterbi import Run


class HeldOut(NamedTuple):
    """Out-of-fold scores of one feature set, by recording index."""

    steps: dict[int, FloatArray]  # Class scores (T, K) of all time steps.
    events: dict[int, FloatArray]  # Class scores (E, K) of the sampled training events.


class _Examples:
    """Training examples (steps or events) of one feature set, with targets and recording indices.

    The last example is synthetic and motionless: a new video may be perfectly still, although the
    training recordings always flicker. The appearance feature set omits this example.
    """

    def __init__(
        self,
        feature_set: FeatureSet,
        blocks: Iterable[FloatArray],
        targets: FloatArray,
        by_recording: Sequence[Sized],
        gamma: float,
    ) -> None:
        inputs = np.concatenate([*blocks])
        self._feature_set, self._inputs, self._gamma = feature_set, inputs, gamma
        self._targets, self._owners = targets, np.append(owners_of(by_recording), -1)
        self._space = KernelSpace.of_motion(inputs, gamma) if feature_set is MOTION else None
        if self._space:
            both = inputs, inputs[:, mirrored(inputs.shape[1])]
            self._inputs = np.stack([*map(self._space.project, both)])

    def can_hold_out(self, recordings: Sequence[int]) -> bool:
        return not np.isin(self._owners, [-1, *recordings]).all()

    def fit(self, is_mirrored: bool, without: Sequence[int]) -> KernelRidge:
        """Fit the regression, leaving out the recordings whose indices are in `without`."""
        used = ~np.isin(self._owners, without)
        used[-1] = self._feature_set is not LOOKS
        if self._space:
            references = self._inputs[: 1 + is_mirrored, used]
            return KernelRidge.fit(self._space, references, self._targets[used])
        # Fit PCA without the held-out recordings, so that they score as unseen recordings would.
        real = self._inputs[used & (self._owners >= 0)]
        space = KernelSpace.of(real, self._gamma, self._feature_set.is_standardised)
        return KernelRidge.fit(space, space.project(self._inputs[used])[None], self._targets[used])


class SetTrainer:
    def __init__(self, feature_set: FeatureSet, training: TrainingSet) -> None:
        self.feature_set, self._training = feature_set, training
        per_step = [recording.features for recording in training.recordings]
        still = np.zeros_like(per_step[0][:1])
        step_blocks = chain(
            *map(
                feature_set.of_steps,
                [*per_step, still],
                [*training.steps, np.arange(1)],
                strict=True,
            )
        )
        spans = [
            [
                (start / training.step_seconds, end / training.step_seconds)
                for start, end, *_ in events
            ]
            for events in training.events
        ]
        pairs = zip([*per_step, still], [*spans, [(0.0, 1.0)]], strict=True)
        event_blocks = [
            feature_set.of_events(features, of_events) for features, of_events in pairs if of_events
        ]
        of_steps, of_events = (
            np.concatenate([*targets, training.still_targets[None]])
            for targets in (training.step_targets, training.event_targets)
        )
        if feature_set is not MOTION and training.uses_video:
            # Add an all-ones target that reveals novel input, see `Scorer.step_scores`.
            of_steps = np.pad(of_steps, ((0, 0), (0, 1)), constant_values=1)
        self._examples = (
            _Examples(feature_set, step_blocks, of_steps, training.steps, feature_set.step_gamma),
            _Examples(feature_set, event_blocks, of_events, spans, feature_set.event_gamma),
        )

    def fit(
        self, is_mirrored: bool, without: Sequence[int] = ()
    ) -> tuple[KernelRidge, KernelRidge]:
        """Fit the step and event regressions; only motion features get mirror augmentation."""
        of_steps, of_events = (examples.fit(is_mirrored, without) for examples in self._examples)
        return of_steps, of_events

    def held_out(self, is_mirrored: bool = False, motion: HeldOut | None = None) -> HeldOut:
        """Return out-of-fold scores; non-motion feature sets fall back on the `motion` scores."""
        training, scores = self._training, HeldOut({}, {})
        for held in training.folds:
            if not all(examples.can_hold_out(held) for examples in self._examples):
                continue
            scorer = detector.Scorer(self.feature_set, *self.fit(is_mirrored, held))
            for number in held:
                features = training.recordings[number].features
                by_motion = motion.steps[number] if motion else None
                of_steps = scorer.step_scores(features, np.arange(len(features)), by_motion)
                scores.steps[number] = of_steps
                if runs := [
                    _in_steps(event, len(features), training.step_seconds)
                    for event in training.events[number]
                ]:
                    scores.events[number] = scorer.event_scores(features, of_steps, runs)
        return scores


def _in_steps(event: Event, num_steps: int, step_seconds: float) -> Run:
    first = min(max(0, round(event.start / step_seconds)), num_steps - 1)
    return Run(first, max(first + 1, round(min(event.end / step_seconds, num_steps))), 0)
