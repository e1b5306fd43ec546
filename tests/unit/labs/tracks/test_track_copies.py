"""Two track files are one recording only if that is shown."""

import os

import numpy as np
import pandas as pd
import pytest

from pipelines.io.errors import DatasetError
from pipelines.labs.datasets.csv_adapter import annotated
from pipelines.labs.inference.paths import video_paths
from pipelines.labs.tracks.track_files import find_track_files, tracks_without_video
from pipelines.runner.datasets.catalog import remark_on_other_files
from pipelines.settings.datasets import CsvOptions
from tests.pose_recordings import SCORER, tracks_of, write_recording

EXPORTS = "labels.000_top.analysis", "labels.001_top.analysis"


def write(root, names, seeds, noise=0.2):
    paths = [root / f"{name}.csv" for name in names]
    for number, (path, seed) in enumerate(zip(paths, seeds, strict=True)):
        walk = 200 + np.random.default_rng(seed).normal(0, 3, (200, 2)).cumsum(axis=0)
        walk += np.random.default_rng(number).normal(0, noise, walk.shape)
        path.parent.mkdir(parents=True, exist_ok=True)
        pd.DataFrame(walk, columns=["x", "y"]).rename_axis("frame").to_csv(path)
        os.utime(path, (10 * number,) * 2)
        path.with_name("track_settings.csv").write_text("fps\n10\n")
    return paths


def events_by_recording(root, names):
    rows = "".join(f"{name},{n},{n + 1},rest\n" for n, name in enumerate(names))
    (root / "annotations.csv").write_text(f"video,start,end,label\n{rows}")
    recordings = annotated(CsvOptions(root=str(root))).recordings
    return {one.path: [event.start for event in one.events] for one in recordings}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("names", "may_be_two"),
    [
        (EXPORTS, True),
        (("raw/top", "filtered/top_filtered"), True),
        (("top", "top - Copy"), True),
        (("top", "top_2"), True),
        ((f"top{SCORER}", f"top{SCORER}0_filtered"), False),
        ((f"top{SCORER}", f"top{SCORER} (1)"), False),
        (("mouse_DLC_day1", "mouse_DLC_day2"), False),
        (("top.avi", "top.mp4"), False),
    ],
)
@pytest.mark.parametrize("is_listed", [False, True])
def test_related_names_are_one_recording_if_the_positions_agree(
    tmp_path, names, may_be_two, is_listed
):
    def count(seeds):
        noise = 0.2 if may_be_two and names != EXPORTS else 0  # Else no version would be preferred.
        paths = write(tmp_path / str(seeds[1]), names, seeds, noise)
        return len(
            video_paths([*map(str, paths if is_listed else [tmp_path / str(seeds[1])])], "also")
        )

    assert count([7, 7]) == 1
    if may_be_two:
        assert count([7, 8]) == 2
    else:
        with pytest.raises(DatasetError) as error:
            count([7, 8])
        assert all(name in str(error.value) for name in names)


def test_exports_of_videos_with_one_name_keep_their_events(tmp_path):
    first, second = (path.name for path in write(tmp_path, EXPORTS, [7, 8]))
    assert events_by_recording(tmp_path, [first, second]) == {first: [0], second: [1]}
    with pytest.raises(DatasetError, match=f"{first}.*{second}"):
        events_by_recording(tmp_path, ["top.mp4"])
    (tmp_path / second).unlink()
    assert events_by_recording(tmp_path, [first, second]) == {first: [0]}
    with pytest.raises(DatasetError, match="session1"):
        events_by_recording(tmp_path, ["session0/top.mp4", "session1/top.mp4"])


def test_the_annotated_copy_is_the_recording(tmp_path):
    paths = write(tmp_path, ["top", "top_smoothed"], [7, 7])
    assert tracks_without_video(tmp_path) == paths[:1]
    assert events_by_recording(tmp_path, ["top_smoothed"]) == {paths[1].name: [0]}


