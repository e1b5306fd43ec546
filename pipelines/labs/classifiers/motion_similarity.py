"""Semi-supervised motion classifier: ridge regression on similarities to reference videos.

Similarities come from `motion_match`. Cross-validation selects their weights, the ridge penalty and
whether mirrored videos match. Unlabelled videos are used by self-training with soft pseudo-labels.

Shapes: V videos, N references (the training videos that the model stores), C similarities, K
classes, P views. A view is a motion volume (24, 12, 16, 16) of the full frame or of the motion
crop.
"""

import logging
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from pipelines.features.descriptors.motion_grid import MOTION, SHAPE, in_parts
from pipelines.io.arrays import BoolArray, DoubleArray, FloatArray, IntArray, below, unit
from pipelines.labs.classifiers.calibration import best_factor
from pipelines.labs.classifiers.familiarity import HeldOut, class_folds, least_familiarity
from pipelines.labs.classifiers.feature_classifier import (
    Score,
    TrainingVideos,
    held_out_folds,
)
from pipelines.labs.classifiers.motion_match import (
    MOTION_MOVED,
    Compared,
    References,
    mixture,
    references_of,
    similarities,
)

log = logging.getLogger(__name__)

# Ridge penalties for cross-validation.
RIDGES = (0.01, 0.05, 0.2)
NUM_FOLDS = 5
# Default inverse temperature ("sharpness" in stored models), and the centre of the calibration
# prior. Models without held-out videos use it uncalibrated.
DEFAULT_LOGIT_SCALE = 5.0
# Rounds of self-training.
NUM_ROUNDS = 3
# Larger training sets are subsampled, balanced by class.
MAX_VIDEOS = 1000
# Maximum number of training videos stored in the model, which bounds the prediction time.
MAX_REFERENCES = 512
# In novelty detection, the weight of a video's similarity to the nearest reference of a class.
NEAREST_WEIGHT = 2.0
# Relative L2 distance below which a video counts as a duplicate of a stored training video.
SAME_VIDEO = 0.05


class Choice(NamedTuple):
    """Hyperparameters selected by cross-validation."""

    shares: DoubleArray  # weights of the similarities, (C,)
    ridge: float = RIDGES[0]
    is_mirrored: bool = False
    error: float = float("inf")  # norm of the out-of-fold residuals


class SupervisedRidge(NamedTuple):
    """Ridge regression fitted only to labelled videos, before self-training."""

    weights: DoubleArray  # Regression weights of the labelled references, (C, N, K).
    shares: DoubleArray  # Weights of the similarity measures, (C,).
    labels: IntArray  # Classes of the references.

    def scores(self, kernels: DoubleArray) -> DoubleArray:
        """Return class scores (V, K) for kernels (C, V, N)."""
        return _scores(kernels, self.weights)

    def familiarity(self, kernels: DoubleArray) -> DoubleArray:
        """Return class scores plus the weighted similarity to each class's nearest reference."""
        similarity = np.tensordot(self.shares, np.log(kernels[..., : len(self.labels)]) / 2 + 1, 1)
        classes = range(self.weights.shape[2])
        nearest = [similarity[:, self.labels == label].max(axis=1, initial=-1) for label in classes]
        return self.scores(kernels) + NEAREST_WEIGHT * np.stack(nearest, axis=1)


class Labelled(NamedTuple):
    """Labelled videos, and their kernel values to the subset that serves as references."""

    kernels: DoubleArray  # Kernel values (2, C, V, N), without and with mirroring.
    references: IntArray  # Indices of the references.
    truth: DoubleArray  # One-hot labels, (V, K).
    groups: NDArray[np.str_]  # Recording of each video.

    def part(self, indices: IntArray) -> Labelled:
        return Labelled(
            self.between(indices, indices),
            np.searchsorted(indices, self.references[np.isin(self.references, indices)]),
            self.truth[indices],
            self.groups[indices],
        )

    def between(self, queries: IntArray, train: IntArray) -> DoubleArray:
        """Return the kernels between `queries` and the references in `train`."""
        return self.kernels[:, :, queries[:, None], np.flatnonzero(np.isin(self.references, train))]

    def folds(self) -> list[tuple[IntArray, IntArray]]:
        return held_out_folds(self.truth.argmax(axis=1).tolist(), self.groups.tolist(), NUM_FOLDS)

    def regression(self, choice: Choice) -> SupervisedRidge:
        kernels = self.kernels[int(choice.is_mirrored)]
        weights = _solve(kernels, self.truth, np.ones(len(self.truth)), choice)
        return SupervisedRidge(weights, choice.shares, self.truth[self.references].argmax(axis=1))


