import itertools

import pytest
import torch
from torch.nn import functional

from pipelines.io.command import filled
from pipelines.models.backbones import NUM_CHANNELS
from pipelines.models.heads import build_classifier
from pipelines.models.weights import load_stored_model
from pipelines.papers.training import train_teacher, trainer
from pipelines.papers.training.history_store import read_history
from pipelines.papers.training.tasks import ClassAndOrder
from tests.commands import run_command
from tests.tiny_dataset import CLASSES, RECIPE, SPLIT


@pytest.fixture
def train(tiny_dataset, tmp_path):
    def run(name="a", modality="flow", split=SPLIT, init_from=None, **changes):
        changes = {"class_weight": 1.0, "clip_gap": 1} | changes
        run_command(
            train_teacher,
            **tiny_dataset.training(tmp_path / name, **changes),
            **tiny_dataset.stores(modality),
            manifest=tiny_dataset.manifest,
            split=split,
            modality=modality,
            init_from=init_from,
        )
        return tmp_path / name / "model.pt"

    return run


@pytest.mark.slow
@pytest.mark.parametrize("modality", ["flow", "rgb"])
def test_a_classifier_of_the_splits_classes_is_trained(train, modality):
    model = train(modality=modality)

    stored = load_stored_model(model, "rule")
    assert (stored.meta.modality, stored.meta.classes) == (modality, CLASSES)
    assert (stored.meta.num_classes, stored.meta.dropout) == (2, 0.2)
    assert stored.meta.notes == {"step": "4", "num_videos": "4"}
    assert stored.state["backbone.stem.0.weight"].shape[1] == NUM_CHANNELS[modality]
    history = read_history(model.with_name("history.parquet"))
    assert history["step"].tolist() == [2, 4]
    assert history["loss"].between(0.01, 5).all()


@pytest.mark.slow
def test_equal_runs_give_equal_bytes_and_another_seed_another_model(train):
    first, second = train("a"), train("b")
    other = load_stored_model(train("c", seed=1), "rule").state

    assert first.read_bytes() == second.read_bytes()
    assert not torch.equal(load_stored_model(first, "rule").state["fc.weight"], other["fc.weight"])


@pytest.mark.slow
def test_motion_is_learned(train):
    # Left and right differ in the sign of their flow alone.
    optimizer = {**RECIPE["optimizer"], "learning_rate": 0.005}
    schedule = {**RECIPE["schedule"], "length": 24, "validate_every": 4}
    model = train(optimizer=optimizer, schedule=schedule, dropout=0.0)

    losses = read_history(model.with_name("history.parquet"))["loss"].tolist()
    assert losses[-1] < 0.5 * losses[0]


def test_held_out_videos_choose_the_checkpoint(train):
    notes = load_stored_model(train(fraction=0.5, checkpoint="best"), "rule").meta.notes

    assert notes["num_videos"] == "2"
    assert 0 <= float(notes["best_validation_score"]) <= 1


@pytest.mark.slow
def test_the_order_head_is_not_stored_with_the_model(train):
    model = train(class_weight=0.5, fraction=0.5)

    assert (
        load_stored_model(model, "rule").state.keys()
        == load_stored_model(train("b"), "rule").state.keys()
    )


@pytest.mark.slow
def test_the_weights_of_a_pretraining_are_taken_over(train, tmp_path):
    still = {**RECIPE["optimizer"], "name": "sgd", "learning_rate": 1e-12, "weight_decay": 0.0}
    first = train(modality="rgb")

    second = train("b", "rgb", init_from=first, optimizer=still)

    stored, found = load_stored_model(first, "rule").state, load_stored_model(second, "rule").state
    for key in stored:
        if key.startswith("backbone.") and key.endswith("weight"):
            torch.testing.assert_close(found[key], stored[key], rtol=0, atol=1e-6)
    assert not torch.allclose(found["fc.weight"], stored["fc.weight"], atol=1e-3)


