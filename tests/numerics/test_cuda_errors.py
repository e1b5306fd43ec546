"""Mistakes that pass on a CPU and fail on CUDA. The simulated GPU must catch them as a real one."""

import pytest
import torch
from torch import nn
from torch.utils.data import DataLoader

pytestmark = [
    pytest.mark.gpu,
    pytest.mark.skipif(not torch.cuda.is_available(), reason="no CUDA GPU in this machine"),
]


def in_float16(function):
    def run(x):
        with torch.autocast(x.device.type, torch.float16, enabled=x.is_cuda):
            return function(x @ x)

    return run


def numpy_of_bfloat16(x):
    with torch.autocast(x.device.type, torch.bfloat16, enabled=x.is_cuda):
        return (x @ x).cpu().numpy()


MISTAKES = {
    "constant on the host": lambda x: x + torch.arange(4),
    "layer that was not moved": lambda x: nn.Linear(4, 2)(x),
    "numpy without cpu": lambda x: x.numpy(),
    "host tensor, device index": lambda x: torch.zeros(4)[x.argmax(1)],
    "scalars of two devices": lambda x: torch.stack([x.sum(), torch.tensor(1.0)]),
    "host generator": lambda x: torch.rand(2, device=x.device, generator=torch.Generator()),
    "numpy of bfloat16": numpy_of_bfloat16,
    "half into a queue": in_float16(lambda x: (x.float() * 0).index_copy_(0, x.argmax(1), x)),
    "device in a loader worker": lambda x: [
        *DataLoader(x, num_workers=1, multiprocessing_context="fork")
    ],
}


@pytest.mark.slow
@pytest.mark.parametrize("mistake", MISTAKES.values(), ids=MISTAKES)
def test_a_planted_mistake_fails_only_on_the_gpu(mistake):
    mistake(torch.ones(4, 4))

    with pytest.raises((RuntimeError, TypeError)):
        mistake(torch.ones(4, 4, device="cuda"))
