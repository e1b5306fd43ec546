"""Command: cluster the Fisher vectors of the source videos, with several K-means seeds."""

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Annotated, NamedTuple

import numpy as np
import pandas as pd
from msgspec.structs import replace
from numpy.typing import NDArray

from pipelines.features.clustering.fit_clusters import sample_units
from pipelines.features.clustering.kmeans import (
    Clustering,
    assign,
    describe_clusterings,
    fit_kmeans,
)
from pipelines.features.trajectories.encode_fisher import stream_vectors
from pipelines.io.arrays import FloatArray
from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.errors import ConfigError, ContractError, remedy
from pipelines.io.hdf5 import create, fixed_length_text
from pipelines.io.parquet import Float32, read_table, schema_of, write_table
from pipelines.io.progress import counted
from pipelines.settings.clustering import VectorsConfig
from pipelines.video.datasets.select_source import read_source
from pipelines.video.probed_files import check_skipped_share, read_problems
from pipelines.video.segments import possible_clusters

ARTIFACT = "vector clusters"
VERSION = 1
RULE = "cluster_vectors"


class VectorClustersLayout:
    """Several K-means clusterings of the source videos' Fisher vectors."""

    centres: Annotated[np.float32, "clusterings, clusters, sketch_size"]  # Cluster centres.
    seeds: Annotated[np.int64, "clusterings"]  # Random seed of each K-means run.
    # Sum of the squared distances of the videos to their centres.
    inertia: Annotated[np.float64, "clusterings"]
    num_iterations: Annotated[np.int64, "clusterings"]  # Number of Lloyd iterations.
    num_videos: int  # Number of videos that the centres were fitted to.
    method: str  # The setting `method` (faiss or sklearn), which has no effect on the result.
    init: str  # Initialisation, k-means++ or random.


class Assignment(NamedTuple):
    """One row for each video and clustering, sorted by clustering and video id."""

    video_id: str
    clustering: int  # Clustering index, from 0.
    cluster: int  # Cluster index, from 0.
    distance: Float32  # Euclidean distance to the cluster's centre.


class VectorDiagnostic(NamedTuple):
    """Cluster statistics, and the agreement of each clustering with the others and the labels."""

    clustering: int  # Clustering index, from 0.
    cluster: int  # Cluster index, or -1 for the whole clustering.
    # Name of the statistic: size or mean_distance for a cluster. Cluster -1 has num_videos,
    # num_empty, inertia, entropy_bits and more, nmi_labels if there are labels, and
    # nmi_clustering_j for every other clustering j.
    measure: str
    value: float  # Value of the measure.


ASSIGNMENT_SCHEMA, VECTOR_DIAGNOSTICS_SCHEMA = schema_of(Assignment), schema_of(VectorDiagnostic)


def write_vector_clusters(
    args: ClusterVectors, runs: Sequence[Clustering], num_videos: int
) -> None:
    config = args.clustering
    datasets = {
        "centres": np.stack([run.centres for run in runs]),
        "seeds": config.first_seed + np.arange(len(runs)),
        "inertia": np.array([run.inertia for run in runs]),
        "num_iterations": np.array([run.num_iterations for run in runs], np.int64),
    }
    with create(args.out, ARTIFACT, VERSION, args.stamp()) as target:
        for name, data in datasets.items():
            target.create_dataset(name, data=data, fletcher32=True)
        target.attrs["num_videos"] = num_videos
        target.attrs["method"] = fixed_length_text(config.method)
        target.attrs["init"] = fixed_length_text(config.init)


def write_assignments(
    path: Path,
    video_ids: Sequence[str],
    clusters: NDArray[np.int64],
    distances: NDArray[np.float32],
    stamp: Mapping[str, str],
) -> None:
    """Write each video's cluster and distance to its centre; arrays are (clusterings, videos)."""
    num_clusterings, num_videos = clusters.shape
    frame = pd.DataFrame(
        {
            "video_id": list(video_ids) * num_clusterings,
            "clustering": np.repeat(np.arange(num_clusterings, dtype=np.int32), num_videos),
            "cluster": clusters.ravel().astype(np.int32),
            "distance": distances.ravel(),
        }
    )
    write_table(path, frame, ASSIGNMENT_SCHEMA, stamp)


