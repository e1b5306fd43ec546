"""Classes of videos by how alike their motion is, learned from few labels and many videos without.

Videos are compared as in `pipelines.classifiers.motion_match`; their mirror images match, too,
where those are no other class. A regression on the similarities tells the classes apart. What it
says of videos without a label then teaches it, too.

V videos, N known ones, C similarities, K classes. A video is a volume (24, 12, 16, 16) of its
motion, or P = 2 with that of the part where most of it is, see `pipelines.classifiers.moving_part`.
"""

import itertools
import logging
from functools import partial
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from pipelines.classifiers.feature_classifier import (
    Score,
    TrainingVideos,
    calibrated,
    held_out_folds,
    unit,
)
from pipelines.classifiers.motion_grid import MOTION, SHAPE
from pipelines.classifiers.motion_match import (
    MOTION_MOVED,
    NUM_PARTS,
    Compared,
    in_parts,
    mixture,
    references_of,
    similarities,
)
from pipelines.io.arrays import Arrays, DoubleArray, FloatArray, IntArray

log = logging.getLogger(__name__)

# The regression: chosen for each training by held-out videos.
RIDGES = (0.01, 0.05, 0.2)
NUM_FOLDS = 5
# From scores to probabilities: the larger, the surer.
SHARPNESS = (1.0, 2.0, 3.0, 5.0, 8.0, 12.0, 20.0)
# Where no video can be held out, and in models of earlier versions.
USUAL_SHARPNESS = 5.0
# Times that videos without a label are given classes and teach.
NUM_ROUNDS = 3
# Of more videos with a label, and of more without one, a random part teaches.
MAX_VIDEOS = 1000
# So many of them are known later: an answer takes no longer, however many have taught.
MAX_KNOWN = 512


class Labelled(NamedTuple):
    """Labelled videos, of which some are known."""

    kernels: DoubleArray  # of all to the known ones, without and with mirroring, (2, C, V, N)
    known: IntArray  # places of those
    truth: DoubleArray  # 1 for the class of a video, (V, K)
    groups: NDArray[np.str_]  # their recordings

    def part(self, places: IntArray) -> "Labelled":
        """Some of them; `places` are sorted."""
        own = np.isin(self.known, places)
        return Labelled(
            self.kernels[:, :, places][..., own],
            np.searchsorted(places, self.known[own]),
            self.truth[places],
            self.groups[places],
        )

    def folds(self) -> list[tuple[IntArray, IntArray]]:
        """See `held_out_folds`."""
        return held_out_folds(self.truth.argmax(axis=1).tolist(), self.groups.tolist(), NUM_FOLDS)


class Choice(NamedTuple):
    """A way to compare."""

    shares: DoubleArray  # of the similarities, (C,)
    ridge: float = RIDGES[0]
    is_mirrored: bool = False
    error: float = float("inf")  # mean squared, of held-out videos


