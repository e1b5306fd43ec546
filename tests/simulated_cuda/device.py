"""A simulated CUDA device: tensors hold CPU data, report `cuda`, and raise CUDA's errors.

Running this file installs the simulation in the process, for the GPU in SIMULATED_GPU (see
`machines.py`). An attribute of a tensor's storage says that it is on the device, so views and
`.data` keep it. docs/gpu.md lists what is not simulated.

At exit, a process that has started CUDA prints its number of convolutions on the device and on the
host, and how often the host would have waited for the device: to read from it, or in an upload that
is not an asynchronous copy from pinned memory.
"""

import atexit
import json
import os
import sys
import threading
import time
from collections import Counter
from contextlib import nullcontext
from types import SimpleNamespace

import torch
from torch import Tensor, distributed
from torch.overrides import TorchFunctionMode
from torch.utils import checkpoint

REPORT = "simulated CUDA: "
CUDA = torch.device("cuda", int(os.environ.get("LOCAL_RANK", "0")))
CONVOLUTIONS = {"conv1d", "conv2d", "conv3d"}
WAITS = {"item", "tolist", "__float__", "__int__", "__bool__", "__index__", "equal", "nonzero"}
WAITS |= {"unique", "masked_select", "bincount", "allclose", "__format__"}
# These take tensors of different devices.
MAY_MIX = {"copy_", "_foreach_copy_", "__set__", "_has_compatible_shallow_copy_type"}
MAY_MIX |= {"expand_as", "view_as", "reshape_as"}
# CUDA's autocast computes these in float32, and the CPU's does not.
WIDENED = {"softmax", "log_softmax", "sum", "cumsum", "norm", "normalize", "layer_norm", "exp"}
WIDENED |= {"log", "pow", "__pow__", "square", "softplus", "group_norm", "cosine_similarity"}
counts, state = Counter(), threading.local()
context = SimpleNamespace(pid=None)  # The process that has started CUDA.


def tensors(value):
    if isinstance(value, Tensor):
        yield value
    elif isinstance(value, list | tuple | dict):
        for item in value.values() if isinstance(value, dict) else value:
            yield from tensors(item)


def has_data(tensor):
    return type(tensor) in (Tensor, torch.nn.Parameter) and not tensor.is_meta


def is_on_device(tensor):
    return has_data(tensor) and hasattr(tensor.untyped_storage(), "is_simulated")


def pinned(tensor):
    tensor.untyped_storage().is_page_locked = True
    return tensor


def count_devices():
    names = os.environ.get("CUDA_VISIBLE_DEVICES", "0").split(",")
    return sum(name not in ("", "-1") for name in names)


def start_cuda(answer=None):
    """Create the context that a real call needs, which takes GPU memory, and return `answer`."""
    if not context.pid and not count_devices():
        raise RuntimeError("No CUDA GPUs are available")
    context.pid = context.pid or os.getpid()
    if context.pid != os.getpid():
        raise RuntimeError("Cannot re-initialize CUDA in forked subprocess")
    return answer


def put_on_device(value):
    start_cuda()
    for tensor in filter(has_data, tensors(value)):
        tensor.untyped_storage().is_simulated = True
    return value


def move(tensor, *args, copy=False, **kwargs):
    """Imitate `Tensor.to`."""
    device, dtype, is_asynchronous, layout = torch._C._nn._parse_to(*args, **kwargs)
    if args and isinstance(args[0], Tensor) and is_on_device(args[0]):
        device = CUDA
    was_cuda = is_on_device(tensor)
    is_cuda = was_cuda if device is None else device.type == "cuda"
    if was_cuda and not is_cuda and device.type == "cpu":
        counts["waits"] += 1
    if is_cuda and not was_cuda and has_data(tensor):
        is_pinned = hasattr(tensor.untyped_storage(), "is_page_locked")
        counts["blocking uploads"] += not (is_asynchronous and is_pinned)
    if is_cuda and not was_cuda and tensor.ndim >= 5 and tensor.shape[-1] > 16:
        counts[f"clips as {tensor.dtype}"] += 1
    result = tensor.to(
        "cpu" if is_cuda else device,
        dtype,
        copy=copy or was_cuda != is_cuda,
        memory_format=layout or torch.preserve_format,
    )
    return put_on_device(result) if is_cuda else result


def check(name, args, kwargs):
    """Raise as CUDA does, in a call that has a tensor on the device."""
    if name in ("numpy", "__array__") and not kwargs.get("force"):
        raise TypeError(f"can't convert {CUDA} device type tensor to numpy")
    if kwargs.get("generator") is not None:
        raise RuntimeError("Expected a 'cuda' device type for generator but found 'cpu'")
    if name == "pin_memory":
        raise RuntimeError("cannot pin a CUDA tensor: only dense CPU tensors can be pinned")
    if name == "binary_cross_entropy" and torch.is_autocast_enabled("cpu"):
        raise RuntimeError("binary_cross_entropy is unsafe to autocast")
    # Gradients are put on the device only when Python reads them.
    if name not in MAY_MIX and not getattr(state, "is_backward", False):
        check_same_device(name, args, kwargs)


