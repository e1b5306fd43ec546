"""Classes of videos by how alike their motion is, learned from few labels and many videos without.

Videos are compared as in `pipelines.classifiers.motion_match`; their mirror images match, too,
where those are no other class. A regression on the similarities tells the classes apart. What it
says of videos without a label then teaches it, too.

V videos, N references, C similarities, K classes. The references are the training videos that a new
one is compared with. A video is a volume (24, 12, 16, 16) of its motion, or P = 2 with that of the
part where most of it is, see `pipelines.features.motion_crop`.
"""

import logging
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from pipelines.classifiers.calibration import best_factor
from pipelines.classifiers.familiarity import HeldOut, class_folds, least_familiarity
from pipelines.classifiers.feature_classifier import Score, TrainingVideos, held_out_folds, unit
from pipelines.classifiers.motion_match import (
    MOTION_MOVED,
    NUM_PARTS,
    Compared,
    References,
    in_parts,
    mixture,
    references_of,
    similarities,
)
from pipelines.features.motion_grid import MOTION, SHAPE
from pipelines.io.arrays import BoolArray, DoubleArray, FloatArray, IntArray, below

log = logging.getLogger(__name__)

# Held-out videos choose one of these ridges for each training.
RIDGES = (0.01, 0.05, 0.2)
NUM_FOLDS = 5
# Scores are multiplied by a sharpness before their softmax: the larger, the surer. Calibration
# starts from this value. Legacy (0.1) models and models without held-out videos use it as it is.
USUAL_SHARPNESS = 5.0
# Videos without a label are given classes and learned from so many times.
NUM_ROUNDS = 3
# If more videos have a label, a random part of them is learned from.
MAX_VIDEOS = 1000
# The references are limited, so that an answer takes no longer after a large training.
MAX_REFERENCES = 512
# In a video's familiarity, its similarity to the nearest reference of a class has this weight
# beside the score of the class.
NEAREST_WEIGHT = 2.0
# A video is taken for a reference itself if their volumes differ by less than this share.
SAME_VIDEO = 0.05


class Choice(NamedTuple):
    """A way to compare."""

    shares: DoubleArray  # They weigh the similarities, (C,).
    ridge: float = RIDGES[0]
    is_mirrored: bool = False
    error: float = float("inf")  # It is that of held-out videos.


class SupervisedRidge(NamedTuple):
    """A regression that has learned from labels alone, and so has no opinion of other videos."""

    weights: DoubleArray  # They are (C, N, K), for the references with a label.
    shares: DoubleArray  # They are those of its `Choice`.
    labels: IntArray  # These are the classes of the references.

    def scores(self, kernels: DoubleArray) -> DoubleArray:
        """Scores (V, K) by kernels (C, V, N)."""
        return _scores(kernels, self.weights)

    def familiarity(self, kernels: DoubleArray) -> DoubleArray:
        """How well videos fit each class, (V, K), in the unit of scores."""
        similarity = np.tensordot(self.shares, np.log(kernels[..., : len(self.labels)]) / 2 + 1, 1)
        classes = range(self.weights.shape[2])
        nearest = [similarity[:, self.labels == label].max(axis=1, initial=-1) for label in classes]
        return self.scores(kernels) + NEAREST_WEIGHT * np.stack(nearest, axis=1)


class Labelled(NamedTuple):
    """Labelled videos, of which some are references."""

    kernels: DoubleArray  # They are (2, C, V, N), without and with mirroring.
    references: IntArray  # These are their places among the videos.
    truth: DoubleArray  # It is (V, K), with 1 for the class of a video.
    groups: NDArray[np.str_]  # They name the recordings.

    def part(self, places: IntArray) -> "Labelled":
        """Some of them; `places` are sorted."""
        return Labelled(
            self.between(places, places),
            np.searchsorted(places, self.references[np.isin(self.references, places)]),
            self.truth[places],
            self.groups[places],
        )

    def between(self, asked: IntArray, train: IntArray) -> DoubleArray:
        """The kernels of some videos to the references among some others."""
        return self.kernels[:, :, asked[:, None], np.flatnonzero(np.isin(self.references, train))]

    def folds(self) -> list[tuple[IntArray, IntArray]]:
        """See `held_out_folds`."""
        return held_out_folds(self.truth.argmax(axis=1).tolist(), self.groups.tolist(), NUM_FOLDS)

    def regression(self, choice: Choice) -> SupervisedRidge:
        kernels = self.kernels[int(choice.is_mirrored)]
        weights = _solve(kernels, self.truth, np.ones(len(self.truth)), choice)
        return SupervisedRidge(weights, choice.shares, self.truth[self.references].argmax(axis=1))


