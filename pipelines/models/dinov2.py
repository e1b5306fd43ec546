"""DINOv2 inference with onnxruntime, so that the default model does not need PyTorch."""

import logging
import threading
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np
from numpy.typing import NDArray

from pipelines.io.arrays import FloatArray
from pipelines.io.atomic import write_bytes
from pipelines.io.errors import PipelineError
from pipelines.io.file_identity import digest_of
from pipelines.io.user_cache import cache_folder
from pipelines.models import dinov2_graph
from pipelines.models.dinov2_graph import INPUT, INVERSE_ROTATION, PARAMETERS, Weights, build_graph
from pipelines.models.onnx_runtime import CPU, open_session, provider
from pipelines.settings.values import LooksPrecision

if TYPE_CHECKING:
    from onnxruntime import InferenceSession

log = logging.getLogger(__name__)


def precision_of(weights: Weights) -> LooksPrecision:
    """Return the precision in which these weights compute; float16 weights use float32."""
    return "int8" if f"{INVERSE_ROTATION}.weight" in weights else "float32"


class Dinov2:
    """The vision transformer, with published or quantised weights. Threads may share it."""

    def __init__(self, weights: Weights, num_heads: int) -> None:
        self._weights = {
            name: np.ascontiguousarray(weights[name])
            for name in weights
            if name.startswith(PARAMETERS)
        }
        self._num_heads = num_heads
        self._sessions: dict[tuple[int, int], InferenceSession] = {}
        self._lock = threading.Lock()

    def __call__(self, images: NDArray[np.uint8]) -> FloatArray:
        """Return patch features (T, H, W, D) of RGB images (T, height, width, 3)."""
        session = self._session((images.shape[1], images.shape[2]))
        return np.stack([session.run(None, {INPUT: image})[0] for image in images])

    def _session(self, size: tuple[int, int]) -> InferenceSession:
        with self._lock:
            if size not in self._sessions:
                if provider() != CPU and precision_of(self._weights) == "int8":
                    log.warning(
                        f"The 8-bit layers of DINOv2 run on the CPU, not on {provider()}. For a "
                        "GPU, train the model with `looks_precision: float32`"
                    )
                graph = cached_graph(self._weights, self._num_heads, size)
                self._sessions[size] = open_session(graph, self._weights)
            return self._sessions[size]


def cached_graph(weights: Weights, num_heads: int, size: tuple[int, int]) -> bytes:
    """Return the result of `build_graph`, cached in a file in the user's cache folder.

    The file is named by the digest of the architecture and of the code, and starts with a checksum.
    """
    layout = sorted((name, array.shape, array.dtype.name) for name, array in weights.items())
    key = Path(dinov2_graph.__file__).read_bytes() + repr([layout, num_heads, size]).encode()
    path = cache_folder() / f"dinov2-{digest_of(key)[:16]}"
    with suppress(OSError):
        checksum, _, graph = path.read_bytes().partition(b"\n")
        if checksum.decode("latin-1") == digest_of(graph):
            return graph
    graph = build_graph(weights, num_heads, size)
    # Without a writable cache, every process builds the graph.
    with suppress(OSError, PipelineError):
        write_bytes(path, f"{digest_of(graph)}\n".encode() + graph)
    return graph
