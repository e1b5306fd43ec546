"""Data-parallel training: process group setup and collective operations.

torchrun starts one process per GPU. The backend is NCCL on GPUs and gloo on CPUs. Without a process
group, the collectives are no-ops.

- Each batch is split into contiguous parts, one per process, whose sizes differ by at most one.
  Gathering by rank restores the batch order, so results match those of a single process.
- Each process's mean loss is weighted by its number of samples.
- All processes must call the collectives in the same order.
- If one process fails, torchrun terminates the others and reports the first error.
"""

import inspect
import logging
import os
import time
from collections import defaultdict
from collections.abc import Iterable, Mapping
from contextlib import AbstractContextManager, nullcontext
from typing import Any

import numpy as np
import torch
from torch import Tensor, distributed, nn
from torch.distributed.elastic.multiprocessing.errors import ErrorHandler
from torch.nn.parallel import DistributedDataParallel

from pipelines.io.dead_workers import is_dead_worker
from pipelines.io.errors import ConfigError, PipelineError
from pipelines.models.device import device
from pipelines.models.inspection import unfrozen
from pipelines.papers.training.tasks import Task

NEEDED = ("RANK", "MASTER_ADDR", "MASTER_PORT")
# Config key compute.sync_batch_norm: auto, always or never.
VARIABLE = "PIPELINE_SYNC_BATCH_NORM"

# Time allowed for torchrun to terminate the other processes after an error. It usually takes a
# second, longer on a busy machine.
PATIENCE_SECONDS = 20.0

log = logging.getLogger(__name__)


class FirstError(ErrorHandler):
    """torchrun error handler that suppresses errors caused by another process's failure."""

    def record_exception(self, error: BaseException) -> None:
        """Write the error report, after a delay if another process's failure may be the cause.

        The delay lets torchrun terminate this process first. Otherwise two reports would race, and
        torchrun crashes if it reads a partial one.
        """
        if is_distributed() and not (isinstance(error, PipelineError) or is_dead_worker(error)):
            time.sleep(PATIENCE_SECONDS)
        super().record_exception(error)


def is_distributed() -> bool:
    return distributed.is_available() and distributed.is_initialized()


def num_processes() -> int:
    """Return the world size, or 1 without a process group."""
    return distributed.get_world_size() if is_distributed() else 1


def rank() -> int:
    """Return this process's rank; rank 0 writes the files."""
    return distributed.get_rank() if is_distributed() else 0


def join() -> None:
    """Initialise the process group if WORLD_SIZE is above 1."""
    if int(os.environ.get("WORLD_SIZE", "1")) < 2 or is_distributed():
        return
    missing = [name for name in NEEDED if name not in os.environ]
    if missing:
        raise ConfigError(
            f"WORLD_SIZE is {os.environ['WORLD_SIZE']}, but {', '.join(missing)} is not set: "
            "start the command with torchrun, or unset WORLD_SIZE"
        )
    # Import `torch.distributed.nn` before the process group exists. Otherwise its functions bind
    # the group as a default argument and keep it alive after `leave`, and gloo's threads
    # occasionally abort the process at interpreter exit.
    import torch.distributed.nn

    local_device = device()
    if local_device.type == "cuda":
        torch.cuda.set_device(local_device)
    # gloo is needed on GPUs too, for small CPU tensors.
    distributed.init_process_group("cpu:gloo,cuda:nccl" if local_device.type == "cuda" else "gloo")


def join_as_first_of(num_processes: int) -> None:
    """Simulate rank 0 of `num_processes` in a fake process group, whose collectives do nothing."""
    if num_processes == 1:
        return
    from torch.testing._internal.distributed.fake_pg import FakeStore

    os.environ |= {"WORLD_SIZE": str(num_processes), "RANK": "0", "LOCAL_RANK": "0"}
    distributed.init_process_group("fake", rank=0, world_size=num_processes, store=FakeStore())


def leave() -> None:
    if is_distributed():
        distributed.destroy_process_group()


