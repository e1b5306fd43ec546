import os
import tarfile
from pathlib import Path

import numpy as np
import pytest

from pipelines.io.errors import UnreadableVideoError
from pipelines.io.file_identity import HEADER_BYTES
from pipelines.video.container import video_seconds
from pipelines.video.video_versions import footage_digest, is_replaced, version_of


@pytest.fixture(autouse=True)
def in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(("position", "keeps_time"), [(1000, True), (HEADER_BYTES + 1000, False)])
def test_an_edit_of_one_byte_is_noticed(position, keeps_time):
    content = bytearray(np.random.default_rng(0).bytes(2 * HEADER_BYTES + 2000))
    Path("a.mp4").write_bytes(content)
    version = version_of("a.mp4")
    os.utime("a.mp4", (1, 1))
    assert not is_replaced("a.mp4", version)
    version = version_of("a.mp4", version)

    content[position] ^= 1
    Path("a.mp4").write_bytes(content)
    os.utime("a.mp4", (1, 1) if keeps_time else (2, 2))

    assert is_replaced("a.mp4", version)


def test_a_note_beside_frames_is_no_part_of_the_footage():
    Path("f").mkdir()
    for number in range(10):
        Path(f"f/{number}.jpg").write_text("frame")
    digest = footage_digest(Path("f"))

    Path("f/groundtruth.txt").write_text("10,20,30,40")
    assert footage_digest(Path("f")) == digest

    Path("f/3.jpg").write_text("another frame")
    assert footage_digest(Path("f")) != digest


@pytest.mark.parametrize(
    ("video", "is_affected"), [("f", True), ("a.h264", True), ("a.mp4", False)]
)
def test_a_corrected_frame_rate_changes_the_videos_that_use_it(video, is_affected):
    Path("f").mkdir()
    for name in ("f/1.jpg", "a.h264", "a.mp4", "fps.txt"):
        Path(name).write_text("25")
    version = version_of(video)
    assert not is_replaced(video, version)

    Path("fps.txt").write_text("10")

    assert is_replaced(video, version) == is_affected


def test_an_archive_is_no_video(make_video):
    with tarfile.open("shard.tar", "w") as archive:
        archive.add(make_video(Path("a.avi")))

    with pytest.raises(UnreadableVideoError, match="unpack"):
        video_seconds(Path("shard.tar"))
