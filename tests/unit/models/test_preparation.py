import pytest
import torch
from torch import nn

from pipelines.io import code_loading
from pipelines.io.errors import ConfigError
from pipelines.models.device import COMPILATION_VARIABLE, arithmetic
from pipelines.models.heads import build_classifier
from pipelines.models.preparation import prepare_network, uncompiled
from pipelines.models.stages import Backbone
from pipelines.papers.training.tasks import Classification

CPU = torch.device("cpu")


@pytest.fixture(autouse=True)
def nothing_compiled(monkeypatch):
    monkeypatch.delenv(COMPILATION_VARIABLE, raising=False)


@pytest.mark.gpu
def test_a_gpu_in_bfloat16_agrees_with_the_cpu():
    if not torch.cuda.is_available():
        pytest.skip("no GPU: torch.cuda.is_available() is false")
    device = torch.device("cuda")
    model = build_classifier("r2plus1d-18", 3, 10, 0.0, seed=0).eval()
    clips = torch.randn(2, 3, 8, 56, 56, generator=torch.Generator().manual_seed(0))
    with torch.no_grad():
        expected = model(clips)
        prepare_network(model, device, "bfloat16")
        with arithmetic("bfloat16", device):
            found = model(clips.to(device)).float().cpu()

    # bfloat16 keeps 8 bits; the layers' roundings average out.
    torch.testing.assert_close(found, expected, rtol=0.05, atol=0.02 * float(expected.abs().max()))


GPU = torch.device("cuda")
COMPILE = torch.compile


@pytest.fixture
def is_compilation_enabled(monkeypatch):
    monkeypatch.setenv(COMPILATION_VARIABLE, "True")


def small_task():
    """A backbone that compiles in seconds, and its classifier."""
    torch.manual_seed(0)
    stem = nn.Sequential(nn.Conv3d(3, 4, 3, padding=1), nn.BatchNorm3d(4), nn.ReLU())
    task = Classification(build_classifier("r2plus1d-tiny", 3, 2, 0.0, seed=0), "rgb")
    task.model.backbone = Backbone({"stem": stem}, num_features=4)
    task.model.fc = nn.Linear(4, 2)
    return task


def test_nothing_is_compiled_unless_it_is_chosen(monkeypatch):
    monkeypatch.setenv(COMPILATION_VARIABLE, "False")
    task = small_task()

    prepare_network(task, CPU, "float32")

    assert "run_stages" not in vars(task.model.backbone)
    with uncompiled() as context:
        assert context is None


def test_without_a_compiler_it_is_refused(is_compilation_enabled, monkeypatch):
    monkeypatch.setenv("PATH", "")
    monkeypatch.delenv("CC", raising=False)

    with pytest.raises(ConfigError, match="no C compiler: none of gcc, clang, cc"):
        prepare_network(small_task(), CPU, "float32")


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
        torch,
        "compile",
        lambda call, dynamic, options: COMPILE(call, dynamic=dynamic, backend=note),
    )
    prepare_network(task, CPU, "float32")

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
        prepare_network(task, GPU, "bfloat16")

    # Fused operations round to bfloat16 less often.
    torch.testing.assert_close(found[1], found[0], rtol=0.05, atol=0.02)


@pytest.fixture
def prepared_for_gpu(monkeypatch):
    """Prepare a task for a pretended GPU with a compiler; it stays on the CPU, and never runs."""
    monkeypatch.setattr(torch.cuda, "is_bf16_supported", lambda including_emulation: True)
    monkeypatch.setattr(torch, "compile", lambda call, **options: call)
    monkeypatch.setenv("CC", "any")

    def prepare(precision="bfloat16", is_brief=False):
        task = small_task()
        task.to = lambda device: task
        precision = prepare_network(task, GPU, precision, is_brief)
        backbone = task.model.backbone
        is_fast = backbone.stem[0].weight.is_contiguous(memory_format=torch.channels_last_3d)
        return precision, is_fast, "run_stages" in vars(backbone)

    return prepare


@pytest.mark.parametrize(
    ("setting", "precision", "is_brief", "expected"),
    [
        ("False", "auto", False, ("bfloat16", True, False)),
        ("False", "float16", False, ("float16", True, False)),
        ("True", "bfloat16", False, ("bfloat16", True, True)),
        ("True", "bfloat16", True, ("bfloat16", True, False)),
        ("True", "float32", False, ("float32", False, True)),
    ],
)
def test_half_precision_is_channels_last_and_only_long_work_is_compiled(
    prepared_for_gpu, monkeypatch, setting, precision, is_brief, expected
):
    monkeypatch.setenv(COMPILATION_VARIABLE, setting)

    assert prepared_for_gpu(precision, is_brief) == expected


def test_a_gpu_without_a_compiler_trains_uncompiled(prepared_for_gpu, monkeypatch):
    monkeypatch.setenv("PATH", "")
    monkeypatch.delenv("CC")

    assert prepared_for_gpu() == ("bfloat16", True, False)


def test_a_gpu_without_bfloat16_uses_float32(prepared_for_gpu, monkeypatch):
    monkeypatch.setattr(torch.cuda, "is_bf16_supported", lambda including_emulation: False)

    assert prepared_for_gpu() == ("float32", False, False)


def test_own_code_keeps_the_plain_layout(prepared_for_gpu, monkeypatch):
    monkeypatch.setattr(code_loading, "allowed", {"own.py:Objective": None})

    assert prepared_for_gpu() == ("bfloat16", False, False)


@pytest.mark.parametrize("precision", ["auto", "bfloat16", "float16", "float32"])
def test_a_cpu_runs_the_plain_network_in_float32(precision):
    task = small_task()

    assert prepare_network(task, CPU, precision) == "float32"
    assert all(weight.is_contiguous() for weight in task.parameters())
