"""A published encoder in the project's own training: continued on motion, then fine-tuned."""

import pytest
import torch

from pipelines.models.weights import load_stored_model
from pipelines.papers.pretraining import import_weights
from pipelines.papers.training import finetune, self_train
from pipelines.papers.training.history_store import read_history
from tests.commands import run_command
from tests.encoders import write_encoder
from tests.tiny_dataset import SPLIT

OPTIMIZER = {"name": "adamw", "learning_rate": 0.001, "momentum": 0.9, "weight_decay": 0.05}


@pytest.fixture(scope="module")
def encoder(tmp_path_factory):
    """A small V-JEPA 2 for the tiny dataset's clips, and its weights as a start."""
    folder = write_encoder(tmp_path_factory.mktemp("encoder") / "tiny", side_px=12)
    name, start = f"encoder:{folder}", folder.with_name("start.pt")
    weights = {"backbone": name, "layout": "transformers", "encoder": str(folder)}
    run_command(import_weights, **weights, out=start)
    return name, start


@pytest.fixture
def train(encoder, tiny_dataset, tmp_path):
    """Function that runs a training command from some weights."""

    def run(command, name, init_from, more, **changes):
        arguments = tiny_dataset.training(tmp_path / name, **changes) | tiny_dataset.stores("rgb")
        run_command(command, **arguments | more | {"backbone": encoder[0], "init_from": init_from})
        return tmp_path / name / "model.pt"

    return run


def moved(first, second):
    """Mean change of each part of the backbone."""
    before, after = (load_stored_model(path, "rule").state for path in (first, second))
    return {
        part: torch.cat(
            [(after[k] - before[k]).abs().flatten() for k in before if k.startswith(part)]
        ).mean()
        for part in ("backbone.stem", "backbone.layer1")
    }


@pytest.mark.slow
def test_an_encoder_is_continued_on_pseudo_labels_and_fine_tuned(train, encoder, tiny_dataset):
    slow_start = {"optimizer": OPTIMIZER | {"layer_decay": 0.1}}
    labels = {"pseudolabels": tiny_dataset.pseudolabels}
    videos = {"manifest": tiny_dataset.manifest, "split": SPLIT}

    continued = train(self_train, "a", encoder[1], labels, **slow_start)
    tuned = train(finetune, "b", continued, videos, trainable="all", **slow_start)

    for before, after in ((encoder[1], continued), (continued, tuned)):
        change = moved(before, after)
        assert 0 < change["backbone.stem"] < 0.3 * change["backbone.layer1"]
    assert load_stored_model(tuned, "rule").meta.classes == ("left", "right")
    assert read_history(tuned.with_name("history.parquet"))["loss"].notna().all()
    assert load_stored_model(encoder[1], "rule").meta.notes["licence"] == "MIT or Apache-2.0"
