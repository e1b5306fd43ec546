"""The example script on videos as cameras, phones and browsers write them."""

import struct
from fractions import Fraction

import av
import cv2
import numpy as np
import pytest

from docs.examples import classify_stream
from pipelines.labs.inference.student_member import read_pairs

SAMPLING = {"num_pairs": "16", "pair_rate": "15"}


def write(path, times, codec="libx264", rate=30, size=(48, 64)):
    image = np.random.default_rng(0).integers(0, 256, (6, 8, 3), np.uint8)
    image = cv2.resize(image, size[::-1])
    with av.open(str(path), "w") as container:
        stream = container.add_stream(codec, rate=rate)
        stream.cctx.height, stream.cctx.width = size
        stream.cctx.pix_fmt = "yuvj420p" if codec == "mjpeg" else "yuv420p"
        for number, seconds in enumerate(times):
            frame = av.VideoFrame.from_ndarray(np.roll(image, number, 1), format="rgb24")
            frame.pts, frame.time_base = round(1000 * seconds), Fraction(1, 1000)
            container.mux(stream.encode(frame))
        container.mux(stream.encode())
    return path


def windows(path, seconds):
    frames = classify_stream.read_frames(str(path))
    return {end: [*window] for end, window in classify_stream.windows(frames, seconds)}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "codec", "rate", "times", "sizes"),
    [
        ("browser.webm", "libvpx", 1000, np.arange(120) / 30, [60, 60, 60]),
        ("dusk.mp4", "libx264", 30, np.r_[0 : 2 : 1 / 30, 2:4:0.1], [60, 40, 20]),
        ("late_start.ts", "libx264", 25, 100 + np.arange(100) / 25, [50, 50, 50]),
        ("no_timestamps.h264", "libx264", 25, np.arange(100) / 25, [50, 50, 50]),
        ("time_lapse.avi", "mjpeg", 1, range(4), [2, 2, 2]),
    ],
)
def test_windows_follow_the_timestamps(tmp_path, capsys, name, codec, rate, times, sizes):
    by_end = windows(write(tmp_path / name, times, codec, rate), 2)

    assert [*by_end] == pytest.approx([2, 3, 4], abs=0.01)
    assert [*map(len, by_end.values())] == sizes
    assert not capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.parametrize(("cos", "sin"), [(0, 1), (-1, 0), (0, -1)])
def test_large_rotated_frames_are_upright_and_small(tmp_path, monkeypatch, cos, sin):
    path = write(tmp_path / "phone.mp4", np.arange(3) / 30, size=(520, 640))
    content = bytearray(path.read_bytes())
    matrix = [value << 16 for value in (cos, sin, 0, -sin, cos)]
    struct.pack_into(">5i", content, content.rindex(b"tkhd") + 44, *matrix)
    path.write_bytes(content)
    capture = cv2.VideoCapture(str(path))
    capture.set(cv2.CAP_PROP_ORIENTATION_AUTO, 0)  # The default of OpenCV 4.11.
    monkeypatch.setattr(cv2, "VideoCapture", lambda _: capture)

    (window,) = windows(path, 2).values()

    difference = classify_stream.sample_pairs(window, SAMPLING) - read_pairs(path, False).astype(
        np.int16
    )
    assert np.abs(difference).mean() < 2


def test_a_damaged_frame_does_not_end_the_video_and_a_missing_end_is_reported(tmp_path, capsys):
    path = write(tmp_path / "day.avi", np.arange(100) / 10, "mjpeg", 10)
    with av.open(str(path)) as container:
        packet = [*container.demux()][20]
    content = bytearray(path.read_bytes())
    content[packet.pos : packet.pos + packet.size] = bytes(packet.size)
    path.write_bytes(content)
    assert max(windows(path, 2)) == pytest.approx(10)

    path.write_bytes(content[: len(content) // 2])
    assert max(windows(path, 2)) < 6
    assert "of 10 s" in capsys.readouterr().err


def test_a_missing_file_is_named(tmp_path):
    with pytest.raises(SystemExit, match=r"typo\.mp4"):
        windows(tmp_path / "typo.mp4", 2)
