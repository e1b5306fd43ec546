"""Tracks with other noise than in training, stray keypoints and constant poses."""

import msgspec
import numpy as np
import pandas as pd
import pytest
from scipy.ndimage import gaussian_filter1d

from pipelines.labs.datasets.csv_adapter import annotated_recordings
from pipelines.labs.events.noise_augmentation import TOLERATED_JITTER
from pipelines.labs.features.extract_steps import crops_of
from pipelines.labs.features.step_features import absent_steps, read_step_features
from pipelines.labs.features.step_settings import choose_step_settings
from pipelines.labs.features.step_source import StepSource
from pipelines.labs.features.track_review import review_tracks, training_tracks
from pipelines.labs.tracks import keypoint_survey
from pipelines.labs.tracks.jitter import estimate_jitter, is_far_smoother
from pipelines.labs.tracks.keypoints import BURST_FRAMES, has_only_stray_points
from pipelines.labs.tracks.track_reading import read_tracks
from pipelines.settings.datasets import CsvOptions

NAMES, FPS, NUM_FRAMES = ("nose", "neck", "back", "tail"), 10, 480


def poses(seed=9, noise_px=0.3, correlation_frames=0.01, active_seconds=4):
    """Return the points of an animal of 100 px, which walks and grooms for a part of each 12 s."""
    rng, time = np.random.default_rng(seed), np.arange(NUM_FRAMES) / FPS
    walks, grooms = time % 12 < active_seconds, time % 12 >= 12 - active_seconds
    heading = seed + (walks * rng.normal(0.08, 0.1, NUM_FRAMES)).cumsum()
    axis = np.c_[np.cos(heading), np.sin(heading)]
    position = 900 + (8 * axis * walks[:, None]).cumsum(0)
    points = position[:, None] + axis[:, None] * np.array([100, 75, 40, 0])[:, None]
    points[:, :2] += grooms[:, None, None] * rng.normal(0, 2, (NUM_FRAMES, 2, 2))
    noise = gaussian_filter1d(rng.normal(size=points.shape), correlation_frames, axis=0)
    return points + noise_px * noise / noise.std()


def write(path, points):
    columns = [f"{name}_{axis}" for name in NAMES[: points.shape[1]] for axis in "xy"]
    table = pd.DataFrame(points.reshape(len(points), -1), columns=columns)
    table.assign(time_s=table.index / FPS).rename_axis("frame").round(3).to_csv(path)
    return path


def summarise(root, keypoints=slice(None)):
    for seed in range(2):
        write(root / f"m{seed}.csv", poses(seed)[:, keypoints])
    (root / "annotations.csv").write_text("video,start,end,label\nm0,4,8,rest\nm1,4,8,rest\n")
    recordings = annotated_recordings(CsvOptions(root=str(root)))
    steps = choose_step_settings(root, recordings)
    return steps, training_tracks(root, recordings, steps)


@pytest.fixture(scope="module")
def model(tmp_path_factory):
    return summarise(tmp_path_factory.mktemp("mice"))


def remarks_on(points, folder, steps, training):
    path = write(folder / "new.csv", points)
    return " ".join(review_tracks(path, path, steps, training, True).remarks).replace(str(path), "")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({}, ""),
        ({"active_seconds": 12}, ""),
        ({"active_seconds": 0}, ""),
        ({"noise_px": 1}, "noisier"),
        ({"noise_px": 1.5, "correlation_frames": 1}, "noisier"),
        ({"noise_px": 0.03}, "smoother"),
    ],
)
def test_other_noise_is_reported_but_not_other_activity(tmp_path, model, options, expected):
    remarks = remarks_on(7 * poses(**options), tmp_path, *model)  # in another unit
    assert expected in remarks if expected else not remarks


def test_a_missing_keypoint_does_not_hide_the_noise(tmp_path, model):
    points = poses(noise_px=5)
    points[10:, 3] = np.nan
    assert "noisier" in remarks_on(points, tmp_path, *model)


