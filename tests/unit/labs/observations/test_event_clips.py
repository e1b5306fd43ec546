import shutil

import numpy as np
import pytest

from pipelines.io.errors import DatasetError
from pipelines.runner.datasets.catalog import list_videos, split_names
from pipelines.video.cut_segment import cut_segment
from pipelines.video.decoding import VideoReader
from pipelines.video.probe_videos import part_of, probe_file
from pipelines.video.segments import frames_of, segment_id

HEADER = "video,start,end,label"
USUAL = [f"{name}.avi,{row}" for name in "abc" for row in ("0,1,run", "2,3.5,rest")]


@pytest.fixture
def listed(tmp_path, make_video, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for seed, name in enumerate("abc"):
        make_video(tmp_path / f"days/{name}.avi", num_frames=60, fps=10, seed=seed)

    def videos(rows, header=HEADER):
        (tmp_path / "days/events.csv").write_text("\n".join([header, *rows]))
        stanza = {"adapter": "csv", "root": str(tmp_path / "days"), "events_as_clips": True}
        videos = list_videos("days", stanza).videos
        assert {*split_names("days", stanza)} == {s for video in videos for s in video.roles}
        return videos

    return videos


def folds(videos):
    """Return the sets of recordings that are tested together."""
    splits = {split for video in videos for split in video.roles}
    tests = ({v.path[0] for v in videos if v.roles.get(split) == "test"} for split in splits)
    return sorted("".join(sorted(names)) for names in tests)


def test_each_event_is_a_clip_and_each_recording_is_tested_once(listed):
    special = ["2.5,4,run", "5,5,run", "4.2,4.3,rest", "1,2,nothing", "0,1,rest"]

    videos = listed([*USUAL, *(f"a.avi,{row}" for row in special)])

    assert {frames_of(v.video_id): v.label for v in videos if v.path == "a.avi"} == {
        range(20, 35): "rest",
        range(25, 40): "run",
        range(40, 45): "rest",
        range(45, 55): "run",
    }
    assert folds(videos) == ["a", "b", "c"]


def test_a_subjects_recordings_are_held_out_together(listed, tmp_path):
    rows = [f"{row},{'m2' if row[0] == 'b' else 'm1'}" for row in USUAL]
    (tmp_path / "days/study.yaml").write_text("independent: subject")

    assert folds(listed(rows, f"{HEADER},subject")) == ["ac", "b"]


def test_a_copy_is_held_out_with_its_original(listed, tmp_path):
    shutil.copy(tmp_path / "days/a.avi", tmp_path / "days/b.avi")

    assert folds(listed(USUAL)) == ["ab", "c"]


@pytest.mark.parametrize("rows", [USUAL[:2], USUAL[::2]], ids=["one recording", "one class"])
def test_events_that_give_no_test_are_refused(listed, rows):
    with pytest.raises(DatasetError):
        listed(rows)


def test_overlapping_events_are_cut_at_their_frames(tmp_path, make_video):
    path = make_video(tmp_path / "a.avi", num_frames=30)
    with VideoReader(path, None) as reader:
        frames = np.array([*reader], float)

    for start, stop in (2, 20), (5, 9), (12, 25), (22, 30), (0, 3):
        segment = part_of(probe_file(path), segment_id("a", start, stop))
        cut_segment(tmp_path, segment, tmp_path / "cut.mp4")

        with VideoReader(tmp_path / "cut.mp4", None) as reader:
            assert abs(np.array([*reader]) - frames[start:stop]).mean() < 2
