import copy

import pytest
import torch
from torch import nn

from pipelines.models.grouped_norm import group_batch_norm
from pipelines.models.heads import build_classifier
from pipelines.models.own_backbone import OwnBackbone
from pipelines.papers.pretraining.momentum_contrast import Embedder

CLIPS = torch.randn(6, 3, 4, 16, 16, generator=torch.Generator().manual_seed(0))


def built_in():
    return build_classifier("r2plus1d-tiny", 3, 0, 0.0, seed=0).backbone


def own():
    torch.manual_seed(0)
    return OwnBackbone(nn.Sequential(nn.Conv3d(3, 5, 3), nn.BatchNorm3d(5), nn.ReLU()), CLIPS[:2])


def test_only_built_in_backbones_are_changed():
    backbone = own()

    assert group_batch_norm(built_in(), 2)
    assert not group_batch_norm(backbone, 2)
    assert type(backbone.network[1]) is nn.BatchNorm3d


@pytest.mark.parametrize("build", [built_in, own])
@pytest.mark.parametrize("group_size", [2, 6])
def test_one_call_equals_a_call_per_group(build, group_size):
    plain, clips = Embedder(build(), 4, 0).double().train(), CLIPS.double()
    grouped = copy.deepcopy(plain)
    grouped.normalise_in_groups(group_size)

    found = grouped(clips)
    expected = torch.cat([plain(group) for group in clips.split(group_size)])
    for embeddings in (found, expected):
        (embeddings * torch.arange(24.0).sin().view(6, 4)).sum().backward()

    torch.testing.assert_close(found, expected)
    torch.testing.assert_close(
        *({name: w.grad for name, w in norm.named_parameters()} for norm in (grouped, plain))
    )
    torch.testing.assert_close(grouped.state_dict(), plain.state_dict())
    torch.testing.assert_close(grouped.eval()(clips[:5]), plain.eval()(clips[:5]))


def test_the_form_for_the_compiler_equals_the_loop(monkeypatch):
    def step(is_compiling):
        backbone = built_in()
        group_batch_norm(backbone, 2)
        monkeypatch.setattr(torch.compiler, "is_compiling", lambda: is_compiling)
        features = backbone(torch.randn(6, 3, 8, 48, 48, generator=torch.manual_seed(0)))
        features.square().mean().backward()
        return features, [weight.grad for weight in backbone.parameters()], backbone.state_dict()

    torch.testing.assert_close(step(True), step(False), rtol=1e-3, atol=1e-4)
