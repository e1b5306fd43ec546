"""Synthetic per-step features in which only one feature set separates the classes."""

import numpy as np
import pytest
import safetensors.numpy

from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.events import smoothing
from pipelines.labs.events.annotated_recordings import with_confirmed
from pipelines.labs.events.decoding import with_class_agnostic
from pipelines.labs.events.detector import EventDetector
from pipelines.labs.events.fit_detector import learn
from pipelines.labs.events.questions import Questions
from pipelines.labs.events.streaming import StreamingDetector
from pipelines.labs.events.targets import per_step_targets
from pipelines.labs.events.training_recordings import AnnotatedRecording, held_out_folds
from pipelines.labs.events.viterbi import runs, viterbi_paths
from pipelines.labs.features.step_features import step_features
from pipelines.labs.features.step_settings import STEP_SECONDS
from pipelines.labs.observations import metrics

NUM_STEPS = 150
# First columns of the fields, after 400 of motion.
PLACES, AMOUNTS, LOOKS = 400, 448, 458
FEED, OTHER = Event(4.0, 10.0, "feed"), Event(18.0, 24.0, "other")


def steps_of(event):
    return slice(round(event.start / STEP_SECONDS), round(event.end / STEP_SECONDS))


def recording(seed, columns, other_columns=None, events=(FEED,)):
    """The same motion in FEED and in OTHER, and high values in some columns in either."""
    rng = np.random.default_rng(seed)
    summary = rng.random((NUM_STEPS, LOOKS + 8)).astype(np.float32)
    for event, high in ((FEED, columns), (OTHER, other_columns)):
        summary[steps_of(event), :100] += 5
        summary[steps_of(event), high or []] += 8
    motion, places, amounts, looks = np.split(summary, [PLACES, AMOUNTS, LOOKS], axis=1)
    absent = np.zeros((NUM_STEPS, 1))
    features = step_features(
        motion=motion, absent=absent, places=places, amounts=amounts, looks=looks
    )
    return AnnotatedRecording(features, f"day {seed}", events, [(0.0, NUM_STEPS * STEP_SECONDS)])


def at_feeder(seed, feeder=0):
    places = [*range(PLACES, AMOUNTS)]
    return recording(seed, places[4 * feeder :][:4], places[4 * feeder - 4 :][:4] or places[-4:])


def shares(detector, kind):
    return {scorer.feature_set.name: getattr(scorer, kind) for scorer in detector.scorers}


@pytest.fixture(scope="module")
def fixed_camera():
    return learn([at_feeder(seed) for seed in range(3)])


@pytest.mark.slow
def test_with_a_fixed_camera_position_is_used(fixed_camera):
    (found,) = fixed_camera.find(at_feeder(9).features)
    assert metrics.overlap(found.event, FEED) > 0.8
    assert shares(fixed_camera, "detection_weight")["places"] > 0.5


@pytest.mark.slow
def test_with_several_cameras_position_is_not_used():
    detector = learn([at_feeder(seed, feeder=seed + 1) for seed in range(3)])
    assert shares(detector, "detection_weight").get("places", 0) < 0.1


@pytest.mark.slow
def test_appearance_separates_equal_motion_and_survives_saving():
    first = LOOKS
    days = [recording(seed, [first], [first + 1], (FEED, OTHER)) for seed in range(4)]
    detector = learn(days[:3])
    arrays = safetensors.numpy.load(safetensors.numpy.save(detector.arrays()))

    found = EventDetector.restore(arrays, detector.classes).find(days[3].features)

    assert [event.label for event in found] == ["feed", "other"]
    assert found == detector.find(days[3].features)
    assert shares(detector, "classification_weight")["looks"] > 0.5


@pytest.mark.slow
def test_scores_fall_back_to_motion_on_novel_input():
    """Every feature set fits the training data; the new recording has another camera's noise."""
    changes = [*range(PLACES, LOOKS)]
    days = [recording(seed, changes) for seed in range(4)]
    for day in days:
        day.features["motion"][steps_of(OTHER), :100] -= 5
    days[3].features["places"] += 300
    days[3].features["amounts"] += 300
    detector = learn(days[:3])

    (found,) = detector.find(days[3].features)

    assert shares(detector, "detection_weight")["motion"] < 0.5
    assert metrics.overlap(found.event, FEED) > 0.8


def test_no_event_is_detected_while_the_animal_is_untracked(fixed_camera):
    summary = at_feeder(9).features
    summary["absent"][steps_of(FEED)] = 1
    assert fixed_camera.find(summary) == []


