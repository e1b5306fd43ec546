"""Estimate peak memory on PyTorch's meta device, whose tensors have shapes but no data."""

import copy
import functools
import inspect
import logging
import os
import sys
import weakref
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

import torch
from torch import Tensor, nn
from torch.utils._python_dispatch import TorchDispatchMode
from torch.utils._pytree import tree_leaves, tree_map_only

from pipelines.io import gpu_slots
from pipelines.io.errors import ConfigError, PipelineError
from pipelines.io.memory_budget import configured_gb, does_not_fit, needed_gb
from pipelines.models.preparation import uncompiled
from pipelines.models.recomputation import forward_hooks, recompute_activations
from pipelines.settings.training import Precision

log = logging.getLogger(__name__)

CONVOLUTIONS = (torch.ops.aten.convolution.default, torch.ops.aten.convolution_backward.default)


class NoEstimateError(PipelineError):
    """A network can't run on the meta device, for example because it calls `item()`."""


class Pass(NamedTuple):
    """A call of a network. It has a backward pass if the network has trainable parameters."""

    network: nn.Module
    inputs: Tensor | Mapping[str, Any]  # Only the shapes and dtypes of the inputs matter.


def budget_gb(device: torch.device) -> float | None:
    """Return the memory that this process may use; None if it is unknown, as on a CPU."""
    if device.type != "cuda":
        return configured_gb()
    num_jobs = 1 if "LOCAL_RANK" in os.environ else int(os.environ.get(gpu_slots.VARIABLE, "1"))
    total_gb = torch.cuda.get_device_properties(device).total_memory / 1e9
    return min(configured_gb() or total_gb / num_jobs, total_gb)


def size_of(values: Iterable[object]) -> int:
    return sum(value.nbytes for value in values if isinstance(value, Tensor))


class _PeakMemory(TorchDispatchMode):
    """Counter of the bytes of all living tensors that operators have returned."""

    def __init__(self, is_cpu: bool) -> None:
        super().__init__()  # type: ignore[no-untyped-call]
        self.peak_bytes, self._is_cpu = 0, is_cpu
        self._sizes = weakref.WeakKeyDictionary[torch.UntypedStorage, int]()

    def __torch_dispatch__(
        self,
        func: Callable[..., object],
        types: object,
        args: Sequence[object] = (),
        kwargs: Mapping[str, object] | None = None,
    ) -> object:
        result = func(*args, **(kwargs or {}))
        inputs, outputs = _tensors(args), _tensors(result)
        for tensor in inputs:  # Views of weights and clips take no further memory.
            self._sizes.setdefault(tensor.untyped_storage(), 0)
        for tensor in outputs:
            self._sizes.setdefault(tensor.untyped_storage(), tensor.untyped_storage().nbytes())
        workspace = 0
        if self._is_cpu and func in CONVOLUTIONS:
            # On a CPU, oneDNN copies a convolution's tensors into its own memory format.
            workspace = max(size_of(inputs), size_of(outputs))
        self.peak_bytes = max(self.peak_bytes, sum(self._sizes.values()) + workspace)
        return result


def _tensors(nested: object) -> list[Tensor]:
    return [leaf for leaf in tree_leaves(nested) if isinstance(leaf, Tensor)]


def peak_bytes(
    passes: Sequence[Pass],
    device: torch.device,
    precision: Precision = "float32",
    is_recomputed: bool = False,
) -> int:
    """Return the peak of activations and gradients in some forward passes and their backward pass.

    Weights and inputs are not counted. The networks and the random state stay unchanged.
    """

    def on_meta(tensor: Tensor) -> Tensor:
        # The meta device has no autocast.
        dtype = getattr(torch, precision) if tensor.dtype == torch.float32 else tensor.dtype
        return torch.empty_like(tensor, dtype=dtype, device="meta")

    networks = nn.ModuleList(network for network, _ in passes)
    copies: dict[int, Tensor] = {id(buffer): on_meta(buffer) for buffer in networks.buffers()}
    for parameter in networks.parameters():
        copies[id(parameter)] = nn.Parameter(on_meta(parameter), parameter.requires_grad)
    inputs = tree_map_only(Tensor, on_meta, [inputs for _, inputs in passes])
    try:
        networks = copy.deepcopy(networks, copies)
        _disarm_closures(networks)
        if is_recomputed:
            recompute_activations(networks)
        memory = _PeakMemory(device.type == "cpu")
        with torch.random.fork_rng(devices=[]), uncompiled(), memory:
            outputs = [network(one) for network, one in zip(networks, inputs, strict=True)]
            if losses := [output.sum() for output in _tensors(outputs) if output.requires_grad]:
                torch.autograd.backward(losses)
    except PipelineError:
        raise
    except Exception as error:  # A user's code can raise anything.
        raise NoEstimateError(
            f"memory can't be estimated on the meta device, so batches may not fit: {error}"
        ) from error
    return memory.peak_bytes


def _disarm_closures(copied: nn.Module) -> None:
    """Replace the hooks of a deep copy that would pass meta tensors to the original module.

    An example is `lambda layer, inputs, output: self.features.append(output)`.
    """
    for layer in copied.modules():
        for hooks in forward_hooks(layer):
            for key, hook in hooks.items():
                if inspect.isfunction(hook):
                    hooks[key] = lambda *arguments: None


@functools.lru_cache(maxsize=16)
@torch.inference_mode(mode=False)
@torch.no_grad()
def inference_batch_size(network: nn.Module, sample_shape: tuple[int, ...]) -> int:
    """Return how many samples a network in evaluation mode can take at once."""
    device = next(network.parameters()).device
    if (budget := budget_gb(device)) is None:
        return sys.maxsize
    sample = torch.empty(1, *sample_shape, device="meta")
    try:
        sample_gb = needed_gb(sample.nbytes + peak_bytes([Pass(network, sample)], device))
    except NoEstimateError as error:
        log.warning("taking one sample at a time, since %s", error)
        return 1
    weights_gb = needed_gb(size_of(network.state_dict().values()))
    if weights_gb + sample_gb > budget:
        raise ConfigError(does_not_fit("the network", weights_gb + sample_gb, budget))
    return int((budget - weights_gb) / sample_gb)


def forward_in_parts(
    network: nn.Module, samples: Tensor, forward: Callable[[Tensor], Tensor] | None = None
) -> Tensor:
    """Apply a network in evaluation mode, or its method `forward`, in batches that fit."""
    device = next(network.parameters()).device
    size = min(len(samples), inference_batch_size(network, samples.shape[1:]))
    return torch.cat([(forward or network)(part.to(device)) for part in torch.split(samples, size)])