@pytest.mark.parametrize(
    "names",
    [
        *(EXPORTS, ("top", "top_2"), ("top_fish0", "top_fish1"), ("top_left", "top_right")),
        *((f"top{SCORER}", f"top{SCORER}0"), ("top", "top_old")),
    ],
)
def test_different_tracks_of_one_video_are_refused(tmp_path, names):
    write(tmp_path, names, [7, 8])
    with pytest.raises(DatasetError, match=names[1]):
        find_track_files([tmp_path / "top.mp4"])


@pytest.mark.parametrize("has_video", [False, True])
@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize(
    "names",
    [
        (f"top{SCORER}", f"top{SCORER}_el", f"top{SCORER}_el_filtered"),
        (f"top{SCORER}", f"top{SCORER}filtered"),
        (f"top{SCORER}", f"top{SCORER}_filtered", f"top{SCORER}_el"),
        ("top", "top_filtered"),
    ],
)
def test_processed_tracks_are_used_whichever_file_is_newer(tmp_path, names, order, has_video):
    write(tmp_path, names[::order], [7] * len(names), noise=2)
    files = find_track_files([tmp_path / "top.mp4"]).values()
    assert [*(files if has_video else tracks_without_video(tmp_path))] == [
        tmp_path / f"{names[-1]}.csv"
    ]


@pytest.mark.parametrize(
    ("suffix", "num_swapped", "is_used"),
    [("filtered", 3, True), ("filtered", 40, False), ("corrected", 40, True)],
)
def test_filtered_tracks_must_follow_the_same_animals(tmp_path, suffix, num_swapped, is_used):
    video, path = tmp_path / "top.mp4", tmp_path / f"top_{suffix}.csv"
    for file, first_swapped in ((tmp_path / "top.csv", 500), (path, 500 - num_swapped)):
        rows = (
            f"{frame},m{animal},{10 + frame},{100 + 200 * (animal ^ (frame >= first_swapped))}"
            for frame in range(500)
            for animal in (0, 1)
        )
        file.write_text("\n".join(["frame,subject,x,y", *rows]))
    if is_used:
        assert find_track_files([video]) == {video: path}
    else:
        with pytest.raises(DatasetError, match=path.name):
            find_track_files([video])


def test_a_filter_may_remove_a_long_reflection(tmp_path):
    video, filtered = tmp_path / "top.mp4", tmp_path / "top_filtered.csv"
    for file, wrong in ((tmp_path / "top.csv", range(100, 200)), (filtered, ())):
        rows = (f"{frame},{10 + frame},{100 + 200 * (frame in wrong)}" for frame in range(500))
        file.write_text("\n".join(["frame,x,y", *rows]))
    assert find_track_files([video]) == {video: filtered}


def test_a_folder_may_name_the_filtered_tracks(tmp_path):
    paths = write(tmp_path, ["raw/top", "filtered/top"], [7, 7], noise=0.4)
    assert tracks_without_video(tmp_path) == paths[1:]


def test_only_tracks_of_no_recording_are_called_ignored(tmp_path):
    write_recording(tmp_path / "day1", seconds=4)
    dataset = {"adapter": "folder", "root": str(tmp_path)}
    assert remark_on_other_files("new", dataset) == ""

    tracks_of(tmp_path / "day1").rename(tracks_of(tmp_path / "day2"))
    assert "day2DLC" in remark_on_other_files("new", dataset)


def test_a_damaged_recording_is_named_but_not_an_unfiltered_version(tmp_path, caplog):
    write(tmp_path, ["a", "a_filtered"], [7, 7])
    (tmp_path / "bDLC_resnet50.csv").touch()
    assert video_paths([str(tmp_path)], "also") == [str(tmp_path / "a_filtered.csv")]
    assert "bDLC" in caplog.text
    assert "a.csv" not in caplog.text
