import numpy as np
import pytest

from pipelines.features.descriptors.motion_crop import moving_part, read_both
from pipelines.features.descriptors.motion_volume import MOTION, read_motion
from tests.films import write_film


def test_the_part_with_most_motion_keeps_the_pictures_shape():
    motion = np.zeros((12, 16, 16), np.float32)
    motion[1:3, 12:15, MOTION] = 1
    motion[9, 2, MOTION] = 0.1

    (top, bottom), (left, right) = moving_part(motion)

    assert bottom - top == pytest.approx(right - left)
    assert 0.25 <= bottom - top < 0.4
    assert 0 <= top < 1 / 12
    assert left < 12 / 16
    assert 15 / 16 < right <= 1
    # Where all moves, next to nothing is cut off.
    (top, bottom), _ = moving_part(np.ones_like(motion))
    assert bottom - top > 0.8


@pytest.fixture
def film(tmp_path):
    """Of a small thing that goes to the right."""
    rng = np.random.default_rng(0)
    ground = rng.integers(0, 60, (240, 320, 3), np.uint8)
    thing = rng.integers(100, 255, (6, 6, 1), np.uint8).repeat(5, 0).repeat(5, 1)
    pictures = []
    for number in range(20):
        pictures.append(ground.copy())
        pictures[-1][30:60, 200 + 2 * number : 230 + 2 * number] = thing
    return write_film(tmp_path / "film.avi", pictures, fps=15)


def test_a_small_object_fills_its_crop(film):
    whole, part = read_both(film)

    np.testing.assert_array_equal(whole, read_motion(film, 60))
    small, large = ((volume[..., MOTION].sum(axis=(0, 3)) > 0).mean() for volume in (whole, part))
    assert large > 2 * small
    # It goes to the right in both.
    assert part[..., MOTION].sum(axis=(0, 1, 2)).argmax() == 0


def test_a_long_video_is_decoded_again_for_its_crop(film, monkeypatch):
    expected = read_both(film)

    monkeypatch.setattr("pipelines.features.descriptors.motion_crop.MAX_BUFFERED", 5)

    np.testing.assert_array_equal(read_both(film), expected)
