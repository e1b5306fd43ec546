"""The video network: its inputs, loss and training data, and its weight in the detector."""

from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
import torch

from pipelines.io.errors import ConfigError
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.events import fit_with_video_network, train_network, video_network
from pipelines.labs.events.detector import EventDetector
from pipelines.labs.events.fit_detector import fit
from pipelines.labs.events.fit_with_video_network import FoldVideoNetwork
from pipelines.labs.events.training_recordings import AnnotatedRecording
from pipelines.labs.events.training_set import TrainingSet
from pipelines.labs.events.video_scorer import (
    CONTEXT_STEPS,
    VideoInputs,
    with_probabilities,
)
from pipelines.labs.features.step_features import read_step_features
from pipelines.labs.features.step_settings import STEP_SECONDS, StepSettings
from pipelines.labs.features.step_store import Digests, StoredSteps, write_part
from pipelines.labs.features.video_network_inputs import (
    INPUT_SHAPE,
    RECORD,
    motion_maps,
    read_video_inputs,
)
from pipelines.labs.student import network as student
from pipelines.labs.tracks.crops import TrackCrop
from pipelines.models.onnx_export import Signature, onnx_bytes
from pipelines.settings.training import VideoNetworkRecipe
from pipelines.video.frame_times import frame_times
from tests.unit.labs.events.test_detector import NUM_STEPS, marked, recording

NAN = float("nan")


def records(num_steps, seed=0):
    result = np.zeros(num_steps, RECORD)
    result["maps"] = np.random.default_rng(seed).integers(-99, 99, result["maps"].shape)
    return result


def test_the_maps_are_the_students():
    pair = np.random.default_rng(0).integers(0, 255, (2, 96, 128), np.uint8)
    frames = torch.from_numpy(pair)[..., None].expand(-1, -1, -1, 3)

    assert motion_maps(*pair) == pytest.approx(student.motion_maps(frames)[0].numpy(), abs=1e-4)


@pytest.mark.slow
@pytest.mark.parametrize("step_seconds", [0.1, 0.2])
@pytest.mark.parametrize("has_timed_pairs", [False, True])
def test_inputs_have_the_steps_of_the_features_in_any_parts(
    tmp_path, make_video, step_seconds, has_timed_pairs
):
    settings = StepSettings(step_seconds, has_timed_pairs=has_timed_pairs)
    video = make_video(tmp_path / "a.avi", num_frames=71)

    def read(**part):
        return np.concatenate([*read_video_inputs(video, settings, **part)], axis=1)

    (features,) = read_step_features(video, StepSettings(step_seconds))
    assert read().shape == features.shape
    assert read()["maps"][..., :5].any()
    assert np.array_equal(np.hstack([read(stop=5), read(start=5)]), read())


def test_each_animal_has_its_own_crop_and_none_where_it_is_lost(tmp_path, make_video):
    video = make_video(tmp_path / "a.avi", num_frames=40)
    corners = np.zeros((40, 2), np.float32)
    corners[20:] = NAN
    fixed = TrackCrop("fixed", np.array([8, 8], np.float32), (24, 18), frame_times(video))
    crops = [fixed, fixed._replace(subject="lost", corners=corners)]

    ((of_fixed, of_lost),) = read_video_inputs(video, StepSettings(has_timed_pairs=True), crops)

    assert not np.array_equal(of_fixed["maps"][0], of_lost["maps"][0])
    assert (of_fixed["absent"].sum(), of_lost["absent"][0], of_lost["absent"][-1]) == (0, 0, 1)
    assert not VideoInputs(of_lost).at(np.array([len(of_lost) - 1])).any()


def test_an_interval_is_read_across_parts_and_features_leave_out_the_maps(tmp_path):
    whole, parts = records(50), [tmp_path / "0.h5", tmp_path / "1.h5"]
    for path, block in zip(parts, np.split(whole, [30]), strict=True):
        write_part(path, [""], [block[None]], Digests(), {})
    stored = StoredSteps(parts)

    assert len(stored.records("")) == 50
    assert np.array_equal(stored.records("")[25:60], whole[25:])
    assert stored.read("").nbytes < whole.nbytes / 20


