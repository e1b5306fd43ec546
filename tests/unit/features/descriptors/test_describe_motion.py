from pathlib import Path

import pytest

from pipelines.features.descriptors import describe_motion
from pipelines.features.descriptors.describe_motion import DescribeMotion
from pipelines.io.errors import TooManySkippedError
from pipelines.io.features_store import read_features
from pipelines.video.probe_videos import probe_file
from pipelines.video.probed_files import read_problems, write_probed
from tests.commands import run_command
from tests.films import greys, write_film


def test_a_run_stops_where_clips_cannot_be_described(tmp_path, monkeypatch):
    # Of two frames within a thirtieth of a second one is kept.
    monkeypatch.chdir(tmp_path)
    clips = [write_film(tmp_path / f"{number}.mp4", greys(2), fps=30) for number in range(6)]
    files = [probe_file(clip) for clip in clips]
    write_probed(tmp_path / "videos.parquet", files, {})

    with pytest.raises(TooManySkippedError, match=r"6 of 6 videos.*max_skipped.*one-frame"):
        run_command(
            describe_motion,
            root=tmp_path,
            videos=tmp_path / "videos.parquet",
            ids=[file.video_id for file in files],
            out=tmp_path / "out.h5",
            skipped=tmp_path / "skipped.parquet",
        )

    assert not (tmp_path / "out.h5").exists()


def test_short_and_still_videos_are_named(tmp_path, monkeypatch, make_video):
    monkeypatch.chdir(tmp_path)
    make_video(Path("usual.avi"), fps=15, size=(48, 64))
    make_video(Path("short.avi"), num_frames=3, fps=15, size=(48, 64))
    # The bar is as wide as the picture.
    make_video(Path("still.avi"), fps=15, size=(48, 2))
    names = ["short", "still", "usual"]
    files = [probe_file(Path(f"{name}.avi")) for name in names]
    write_probed(Path("probed.parquet"), files, {})

    describe_motion.main(
        DescribeMotion(
            root=Path(),
            videos=Path("probed.parquet"),
            ids=frozenset(names),
            out=Path("motion.h5"),
            skipped=Path("skipped.parquet"),
            motion_height=60,
        )
    )

    problems = read_problems("describe_motion", Path("skipped.parquet"))
    assert [row.video_id for row in problems] == ["short", "still"]
    assert not any(row.is_harmful for row in problems)
    assert [video.video_id for video in read_features(Path("motion.h5"))] == names
