import functools
import math

import numpy as np
import pytest
import torch
from torch.nn import functional

from pipelines.papers.pretraining.momentum_contrast import (
    Embeddings,
    info_nce,
    modist_terms,
    spread,
)
from pipelines.papers.pretraining.pretrain_instance_recognition import (
    IMAGENET_NORMALISER,
    draw_negatives,
    nce_loss,
    softmax_loss,
)
from pipelines.papers.pretraining.pretrain_local_aggregation import (
    background_neighbours,
    close_neighbours,
    local_aggregation_loss,
)

ALL = ("visual", "motion", "distillation")
NAMES = ["visual", "motion", "visual_to_motion", "motion_to_visual"]


def unit(seed: int, *shape: int) -> torch.Tensor:
    drawn = torch.randn(*shape, generator=torch.Generator().manual_seed(seed), dtype=torch.float64)
    return functional.normalize(drawn, dim=-1)


def some_embeddings(seed: int, batch: int = 4, memory: int = 9, width: int = 5) -> Embeddings:
    mask = torch.rand(batch, memory, generator=torch.Generator().manual_seed(seed)) < 0.3
    return Embeddings(
        unit(seed, batch, width), unit(seed + 1, batch, width), unit(seed + 2, memory, width), mask
    )


def equation_1(query, key, negatives, is_excluded, temperature):
    """Equation 1 as printed, query by query and negative by negative."""
    total = 0.0
    for b in range(len(query)):
        positive = math.exp(
            sum(float(q * k) for q, k in zip(query[b], key[b], strict=True)) / temperature
        )
        others = 0.0
        for n in range(len(negatives)):
            if not is_excluded[b, n]:
                product = sum(float(q * x) for q, x in zip(query[b], negatives[n], strict=True))
                others += math.exp(product / temperature)
        total += -math.log(positive / (positive + others))
    return total / len(query)


@pytest.mark.parametrize(("batch", "memory"), [(4, 9), (1, 1), (3, 0), (1, 20)])
@pytest.mark.parametrize("temperature", [0.1, 1.0])
def test_equals_the_loop_over_queries_and_negatives(batch, memory, temperature):
    found = some_embeddings(3, batch, memory)

    expected = equation_1(*found, temperature)

    assert float(info_nce(Embeddings(*found), temperature)) == pytest.approx(expected, abs=1e-12)


def test_without_negatives_there_is_neither_cost_nor_gradient():
    query, key, negatives, _ = some_embeddings(1)
    query = query.clone().requires_grad_()

    loss = info_nce(Embeddings(query, key, negatives, torch.ones(4, 9, dtype=torch.bool)), 0.1)
    loss.backward()

    assert float(loss.detach()) == 0
    assert query.grad.abs().max() == 0


def test_gradient_reaches_the_queries_alone():
    parts = [t.clone().requires_grad_() for t in some_embeddings(2)[:3]]
    mask = some_embeddings(2).is_excluded

    info_nce(Embeddings(*parts, mask), 0.1).backward()

    assert parts[0].grad.abs().max() > 0
    assert parts[1].grad is None
    assert parts[2].grad is None
    assert torch.autograd.gradcheck(
        lambda q: info_nce(Embeddings(q, *parts[1:], mask), 0.5), [parts[0]]
    )


def test_half_precision_is_widened_first():
    rounded = [t.bfloat16() for t in some_embeddings(4)[:3]]
    mask = some_embeddings(4).is_excluded

    loss = info_nce(Embeddings(*rounded, mask), 0.1)

    assert loss.dtype == torch.float32
    assert float(loss) == pytest.approx(equation_1(*rounded_exactly(rounded), mask, 0.1), rel=1e-5)


def rounded_exactly(tensors):
    return [t.double() for t in tensors]


@pytest.mark.parametrize("negatives", ["query_modality", "key_modality"])
def test_modist_is_the_sum_of_four_terms_written_out(negatives):
    visual, motion = some_embeddings(0), some_embeddings(10, memory=6)
    v_q, v_k, v_n, v_x = visual
    m_q, m_k, m_n, m_x = motion
    own = negatives == "query_modality"

    terms = modist_terms(visual, motion, 0.1, ALL, negatives)

    assert list(terms) == NAMES
    expected = {
        "visual": equation_1(v_q, v_k, v_n, v_x, 0.1),
        "motion": equation_1(m_q, m_k, m_n, m_x, 0.1),
        # Equation 2: the negatives are of the query's modality, not of the key's.
        "visual_to_motion": equation_1(v_q, m_k, *((v_n, v_x) if own else (m_n, m_x)), 0.1),
        "motion_to_visual": equation_1(m_q, v_k, *((m_n, m_x) if own else (v_n, v_x)), 0.1),
    }
    assert {name: float(value) for name, value in terms.items()} == pytest.approx(expected)


