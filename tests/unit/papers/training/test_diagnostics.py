import math

import pytest
import torch

from pipelines.papers.training.diagnostics import NUM_JUDGED_STEPS, Diagnostics, Step


@pytest.fixture(autouse=True)
def allocator(monkeypatch):
    monkeypatch.setattr(torch.cuda, "max_memory_allocated", lambda device: 2e9)


def test_an_interval_is_weighted_by_time_and_omits_overflows():
    diagnostics = Diagnostics(torch.device("cuda"))
    diagnostics.add([Step(9, 9, 9)])
    diagnostics.end_interval()
    diagnostics.add([Step(1, 0, 2), Step(1, 0, math.inf)])
    diagnostics.add([Step(8, 7, 4)])

    assert diagnostics.end_interval() == {"data_wait": 0.7, "grad_norm": 3, "gpu_peak_gb": 2}


@pytest.mark.parametrize(
    ("device", "burst_seconds", "num_warnings"), [("cuda", 12, 1), ("cuda", 4, 0), ("cpu", 12, 0)]
)
def test_a_gpu_that_mostly_waits_gets_advice_once(caplog, device, burst_seconds, num_warnings):
    diagnostics = Diagnostics(torch.device(device))
    for step in range(3 * NUM_JUDGED_STEPS):
        waited = 0 if step % 8 else burst_seconds
        diagnostics.add([Step(1 + waited, waited, 1)])

    assert caplog.text.count("compute.num_workers") == num_warnings
