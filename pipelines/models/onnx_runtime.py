"""Sessions of onnxruntime on the execution provider that the user chose, without telemetry."""

import os
from collections.abc import Mapping
from types import ModuleType
from typing import TYPE_CHECKING, Any

from pipelines.io.errors import ConfigError, MachineError

# The `motion` command imports this module before NumPy, see `limit_cores`.
if TYPE_CHECKING:
    from numpy.typing import NDArray
    from onnxruntime import InferenceSession

# Environment variable that passes the execution provider to worker processes and jobs.
PROVIDER_VARIABLE = "MOTION_PROVIDER"
SUFFIX = "ExecutionProvider"
CPU = f"CPU{SUFFIX}"
NVIDIA_PROVIDERS = (f"CUDA{SUFFIX}", f"Tensorrt{SUFFIX}")
# TensorFloat-32 would change the answers of float32 models.
PROVIDER_OPTIONS = {f"CUDA{SUFFIX}": {"use_tf32": "0"}}
# The ONNX format of exported files, and the first onnxruntime version that reads it. PyTorch's
# exporter implements no lower opset, and its defaults rise with its version.
OPSET, IR_VERSION, OLDEST_ONNXRUNTIME = 18, 8, "1.14"
REQUIREMENT = f"onnxruntime {OLDEST_ONNXRUNTIME} or later (opset {OPSET}, IR version {IR_VERSION})"


def import_onnxruntime() -> ModuleType:
    """Import onnxruntime, whose official builds otherwise send usage data to Microsoft."""
    os.environ.setdefault("ORT_DISABLE_TELEMETRY", "1")
    import onnxruntime

    # Older builds for Windows ignore the environment variable that disables telemetry.
    onnxruntime.disable_telemetry_events()
    return onnxruntime


def provider() -> str:
    """Return the full name of the chosen provider, or raise a ConfigError if it is missing."""
    name = os.environ.get(PROVIDER_VARIABLE)
    if not name:
        return CPU
    available: list[str] = import_onnxruntime().get_available_providers()
    for full_name in available:
        if full_name.casefold() in (name.casefold(), f"{name}{SUFFIX}".casefold()):
            return full_name
    raise ConfigError(
        f"--provider or {PROVIDER_VARIABLE}: expected an execution provider of the installed "
        f"onnxruntime ({', '.join(one.removesuffix(SUFFIX) for one in available)}), found {name}. "
        "For CUDA, uninstall the package onnxruntime, and then install onnxruntime-gpu"
    )


def open_session(graph: bytes, weights: Mapping[str, NDArray[Any]]) -> InferenceSession:
    """Open an ONNX model with external initialisers. It computes in the thread that calls it."""
    onnxruntime, name = import_onnxruntime(), provider()
    # Preload pip's CUDA libraries, which are on no search path.
    if name in NVIDIA_PROVIDERS:
        onnxruntime.preload_dlls()
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = 1
    options.log_severity_level = 3  # errors only
    values = [onnxruntime.OrtValue.ortvalue_from_numpy(array) for array in weights.values()]
    options.add_external_initializers([*weights], values)
    session = onnxruntime.InferenceSession(graph, options, [(name, PROVIDER_OPTIONS.get(name, {}))])
    # onnxruntime falls back to the CPU if a provider fails to start.
    if name not in session.get_providers():
        raise MachineError(
            f"onnxruntime could not start {name}, see its message above; check the provider's "
            f"driver and libraries, or run without --provider and {PROVIDER_VARIABLE}"
        )
    session.disable_fallback()
    return session