@dataclass(frozen=True)
class SimilarityClassifier:
    """Ridge regression of the classes on a video's similarity to each reference."""

    volumes: NDArray[np.float16]  # `in_parts` gives those of the references, (N, P, 8, 12, 16, 16).
    mixtures: FloatArray  # They are (N, P, 4).
    weights: FloatArray  # They are (P C, N, K).
    is_mirrored: bool
    sharpness: float
    has_short_waves: bool = False
    # Legacy (0.1, 0.2): their models have none of the following.
    supervised: SupervisedRidge | None = None  # It judges familiarity.
    threshold: float | None = None  # It is the `least_familiarity` of this classifier alone.
    # The last references have no label. They would confirm the class that was guessed for them, so
    # they get these scores, (U, K), of classifiers that have not learned from them.
    unlabelled_scores: FloatArray | None = None

    @cached_property
    def _references(self) -> list[References]:
        return [
            references_of(self.volumes[:, view].astype(np.float32), mixtures, self.has_short_waves)
            for view, mixtures in enumerate(self.mixtures.swapaxes(0, 1))
        ]

    @classmethod
    def fit(cls, videos: TrainingVideos) -> "SimilarityClassifier":
        return cls.fit_and_hold_out(videos)[0]

    @classmethod
    def fit_and_hold_out(
        cls, videos: TrainingVideos
    ) -> tuple["SimilarityClassifier", HeldOut | None]:
        """The classifier, and what others of its kind say about held-out videos with a label.

        Videos without a label are left out if they resemble no labelled one.
        """
        rng = np.random.default_rng(videos.seed)
        compared = Compared(
            [*videos.features, *videos.unlabelled], videos.matches, videos.has_short_waves
        )
        labelled = of_every_class(np.arange(len(videos.labels)), videos.labels, MAX_VIDEOS, rng)
        labels, recordings = videos.labels[labelled], np.array(videos.groups)[labelled]
        num, truth = len(labelled), np.eye(videos.num_classes)[labels]
        references = of_every_class(np.arange(num), labels, MAX_REFERENCES, rng)
        pool = len(videos.labels) + np.arange(len(videos.unlabelled))
        if len(pool):
            similarity = compared(np.r_[labelled, pool], labelled[references])[1, MOTION_MOVED]
            pool = pool[_are_relevant(similarity, recordings, references)]
            pool = np.sort(rng.permutation(pool)[: MAX_REFERENCES - len(references)])
        kept = np.r_[labelled[references], pool]
        both = _kernel(compared(np.r_[labelled, pool], kept))
        training = Labelled(both[:, :, :num, : len(references)], references, truth, recordings)
        choice = best_choice(training)
        held_out, sharpness, threshold = hold_out(training, choice), USUAL_SHARPNESS, None
        if held_out:
            sharpness = best_factor(held_out.logits, labels, USUAL_SHARPNESS)
            held_out = held_out.sharpened(sharpness)
            threshold = least_familiarity(held_out.familiarity, [held_out.foreign_familiarity])
        log.info(
            f"{len(pool)} of {len(videos.unlabelled)} unlabelled videos are learned from; "
            f"similarities count {np.round(choice.shares, 2).tolist()}; videos and their mirror "
            f"images are {'alike' if choice.is_mirrored else 'different'}"
        )
        supervised = training.regression(choice)
        kernels = both[int(choice.is_mirrored)]
        weights, pool_scores = _learn_unlabelled(kernels, truth, supervised, choice, sharpness, rng)
        volumes = compared.volumes(kept)
        classifier = cls(
            np.stack([in_parts(np.stack(view))[0] for view in volumes], axis=1).astype(np.float16),
            np.stack([mixture(view) for view in volumes], axis=1),
            weights.astype(np.float32),
            choice.is_mirrored,
            sharpness,
            videos.has_short_waves,
            supervised,
            threshold,
            pool_scores.astype(np.float32) if len(pool) else None,
        )
        if held_out is None:
            return classifier, None
        of_all = np.full((len(held_out), len(videos.labels), videos.num_classes), np.nan)
        of_all[:, labelled] = held_out
        return classifier, HeldOut(*of_all)

    def score(self, volume: FloatArray) -> Score:
        """See `FeatureClassifier`; the embedding is the motion in a few parts of time and place."""
        views = volume.reshape(-1, *SHAPE)
        # The moving part may be described and not compared.
        similar = [
            similarities([view], references, self.is_mirrored)
            for view, references in zip(views, self._references, strict=False)
        ]
        # Legacy (0.1): its models have no weights for mixtures.
        kernels = _kernel(np.concatenate(similar))[: len(self.weights)]
        scores, parts = _scores(kernels, self.weights), in_parts(views[:1])[0, 0]
        if self.unlabelled_scores is not None:
            first = len(self.volumes) - len(self.unlabelled_scores)
            # The comparison without a move finds the only candidate.
            nearest = int(kernels[0, 0, first:].argmax())
            difference = np.linalg.norm(parts - self.volumes[first + nearest, 0])
            if difference <= SAME_VIDEO * np.linalg.norm(parts):
                scores = self.unlabelled_scores[nearest, None].astype(np.float64)
        coarse = parts[..., MOTION].reshape(4, 2, 4, 3, 4, 4, -1).sum(axis=(1, 3, 5))
        return Score(
            _softmax(scores, self.sharpness)[0].astype(np.float32),
            unit(np.sqrt(coarse).ravel()),
            self.sharpness * self.supervised.familiarity(kernels)[0] if self.supervised else None,
        )

    def arrays(self) -> dict[str, NDArray[np.generic]]:
        supervised = self.supervised._asdict() if self.supervised else {}
        arrays = {
            "known": self.volumes,
            "mixture": self.mixtures,
            "weights": self.weights,
            "is_mirrored": [self.is_mirrored],
            "sharpness": [self.sharpness],
            "long_waves": None if self.has_short_waves else [True],
            "least_familiarity": None if self.threshold is None else [self.threshold],
            "unlabelled_scores": self.unlabelled_scores,
            **{f"supervised.{name}": array for name, array in supervised.items()},
        }
        return {name: np.asarray(array) for name, array in arrays.items() if array is not None}

    @classmethod
    def restore(
        cls, arrays: Mapping[str, NDArray[Any]], num_classes: int
    ) -> "SimilarityClassifier":
        # Legacy (0.1): its models have the whole picture alone.
        volumes = arrays["known"].reshape(len(arrays["known"]), -1, NUM_PARTS, *SHAPE[1:])
        mixtures = np.asarray(arrays.get("mixture", np.zeros((len(volumes), 4))), np.float32)
        supervised = below("supervised.", arrays)
        return cls(
            np.asarray(volumes, np.float16),
            mixtures.reshape(*volumes.shape[:2], -1),
            arrays["weights"].astype(np.float32),
            bool(arrays["is_mirrored"][0]),
            float(arrays.get("sharpness", [USUAL_SHARPNESS])[0]),
            "long_waves" not in arrays,
            SupervisedRidge(**supervised) if supervised else None,
            arrays["least_familiarity"].item() if "least_familiarity" in arrays else None,
            arrays.get("unlabelled_scores"),
        )


