"""All classifiers of cached features by name, and a baseline that takes no time.

`FEATURE_METHODS` in pipelines.settings.methods describes them for settings and pages.

V videos, K classes. A volume is `pipelines.features.motion_volume.motion_volume`'s.
"""

from collections.abc import Mapping

import numpy as np
from numpy.typing import NDArray

from pipelines.classifiers.feature_classifier import (
    FeatureClassifier,
    Score,
    SureOfMotionAlone,
    TrainedClassifier,
    TrainingVideos,
    as_probabilities,
    class_margins,
    class_shares,
    unit,
)
from pipelines.classifiers.motion_and_looks import MotionAndLooks
from pipelines.classifiers.motion_similarity import SimilarityClassifier
from pipelines.features.motion_grid import MOTION, NUM_COLUMNS, NUM_ROWS, NUM_TIMES, SHAPE
from pipelines.io.arrays import Arrays, FloatArray, IntArray
from pipelines.io.errors import DatasetError


class HistogramSvm:
    """An SVM on histograms of directions in parts of time and picture.

    Classes without a training video get probability 0.
    """

    def __init__(self, histograms: FloatArray, labels: IntArray, num_classes: int) -> None:
        from sklearn.svm import SVC

        self._histograms, self._labels, self._num_classes = histograms, labels, num_classes
        self._svm = SVC(C=100.0, decision_function_shape="ovr").fit(histograms, labels)

    @classmethod
    def fit(cls, videos: TrainingVideos) -> "HistogramSvm":
        histograms = np.stack([histogram(volume) for volume in videos.features])
        return cls(histograms, videos.labels, videos.num_classes)

    def score(self, volume: FloatArray) -> Score:
        directions = histogram(volume)
        margins = class_margins(self._svm, directions[None], self._num_classes)
        return Score(as_probabilities(margins)[0], unit(directions))

    def arrays(self) -> dict[str, NDArray[np.generic]]:
        """The training data: fitting takes milliseconds and has no randomness."""
        return {"histograms": self._histograms, "labels": self._labels}

    @classmethod
    def restore(cls, arrays: Arrays, num_classes: int) -> "HistogramSvm":
        histograms, labels = arrays["histograms"], arrays["labels"]
        return cls(histograms.astype(np.float32), labels.astype(np.int64), num_classes)


# A grid cuts time, and each side of the picture, into so many parts with a histogram each.
GRIDS = ((1, 1), (4, 1), (6, 1), (4, 2))


def histogram(volume: FloatArray) -> FloatArray:
    """Roots of each direction's share of the motion, in all parts of all grids."""
    whole, histograms = volume.reshape(-1, *SHAPE)[0], []
    for times, sides in GRIDS:
        shape = times, NUM_TIMES // times, sides, NUM_ROWS // sides, sides, NUM_COLUMNS // sides, -1
        parts = whole[..., MOTION].reshape(shape).sum(axis=(1, 3, 5))
        histograms.append(np.sqrt(parts / (parts.sum() + 1e-6)).ravel())
    return np.concatenate(histograms).astype(np.float32)


MOTION_CLASSIFIERS: Mapping[str, type[FeatureClassifier]] = {
    "motion_similarity": SimilarityClassifier,
    "motion_histogram": HistogramSvm,
}


def _probe(method: str) -> type[FeatureClassifier]:
    """The classifier of an encoder's features."""
    from pipelines.classifiers.encoder_probes import PROBES

    return PROBES[method]


def fit(method: str, videos: TrainingVideos) -> TrainedClassifier:
    """Train the classifier of a row, on motion (`motion_similarity`) or an encoder's features."""
    if (num_classes := len(set(videos.labels.tolist()))) < 2:
        raise DatasetError(
            "expected training videos of two or more classes, found "
            f"{len(videos.labels)} of {num_classes}"
        )
    if videos.looks is not None:
        return MotionAndLooks.fit(videos, videos.looks)
    if method in MOTION_CLASSIFIERS:
        return SureOfMotionAlone(MOTION_CLASSIFIERS[method].fit(videos), class_shares(videos))
    return _probe(method).fit(videos)


def restore(method: str, arrays: Arrays, num_classes: int) -> TrainedClassifier:
    """Build the classifier of a row again from its arrays."""
    if method not in MOTION_CLASSIFIERS:
        return _probe(method).restore(arrays, num_classes)
    # Legacy (0.1): its models have none.
    shares = arrays.get("class_shares")
    return SureOfMotionAlone(
        MOTION_CLASSIFIERS[method].restore(arrays, num_classes),
        None if shares is None else shares.astype(np.float32),
    )
