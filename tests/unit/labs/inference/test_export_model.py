import json

import numpy as np
import onnx
import onnxruntime
import pytest

from pipelines.labs.inference.export_model import measured_speed
from pipelines.labs.inference.export_onnx import export_onnx
from pipelines.labs.inference.members import Window
from pipelines.labs.inference.model_folder import is_exported_onnx
from pipelines.video.frame_store import JpegFrames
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


def test_the_time_of_an_answer_is_that_of_a_usual_clip():
    model = build_model()

    speed = measured_speed(model)

    assert speed.clip_seconds == model.config.clip_seconds
    assert 0 < speed.core_seconds < 20
