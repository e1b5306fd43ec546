import numpy as np
import pytest
import torch
from PIL import Image

from pipelines.features.clips.transforms import (
    Crop,
    flow_clips,
    flow_input,
    resized_window,
    rgb_clips,
    rgb_input,
    spread_crops,
    standardised_flow,
    training_crop,
)
from pipelines.settings.clips import ClipConfig, ResizedCropConfig

RNG = np.random.default_rng(0)
FRAMES = RNG.integers(0, 256, (3, 10, 14, 3), dtype=np.uint8)
FLOW = RNG.normal(0, 5, (3, 2, 10, 14)).astype(np.float32)
MEAN, STD = (0.4, 0.5, 0.6), (0.2, 0.25, 0.3)


@pytest.mark.parametrize("is_flipped", [False, True])
def test_rgb_equals_the_literal_formula(is_flipped):
    config = ClipConfig(crop_px=6, rgb_mean=MEAN, rgb_std=STD)

    raw = rgb_clips([FRAMES], [Crop(2, 5, 6, is_flipped)], 6)
    found = rgb_input(torch.from_numpy(raw), config)[0].numpy()

    assert found.shape == (3, 3, 6, 6)
    assert found.dtype == np.float32
    for channel, time, row, column in np.ndindex(found.shape):
        source = 5 + (5 - column if is_flipped else column)
        value = FRAMES[time, 2 + row, source, channel] / 255
        expected = (value - MEAN[channel]) / STD[channel]
        assert found[channel, time, row, column] == pytest.approx(expected, abs=1e-5)


def test_flow_equals_the_literal_formula():
    found = flow_input(torch.from_numpy(flow_clips([FLOW], [Crop(1, 3, 8, False)])), 4.0)[0]

    expected = np.clip(FLOW[:, :, 1:9, 3:11] / 4, -1, 1).transpose(1, 0, 2, 3)
    np.testing.assert_allclose(found, expected, atol=1e-6)
    assert found.max() == 1


def test_flipping_flow_equals_the_flow_of_the_flipped_video():
    # Mirroring the picture mirrors the field and turns rightward into leftward, exactly.
    mirrored = FLOW[..., ::-1] * np.array([-1, 1], np.float32)[:, None, None]

    found = flow_clips([FLOW], [Crop(1, 2, 8, True)])[0]

    np.testing.assert_array_equal(found, flow_clips([mirrored], [Crop(1, 14 - 2 - 8, 8, False)])[0])


def test_stored_clips_are_left_alone():
    frames, flow = FRAMES.copy(), FLOW.copy()

    rgb_clips([frames], [Crop(0, 0, 10, True)], 10)
    flow_clips([flow], [Crop(0, 0, 10, True)])

    np.testing.assert_array_equal(frames, FRAMES)
    np.testing.assert_array_equal(flow, FLOW)


def test_crops_lie_along_the_longer_side():
    assert [crop[:3] for crop in spread_crops((8, 12), 6, 3)] == [(1, 0, 6), (1, 3, 6), (1, 6, 6)]
    assert [crop[:3] for crop in spread_crops((12, 8), 6, 3)] == [(0, 1, 6), (3, 1, 6), (6, 1, 6)]
    assert [crop.top for crop in spread_crops((12, 8), 6, 4)] == [0, 2, 4, 6]
    assert not any(crop.is_flipped for crop in spread_crops((8, 12), 6, 3))
    with pytest.raises(ValueError, match="does not fit"):
        spread_crops((8, 12), 9, 3)


SCALES = (1.0, 0.8409, 0.7071, 0.5946, 0.5)
PICTURES = np.random.default_rng(0).integers(0, 256, (2, 40, 50, 3), dtype=np.uint8)


def crops(count, size=(40, 50), scales=SCALES, is_flipping=True):
    rng = np.random.default_rng(0)
    config = ClipConfig(crop_scales=scales, horizontal_flip=is_flipping)
    return [training_crop(rng, size, config) for _ in range(count)]


