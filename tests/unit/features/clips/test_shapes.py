"""A filmed disc stays round in what a network sees, and lies in one place for both of MoDist's."""

import av
import numpy as np
import pytest

from pipelines.features.clips.clip_dataset import ClipReader
from pipelines.features.flow.edge_store import EdgeSettings, EdgeShardWriter, EdgeStore, motion_maps
from pipelines.papers.pretraining.modist_clips import MotionReader
from pipelines.settings.clips import ClipConfig
from pipelines.settings.pretraining import MotionClipConfig
from pipelines.video.decoding import VideoReader
from pipelines.video.frame_store import FrameShardWriter, FrameStore

HEIGHT, WIDTH, RADIUS = 180, 320, 60


@pytest.fixture(scope="module")
def film(tmp_path_factory):
    """A wide video of a disc in the middle that flashes in every second frame."""
    path = tmp_path_factory.mktemp("film") / "disc.avi"
    rows, columns = np.mgrid[:HEIGHT, :WIDTH]
    disc = np.hypot(rows - (HEIGHT - 1) / 2, columns - (WIDTH - 1) / 2) < RADIUS
    with av.open(str(path), "w") as container:
        stream = container.add_stream("mpeg4", rate=30)
        stream.cctx.height, stream.cctx.width, stream.cctx.pix_fmt = HEIGHT, WIDTH, "yuv420p"
        stream.cctx.bit_rate = 10**8
        for number in range(16):
            frame = np.repeat((255 * disc * (number % 2)).astype(np.uint8)[..., None], 3, axis=2)
            container.mux(stream.encode(av.VideoFrame.from_ndarray(frame, format="rgb24")))
        container.mux(stream.encode())
    return path


def frames_of(film, size, path):
    with VideoReader(film, size, None, None) as reader, FrameShardWriter(path, size, 95, {}) as out:
        out.add("film", reader.fps, reader.timed())
    return FrameStore([path])


def disc_in(clip):
    """Height and width of the disc in a clip (T, H, W) with values from 0 to 1."""
    seen = clip.max(axis=0) > 0.5
    return [int(seen.any(axis=axis).sum()) for axis in (1, 0)]


@pytest.mark.parametrize(
    ("size", "scales", "expected"),
    [
        (128, (), [85, 85]),
        # The whole shorter side, brought to 112 px.
        (128, (1.0, 0.75), [75, 75]),
        # MotionFit's frames are squeezed, as VCOP's.
        ((128, 171), (), [85, 64]),
    ],
)
def test_a_disc_is_as_round_as_the_stored_frames(film, tmp_path, size, scales, expected):
    frames = frames_of(film, size, tmp_path / "frames.h5")
    reader = ClipReader(frames, None, ClipConfig(num_frames=4, crop_scales=scales), None)

    clip = reader.read("film", np.array([0]), [reader.centre("film")])["rgb"][0, 0].numpy()

    assert clip.shape == (4, 112, 112)
    assert disc_in(clip) == pytest.approx(expected, abs=2)


def test_modists_networks_see_the_same_scene(film, tmp_path):
    frames = frames_of(film, 128, tmp_path / "frames.h5")
    settings = EdgeSettings("frame-difference", 1, "", "", (0, 0))
    with VideoReader(film, 64, None, None) as reader:
        maps = list(motion_maps(iter(reader), "frame-difference", 1, None))
    with EdgeShardWriter(tmp_path / "maps.h5", settings, {}) as writer:
        writer.add("film", 30.0, maps)
    store = EdgeStore([tmp_path / "maps.h5"])
    motion = MotionReader(store, MotionClipConfig(num_frames=4, stride=1, crop_px=56), 1.0)

    rgb = ClipReader(frames, None, ClipConfig(num_frames=4), None)
    seen = rgb.read("film", np.array([1]), [rgb.centre("film")])["rgb"][0, 0].numpy()
    centre = rgb.centre("film")
    # The same window of maps half as large.
    half = centre._replace(top=centre.top // 2, left=centre.left // 2, side=56)
    moving = motion.read("film", np.array([1]), [half])[0, 0]

    assert store.sizes["film"] == (64, 114)
    assert disc_in(moving) == pytest.approx([side / 2 for side in disc_in(seen)], abs=2)
    enlarged = moving.max(axis=0).repeat(2, axis=0).repeat(2, axis=1) > 0.5
    assert (enlarged == (seen.max(axis=0) > 0.5)).mean() > 0.97
