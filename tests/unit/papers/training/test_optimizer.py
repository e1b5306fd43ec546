import math

import pytest
import torch
from hypothesis import given
from hypothesis import strategies as st
from torch import nn

from pipelines.models.stages import Backbone
from pipelines.papers.training.optimizer import (
    build_optimizer,
    in_steps,
    learning_rate,
    plateau_drops,
    shares_by_depth,
)
from pipelines.settings.training import OptimizerConfig, ScheduleConfig


def step(optimizer, parameter, gradient):
    parameter.grad = torch.full_like(parameter, gradient)
    optimizer.step()


def test_dampening_weighs_new_gradients_in_the_momentum():
    weight = nn.Parameter(torch.tensor([2.0]))
    config = OptimizerConfig("sgd", 0.1, 0.9, 0.0, dampening=0.75)
    optimizer = build_optimizer([weight], config)

    step(optimizer, weight, 4.0)
    # The first velocity is the whole gradient, 4; the next 0.9 * 4 + 0.25 * 4.
    assert weight.item() == pytest.approx(2 - 0.1 * 4)
    step(optimizer, weight, 4.0)
    assert weight.item() == pytest.approx(1.6 - 0.1 * 4.6)


@pytest.mark.parametrize("name", ["sgd", "adam", "adamw"])
@pytest.mark.parametrize("is_decayed", [True, False])
def test_weight_decay_may_leave_norms_and_biases_alone(name, is_decayed):
    model = nn.Sequential(nn.Conv3d(1, 2, 1), nn.BatchNorm3d(2), nn.Flatten(), nn.Linear(2, 3))
    config = OptimizerConfig(name, 0.1, 0.9, 0.5, decay_norm_and_bias=is_decayed)
    names = {id(parameter): name for name, parameter in model.named_parameters()}

    groups = build_optimizer(model.parameters(), config).param_groups

    found = {names[id(p)]: group["weight_decay"] for group in groups for p in group["params"]}
    assert set(found) == set(names.values())
    assert {name for name, decay in found.items() if decay} == (
        set(names.values()) if is_decayed else {"0.weight", "3.weight"}
    )


@pytest.mark.parametrize("name", ["sgd", "adam", "adamw"])
def test_frozen_parameters_neither_move_nor_decay(name):
    model = nn.Sequential(nn.Linear(2, 2), nn.Linear(2, 1))
    model[0].requires_grad_(requires_grad=False)

    optimizer = build_optimizer(model.parameters(), OptimizerConfig(name, 0.1, 0.9, 0.5))

    before = [layer.weight.clone() for layer in model]
    model(torch.ones(2)).sum().backward()
    optimizer.step()

    assert torch.equal(model[0].weight, before[0])
    assert not torch.equal(model[1].weight, before[1])


def test_the_rate_falls_from_block_to_block():
    stages = {"stem": nn.Linear(2, 2), "layer1": nn.Module()}
    stages["layer1"].blocks = nn.ModuleList([nn.Linear(2, 2), nn.Linear(2, 2)])
    stages["layer1"].norm = nn.LayerNorm(2)
    backbone = Backbone(stages, 2)
    head = nn.Linear(2, 3)
    names = {id(value): name for name, value in backbone.named_parameters()}

    groups = build_optimizer(
        [*backbone.parameters(), *head.parameters()],
        OptimizerConfig("adamw", 0.1, 0.9, 0.5, decay_norm_and_bias=False),
        shares_by_depth(backbone, 0.5),
    ).param_groups

    found = {names.get(id(p), "head"): group["share"] for group in groups for p in group["params"]}
    assert found.pop("head") == 1
    assert {name.rpartition(".")[0]: share for name, share in found.items()} == {
        "stem": 0.125,
        "layer1.blocks.0": 0.25,
        "layer1.blocks.1": 0.5,
        "layer1.norm": 0.5,
    }
    assert {group["weight_decay"] for group in groups} == {0.5, 0}


# MotionFit section 4.2: 120 epochs, divided by ten after 40, 60 and 80.
PAPER = ScheduleConfig("epochs", 120, "step", (40, 60, 80), 0.1, 0, 1)


def schedule(length=10, decay="step", **changes):
    return ScheduleConfig("steps", length, decay, **{"drops": ()} | changes)


