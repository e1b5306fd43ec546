import pytest
import torch
from hypothesis import given, settings
from hypothesis import strategies as st
from torch import nn
from torch.nn import functional

from pipelines.models.backbones import build_backbone, initialise_weights
from pipelines.papers.pretraining.momentum_contrast import (
    EMPTY,
    Embedder,
    MemoryQueue,
    follow,
    forward_in_groups,
    forward_shuffled,
)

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

    follow(slow, online, 0.99)

    assert all(map(torch.equal, slow.parameters(), expected, strict=True))


ROWS = torch.randn(8, 3, generator=torch.Generator().manual_seed(0))

EVERYTHING = slice(0, 8)


def normalised(rows: torch.Tensor) -> torch.Tensor:
    """BatchNorm in training, written out."""
    return (rows - rows.mean(0)) / (rows.var(0, unbiased=False) + 1e-5).sqrt()


def alone(rows: torch.Tensor) -> torch.Tensor:
    return rows


def test_each_group_has_statistics_of_its_own():
    found = forward_in_groups(nn.BatchNorm1d(3), ROWS, 4)

    expected = torch.cat([normalised(ROWS[i : i + 2]) for i in range(0, 8, 2)])
    torch.testing.assert_close(found, expected)
    torch.testing.assert_close(forward_in_groups(nn.BatchNorm1d(3), ROWS, 1), normalised(ROWS))


def test_a_shuffled_clip_shares_statistics_with_its_group_and_comes_back_in_place():
    order = torch.tensor([5, 2, 7, 0, 1, 6, 4, 3])

    found = forward_shuffled(nn.BatchNorm1d(3), ROWS, 2, order, EVERYTHING, alone)

    for group in (order[:4], order[4:]):
        torch.testing.assert_close(found[group], normalised(ROWS[group]))


def test_two_processes_give_the_rows_of_one_with_as_many_groups():
    order = torch.randperm(8, generator=torch.Generator().manual_seed(1))
    expected = forward_shuffled(nn.BatchNorm1d(3), ROWS, 4, order, EVERYTHING, alone)
    # What each process holds when it gathers: its clips first, its embeddings then.
    parts = [
        forward_in_groups(nn.BatchNorm1d(3), ROWS[order[own]], 2)
        for own in (slice(0, 4), slice(4, 8))
    ]

    for rank in (0, 1):
        held = iter([ROWS, torch.cat(parts)])
        found = forward_shuffled(
            nn.BatchNorm1d(3),
            ROWS[4 * rank : 4 * rank + 4],
            2,
            order,
            slice(4 * rank, 4 * rank + 4),
            lambda rows, held=held: next(held),
        )
        torch.testing.assert_close(found, expected[4 * rank : 4 * rank + 4])
