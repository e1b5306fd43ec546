"""Command: extract the appearance features of one shard's videos."""

from pathlib import Path

from threadpoolctl import threadpool_limits  # type: ignore[import-untyped]

from pipelines.features.descriptors.appearance import AppearanceEncoder, read_encoder
from pipelines.io.command import run
from pipelines.io.features_store import CACHES
from pipelines.io.file_identity import sampled_digest
from pipelines.video.probed_files import read_probed
from pipelines.video.shards import VideoArguments, write_shard_features

# Feature cache, with one folder per encoder and results version.
CACHE = CACHES["describe_looks"]


class DescribeLooks(VideoArguments):
    encoder: Path  # Output of `fetch_encoder`.
    ids: frozenset[str]  # Videos to process.
    threads: int = 1  # Number of videos processed in parallel.


def main(args: DescribeLooks) -> None:
    encoder = read_encoder(args.encoder)
    extractor = AppearanceEncoder(encoder)
    stamp = args.stamp()
    videos = [video for video in read_probed(args.videos) if video.video_id in args.ids]
    cache = CACHE / f"{stamp['code']}-{sampled_digest(args.encoder)}"
    # Videos run in parallel; additional BLAS threads would mostly busy-wait.
    with threadpool_limits(1, "blas"):
        write_shard_features(
            args,
            videos,
            extractor.encode_file,
            extractor.num_features,
            cache,
            stamp,
            num_threads=args.threads,
        )


if __name__ == "__main__":
    run(main, DescribeLooks)