@dataclass(frozen=True)
class SimilarityClassifier:
    """Ridge regression of the classes on a video's similarity to each reference."""

    volumes: NDArray[np.float16]  # Resampled reference volumes, (N, P, 8, 12, 16, 16).
    mixtures: FloatArray  # Autocorrelations over flow directions, (N, P, 4).
    weights: FloatArray  # Regression weights, (P * C, N, K).
    is_mirrored: bool
    logit_scale: float
    supervised: SupervisedRidge  # The regression without self-training, for novelty detection.
    threshold: float | None = None  # Novelty threshold when used without appearance.
    # Out-of-fold scores (U, K) of the last U references, which are unlabelled. Scoring them
    # directly would only confirm their pseudo-labels.
    unlabelled_scores: FloatArray | None = None
    is_full_band: bool = False  # see `references_of`

    @cached_property
    def _references(self) -> list[References]:
        return [
            references_of(self.volumes[:, view].astype(np.float32), mixtures, self.is_full_band)
            for view, mixtures in enumerate(self.mixtures.swapaxes(0, 1))
        ]

    @classmethod
    def fit(cls, videos: TrainingVideos) -> SimilarityClassifier:
        return cls.fit_and_hold_out(videos)[0]

    @classmethod
    def fit_and_hold_out(
        cls, videos: TrainingVideos
    ) -> tuple[SimilarityClassifier, HeldOut | None]:
        """Fit the classifier, and also return out-of-fold scores of the labelled videos.

        Unlabelled videos that resemble no labelled one are ignored.
        """
        rng = np.random.default_rng(videos.seed)
        compared = Compared([*videos.features, *videos.unlabelled], videos.matches)
        labelled = balanced_sample(np.arange(len(videos.labels)), videos.labels, MAX_VIDEOS, rng)
        labels, recordings = videos.labels[labelled], np.array(videos.groups)[labelled]
        num, truth = len(labelled), np.eye(videos.num_classes)[labels]
        references = balanced_sample(np.arange(num), labels, MAX_REFERENCES, rng)
        pool = len(videos.labels) + np.arange(len(videos.unlabelled))
        if len(pool):
            similarity = compared(np.r_[labelled, pool], labelled[references])[1, MOTION_MOVED]
            pool = pool[_are_relevant(similarity, recordings, references)]
            pool = np.sort(rng.permutation(pool)[: MAX_REFERENCES - len(references)])
        all_references = np.r_[labelled[references], pool]
        both = _kernel(compared(np.r_[labelled, pool], all_references))
        training = Labelled(both[:, :, :num, : len(references)], references, truth, recordings)
        choice = best_choice(training)
        held_out, logit_scale, threshold = hold_out(training, choice), DEFAULT_LOGIT_SCALE, None
        if held_out:
            logit_scale = best_factor(held_out.logits, labels, DEFAULT_LOGIT_SCALE)
            held_out = held_out.scaled(logit_scale)
            threshold = least_familiarity(held_out.familiarity, [held_out.novel_familiarity])
        log.info(
            f"self-training on {len(pool)} of {len(videos.unlabelled)} unlabelled videos; "
            f"similarity weights {np.round(choice.shares, 2).tolist()}; "
            f"mirroring {'on' if choice.is_mirrored else 'off'}"
        )
        supervised = training.regression(choice)
        kernels = both[int(choice.is_mirrored)]
        weights, pool_scores = _self_train(kernels, truth, supervised, choice, logit_scale, rng)
        volumes = compared.volumes(all_references)
        classifier = cls(
            np.stack([in_parts(np.stack(view))[0] for view in volumes], axis=1).astype(np.float16),
            np.stack([mixture(view) for view in volumes], axis=1),
            weights.astype(np.float32),
            choice.is_mirrored,
            logit_scale,
            supervised,
            threshold,
            pool_scores.astype(np.float32) if len(pool) else None,
        )
        if held_out is None:
            return classifier, None
        padded = np.full((len(held_out), len(videos.labels), videos.num_classes), np.nan)
        padded[:, labelled] = held_out
        return classifier, HeldOut(*padded)

    def score(self, volume: FloatArray) -> Score:
        """Classify one video. Its embedding is the flow histograms on a 4 x 4 x 4 grid."""
        views = volume.reshape(-1, *SHAPE)
        # The features may include a motion crop that the model does not use.
        similar = [
            similarities([view], references, self.is_mirrored)
            for view, references in zip(views, self._references, strict=False)
        ]
        kernels = _kernel(np.concatenate(similar))
        scores, parts = _scores(kernels, self.weights), in_parts(views[:1])[0, 0]
        if self.unlabelled_scores is not None:
            first = len(self.volumes) - len(self.unlabelled_scores)
            # Check whether the video is one of the unlabelled training videos stored in the model.
            nearest = int(kernels[0, 0, first:].argmax())
            difference = np.linalg.norm(parts - self.volumes[first + nearest, 0])
            if difference <= SAME_VIDEO * np.linalg.norm(parts):
                scores = self.unlabelled_scores[nearest, None].astype(np.float64)
        return Score(
            _softmax(scores, self.logit_scale)[0].astype(np.float32),
            _embedding(parts),
            self.logit_scale * self.supervised.familiarity(kernels)[0],
        )

    def arrays(self) -> dict[str, NDArray[np.generic]]:
        arrays = {
            "known": self.volumes,
            "mixture": self.mixtures,
            "weights": self.weights,
            "is_mirrored": [self.is_mirrored],
            "sharpness": [self.logit_scale],
            "long_waves": [not self.is_full_band],
            "least_familiarity": None if self.threshold is None else [self.threshold],
            "unlabelled_scores": self.unlabelled_scores,
            **{f"supervised.{name}": array for name, array in self.supervised._asdict().items()},
        }
        return {name: np.asarray(array) for name, array in arrays.items() if array is not None}

    @classmethod
    def restore(cls, arrays: Mapping[str, NDArray[Any]], num_classes: int) -> SimilarityClassifier:
        return cls(
            np.asarray(arrays["known"], np.float16),
            np.asarray(arrays["mixture"], np.float32),
            arrays["weights"].astype(np.float32),
            bool(arrays["is_mirrored"][0]),
            float(arrays["sharpness"][0]),
            SupervisedRidge(**below("supervised.", arrays)),
            arrays["least_familiarity"].item() if "least_familiarity" in arrays else None,
            arrays.get("unlabelled_scores"),
            is_full_band=not arrays["long_waves"][0],
        )


