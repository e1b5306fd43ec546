"""Several processes that train one network: who they are, and each other's rows and numbers.

Without a process group there is one process, and nothing is sent. torchrun starts the processes,
one per GPU; gloo joins those on CPU, NCCL those on GPUs.

Conventions
- The samples of a step are split into consecutive parts, one per process, whose sizes differ by
  one at most. Rows are joined by rank, which is then the order of the whole batch: every process
  computes from them what a single one would.
- A process's loss is a mean over its own samples; it counts as many times as it has samples.
- Collectives are called by all processes in the same order.
- torchrun ends all processes after an error of one, and says which was the first.
"""

import logging
import os
import time
from collections.abc import Iterable, Mapping
from typing import Any

import numpy as np
import torch
from torch import Tensor, distributed, nn
from torch.distributed.elastic.multiprocessing.errors import ErrorHandler

from pipelines.io.errors import ConfigError, PipelineError
from pipelines.models.device import device
from pipelines.training.tasks import Task

NEEDED = ("RANK", "MASTER_ADDR", "MASTER_PORT")
# Config key compute.sync_batch_norm: auto, always or never.
VARIABLE = "PIPELINE_SYNC_BATCH_NORM"

# After an error torchrun ends the other processes within a second, on busy machines later.
PATIENCE_SECONDS = 20.0

log = logging.getLogger(__name__)


class FirstError(ErrorHandler):
    """Reports an error to torchrun unless it follows from the end of another process."""

    def record_exception(self, error: BaseException) -> None:
        """Write the report, but wait first if the error may come from another process's end.

        torchrun then ends this process before it writes anything. Two reports would compete, and
        torchrun fails itself if it reads half of one.
        """
        if is_joint() and not isinstance(error, PipelineError):
            time.sleep(PATIENCE_SECONDS)
        super().record_exception(error)


def is_joint() -> bool:
    return distributed.is_available() and distributed.is_initialized()


def num_processes() -> int:
    """Processes that train together, 1 without a process group."""
    return distributed.get_world_size() if is_joint() else 1


def rank() -> int:
    """Number of this process, from 0; process 0 writes the files."""
    return distributed.get_rank() if is_joint() else 0


def join() -> None:
    """Join the processes that torchrun started; nothing happens without WORLD_SIZE above 1."""
    if int(os.environ.get("WORLD_SIZE", "1")) < 2 or is_joint():
        return
    missing = [name for name in NEEDED if name not in os.environ]
    if missing:
        raise ConfigError(
            f"WORLD_SIZE is {os.environ['WORLD_SIZE']}, but {', '.join(missing)} is not set: "
            "start the command with torchrun, or unset WORLD_SIZE"
        )
    # Torch imports it sooner or later. Imported by members of a group, its functions take that
    # group for their default and keep it beyond `leave`: gloo's threads, alive when Python ends,
    # then abort the process now and then.
    import torch.distributed.nn

    chosen = device()
    if chosen.type == "cuda":
        torch.cuda.set_device(chosen)
    # Small numbers stay on the CPU.
    distributed.init_process_group("cpu:gloo,cuda:nccl" if chosen.type == "cuda" else "gloo")


def leave() -> None:
    if is_joint():
        distributed.destroy_process_group()


def own_part(count: int) -> slice:
    """Which of `count` samples, videos or rows this process takes care of."""
    number, total = rank(), num_processes()
    return slice(number * count // total, (number + 1) * count // total)


def summed(values: Tensor) -> Tensor:
    """Sums over the processes, of one shape on all; `values` itself for one process."""
    if not is_joint():
        return values
    total = values.detach().clone(memory_format=torch.contiguous_format)
    distributed.all_reduce(total)
    return total


def weighted_means(values: Mapping[str, float], share: float) -> dict[str, float]:
    """Values times this process's share, summed over the processes; names are the same on all."""
    names = sorted(values)
    weighted = torch.tensor([values[name] * share for name in names], dtype=torch.float64)
    means = dict(zip(names, summed(weighted).tolist(), strict=True))
    return {name: means[name] for name in values}


@torch.no_grad()
def gather_rows(rows: Tensor) -> Tensor:
    """Rows (N, ...) of all processes, by rank; N may differ, and no gradient flows back.

    For one process they are `rows` itself.
    """
    if not is_joint():
        return rows
    sizes = [torch.zeros(1, dtype=torch.int64) for _ in range(num_processes())]
    distributed.all_gather(sizes, torch.tensor([len(rows)]))
    counts = [int(size) for size in sizes]
    padded = rows.new_zeros((max(counts), *rows.shape[1:]))
    padded[: len(rows)] = rows
    parts = [torch.empty_like(padded) for _ in counts]
    distributed.all_gather(parts, padded)
    return torch.cat([part[:count] for part, count in zip(parts, counts, strict=True)])


def gather_lists(items: list[Any]) -> list[Any]:
    """Items of all processes, by rank; any small Python values."""
    if not is_joint():
        return items
    parts: list[list[Any]] = [[] for _ in range(num_processes())]
    distributed.all_gather_object(parts, items)
    return [item for part in parts for item in part]


@torch.no_grad()
def broadcast(tensors: Iterable[Tensor]) -> None:
    """Give every process the values of process 0, in place."""
    if not is_joint():
        return
    for tensor in tensors:
        values = tensor.detach().clone(memory_format=torch.contiguous_format)
        distributed.broadcast(values, 0)
        tensor.copy_(values)


@torch.no_grad()
def sum_gradients(parameters: Iterable[nn.Parameter]) -> None:
    """Replace every gradient, all of one type, by its sum over the processes, in one message."""
    if not is_joint():
        return
    gradients = [parameter.grad for parameter in parameters if parameter.grad is not None]
    flat = summed(torch.cat([gradient.reshape(-1) for gradient in gradients]))
    totals = torch.split(flat, [gradient.numel() for gradient in gradients])
    for gradient, total in zip(gradients, totals, strict=True):
        gradient.copy_(total.view(gradient.shape))


def seed_step(seed: int, step: int, process: int = -1) -> None:
    """Seed torch for one step of several processes.

    So a resumed run draws what an uninterrupted one does although process 0 alone keeps a state.
    The draws that follow are those of the process of a rank, or with -1 the same on all.
    """
    sequence = np.random.SeedSequence([seed, step, process + 1])
    torch.manual_seed(int(sequence.generate_state(1, np.uint64)[0]) >> 1)


def join_batch_norm(task: Task, device: torch.device) -> None:
    """Replace every batch norm of a task, if several processes train on GPUs.

    On CPU each process normalises its own samples: `auto` says so, `always` is refused. A task
    whose batch norm works in groups of its own keeps them. Comes before the optimizer is made.
    """
    chosen = os.environ.get(VARIABLE, "auto")
    if num_processes() == 1 or chosen == "never":
        return
    if device.type != "cuda":
        if chosen == "always":
            raise ConfigError(
                f"compute.sync_batch_norm is always, but the {num_processes()} processes train on "
                f"{device.type}, and PyTorch joins batch norm on GPUs alone; set auto or never"
            )
        log.info("batch norm: each process normalises its own samples (no GPUs)")
    elif task.has_own_norm_groups:
        log.info("batch norm: works in the recipe's own groups")
    else:
        nn.SyncBatchNorm.convert_sync_batchnorm(task)  # type: ignore[no-untyped-call]
        log.info("batch norm: over the samples of all %d processes", num_processes())
