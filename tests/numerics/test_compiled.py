"""Compiled code: the bits of its cached form (numba), the losses of what it is made of (torch)."""

import copy
import subprocess
import sys
from functools import partial

import numpy as np
import pytest
import torch
from torch import nn

from pipelines.io import memory_budget
from pipelines.models.device import COMPILATION_VARIABLE
from pipelines.models.heads import Classifier
from pipelines.models.memory import inference_batch_size
from pipelines.models.preparation import prepare_network
from pipelines.models.recomputation import recompute_activations
from pipelines.models.stages import Backbone
from pipelines.papers.training.engine import Run, take_step
from pipelines.papers.training.optimizer import build_optimizer
from pipelines.papers.training.tasks import Classification
from pipelines.settings.training import RecipeConfig
from tests.compiler import needs_compiler
from tests.joint_objectives import CPU, OBJECTIVES, found_by

pytestmark = [pytest.mark.numerics, pytest.mark.slow]

FLOW = """
from pipelines.features.flow.tvl1 import Tvl1Solver
from pipelines.settings.motion import Tvl1Parameters
parameters = Tvl1Parameters(num_scales=3, num_warps=2, outer_iterations=3, inner_iterations=10)
result = list(Tvl1Solver(frames[0].shape, parameters).fields(frames))
"""
TRAJECTORIES = """
from pipelines.features.flow.farneback import expand, pyramid_flow
result = pyramid_flow(*([expand(f.astype(np.float32))] for f in frames))
"""
SCRIPT = """
import hashlib, sys
import numpy as np
frames = list(np.load(sys.argv[1]))
{compute}
print(hashlib.sha256(np.ascontiguousarray(result).tobytes()).hexdigest())
"""


@pytest.mark.parametrize("compute", [FLOW, TRAJECTORIES], ids=["tvl1", "farneback"])
def test_first_run_equals_the_next(tmp_path, compute):
    coarse = np.random.default_rng(0).integers(0, 256, (12, 16))
    texture = np.kron(coarse, np.ones((6, 6))).astype(np.uint8)
    frames = np.stack([texture[:64, :80], texture[1:65, 2:82]])
    np.save(tmp_path / "frames.npy", frames)
    command = [sys.executable, "-c", SCRIPT.format(compute=compute), str(tmp_path / "frames.npy")]
    environment = {"NUMBA_CACHE_DIR": str(tmp_path / "cache"), "PYTHONPATH": ".", "PATH": ""}

    first, second = (
        subprocess.run(command, env=environment, check=True, capture_output=True, text=True).stdout
        for _ in range(2)
    )

    assert list((tmp_path / "cache").rglob("*.nbc")), "nothing was kept for the second run"
    assert first == second


@needs_compiler
@pytest.mark.parametrize("objective", OBJECTIVES)
@pytest.mark.release
def test_compiled_networks_learn_every_objective_alike(
    tiny_dataset, baseline, monkeypatch, objective
):
    expected = baseline(objective)
    monkeypatch.setenv(COMPILATION_VARIABLE, "True")

    found = found_by(objective, tiny_dataset.folder)

    for row, plain in zip(found["history"], expected["history"], strict=True):
        assert row == pytest.approx(plain, rel=1e-4, abs=1e-5)
    assert found["state"].keys() == expected["state"].keys()


@pytest.fixture
def traced(monkeypatch):
    """A network that is traced as for compilation, without C++."""
    monkeypatch.setenv(COMPILATION_VARIABLE, "True")
    monkeypatch.setenv("CC", "any")
    trace = partial(torch.compile, backend="aot_eager", dynamic=False)
    monkeypatch.setattr(torch, "compile", lambda function, **options: trace(function))
    torch.compiler.reset()
    stem = nn.Sequential(nn.Conv3d(3, 4, 3), nn.BatchNorm3d(4), nn.ReLU())
    return Classifier(Backbone({"stem": stem}, num_features=4), 2, 0.0)


def test_a_compiled_network_takes_as_many_clips_at_once(traced, monkeypatch):
    monkeypatch.setenv(memory_budget.VARIABLE, "1")
    expected = inference_batch_size(copy.deepcopy(traced).eval(), (3, 4, 8, 8))

    prepare_network(traced, CPU, "float32")

    assert inference_batch_size(traced.eval(), (3, 4, 8, 8)) == expected > 1


def test_checkpointing_counts_a_batch_once_despite_a_graph_break(traced):
    norm = traced.backbone.stem[1]
    norm.forward = torch.compiler.disable(norm.forward)
    recompute_activations(traced)
    prepare_network(traced, CPU, "float32")
    task, recipe = Classification(traced, "rgb"), RecipeConfig()
    run = Run(task, build_optimizer(task.parameters(), recipe.optimizer), recipe)
    run.is_recomputed = True
    batch = {"rgb": torch.randn(2, 1, 3, 4, 8, 8), "label": torch.zeros(2, 1, dtype=torch.int64)}

    take_step(run, task, [batch | {"video_id": "ab"}], CPU)

    assert norm.num_batches_tracked == 1