@pytest.mark.parametrize("noise_px", [0.3, 2])
def test_a_stuck_keypoint_does_not_change_the_noise(tmp_path, model, noise_px):
    points = poses(noise_px=noise_px)
    points[:, 1] = 5
    remarks = remarks_on(points, tmp_path, *model)
    assert "smoother" not in remarks
    assert ("noisier" in remarks) == (noise_px == 2)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("noises_px", "num_frames", "expected"),
    [
        ((0.3, 0.3), (480, 480), []),
        ((0.3, 2), (480, 480), ["of rat1 are far noisier"]),
        ((0.03, 0.3), (480, 480), ["of rat0 are far smoother"]),
        ((2, 2), (480, 480), ["noisier"]),
        ((0.3, 2), (480, 200), []),  # a fragment
        ((2, 2), (120, 120), ["noisier"]),  # only enough frames together
    ],
)
def test_each_animal_has_its_noise(tmp_path, model, noises_px, num_frames, expected):
    path, tables = tmp_path / "pair.csv", []
    for index, noise_px in enumerate(noises_px):
        write(path, poses(index + 3, noise_px)[: num_frames[index]])
        tables.append(pd.read_csv(path).assign(subject=f"rat{index}"))
    pd.concat(tables).sort_values("frame").to_csv(path, index=False)
    remarks = review_tracks(path, path, *model, True).remarks
    assert all(words in remark for words, remark in zip(expected, remarks, strict=True))


def test_a_single_point_is_checked_too(tmp_path):
    model = summarise(tmp_path, [3])
    assert not remarks_on(poses(active_seconds=12)[:, 3:], tmp_path, *model)
    assert "noisier" in remarks_on(poses(noise_px=1.5)[:, 3:], tmp_path, *model)


def test_augmentation_widens_the_range_and_an_older_model_has_none(tmp_path, model):
    steps, training = model
    augmented = training._replace(added_jitter=np.array([TOLERATED_JITTER]))
    assert not remarks_on(poses(noise_px=2), tmp_path, steps, augmented)
    assert remarks_on(poses(noise_px=3), tmp_path, steps, augmented)
    assert remarks_on(poses(noise_px=3.5, correlation_frames=1), tmp_path, steps, augmented)
    assert not remarks_on(poses(noise_px=4), tmp_path, steps, training._replace(jitter=None))


def jitter_of(points):
    return estimate_jitter(points.reshape(1, -1, BURST_FRAMES, *points.shape[1:]) / 100)


def test_the_median_jitter_is_the_standard_deviation_of_white_noise():
    assert jitter_of(poses(noise_px=1))[1] == pytest.approx([0.01, 0.01], rel=0.2)


def test_filtering_is_noticed_without_a_noise_floor():
    calm, points = (poses(noise_px=size, active_seconds=0) for size in (0.01, 1))
    points[:150] = calm[:150]
    training = jitter_of(points)[None]
    assert is_far_smoother(jitter_of(gaussian_filter1d(points, 1, axis=0)), training)
    assert not is_far_smoother(jitter_of(calm), training)


def test_a_sample_of_a_long_file_has_consecutive_frames(tmp_path, model):
    path = write(tmp_path / "new.csv", points := poses())
    tracks = read_tracks(path, path, None, model[0].keypoints, max_points=500)
    assert np.allclose(tracks.points[0], points[::4])
    assert np.allclose(tracks.bursts[0], points.reshape(-1, BURST_FRAMES, 4, 2)[::4])


@pytest.mark.parametrize(("num_keypoints", "stray"), [(1, []), (2, []), (5, [1]), (9, [1, 2])])
def test_how_many_keypoints_make_a_pose(num_keypoints, stray):
    by_num_seen = np.where(np.tri(num_keypoints + 1, num_keypoints, -1), 1, np.nan)[..., None]
    assert np.flatnonzero(has_only_stray_points(by_num_seen)).tolist() == stray


