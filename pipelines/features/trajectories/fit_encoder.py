"""Command: fit PCA and then a Gaussian mixture to sampled 426-dimensional descriptors.

The sample is read twice, for the scatter matrix and for the projection. Only the projected sample,
(N, D) float32, and one chunk are in memory: 1 GB for the paper's 1.75 million rows.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

import numpy as np
from numpy.typing import NDArray

from pipelines.features.trajectories.mixture import DiagonalMixture, MixtureFit, fit_mixture
from pipelines.features.trajectories.sample_descriptors import read_sample
from pipelines.features.trajectories.tracks import HOG_COLUMNS, NUM_DESCRIPTORS
from pipelines.io.arrays import DoubleArray, FloatArray
from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.errors import DatasetError
from pipelines.io.hdf5 import create, open_checked
from pipelines.io.progress import Progress, counted
from pipelines.settings.motion import GmmConfig, PcaConfig
from pipelines.video.probed_files import check_skipped_share, read_problems

# Streaming PCA of N descriptors with F columns, keeping D axes.
#
# The F x F scatter matrix is accumulated in float64 around the first chunk's mean, to avoid
# cancellation. As in scikit-learn, the fewest axes that exceed the requested explained variance are
# kept, each with its largest entry positive.


CHUNK_ROWS = 8192


@dataclass(frozen=True)
class PrincipalAxes:
    mean: FloatArray  # Shape (F,).
    axes: FloatArray  # Shape (D, F): orthonormal rows, by decreasing variance.
    explained: DoubleArray  # Shape (D,): the explained variance ratio of each axis.

    def project(self, descriptors: FloatArray) -> FloatArray:
        return np.asarray((descriptors - self.mean) @ self.axes.T, dtype=np.float32)


class ScatterAccumulator:
    """Accumulator of the mean and scatter matrix for streaming PCA."""

    def __init__(self, num_columns: int) -> None:
        self._origin: DoubleArray | None = None
        self._sum = np.zeros(num_columns)
        self._products = np.zeros((num_columns, num_columns))
        self.count = 0

    def add(self, descriptors: FloatArray) -> None:
        for start in range(0, len(descriptors), CHUNK_ROWS):
            chunk = descriptors[start : start + CHUNK_ROWS].astype(np.float64)
            if self._origin is None:
                self._origin = chunk.mean(axis=0)
            chunk -= self._origin
            self._sum += chunk.sum(axis=0)
            self._products += chunk.T @ chunk
            self.count += len(chunk)

    def finish(self, variance: float) -> PrincipalAxes:
        """Return the fewest principal axes that explain more than the fraction `variance`."""
        if self._origin is None or not self._products.any():
            raise DatasetError(
                f"the samples hold {self.count} descriptors from the source videos; expected at "
                "least two distinct ones. Check the tables of skipped videos"
            )
        offset = self._sum / self.count
        covariance = (self._products - self.count * np.outer(offset, offset)) / (self.count - 1)
        values, vectors = np.linalg.eigh(covariance)
        values, axes = np.maximum(values[::-1], 0.0), vectors.T[::-1]
        ratios = values / values.sum()
        rank = int((values > values[0] * np.finfo(np.float64).eps * len(values)).sum())
        num_axes = int(np.searchsorted(np.cumsum(ratios), variance, side="right")) + 1
        leading = slice(0, min(num_axes, rank))
        largest = np.abs(axes[leading]).argmax(axis=1)
        signs = np.sign(np.take_along_axis(axes[leading], largest[:, None], axis=1))
        return PrincipalAxes(
            (self._origin + offset).astype(np.float32),
            (axes[leading] * signs).astype(np.float32),
            ratios[leading],
        )


ARTIFACT = "encoder"
VERSION = 1
RULE = "fit_encoder"


class EncoderLayout:
    """PCA of the descriptors, and a diagonal Gaussian mixture fitted to the projections."""

    pca_mean: Annotated[np.float32, "426"]  # Mean, subtracted before the projection.
    pca_axes: Annotated[np.float32, "axes, 426"]  # Orthonormal rows, by decreasing variance.
    pca_explained: Annotated[np.float64, "axes"]  # Explained variance ratio of each axis.
    weights: Annotated[np.float64, "components"]  # Weights of the components; they sum to 1.
    means: Annotated[np.float64, "components, axes"]  # Means of the components.
    variances: Annotated[np.float64, "components, axes"]  # Variances of the components.
    num_descriptors: int  # Number of training descriptors.
    num_videos: int  # Number of videos that the training descriptors were sampled from.
    log_likelihood: float  # Mean log-likelihood per descriptor before the last M-step, in nats.
    num_iterations: int  # Number of EM iterations of the best restart.
    has_converged: int  # 1 if EM converged within the iteration limit, else 0.


def write_encoder(
    path: Path,
    axes: PrincipalAxes,
    fit: MixtureFit,
    stamp: Mapping[str, str],
    num_descriptors: int,
    num_videos: int,
) -> None:
    datasets = {
        "pca_mean": axes.mean,
        "pca_axes": axes.axes,
        "pca_explained": axes.explained,
        "weights": fit.mixture.weights,
        "means": fit.mixture.means,
        "variances": fit.mixture.variances,
    }
    with create(path, ARTIFACT, VERSION, stamp) as target:
        for name, data in datasets.items():
            target.create_dataset(name, data=data, fletcher32=True)
        target.attrs.update(
            num_descriptors=num_descriptors,
            num_videos=num_videos,
            log_likelihood=fit.log_likelihood,
            num_iterations=fit.num_iterations,
            has_converged=int(fit.has_converged),
        )


def read_encoder(path: Path) -> tuple[PrincipalAxes, DiagonalMixture]:
    with open_checked(path, ARTIFACT, VERSION, RULE) as source:
        axes = (source[name][:] for name in ("pca_mean", "pca_axes", "pca_explained"))
        mixture = (source[name][:] for name in ("weights", "means", "variances"))
        return PrincipalAxes(*axes), DiagonalMixture(*mixture)


class FitEncoder(Arguments):
    samples: Files
    skipped_tables: Files
    pca: PcaConfig
    gmm: GmmConfig
    seed: int
    out: Output


def main(args: FitEncoder) -> None:
    shards = args.samples
    scatter, num_videos = ScatterAccumulator(NUM_DESCRIPTORS), 0
    for path in counted(shards, len(shards), "fit PCA", "shards"):
        for _, descriptors in read_sample(path):
            if not args.pca.include_hog:
                descriptors[:, HOG_COLUMNS] = 0  # Constant columns get no weight in any axis.
            scatter.add(descriptors)
            num_videos += 1
    check_skipped_share(read_problems("sample_descriptors", *args.skipped_tables), num_videos)
    axes, num_descriptors = scatter.finish(args.pca.variance), scatter.count
    explained = f"{len(axes.axes)} axes explain {axes.explained.sum():.3f} of the variance"
    log.info(f"{num_descriptors} descriptors of {num_videos} videos: {explained}")
    projected = _project(shards, axes, num_descriptors)
    limit = args.gmm.num_restarts * args.gmm.num_iterations
    with Progress("fit mixture", limit, "iterations") as progress:
        fit = fit_mixture(projected, args.gmm, args.seed, progress.advance)
    write_encoder(args.out, axes, fit, args.stamp(), num_descriptors, num_videos)


def _project(shards: Sequence[Path], axes: PrincipalAxes, count: int) -> NDArray[np.float32]:
    projected = np.empty((count, len(axes.axes)), np.float32)
    start = 0
    for path in shards:
        for _, descriptors in read_sample(path):
            projected[start : start + len(descriptors)] = axes.project(descriptors)
            start += len(descriptors)
    return projected


if __name__ == "__main__":
    run(main, FitEncoder)
