"""Novelty detection: reject videos that belong to none of the training classes.

"Familiarity" is a negated novelty score: a per-class score before the softmax, summed over an
ensemble's classifiers. A video is rejected if its maximum is below a threshold (max-logit rule).
Videos of an out-of-distribution scene score minus infinity.

Shapes: V videos, K classes, D appearance features.
"""

from collections.abc import Iterable
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from pipelines.io.arrays import DoubleArray, FloatArray, IntArray, unit

# Target false rejection rate for videos of known classes.
MAX_REJECTED = 0.05
# If the threshold rejects at least this fraction of the videos of held-out classes, it is lowered
# to halfway between known and novel videos, which reduces false rejections.
NOVEL_RECALL = 0.95
# With fewer held-out videos, no novelty threshold is set.
MIN_VIDEOS = 10
# Maximum number of leave-one-class-out folds.
MAX_CLASS_FOLDS = 10
# Margin that keeps rounding differences between CPUs from moving a video across the threshold.
MARGIN = 1e-3
# A scene is novel if its mean DINOv2 features have a cosine similarity below this to every training
# video. The limit is fixed so that known behaviour at a new location is accepted.
MIN_SCENE_COSINE = 0.4
# `MIN_SCENE_COSINE` is lowered if it would reject more than this fraction of the training videos.
MAX_REJECTED_BY_SCENE = 0.01


class Scenes(NamedTuple):
    """Nearest-neighbour detector of out-of-distribution scenes, on appearance features."""

    vectors: FloatArray  # L2-normalised mean features of the training videos, (V, D).
    least_cosine: DoubleArray  # Similarity threshold, (1,).

    @classmethod
    def fit(cls, features: FloatArray, recordings: NDArray[np.str_]) -> Scenes:
        """Fit to mean features (V, D); neighbours from the same recording are ignored."""
        vectors = np.stack([*map(unit, features)])
        nearest = np.where(recordings[:, None] == recordings, -1, vectors @ vectors.T).max(axis=1)
        threshold = min(MIN_SCENE_COSINE, float(np.quantile(nearest, MAX_REJECTED_BY_SCENE)))
        return cls(vectors, np.array([threshold]))

    def is_novel(self, features: FloatArray) -> bool:
        """Return whether mean features (D,) are out of distribution."""
        return bool((self.vectors @ unit(features)).max() < self.least_cosine[0])


class HeldOut(NamedTuple):
    """Out-of-fold scores, each of shape (V, K), with NaN for videos that were never held out."""

    logits: DoubleArray  # Class logits, with the video's recording held out.
    familiarity: DoubleArray  # Negated novelty scores, with the video's recording held out.
    novel_familiarity: DoubleArray  # Negated novelty scores, with the video's class held out.

    def scaled(self, factor: float) -> HeldOut:
        """Multiply all scores by an inverse temperature."""
        return HeldOut(*(factor * array for array in self))


def class_folds(labels: IntArray) -> list[tuple[IntArray, IntArray]]:
    """Return leave-one-class-out (train, test) indices; empty with fewer than three classes."""
    classes = np.unique(labels)
    held_out = classes[:: -(-len(classes) // MAX_CLASS_FOLDS)] if len(classes) > 2 else ()
    return [(np.flatnonzero(labels != c), np.flatnonzero(labels == c)) for c in held_out]


def least_familiarity(familiarity: DoubleArray, novel_parts: Iterable[DoubleArray]) -> float | None:
    """Return the rejection threshold, or None if too few videos were held out.

    `familiarity` holds out-of-fold class scores (V, K), high for known classes. `novel_parts`
    yields the scores of each leave-one-class-out fold, and is read only as far as needed.
    """
    in_distribution = _highest(familiarity)
    if len(in_distribution) < MIN_VIDEOS:
        return None
    threshold, novel = np.quantile(in_distribution, MAX_REJECTED), np.empty(0)
    for part in novel_parts:
        novel = np.r_[novel, _highest(part)]
        if (novel >= threshold).sum() >= (1 - NOVEL_RECALL) * len(familiarity) + 1:
            break
    if len(novel) >= MIN_VIDEOS:
        threshold = min(threshold, (threshold + np.quantile(novel, NOVEL_RECALL)) / 2)
    return float(threshold) - MARGIN


def _highest(familiarity: DoubleArray) -> DoubleArray:
    """Return the maximum class score of each held-out video."""
    highest: DoubleArray = familiarity.max(axis=1)
    return highest[~np.isnan(highest)]
