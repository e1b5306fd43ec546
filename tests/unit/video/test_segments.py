"""A long recording's segments, against decoding it whole."""

import random

import cv2
import numpy as np
import pytest

from pipelines.runner.datasets.catalog import list_videos
from pipelines.runner.datasets.select_split import encode_list, shard_files
from pipelines.video import probe_videos, segment_reader
from pipelines.video.datasets.manifest import shard_of
from pipelines.video.decoding import VideoReader
from pipelines.video.probed_files import read_probed, read_problems
from pipelines.video.segment_reader import open_probed
from pipelines.video.segments import MIN_FRAMES, frames_of, recording_id, segment_ids
from tests.films import write_film

PICTURES = [np.full((16, 16, 3), number % 256, np.uint8) for number in range(330)]


def read_timed(*arguments):
    with open_probed(*arguments) as reader:
        return [*reader.timed()]


def probed(root):
    """Return the usable segments and the problems of a folder, as its jobs find them."""
    listing = list_videos("pool", {"adapter": "folder", "root": str(root), "segment_seconds": 10})
    files, out, problems = (root.parent / name for name in ("files", "out", "problems"))
    files.write_text(encode_list(shard_files(listing.videos, str(root), 1)[0]))
    probe_videos.main(probe_videos.ProbeVideos(root, files, "0000-of-0001", 2, out, problems))
    return read_probed(out), read_problems("probe_videos", problems)


@pytest.fixture
def root(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "pool").mkdir()
    return tmp_path / "pool"


def write_recording(root, kind):
    if kind == "frames":
        (root / "day").mkdir()
        (root / "fps.txt").write_text("10")
        for number, picture in enumerate(PICTURES):
            cv2.imwrite(str(root / f"day/{number}.jpg"), picture)
    elif kind == "joined":  # The timestamps restart.
        part = write_film(root / "day.ts", PICTURES[:165], "mpeg2video", fps=10)
        part.write_bytes(2 * part.read_bytes())
    else:
        write_film(root / f"day.{kind}", PICTURES)


@pytest.mark.parametrize("target_fps", [None, 3])
@pytest.mark.parametrize("kind", ["mp4", "avi", "mkv", "joined", "frames"])
def test_segments_are_the_recording_and_decode_it_once(root, monkeypatch, kind, target_fps):
    write_recording(root, kind)
    segments, problems = probed(root)
    with VideoReader(root / segments[0].path, 16, target_fps) as reader:
        whole = [*reader]
    opened = []
    monkeypatch.setattr(
        segment_reader, "VideoReader", lambda *given: opened.append(given) or VideoReader(*given)
    )

    parts = [read_timed(root, segment, 16, target_fps) for segment in segments]

    assert ([segment.num_frames for segment in segments], problems) == ([100, 100, 130], [])
    assert np.array_equal([frame.pixels for part in parts for frame in part], whole)
    assert [part[0].seconds for part in parts] == [0, 0, 0]
    assert len(opened) == 1


def test_segments_can_be_read_in_any_order_and_in_part(root):
    write_recording(root, "mp4")
    segments, _ = probed(root)
    with VideoReader(root / "day.mp4", 16) as reader:
        whole = [*reader]

    for index in (2, 0, 0, 2, 1):
        frames = [frame.pixels for frame in read_timed(root, segments[index], 16, None, 5)]

        assert np.array_equal(frames, whole[100 * index :][:5])


def test_a_pause_gives_no_unusable_video_and_a_damaged_file_does(root):
    times = [100 * number + 60_000 * (number > 200) for number in range(len(PICTURES))]
    write_film(root / "paused.mkv", PICTURES, milliseconds=times)
    damaged = write_film(root / "damaged.avi", PICTURES)
    damaged.write_bytes(damaged.read_bytes()[: damaged.stat().st_size // 2])

    segments, problems = probed(root)

    assert sum(segment.num_frames for segment in segments) == len(PICTURES)
    harmful = {recording_id(problem.video_id) for problem in problems if problem.is_harmful}
    assert harmful == {"pool/damaged"}


@pytest.mark.parametrize("seed", range(20))
def test_segments_cover_each_frame_once_in_one_shard(seed):
    rng = random.Random(seed)
    num_frames, fps = rng.randrange(2, 20_000), rng.choice([0.5, 6, 29.97, 240])

    ids = segment_ids("a%25b", num_frames, fps, rng.choice([1, 10]))

    parts = [frames_of(video_id, num_frames) for video_id in ids]
    assert ids == sorted(ids)
    assert [number for part in parts for number in part] == [*range(num_frames)]
    assert ids == ["a%25b"] or min(map(len, parts)) >= MIN_FRAMES
    assert {shard_of(video_id, 97) for video_id in ids} == {shard_of("a%25b", 97)}
