"""Command: index the videos in a dataset's track shards, and list the skipped ones."""

from pipelines.features.trajectories.track_trajectories import RULE, TRACK_INDEX_SCHEMA, TrackReader
from pipelines.io.command import run
from pipelines.video.shards import IndexArguments, index_shards


class IndexTracks(IndexArguments):
    """Arguments for indexing a dataset's trajectory shards."""


def main(args: IndexTracks) -> None:
    rows = [
        (video_id, shard, num_tracks)
        for shard, path in enumerate(args.shards)
        for video_id, num_tracks in TrackReader(path).num_tracks.items()
    ]
    index_shards(args, RULE, TRACK_INDEX_SCHEMA, rows)


if __name__ == "__main__":
    run(main, IndexTracks)