def test_sensitivity_trades_false_negatives_for_false_positives(fixed_camera):
    def seconds(factor):
        found = fixed_camera.with_sensitivity(factor).find(at_feeder(9).features)
        return sum(event.end - event.start for event in found)

    assert seconds(0.2) < seconds(1) < seconds(20)


@pytest.mark.slow
@pytest.mark.parametrize(("steps", "num_events"), [(slice(120, 150), 0), (slice(30, 40), 1)])
def test_neither_a_long_pause_nor_a_long_event_stays_in_memory(fixed_camera, steps, num_events):
    block = np.tile(at_feeder(9).features[steps][-10:], 50)
    search, found = StreamingDetector(fixed_camera), []
    for number in range(12):
        found += search.add(block, is_last=number == 11)
        assert len(search._features) < 2100
    assert [event[:2] for event in found] == [(0, 1200)] * num_events


@pytest.mark.parametrize("seed", range(5))
def test_the_grid_search_counts_like_the_metrics(seed):
    rng = np.random.default_rng(seed)
    borders = np.sort(rng.choice(300, 16, replace=False)).reshape(-1, 2) * STEP_SECONDS
    true = [Event(start, end, str(rng.choice([*"ab"]))) for start, end in borders.tolist()]
    scores = np.stack(
        [smoothing.steps_in([e for e in true if e.label == n], 300, STEP_SECONDS) for n in "ab"], 1
    )
    scores = (0.6 * scores + rng.normal(0, 0.3, scores.shape)).astype(np.float32)
    marked = [(0.0, 24.0), (30.0, 60.0)]

    counts = smoothing.count_agreement(
        scores, "ab", 0, smoothing.Truth(true, marked, STEP_SECONDS), False
    )

    setting = np.float32([smoothing.THRESHOLDS[4]]), np.float32([smoothing.COSTS[2]])
    (path,) = viterbi_paths(with_class_agnostic(scores), *setting)
    found = [Event(a * STEP_SECONDS, b * STEP_SECONDS, "ab"[n]) for a, b, n in runs(path)]
    tally = np.array([np.sum(part) for part in metrics.tally(true, found, "ab", marked)])
    units = np.where([1, 1, 1, 0, 0, 0, 1, 1], STEP_SECONDS, 1)
    assert counts[2 * len(smoothing.THRESHOLDS) + 4] * units == pytest.approx(tally)


def test_a_negative_answer_labels_only_its_class_and_interval():
    sampled = AnnotatedRecording(
        step_features(motion=np.zeros((10, 1))),
        "",
        [],
        [],
        denied=[Event(0.4, 1, "a")],
        is_sampled=True,
    )
    targets = per_step_targets(sampled, "ab", np.zeros(2))
    assert np.argwhere(~np.isnan(targets)).tolist() == [[2, 0], [3, 0], [4, 0]]
    assert not np.nansum(targets)


def test_recordings_with_answers_alone_never_test_but_stay_with_their_group():
    days = [recording(seed, []) for seed in range(4)]
    days[2:] = [days[2]._replace(is_sampled=True), days[0]._replace(is_sampled=True)]
    assert sorted(held_out_folds(days, 5)) == [[0, 3], [1]]


def test_confirmed_intervals_merge_with_each_other_but_not_with_annotations():
    confirmed = [Event(12, 14, "feed"), Event(14, 16, "feed"), Event(9, 11, "feed")]
    assert with_confirmed([FEED], confirmed) == [FEED, Event(12, 16, "feed")]


@pytest.mark.slow
def test_a_negative_answer_removes_a_false_positive():
    """No annotated recording contains the hard negative."""
    place = PLACES
    marked = [recording(seed, [place]) for seed in range(3)]
    for day in marked:
        day.features["motion"][steps_of(OTHER), :100] -= 5
    days = [recording(seed, [place], [place, place + 9, *range(8)]) for seed in (7, 8, 9)]
    detector = learn(marked)
    assert len(detector.find(days[2].features)) == 2

    questions = Questions(detector, "feed", 2.0)
    for day in days[:2]:
        questions.add(day.group, "", day.features, settled=[FEED])
    asked = questions.likeliest(2)
    questions.answers |= dict.fromkeys(asked, False)
    answered = [
        day._replace(events=[], annotated=[], denied=[event], is_sampled=True)
        for day in days
        for video, event in asked
        if video == day.group
    ]

    assert all(OTHER.start <= event.start < event.end <= OTHER.end for _, event in asked)
    assert not {*asked} & {*questions.likeliest(100)}
    assert len(learn([*marked, *answered]).find(days[2].features)) == 1