@pytest.mark.parametrize(
    ("terms", "names"),
    [
        (["visual"], NAMES[:1]),
        (["visual", "distillation"], [NAMES[0], *NAMES[2:]]),
        (["motion"], NAMES[1:2]),
        (["distillation"], NAMES[2:]),
    ],
)
def test_terms_can_be_switched_off_without_moving_the_others(terms, names):
    pair = some_embeddings(0), some_embeddings(10)
    whole = modist_terms(*pair, 0.1, ALL, "query_modality")

    some = modist_terms(*pair, 0.1, terms, "query_modality")

    assert some == {name: whole[name] for name in names}


def test_the_visual_term_needs_no_motion():
    visual = some_embeddings(0)

    alone = modist_terms(visual, None, 0.1, ["visual"], "query_modality")

    assert list(alone) == ["visual"]
    with pytest.raises(ValueError, match="need motion"):
        modist_terms(visual, None, 0.1, ALL, "query_modality")


def test_spread_is_0_for_one_direction_and_near_1_for_all():
    assert float(spread(unit(0, 1, 6).expand(5, -1))) == pytest.approx(0, abs=1e-7)
    assert float(spread(unit(0, 4000, 16))) == pytest.approx(1, abs=0.02)
    # Columns of plus and minus one in half of the rows: deviations 1, 0; root of 2.
    assert float(spread(torch.tensor([[1.0, 0.0], [-1.0, 0.0]]))) == pytest.approx(2**0.5 / 2)


TAU = 0.07


def unit_rows(count, size, seed):
    generator = torch.Generator().manual_seed(seed)
    rows = torch.randn(count, size, generator=generator, dtype=torch.float64)
    return rows / rows.norm(dim=1, keepdim=True)


def equation_2(embeddings, own, bank, temperature):
    """Equation 2 as printed, its negative logarithm averaged over the batch."""
    total = 0.0
    for clip, row in zip(embeddings, own, strict=True):
        scores = [math.exp(float(clip @ other) / temperature) for other in bank]
        total -= math.log(scores[row] / sum(scores))
    return total / len(embeddings)


def official_nce(positive, negative, temperature, num_videos, normaliser):
    """The official code's loss, one clip and one noise row after the other."""
    noise = negative.shape[1] / num_videos
    total = 0.0
    for own, others in zip(positive.tolist(), negative.tolist(), strict=True):
        probability = math.exp(own / temperature) / normaliser
        total -= math.log(probability / (probability + noise + 1e-7))
        for other in others:
            probability = math.exp(other / temperature) / normaliser
            total -= math.log(noise / (probability + noise + 1e-7))
    return total / len(positive)


def test_softmax_over_all_other_videos_is_equation_2():
    bank, embeddings, own = unit_rows(9, 5, 0), unit_rows(4, 5, 1), [3, 0, 8, 3]
    others = torch.tensor([[row for row in range(9) if row != index] for index in own])
    similarity = embeddings @ bank.T

    loss = softmax_loss(similarity[torch.arange(4), own], similarity.gather(1, others), TAU, 9)

    assert float(loss) == pytest.approx(equation_2(embeddings, own, bank, TAU))


@pytest.mark.parametrize("normaliser", [IMAGENET_NORMALISER, 50.0])
def test_nce_equals_the_loop(normaliser):
    generator = torch.Generator().manual_seed(2)
    positive = 2 * torch.rand(3, generator=generator, dtype=torch.float64) - 1
    negative = 2 * torch.rand(3, 6, generator=generator, dtype=torch.float64) - 1

    loss = nce_loss(positive, negative, TAU, 20, normaliser)

    assert float(loss) == pytest.approx(official_nce(positive, negative, TAU, 20, normaliser))


def test_nce_stays_finite_in_float32_at_both_ends():
    extremes = torch.tensor([-1.0, 1.0], requires_grad=True)

    loss = nce_loss(extremes, extremes.detach()[None].expand(2, 2), TAU, 240000)
    loss.backward()

    assert torch.isfinite(loss)
    assert torch.isfinite(extremes.grad).all()


