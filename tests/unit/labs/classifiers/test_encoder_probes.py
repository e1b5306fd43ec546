import numpy as np
import pytest

from pipelines.labs.classifiers.encoder_probes import AttentiveProbe, LinearProbe
from pipelines.labs.classifiers.feature_classifier import TrainingVideos

NUM_PLACES, NUM_FEATURES = 40, 16


def videos(num, seed):
    """Noise, but for one place somewhere: its features tell the class, and that it matters."""
    rng = np.random.default_rng(seed)
    features = rng.normal(size=(num, NUM_PLACES, NUM_FEATURES))
    labels = rng.integers(0, 2, num)
    place = rng.integers(0, NUM_PLACES, num)
    features[np.arange(num), place, 0] = 8
    features[np.arange(num), place, 1] = np.where(labels, 3, -3)
    return features.astype(np.float16), labels


@pytest.mark.slow
def test_attention_finds_the_place_that_matters():
    train, labels = videos(120, seed=0)
    test, expected = videos(100, seed=1)
    groups = [str(number) for number in range(120)]

    right = {
        kind: np.mean(
            [
                probe.score(video).probabilities.argmax() == label
                for video, label in zip(test, expected, strict=True)
            ]
        )
        for kind in (LinearProbe, AttentiveProbe)
        for probe in [kind.fit(TrainingVideos(train, labels, groups, 2, seed=0))]
    }

    assert right[AttentiveProbe] > 0.95
    assert right[LinearProbe] < 0.85
