"""Command: fit K-means to the temporal units of the source videos (MotionFit, section 3.2).

A unit is a run of consecutive clips that gets one pseudo-label. Its feature is their mean, and it
spans from the first frame of its first clip to the last frame of its last clip, inclusive.
"""

import hashlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, cast

import numpy as np
from numpy.typing import NDArray

from pipelines.features.clustering.kmeans import Clustering, fit_kmeans
from pipelines.io.arrays import FloatArray
from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.errors import ConfigError, ContractError
from pipelines.io.features_store import VideoFeatures, read_features
from pipelines.io.hdf5 import create, fixed_length_text, open_checked, read_text
from pipelines.io.progress import Progress
from pipelines.settings.clustering import Granularity, KmeansConfig, UnitsConfig
from pipelines.video.datasets.select_source import read_source

ARTIFACT = "clusters"
VERSION = 1
RULE = "fit_clusters"


class ClustersLayout:
    """The centres of a K-means run, and the definition of its temporal units."""

    centres: Annotated[np.float32, "clusters, features"]  # Cluster centres.
    granularity: str  # One of clip, segment-actionbytes, segment-thirds and video.
    percentile: float  # Percentile p that sets segment boundaries (MotionFit Eq. 4), 0 to 100.
    num_units: int  # Number of clips, segments or videos that the centres were fitted to.
    inertia: float  # Sum of the squared distances of the fitted samples to their centres.
    num_iterations: int  # Number of Lloyd iterations.


@dataclass(frozen=True)
class StoredClusters:
    clustering: Clustering
    units: UnitsConfig
    num_units: int  # Number of clips, segments or videos that the centres were fitted to.


def write_clusters(path: Path, clusters: StoredClusters, stamp: Mapping[str, str]) -> None:
    with create(path, ARTIFACT, VERSION, stamp) as target:
        target.create_dataset("centres", data=clusters.clustering.centres, fletcher32=True)
        target.attrs["granularity"] = fixed_length_text(clusters.units.granularity)
        target.attrs["percentile"] = clusters.units.percentile
        target.attrs["num_units"] = clusters.num_units
        target.attrs["inertia"] = clusters.clustering.inertia
        target.attrs["num_iterations"] = clusters.clustering.num_iterations


def read_clusters(path: Path) -> StoredClusters:
    with open_checked(path, ARTIFACT, VERSION, RULE) as source:
        attributes, centres = source.attrs, np.asarray(source["centres"][:], np.float32)
        granularity = cast("Granularity", read_text(attributes["granularity"]))
        return StoredClusters(
            Clustering(centres, float(attributes["inertia"]), int(attributes["num_iterations"])),
            UnitsConfig(granularity, float(attributes["percentile"])),
            int(attributes["num_units"]),
        )


NUM_THIRDS = 3


def source_units(
    features: Sequence[Path], source: Path, config: UnitsConfig, task: str
) -> Iterator[VideoFeatures]:
    """Yield each source video's features, pooled by `make_units`; `task` is the progress label."""
    wanted = read_source(source)
    with Progress(task, len(wanted), "videos") as progress:
        for video in read_features(*features):
            if video.video_id in wanted:
                yield make_units(config, video)
                progress.advance()
    if not progress.done:
        raise ContractError(
            f"none of the {len(wanted)} videos in {source} has features in {features[0]} or "
            "the other shards; expected features of the same datasets"
        )
    # A video has no features if it could not be decoded; skipped.parquet lists those.
    log.info("%d of %d listed videos have features", progress.done, len(wanted))


def make_units(config: UnitsConfig, clips: VideoFeatures) -> VideoFeatures:
    """Average a video's clip features over each temporal unit (clip, segment or whole video)."""
    starts = _first_clips(config, clips.features)
    ends = np.append(starts[1:], len(clips.features))
    sums = np.add.reduceat(clips.features.astype(np.float64), starts, axis=0)
    return VideoFeatures(
        clips.video_id,
        clips.first_frame[starts],
        clips.last_frame[ends - 1],
        (sums / (ends - starts)[:, None]).astype(np.float32),
    )


