"""A track file without video: its name, its frame rate and its duration."""

import json
import pickle

import h5py
import numpy as np
import pytest

from pipelines.io.errors import DatasetError
from pipelines.labs.annotations.other_programs import why_not_read
from pipelines.labs.datasets.csv_adapter import annotated
from pipelines.labs.features.extract_steps import crops_of
from pipelines.labs.features.step_features import read_step_features
from pipelines.labs.features.step_settings import StepSettings, choose_step_settings
from pipelines.labs.features.step_source import StepSource
from pipelines.labs.inference.paths import video_paths
from pipelines.labs.tracks.recording_times import recording_length, recording_times
from pipelines.labs.tracks.track_files import tracks_without_video
from pipelines.settings.datasets import CsvOptions
from pipelines.video.video_names import VideoNames
from tests.pose_recordings import BODY, SCORER, tracks_of, write_annotated, write_recording
from tests.unit.labs.tracks import test_track_files as formats

POINTS = np.random.default_rng(0).uniform(5, 100, (2, 50, 2, 2))


def with_metadata(folder, points):
    formats.deeplabcut_csv(folder, points)
    (folder / f"day1{SCORER}_meta.pickle").write_bytes(pickle.dumps({"data": {"fps": 25.0}}))


def in_simba_project(folder, points):
    for name in ("csv/input_csv", "logs"):
        (folder / name).mkdir(parents=True)
    formats.simba_imported(folder / "csv/input_csv", points)
    (folder / "logs/video_info.csv").write_text("Video,fps,pixels/mm\nday10,60,2\nday1,25,2\n")


def from_sleap_io(folder, points):
    formats.sleap_h5(folder, points)
    with h5py.File(next(folder.iterdir()), "a") as file:
        file.attrs["video_backend_metadata"] = json.dumps({"fps": 25.0})


def from_idtracker(folder, points):
    formats.idtracker_h5(folder, points)
    with h5py.File(next(folder.rglob("*.h5")), "a") as file:
        file.attrs["frames_per_second"] = 25


@pytest.mark.parametrize(
    "write",
    [
        *(with_metadata, in_simba_project, from_sleap_io, from_idtracker),
        *(formats.movement_nc, formats.idtracker_csv, formats.idtracker_csv_in_seconds),
    ],
)
def test_the_frame_rate_comes_from_the_tracker(tmp_path, write):
    write(tmp_path, POINTS)
    (path,) = tracks_without_video(tmp_path)
    assert recording_length(path) == pytest.approx((2, 25))


@pytest.mark.slow
@pytest.mark.parametrize(
    "write", [write for write in formats.WRITERS if write is not formats.ultralytics]
)
def test_tracks_answer_to_the_name_of_their_video(tmp_path, write):
    write(tmp_path, POINTS)
    (tmp_path / "track_settings.csv").write_text("video,Frame rate\n,99\nday1.avi,10\nday10,5\n")
    (tmp_path / "annotations.csv").write_text("video,start,end,label\nD:\\day1.avi,1,2,groom\n")

    (recording,) = annotated(CsvOptions(root=str(tmp_path))).recordings

    assert recording_length(tmp_path / recording.path) == (5, 10)


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("day1.mp4", 0),
        ("day1", 0),
        ("day1_tracks.csv", 0),
        ("day1_b", 1),
        ("day2.mp4", 2),
        ("day", None),
    ],
)
def test_the_closest_name_counts(tmp_path, name, expected):
    paths = ["day1_tracks.csv", "day1_bDLC_resnet50.h5", "day2_by_hand.csv"]
    matched = VideoNames(paths).find([name], tmp_path / "annotations.csv", tmp_path)
    assert matched == ({} if expected is None else {name: paths[expected]})


def test_a_recording_that_is_named_by_several_files_counts_once(tmp_path):
    paths = [tmp_path / name for name in ("aDLC_net.csv", "a.avi", "bDLC_net.h5", "bDLC_net.csv")]
    for path in paths:
        path.touch()
    assert video_paths([*map(str, paths)], "also") == [path.as_posix() for path in paths[1:3]]


def test_timestamps_keep_the_delay_of_dropped_frames(tmp_path):
    (path := tmp_path / "day.csv").write_text("frame,time,x,y\n0,7,5,5\n1,7.1,5,5\n2,7.6,5,5\n")
    np.testing.assert_allclose(recording_times(path).starts, [0, 0.1, 0.6])


@pytest.mark.parametrize("times", [("", ""), (0, 40), (0, 0), ("12:00:00", "12:00:01")])
def test_an_unknown_frame_rate_is_asked_for(tmp_path, times):
    (tmp_path / "day.csv").write_text("frame,time,x,y\n0,{},5,5\n1,{},5,5\n".format(*times))
    (tmp_path / "annotations.csv").write_text("video,start,end,label\nday.mp4,0,1,groom\n")
    with pytest.raises(DatasetError, match="video,fps"):
        annotated(CsvOptions(root=str(tmp_path)))


def test_one_damaged_file_does_not_stop_the_others(tmp_path):
    write_annotated(tmp_path, *[{"has_video": False, "seconds": 4}] * 3)
    (tmp_path / "track_settings.csv").write_text("video,fps\n,10\n")
    tracks_of(tmp_path / "day2").write_text("frame,x,y\n0,5,oops\n")
    dataset = annotated(CsvOptions(root=str(tmp_path)))
    assert [one.path[:4] for one in dataset.recordings] == ["day0", "day1"]
    assert "oops" in " ".join(dataset.remarks)


def test_coordinates_are_not_taken_for_names_of_videos(tmp_path):
    (path := tmp_path / "day.csv").write_text("frame,x,y\n0,5.264,5\n")
    assert why_not_read(path) is None


@pytest.mark.slow
def test_features_follow_the_frame_rate_and_mark_gaps(tmp_path):
    write_annotated(tmp_path, {"has_video": False}, {"has_video": False})
    write_recording(tmp_path / "day1", has_video=False, unseen=dict.fromkeys(BODY, 12))
    path, addresses = tracks_of(tmp_path / "day1"), set()
    for fps, stride in ((10, 1), (5, 1), (10, 2)):
        (tmp_path / "track_settings.csv").write_text(f"video,fps,stride\n,{fps},{stride}\n")
        steps = choose_step_settings(tmp_path, annotated(CsvOptions(root=str(tmp_path))).recordings)
        source = StepSource.of(path, path, "each", steps)
        ((features,),) = read_step_features(path, steps, crops_of(source))
        assert len(features) * steps.step_seconds == pytest.approx(240 * stride / fps, abs=0.5)
        assert features["absent"].mean() == pytest.approx(0.5, abs=0.02)
        addresses.add(source.address)
    assert len(addresses) == 3
    with pytest.raises(DatasetError, match="trained with videos"):
        StepSource.of(path, path, "each", StepSettings())
