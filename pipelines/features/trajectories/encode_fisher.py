"""Command: compute a count-sketched Fisher vector for each video of one shard.

Descriptors are streamed in batches into the mixture's sufficient statistics. All videos are
encoded, including those that the encoder was not fitted to.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Annotated

import numpy as np
from numpy.typing import NDArray

from pipelines.features.trajectories import track_trajectories
from pipelines.features.trajectories.fit_encoder import read_encoder
from pipelines.features.trajectories.mixture import (
    CHUNK_ROWS,
    DiagonalMixture,
    MixtureStatistics,
    Sums,
)
from pipelines.features.trajectories.tracks import NUM_DESCRIPTORS
from pipelines.io import hdf5
from pipelines.io.arrays import DoubleArray, FloatArray, gathered
from pipelines.io.command import run
from pipelines.io.errors import ContractError, remedy
from pipelines.settings.motion import FisherConfig, SketchConfig
from pipelines.video.probed_files import ProbedFile, read_probed
from pipelines.video.shards import write_shard

# Shapes: N descriptors, D dimensions, K components. A Fisher vector has 2KD entries: for each
# component, D for the mean, then D for the variance.
#
# With u = (x - mean_k) / sigma_k, the block of component k is the mean over descriptors of
#
# - ``paper``: p(k|x) / sqrt(w_k) * [u, (u^2 - 1) / sqrt(2)], Equations 5 and 6 of Tokmakov et al.,
#   "Unsupervised Learning of Video Representations via Dense Trajectory Clustering". These are the
#   gradients of log p(x) with respect to the mean and sigma, scaled by sigma / sqrt(w) and sigma /
#   sqrt(2 w);
# - ``official``: p(k|x) * [x - mean_k, sigma_k^2 - (x - mean_k)^2], as in the authors' code: no
#   whitening, no weights, and the second part negated. Only the scaling affects distances.


def fisher_vector(sums: Sums, mixture: DiagonalMixture, form: str = "paper") -> DoubleArray:
    """Return the unnormalised Fisher vector (2KD,) from one video's sufficient statistics.

    `form` is "paper" (whitened and weighted gradients) or "official" (the authors' code: neither).
    """
    s0 = sums.s0[:, None]
    first = sums.s1 - s0 * mixture.means
    second = sums.s2 - 2 * mixture.means * sums.s1 + s0 * mixture.means**2
    if form == "official":
        by_mean, by_variance = first, mixture.variances * s0 - second
    else:
        scale = 1.0 / np.sqrt(mixture.weights)[:, None]
        by_mean = scale * first / np.sqrt(mixture.variances)
        by_variance = scale / np.sqrt(2.0) * (second / mixture.variances - s0)
    return np.concatenate([by_mean, by_variance], axis=1).ravel() / sums.num_descriptors


def normalise(vector: DoubleArray, power: float) -> FloatArray:
    """Apply power normalisation, then L2 normalisation (Perronnin et al., ECCV 2010).

    The paper uses `power` 0.5; 1 disables power normalisation.
    """
    powered = np.sign(vector) * np.abs(vector) ** power
    length = float(np.linalg.norm(powered))
    if not np.isfinite(length) or length == 0:
        raise ValueError(f"cannot L2-normalise a vector with norm {length}")
    return np.asarray(powered / length, dtype=np.float32)


# Count sketch, a sparse random projection (Weinberger et al. 2009).
#
# Input i is added to output h_i with sign s_i, which preserves inner products in expectation. Both
# are balanced: h concatenates permutations of the outputs, and half of the signs are negative.


@dataclass(frozen=True)
class CountSketch:
    outputs: NDArray[np.int16]  # Output index of each input dimension, in [0, size).
    signs: NDArray[np.int8]  # Sign of each input dimension, -1 or 1.
    size: int  # Number of output dimensions.

    def apply(self, vector: FloatArray) -> FloatArray:
        sums = np.bincount(self.outputs, weights=vector * self.signs, minlength=self.size)
        return sums.astype(np.float32)


def draw_sketch(num_inputs: int, size: int, seed: int) -> CountSketch:
    """Sample a balanced count sketch from `num_inputs` to `size` dimensions."""
    rng = np.random.default_rng(seed)
    rounds = -(-num_inputs // size)
    outputs = np.concatenate([rng.permutation(size) for _ in range(rounds)])[:num_inputs]
    signs = rng.permutation(np.where(np.arange(num_inputs) % 2, 1, -1))
    return CountSketch(outputs.astype(np.int16), signs.astype(np.int8), size)


ARTIFACT = "vectors"
VERSION = 1
RULE = "encode_fisher"

VECTOR_CHUNK_ROWS = 64


class VectorsLayout:
    """One sketched Fisher vector per video, from an encoder fitted to the source videos.

    Each Fisher vector has 2 * `num_components` * `num_dimensions` entries. It is power-normalised,
    L2-normalised and then reduced by a count sketch.
    """

    video_id: Annotated[str, "videos"]
    num_tracks: Annotated[np.int64, "videos"]  # Number of trajectories that were averaged.
    vectors: Annotated[np.float32, "videos, sketch_size"]  # Count sketches, not renormalised.
    # Unit-norm vectors before sketching; only stored with `encoding.fisher.keep_unsketched`.
    fisher_vectors: Annotated[np.float32, "videos, entries"]
    sketch_outputs: Annotated[np.int16, "entries"]  # Sketch index that each entry is added to.
    sketch_signs: Annotated[np.int8, "entries"]  # Sign of each entry in the sketch, -1 or 1.
    sketch_size: int  # Dimension of the sketch.
    num_components: int  # Number of components of the mixture.
    num_dimensions: int  # Number of principal axes.
    form: str  # Form of the Fisher vector, paper or official.
    power: float  # Exponent of the power normalisation.


class VectorWriter(hdf5.ArtifactWriter):
    """Writer of a shard's Fisher vectors; `shape` is the mixture's (components, dimensions)."""

    def __init__(
        self,
        path: Path,
        sketch: CountSketch,
        shape: tuple[int, ...],
        fisher: FisherConfig,
        stamp: Mapping[str, str],
    ) -> None:
        super().__init__(path, ARTIFACT, VERSION, stamp)
        self._target.create_dataset("sketch_outputs", data=sketch.outputs, fletcher32=True)
        self._target.create_dataset("sketch_signs", data=sketch.signs, fletcher32=True)
        self._target.attrs.update(
            sketch_size=sketch.size,
            num_components=shape[0],
            num_dimensions=shape[1],
            form=hdf5.fixed_length_text(fisher.form),
            power=fisher.power,
        )
        sizes = {"vectors": sketch.size}
        if fisher.keep_unsketched:
            sizes["fisher_vectors"] = len(sketch.outputs)
        self._rows = {}
        for name, size in sizes.items():
            # Limit chunks to 1 MB; an unsketched vector is 280 kB with the paper's settings.
            chunk = max(1, min(VECTOR_CHUNK_ROWS, 262144 // size))
            self._rows[name] = hdf5.create_rows(self._target, name, (size,), np.float32, chunk)
        self._num_tracks: dict[str, int] = {}

    def add(
        self, video_id: str, vector: FloatArray, fisher_vector: FloatArray, num_tracks: int
    ) -> None:
        """Append one video's sketch (S,), Fisher vector (2KD,) and trajectory count."""
        arrays = {"vectors": vector, "fisher_vectors": fisher_vector}
        for name, rows in self._rows.items():
            hdf5.append_rows(rows, arrays[name][None])
        self._num_tracks[video_id] = num_tracks

    def _finish(self) -> None:
        # Each video has one row, so there are no offsets.
        hdf5.write_checked(self._target, "video_id", hdf5.fixed_length_texts([*self._num_tracks]))
        num_tracks = np.array([*self._num_tracks.values()], np.int64)
        hdf5.write_checked(self._target, "num_tracks", num_tracks)


@dataclass(frozen=True)
class VideoVectors:
    """Video ids and their Fisher vectors, one row per video."""

    video_ids: tuple[str, ...]
    vectors: FloatArray


def stream_vectors(paths: Sequence[Path], name: str = "vectors") -> Iterator[VideoVectors]:
    """Yield the vectors of each shard; `name` "fisher_vectors" selects the unsketched ones."""
    first: tuple[object, ...] | None = None
    seen: set[str] = set()
    for path in paths:
        part, signature = _read(path, name)
        first = first or signature
        if signature != first:
            raise ContractError(
                f"{path}: its vectors use a different sketch or form than those of "
                f"{paths[0]}; {remedy(RULE)}"
            )
        if len(set(part.video_ids)) < len(part.video_ids) or not seen.isdisjoint(part.video_ids):
            raise ContractError(
                f"{path}: a video occurs twice in the {len(paths)} shards starting at {paths[0]}"
            )
        seen.update(part.video_ids)
        yield part


def read_all_vectors(paths: Sequence[Path]) -> VideoVectors:
    """Read the sketched Fisher vectors of all shards, sorted by video id."""
    parts = list(stream_vectors(paths))
    video_ids = sorted(video_id for part in parts for video_id in part.video_ids)
    rows = {video_id: row for row, video_id in enumerate(video_ids)}
    vectors = np.empty((len(video_ids), parts[0].vectors.shape[1]), np.float32)
    for part in parts:
        vectors[[rows[video_id] for video_id in part.video_ids]] = part.vectors
    return VideoVectors(tuple(video_ids), vectors)


def _read(path: Path, name: str) -> tuple[VideoVectors, tuple[object, ...]]:
    with hdf5.open_checked(path, ARTIFACT, VERSION, RULE) as source:
        ids = tuple(raw.decode() for raw in source["video_id"][:])
        if name not in source:
            raise ContractError(
                f"{path} has no unsketched vectors; set encoding.fisher.keep_unsketched and run "
                f"rule {RULE} again"
            )
        vectors = source[name][:]
        attributes = ("sketch_size", "num_components", "num_dimensions", "form", "power")
        signature: list[object] = [source.attrs[key] for key in attributes]
        signature += [source[key][:].tobytes() for key in ("sketch_outputs", "sketch_signs")]
        if len(ids) != len(vectors):
            raise OSError(f"{len(ids)} ids, {len(vectors)} vectors")
    return VideoVectors(ids, vectors), tuple(signature)


class EncodeFisher(track_trajectories.TrackArguments):
    encoder: Path
    fisher: FisherConfig
    sketch: SketchConfig


def main(args: EncodeFisher) -> None:
    videos = {video.video_id: video for video in read_probed(args.videos)}
    tracks = track_trajectories.build_track_source(args)
    axes, mixture = read_encoder(args.encoder)
    sketch = draw_sketch(2 * mixture.means.size, args.sketch.size, args.seed)
    fisher = args.fisher

    def add(writer: VectorWriter, video: ProbedFile) -> None:
        statistics = MixtureStatistics(mixture)
        rows = track_trajectories.stream_descriptors(tracks(video), fisher.max_tracks)
        # Few tracks end in any one frame, so merge them into larger batches.
        for descriptors in gathered(rows, CHUNK_ROWS * NUM_DESCRIPTORS):
            statistics.add(axes.project(descriptors))
        sums = statistics.finish()
        vector = normalise(fisher_vector(sums, mixture, fisher.form), fisher.power)
        writer.add(video.video_id, sketch.apply(vector), vector, sums.num_descriptors)

    open_writer = partial(VectorWriter, sketch=sketch, shape=mixture.means.shape, fisher=fisher)
    write_shard(args, videos, "encode_fisher", open_writer, add)


if __name__ == "__main__":
    run(main, EncodeFisher)
