from xml.etree import ElementTree

import pytest
from torch.optim.swa_utils import update_bn

from pipelines.models.heads import build_classifier
from pipelines.models.weights import ModelMeta, save_model


class Drawn:
    """The arguments that say where a figure goes, and the lines of text in its SVG file."""

    def __init__(self, folder):
        self.arguments = {"title": "title", "png": folder / "f.png", "svg": folder / "f.svg"}

    def texts(self):
        svg = ElementTree.parse(self.arguments["svg"])
        return [element.text for element in svg.iterfind(".//{*}text")]


@pytest.fixture
def drawn(tmp_path):
    return Drawn(tmp_path)


@pytest.fixture
def untrained_model(tmp_path):
    def write(num_outputs, classes=(), seed=0, seen_clips=None):
        model = build_classifier("tiny3d", 3, num_outputs, 0.0, seed)
        if seen_clips is not None:
            update_bn([seen_clips], model)
        meta = ModelMeta("tiny3d", "rgb", num_outputs, classes=classes)
        save_model(tmp_path / "model.pt", meta, model.state_dict(), {})
        return tmp_path / "model.pt"

    return write
