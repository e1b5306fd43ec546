"""The training examples that all of a detector's scorers share.

Shapes: K classes.
"""

from collections.abc import Sequence, Sized
from itertools import chain

import numpy as np

from pipelines.io.arrays import BoolArray, FloatArray, IntArray
from pipelines.io.errors import DatasetError
from pipelines.labs.annotations.timed_events import Event, with_length
from pipelines.labs.classifiers.motion_similarity import balanced_sample
from pipelines.labs.events.feature_sets import MOTION
from pipelines.labs.events.targets import (
    event_targets,
    exclusive_tiers,
    per_step_targets,
    seconds_apart,
)
from pipelines.labs.events.training_recordings import (
    AnnotatedRecording,
    held_out_folds,
    with_annotated_intervals,
    with_points,
)
from pipelines.labs.features.step_features import field_names

# Maximum numbers of training time steps and events; more are subsampled, balanced by class.
MAX_STEPS, MAX_EVENTS = 2000, 1000
# The synthetic motionless example's target is the mean over this fraction of the stillest steps.
STILL_SHARE = 0.05
NUM_FOLDS = 5


class TrainingSet:
    """The sampled training steps and events, their targets, and the inner folds."""

    def __init__(self, recordings: Sequence[AnnotatedRecording], seed: int) -> None:
        recordings = with_annotated_intervals(with_points(recordings))
        self.recordings, self.step_seconds = recordings, recordings[0].step_settings.step_seconds
        self.uses_video = recordings[0].step_settings.uses_video
        self.classes = sorted(
            {event.label for recording in recordings for event in recording.events}
        )
        self.tiers = exclusive_tiers(recordings, self.classes)
        self.folds = held_out_folds(recordings, NUM_FOLDS)
        # Add recordings with only `motion ask` answers to the folds: hard examples help stacking.
        asked = sorted({*range(len(recordings))}.difference(*self.folds))
        groups = sorted({recordings[number].group for number in asked})
        for number in asked if self.folds else ():
            self.folds[groups.index(recordings[number].group) % len(self.folds)].append(number)
        # Per class, the typical minimum gap between point events in seconds; 0 for states.
        self.apart = np.zeros(len(self.classes))
        for tier in self.tiers:
            self.apart[tier] = seconds_apart(recordings, {self.classes[index] for index in tier})
        rng = self.rng = np.random.default_rng(seed)
        targets = self.targets = [
            per_step_targets(recording, self.classes, self.apart) for recording in recordings
        ]
        # `steps`, `events` and their targets are lists with one entry per recording.
        self.is_unobserved = [recording.unobserved_steps(self.classes) for recording in recordings]
        self.steps = _sample_steps(targets, np.concatenate(self.is_unobserved), rng)
        self.step_targets = [
            of_all[steps] for of_all, steps in zip(targets, self.steps, strict=True)
        ]
        self.still_targets = np.zeros(len(self.classes), np.float32)
        if MOTION.name in field_names(recordings[0].features):
            blocks = chain(
                *map(
                    MOTION.of_steps,
                    (recording.features for recording in recordings),
                    self.steps,
                    strict=True,
                )
            )
            amounts = np.concatenate([np.linalg.norm(motion, axis=1) for motion in blocks])
            self.still_targets = _still(amounts, np.concatenate(self.step_targets))
        self.events = _sample_events(recordings, rng)
        self.event_targets = [
            event_targets(events, self.classes, recording.unobserved)
            for events, recording in zip(self.events, recordings, strict=True)
        ]


def owners_of(parts: Sequence[Sized]) -> IntArray:
    return np.repeat(np.arange(len(parts)), [len(part) for part in parts])


def _still(amounts: FloatArray, targets: FloatArray) -> FloatArray:
    """Return the mean targets (K,) of the steps with the least motion."""
    stillest = targets[amounts <= np.quantile(amounts, STILL_SHARE)]
    return np.nansum(stillest, axis=0) / np.maximum(
        1, (~np.isnan(stillest)).sum(axis=0, dtype="f4")
    )


def _sample_steps(
    targets: Sequence[FloatArray], is_unobserved: BoolArray, rng: np.random.Generator
) -> list[IntArray]:
    """Sample each recording's training steps, balanced by class.

    Background counts as one class, and the intervals answered "no" in `motion ask` as another. A
    background step that is annotated for only some classes counts as a negative of the one with the
    fewest negatives.
    """
    owners = owners_of(targets)
    steps = np.concatenate([np.arange(len(of_recording)) for of_recording in targets])
    all_targets = np.concatenate(targets)
    annotated = np.flatnonzero(~np.isnan(all_targets).all(axis=1))
    if not len(annotated):
        raise DatasetError(
            "expected annotations within the duration of the recordings, and of their tracks if "
            "there are any; found none"
        )
    indicators = all_targets[annotated]
    kinds = np.where(np.isnan(indicators).any(axis=1), -2, -1)
    is_partial, is_positive = is_unobserved[annotated].any(axis=1), (indicators > 0).any(axis=1)
    num_negatives = np.where(indicators[is_partial] == 0, (indicators == 0).sum(axis=0), np.inf)
    kinds[is_partial] = -3 - num_negatives.argmin(axis=1)
    kinds[is_positive] = np.nan_to_num(indicators[is_positive]).argmax(axis=1)
    used = balanced_sample(annotated, kinds, MAX_STEPS, rng)
    return [steps[used[owners[used] == owner]] for owner in range(len(targets))]


def _sample_events(
    recordings: Sequence[AnnotatedRecording], rng: np.random.Generator
) -> list[list[Event]]:
    events = [
        (n, event)
        for n, recording in enumerate(recordings)
        for event in with_length(recording.events)
    ]
    _, labels = np.unique([event.label for _, event in events], return_inverse=True)
    by_recording: list[list[Event]] = [[] for _ in recordings]
    for index in balanced_sample(np.arange(len(events)), labels, MAX_EVENTS, rng):
        number, event = events[index]
        limit = recordings[number].seconds + recordings[number].step_settings.step_seconds
        by_recording[number].append(event._replace(end=min(event.end, limit)))
    return by_recording
