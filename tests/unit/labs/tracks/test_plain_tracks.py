"""Each column of a track table is used or named as ignored, or else the table is refused."""

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pipelines.io.errors import DatasetError
from pipelines.io.file_identity import sampled_digest
from pipelines.labs.annotations.frame_columns import LIKELIHOODS, SCORES
from pipelines.labs.datasets.recording_tracks import tracks_digest
from pipelines.labs.tracks.recording_times import recording_length
from pipelines.labs.tracks.track_files import tracks_without_video
from pipelines.labs.tracks.track_reading import read_tracks


def read(folder, text):
    (folder / "day.csv").write_text(text)
    (path,) = tracks_without_video(folder)
    return read_tracks(path, path, keypoints=read_tracks(path, path, 1).skeleton)


def with_row(header):
    return f"{header}\n{','.join(map(str, range(header.splitlines()[-1].count(',') + 1)))}\n"


def pairs(names):
    return ",".join(["frame", *(f"{name}_{axis}" for name in names.split() for axis in "xy")])


@pytest.mark.parametrize(
    "text",
    [
        *map(
            with_row,
            [
                ",Name,a,a,a,a,a,a,a\nFrame,Time (Seconds),X,Y,Z,W,X,Y,Z",
                "frame,x,y,z,w",
                "frame,X (cm),Y (cm),midline_x,midline_y",
                "frame,nose_x,nose_y,Nose_X,Nose_Y",
                "frame,x,y,x.1,y.1",
                "frame,x1,y1,x2,y2",
                "time,x1,y1,x2,y2",
                "frame,a.position.x,a.position.y,b.position.x,b.position.y",
                *map(pairs, ["1 2", "fish1 fish2", "nose_1 tail_1 nose_2 tail_2"]),
                *map(pairs, ["male_nose female_nose corner", "rat_a_nose rat_b_nose"]),
            ],
        ),
        "frame,id,x,y\n0,1,5,5\n0,2,9,9\n",
        "frame,subject,keypoint,camera,x,y\n0,a,nose,1,5,5\n0,a,nose,2,9,9\n",
    ],
)
def test_ambiguous_tables_are_refused_with_an_example(tmp_path, text):
    with pytest.raises(DatasetError, match="frame,subject,keypoint,x,y"):
        read(tmp_path, text)


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        (with_row("scorer,n,n,n,n\nbodyparts,nose,nose,nose,nose\ncoords,x,y,x,y"), "nose"),
        ("scorer,n,n\nbodyparts,nose,nose\ncoords,x,y\n0,1,2\n0,3,4\n", "frame 0"),
        ("frame,x,y,confidence\n0,5,5,87\n", "87"),
    ],
)
def test_repeats_and_percentages_are_refused(tmp_path, text, cause):
    with pytest.raises(DatasetError, match=cause):
        read(tmp_path, text)


@pytest.mark.parametrize(
    "names", ["kp0 kp1", "nose tail1 tail2", "left_ear right_ear", "rat_nose rat_ear"]
)
def test_keypoints_may_have_numbers_and_sides(tmp_path, names):
    assert [*read(tmp_path, with_row(pairs(names))).skeleton.names] == names.split()


@pytest.mark.parametrize("word", [*LIKELIHOODS, *SCORES])
def test_confidences_count_under_all_names(tmp_path, word):
    headers = f"frame,a_x,a_y,a_{word}", f"frame,a.x,a.y,{word.title()} a"
    for header in (*headers, f"scorer,n,n,n\nbodyparts,a,a,a\ncoords,x,y,{word}"):
        tracks = read(tmp_path, f"{header}\n0,5,6,0.01\n1,5,6,0.99\n")
        np.testing.assert_array_equal(tracks.points[0, :, 0], [[np.nan] * 2, [5, 6]])


@pytest.mark.parametrize(("word", "is_same"), [("likelihood", True), ("visibility", False)])
def test_only_features_of_misread_tables_are_stale(tmp_path, word, is_same):
    (path := tmp_path / "day.csv").write_text(f"frame,x,y,{word}\n0,5,5,1\n")
    assert (tracks_digest(path, path) == sampled_digest(path)) == is_same


EXTRAS = ["area", "nose_z", "x_cm", "velocity_x", "velocity_y", "ear_x", "nose_conf", "conf", "p"]


@pytest.mark.slow
@settings(max_examples=15)
@given(st.lists(st.sampled_from(EXTRAS), unique=True), st.randoms())
def test_a_column_changes_the_result_or_is_named(tmp_path_factory, extras, random):
    folder, titles = tmp_path_factory.mktemp("tracks"), [*pairs("nose tail").split(","), *extras]
    random.shuffle(titles)

    def with_zero(changed):
        return read(
            folder, f"{','.join(titles)}\n{','.join(str(int(t != changed)) for t in titles)}"
        )

    tracks = with_zero("")
    unused = [t for t in titles if np.array_equal(with_zero(t).points, tracks.points, True)]
    assert [*tracks.ignored_columns] == unused
    assert all(title in tracks.remarks[0] for title in unused)
    assert {*tracks.skeleton.names} == {"nose", "tail"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("column", "step", "is_clear"),
    [
        *(("time", 0.04, True), ("Time (ms)", 40, True), ("time_min", 0.04 / 60, True)),
        *(("time", 1, False), ("time", 40, False), ("time", 0.04 / 60, False)),
    ],
)
def test_times_need_a_clear_unit_or_a_frame_rate(tmp_path, column, step, is_clear):
    path = tmp_path / "day.csv"
    path.write_text(f"frame,{column},x,y\n" + "".join(f"{n},{n * step},5,5\n" for n in range(50)))
    if not is_clear:
        with pytest.raises(DatasetError, match="time_ms"):
            recording_length(path)
        (tmp_path / "track_settings.csv").write_text("fps\n25\n")
    assert recording_length(path) == pytest.approx((2, 25))
    assert read_tracks(path, path).ignored_columns == (column,) * (not is_clear)
