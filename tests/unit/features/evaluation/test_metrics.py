import numpy as np
import pytest

from pipelines.features.evaluation.metrics import (
    is_in_top_k,
    recall_percent,
)

CLASSES = ["a", "b", "c"]
SHARES = np.array([[0.5, 0.3, 0.2], [0.2, 0.5, 0.3], [0.4, 0.3, 0.3]], np.float32)


def test_top_k_by_hand():
    labels = ["b", "a", "c"]

    # The third video's b and c are equal: b comes first.
    assert [sum(is_in_top_k(SHARES, CLASSES, labels, k)) for k in (1, 2, 3)] == [0, 1, 3]
    assert is_in_top_k(SHARES, CLASSES, ["a", "b", "other"], 3) == [True, True, False]


def test_recall_by_hand():
    neighbours = [["b", "a", "c"], ["c", "c", "c"], ["a", "b", "b"]]

    assert [recall_percent(neighbours, ["a", "a", "a"], k) for k in (1, 2, 3, 9)] == pytest.approx(
        [100 / 3, 200 / 3, 200 / 3, 200 / 3]
    )