def _embedding(parts: FloatArray) -> FloatArray:
    coarse = parts[..., MOTION].reshape(4, 2, 4, 3, 4, 4, -1).sum(axis=(1, 3, 5))
    return unit(np.sqrt(coarse).ravel())


def balanced_sample(
    indices: IntArray, labels: IntArray, max_size: int, rng: np.random.Generator
) -> IntArray:
    """Draw a class-balanced random sample of at most `max_size` indices, in their given order."""
    mixed = rng.permutation(len(indices))
    by_class = np.argsort(labels[mixed], kind="stable")
    sorted_labels, turns = labels[mixed][by_class], np.empty(len(mixed), np.int64)
    turns[by_class] = np.arange(len(mixed)) - np.searchsorted(sorted_labels, sorted_labels)
    return indices[np.sort(mixed[np.argsort(turns, kind="stable")[:max_size]])]


def _are_relevant(
    similarity: FloatArray, groups: NDArray[np.str_], references: IntArray
) -> BoolArray:
    """Return a mask of the unlabelled videos that are close enough to a labelled reference.

    The threshold is the 5th percentile of the labelled videos' similarity to their nearest
    reference from another recording. `similarity` (V, N) has the labelled videos first.
    """
    num = len(groups)
    threshold = 0.0
    if len(set(groups.tolist())) > 1:
        across_groups = np.where(groups[:, None] == groups[references], 0, similarity[:num])
        threshold = float(np.quantile(across_groups.max(axis=1), 0.05))
    return np.asarray(similarity[num:].max(axis=1) >= threshold)


def _self_train(
    kernels: DoubleArray,
    truth: DoubleArray,
    start: SupervisedRidge,
    choice: Choice,
    logit_scale: float,
    rng: np.random.Generator,
) -> tuple[DoubleArray, DoubleArray]:
    """Self-train; return the weights and the unlabelled videos' out-of-fold scores.

    Unlabelled videos come last on both video axes of `kernels` (C, V, N).
    """
    num, num_references = len(truth), len(start.labels)

    def self_trained(pool: IntArray) -> tuple[DoubleArray, IntArray]:
        """Self-train on the unlabelled videos `pool`; return weights and reference indices."""
        columns = np.r_[:num_references, num_references + pool]
        part, weights = kernels[:, np.r_[:num, num + pool][:, None], columns], start.weights
        for _ in range(NUM_ROUNDS if len(pool) else 0):
            pseudo_labels = _softmax(_scores(part[:, num:], weights), logit_scale)
            sample_weights = np.concatenate([np.ones(num), pseudo_labels.max(axis=1)])
            weights = _solve(part, np.concatenate([truth, pseudo_labels]), sample_weights, choice)
        return weights, columns

    pool = np.arange(kernels.shape[1] - num)
    scores = np.empty((len(pool), truth.shape[1]))
    for test in filter(len, np.array_split(rng.permutation(pool), NUM_FOLDS)):
        weights, columns = self_trained(np.setdiff1d(pool, test))
        scores[test] = _scores(kernels[:, num + test[:, None], columns], weights)
    # Self-training inflates the scores. Rescale them to the norm of the supervised scores, on which
    # the temperature was calibrated.
    size, supervised_size = map(np.linalg.norm, (scores, start.scores(kernels[:, num:])))
    scale = supervised_size / size if size > supervised_size else 1.0
    return scale * self_trained(pool)[0], scale * scores


