"""Two made-up classes of motion among little motion of another kind."""

import msgspec
import numpy as np
import pytest
import safetensors.numpy

from pipelines.features.descriptors.motion_windows import summaries
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.events.calibration import fit_calibration
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.events.detector import DEFAULT_CALIBRATION, EventDetector
from pipelines.labs.events.fit_detector import learn
from pipelines.labs.events.learn_events import learn_and_test
from pipelines.labs.events.streaming import StreamingDetector
from pipelines.labs.events.targets import exclusive_tiers, per_step_targets
from pipelines.labs.events.training_recordings import AnnotatedRecording
from pipelines.labs.features.step_features import step_features
from pipelines.labs.features.step_settings import STEP_SECONDS
from pipelines.labs.observations.metrics import agreement, overlap, tally

NUM_STEPS = 150
DIRECTIONS = {"rise": 6, "sink": 2}


def recording(seed, events):
    """Motion in one direction while an event lasts, in changing ones else."""
    rng = np.random.default_rng(seed)
    steps = rng.random((NUM_STEPS, 12, 16, 16)).astype(np.float32)
    for event in events:
        first, end = (round(time / STEP_SECONDS) for time in event[:2])
        steps[first:end, 4:8, 5:10, DIRECTIONS[event.label]] += 20
    return AnnotatedRecording(
        step_features(motion=summaries(steps)),
        f"day {seed}",
        events,
        [(0.0, NUM_STEPS * STEP_SECONDS)],
    )


def marked(seed):
    start = 3.0 + seed % 3
    return recording(seed, [Event(start, start + 3, "rise"), Event(start + 9, start + 14, "sink")])


@pytest.fixture(scope="module")
def detector():
    return learn([marked(seed) for seed in range(5)])


@pytest.mark.slow
def test_events_of_another_recording_are_found(detector):
    other = marked(7)
    found = detector.find(other.features)
    assert [event.label for event in found] == ["rise", "sink"]
    for event, true in zip(found, other.events, strict=True):
        assert event.start == pytest.approx(true.start, abs=0.6)
        assert event.end == pytest.approx(true.end, abs=0.6)


@pytest.mark.slow
def test_rest_is_detected_in_motionless_video():
    def resting(seed, amount):
        """Only flicker of that amount from 5 to 25 s."""
        steps = np.random.default_rng(seed).random((NUM_STEPS, 12, 16, 16)).astype(np.float32)
        steps[:, 4:8, 5:10, DIRECTIONS["rise"]] += 20
        steps[25:125] *= amount
        events = [Event(5.0, 25.0, "rest")]
        return AnnotatedRecording(
            step_features(motion=summaries(steps)),
            f"day {seed}",
            events,
            [(0.0, NUM_STEPS * STEP_SECONDS)],
        )

    detector = learn([resting(seed, 0.1) for seed in range(3)])
    (rest,) = detector.find(resting(3, 0.0).features)
    assert overlap(Event(*rest[:3]), Event(5.0, 25.0, "rest")) > 0.6


def test_where_nothing_happens_nothing_is_found(detector):
    assert detector.find(recording(8, []).features) == []


def cross_validated(recordings):
    return learn_and_test(recordings, lambda training: {"": learn(training)})[""]


@pytest.mark.slow
def test_recordings_without_events_are_background_training_data():
    quiet = recording(8, [])
    detector, found = cross_validated([marked(0), quiet])
    assert [event.label for event in detector.find(marked(7).features)] == ["rise", "sink"]
    assert found == [[], []]


@pytest.mark.slow
def test_recordings_of_one_animal_test_each_other():
    days = [marked(seed)._replace(group="hen") for seed in range(3)]
    _, found = cross_validated([*days, recording(8, [])])
    assert [len(events) for events in found] == [2, 2, 2, 0]


def test_a_detector_survives_saving_and_loading(detector):
    summary = marked(7).features
    arrays = safetensors.numpy.load(safetensors.numpy.save(detector.arrays()))
    assert EventDetector.restore(arrays, detector.classes).find(summary) == detector.find(summary)