@pytest.mark.slow
@pytest.mark.parametrize("is_older_model", [False, True])
# The keypoint of each frame; -1 is none.
@pytest.mark.parametrize("parts", [[3], [0, 1, 2], [0, -1, -1, 2, -1, 3]])
def test_a_stray_keypoint_is_no_animal(tmp_path, model, is_older_model, parts):
    (steps, training), points, path = model, poses(), tmp_path / "new.csv"
    if is_older_model:
        steps = msgspec.structs.replace(steps, drops_stray_runs=False)
    points[:120][np.resize(parts, (120, 1)) != np.arange(4)] = np.nan
    points[200:205, :3] = np.nan  # The short gap is interpolated.

    assert "12 s" in remarks_on(points, tmp_path, steps, training)
    crops = crops_of(StepSource.of(path, path, "each", steps))
    ((features,),) = read_step_features(path, steps, crops)
    assert absent_steps(features).sum() * steps.step_seconds == (0 if is_older_model else 12)
    assert np.allclose(crops[0].poses.points[0, 200:205, 3], points[200:205, 3])


def count_empty_frames(path, steps):
    (crop,) = crops_of(StepSource.of(path, path, "each", steps))
    return np.isnan(crop.poses.points).all(axis=(0, 2, 3)).sum()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("num_hidden", "max_points", "is_dropped"),
    [(49, 9999, False), (50, 9999, True), (60, 60, False), (150, 60, True)],
)
def test_only_reported_keypoints_are_dropped(
    tmp_path, monkeypatch, model, num_hidden, max_points, is_dropped
):
    monkeypatch.setattr(keypoint_survey, "MAX_SAMPLED_POINTS", max_points)
    points, path = poses(), tmp_path / "new.csv"
    points[101 : 101 + num_hidden, :3] = np.nan
    of_0_11 = msgspec.structs.replace(model[0], drops_stray_points=True, drops_stray_runs=False)

    assert ("missing" in remarks_on(points, tmp_path, *model)) == is_dropped
    assert count_empty_frames(path, model[0]) == is_dropped * num_hidden
    assert count_empty_frames(path, of_0_11) == num_hidden


def test_a_rare_flicker_in_an_empty_cage_is_no_animal(tmp_path, model):
    points = poses()
    points[:120] = np.nan
    points[:120:25, 0] = 500

    assert "12 s" in remarks_on(points, tmp_path, *model)
    assert count_empty_frames(tmp_path / "new.csv", model[0]) == 120


@pytest.mark.slow
@pytest.mark.parametrize(
    ("columns", "bout", "num_dropped"),
    [("start,end", "4,7", 0), ("start_frame,end_frame", "40,70", 0), ("start,end", "6.9,12", 80)],
)
def test_the_poses_of_annotated_bouts_are_kept(tmp_path, columns, bout, num_dropped):
    points = poses()
    points[40:70, :3] = points[200:280, :3] = np.nan
    path = write(tmp_path / "m0.csv", points)
    (tmp_path / "annotations.csv").write_text(f"video,{columns},label\nm0,{bout},dip\n")

    steps = choose_step_settings(tmp_path, annotated_recordings(CsvOptions(root=str(tmp_path))))

    assert count_empty_frames(path, steps) == num_dropped


def test_an_animal_that_enters_a_shelter_leaves_no_stray_points(tmp_path, model):
    points = poses()
    points[100:105, :3] = points[105:200] = points[200:205, 1:] = np.nan
    assert not remarks_on(points, tmp_path, *model)


@pytest.mark.parametrize("seconds", [2, 20])
def test_a_pose_that_is_constant_for_long_is_reported(tmp_path, model, seconds):
    points = poses()
    points[100 : 100 + seconds * FPS] = points[100]
    remarks = remarks_on(points, tmp_path, *model)
    assert "20 s" in remarks if seconds == 20 else not remarks
    assert "smoother" not in remarks


@pytest.mark.slow
@pytest.mark.parametrize("seconds", [2, 20])
def test_a_long_interpolated_gap_is_reported(tmp_path, model, seconds):
    points, end = 7 * poses(), 100 + seconds * FPS
    points[100:end] = np.linspace(points[100], points[end], end - 100, endpoint=False)
    remarks = remarks_on(points, tmp_path, *model)
    assert remarks.count("20 s") == 1 if seconds == 20 else not remarks
