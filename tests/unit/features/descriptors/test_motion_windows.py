import numpy as np
import pytest

from pipelines.features.descriptors.motion_grid import MIRRORED
from pipelines.features.descriptors.motion_windows import (
    NUM_SUMMARY,
    feature_blocks,
    mirrored,
    summaries,
)
from pipelines.labs.events.feature_sets import MOTION
from pipelines.labs.features.step_features import step_features

rng = np.random.default_rng(0)
STEPS = rng.random((60, 12, 16, 16)).astype(np.float32)


def describe_moments(summary):
    return np.concatenate(
        [*MOTION.of_steps(step_features(motion=summary), np.arange(len(summary)))]
    )


@pytest.mark.parametrize("size", [7, 20, 55, 60, 100])
def test_a_recording_is_summed_up_alike_in_blocks(size):
    blocks = [
        *feature_blocks(
            iter(STEPS), size, lambda steps: step_features(motion=summaries(np.stack(steps)))
        )
    ]
    np.testing.assert_allclose(
        np.concatenate(blocks)["motion"], summaries(STEPS), rtol=1e-3, atol=1e-6
    )


@pytest.mark.parametrize(
    "describe",
    [describe_moments, lambda one: MOTION.of_events(step_features(motion=one), [(10, 35)])],
)
def test_a_mirrored_recording_has_mirrored_features(describe):
    features = describe(summaries(STEPS))
    other = describe(summaries(STEPS[:, :, ::-1][..., MIRRORED]))
    np.testing.assert_allclose(features[:, mirrored(features.shape[1])], other, atol=1e-3)


def test_events_have_the_mean_motion_of_their_quarters():
    summary = np.repeat(np.float32([1, 4, 9, 16])[:, None], NUM_SUMMARY, axis=1)
    (features,) = MOTION.of_events(step_features(motion=np.repeat(summary, 5, axis=0)), [(0, 20)])
    assert features[: 4 * 8].reshape(4, 8)[:, 0].tolist() == [1, 2, 3, 4]
