"""The records of a dataset's videos, and how they are kept in Parquet.

- A *video id* is the dataset's name and the video's path or official name without extension, with
  `/` between parts. It is unique across datasets and never changes when other videos come or go.
- A *role* is what a video is for in one named split: "train", "test" or "unlabelled". A split
  that a video does not name does not use it.
- A *shard* is a number below the dataset's fixed `num_shards`; it depends on the id alone.
"""

import hashlib
import posixpath
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path

from pipelines.io.parquet import read_rows, write_rows
from pipelines.video.probed_files import ProbedFile

# Legacy (0.1): users' programs import these two from here.
from pipelines.video.probed_files import read_probed as read_probed
from pipelines.video.probed_files import read_problems as read_problems

ROLES = ("train", "test", "unlabelled")

# Encoded rather than replaced, so that two file names never become one id. A comma or a line
# break in an id would break lists and tables of ids. The sign of codes comes first.
_ENCODED_CHARACTERS = {"%": "%25", ",": "%2C", "\n": "%0A", "\r": "%0D", "\t": "%09"}


@dataclass  # Not frozen: that would slow the planning of large datasets.
class Video:
    """One video of a dataset as its annotations describe it."""

    video_id: str
    path: str  # file, relative to the dataset's root or absolute
    label: str | None  # Its class, if it is known.
    # Its recording or scene, if it is known. Videos of one group are never divided between training
    # and validation.
    group: str | None
    roles: Mapping[str, str]  # Its role in each split: train, test or unlabelled.


@dataclass
class ProbedVideo(ProbedFile, Video):
    """One row for each video, sorted by id, with its annotations and the facts of its file.

    A dataset has a manifest, and so has each split, with its own roles only. Trainings and tests
    read the split's, so editing another split does not repeat them.
    """


def video_id_of(path: str) -> str:
    """The id of a file: its path, relative or absolute, without extension.

    >>> video_id_of("../pool/a.mp4")
    'up/pool/a'
    """
    plain, _ = posixpath.splitext(posixpath.normpath(path).lstrip("/").replace("../", "up/"))
    for character, code in _ENCODED_CHARACTERS.items():
        plain = plain.replace(character, code)
    return plain


def with_real_paths(text: str, videos: Iterable[ProbedVideo]) -> str:
    """A message in which videos outside their dataset's folder have a path that exists.

    Their ids have "up" for "..", which looks like the folder of a class.
    """
    for video in videos:
        if num_steps := video.path.count("../"):
            text = text.replace(video.video_id, video.video_id.replace("/up", "/..", num_steps))
    return text


def shard_of(video_id: str, num_shards: int) -> int:
    """The shard of a video: the id's SHA-256, first 8 bytes big-endian, modulo `num_shards`."""
    digest = hashlib.sha256(video_id.encode()).digest()
    return int.from_bytes(digest[:8], "big") % num_shards


def write_manifest(path: Path, videos: Iterable[ProbedVideo], stamp: Mapping[str, str]) -> None:
    """Write the videos of a dataset; equal videos and stamp give equal bytes."""
    rows = (
        replace(video, roles=dict(sorted(video.roles.items()))) if len(video.roles) > 1 else video
        for video in videos
    )
    write_rows(path, rows, ProbedVideo, stamp)


def read_manifest(path: Path, rule: str = "build_manifest") -> list[ProbedVideo]:
    """Read what `write_manifest` wrote: the manifest of a dataset, or by `rule` that of a split."""
    return read_rows(path, ProbedVideo, rule)