def check_same_device(name, args, kwargs):
    if name in ("__getitem__", "__setitem__"):
        if not any(index.ndim for index in tensors(args[1])):
            return
        if is_on_device(args[0]):
            args = args[2:]  # Indices may be on the host.
    # Arithmetic accepts a scalar on the host.
    min_axes = 0 if name in ("stack", "cat") else 1
    for tensor in filter(has_data, tensors([args, kwargs])):
        if tensor.ndim >= min_axes and not is_on_device(tensor):
            raise RuntimeError(f"{name}: Expected all tensors to be on the same device")


def on_host(func, name, args, kwargs):
    if name == "pin_memory":
        return pinned(args[0].clone())
    if kwargs.pop("pin_memory", None):
        return pinned(func(*args, **kwargs))
    if name in CONVOLUTIONS and has_data(args[0]):
        counts["convolutions on the host"] += 1
    if name in ("linear", "matmul", "bmm"):
        with torch._C._DisableAutocast():  # CUDA's autocast leaves the host's tensors alone.
            return func(*args, **kwargs)
    return func(*args, **kwargs)


def count_transfers(name, args):
    counts["waits"] += name in WAITS
    if name == "copy_" and is_on_device(args[0]) != is_on_device(args[1]):
        counts["blocking uploads" if is_on_device(args[0]) else "waits"] += 1
    if name in ("__getitem__", "__setitem__") and is_on_device(args[0]):
        for index in args[1] if isinstance(args[1], tuple) else [args[1]]:
            if isinstance(index, Tensor) and is_on_device(index):
                counts["waits"] += index.dtype == torch.bool
            elif isinstance(index, list) or getattr(index, "ndim", 0):
                counts["blocking uploads"] += 1


def on_device(func, name, args, kwargs):
    check(name, args, kwargs)
    count_transfers(name, args)
    counts["convolutions"] += name in CONVOLUTIONS
    if torch.is_autocast_enabled("cpu"):
        half = torch.get_autocast_dtype("cpu")
        if name in WIDENED and args[0].dtype == half:
            args = args[0].float(), *args[1:]
        if name in CONVOLUTIONS:  # A CPU's kernels for half precision are slow and unreliable.
            args = [arg.to(half).float() if isinstance(arg, Tensor) else arg for arg in args]
            with torch._C._DisableAutocast():
                return put_on_device(func(*args, **kwargs).to(half))
    result = func(*args, **kwargs)
    follows_first = name in MAY_MIX or name == "__getitem__"
    return result if follows_first and not is_on_device(args[0]) else put_on_device(result)


class SimulatedCuda(TorchFunctionMode):
    def __torch_function__(self, func, types, args=(), kwargs=None):
        name, kwargs = getattr(func, "__name__", ""), kwargs or {}
        if name == "_parse_to" or func is torch.device:
            return func(*args, **kwargs)
        if name in ("to", "type_as", "cpu", "cuda"):
            return move(args[0], name) if name in ("cpu", "cuda") else move(*args, **kwargs)
        if (device := kwargs.get("device")) is not None:
            if torch.device(device).type != "cuda":
                return func(*args, **kwargs)
            check(name, (), kwargs)
            counts["blocking uploads"] += name in ("tensor", "as_tensor")
            return put_on_device(func(*args, **kwargs | {"device": "cpu"}).clone())
        if not any(map(is_on_device, tensors([args, kwargs]))):
            return on_host(func, name, args, kwargs)
        field = getattr(func.__self__, "__name__", "") if name == "__get__" else name
        answers = {"device": CUDA, "is_cuda": True, "is_cpu": False, "get_device": CUDA.index}
        return answers[field] if field in answers else on_device(func, name, args, kwargs)


# SyncBatchNorm's five kernels exist only for GPUs.


def other_axes(x):
    return [0, *range(2, x.ndim)]


def like(x, channels):
    return channels.view(1, -1, *[1] * (x.ndim - 2))


def batch_norm_stats(x, eps):
    counts["synchronised batch norms"] += 1
    variance, mean = torch.var_mean(x.float(), other_axes(x), correction=0)
    return mean, (variance + eps).rsqrt()


def batch_norm_gather_stats_with_counts(x, means, invstds, run_mean, run_var, momentum, eps, sizes):
    total = sizes.sum()
    shares = (sizes / total)[:, None]
    mean = (shares * means).sum(0)
    variance = (shares * (invstds**-2 - eps + (means - mean) ** 2)).sum(0)
    run_mean.lerp_(mean, momentum)
    run_var.lerp_(variance * total / (total - 1), momentum)
    return mean, (variance + eps).rsqrt()


