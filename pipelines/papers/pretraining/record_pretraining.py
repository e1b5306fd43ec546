"""Command: add a pretraining's videos and training curves to its network's folder."""

from pathlib import Path

from pipelines.io.atomic import write_bytes
from pipelines.io.command import Arguments, Files, Output, run
from pipelines.io.file_identity import file_digest
from pipelines.video.datasets.pretraining_videos import (
    list_pretraining_videos,
    write_pretraining_videos,
)


class RecordPretraining(Arguments, kw_only=True):
    roots: dict[str, str]  # The folder of each dataset.
    model: Path  # The exported network.
    curve: Path  # The figure of the training curves.
    source_list: Path  # The output of select_source.
    manifests: Files  # The manifests of the pretraining datasets' splits.
    labelled: Path | None = None  # The manifest of a teacher's split.
    out: Output
    curve_file: Output


def main(args: RecordPretraining) -> None:
    roots = {dataset: Path(root) for dataset, root in args.roots.items()}
    videos = list_pretraining_videos(args.source_list, args.manifests, args.labelled, roots)
    stamp = {**args.stamp(), "model_digest": file_digest(args.model)}
    write_pretraining_videos(args.out, videos, stamp)
    write_bytes(args.curve_file, args.curve.read_bytes())


if __name__ == "__main__":
    run(main, RecordPretraining)
