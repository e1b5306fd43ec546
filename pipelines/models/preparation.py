"""Prepare a network for its device: memory layout, precision and `torch.compile`.

None of this changes parameter names, stored weights or a content hash. Results differ by rounding.
"""

import os
import shutil
from contextlib import AbstractContextManager, nullcontext
from types import MethodType
from typing import Any

import torch
from torch import nn

from pipelines.io import code_loading
from pipelines.io.errors import ConfigError
from pipelines.models.device import is_compilation_enabled, resolve_precision
from pipelines.models.own_backbone import OwnBackbone
from pipelines.models.stages import Backbone
from pipelines.settings.training import Precision

MEMORY_FORMATS = {4: torch.channels_last, 5: torch.channels_last_3d}
COMPILERS = ("gcc", "clang", "cc")


def prepare_network(
    network: nn.Module, device: torch.device, precision: Precision, is_brief: bool = False
) -> Precision:
    """Move a network or task to a device, in the layout and form for training or inference there.

    Return the precision for `arithmetic`: float32 if the device lacks the wanted one. Work that
    `is_brief`, such as a test, is never compiled, since that would take longer than the work.
    """
    network.to(device)
    precision = resolve_precision("auto" if precision == "bfloat16" else precision, device)
    precision = precision if device.type == "cuda" else "float32"
    # A user's code may call `view`, which fails on channels-last tensors.
    if precision != "float32" and not code_loading.allowed:
        _channels_last(network)
    if is_compilation_enabled() and not is_brief:
        _compile_backbones(network)
    return precision


def _channels_last(module: nn.Module) -> None:
    """Store convolution weights so that cuDNN keeps activations as tensor cores need them."""
    for parameter in module.parameters():
        if (layout := MEMORY_FORMATS.get(parameter.ndim)) is not None:
            parameter.data = parameter.data.contiguous(memory_format=layout)


def _compile_backbones(network: nn.Module) -> None:
    """Compile the stages of each backbone; objectives and hooks run eagerly."""
    if not os.environ.get("CC") and not any(map(shutil.which, COMPILERS)):
        raise ConfigError(
            "compute.compile_networks is true, but there is no C compiler: none of "
            f"{', '.join(COMPILERS)} is on PATH and CC names none; install one or set it to false"
        )
    # Static shapes are faster. Kernels that are chosen by timing would make resuming inexact.
    options: dict[str, Any] = {"dynamic": False, "options": {"deterministic": True}}
    for part in network.modules():
        if isinstance(part, OwnBackbone):
            part.network.compile(**options)
        elif isinstance(part, Backbone):
            # Compile the unbound function, so that a deep copy uses its own weights.
            compiled = torch.compile(type(part).run_stages, **options)
            part.run_stages = MethodType(compiled, part)  # type: ignore[method-assign]


def uncompiled() -> AbstractContextManager[object]:
    """Return a context in which compiled networks run eagerly, as for a validation's shapes."""
    return torch.compiler.set_stance("force_eager") if is_compilation_enabled() else nullcontext()
