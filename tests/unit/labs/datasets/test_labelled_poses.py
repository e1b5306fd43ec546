import pytest

import pipelines
from pipelines.labs.datasets.csv_adapter import annotated
from pipelines.labs.datasets.recordings import in_seconds
from pipelines.labs.inference.paths import video_paths
from pipelines.labs.tracks.track_files import why_no_recordings
from pipelines.settings.datasets import CsvOptions
from tests.pose_recordings import write_annotated, write_simba_project

pytestmark = pytest.mark.usefixtures("usual_answers")


@pytest.mark.slow
@pytest.mark.parametrize("num_videos", [0, 1, 3])
def test_a_simba_project_has_each_recording_once(tmp_path, num_videos):
    events = write_simba_project(tmp_path, num_videos, seconds=8)

    recordings = annotated(CsvOptions(root=str(tmp_path))).recordings

    assert len(recordings) == len(video_paths([str(tmp_path)], "also")) == 3
    used = [in_seconds(one, 8, tmp_path / one.path) for one in recordings if one.has_annotations]
    assert [[event[:2] for event in one.events] for one in used] == events[:2]
    for one in used:
        assert one.path.startswith("videos") == (num_videos == 3)
        assert "targets_inserted" in one.tracks.path
        assert [*one.marked] == one.observed_spans("", 9) == [(0, 8)]
    budget = pipelines.time_budget(tmp_path)
    assert budget[["label", "observed", "events"]].values.tolist() == [["sniff", 8, 2]] * 2


@pytest.mark.parametrize(("column", "num_annotated"), [("in_zone", 1), ("sniff", 2)])
def test_flags_next_to_poses_yield_to_an_event_table(tmp_path, column, num_annotated):
    (tmp_path / "events.csv").write_text("video,start,end,label\na,0.1,0.3,sniff\n")
    (tmp_path / "track_settings.csv").write_text("fps\n10\n")
    for name in "ab":
        (tmp_path / f"{name}.csv").write_text(f"frame,x,y,{column}\n0,5,5,0\n1,6,6,1\n2,7,7,1\n")
    sources = annotated(CsvOptions(root=str(tmp_path))).sources
    assert [file.name for one in sources.values() for file in one.files] == ["events.csv", "b.csv"][
        :num_annotated
    ]


def test_tracks_without_annotations_are_named(tmp_path):
    write_annotated(tmp_path, {"has_video": False, "seconds": 4})
    (tmp_path / "annotations.csv").unlink()
    assert "day0DLC" in why_no_recordings(tmp_path)
