from itertools import product

import numpy as np
import pytest

from pipelines.labs.events.viterbi import NOTHING, OnlineViterbi, Run, runs, viterbi_paths


def gain(path, scores, threshold, cost):
    own = sum(
        scores[step, label] - threshold for step, label in enumerate(path) if label != NOTHING
    )
    return own - cost * np.count_nonzero(np.diff(path))


def test_the_path_is_the_best_of_all():
    rng = np.random.default_rng(0)
    thresholds, costs = np.float32([0.3, 0.6, 0.4]), np.float32([0.1, 0.2, 0.5])
    for _ in range(3):
        scores = rng.random((6, 2)).astype(np.float32)
        for found, *setting in zip(
            viterbi_paths(scores, thresholds, costs), thresholds, costs, strict=True
        ):
            best = max(gain(path, scores, *setting) for path in product((NOTHING, 0, 1), repeat=6))
            assert gain(found, scores, *setting) == pytest.approx(best, abs=1e-5)


def test_a_recording_in_blocks_has_the_same_path():
    rng = np.random.default_rng(1)
    scores = rng.random((200, 3)).astype(np.float32)
    steady = OnlineViterbi(0.5, 0.6, num_classes=3)
    parts = [steady.add(block) for block in np.split(scores, [0, 1, 7, 50, 51, 120])]
    parts.append(steady.finish())
    (whole,) = viterbi_paths(scores, np.float32([0.5]), np.float32([0.6]))
    assert np.concatenate(parts).tolist() == whole.tolist()
    # It need not wait for the end.
    assert sum(map(len, parts[:-1])) > 150


def test_runs_are_the_steps_of_one_class():
    assert runs(np.int8([-1, 2, 2, 0, -1, 0])) == [Run(1, 3, 2), Run(3, 4, 0), Run(5, 6, 0)]
    assert runs(np.int8([])) == []
