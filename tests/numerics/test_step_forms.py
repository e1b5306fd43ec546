"""The forms of a step that `make bench` compares on a GPU compute the plain network's function."""

import copy

import pytest
import torch

from pipelines.models.heads import build_classifier
from tests.benchmarks.step_forms import align_channels, flatten_layers

pytestmark = [pytest.mark.numerics, pytest.mark.slow, pytest.mark.release]


@pytest.mark.parametrize("name", ["r2plus1d-18", "r2plus1d-10-mosi", "r3d-18", "motion-r50"])
def test_aligned_and_flat_layers_give_the_same_step(name):
    plain = build_classifier(name, 3, 0, 0.0, seed=0).backbone.double()
    changed = copy.deepcopy(plain)
    align_channels(changed)
    flatten_layers(changed)
    clips = torch.randn(3, 3, 4, 33, 32, generator=torch.Generator().manual_seed(0)).double()

    def step(network):
        network(clips).square().mean().backward()
        gradients = [weight.grad for weight in network.parameters()]
        return gradients, network.state_dict(), network.eval()(clips)

    torch.testing.assert_close(step(changed), step(plain))