@pytest.mark.slow
def test_every_scale_of_the_shorter_side_is_drawn_equally_often():
    sides = [crop.side for crop in crops(3000)]

    expected = [40, 33, 28, 23, 20]
    assert set(sides) == set(expected)
    # Five standard deviations of a binomial count.
    assert all(abs(sides.count(side) - 600) < 5 * np.sqrt(480) for side in expected)


@pytest.mark.parametrize("size", [(40, 50), (50, 40), (7, 7)])
def test_windows_lie_in_the_frame_and_reach_its_corners(size):
    found = crops(4000, size, (0.8, 1.0))

    for crop in found:
        assert 0 <= crop.top <= size[0] - crop.side
        assert 0 <= crop.left <= size[1] - crop.side
    small = [crop for crop in found if crop.side == int(0.8 * min(size))]
    places = {(crop.top, crop.left) for crop in small}
    side = small[0].side
    assert {top for top, _ in places} == set(range(size[0] - side + 1))
    assert {left for _, left in places} == set(range(size[1] - side + 1))


def test_half_are_mirrored_and_switching_it_off_moves_no_window():
    flipping, plain = crops(1000), crops(1000, is_flipping=False)

    assert [crop[:3] for crop in flipping] == [crop[:3] for crop in plain]
    assert not any(crop.is_flipped for crop in plain)
    assert np.mean([crop.is_flipped for crop in flipping]) == pytest.approx(0.5, abs=0.08)


@pytest.mark.parametrize("side", [12, 20, 31])
def test_resizing_is_that_of_pil(side):
    crop = Crop(3, 5, 20, True)

    found = resized_window(PICTURES, crop, side)

    for frame, resized in zip(PICTURES, found, strict=True):
        window = Image.fromarray(frame[3:23, 5:25])
        expected = np.asarray(window.resize((side, side), Image.Resampling.BILINEAR))
        # Exact where it shrinks; enlarged values may round the other way.
        np.testing.assert_allclose(resized.astype(int), expected.astype(int), atol=2)
        if side <= 20:
            np.testing.assert_array_equal(resized, expected)


def test_standardised_flow_ignores_camera_translation_and_speed():
    crops = [Crop(1, 2, 8, False)]
    panning = np.random.default_rng(1).normal(0, 5, (3, 2, 1, 1))

    plain = standardised_flow(flow_clips([FLOW], crops), 1.0)
    faster = standardised_flow(flow_clips([3 * FLOW + panning], crops), 1.0)
    static = standardised_flow(flow_clips([np.zeros_like(FLOW)], crops), 1.0)

    np.testing.assert_allclose(faster, plain, atol=1e-3)
    assert np.abs(plain).mean() == pytest.approx(1 / 3, abs=0.01)
    assert not static.any()


@pytest.mark.parametrize("seed", range(5))
def test_a_random_resized_crop_has_its_ranges_and_the_pixels_of_pil(seed):
    rng = np.random.default_rng(seed)
    frames = rng.integers(0, 256, (1, 120, 160, 3), dtype=np.uint8)
    config = ClipConfig(resized_crop=ResizedCropConfig((0.3, 0.4), (1.5, 2.0)))

    top, left, height, width, _ = crop = training_crop(rng, (120, 160), config)

    assert 0.29 < height * width / 120 / 160 < 0.41
    assert 1.48 < width / height < 2.02
    image = Image.fromarray(frames[0]).crop((left, top, left + width, top + height))
    expected = np.array(image.resize((32, 32), Image.Resampling.BILINEAR), int)
    np.testing.assert_allclose(resized_window(frames, crop, 32)[0], expected, atol=1)


def test_clips_that_share_frames_equal_those_transformed_alone():
    a, b, c = np.random.default_rng(0).integers(256, size=(3, 12, 16, 3), dtype=np.uint8)
    clips = [[a, b, c], [c, c, a], [b, c, c]]
    crops = [Crop(1, 2, 9, True), Crop(0, 0, 6, False), Crop(1, 2, 9, True)]

    for raw, clip, crop in zip(rgb_clips(clips, crops, 6), clips, crops, strict=True):
        np.testing.assert_array_equal(raw, rgb_clips([np.array(clip)], [crop], 6)[0])
