"""Exported backbones load strictly in other libraries, and give the same features there."""

import contextlib
import json
import re
from pathlib import Path

import pytest
import torch
from torch import nn

from pipelines.cli import main
from pipelines.io.errors import ConfigError
from pipelines.models.backbones import NUM_CHANNELS
from pipelines.models.frameworks import COUNTERPARTS
from pipelines.models.heads import build_classifier
from pipelines.models.weights import ModelMeta, save_model

CLIPS = {"num_frames": 8, "crop_px": 32, "rgb_mean": [0.4, 0.5, 0.6], "rgb_std": [0.2, 0.2, 0.25]}


def export(folder, name, library, modality="rgb", config=None, stem="motionfit"):
    """Export a network; return its backbone, the file and the description."""
    model = build_classifier(name, NUM_CHANNELS[modality], 5, 0.0, seed=0).eval()
    torch.manual_seed(0)
    # Biases and norms begin as constants, which would hide tensors in a wrong place.
    for tensor in model.state_dict().values():
        if tensor.dim() == 1 and tensor.is_floating_point():
            tensor += 0.1 * torch.rand_like(tensor)
    stamp = {"config": json.dumps(config or {"clips": CLIPS})}
    save_model(folder / "model.pt", ModelMeta(name, modality, 5), model.state_dict(), stamp)
    out = folder / (f"{stem}.pt2" if library == "pt2" else f"{stem}.pth")
    arguments = ["export", str(folder / "model.pt"), "--format", library, "-o", str(out)]
    main.main(main.build_parser().parse_args(arguments))
    return model.backbone, out, json.loads(out.with_suffix(".json").read_text())


def run_snippet(folder, file_name):
    """Run the docs' code that loads a file; return its clips and features."""
    page = Path(__file__).parents[3] / "docs/inference.md"
    snippets = re.findall(r"```python\n(.*?)```", page.read_text("utf-8"), re.DOTALL)
    [code], names = (code for code in snippets if file_name in code), {}
    with contextlib.chdir(folder):
        exec(code, names)
    return names["clips"], names["features"]


@pytest.mark.slow
@pytest.mark.parametrize("name", COUNTERPARTS["torchvision"])
@torch.no_grad()
def test_torchvision_gives_the_same_features(tmp_path, name):
    # No stride divides these sizes.
    config = {"clips": CLIPS | {"num_frames": 7, "crop_px": 34}}
    backbone, out, description = export(tmp_path, name, "torchvision", config=config)

    clips, features = run_snippet(tmp_path, out.name)

    assert clips.shape[2:] == (7, 34, 34)
    torch.testing.assert_close(features, backbone(clips))
    assert description["input"]["mean"] == CLIPS["rgb_mean"]


@pytest.mark.parametrize("name", COUNTERPARTS["mmaction2"])
@torch.no_grad()
def test_mmaction2_gives_the_same_features(tmp_path, name):
    registry = pytest.importorskip("mmaction.registry")
    pytest.importorskip("mmaction.utils").register_all_modules()
    backbone, out, description = export(tmp_path, name, "mmaction2")

    model = nn.ModuleDict({"backbone": registry.MODELS.build(description["build"])})
    model.load_state_dict(torch.load(out, weights_only=True)["state_dict"], strict=True)

    clips = torch.randn(1, 3, *((16, 224, 224) if name == "swin3d-t" else (8, 32, 32)))
    output = model.eval()["backbone"](clips)
    features = output[-1][1] if name == "mvit-v2-s" else output.mean(dim=(2, 3, 4))
    torch.testing.assert_close(features, backbone(clips), rtol=1e-4, atol=1e-4)
    assert description["data_preprocessor"]["mean"] == pytest.approx([102, 127.5, 153])


@torch.no_grad()
def test_slowfast_gives_the_same_features(tmp_path):
    builder = pytest.importorskip("slowfast.models.video_model_builder")
    backbone, out, description = export(tmp_path, "mvit-v2-s", "slowfast")
    config = pytest.importorskip("slowfast.config.defaults").get_cfg()
    config.merge_from_file(Path(builder.__file__).parents[2] / description["build"]["config"])

    model = builder.MViT(config)
    model.head = nn.Identity()
    model.load_state_dict(torch.load(out, weights_only=True)["model_state"], strict=True)

    clips = torch.randn(1, 3, 16, 224, 224)
    torch.testing.assert_close(model.eval()([clips]), backbone(clips), rtol=1e-4, atol=1e-4)


@pytest.mark.slow
@pytest.mark.parametrize("modality", ["rgb", "flow"])
def test_a_backbone_that_no_library_has_is_a_program(tmp_path, modality):
    with pytest.raises(ConfigError, match="--format pt2"):
        export(tmp_path, "r2plus1d-tiny", "torchvision", modality)

    # Self-supervised methods have their clips in the recipe.
    config = {"recipe": {"clips": CLIPS}}
    backbone, out, description = export(tmp_path, "r2plus1d-tiny", "pt2", modality, config)

    clips, features = run_snippet(tmp_path, out.name)
    torch.testing.assert_close(features, backbone(clips))
    torch.testing.assert_close(torch.export.load(out).module()(clips[:1]), backbone(clips[:1]))
    assert ("scale_px" if modality == "flow" else "mean") in description["input"]


@pytest.mark.slow
def test_exports_that_share_a_description_are_both_described(tmp_path, monkeypatch):
    monkeypatch.setattr(torch.export, "export", lambda *arguments, **options: nn.Identity())
    monkeypatch.setattr(torch.export, "save", lambda program, file: file.write(b"archive/"))
    _, _, first = export(tmp_path, "s3d", "torchvision")

    with pytest.raises(ConfigError, match=r"motionfit\.pth"):
        export(tmp_path, "s3d", "pt2", config={"clips": CLIPS | {"crop_px": 64}})
    assert not (tmp_path / "motionfit.pt2").exists()

    assert export(tmp_path, "s3d", "pt2")[2] == first | {"format": "pt2"}


@pytest.mark.slow
def test_the_source_of_an_export_is_not_taken_for_an_earlier_export(tmp_path):
    export(tmp_path, "s3d", "torchvision", stem="model")
    config = {"clips": CLIPS | {"crop_px": 64}}

    *_, description = export(tmp_path, "s3d", "torchvision", config=config, stem="model")

    assert description["input"]["crop_px"] == 64