def batch_norm_elemt(x, weight, bias, mean, invstd, eps):
    return ((x - like(x, mean)) * like(x, invstd * weight) + like(x, bias)).to(x.dtype)


def batch_norm_backward_reduce(dy, x, mean, invstd, weight, *wanted):
    total = dy.float().sum(other_axes(x))
    centred = (dy * (x - like(x, mean))).sum(other_axes(x))
    return total, centred, centred * invstd, total.clone()


def batch_norm_backward_elemt(dy, x, mean, invstd, weight, total, centred, sizes):
    projection = like(x, total) + (x - like(x, mean)) * like(x, invstd**2 * centred)
    return ((dy - projection / sizes.sum()) * like(x, invstd * weight)).to(x.dtype)


KERNELS = (
    *(batch_norm_stats, batch_norm_gather_stats_with_counts, batch_norm_elemt),
    *(batch_norm_backward_reduce, batch_norm_backward_elemt),
)


def wrap(owner, name, new):
    """Replace a function by `new`, which gets the original as its first argument."""
    original = getattr(owner, name)
    setattr(owner, name, lambda *args, **kwargs: new(original, *args, **kwargs))


def run_simulated(function, *args, **kwargs):
    with SimulatedCuda():
        return function(*args, **kwargs)


def run_backward(function, *args, **kwargs):
    state.is_backward = True
    try:
        return run_simulated(function, *args, **kwargs)  # Checkpointing runs blocks again.
    finally:
        state.is_backward = False


def report():
    if context.pid == os.getpid():
        sys.stderr.write(f"{REPORT}{json.dumps(counts)}\n")


class Event:
    def __init__(self, enable_timing=False):
        self.seconds = time.monotonic()

    def elapsed_time(self, end):
        return 1000 * (end.seconds - self.seconds)


class Stream:
    def __init__(self, device=None):
        start_cuda()

    def wait_stream(self, stream):
        pass

    def record_event(self, event):
        return event


def install():
    name, mebibytes, driver, capability = os.environ["SIMULATED_GPU"].split(", ")
    major, minor = map(int, capability.split("."))
    # CUDA 13 starts only with driver 580 or later.
    has_driver = int(driver.partition(".")[0]) >= 580
    answers = {
        "current_device": CUDA.index,
        "get_device_properties": SimpleNamespace(
            name=name, major=major, minor=minor, total_memory=int(mebibytes) * 2**20
        ),
        "is_current_stream_capturing": False,
        "get_rng_state": torch.zeros(16, dtype=torch.uint8),
        **dict.fromkeys(["set_rng_state", "set_device", "synchronize"]),
    }
    for function, answer in answers.items():
        setattr(torch.cuda, function, lambda *args, answer=answer, **kwargs: start_cuda(answer))
    torch.cuda.Event, torch.cuda.Stream, torch.cuda.current_stream = Event, Stream, Stream
    torch.cuda.stream, Tensor.record_stream = nullcontext, lambda tensor, stream: None
    torch.cuda.device_count = count_devices
    torch.cuda.is_available = lambda: has_driver and count_devices() > 0
    # Adam asks for the stream, wherever its weights are.
    stream = SimpleNamespace(is_capturing=lambda: False)
    torch.accelerator.current_stream = lambda device=None: start_cuda(stream)
    torch.accelerator.current_accelerator = lambda check_available=False: (
        torch.device("cuda") if not check_available or torch.cuda.is_available() else None
    )

    wrap(threading.Thread, "_bootstrap_inner", run_simulated)
    wrap(torch.autograd, "_engine_run_backward", run_backward)
    wrap(
        torch.autocast,
        "__init__",
        lambda init, self, device_type, *args, **kwargs: init(
            self, device_type.replace("cuda", "cpu"), *args, **kwargs
        ),
    )
    wrap(
        torch.utils.data.DataLoader,
        "__init__",
        lambda init, *args, **kwargs: init(*args, **kwargs | {"pin_memory": False}),
    )
    wrap(distributed, "init_process_group", lambda init, backend, **kwargs: init("gloo", **kwargs))
    # Checkpointing reads a tensor's device once inside an operator, where this mode is off.
    checkpoint._allowed_determinism_checks_to_fns["default"] = lambda x: (x.shape, x.dtype)
    # A library's kernels last as long as it does.
    torch.simulated_kernels = torch.library.Library("aten", "IMPL")
    for kernel in KERNELS:
        torch.simulated_kernels.impl(kernel.__name__, kernel, "CPU")
    torch.simulated_counts = counts
    atexit.register(report)
    SimulatedCuda().__enter__()


if __name__ == "__main__":
    install()
