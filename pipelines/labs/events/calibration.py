"""Calibrate the confidence of a detector's events."""

from collections.abc import Sequence

import numpy as np
from sklearn.linear_model import LogisticRegression

from pipelines.labs.annotations import intervals
from pipelines.labs.events import decoding, detector
from pipelines.labs.events.training_recordings import AnnotatedRecording, with_annotated_intervals
from pipelines.labs.observations import metrics

# Number of synthetic detections that regularise Platt scaling towards its default.
NUM_PRIOR_EVENTS = 5


def observed_detections(
    events: Sequence[decoding.DetectedEvent], unobserved: intervals.Unobserved
) -> list[decoding.DetectedEvent]:
    """Clip each detection to the intervals that were annotated for its class."""
    always = [intervals.ALWAYS]
    observed = {label: intervals.without(always, spans) for label, spans in unobserved.items()}
    return [
        event._replace(start=part.start, end=part.end)
        for event in events
        for part in intervals.within([event.event], observed.get(event.label, always), True)
    ]


def fit_calibration(
    recordings: Sequence[AnnotatedRecording], detected: Sequence[Sequence[decoding.DetectedEvent]]
) -> detector.PlattScaling:
    """Calibrate event scores by logistic regression on out-of-fold detections (Platt scaling).

    `detected` must come from detectors with `DEFAULT_CALIBRATION`. The default calibration also
    acts as a prior worth `NUM_PRIOR_EVENTS` events, so that a few detections can't give extreme
    probabilities.
    """
    scores = np.linspace(0, 1, NUM_PRIOR_EVENTS)
    prior = np.array([detector.DEFAULT_CALIBRATION(score) for score in scores])
    examples: list[tuple[float, bool, float]] = []
    examples += zip(scores, [True] * NUM_PRIOR_EVENTS, prior, strict=True)
    examples += zip(scores, [False] * NUM_PRIOR_EVENTS, 1 - prior, strict=True)
    for recording, events in zip(recordings, detected, strict=True):
        (training,) = with_annotated_intervals([recording]) or [recording]
        events = observed_detections(events, training.unobserved)
        named = [event.event for event in events]
        right = {index for _, index in metrics.matches(training.events, named)}
        for index, event in enumerate(events):
            if index in right or intervals.within([event.event], training.annotated):
                examples.append(
                    (detector.DEFAULT_CALIBRATION.score(event.probability), index in right, 1.0)
                )
    scores, is_right, weights = (np.array(column) for column in zip(*examples, strict=True))
    model = LogisticRegression(alpha=0.01).fit(scores[:, None], is_right, weights)
    return detector.PlattScaling(float(model.coef_[0, 0]), float(model.intercept_[0]))
