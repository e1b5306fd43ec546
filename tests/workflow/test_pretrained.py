"""Features and a trainable module from a network that has no classifier."""

import re

import numpy as np
import pandas as pd
import pytest
import torch

from pipelines import load_backbone, load_model
from pipelines.cli.main import build_parser, main
from pipelines.features.encoders.encoder_names import is_published_encoder
from pipelines.features.encoders.frozen_encoder import FrozenEncoder
from pipelines.io.errors import ConfigError
from tests.encoders import write_encoder
from tests.workflow.workspace import REPOSITORY

pytestmark = pytest.mark.slow


def motion(*arguments):
    main(build_parser().parse_args([*map(str, arguments)]))


@pytest.fixture
def model(smoke, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("OPENBLAS_NUM_THREADS", "1")  # Otherwise `motion` sets it for good.
    return min(smoke.folder.glob("results/training/self_training/smoke/*flow*/*/model.pt"))


def test_embed_the_module_and_the_export_agree(model, tmp_path, make_video, capsys):
    video, other = (make_video(tmp_path / f"videos/{seed}.avi", seed=seed) for seed in (0, 1))

    motion("embed", model, "videos", "-o", "features.parquet")
    motion("search", model, video, "--in", "features.parquet")
    motion("export", model, "--format", "pt2", "-o", "backbone.pt2")

    assert other.name in capsys.readouterr().out
    (network,) = load_model(model, "cpu").sources
    with network.open(video) as reader:
        clips = network.clips(map(network.to_buffered, reader), reader.fps)
    with torch.no_grad():
        features = load_backbone(model)(clips)
        torch.testing.assert_close(torch.export.load("backbone.pt2").module()(clips), features)
    embedding = torch.nn.functional.normalize(features.mean(dim=0), dim=0)
    np.testing.assert_allclose(
        pd.read_parquet("features.parquet")["embedding"][0], embedding, atol=1e-5
    )
    np.testing.assert_allclose(load_model(model).embed(video), embedding, atol=1e-5)
    with pytest.raises(ConfigError, match="motion embed"):
        motion("predict", model, video)


def test_a_copy_is_a_module_but_does_not_know_its_frames(model, tmp_path, make_video):
    (copy := tmp_path / "copy.pt").write_bytes(model.read_bytes())

    assert load_backbone(copy).expected_input.keys() < load_backbone(model).expected_input.keys()
    with pytest.raises(ConfigError, match="load_backbone"):
        motion("embed", copy, make_video(tmp_path / "a.avi"), "-o", "features.parquet")


def test_the_manuals_fine_tuning_changes_the_backbone(model):
    page = (REPOSITORY / "docs/inference.md").read_text("utf-8")
    code = re.search(r"## In PyTorch.*?```python\n(.*?)```", page, re.DOTALL)[1]
    names = {}

    exec(re.sub(r'"results/.*?"', repr(str(model)), code), names)

    pairs = zip(names["backbone"].parameters(), load_backbone(model).parameters(), strict=True)
    assert not any(torch.equal(*pair) for pair in pairs)


@pytest.mark.parametrize("kind", ["dinov2", "xclip"])
def test_a_published_encoder_embeds_without_training(tmp_path, make_video, monkeypatch, kind):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("OPENBLAS_NUM_THREADS", "1")
    encoder, video = write_encoder(tmp_path / "encoder", kind), make_video(tmp_path / "a.avi")

    motion("embed", encoder, video, "-o", "features.parquet")

    mean = FrozenEncoder(str(encoder), torch.device("cpu")).encode_file(video).mean(0, np.float32)
    embedding = pd.read_parquet("features.parquet")["embedding"][0]
    np.testing.assert_allclose(embedding, mean / np.linalg.norm(mean), atol=1e-5)
    np.testing.assert_array_equal(load_model(encoder).embed(video), embedding)
    assert is_published_encoder("facebook/dinov2-small")
    assert not is_published_encoder("results/clips_modl")
    with pytest.raises(ConfigError, match="motion embed"):
        motion("predict", encoder, video)
