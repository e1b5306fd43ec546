import json
import re

import msgspec
import pandas as pd
import pytest
import torch
from torch import nn

from pipelines.io.errors import ConfigError
from pipelines.io.provenance import results_version
from pipelines.models.heads import build_classifier
from pipelines.models.weights import load_stored_model
from pipelines.papers.training import engine, trainer
from pipelines.papers.training.diagnostics import Diagnostics
from pipelines.papers.training.history_remarks import COLLAPSED
from pipelines.papers.training.history_store import read_history
from pipelines.papers.training.monitors import NonFiniteError
from pipelines.papers.training.tasks import Classification, Task
from pipelines.papers.training.trainer import Training, train_and_publish
from pipelines.settings.clips import ClipConfig
from pipelines.settings.training import OptimizerConfig, RecipeConfig, ScheduleConfig

MODULE = "pipelines.papers.training.trainer"
CLIPS = ClipConfig(4, 1, 12, False, (0.5,) * 3, (0.25,) * 3, 4.0)
SCHEDULE = ScheduleConfig("epochs", 3, "step", (), 0.1, 0, 1)
RECIPE = RecipeConfig(1, 2, OptimizerConfig("sgd", 0.5, 0.0, 0.0), SCHEDULE, 0.0, "best")


class Descent(Task):
    """Loss = weight: every step takes the learning rate off."""

    def __init__(self):
        super().__init__()
        self.model = nn.Linear(1, 1, bias=False)
        nn.init.constant_(self.model.weight, 5.0)
        self.model.num_classes = 1

    def forward(self, batch):
        return {"loss": self.model.weight.sum() * batch["factor"]}


@pytest.fixture
def publish(tmp_path):
    """Train on three videos in batches of two: six steps."""
    (tmp_path / "frames.h5").write_text("frames")
    (tmp_path / "manifest.parquet").write_text("manifest")
    args = trainer.TrainingArguments(
        index=(tmp_path / "manifest.parquet",),
        frames=(tmp_path / "frames.h5",),
        backbone="r2plus1d-tiny",
        recipe=RECIPE,
        seed=4,
        state=tmp_path / "state",
        out=tmp_path / "out" / "model.pt",
        history=tmp_path / "out" / "h.parquet",
    )

    def run(validate=None, factor=1.0, recipe=RECIPE, model=None):
        batch = {"factor": torch.tensor(factor), "video_id": ["a"]}
        training = Training(
            task=Descent() if model is None else Classification(model, "rgb"),
            clips=CLIPS,
            num_videos=3,
            batches=lambda first, last: [batch] * (last - first),
            validate=validate,
        )
        train_and_publish(msgspec.structs.replace(args, recipe=recipe), training)
        return tmp_path

    return run


def test_model_history_and_provenance_are_published(publish, monkeypatch):
    monkeypatch.setenv("PIPELINE_CHECKPOINT_SECONDS", "0")
    folder = publish()

    stored = load_stored_model(folder / "out" / "model.pt", "rule")
    assert stored.state["weight"].item() == pytest.approx(5 - 6 * 0.5)
    assert stored.meta.notes == {"step": "6", "num_videos": "3"}
    assert (stored.stamp["module"], stored.stamp["seed"]) == (MODULE, "4")
    assert stored.stamp["code"] == results_version(MODULE)
    inputs = [str(folder / name) for name in ("manifest.parquet", "frames.h5")]
    assert json.loads(stored.stamp["inputs"]) == inputs
    history = read_history(folder / "out" / "h.parquet")
    assert history["step"].tolist() == [2, 4, 6]
    assert history["loss"].tolist() == pytest.approx([4.75, 3.75, 2.75])
    assert list((folder / "state").iterdir()) == []


def test_the_best_weights_carry_their_score(publish):
    scores = iter([0.25, 0.75, 0.5])

    folder = publish(validate=lambda task: next(scores))

    stored = load_stored_model(folder / "out" / "model.pt", "rule")
    assert stored.state["weight"].item() == pytest.approx(5 - 4 * 0.5)
    assert stored.meta.notes == {
        "step": "4",
        "num_videos": "3",
        "best_validation_score": "0.750000",
    }