@pytest.fixture
def make(tiny_dataset, tmp_path, monkeypatch):
    def run(class_weight):
        told = tiny_dataset.training(tmp_path, class_weight=class_weight, clip_gap=1)
        stores = tiny_dataset.stores("flow")
        videos = {"manifest": tiny_dataset.manifest, "split": SPLIT, "modality": "flow"}
        args = filled(train_teacher.TrainTeacher, {**told, **stores, **videos})
        made = []
        monkeypatch.setattr(trainer, "train_and_publish", lambda _, training: made.append(training))
        train_teacher.main(args)
        return made[0]

    return run


@pytest.mark.parametrize("weight", [0.0, 0.5])
def test_with_an_order_the_clips_lie_in_a_row(make, weight):
    found = make(weight)

    assert isinstance(found.task, ClassAndOrder)
    assert found.task.class_weight == weight
    batches = list(itertools.islice(found.batches(0, 8), 8))
    starts = torch.cat([batch["first_frame"] for batch in batches])
    # Clips of 4 frames and a gap of 1; 9 of 10 frames, so the first starts at 0 or 1.
    assert set((starts[:, 1] - starts[:, 0]).tolist()) == {5}
    assert set(starts[:, 0].tolist()) == {0, 1}


BACKBONE = "r2plus1d-tiny"
LABELS = torch.tensor([[0, 1, 2], [3, 3, 0]])


def make_batch():
    clips = torch.randn(2, 3, 3, 4, 16, 16, generator=torch.Generator().manual_seed(0))
    seeds = torch.tensor([3, 11])  # orders 3 and 5 of 3!
    return {"rgb": clips, "label": LABELS, "seed": seeds, "video_id": ["a", "b"]}


def make_task(class_weight, num_classes=4, modality="rgb"):
    channels = {"rgb": 3, "flow": 2}[modality]
    model = build_classifier(BACKBONE, channels, num_classes, 0.0, seed=1)
    return ClassAndOrder(model, modality, class_weight, num_clips=3, seed=1)


def test_the_loss_is_equation_3_clip_by_clip():
    task, batch = make_task(0.25).eval(), make_batch()
    classes, orders = [], []
    for clips, labels, order in zip(batch["rgb"], LABELS, (3, 5), strict=True):
        logits = [task.model(clip[None])[0] for clip in clips]
        classes += [
            -functional.log_softmax(row, 0)[k] for row, k in zip(logits, labels, strict=True)
        ]
        shown = list(itertools.permutations(range(3)))[order]
        features = torch.stack([task.model.features(clips[place][None])[0] for place in shown])
        orders.append(-functional.log_softmax(task.head(features[None])[0], 0)[order])

    found = task(batch)

    expected = 0.25 * sum(classes) / 6 + 0.75 * sum(orders) / 2
    assert found["loss"].item() == pytest.approx(expected.item(), rel=1e-5)
    assert set(found) == {"loss", "top1", "order_top1"}


@pytest.mark.slow
def test_an_order_can_be_learned_beside_the_classes():
    def batch(size):
        """Draw noise whose red level shows a clip's position, and whose green level its class."""
        clips, labels = torch.randn(size, 3, 3, 2, 8, 8) / 2, torch.randint(2, (size, 3))
        clips[:, :, 0] += torch.tensor([-2, 0, 2]).view(3, 1, 1, 1)
        clips[:, :, 1] += 2 * labels.view(size, 3, 1, 1, 1)
        return {"rgb": clips, "label": labels, "seed": torch.randint(6, (size,))}

    torch.manual_seed(0)
    task = make_task(0.5, num_classes=2)
    optimizer = torch.optim.Adam(task.parameters(), 0.003)
    for _ in range(40):
        optimizer.zero_grad()
        task(batch(8))["loss"].backward()
        optimizer.step()

    accuracies = task.eval()(batch(60))
    assert accuracies["order_top1"] > 0.8  # Chance is 1 / 6.
    assert accuracies["top1"] > 0.8


def test_without_classes_the_score_is_that_of_orders():
    task, batch = make_task(0.0).eval(), make_batch()
    orders = list(itertools.permutations(range(3)))
    expected = []
    for clips, order in zip(batch["rgb"], (3, 5), strict=True):
        features = torch.stack([task.model.features(clips[p][None])[0] for p in orders[order]])
        expected.append(float(task.head(features[None]).argmax() == order))

    assert task.score(batch).tolist() == expected
