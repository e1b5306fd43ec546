"""A user's files in an empty working folder."""

import sys
from pathlib import Path

import pytest

from pipelines.io import code_loading

NET = """\
from torch import nn

def build(in_channels):
    layers = []
    for width in (in_channels, 8, 8):
        layers += [nn.Conv3d(width, 8, 3, padding=1), nn.BatchNorm3d(8), nn.ReLU()]
    nn.init.constant_(layers[0].bias, 0.25)
    return nn.Sequential(*layers, nn.AdaptiveAvgPool3d(1), nn.Flatten(), nn.Linear(8, 6, False))
"""
OBJECTIVE = """\
import random
import numpy as np
import torch

class Flow(torch.nn.Module):
    def __init__(self, backbone, weight=1.0):
        super().__init__()
        self.backbone, self.head = backbone, torch.nn.Linear(backbone.num_features, 2)
        self.weight = weight

    def forward(self, batch):
        noise = random.random() + np.random.rand() + torch.rand(())
        target = batch["flow"].flatten(0, 1).mean((2, 3, 4)) + noise
        error = self.head(self.backbone(batch["rgb"].flatten(0, 1))) - target
        return self.weight * error.square().mean()
"""


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "meta_path", [*sys.meta_path])
    with code_loading.allowing({}):
        yield tmp_path


def write(path, text):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(text, "utf-8")
