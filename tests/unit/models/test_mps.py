"""What can be checked of Apple's GPU (MPS) without one."""

import threading
from functools import cache
from importlib.resources import files

import pytest
import torch
import yaml
from torch.utils._python_dispatch import TorchDispatchMode

from pipelines.io.errors import ConfigError, MissingGpuError
from pipelines.models import device as devices
from pipelines.models.backbones import BACKBONES

MPS = torch.device("mps")


@pytest.fixture
def mac(monkeypatch):
    monkeypatch.setattr(torch.cuda, "is_available", lambda: False)
    monkeypatch.setattr(torch.backends.mps, "is_available", lambda: True)
    monkeypatch.setattr(devices, "_agrees_with_cpu", cache(devices._agrees_with_cpu.__wrapped__))
    monkeypatch.setenv("PIPELINE_DEVICE", "auto")


@pytest.mark.parametrize(
    ("variables", "expected"),
    [
        ({}, "mps"),
        ({"PIPELINE_DEVICE": "cpu"}, "cpu"),
        ({"WORLD_SIZE": "2"}, "cpu"),
        ({"PIPELINE_COMPILE_NETWORKS": "True"}, "cpu"),
    ],
)
def test_auto_selects_mps_for_one_uncompiled_process(mac, monkeypatch, variables, expected):
    monkeypatch.setattr(devices, "_agrees_with_cpu", lambda name: True)
    for name, value in variables.items():
        monkeypatch.setenv(name, value)

    assert devices.device().type == expected


@pytest.mark.skipif(torch.backends.mps.is_built(), reason="MPS may work here")
def test_mps_that_fails_gives_the_cpu_and_one_warning(mac, caplog):
    assert [devices.device().type, devices.device().type] == ["cpu", "cpu"]
    assert len(caplog.records) == 1


def test_the_probe_accepts_correct_results_only(monkeypatch):
    probe, state = devices._agrees_with_cpu.__wrapped__, torch.get_rng_state()
    assert probe("cpu")
    assert torch.equal(torch.get_rng_state(), state)

    monkeypatch.setattr(torch.Tensor, "to", lambda tensor, name: tensor.flip(-1))
    assert not probe("cpu")


def test_cuda_and_bfloat16_are_refused(mac):
    with pytest.raises(MissingGpuError):
        devices.device("cuda")
    with pytest.raises(ConfigError):
        devices.check_precision("bfloat16", MPS)


def test_threads_take_turns_on_a_gpu_only():
    def enter(device):
        with devices.exclusive(device):
            pass

    threads = [threading.Thread(target=enter, args=[d]) for d in (torch.device("cpu"), MPS)]
    with devices.exclusive(MPS):
        for thread, seconds in zip(threads, (60, 0.1), strict=True):
            thread.start()
            thread.join(seconds)
        assert [thread.is_alive() for thread in threads] == [False, True]


@cache
def operators_without_mps():
    """Return the operators that have neither an MPS nor a generic kernel, by PyTorch's registry."""
    text = (files("torchgen") / "packaged/ATen/native/native_functions.yaml").read_bytes()
    entries = {
        entry["func"].partition("(")[0]: entry for entry in yaml.load(text, yaml.CSafeLoader)
    }

    def backends(entry):
        delegate = entries.get(entry.get("structured_delegate"), {})
        keys = [*entry.get("dispatch", ()), *delegate.get("dispatch", ())]
        return {name.strip() for key in keys for name in key.split(",")}

    return {
        name
        for name, entry in entries.items()
        if (names := backends(entry))
        and not any(key == "MPS" or key.startswith("Composite") for key in names)
    }


class UnsupportedOperators(TorchDispatchMode):
    def __init__(self):
        super().__init__()
        self.names = set()

    def __torch_dispatch__(self, operator, types, args=(), kwargs=None):
        result, name = operator(*args, **kwargs or {}), operator.name().removeprefix("aten::")
        if name in operators_without_mps() or getattr(result, "dtype", None) == torch.float64:
            self.names.add(name)
        return result


def test_missing_kernels_and_float64_are_detected():
    with UnsupportedOperators() as unsupported:
        torch.nn.functional.adaptive_avg_pool3d(torch.ones(1, 1, 4, 4, 4), 2).double()

    assert unsupported.names == {"_adaptive_avg_pool3d", "_to_copy"}


@pytest.mark.slow
@pytest.mark.parametrize("name", BACKBONES)
def test_backbones_train_with_operators_that_mps_has(name):
    with torch.device("meta"):
        backbone, clips = BACKBONES[name](3), torch.zeros(2, 3, 16, 32, 32)
    with UnsupportedOperators() as unsupported:
        backbone(clips).sum().backward()

    assert unsupported.names == set()
