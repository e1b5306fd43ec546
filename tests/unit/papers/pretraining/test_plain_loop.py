"""A user's objective ends with the same weights and buffers as in a plain PyTorch loop."""

import itertools
from pathlib import Path

import msgspec
import pytest
import torch

from pipelines.io import code_loading, memory_budget
from pipelines.io.code_files import read_code
from pipelines.io.command import filled
from pipelines.models.heads import build_classifier
from pipelines.papers.pretraining.pretrain_own import OwnTask
from pipelines.papers.training.engine import CheckpointFolder, mean_score
from pipelines.papers.training.fitting import choose_fit
from pipelines.papers.training.trainer import Training, TrainingArguments, train_and_publish
from pipelines.settings.clips import ClipConfig
from pipelines.settings.pretraining import OWN_OBJECTIVE, OwnRecipe
from tests.own_code import folder, write  # noqa: F401 - a fixture
from tests.tiny_dataset import CLIPS, RECIPE

pytestmark = pytest.mark.slow

NUM_STEPS, RATE, DECAY = 8, 0.05, 0.01
CODE = """
import copy
import torch
from torch import nn
from torch.nn.functional import cross_entropy, mse_loss

class Net(nn.Module):
    num_features = 8

    def __init__(self):
        super().__init__()
        self.patches = nn.Sequential(nn.Conv3d(3, 8, (2, 4, 4), (2, 4, 4)), nn.BatchNorm3d(8))
        self.block = nn.TransformerEncoderLayer(8, 2, 16, 0.0, batch_first=True)
        nn.utils.parametrizations.spectral_norm(self.block.linear1)
        self.eval()  # As after from_pretrained.

    def forward(self, clips, visible=None):
        tokens = self.patches(clips).flatten(2).transpose(1, 2)
        return self.block(tokens).mean(1) if visible is None else self.block(tokens[:, visible])

class Objective(nn.Module):
    def __init__(self, backbone):
        super().__init__()
        self.backbone, self.head = backbone, nn.Linear(backbone.num_features, 8)

    def forward(self, batch):
        return self.loss(batch["rgb"][:, 0], batch["index"])

    def loss(self, clips, labels):
        return cross_entropy(self.head(self.backbone(clips)), labels)

    def before_step(self, step): ...
    def after_step(self): ...
    def score(self, batch): return -self(batch)

class MomentumTeacher(Objective):
    def __init__(self, backbone):
        super().__init__(backbone)
        self.teacher = copy.deepcopy(backbone).requires_grad_(False).eval()

    def loss(self, clips, labels):
        return mse_loss(self.head(self.backbone(clips.flip(-1))), self.teacher(clips))

    def after_step(self):
        for average, weight in zip(self.teacher.parameters(), self.backbone.parameters()):
            average.lerp_(weight, 0.1)

class TeacherWithDropout(Objective):
    def __init__(self, backbone):
        super().__init__(backbone)
        self.teacher = nn.Sequential(nn.Linear(3, 8), nn.BatchNorm1d(8), nn.Dropout())

    def train(self, mode=True):
        super().train(mode)
        self.teacher.eval()
        return self

    def loss(self, clips, labels):
        return mse_loss(self.backbone(clips), self.teacher(clips.mean((2, 3, 4))).detach())

class ReleasedLayer(Objective):
    def __init__(self, backbone):
        super().__init__(backbone)
        self.head.requires_grad_(False)

    def before_step(self, step):
        if step == 3:
            self.head.requires_grad_(True)

class FrozenLater(Objective):
    def before_step(self, step):
        if step == 1:
            self.backbone.patches.requires_grad_(False).eval()

class Bank(Objective):
    def __init__(self, backbone):
        super().__init__(backbone)
        self.register_buffer("centre", torch.zeros(8), persistent=False)
        self.register_buffer("bank", torch.zeros(1, 8))

    def loss(self, clips, labels):
        features = self.backbone(clips) - self.centre
        loss = cross_entropy(self.head(features) + self.bank.mean(0), labels)
        if self.training:
            self.centre = self.centre + 0.5 * features.detach().mean(0)
            self.bank = torch.cat([self.bank, features.detach()])
        return loss

class Hook(Objective):
    def __init__(self, backbone):
        super().__init__(backbone)
        self.maps = []
        backbone.patches[0].register_forward_hook(lambda *call: self.maps.append(call[-1]))

    def loss(self, clips, labels):
        loss = super().loss(clips, labels) + sum(map.square().mean() for map in self.maps)
        self.maps.clear()
        return loss

class Mask(Objective):
    def loss(self, clips, labels):
        tokens = self.backbone(clips, visible=3 * labels)
        return mse_loss(self.head(tokens).mean(1), clips[:, 0, 0, 0, :8])
"""
OBJECTIVES = "MomentumTeacher", "TeacherWithDropout", "ReleasedLayer", "FrozenLater", "Mask", "Hook"
OPTIMIZERS = {
    "sgd": lambda weights: torch.optim.SGD(weights, RATE, momentum=0.9, weight_decay=DECAY),
    "adamw": lambda weights: torch.optim.AdamW(weights, RATE, weight_decay=DECAY, fused=True),
}


def batch_of(step):
    clips = torch.randn(4, 1, 3, 4, 12, 12, generator=torch.Generator().manual_seed(step))
    return {"rgb": clips, "index": torch.arange(4), "video_id": [*"abcd"]}


