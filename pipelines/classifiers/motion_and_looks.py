"""Classes of videos by how alike their motion is, and by how they look.

Two classifiers learn separately: one of motion, see `motion_similarity`, and one of what an encoder
sees in a few frames, see `looks`. An answer is the mean of their probabilities. Held-out training
videos say how sure each may be, so the one that knows less changes few answers.

V videos, K classes.
"""

import logging
from dataclasses import dataclass, replace
from typing import Any

import numpy as np
from numpy.typing import NDArray

from pipelines.classifiers.calibration import best_factor
from pipelines.classifiers.familiarity import Scenes, class_folds, least_familiarity
from pipelines.classifiers.feature_classifier import (
    Score,
    Seen,
    SureOfMotionAlone,
    TrainingVideos,
    as_probabilities,
    class_shares,
    held_out_folds,
    raised,
    unit,
)
from pipelines.classifiers.linear_probe import LinearProbe, summaries_of
from pipelines.classifiers.motion_similarity import (
    MAX_VIDEOS,
    NUM_FOLDS,
    SimilarityClassifier,
    of_every_class,
)
from pipelines.features.appearance import NUM_FRAMES
from pipelines.io.arrays import DoubleArray, FloatArray, IntArray

log = logging.getLogger(__name__)

# The logits of looks are usually multiplied by this factor: the larger, the surer they are.
USUAL_FACTOR = 0.5
# Looks count only if they are right more often than by chance, by this many standard deviations.
LEAST_DEVIATIONS = 1.0
# The mean is usually raised to this power, because it is less sure than its parts.
USUAL_POWER = 2.0


@dataclass(frozen=True)
class MotionAndLooks:
    """Two classifiers whose probabilities are averaged and raised to a power."""

    motion: SureOfMotionAlone
    looks: LinearProbe
    power: float = 1.0
    threshold: float | None = None  # It is their `least_familiarity`.
    uses_looks: bool = True  # If not, motion decides alone, and the model needs no encoder.

    @classmethod
    def fit(cls, videos: TrainingVideos, looks: NDArray[np.floating]) -> "MotionAndLooks":
        """Train both; `looks` are features (V, P, D) of the videos with a label."""
        similarity, by_motion = SimilarityClassifier.fit_and_hold_out(videos)
        motion = SureOfMotionAlone(similarity, class_shares(videos))
        summaries = summaries_of(looks, NUM_FRAMES)
        probe = LinearProbe.fit_summaries(summaries, videos.labels, videos.num_classes, NUM_FRAMES)
        folds = held_out_folds(videos.labels.tolist(), videos.groups, NUM_FOLDS)
        if by_motion is None or not folds:
            return cls(motion, probe.sharpened(USUAL_FACTOR))
        by_looks = np.full_like(by_motion.logits, np.nan)
        for train, test in folds:
            by_looks[test] = _held_out_logits(videos, summaries, train, test)
        is_tested = ~np.isnan(by_motion.logits + by_looks)[:, 0]
        labels = videos.labels[is_tested]
        logits = by_motion.logits[is_tested], by_looks[is_tested]
        if are_guesses(logits[1], labels):
            log.info("looks do no better than chance, so motion decides alone")
            return cls(motion, probe, threshold=similarity.threshold, uses_looks=False)
        looks_factor = best_factor(logits[1], labels, USUAL_FACTOR)
        mean = (as_probabilities(logits[0]) + as_probabilities(looks_factor * logits[1])) / 2
        foreign = (
            by_motion.foreign_familiarity[test]
            + looks_factor * _held_out_logits(videos, summaries, train, test)
            for train, test in class_folds(videos.labels)
        )
        return cls(
            motion,
            replace(probe.sharpened(looks_factor), scenes=_scenes(videos, summaries)),
            best_factor(np.log(mean + 1e-30, dtype=np.float64), labels, USUAL_POWER),
            least_familiarity(by_motion.familiarity + looks_factor * by_looks, foreign),
        )

    def score(self, features: Seen) -> Score:
        scores = [self.motion.score(features.motion)]
        if self.uses_looks:
            scores.append(self.looks.score(features.looks))
        mean = np.mean([score.probabilities for score in scores], axis=0)
        embedding = unit(np.concatenate([score.embedding for score in scores]))
        return Score(raised(mean, self.power), embedding)

    def arrays(self) -> dict[str, NDArray[Any]]:
        """The arrays of both classifiers; a saved model lists them as separate members."""
        arrays = {f"motion.{name}": array for name, array in self.motion.arrays().items()}
        arrays |= {f"looks.{name}": array for name, array in self.looks.arrays().items()}
        if self.threshold is not None:
            arrays["least_familiarity"] = np.array([self.threshold])
        share = 0.5 if self.uses_looks else 0.0
        return arrays | {"looks_share": np.array([share]), "power": np.array([self.power])}


def are_guesses(logits: DoubleArray, labels: IntArray) -> bool:
    """Whether the answers of logits (V, K) would be right about as often in another order."""
    if not len(labels):
        return True
    answers = logits.argmax(axis=1)
    chance = float(np.bincount(answers, minlength=logits.shape[1])[labels].mean()) / len(labels)
    deviation = np.sqrt(chance * (1 - chance) / len(labels))
    return float((answers == labels).mean()) <= chance + LEAST_DEVIATIONS * deviation + 1e-9


def _scenes(videos: TrainingVideos, summaries: FloatArray) -> Scenes:
    """The scenes of the labelled videos, or of a random part if there are very many."""
    rng = np.random.default_rng(videos.seed)
    kept = of_every_class(np.arange(len(summaries)), videos.labels, MAX_VIDEOS, rng)
    return Scenes.fit(summaries[kept, 0], np.array(videos.groups)[kept])


def _held_out_logits(
    videos: TrainingVideos, summaries: FloatArray, train: IntArray, test: IntArray
) -> DoubleArray:
    """The logits (V, K) of looks for the videos of `test`; NaN if `train` has only one class."""
    labels = videos.labels[train]
    if len({*labels}) < 2:
        return np.full((len(test), videos.num_classes), np.nan)
    probe = LinearProbe.fit_summaries(summaries[train], labels, videos.num_classes, NUM_FRAMES)
    # A class without a training video is unlikely, not impossible.
    return np.maximum([probe.logits(summary) for summary in summaries[test]], -1e3)
