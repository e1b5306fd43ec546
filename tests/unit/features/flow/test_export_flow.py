"""Exported flow, read as other programs read it."""

import json
import zipfile

import cv2
import numpy as np
import pytest

from pipelines.features.flow import export_flow
from pipelines.features.flow.export_flow import to_codes
from pipelines.io.errors import PipelineError
from tests.commands import run_command
from tests.tiny_dataset import write_flow_shard

SIZE = (16, 24)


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


def some_flow(num_fields: int) -> np.ndarray:
    rng = np.random.default_rng(num_fields)
    coarse = rng.normal(0, 4, (num_fields * 2, 4, 6)).astype(np.float32)
    fields = [cv2.resize(each, SIZE[::-1], interpolation=cv2.INTER_CUBIC) for each in coarse]
    return np.stack(fields).reshape(num_fields, 2, *SIZE)


def export(folder, videos, image_format="png"):
    rows = [(video_id, 10.0, fields) for video_id, fields in videos.items()]
    write_flow_shard(folder / "flow.h5", rows, SIZE, 127.0, "tvl1-opencv", {})
    config = {"bound_px": 20.0, "format": image_format, "jpeg_quality": 95}
    run_command(export_flow, export=config, flow=folder / "flow.h5", out=folder / "images.zip")
    return folder / "images.zip"


@pytest.mark.parametrize(("image_format", "error_px"), [("png", 20 / 255 * 1.01), ("jpg", 1.0)])
def test_images_unpack_as_denseflow_leaves_them(tmp_path, image_format, error_px):
    # 20 fields cross a block of 16; one video has none.
    videos = {"demo/v one": some_flow(20), "one frame": some_flow(1)[:0], "demo/é": some_flow(3)}

    with zipfile.ZipFile(export(tmp_path, videos, image_format)) as archive:
        archive.extractall(tmp_path)

    for video_id, flow in videos.items():
        assert len(list((tmp_path / video_id).glob("*"))) == 2 * len(flow)
        for number, field in enumerate(flow, 1):
            for axis, expected in zip("xy", field, strict=True):
                path = tmp_path / video_id / f"flow_{axis}_{number:05d}.{image_format}"
                image = cv2.imread(str(path), cv2.IMREAD_UNCHANGED)
                assert image.shape == SIZE
                assert np.abs((image - 128.0) * 40 / 255 - expected).max() <= error_px + 1 / 64
    description = json.loads((tmp_path / "flow_images.json").read_text())
    assert (description["bound_px"], description["zero_code"]) == (20.0, 128)
    assert (description["source"], description["weights"]) == ("tvl1-opencv", "")


@pytest.mark.parametrize("video_id", ["/v", "../v", "a/../../v"])
def test_an_id_cannot_leave_the_folder(tmp_path, video_id):
    with pytest.raises(PipelineError, match="outside"):
        export(tmp_path, {video_id: some_flow(1)})