def negatives_of(form, seed, index, num_videos, num_negatives, num_clips=1):
    item = {"rgb": torch.zeros(num_clips), "seed": seed, "index": index}
    return draw_negatives(form, num_videos, num_negatives, item)["negatives"]


@pytest.mark.parametrize(("num_videos", "num_negatives"), [(2, 1), (9, 8), (12000, 50)])
def test_negatives_are_distinct_and_never_the_own_video(num_videos, num_negatives):
    rng = np.random.default_rng(num_videos)
    seeds = rng.integers(2**63, size=40)
    index = rng.integers(num_videos, size=40)

    samples = zip(seeds.tolist(), index.tolist(), strict=True)
    found = torch.cat([negatives_of("softmax", *one, num_videos, num_negatives) for one in samples])

    assert found.shape == (40, num_negatives)
    for row, own in zip(found.tolist(), index.tolist(), strict=True):
        assert len(set(row)) == num_negatives
        assert own not in row
        assert min(row) >= 0
        assert max(row) < num_videos


@pytest.mark.parametrize("form", ["softmax", "nce"])
def test_negatives_depend_on_their_own_sample_alone(form):
    draw = functools.partial(negatives_of, form, num_videos=30, num_negatives=8)

    rows = torch.cat([draw(5, 1), draw(6, 1), draw(2**63 - 1, 3), draw(5, 0)])

    assert torch.equal(draw(5, 1, num_clips=2), rows[:2])
    assert len({tuple(row) for row in rows.tolist()}) == 4


def loss_of(embeddings, bank, clusters, index, num_neighbours, temperature=TAU):
    similarity = embeddings @ bank.T
    neighbours = background_neighbours(similarity, num_neighbours)
    close = close_neighbours(clusters, index, neighbours)
    return local_aggregation_loss(similarity.gather(1, neighbours), close, temperature)


def double_loop(embeddings, bank, clusters, index, num_neighbours, temperature=TAU):
    """Equations 2 to 4 as printed, with the sum over all videos left in."""
    total = 0.0
    for clip, own in zip(embeddings, index.tolist(), strict=True):
        everything = sum(math.exp(float(clip @ row) / temperature) for row in bank)
        order = sorted(range(len(bank)), key=lambda n: float((clip - bank[n]).norm()))
        near = near_and_close = 0.0
        for video in order[:num_neighbours]:
            probability = math.exp(float(clip @ bank[video]) / temperature) / everything
            near += probability
            if any(labels[video] == labels[own] for labels in clusters.tolist()):
                near_and_close += probability
        total -= math.log(near_and_close / near + 1e-7)
    return total / len(embeddings)


@pytest.mark.parametrize(
    ("num_videos", "num_neighbours", "num_clusters", "num_clusterings"),
    [(12, 5, 3, 2), (12, 12, 4, 1), (20, 1, 2, 3), (30, 10, 8, 3)],
)
def test_equals_the_double_loop(num_videos, num_neighbours, num_clusters, num_clusterings):
    generator = torch.Generator().manual_seed(num_videos)
    shape = (num_clusterings, num_videos)
    clusters = torch.randint(num_clusters, shape, generator=generator)
    index = torch.randint(num_videos, (6,), generator=generator)
    embeddings, bank = unit_rows(6, 8, 0), unit_rows(num_videos, 8, 1)

    loss = loss_of(embeddings, bank, clusters, index, num_neighbours)

    expected = double_loop(embeddings, bank, clusters, index, num_neighbours)
    assert float(loss) == pytest.approx(expected)


def test_a_shared_cluster_in_one_clustering_is_enough():
    clusters = torch.tensor([[0, 0, 1, 1], [0, 1, 0, 2]])
    neighbours = torch.tensor([[3, 2, 1, 0], [0, 1, 2, 3]])

    found = close_neighbours(clusters, torch.tensor([0, 3]), neighbours)

    assert found.tolist() == [[False, True, True, True], [False, False, True, True]]


def test_no_close_neighbour_costs_a_constant_without_gradient():
    similarity = torch.tensor([[0.9, 0.1]], requires_grad=True)

    loss = local_aggregation_loss(similarity, torch.zeros(1, 2, dtype=torch.bool), TAU)
    loss.backward()

    assert float(loss.detach()) == pytest.approx(-math.log(1e-7))
    assert similarity.grad.abs().max() == 0
