import itertools

import msgspec
import pytest
import torch
from torch import nn
from torch.nn import functional
from torch.utils.data import default_collate

from pipelines.features.clips.clip_dataset import ClipDataset, ViewDataset
from pipelines.models.weights import load_classifier, load_stored_model
from pipelines.papers.pretraining import pretrain_instance_recognition
from pipelines.papers.pretraining.memory_bank import MemoryBank
from pipelines.papers.pretraining.pretrain_instance_recognition import (
    LOSSES,
    InstanceRecognition,
    draw_negatives,
)
from pipelines.papers.training.history_store import read_history
from pipelines.settings.clips import ClipConfig
from pipelines.settings.pretraining import InstanceRecognitionOptions
from pipelines.video.frame_store import FrameStore
from tests.tiny_dataset import CLIPS, TRAIN

OPTIONS = {"embedding_dim": 8, "num_negatives": 3}
COLOUR = {
    "brightness": 0.4,
    "contrast": 0.4,
    "saturation": 0.4,
    "hue": 0.4,
    "probability": 1.0,
    "grey_probability": 0.2,
    "grey_first": True,
}


@pytest.fixture
def train(pretrain):
    def run(name="a", options=(), **changes):
        chosen = OPTIONS | dict(options)
        return pretrain(pretrain_instance_recognition, chosen, name, **({"dropout": 0.0} | changes))

    return run


@pytest.mark.slow
@pytest.mark.parametrize(
    "options", [{}, {"form": "nce", "num_negatives": 9}, {"colour": COLOUR}], ids=str
)
def test_the_published_model_gives_embeddings(train, options, caplog):
    with caplog.at_level("INFO"):
        path = train(options=options)
    stored = load_stored_model(path, "pretrain")

    assert (stored.meta.modality, stored.meta.num_classes) == ("rgb", 8)
    assert stored.meta.notes == {"step": "4", "num_videos": "4"}
    model, _ = load_classifier(path, "pretrain")
    assert model(torch.zeros(1, 3, 4, 12, 12)).shape == (1, 8)
    history = read_history(path.with_name("history.parquet"))
    assert history["validation_score"].isna().all()
    assert "own_similarity" in caplog.text
    assert "spread" in caplog.text


@pytest.mark.slow
def test_held_out_videos_are_trained_on_too(train, monkeypatch):
    seen = []
    read = ClipDataset.__getitem__

    def recorded(self, key):
        item = read(self, key)
        seen.append((int(item["index"]), item["video_id"]))
        return item

    monkeypatch.setattr(ClipDataset, "__getitem__", recorded)
    path = train(fraction=0.5)

    assert set(seen) == set(enumerate(sorted(TRAIN)))
    assert load_stored_model(path, "pretrain").meta.notes["num_videos"] == "4"


@pytest.mark.slow
def test_a_trained_model_starts_with_its_embedding_layer_and_bank(train, tiny_dataset, monkeypatch):
    banks = []
    forward = InstanceRecognition.forward

    def recorded(self, batch):
        banks.append(self.bank.rows.clone())
        return forward(self, batch)

    monkeypatch.setattr(InstanceRecognition, "forward", recorded)
    first = train()
    still = {"name": "sgd", "learning_rate": 1e-12, "momentum": 0.0, "weight_decay": 0.0}

    second = train("b", extra={"init_from": first}, init_from="video_ir", optimizer=still)

    before, after = (load_stored_model(path, "pretrain").state for path in (first, second))
    assert torch.allclose(before["fc.weight"], after["fc.weight"], atol=1e-6)
    store = FrameStore([tiny_dataset.folder / "frames.h5"])
    config = msgspec.convert(CLIPS, ClipConfig)
    views = ViewDataset(sorted(TRAIN), store, None, config, num_clips=1)
    model, _ = load_classifier(first, "pretrain")
    with torch.inference_mode():
        outputs = torch.cat([model(views[row]["rgb"]) for row in range(4)])
    expected = torch.nn.functional.normalize(outputs, dim=1)
    assert torch.allclose(banks[4], expected, atol=1e-5)
    assert not torch.allclose(banks[0], expected, atol=0.1)


VIDEOS = tuple("abcdefgh")
BATCH = {
    "rgb": torch.randn(3, 2, 3, 2, 4, 4, generator=torch.Generator().manual_seed(0)),
    "index": torch.tensor([4, 0, 7]),
    "seed": torch.tensor([11, 12, 13]),
}


def task(form="softmax", num_negatives=5):
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(1)
        model = nn.Sequential(nn.Flatten(), nn.Linear(96, 6))
    options = InstanceRecognitionOptions(form=form, num_negatives=num_negatives)
    return InstanceRecognition(options, model, MemoryBank(VIDEOS, 6, 0.5, 0))


@pytest.mark.parametrize("form", LOSSES)
def test_the_loss_is_that_of_each_clip_and_its_own_negatives(form):
    learner = task(form)
    items = [{name: values[video] for name, values in BATCH.items()} for video in range(3)]
    items = [item | {name: int(item[name]) for name in ("index", "seed")} for item in items]
    batch = default_collate([item | draw_negatives(form, 8, 5, item) for item in items])

    found = learner(batch)

    losses, rows = [], learner.bank.rows
    for video, clip in itertools.product(range(3), range(2)):
        index = BATCH["index"][video]
        output = learner.model(BATCH["rgb"][video, clip : clip + 1])
        embedding = functional.normalize(output, dim=1)[0]
        others = [embedding @ rows[row] for row in batch["negatives"][video, clip]]
        positive = embedding @ rows[int(index)]
        losses.append(LOSSES[form](positive[None], torch.stack(others)[None], 0.07, 8))
    assert float(found["loss"].detach()) == pytest.approx(
        float(torch.stack(losses).mean().detach()), 1e-5
    )
    assert {"own_similarity", "spread"} <= set(found)
