"""Command: cluster the units of the source's videos by K-means (MotionFit section 3.2)."""

import hashlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, cast

import numpy as np
from numpy.typing import NDArray

from pipelines.clustering.kmeans import Clustering, fit_kmeans
from pipelines.data.select_source import read_source
from pipelines.io.arrays import FloatArray
from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.errors import ConfigError, ContractError
from pipelines.io.features_store import VideoFeatures, read_features
from pipelines.io.hdf5 import create, fixed_length_text, open_checked, read_text
from pipelines.io.progress import Progress
from pipelines.settings.clustering import Granularity, KmeansConfig, UnitsConfig

ARTIFACT = "clusters"
VERSION = 1
RULE = "fit_clusters"


class ClustersLayout:
    """The centres of a K-means run, and how its units were made."""

    centres: Annotated[np.float32, "clusters, features"]  # Cluster centres.
    granularity: str  # One of clip, segment-actionbytes, segment-thirds and video.
    percentile: float  # The p of MotionFit's Equation 4, 0 to 100.
    num_units: int  # Number of units that the centres were fitted to.
    inertia: float  # Sum of the squared distances of these units to their centres.
    num_iterations: int  # Number of Lloyd iterations.


@dataclass(frozen=True)
class StoredClusters:
    clustering: Clustering
    units: UnitsConfig
    num_units: int  # units that the centres were fitted to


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
        about, centres = source.attrs, np.asarray(source["centres"][:], np.float32)
        granularity = cast("Granularity", read_text(about["granularity"]))
        return StoredClusters(
            Clustering(centres, float(about["inertia"]), int(about["num_iterations"])),
            UnitsConfig(granularity, float(about["percentile"])),
            int(about["num_units"]),
        )


# Temporal units of a video that carry one pseudo-label each (MotionFit, section 3.2).
#
# A unit is a run of adjacent clips; its feature is their mean and its span reaches from the
# first frame of its first clip to the last frame of its last one (both inclusive).

NUM_THIRDS = 3


def source_units(
    features: Sequence[Path], source: Path, config: UnitsConfig, task: str
) -> Iterator[VideoFeatures]:
    """The units of each video of a source that has features, shard by shard.

    Other videos in the shards are passed over. `task` is what progress is reported as.
    """
    wanted = read_source(source)
    with Progress(task, len(wanted), "videos") as progress:
        for video in read_features(*features):
            if video.video_id in wanted:
                yield make_units(config, video)
                progress.advance()
    if not progress.done:
        raise ContractError(
            f"none of the {len(wanted)} videos in {source} has features in {features[0]} and "
            "others; expected features of the same datasets"
        )
    # Videos skipped when frames were decoded are listed in skipped.parquet.
    log.info("%d of %d listed videos have features", progress.done, len(wanted))


def make_units(config: UnitsConfig, clips: VideoFeatures) -> VideoFeatures:
    """Group the clips of one video, at least one, into units."""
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
    """The clips that begin a unit, of T with features (T, D)."""
    clips = np.arange(len(features))
    if config.granularity == "clip":
        # H = F, best in Table 2.
        return clips
    if config.granularity == "segment-thirds":
        # The first parts are a clip longer, or there is one clip each if T < 3.
        return np.array([part[0] for part in np.array_split(clips, NUM_THIRDS) if len(part)])
    if config.granularity == "segment-actionbytes" and len(clips) > 1:
        # Equation 4: a unit starts where the L1 step from the clip before exceeds tau. The paper
        # leaves open p and whether tau is the percentile of one video's steps or of all videos'.
        # We take each video's own: only then is "the number of segments in a video directly
        # proportional to its length", as the paper says. Steps equal to tau do not cut.
        steps = np.abs(np.diff(features.astype(np.float64), axis=0)).sum(axis=1)
        tau = np.percentile(steps, config.percentile)
        return np.concatenate([[0], np.flatnonzero(steps > tau) + 1])
    return clips[:1]


# Every unit gets a random key that depends on the seed and its video's id alone; the units
# with the smallest keys are kept, ordered by video id and time. So the order of shards does
# not matter, and a video that is added replaces few others.

# Id, keys (S,) and features (S, D) of a video.
Held = tuple[str, NDArray[np.float64], FloatArray]


def sample_units(
    videos: Iterable[tuple[str, FloatArray]], max_units: int | None, seed: int
) -> tuple[FloatArray, int]:
    """Keep at most `max_units` units, or all; holds twice as many, beside those of one video.

    Videos come as ids and the features (S, D) of their units in temporal order. Gives the sample
    (N, D), by video id and time, and how many units there were.
    """
    held: list[Held] = []
    num_held = num_seen = 0
    for video_id, features in videos:
        digest = hashlib.sha256(f"{seed} {video_id}".encode()).digest()
        held.append((video_id, np.random.default_rng(list(digest)).random(len(features)), features))
        num_seen += len(features)
        num_held += len(features)
        if max_units is not None and num_held > 2 * max_units:
            held, num_held = _with_smallest_keys(held, max_units), max_units
    if max_units is not None and num_held > max_units:
        held = _with_smallest_keys(held, max_units)
    held.sort(key=lambda video: video[0])
    return np.concatenate([features for _, _, features in held]), num_seen


def _with_smallest_keys(videos: list[Held], count: int) -> list[Held]:
    largest = np.partition(np.concatenate([keys for _, keys, _ in videos]), count - 1)[count - 1]
    masked = ((video_id, keys, rows, keys <= largest) for video_id, keys, rows in videos)
    return [
        (video_id, keys[kept], rows[kept]) for video_id, keys, rows, kept in masked if kept.any()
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
            f"{args.source}: {len(features)} clips are too few to be grouped; add source videos"
        )
    if num_clusters < kmeans.num_clusters:
        wanted = f"{num_clusters} for want of more clips, not {kmeans.num_clusters}"
        log.warning(f"clustering.kmeans.num_clusters: {wanted}")
    clustering = fit_kmeans(features, num_clusters, kmeans, args.seed, kmeans.num_restarts)
    log.info(f"{num_clusters} clusters of {len(features)} out of {num_units} units: {clustering}")
    made_by = args.stamp()
    write_clusters(args.out, StoredClusters(clustering, units, len(features)), made_by)


if __name__ == "__main__":
    run(main, FitClusters)
