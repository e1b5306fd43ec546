"""Decoding that gets totals right, and the detector of poses that uses it."""

from dataclasses import replace

import numpy as np
import pytest
import safetensors.numpy
from scipy.ndimage import gaussian_filter1d

from docs.scripts import score_poses
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.events import fit_detector, fit_temporal_network, learn_events, matched_decoding
from pipelines.labs.events.decoding import Smoothing
from pipelines.labs.events.detector import EventDetector
from pipelines.labs.events.likely_misses import find_likely_misses
from pipelines.labs.events.matched_decoding import match_totals
from pipelines.labs.events.streaming import StreamingDetector
from pipelines.labs.events.training_recordings import AnnotatedRecording
from pipelines.labs.events.training_set import TrainingSet
from pipelines.labs.events.viterbi import runs
from pipelines.labs.features.step_features import step_features
from pipelines.labs.features.step_settings import StepSettings
from pipelines.labs.observations.compare_observers import Pair
from pipelines.labs.observations.validation import Validation

POSES, SHARED = StepSettings(1.0, uses_video=False), Smoothing(0.35, 1.0)


def events_of(path):
    return [Event(first, end, "ab"[label]) for first, end, label in runs(path)]


def animal(seed, signal=(0.6, 0.3), noise=0.15, num_runs=150):
    """Its features can serve as scores, which are weak for the rarer class."""
    rng = np.random.default_rng(seed)
    labels = rng.choice([-1, 0, 1], num_runs, p=[0.5, 0.35, 0.15])
    path = np.repeat(labels, rng.integers(3, 12, num_runs))
    scores = signal * (path[:, None] == [0, 1]) + rng.normal(0.15, noise, (len(path), 2))
    features = step_features(keypoints=gaussian_filter1d(scores, 1, axis=0).clip(0, 1))
    return AnnotatedRecording(
        features, str(seed), events_of(path), [(0, len(path))], step_settings=POSES
    )


def scores_of(recording):
    return recording.features["keypoints"].astype("f4")


def match(animals, shared=SHARED):
    return match_totals(
        TrainingSet(animals, 0), dict(enumerate(map(scores_of, animals))), [0, 1], shared
    )


def decode(smoothing, scores):
    return events_of(smoothing.decoder(2).decode(smoothing.evidence(scores)))


def validate(animals, detected):
    pairs = [
        Pair(recording.events, events, recording.annotated, video=recording.group)
        for recording, events in zip(animals, detected, strict=True)
    ]
    return Validation(pairs).summarise()


def largest_bias(smoothing):
    unseen = [*map(animal, range(10, 20))]
    rows = validate(unseen, [decode(smoothing, scores_of(recording)) for recording in unseen])
    return max(abs(row.bias_percent) for row in rows)


def test_matching_removes_the_bias_on_other_animals():
    assert largest_bias(match([*map(animal, range(6))])) < 10 < 25 < largest_bias(SHARED)


def test_time_that_was_not_labelled_does_not_count_as_background():
    def partly_labelled(recording):
        events = [
            event for event in recording.events if event.start < (800, 500)[event.label == "b"]
        ]
        return recording._replace(
            events=events, annotated=[(0, 800)], unobserved={"b": [(500, 800)]}
        )

    assert largest_bias(match([partly_labelled(animal(seed)) for seed in range(9)])) < 10


def test_bouts_without_tracks_are_not_replaced_with_false_positives():
    def partly_tracked(recording):
        absent = np.zeros((len(recording.features), 1), bool)
        absent[300:550] = True
        features = step_features(keypoints=scores_of(recording) * ~absent, absent=absent)
        return recording._replace(features=features)

    assert largest_bias(match([partly_tracked(animal(seed)) for seed in range(9)])) < 10


def test_a_lower_sensitivity_keeps_the_certain_bouts_of_a_class_with_a_high_threshold():
    matched = SHARED.by_class(np.array([0.85, 0.5]), np.full(2, 0.1))
    scores = np.zeros((90, 2), np.float32)
    scores[10:30, 0], scores[50:70, 0] = 0.99, 0.88

    assert len(decode(matched, scores)) == 2
    assert decode(matched.with_sensitivity(0.7), scores) == [Event(10, 30, "a")]


def test_one_animal_with_most_events_keeps_the_kernel_regressions():
    animals = [animal(0, num_runs=480), animal(1, num_runs=12), animal(2, num_runs=12)]

    assert not fit_detector.suits_network_alone(animals)


def test_an_undetectable_class_is_not_filled_with_false_positives(monkeypatch):
    *animals, unseen = (animal(seed, signal=(0.3, 0)) for seed in range(5))

    def detected_labels():
        return {event.label for event in decode(match(animals), scores_of(unseen))}

    assert detected_labels() == {"a"}
    monkeypatch.setattr(matched_decoding, "MIN_KAPPA", -1)
    assert detected_labels() == {"a", "b"}