def of_every_class(
    places: IntArray, labels: IntArray, most: int, rng: np.random.Generator
) -> IntArray:
    """At most so many places: the first of every class, then the second ... in random order."""
    mixed = rng.permutation(len(places))
    by_class = np.argsort(labels[mixed], kind="stable")
    sorted_labels, turns = labels[mixed][by_class], np.empty(len(mixed), np.int64)
    turns[by_class] = np.arange(len(mixed)) - np.searchsorted(sorted_labels, sorted_labels)
    return places[np.sort(mixed[np.argsort(turns, kind="stable")[:most]])]


def _are_relevant(
    similarity: FloatArray, groups: NDArray[np.str_], references: IntArray
) -> BoolArray:
    """Which unlabelled videos are as near to a reference as 95 % of the labelled ones.

    For a labelled video only references of other recordings count. `similarity` is that of all
    videos, the labelled ones first, to the references with a label, (V, N).
    """
    num = len(groups)
    least = 0.0
    if len(set(groups.tolist())) > 1:
        apart = np.where(groups[:, None] == groups[references], 0, similarity[:num])
        least = float(np.quantile(apart.max(axis=1), 0.05))
    return np.asarray(similarity[num:].max(axis=1) >= least)


def _learn_unlabelled(
    kernels: DoubleArray,
    truth: DoubleArray,
    start: SupervisedRidge,
    choice: Choice,
    sharpness: float,
    rng: np.random.Generator,
) -> tuple[DoubleArray, DoubleArray]:
    """Weights that have also learned from guessed classes, and held-out scores for those videos.

    In both video axes of `kernels` (C, V, N) the videos without a label come last.
    """
    num, num_references = len(truth), len(start.labels)

    def self_trained(pool: IntArray) -> tuple[DoubleArray, IntArray]:
        """The weights after learning from some of the unlabelled videos, and their references."""
        columns = np.r_[:num_references, num_references + pool]
        part, weights = kernels[:, np.r_[:num, num + pool][:, None], columns], start.weights
        for _ in range(NUM_ROUNDS if len(pool) else 0):
            guesses = _softmax(_scores(part[:, num:], weights), sharpness)
            sure = np.concatenate([np.ones(num), guesses.max(axis=1)])
            weights = _solve(part, np.concatenate([truth, guesses]), sure, choice)
        return weights, columns

    pool = np.arange(kernels.shape[1] - num)
    scores = np.empty((len(pool), truth.shape[1]))
    for test in filter(len, np.array_split(rng.permutation(pool), NUM_FOLDS)):
        weights, columns = self_trained(np.setdiff1d(pool, test))
        scores[test] = _scores(kernels[:, num + test[:, None], columns], weights)
    # Self-training inflates the scores, which would make the model overconfident. So we scale them
    # back to the size of the supervised scores, on which the sharpness was calibrated.
    size, supervised_size = map(np.linalg.norm, (scores, start.scores(kernels[:, num:])))
    scale = supervised_size / size if size > supervised_size else 1.0
    return scale * self_trained(pool)[0], scale * scores


