import io
import tempfile
from types import SimpleNamespace

import cv2
import numpy as np
import pandas as pd
import pytest
import torch
from PIL import Image

from pipelines.features.encoders.video_inputs import Frames, as_file
from pipelines.io.errors import ConfigError, UnreadableVideoError
from pipelines.video.container import video_seconds
from pipelines.video.decoding import VideoReader
from tests.unit.labs.inference.test_model import motion_model

FRAMES = np.random.default_rng(0).integers(0, 256, (7, 48, 64, 3), np.uint8)


def decode(path):
    with VideoReader(path, None) as reader:
        return np.stack([*reader]), reader.fps


@pytest.mark.slow
@pytest.mark.parametrize("is_network", [True, False])
def test_a_video_in_memory_gives_the_result_of_its_file(model, videos, is_network):
    if not is_network:
        model, *_ = motion_model(videos, "motion_similarity", has_part=True)
    path = videos / "1.avi"
    expected, content = model.predict(path), path.read_bytes()

    with path.open("rb") as file:
        for video in (content, bytearray(content), io.BytesIO(content), file):
            assert model.predict(video).probabilities == expected.probabilities
            assert np.array_equal(model.embed(video), expected.embedding)
    frames, fps = decode(path)
    assert model.predict(frames, fps).predicted == expected.predicted
    assert (model.embed([frames, content, path], fps) @ expected.embedding > 0.99).all()


def test_bytes_of_an_animated_webp_are_read(model, tmp_path):
    first, *others = map(Image.fromarray, FRAMES)
    first.save(path := tmp_path / "a.webp", save_all=True, append_images=others, duration=100)

    assert np.array_equal(model.embed(path.read_bytes()), model.embed(path))


@pytest.mark.parametrize("fps", [0.01, 0.5, 12, 30000 / 1001, 23.456789, 1000, 9999.123])
@pytest.mark.parametrize("width", [61, 62, 63, 64])
def test_frames_keep_their_pixels_and_times(fps, width):
    frames = FRAMES[:, :47, :width, ::-1]

    with as_file(Frames(frames, fps)) as path:
        assert np.array_equal(decode(path)[0], frames)
        assert decode(path)[1] == pytest.approx(fps, rel=1e-5)
        assert video_seconds(path) == pytest.approx(len(frames) / fps, rel=1e-3)


@pytest.mark.parametrize(
    ("video", "fps"),
    [
        *((FRAMES, fps) for fps in (None, 0, np.nan, "30")),
        *((frames, 30) for frames in (FRAMES / 255, FRAMES[0], FRAMES[:0], [*FRAMES], FRAMES.T)),
        *((other, 30) for other in (None, 3, [], torch.zeros(2, 3), cv2.VideoCapture())),
        (io.StringIO("text"), None),
        (io.BufferedWriter(io.BytesIO()), None),
    ],
)
def test_other_input_is_refused(model, video, fps):
    with pytest.raises(ConfigError, match="expected"):
        model.embed(video, fps)


def test_an_upload_that_wraps_a_file_gets_a_hint(model):
    with pytest.raises(ConfigError, match=r"\.file"):
        model.predict(SimpleNamespace(file=io.BytesIO()))


@pytest.mark.parametrize("video", [b"", b"no video", FRAMES[:1]])
def test_an_unreadable_video_leaves_no_file(model, video, tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))

    with pytest.raises(UnreadableVideoError, match="<memory>"):
        model.predict(video, 30)
    assert not any(tmp_path.iterdir())


def test_a_warning_names_no_temporary_file(model, caplog):
    model.predict(FRAMES[:, :8], 30)

    assert caplog.messages[0].startswith("<memory>")


def test_paths_may_come_alone_or_in_any_collection(model, videos):
    path = str(videos / "0.avi")

    for paths in (path, np.array([path]), pd.Series([path]).to_numpy(), iter([path])):
        assert [*model.results(paths)] == [model.predict(path)]


def test_overlapping_calls_restore_the_number_of_threads(model, videos, request):
    before = cv2.getNumThreads()
    request.addfinalizer(lambda: cv2.setNumThreads(before))
    cv2.setNumThreads(3)
    first, second = (model.results(videos / "0.avi") for _ in range(2))
    next(first)
    next(second)

    first.close()
    assert cv2.getNumThreads() == 1
    second.close()
    assert cv2.getNumThreads() == 3
