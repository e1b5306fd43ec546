import itertools
import math

import pytest
import torch

from pipelines.papers.training.tasks import (
    NO_LABEL,
    multi_clip_loss,
    neighbour_loss,
    orders_of,
    shuffled,
)


def equation_1(logits, labels):
    """Equation 1 as printed: a sum over videos of sums over clips."""
    num_videos, num_clips, num_classes = logits.shape
    total = 0.0
    for video in range(num_videos):
        for clip in range(num_clips):
            scores = [float(logits[video, clip, k]) for k in range(num_classes)]
            log_sum = math.log(sum(math.exp(score) for score in scores))
            total += (log_sum - scores[int(labels[video, clip])]) / num_clips
    return total / num_videos


@pytest.mark.parametrize("shape", [(4, 3, 7), (1, 1, 2), (5, 1, 3), (1, 6, 4)])
def test_equals_the_loop_over_videos_and_clips(shape):
    generator = torch.Generator().manual_seed(0)
    logits = torch.randn(shape, generator=generator, dtype=torch.float64)
    labels = torch.randint(shape[2], shape[:2], generator=generator)

    assert float(multi_clip_loss(logits, labels)) == pytest.approx(equation_1(logits, labels))


def by_hand(logits, labels):
    """Sum over existing predictions of -log softmax, over the number of clips, in plain Python."""
    terms = []
    for video, video_labels in zip(logits.tolist(), labels.tolist(), strict=True):
        for clip, clip_labels in zip(video, video_labels, strict=True):
            for row, label in zip(clip, clip_labels, strict=True):
                if label != NO_LABEL:
                    total = sum(math.exp(value) for value in row)
                    terms.append(math.log(total) - row[label])
    return sum(terms) / labels[:, :, 0].numel()


def test_equals_the_sum_of_what_exists_over_the_clips():
    logits = torch.randn(2, 3, 3, 5, generator=torch.Generator().manual_seed(0))
    labels = torch.tensor(
        [
            [[NO_LABEL, 0, 1], [0, 1, 4], [1, 4, NO_LABEL]],
            [[NO_LABEL, 2, NO_LABEL], [3, 3, 3], [0, 2, 1]],
        ]
    )

    found = neighbour_loss(logits, labels)

    assert found.item() == pytest.approx(by_hand(logits, labels), rel=1e-6)


def test_parts_of_a_batch_average_to_the_whole():
    logits = torch.randn(4, 2, 3, 5, generator=torch.Generator().manual_seed(1))
    labels = torch.randint(0, 5, (4, 2, 3), generator=torch.Generator().manual_seed(2))
    labels[0, :, 0] = labels[2, 1, 2] = NO_LABEL

    parts = [neighbour_loss(logits[part], labels[part]) for part in (slice(1), slice(1, 4))]

    whole = neighbour_loss(logits, labels)
    assert (parts[0] + 3 * parts[1]).item() / 4 == pytest.approx(whole.item(), rel=1e-6)


def test_orders_of_three_clips_are_lexicographic():
    expected = [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]]

    assert shuffled(torch.arange(3).expand(6, 3), torch.arange(6)).tolist() == expected


def test_clips_are_shown_as_the_order_says():
    clips = torch.arange(4)[None, :, None].expand(24, 4, 1) + 10 * torch.arange(24)[:, None, None]

    shown = shuffled(clips, torch.arange(24))

    for number, order in enumerate(itertools.permutations(range(4))):
        assert shown[number, :, 0].tolist() == [10 * number + clip for clip in order]


def test_orders_follow_from_seeds_and_are_uniform():
    seeds = torch.randint(0, 2**62, (6000,), generator=torch.Generator().manual_seed(0))

    orders = orders_of(seeds, 3)

    assert torch.equal(orders, orders_of(seeds, 3))
    counts = torch.bincount(orders, minlength=6)
    # 1000 expected, deviation 29: five deviations.
    assert len(counts) == 6
    assert (counts - 1000).abs().max() < 145
