import hashlib

import av
import cv2
import numpy as np
import pytest

from pipelines.io.errors import UnreadableVideoError
from pipelines.video.probe_videos import probe_file
from pipelines.video.probed_files import ProbedFile


@pytest.fixture(scope="module")
def whole(tmp_path_factory, make_video):
    return make_video(tmp_path_factory.mktemp("probing") / "whole.avi")


@pytest.fixture(scope="module")
def long(tmp_path_factory, make_video):
    """60 frames, so that these and not the header fill the file's second half."""
    return make_video(tmp_path_factory.mktemp("probing") / "long.avi", num_frames=60).read_bytes()


def kind_of(path):
    with pytest.raises(UnreadableVideoError) as failure:
        probe_file(path)
    assert str(path) in failure.value.detail
    return failure.value.kind


def test_a_whole_video(whole):
    content = whole.read_bytes()

    assert probe_file(whole) == ProbedFile(
        video_id=whole.stem,
        path=whole.name,
        shard=0,
        duration_seconds=1.0,
        fps=12.0,
        height=24,
        width=32,
        num_frames=12,
        size_bytes=len(content),
        checksum=hashlib.sha256(content).hexdigest(),
    )


def test_frames_are_counted_where_none_are_declared(tmp_path, make_video):
    # Matroska headers declare no number of frames.
    path = make_video(tmp_path / "x.mkv", num_frames=7)
    with av.open(str(path)) as container:
        assert container.streams.video[0].frames == 0

    assert probe_file(path).num_frames == 7


@pytest.mark.parametrize("name", ["x.jpg", "x.JPEG", "x.png", "x.bmp", "x%03d.jpg"])
def test_an_image_is_one_frame_where_one_is_enough(tmp_path, name):
    path = tmp_path / name
    path.write_bytes(
        cv2.imencode(path.suffix.lower(), np.zeros((24, 32, 3), np.uint8))[1].tobytes()
    )

    probe = probe_file(path, min_frames=1)

    assert (probe.num_frames, probe.height, probe.width) == (1, 24, 32)
    assert kind_of(path) == "one-frame"


@pytest.mark.parametrize(
    ("share", "kind"),
    [(0.01, "unreadable"), (0.5, "unreadable"), (0.6, "truncated")],
)
def test_a_cut_file_is_unreadable_or_truncated(tmp_path, long, share, kind):
    path = tmp_path / "x.avi"
    path.write_bytes(long[: int(len(long) * share)])

    assert kind_of(path) == kind
