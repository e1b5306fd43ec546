from functools import partial

import pytest
import torch

from pipelines.features.clustering.assign_pseudolabels import PseudoLabels
from pipelines.models.heads import build_classifier
from pipelines.models.weights import load_stored_model
from pipelines.papers.training import self_train
from pipelines.papers.training.history_store import read_history
from pipelines.papers.training.self_train import NeighbourClassification, labels_with_neighbours
from pipelines.papers.training.tasks import NO_LABEL
from tests.commands import run_command


@pytest.fixture
def train(tiny_dataset, tmp_path):
    def run(pseudolabels=tiny_dataset.pseudolabels, name="a", neighbour_labels=False, **changes):
        changes["neighbour_labels"] = neighbour_labels
        run_command(
            self_train,
            **tiny_dataset.training(tmp_path / name, **changes),
            **tiny_dataset.stores("rgb"),
            pseudolabels=pseudolabels,
        )
        return tmp_path / name / "model.pt"

    return run


def test_rgb_learns_clusters_and_no_class(train):
    stored = load_stored_model(train(), "rule")

    assert (stored.meta.modality, stored.meta.num_classes) == ("rgb", 3)
    assert stored.meta.classes == ()
    assert stored.meta.notes == {"step": "4", "num_videos": "4"}
    assert stored.state["fc.weight"].shape[0] == 3


def test_every_clip_is_looked_up_where_it_lies(train, monkeypatch):
    asked, original = [], PseudoLabels.lookup

    def lookup(self, video_id, first_frame, last_frame):
        label = original(self, video_id, first_frame, last_frame)
        if last_frame:  # The digest of the training data has each video's first label.
            asked.append((video_id, first_frame, last_frame, label))
        return label

    monkeypatch.setattr(PseudoLabels, "lookup", lookup)
    train()

    # 4 steps of 2 videos with 2 clips of 4 frames. The second unit, label 2, begins at frame 4.
    assert len(asked) == 16
    assert {last - first for _, first, last, _ in asked} == {3}
    assert {label for _, first, _, label in asked if first > 2} == {2}


@pytest.mark.slow
def test_neighbours_add_two_heads_that_are_not_published(train):
    alone, beside = train(), train(name="b", neighbour_labels=True, fraction=0.5, checkpoint="best")

    first, second = load_stored_model(alone, "rule"), load_stored_model(beside, "rule")
    assert first.state.keys() == second.state.keys()
    assert second.state["fc.weight"].shape == (3, 64)
    losses = [read_history(path.with_name("history.parquet"))["loss"] for path in (alone, beside)]
    assert losses[0].tolist() != losses[1].tolist()
    assert 0 <= float(second.meta.notes["best_validation_score"]) <= 1


@pytest.mark.slow
def test_the_order_of_clips_counts_below_lambda_1(train):
    history = read_history(train(class_weight=0.5, clip_gap=0).with_name("history.parquet"))
    alone = read_history(train(name="b").with_name("history.parquet"))

    assert "order_top1" in history.columns
    assert "order_top1" not in alone.columns
    assert history["loss"].tolist() != alone["loss"].tolist()


def make_task(seed=1):
    return NeighbourClassification(build_classifier("r2plus1d-tiny", 3, 4, 0.0, seed), 4, seed)


def make_batch():
    clips = torch.randn(2, 2, 3, 4, 12, 12, generator=torch.Generator().manual_seed(0))
    labels = torch.tensor([[[NO_LABEL, 0, 1], [0, 1, 3]], [[2, 3, NO_LABEL], [1, 1, 1]]])
    return {"rgb": clips, "label": labels}


def number(video_id, first, last):
    """A label that says which span was asked for."""
    return 100 * first + last


@pytest.mark.parametrize(
    ("first", "last", "expected"),
    [
        (4, 7, (3, 407, 811)),  # frames 0..3, 4..7 and 8..11
        (3, 6, (NO_LABEL, 306, 710)),  # the clip before would begin at -1
        (8, 11, (407, 811, NO_LABEL)),  # the clip after would end at 15 of 0..14
        (0, 14, (NO_LABEL, 14, NO_LABEL)),  # the whole video
    ],
)
def test_neighbours_lie_beside_the_clip_and_inside_the_video(first, last, expected):
    label = partial(labels_with_neighbours, number, {"v": 15})

    assert label("v", first, last) == expected


def test_the_loss_is_the_sum_of_existing_predictions_over_the_clips():
    task, batch = make_task().eval(), make_batch()
    terms, right = [], []
    for clips, labels in zip(batch["rgb"], batch["label"].tolist(), strict=True):
        for clip, wanted in zip(clips, labels, strict=True):
            feature = task.model.features(clip[None])[0]
            for head, label in zip((task.previous, task.model.fc, task.next), wanted, strict=True):
                if label != NO_LABEL:
                    terms.append(-torch.log_softmax(head(feature), 0)[label].item())
            right.append(float(task.model.fc(feature).argmax() == wanted[1]))

    found = task(batch)

    assert len(terms) == 10
    assert found["loss"].item() == pytest.approx(sum(terms) / 4, rel=1e-5)
    assert found["top1"].item() == pytest.approx(sum(right) / 4)
    assert task.score(batch).flatten().tolist() == right


def test_the_heads_follow_the_seed_and_leave_the_global_generator_alone():
    torch.manual_seed(5)
    before = torch.get_rng_state()
    first, second, other = make_task(1), make_task(1), make_task(2)

    assert torch.equal(first.previous.weight, second.previous.weight)
    assert not torch.equal(first.previous.weight, other.previous.weight)
    assert torch.equal(torch.get_rng_state(), before)
