import cv2
import numpy as np
import pytest

from pipelines.features.flow import farneback_kernel as kernel
from pipelines.features.flow.farneback import (
    Level,
    build_levels,
    expand,
    pyramid_flow,
    smoothed_images,
)
from tests.unit.features.trajectories.conftest import texture


@pytest.mark.slow
def test_one_level_equals_opencv():
    first, second = texture(70, 90), np.roll(texture(70, 90), (1, 2), axis=(0, 1))
    expected = cv2.calcOpticalFlowFarneback(
        first, second, None, 0.5, 0, 10, 2, 7, 1.5, cv2.OPTFLOW_FARNEBACK_GAUSSIAN
    )
    levels = build_levels(70, 90, 1)
    polynomials = [
        [expand(image) for image in smoothed_images(frame, levels)] for frame in (first, second)
    ]

    [found] = pyramid_flow(*polynomials)

    filtered = np.dstack([cv2.medianBlur(expected[..., c].copy(), 5) for c in (0, 1)])
    assert np.abs(found - filtered).mean() < 1e-3
    assert np.abs(found - filtered).max() < 0.05


@pytest.mark.parametrize("size", [(60, 80), (33, 47)])
def test_the_frame_itself_is_smoothed_as_by_opencv(size):
    frame = texture(*size)

    [found] = smoothed_images(frame, [Level(*size, 1.0)])

    expected = cv2.GaussianBlur(frame.astype(np.float32), (3, 3), 0)
    np.testing.assert_array_equal(found, expected)


@pytest.mark.slow
def test_a_shift_is_found_at_every_level():
    world = texture(140, 180)
    first, second = world[4:124, 6:166], world[2:122, 2:162]
    levels = build_levels(120, 160, 3)
    polynomials = [
        [expand(image) for image in smoothed_images(np.ascontiguousarray(frame), levels)]
        for frame in (first, second)
    ]

    fields = pyramid_flow(*polynomials)

    for level, field in zip(levels, fields, strict=True):
        inner = field[16:-16, 16:-16] * level.scale
        assert np.median(inner, axis=(0, 1)) == pytest.approx([4, 2], abs=0.15)


@pytest.mark.parametrize(
    ("size", "count"),
    [
        ((120, 160), 4),
        ((276, 400), 7),
        ((2160, 3840), 8),
        ((31, 99), 0),
        # The next level's short side is 31.8 px: less than a patch, though it rounds to one.
        ((180, 320), 5),
        ((640, 360), 7),
        ((240, 320), 6),
        # The last level's is a patch to the px.
        ((256, 340), 7),
    ],
)
def test_levels_end_where_a_patch_no_longer_fits(size, count):
    levels = build_levels(*size, 8)

    assert len(levels) == count
    assert all(min(level.height, level.width) >= 32 for level in levels)


@pytest.mark.slow
@pytest.mark.parametrize("size", [(60, 80), (61, 83)])
def test_a_field_is_enlarged_as_by_opencv(size):
    height, width = size
    field = np.random.default_rng(0).normal(size=(43, 2, 64)).astype(np.float32)
    found = np.empty((height, 2, 96), np.float32)

    kernel.enlarge(field, 57, width, np.float32(1.5), found)

    pixels = np.ascontiguousarray(np.moveaxis(field[..., :57], 1, 2))
    expected = cv2.resize(pixels, (width, height)) * np.float32(1.5)
    np.testing.assert_array_equal(np.moveaxis(found[..., :width], 1, 2), expected)
