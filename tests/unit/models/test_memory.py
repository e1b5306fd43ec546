import copy

import pytest
import torch
from torch import nn

from pipelines.io import memory_budget
from pipelines.io.errors import ConfigError, MachineError
from pipelines.models.backbones import build_backbone
from pipelines.models.memory import NoEstimateError, Pass, forward_in_parts, peak_bytes, size_of
from pipelines.models.recomputation import recompute_activations

CPU, GPU = torch.device("cpu"), torch.device("cuda")


def after_backward(network, clips):
    torch.manual_seed(0)
    network(clips).square().mean().backward()
    return [*(weight.grad for weight in network.parameters()), *network.buffers(), torch.rand(1)]


@pytest.mark.slow
@pytest.mark.parametrize("name", ["tiny3d", "r2plus1d-tiny", "motion-r50", "s3d-g", "swin3d-t"])
def test_recomputing_keeps_gradients_statistics_and_random_numbers(name):
    plain, clips = build_backbone(name, 3), torch.randn(2, 3, 16, 24, 24)
    recomputed = copy.deepcopy(plain)
    recompute_activations(recomputed)

    assert recomputed.state_dict().keys() == plain.state_dict().keys()
    expected = after_backward(plain, clips)
    torch.testing.assert_close(after_backward(recomputed, clips), expected, rtol=0, atol=0)


@pytest.mark.slow
def test_a_compiled_network_that_recomputes_counts_each_batch_once():
    plain, clips = build_backbone("tiny3d", 2), torch.randn(4, 2, 4, 32, 32)
    recomputed = copy.deepcopy(plain)
    recompute_activations(recomputed)
    compiled = torch.compile(recomputed, backend="aot_eager", fullgraph=True)

    torch.testing.assert_close(after_backward(compiled, clips), after_backward(plain, clips))


@pytest.mark.slow
@pytest.mark.parametrize(("precision", "measured_gb"), [("float32", 24.8), ("bfloat16", 13.3)])
def test_the_estimate_is_near_the_peak_on_an_h200(precision, measured_gb):
    clips = torch.empty(48, 3, 16, 112, 112, device="meta")
    passes = [Pass(build_backbone("r2plus1d-18", 3), clips)]

    assert peak_bytes(passes, GPU, precision) / 1e9 == pytest.approx(measured_gb, rel=0.1)
    assert peak_bytes(passes, GPU, precision, is_recomputed=True) / 1e9 < measured_gb / 2


def test_estimating_changes_neither_the_network_nor_the_random_state():
    network = nn.Sequential(build_backbone("tiny3d", 3), nn.Dropout())
    state, random_state = copy.deepcopy(network.state_dict()), torch.get_rng_state()

    peak_bytes([Pass(network, torch.ones(2, 3, 4, 32, 32))], CPU, is_recomputed=True)

    torch.testing.assert_close(network.state_dict(), state, rtol=0, atol=0)
    assert all(weight.grad is None for weight in network.parameters())
    assert torch.equal(torch.get_rng_state(), random_state)


def test_a_network_that_reads_values_has_no_estimate():
    class Reads(nn.Module):
        def forward(self, clips):
            return clips * clips.max().item()

    with pytest.raises(NoEstimateError):
        peak_bytes([Pass(Reads(), torch.ones(2))], CPU)


def test_inference_takes_as_many_clips_as_fit(monkeypatch):
    network, clips = build_backbone("tiny3d", 3).eval(), torch.randn(7, 3, 8, 64, 64)
    with torch.no_grad():
        clip_bytes = clips[0].nbytes + peak_bytes([Pass(network, clips[:1])], CPU)
    budget_gb = memory_budget.needed_gb(size_of(network.parameters()) + 3.5 * clip_bytes)
    monkeypatch.setenv(memory_budget.VARIABLE, str(budget_gb))
    sizes = []

    def forward(part):
        sizes.append(len(part))
        return network(part)

    with torch.inference_mode():
        torch.testing.assert_close(forward_in_parts(network, clips, forward), network(clips))
        with pytest.raises(ConfigError, match=memory_budget.KEY):
            forward_in_parts(network, torch.ones(1, 3, 64, 64, 64))
    assert sizes == [3, 3, 1]


@pytest.mark.parametrize(
    "error",
    [
        torch.OutOfMemoryError("CUDA out of memory. Tried to allocate 1.73 GiB."),
        RuntimeError("CUDA error: out of memory\nCUDA kernel errors might be reported later"),
        RuntimeError("CUDA error: CUBLAS_STATUS_ALLOC_FAILED when calling `cublasCreate(handle)`"),
    ],
)
def test_a_full_gpu_names_the_key_to_lower(error):
    with pytest.raises(MachineError, match=memory_budget.KEY), memory_budget.explained_full_gpu():
        raise error