@pytest.mark.slow
def test_blocks_are_scored_like_the_whole_recording(monkeypatch):
    torch.manual_seed(0)
    network, inputs = video_network.VideoNetwork([[2, 0], [1]], 0.3), VideoInputs(records(150))
    examples = (torch.randn(length, *INPUT_SHAPE) for length in (20, 30))
    graph = onnx_bytes(network, Signature("inputs", {0: "steps"}, ["out"], *examples), {})
    monkeypatch.setattr("pipelines.labs.events.video_scorer.BLOCK_STEPS", 40)
    padded = torch.from_numpy(inputs.at(np.arange(-CONTEXT_STEPS, 150 + CONTEXT_STEPS)))

    expected = network(padded).detach().numpy()[CONTEXT_STEPS:-CONTEXT_STEPS]
    assert inputs.probabilities([graph]) == pytest.approx(expected, abs=1e-4)


def test_classes_keep_their_order_and_only_a_tier_is_exclusive():
    network = video_network.VideoNetwork([[2, 0], [1]], 0).eval().requires_grad_(False)
    network.output.weight.zero_()
    network.output.bias.copy_(torch.tensor([6.0, 3, 1, 9, 1]).log())
    inputs = torch.zeros(4, *INPUT_SHAPE)

    assert network(inputs)[0].tolist() == pytest.approx([0.3, 0.9, 0.6])
    network.raise_background([11, 1])
    assert network(inputs)[0].tolist() == pytest.approx([0.15, 0.9, 0.3])


@pytest.mark.parametrize(
    ("targets", "likelihood"),
    [
        ([1, 0], 0.5),
        ([0, 0], 0.2),
        ([0, NAN], 0.3 + 0.2),  # An unlabelled class may have occurred.
        ([1, NAN], 0.5),
        ([NAN, NAN], 1),
        ([0.5, 0], (0.5 * 0.2) ** 0.5),  # near a point event
        ([1, 1], (0.5 * 0.3) ** 0.5),
    ],
)
def test_the_loss_counts_only_what_was_labelled(monkeypatch, targets, likelihood):
    monkeypatch.setattr(video_network, "LABEL_SMOOTHING", 0)
    logits = torch.tensor([0.5, 0.3, 0.2]).log().requires_grad_()

    loss = video_network.partial_cross_entropy(logits, torch.tensor(targets).float())
    loss.backward()

    assert loss.item() == pytest.approx(-np.log(likelihood), abs=1e-5)
    assert logits.grad.isfinite().all()


def test_sequences_never_come_from_held_out_recordings_and_match_their_targets():
    def annotated(path):
        steps = np.zeros(NUM_STEPS, RECORD)
        steps["maps"][50:100, ..., 4] = 100
        events, inputs = [Event(10, 20, "a")], VideoInputs(steps)
        return AnnotatedRecording(steps, path, events, [(0, 30)], path=path, video_inputs=inputs)

    sequences = train_network.Sequences(TrainingSet([*map(annotated, "xyz")], 0), {"y"}, True)
    drawn = [sequences.draw(np.random.default_rng(seed)) for seed in range(30)]

    assert {path for path, *_ in drawn} == {"x", "z"}
    for _, inputs, targets in drawn:
        is_labelled = ~np.isnan(targets[:, 0])
        assert np.array_equal(inputs[is_labelled, 12, 16, 4] > 0, targets[is_labelled, 0] == 1)