def local_slice(count: int) -> slice:
    """Return this process's slice of `count` items."""
    number, total = rank(), num_processes()
    return slice(number * count // total, (number + 1) * count // total)


def summed(values: Tensor) -> Tensor:
    """Sum a tensor over all processes (all-reduce); a single process returns `values` itself."""
    if not is_distributed():
        return values
    total = values.detach().clone(memory_format=torch.contiguous_format)
    distributed.all_reduce(total)
    return total


def weighted_means(parts: Iterable[tuple[float, Mapping[str, float]]]) -> dict[str, float]:
    """Average the scalars of a step's micro-batches, given as (weight, scalars).

    Each scalar is averaged over only the micro-batches that report it.

    >>> weighted_means([(0.75, {"loss": 4.0}), (0.25, {"loss": 8.0, "top1": 0.5})])
    {'loss': 5.0, 'top1': 0.5}
    """
    totals, weights = defaultdict[str, float](float), defaultdict[str, float](float)
    for weight, scalars in parts:
        for name, value in scalars.items():
            totals[name] += weight * value
            weights[name] += weight
    return {name: total / weights[name] for name, total in totals.items()}


@torch.no_grad()
def gather_rows(rows: Tensor) -> Tensor:
    """Concatenate tensors (N, ...) from all processes in rank order, without gradients.

    N may differ between processes. A single process returns `rows` itself.
    """
    # Memory is estimated on meta tensors, by each process alone.
    if not is_distributed() or rows.is_meta:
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
    """Concatenate lists of small Python objects from all processes, in rank order."""
    if not is_distributed() or distributed.get_backend() == "fake":
        return items
    parts: list[list[Any]] = [[] for _ in range(num_processes())]
    distributed.all_gather_object(parts, items)
    return [item for part in parts for item in part]


@torch.no_grad()
def broadcast(tensors: Iterable[Tensor]) -> None:
    """Overwrite tensors in place with the values of rank 0."""
    if not is_distributed():
        return
    for tensor in tensors:
        values = tensor.detach().clone(memory_format=torch.contiguous_format)
        distributed.broadcast(values, 0)
        tensor.copy_(values)


def data_parallel(task: Task) -> nn.Module:
    """Wrap a task so that its backward pass averages the gradients over all processes."""
    if not is_distributed():
        return task
    # Turn off buffer broadcasts: the engine does them itself, rarely, since a memory bank is large.
    # PyTorch 2.13 renamed the option.
    is_renamed = "forward_sync_buffers" in inspect.signature(DistributedDataParallel).parameters
    options: dict[str, Any] = {"forward_sync_buffers" if is_renamed else "broadcast_buffers": False}
    # Only parameters that require gradients now are ever averaged.
    with unfrozen(task) if task.may_release_weights else nullcontext():
        # A head may be unused, such as the classifier with `class_weight: 0`.
        return DistributedDataParallel(task, find_unused_parameters=True, **options)


def accumulating(network: nn.Module, is_last: bool) -> AbstractContextManager[object]:
    """Return a context that skips gradient synchronisation, except in a step's last micro-batch."""
    if isinstance(network, DistributedDataParallel) and not is_last:
        return network.no_sync()
    return nullcontext()


def seed_step(seed: int, step: int, process: int = -1) -> None:
    """Seed torch for one step of distributed training.

    This makes resuming exact, although only rank 0 saves its RNG state. Pass a rank as `process`
    for a per-process stream, or -1 for a stream shared by all.
    """
    sequence = np.random.SeedSequence([seed, step, process + 1])
    torch.manual_seed(int(sequence.generate_state(1, np.uint64)[0]) >> 1)


def convert_batch_norm(task: Task, device: torch.device) -> None:
    """Convert a task to SyncBatchNorm for multi-GPU training; call before building the optimizer.

    On CPUs batch norm stays per process, and the setting `always` is an error. Tasks with their own
    batch norm groups are left unchanged.
    """
    mode = os.environ.get(VARIABLE, "auto")
    if num_processes() == 1 or mode == "never":
        return
    if device.type != "cuda":
        if mode == "always":
            raise ConfigError(
                f"compute.sync_batch_norm is always, but the {num_processes()} processes train on "
                f"{device.type}, and SyncBatchNorm requires GPUs; set auto or never"
            )
        log.info("batch norm: per process (no GPUs)")
    elif task.has_norm_groups:
        log.info("batch norm: per group, as set in the recipe")
    else:
        nn.SyncBatchNorm.convert_sync_batchnorm(task)  # type: ignore[no-untyped-call]
        log.info("batch norm: synchronised over %d processes", num_processes())
