"""The student's fixed layers, its training, and its comparison with the teacher."""

from types import SimpleNamespace

import cv2
import numpy as np
import pytest
import scipy.stats
import torch
from msgspec.structs import replace

from pipelines.features.evaluation.metrics import paired_difference
from pipelines.io.errors import ConfigError
from pipelines.labs.classifiers.linear_probe import pool_features
from pipelines.labs.classifiers.unlabelled_clips import UnlabelledUse
from pipelines.labs.inference.student_member import GRID, on_grid, pair_indices, read_pairs
from pipelines.labs.student import network, train_student
from pipelines.labs.student.comparison import Measurement, StudentComparison
from pipelines.labs.student.export_student import inverse_temperature
from pipelines.labs.student.extract_student_inputs import NUM_STORED_PAIRS, TESTED_PAIRS
from pipelines.models.image_network import licence_of
from pipelines.papers.evaluation.prediction_store import PredictionRow, write_predictions
from pipelines.papers.training.engine import CheckpointFolder
from pipelines.settings.training import RgbStudentRecipe
from pipelines.video.decoding import VideoReader

# Waypoints (x, y) of a sprite over 4 s. The first two differ only in the order of their motions.
PATHS = (
    [(0, 0), (1, 0), (0, 0), (0, 0), (0, 1), (0, 0)],
    [(0, 0), (0, 1), (0, 0), (0, 0), (1, 0), (0, 0)],
    [*[(0, 0)] * 5, (0.5, 0), *[(0, 0)] * 5],
)


