from itertools import combinations_with_replacement

import numpy as np
import pytest
from scipy.linalg import sqrtm

from pipelines.features.descriptors.motion_vector import (
    CORNERS,
    FINE_GRID,
    NUM_FEATURES,
    SPACING,
    _cooccurrence,
    motion_vector,
)


def action(top, left, size, directions=(0, 2)):
    """Histograms of a square whose sides move in two directions, one after the other."""
    motion = np.zeros((16, *FINE_GRID, 16), np.float32)
    square = motion[:, top : top + size, left : left + size]
    square[:8, :, : size // 2, directions[0]] = square[8:, :, size // 2 :, directions[1]] = 40
    square[..., 8] = square[..., :8].sum(axis=-1) / 2
    return motion


def test_cooccurrence_equals_a_literal_loop():
    volume = np.random.default_rng(0).random((4, 8, 9, 2), np.float32)
    blocks = np.sqrt(
        [
            np.concatenate([volume[*(start + (1, SPACING, SPACING) * c)] for c in CORNERS])
            for start in np.ndindex(3, 8 - SPACING, 9 - SPACING)
        ]
    )
    root, by_offset = sqrtm(blocks.T @ blocks.astype(float)).reshape(8, 2, 8, 2), {}
    for first, second in combinations_with_replacement(range(8), 2):
        offset = tuple(CORNERS[second] - CORNERS[first])
        by_offset.setdefault(offset, []).append(root[first, :, second])
    expected = [sum(pairs) / len(pairs) ** 0.5 for _, pairs in sorted(by_offset.items())]

    np.testing.assert_allclose(_cooccurrence(volume), np.ravel(expected), 1e-4)


def test_position_and_size_matter_less_than_direction_and_order():
    motion = action(4, 4, 8)
    vector = motion_vector(motion)

    assert vector.shape == (NUM_FEATURES,)
    assert vector @ motion_vector(action(12, 20, 8)) == pytest.approx(1, abs=1e-4)
    larger = vector @ motion_vector(action(5, 10, 14))
    assert larger > 0.9
    for other in (action(4, 4, 8, (4, 2)), motion[::-1]):
        assert vector @ motion_vector(other) < larger - 0.1


def test_the_vector_fades_with_the_motion():
    motion = action(4, 4, 8)

    none, weak, slow, full = (
        np.linalg.norm(motion_vector(motion * scale)) for scale in (0, 0.1, 0.2, 1)
    )

    assert none == weak == 0 < slow < 0.9
    assert full == pytest.approx(1)


def test_a_brief_small_action_in_a_long_noisy_video_has_full_weight():
    noise = np.full((*FINE_GRID, 16), 0.05, np.float32)

    vector = motion_vector([*[noise] * 600, *action(4, 4, 2), *[noise] * 600])

    assert np.linalg.norm(vector) == pytest.approx(1)
