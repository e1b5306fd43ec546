"""Data loaders whose workers pass parts of a batch through reused shared memory.

In a plain `DataLoader`, each worker holds whole batches, and puts each into new shared memory. For
video, those are gigabytes per worker, and their page faults take half as long as decoding.
"""

import functools
import itertools
import logging
import math
import os
import sys
import time
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, NamedTuple

import cv2
import numpy as np
import torch
from numpy.typing import NDArray
from torch import Generator, Tensor
from torch.utils.data import DataLoader, Dataset, default_collate, default_convert

from pipelines.features.clips.augment import Item
from pipelines.features.clips.clip_dataset import SampleKey
from pipelines.io.errors import MachineError
from pipelines.io.system import allow_open_files, count_open_files
from pipelines.settings.loading import NUM_BUFFERS, NUM_PREFETCHED, samples_per_part, usable_workers
from pipelines.video.ragged_store import MAX_OPEN_SHARDS, NUM_SPARE_FILES

# Longest wait for a worker's next part of a batch. PyTorch itself would wait forever.
TIMEOUT_SECONDS = 3600
# The DataLoader's own timeout. It is short, because PyTorch detects dead workers when it expires.
POLL_SECONDS = 1
ALIGNMENT_BYTES = 64
# File descriptors that the main process opens per worker: pipes and shared buffers.
FILES_PER_WORKER = 4 + NUM_BUFFERS

log = logging.getLogger(__name__)

Keys = Sequence[SampleKey | int]


def num_workers() -> int:
    """Return the number of loader workers, which the workflow derives from the job's cores."""
    return int(os.environ.get("PIPELINE_NUM_WORKERS") or 0)


def load_batches(
    dataset: Dataset[Item], batches: Iterable[Keys], num_workers: int, pin_memory: bool = False
) -> Iterator[Item]:
    """Yield the collated items of each list of keys. Torch's global RNG is left untouched."""
    if not num_workers:
        yield from DataLoader(
            dataset, batch_sampler=map(list, batches), pin_memory=pin_memory, generator=Generator()
        )
        return
    for tensors, others in _load_in_parts(dataset, batches, num_workers, pin_memory):
        yield default_collate(others) | tensors


def load_items(
    dataset: Dataset[Item], num_workers: int, keys: Keys | None = None, pin_memory: bool = False
) -> Iterator[Item]:
    """Yield unbatched items, in the order of `keys` if given. Their shapes may differ."""
    if keys is None:
        keys = range(len(dataset))  # type: ignore[arg-type]
    if not num_workers:
        yield from DataLoader(
            dataset, batch_size=None, sampler=keys, pin_memory=pin_memory, generator=Generator()
        )
        return
    batches = ([key] for key in keys)
    for tensors, (other,) in _load_in_parts(dataset, batches, num_workers, pin_memory):
        item = default_convert(other)  # type: ignore[no-untyped-call]
        yield item | {name: values[0] for name, values in tensors.items()}


class StackLayout(NamedTuple):
    """Shape, dtype and byte offset of one stacked tensor in a shared buffer."""

    shape: tuple[int, ...]
    dtype: str
    offset: int

    def view(self, buffer: Tensor) -> NDArray[Any]:
        return np.ndarray(self.shape, self.dtype, buffer.numpy(), self.offset)


class Part(NamedTuple):
    """A few consecutive samples of a batch, which a worker has written to shared memory."""

    batch_size: int
    buffer_id: tuple[int, int]
    new_buffer: Tensor | None  # The shared buffer, or None if it was sent with an earlier part.
    layouts: dict[str, StackLayout]
    others: list[Item]  # Each sample's entries that are not tensors.


class PartDataset(Dataset[Part]):
    """Dataset that loads part of a batch in a worker, into one of a ring of shared buffers."""

    def __init__(self, dataset: Dataset[Item]) -> None:
        self._dataset, self._num_parts = dataset, 0
        self._buffers: dict[int, Tensor] = {}

    def __getitem__(self, request: tuple[Keys, int]) -> Part:
        keys, batch_size = request
        items = [self._dataset[key] for key in keys]
        layouts, num_bytes = {}, 0
        for name, values in _tensors(items[0]).items():
            shape = len(items), *values.shape
            layouts[name] = StackLayout(shape, values.numpy().dtype.str, num_bytes)
            num_bytes += len(items) * values.nbytes
            num_bytes += -num_bytes % ALIGNMENT_BYTES
        index, new_buffer = self._num_parts % NUM_BUFFERS, None
        self._num_parts += 1
        if index not in self._buffers or len(self._buffers[index]) < num_bytes:
            self._buffers[index] = new_buffer = _shared_buffer(num_bytes)
        for name, layout in layouts.items():
            arrays = [item[name].numpy() for item in items]
            np.stack(arrays, out=layout.view(self._buffers[index]), casting="no")
        others = [{name: item[name] for name in item if name not in layouts} for item in items]
        return Part(batch_size, (os.getpid(), index), new_buffer, layouts, others)


