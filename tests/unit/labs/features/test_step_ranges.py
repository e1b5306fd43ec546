"""Features of a range of steps equal those of one pass, whatever the container."""

from fractions import Fraction
from itertools import pairwise

import av
import numpy as np
import pytest

from pipelines.labs.features.step_features import read_step_features
from pipelines.labs.features.step_settings import StepSettings
from pipelines.labs.tracks.crops import TrackCrop
from pipelines.video.container import VideoContainer
from pipelines.video.frame_times import frame_times

pytestmark = pytest.mark.slow

FPS = 30
EVEN = range(240)
# Dropped frames, and a pause that spans a boundary between parts.
UNEVEN = [n for n in range(300) if n % 7 != 3 and n % 11 != 5 and not 100 < n < 170]
OPEN_GOP = {"bf": "3", "g": "25", "x264-params": "open-gop=1:scenecut=0:b-adapt=0"}
# name: codec, its options, timestamps, and whether jobs may share it
VIDEOS = {
    "b_frames.mp4": ("libx264", {"bf": "3", "g": "25"}, EVEN, True),
    "open_gop.mkv": ("libx264", OPEN_GOP, EVEN, True),
    "variable.mp4": ("libx264", {"bf": "2", "g": "17"}, UNEVEN, True),
    "repeats.avi": ("mpeg4", {"g": "13"}, UNEVEN, True),
    "b_frames.avi": ("mpeg4", {"bf": "2", "g": "12"}, EVEN, False),
    "broadcast.ts": ("libx264", {"g": "25"}, EVEN, False),
}


def write(path):
    codec, options, stamps, _ = VIDEOS[path.name]
    ground = np.random.default_rng(0).integers(0, 255, (12, 80, 3), np.uint8)
    ground = ground.repeat(4, 0).repeat(4, 1)
    with av.open(str(path), "w") as container:
        stream = container.add_stream(codec, rate=FPS, options=options)
        stream.cctx.height, stream.cctx.width, stream.cctx.pix_fmt = 48, 64, "yuv420p"
        for stamp in stamps:
            frame = av.VideoFrame.from_ndarray(np.roll(ground, stamp, 1)[:, :64].copy(), "rgb24")
            frame.pts, frame.time_base = stamp, Fraction(1, FPS)
            container.mux(stream.encode(frame))
        container.mux(stream.encode())
    return path


def encoder(images):
    return images[:, ::14, ::14].astype(np.float32)


def crops_of(video):
    """Return crops that move in every frame; one animal is lost for several parts."""
    times = frame_times(video)
    corners = np.random.default_rng(0).integers(0, 16, (times.num_frames, 2)).astype(np.float32)
    lost = corners.copy()
    lost[40:-40] = np.nan
    return [TrackCrop("seen", corners, (32, 24), times), TrackCrop("lost", lost, (32, 24), times)]


@pytest.mark.parametrize(
    ("name", "is_cropped"),
    [*((name, False) for name in VIDEOS), ("variable.mp4", True), ("repeats.avi", True)],
)
def test_parts_equal_one_pass(tmp_path, name, is_cropped):
    video = write(tmp_path / name)
    crops = crops_of(video) if is_cropped else []

    def blocks(start=0, stop=None):
        return [*read_step_features(video, StepSettings(), crops, encoder, start=start, stop=stop)]

    parts = [block for part in pairwise([0, 22, 33, None]) for block in blocks(*part)]
    assert np.concatenate(parts, axis=1).tobytes() == np.concatenate(blocks(), axis=1).tobytes()
    assert not blocks(500)


def write_cage(path):
    """Write 8 s of a noisy scene that slowly gets brighter; a dot appears after 5.5 s."""
    rng = np.random.default_rng(0)
    with av.open(str(path), "w") as container:
        stream = container.add_stream("ffv1", rate=10)
        stream.cctx.height, stream.cctx.width, stream.cctx.pix_fmt = 126, 168, "gray"
        for number in range(80):
            pixels = rng.integers(100, 104, (126, 168), np.uint8) + number // 7
            pixels[56, 84] += 40 * (number > 55)
            container.mux(stream.encode(av.VideoFrame.from_ndarray(pixels, "gray")))
        container.mux(stream.encode())
    return path


@pytest.mark.parametrize("num_threads", [1, 3])
@pytest.mark.parametrize(
    ("ignores_noise", "encoded_seconds"), [(False, range(8)), (True, [0, 3, 5, 6])]
)
def test_still_frames_share_their_features_in_any_part(
    tmp_path, monkeypatch, num_threads, ignores_noise, encoded_seconds
):
    monkeypatch.setattr("pipelines.labs.features.step_features.REUSE_INTERVALS", 5)
    video, encoded = write_cage(tmp_path / "cage.mkv"), []

    def counting(images):
        encoded.extend(image for image in images if image.any())
        return encoder(images)

    def blocks(start=0, stop=None):
        options = {"start": start, "stop": stop, "ignores_noise": ignores_noise}
        return [*read_step_features(video, StepSettings(), (), counting, num_threads, **options)]

    whole = np.concatenate(blocks(), axis=1)
    brightness = [100 + (10 * second + 1) // 7 for second in encoded_seconds]
    assert sorted(image.min() for image in encoded) == brightness
    parts = [block for part in pairwise([0, 12, 25, 37, None]) for block in blocks(*part)]
    assert np.concatenate(parts, axis=1).tobytes() == whole.tobytes()


@pytest.mark.parametrize("name", VIDEOS)
def test_the_kinds_of_video_that_jobs_share(tmp_path, name):
    container = VideoContainer(write(tmp_path / name))
    assert container.is_divisible == VIDEOS[name][-1]
    container.close()
