"""Every objective learns the same on a GPU as on a CPU: the same samples, losses and state."""

import pytest
import torch

from pipelines.events.video_network import StepClassification, VideoNetwork
from pipelines.features.video_network_inputs import INPUT_SHAPE
from pipelines.models.heads import build_classifier
from pipelines.settings.training import OptimizerConfig, ScheduleConfig, VideoNetworkRecipe
from pipelines.training.engine import CheckpointFolder, Run, train
from pipelines.training.optimizer import build_optimizer
from pipelines.training.tasks import FeatureDistillation, Mars
from tests.joint_objectives import CPU, IDENTITY, NUM_STEPS, OBJECTIVES, found_by

# Products are summed in another order, which four steps let drift apart; further with the 8 bits of
# bfloat16.
TOLERANCE = {"float32": {"rel": 2e-3, "abs": 2e-4}, "bfloat16": {"rel": 0.05, "abs": 0.02}}

GPU = torch.accelerator.current_accelerator(check_available=True)

pytestmark = [
    pytest.mark.gpu,
    pytest.mark.skipif(GPU is None, reason="no GPU in this machine"),
]


@pytest.fixture(autouse=True)
def exact_products(monkeypatch):
    # By default convolutions round float32 to 10 bits of mantissa, which is not what is tested.
    monkeypatch.setattr(torch.backends.cudnn, "allow_tf32", False)


@pytest.mark.parametrize("precision", TOLERANCE)
@pytest.mark.parametrize("objective", OBJECTIVES)
def test_a_gpu_learns_as_a_cpu(tiny_dataset, baseline, monkeypatch, objective, precision):
    if precision == "bfloat16" and GPU.type != "cuda":
        pytest.skip("bfloat16 needs CUDA")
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
def test_other_tasks_have_the_same_losses_on_a_gpu(tmp_path, name, precision):
    if precision == "bfloat16" and GPU.type != "cuda":
        pytest.skip("bfloat16 needs CUDA")
    expected = losses(name, tmp_path / "cpu", CPU, "float32")

    on_gpu = losses(name, tmp_path / "gpu", GPU, precision)

    assert on_gpu == pytest.approx(expected, **TOLERANCE[precision])
    assert on_gpu[-1] < on_gpu[0]
