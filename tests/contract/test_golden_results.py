"""Results under a version that has not risen are those of before, see `pipelines.io.provenance`.

If a change of results is meant, raise the command's version, then write the numbers anew:
`UPDATE_RESULTS=1 python -m pytest tests/contract/test_golden_results.py`.
"""

import json
import os
from collections.abc import Iterator
from pathlib import Path

import h5py
import hdf5plugin  # noqa: F401 - lets h5py read compressed arrays
import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
import pytest
import safetensors.numpy
import torch

from pipelines.io.provenance import results_version
from tests.contract.files import FILES, examples

GOLDEN = Path(__file__).with_name("golden_results.json")
# Processors differ in the last digits, which trainings make larger.
TOLERANCE = 0.03


def numbers(path: Path) -> Iterator[np.ndarray]:
    """All arrays of an artifact, of tables fractions alone: labels of clusters have no order."""
    if path.suffix == ".h5":
        with h5py.File(path) as file:
            yield from (item[()] for item in file.values() if item.dtype.kind in "iuf")
    elif path.suffix == ".parquet":
        for column in pq.read_table(path).columns:
            values = column.combine_chunks()
            while pa.types.is_list(values.type):
                values = values.flatten()
            if pa.types.is_floating(values.type):
                yield values.to_numpy(zero_copy_only=False)
    elif path.suffix == ".safetensors":
        yield from safetensors.numpy.load_file(path).values()
    else:
        saved = torch.load(path, weights_only=True)
        yield from (tensor.numpy() for tensor in saved["state"].values())


def summary(path: Path) -> list[float]:
    """How many numbers there are, and their mean size."""
    values = np.concatenate(
        [np.zeros(0), *(np.ravel(array).astype(float) for array in numbers(path))]
    )
    values = np.abs(values[np.isfinite(values)])
    return [len(values), float(f"{values.mean() if len(values) else 0:.6g}")]


def test_results_change_with_their_version_alone(produced):
    numbers_now = {}
    for file in FILES:
        suffix = Path(file.path).suffix
        if file.rule != "pretrain" and suffix in (".h5", ".parquet", ".safetensors", ".pt"):
            # One file of each kind will do.
            name = f"{results_version(file.rule)} {suffix}"
            numbers_now.setdefault(name, summary(examples(produced, file)[0]))
    if "UPDATE_RESULTS" in os.environ:
        GOLDEN.write_text(json.dumps(numbers_now, indent=1, sort_keys=True) + "\n")
    golden = json.loads(GOLDEN.read_text())

    assert numbers_now.keys() == golden.keys()
    for name, (count, size) in numbers_now.items():
        assert count == golden[name][0], name
        assert size == pytest.approx(golden[name][1], rel=TOLERANCE), name