def _first_clips(config: UnitsConfig, features: NDArray[np.floating]) -> NDArray[np.int64]:
    """Return the index of each unit's first clip, given clip features (T, D)."""
    clips = np.arange(len(features))
    if config.granularity == "clip":
        # One pseudo-label per clip, the best granularity in MotionFit's Table 2.
        return clips
    if config.granularity == "segment-thirds":
        # Earlier thirds take the leftover clips; with under 3 clips, each is its own segment.
        return np.array([part[0] for part in np.array_split(clips, NUM_THIRDS) if len(part)])
    if config.granularity == "segment-actionbytes" and len(clips) > 1:
        # MotionFit Eq. 4: a segment starts where the L1 distance between successive clip features
        # exceeds their p-th percentile. The paper leaves open p and whether the percentile is
        # global. It is per video here, since only then is "the number of segments in a video
        # directly proportional to its length".
        steps = np.abs(np.diff(features.astype(np.float64), axis=0)).sum(axis=1)
        tau = np.percentile(steps, config.percentile)
        return np.concatenate([[0], np.flatnonzero(steps > tau) + 1])
    return clips[:1]


# For bottom-k sampling: a video's id, a random key (S,) per segment, and the features (S, D).
Candidates = tuple[str, NDArray[np.float64], FloatArray]


def sample_units(
    videos: Iterable[tuple[str, FloatArray]], max_units: int | None, seed: int
) -> tuple[FloatArray, int]:
    """Sample at most `max_units` feature rows (units) from a stream of (video id, features).

    Returns the sample (N, D), ordered by video id and time, and the total number of units.

    This is bottom-k sampling: each unit gets a random key that depends only on the seed and its
    video's id, and the smallest keys win. The order of shards therefore does not matter, and adding
    a video replaces few units. Memory is bounded by twice `max_units` plus one video.
    """
    candidates: list[Candidates] = []
    num_candidates = num_seen = 0
    for video_id, features in videos:
        digest = hashlib.sha256(f"{seed} {video_id}".encode()).digest()
        candidates.append(
            (video_id, np.random.default_rng(list(digest)).random(len(features)), features)
        )
        num_seen += len(features)
        num_candidates += len(features)
        if max_units is not None and num_candidates > 2 * max_units:
            candidates, num_candidates = _with_smallest_keys(candidates, max_units), max_units
    if max_units is not None and num_candidates > max_units:
        candidates = _with_smallest_keys(candidates, max_units)
    candidates.sort(key=lambda video: video[0])
    return np.concatenate([features for _, _, features in candidates]), num_seen


def _with_smallest_keys(videos: list[Candidates], count: int) -> list[Candidates]:
    largest = np.partition(np.concatenate([keys for _, keys, _ in videos]), count - 1)[count - 1]
    masked = ((video_id, keys, rows, keys <= largest) for video_id, keys, rows in videos)
    return [
        (video_id, keys[mask], rows[mask]) for video_id, keys, rows, mask in masked if mask.any()
    ]


class FitClusters(Arguments):
    features: Files
    source: Path
    units: UnitsConfig
    kmeans: KmeansConfig
    seed: int
    out: Output


def main(args: FitClusters) -> None:
    units, kmeans = args.units, args.kmeans
    videos = source_units(args.features, args.source, units, "read features")
    features, num_units = sample_units(
        ((video.video_id, video.features) for video in videos), kmeans.max_fit_units, args.seed
    )
    num_clusters = min(kmeans.num_clusters, len(features) // 2)
    if num_clusters < 2:
        raise ConfigError(
            f"{args.source}: {len(features)} clips are too few to cluster; add source videos"
        )
    if num_clusters < kmeans.num_clusters:
        change = f"reduced from {kmeans.num_clusters} to {num_clusters}"
        log.warning(f"clustering.kmeans.num_clusters: {change}, because there are too few clips")
    clustering = fit_kmeans(features, num_clusters, kmeans, args.seed, kmeans.num_restarts)
    log.info(f"{num_clusters} clusters of {len(features)} out of {num_units} units: {clustering}")
    write_clusters(args.out, StoredClusters(clustering, units, len(features)), args.stamp())


if __name__ == "__main__":
    run(main, FitClusters)
