"""Kernel ridge regression from the features of a step or event to class scores.

The RBF kernel makes all scores decay to 0 far from the training data, so novel input is treated as
background.

Shapes: N training examples, M queries, K classes, F features, A principal components.
"""

from typing import NamedTuple, Self

import numpy as np
from numpy.typing import NDArray

from pipelines.features.descriptors.motion_windows import mirrored, parts_of
from pipelines.io.arrays import Arrays, FloatArray

RIDGE = 0.1
# Each block of motion features is divided by its L2 norm plus this fraction of its mean norm.
NORM_SOFTENING = 0.3
# Number of principal components, and the maximum number of examples used to fit them.
NUM_AXES = 70
MAX_PCA_EXAMPLES = 500


class KernelSpace(NamedTuple):
    """PCA projection with an RBF kernel."""

    block_norms: FloatArray  # Mean norm of each block of motion features; empty for other features.
    axes: FloatArray  # Principal axes, (F, A).
    reach: float  # Squared distance at which the kernel falls to 1/e.

    @classmethod
    def of_motion(cls, features: FloatArray, gamma: float) -> Self:
        """Fit on motion features (N, F); the kernel is exp(-gamma) at the median distance."""
        some = features[:: -(-len(features) // MAX_PCA_EXAMPLES)]
        lengths = [np.linalg.norm(part, axis=1).mean() for part in parts_of(some)]
        block_norms = np.array(lengths, np.float32)
        normalised = _block_normalised(some, block_norms)
        axes = _principal_axes(
            np.concatenate([normalised, normalised[:, mirrored(normalised.shape[1])]])
        )
        return cls(block_norms, axes, _median_squared_distance(normalised @ axes) / gamma)

    @classmethod
    def of(cls, features: FloatArray, gamma: float, is_standardised: bool) -> Self:
        """Fit on non-motion features (N, F), optionally scaling them to about unit variance."""
        some = features[:: -(-len(features) // MAX_PCA_EXAMPLES)]
        centred, scale = some - some.mean(axis=0), column_scale(some, is_standardised)
        axes = np.asarray(scale[:, None] * _principal_axes(centred * scale), np.float32)
        return cls(np.zeros(0, np.float32), axes, _median_squared_distance(centred @ axes) / gamma)

    def project(self, features: FloatArray) -> FloatArray:
        """Project features (M, F) to embeddings (M, A)."""
        return (
            _block_normalised(features, self.block_norms) if len(self.block_norms) else features
        ) @ self.axes

    def kernel(self, first: FloatArray, second: FloatArray) -> FloatArray:
        """Return the RBF kernel matrix (M, N) between two sets of embeddings."""
        # Shift the origin to the data, to avoid cancellation in float32 distances.
        origin = 0 if len(self.block_norms) else second[:1]
        return np.asarray(
            np.exp(-_squared_distances(first - origin, second - origin) / self.reach), np.float32
        )


def column_scale(features: FloatArray, is_standardised: bool) -> FloatArray:
    """Return factors (F,) that give about unit variance without amplifying constant columns."""
    spread = features.std(axis=0)
    scale = 1 / (spread + 0.1 * spread.mean() + 1e-3) if is_standardised else np.ones_like(spread)
    return np.asarray(scale, np.float32)


def _principal_axes(examples: FloatArray) -> FloatArray:
    squares, vectors = np.linalg.eigh(examples @ examples.T)
    num = min(NUM_AXES, *examples.shape)
    # With few examples, some eigenvalues are only rounding noise.
    scale = np.sqrt(squares[-num:].clip(1e-6 * squares[-1] + 1e-12))
    return np.asarray(examples.T @ vectors[:, -num:] / scale, np.float32)


def _median_squared_distance(embeddings: FloatArray) -> float:
    """Return the median squared distance, floored for still video, where most points coincide."""
    distances = _squared_distances(embeddings, embeddings)[~np.eye(len(embeddings), dtype=bool)]
    return (
        max(float(np.median(distances)), 0.01 * float(distances.mean()), 1e-6)
        if len(distances)
        else 1.0
    )


def _block_normalised(features: FloatArray, block_norms: FloatArray) -> FloatArray:
    return np.concatenate(
        [
            part / (np.linalg.norm(part, axis=1, keepdims=True) + NORM_SOFTENING * length + 1e-6)
            for part, length in zip(parts_of(features), block_norms, strict=True)
        ],
        axis=1,
        dtype=np.float32,
    )


def _squared_distances(first: FloatArray, second: FloatArray) -> FloatArray:
    squares = np.square(first).sum(axis=1)[:, None] + np.square(second).sum(axis=1)
    return np.asarray((squares - 2 * first @ second.T).clip(0), np.float32)


class KernelRidge:
    """Kernel ridge regression whose scores are near 1 for a class and near 0 otherwise.

    `references` are the training embeddings, (1, N, A), or (2, N, A) with their mirror images.
    """

    def __init__(self, space: KernelSpace, references: FloatArray, weights: FloatArray) -> None:
        self.space, self._references, self._weights = space, references, weights

    @classmethod
    def fit(cls, space: KernelSpace, references: FloatArray, targets: FloatArray) -> Self:
        """Fit the targets (N, K); an example is ignored for the classes in which it is NaN."""
        gram = sum(space.kernel(references[0], embeddings) for embeddings in references)
        gram += RIDGE * np.eye(references.shape[1], dtype=np.float32)
        weights = np.zeros_like(targets)
        # Solve one linear system for all classes whose targets have the same NaN pattern.
        masks, mask_of = np.unique(~np.isnan(targets.T), axis=0, return_inverse=True)
        for number, mask in enumerate(masks):
            cells = np.ix_(mask, mask_of.ravel() == number)
            weights[cells] = _solve(
                gram if mask.all() else gram[np.ix_(mask, mask)], targets[cells]
            )
        return cls(space, references, weights)

    def scores(self, embeddings: FloatArray) -> FloatArray:
        """Return the scores (M, K) of embeddings (M, A)."""
        kernel = sum(self.space.kernel(embeddings, references) for references in self._references)
        return np.asarray(kernel @ self._weights, np.float32)

    def scores_of(self, features: FloatArray) -> FloatArray:
        """Return the scores (M, K) of features (M, F)."""
        return self.scores(self.space.project(features))

    def arrays(self) -> dict[str, NDArray[np.generic]]:
        arrays = {
            "usual": self.space.block_norms,
            "axes": self.space.axes,
            "reach": np.array([self.space.reach]),
            "known": self._references,
            "weights": self._weights,
        }
        # safetensors writes the raw buffer, and the solvers return column-major matrices.
        return {name: np.ascontiguousarray(array) for name, array in arrays.items()}

    @classmethod
    def restore(cls, arrays: Arrays) -> Self:
        block_norms, axes, references, weights = (
            arrays[name].astype(np.float32) for name in ("usual", "axes", "known", "weights")
        )
        return cls(KernelSpace(block_norms, axes, float(arrays["reach"][0])), references, weights)


def _solve(gram: FloatArray, targets: FloatArray) -> FloatArray:
    # Imported lazily: only training needs SciPy.
    import scipy.linalg

    try:
        return scipy.linalg.cho_solve(scipy.linalg.cho_factor(gram), targets)
    except np.linalg.LinAlgError:
        # Cholesky can fail: mirror augmentation makes the Gram matrix slightly asymmetric.
        return np.linalg.solve(gram.astype(np.float64), targets).astype(np.float32)
