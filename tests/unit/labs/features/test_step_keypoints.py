"""Keypoints on their way from track files to per-step features."""

from dataclasses import replace

import msgspec
import numpy as np
import pandas as pd
import pytest

from pipelines.io.errors import DatasetError
from pipelines.labs.datasets.csv_adapter import annotated_recordings
from pipelines.labs.events.detector import EventDetector, Scorer
from pipelines.labs.events.feature_sets import KEYPOINTS, MOTION
from pipelines.labs.events.find_events import Searcher
from pipelines.labs.features.keypoint_features import MAX_KEYPOINTS, keypoint_features
from pipelines.labs.features.step_features import field_names, read_step_features
from pipelines.labs.features.step_settings import StepSettings, choose_step_settings
from pipelines.labs.tracks.crops import read_crops
from pipelines.labs.tracks.keypoints import Skeleton
from pipelines.settings.datasets import CsvOptions
from tests.films import write_film

NUM_FRAMES, PARTS = 30, ("nose", "neck", "tail")
SETTINGS = StepSettings(keypoints=Skeleton(PARTS))
# Animals, frames, keypoints, x and y
POINTS = np.random.default_rng(0).uniform(10, 38, (2, NUM_FRAMES, 50, 2)).astype(np.float32)


def recording(folder, name, parts=PARTS, order=slice(None)):
    """Write a video, and tracks with the keypoints in the given order."""
    frames = np.random.default_rng(0).integers(0, 255, (NUM_FRAMES, 48, 64, 3), np.uint8)
    if parts:
        rows = [
            [frame, "ab"[animal], parts[part], *POINTS[animal, frame, part].tolist()]
            for animal, frame in np.ndindex(2, NUM_FRAMES)
            for part in range(len(parts))[order]
        ]
        table = pd.DataFrame(rows, columns=["frame", "subject", "keypoint", "x", "y"])
        table.to_csv(folder / f"{name}_tracks.csv", index=False)
    return folder / f"{name}_tracks.csv", write_film(folder / f"{name}.mp4", frames)


def settings_for(folder, *skeletons):
    for number, parts in enumerate(skeletons):
        recording(folder, f"day{number}", parts)
    rows = [f"day{number}.mp4,1,2,groom,a" for number in range(len(skeletons))]
    (folder / "events.csv").write_text("\n".join(["video,start,end,label,subject", *rows]))
    return choose_step_settings(folder, annotated_recordings(CsvOptions(root=str(folder))))


@pytest.mark.parametrize(
    ("skeletons", "expected"),
    [
        ([("ear", "tail", "Nose", "paw"), ("nose", "paw", "tail")], ("nose", "tail", "paw")),
        ([PARTS, ("beak", "wing")], ()),
        ([PARTS, ()], ()),
    ],
)
def test_the_keypoints_of_all_recordings_are_chosen(tmp_path, skeletons, expected):
    settings = settings_for(tmp_path, *skeletons)
    assert settings.keypoints.names == expected
    stored = msgspec.json.encode(settings)
    assert msgspec.json.decode(stored, type=StepSettings) == settings
    assert (b"keypoints" in stored) == bool(expected)


@pytest.mark.slow
def test_only_the_used_keypoints_of_a_large_skeleton_are_required(tmp_path):
    keypoints = settings_for(tmp_path, [f"joint {number}" for number in range(50)]).keypoints
    assert len({*keypoints.names}) == MAX_KEYPOINTS

    crops = read_crops(*recording(tmp_path, "used", keypoints.names), "each", None, keypoints)
    assert len(crops) == 2
    with pytest.raises(DatasetError, match=keypoints.names[-1]):
        read_crops(*recording(tmp_path, "fewer", keypoints.names[:-1]), "each", None, keypoints)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("crop_mode", "subjects", "animals"),
    [("each", None, [0, 1]), ("each", ["b"], [1]), ("together", None, [None])],
)
def test_keypoints_are_one_more_field(tmp_path, crop_mode, subjects, animals):
    tracks, video = recording(tmp_path, "day", order=slice(None, None, -1))
    crops = read_crops(tracks, video, crop_mode, subjects, SETTINGS.keypoints)

    def features(settings, **steps):
        return np.concatenate([*read_step_features(video, settings, crops, **steps)], axis=1)

    whole, without = features(SETTINGS), features(StepSettings())

    assert field_names(whole) == (*field_names(without), "keypoints")
    for name in field_names(without):
        np.testing.assert_array_equal(whole[name], without[name])
    for columns, animal in zip(whole["keypoints"], animals, strict=True):
        times, steps = crops[0].times.starts, range(len(columns))
        expected = keypoint_features(POINTS[:, :, :3], times, 0.2, steps, animal)
        np.testing.assert_array_equal(columns, expected.astype(np.float16))
    assert features(SETTINGS, start=11, stop=13).tobytes() == whole[:, 11:13].tobytes()


def test_a_missing_keypoint_matters_only_to_a_model_that_uses_keypoints(tmp_path):
    _, video = recording(tmp_path, "day", ("nose", "tail"))
    by_motion = Scorer(MOTION, None, None)
    detector = EventDetector(["groom"], [], [by_motion], [], step_settings=SETTINGS)
    assert video in Searcher(detector, None, "each", [str(video)]).tracks

    by_keypoints = by_motion._replace(feature_set=KEYPOINTS)
    with pytest.raises(DatasetError, match="neck"):
        Searcher(replace(detector, scorers=[by_motion, by_keypoints]), None, "each", [str(video)])