@pytest.mark.parametrize(
    ("epoch", "rate"), [(0, 1e-3), (39, 1e-3), (40, 1e-4), (60, 1e-5), (80, 1e-6), (119, 1e-6)]
)
def test_the_papers_rate_drops_at_40_60_and_80_epochs(epoch, rate):
    # UCF101 split 1 has 9,537 training videos: 1,193 batches of 8, the last with one video.
    built = in_steps(PAPER, num_videos=9537, videos_per_step=8)

    assert built.length == 120 * 1193
    first = epoch * 1193
    for step in (first, first + 1192):
        assert learning_rate(built, 1e-3, step) == pytest.approx(rate, rel=1e-12)


@pytest.mark.parametrize(("videos", "batch", "steps"), [(8, 4, 2), (9, 4, 3), (4, 4, 1)])
def test_an_epoch_is_counted_in_whole_batches(videos, batch, steps):
    config = ScheduleConfig("epochs", 5, "cosine", (3,), 0.1, 2, 1)
    expected = ScheduleConfig("steps", 5 * steps, "cosine", (3 * steps,), 0.1, 2 * steps, steps)

    assert in_steps(config, videos, batch) == expected
    assert in_steps(expected, videos, batch) is expected


def test_a_batch_larger_than_the_training_set_spans_epochs():
    # MoSI's Table 3 with 3 videos of each of HMDB51's classes: each is seen 300 times.
    config = ScheduleConfig("epochs", 300, "cosine", (), 0.1, 10, 1)

    built = in_steps(config, num_videos=153, videos_per_step=1024)

    assert built == ScheduleConfig("steps", 45, "cosine", (), 0.1, 2, 1)


def test_the_warm_up_is_linear_and_meets_the_base_rate():
    rates = [learning_rate(schedule(warmup=4), 10.0, step) for step in range(6)]

    assert rates == pytest.approx([2.0, 4.0, 6.0, 8.0, 10.0, 10.0])


def test_the_cosine_falls_from_the_base_to_nothing_after_the_warm_up():
    cosine = schedule(14, "cosine", warmup=4)

    assert learning_rate(cosine, 2.0, 4) == 2.0
    assert learning_rate(cosine, 2.0, 9) == pytest.approx(1.0)
    assert learning_rate(cosine, 2.0, 14) == pytest.approx(0.0, abs=1e-12)
    assert learning_rate(cosine, 2.0, 6) == pytest.approx(1 + math.cos(math.pi / 5))


def test_a_warm_up_may_begin_at_a_given_share_of_the_rate():
    # MoSI: from 1e-4 to 1e-3.
    mosi = schedule(20, "cosine", warmup=4, warmup_start=0.1)

    rates = [learning_rate(mosi, 1e-3, step) for step in range(5)]
    assert rates == pytest.approx([1e-4, 3.25e-4, 5.5e-4, 7.75e-4, 1e-3])
    zero = schedule(20, warmup=2, warmup_start=0.0)
    assert [learning_rate(zero, 8.0, step) for step in range(3)] == [0.0, 4.0, 8.0]


@given(st.lists(st.floats(-3, 3) | st.just(math.nan), max_size=30), st.integers(0, 4))
def test_a_plateau_drops_where_torchs_scheduler_does(scores, patience):
    optimizer = torch.optim.SGD([torch.nn.Parameter(torch.ones(1))], lr=1.0)
    theirs = torch.optim.lr_scheduler.ReduceLROnPlateau(
        optimizer, "max", factor=0.5, patience=patience, threshold=0.0, eps=0.0
    )
    for score in scores:
        theirs.step(score)

    assert 0.5 ** plateau_drops(scores, patience) == optimizer.param_groups[0]["lr"]


def test_a_plateau_follows_the_scores_after_the_warm_up():
    config = ScheduleConfig("epochs", 9, "plateau", (3,), 0.1, 1, 2, patience=1)
    built = in_steps(config, 10, 5)

    scores = (0.5, 0.6, 0.6, 0.5)
    assert [learning_rate(built, 1.0, 9, scores[:n]) for n in range(5)] == [1.0, 1.0, 1.0, 1.0, 0.1]
    assert learning_rate(built, 1.0, 1, scores) == pytest.approx(2 / 3)
