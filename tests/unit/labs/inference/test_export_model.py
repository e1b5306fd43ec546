import json
import re
from pathlib import Path

import numpy as np
import onnx
import onnxruntime
import pytest

from pipelines.features.encoders.windows import Window
from pipelines.labs.inference.export_model import measured_speed
from pipelines.labs.inference.export_onnx import export_onnx
from pipelines.labs.inference.model_folder import is_exported_onnx
from pipelines.video.decoding import VideoReader
from pipelines.video.frame_store import JpegFrames
from tests.films import write_film
from tests.unit.labs.inference.conftest import CLASSES, build_model


@pytest.mark.slow
def test_the_onnx_file_gives_the_same_prediction(tmp_path, videos):
    # Several windows of another size than the network's: resizing, too, is in the graph.
    model = build_model(num_crops=3, window="short_side")

    export_onnx(model, tmp_path / "model.onnx")

    assert is_exported_onnx(tmp_path / "model.onnx")
    session = onnxruntime.InferenceSession(tmp_path / "model.onnx")
    member = model.members[0]
    stored, *_ = next(member.parts(videos / "0.avi", [Window(0, 2, 0, 2)]))
    frames = JpegFrames("a", stored, (24, 32))
    clips = [frames.pictures("a", start + np.arange(4)) for start in (0, 4, 8)]
    probabilities, embedding = session.run(None, {"frames": np.stack(clips)})
    found = model.predict(videos / "0.avi")
    np.testing.assert_allclose(probabilities, list(found.probabilities.values()), atol=0.02)
    assert embedding @ found.embedding > 0.999
    assert json.loads(session.get_modelmeta().custom_metadata_map["classes"]) == [*CLASSES]
    exported = onnx.load(tmp_path / "model.onnx")
    onnx.checker.check_model(exported)
    # The newest versions that onnxruntime 1.14 reads.
    assert (exported.ir_version, [opset.version for opset in exported.opset_import]) == (8, [18])


@pytest.mark.parametrize(("size", "degrees"), [((48, 64), 0), ((48, 64), 90), ((720, 1280), -90)])
def test_the_manuals_recipe_gives_the_frames_of_predict(tmp_path, size, degrees):
    page = (Path(__file__).parents[4] / "docs/inference.md").read_text("utf-8")
    names = {}
    exec(re.search(r"networks as ONNX.*?```python\n(.*?)```", page, re.DOTALL)[1], names)
    colours = np.random.default_rng(0).integers(0, 256, (2, 4, 4, 3), np.uint8)
    frames = colours.repeat(size[0] // 4, axis=1).repeat(size[1] // 4, axis=2)
    path = write_film(
        tmp_path / "a.mp4", frames, set_up=lambda stream: stream.set_display_rotation(degrees)
    )

    with VideoReader(path, (24, 32)) as reader:
        difference = np.subtract([*reader], [*names["read_frames"](path, 24, 32)], dtype=float)

    assert np.abs(difference).mean() < 0.1


def test_the_time_of_an_answer_is_that_of_a_usual_clip():
    model = build_model()

    speed = measured_speed(model)

    assert speed.clip_seconds == model.config.clip_seconds
    assert 0 < speed.core_seconds < 20
