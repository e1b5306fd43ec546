import pytest
import torch

from pipelines.io.errors import ConfigError, MissingGpuError
from pipelines.models import check_device


@pytest.mark.parametrize(("too_old", "full", "usable"), [(0, None, "5,7"), (2, 1, "3")])
def test_the_gpus_that_work_are_named(monkeypatch, too_old, full, usable):
    def try_step(precision, gpu):
        if gpu.index == full:
            raise MissingGpuError("full")

    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "3,5,7")
    monkeypatch.setattr(torch.cuda, "is_available", lambda: True)
    monkeypatch.setattr(torch.cuda, "device_count", lambda: 3)
    monkeypatch.setattr(check_device, "why_unsupported", lambda index: "old" * (index == too_old))
    monkeypatch.setattr(check_device, "_try_step", try_step)

    with pytest.raises(ConfigError, match=f"CUDA_VISIBLE_DEVICES={usable}$"):
        check_device.main(check_device.CheckDevice())
