import pytest
import torch
from torch.nn import functional

from pipelines.models.heads import build_classifier
from pipelines.models.weights import load_classifier, load_stored_model
from pipelines.papers.pretraining import pretrain_clip_order
from pipelines.papers.pretraining.pretrain_clip_order import ClipOrder
from pipelines.papers.training.history_store import read_history


@pytest.fixture
def train(pretrain):
    def run(name="a", options=None, **changes):
        return pretrain(pretrain_clip_order, options or {"gap": 1}, name, **changes)

    return run


@pytest.mark.slow
def test_the_published_model_is_a_backbone_without_a_head(train):
    path = train()
    stored = load_stored_model(path, "pretrain")

    assert (stored.meta.modality, stored.meta.num_classes) == ("rgb", 0)
    assert stored.meta.notes == {"step": "4", "num_videos": "4"}
    assert all(key.startswith("backbone.") for key in stored.state)
    model, _ = load_classifier(path, "pretrain")
    assert model(torch.zeros(1, 3, 4, 12, 12)).shape == (1, 64)
    history = read_history(path.with_name("history.parquet"))
    assert {"loss", "top1", "step"} <= set(history.columns)


@pytest.mark.slow
def test_held_out_videos_score_the_same_orders_every_time(train):
    path = train(fraction=0.5, checkpoint="best")
    scores = read_history(path.with_name("history.parquet"))["validation_score"]

    assert set(scores * 2) <= {0.0, 1.0, 2.0}
    assert (
        float(load_stored_model(path, "pretrain").meta.notes["best_validation_score"])
        == scores.max()
    )


def make_task(seed=0):
    return ClipOrder(build_classifier("r2plus1d-tiny", 3, 0, 0.0, seed), 3, seed).eval()


def make_batch():
    clips = torch.randn(2, 3, 3, 4, 16, 16, generator=torch.Generator().manual_seed(0))
    return {"rgb": clips, "seed": torch.tensor([3, 11]), "video_id": ["a", "b"]}


def test_loss_is_that_of_clips_in_the_drawn_order():
    task, batch = make_task(), make_batch()
    orders = torch.tensor([3, 5])  # 3 and 11 modulo 3!
    rows = []
    for clips, order in zip(batch["rgb"], ([1, 2, 0], [2, 1, 0]), strict=True):
        rows.append(task.model.features(clips[order]))
    logits = task.head(torch.stack(rows))

    found = task(batch)

    torch.testing.assert_close(found["loss"], functional.cross_entropy(logits, orders))
    right = (logits.argmax(-1) == orders).float()
    torch.testing.assert_close(found["top1"], right.mean())
    torch.testing.assert_close(task.score(batch), right)


def test_the_heads_weights_follow_from_the_seed_alone():
    torch.manual_seed(5)
    first = make_task(1).head.state_dict()
    torch.manual_seed(6)
    before = torch.get_rng_state()
    second = make_task(1).head.state_dict()

    assert all(torch.equal(first[key], second[key]) for key in first)
    assert torch.equal(torch.get_rng_state(), before)
    assert not torch.equal(first["pair.weight"], make_task(2).head.state_dict()["pair.weight"])
