"""Every objective learns the same on a GPU as on a CPU: the same samples, losses and state."""

import shutil
from functools import partial

import numpy as np
import pytest
import torch

from pipelines.features.clustering import kmeans
from pipelines.io.errors import ConfigError
from pipelines.labs.events.video_network import StepClassification, VideoNetwork
from pipelines.labs.features.video_network_inputs import INPUT_SHAPE
from pipelines.models.device import arithmetic, check_precision
from pipelines.models.heads import build_classifier
from pipelines.papers.training.engine import CheckpointFolder, Run, train
from pipelines.papers.training.monitors import NonFiniteError
from pipelines.papers.training.optimizer import build_optimizer
from pipelines.papers.training.tasks import FeatureDistillation, Mars
from pipelines.settings.clustering import KmeansConfig
from pipelines.settings.training import (
    OptimizerConfig,
    ScheduleConfig,
    VideoNetworkRecipe,
)
from tests.joint_objectives import CPU, IDENTITY, NUM_STEPS, OBJECTIVES, KilledError, found_by

# Products are summed in another order, which four steps let drift apart; further with the 8 bits of
# bfloat16.
HALF = {"rel": 0.05, "abs": 0.02}
TOLERANCE = {"float32": {"rel": 2e-3, "abs": 2e-4}, "bfloat16": HALF, "float16": HALF}

GPU = torch.accelerator.current_accelerator(check_available=True)
if torch.cuda.is_available():  # The simulated GPU is no accelerator.
    GPU = torch.device("cuda")

pytestmark = [
    pytest.mark.gpu,
    pytest.mark.skipif(GPU is None, reason="no GPU in this machine"),
    pytest.mark.slow,
]


@pytest.fixture(autouse=True)
def exact_products(monkeypatch):
    # By default convolutions round float32 to 10 bits of mantissa, which is not what is tested.
    monkeypatch.setattr(torch.backends.cudnn, "allow_tf32", False)


def skip_unless_supported(precision, monkeypatch):
    try:
        check_precision(precision, GPU)
    except ConfigError as error:
        pytest.skip(str(error))
    # The first scales of the loss overflow, and the CPU would not skip those steps.
    monkeypatch.setattr(torch.amp, "GradScaler", partial(torch.amp.GradScaler, init_scale=64))


@pytest.mark.parametrize("precision", TOLERANCE)
@pytest.mark.parametrize("objective", OBJECTIVES)
def test_a_gpu_learns_as_a_cpu(tiny_dataset, baseline, monkeypatch, objective, precision):
    skip_unless_supported(precision, monkeypatch)
    expected = baseline(objective)
    monkeypatch.setenv("PIPELINE_DEVICE", "auto")

    on_gpu = found_by(objective, tiny_dataset.folder, GPU, precision)

    assert len(on_gpu["history"]) == len(expected["history"]) == NUM_STEPS // 2
    for row, on_cpu in zip(on_gpu["history"], expected["history"], strict=True):
        assert row["loss"] == pytest.approx(on_cpu["loss"], **TOLERANCE[precision])
        assert row.keys() == on_cpu.keys()
    assert on_gpu["state"].keys() == expected["state"].keys()
    for name, value in on_gpu["state"].items():
        if isinstance(value, torch.Tensor):
            assert value.shape == expected["state"][name].shape
            assert not value.is_floating_point() or value.isfinite().all()


def task_and_batch(name):
    torch.manual_seed(0)
    if name == "video network":
        targets = torch.randint(2, (2, 24, 3)).float()
        targets[0, :8, 1:] = torch.nan
        network = VideoNetwork([[2, 0], [1]], 0.0).to(memory_format=torch.channels_last)
        batch = {"inputs": torch.randn(2, 24, *INPUT_SHAPE), "targets": targets}
        return StepClassification(network), batch
    student, teacher = (build_classifier("r2plus1d-tiny", size, 2, 0.0, seed=0) for size in (3, 2))
    task = {"MERS": FeatureDistillation, "MARS": Mars}[name](student, teacher.backbone, 1.0)
    rgb, flow = (torch.randn(2, 2, size, 4, 32, 32) for size in (3, 2))
    return task, {"rgb": rgb, "flow": flow, "label": torch.tensor([[0, 0], [1, 1]])}


