"""A seek gives the frames and times that decoding from the start gives, in every container."""

import io
from contextlib import closing
from fractions import Fraction
from itertools import islice

import av
import numpy as np
import pytest
from PIL import Image

from pipelines.labs.events.event_volumes import event_volume
from pipelines.labs.labelling.sprite_sheets import LAYOUTS, SpriteSheets
from pipelines.video.container import VideoContainer
from pipelines.video.decoding import VideoReader
from pipelines.video.film_strip import NUM_FRAMES, film_strip, still
from pipelines.video.timeline import read_video_timeline
from tests.films import copy_packets, write_film, write_moving_square

FPS, NUM_BITS, BIT_PX = 25, 10, 16
SIZE = (32, NUM_BITS * BIT_PX)
CODECS = {
    "h264": ("libx264", {"bf": "3", "x264-params": "scenecut=0"}),
    "h264_open_gop": ("libx264", {"bf": "3", "x264-params": "scenecut=0:open-gop=1:b-adapt=0"}),
    "h264_no_b_frames": ("libx264", {"bf": "0", "x264-params": "scenecut=0"}),
    "hevc": ("libx265", {"x265-params": "scenecut=0:log-level=none:pools=none"}),
    "mpeg2": ("mpeg2video", {"bf": "2", "sc_threshold": "1000000000"}),
    "mpeg4": ("mpeg4", {"bf": "2", "sc_threshold": "1000000000"}),
    "vp8": ("libvpx", {}),
    "wmv": ("wmv2", {}),
}
CODECS_BY_NAME = {
    "a.mp4": ["h264", "h264_open_gop", "hevc", "mpeg4"],
    "fragmented.mp4": ["h264"],
    "a.mkv": ["h264", "hevc"],
    "a.webm": ["vp8"],
    "a.avi": ["h264", "h264_open_gop", "h264_no_b_frames", "mpeg4"],
    "a.flv": ["h264"],
    "a.wmv": ["wmv"],
    "a.ts": ["h264", "h264_open_gop", "hevc", "mpeg2", "mpeg4"],
    "a.mts": ["h264"],
    "a.mpg": ["mpeg2"],
    "a.vob": ["mpeg2"],
    "a.m2v": ["mpeg2"],
    "a.h264": ["h264"],
}


def write_numbered(path, codec, gop_size, numbers=range(150), offset_frames=0):
    """Write frames that show their numbers in binary; a missing number is a dropped frame."""
    flags = {"movflags": "frag_keyframe+empty_moov"} if path.stem == "fragmented" else {}
    encoder, options = CODECS[codec]
    with av.open(str(path), "w", options=flags) as file:
        stream = file.add_stream(encoder, FPS, {**options, "g": str(gop_size)})
        (stream.height, stream.width), stream.bit_rate = SIZE, 800_000
        stream.codec_context.thread_count = 1
        for number in numbers:
            bits = np.repeat(number >> np.arange(NUM_BITS) & 1, BIT_PX)
            frame = av.VideoFrame.from_ndarray(np.tile(np.uint8(255 * bits), (SIZE[0], 1)), "gray")
            frame.pts, frame.time_base = offset_frames + number, Fraction(1, FPS)
            file.mux(stream.encode(frame))
        file.mux(stream.encode())
    return path


def number_in(pixels):
    bits = pixels[SIZE[0] // 2, BIT_PX // 2 : SIZE[1] : BIT_PX, 0] > 128
    return int(bits @ 2 ** np.arange(NUM_BITS))


def read(reader, num_frames=None):
    frames = islice(reader.timed(), num_frames)
    return [(round(seconds, 2), number_in(pixels)) for seconds, pixels in frames]


def check_seeks(path, gop_size):
    with VideoReader(path, None) as reader:
        expected = read(reader)
    around_keyframes = [count * gop_size + step for count in (1, 2) for step in (-2, -1, 0, 1)]
    for index in (0, 1, *around_keyframes, 113, len(expected) - 1):
        seconds = expected[index][0]
        with VideoReader(path, None) as reader:
            reader.skip_to(seconds, earliest=seconds - 0.01)
            assert read(reader, 4) == expected[index : index + 4]
        with VideoReader(path, None) as reader:
            reader.start_at(seconds + 0.01)
            assert read(reader, 4) == expected[index : index + 4]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "codec"), [(name, codec) for name in CODECS_BY_NAME for codec in CODECS_BY_NAME[name]]
)
def test_a_seek_lands_on_its_frame(tmp_path, name, codec):
    # AVI has no start time, and FFmpeg counts that of WMV as duration.
    for offset_frames in [0] if name in ("a.avi", "a.wmv") else [0, 183]:
        for gop_size in (12, 60):
            path = write_numbered(tmp_path / name, codec, gop_size, offset_frames=offset_frames)
            check_seeks(path, gop_size)


