import math

import pytest
import torch

from pipelines.papers.training.step_results import StepResult, read_steps


def step(parts, norms, may_overflow=False):
    tensors = [(n, {name: torch.tensor(v) for name, v in values.items()}) for n, values in parts]
    weights = [torch.zeros(1) for _ in norms]
    return StepResult(["a"], 0.1, tensors, weights, torch.tensor(norms), may_overflow)


def test_each_step_has_its_own_means_and_norm():
    split = step([(1, {"loss": 8.0, "top1": 0.5}), (3, {"loss": 4.0})], [3.0, 4.0])
    steps = [split, step([(2, {"loss": 1.0, "count": 7})], []), step([(2, {"loss": 2.0})], [6.0])]

    assert read_steps(steps) == [
        ({"loss": 5.0, "top1": 0.5}, 5.0, []),
        ({"loss": 1.0, "count": 7.0}, 0.0, []),
        ({"loss": 2.0}, 6.0, []),
    ]


@pytest.mark.parametrize("norm", [math.nan, math.inf])
@pytest.mark.parametrize("may_overflow", [False, True])
def test_a_non_finite_gradient_is_reported_unless_it_may_overflow(norm, may_overflow):
    steps = [step([(1, {"loss": 1.0})], [1.0, value], may_overflow) for value in (2.0, norm)]

    sound, failed = read_steps(steps)

    assert sound.not_finite == []
    assert [*map(id, failed.not_finite)] == ([] if may_overflow else [id(steps[1].weights[1])])
    assert not math.isfinite(failed.grad_norm)
