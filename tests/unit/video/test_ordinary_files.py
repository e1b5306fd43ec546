"""What players show of files that phones, cameras and programs write is what the pipeline reads."""

from pathlib import Path

import av
import numpy as np
import pytest
from PIL import Image

from pipelines.io.errors import UnreadableVideoError
from pipelines.video.container import video_seconds
from pipelines.video.decoding import VideoReader
from pipelines.video.frame_times import frame_times
from pipelines.video.probe_videos import probe_file
from tests.films import add_cover, copy_packets, greys, show_part, write_fields, write_film


def read(path: Path, target_fps: float | None = None) -> tuple[np.ndarray, np.ndarray]:
    """Times and mean greys of the frames."""
    with VideoReader(path, (48, 64), target_fps) as reader:
        frames = [(frame.seconds, frame.pixels.mean()) for frame in reader.timed()]
    times, levels = np.transpose(frames)
    if target_fps is None:
        np.testing.assert_allclose(frame_times(path).starts, times, atol=0.002)
    return times, levels


def check(path: Path, levels: np.ndarray, fps: float) -> None:
    """The file shows these greys at an even rate, and the manifest says so."""
    times, found = read(path)
    np.testing.assert_allclose(found, levels, atol=4)
    np.testing.assert_allclose(times, np.arange(len(levels)) / fps, atol=1e-6)
    facts = probe_file(path)
    assert facts.num_frames == len(levels)
    assert facts.fps == pytest.approx(fps)
    assert facts.duration_seconds == pytest.approx(len(levels) / fps)


def test_a_trimmed_video_is_what_its_edit_list_shows(tmp_path):
    path = write_film(tmp_path / "a.mp4", greys(100))

    check(show_part(path, start=4, seconds=2), 2 * np.arange(40, 60), fps=10)


def test_a_clip_cut_by_copying_begins_where_it_was_cut(tmp_path):
    whole = write_film(tmp_path / "whole.mp4", greys(100), gop_size=50)

    path = copy_packets(whole, tmp_path / "cut.mp4", first=50, start=6.5)

    check(path, 2 * np.arange(65, 100), fps=10)


@pytest.mark.parametrize("name", ["a.mkv", "a.flv", "a.mp4"])
def test_a_video_may_begin_late(tmp_path, name):
    times = [15000 + 100 * number for number in range(60)]
    codec = "flv" if name == "a.flv" else "mpeg4"

    check(
        write_film(tmp_path / name, greys(60), codec, milliseconds=times), 2 * np.arange(60), fps=10
    )


@pytest.mark.parametrize("flags", ["frag_keyframe", "frag_keyframe+empty_moov", "cmaf+global_sidx"])
def test_a_fragmented_video_is_more_than_its_first_fragment(tmp_path, flags):
    path = write_film(tmp_path / "a.mp4", greys(100), movflags=flags)

    check(path, 2 * np.arange(100), fps=10)


@pytest.mark.parametrize("name", ["a.mts", "a.mkv", "a.mp4", "a.h264"])
def test_two_fields_are_one_frame(tmp_path, name):
    fields = [np.full((32, 64), 20 + 2 * (number // 2), np.uint8) for number in range(100)]

    # The bright part of a limited range is stretched over 0 to 255.
    check(write_fields(tmp_path / name, fields), (4 + 2 * np.arange(50)) * 255 / 219, fps=25)


def test_a_cut_stream_begins_with_its_first_whole_picture(tmp_path):
    whole = write_film(tmp_path / "whole.ts", greys(100), "mpeg2video", fps=25, gop_size=30)

    path = copy_packets(whole, tmp_path / "cut.ts", first=12)

    check(path, 2 * np.arange(30, 100), fps=25)


@pytest.mark.parametrize("name", ["a.vob", "a.ts"])
def test_times_go_on_where_recordings_were_joined(tmp_path, name):
    path = write_film(tmp_path / name, greys(60), "mpeg2video", fps=25)
    path.write_bytes(path.read_bytes() * 2)

    check(path, np.tile(2 * np.arange(60), 2), fps=25)
    assert video_seconds(path) == pytest.approx(120 / 25)
    with VideoReader(path, (48, 64)) as reader:
        reader.skip_to(4)
        found = {round(frame.seconds, 3): frame.pixels.mean() for frame in reader.timed()}
    assert found[4] == pytest.approx(2 * 40, abs=4)


def test_the_cover_picture_is_not_the_film(tmp_path):
    path = add_cover(write_film(tmp_path / "a.mp4", greys(30)))
    with av.open(str(path)) as file:
        assert [stream.cctx.width for stream in file.streams.video] == [100, 64]

    check(path, 2 * np.arange(30), fps=10)


@pytest.mark.parametrize("name", ["a.mp4", "a.mkv", "a.flv"])
@pytest.mark.parametrize("is_probe", [True, False])
def test_a_file_that_ends_early_is_truncated(tmp_path, name, is_probe):
    noise = np.random.default_rng(0).integers(0, 256, (60, 48, 64, 3), np.uint8)
    options = {"movflags": "faststart"} if name == "a.mp4" else {}
    path = write_film(
        tmp_path / name, noise, "flv" if name == "a.flv" else "mpeg4", gop_size=5, **options
    )
    content = path.read_bytes()
    (probe_file if is_probe else read)(path)
    path.write_bytes(content[: int(0.6 * len(content))])

    with pytest.raises(UnreadableVideoError) as caught:
        (probe_file if is_probe else read)(path)

    assert caught.value.kind == "truncated"
    assert "of 60 frames" in caught.value.detail


def test_a_file_with_a_hole_reports_the_frames_that_decode(tmp_path):
    noise = np.random.default_rng(0).integers(0, 256, (60, 48, 64, 3), np.uint8)
    path = write_film(tmp_path / "a.mp4", noise, "libx264", gop_size=5)
    content = bytearray(path.read_bytes())
    sixth = len(content) // 6
    content[2 * sixth : 3 * sixth] = bytes(sixth)
    path.write_bytes(content)
    frames = []

    with pytest.raises(UnreadableVideoError) as caught, VideoReader(path, None) as reader:
        frames.extend(reader)

    assert 0 < len(frames) < 55
    assert f" {len(frames)} of 60 " in caught.value.detail


def test_frames_are_kept_by_their_times(tmp_path):
    # A phone in low light: 30 frames a second, then 10.
    times = [*range(0, 3961, 33), *range(4060, 8000, 100)]
    path = write_film(tmp_path / "a.mp4", greys(len(times), step=1), milliseconds=times, fps=30)

    found, levels = read(path, target_fps=15)

    np.testing.assert_allclose(1000 * found, [*range(0, 3961, 66), *range(4060, 8000, 100)])
    np.testing.assert_allclose(levels, np.interp(1000 * found, times, range(len(times))), atol=3)
    assert probe_file(path).duration_seconds == pytest.approx(8, abs=0.2)


def test_an_animated_webp_is_a_video(tmp_path):
    frames = [Image.fromarray(grey) for grey in greys(20, step=8)]
    path = tmp_path / "a.webp"
    frames[0].save(path, save_all=True, append_images=frames[1:], duration=100, lossless=True)

    check(path, 8 * np.arange(20), fps=10)