def test_a_failed_training_publishes_nothing(publish, tmp_path):
    with pytest.raises(NonFiniteError, match="trainer: loss is nan at step 0"):
        publish(factor=float("nan"))

    assert not (tmp_path / "out").exists()


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"precision": "bfloat16"}, "precision bfloat16"),
        ({"schedule": msgspec.structs.replace(SCHEDULE, decay="plateau")}, "no video is held out"),
    ],
)
def test_what_could_not_go_well_is_refused_before_training(publish, changes, message):
    with pytest.raises(ConfigError, match=message):
        publish(recipe=msgspec.structs.replace(RECIPE, **changes), factor=float("nan"))


def test_clips_that_the_network_cannot_take_are_refused_before_training(publish, tmp_path):
    model = build_classifier("motion-r50-stacked", 3, 2, 0.0, seed=0)

    with pytest.raises(ConfigError, match="takes clips of exactly 16 frames, found 4 frames"):
        publish(model=model)
    assert not (tmp_path / "out").exists()
    assert not (tmp_path / "state").exists()


def test_the_live_curves_equal_the_history(publish, tmp_path):
    publish()

    history = read_history(tmp_path / "out/h.parquet")
    assert pd.read_csv(tmp_path / "out/history.csv")["loss"].tolist() == history["loss"].tolist()
    assert pd.read_csv(tmp_path / "out/steps.csv")["loss"].tolist() == [5, 4.5, 4, 3.5, 3, 2.5]


def test_diagnostics_are_live_but_not_in_the_history(publish, tmp_path, caplog, monkeypatch):
    monkeypatch.setattr(Diagnostics, "_memory", lambda self: {"gpu_peak_gb": 2.5})
    caplog.set_level("INFO")
    publish(factor=-3.0, recipe=msgspec.structs.replace(RECIPE, clip_grad_norm=1.0))

    steps, history = (
        pd.read_csv(tmp_path / "out/steps.csv"),
        read_history(tmp_path / "out/h.parquet"),
    )
    assert steps["grad_norm"].tolist() == [3] * 6
    assert steps["data_wait"].between(0, 1).all()
    assert steps["gpu_peak_gb"].tolist() == [2.5] * 6
    assert "grad_norm 3" in caplog.text
    assert "gpu_peak_gb 2.5" in caplog.text
    assert {*steps} & {*history} == {"step", "loss", "learning_rate"}


def test_only_a_pretraining_keeps_the_networks_of_its_epochs(publish, tmp_path, monkeypatch):
    model = (publish() / "out/model.pt").read_bytes()
    assert not (tmp_path / "out/checkpoints").exists()

    monkeypatch.setattr(trainer.TrainingArguments, "is_pretraining", True)

    assert (publish() / "out/model.pt").read_bytes() == model
    paths = (tmp_path / "out/checkpoints").iterdir()
    weights = {path.name: load_stored_model(path, "").state["weight"].item() for path in paths}
    assert weights == {"epoch1.pt": 4, "epoch2.pt": 3}


def test_a_collapse_is_reported_once_at_the_validation_that_shows_it(publish, monkeypatch, caplog):
    ranks = iter([3.0, 3.0, 1.0, 1.0, 1.0])
    monkeypatch.setattr(engine, "feature_health", lambda features: {"feature_rank": next(ranks)})
    schedule = ScheduleConfig("steps", 50, "step", (), 0.1, 0, 10)

    publish(recipe=msgspec.structs.replace(RECIPE, schedule=schedule))

    (warning,) = (record for record in caplog.records if record.levelname == "WARNING")
    assert warning.args == (30, COLLAPSED)


def test_the_progress_has_the_loss_its_chance_value_and_the_validation_score():
    task = Classification(nn.Sequential(nn.Flatten(), nn.Linear(3, 5)), "rgb")
    run = engine.Run(task, torch.optim.SGD(task.parameters()), RECIPE)
    task({"rgb": torch.zeros(2, 1, 3), "label": torch.zeros(2, 1, dtype=torch.int64)})
    run.latest_losses += [1.0, 2.0]
    run.history.append({"validation_score": 0.25})

    assert re.findall(r"[\d.]+", run.describe_health()) == ["1.5", "1.61", "0.25"]


def test_an_automatic_precision_is_float32_on_a_cpu_and_is_recorded(publish):
    explicit = load_stored_model(publish() / "out/model.pt", "")

    folder = publish(recipe=msgspec.structs.replace(RECIPE, precision="auto"))

    automatic = load_stored_model(folder / "out/model.pt", "")
    assert automatic.stamp["precision"] == "float32"
    assert torch.equal(automatic.state["weight"], explicit.state["weight"])
