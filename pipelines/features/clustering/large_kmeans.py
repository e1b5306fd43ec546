"""K-means for large problems in PyTorch, on the job's GPU or on all its cores.

Shapes: N samples, D features, K clusters. Called through `pipelines.features.clustering.kmeans`.
"""

import math
import os
from collections.abc import Iterator
from contextlib import contextmanager

import numpy as np
import torch
from sklearn.utils import check_random_state
from torch import Tensor

from pipelines.io.arrays import FloatArray, IntArray

# Largest number of distances or feature values in a batch: 128 MB.
CHUNK_SIZE = 2**25


def plus_plus(features: FloatArray, num_clusters: int, seed: int, device: str = "cpu") -> IntArray:
    """Return the indices (K,) of the initial centres of greedy k-means++.

    It draws the same random numbers as scikit-learn's single-threaded `kmeans_plusplus`.
    """
    rng, num_trials = check_random_state(seed), 2 + int(math.log(num_clusters))
    with _all_cores():
        samples = torch.from_numpy(features).to(device)
        norms = torch.linalg.vector_norm(samples, dim=1).square()

        def squared_distances(indices: IntArray) -> Tensor:
            distances = torch.addmm(norms, samples[indices], samples.T, alpha=-2)
            return distances.add_(norms[indices, None]).clamp_(min=0)

        centres = [rng.choice(len(features), p=np.full(len(features), 1 / len(features)))]
        closest = squared_distances(np.array(centres))[0]
        for _ in range(1, num_clusters):
            # A GPU's cumulative sum is not deterministic.
            cumulative = closest.cpu().numpy().cumsum(dtype=np.float64)
            trials = cumulative.searchsorted(rng.uniform(size=num_trials) * cumulative[-1])
            candidates = torch.minimum(squared_distances(trials), closest)
            best = int(candidates.sum(dim=1).argmin())
            centres.append(trials[best])
            closest = candidates[best]
    return np.array(centres, np.int64)


def lloyd(
    features: FloatArray, centres: FloatArray, num_iterations: int, device: str = "cpu"
) -> tuple[FloatArray, int]:
    """Run Lloyd's algorithm; return the centres (K, D) and the number of iterations run."""
    with _all_cores():
        samples, current = (torch.from_numpy(rows).to(device) for rows in (features, centres))
        for iteration in range(num_iterations):
            updated = _update(samples, current)
            if torch.equal(updated, current):
                return updated.cpu().numpy(), iteration + 1
            current = updated
        return current.cpu().numpy(), num_iterations


def nearest(
    features: FloatArray, centres: FloatArray, device: str = "cpu"
) -> tuple[IntArray, FloatArray]:
    """Return the nearest centres and distances, like `kmeans.assign`, for centred inputs."""
    with _all_cores():
        labels, distances = _nearest(
            torch.from_numpy(features).to(device), torch.from_numpy(centres).to(device)
        )
        return labels.cpu().numpy(), distances.cpu().numpy()


@contextmanager
def _all_cores() -> Iterator[None]:
    """Temporarily give torch the cores of the data loader workers, idle during clustering."""
    before = torch.get_num_threads()
    names = "OMP_NUM_THREADS", "PIPELINE_NUM_WORKERS"
    torch.set_num_threads(max(before, sum(int(os.environ.get(name) or 0) for name in names)))
    try:
        yield
    finally:
        torch.set_num_threads(before)


def _update(samples: Tensor, centres: Tensor) -> Tensor:
    """Run one Lloyd iteration; empty clusters move to the farthest samples."""
    num_clusters = len(centres)
    labels, distances = _nearest(samples, centres)
    empty = torch.nonzero(torch.bincount(labels, minlength=num_clusters) == 0)[:, 0]
    if len(empty):
        labels[torch.argsort(distances, descending=True, stable=True)[: len(empty)]] = empty
    counts = torch.bincount(labels, minlength=num_clusters)
    # Unlike scatter-add, a segmented sum is deterministic on a GPU.
    sums = torch.segment_reduce(samples[torch.argsort(labels, stable=True)], "sum", lengths=counts)
    # A cluster that just lost its only sample keeps its centre until the next iteration.
    return torch.where(counts[:, None] > 0, sums / counts.clamp(min=1)[:, None], centres)


def _nearest(samples: Tensor, centres: Tensor) -> tuple[Tensor, Tensor]:
    half_norms, labels, distances = 0.5 * centres.square().sum(dim=1), [], []
    for rows in torch.split(samples, max(1, CHUNK_SIZE // max(centres.shape))):
        labels.append(torch.addmm(half_norms, rows, centres.T, alpha=-1).argmin(dim=1))
        distances.append(torch.linalg.vector_norm(rows - centres[labels[-1]], dim=1))
    return torch.cat(labels), torch.cat(distances)
