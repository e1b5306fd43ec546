"""Without batch norm, every objective learns the same from micro-batches as from whole ones."""

import pytest
import torch

from tests.joint_objectives import OBJECTIVES, found_by


@pytest.mark.slow
@pytest.mark.parametrize("objective", OBJECTIVES)
def test_weights_banks_and_queues_are_those_of_whole_batches(tiny_dataset, baseline, objective):
    whole, split = (
        baseline(objective),
        found_by(objective, tiny_dataset.folder, num_micro_batches=2),
    )

    torch.testing.assert_close(split["state"], whole["state"], rtol=2e-4, atol=2e-5)
    for name in ("loss", "feature_spread"):
        assert split["history"][-1][name] == pytest.approx(whole["history"][-1][name], rel=1e-3)