def train_plainly(name, optimizer_name, initial_values):
    namespace = {}
    exec(CODE, namespace)
    objective = namespace[name](namespace["Net"]().train())
    objective.load_state_dict(dict(zip(objective.state_dict(), initial_values, strict=True)))
    if name == "TeacherWithDropout":
        objective.train()
    optimizer = OPTIMIZERS[optimizer_name](objective.parameters())
    for step in range(NUM_STEPS):
        objective.before_step(step)
        optimizer.zero_grad()
        objective(batch_of(step)).backward()
        optimizer.step()
        with torch.no_grad():
            objective.after_step()
    return values_of(objective)


def values_of(objective):
    return [value.clone() for value in objective.state_dict().values()]


def train_in_our_loop(name, optimizer_name, stop_step=None):
    """Return the objective's values before and after its training, which is validated."""
    write("own.py", CODE)
    optimizer = {"name": optimizer_name, "learning_rate": RATE, "weight_decay": DECAY}
    schedule = {"unit": "steps", "length": NUM_STEPS, "drops": [], "validate_every": 2}
    recipe = RECIPE | {"batch_size": 4, "optimizer": optimizer, "schedule": schedule}
    own = recipe | {"objective": OWN_OBJECTIVE, "code": f"own.py:{name}", "clips": CLIPS}
    files = {"out": "model.pt", "history": "history.parquet", "state": "state"}
    values = {"backbone": "own.py:Net", "recipe": recipe, "seed": 0, "index": ["own.py"]}
    args = filled(TrainingArguments, values | files)

    def batches(first, last):
        for step in range(first, last):
            if step == stop_step:
                raise KeyboardInterrupt
            yield batch_of(step)

    def validate(task):
        video = {"rgb": batch_of(99)["rgb"][0], "index": 0}
        return mean_score(task, [video], torch.device("cpu"))

    with (
        code_loading.allowing({own["code"]: read_code(own["code"])}),
        code_loading.allowing_backbone("own.py:Net", {"own.py:Net": (4, 12)}),
    ):
        model = build_classifier("own.py:Net", 3, 0, 0.0, seed=0)
        task = OwnTask(model, msgspec.convert(own, OwnRecipe), seed=0)
        initial_values = values_of(task.objective)
        train_and_publish(args, Training(task, ClipConfig(**CLIPS), 4, batches, validate))
    stored = torch.load("model.pt", weights_only=True)["state"]
    assert stored.keys() == model.state_dict().keys()
    return initial_values, values_of(task.objective)


@pytest.mark.parametrize(("name", "optimizer"), [*itertools.product(OBJECTIVES, OPTIMIZERS)])
def test_our_loop_ends_like_a_plain_one(name, optimizer):
    initial_values, final_values = train_in_our_loop(name, optimizer)

    torch.testing.assert_close(final_values, train_plainly(name, optimizer, initial_values))
    assert not torch.equal(initial_values[0], final_values[0])


@pytest.mark.parametrize("name", ["Hook", "MomentumTeacher"])
def test_so_it_does_with_a_memory_estimate_and_activation_checkpointing(name, monkeypatch):
    def checkpoint_anyway(*arguments):
        return choose_fit(*arguments)._replace(is_recomputed=True)

    monkeypatch.setenv(memory_budget.VARIABLE, "1")
    monkeypatch.setattr("pipelines.papers.training.trainer.choose_fit", checkpoint_anyway)

    initial_values, final_values = train_in_our_loop(name, "sgd")

    torch.testing.assert_close(final_values, train_plainly(name, "sgd", initial_values))


@pytest.mark.parametrize("name", ["ReleasedLayer", "FrozenLater", "Bank"])
def test_resuming_keeps_what_an_earlier_step_has_changed(name, monkeypatch):
    monkeypatch.setenv("PIPELINE_CHECKPOINT_SECONDS", "0")
    with pytest.raises(KeyboardInterrupt):
        train_in_our_loop(name, "sgd", stop_step=6)
    assert [*Path("state").rglob("last.pt")]

    initial_values, final_values = train_in_our_loop(name, "sgd")

    torch.testing.assert_close(final_values, train_plainly(name, "sgd", initial_values))


def test_a_checkpoint_of_release_0_8_is_resumed(monkeypatch, caplog):
    def save_as_before(checkpoints, state):
        added = ("format", "buffers", "modes", "requires_grad", "scaler", "counts")
        old = {key: value for key, value in state.items() if key not in added}
        old["sums"] = state["sums"] | {"num_steps": state["counts"].get("loss", 0.0)}
        old["optimizer"]["param_groups"].pop()  # That of the frozen teacher.
        save(checkpoints, old)

    save = CheckpointFolder.save
    caplog.set_level("INFO")
    monkeypatch.setenv("PIPELINE_CHECKPOINT_SECONDS", "0")
    monkeypatch.setattr(CheckpointFolder, "save", save_as_before)
    with pytest.raises(KeyboardInterrupt):
        train_in_our_loop("MomentumTeacher", "sgd", stop_step=5)

    initial_values, final_values = train_in_our_loop("MomentumTeacher", "sgd")

    assert "5 of 8" in caplog.text
    expected = train_plainly("MomentumTeacher", "sgd", initial_values)
    torch.testing.assert_close(final_values, expected)
