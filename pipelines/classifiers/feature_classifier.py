"""What all classifiers of cached features have in common.

V videos, K classes. A classifier can be kept as plain arrays, and looks at one video at a time, so
that an answer does not depend on which other videos are asked for.
"""

import functools
import warnings
from collections import Counter
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol, Self

import numpy as np
from numpy.typing import NDArray

from pipelines.features.motion_grid import MOTION
from pipelines.io.arrays import Arrays, DoubleArray, FloatArray, IntArray

if TYPE_CHECKING:
    from sklearn.base import ClassifierMixin

# Cross-validation has so many folds where videos are not grouped by recording.
NUM_PARTS = 3


class Score(NamedTuple):
    """What a classifier makes of one video."""

    probabilities: FloatArray  # They are (K,) and sum to 1.
    embedding: FloatArray  # It has length 1, and similar videos have a large product.
    familiarity: DoubleArray | None = None  # It is (K,), see `pipelines.classifiers.familiarity`.


class Seen(NamedTuple):
    """One video's features, for a classifier that sees both."""

    motion: FloatArray  # It comes from `pipelines.features.motion_volume`.
    looks: NDArray[np.floating]  # They are (P, D), see `pipelines.features.appearance`.


class TrainingVideos(NamedTuple):
    """What a classifier learns from."""

    features: NDArray[np.floating]  # The first axis is that of the videos.
    labels: IntArray  # They lie in [0, K), and at least two differ.
    groups: Sequence[str]  # They name the recordings. A video without one has its own name.
    num_classes: int
    seed: int
    unlabelled: Sequence[FloatArray] = ()  # These are features of videos without a label.
    looks: NDArray[np.floating] | None = None  # The labelled videos have them, (V, P, D).
    # They cover the labelled videos, then the others, see `motion_match.Compared`.
    matches: FloatArray | None = None
    has_short_waves: bool = False  # Legacy (0.1): it compared them, see `motion_match`.


class TrainedClassifier(Protocol):
    """Tells videos apart by their features."""

    def score(self, features: Any, /) -> Score:  # noqa: ANN401 - an array or `Seen`
        """Look at one video."""

    def arrays(self) -> dict[str, NDArray[np.generic]]:
        """All that is needed to build it again."""


class FeatureClassifier(TrainedClassifier, Protocol):
    """One that is trained, and built again, by itself."""

    @classmethod
    def fit(cls, videos: TrainingVideos, /) -> Self:
        """Train one."""

    @classmethod
    def restore(cls, arrays: Arrays, num_classes: int, /) -> Self:
        """Build it again from its arrays."""


def class_margins(
    svm: "ClassifierMixin", features: NDArray[np.floating], num_classes: int
) -> NDArray[np.float64]:
    """Decision values (V, K); minus infinity for a class without a training video."""
    values = np.asarray(svm.decision_function(features))
    if values.ndim == 1:  # For two classes there is one value, which is that of the second.
        values = np.stack([-values, values], axis=1)
    margins = np.full((len(features), num_classes), -np.inf)
    margins[:, svm.classes_] = values
    return margins


def held_out_folds(
    labels: Sequence[object], groups: Sequence[str], most: int
) -> list[tuple[IntArray, IntArray]]:
    """Places to learn from and, of other recordings, to test; none where nothing can be held out.

    At most so many folds. Where no recording is known, neighbours are held out together: they are
    in the order of their names, and often cut from one video.
    """
    # Fewer videos are held out one by one.
    if len({*groups}) == len(groups) > NUM_PARTS * len({*labels}):
        groups = _parts(labels)
    num = min(most, max(Counter(labels).values()), len({*groups}))
    return _folds(tuple(labels), tuple(groups), num) if num > 1 else []


def _parts(labels: Sequence[object]) -> list[str]:
    """Part of each video: the first of every class lie in one, the next in another."""
    totals, before = Counter(labels), Counter[object]()
    parts = []
    for label in labels:
        parts.append(str(NUM_PARTS * before[label] // totals[label]))
        before[label] += 1
    return parts


# A training asks for the same ones again and again.
@functools.lru_cache(1)
def _folds(
    labels: tuple[object, ...], groups: tuple[str, ...], num: int
) -> list[tuple[IntArray, IntArray]]:
    from sklearn.model_selection import StratifiedGroupKFold

    folds = StratifiedGroupKFold(num, shuffle=True, random_state=0)
    # It warns of classes with fewer videos than folds, and may leave a fold empty.
    with warnings.catch_warnings(action="ignore"):
        return [fold for fold in folds.split(labels, labels, groups) if all(map(len, fold))]


def as_probabilities(margins: NDArray[np.float64]) -> FloatArray:
    """Softmax of decision values (V, K): positive, sum 1, in the margins' order, not calibrated."""
    weights = np.exp(margins - margins.max(axis=1, keepdims=True))
    return np.asarray(weights / weights.sum(axis=1, keepdims=True), np.float32)


def raised(probabilities: NDArray[np.floating], power: float) -> FloatArray:
    """Surer of the same classes with a power above 1, less sure below; they still sum to 1."""
    if power == 1:
        return np.asarray(probabilities, np.float32)
    powers = probabilities**power
    return np.asarray(powers / powers.sum(axis=-1, keepdims=True), np.float32)


def unit(vector: FloatArray) -> FloatArray:
    return np.asarray(vector / max(float(np.linalg.norm(vector)), 1e-12), np.float32)


class SureOfMotionAlone:
    """A classifier of motion; where nothing moves, a class is as likely as it is frequent.

    `class_shares` say how frequent. Legacy (0.1): its models have none.
    """

    def __init__(self, inner: TrainedClassifier, class_shares: FloatArray | None) -> None:
        self._inner, self._shares = inner, class_shares

    def score(self, volume: FloatArray) -> Score:
        score = self._inner.score(volume)
        if self._shares is None or volume[..., MOTION].any():
            return score
        return score._replace(probabilities=self._shares)

    def arrays(self) -> dict[str, np.ndarray]:
        shares = {} if self._shares is None else {"class_shares": self._shares}
        return {**self._inner.arrays(), **shares}


def class_shares(videos: TrainingVideos) -> FloatArray:
    """How frequent each class is, (K,), sum 1."""
    counts = np.bincount(videos.labels, minlength=videos.num_classes)
    return np.asarray(counts / counts.sum(), np.float32)
