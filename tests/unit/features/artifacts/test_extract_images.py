"""Images keep a video's shape and length, and show its true motion."""

import av
import cv2
import numpy as np
import pytest

from pipelines.features.artifacts.image_store import to_codes
from pipelines.features.artifacts.readers import open_files
from pipelines.runner.installation import imported_packages
from pipelines.video.probed_files import read_problems
from tests.workflow.conftest import zero_packets


def write_translation(path, size, rotation):
    """Write three frames of a texture that moves by 4 px to the right and down."""
    path.parent.mkdir()
    noise = np.random.default_rng(0).integers(0, 255, (size[0] // 8, size[1] // 8, 3), np.uint8)
    texture = cv2.resize(noise, size[::-1], interpolation=cv2.INTER_CUBIC)
    with av.open(str(path), "w") as file:
        stream = file.add_stream("mpeg4", 25, height=size[0], width=size[1], bit_rate=10**7)
        stream.set_display_rotation(rotation)
        for shift in (0, 4, 8):
            file.mux(stream.encode(av.VideoFrame.from_ndarray(np.roll(texture, shift, (0, 1)))))
        file.mux(stream.encode())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("size", "rotation", "side", "shape", "motion"),
    [
        ((72, 128), 0, 36, (36, 64), (2, 2)),
        ((128, 72), 0, 36, (64, 36), (2, 2)),
        ((72, 128), 90, 36, (64, 36), (2, -2)),
        ((72, 128), 0, 256, (72, 128), (4, 4)),
        ((72, 128), 0, "original", (72, 128), (4, 4)),
    ],
)
def test_a_translation_is_the_same_in_both_axes(
    tmp_path, extract, size, rotation, side, shape, motion
):
    write_translation(tmp_path / "videos/a.mp4", size, rotation)

    shard = extract("flow_images", flow={}, images={"size": side})

    levels = open_files("flow_images", "mine", [shard])["mine/a"]
    assert levels.shape == (2, 2, *shape)
    assert (np.median(levels, (0, 2, 3)) - 128) * 40 / 255 == pytest.approx(motion, rel=0.05)


def test_lossless_frames_are_opencvs_after_a_video_that_fails_midway(tmp_path, extract, make_video):
    zero_packets(make_video(tmp_path / "videos/a.avi", num_frames=40))
    capture = cv2.VideoCapture(str(make_video(tmp_path / "videos/b.avi", num_frames=4)))
    expected = np.array([capture.read()[1][..., ::-1] for _ in range(4)])

    frames = open_files("frame_images", "mine", [extract(images={"format": "png"})])

    assert [*frames] == ["mine/b"]
    assert np.abs(frames["mine/b"].astype(int) - expected).mean() < 5
    assert [row.video_id for row in read_problems("", tmp_path / "skipped.parquet")] == ["mine/a"]


def test_only_raft_needs_torch():
    commands = "artifacts.extract_images", "artifacts.index_artifact", "flow.extract_edges"

    assert "torch" not in imported_packages(f"pipelines.{name}" for name in commands)


@pytest.mark.parametrize(
    ("px", "code"),
    # 255 codes span 40 px: one is 0.157 px, -20 px is 0.5 below code 1 and goes to the even 0.
    [
        *((0, 128), (-0.0, 128), (0.07, 128), (0.08, 129), (-0.08, 127), (10, 192), (-10, 64)),
        *((20, 255), (-20, 0), (999, 255), (-999, 0)),
    ],
)
def test_codes_are_those_of_the_formula(px, code):
    assert to_codes(np.array([px], np.float32), 20.0) == code
