"""Noisy copies of poses, and the detector that is trained with them."""

import numpy as np
import pytest

from docs.scripts import score_noise
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.events import fit_detector, tcn
from pipelines.labs.events.feature_sets import KEYPOINTS
from pipelines.labs.events.noise_augmentation import (
    Jitter,
    features_of,
    with_noisy_copies,
    with_wiener_filter,
)
from pipelines.labs.events.temporal_scorer import Projection
from pipelines.labs.events.training_recordings import AnnotatedRecording
from pipelines.labs.features.step_features import step_features
from pipelines.labs.features.step_settings import StepSettings
from pipelines.labs.tracks.crops import TrackCrop
from pipelines.labs.tracks.keypoints import Poses, Skeleton
from pipelines.video.frame_times import FrameTimes

FPS, SECONDS = 10, 160
STEPS = StepSettings(keypoints=Skeleton(("nose", "back", "tail")), uses_video=False)


def animal(seed):
    """Return an animal of 100 px that rests and sways for 4 s each, and its crop."""
    rng, times = np.random.default_rng(seed), np.arange(SECONDS * FPS) / FPS
    phase = 0.3 * (times % 8 >= 4).cumsum()
    points = 15 * np.c_[np.cos(phase), np.sin(phase)][:, None] + [[100, 0], [50, 0], [0, 0]]
    poses = Poses(rng.normal(points, 0.05)[None].astype("f4"), times, 1.0)
    crop = TrackCrop("", np.zeros(2), (2, 2), FrameTimes(times, FPS), poses, 0)
    events = [Event(start, start + 4, "rest") for start in range(0, SECONDS, 8)]
    features = features_of(crop, poses, STEPS)
    return AnnotatedRecording(
        features, str(seed), events, [(0, SECONDS)], step_settings=STEPS
    ), crop


@pytest.mark.parametrize(("frames", "correlation"), [(0, 0), (1, np.exp(-1 / 4))])
def test_jitter_is_relative_to_the_body_and_leaves_gaps(frames, correlation):
    poses = animal(0)[1].poses
    poses.points[0, :9] = np.nan

    noisy = Jitter(0.02, frames).add_to(poses, np.random.default_rng(0))

    noise = (noisy.points - poses.points)[0, 9:]
    assert np.isnan(noisy.points[0, :9]).all()
    assert noise.std() == pytest.approx(2, rel=0.02)
    assert (noise[1:] * noise[:-1]).mean() / noise.var() == pytest.approx(correlation, abs=0.04)


def test_the_wiener_filter_shrinks_only_what_the_noise_shifts():
    columns = np.random.default_rng(0).normal(size=(5000, 2))
    clean, noisy = (step_features(keypoints=columns + shift) for shift in ([0, 0], [0, 1]))
    recording = AnnotatedRecording(clean, "", [], [], noisy_copies=[noisy])

    projection = with_wiener_filter(Projection(KEYPOINTS, np.zeros(2), np.eye(2)), [recording])

    assert projection.axes == pytest.approx(np.diag([1, 1 / 11]), abs=0.04)


def test_an_augmentation_is_asked_for_the_steps_of_each_crop():
    rng = np.random.default_rng(0)
    features = [rng.random((length, 2), "f4") for length in (30, 50)]
    targets = [sequence.round() for sequence in features]
    plain, unchanged = (
        tcn.train(features, targets, np.random.default_rng(1), 2, augment)
        for augment in (None, lambda sequence, steps: features[sequence][steps])
    )
    assert np.array_equal(plain["input"], unchanged["input"])


@pytest.mark.slow
def test_only_a_detector_with_noisy_copies_finds_the_rest_in_noisy_tracks():
    rng, animals, (_, new) = np.random.default_rng(0), [*map(animal, range(3))], animal(9)
    noisy = features_of(new, Jitter(0.02).add_to(new.poses, rng), STEPS)

    def seconds_of_rest(recordings):
        detector = fit_detector.fit(recordings, 0, is_network_alone=True).detector
        return sum(event.end - event.start for event in detector.find(noisy))

    augmented = [with_noisy_copies({"": recording}, [crop], rng)[0] for recording, crop in animals]
    assert seconds_of_rest(augmented) == pytest.approx(SECONDS / 2, rel=0.1)
    assert seconds_of_rest([recording for recording, _ in animals]) < SECONDS / 4


def test_the_manual_follows_from_the_published_scores():
    manual = (score_noise.SCORES.parents[1] / "results_recordings.md").read_text("utf-8")
    assert score_noise.format_table() in manual
