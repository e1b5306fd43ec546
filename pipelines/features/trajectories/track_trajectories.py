"""Command: extract and store all dense trajectories of the videos in one manifest shard."""

import itertools
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial
from pathlib import Path
from typing import Annotated, NamedTuple

import numpy as np

from pipelines.features.trajectories.boxes_store import BoxesTable
from pipelines.features.trajectories.extraction import stream_trajectories
from pipelines.features.trajectories.tracks import (
    INFO_COLUMNS,
    NUM_DESCRIPTORS,
    NUM_INFO,
    TrackBatch,
)
from pipelines.io import hdf5
from pipelines.io.arrays import FloatArray, gathered
from pipelines.io.command import log, run
from pipelines.io.errors import ConfigError, ContractError, UnreadableVideoError, remedy
from pipelines.io.parquet import Int64, schema_of
from pipelines.settings.motion import DescriptorKind, TrajectoryParameters
from pipelines.video.probed_files import ProbedFile, read_probed, read_problems
from pipelines.video.shards import ShardArguments, VideoArguments, write_shard

ARTIFACT = "tracks"
VERSION = 1
RULE = "track_trajectories"

# Tracks per HDF5 chunk: 0.9 MB, which fits into HDF5's 1 MB chunk cache while it is written.
CHUNK_ROWS = 1024
_LAST_FRAME = INFO_COLUMNS.index("last_frame")
_NO_TRACKS = TrackBatch(
    np.empty((0, NUM_INFO), np.float32), np.empty((0, NUM_DESCRIPTORS), np.float32)
)


class TracksLayout(hdf5.VideoRowsLayout):
    """Improved dense trajectories; see `pipelines.features.trajectories.tracks` for the columns.

    Storing them is optional, since 250 frames of 320x240 px give 25,000 to 50,000 tracks.
    """

    # Columns as in `INFO_COLUMNS`. Lengths are in px; frame indices refer to the original video.
    info: Annotated[np.float32, "tracks, 10"]
    # The columns are trajectory (30), HOG (96), HOF (108), MBHx (96) and MBHy (96).
    descriptors: Annotated[np.float16, "tracks, 426"]


class IndexedTracks(NamedTuple):
    """Index of the videos in a dataset's track shards."""

    video_id: str
    shard: int  # Shard index.
    num_tracks: Int64  # Number of tracks in the video.


TRACK_INDEX_SCHEMA = schema_of(IndexedTracks)


class TrackShardWriter(hdf5.ArtifactWriter):
    def __init__(self, path: Path, stamp: Mapping[str, str]) -> None:
        super().__init__(path, ARTIFACT, VERSION, stamp)
        self._info = hdf5.create_rows(
            self._target, "info", (NUM_INFO,), np.float32, CHUNK_ROWS, is_packed=True
        )
        self._descriptors = hdf5.create_rows(
            self._target, "descriptors", (NUM_DESCRIPTORS,), np.float16, CHUNK_ROWS, is_packed=True
        )

    def add(self, video_id: str, batches: Iterable[TrackBatch]) -> int:
        """Append a video's tracks and return their number; roll back if it is unreadable."""
        start = len(self._info)
        rows = (np.hstack([batch.info, batch.descriptors]) for batch in batches)
        try:
            # Few tracks end in any one frame, and each write has a high fixed cost.
            for chunk in gathered(rows, CHUNK_ROWS * (NUM_INFO + NUM_DESCRIPTORS)):
                hdf5.append_rows(self._info, chunk[:, :NUM_INFO])
                hdf5.append_rows(self._descriptors, chunk[:, NUM_INFO:].astype(np.float16))
        except UnreadableVideoError:
            self._info.resize(start, axis=0)
            self._descriptors.resize(start, axis=0)
            raise
        self._num_rows[video_id] = len(self._info) - start
        return self._num_rows[video_id]


