"""How much a moment, or a whole event, looks like those of each class.

Kernel ridge regression on the features of one view. Far from all that it has learned from, every
score is 0: anything unlike the training events is left unnamed.

N known moments or events, K classes, F features, A axes.
"""

from typing import NamedTuple, Self

import numpy as np
from numpy.typing import NDArray

from pipelines.features.motion_windows import mirrored, parts_of
from pipelines.io.arrays import Arrays, FloatArray

RIDGE = 0.1
# Where much less moves than usual, the shares of a window count less.
LITTLE = 0.3
# Features are compared by their main differences alone: principal axes, found on some examples.
NUM_AXES = 70
MOST_FOR_AXES = 500


class Space(NamedTuple):
    """Where features that are alike lie near each other."""

    usual: FloatArray  # mean length of each part of the features of motion; empty for other views
    axes: FloatArray  # (F, A)
    reach: float  # squared distance at which likeness falls to a third

    @classmethod
    def of_motion(cls, features: FloatArray, sharpness: float) -> Self:
        """The space of motion (N, F), where the likeness of two usual ones is exp(-sharpness)."""
        some = features[:: -(-len(features) // MOST_FOR_AXES)]
        lengths = [np.linalg.norm(part, axis=1).mean() for part in parts_of(some)]
        usual = np.array(lengths, np.float32)
        shares = _as_shares(some, usual)
        axes = _main_axes(np.concatenate([shares, shares[:, mirrored(shares.shape[1])]]))
        return cls(usual, axes, _usual_apart(shares @ axes) / sharpness)

    @classmethod
    def of(cls, features: FloatArray, sharpness: float, is_standardised: bool) -> Self:
        """Likewise for other features; standardised ones all get about the same spread."""
        some = features[:: -(-len(features) // MOST_FOR_AXES)]
        centred, spread = some - some.mean(axis=0), some.std(axis=0)
        scale = (
            1 / (spread + 0.1 * spread.mean() + 1e-3) if is_standardised else np.ones_like(spread)
        )
        axes = np.asarray(scale[:, None] * _main_axes(centred * scale), np.float32)
        return cls(np.zeros(0, np.float32), axes, _usual_apart(centred @ axes) / sharpness)

    def place(self, features: FloatArray) -> FloatArray:
        """Places (M, A) of features (M, F)."""
        return (_as_shares(features, self.usual) if len(self.usual) else features) @ self.axes

    def likeness(self, one: FloatArray, other: FloatArray) -> FloatArray:
        """From 0 to 1, (M, N), of places."""
        # Distances are the same from any origin, and exact only near it.
        origin = 0 if len(self.usual) else other[:1]
        return np.asarray(np.exp(-_apart(one - origin, other - origin) / self.reach), np.float32)


def _main_axes(examples: FloatArray) -> FloatArray:
    squares, vectors = np.linalg.eigh(examples @ examples.T)
    num = min(NUM_AXES, *examples.shape)
    # Of few examples some axes are nothing but rounding.
    scale = np.sqrt(squares[-num:].clip(1e-6 * squares[-1] + 1e-12))
    return np.asarray(examples.T @ vectors[:, -num:] / scale, np.float32)


def _usual_apart(places: FloatArray) -> float:
    """The median squared distance; the mean where most places are one, as those of still film."""
    apart = _apart(places, places)[~np.eye(len(places), dtype=bool)]
    return max(float(np.median(apart)), 0.01 * float(apart.mean()), 1e-6) if len(apart) else 1.0


def _as_shares(features: FloatArray, usual: FloatArray) -> FloatArray:
    """Features of which each part has about length 1."""
    return np.concatenate(
        [
            part / (np.linalg.norm(part, axis=1, keepdims=True) + LITTLE * length + 1e-6)
            for part, length in zip(parts_of(features), usual, strict=True)
        ],
        axis=1,
        dtype=np.float32,
    )


def _apart(one: FloatArray, other: FloatArray) -> FloatArray:
    squares = np.square(one).sum(axis=1)[:, None] + np.square(other).sum(axis=1)
    return np.asarray((squares - 2 * one @ other.T).clip(0), np.float32)


class Regression:
    """Scores near 1 for a class, near 0 for none.

    `references` has the places (N, A) of the examples and, if these are alike, of their mirror
    images, (1 or 2, N, A).
    """

    def __init__(self, space: Space, references: FloatArray, weights: FloatArray) -> None:
        self.space, self._known, self._weights = space, references, weights

    @classmethod
    def fit(cls, space: Space, references: FloatArray, targets: FloatArray) -> Self:
        """Learn the targets (N, K) of examples; an example says nothing where it has no number."""
        square = sum(space.likeness(references[0], places) for places in references)
        square += RIDGE * np.eye(references.shape[1], dtype=np.float32)
        weights = np.zeros_like(targets)
        # Classes with the same examples are solved together, which usually means all.
        masks, mask_of = np.unique(~np.isnan(targets.T), axis=0, return_inverse=True)
        for number, mask in enumerate(masks):
            cells = np.ix_(mask, mask_of.ravel() == number)
            weights[cells] = _solve(
                square if mask.all() else square[np.ix_(mask, mask)], targets[cells]
            )
        return cls(space, references, weights)

    def scores(self, places: FloatArray) -> FloatArray:
        """Scores (M, K) of places (M, A)."""
        likeness = sum(self.space.likeness(places, references) for references in self._known)
        return np.asarray(likeness @ self._weights, np.float32)

    def scores_of(self, features: FloatArray) -> FloatArray:
        """Scores (M, K) of features (M, F)."""
        return self.scores(self.space.place(features))

    def arrays(self) -> dict[str, NDArray[np.generic]]:
        arrays = {
            "usual": self.space.usual,
            "axes": self.space.axes,
            "reach": np.array([self.space.reach]),
            "known": self._known,
            "weights": self._weights,
        }
        # safetensors writes memory as it lies, and solvers give matrices column by column.
        return {name: np.ascontiguousarray(array) for name, array in arrays.items()}

    @classmethod
    def restore(cls, arrays: Arrays) -> Self:
        usual, axes, references, weights = (
            arrays[name].astype(np.float32) for name in ("usual", "axes", "known", "weights")
        )
        return cls(Space(usual, axes, float(arrays["reach"][0])), references, weights)


def _solve(square: FloatArray, targets: FloatArray) -> FloatArray:
    # Only training needs it, and `motion predict` imports this module.
    import scipy.linalg

    try:
        return scipy.linalg.cho_solve(scipy.linalg.cho_factor(square), targets)
    except np.linalg.LinAlgError:
        # With mirror images the matrix is only nearly symmetric.
        return np.linalg.solve(square.astype(np.float64), targets).astype(np.float32)
