import pytest
import torch

from pipelines.io import memory_budget
from pipelines.io.errors import ConfigError
from pipelines.models.heads import build_classifier
from pipelines.models.weights import load_stored_model
from pipelines.papers.training import distill_motion, train_teacher, trainer
from pipelines.papers.training.fitting import Fit, choose_fit, step_bytes
from pipelines.papers.training.history_store import read_history
from pipelines.papers.training.tasks import Classification
from pipelines.settings.training import RecipeConfig
from tests.commands import run_command
from tests.tiny_dataset import SPLIT

CPU = torch.device("cpu")


@pytest.fixture(scope="module")
def step():
    task = Classification(build_classifier("r2plus1d-18", 3, 5, 0.0, 0), "rgb")
    batch = {"video_id": [*"abcdef"], "rgb": torch.empty(6, 3, 3, 16, 112, 112, device="meta")}
    return task, batch, RecipeConfig(batch_size=6), CPU


@pytest.mark.slow
@pytest.mark.parametrize("fit", [Fit(), Fit(True), Fit(True, 3)], ids=str)
def test_the_mildest_remedy_is_chosen(step, fit):
    assert choose_fit(*step, memory_budget.needed_gb(step_bytes(*step, fit))) == fit


@pytest.mark.slow
def test_a_budget_below_one_video_is_refused(step):
    with pytest.raises(ConfigError, match=memory_budget.KEY):
        choose_fit(*step, 1.0)


@pytest.mark.slow
def test_batch_norm_of_vectors_gets_two_videos_or_more_and_none_is_lost():
    task = Classification(build_classifier("r2plus1d-tiny", 3, 5, 0.0, 0), "rgb")
    task.norm = torch.nn.BatchNorm1d(4)
    batch = {"video_id": [*"abcdefg"], "rgb": torch.empty(7, 1, 3, 16, 112, 112, device="meta")}
    step = task, batch, RecipeConfig(batch_size=7), CPU
    least_gb = memory_budget.needed_gb(step_bytes(*step, Fit(True, 3)))

    parts = task.micro_batches(batch, choose_fit(*step, least_gb).num_micro_batches)

    assert ["".join(part["video_id"]) for part in parts] == ["ab", "cd", "efg"]
    with pytest.raises(ConfigError, match=memory_budget.KEY):
        choose_fit(*step, 0.9 * least_gb)


@pytest.fixture
def teacher(tiny_dataset, tmp_path):
    def train(name):
        files = tiny_dataset.stores("flow") | {"manifest": tiny_dataset.manifest}
        settings = tiny_dataset.training(tmp_path / name) | {"split": SPLIT, "modality": "flow"}
        run_command(train_teacher, **files, **settings)
        return tmp_path / name / "model.pt"

    return train


@pytest.mark.slow
def test_recomputing_gives_the_same_file_and_splitting_is_recorded(teacher, monkeypatch):
    plain = teacher("plain")
    monkeypatch.setenv(memory_budget.VARIABLE, "1")
    assert teacher("ample").read_bytes() == plain.read_bytes()
    monkeypatch.setattr(trainer, "choose_fit", lambda *_: Fit(True))
    assert teacher("recomputed").read_bytes() == plain.read_bytes()

    monkeypatch.setattr(trainer, "choose_fit", lambda *_: Fit(True, 2))
    split = teacher("split")

    assert load_stored_model(split, "").meta.notes["num_micro_batches"] == "2"
    assert (read_history(split.with_name("history.parquet")).num_micro_batches == 2).all()


@pytest.mark.slow
def test_a_distillation_is_estimated_with_its_teacher(teacher, tiny_dataset, tmp_path, monkeypatch):
    files = tiny_dataset.stores("rgb", "flow") | {"teacher": teacher("teacher")}
    settings = tiny_dataset.training(tmp_path) | {"source": tiny_dataset.source}
    monkeypatch.setenv(memory_budget.VARIABLE, "0.001")

    with pytest.raises(ConfigError, match=memory_budget.KEY):
        run_command(distill_motion, **files, **settings)
