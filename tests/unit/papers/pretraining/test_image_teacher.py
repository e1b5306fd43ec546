"""The image teacher, and the two methods that learn from it."""

import numpy as np
import pytest
import timm
import torch

from pipelines.io.errors import ConfigError
from pipelines.models.image_network import ImageNetwork
from pipelines.papers.pretraining import fetch_image_network, pretrain_distinit, pretrain_stc
from pipelines.papers.pretraining.encode_frames import ImageTeacher
from pipelines.papers.training.history_store import read_history
from tests.commands import run_command
from tests.encoders import write_image_network
from tests.tiny_dataset import RECIPE, TRAIN, image_teacher_files


def test_features_and_last_layer_give_timms_own_logits(tmp_path):
    folder = write_image_network(tmp_path / "tiny")
    run_command(fetch_image_network, network=str(folder), out=tmp_path / "stored")
    images = torch.randint(0, 256, (2, 3, 40, 40), generator=torch.Generator().manual_seed(0))
    original = timm.create_model(f"local-dir:{folder}", pretrained=True).eval()
    mean, std = (torch.tensor(original.pretrained_cfg[x]).view(3, 1, 1) for x in ("mean", "std"))

    network = ImageNetwork(tmp_path / "stored")

    expected = original((images / 255 - mean) / std)
    torch.testing.assert_close(network.classifier(network(images)), expected)


@pytest.mark.parametrize("name", ["config.json", "model.safetensors"])
def test_a_folder_of_other_files_is_refused(tmp_path, name):
    folder = write_image_network(tmp_path / "tiny")
    (folder / name).write_text("{}")

    with pytest.raises(ConfigError, match=r"image_teacher\.network"):
        run_command(fetch_image_network, network=str(folder), out=tmp_path / "stored")


def test_a_clip_gets_its_own_frames_or_else_the_nearest(tiny_dataset):
    teacher = ImageTeacher(*image_teacher_files(tiny_dataset.folder).values())
    frames_0_4_8 = teacher.features(TRAIN[0], 0, 9)

    np.testing.assert_array_equal(teacher.features(TRAIN[0], 4, 8), frames_0_4_8[1:])
    np.testing.assert_array_equal(teacher.features(TRAIN[0], 5, 6), frames_0_4_8[1:2])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "options"),
    [(pretrain_distinit, {"temperature": 0.1}), (pretrain_stc, {"num_negatives": 3})],
)
def test_the_task_is_learned(pretrain, tiny_dataset, command, options):
    schedule = RECIPE["schedule"] | {"length": 80, "validate_every": 10}
    extra = image_teacher_files(tiny_dataset.folder) | {"backbone": "tiny3d"}

    model = pretrain(command, options, extra=extra, schedule=schedule, batch_size=4)

    history = read_history(model.with_name("history.parquet"))
    assert history["top1"].iloc[-1] > max(0.7, history["top1"].iloc[0])


def test_a_recipe_without_the_teacher_is_refused(pretrain):
    with pytest.raises(ConfigError, match="image_teacher"):
        pretrain(pretrain_distinit, {})
