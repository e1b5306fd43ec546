"""Fit detectors with the video network: beside the other scorers, or alone as a fast model."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple, Self

import msgspec
import numpy as np
from safetensors import SafetensorError

from pipelines.io.arrays import FloatArray
from pipelines.io.errors import reading_artifact
from pipelines.labs.classifiers.fit_store import read_fit, write_fit
from pipelines.labs.events.detector import EventDetector
from pipelines.labs.events.fit_detector import Fitted
from pipelines.labs.events.model_selection import best_blend, best_smoothings
from pipelines.labs.events.novelty import training_scenes
from pipelines.labs.events.training_recordings import AnnotatedRecording
from pipelines.labs.events.training_set import TrainingSet
from pipelines.labs.events.video_scorer import VideoScorer, with_probabilities

# Number of folds whose networks a model averages, which bounds inference time. The last folds are
# used: with fewer groups than folds, their networks are trained on all recordings.
ENSEMBLE_SIZE = 4
# Candidates for the video network's weight. It is never 1: `motion ask` needs the other scorers.
WEIGHTS = (0.0, 0.25, 0.5, 0.75)
# The video network is used only if it improves F1 by MIN_GAIN / sqrt(number of events) percentage
# points, which is about one standard error.
MIN_GAIN = 30.0
# Background time counts as at least this fraction of the event time, both in the network's
# calibration and in the false positive rate by which thresholds are selected. Otherwise a few
# seconds of background would raise the threshold until uncertain events are dropped.
VIDEO_NETWORK_BACKGROUND = 1 / 3


class FoldVideoNetwork(NamedTuple):
    """The video network of one cross-validation fold: an ONNX graph as bytes, with metadata."""

    graph: bytes  # ONNX, from inputs (steps, 24, 32, 8) to probabilities (steps, classes).
    classes: Sequence[str]  # The classes of all annotated recordings, stored as JSON.
    held_out: Sequence[str]  # The recordings that were not trained on, stored as JSON.
    has_timed_pairs: bool = False  # Whether frames are paired by time, stored as JSON.

    def write(self, path: Path, stamp: Mapping[str, str]) -> None:
        texts = {name: msgspec.json.encode(getattr(self, name)).decode() for name in _METADATA}
        write_fit(path, {**stamp, **texts}, {"graph": np.frombuffer(self.graph, np.uint8)})

    @classmethod
    def read(cls, path: Path) -> Self:
        with reading_artifact(path, "train_network", SafetensorError, KeyError):
            metadata, arrays = read_fit(path)
            values = (msgspec.json.decode(metadata[name]) for name in _METADATA)
            return cls(arrays["graph"].tobytes(), *values)


_METADATA = FoldVideoNetwork._fields[1:]


def with_out_of_fold(
    recording: AnnotatedRecording, networks: Sequence[FoldVideoNetwork]
) -> AnnotatedRecording:
    """Add the video network's out-of-fold probabilities to a recording's features."""
    assert recording.video_inputs
    if graphs := [network.graph for network in networks if recording.path in network.held_out]:
        probabilities = recording.video_inputs.probabilities(graphs)
    else:  # A recording labelled only by `motion ask` answers is held out in no fold.
        probabilities = np.zeros((len(recording.features), len(networks[0].classes)), np.float32)
    return recording._replace(
        features=next(with_probabilities([recording.features], probabilities))
    )


def combined(fitted: Fitted, networks: Sequence[FoldVideoNetwork]) -> EventDetector:
    """Add the video network to a detector, unless cross-validation gives it no weight."""
    detector, training, scores = fitted
    scorer, video_scores = _scorer(training, networks)
    min_gain = MIN_GAIN / np.sqrt(sum(len(recording.events) for recording in training.recordings))
    weight, blend = best_blend(
        training, scores, video_scores, WEIGHTS, min_gain, VIDEO_NETWORK_BACKGROUND
    )
    if not weight:
        return detector
    ignores_class = detector.rescorer is not None
    smoothings, _ = best_smoothings(training, blend, ignores_class, VIDEO_NETWORK_BACKGROUND)
    return replace(
        detector,
        scorers=[other.scaled(1 - weight) for other in detector.scorers],
        temporal_network=detector.temporal_network and detector.temporal_network.scaled(1 - weight),
        video_network=scorer._replace(detection_weight=weight, classification_weight=weight),
        smoothings=smoothings,
    )


def alone(
    recordings: Sequence[AnnotatedRecording], networks: Sequence[FoldVideoNetwork]
) -> EventDetector:
    """Fit the fast model: a detector with the video network as its only scorer."""
    training = TrainingSet(recordings, seed=0)
    scorer, scores = _scorer(training, networks)
    return EventDetector(
        training.classes,
        training.tiers,
        [],
        best_smoothings(training, scores, min_background=VIDEO_NETWORK_BACKGROUND)[0],
        step_settings=recordings[0].step_settings,
        scenes=training_scenes([recording.features for recording in training.recordings]),
        video_network=scorer,
    )


def _scorer(
    training: TrainingSet, networks: Sequence[FoldVideoNetwork]
) -> tuple[VideoScorer, dict[int, FloatArray]]:
    """Return a `VideoScorer` for the classes of `training`, and its out-of-fold step scores."""
    outputs = [networks[0].classes.index(name) for name in training.classes]
    graphs = [network.graph for network in networks[-ENSEMBLE_SIZE:]]
    scorer = VideoScorer(graphs, outputs, networks[0].has_timed_pairs)
    return scorer, {
        number: scorer.step_scores(recording.features, np.arange(len(recording.features)))
        for number, recording in enumerate(training.recordings)
    }
