"""Command: embed the videos of one shard of a dataset, as `motion embed` does."""

from collections.abc import Iterator, Sequence
from itertools import chain
from pathlib import Path

from pipelines.cli.load_model import load_model
from pipelines.features.embedding.embed_videos import Request, embed_into
from pipelines.features.embedding.growing_table import GrowingTable
from pipelines.features.embedding.table_store import Batch, FeatureTable, write_batches
from pipelines.io.command import Arguments, Output, run
from pipelines.io.errors import UnreadableVideoError, check_still_there, warn_of_skipped
from pipelines.video.probed_files import Problem, check_skipped_share, read_probed
from pipelines.video.video_versions import version_of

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
    with GrowingTable(path, request, args.stamp()) as table:
        borrowed = path.with_suffix(".borrowed")
        write_batches(borrowed, _rows_of_other_shards(table, videos), request.as_record())
        table.add_donor(borrowed)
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
        borrowed.unlink()
        write_batches(args.out, FeatureTable(path).batches(), request.as_record(), args.stamp())


def _rows_of_other_shards(table: GrowingTable, videos: Sequence[str]) -> Iterator[Batch]:
    """Yield the rows that the dataset's other shards have of a table's new videos.

    A renamed video falls into another shard, and a dataset that grows gets more shards. The rows
    are copied, since other jobs may be replacing their tables. Those jobs save what they drop
    first, so it is listed last.
    """
    wanted, copied = set[str](), set[str]()
    for video in videos:
        stored = table.stored_version(video)
        if (digest := version_of(video, stored, is_quick=True).digest)[:32] != stored.digest[:32]:
            wanted.add(digest[:32])  # The start of a digest needs only samples of the file.
    for pattern in ("shard-*.parquet", "shard-*.replaced/[0-9]*.parquet"):
        for file in sorted({*table.path.parent.glob(pattern)} - {table.path}) if wanted else ():
            shard = FeatureTable(file)
            columns = (batch["digest"].to_pylist() for batch in shard.batches(["video"]))
            if digests := {digest for digest in chain(*columns) if digest[:32] in wanted} - copied:
                for batch in shard.batches():
                    rows = batch.filter(
                        [digest in digests for digest in batch["digest"].to_pylist()]
                    )
                    copied.update(rows["digest"].to_pylist())
                    yield rows


if __name__ == "__main__":
    run(main, EmbedShard)
