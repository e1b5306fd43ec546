"""Command: write the manifest of one split, with its usable videos.

Training and test jobs read it instead of the dataset's manifest, so that editing another split does
not rerun them.
"""

import os
import stat
from collections import Counter
from collections.abc import Iterable, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import NamedTuple

import msgspec

from pipelines.io.command import log, run
from pipelines.io.file_identity import file_state, sampled_digest
from pipelines.io.progress import reported
from pipelines.runner.datasets.build_manifest import JoinArguments, join_files
from pipelines.video.datasets.listing_cache import Digests
from pipelines.video.datasets.manifest import Video, shard_of, write_manifest
from pipelines.video.frame_folders import (
    fingerprint,
    fingerprinted,
    frame_rate,
    is_raw_stream,
    rate_file,
)
from pipelines.video.probed_files import ListedFile, read_list

# Planning gives each job its own list: the files of a shard (without labels, groups or splits), or
# the videos of one split. An edit therefore reruns only the jobs whose list changes. A changed file
# is detected by its size, plus a sampled hash if several files have the same size, as uncompressed
# videos do. Modification times are not listed, or copying a dataset would rerun everything;
# `edited_files` notices the edits that keep a file's size.


class ListedVideo(NamedTuple):
    """A video's annotations in one split."""

    video_id: str
    label: str | None
    group: str | None
    role: str


def shard_files(
    videos: Iterable[Video], root: str | None, num_shards: int, dataset: str = ""
) -> list[list[ListedFile]]:
    """Return the files of each shard, in the order of `videos`.

    Sizes are read below `root`. Pass None for generated videos, so that the lists are the same
    before and after generation. With the name of the `dataset`, digests are cached.
    """
    if root is None:
        files = [ListedFile(video.video_id, video.path, None) for video in videos]
    else:
        digests = Digests(dataset)
        try:
            files = _listed_files(videos, root, digests, f"Dataset {dataset}")
        finally:  # Save the digests so far, so that an interrupted listing resumes.
            digests.save()
    shards: list[list[ListedFile]] = [[] for _ in range(num_shards)]
    for file in files:
        shards[shard_of(file.video_id, num_shards)].append(file)
    return shards


def split_videos(videos: Iterable[Video], splits: Iterable[str]) -> dict[str, list[ListedVideo]]:
    by_split: dict[str, list[ListedVideo]] = {split: [] for split in splits}
    for video in videos:
        for split, role in video.roles.items():
            by_split[split].append(ListedVideo(video.video_id, video.label, video.group, role))
    return by_split


def encode_list(rows: Sequence[ListedFile] | Sequence[ListedVideo]) -> str:
    return msgspec.json.encode(rows).decode()


def _listed_files(
    videos: Iterable[Video], root: str, digests: Digests, label: str
) -> list[ListedFile]:
    # Path lookups are faster relative to an open directory, which Windows does not have.
    folder = os.open(root, os.O_RDONLY) if root and os.stat in os.supports_dir_fd else None
    inspected = [
        (video, *_size_and_state(video, root, folder))
        for video in reported(videos, f"{label}: reading sizes")
    ]
    if folder is not None:
        os.close(folder)
    size_counts = Counter(size for _, size, _ in inspected)
    has_rate_file = cache(lambda parent: rate_file(Path(root, parent, "video")))
    files = []
    for video, size, state in reported(inspected, f"{label}: hashing"):
        digest = ""
        is_frame_folder = size is None and state != ""
        with suppress(OSError):
            if is_frame_folder:
                digest = digests.get(root, video.path, state, fingerprint)
            elif size and size_counts[size] > 1:
                digest = digests.get(root, video.path, state, sampled_digest)
            may_use_rate = size and has_rate_file(video.path.rpartition("/")[0])
            if may_use_rate and is_raw_stream(path := Path(root, video.path)):
                digest += f" at {frame_rate(path)}"
        files.append(ListedFile(video.video_id, video.path, size, digest))
    return files


def _size_and_state(video: Video, root: str, folder: int | None) -> tuple[int | None, str]:
    """Return the size (None for a folder of frames) and `file_state`; (None, "") if missing."""
    try:
        status = os.stat(Path(root, video.path) if folder is None else video.path, dir_fd=folder)
        if not stat.S_ISDIR(status.st_mode):
            return status.st_size, file_state(status)
        timing, frames = fingerprinted(Path(root, video.path))
        return None, " ".join([timing, *(file_state(frame.stat()) for frame in frames)])
    except OSError:
        return None, ""


class SelectSplit(JoinArguments):
    videos: Path  # list of the split's videos, written during planning
    split: str


def main(args: SelectSplit) -> None:
    listed = read_list(args.videos, ListedVideo)
    videos, _ = join_files(
        args,
        [Video(row.video_id, "", row.label, row.group, {args.split: row.role}) for row in listed],
    )
    write_manifest(args.out, videos, args.stamp())
    log.info("split %s: %d of %d videos have a usable file", args.split, len(videos), len(listed))


if __name__ == "__main__":
    run(main, SelectSplit)
