"""From a linear classifier's decision values to probabilities, for V videos and K classes."""

from typing import TYPE_CHECKING

import numpy as np
from numpy.typing import NDArray

from pipelines.io.arrays import FloatArray

if TYPE_CHECKING:
    from sklearn.base import ClassifierMixin


def class_margins(
    svm: ClassifierMixin, features: NDArray[np.floating], num_classes: int
) -> NDArray[np.float64]:
    """Return decision values (V, K), with minus infinity for classes without training videos."""
    values = np.asarray(svm.decision_function(features))
    if values.ndim == 1:  # A binary SVM returns only the second class's value.
        values = np.stack([-values, values], axis=1)
    margins = np.full((len(features), num_classes), -np.inf)
    margins[:, svm.classes_] = values
    return margins


def as_probabilities(margins: NDArray[np.float64]) -> FloatArray:
    """Return the softmax of decision values (V, K), without calibration."""
    weights = np.exp(margins - margins.max(axis=1, keepdims=True))
    return np.asarray(weights / weights.sum(axis=1, keepdims=True), np.float32)
