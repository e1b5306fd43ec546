"""Active learning for clips: retrain a motion classifier during labelling, and rank the clips.

Labelled clips get cross-validated predictions, so that accuracy on the same clips can be compared
before and after new labels.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import NamedTuple

import msgspec
import numpy as np
from numpy.typing import NDArray

from pipelines.io.arrays import FloatArray
from pipelines.labs.classifiers.calibration import stated_percent
from pipelines.labs.classifiers.feature_classifier import (
    Score,
    TrainedClassifier,
    TrainingVideos,
    held_out_folds,
)
from pipelines.labs.classifiers.methods import fit

# Kernel bandwidth: the similarity of two clips is exp(-cosine distance / REACH).
REACH = 0.125


def most_useful(
    embeddings: NDArray[np.float32],
    probabilities: NDArray[np.float32],
    is_labelled: NDArray[np.bool_],
    num: int,
) -> list[int]:
    """Return the indices of the `num` most useful unlabelled clips, best first.

    Greedy facility location, weighted by uncertainty: maximise the sum over all clips of (1 - the
    margin between the two top classes) times the similarity to the nearest labelled clip. The
    selected clips are diverse, and typical of many uncertain ones.

    `embeddings` (V, E) have unit length; `probabilities` have shape (V, K).
    """
    similarity = np.exp((embeddings @ embeddings.T - 1) / REACH)
    second, first = np.sort(probabilities, axis=1)[:, -2:].T
    uncertainty = 1 - (first - second)
    covered = similarity[:, is_labelled].max(axis=1, initial=0)
    is_free = ~is_labelled
    selected: list[int] = []
    for _ in range(min(num, int(is_free.sum()))):
        gain = uncertainty @ np.maximum(similarity - covered[:, None], 0)
        best = int(np.where(is_free, gain, -1).argmax())
        selected.append(best)
        is_free[best] = False
        covered = np.maximum(covered, similarity[:, best])
    return selected


METHOD = "motion_similarity"
NUM_FOLDS = 4
# Report a class as worse if retraining loses at least this many of its correct predictions.
MIN_LOST = 2


class Described(NamedTuple):
    volume: FloatArray  # See `pipelines.features.descriptors.motion_volume`.
    group: str  # Clips of one recording are held out together.


class Answer(msgspec.Struct, frozen=True):
    label: str
    percent: int  # confidence of the predicted label


class Learned(NamedTuple):
    """Predictions by clip index, and the suggested labelling order."""

    answers: Mapping[int, Answer]
    next: Sequence[int]  # unlabelled clips, most useful first


class ChangedClip(msgspec.Struct, frozen=True):
    clip: int
    label: str
    before: str
    now: str


class Change(msgspec.Struct, frozen=True):
    """Accuracy on the same clips before and after new labels."""

    num: int
    right_before: int
    right_now: int
    clips: Sequence[ChangedClip]
    worse: Sequence[tuple[str, int, int]]  # class, number correct before, number correct now


def learn(clips: Mapping[int, Described], labels: Mapping[int, str]) -> Learned | None:
    """Train on the labelled clips and predict all; None until there are two classes."""
    labelled = [clip for clip in clips if labels.get(clip)]
    unlabelled = [clip for clip in clips if not labels.get(clip)]
    classes = sorted({labels[clip] for clip in labelled})
    if len(classes) < 2:
        return None

    def fitted(shown: Sequence[int]) -> TrainedClassifier:
        videos = TrainingVideos(
            np.stack([clips[clip].volume for clip in shown]),
            np.array([classes.index(labels[clip]) for clip in shown]),
            [clips[clip].group for clip in shown],
            len(classes),
            seed=0,
        )
        return fit(METHOD, videos)

    classifier = fitted(labelled)
    scores = {clip: classifier.score(clips[clip].volume) for clip in unlabelled}
    groups = [clips[clip].group for clip in labelled]
    for train, test in held_out_folds([labels[clip] for clip in labelled], groups, NUM_FOLDS):
        if len({labels[labelled[index]] for index in train}) < 2:
            continue
        classifier = fitted([labelled[index] for index in train])
        for clip in (labelled[index] for index in test):
            scores[clip] = classifier.score(clips[clip].volume)
    answers = {}
    for clip, score in scores.items():
        best = int(score.probabilities.argmax())
        answers[clip] = Answer(classes[best], stated_percent(float(score.probabilities[best])))
    return Learned(answers, _rank_unlabelled(scores, labels) if unlabelled else [])


def _rank_unlabelled(scores: Mapping[int, Score], labels: Mapping[int, str]) -> list[int]:
    clips = [*scores]
    indices = most_useful(
        np.stack([score.embedding for score in scores.values()]),
        np.stack([score.probabilities for score in scores.values()]),
        np.array([bool(labels.get(clip)) for clip in clips]),
        len(clips),
    )
    return [clips[index] for index in indices]


def change(
    before: Mapping[int, Answer], now: Mapping[int, Answer], labels: Mapping[int, str]
) -> Change:
    """Compare earlier and current predictions for the clips that now have a label."""
    both = [clip for clip in now if clip in before and labels.get(clip)]
    right = [
        Counter(labels[clip] for clip in both if one[clip].label == labels[clip])
        for one in (before, now)
    ]
    lost = [(name, num, right[1][name]) for name, num in sorted(right[0].items())]
    return Change(
        len(both),
        right[0].total(),
        right[1].total(),
        [
            ChangedClip(clip, labels[clip], before[clip].label, now[clip].label)
            for clip in both
            if before[clip].label != now[clip].label
        ],
        [one for one in lost if one[1] - one[2] >= MIN_LOST],
    )
