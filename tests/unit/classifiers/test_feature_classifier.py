import numpy as np
import pytest

from pipelines.classifiers.feature_classifier import calibrated, held_out_folds


def test_neighbours_are_held_out_together_where_no_recording_is_known():
    labels = ["hug"] * 6 + ["kick"] * 9
    alone = [str(number) for number in range(len(labels))]

    folds = held_out_folds(labels, alone, 5)

    parts = sorted(sorted(test.tolist()) for _, test in folds)
    assert parts == [[0, 1, 6, 7, 8], [2, 3, 9, 10, 11], [4, 5, 12, 13, 14]]
    # Known ones stay whole.
    recordings = ["a", "b", "a", "b", "c", "c"] + ["a", "b", "c"] * 3
    for train, test in held_out_folds(labels, recordings, 5):
        assert not {recordings[place] for place in train} & {recordings[place] for place in test}


@pytest.mark.parametrize(("num", "expected"), [(2, 0.85), (400, 1.0)])
def test_few_held_out_answers_make_no_classifier_certain(num, expected):
    labels, choices = np.arange(num) % 2, np.arange(0.5, 1.01, 0.05)

    def answers(sure: float) -> np.ndarray:
        return np.where(np.eye(2)[labels] == 1, sure, 1 - sure)

    assert calibrated(answers, [1.0, *choices], labels) == pytest.approx(expected)
