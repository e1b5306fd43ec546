import copy
import itertools

import pytest
import torch
from torch import nn
from torch.nn import functional
from torch.optim import SGD

from pipelines.papers.training.engine import CheckpointFolder, Run, take_step, train
from pipelines.papers.training.monitors import NonFiniteError
from pipelines.papers.training.step_results import read_steps
from pipelines.papers.training.tasks import Task
from pipelines.settings.training import OptimizerConfig, RecipeConfig, ScheduleConfig

CPU = torch.device("cpu")


class Guess(Task):
    """A network without batch norm."""

    def __init__(self):
        super().__init__()
        self.model = nn.Sequential(nn.Linear(3, 8), nn.Tanh(), nn.Linear(8, 2)).double()

    def forward(self, batch):
        logits = self.model(batch["x"])
        top1 = (logits.argmax(-1) == batch["label"]).double().mean()
        return {"loss": functional.cross_entropy(logits, batch["label"]), "top1": top1}


class Root(Task):
    """A finite loss with an infinite gradient."""

    def __init__(self):
        super().__init__()
        self.model = nn.Linear(1, 1, bias=False)
        nn.init.zeros_(self.model.weight)

    def forward(self, batch):
        return {"loss": self.model.weight.abs().sqrt().sum() + 1}


def batch_of(first, last):
    x = torch.randn(12, 3, generator=torch.Generator().manual_seed(0)).double()[first:last]
    return {
        "x": x,
        "label": (x[:, 0] > 0).long(),
        "video_id": [f"v{n}" for n in range(first, last)],
    }


def run_of(task, **changes):
    schedule = ScheduleConfig("steps", 3, drops=())
    recipe = RecipeConfig(
        optimizer=OptimizerConfig(learning_rate=0.5), schedule=schedule, **changes
    )
    return Run(task, SGD(task.parameters(), lr=1.0), recipe)


def stepped(task, batches, **changes):
    (reading,) = read_steps([take_step(run_of(task, **changes), task, batches, CPU)])
    return reading.means | {"grad_norm": reading.grad_norm}


@pytest.mark.parametrize("places", [(0, 6, 12), (0, 4, 8, 12), range(13)])
def test_accumulated_batches_are_one_large_batch(places):
    torch.manual_seed(0)
    whole = Guess()
    parts = copy.deepcopy(whole)

    expected = stepped(whole, [batch_of(0, 12)])
    pieces = [batch_of(*span) for span in itertools.pairwise(places)]
    found = stepped(parts, pieces, grad_accum_steps=len(pieces))

    assert found == pytest.approx(expected, rel=1e-12)
    for one, other in zip(parts.parameters(), whole.parameters(), strict=True):
        torch.testing.assert_close(one, other, rtol=1e-12, atol=1e-14)


@pytest.mark.parametrize("limit", [None, 0.01, 1e6])
def test_long_gradients_are_shortened_and_short_ones_left(limit):
    torch.manual_seed(0)
    task = Guess()
    before = [parameter.detach().clone() for parameter in task.parameters()]

    stepped(task, [batch_of(0, 12)], clip_grad_norm=limit)

    moved = [now - then for now, then in zip(task.parameters(), before, strict=True)]
    length = torch.cat([m.flatten() for m in moved]).norm().item() / 0.5
    assert length == pytest.approx(0.01, rel=1e-3) if limit == 0.01 else length > 0.05


def test_an_infinite_gradient_reaches_no_checkpoint(tmp_path):
    checkpoints = CheckpointFolder(tmp_path, dict.fromkeys(("code", "config", "seed"), "x"), [])

    def batches(first, last):
        return [{"video_id": ["a"]}] * (last - first)

    with pytest.raises(NonFiniteError, match=r"gradient of model\.weight is not finite"):
        train(run_of(Root()), batches, None, checkpoints, 0, CPU, "test")

    assert checkpoints.load() is None
