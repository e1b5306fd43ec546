"""What a video file may not do: stand for others, take all memory, or pay for a failing machine."""

import errno
import io
import multiprocessing
import resource
import struct
import zlib
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from contextlib import contextmanager, suppress
from fractions import Fraction
from pathlib import Path

import av
import numpy as np
import pytest

from pipelines.io.errors import MachineError, UnreadableVideoError
from pipelines.video.decoding import VideoReader
from pipelines.video.probe_videos import probe_file


def decode(path: Path) -> np.ndarray:
    with VideoReader(path, None, min_frames=1) as reader:
        return np.stack(list(reader))


def probe(path: Path):
    return probe_file(path, min_frames=1)


both = pytest.mark.parametrize("read", [probe, decode])


def kind_of(read, path: Path) -> str:
    with pytest.raises(UnreadableVideoError) as failure:
        read(path)
    assert str(path) in failure.value.detail
    return failure.value.kind


# --- errors of the machine ------------------------------------------------------------------------


@contextmanager
def limited(what: int, limit: int) -> Iterator[None]:
    soft, hard = resource.getrlimit(what)
    resource.setrlimit(what, (limit, hard))
    try:
        yield
    finally:
        resource.setrlimit(what, (soft, hard))


@both
def test_too_many_open_files_are_not_the_videos_fault(tmp_path, make_video, read):
    path = make_video(tmp_path / "x.avi")

    with limited(resource.RLIMIT_NOFILE, 0), pytest.raises(MachineError, match=r"x\.avi"):
        read(path)
    read(path)


@both
@pytest.mark.parametrize("number", [errno.EIO, errno.ESTALE])
@pytest.mark.parametrize("num_read", [0, 1, 3])
def test_a_failing_disk_is_not_the_videos_fault(
    tmp_path, make_video, monkeypatch, read, number, num_read
):
    path = make_video(tmp_path / "x.avi", num_frames=40, size=(96, 128))

    class FailingFile(io.FileIO):
        left = num_read

        def read(self, size=-1):
            self.left -= 1
            if self.left < 0:
                raise OSError(number, "injected")
            return super().read(size)

    monkeypatch.setattr(Path, "open", lambda file, *_, **__: FailingFile(file))
    with pytest.raises(MachineError, match=r"x\.avi"):
        read(path)
    monkeypatch.undo()
    read(path)


def decode_with_little_memory(path: Path, spare_mb: int) -> None:
    probe(path)  # PyAV imports some of its libraries when it opens its first file.
    num_pages = int(Path("/proc/self/statm").read_text().split()[0])
    held = []
    with limited(resource.RLIMIT_AS, num_pages * resource.getpagesize()):
        with suppress(MemoryError):
            while True:
                held.append(bytearray(2**16))
        del held[: spare_mb * 2**4]
        with VideoReader(path, (64, 64)) as reader:
            list(reader)


@pytest.mark.slow
@pytest.mark.parametrize("spare_mb", [1, 4, 8])
def test_a_lack_of_memory_is_not_the_videos_fault(tmp_path, make_video, spare_mb):
    path = make_video(tmp_path / "x.avi", num_frames=3, size=(1080, 1920))

    # In this process, garbage collection can free enough memory of earlier tests for the video.
    with (
        ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as process,
        pytest.raises(MachineError, match=r"x\.avi"),
    ):
        process.submit(decode_with_little_memory, path, spare_mb).result()


# --- files that stand for others ------------------------------------------------------------------


@both
@pytest.mark.parametrize(
    "text",
    [
        "ffconcat version 1.0\nfile other.avi\n",
        "ffconcat version 1.0\nfile x.mp4\n",
        "#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXTINF:1.0,\nother.avi\n#EXT-X-ENDLIST\n",
    ],
    ids=["other", "itself", "hls"],
)
def test_a_playlist_is_no_video(tmp_path, make_video, monkeypatch, read, text):
    monkeypatch.chdir(tmp_path)
    make_video(tmp_path / "other.avi")
    path = tmp_path / "x.mp4"
    path.write_text(text)

    with limited(resource.RLIMIT_NOFILE, 100):
        assert kind_of(read, path) == "unreadable"


def test_a_picture_whose_name_is_a_pattern_is_itself(tmp_path):
    for name, grey in (("p1.png", 200), ("p2.png", 200), ("p%d.png", 0)):
        (tmp_path / name).write_bytes(png(24, 32, grey))

    assert not decode(tmp_path / "p%d.png").any()


def test_a_picture_with_another_behind_it_is_one_frame(tmp_path):
    # As phones write photos: a map of brightness follows the picture.
    path = tmp_path / "x.jpg"
    path.write_bytes(jpeg(48, 64) + jpeg(24, 32))

    assert probe(path).num_frames == 1
    assert decode(path).shape == (1, 48, 64, 3)


