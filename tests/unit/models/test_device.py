import pytest
import torch
from torch import nn

from pipelines.io.errors import ConfigError
from pipelines.models.device import (
    VARIABLE,
    arithmetic,
    channels_last,
    check_precision,
    compile_backbones,
    uncompiled,
)
from pipelines.models.heads import build_classifier
from pipelines.models.stages import Backbone
from pipelines.papers.training.tasks import Classification

CPU = torch.device("cpu")


def test_bfloat16_on_a_cpu_is_refused_with_the_reason():
    with pytest.raises(ConfigError, match=r"found the device cpu: .* non-finite"):
        check_precision("bfloat16", CPU)
    check_precision("float32", CPU)


@pytest.mark.gpu
def test_a_gpu_in_bfloat16_agrees_with_the_cpu():
    if not torch.cuda.is_available():
        pytest.skip("no GPU: torch.cuda.is_available() is false")
    device = torch.device("cuda")
    model = build_classifier("r2plus1d-18", 3, 10, 0.0, seed=0).eval()
    clips = torch.randn(2, 3, 8, 56, 56, generator=torch.Generator().manual_seed(0))
    with torch.no_grad():
        expected = model(clips)
        channels_last(model.to(device))
        with arithmetic("bfloat16", device):
            found = model(clips.to(device)).float().cpu()

    # bfloat16 keeps 8 bits; the layers' roundings average out.
    torch.testing.assert_close(found, expected, rtol=0.05, atol=0.02 * float(expected.abs().max()))


GPU = torch.device("cuda")
COMPILE = torch.compile


@pytest.fixture
def is_compilation_enabled(monkeypatch):
    monkeypatch.setenv(VARIABLE, "True")


def small_task():
    """A backbone that compiles in seconds, and its classifier."""
    torch.manual_seed(0)
    stem = nn.Sequential(nn.Conv3d(3, 4, 3, padding=1), nn.BatchNorm3d(4), nn.ReLU())
    task = Classification(build_classifier("r2plus1d-tiny", 3, 2, 0.0, seed=0), "rgb")
    task.model.backbone = Backbone({"stem": stem}, num_features=4)
    task.model.fc = nn.Linear(4, 2)
    return task


def test_nothing_is_compiled_unless_it_is_chosen(monkeypatch):
    monkeypatch.setenv(VARIABLE, "False")
    task = small_task()

    compile_backbones(task)

    assert "run_stages" not in vars(task.model.backbone)
    with uncompiled() as context:
        assert context is None


def test_without_a_compiler_it_is_refused(is_compilation_enabled, monkeypatch):
    monkeypatch.setenv("PATH", "")
    monkeypatch.delenv("CC", raising=False)

    with pytest.raises(ConfigError, match="no C compiler: none of gcc, clang, cc"):
        compile_backbones(small_task())


@pytest.mark.slow
def test_other_shapes_run_as_written(is_compilation_enabled, monkeypatch):
    task, graphs = small_task(), []
    torch.compiler.reset()  # Earlier tests may have used up the limit of recompilations.
    # Nothing is compiled to machine code here.
    monkeypatch.setenv("CC", "any")

    def note(graph, inputs):
        graphs.append(inputs)
        return graph

    monkeypatch.setattr(
        torch, "compile", lambda call, dynamic: COMPILE(call, dynamic=dynamic, backend=note)
    )
    compile_backbones(task)

    task.model(torch.randn(2, 3, 4, 8, 8))
    with uncompiled():
        task.model(torch.randn(3, 3, 4, 8, 8))
    task.model(torch.randn(2, 3, 4, 8, 8))

    assert len(graphs) == 1


@pytest.mark.gpu
@pytest.mark.skipif(not torch.cuda.is_available(), reason="no GPU in this machine")
def test_on_a_gpu_compiled_networks_agree(is_compilation_enabled):
    task = Classification(build_classifier("r2plus1d-tiny", 3, 2, 0.0, seed=0), "rgb").to(GPU)
    clips = torch.randn(4, 3, 8, 48, 48, device=GPU)
    found = []
    for _ in range(2):
        with arithmetic("bfloat16", GPU):
            found.append(task.model.train()(clips).float())
        compile_backbones(task)

    # Fused operations round to bfloat16 less often.
    torch.testing.assert_close(found[1], found[0], rtol=0.05, atol=0.02)