def test_behaviours_that_are_confused_with_each_other_are_still_detected():
    def confused(recording):
        """Split the probability of any behaviour, which half of the background gets too."""
        is_active = scores_of(recording).max(axis=1, keepdims=True) > 0.5
        shares = np.random.default_rng(0).uniform(0.3, 0.45, (len(is_active), 2))
        is_false = np.arange(len(is_active))[:, None] % 100 < 50
        return recording._replace(features=step_features(keypoints=(is_active | is_false) * shares))

    *animals, unseen = (confused(animal(seed, (0.7, 0.7), 0.05)) for seed in range(5))

    assert {event.label for event in decode(match(animals), scores_of(unseen))} == {"a", "b"}


def test_matching_is_refused_if_it_spreads_one_animals_error_over_the_others():
    animals = [animal(seed, (0.7, 0.7), 0.05) for seed in range(4)]
    shared = Smoothing(0.55, 0.1)

    assert match([*animals, animal(4, (0, 0), 0)], shared) == shared


def test_point_events_and_few_bouts_are_not_matched():
    assert not match([animal(0), animal(1)], SHARED._replace(gap=3)).is_matched
    assert not match([animal(seed, num_runs=12) for seed in range(2)]).is_matched


def test_likely_misses_follow_the_threshold_of_their_class():
    matched = SHARED.by_class(np.array([0.8, 0.2]), np.ones(2))
    scores = np.zeros((30, 2), np.float32)
    scores[5:10, 0], scores[20:25] = 0.3, (0.3, 0.15)

    misses = find_likely_misses(EventDetector("ab", [[0, 1]], [], [matched]), scores, [], "")

    assert [miss[:3] for miss in misses] == [(4, 5, "b")]


def test_video_few_events_and_two_animals_keep_the_kernel_regressions():
    animals = [animal(seed, num_runs=400) for seed in range(3)]
    with_video = [recording._replace(step_settings=StepSettings()) for recording in animals]
    few_events = [animal(seed, num_runs=50) for seed in range(3)]

    assert fit_detector.suits_network_alone(animals)
    assert not any(map(fit_detector.suits_network_alone, [with_video, few_events, animals[:2]]))


@pytest.fixture(scope="module")
def detector():
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(fit_temporal_network, "MAX_KEYPOINT_UPDATES", 40)
        return fit_detector.learn([animal(seed, noise=0.3) for seed in range(4)])


@pytest.mark.slow
def test_many_bouts_of_poses_train_the_network_alone(detector):
    assert detector.ensemble == [detector.temporal_network]
    assert detector.smoothings[0].is_matched
    assert detector.sources_of("features") == ["features"]


@pytest.mark.slow
def test_a_stored_model_streams_exactly_the_events_that_are_matched(detector):
    # With these thresholds, classifying events again would turn some "b" into "a".
    matched = SHARED.by_class(np.array([0.8, 0.1]), np.array([0.1, 0.4]))
    stored = safetensors.numpy.save(replace(detector, smoothings=[matched]).arrays())
    search = StreamingDetector(EventDetector.restore(safetensors.numpy.load(stored), "ab"))
    blocks = np.array_split(animal(9, noise=0.3).features, 20)

    events = [event for block in blocks for event in search.add(block, block is blocks[-1])]

    assert [event.event for event in events] == decode(matched, np.vstack(search.step_scores))
    assert len({event.probability for event in events}) > 10


@pytest.mark.slow
def test_sensitivity_scales_the_matched_thresholds(detector):
    low, usual, high = (
        sum(
            end - start
            for start, end, *_ in detector.with_sensitivity(factor).find(animal(9).features)
        )
        for factor in (0.7, 1, 1.4)
    )
    assert low < usual < high


@pytest.mark.slow
def test_no_total_is_reliable_if_the_features_are_noise(monkeypatch):
    """The recordings differ in length, so totals that are filled at random would correlate."""
    monkeypatch.setattr(fit_temporal_network, "MAX_KEYPOINT_UPDATES", 25)
    monkeypatch.setattr(learn_events, "MAX_FOLDS", 3)
    animals = [animal(seed, signal=(0, 0), num_runs=50 + 30 * seed) for seed in range(9)]
    rng = np.random.default_rng(0)
    for index, recording in enumerate(animals):
        copies = [rng.normal(scores_of(recording), size) for size in (0.02, 0.05)]
        animals[index] = recording._replace(
            noisy_copies=[step_features(keypoints=copy) for copy in copies]
        )

    results = learn_events.learn_and_test(animals, lambda fold: {"": fit_detector.learn(fold)})

    detector, detected = results[""]
    rows = validate(animals, [[event.event for event in events] for events in detected])
    assert not detector.scorers
    assert "reliable" not in {row.verdict for row in rows}
    assert max(row.bias_percent for row in rows if row.measure == "total") < -90


def test_the_manual_follows_from_the_published_scores():
    manual = (score_poses.SCORES.parents[1] / "results_recordings.md").read_text("utf-8")
    assert score_poses.format_table() in manual
