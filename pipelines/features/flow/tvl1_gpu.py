"""TV-L1 of many frame pairs at once: `Tvl1Solver`'s pyramid in PyTorch, around `tvl1_triton`."""

import math
from collections.abc import Sequence
from queue import LifoQueue
from typing import cast

import numpy as np
import torch
from torch import Tensor
from torch.nn import functional

from pipelines.features.flow import tvl1
from pipelines.features.flow.tvl1_triton import FIRST, NEXT, NUM_PLANES, solve_level
from pipelines.io.arrays import GrayPair
from pipelines.io.errors import ConfigError
from pipelines.io.memory_budget import KEY, needed_gb
from pipelines.models.memory import budget_gb
from pipelines.settings.motion import Tvl1Parameters
from pipelines.video.decoding import FlowArray

LAUNCH = {"block": 1024, "wide": 2, "num_warps": 32, "num_stages": 1, "enable_fp_fusion": True}
# Each level waits for its slowest pair. Meanwhile, batches in other CUDA streams fill the GPU.
NUM_STREAMS = 5
# Limits of a batch. The pixels bound the host's memory, at 12 bytes each.
MAX_PAIRS, MAX_PIXELS = 512, 2**25
TEMPORARY_BYTES = 40  # For each pixel of each level: frames, their gradients and upsampled flow.

# Unlike `interpolate`, this takes both a size and a scale factor, as OpenCV's `resize` does.
_resize = torch.ops.aten.upsample_bilinear2d


class GpuSolver:
    """TV-L1 solver for several threads. Its constructor raises if the kernel can't run."""

    def __init__(self, parameters: Tvl1Parameters, device: torch.device) -> None:
        self._parameters, self._device = parameters, device
        self._budget_gb = cast(float, budget_gb(device))  # Only a CPU's may be unknown.
        # PyTorch caches memory per stream, so all shards use the same streams.
        self._streams = LifoQueue[torch.cuda.Stream]()
        for _ in range(NUM_STREAMS):
            self._streams.put(torch.cuda.Stream(device))  # type: ignore[no-untyped-call]
        blank = np.zeros((tvl1.MIN_LEVEL_PX, tvl1.MIN_LEVEL_PX), np.uint8)
        self.solve([(blank, blank)])

    def batch_size(self, size: tuple[int, int]) -> int:
        fitting = self._num_fitting(size) // NUM_STREAMS
        return max(1, min(MAX_PAIRS, MAX_PIXELS // math.prod(size), fitting))

    def num_batches(self, size: tuple[int, int]) -> int:
        """Return how many batches of frames of this size may be solved at once."""
        return min(NUM_STREAMS, self._num_fitting(size))

    def _num_fitting(self, size: tuple[int, int]) -> int:
        areas = [*map(math.prod, tvl1.level_sizes(size, self._parameters))]
        pair_gb = needed_gb(4 * NUM_PLANES.value * areas[0] + TEMPORARY_BYTES * sum(areas))
        if pair_gb > self._budget_gb:
            raise ConfigError(
                f"TV-L1 needs {pair_gb:.3g} GB for frames of {size[0]} x {size[1]} px, but the "
                f"budget is {self._budget_gb:.3g} GB ({KEY}, or the GPU's memory). Use smaller "
                "frames, or set compute.flow_device to cpu"
            )
        return int(self._budget_gb / pair_gb)

    def solve(self, pairs: Sequence[GrayPair], starts: Sequence[FlowArray] = ()) -> list[FlowArray]:
        stream = self._streams.get()
        try:
            with torch.cuda.stream(stream):
                flow = solve_pairs(pairs, starts, self._parameters, self._device)
                on_host = flow.to("cpu", non_blocking=True)
                # Waiting for the stream itself would keep a core busy.
                copied = torch.cuda.Event(blocking=True)  # type: ignore[no-untyped-call]
                copied.record()
                copied.synchronize()
            return [*on_host.numpy()]
        finally:
            self._streams.put(stream)


def solve_pairs(
    pairs: Sequence[GrayPair],
    starts: Sequence[FlowArray],
    parameters: Tvl1Parameters,
    device: torch.device,
) -> Tensor:
    """Return the flow ``(N, 2, H, W)`` of N pairs; see `Tvl1Solver.solve`."""
    sizes, step = tvl1.level_sizes(pairs[0][0].shape, parameters), parameters.scale_step
    pyramid = [torch.from_numpy(np.array(pairs)).to(device).float()]
    for size in sizes[1:]:
        pyramid.append(_resize(pyramid[-1], size, False, step, step))
    flow = torch.zeros_like(pyramid[-1])
    if starts:
        coarse = np.stack([tvl1.coarsest_start(start, parameters) for start in starts])
        flow = _without_still_background(torch.from_numpy(coarse).to(device), pyramid[-1])
    memory = flow.new_empty(len(pairs) * NUM_PLANES.value * _stride(sizes[0]))
    for number in reversed(range(len(sizes))):
        if number == tvl1.reset_level(parameters):
            flow = _without_still_background(flow, pyramid[number])
        flow = _refined(flow, pyramid[number], memory, parameters)
        if number:
            flow = _resize(flow, sizes[number - 1], False).mul_(1 / step)
    return flow.contiguous()


def _stride(size: Sequence[int]) -> int:
    return -(-math.prod(size) // 32) * 32  # Whole cache lines, which the kernel loads as vectors.


def _refined(flow: Tensor, frames: Tensor, memory: Tensor, parameters: Tvl1Parameters) -> Tensor:
    """Solve one level, given flow and frames ``(N, 2, H, W)``; return a view of `memory`."""
    num_pairs, _, height, width = frames.shape
    shape = num_pairs, NUM_PLANES.value, _stride((height, width))
    planes = memory[: math.prod(shape)].view(shape).zero_()
    grids = planes[..., : height * width].view(*shape[:2], height, width)
    grids[:, : FIRST.value], grids[:, FIRST.value : NEXT.value + 1] = flow, frames
    padded = functional.pad(frames[:, 1], (1, 1, 1, 1), "replicate").mul_(0.5)
    torch.sub(padded[:, 1:-1, 2:], padded[:, 1:-1, :-2], out=grids[:, NEXT.value + 1])
    torch.sub(padded[:, 2:, 1:-1], padded[:, :-2, 1:-1], out=grids[:, NEXT.value + 2])
    constants = map(float, tvl1.level_constants((height, width), parameters))
    counts = parameters.num_warps, parameters.outer_iterations, parameters.inner_iterations
    radius = parameters.median_filtering // 2
    solve_level[(num_pairs,)](
        planes, shape[2], height, width, *constants, *counts, radius, **LAUNCH
    )
    return grids[:, : FIRST.value]


def _without_still_background(flow: Tensor, frames: Tensor) -> Tensor:
    has_changed = (frames[:, 1:] - frames[:, :1]).abs() > tvl1.NOISE
    is_still = has_changed.sum((2, 3), keepdim=True) < tvl1.STILL_SHARE * has_changed[0].numel()
    return flow * functional.max_pool2d((has_changed | ~is_still).float(), 3, 1, 1)
