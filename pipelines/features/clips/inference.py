"""Run a network on the clips of many videos, in full batches on a GPU."""

import itertools
from collections import deque
from collections.abc import Callable, Iterable, Iterator

import torch
from torch import Tensor, nn

from pipelines.features.clips.augment import Item
from pipelines.models.device import arithmetic
from pipelines.models.memory import forward_in_parts, inference_batch_size
from pipelines.settings.training import Precision

# A full batch on a GPU has 64 clips, or fewer if they are larger than 16 frames of 112 px.
GPU_CLIPS = 64
GPU_PIXELS = GPU_CLIPS * 16 * 112**2
# A CPU gains nothing from larger batches.
CPU_CLIPS = 10


def full_batch_size(network: nn.Module, clips: Tensor) -> int:
    """Return how many clips like `clips` (..., C, T, H, W) a GPU evaluates at once."""
    shape = clips.shape[-4:]
    num_clips = max(1, GPU_PIXELS // shape[1:].numel())
    return min(num_clips, GPU_CLIPS, inference_batch_size(network, shape))


@torch.inference_mode()
def clip_outputs(
    network: nn.Module,
    items: Iterable[Item],
    precision: Precision = "float32",
    modality: str = "rgb",
    forward: Callable[[Tensor], Tensor] | None = None,
) -> Iterator[tuple[Item, Tensor]]:
    """Yield each item without its clips (R, C, T, H, W), and their outputs in float32 on the CPU.

    The network must be in evaluation mode; `forward` replaces its own. On a GPU, batches span
    videos, and the last is padded. All have one shape, so no output depends on the other videos.
    """
    device = next(network.parameters()).device
    waiting, rows = deque[tuple[Item, int]](), list[Tensor]()

    def clips() -> Iterator[Tensor]:
        for item in items:
            inputs = item.pop(modality)
            waiting.append((item, len(inputs)))
            yield inputs

    def outputs(batch: Tensor) -> Tensor:
        with arithmetic(precision, device):
            return forward_in_parts(network, batch, forward).float()

    if device.type == "cuda":
        batches = _full_batches(network, clips())
    else:
        batches = (
            (part, len(part)) for inputs in clips() for part in torch.split(inputs, CPU_CLIPS)
        )
    for finished in _one_behind(outputs, batches):
        rows += finished.unbind()
        while waiting and waiting[0][1] <= len(rows):
            item, count = waiting.popleft()
            yield item, torch.stack(rows[:count])
            del rows[:count]


def _full_batches(network: nn.Module, clips: Iterable[Tensor]) -> Iterator[tuple[Tensor, int]]:
    """Yield batches of equal size, each with its number of clips that are not padding."""
    single_clips = (clip for inputs in clips for clip in inputs.unbind())
    for _, alike in itertools.groupby(single_clips, lambda clip: clip.shape):
        for first in alike:
            size = full_batch_size(network, first)
            batch = [first, *itertools.islice(alike, size - 1)]  # noqa: B031 - takes the next ones
            yield torch.stack(batch + [first] * (size - len(batch))), len(batch)


def _one_behind(
    outputs: Callable[[Tensor], Tensor], batches: Iterable[tuple[Tensor, int]]
) -> Iterator[Tensor]:
    """Yield each batch's outputs once the next has started, so that host and GPU both work."""
    running: list[Tensor] = []
    for batch, count in batches:
        finished = [rows.cpu() for rows in running]
        running = [outputs(batch)[:count]]
        yield from finished
    yield from (rows.cpu() for rows in running)
