"""What a classifier of motion makes of clips while somebody labels them.

Every answer is honest: clips that have a label are judged by classifiers that have not learned from
them, so that the same clips can be compared before and after some labels.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import NamedTuple

import msgspec
import numpy as np
from numpy.typing import NDArray

from pipelines.classifiers.calibration import stated_percent
from pipelines.classifiers.feature_classifier import (
    TrainedClassifier,
    TrainingVideos,
    held_out_folds,
)
from pipelines.classifiers.methods import fit
from pipelines.io.arrays import FloatArray

# Similarity falls to a third where the cosine is less by this.
REACH = 0.125


def most_useful(
    embeddings: NDArray[np.float32],
    probabilities: NDArray[np.float32],
    is_labelled: NDArray[np.bool_],
    num: int,
) -> list[int]:
    """Places of the clips without a label that are best labelled next, the best first.

    A set of labelled clips is worth the sum, over all clips, of a clip's doubt times its similarity
    to the nearest labelled one. The clip that adds most is taken, then the next. So the chosen ones
    are typical of many clips that the model is unsure of, and unlike each other.

    Embeddings (V, E) have length 1, probabilities are (V, K).
    """
    similarity = np.exp((embeddings @ embeddings.T - 1) / REACH)
    second, first = np.sort(probabilities, axis=1)[:, -2:].T
    doubt = 1 - (first - second)
    covered = similarity[:, is_labelled].max(axis=1, initial=0)
    is_free = ~is_labelled
    chosen: list[int] = []
    for _ in range(min(num, int(is_free.sum()))):
        gain = doubt @ np.maximum(similarity - covered[:, None], 0)
        best = int(np.where(is_free, gain, -1).argmax())
        chosen.append(best)
        is_free[best] = False
        covered = np.maximum(covered, similarity[:, best])
    return chosen


METHOD = "motion_similarity"
NUM_FOLDS = 4
# A class that loses fewer right answers may do so by chance.
FEWEST_LOST = 2


class Described(NamedTuple):
    volume: FloatArray  # see `pipelines.features.motion_volume`
    group: str  # clips of one recording are held out together


class Answer(msgspec.Struct, frozen=True):
    label: str
    percent: int  # It says how sure the answer is.


class Learned(NamedTuple):
    """What was learned from some labels, by number of the clip."""

    answers: Mapping[int, Answer]
    next: Sequence[int]  # clips without a label, the most useful first


class ChangedClip(msgspec.Struct, frozen=True):
    clip: int
    label: str
    before: str
    now: str


class Change(msgspec.Struct, frozen=True):
    """How right the same clips are judged before and after."""

    num: int
    right_before: int
    right_now: int
    clips: Sequence[ChangedClip]
    worse: Sequence[tuple[str, int, int]]  # classes with their right answers before and now


def learn(clips: Mapping[int, Described], labels: Mapping[int, str]) -> Learned | None:
    """Learn from the clips that have a label; None while these are of one class."""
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
        if len({labels[labelled[place]] for place in train}) < 2:
            continue
        classifier = fitted([labelled[place] for place in train])
        for clip in (labelled[place] for place in test):
            scores[clip] = classifier.score(clips[clip].volume)
    answers = {}
    for clip, score in scores.items():
        best = int(score.probabilities.argmax())
        answers[clip] = Answer(classes[best], stated_percent(float(score.probabilities[best])))
    if not unlabelled:
        return Learned(answers, [])
    order = [*scores]
    places = most_useful(
        np.stack([scores[clip].embedding for clip in order]),
        np.stack([scores[clip].probabilities for clip in order]),
        np.array([bool(labels.get(clip)) for clip in order]),
        len(unlabelled),
    )
    return Learned(answers, [order[place] for place in places])


def change(
    before: Mapping[int, Answer], now: Mapping[int, Answer], labels: Mapping[int, str]
) -> Change:
    """Compare two answers to each clip that has a label now."""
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
        [one for one in lost if one[1] - one[2] >= FEWEST_LOST],
    )
