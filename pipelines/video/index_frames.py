"""Command: index the videos in a dataset's frame shards, and list the skipped ones."""

from pipelines.io.command import run
from pipelines.io.parquet import schema_of
from pipelines.video.decoded_content import stamp_of_videos
from pipelines.video.frame_store import FrameStore, IndexedVideo
from pipelines.video.shards import IndexArguments, index_shards


class IndexFrames(IndexArguments):
    """Arguments of the command that indexes a dataset's frame shards."""

    def stamp(self) -> dict[str, str]:
        return super().stamp() | stamp_of_videos(self.skipped_tables)


def main(args: IndexFrames) -> None:
    store = FrameStore(args.shards)
    rows = [(key, location.shard, location.num_rows) for key, location in store.index.items()]
    index_shards(args, "decode_frames", schema_of(IndexedVideo), rows)


if __name__ == "__main__":
    run(main, IndexFrames)
