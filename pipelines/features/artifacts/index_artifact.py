"""Command: list the files that hold one artifact of a whole dataset, and the skipped videos."""

import json
import os
from pathlib import Path
from typing import NamedTuple

from pipelines.features.artifacts.readers import Artifact, open_files
from pipelines.io.command import Files, log, run
from pipelines.io.errors import ConfigError, ContractError
from pipelines.io.parquet import read_columns, read_rows, read_stamp, write_rows
from pipelines.io.system import slashed
from pipelines.video.probed_files import Problem, check_skipped_share, read_problems, write_problems
from pipelines.video.shards import ShardArguments

RULE = "index_artifact"


class ArtifactRow(NamedTuple):
    """One row per video, naming the file with its arrays; `pipelines.load_artifact` reads them.

    Rows are sorted by id. The stamp's `written` is the modification time of the newest listed file,
    so this table changes whenever one of them does.
    """

    video_id: str
    file: str  # Path of the file with the video's arrays, relative to this table's folder.


class IndexArtifact(ShardArguments, kw_only=True):
    kind: str
    dataset: str
    stored: Files  # The shards, or the table of pseudo-labels.
    skipped_tables: Files  # Tables of the videos that upstream stages skipped.
    listing_problems: tuple[Problem, ...]


def main(args: IndexArtifact) -> None:
    rows = []
    for path in args.stored:
        # Don't resolve symlinks below results/: a symlink to another disk would give a relative
        # path that breaks when the project moves.
        results = Path(os.path.commonpath([path, args.out]))
        shard = results.resolve() / path.relative_to(results)
        file = slashed(os.path.relpath(shard, args.out.parent.resolve()))
        rows += [ArtifactRow(key, file) for key in open_files(args.kind, args.dataset, [path])]
    skipped = [*args.listing_problems, *read_problems("", *args.skipped_tables)]
    if args.kind != "pseudolabels":  # Pseudo-labels may cover only part of the dataset.
        check_skipped_share(skipped, len(rows), least=1)
    stamp = args.stamp()
    # Store the newest shard's mtime: Snakemake notices a small input only if its content changes.
    written = max(path.stat().st_mtime_ns for path in args.stored)
    write_rows(args.out, sorted(rows), ArtifactRow, stamp | {"written": str(written)})
    write_problems(args.skipped, skipped, stamp)
    log.info("%d videos, %d skipped", len(rows), len(skipped))


def listed_files(index: Path) -> list[Path]:
    """Return the shards that an index lists, and raise a ContractError if one is missing."""
    names = sorted({row.file for row in read_rows(index, ArtifactRow, RULE)})
    folder = index.resolve().parent
    paths = [Path(os.path.normpath(folder / name)) for name in names]
    for path in paths:
        if not path.is_file():
            raise ContractError(
                f"{index} lists {path}, which is missing. Make the table again, and keep it in "
                "results/, since it only points to the files with the arrays"
            )
    return paths


def load_artifact(path: str | Path) -> Artifact:
    """Open a dataset's frames, flow, flow edges, Fisher vectors, clip features or pseudo-labels.

    Args:
        path: A file such as `results/artifacts/paper/ucf101/flow.parquet`.

    Returns:
        A mapping from video ids to arrays; [extraction](extract.md#in-python) has their shapes.

    Raises:
        PipelineError: If the file, or one that it lists, is missing or damaged.
    """
    path = Path(path)
    if not path.is_file() or read_columns(path) != [*ArtifactRow._fields]:
        raise ConfigError(
            f"{path}: expected a file such as results/artifacts/PRESET/DATASET/flow.parquet, found "
            f"{'another kind of' if path.is_file() else 'no such'} file; `motion make` builds one"
        )
    settings = json.loads(read_stamp(path)["config"])
    return open_files(settings["kind"], settings["dataset"], listed_files(path))


if __name__ == "__main__":
    run(main, IndexArtifact)
