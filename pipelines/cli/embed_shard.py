"""Command: embed the videos of one shard of a dataset, as `motion embed` does."""

import shutil
from pathlib import Path

from pipelines.cli.load_model import load_model
from pipelines.features.embedding.embed_videos import Request, embed_into
from pipelines.features.embedding.growing_table import GrowingTable
from pipelines.io.atomic import atomic_path
from pipelines.io.command import Arguments, Output, run
from pipelines.io.errors import UnreadableVideoError, check_still_there, warn_of_skipped
from pipelines.video.probed_files import Problem, check_skipped_share, read_probed

# Snakemake deletes a job's output before it runs again, so the tables grow in this folder.
CACHE = Path("scratch/embeddings")


class EmbedShard(Arguments, kw_only=True):
    model: str  # As for `motion embed`.
    every: float | None = None  # Length of a segment in seconds; None for whole videos.
    shown: float | None = None  # Length of the window around a segment in seconds.
    root: Path
    videos: Path  # Table of the probed videos.
    threads: int = 1  # Videos or segments processed in parallel.
    out: Output


def main(args: EmbedShard) -> None:
    request = Request(load_model(args.model), args.every, args.shown)
    videos = [(args.root / video.path).as_posix() for video in read_probed(args.videos)]
    path = CACHE / request.key() / args.out.parent.name / args.out.name
    # A dataset that grows gets more shards, which reuse the rows of the former ones.
    same_set = f"*-of-{path.name.rpartition('-of-')[2]}"
    donors = [
        file for file in sorted(path.parent.glob("shard-*.parquet")) if not file.match(same_set)
    ]
    with GrowingTable(path, request, donors, args.stamp()) as table:
        skipped = []
        for video, error in embed_into(table, videos, args.threads).items():
            check_still_there(Path(video))
            if not isinstance(error, UnreadableVideoError):
                raise error
            warn_of_skipped([error])
            skipped.append(Problem(video, "embed_shard", error.kind, error.detail))
        check_skipped_share(skipped, len(videos) - len(skipped))
        table.keep_only(videos)
        table.merge()
        with atomic_path(args.out) as partial:
            shutil.copyfile(path, partial)


if __name__ == "__main__":
    run(main, EmbedShard)
