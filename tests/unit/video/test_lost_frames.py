"""Frames after damage keep their numbers; pauses and variable frame rates get no repeats."""

from fractions import Fraction

import av
import numpy as np
import pytest

from pipelines.video.decoding import VideoReader

NUM_FRAMES, FPS = 200, 25


def write_video(path, slots=range(NUM_FRAMES)):
    """Write noisy frames with sound. Each frame's upper half has its slot as its grey level."""
    rng = np.random.default_rng(0)
    options = {"cluster_time_limit": "200"} if path.suffix == ".mkv" else {}
    with av.open(str(path), "w", options=options) as file:
        video = file.add_stream("libx264", FPS, {"g": "5", "qp": "10"}, height=48, width=64)
        audio = file.add_stream("aac", 8000, layout="mono")
        for slot in slots:
            pixels = rng.integers(0, 255, (48, 64, 3), np.uint8)
            pixels[:24] = slot
            frame = av.VideoFrame.from_ndarray(pixels)
            frame.pts, frame.time_base = slot, Fraction(1, FPS)
            sound = av.AudioFrame.from_ndarray(np.zeros((1, 320), np.float32), "fltp", "mono")
            sound.sample_rate, sound.pts = 8000, 320 * slot
            file.mux([*video.encode(frame), *audio.encode(sound)])
        file.mux([*video.encode(), *audio.encode()])
    return path


def read(path, target_fps=None):
    with VideoReader(path, None, target_fps) as reader:
        return np.array([frame[:16].mean() for frame in reader.with_repeats()]), reader.repeated


@pytest.mark.parametrize("suffix", [".mp4", ".mkv", ".ts", ".avi"])
@pytest.mark.parametrize("step", [1, 2])
def test_frames_after_damage_keep_their_numbers(tmp_path, suffix, step):
    content = bytearray((path := write_video(tmp_path / f"a{suffix}")).read_bytes())
    start, size = len(content) // 2, len(content) // 20
    content[start : start + size] = bytes(size)
    path.write_bytes(content)

    levels, repeated = read(path, FPS / step)

    expected = np.arange(0, NUM_FRAMES, step)
    is_intact = abs(expected - 105) > 20
    np.testing.assert_allclose(levels[is_intact], expected[is_intact], atol=2)
    assert repeated
    assert not is_intact[repeated].any()


@pytest.mark.parametrize("suffix", [".mp4", ".mkv", ".ts"])
def test_a_pause_is_no_loss(tmp_path, suffix):
    slots = [*range(20), *range(20, 40, 3), *range(100, 120)]

    levels, repeated = read(write_video(tmp_path / f"a{suffix}", slots))

    np.testing.assert_allclose(levels, slots, atol=2)
    assert repeated == []


def test_joined_streams_are_not_damaged(tmp_path):
    slots = [*range(21), *range(50, 54)]
    path = write_video(tmp_path / "a.ts", slots)
    path.write_bytes(path.read_bytes() * 2)

    levels, repeated = read(path)

    assert (len(levels), repeated) == (2 * len(slots), [])
