"""Caches that let planning skip an unchanged dataset: its listing, and its files' digests.

As in git's index, a file counts as unchanged while its size, mtime and ctime are. These times only
invalidate the cache, and never reach a job's settings.
"""

import hashlib
import logging
import os
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import NamedTuple

import msgspec

from pipelines.io.atomic import write_bytes
from pipelines.io.errors import PipelineError
from pipelines.io.file_identity import file_state
from pipelines.io.progress import reported
from pipelines.io.provenance import PACKAGE
from pipelines.settings.datasets import DatasetOptions
from pipelines.video.datasets.listing import Listing
from pipelines.video.video_files import entries_below

log = logging.getLogger(__name__)

FOLDER = Path("scratch/listings")
# From this many files on, listing takes seconds, so a message is logged.
MANY_FILES = 50_000


def cached_listing(
    dataset: str, options: DatasetOptions, list_videos: Callable[[Path, DatasetOptions], Listing]
) -> Listing:
    """Return the cached listing, unless the dataset's options, its files or our code changed."""
    root = Path(options.root)
    tree = _tree_state(reported(entries_below(root), f"Dataset {dataset}: searching its folders"))
    key = f"{options!r} {tree.digest} {_code_digest()}"
    if listing := read_cache(dataset, "listing", key, Listing):
        return listing
    if tree.num_files >= MANY_FILES:
        log.info(f"Dataset {dataset}: assigning {tree.num_files:,} files to classes and splits")
    listing = replace(list_videos(root, options), state=key if tree.covers_content else "")
    write_cache(dataset, "listing", key, listing)
    return listing


class _TreeState(NamedTuple):
    digest: str
    num_files: int
    covers_content: bool  # False if some files were hashed by name only, without size and times.


def _tree_state(files: Iterable[os.DirEntry[str]]) -> _TreeState:
    digest, num_files, covers_content = hashlib.sha256(), 0, True
    for file in files:
        state = ""
        if file.name.lower().endswith((".jpg", ".jpeg")) and not file.is_symlink():
            # There can be millions of frames, and a listing depends only on their names.
            covers_content = False
        else:
            with suppress(OSError):  # a broken link
                state = file_state(file.stat())
        digest.update(os.fsencode(f"{file.path}\0{state}\0"))
        num_files += 1
    return _TreeState(digest.hexdigest(), num_files, covers_content)


@cache
def _code_digest() -> str:
    return _tree_state(file for file in entries_below(PACKAGE) if file.name.endswith(".py")).digest


class Digests:
    """A cache of file digests. An entry is valid while the file's `file_state` is unchanged."""

    def __init__(self, dataset: str, name: str = "digests") -> None:
        self._dataset, self._name = dataset, name
        stored = read_cache(dataset, name, "", dict[str, tuple[str, str]]) if dataset else None
        self._by_file, self._has_new = stored or {}, False

    def get(self, root: str, file: str, state: str, compute: Callable[[Path], str]) -> str:
        stored_state, digest = self._by_file.get(file, ("", ""))
        if stored_state != state:
            digest = compute(Path(root, file))
            self._by_file[file], self._has_new = (state, digest), True
        return digest

    def save(self) -> None:
        if self._has_new and self._dataset:
            write_cache(self._dataset, self._name, "", self._by_file)


def read_cache[Content](dataset: str, name: str, key: str, kind: type[Content]) -> Content | None:
    """Return a cache's content; None if it is missing, damaged or was written with another key."""
    with suppress(OSError, msgspec.DecodeError):
        checksum, _, packed = (FOLDER / dataset / name).read_bytes().partition(b"\n")
        if checksum == _checksum(key, packed):
            return msgspec.msgpack.decode(packed, type=kind)
    return None


def write_cache(dataset: str, name: str, key: str, content: object) -> None:
    # Planning works without the cache: the folder may be read-only, or a name not UTF-8.
    with suppress(OSError, PipelineError, UnicodeError):
        packed = msgspec.msgpack.encode(content)
        write_bytes(FOLDER / dataset / name, _checksum(key, packed) + b"\n" + packed)


def _checksum(key: str, packed: bytes) -> bytes:
    return hashlib.sha256(key.encode() + packed).hexdigest().encode()
