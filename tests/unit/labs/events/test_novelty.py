import numpy as np
import pytest

from pipelines.labs.events.novelty import MAX_NOVELTY, mean_scene, novelty_score, training_scenes
from pipelines.labs.features.step_features import step_features


def recording(camera, seed):
    background = np.random.default_rng(camera).uniform(50, 200, 48)
    brightness = background + np.random.default_rng(seed).normal(0, 10, (50, 48))
    return step_features(absent=np.zeros((50, 1)), brightness=brightness)


@pytest.mark.parametrize("cameras", [[0], [0, 0, 0], [0, 0, 1, 1]])
def test_only_another_camera_is_novel(cameras):
    scenes = training_scenes([recording(camera, seed) for seed, camera in enumerate(cameras)])
    familiar, novel = (novelty_score(mean_scene([recording(one, 9)]), scenes) for one in (0, 2))
    assert familiar < MAX_NOVELTY < novel


def test_steps_without_the_animal_do_not_count():
    features = recording(0, 0)
    expected = mean_scene([features[:20]])
    features["absent"][20:], features["brightness"][20:] = 1, 0
    np.testing.assert_allclose(mean_scene([features[:7], features[7:]]), expected)
    assert mean_scene([features[20:]]) is None
