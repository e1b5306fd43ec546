"""Apply an event detector to a recording, block by block: score, decode and classify.

Shapes: T steps, K classes.
"""

from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING

import numpy as np

from pipelines.io.arrays import FloatArray
from pipelines.labs.events.decoding import DetectedEvent, PointDecoder, StateDecoder
from pipelines.labs.events.viterbi import Run
from pipelines.labs.features.step_features import StepFeatures

if TYPE_CHECKING:
    from pipelines.labs.events.detector import EventDetector

# A function from (start, end) in seconds to that interval's flow histograms, see `event_volumes`.
VolumeReader = Callable[[float, float], FloatArray | None]

# Weight of the motion-crop classifier in an event's class probabilities. It is scaled down if the
# motion feature set has a classification weight below `MIN_MOTION_WEIGHT`.
RESCORE_WEIGHT, MIN_MOTION_WEIGHT = 0.5, 0.5


class StreamingDetector:
    """Streaming detection in a long recording whose features arrive in blocks.

    Only the features of unfinished events are held in memory.

    Attributes:
        step_scores: The ensemble's scores (T, K) of each block so far.
    """

    def __init__(self, detector: EventDetector, volume_of: VolumeReader | None = None) -> None:
        self._detector, self._volume_of = detector, volume_of
        self._tiers = [
            PointDecoder(indices, smoothing)
            if smoothing.gap
            else StateDecoder(indices, smoothing, detector.longest_steps)
            for indices, smoothing in zip(detector.tiers, detector.smoothings, strict=True)
        ]
        self.step_scores: list[FloatArray] = []
        # Index in the recording of the first buffered step.
        self._first = 0
        self._features: StepFeatures | None = None
        self._scores = np.zeros((len(detector.ensemble), 0, len(detector.classes)), np.float32)

    def add(self, block: StepFeatures, is_last: bool) -> list[DetectedEvent]:
        """Consume the features (T,) of the next steps; return the events that have ended."""
        features = block if self._features is None else np.concatenate([self._features, block])
        new_scores = self._score_new_steps(features, is_last)
        self.step_scores.append(new_scores)
        events: list[DetectedEvent] = []
        for tier in self._tiers:
            # Convert step indices in the recording to indices in the buffer.
            ended_runs = [
                Run(run.first - self._first, run.end - self._first, run.label)
                for run in tier.add(new_scores, is_last)
            ]
            events += tier.joined(self._classified(features, tier, ended_runs), is_last)
        self._keep_unfinished(features)
        return events

    def _score_new_steps(self, features: StepFeatures, is_last: bool) -> FloatArray:
        """Buffer each scorer's scores of the unscored steps; return their weighted sum (T, K)."""
        num_scored = self._scores.shape[1]
        # The last steps can't be scored until the features that follow them arrive.
        num_scorable = len(features) if is_last else len(features) - self._detector.context
        if num_scorable > num_scored:
            by_scorer = self._detector.scores_by_set(features, np.arange(num_scored, num_scorable))
            self._scores = np.concatenate([self._scores, by_scorer], axis=1)
        weights = [scorer.detection_weight for scorer in self._detector.ensemble]
        return weighted(self._scores[:, num_scored:], weights)

    def _keep_unfinished(self, features: StepFeatures) -> None:
        """Drop buffered steps, except those of unfinished events and the next block's context."""
        first_unfinished = min(tier.first for tier in self._tiers) - self._first
        first_context = self._scores.shape[1] - self._detector.context
        num_dropped = max(0, min(first_unfinished, first_context))
        self._first += num_dropped
        self._features, self._scores = features[num_dropped:], self._scores[:, num_dropped:]

    def _classified(
        self, features: StepFeatures, tier: StateDecoder | PointDecoder, events: Sequence[Run]
    ) -> Iterator[DetectedEvent]:
        if not events:
            return
        detector, scorers, indices = self._detector, self._detector.ensemble, tier.indices
        by_set = [
            scorer.event_scores(features, scores, events)[:, indices]
            for scorer, scores in zip(scorers, self._scores, strict=True)
        ]
        of_events = weighted(by_set, [scorer.classification_weight for scorer in scorers])
        # Down-weight the motion-crop classifier if motion features separate the classes poorly.
        rescore_weight = RESCORE_WEIGHT * min(
            1.0, scorers[0].classification_weight / MIN_MOTION_WEIGHT
        )
        rescorer = detector.rescorer if len(indices) > 1 and rescore_weight else None
        for event, scores in zip(events, of_events, strict=True):
            start, end = (
                round((self._first + step) * detector.step_settings.step_seconds, 3)
                for step in (event.first, event.end)
            )
            best = event.label if tier.smoothing.is_matched else int(scores.argmax())
            score = float(scores[best])
            volume = self._volume_of(start, end) if self._volume_of and rescorer else None
            if rescorer and volume is not None:
                both = np.stack([scores, rescorer.score(volume).probabilities[indices]]).clip(1e-6)
                shares = weighted(
                    both / both.sum(axis=1, keepdims=True), [1 - rescore_weight, rescore_weight]
                )
                best, score = int(shares.argmax()), score * float(shares.max())
            label = detector.classes[indices[best]]
            yield DetectedEvent(start, end, label, detector.calibration(score))


def weighted(scores: FloatArray | Sequence[FloatArray], shares: Sequence[float]) -> FloatArray:
    return np.tensordot(np.asarray(shares, np.float32), np.asarray(scores), 1)