def png(height: int, width: int, grey: int) -> bytes:
    """A picture of one grey, 0 or 255 where it has more than a million pixels."""
    depth = 8 if height * width < 10**6 else 1
    row = b"\0" + bytes([grey]) * (width * depth // 8)

    def chunk(name: bytes, content: bytes) -> bytes:
        checksum = struct.pack(">I", zlib.crc32(name + content))
        return struct.pack(">I", len(content)) + name + content + checksum

    header = struct.pack(">IIBBBBB", width, height, depth, 0, 0, 0, 0)
    pixels = zlib.compress(row * height, 1)
    return b"\x89PNG\r\n\x1a\n" + b"".join(
        chunk(*part) for part in ((b"IHDR", header), (b"IDAT", pixels), (b"IEND", b""))
    )


def jpeg(height: int, width: int) -> bytes:
    target = io.BytesIO()
    with av.open(target, "w", format="mjpeg") as container:
        stream = container.add_stream("mjpeg", rate=25)
        stream.cctx.height, stream.cctx.width, stream.cctx.pix_fmt = height, width, "yuvj420p"
        frame = av.VideoFrame.from_ndarray(np.zeros((height, width, 3), np.uint8))
        container.mux(stream.encode(frame))
        container.mux(stream.encode())
    return target.getvalue()


# --- unusual and damaged files --------------------------------------------------------------------


@both
def test_an_unknown_codec_is_the_videos_fault(tmp_path, make_video, read):
    path = make_video(tmp_path / "x.avi")
    path.write_bytes(path.read_bytes().replace(b"FMP4", b"ZZZZ"))

    assert kind_of(read, path) == "unreadable"


def test_frames_that_an_avi_shows_again_are_frames(tmp_path):
    # For times that are left out FFmpeg writes entries without data, as capture tools do.
    path, times = tmp_path / "x.avi", [0, 1, 6, 7, 19]
    with av.open(str(path), "w") as container:
        stream = container.add_stream("mjpeg", rate=10)
        stream.cctx.height, stream.cctx.width, stream.cctx.pix_fmt = 24, 32, "yuvj420p"
        for time in times:
            frame = av.VideoFrame.from_ndarray(np.full((24, 32, 3), 10 * time, np.uint8))
            frame.pts, frame.time_base = time, Fraction(1, 10)
            container.mux(stream.encode(frame))
        container.mux(stream.encode())

    greys = decode(path).mean(axis=(1, 2, 3))

    shown = [max(time for time in times if time <= now) for now in range(20)]
    np.testing.assert_allclose(greys, np.multiply(shown, 10), atol=3)
    assert probe(path).num_frames == 20


@both
@pytest.mark.parametrize("share", [1, 0.5])
def test_sound_may_last_longer_than_the_video(tmp_path, read, share):
    path = tmp_path / "x.mkv"
    with av.open(str(path), "w") as container:
        video, sound = container.add_stream("mpeg4", rate=10), container.add_stream("pcm_s16le")
        video.cctx.height, video.cctx.width, video.cctx.pix_fmt = 48, 64, "yuv420p"
        for number in range(30):
            samples = av.AudioFrame(format="s16", layout="stereo", samples=4800)
            samples.sample_rate, samples.pts = 48000, number * 4800
            container.mux(sound.encode(samples))
            if number < 20:
                frame = av.VideoFrame.from_ndarray(np.zeros((48, 64, 3), np.uint8))
                container.mux(video.encode(frame))
        container.mux([*video.encode(), *sound.encode()])
    path.write_bytes(path.read_bytes()[: int(share * path.stat().st_size)])

    if share == 1:
        read(path)
    else:
        assert kind_of(read, path) == "truncated"


@pytest.mark.parametrize(
    ("name", "pause"),
    [("live.mkv", 0), ("burst.mkv", 0), ("lapse.mkv", 0), ("still.mkv", 40), ("still.mp4", 40)],
)
def test_uneven_times_do_not_change_the_frame_rate(tmp_path, name, pause):
    path, rng = tmp_path / name, np.random.default_rng(0)
    times = [33 * number + int(rng.integers(8)) for number in range(60)]
    if name == "burst.mkv":
        times = [100 * (number // 3) + number % 3 for number in range(60)]
    if name == "lapse.mkv":
        times = [2000 * number for number in range(60)]
    times[30:] = [time + 1000 * pause for time in times[30:]]
    with av.open(str(path), "w") as container:
        stream = container.add_stream("mpeg4", rate=30)
        stream.cctx.height, stream.cctx.width, stream.cctx.pix_fmt = 48, 64, "yuv420p"
        stream.cctx.time_base = stream.time_base = Fraction(1, 1000)
        for time in times:
            frame = av.VideoFrame.from_ndarray(np.zeros((48, 64, 3), np.uint8))
            frame.pts, frame.time_base = time, Fraction(1, 1000)
            container.mux(stream.encode(frame))
        container.mux(stream.encode())
    if name == "live.mkv":
        # Browsers leave out how long a frame lasts, so that FFmpeg guesses 1000 a second.
        duration = bytes.fromhex("23e383")
        assert duration in path.read_bytes()
        path.write_bytes(path.read_bytes().replace(duration, bytes.fromhex("23e384")))

    facts = probe(path)

    assert facts.num_frames == len(decode(path)) == 60
    assert facts.fps == pytest.approx(0.5 if name == "lapse.mkv" else 30, rel=0.15)


# --- limits ---------------------------------------------------------------------------------------


@both
def test_a_frame_of_too_many_pixels_is_not_decoded(tmp_path, read):
    path = tmp_path / "x.png"
    path.write_bytes(png(24000, 24000, 0))

    assert kind_of(read, path) in ("too-large", "unreadable")


@pytest.mark.slow
@both
def test_an_index_of_4_kb_does_not_take_all_memory(tmp_path, make_video, read):
    path = make_video(tmp_path / "x.mp4")
    content = bytearray(path.read_bytes())
    for name, place in ((b"stsz", 12), (b"stts", 12), (b"stsc", 16)):
        start = content.index(name) + place
        content[start : start + 4] = struct.pack(">I", 10**8)
    sample_size = content.index(b"stsz") + 8
    content[sample_size : sample_size + 4] = struct.pack(">I", 1)
    path.write_bytes(content)

    assert kind_of(read, path) == "too-large"


@both
def test_a_long_video_is_refused(tmp_path, make_video, monkeypatch, read):
    path = make_video(tmp_path / "x.avi", num_frames=12)
    read(path)
    monkeypatch.setattr("pipelines.video.video_index.MAX_FRAMES", 11)

    assert kind_of(read, path) == "too-large"
