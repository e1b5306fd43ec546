"""Device selection and mixed precision.

The device is a machine setting and does not enter any content hash.
"""

import logging
import os
import re
import threading
from contextlib import AbstractContextManager, nullcontext
from functools import cache

import torch
from torch import Tensor
from torch.nn import functional

from pipelines.io.errors import ConfigError, MissingGpuError
from pipelines.io.gpu_slots import local_gpu, reserve_gpu, visible_gpus
from pipelines.settings.training import Precision

log = logging.getLogger(__name__)

DEVICE_VARIABLE, COMPILATION_VARIABLE = "PIPELINE_DEVICE", "PIPELINE_COMPILE_NETWORKS"
# The oldest driver for each major version of CUDA, from NVIDIA's "Minor Version Compatibility".
MIN_DRIVERS = {"12": 525, "13": 580}
OTHER_BUILD = "install another build of PyTorch, as docs/gpu.md describes"


def device(name: str | None = None) -> torch.device:
    """Return the named device, by default PIPELINE_DEVICE (the setting compute.device).

    "auto" selects the first usable one of cuda, mps (Apple's GPU) and cpu. Under torchrun, each
    process gets GPU number LOCAL_RANK.
    """
    name = name or os.environ.get(DEVICE_VARIABLE, "auto")
    if name != "cpu":
        reserve_gpu()
        reason = _why_no_gpu()
        if reason and name == "cuda":
            raise MissingGpuError(reason)
        if reason and (torch.cuda.is_available() or visible_gpus()):
            _warn_of_cpu(reason)
        name = ("mps" if _is_mps_usable() else "cpu") if reason else "cuda"
    if name == "cuda" and "LOCAL_RANK" in os.environ:
        return torch.device(name, int(os.environ["LOCAL_RANK"]))
    return torch.device(name)


@cache
def _warn_of_cpu(reason: str) -> None:
    log.warning("using the CPU instead of the GPU: %s", reason)


def _why_no_gpu() -> str:
    """Return why PyTorch cannot use this process's GPU and what to do, or "" if it can."""
    if not torch.cuda.is_available():
        return _why_no_cuda()
    index = int(os.environ.get("LOCAL_RANK", "0"))
    if index >= (num_gpus := torch.cuda.device_count()):
        return f"process {index} has none of the {num_gpus} GPUs; lower compute.num_processes"
    return why_unsupported(index)


@cache
def _why_no_cuda() -> str:
    if not visible_gpus():
        return "this machine shows none; check nvidia-smi and CUDA_VISIBLE_DEVICES"
    gpu, cuda = local_gpu(), torch.version.cuda
    name = f"the {gpu.name}" if gpu else "this machine's GPU"
    if not cuda:
        return f"PyTorch {torch.__version__} was built without CUDA for {name}; {OTHER_BUILD}"
    min_driver = MIN_DRIVERS.get(cuda.partition(".")[0], 0)
    if gpu and int(gpu.driver.partition(".")[0]) < min_driver:
        return (
            f"{name} has driver {gpu.driver}, and PyTorch {torch.__version__} needs {min_driver} "
            f"or later for its CUDA {cuda}; update the driver, or {OTHER_BUILD}"
        )
    return (
        f"PyTorch {torch.__version__} can't start CUDA {cuda} on {name}; check that nvidia-smi "
        "works and shows this version of CUDA or a later one, and check CUDA_VISIBLE_DEVICES"
    )


def why_unsupported(index: int) -> str:
    """Return why PyTorch has no kernels for a GPU and what to do, or "" if it has."""
    capability = torch.cuda.get_device_capability(index)
    # For example sm_75, compute_90 or sm_100a. AMD architectures do not match.
    built_for = re.findall(r"(sm|compute)_(\d+)(\d)", " ".join(torch.cuda.get_arch_list()))
    for kind, *numbers in built_for:
        version = int(numbers[0]), int(numbers[1])
        # Binaries (sm) run within one major version; PTX (compute) runs on any later GPU.
        if version <= capability and (kind == "compute" or version[0] == capability[0]):
            return ""
    if not built_for:
        return ""
    kinds = ", ".join(f"{kind}_{major}{minor}" for kind, major, minor in built_for)
    return (
        f"the {torch.cuda.get_device_name(index)} is sm_{capability[0]}{capability[1]}, and "
        f"PyTorch {torch.__version__} was built for {kinds}; {OTHER_BUILD}"
    )


