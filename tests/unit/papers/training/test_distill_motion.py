import pytest
import torch

from pipelines.models.heads import build_classifier
from pipelines.models.weights import ModelMeta, load_stored_model, save_model
from pipelines.papers.training import distill_motion
from pipelines.papers.training.history_store import read_history
from tests.commands import run_command

BACKBONE = "r2plus1d-tiny"


@pytest.fixture
def train(tiny_dataset, tmp_path):
    teacher = build_classifier(BACKBONE, 2, 2, 0.0, seed=5)
    save_model(tmp_path / "teacher.pt", ModelMeta(BACKBONE, "flow", 2), teacher.state_dict(), {})

    def run(**changes):
        run_command(
            distill_motion,
            **tiny_dataset.training(tmp_path / "a", **{"distillation_weight": 50.0, **changes}),
            **tiny_dataset.stores("rgb", "flow"),
            source=tiny_dataset.source,
            teacher=tmp_path / "teacher.pt",
        )
        return tmp_path / "a" / "model.pt"

    return run


@pytest.mark.slow
def test_the_backbone_learns_and_the_classifier_does_not(train):
    stored = load_stored_model(train(), "rule")
    start = build_classifier(BACKBONE, 3, 1, 0.2, seed=0).state_dict()

    assert (stored.meta.modality, stored.meta.classes) == ("rgb", ())
    assert torch.equal(stored.state["fc.weight"], start["fc.weight"])
    assert torch.equal(stored.state["fc.bias"], start["fc.bias"])
    name = "backbone.stem.0.weight"
    assert not torch.equal(stored.state[name], start[name])


@pytest.mark.slow
def test_the_curve_is_a_squared_error_without_classes(train):
    model = train(fraction=0.25, checkpoint="best")

    history = read_history(model.with_name("history.parquet"))
    assert history["top1"].isna().all()
    assert (history["loss"] > 0).all()
    assert (history["validation_score"] < 0).all()
    best = float(load_stored_model(model, "rule").meta.notes["best_validation_score"])
    assert best == pytest.approx(history["validation_score"].max(), abs=1e-6)