def test_a_flip_mirrors_positions_and_directions(monkeypatch):
    for name in ("MAX_ZOOM", "MAX_SHIFT", "MAX_CONTRAST", "COLOUR_OFFSET"):
        monkeypatch.setattr(train_network, name, 0)
    pair = np.random.default_rng(0).integers(0, 255, (2, 96, 128), np.uint8)
    plain, mirrored = (
        np.pad(motion_maps(*frames), ((0, 0), (0, 0), (0, 3))) for frames in (pair, pair[..., ::-1])
    )

    def outcomes(may_flip):
        rngs = map(np.random.default_rng, range(8))
        results = (train_network.augmented(plain[None], rng, may_flip)[0] for rng in rngs)
        return {(np.allclose(one, plain), np.allclose(one, mirrored, atol=1e-4)) for one in results}

    assert outcomes(False) == {(True, False)}
    assert outcomes(True) == {(True, False), (False, True)}


def test_only_rare_background_is_raised():
    def factor(num_events, num_background):
        values = [1] * num_events + [0] * num_background + [NAN] * 50
        return train_network.background_factor(np.array(values)[:, None])

    assert [factor(10, 90), factor(90, 10), factor(100, 0)] == pytest.approx([1, 3, 16])


CLASSES = ["other", "rise", "sink"]
NETWORKS = [FoldVideoNetwork(b"graph", CLASSES, [], has_timed_pairs=True)]


def with_network(one, shown_events):
    probabilities = np.zeros((NUM_STEPS, len(CLASSES)), np.float32)
    for start, end, label, _ in shown_events:
        steps = slice(round(start / STEP_SECONDS), round(end / STEP_SECONDS))
        probabilities[steps, CLASSES.index(label)] = 1
    return one._replace(features=next(with_probabilities([one.features], probabilities)))


@pytest.mark.slow
def test_a_network_that_adds_nothing_is_omitted():
    fitted = fit([with_network(marked(seed), []) for seed in range(4)], 0)

    assert fit_with_video_network.combined(fitted, NETWORKS).video_network is None


@pytest.mark.slow
def test_a_network_that_sees_more_gets_weight_and_is_stored():
    def invisible(seed):
        events = marked(seed).events
        return with_network(recording(seed, [])._replace(events=events), events)

    training, new = [*map(invisible, range(4))], invisible(7)

    for detector in (
        fit_with_video_network.combined(fit(training, 0), NETWORKS),
        fit_with_video_network.alone(training, NETWORKS),
    ):
        restored = EventDetector.restore(detector.arrays(), detector.classes)
        assert restored.video_network == detector.video_network
        assert sum(one.detection_weight for one in restored.ensemble) == pytest.approx(1)
        assert [event.event for event in restored.find(new.features)] == new.events


def test_a_recording_is_scored_only_by_the_network_that_held_it_out(tmp_path, monkeypatch):
    def probabilities(self, graphs):
        return np.full((NUM_STEPS, 3), len(b"".join(graphs)))

    monkeypatch.setattr(VideoInputs, "probabilities", probabilities)
    paths = [Path(tmp_path, name) for name in "ab"]
    FoldVideoNetwork(b"1", CLASSES, ["x.mp4"]).write(paths[0], {})
    FoldVideoNetwork(b"22", CLASSES, ["y.mp4"]).write(paths[1], {})
    one = marked(0)._replace(path="y.mp4", video_inputs=VideoInputs(records(1)))

    scored = fit_with_video_network.with_out_of_fold(one, [*map(FoldVideoNetwork.read, paths)])

    assert (scored.features["video_network"] == 2).all()


def test_a_missing_last_step_gets_the_probabilities_before_it():
    (features,) = with_probabilities([records(3)], np.array([[0.25], [0.5]]))

    assert features["video_network"].ravel().tolist() == [0.25, 0.5, 0.5]


def test_bfloat16_on_a_cpu_is_refused_before_any_input_is_read(monkeypatch):
    monkeypatch.setenv("PIPELINE_DEVICE", "cpu")
    args = SimpleNamespace(seed=0, fold=0, recipe=VideoNetworkRecipe(precision="bfloat16"))

    with pytest.raises(ConfigError, match="bfloat16"):
        train_network.main(args)