def texture(rng, width, height):
    return cv2.resize(rng.integers(0, 256, (height // 4, width // 4, 3), np.uint8), (width, height))


def drawn_pairs(path, rng):
    times = pair_indices(120, 30, NUM_STORED_PAIRS) / 120 * (len(path) - 1)
    start, length = rng.integers(8, 30, 2), rng.uniform(25, 40)
    xs, ys = (np.interp(times, range(len(path)), axis) for axis in zip(*path, strict=True))
    frames, sprite = np.stack([texture(rng, 128, 96) // 4] * len(times)), texture(rng, 20, 20)
    for frame, (x, y) in zip(frames, (start + length * np.c_[xs, ys]).astype(int), strict=True):
        frame[y : y + 20, x : x + 20] = sprite
    return torch.from_numpy(frames)


def test_downscaling_is_opencvs_and_reads_only_the_grid():
    frame = np.random.default_rng(0).integers(0, 256, (1080, 1920, 3), np.uint8)
    expected = cv2.resize(on_grid(frame).astype(np.float32), (256, 192), None, 0, 0, cv2.INTER_AREA)

    image = network.downscaled(torch.from_numpy(frame[None]), 1, torch.eye(3))

    assert on_grid(frame).shape[:2] == GRID
    np.testing.assert_allclose(image[:, 0].permute(1, 2, 0), expected, atol=1e-3)


def test_appearance_is_pooled_as_in_the_default_model():
    maps = torch.rand(4, 6, 5, 5, generator=torch.Generator().manual_seed(0))

    (expected,) = pool_features(maps.permute(0, 2, 3, 1).reshape(1, 100, 6).numpy(), 4)

    np.testing.assert_allclose(network.pooled(maps), expected, atol=1e-5)


@pytest.mark.parametrize("num_frames", [2, 9, 70])
@pytest.mark.parametrize("timed_pairs", [False, True])
def test_a_test_takes_the_middle_of_the_stored_pairs(tmp_path, make_video, num_frames, timed_pairs):
    path = make_video(tmp_path / "clip.avi", num_frames=num_frames)
    with VideoReader(path, None) as reader:
        counted = np.stack([*reader])[pair_indices(num_frames, reader.fps)]

    tested = read_pairs(path, timed_pairs)
    stored = read_pairs(path, timed_pairs, NUM_STORED_PAIRS).reshape(-1, 2, *tested.shape[1:])

    np.testing.assert_array_equal(np.concatenate(stored[TESTED_PAIRS]), tested)
    assert timed_pairs or np.array_equal(tested, counted)


def test_bfloat16_is_refused_before_any_input_is_read():
    with pytest.raises(ConfigError, match="bfloat16"):
        train_student.main(SimpleNamespace(seed=0, recipe=RgbStudentRecipe(precision="bfloat16")))


def test_a_flipped_map_is_the_map_of_the_flipped_clip(monkeypatch):
    for name in ("MAX_SHIFT", "MAX_ZOOM", "MAX_ASPECT"):
        monkeypatch.setattr(train_student, name, 0)
    rng = np.random.default_rng(0)
    pair = drawn_pairs(PATHS[0], rng)[10:12]
    maps = [network.motion_maps(frames) for frames in (pair, pair.flip(2))]

    def outcomes(may_flip):
        clips = (train_student.augmented(maps[0].numpy(), rng, may_flip) for _ in range(9))
        return {tuple(torch.allclose(clip, one, atol=1e-4) for one in maps) for clip in clips}

    assert outcomes(may_flip=True) == {(True, False), (False, True)}
    assert outcomes(may_flip=False) == {(True, False)}


@pytest.mark.slow
def test_the_order_of_motions_and_a_brief_motion_are_learned(tmp_path):
    torch.manual_seed(0)
    rng, labels = np.random.default_rng(0), np.arange(24) % len(PATHS)
    maps = [network.motion_maps(drawn_pairs(PATHS[label], rng)) for label in labels]
    trained = {str(index): clip.numpy() for index, clip in enumerate(maps[:12])}
    targets = train_student.Targets(
        [*trained], np.ones(12, bool), np.eye(3, dtype="f")[labels[:12]]
    )
    recipe, branches = RgbStudentRecipe(batch_size=12), network.Branches(4, 3, 0.0, seed=0)
    recipe = replace(recipe, schedule=replace(recipe.schedule, length=150, warmup=10))
    state = CheckpointFolder(tmp_path, dict.fromkeys(("module", "code", "config", "seed"), ""), [])

    train_student.fit_motion(branches.motion, trained, targets, False, recipe, 0, state)

    logits = [branches.eval()(clip[TESTED_PAIRS], torch.zeros(5, 4))[0] for clip in maps[12:]]
    assert (torch.stack(logits).argmax(dim=1).numpy() == labels[12:]).sum() >= 11


def test_appearance_counts_only_if_it_predicts_held_out_recordings():
    rng, labels, groups = np.random.default_rng(0), np.arange(90) % 3, np.arange(90) % 45
    targets = train_student.Targets([], np.ones(90, bool), np.eye(3, dtype="f")[labels])

    def confidence(cause):
        features = torch.from_numpy(rng.normal(size=(45, 5, 30))[cause]).float()
        branches = network.Branches(30, 3, 0.0, seed=0)
        train_student.fit_appearance(branches, features, targets, groups.astype(str))
        return branches.appearance(branches.normalised(features)).softmax(1).max().item()

    assert confidence(labels) > 0.99
    assert confidence(groups) < 0.5


def test_many_unlabelled_clips_do_not_drown_the_labels():
    weights = train_student.Targets([], np.arange(999) < 10, np.ones((999, 1))).sample_weights()

    assert weights[:10].sum() / weights.sum() == pytest.approx(1 / 4)


def test_more_unlabelled_clips_are_not_advised_beyond_the_limit():
    sides = Measurement(90, 500, 30), Measurement(70, 50, 13)
    use = UnlabelledUse(num_given=20_000, num_used=4000)

    comparison = StudentComparison(*sides, -30, -10, 60, 3, 5, unlabelled=use)

    assert "4,000 of 20,000" in comparison.summary
    assert "labels" in comparison.warning
    assert "--unlabelled" not in comparison.warning


def test_calibration_brings_the_confidence_to_the_held_out_accuracy(tmp_path):
    rows = [
        PredictionRow(str(n), "b" if n % 5 == 0 else "a", "a", [0.99, 0.01]) for n in range(500)
    ]
    write_predictions(tmp_path / "test", rows, {}, ["a", "b"])

    odds = 99 ** inverse_temperature([tmp_path / "test"])

    assert odds / (1 + odds) == pytest.approx(0.8, abs=0.02)


def test_the_paired_interval_is_over_recordings_and_never_empty():
    by_recording = [-1, 0, 0, 0, -1, 0, 1, 0, -1, 0]
    t_interval = 100 * np.array(scipy.stats.ttest_1samp(by_recording, 0).confidence_interval())
    expected = -20 + (t_interval + 20) * (1 + 1 / 10)  # With the allowance for skewness.

    assert paired_difference(by_recording * 5, [*"abcdefghij"] * 5) == pytest.approx(expected)
    low, high = paired_difference([0] * 20, ["a"] * 20)
    assert -low == high > 5


@pytest.mark.parametrize(
    ("top1", "high", "verdict"),
    [(87, -1, "clearly"), (80, 2, "probably"), (87, 2, ""), (89, -0.5, ""), (99, 20, "")],
)
def test_a_worse_student_gets_a_warning_with_advice(top1, high, verdict):
    sides = Measurement(90, 500, 30), Measurement(top1, 50, 13)

    warning = StudentComparison(*sides, -20, high, 60, 3, 5).warning

    assert verdict in warning
    assert ("--unlabelled" in warning) == bool(verdict)


@pytest.mark.parametrize(
    ("margin", "num_folds", "is_advised"), [(40, 5, True), (40, 2, False), (5, 5, False)]
)
def test_a_wide_interval_points_to_the_unscored_folds(margin, num_folds, is_advised):
    model = Measurement(90, 50, 13)
    comparison = StudentComparison(model, model, -margin, margin, 78, 2, num_folds)
    assert ("student_folds" in comparison.summary) == is_advised


@pytest.mark.parametrize(
    ("weights", "licence"),
    [({"tag": "ra_in1k"}, "Apache-2.0"), ({"tag": "mine"}, ""), ({"license": "mit"}, "mit")],
)
def test_the_image_network_has_the_licence_of_its_weights(weights, licence):
    config = {"architecture": "mobilenetv3_large_100", "pretrained_cfg": weights}
    assert licence_of(config) == licence