def best_choice(videos: Labelled) -> Choice:
    """Select ridge penalty and mirroring by cross-validation; weight similarities by NNLS."""
    num = videos.kernels.shape[1]
    equal, folds = np.full(num, 1 / num), videos.folds()
    if not folds:
        return Choice(equal)
    from scipy.optimize import nnls

    candidates = [Choice(np.ones(num), ridge, flag) for flag in (False, True) for ridge in RIDGES]
    tables, targets = (
        np.empty((len(candidates), *videos.truth.shape, num)),
        np.empty(videos.truth.shape),
    )
    for train, test in folds:
        training, kernels = videos.part(train), videos.between(test, train)
        targets[test] = videos.truth[test] - training.truth.mean(axis=0)
        for table, candidate in zip(tables, candidates, strict=True):
            by_similarity = (
                kernels[int(candidate.is_mirrored)] @ training.regression(candidate).weights
            )
            table[test] = np.moveaxis(by_similarity, 0, 2)
    choices = []
    for table, candidate in zip(tables, candidates, strict=True):
        shares, error = nnls(table.reshape(-1, num), targets.ravel())
        shares = shares / shares.sum() if shares.any() else equal
        choices.append(candidate._replace(shares=shares, error=float(error)))
    return min(choices, key=lambda choice: choice.error)


def hold_out(videos: Labelled, choice: Choice) -> HeldOut | None:
    """Return out-of-fold scores, or None if no video can be held out.

    Logits use nested cross-validation, because hyperparameters are optimistic on the videos that
    selected them. Novelty scores use `choice`, so that they have the final model's scale.
    """
    folds = videos.folds()
    if not folds:
        return None

    def familiarity(train: IntArray, test: IntArray) -> DoubleArray:
        kernels = videos.between(test, train)[int(choice.is_mirrored)]
        return videos.part(train).regression(choice).familiarity(kernels)

    out_of_fold = HeldOut(*np.full((3, *videos.truth.shape), np.nan))
    labels = videos.truth.argmax(axis=1)
    # Skip test videos whose class is missing from the fold's training videos, since they can only
    # be wrong. If that leaves nothing to test, keep them all.
    fair_folds = [(train, test[np.isin(labels[test], labels[train])]) for train, test in folds]
    for train, test in [fold for fold in fair_folds if len(fold[1])] or folds:
        training = videos.part(train)
        best = best_choice(training)
        kernels = videos.between(test, train)[int(best.is_mirrored)]
        out_of_fold.logits[test] = training.regression(best).scores(kernels)
        out_of_fold.familiarity[test] = familiarity(train, test)
    for train, test in class_folds(labels):
        out_of_fold.novel_familiarity[test] = familiarity(train, test)
    return out_of_fold


def _solve(
    kernels: DoubleArray, targets: DoubleArray, sample_weights: DoubleArray, choice: Choice
) -> DoubleArray:
    """Fit one weighted ridge regression per kernel (C, V, N) to targets (V, K); shape (C, N, K).

    The best-match similarity is not positive semi-definite, so kernel values are used as features
    instead of in kernel ridge regression.
    """
    centred = targets - np.average(targets, axis=0, weights=sample_weights)
    kernels = np.ascontiguousarray(kernels)
    weighted = kernels.swapaxes(1, 2) * sample_weights
    squares = weighted @ kernels + choice.ridge * np.eye(kernels.shape[2])
    return np.asarray(choice.shares[:, None, None] * np.linalg.solve(squares, weighted @ centred))


def _scores(kernels: DoubleArray, weights: NDArray[np.floating]) -> DoubleArray:
    """Return scores (V, K) for kernels (C, V, N); `weights` may cover only the first references."""
    return np.einsum("cvn,cnk->vk", kernels[..., : weights.shape[1]], weights)


def _softmax(scores: DoubleArray, logit_scale: float) -> DoubleArray:
    powers = np.exp(logit_scale * (scores - scores.max(axis=1, keepdims=True)))
    return np.asarray(powers / powers.sum(axis=1, keepdims=True), np.float64)


def _kernel(similarity: FloatArray) -> DoubleArray:
    """Convert cosine similarities to RBF kernel values: exp(-|a - b|^2) for unit vectors."""
    return np.asarray(np.exp(2 * (similarity - 1)), np.float64)
