"""Command: store a shard's thumbnails, in which `select_source` searches for test footage.

They come from the stored frames if those cover a video, so that it is not decoded twice.
"""

from collections.abc import Callable, Iterable
from pathlib import Path

import numpy as np

from pipelines.io.command import Arguments, Output, run
from pipelines.io.features_store import VideoFeatures, write_features
from pipelines.video.frame_store import FrameStore
from pipelines.video.probed_files import ProbedFile, read_probed
from pipelines.video.shards import each_usable
from pipelines.video.thumbnails import (
    SEARCHED_FPS,
    SIDE_PX,
    Thumbnails,
    decode_thumbnails,
    stored_thumbnails,
)


class ExtractThumbnails(Arguments):
    root: Path
    videos: Path  # Table of the probed videos.
    frames: Path  # The frame shard of these videos.
    out: Output


def main(args: ExtractThumbnails) -> None:
    store = FrameStore([args.frames])

    def read(video: ProbedFile) -> Thumbnails:
        return stored_thumbnails(store, video) or decode_thumbnails(args.root, video, SEARCHED_FPS)

    write_thumbnails(args.out, read_probed(args.videos), read, args.stamp())


def write_thumbnails(
    path: Path,
    videos: Iterable[ProbedFile],
    read: Callable[[ProbedFile], Thumbnails],
    stamp: dict[str, str],
) -> None:
    """Write the thumbnails of the videos, skipping those that can't be decoded."""

    def rows(video: ProbedFile) -> VideoFeatures:
        return read(video).as_features(video)

    usable = each_usable({video.video_id: video for video in videos}, "thumbnails", rows, [])
    write_features(path, usable, SIDE_PX**2, stamp, np.float16)


if __name__ == "__main__":
    run(main, ExtractThumbnails)