def _is_mps_usable() -> bool:
    # gloo has no collectives for MPS tensors, and torch.compile's Metal backend is a prototype.
    is_single_process = int(os.environ.get("WORLD_SIZE", "1")) == 1
    return (
        torch.backends.mps.is_available()
        and is_single_process
        and not is_compilation_enabled()
        and _agrees_with_cpu("mps")
    )


@cache
def _agrees_with_cpu(name: str) -> bool:
    """Return whether a device computes a 3D convolution and 3D pooling correctly; warn if not.

    Virtual machines report MPS as available, but cannot allocate memory on it.
    """

    def layers(clips: Tensor) -> Tensor:
        maps = functional.conv3d(clips, clips[..., :3, :3, :3].contiguous())
        return functional.avg_pool3d(functional.max_pool3d(maps, 2), 2).cpu()

    clips = torch.randn(2, 3, 10, 10, 10, generator=torch.Generator().manual_seed(0))
    try:
        is_close = torch.allclose(layers(clips.to(name)), layers(clips), atol=1e-2)
        reason = "" if is_close else "its results differ from the CPU's"
    except RuntimeError as error:
        reason = str(error)
    if reason:
        _warn_of_cpu(f"{name}: {reason}")
    return not reason


_GPU_LOCK = threading.Lock()


def exclusive(device: torch.device) -> AbstractContextManager[object]:
    """Return a context in which no other thread uses the GPU; hold it for transfers too.

    This limits GPU memory, and MPS crashes if two threads use it at once (pytorch#197805).
    """
    return nullcontext() if device.type == "cpu" else _GPU_LOCK


@cache
@torch.inference_mode(mode=False)
def constant(values: tuple[object, ...], device: torch.device) -> Tensor:
    """Return a tensor that is uploaded only once, without waiting for a GPU. Don't modify it."""
    if device.type != "cuda":
        return torch.tensor(values, device=device)
    return torch.tensor(values).pin_memory().to(device, non_blocking=True)


def resolve_precision(precision: Precision, device: torch.device) -> Precision:
    """Replace `auto` by bfloat16 on a GPU that has it, and otherwise by float32."""
    if precision != "auto":
        return precision
    is_native = device.type == "cuda" and torch.cuda.is_bf16_supported(including_emulation=False)
    return "bfloat16" if is_native else "float32"


def check_precision(precision: Precision, device: torch.device) -> None:
    """Reject half precision on all devices but CUDA GPUs, and bfloat16 where it is emulated."""
    setting = "--config set=training.common.precision"
    if precision not in ("auto", "float32") and device.type != "cuda":
        raise ConfigError(
            f"precision {precision} needs a CUDA GPU, found the device {device}: on CPU, weight "
            "gradients of (3, 1, 1) convolutions can be non-finite (pipelines/models/backbones.py)"
            f"; set the recipe's precision to float32, for all recipes with {setting}=float32"
        )
    if precision == "bfloat16" and not torch.cuda.is_bf16_supported(including_emulation=False):
        raise ConfigError(
            f"precision bfloat16 needs a GPU of sm_80 or later, but the "
            f"{torch.cuda.get_device_name(device)} only emulates it, without cuDNN; set the "
            f"recipe's precision to float16, for all recipes with {setting}=float16"
        )


def arithmetic(precision: Precision, device: torch.device) -> AbstractContextManager[object]:
    """Return the autocast context for forward passes; weights always stay float32."""
    if (precision := resolve_precision(precision, device)) == "float32":
        return nullcontext()
    # Weights that were cast under `no_grad` would stay in the cache, and then get no gradient.
    return torch.autocast(device.type, getattr(torch, precision), cache_enabled=False)


def is_compilation_enabled() -> bool:
    """Return the setting compute.compile_networks."""
    return os.environ.get(COMPILATION_VARIABLE) == "True"
