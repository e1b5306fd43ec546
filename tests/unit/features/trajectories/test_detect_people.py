import numpy as np
import pytest

from pipelines.features.trajectories import boxes_store, detect_people
from pipelines.features.trajectories.boxes_store import BoxesTable
from pipelines.io.parquet import read_stamp
from pipelines.video.probed_files import read_problems, write_probed
from tests.commands import run_command
from tests.shards import probed_as_is
from tests.unit.features.trajectories.conftest import probed


@pytest.fixture
def detect(tmp_path, make_video):
    make_video(tmp_path / "good.avi", 12, (96, 128))
    (tmp_path / "bad.avi").write_bytes(b"garbage" * 99)
    write_probed(
        tmp_path / "probed.parquet", [probed("good"), probed_as_is(tmp_path / "bad.avi")], {}
    )

    def command(max_height_px=None, **people):
        run_command(
            detect_people,
            people=people,
            max_height_px=max_height_px,
            root=tmp_path,
            videos=tmp_path / "probed.parquet",
            out=tmp_path / "boxes.parquet",
            skipped=tmp_path / "skipped.parquet",
        )
        problems = read_problems("detect_people", tmp_path / "skipped.parquet")
        return BoxesTable(tmp_path / "boxes.parquet"), problems

    return command


def test_boxes_are_kept_between_looks_at_the_videos_own_size(detect, monkeypatch):
    looks = []

    def build(people):
        def look(frame):
            looks.append(frame.shape)
            return np.array([[4 * len(looks), 2, 4 * len(looks) + 8, 60, 0.9]], np.float32)

        return look

    monkeypatch.setattr(boxes_store, "build_detector", build)

    table, problems = detect(max_height_px=48, detector="hog", every_frames=5)

    assert looks == [(48, 64, 3)] * 3
    lefts = [boxes[0, 0] for boxes in table.boxes_of("good")]
    assert lefts == [8] * 5 + [16] * 5 + [24] * 2
    # The box reached out of the shrunk frame: it ends with the video's own.
    assert table.boxes_of("good")[0].tolist() == [[8, 4, 24, 95]]
    assert [(p.video_id, p.stage, p.kind) for p in problems] == [
        ("bad", "detect_people", "unreadable")
    ]


def test_none_opens_no_video(detect, tmp_path):
    table, problems = detect(detector="none")

    assert problems == []
    assert table.boxes_of("good") == []
    assert read_stamp(tmp_path / "boxes.parquet")["detector"] == "none"


def test_boxes_of_a_file_are_taken_over(detect, tmp_path):
    path = tmp_path / "foreign.csv"
    path.write_text("video_id,frame,x1,y1,x2,y2,score\ngood,1,1,2,3,4,0.9\nelse,0,1,2,3,4,0.9\n")

    table, _ = detect(detector="file", path=str(path), licence="CC0")

    assert [len(boxes) for boxes in table.boxes_of("good")] == [0, 1]
    assert table.boxes_of("else") == []
    assert read_stamp(tmp_path / "boxes.parquet")["weights_licence"] == "CC0"
