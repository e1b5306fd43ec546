"""Small versions of published networks are fine-tuned, probed and used for retrieval."""

import numpy as np
import pytest
import torch

from pipelines.io.code_loading import allowing_backbone
from pipelines.io.errors import ConfigError
from pipelines.models.heads import build_classifier
from pipelines.models.weights import ModelMeta, load_stored_model, save_model
from pipelines.papers.evaluation import retrieve
from pipelines.papers.evaluation.prediction_store import read_retrieved
from pipelines.papers.training import finetune
from tests.commands import run_command
from tests.own_code import folder, write  # noqa: F401 - a fixture
from tests.tiny_dataset import CLIPS, SPLIT

pytestmark = pytest.mark.slow

CODE = """
import torch
from torch import nn
from torchvision.models import video
from torchvision.models.video import mvit, resnet, swin_transformer

def headless(network, head, size):
    setattr(network, head, nn.Identity())
    return nn.Sequential(nn.Upsample(size), network)

def video_resnet(convolutions, stem):
    class Narrow(resnet.VideoResNet):
        def _make_layer(self, block, convolution, planes, blocks, stride=1):
            return super()._make_layer(block, convolution, planes // 16, blocks, stride)
    return headless(Narrow(resnet.BasicBlock, convolutions, [1] * 4, stem), "fc", (16, 32, 32))

def r3d(): return video_resnet([resnet.Conv3DSimple] * 4, resnet.BasicStem)
def mc3():
    return video_resnet([resnet.Conv3DSimple] + [resnet.Conv3DNoTemporal] * 3, resnet.BasicStem)
def r2plus1d(): return video_resnet([resnet.Conv2Plus1D] * 4, resnet.R2Plus1dStem)

def s3d():
    network = video.s3d()
    network.features, network.avgpool = network.features[:8], nn.AdaptiveAvgPool3d(1)
    return headless(network, "classifier", (8, 32, 32))

def swin():
    network = swin_transformer.SwinTransformer3d([2, 4, 4], 8, [1, 1], [1, 2], [2, 2, 2], 2.0)
    return headless(network, "head", (4, 16, 16))

def multiscale(is_v2):
    block = lambda stride: mvit.MSBlockConfig(1, 8, 8, [3] * 3, [3] * 3, [1, *stride], [1, 2, 2])
    network = mvit.MViT((16, 16), 4, [block([1, 1]), block([2, 2])], *[is_v2] * 4)
    return headless(network, "head", (4, 16, 16))

def mvit_v1(): return multiscale(False)
def mvit_v2(): return multiscale(True)

class Tokens(nn.Module):
    def __init__(self, name, **settings):
        super().__init__()
        import transformers
        sizes = {"hidden_size": 16, "intermediate_size": 16, "num_attention_heads": 2}
        sizes |= {"num_hidden_layers": 2, "image_size": 12, "num_frames": 4}
        config = getattr(transformers, f"{name}Config")(**sizes, **settings)
        self.model = getattr(transformers, f"{name}Model")(config).eval()

    def forward(self, clips):
        return self.model(clips.transpose(1, 2)).last_hidden_state.mean(1)

def videomae(): return Tokens("VideoMAE", patch_size=4)
def vivit(): return Tokens("Vivit", tubelet_size=[2, 4, 4])

class StatedVideoMAE(Tokens):
    stage_names = "model.embeddings", "model.encoder.layer.0", ["model.encoder.layer.1"]

    def __init__(self):
        super().__init__("VideoMAE", patch_size=4)

    def forward_map(self, clips):
        return self.model(clips.transpose(1, 2)).last_hidden_state.mT.unflatten(2, (2, 3, 3))

class PerFrame(nn.Module):
    def __init__(self):
        super().__init__()
        import timm
        self.images = timm.create_model("test_resnet", num_classes=0)

    def forward(self, clips):
        frames = clips.transpose(1, 2).flatten(0, 1)
        return self.images(frames).unflatten(0, (len(clips), -1)).mean(1)
"""
WITH_MAP = ("r3d", "mc3", "r2plus1d", "s3d", "swin", "StatedVideoMAE")
WITHOUT_MAP = ("mvit_v1", "mvit_v2", "videomae", "vivit", "PerFrame")


@pytest.fixture(params=WITH_MAP + WITHOUT_MAP)
def name(request, monkeypatch):
    monkeypatch.setenv("PIPELINE_DEVICE", "cpu")
    write("nets.py", CODE)
    reference = f"nets.py:{request.param}"
    with allowing_backbone(reference, {reference: (4, 12)}):
        yield reference


def store(model, name, path):
    save_model(path, ModelMeta(name, "rgb", 2), model.state_dict(), {})
    return path


def used_weights(backbone):
    """Return the names of the weights that the network's own output depends on."""
    backbone.network.eval()(torch.randn(2, 3, 4, 12, 12)).pow(3).sum().backward()
    return [key for key, weight in backbone.named_parameters() if weight.grad is not None]


def test_each_protocol_trains_its_stages(name, tiny_dataset, tmp_path):
    model = build_classifier(name, 3, 2, 0.0, seed=0)
    initial, used = model.backbone.state_dict(), used_weights(model.backbone)
    schedule = {"unit": "steps", "length": 2, "drops": []}

    def changed_by(trainable):
        arguments = tiny_dataset.training(tmp_path, trainable=trainable, schedule=schedule)
        arguments |= tiny_dataset.stores("rgb") | {"manifest": tiny_dataset.manifest}
        arguments |= {"backbone": name, "init_from": store(model, name, tmp_path / "start.pt")}
        run_command(finetune, **arguments, split=SPLIT, labels={})
        state = load_stored_model(tmp_path / "model.pt", "finetune").state
        return {key for key in initial if not torch.equal(state[f"backbone.{key}"], initial[key])}

    matrices = [key for key in used if initial[key].ndim > 1]
    assert changed_by("linear_probe") == set()
    assert changed_by("all") >= {*matrices}
    last_stage = changed_by("last_1")
    assert last_stage & {*matrices}
    assert matrices[0] not in last_stage


def test_retrieval_depends_on_the_last_block_or_is_refused(name, tiny_dataset, tmp_path):
    model = build_classifier(name, 3, 2, 0.0, seed=0).eval()

    def distances(pooling):
        arguments = tiny_dataset.stores("rgb") | {"manifest": tiny_dataset.manifest, "split": SPLIT}
        arguments |= {"backbone": name, "init_from": store(model, name, tmp_path / "start.pt")}
        settings = {"unit": "video", "num_clips": 1, "pooling": pooling, "ranks": [1]}
        out = tmp_path / "neighbours.parquet"
        run_command(retrieve, **arguments, clips=CLIPS, retrieval=settings, seed=0, out=out)
        return np.array([*read_retrieved(out)["distances"]])

    clips, pooling = torch.randn(2, 3, 4, 12, 12), "max_2x2x2"
    if name.endswith(WITHOUT_MAP):
        with pytest.raises(ConfigError, match=r"forward_map.*pooling: gap"):
            distances(pooling)
        pooling = "gap"
    else:
        pooled = model.backbone.forward_map(clips).mean((2, 3, 4))
        torch.testing.assert_close(pooled, model.backbone.network(clips))
    before = distances(pooling)
    last_weight = [key for key in used_weights(model.backbone) if "weight" in key][-1]
    torch.nn.init.normal_(model.backbone.get_parameter(last_weight))

    assert not np.allclose(distances(pooling), before, rtol=1e-4, atol=0)
