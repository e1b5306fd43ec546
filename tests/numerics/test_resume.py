"""A killed and resumed training is the uninterrupted one, bit by bit."""

import operator

import pytest
import torch

from pipelines.features.clips.clip_dataset import ClipDataset
from pipelines.papers.training import train_teacher
from tests.commands import run_command
from tests.joint_objectives import OBJECTIVES, KilledError, found_by
from tests.tiny_dataset import RECIPE, SPLIT, TinyDataset

pytestmark = [pytest.mark.numerics, pytest.mark.slow]

OPTIMIZERS = [
    RECIPE["optimizer"],
    {"name": "sgd", "learning_rate": 0.02, "momentum": 0.9, "weight_decay": 0.0005},
]
NUM_STEPS, BATCH = 6, 2


@pytest.fixture
def train(tiny_dataset, tmp_path, monkeypatch):
    monkeypatch.setenv("PIPELINE_CHECKPOINT_SECONDS", "0")

    def run(name, modality, optimizer):
        schedule = {**RECIPE["schedule"], "length": NUM_STEPS}
        told = tiny_dataset.training(
            tmp_path / name,
            seed=3,
            fraction=0.5,
            optimizer=optimizer,
            schedule=schedule,
            checkpoint="best",
            class_weight=1.0,
            clip_gap=0,
        )
        stores = tiny_dataset.stores(modality)
        videos = {"manifest": tiny_dataset.manifest, "split": SPLIT, "modality": modality}
        run_command(train_teacher, **told, **stores, **videos)

    return run


@pytest.mark.parametrize("killed_before", [2, 3])
@pytest.mark.parametrize("objective", OBJECTIVES)
def test_every_objective_goes_on_where_it_was_killed(tmp_path, baseline, objective, killed_before):
    # Videos are clustered anew every second step: one kill is at an epoch's start, one inside.
    TinyDataset(tmp_path)
    whole = baseline(objective)
    with pytest.raises(KilledError):
        found_by(objective, tmp_path, killed_before=killed_before)

    resumed = found_by(objective, tmp_path)

    assert resumed["history"] == whole["history"]
    for name, value in whole["state"].items():
        is_equal = torch.equal if isinstance(value, torch.Tensor) else operator.eq
        assert is_equal(resumed["state"][name], value), name


@pytest.mark.parametrize(
    ("modality", "killed_at", "optimizer"), [("flow", 3, OPTIMIZERS[0]), ("rgb", 5, OPTIMIZERS[1])]
)
def test_resumed_bytes_are_equal(train, tmp_path, monkeypatch, modality, optimizer, killed_at):
    train("whole", modality, optimizer)
    loaded = []
    read = ClipDataset.__getitem__

    def read_until_killed(self, key):
        loaded.append(key)
        if len(loaded) > killed_at * BATCH:
            raise KilledError
        return read(self, key)

    monkeypatch.setattr(ClipDataset, "__getitem__", read_until_killed)
    with pytest.raises(KilledError):
        train("resumed", modality, optimizer)
    assert not (tmp_path / "resumed" / "model.pt").exists()

    loaded.clear()
    monkeypatch.setattr(
        ClipDataset, "__getitem__", lambda self, key: loaded.append(key) or read(self, key)
    )
    train("resumed", modality, optimizer)

    assert len(loaded) == (NUM_STEPS - killed_at) * BATCH
    for name in ("model.pt", "history.parquet"):
        whole, resumed = (tmp_path / run / name for run in ("whole", "resumed"))
        assert whole.read_bytes() == resumed.read_bytes()
