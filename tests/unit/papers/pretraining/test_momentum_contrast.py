import pytest
import torch
from hypothesis import given, settings
from hypothesis import strategies as st
from torch.nn import functional

from pipelines.models.backbones import build_backbone, initialise_weights
from pipelines.papers.pretraining import pretrain_modist
from pipelines.papers.pretraining.momentum_contrast import (
    EMPTY,
    Embedder,
    MemoryQueue,
    update_momentum,
)
from pipelines.papers.pretraining.pretrain_modist import Pathway

WIDTH = 3
BATCHES = st.lists(st.lists(st.integers(0, 5), min_size=1, max_size=9), max_size=8)


def rows_of(videos: list[int], seed: int) -> torch.Tensor:
    generator = torch.Generator().manual_seed(seed)
    return 3 * torch.randn(len(videos), WIDTH, generator=generator)


def filled(num_rows: int, batches: list[list[int]]) -> tuple[MemoryQueue, list[tuple]]:
    """A queue and the plain list of what was put into it, oldest first."""
    queue, pushed = MemoryQueue(num_rows, WIDTH), []
    for step, videos in enumerate(batches):
        rows = rows_of(videos, step)
        queue.enqueue(rows, torch.tensor(videos))
        pushed += list(zip(videos, functional.normalize(rows, dim=1), strict=True))
    return queue, pushed


@pytest.mark.slow
@settings(max_examples=60)
@given(st.integers(1, 12), BATCHES)
def test_holds_the_last_rows_in_the_order_of_a_ring(num_rows, batches):
    queue, pushed = filled(num_rows, batches)

    assert int(queue.next_row) == len(pushed) % num_rows
    assert int((queue.video_index != EMPTY).sum()) == min(num_rows, len(pushed))
    for number, (video, row) in list(enumerate(pushed))[-num_rows:]:
        torch.testing.assert_close(queue.rows[number % num_rows], row)
        assert int(queue.video_index[number % num_rows]) == video


@pytest.mark.slow
@settings(max_examples=60)
@given(st.integers(1, 12), BATCHES, st.lists(st.integers(0, 5), min_size=1, max_size=4))
def test_neither_empty_rows_nor_the_own_video_ever_enter(num_rows, batches, asking):
    queue, pushed = filled(num_rows, batches)

    allowed = ~queue.is_excluded(torch.tensor(asking))

    stored = [video for video, _ in pushed[-num_rows:]]
    for query, video in enumerate(asking):
        found = sorted(queue.video_index[allowed[query]].tolist())
        assert found == sorted(other for other in stored if other != video)


def test_half_precision_rows_get_unit_length():
    queue = MemoryQueue(4, WIDTH)

    queue.enqueue(rows_of([0, 1], 0).bfloat16(), torch.tensor([0, 1]))

    assert queue.rows.dtype == torch.float32
    torch.testing.assert_close(queue.rows[:2].norm(dim=1), torch.ones(2))


CLIPS = torch.randn(3, 1, 4, 12, 12, generator=torch.Generator().manual_seed(0))


def tiny_embedder(seed: int = 0, columns: int = 6) -> Embedder:
    backbone = build_backbone("r2plus1d-tiny", 1)
    initialise_weights(backbone, torch.Generator().manual_seed(seed))
    return Embedder(backbone, columns, seed)


def test_embedding_is_the_scaled_mlp_of_the_pooled_features():
    network = tiny_embedder().eval()
    first, _, second = network.projection

    found = network(CLIPS)

    features = network.backbone(CLIPS)
    hidden = (features @ first.weight.T + first.bias).clamp(min=0)
    expected = hidden @ second.weight.T + second.bias
    torch.testing.assert_close(found, expected / expected.norm(dim=1, keepdim=True))
    assert (first.in_features, first.out_features, second.out_features) == (64, 64, 6)
    torch.testing.assert_close(found.norm(dim=1), torch.ones(3))


def test_embeddings_are_float32_under_autocast():
    with torch.autocast("cpu", torch.bfloat16):
        found = tiny_embedder().eval()(CLIPS)

    assert found.dtype == torch.float32
    torch.testing.assert_close(found.norm(dim=1), torch.ones(3))


def test_weights_follow_from_the_seed_and_leave_the_global_generator_alone():
    before = torch.get_rng_state()

    same = [tiny_embedder(seed).projection[0].weight for seed in (0, 0, 1)]

    assert torch.equal(torch.get_rng_state(), before)
    assert torch.equal(same[0], same[1])
    assert not torch.equal(same[0], same[2])


def test_the_move_has_the_bits_of_one_parameter_after_the_other():
    online, slow = tiny_embedder(0), tiny_embedder(1).requires_grad_(False)
    expected = [value.clone() for value in slow.parameters()]
    with torch.no_grad():
        for behind, ahead in zip(expected, online.parameters(), strict=True):
            behind.mul_(0.99).add_(ahead, alpha=1 - 0.99)

    update_momentum(slow, online, 0.99)

    assert all(map(torch.equal, slow.parameters(), expected, strict=True))


KEYS = torch.randn(8, 1, 4, 16, 16, generator=torch.Generator().manual_seed(0))
ORDER = torch.tensor([5, 2, 7, 0, 1, 6, 4, 3])


def pathway_in_groups(group_size: int) -> Pathway:
    embedder = tiny_embedder()
    embedder.normalise_in_groups(group_size)
    return Pathway(embedder, 4).train()


@pytest.mark.parametrize("part_size", [4, 8])
def test_a_shuffled_clip_shares_statistics_with_its_group_and_comes_back_in_place(part_size):
    found = pathway_in_groups(4).keys(KEYS, ORDER, part_size)

    for group in ORDER.split(4):
        torch.testing.assert_close(found[group], tiny_embedder().train()(KEYS[group]))


@pytest.mark.parametrize("rank", [0, 1])
def test_two_processes_give_the_rows_of_one_with_as_many_groups(monkeypatch, rank):
    expected, own = pathway_in_groups(2).keys(KEYS, ORDER, 8), slice(4 * rank, 4 * rank + 4)

    def gather_rows(rows):
        """Add the other process's clips, or its shuffled embeddings."""
        everything = (KEYS if rows.ndim == KEYS.ndim else expected[ORDER]).clone()
        everything[own] = rows
        return everything

    monkeypatch.setattr(pretrain_modist, "gather_rows", gather_rows)
    monkeypatch.setattr(pretrain_modist, "local_slice", lambda count: own)

    torch.testing.assert_close(pathway_in_groups(2).keys(KEYS[own], ORDER, 4), expected[own])
