import cv2
import numpy as np
import pytest

from pipelines.features.trajectories.camera import (
    KEYPOINTS,
    NUM_FEATURES,
    NUM_KEYPOINTS,
    CameraMotion,
    background_mask,
    fit_affine,
    fit_homography,
    match_hamming,
    stabilised,
    strongest_keypoints,
    subtract_affine,
    tracked_corners,
)
from tests.unit.features.trajectories.conftest import texture

NOBODY = np.empty((0, 4), np.float32)
SHIFT = np.array([[1, 0, 4], [0, 1, 2], [0, 0, 1]], float)
TILT = np.array([[1.01, 0.02, 3], [-0.01, 0.99, -2], [1e-5, 2e-5, 1]])


def grid(count):
    return np.random.default_rng(0).uniform(0, 100, (count, 2)).astype(np.float32)


def test_a_homography_is_found_among_outliers():
    starts = grid(200)
    ends = cv2.perspectiveTransform(starts[None], TILT)[0]
    ends[:60] += 30

    found = fit_homography(starts, ends, 1.0)

    assert cv2.perspectiveTransform(starts[None], found)[0][60:] == pytest.approx(
        ends[60:], abs=0.2
    )
    assert np.array_equal(found, fit_homography(starts, ends, 1.0))


@pytest.mark.parametrize("count", [0, 3, 50])
def test_few_matches_are_not_trusted(count):
    assert fit_homography(grid(count), grid(count), 1.0) is None


def test_few_inliers_are_not_trusted():
    ends = np.random.default_rng(1).uniform(0, 100, (60, 2)).astype(np.float32)

    assert fit_homography(grid(60), ends, 1.0) is None


@pytest.mark.slow
@pytest.mark.parametrize("keypoints", sorted(KEYPOINTS))
def test_a_pan_is_found_and_undone(keypoints):
    world = texture(200, 260)
    first = np.ascontiguousarray(world[10:150, 10:190])
    second = np.ascontiguousarray(world[8:148, 6:186])
    camera = CameraMotion(keypoints, 1.0, first, NOBODY)

    found = camera.estimate(second, NOBODY, np.broadcast_to([4.0, 2.0], (140, 180, 2)))

    assert found == pytest.approx(SHIFT, abs=0.05)
    assert np.abs(stabilised(first, second, found).astype(int) - first).mean() < 3


@pytest.mark.parametrize("homography", [np.eye(3), SHIFT, TILT])
def test_stabilisation_fills_the_border_from_the_first_frame(homography):
    height, width = 60, 90
    first, second = np.full((height, width), 7, np.uint8), np.full((height, width), 200, np.uint8)
    points = np.array([[(x, y) for x in range(width)] for y in range(height)], float)
    x, y = np.moveaxis(cv2.perspectiveTransform(points, homography), 2, 0)

    is_seen = (x > 5) & (x < width - 6) & (y > 5) & (y < height - 6)
    assert np.array_equal(stabilised(first, second, homography), np.where(is_seen, 200, 7))


def test_a_mask_leaves_out_boxes_with_their_edges():
    boxes = np.array([[-5, 1, 1, 2], [3.5, 0, 9, 0.5], [20, 20, 30, 30]], np.float32)

    assert (background_mask((4, 6), boxes) == 0).astype(int).tolist() == [
        [0, 0, 0, 0, 1, 1],
        [1, 1, 0, 0, 0, 0],
        [1, 1, 0, 0, 0, 0],
        [0, 0, 0, 0, 0, 0],
    ]


def beside_people():
    """A picture of 400 px whose left half has the strongest texture, and a mask of people there."""
    picture = texture(320, 400)
    picture[:, 200:] = 128 + 0.7 * (picture[:, 200:].astype(float) - 128)
    return picture, background_mask(picture.shape, np.array([[0, 0, 199.5, 320]], np.float32))


@pytest.mark.parametrize("keypoints", sorted(KEYPOINTS))
def test_people_take_no_keypoints_from_the_ground(keypoints):
    picture, mask = beside_people()

    found = strongest_keypoints(KEYPOINTS[keypoints][0](), picture, mask)

    # ORB has a share of points for each of its scales, and may miss a few.
    assert 0.95 * NUM_KEYPOINTS <= len(found.positions) <= NUM_KEYPOINTS
    assert len(found.descriptors) == len(found.positions)
    assert found.positions[:, 0].min() > 199.5


def test_people_take_no_features_from_the_ground():
    picture, mask = beside_people()

    starts, ends = tracked_corners(picture, mask, np.ones((320, 400, 2), np.float32))

    assert len(starts) == NUM_FEATURES
    assert starts[:, 0].min() >= 200
    assert np.array_equal(ends, starts + 1)


def test_a_frame_without_texture_gives_nothing():
    blank = np.zeros((64, 64), np.uint8)
    camera = CameraMotion("orb", 1.0, blank, NOBODY)

    assert camera.estimate(blank, NOBODY, np.zeros((64, 64, 2), np.float32)) is None


def test_bits_are_matched_as_by_opencv():
    rng = np.random.default_rng(0)
    # Few bits, so that many distances are equal.
    first, second = (rng.integers(0, 256, (num, 32), np.uint8) & 17 for num in (90, 70))

    found = match_hamming(first, second)

    matches = cv2.BFMatcher(cv2.NORM_HAMMING, crossCheck=True).match(first, second)
    assert len(matches) > 20
    np.testing.assert_array_equal(found[0], [match.queryIdx for match in matches])
    np.testing.assert_array_equal(found[1], [match.trainIdx for match in matches])


ZOOM_AND_ROLL = np.array([[1.01, 0.02, -3], [-0.02, 1.01, 2]])


def camera_flow(affine, side_px, scale=1.0):
    """The flow (H, W, 2) of an affine map, on a level with `scale` frame px per px."""
    pixels = np.dstack(np.meshgrid(*[np.arange(side_px, dtype=np.float32)] * 2))
    return cv2.transform(scale * pixels, affine) / scale - pixels


def test_the_affine_model_ignores_people_even_if_they_fill_most_of_the_frame():
    field, points = camera_flow(ZOOM_AND_ROLL, 100), grid(400).round() % 100
    field[:, :70] = 6, 0
    person = np.array([[0, 0, 69, 99]], np.float32)

    assert fit_affine(points, person, field, 1.0) == pytest.approx(ZOOM_AND_ROLL, abs=1e-3)
    assert fit_affine(points, NOBODY, field, 1.0)[:, 2] == pytest.approx([6, 0], abs=1e-3)


@pytest.mark.parametrize(("num_points", "noise_px"), [(0, 0), (50, 0), (200, 30)])
def test_too_few_points_or_inliers_give_no_affine_model(num_points, noise_px):
    field = np.random.default_rng(0).normal(0, noise_px, (100, 100, 2)).astype(np.float32)

    assert fit_affine(grid(num_points), NOBODY, field, 1.0) is None


@pytest.mark.parametrize("scale", [1.0, 2.0])
def test_subtracting_the_camera_leaves_the_own_motion_within_the_view(scale):
    field = camera_flow(ZOOM_AND_ROLL, 50, scale) + np.float32([1, -2])

    residual = subtract_affine(field, ZOOM_AND_ROLL, scale)

    assert residual.dtype == np.float32
    np.testing.assert_allclose(residual[12:38, 12:38], np.tile([1, -2], (26, 26, 1)), atol=1e-4)
    assert not residual[[0, -1]].any()
    assert not residual[:, [0, -1]].any()
