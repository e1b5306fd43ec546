import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from pipelines.labs.features.keypoint_features import MAX_KEYPOINTS, SLOW_SPEED, keypoint_features

TIMES = np.arange(301) / 30
STEPS = range(50)


def wandering(num_animals=3, num_keypoints=4, num_axes=2, seed=0):
    """Return random walks of slightly deforming skeletons, in px."""
    rng = np.random.default_rng(seed)
    walks = rng.normal(0, 2, (num_animals, len(TIMES), 1, num_axes)).cumsum(axis=1)
    skeletons = rng.normal(0, 20, (num_animals, 1, num_keypoints, num_axes))
    jitter = rng.normal(0, 1, (num_animals, len(TIMES), num_keypoints, num_axes))
    return (300 + walks + skeletons + jitter).astype(np.float32)


def columns_of(points, animal=0, steps=STEPS, times=TIMES):
    return keypoint_features(points, times, 0.2, steps, animal, completes_poses=True)


def has_column(columns, expected):
    return np.isclose(columns, np.reshape(expected, (-1, 1)), atol=2e-3).all(axis=0).any()


def test_speeds_and_distances_are_in_body_lengths():
    # An animal of 20 px walks at 10 px/s towards the tail of another, which stands.
    walker = np.array([[20, 0], [0, 0]]) + TIMES[:, None, None] * [10, 0]
    standing = np.broadcast_to([[220, 0], [200, 0]], walker.shape)
    columns = columns_of(np.stack([walker, standing]).astype(np.float32))
    nose_to_tail = (180 - 10 * (np.arange(50) + 0.5) * 0.2) / 20
    assert has_column(columns, np.arcsinh(0.5 / SLOW_SPEED))
    assert has_column(columns, 1 / (1 + nose_to_tail))


@pytest.mark.parametrize("animal", [0, None])
def test_unit_and_origin_do_not_matter(animal):
    points = wandering()
    moved = columns_of(points / 100 - 7, animal)
    np.testing.assert_allclose(moved, columns_of(points, animal), atol=2e-3)


def test_order_of_animals_does_not_matter():
    points = wandering()
    np.testing.assert_allclose(columns_of(points[::-1], 2), columns_of(points, 0), atol=1e-5)
    np.testing.assert_allclose(columns_of(points[::-1], None), columns_of(points, None), atol=1e-5)


def test_frame_rate_does_not_matter():
    def circling(times):
        angles = times[:, None] + [0.4, 0.2, 0]
        return np.stack([np.cos(angles), np.sin(angles)], axis=-1, dtype=np.float32)[None]

    fast = np.arange(1001) / 100
    np.testing.assert_allclose(
        columns_of(circling(fast), times=fast), columns_of(circling(TIMES)), atol=0.02
    )


@pytest.mark.slow
@pytest.mark.parametrize("num_axes", [2, 3])
@pytest.mark.parametrize("num_keypoints", [1, 2, 50])
@pytest.mark.parametrize("missing", [0, 0.2, 1])
def test_any_tracks_give_finite_columns_in_any_blocks(num_keypoints, num_axes, missing):
    points = wandering(3, num_keypoints, num_axes)
    points[np.random.default_rng(0).random(points.shape[:3]) < missing] = np.nan
    points[0, 100] = 1e9
    for animal in (0, None):
        # The last steps are after the end of the tracks.
        whole = columns_of(points, animal, range(60))
        blocks = [columns_of(points, animal, steps) for steps in (range(7), range(7, 60))]
        np.testing.assert_array_equal(np.concatenate(blocks), whole)
        assert np.isfinite(whole.astype(np.float16)).all()
        assert columns_of(points[:1, :1], animal, range(60), TIMES[:1]).shape == whole.shape


@pytest.mark.parametrize("num_axes", [2, 3])
def test_a_missing_keypoint_does_not_shift_the_others(num_axes):
    turns = Rotation.from_euler("z", TIMES[:, None]).as_matrix()[:, :num_axes, :num_axes]
    rigid = wandering(1, 5, num_axes)[:, :1] @ turns.astype(np.float32)
    gappy = rigid.copy()
    gappy[0, 100:200, 0] = gappy[0, 150:250, 3] = np.nan

    def error(**options):
        whole, partial = (
            keypoint_features(p, TIMES, 0.2, STEPS, 0, **options) for p in (rigid, gappy)
        )
        return np.abs(whole - partial)[:, 1:].max()  # The first column is the visible share.

    assert error(completes_poses=True) < 0.01 < 0.5 < error()


def test_large_skeletons_add_no_columns():
    largest = columns_of(wandering(1, MAX_KEYPOINTS))
    assert columns_of(wandering(1, 50)).shape == largest.shape
