"""Typos in boxes.csv get a warning, and ordinary tables that resemble them get none."""

import pytest

from pipelines.labs.datasets.recording_tracks import match_tracks
from pipelines.labs.tracks.track_reading import read_tracks

FIRST_CAGE = "video,subject,left,top,right,bottom\nday1.mp4,a,0,0,160,120\n"


@pytest.mark.parametrize(
    ("rows", "causes"),
    [
        ("day1.mp4,b,160,0,160,120", ["line 3"]),  # a width and a height
        ("day1.mp4,b,160,0,32,120", ["line 3"]),
        (",b,0,120,160,120", ["line 3"]),
        ("dya1.mp4,b,160,0,320,120", ["dya1.mp4"]),
        ("day1.mp4,b,160,0,320,120", []),
        ("day2.mp4,b,160,0,160,120", []),  # another recording's typo
        ("elsewhere.mp4,c,4,0,164,120\nelsewhere.mp4,d,164,0,320,120", []),
    ],
)
def test_training_names_a_likely_typo(tmp_path, rows, causes):
    (tmp_path / "day1.mp4").write_text("video")
    (tmp_path / "day2.mp4").write_text("video")
    (tmp_path / "boxes.csv").write_text(FIRST_CAGE + rows)

    tracked, (_, *warnings) = match_tracks(tmp_path, {"day1.mp4": {"a"}}, {})

    assert tracked["day1.mp4"].subjects == ("a",)
    assert all(cause in warning for cause, warning in zip(causes, warnings, strict=True))


def test_opposite_corners_may_come_in_any_order(tmp_path):
    (tmp_path / "boxes.csv").write_text(FIRST_CAGE + ",b,320,120,160,0")

    tracks = read_tracks(tmp_path / "boxes.csv", tmp_path / "day1.mp4")

    assert tracks.boxes[1, 0].tolist() == [160, 0, 320, 120]