def _load_in_parts(
    dataset: Dataset[Item], batches: Iterable[Keys], num_workers: int, pin_memory: bool
) -> Iterator[tuple[dict[str, Tensor], list[Item]]]:
    """Yield each batch's stacked tensors, and the other entries of its samples."""
    buffers: dict[tuple[int, int], Tensor] = {}
    tensors: dict[str, Tensor] = {}
    others: list[Item] = []
    # Copy each part before fetching the next, since the worker may then overwrite its buffer.
    for part in _parts(dataset, iter(batches), num_workers):
        if part.new_buffer is not None:
            buffers[part.buffer_id] = part.new_buffer
        # Check that all parts of a batch agree: NumPy would silently broadcast or cast them.
        found = {name: (layout.shape[1:], layout.dtype) for name, layout in part.layouts.items()}
        if not others:
            expected = found
        if found != expected:
            raise ValueError(f"expected the tensors {expected} in a whole batch, found {found}")
        for name, layout in part.layouts.items():
            values = layout.view(buffers[part.buffer_id])
            if name not in tensors:
                shape, dtype = (part.batch_size, *values.shape[1:]), torch.from_numpy(values).dtype
                tensors[name] = torch.empty(shape, dtype=dtype, pin_memory=pin_memory)
            tensors[name].numpy()[len(others) : len(others) + len(values)] = values
        others += part.others
        if len(others) == part.batch_size:
            yield tensors, others
            tensors, others = {}, []


def _parts(dataset: Dataset[Item], batches: Iterator[Keys], num_workers: int) -> Iterable[Part]:
    """Load the batches in parts of a few samples, in order. Larger samples give shorter parts."""
    first_batch = next(batches, None)
    if first_batch is None:
        return ()
    # OpenCV's thread pool does not survive a fork, and a worker's first `cv2.setNumThreads` would
    # deadlock waiting for it.
    cv2.setNumThreads(1)
    sample_bytes = sum(values.nbytes for values in _tensors(dataset[first_batch[0]]).values())
    part_size = samples_per_part(sample_bytes)
    requests = (
        (keys[start : start + part_size], len(keys))
        for keys in itertools.chain([first_batch], batches)
        for start in range(0, len(keys), part_size)
    )
    loader = DataLoader(
        PartDataset(dataset),
        batch_size=None,
        sampler=requests,
        num_workers=_within_file_limit(usable_workers(num_workers, sample_bytes)),
        prefetch_factor=NUM_PREFETCHED,
        # The default is a fork server, whose workers outlive a job that is killed.
        multiprocessing_context="fork" if sys.platform == "linux" else None,
        generator=Generator(),
        worker_init_fn=_limit_threads,
        collate_fn=Part._make,  # The default collation would turn tuples into lists.
        timeout=POLL_SECONDS,
    )
    return iter(functools.partial(_next_part, iter(loader)), None)


def _next_part(parts: Iterator[Part]) -> Part | None:
    """Return the next part, or None at the end. Fail if a worker dies or on a timeout."""
    # Count polls instead of seconds, so that time in which the job is suspended does not count.
    for _ in range(math.ceil(TIMEOUT_SECONDS / POLL_SECONDS)):
        try:
            return next(parts, None)
        except ConnectionError, EOFError:
            # A worker may have died while sending a buffer. Give PyTorch time to report its death.
            time.sleep(POLL_SECONDS)
            raise
        except RuntimeError as error:
            if not str(error).startswith("DataLoader timed out"):
                raise
    raise MachineError(
        f"the data loader timed out after {TIMEOUT_SECONDS / 60:.0f} min without data; check the "
        "disk that holds results/, and run the same command again"
    )


def _within_file_limit(num_workers: int) -> int:
    """Raise the soft limit on open files, and return the workers that the hard limit allows."""
    num_reserved = count_open_files() + NUM_SPARE_FILES
    limit = allow_open_files(num_reserved + num_workers * FILES_PER_WORKER + MAX_OPEN_SHARDS)
    num_allowed = max(1, (limit - num_reserved) // FILES_PER_WORKER)
    if num_allowed < num_workers:
        _warn_of_file_limit(limit, num_allowed, num_workers)
    return min(num_workers, num_allowed)


@functools.cache  # Warn only once, although each validation starts a new loader.
def _warn_of_file_limit(limit: int, num_allowed: int, num_workers: int) -> None:
    log.warning(
        f"the limit of {limit} open files (ulimit -Hn) allows only {num_allowed} of {num_workers} "
        "data loader workers"
    )


def _tensors(item: Item) -> dict[str, Tensor]:
    return {name: value for name, value in item.items() if isinstance(value, Tensor)}


def _shared_buffer(num_bytes: int) -> Tensor:
    buffer = torch.empty(num_bytes, dtype=torch.uint8)
    try:
        buffer.share_memory_()  # type: ignore[no-untyped-call]
    except RuntimeError as error:
        raise MachineError(
            f"a data loader worker got no shared memory for its clips ({error}); enlarge /dev/shm "
            "(in Docker, with --ipc=host), or lower compute.num_workers"
        ) from None
    return buffer


def _limit_threads(worker: int) -> None:
    cv2.setNumThreads(1)
    torch.set_num_threads(1)