def repeated(seed, first):
    """Jumps 1.2 s apart, annotated as point events, during a state of another class."""
    rng = np.random.default_rng(seed)
    steps = rng.random((NUM_STEPS, 12, 16, 16)).astype(np.float32)
    jumps = [*range(first, first + 48, 6), *range(first + 75, first + 99, 6)]
    for jump in jumps:
        steps[jump - 1 : jump + 2, 4:8, 5:10, DIRECTIONS["rise"]] += [[[10]], [[20]], [[10]]]
    times = [(jump + 0.5) * STEP_SECONDS for jump in jumps]
    events = [*(Event(time, time, "jump") for time in times), Event(times[0], times[7], "play")]
    return AnnotatedRecording(
        step_features(motion=summaries(steps)),
        f"day {seed}",
        events,
        [(0.0, NUM_STEPS * STEP_SECONDS)],
    )


@pytest.fixture(scope="module")
def counter():
    return learn([repeated(seed, 12 + 3 * seed) for seed in range(4)])


@pytest.mark.slow
def test_repetitions_are_counted(counter):
    other = repeated(5, 14)
    found = [event for event in counter.find(other.features) if event.label == "jump"]
    true = [event.start for event in other.events if event.label == "jump"]
    assert [event.start for event in found] == pytest.approx(true, abs=0.3)
    assert all(event.end == event.start for event in found)


def test_detected_point_events_can_be_stored(counter):
    moments = counter.find(repeated(5, 14).features)
    assert msgspec.json.decode(msgspec.json.encode(moments), type=list[DetectedEvent]) == moments


@pytest.mark.slow
@pytest.mark.parametrize("size", [20, 49, 150])
@pytest.mark.parametrize(("name", "day"), [("detector", marked(7)), ("counter", repeated(5, 14))])
def test_a_recording_in_blocks_has_the_same_events(request, name, day, size):
    detector = request.getfixturevalue(name)
    blocks = np.split(day.features, range(size, NUM_STEPS, size))
    search = StreamingDetector(detector)
    found = sorted(event for block in blocks for event in search.add(block, block is blocks[-1]))
    assert [event[:3] for event in found] == [event[:3] for event in detector.find(day.features)]


@pytest.mark.slow
@pytest.mark.parametrize("share", [0.25, 0.75])
def test_confidence_is_calibrated_on_held_out_recordings(share):
    days, found = [marked(seed) for seed in range(40)], []
    for number, day in enumerate(days):
        start, end, label, _ = day.events[0]
        shift = 0 if number < share * len(days) else 5
        found.append([DetectedEvent(start + shift, end + shift, label, 0.9)])
    score = DEFAULT_CALIBRATION.score(0.9)

    assert fit_calibration(days, found)(score) == pytest.approx(share, abs=0.05)
    # One right event and one wrong one say little.
    assert 0.85 < fit_calibration(days[:1], found[:1])(score) < 0.95
    assert 0.5 < fit_calibration(days[-1:], found[-1:])(score) < 0.7


def test_a_missing_annotation_is_no_evidence():
    summary = step_features(motion=np.zeros((10, 1)))
    one = AnnotatedRecording(summary, "", [Event(0.4, 1.0, "rise")], [(1.4, 2.0)])
    found = per_step_targets(one, ["rise", "sink"], np.zeros(2))
    assert np.isnan(found[0]).all()
    assert found[3].tolist() == [1, 0]
    assert np.isnan(found[5:7]).all()
    assert found[8].tolist() == [0, 0]


def test_only_classes_that_exclude_each_other_share_a_tier():
    events = [Event(0, 10, "sit"), Event(2, 5, "eat"), Event(11, 15, "walk")]
    one = AnnotatedRecording(np.zeros(0), "", events, [])
    assert exclusive_tiers([one], ["eat", "sit", "walk"]) == [[0, 2], [1]]


def test_agreement_counts_time_events_and_nothing():
    true = [Event(0, 4, "a"), Event(6, 8, "b")]
    found = [Event(1, 4, "a"), Event(8, 9, "a")]
    measured = agreement([tally(true, found, ["a", "b"], [(0.0, 10.0)])])
    # 3 s of 6 true and 4 found ones are right; 1 of 2 true and 2 found events; 1 s of 4 is wrong.
    assert measured.time_f1.value == pytest.approx(60)
    assert measured.event_f1.value == pytest.approx(50)
    assert measured.recall.value == pytest.approx(50)
    assert measured.false_positive_rate.value == pytest.approx(25)
