"""Formats of `last.pt` and `model.pt`. test_plain_loop.py resumes a checkpoint of 0.8."""

from pathlib import Path

import pytest
import torch

from pipelines.io.upgrade.checkpoints import FORMAT, MODEL_FORMAT, upgrade_state
from pipelines.io.upgrade.formats import NewerFormatError
from pipelines.models.weights import ModelFile, ModelMeta, load_stored_model, save_model
from pipelines.papers.training.engine import CheckpointFolder
from pipelines.runner.plan import kept_checkpoints
from tests.unit.papers.training.test_engine import IDENTITY, guess_run, run_through


def test_a_state_of_0_8_is_completed():
    initial = {"modes": [True], "requires_grad": [False], "scaler": {}}
    state = {"optimizer": {"param_groups": ["a"]}, "rng": {}, "sums": {"loss": 6, "num_steps": 3}}

    upgraded = upgrade_state(Path(), state, initial | {"optimizer": {"param_groups": ["b", "c"]}})

    assert upgraded == initial | {
        "buffers": {},
        "optimizer": {"param_groups": ["a", "c"]},
        "rng": {"mps": None},
        "sums": {"loss": 6},
        "counts": {"loss": 3},
    }


def test_a_state_of_0_15_stays():
    state = {"modes": [False], "sums": {"loss": 6}, "counts": {"loss": 2}}

    assert upgrade_state(Path(), state, guess_run().state()) == state


def test_a_newer_checkpoint_is_refused_and_stays(tmp_path):
    checkpoints = CheckpointFolder(tmp_path, IDENTITY, [])
    checkpoints.save({"format": FORMAT + 1})

    with pytest.raises(NewerFormatError):
        run_through(guess_run(), checkpoints)
    assert checkpoints.load() == {"format": FORMAT + 1}


def test_a_newer_model_is_refused_by_jobs_and_plans(tmp_path, monkeypatch):
    path = tmp_path / "model.pt"
    with monkeypatch.context() as patch:
        patch.setattr("pipelines.models.weights.VERSION", MODEL_FORMAT + 1)
        save_model(path, ModelMeta("tiny", "rgb", 0), {"bias": torch.ones(1)}, {})

    with pytest.raises(NewerFormatError):
        load_stored_model(path, "pretrain")
    with pytest.raises(NewerFormatError):
        kept_checkpoints._training_settings(str(path))


def test_the_fields_change_only_with_the_format():
    state = guess_run().state()

    assert (state["format"], MODEL_FORMAT) == (1, 1)
    assert [*state] == [
        *("format", "task", "optimizer", "buffers", "modes", "requires_grad", "scaler", "rng"),
        *("step", "history", "sums", "counts", "best"),
    ]
    assert [*ModelFile.__annotations__, *ModelMeta.__struct_fields__] == [
        *("artifact", "version", "meta", "stamp", "state", "digest"),
        *("backbone", "modality", "num_classes", "dropout", "classes", "notes"),
    ]
