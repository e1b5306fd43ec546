from pathlib import Path

import pytest
import torch
from torchvision.models import video

from pipelines.inference.export_backbone import export_backbone
from pipelines.io.code_loading import allowing_backbone
from pipelines.io.errors import ConfigError
from pipelines.models.heads import Classifier, build_classifier, trainable_stages
from pipelines.models.own_backbone import OwnBackbone
from pipelines.models.weights import ModelMeta, load_classifier, save_model
from pipelines.pretraining.import_weights import load_weights
from tests.own_code import NET, folder, write  # noqa: F401 - a fixture

NAME = "net.py:build"


def built(seed=0, text=NET):
    write("net.py", text)
    with allowing_backbone(NAME, {NAME: (4, 12)}):
        return build_classifier(NAME, 3, 2, 0.0, seed)


def test_the_builders_weights_are_kept_and_follow_the_seed():
    first, again, other = (built(seed).backbone.network for seed in (0, 0, 1))

    assert (first[0].bias == 0.25).all()
    assert first[1].num_batches_tracked == 0
    assert torch.equal(first[0].weight, again[0].weight)
    assert not torch.equal(first[0].weight, other[0].weight)


def test_a_stage_is_a_layer_with_its_normalisation():
    model = built()
    trainable_stages(model, "last_2")
    network = model.train().backbone.network

    trained = {name.split(".")[0] for name, w in network.named_parameters() if w.requires_grad}
    assert trained == {"6", "7", "11"}
    assert [network[index].training for index in (1, 4, 7)] == [False, False, True]


@pytest.mark.parametrize(
    ("name", "head", "shape"),
    [("mc3_18", "fc", (512, 4, 4, 4)), ("swin3d_t", "head", (768, 2, 2, 2))],
)
def test_torchvisions_models_keep_their_features_and_can_be_frozen(name, head, shape):
    network, clips = getattr(video, name)(), torch.randn(1, 3, 4, 64, 64)
    setattr(network, head, torch.nn.Identity())
    backbone = OwnBackbone(network, clips).eval()
    trainable_stages(model := Classifier(backbone, 2, 0.0).eval(), "linear_probe")

    assert backbone.forward_map(clips).shape[1:] == shape
    torch.testing.assert_close(backbone.forward_map(clips).mean((2, 3, 4)), network(clips))
    assert len(backbone.stage_names) >= 5
    assert [key for key, w in model.named_parameters() if w.requires_grad] == [
        "fc.weight",
        "fc.bias",
    ]


def test_a_plain_state_dict_is_imported():
    published, backbone = built(1).backbone.network, built(2).backbone
    state = {f"module.encoder.{key}": value for key, value in published.state_dict().items()}

    load_weights(backbone, NAME, state, "ours")

    torch.testing.assert_close(backbone.network.state_dict(), published.state_dict())


def test_a_stored_model_runs_only_the_code_that_an_argument_names():
    model, path = built().eval(), Path("model.pt")
    stamp = {"config": '{"clips": {"num_frames": 4, "crop_px": 12}}'}
    save_model(path, ModelMeta(NAME, "rgb", 2), model.state_dict(), stamp)
    write("net.py", f"open('ran', 'w').close()\n{NET}")
    write("trusted.py", NET)

    export_backbone(path, "pt2", Path("net.pt2"), "trusted.py:build")
    with pytest.raises(ConfigError, match="--backbone"):
        load_classifier(path, "finetune")

    assert not Path("ran").exists()
    clips = torch.randn(3, 3, 4, 12, 12)
    torch.testing.assert_close(torch.export.load("net.pt2").module()(clips), model.features(clips))
