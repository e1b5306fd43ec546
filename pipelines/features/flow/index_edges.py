"""Command: index the videos in a dataset's edge shards, and list the skipped ones."""

from pipelines.features.flow.edge_store import EDGE_INDEX_SCHEMA, EdgeStore
from pipelines.io.command import run
from pipelines.video.shards import IndexArguments, index_shards


class IndexEdges(IndexArguments):
    """Arguments for indexing a dataset's motion map shards."""


def main(args: IndexEdges) -> None:
    store = EdgeStore(args.shards)
    rows = [
        (key, store.index[key].shard, count, store.first_frame, float(store.means(key).mean()))
        for key, count in store.num_frames.items()
    ]
    index_shards(args, "extract_edges", EDGE_INDEX_SCHEMA, rows)


if __name__ == "__main__":
    run(main, IndexEdges)
