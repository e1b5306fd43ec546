import pytest

from pipelines.data.catalog import remark_on_other_files
from pipelines.labs.tracks.unused_files import unused_track_files
from tests.pose_recordings import tracks_of, write_recording

TABLE = "frame,x,y\n0,5,5\n"


@pytest.mark.parametrize(
    ("name", "content", "word"),
    [
        ("day1_old.csv", TABLE, "another file"),
        ("day2_tracks.csv", TABLE, "name"),
        ("tracks/day1.csv", TABLE, "folder"),
        ("labels/day2_1.txt", "0 0.5 0.5 0.1 0.1 1\n", "name"),
        ("day1DLC_resnet101.h5", "truncated", "intact"),
        ("day1DLC_resnet101.csv", "", "intact"),
        ("Trial 1.txt", "Trial time;X center;Y center\n0;1;2\n", "columns"),
        ("day1_points.csv", "nose_x,nose_y\n1,2\n", "columns"),
        ("labels.v001.slp", "", "export"),
        ("session_day1/trajectories/trajectories.npy", "", "pickle"),
        ("day1DLC_resnet50_el.pickle", "", "pickle"),
        ("day1.parquet", "", "not supported"),
        ("day1DLC_resnet50_meta.pickle", "", ""),
        ("day1_events.csv", "start,end,label,x,y\n1,2,groom,5,5\n", ""),
        ("track_settings.csv", "video,offset_x,offset_y\n,1,2\n", ""),
        ("weights.csv", "mouse,sex,day\na,f,2\n", ""),
    ],
)
def test_files_that_look_like_tracks_are_named(tmp_path, name, content, word):
    path = tmp_path / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(content)
    (tmp_path / "day1_old_filtered.csv").write_text(TABLE)

    reasons = unused_track_files(tmp_path, [tmp_path / "day1.mp4"])

    assert [word in reason for reason in reasons.values()] == [True] * bool(word)
    assert {*reasons} <= {path, path.parent}


def test_tracks_of_unlabelled_recordings_are_not_called_ignored(tmp_path):
    write_recording(tmp_path / "day1", seconds=4)
    dataset = {"adapter": "folder", "root": str(tmp_path)}
    assert remark_on_other_files("new", dataset) == ""

    tracks_of(tmp_path / "day1").rename(tracks_of(tmp_path / "day2"))
    assert "day2DLC" in remark_on_other_files("new", dataset)
