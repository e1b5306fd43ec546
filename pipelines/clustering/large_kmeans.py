"""K-means of many units by PyTorch: on a GPU, or on all cores of the job.

N units, D features, K clusters. What `pipelines.clustering.kmeans` says holds here, too.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager

import torch
from torch import Tensor

from pipelines.io.arrays import FloatArray, IntArray
from pipelines.io.errors import MissingGpuError
from pipelines.models.device import device

# Distances, or numbers of units, held at a time: 128 MB.
CHUNK_SIZE = 2**25


def lloyd(
    features: FloatArray, centres: FloatArray, num_iterations: int, seed: int
) -> tuple[FloatArray, int]:
    """Centres (K, D) after at most `num_iterations`, and how many were done; nothing is drawn."""
    with _all_cores():
        chosen = _device()
        units, current = torch.from_numpy(features).to(chosen), torch.from_numpy(centres).to(chosen)
        for iteration in range(num_iterations):
            moved = _moved(units, current)
            if torch.equal(moved, current):
                return moved.cpu().numpy(), iteration + 1
            current = moved
        return current.cpu().numpy(), num_iterations


def nearest(features: FloatArray, centres: FloatArray) -> tuple[IntArray, FloatArray]:
    """As `kmeans.assign` of features and centres that lie around zero."""
    with _all_cores():
        chosen = _device()
        labels, distances = _nearest(
            torch.from_numpy(features).to(chosen), torch.from_numpy(centres).to(chosen)
        )
        return labels.cpu().numpy(), distances.cpu().numpy()


@contextmanager
def _all_cores() -> Iterator[None]:
    """Compute on the cores of the loaders as well, which wait meanwhile."""
    before = torch.get_num_threads()
    names = "OMP_NUM_THREADS", "PIPELINE_NUM_WORKERS"
    torch.set_num_threads(max(before, sum(int(os.environ.get(name, "0")) for name in names)))
    try:
        yield
    finally:
        torch.set_num_threads(before)


def _device() -> torch.device:
    try:
        return device()
    except MissingGpuError:
        # Rules that only cluster ask a cluster for none.
        return torch.device("cpu")


def _moved(units: Tensor, centres: Tensor) -> Tensor:
    """Means of the units nearest to each centre; empty clusters get the farthest units."""
    num_clusters = len(centres)
    labels, distances = _nearest(units, centres)
    empty = torch.nonzero(torch.bincount(labels, minlength=num_clusters) == 0)[:, 0]
    if len(empty):
        labels[torch.argsort(distances, descending=True, stable=True)[: len(empty)]] = empty
    counts = torch.bincount(labels, minlength=num_clusters)
    # Sums of sorted rows are the same on every run, also on a GPU.
    sums = torch.segment_reduce(units[torch.argsort(labels, stable=True)], "sum", lengths=counts)
    # Taking its only unit away empties another cluster: it stays and is filled next time.
    return torch.where(counts[:, None] > 0, sums / counts.clamp(min=1)[:, None], centres)


def _nearest(units: Tensor, centres: Tensor) -> tuple[Tensor, Tensor]:
    half_norms, labels, distances = 0.5 * centres.square().sum(dim=1), [], []
    for rows in torch.split(units, max(1, CHUNK_SIZE // max(centres.shape))):
        labels.append(torch.addmm(half_norms, rows, centres.T, alpha=-1).argmin(dim=1))
        distances.append(torch.linalg.vector_norm(rows - centres[labels[-1]], dim=1))
    return torch.cat(labels), torch.cat(distances)