class TrackReader:
    """Streaming reader of one track shard, holding only a few chunks in memory."""

    def __init__(self, path: Path) -> None:
        self._path = path
        with hdf5.open_checked(path, ARTIFACT, VERSION, RULE) as source:
            self._rows = hdf5.read_video_rows(source)
        self.num_tracks = {key: rows.stop - rows.start for key, rows in self._rows.items()}

    def stream(self, video_id: str) -> Iterator[TrackBatch]:
        """Yield a video's tracks, batched by their last frame."""
        if video_id not in self._rows:
            raise ContractError(
                f"{self._path} has no tracks of video {video_id!r}, nor was it skipped; "
                f"{remedy(RULE)}"
            )
        return self._batches(self._rows[video_id])

    def _batches(self, tracks: slice) -> Iterator[TrackBatch]:
        # Align reads with chunks, so that none is decompressed twice.
        first_border = (tracks.start // CHUNK_ROWS + 1) * CHUNK_ROWS
        borders = [tracks.start, *range(first_border, tracks.stop, CHUNK_ROWS), tracks.stop]
        pending = _NO_TRACKS
        with hdf5.open_checked(self._path, ARTIFACT, VERSION, RULE) as source:
            for low, high in itertools.pairwise(borders):
                info, rows = source["info"][low:high], source["descriptors"][low:high]
                info = np.concatenate([pending.info, info])
                rows = np.concatenate([pending.descriptors, rows.astype(np.float32)])
                boundaries = np.flatnonzero(np.diff(info[:, _LAST_FRAME])) + 1
                *complete, pending = map(
                    TrackBatch, np.split(info, boundaries), np.split(rows, boundaries), strict=False
                )
                yield from complete
        if len(pending.info):
            yield pending


# Later commands either recompute trajectories or read the stored ones. A seeded sample selects the
# same rows in both cases; stored values are float16 and differ by up to 2.5e-4.


class TrackArguments(ShardArguments, kw_only=True):
    """Arguments of commands that consume a shard's trajectories."""

    videos: Path
    descriptors: DescriptorKind
    tracks: TrajectoryParameters  # tracking parameters; ignored if stored tracks are read
    max_height_px: int | None
    seed: int
    root: Path | None = None  # Dataset folder. Computing trajectories needs it and `boxes`.
    boxes: Path | None = None
    stored_tracks: Path | None = None  # Shard to read the trajectories from, if they are stored.
    untracked: Path | None = None  # List of the videos that `stored_tracks` has skipped.


def build_track_source(args: TrackArguments) -> Callable[[ProbedFile], Iterator[TrackBatch]]:
    """Return a function that streams a video's trajectories or raises UnreadableVideoError."""
    if args.descriptors == "computed":
        if args.root is None or args.boxes is None:
            raise ConfigError("encoding.descriptors is computed: pass --root and --boxes")
        return partial(
            stream_trajectories,
            root=args.root,
            parameters=args.tracks,
            max_height_px=args.max_height_px,
            boxes=BoxesTable(args.boxes),
        )
    if args.stored_tracks is None or args.untracked is None:
        raise ConfigError("encoding.descriptors is stored: pass --stored-tracks and --untracked")
    reader = TrackReader(args.stored_tracks)
    problems = {problem.video_id: problem for problem in read_problems(RULE, args.untracked)}

    def stored_tracks(video: ProbedFile) -> Iterator[TrackBatch]:
        if video.video_id in problems:
            problem = problems[video.video_id]
            raise UnreadableVideoError(problem.kind, problem.detail)
        return reader.stream(video.video_id)

    return stored_tracks


def stream_descriptors(
    batches: Iterable[TrackBatch], max_tracks: int | None = None
) -> Iterator[FloatArray]:
    """Yield non-empty, finite descriptor batches (N, 426) of the first `max_tracks` tracks."""
    num_tracks = 0
    for batch in batches:
        rows = batch.descriptors
        if max_tracks is not None:
            rows = rows[: max_tracks - num_tracks]
        if not len(rows):
            continue
        if not np.isfinite(rows).all():
            raise UnreadableVideoError(
                "not-finite", f"trajectories {num_tracks} to {num_tracks + len(rows)} contain NaN"
            )
        num_tracks += len(rows)
        yield rows
        if num_tracks == max_tracks:
            return
    if not num_tracks:
        raise UnreadableVideoError("no-tracks", "no point moved long enough to be a trajectory")


class TrackTrajectories(VideoArguments):
    boxes: Path
    tracks: TrajectoryParameters
    max_height_px: int | None  # Taller videos are downscaled to this height.


def main(args: TrackTrajectories) -> None:
    boxes = BoxesTable(args.boxes)

    def add(writer: TrackShardWriter, video: ProbedFile) -> None:
        batches = stream_trajectories(video, args.root, args.tracks, args.max_height_px, boxes)
        log.info("%s: %d tracks", video.video_id, writer.add(video.video_id, batches))

    videos = {video.video_id: video for video in read_probed(args.videos)}
    write_shard(args, videos, "track_trajectories", TrackShardWriter, add)


if __name__ == "__main__":
    run(main, TrackTrajectories)