def read_assignments(path: Path) -> tuple[tuple[str, ...], NDArray[np.int64]]:
    """Return the sorted video ids and their cluster indices, shape (clusterings, videos)."""
    frame = read_table(path, ASSIGNMENT_SCHEMA, RULE)
    table = frame.pivot_table("cluster", "clustering", "video_id", sort=True)
    is_complete = bool(table.notna().all(axis=None))
    if not is_complete or table.size != len(frame) or (frame["cluster"] < 0).any():
        raise ContractError(
            f"{path}: expected one row per video in every clustering; {remedy(RULE)}"
        )
    return tuple(map(str, table.columns)), table.to_numpy(np.int64)


class ClusterVectors(Arguments):
    vectors: Files
    skipped_tables: Files
    source: Path
    clustering: VectorsConfig
    out: Output
    assignments: Output
    diagnostics: Output


def main(args: ClusterVectors) -> None:
    config = args.clustering
    labels = read_source(args.source)
    videos = (
        (video_id, vector[None])
        for ids, vectors in _source_vectors(args, labels)
        for video_id, vector in zip(ids, vectors, strict=True)
    )
    vectors, num_videos = sample_units(videos, config.max_fit_videos, config.first_seed)
    skipped = read_problems("encode_fisher", *args.skipped_tables)
    check_skipped_share((row for row in skipped if row.video_id in labels), num_videos)
    log.info("%d of %d listed videos have vectors", num_videos, len(labels))
    num_clusters = possible_clusters(config.num_clusters, num_videos, labels)
    config = replace(config, num_clusters=num_clusters)
    runs = _fit(vectors, config)
    video_ids, clusters, distances = _assign(_source_vectors(args, labels), runs)
    classes = [labels[video_id] for video_id in video_ids]
    described = describe_clusterings(clusters, distances, config.num_clusters, classes)
    for row in described[described["cluster"] < 0].itertuples():
        log.info("clustering %d: %s %.6g", row.clustering, row.measure, row.value)
    stamp = args.stamp()
    write_vector_clusters(args, runs, len(vectors))
    write_table(args.diagnostics, described, VECTOR_DIAGNOSTICS_SCHEMA, stamp)
    write_assignments(args.assignments, video_ids, clusters, distances, stamp)


def _source_vectors(
    args: ClusterVectors, labels: Mapping[str, str | None]
) -> Iterator[tuple[list[str], FloatArray]]:
    """Yield each shard's video ids and Fisher vectors, keeping only the videos in `labels`."""
    num_videos = 0
    for part in stream_vectors(args.vectors):
        rows = [row for row, video_id in enumerate(part.video_ids) if video_id in labels]
        num_videos += len(rows)
        yield [part.video_ids[row] for row in rows], part.vectors[rows]
    if not num_videos:
        raise ContractError(
            f"none of the {len(labels)} videos in {args.source} has a vector in "
            f"{args.vectors[0]} or the other shards; expected vectors of the same datasets"
        )


def _fit(vectors: FloatArray, config: VectorsConfig) -> list[Clustering]:
    if config.num_clusters > len(vectors):
        raise ConfigError(
            f"clustering.vectors.num_clusters: expected at most the {len(vectors)} videos "
            f"of the source that have a vector, found {config.num_clusters}; lower it or add videos"
        )
    seeds = range(config.first_seed, config.first_seed + config.num_clusterings)
    return [
        fit_kmeans(vectors, config.num_clusters, config, seed, config.num_restarts)
        for seed in counted(seeds, len(seeds), "cluster vectors", "clusterings")
    ]


def _assign(
    shards: Iterator[tuple[list[str], FloatArray]], runs: Sequence[Clustering]
) -> tuple[list[str], NDArray[np.int64], FloatArray]:
    """Return sorted video ids, then nearest clusters and distances, each (clusterings, videos)."""
    ids: list[str] = []
    clusters, distances = [], []
    for video_ids, vectors in shards:
        assigned = [assign(vectors, run.centres) for run in runs]
        ids += video_ids
        clusters.append(np.stack([part for part, _ in assigned]))
        distances.append(np.stack([part for _, part in assigned]))
    order = sorted(range(len(ids)), key=ids.__getitem__)
    return (
        [ids[index] for index in order],
        np.concatenate(clusters, axis=1)[:, order],
        np.concatenate(distances, axis=1)[:, order],
    )


if __name__ == "__main__":
    run(main, ClusterVectors)
