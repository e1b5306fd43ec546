import gc
import weakref
from fractions import Fraction
from pathlib import Path

import av
import numpy as np
import pytest

from pipelines.io.errors import UnreadableVideoError
from pipelines.video.decoding import VideoReader, grey


def decode(path: Path, size: tuple[int, int] | int, target_fps: float | None = None) -> np.ndarray:
    with VideoReader(path, size, target_fps) as reader:
        return np.stack(list(reader))


def write_colours(path: Path, rotation: int = 0) -> Path:
    """Four frames: left half red, right half blue, 48 x 64 px, declared as turned."""
    picture = np.zeros((48, 64, 3), np.uint8)
    picture[:, :32, 0] = 255
    picture[:, 32:, 2] = 255
    with av.open(str(path), "w") as container:
        stream = container.add_stream("mpeg4", rate=10)
        stream.cctx.height, stream.cctx.width, stream.cctx.pix_fmt = 48, 64, "yuv420p"
        if rotation:
            stream.set_display_rotation(rotation)
        for _ in range(4):
            container.mux(stream.encode(av.VideoFrame.from_ndarray(picture, format="rgb24")))
        container.mux(stream.encode())
    return path


def test_frames_are_rgb_of_the_asked_size(tmp_path):
    frames = decode(write_colours(tmp_path / "a.mp4"), (24, 40))

    assert frames.shape == (4, 24, 40, 3)
    assert frames.dtype == np.uint8
    np.testing.assert_allclose(frames[2, 12, 5], [255, 0, 0], atol=12)
    np.testing.assert_allclose(frames[2, 12, 35], [0, 0, 255], atol=12)


@pytest.mark.parametrize("rotation", [0, 90])
def test_the_last_frame_can_be_had_in_grey(tmp_path, rotation):
    path = write_colours(tmp_path / "a.mp4", rotation)
    with VideoReader(path, (8, 8)) as reader:
        found = [reader.grey((30, 20)) for _ in reader]

    expected = np.stack([grey(frame) for frame in decode(path, (30, 20))])
    # Colours are blurred at their border, greys are not.
    differences = np.abs(np.stack(found).astype(int) - expected)
    assert np.mean(differences > 2) < 0.04


@pytest.mark.parametrize(("rotation", "red_row"), [(90, -3), (-90, 2)])
def test_declared_rotation_is_applied(tmp_path, rotation, red_row):
    # Turned by 90 degrees against the clock, the left edge comes to the bottom.
    frames = decode(write_colours(tmp_path / "a.mp4", rotation), (30, 20))

    assert frames.shape == (4, 30, 20, 3)
    np.testing.assert_allclose(frames[1, red_row, 10], [255, 0, 0], atol=12)


@pytest.mark.parametrize(
    ("target_fps", "step"), [(None, 1), (12, 1), (60, 1), (7, 2), (5, 2), (4, 3), (1, 12)]
)
def test_thinning_keeps_every_rounded_step(tmp_path, make_video, target_fps, step):
    path = make_video(tmp_path / "a.avi", num_frames=26, fps=12)

    kept = decode(path, (24, 32), target_fps)

    np.testing.assert_array_equal(kept, decode(path, (24, 32))[::step])
    with VideoReader(path, (24, 32), target_fps) as reader:
        assert reader.fps == 12 / step


def test_each_frame_comes_with_its_time(tmp_path):
    path, times = tmp_path / "a.mkv", [0, 40, 120, 1500, 1533]
    with av.open(str(path), "w") as container:
        stream = container.add_stream("mpeg4", rate=25)
        stream.cctx.height, stream.cctx.width, stream.cctx.pix_fmt = 48, 64, "yuv420p"
        stream.cctx.time_base = stream.time_base = Fraction(1, 1000)
        for number, time in enumerate(times):
            grey = np.full((48, 64, 3), 40 * number, np.uint8)
            frame = av.VideoFrame.from_ndarray(grey)
            frame.pts, frame.time_base = time, Fraction(1, 1000)
            container.mux(stream.encode(frame))
        container.mux(stream.encode())

    with VideoReader(path, (48, 64)) as reader:
        frames = [(frame.seconds, frame.pixels.mean()) for frame in reader.timed()]

    expected = [(time / 1000, 40 * number) for number, time in enumerate(times)]
    np.testing.assert_allclose(frames, expected, atol=4)
    np.testing.assert_allclose([seconds for seconds, _ in frames], [t / 1000 for t in times])


@pytest.mark.parametrize(("share", "is_cut"), [(0.5, True), (0.99, False)])
def test_cut_file_is_truncated_below_nine_tenths(tmp_path, make_video, share, is_cut):
    path = make_video(tmp_path / "a.avi", num_frames=60, size=(48, 64))
    content = path.read_bytes()
    start, end = content.index(b"movi"), content.rindex(b"idx1")
    path.write_bytes(content[: int(start + share * (end - start))])

    if not is_cut:
        assert len(decode(path, (24, 32))) >= 54
        return
    with pytest.raises(UnreadableVideoError) as caught:
        decode(path, (24, 32))
    assert caught.value.kind == "truncated"
    assert "of 60 frames" in caught.value.detail


@pytest.mark.parametrize(
    ("size", "short_side", "expected"),
    [((24, 32), 12, (12, 16)), ((48, 32), 24, (36, 24)), ((24, 32), 48, (48, 64))],
)
def test_a_shorter_side_keeps_the_aspect_ratio(tmp_path, make_video, size, short_side, expected):
    path = make_video(tmp_path / "a.avi", size=size)

    frames = decode(path, short_side)

    assert frames.shape[1:3] == expected
    np.testing.assert_array_equal(frames, decode(path, expected))


def test_own_size_is_kept_or_shrunk_in_its_aspect_ratio(tmp_path, make_video):
    path = make_video(tmp_path / "a.avi", 4, (96, 130))

    for limit, expected in ((None, (96, 130)), (200, (96, 130)), (48, (48, 65))):
        with VideoReader(path, None, max_height_px=limit) as reader:
            assert {frame.shape for frame in reader} == {(*expected, 3)}
            assert reader.own_size == (96, 130)


def test_a_reader_needs_no_collector_to_leave_memory(tmp_path, make_video):
    path = make_video(tmp_path / "a.avi")
    gc.disable()
    try:
        with VideoReader(path, (24, 32)) as reader:
            next(iter(reader))
        left = weakref.ref(reader)
        del reader

        assert left() is None
    finally:
        gc.enable()
