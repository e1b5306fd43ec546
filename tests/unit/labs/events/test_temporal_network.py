"""Classes that only the context of several seconds can tell apart."""

import numpy as np
import pytest
import safetensors.numpy

from pipelines.features.descriptors.motion_windows import NUM_SUMMARY
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.events import fit_detector, tcn
from pipelines.labs.events.detector import EventDetector
from pipelines.labs.events.questions import Questions
from pipelines.labs.events.streaming import StreamingDetector
from pipelines.labs.events.training_recordings import AnnotatedRecording
from pipelines.labs.features.step_features import step_features
from pipelines.labs.features.step_settings import StepSettings
from pipelines.labs.observations.metrics import agreement, tally

STEP_SECONDS, PERIOD, NUM_EVENTS = 0.1, 70, 16


def test_gradients_match_pytorch():
    torch = pytest.importorskip("torch")
    rng, length, batch_size = np.random.default_rng(0), 80, 2
    parameters = tcn.initial_parameters(5, np.float32([0.2, 0.5]), rng)
    inputs = rng.standard_normal((length * batch_size, 5), np.float32)
    targets = rng.choice(np.float32([0, 1, np.nan]), (len(inputs), 2))
    is_kept = rng.random((tcn.NUM_LAYERS, len(inputs), tcn.NUM_CHANNELS)) > tcn.DROPOUT
    dropout = (is_kept / (1 - tcn.DROPOUT)).astype(np.float32)

    leaves = {name: torch.tensor(array, requires_grad=True) for name, array in parameters.items()}
    state = torch.tensor(inputs) @ leaves["input"] + leaves["input_bias"]
    for layer in range(tcn.NUM_LAYERS):
        hidden = torch.nn.functional.conv1d(
            state.reshape(length, batch_size, -1).permute(1, 2, 0),
            leaves["dilated"][layer].permute(2, 1, 0),
            leaves["dilated_bias"][layer],
            padding="same",
            dilation=2**layer,
        )
        hidden = hidden.permute(2, 0, 1).flatten(0, 1).relu() * torch.tensor(dropout[layer])
        state = state + hidden @ leaves["pointwise"][layer]
    logits, is_annotated = state @ leaves["output"] + leaves["output_bias"], ~np.isnan(targets)
    loss = torch.nn.functional.binary_cross_entropy_with_logits(
        logits[is_annotated], torch.tensor(targets[is_annotated]), reduction="sum"
    )
    (loss / len(inputs)).backward()

    for name, gradient in tcn.gradients(
        parameters, inputs, targets, batch_size, [*dropout]
    ).items():
        np.testing.assert_allclose(gradient, leaves[name].grad, atol=1e-5, err_msg=name)


def recording(seed):
    """All events look alike. Their class depends on a cue that ends 22 steps earlier."""
    rng = np.random.default_rng(seed)
    keypoints, events = rng.normal(0, 0.1, (PERIOD * NUM_EVENTS, 3)), []
    for first, cue in zip(range(0, len(keypoints), PERIOD), rng.integers(2, size=99), strict=False):
        keypoints[first + 5 : first + 15, cue] += 1
        keypoints[first + 37 : first + 47, 2] += 1
        events.append(Event((first + 37) * STEP_SECONDS, (first + 47) * STEP_SECONDS, "ab"[cue]))
    features = step_features(motion=np.zeros((len(keypoints), NUM_SUMMARY)), keypoints=keypoints)
    whole, settings = [(0.0, len(features) * STEP_SECONDS)], StepSettings(STEP_SECONDS)
    return AnnotatedRecording(features, str(seed), events, whole, step_settings=settings)


def event_f1(detector):
    unseen = recording(9)
    events = [event.event for event in detector.find(unseen.features)]
    return agreement([tally(unseen.events, events, "ab", unseen.annotated)]).event_f1.value


@pytest.fixture(scope="module")
def detector():
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(fit_detector, "MIN_TEMPORAL_EVENTS", 3 * NUM_EVENTS)
        return fit_detector.learn([*map(recording, range(3))])


@pytest.mark.slow
def test_only_the_network_uses_distant_context(detector):
    without_network = fit_detector.learn([*map(recording, range(3))])
    assert without_network.temporal_network is None
    assert event_f1(without_network) < 80 < 95 < event_f1(detector)


@pytest.mark.slow
def test_a_network_survives_saving_and_loading(detector):
    arrays = safetensors.numpy.load(safetensors.numpy.save(detector.arrays()))
    restored, features = EventDetector.restore(arrays, detector.classes), recording(9).features
    assert restored.step_settings == detector.step_settings
    assert restored.find(features) == detector.find(features)


@pytest.mark.slow
@pytest.mark.parametrize("size", [30, 500])
def test_a_recording_in_blocks_has_the_same_events(detector, size):
    features, search = recording(9).features, StreamingDetector(detector)
    blocks = np.split(features, range(size, len(features), size))
    events = [event for block in blocks for event in search.add(block, block is blocks[-1])]
    whole = detector.find(features)
    assert [event[:3] for event in events] == [event[:3] for event in whole]
    assert [event[3] for event in events] == pytest.approx([event[3] for event in whole], abs=1e-4)


@pytest.mark.slow
def test_questions_are_ranked_with_the_network(detector):
    unseen, questions = recording(9), Questions(detector, "a", 1.0)
    questions.add("day", "", unseen.features, [])
    questions.answers[questions.likeliest(1)[0]] = True
    starts = [event.start for event in unseen.events if event.label == "a"]
    for _, event in questions.likeliest(3):
        assert min(abs(event.start - start) for start in starts) < 0.3


@pytest.mark.slow
def test_the_network_detects_point_events(monkeypatch):
    def as_points(one):
        times = [((event.start + event.end) / 2, event.label) for event in one.events]
        return one._replace(events=[Event(time, time, label) for time, label in times])

    monkeypatch.setattr(fit_detector, "MIN_TEMPORAL_EVENTS", 3 * NUM_EVENTS)
    detector = fit_detector.learn([as_points(recording(seed)) for seed in range(3)])
    unseen = as_points(recording(9))
    events = detector.find(unseen.features)
    assert [event.label for event in events] == [event.label for event in unseen.events]
    assert [e.start for e in events] == pytest.approx([e.start for e in unseen.events], abs=0.3)
