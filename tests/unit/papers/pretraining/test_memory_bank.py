import math
from types import SimpleNamespace

import msgspec
import pytest
import torch
from torch import nn
from torch.nn import functional

from pipelines.models.heads import build_classifier
from pipelines.papers.pretraining.memory_bank import BankTask, MemoryBank, embedding_model
from pipelines.settings.clips import ClipConfig
from pipelines.settings.pretraining import BankOptions
from pipelines.video.frame_store import FrameStore
from tests.tiny_dataset import CLIPS

LETTERS = ("a", "b", "c")


class Flat(nn.Module):
    """The first two pixels of a clip, as a network."""

    def __init__(self):
        super().__init__()
        self.fc = nn.Linear(2, 2, bias=False)
        nn.init.eye_(self.fc.weight)

    def forward(self, clips):
        return self.fc(clips.flatten(1)[:, :2])


def task(embed_videos=None):
    return BankTask(BankOptions(), Flat(), MemoryBank(LETTERS, 2, 0.5, 0), embed_videos)


def batch(points, index):
    """One clip per point (B, R, 2)."""
    clips = torch.tensor(points)[:, :, None, None, None, :]
    return {"rgb": clips, "index": torch.tensor(index)}


def test_embeddings_are_unit_outputs_by_clip():
    points = [[[3.0, 4.0], [0.0, 2.0]], [[-1.0, 0.0], [1.0, 1.0]]]

    found, index = task().embed(batch(points, [2, 0]))

    expected = functional.normalize(torch.tensor([[3.0, 4], [0, 2], [-1, 0], [1, 1]]), dim=1)
    assert torch.allclose(found, expected)
    assert index.tolist() == [2, 2, 0, 0]
    assert found.requires_grad


def test_the_bank_follows_all_clips_of_a_step():
    learner, expected = task(), MemoryBank(LETTERS, 2, 0.5, 0)
    points = [[[1.0, 0.0]], [[0.0, 1.0]]]

    # Accumulated gradients: two batches are one step.
    learner.embed(batch(points, [0, 1]))
    learner.embed(batch(points[:1], [1]))
    learner.after_step()

    expected.update(torch.tensor([0, 1, 1]), torch.tensor([[1.0, 0], [0, 1], [1, 0]]))
    assert torch.equal(learner.bank.rows, expected.rows)
    before = learner.bank.rows[:2].clone()
    learner.embed(batch(points[:1], [2]))
    learner.after_step()
    assert torch.equal(learner.bank.rows[:2], before)


def test_health_of_orthogonal_and_of_equal_embeddings():
    learner, index = task(), torch.tensor([0, 1])
    learner.bank.rows[:2] = torch.tensor([[1.0, 0.0], [0.6, 0.8]])

    orthogonal = learner.health(torch.eye(2), index)
    equal = learner.health(torch.tensor([[1.0, 0.0], [1.0, 0.0]]), index)

    assert orthogonal["own_similarity"].item() == pytest.approx(0.9)
    assert orthogonal["spread"].item() == pytest.approx(0.5)
    assert equal["spread"].item() == pytest.approx(0.0)


def test_the_bank_is_filled_before_the_first_step_only():
    calls = []

    def embed(model):
        calls.append(model)
        return torch.tensor([[1.0, 0.0], [0.0, 2.0], [0.0, -1.0]])

    learner = task(embed)
    for step in range(3):
        learner.before_step(step)

    assert calls == [learner.model]
    assert learner.bank.rows.tolist() == [[1.0, 0.0], [0.0, 1.0], [0.0, -1.0]]


NAMES = ("a/1", "a/2", "b/1", "b/2", "b/3")


def bank(momentum=0.5, seed=0, videos=NAMES, num_entries=4):
    return MemoryBank(videos, num_entries, momentum, seed)


def unit(count, size, seed):
    generator = torch.Generator().manual_seed(seed)
    return functional.normalize(torch.randn(count, size, generator=generator), dim=1)


def is_unit(rows):
    return bool(((rows.norm(dim=1) - 1).abs() < 1e-5).all())


def test_rows_are_random_unit_vectors_of_the_seed():
    first, again, other = bank(), bank(), bank(seed=1)

    assert first.rows.shape == (5, 4)
    assert is_unit(first.rows)
    assert torch.equal(first.rows, again.rows)
    assert not torch.equal(first.rows, other.rows)
    many = bank(videos=tuple(map(str, range(100, 999)))).rows
    assert many.mean(dim=0).abs().max() < 0.1


def test_hand_computed_update():
    # (1, 0) and (0, 1) with m = 1/2 point to (1, 1); with m = 3/4 to (3, 1).
    for momentum, expected in ((0.5, [1.0, 1.0]), (0.75, [3.0, 1.0])):
        memory = bank(momentum, videos=("x", "y"), num_entries=2)
        memory.fill(torch.tensor([[1.0, 0.0], [0.0, -2.0]]))

        memory.update(torch.tensor([0]), torch.tensor([[0.0, 1.0]]))

        direction = functional.normalize(torch.tensor(expected), dim=0)
        assert torch.allclose(memory.rows[0], direction)
        assert torch.equal(memory.rows[1], torch.tensor([0.0, -1.0]))


def test_a_row_without_a_new_direction_stays():
    memory = bank(momentum=0.5)
    before = memory.rows.clone()

    memory.update(torch.tensor([2]), -before[2:3])

    assert torch.equal(memory.rows, before)


def test_a_video_with_several_clips_takes_their_mean_in_any_order():
    index, embeddings = torch.tensor([3, 1, 3]), unit(3, 4, 0)
    found, swapped, single = bank(), bank(), bank()

    found.update(index, embeddings)
    swapped.update(index.flip(0), embeddings.flip(0))
    single.update(torch.tensor([3]), (embeddings[0] + embeddings[2])[None] / 2)

    assert torch.equal(found.rows, swapped.rows)
    assert torch.allclose(found.rows[3], single.rows[3])


@pytest.fixture
def context(tiny_dataset):
    def make(init_from=None):
        return SimpleNamespace(
            backbone="r2plus1d-tiny",
            recipe=SimpleNamespace(dropout=0.0),
            clips=msgspec.convert(CLIPS, ClipConfig),
            source=SimpleNamespace(frames=FrameStore([tiny_dataset.folder / "frames.h5"])),
            seed=0,
            device=torch.device("cpu"),
            init_from=init_from,
        )

    return make


def test_an_embedding_layer_that_fits_is_taken_over(context):
    trained = build_classifier("r2plus1d-tiny", 3, 8, 0.0, seed=5)

    found = embedding_model(context(trained), 8)

    wanted = trained.state_dict()
    assert all(torch.equal(value, wanted[key]) for key, value in found.state_dict().items())


def test_a_new_embedding_layer_is_as_large_as_the_authors(context):
    # Xavier uniform, the biases zero.
    layer = embedding_model(context(), 128).fc

    bound = math.sqrt(6 / (layer.in_features + 128))
    assert 0.95 * bound < layer.weight.abs().max() <= bound
    assert layer.weight.std().item() == pytest.approx(bound / math.sqrt(3), rel=0.03)
    assert not layer.bias.any()