class SimilarityClassifier:
    """Ridge regression of the classes on a video's similarity to each known one.

    `volumes` are the known ones as `in_parts` gives them, (N, P, 8, 12, 16, 16), with their
    mixtures (N, P, 4), and `weights` those of each for each class, by similarity, (P C, N, K).
    """

    def __init__(
        self,
        volumes: FloatArray,
        mixtures: FloatArray,
        weights: FloatArray,
        is_mirrored: bool,
        sharpness: float,
        has_short_waves: bool = False,
    ) -> None:
        self._volumes, self._mixtures = volumes.astype(np.float16), mixtures
        self._weights, self._is_mirrored, self._sharpness = weights, is_mirrored, sharpness
        self._has_short_waves = has_short_waves
        self._known = [
            references_of(self._volumes[:, view].astype(np.float32), own, has_short_waves)
            for view, own in enumerate(mixtures.swapaxes(0, 1))
        ]

    @classmethod
    def fit(cls, videos: TrainingVideos) -> "SimilarityClassifier":
        return cls.fit_and_hold_out(videos)[0]

    @classmethod
    def fit_and_hold_out(
        cls, videos: TrainingVideos
    ) -> tuple["SimilarityClassifier", DoubleArray | None]:
        """The classifier, and what others of its kind say of labelled videos held out from them.

        Those are probabilities (V, K), with rows of NaN for videos that none was asked of. Videos
        without a label that resemble no labelled one are left out.
        """
        rng = np.random.default_rng(videos.seed)
        compared = Compared(
            [*videos.features, *videos.unlabelled], videos.matches, videos.has_short_waves
        )
        labelled = of_every_class(np.arange(len(videos.labels)), videos.labels, MAX_VIDEOS, rng)
        labels, recordings = videos.labels[labelled], np.array(videos.groups)[labelled]
        num, truth = len(labelled), np.eye(videos.num_classes)[labels]
        known = of_every_class(np.arange(num), labels, MAX_KNOWN, rng)
        # First those with a label.
        used = np.r_[labelled, len(videos.labels) + np.arange(len(videos.unlabelled))]
        near = _relevant(compared(used, labelled[known])[1, MOTION_MOVED], recordings, known)
        if len(near) - num > MAX_VIDEOS:
            near = np.r_[near[:num], rng.choice(near[num:], MAX_VIDEOS, replace=False)]
        used = used[near]
        others = rng.permutation(np.arange(num, len(used)))[: MAX_KNOWN - len(known)]
        known = np.r_[known, np.sort(others)]
        # As they are, and with mirror images.
        both = _kernel(compared(used, used[known]))
        own = known < num
        taught = Labelled(both[:, :, :num, own], known[own], truth, recordings)
        shares, ridge, is_mirrored, _ = best_choice(taught)
        scores, sharpness = held_out_scores(taught), USUAL_SHARPNESS
        if scores is not None:
            sharpness = calibrated(partial(_softmax, scores), SHARPNESS, labels)
        kernels = both[int(is_mirrored)]
        log.info(
            f"{len(used) - num} of {len(videos.unlabelled)} unlabelled videos resemble labelled "
            f"ones; similarities count {np.round(shares, 2).tolist()}; videos and their mirror "
            f"images are {'alike' if is_mirrored else 'different'}"
        )
        weights = _solve(kernels[:, :num, own], truth, np.ones(num), ridge, shares)
        for _ in range(NUM_ROUNDS if len(used) > num else 0):
            guessed = np.einsum("cvn,cnk->vk", kernels[:, num:, : weights.shape[1]], weights)
            classes = _softmax(guessed, sharpness)
            sure = np.concatenate([np.ones(num), classes.max(axis=1)])
            weights = _solve(kernels, np.concatenate([truth, classes]), sure, ridge, shares)
        volumes = compared.volumes(used[known])
        classifier = cls(
            np.stack([in_parts(np.stack(view))[0] for view in volumes], axis=1),
            np.stack([mixture(view) for view in volumes], axis=1),
            weights.astype(np.float32),
            is_mirrored,
            sharpness,
            videos.has_short_waves,
        )
        if scores is None:
            return classifier, None
        held_out = np.full((len(videos.labels), videos.num_classes), np.nan)
        held_out[labelled] = _softmax(scores, sharpness)
        return classifier, held_out

    def score(self, volume: FloatArray) -> Score:
        """See `FeatureClassifier`; the embedding is the motion in a few parts of time and place."""
        views = volume.reshape(-1, *SHAPE)
        # The moving part may be described and not compared.
        similar = [
            similarities([view], known, self._is_mirrored)
            for view, known in zip(views, self._known, strict=False)
        ]
        # Models of earlier versions have no weights for mixtures.
        kernels = _kernel(np.concatenate(similar))[: len(self._weights)]
        scores = np.einsum("cvn,cnk->vk", kernels, self._weights)
        parts = in_parts(views[:1])[0, 0, ..., MOTION]
        coarse = parts.reshape(4, 2, 4, 3, 4, 4, -1).sum(axis=(1, 3, 5))
        return Score(
            _softmax(scores, self._sharpness)[0].astype(np.float32), unit(np.sqrt(coarse).ravel())
        )

    def arrays(self) -> dict[str, NDArray[np.generic]]:
        found: dict[str, NDArray[np.generic]] = {
            "known": self._volumes,
            "mixture": self._mixtures,
            "weights": self._weights,
            "is_mirrored": np.array([self._is_mirrored]),
            "sharpness": np.array([self._sharpness]),
        }
        if not self._has_short_waves:
            found["long_waves"] = np.array([True])
        return found

    @classmethod
    def restore(cls, arrays: Arrays, num_classes: int) -> "SimilarityClassifier":
        known, weights = (arrays[name].astype(np.float32) for name in ("known", "weights"))
        # Those of earlier versions have the whole picture alone.
        known = known.reshape(len(known), -1, NUM_PARTS, *SHAPE[1:])
        mixtures = np.asarray(arrays.get("mixture", np.zeros((len(known), 4))), np.float32)
        mixtures = mixtures.reshape(*known.shape[:2], -1)
        sharpness = float(arrays.get("sharpness", np.array([USUAL_SHARPNESS]))[0])
        is_mirrored = bool(arrays["is_mirrored"][0])
        return cls(known, mixtures, weights, is_mirrored, sharpness, "long_waves" not in arrays)


