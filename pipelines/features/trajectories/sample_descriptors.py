"""Command: sample descriptors from one shard's videos, for fitting the PCA and the mixture."""

import hashlib
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Annotated

import numpy as np

from pipelines.features.trajectories import track_trajectories
from pipelines.features.trajectories.tracks import NUM_DESCRIPTORS
from pipelines.io import hdf5
from pipelines.io.arrays import FloatArray
from pipelines.io.command import run
from pipelines.settings.motion import SampleConfig
from pipelines.video.datasets.select_source import read_source
from pipelines.video.probed_files import ProbedFile, read_probed
from pipelines.video.shards import write_shard

# Sampling of videos and of descriptors depends only on the seed and each video's id. Shards can
# thus be sampled independently, and adding a video displaces at most one other.


def choose_videos(video_ids: Iterable[str], num_videos: int, seed: int) -> frozenset[str]:
    """Select up to `num_videos` ids, those with the smallest hashes of seed and id."""
    ordered = sorted(video_ids, key=lambda video_id: _digest(seed, video_id))
    return frozenset(ordered[:num_videos])


def draw_descriptors(
    batches: Iterable[FloatArray], config: SampleConfig, seed: int, video_id: str
) -> tuple[FloatArray, int]:
    """Reservoir-sample R descriptors of a video; return them and the total number seen.

    With replacement the sample always has R rows. (The official code samples with replacement only
    if there are more than R descriptors, and otherwise takes each once.) Without replacement it has
    at most R. Only the sample and one batch are in memory.
    """
    rng = np.random.default_rng(list(_digest(seed, video_id)))
    size, num_seen = config.num_descriptors, 0
    sample = np.zeros((size if config.with_replacement else 0, NUM_DESCRIPTORS), np.float32)
    keys = np.empty(0)
    for descriptors in batches:
        num_seen += len(descriptors)
        if config.with_replacement:
            # R independent reservoirs of size 1.
            is_replaced = rng.random(size) < len(descriptors) / num_seen
            candidates = rng.integers(len(descriptors), size=size)
            sample[is_replaced] = descriptors[candidates[is_replaced]]
        else:
            # Assign random keys and keep the R smallest.
            keys = np.append(keys, rng.random(len(descriptors)))
            smallest = np.sort(np.argsort(keys, kind="stable")[:size])
            keys, sample = keys[smallest], np.concatenate([sample, descriptors])[smallest]
    return sample, num_seen


def _digest(seed: int, video_id: str) -> bytes:
    return hashlib.sha256(f"{seed} {video_id}".encode()).digest()


ARTIFACT = "descriptor sample"
VERSION = 1
RULE = "sample_descriptors"

# Descriptors per HDF5 chunk (0.9 MB); Video LA samples 500 from each video.
CHUNK_ROWS = 512


class SampleLayout(hdf5.VideoRowsLayout):
    """Trajectory descriptors sampled from a subset of the source videos, to fit the encoder.

    A shard is empty if none of its videos was sampled.
    """

    # Number of trajectories in each video before sampling.
    num_tracks: Annotated[np.int64, "videos"]
    descriptors: Annotated[np.float32, "rows, 426"]  # Same columns as in stored tracks.


class SampleWriter(hdf5.ArtifactWriter):
    def __init__(self, path: Path, stamp: Mapping[str, str]) -> None:
        super().__init__(path, ARTIFACT, VERSION, stamp)
        self._rows = hdf5.create_rows(
            self._target, "descriptors", (NUM_DESCRIPTORS,), np.float32, CHUNK_ROWS
        )
        self._num_tracks: list[int] = []

    def add(self, video_id: str, descriptors: FloatArray, num_tracks: int) -> None:
        """Append a video's sampled descriptors (R, 426) and its total number of trajectories."""
        hdf5.append_rows(self._rows, descriptors)
        self._num_rows[video_id] = len(descriptors)
        self._num_tracks.append(num_tracks)

    def _finish(self) -> None:
        super()._finish()
        hdf5.write_checked(self._target, "num_tracks", np.array(self._num_tracks, np.int64))


def read_sample(path: Path) -> Iterator[tuple[str, FloatArray]]:
    """Yield each video's id and descriptors (R, 426), in file order."""
    with hdf5.open_checked(path, ARTIFACT, VERSION, RULE) as source:
        descriptors = source["descriptors"]  # Opened once, to keep HDF5's chunk cache.
        for video_id, rows in hdf5.read_video_rows(source).items():
            yield video_id, descriptors[rows]


class SampleDescriptors(track_trajectories.TrackArguments):
    source: Path
    sample: SampleConfig


def main(args: SampleDescriptors) -> None:
    sampled_ids = choose_videos(read_source(args.source), args.sample.num_videos, args.seed)
    videos = {v.video_id: v for v in read_probed(args.videos) if v.video_id in sampled_ids}
    tracks = track_trajectories.build_track_source(args)

    def add(writer: SampleWriter, video: ProbedFile) -> None:
        descriptors = track_trajectories.stream_descriptors(tracks(video))
        sampled = draw_descriptors(descriptors, args.sample, args.seed, video.video_id)
        writer.add(video.video_id, *sampled)

    write_shard(args, videos, "sample_descriptors", SampleWriter, add)


if __name__ == "__main__":
    run(main, SampleDescriptors)
