"""Video records and their Parquet manifest.

- A *video id* is the dataset's name plus the video's path or official name without extension,
  joined by `/`. It is unique across datasets and independent of other videos.
- A *role* is a video's use in one split: "train", "test" or "unlabelled"; or "withheld" for a
  training video that would leak a test video, and "excluded" for such an unlabelled one. A video
  without a role in a split is not part of it.
- A *shard* is an index below the dataset's `num_shards`, determined by the id alone.
"""

import hashlib
import posixpath
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path

from pipelines.io.parquet import read_rows, write_rows
from pipelines.video.probed_files import ProbedFile
from pipelines.video.segments import recording_id

ROLES = ("train", "test", "unlabelled")  # The roles that annotations can assign.
WITHHELD = "withheld"
EXCLUDED = "excluded"
# The roles of the videos on which a final model is trained. Such a model has no test set.
LABELLED_ROLES = ("train", "test", WITHHELD)

# Commas and line breaks would break lists and tables of ids. Percent-encoding keeps distinct names
# distinct; % itself must be encoded first.
_ENCODED_CHARACTERS = {"%": "%25", ",": "%2C", "\n": "%0A", "\r": "%0D", "\t": "%09"}


@dataclass  # Not frozen: that would slow the planning of large datasets.
class Video:
    """One video of a dataset as its annotations describe it."""

    video_id: str
    path: str  # File, relative to the dataset's root or absolute.
    label: str | None  # Class, if known.
    # Recording or scene, if known. A group is never divided between training and validation.
    group: str | None
    roles: Mapping[str, str]  # Role in each split: train, test, unlabelled, withheld or excluded.


@dataclass
class ProbedVideo(ProbedFile, Video):
    """One row per video, sorted by id, with its annotations and file metadata.

    There is one manifest per dataset and one per split. Training and test jobs read the split's
    manifest, so editing another split does not rerun them.
    """


def video_id_of(path: str) -> str:
    """Return a file's video id: its normalised path without the extension.

    >>> video_id_of("../pool/a.mp4")
    'up/pool/a'
    """
    plain, _ = posixpath.splitext(posixpath.normpath(path).lstrip("/").replace("../", "up/"))
    for character, code in _ENCODED_CHARACTERS.items():
        plain = plain.replace(character, code)
    return plain


def with_real_paths(text: str, videos: Iterable[ProbedVideo]) -> str:
    """Restore ".." in the ids in a message, for videos outside their dataset's folder.

    Ids encode ".." as "up", which readers could mistake for a class folder.
    """
    for video in videos:
        if num_steps := video.path.count("../"):
            text = text.replace(video.video_id, video.video_id.replace("/up", "/..", num_steps))
    return text


def shard_of(video_id: str, num_shards: int) -> int:
    """Return a video's shard: the first 8 bytes of its id's SHA-256 modulo `num_shards`.

    A segment is in the shard of its recording, so that one job reads that file.
    """
    digest = hashlib.sha256(recording_id(video_id).encode()).digest()
    return int.from_bytes(digest[:8], "big") % num_shards


def write_manifest(path: Path, videos: Iterable[ProbedVideo], stamp: Mapping[str, str]) -> None:
    """Write a dataset's manifest as Parquet; the same arguments give a byte-identical file."""
    rows = (
        replace(video, roles=dict(sorted(video.roles.items()))) if len(video.roles) > 1 else video
        for video in videos
    )
    write_rows(path, rows, ProbedVideo, stamp)


def read_manifest(path: Path, rule: str = "build_manifest") -> list[ProbedVideo]:
    """Read a dataset's or split's manifest. `rule` names its producer in error messages."""
    return read_rows(path, ProbedVideo, rule)