def of_every_class(
    places: IntArray, labels: IntArray, most: int, rng: np.random.Generator
) -> IntArray:
    """At most so many places: the first of every class, then the second ... in random order."""
    import pandas as pd

    mixed = rng.permutation(len(places))
    turns = pd.Series(labels[mixed]).groupby(labels[mixed]).cumcount()
    return places[np.sort(mixed[np.argsort(turns, kind="stable")[:most]])]


def _relevant(similarity: FloatArray, groups: NDArray[np.str_], known: IntArray) -> IntArray:
    """Places of the labelled videos and of the others that are as near to a labelled one.

    Nearly all labelled videos (95 %) are that near to one of another recording.

    `similarity` is that of all videos, the labelled ones first, to the known ones of them, (V, N).
    """
    num = len(groups)
    least = 0.0
    if len(set(groups.tolist())) > 1:
        apart = np.where(groups[:, None] == groups[known], 0, similarity[:num])
        least = float(np.quantile(apart.max(axis=1), 0.05))
    near = similarity.max(axis=1) >= least
    near[:num] = True
    return np.flatnonzero(near)


def best_choice(videos: Labelled) -> Choice:
    """The way to compare by which videos that are held out get their classes best."""
    num = videos.kernels.shape[1]
    equal, folds = np.full(num, 1 / num), videos.folds()
    if not folds:
        return Choice(equal)
    from scipy.optimize import nnls

    found = []
    for (mirror, kernels), ridge in itertools.product(enumerate(videos.kernels), RIDGES):
        table, wanted = np.empty((*videos.truth.shape, num)), np.empty(videos.truth.shape)
        for train, test in folds:
            own, truth = np.isin(videos.known, train), videos.truth[train]
            weights = _solve(
                kernels[:, train][:, :, own], truth, np.ones(len(train)), ridge, np.ones(num)
            )
            table[test] = np.einsum("cvn,cnk->vkc", kernels[:, test][:, :, own], weights)
            wanted[test] = videos.truth[test] - truth.mean(axis=0)
        shares, error = nnls(table.reshape(-1, num), wanted.ravel())
        shares = shares / shares.sum() if shares.any() else equal
        found.append(Choice(shares, ridge, bool(mirror), float(error)))
    return min(found, key=lambda choice: choice.error)


def held_out_scores(videos: Labelled) -> DoubleArray | None:
    """Scores (V, K) by classifiers that know nothing of a video; None where none can be held out.

    Without it the way to compare is chosen, too: the best of several is right more often about the
    videos that chose it than about others.
    """
    folds = videos.folds()
    if not folds:
        return None
    found = np.empty(videos.truth.shape)
    for train, test in folds:
        taught, own = videos.part(train), np.isin(videos.known, train)
        choice = best_choice(taught)
        mirror = int(choice.is_mirrored)
        weights = _solve(
            taught.kernels[mirror], taught.truth, np.ones(len(train)), choice.ridge, choice.shares
        )
        found[test] = np.einsum("cvn,cnk->vk", videos.kernels[mirror][:, test][:, :, own], weights)
    return found


def _solve(
    kernels: DoubleArray, targets: DoubleArray, sure: DoubleArray, ridge: float, shares: DoubleArray
) -> DoubleArray:
    """Weights (C, N, K) that give the targets (V, K) by kernels (C, V, N), each one for itself.

    The best match of two videos is no proper kernel, so the known videos' similarities are taken
    as features: that is well-posed for all numbers.
    """
    centred = targets - np.average(targets, axis=0, weights=sure)
    found = []
    for kernel, share in zip(kernels, shares, strict=True):
        weighted = kernel.T * sure
        square = weighted @ kernel + ridge * np.eye(len(weighted))
        found.append(share * np.linalg.solve(square, weighted @ centred))
    return np.stack(found)


def _softmax(scores: DoubleArray, sharpness: float) -> DoubleArray:
    powers = np.exp(sharpness * (scores - scores.max(axis=1, keepdims=True)))
    return np.asarray(powers / powers.sum(axis=1, keepdims=True), np.float64)


def _kernel(similarity: FloatArray) -> DoubleArray:
    """From similarities of 0 to 1; vectors have length 1, so that their distance has a scale."""
    return np.asarray(np.exp(2 * (similarity - 1)), np.float64)