def losses(name, folder, device, precision):
    task, batch = task_and_batch(name)
    recipe = VideoNetworkRecipe(
        batch_size=2,
        optimizer=OptimizerConfig("sgd", 0.002),
        schedule=ScheduleConfig("steps", NUM_STEPS, "cosine", drops=(), warmup=0, validate_every=1),
        precision=precision,
    )
    run = Run(task.to(device), build_optimizer(task.parameters(), recipe.optimizer), recipe)

    def batches(first, end):
        return (batch | {"video_id": ["a", "b"]} for _ in range(first, end))

    train(run, batches, None, CheckpointFolder(folder, IDENTITY, []), 1e9, device, name)
    return [row["loss"] for row in run.history]


@pytest.mark.parametrize("precision", TOLERANCE)
@pytest.mark.parametrize("name", ["video network", "MERS", "MARS"])
def test_other_tasks_have_the_same_losses_on_a_gpu(tmp_path, monkeypatch, name, precision):
    skip_unless_supported(precision, monkeypatch)
    expected = losses(name, tmp_path / "cpu", CPU, "float32")

    on_gpu = losses(name, tmp_path / "gpu", GPU, precision)

    assert on_gpu == pytest.approx(expected, **TOLERANCE[precision])
    assert on_gpu[-1] < on_gpu[0]


needs_cuda = pytest.mark.skipif(not torch.cuda.is_available(), reason="needs CUDA")


@needs_cuda
def test_float16_skips_overflowing_steps_and_resumes_exactly(tiny_dataset, monkeypatch):
    scalers, build = [], torch.amp.GradScaler

    def overflowing(*args, **kwargs):
        scalers.append(build(*args, init_scale=2.0**20, backoff_factor=2.0**-4, **kwargs))
        return scalers[-1]

    monkeypatch.setattr(torch.amp, "GradScaler", overflowing)
    monkeypatch.setattr(torch.backends.cudnn, "deterministic", True)
    monkeypatch.setenv("PIPELINE_DEVICE", "cuda")
    train_for = partial(found_by, "distinit", tiny_dataset.folder, GPU, "float16")
    whole = train_for()
    with pytest.raises(KilledError):
        train_for(killed_before=3)
    resumed = train_for()

    assert 1 < scalers[0].get_scale() == scalers[-1].get_scale() < 2**20
    assert resumed["history"] == whole["history"]
    torch.testing.assert_close(resumed["state"], whole["state"], rtol=0, atol=0)
    shutil.rmtree(tiny_dataset.folder / "state-distinit-0")


@needs_cuda
def test_float16_stops_if_no_scale_gives_a_finite_gradient(tmp_path, monkeypatch):
    monkeypatch.setattr(torch.amp, "GradScaler", partial(torch.amp.GradScaler, init_scale=4))
    task, batch = task_and_batch("MARS")
    task.to(GPU).model.fc.bias.register_hook(lambda gradient: gradient * torch.nan)
    monkeypatch.setitem(globals(), "task_and_batch", lambda name: (task, batch))

    with pytest.raises(NonFiniteError, match="step 2"):
        losses("MARS", tmp_path, GPU, "float16")


@needs_cuda
def test_a_pass_without_gradients_leaves_the_next_one_its_gradients():
    layer, rows = torch.nn.Linear(4, 4).to(GPU), torch.ones(2, 4, device=GPU)

    with arithmetic("float16", GPU):
        with torch.no_grad():
            target = layer(2 * rows)
        loss = (layer(rows.requires_grad_()) - target).square().mean()
    loss.backward()

    assert layer.weight.grad.any()


@needs_cuda
def test_large_k_means_finds_the_clusters_of_a_cpu(monkeypatch):
    monkeypatch.setattr(kmeans, "LARGE", 0)
    rng = np.random.default_rng(0)
    features = (10 * rng.normal(size=(5, 1, 8)) + rng.normal(size=(5, 60, 8))).reshape(-1, 8)
    fit = partial(kmeans.fit_kmeans, features.astype(np.float32), 5, KmeansConfig(), 0)

    np.testing.assert_allclose(fit(device="cuda").centres, fit().centres, atol=1e-3)
