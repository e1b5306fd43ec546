"""Command: list the videos of one split that have a usable file, as a manifest of it alone.

What trains and tests on a split reads this and not the dataset's manifest, so that an edit of
another split trains nothing anew.
"""

import os
import stat
from collections import Counter
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import msgspec

from pipelines.data.build_manifest import JoinArguments, join_files
from pipelines.data.manifest import Video, shard_of, write_manifest
from pipelines.io.command import log, run
from pipelines.io.provenance import sampled_digest
from pipelines.video.frame_folders import fingerprint
from pipelines.video.probed_files import ListedFile, read_list

# Lists that planning hands to jobs: the files of a shard, the videos of a split.
#
# A shard's list knows nothing of labels, groups or splits, and a split's nothing of other splits:
# an edit of annotations re-runs what is told another list, and nothing else. The number of bytes is
# there so that a file of another size makes another list, and a digest where several have one size,
# as films without compression do. Times count for nothing: a copy of a dataset would re-run
# everything.


class ListedVideo(NamedTuple):
    """What annotations say of one video in one split."""

    video_id: str
    label: str | None
    group: str | None
    role: str


def shard_files(
    videos: Iterable[Video], root: str | None, num_shards: int
) -> list[list[ListedFile]]:
    """The files of every shard, in the order of `videos`.

    Their sizes are looked up below `root`; None where a rule makes the videos: a list must be the
    same before and after.
    """
    # The system follows paths faster from an open folder.
    folder = None if root is None else os.open(root, os.O_RDONLY)
    files = [_listed_file(video, root, folder) for video in videos]
    if folder is not None:
        os.close(folder)
    alike = Counter(file.size_bytes for file in files)
    shards: list[list[ListedFile]] = [[] for _ in range(num_shards)]
    for file in files:
        if root is not None and file.size_bytes and alike[file.size_bytes] > 1:
            with suppress(OSError):
                file = file._replace(digest=sampled_digest(Path(root, file.path)))
        shards[shard_of(file.video_id, num_shards)].append(file)
    return shards


def split_videos(videos: Iterable[Video], splits: Iterable[str]) -> dict[str, list[ListedVideo]]:
    """The videos of every split, in the order of `videos`."""
    by_split: dict[str, list[ListedVideo]] = {split: [] for split in splits}
    for video in videos:
        for split, role in video.roles.items():
            by_split[split].append(ListedVideo(video.video_id, video.label, video.group, role))
    return by_split


def encode_list(rows: Sequence[ListedFile] | Sequence[ListedVideo]) -> str:
    """The list as one line of JSON; equal lists give equal text."""
    return msgspec.json.encode(rows).decode()


def _listed_file(video: Video, root: str | None, folder: int | None) -> ListedFile:
    if root is not None:
        with suppress(OSError):
            status = os.stat(video.path, dir_fd=folder)
            if stat.S_ISDIR(status.st_mode):
                digest = fingerprint(Path(root, video.path))
                return ListedFile(video.video_id, video.path, None, digest)
            return ListedFile(video.video_id, video.path, status.st_size)
    return ListedFile(video.video_id, video.path, None)


class SelectSplit(JoinArguments):
    videos: Path  # list of the split's videos, as planning writes it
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
