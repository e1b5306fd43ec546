"""Readers of artifacts advise removing a file only where the file is at fault."""

import errno
import os
import resource
from multiprocessing.reduction import ForkingPickler
from pathlib import Path

import numpy as np
import pandas as pd
import pyarrow as pa
import pytest
import torch

from pipelines.features.trajectories.boxes_store import read_external_boxes
from pipelines.io.errors import (
    MachineError,
    MissingGpuError,
    UnreadableVideoError,
    raise_machine_error,
)
from pipelines.io.hdf5 import create, open_checked
from pipelines.io.parquet import read_table, write_table
from pipelines.models.weights import ModelMeta, load_stored_model, save_model
from pipelines.papers.pretraining.import_weights import read_checkpoint

SCHEMA = pa.schema([("video_id", pa.string())])


def write_hdf5(path: Path) -> None:
    with create(path, "frames", 1, {}) as target:
        target["values"] = np.zeros(3)


def write_parquet(path: Path) -> None:
    write_table(path, pd.DataFrame({"video_id": ["a"]}), SCHEMA, {})


def write_model(path: Path) -> None:
    save_model(path, ModelMeta("r2plus1d-tiny", "rgb", 0), {"weight": torch.zeros(3)}, {})


READERS = {
    "hdf5": (write_hdf5, lambda path: open_checked(path, "frames", 1, "a rule").__enter__()),
    "parquet": (write_parquet, lambda path: read_table(path, SCHEMA, "a rule")),
    "model": (write_model, lambda path: load_stored_model(path, "a rule")),
    "checkpoint": (lambda path: torch.save({"x": torch.zeros(3)}, path), read_checkpoint),
    "boxes": (write_parquet, lambda path: read_external_boxes(path, [], 0.0)),
}


@pytest.mark.parametrize("kind", READERS)
def test_too_many_open_files_are_no_damage(tmp_path, kind):
    path = tmp_path / "artifact"
    write, read = READERS[kind]
    write(path)
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (0, hard))
    try:
        with pytest.raises(MachineError, match="artifact"):
            read(path)
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


MACHINE = [
    *(OSError(number, os.strerror(number)) for number in (errno.EIO, errno.ESTALE, errno.EACCES)),
    MemoryError(),
    # As h5py, PyTorch and pyarrow say it.
    OSError("Can't read data (file read failed: errno = 5, error message = ...)"),
    OSError("Can't synchronously read data (memory allocation failed for raw data chunk)"),
    RuntimeError("DefaultCPUAllocator: can't allocate memory: you tried to allocate 9 bytes"),
    pa.ArrowException("Failed to launch worker thread: Resource temporarily unavailable"),
]
DAMAGE = [
    OSError("Can't synchronously read data (fletcher32 checksum failed)"),
    OSError(errno.EINVAL, "Invalid argument"),
    FileNotFoundError(errno.ENOENT, "No such file"),
    KeyError("allocations/values"),
    pa.ArrowInvalid("Parquet magic bytes not found in footer"),
]


@pytest.mark.parametrize("error", MACHINE, ids=repr)
def test_errors_of_the_machine(error):
    with pytest.raises(MachineError, match=r"x\.h5"):
        raise_machine_error(error, Path("x.h5"))


@pytest.mark.parametrize("error", DAMAGE, ids=repr)
def test_damage_is_left_to_the_reader(error):
    raise_machine_error(error, Path("x.h5"))


@pytest.mark.parametrize(
    "error", [UnreadableVideoError("missing", "a.mp4"), MissingGpuError("none"), MachineError("x")]
)
def test_errors_can_cross_a_process_pool(error):
    copy = ForkingPickler.loads(ForkingPickler.dumps(error))

    assert (type(copy), str(copy), vars(copy)) == (type(error), str(error), vars(error))