def best_choice(videos: Labelled) -> Choice:
    """The way to compare by which videos that are held out get their classes best."""
    num = videos.kernels.shape[1]
    equal, folds = np.full(num, 1 / num), videos.folds()
    if not folds:
        return Choice(equal)
    from scipy.optimize import nnls

    ways = [Choice(np.ones(num), ridge, flag) for flag in (False, True) for ridge in RIDGES]
    tables, wanted = np.empty((len(ways), *videos.truth.shape, num)), np.empty(videos.truth.shape)
    for train, test in folds:
        training, kernels = videos.part(train), videos.between(test, train)
        wanted[test] = videos.truth[test] - training.truth.mean(axis=0)
        for table, way in zip(tables, ways, strict=True):
            by_similarity = kernels[int(way.is_mirrored)] @ training.regression(way).weights
            table[test] = np.moveaxis(by_similarity, 0, 2)
    choices = []
    for table, way in zip(tables, ways, strict=True):
        shares, error = nnls(table.reshape(-1, num), wanted.ravel())
        shares = shares / shares.sum() if shares.any() else equal
        choices.append(way._replace(shares=shares, error=float(error)))
    return min(choices, key=lambda choice: choice.error)


def hold_out(videos: Labelled, choice: Choice) -> HeldOut | None:
    """Scores by classifiers that know nothing of a video; None where none can be held out.

    For the logits each fold makes its choice anew: the best of several is right more often about
    the videos that chose it than about others. Familiarity has the scale of the given choice.
    """
    folds = videos.folds()
    if not folds:
        return None

    def familiarity(train: IntArray, test: IntArray) -> DoubleArray:
        kernels = videos.between(test, train)[int(choice.is_mirrored)]
        return videos.part(train).regression(choice).familiarity(kernels)

    answers = HeldOut(*np.full((3, *videos.truth.shape), np.nan))
    labels = videos.truth.argmax(axis=1)
    # Skip test videos whose class is missing from the fold's training videos, since they can only
    # be wrong. If that leaves nothing to test, keep them all.
    fair_folds = [(train, test[np.isin(labels[test], labels[train])]) for train, test in folds]
    for train, test in [fold for fold in fair_folds if len(fold[1])] or folds:
        training = videos.part(train)
        best = best_choice(training)
        kernels = videos.between(test, train)[int(best.is_mirrored)]
        answers.logits[test] = training.regression(best).scores(kernels)
        answers.familiarity[test] = familiarity(train, test)
    for train, test in class_folds(labels):
        answers.foreign_familiarity[test] = familiarity(train, test)
    return answers


def _solve(
    kernels: DoubleArray, targets: DoubleArray, sure: DoubleArray, choice: Choice
) -> DoubleArray:
    """Weights (C, N, K) that give the targets (V, K) by kernels (C, V, N), each one for itself.

    The best match of two videos is no proper kernel, so the similarities to the references are
    taken as features: that is well-posed for all numbers.
    """
    centred = targets - np.average(targets, axis=0, weights=sure)
    kernels = np.ascontiguousarray(kernels)
    weighted = kernels.swapaxes(1, 2) * sure
    squares = weighted @ kernels + choice.ridge * np.eye(kernels.shape[2])
    return np.asarray(choice.shares[:, None, None] * np.linalg.solve(squares, weighted @ centred))


def _scores(kernels: DoubleArray, weights: NDArray[np.floating]) -> DoubleArray:
    """Scores (V, K) by kernels (C, V, N) and the weights for the first of the references."""
    return np.einsum("cvn,cnk->vk", kernels[..., : weights.shape[1]], weights)


def _softmax(scores: DoubleArray, sharpness: float) -> DoubleArray:
    powers = np.exp(sharpness * (scores - scores.max(axis=1, keepdims=True)))
    return np.asarray(powers / powers.sum(axis=1, keepdims=True), np.float64)


def _kernel(similarity: FloatArray) -> DoubleArray:
    """From similarities of 0 to 1; vectors have length 1, so that their distance has a scale."""
    return np.asarray(np.exp(2 * (similarity - 1)), np.float64)
