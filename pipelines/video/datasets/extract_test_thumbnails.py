"""Command: store thumbnails of a split's clips, to find their footage in pretraining videos."""

from functools import partial
from pathlib import Path

from pipelines.io.command import Arguments, Output, run
from pipelines.video.datasets.extract_thumbnails import write_thumbnails
from pipelines.video.datasets.held_out_videos import held_out_clips, training_examples
from pipelines.video.datasets.manifest import read_manifest
from pipelines.video.thumbnails import CLIP_FPS, decode_thumbnails


class ExtractTestThumbnails(Arguments):
    root: Path
    manifest: Path
    split: str
    out: Output


def main(args: ExtractTestThumbnails) -> None:
    labelled = read_manifest(args.manifest, "select_split")
    clips = [*held_out_clips(labelled, args.split), *training_examples(labelled, args.split)]
    read = partial(decode_thumbnails, args.root, fps=CLIP_FPS)
    write_thumbnails(args.out, clips, read, args.stamp())


if __name__ == "__main__":
    run(main, ExtractTestThumbnails)
