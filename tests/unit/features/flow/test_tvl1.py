import itertools

import cv2
import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from pipelines.features.flow.median import median
from pipelines.features.flow.methods import opencv_flow
from pipelines.features.flow.tvl1 import Tvl1Solver, check_supported, level_sizes
from pipelines.features.flow.tvl1_warp import padded_stack, warp
from pipelines.io.errors import ConfigError
from pipelines.settings.motion import Tvl1Parameters
from tests.unit.features.flow.conftest import (
    DEMO_PARAMETERS,
    PARAMETERS,
    REAL_VIDEOS,
    mean_end_point_error,
    moving,
    real_frames,
)


def fields(frames, parameters) -> list[np.ndarray]:
    return list(Tvl1Solver(frames[0].shape, parameters).fields(frames))


@pytest.mark.slow
@pytest.mark.parametrize("parameters", PARAMETERS)
@pytest.mark.parametrize("pattern", REAL_VIDEOS)
def test_agrees_with_opencv_on_real_pairs(pattern, parameters):
    frames = real_frames(pattern, (128, 171), 3)

    found = fields(frames, parameters)

    for flow, (previous, current) in zip(found, itertools.pairwise(frames), strict=True):
        assert mean_end_point_error(flow, opencv_flow(previous, current, parameters)) < 0.05


# 15 px is too small for a second level, 16 px is not; a width of 16 or 32 fills its last vector.
@pytest.mark.parametrize("size", [(8, 8), (15, 40), (16, 16), (33, 47), (61, 32), (101, 57)])
@pytest.mark.parametrize("parameters", PARAMETERS)
def test_agrees_with_opencv_at_odd_sizes(size, parameters):
    previous, current = moving(size, 2)

    (flow,) = fields([previous, current], parameters)

    assert flow.shape == (2, *size)
    assert mean_end_point_error(flow, opencv_flow(previous, current, parameters)) < 0.05


@pytest.mark.parametrize("median", [1, 3, 5])
def test_every_parameter_means_what_it_means_to_opencv(median):
    parameters = Tvl1Parameters(0.2, 0.1, 0.25, 3, 2, 0.02, 12, 4, 0.6, 0.0, median)
    previous, current = moving((60, 80), 2)

    (flow,) = fields([previous, current], parameters)

    assert mean_end_point_error(flow, opencv_flow(previous, current, parameters)) < 0.01


def test_streaming_gives_what_single_pairs_give_and_again_the_same():
    frames = moving((40, 50), 5)

    streamed = fields(frames, DEMO_PARAMETERS)

    singles = [fields(list(pair), DEMO_PARAMETERS)[0] for pair in itertools.pairwise(frames)]
    assert len(streamed) == 4
    np.testing.assert_array_equal(streamed, singles)
    np.testing.assert_array_equal(streamed, fields(frames, DEMO_PARAMETERS))


def test_a_cut_to_black_and_noise_stay_finite():
    noise = np.random.default_rng(0).integers(0, 256, (3, 33, 35), dtype=np.uint8)
    noise[1] = 0

    found = fields(list(noise), Tvl1Parameters())

    assert np.isfinite(found).all()


PITCH = 80


def as_plane(image: np.ndarray) -> np.ndarray:
    """An image as `tvl1_kernel` lays it out."""
    return np.pad(image, ((1, 1), (0, PITCH - image.shape[1]))).ravel()


@pytest.mark.parametrize("size", [(1, 1), (3, 5), (16, 17), (33, 64)])
def test_median_and_warping_have_the_bits_of_opencvs(size):
    rng = np.random.default_rng(0)
    image, previous = rng.uniform(0, 255, (2, *size)).astype(np.float32)
    stack = padded_stack(image)
    y, x = np.indices(size).astype(np.float32)
    for reach in (0.5, 5, 1e30):  # px; the image, its borders, far out
        u = (reach * rng.normal(size=(2, *size))).astype(np.float32)
        planes = np.stack([as_plane(values) for values in (*u, *np.zeros((8, *size), np.float32))])

        warp(stack, previous, planes, PITCH)

        pixels = np.ascontiguousarray(stack[4:-5, 4:, :3])
        expected = cv2.remap(pixels, x + u[0], y + u[1], cv2.INTER_CUBIC).reshape(*size, 3)
        warped, ix, iy = np.moveaxis(expected, 2, 0)
        np.testing.assert_array_equal(planes[2], as_plane(ix))
        np.testing.assert_array_equal(planes[3], as_plane(iy))
        np.testing.assert_array_equal(
            planes[4], as_plane(warped - ix * u[0] - iy * u[1] - previous)
        )
        for plane, component in zip(planes, u, strict=False):
            median(plane, PITCH, PITCH, size)
            np.testing.assert_array_equal(plane, as_plane(cv2.medianBlur(component, 5)))


SIDES = st.integers(8, 400)


@given(SIDES, SIDES, st.sampled_from([0.5, 0.6, 0.8, 0.9]))
def test_levels_have_the_sizes_that_opencv_resizes_to(height, width, step):
    sizes = level_sizes((height, width), Tvl1Parameters(num_scales=6, scale_step=step))

    image = np.zeros((height, width), np.float32)
    for size in sizes:
        assert image.shape == size
        image = cv2.resize(image, None, fx=step, fy=step)
    assert len(sizes) == 6 or min(image.shape) < 16


def test_only_the_illumination_term_is_refused():
    check_supported(Tvl1Parameters(tau=0.1, median_filtering=1))
    with pytest.raises(ConfigError, match=r"gamma.*found 0\.5.*tvl1-opencv"):
        check_supported(Tvl1Parameters(gamma=0.5))


@pytest.mark.slow
def test_auto_follows_a_fast_animal_and_leaves_a_plain_background_still():
    frames = [np.full((256, 340), 220, np.uint8) for _ in range(2)]
    for frame, x in zip(frames, (140, 152), strict=True):
        cv2.circle(frame, (x, 120), 14, 50, -1)

    (shallow,), (auto,), (deep,) = (
        fields(frames, Tvl1Parameters(num_scales=num_scales)) for num_scales in (5, "auto", 32)
    )

    animal = frames[0] == 50
    assert abs(auto[0][animal] - 12).mean() < 3 < abs(shallow[0][animal] - 12).mean()
    assert abs(auto[:, :40]).max() < 1 < abs(deep[:, :40]).min(axis=(1, 2))[0]
