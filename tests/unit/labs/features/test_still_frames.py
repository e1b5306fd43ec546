import numpy as np
import pytest

from pipelines.labs.features.still_frames import FrameReuse, is_still


@pytest.mark.parametrize(
    ("side_px", "contrast", "expected"),
    [(0, 0, True), (1, 40, False), (1, -40, False), (10, 7, False), (200, -6, False)],
)
def test_noise_is_still_but_small_and_faint_objects_are_not(side_px, contrast, expected):
    reference, image = np.random.default_rng(0).integers(45, 56, (2, 126, 168, 3))
    image[:side_px, :side_px] += contrast
    assert is_still(reference.astype(np.uint8), image.astype(np.uint8)) == expected


def test_identical_images_are_encoded_once_per_period_and_only_on_demand():
    calls, image = [], np.zeros((4, 4, 3), np.uint8)
    reuse = FrameReuse(lambda images: calls.append(images) or images, ignores_noise=False)
    requests = [(image, 0), (image.copy(), 0), (image + 1, 0), (image + 1, 1)]
    lazy = [reuse.features(*request) for request in requests]
    assert not calls
    assert [features().max() for features in lazy] == [0, 0, 1, 1]
    assert len(calls) == 3