@pytest.mark.parametrize("name", ["a.avi", "a.ts"])
def test_a_seek_among_dropped_frames(tmp_path, name):
    numbers = [number for number in range(150) if number % 17 < 14]

    check_seeks(write_numbered(tmp_path / name, "h264", 14, numbers), 17)


@pytest.mark.parametrize(("codec", "entries_per_second"), [("h264", 2 * FPS), ("mpeg4", 600)])
def test_an_avi_with_several_entries_per_frame(tmp_path, monkeypatch, codec, entries_per_second):
    """`ffmpeg -i a.mp4 -c copy a.avi` writes such files."""
    monkeypatch.setattr("pipelines.video.container.MAX_FRAMES", 150)
    plain, path = write_numbered(tmp_path / "plain.avi", codec, 30), tmp_path / "a.avi"
    with av.open(str(plain)) as old, av.open(str(path), "w") as new:
        copy = new.add_stream_from_template(old.streams.video[0])
        copy.time_base = Fraction(1, entries_per_second)
        for packet in old.demux():
            if packet.size:
                packet.stream, packet.pts = copy, packet.dts
                new.mux(packet)

    with VideoReader(path, None) as reader:
        assert read(reader) == [(number / FPS, number) for number in range(150)]
    assert read_video_timeline(path).seconds == pytest.approx(150 / FPS, abs=1 / FPS)
    check_seeks(path, 30)
    # Only this file's stored features are extracted again.
    for video in (plain, path):
        with closing(VideoContainer(video, is_header_only=True)) as file:
            assert file.has_empty_entries == (video == path)


@pytest.mark.slow
def test_a_seek_in_a_clip_that_was_cut_between_b_frames(tmp_path):
    whole = write_numbered(tmp_path / "whole.mp4", "h264_open_gop", 30)

    for first in range(1, 5):
        check_seeks(copy_packets(whole, tmp_path / f"{first}.mp4", 0, first / FPS), 30)


@pytest.mark.parametrize("name", ["a.ts", "a.mpg"])
def test_a_seek_does_not_decode_from_the_start(tmp_path, name):
    noise = np.random.default_rng(0).integers(0, 256, (150, 32, 32, 3), np.uint8)

    with VideoReader(write_film(tmp_path / name, noise, "mpeg2video", FPS), None) as reader:
        reader.skip_to(5)
        assert 3 < next(reader.timed()).seconds <= 5


def test_the_editor_and_previews_show_the_frames_of_their_times(tmp_path):
    path = write_numbered(tmp_path / "a.ts", "h264", 60)

    sheet = SpriteSheets(path, FPS, LAYOUTS[1]).sheet(0, 28 // LAYOUTS[1].num_frames)

    assert number_in(np.array(Image.open(io.BytesIO(sheet)))) == 28
    assert number_in(still(path, SIZE[0], 129.9 / FPS)) == 130
    assert numbers_in_strip(film_strip(path, SIZE, 1, 2))[0] in (25, 26)


def test_events_are_rescored_on_the_same_frames_in_each_container(tmp_path):
    mp4 = write_numbered(tmp_path / "a.mp4", "h264", 60)
    stream = write_numbered(tmp_path / "a.ts", "h264", 60)

    np.testing.assert_array_equal(event_volume(stream, 2.5, 4.1), event_volume(mp4, 2.5, 4.1))


def test_a_dropout_between_two_keyframes_is_no_still_scene(tmp_path):
    numbers = [*range(25), *range(70, 120)]

    path = write_moving_square(tmp_path / "a.ts", numbers, numbers, gop_size=40)

    assert read_video_timeline(path).gaps == [(2.5, 7)]


def numbers_in_strip(strip):
    frames = np.split(np.array(Image.open(io.BytesIO(strip))), NUM_FRAMES, axis=1)
    return [*map(number_in, frames)]


def test_a_preview_does_not_decode_a_long_video_that_has_one_keyframe(tmp_path):
    path = write_numbered(tmp_path / "a.mp4", "mpeg4", 600, range(23 * FPS))

    assert 19 < max(numbers_in_strip(film_strip(path, SIZE))) / FPS <= 20


@pytest.mark.parametrize("seconds", [15, 36])
def test_a_preview_spans_its_whole_clip(tmp_path, seconds):
    path = write_numbered(tmp_path / "a.mp4", "mpeg4", 50, range(seconds * FPS))

    times = np.array(numbers_in_strip(film_strip(path, SIZE))) / FPS

    spacing = seconds / NUM_FRAMES
    np.testing.assert_allclose(times, (np.arange(NUM_FRAMES) + 0.5) * spacing, atol=0.55 * spacing)
