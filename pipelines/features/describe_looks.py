"""Command: how one shard's videos look."""

from pathlib import Path

from threadpoolctl import threadpool_limits  # type: ignore[import-untyped]

from pipelines.features.appearance import Looks, read_encoder
from pipelines.io.command import run
from pipelines.io.provenance import sampled_digest
from pipelines.video.probed_files import read_probed
from pipelines.video.shards import VideoArguments, write_shard_features

# Features are kept here, in a folder for each encoder and version of the code.
KEPT = Path("scratch/looks")


class DescribeLooks(VideoArguments):
    encoder: Path  # This file has its weights.
    ids: frozenset[str]  # Only these videos are described.
    threads: int = 1  # Each thread looks at one video at a time.


def main(args: DescribeLooks) -> None:
    encoder = read_encoder(args.encoder)
    looks = Looks(encoder)
    marks = args.stamp()
    videos = [video for video in read_probed(args.videos) if video.video_id in args.ids]
    kept = KEPT / f"{marks['code']}-{sampled_digest(args.encoder)}"
    # Every video has a thread. More threads for its matrices would mostly wait, and busily so.
    with threadpool_limits(1, "blas"):
        write_shard_features(
            args,
            videos,
            looks.encode_file,
            looks.num_features,
            kept,
            marks,
            num_threads=args.threads,
        )


if __name__ == "__main__":
    run(main, DescribeLooks)
