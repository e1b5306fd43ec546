"""A tiny model with random weights, and videos to show it."""

import sys
from pathlib import Path

import numpy as np
import pytest
import torch

from pipelines.cli import main
from pipelines.features.encoders.network_config import NetworkConfig
from pipelines.io.file_identity import digest_of
from pipelines.labs.inference.model import Model, ModelConfig
from pipelines.labs.inference.model_folder import packed, write_model
from pipelines.models.backbones import NUM_CHANNELS
from pipelines.models.heads import build_classifier
from pipelines.settings.clips import ClipConfig, FramesConfig
from pipelines.settings.evaluation import ViewsConfig

CLASSES = ("kick", "punch", "start")


def build_model(**options: object) -> Model:
    """Untrained networks whose answers still depend on what they are shown."""
    return Model(*build_parts(**options), "cpu")


def build_parts(
    num_members: int = 1, num_crops: int = 1, window: str = "crop"
) -> tuple[ModelConfig, dict[str, np.ndarray]]:
    """Config and weights of such a model."""
    member = NetworkConfig(
        backbone="r2plus1d-tiny",
        frames=FramesConfig(size=(24, 32), target_fps=6.0),
        clips=ClipConfig(
            num_frames=4,
            stride=1,
            crop_px=16,
            horizontal_flip=False,
            rgb_mean=(0.4, 0.45, 0.5),
            rgb_std=(0.2, 0.225, 0.25),
            flow_scale_px=1.0,
        ),
        test=ViewsConfig(num_clips=3, num_crops=num_crops, window=window, average="softmax"),
    )
    arrays = {}
    for number in range(num_members):
        network = build_classifier(member.backbone, NUM_CHANNELS["rgb"], len(CLASSES), 0.0, number)
        with torch.no_grad():
            network.fc.weight.mul_(100)  # else all classes are equally probable
        state = network.state_dict()
        arrays |= {f"{number}.{name}": value.numpy() for name, value in state.items()}
    return ModelConfig(CLASSES, 1.0, (member,) * num_members, digest_of(packed(arrays))), arrays


@pytest.fixture(scope="session")
def model() -> Model:
    return build_model()


@pytest.fixture(scope="session")
def videos(tmp_path_factory, make_video) -> Path:
    """A folder with four videos of 2 s at 12 frames per second."""
    folder = tmp_path_factory.mktemp("videos")
    for seed in range(4):
        make_video(folder / f"{seed}.avi", num_frames=24, size=(48, 64), seed=seed)
    return folder


@pytest.fixture(scope="session")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("models") / "mine_model"
    write_model(folder, *build_parts(), "# mine\n")
    return folder


@pytest.fixture
def motion(folder, monkeypatch, capsys, tmp_path):
    """Runs `motion COMMAND MODEL ...` in an empty folder; gives the lines that it prints."""
    monkeypatch.chdir(tmp_path)

    def call(command, *arguments):
        monkeypatch.setattr(sys, "argv", ["motion", command, str(folder), *map(str, arguments)])
        main.motion()
        return capsys.readouterr().out.splitlines()

    return call
