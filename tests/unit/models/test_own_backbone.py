import copy
from pathlib import Path

import pytest
import torch

from pipelines.io.code_loading import allowing_backbone
from pipelines.io.errors import ConfigError
from pipelines.models.export_backbone import export_backbone
from pipelines.models.heads import build_classifier, trainable_stages
from pipelines.models.weights import ModelMeta, load_classifier, save_model
from pipelines.papers.pretraining.import_weights import load_weights
from tests.own_code import NET, folder, write  # noqa: F401 - a fixture

NAME = "net.py:build"
CLIPS = 2, 3, 4, 12, 12


def built(seed=0, text=NET):
    write("net.py", text)
    with allowing_backbone(NAME, {NAME: (4, 12)}):
        return build_classifier(NAME, 3, 2, 0.0, seed)


@pytest.mark.slow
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


TOKENS = """
import torch
from torch import nn
from torch.utils.checkpoint import checkpoint

class build(nn.Module):
    def __init__(self):
        super().__init__()
        self.patches, self.block = nn.Conv3d(3, 8, 2, 2), nn.Linear(8, 8)
        self.other, self.pooler = nn.Conv3d(3, 8, 1), nn.Linear(8, 8)

    def forward(self, clips):
        patches = self.patches(clips)
        return OUTPUT
"""


def test_a_layer_whose_output_is_not_used_is_no_stage():
    output = "(self.block(patches.mean((2, 3, 4))), self.pooler(patches.mean((2, 3, 4))))[0]"

    layers = built(text=TOKENS.replace("OUTPUT", output)).backbone.stage_layers

    assert [stage[0] for stage in layers.values()] == ["patches", "block"]


@pytest.mark.slow
@pytest.mark.parametrize(
    "output",
    [
        "self.block(patches.flatten(2).mT).mean(1)",
        "(patches.flatten(2).mT @ self.block.weight).tanh().mean(1)",
        "patches.mean((2, 3, 4)) + self.other(clips).mean((2, 3, 4))",
        "self.other(clips.repeat(3, 1, 1, 1, 1)).view(3, len(clips), 8, -1).mean((0, 3))",
        "patches.relu().mean((2, 3, 4))",
        "self.other(clips.mean((2, 3, 4), keepdim=True).expand_as(clips)).relu().mean((2, 3, 4))",
    ],
    ids=["tokens", "functional", "two_pathways", "several_views", "relu", "relu_of_constant_map"],
)
def test_a_map_from_which_the_features_do_not_follow_is_refused(output):
    backbone = built(text=TOKENS.replace("OUTPUT", output)).backbone

    with pytest.raises(ConfigError, match="forward_map"):
        backbone.forward_map(torch.randn(CLIPS))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("activated", "pooling"),
    [("patches", "mean"), ("patches", "amax"), ("patches.relu_()", "mean")],
)
def test_the_features_are_the_pooled_map(activated, pooling):
    backbone = built(text=TOKENS.replace("OUTPUT", f"{activated}.{pooling}((2, 3, 4))")).backbone
    clips = torch.randn(CLIPS)

    pooled = getattr(backbone.forward_map(clips), pooling)((2, 3, 4))

    torch.testing.assert_close(pooled, backbone(clips))


@pytest.mark.filterwarnings("ignore:None of the inputs")
@pytest.mark.parametrize("is_reentrant", [False, True])
def test_activation_checkpointing_hides_no_layer(is_reentrant):
    output = f"checkpoint(self.block, patches.flatten(2).mT, use_reentrant={is_reentrant}).mean(1)"
    backbone = built(text=TOKENS.replace("OUTPUT", output)).backbone

    assert [*backbone.stage_layers.values()] == [["patches"], ["block"]]
    with pytest.raises(ConfigError, match="forward_map"):
        backbone.forward_map(torch.randn(CLIPS))


def test_a_network_that_keeps_an_activation_can_be_copied():
    text = TOKENS.replace("OUTPUT", "self.block(patches.flatten(2).mT).mean(1)")
    backbone = built(text=text.replace(" patches =", " self.last = patches =")).backbone
    clips = torch.randn(CLIPS)

    torch.testing.assert_close(copy.deepcopy(backbone)(clips), backbone(clips))


def test_a_map_that_is_computed_last_but_not_used_is_passed_over():
    output = "(patches.mean((2, 3, 4)), self.other(clips))[0]"
    backbone, clips = built(text=TOKENS.replace("OUTPUT", output)).backbone, torch.randn(CLIPS)

    torch.testing.assert_close(backbone.forward_map(clips), backbone.patches(clips))


def test_a_weight_outside_all_stages_joins_the_one_before_its_use():
    output = "self.block((patches + self.early).mean((2, 3, 4))) @ self.late"
    text = TOKENS.replace("OUTPUT", output)
    added = "self.late, self.early = map(nn.Parameter, (torch.eye(8), torch.ones(1))); self.other,"
    trainable_stages(model := built(text=text.replace("self.other,", added)), "last_1")

    assert (model.backbone.late.requires_grad, model.backbone.early.requires_grad) == (True, False)


def test_an_attribute_of_the_backbone_is_that_of_the_network():
    text = TOKENS.replace("OUTPUT", "self.block(self.layers * patches.mean((2, 3, 4)))")
    backbone = built(text=text.replace("self.other,", "self.layers = 1; self.other,")).backbone
    assert backbone.layers == 1

    backbone.layers, backbone.block = 0, torch.nn.Identity()

    assert not backbone(torch.randn(CLIPS)).any()


def test_what_the_builder_has_frozen_stays_frozen():
    frozen = "layers[0].requires_grad_(False); layers[1].requires_grad_(False).eval(); return"
    model = built(text=NET.replace("return", frozen))
    trainable_stages(model, "all")
    network = model.train().backbone.network

    assert [network[index].weight.requires_grad for index in (0, 1, 3)] == [False, False, True]
    assert [network[index].training for index in (1, 4)] == [False, True]


def test_a_plain_state_dict_is_imported():
    published, backbone = built(1).backbone.network, built(2).backbone
    state = {f"module.encoder.{key}": value for key, value in published.state_dict().items()}

    load_weights(backbone, NAME, state, "ours")

    torch.testing.assert_close(backbone.network.state_dict(), published.state_dict())


@pytest.mark.slow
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
