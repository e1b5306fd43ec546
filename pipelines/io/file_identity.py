"""Ways to tell whether a file is still the same: by its content, or by its status.

docs/architecture.md lists what each method is used for. Projects store the resulting digests and
keys (all but `FileKey`), so changing how one is computed would rerun finished jobs.
"""

import hashlib
import os
import time
import uuid
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

# `sampled_digest` spreads its samples evenly from the first to the last byte of a file.
NUM_SAMPLES, SAMPLE_BYTES = 64, 512
# The header of an MP4 file has about this size for an hour or two of video.
HEADER_BYTES = 4 * 2**20
# The resolution of file times on FAT, the coarsest of any file system. Two edits within this
# interval may give a file the same modification time.
TIME_RESOLUTION_SECONDS = 2.0
# Number of leading hex digits of a video's checksum that depend only on the file's bytes. The
# remaining digits may also depend on an inferred frame rate.
CONTENT_DIGITS = 48


def digest_of(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()


def file_digest(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def with_clock(checksum: str, clock_key: str) -> str:
    """Mix an inferred frame rate (`VideoIndex.clock_key`) into the end of a video's checksum."""
    end = digest_of(clock_key.encode()) if clock_key else checksum
    return checksum[:CONTENT_DIGITS] + end[CONTENT_DIGITS:]


def has_same_content(checksum: str, other: str) -> bool:
    return checksum[:CONTENT_DIGITS] == other[:CONTENT_DIGITS]


def digest_if_present(path: Path) -> str:
    """Return `file_digest`, or "" if there is no such file."""
    return file_digest(path) if path.is_file() else ""


def sampled_digest(path: Path) -> str:
    """Hash a file's size and samples of its content; planning cannot read large files whole."""
    with path.open("rb") as file:
        last = max(0, file.seek(0, os.SEEK_END) - SAMPLE_BYTES)
        digest = hashlib.sha256(str(last).encode())
        for number in range(NUM_SAMPLES):
            file.seek(last * number // (NUM_SAMPLES - 1))
            digest.update(file.read(SAMPLE_BYTES))
    return digest.hexdigest()[:16]


def header_digest(video: Path) -> str:
    """Hash the start and the end of a video, to detect header edits that keep the file's size."""
    with suppress(OSError), video.open("rb") as file:  # A missing video is reported later.
        digest = hashlib.sha256(file.read(HEADER_BYTES))
        file.seek(max(file.tell(), video.stat().st_size - HEADER_BYTES))
        digest.update(file.read())
        return digest.hexdigest()
    return ""


def file_state(status: os.stat_result) -> str:
    """Return size, mtime and ctime as a cache key; a random key if the file was just written."""
    if abs(time.time() - status.st_mtime) < TIME_RESOLUTION_SECONDS:
        return uuid.uuid4().hex
    return f"{status.st_size} {status.st_mtime_ns} {status.st_ctime_ns}"


def state_and_inode(status: os.stat_result) -> str:
    """Return `file_state` plus the inode, since swapping two folders changes no file's times."""
    return f"{file_state(status)} {status.st_ino}"


def size_and_time(video: str | Path) -> list[int]:
    """Return a file's size and mtime, which survive a move to another disk; [] if it is missing."""
    with suppress(OSError):
        status = os.stat(video)  # noqa: PTH116 - `Path("")` would be the current folder
        return [status.st_size, status.st_mtime_ns]
    return []


def change_times(path: Path) -> str:
    """Return a file's mtime and ctime; "" if it is missing. Copying may preserve the mtime."""
    if not path.exists():
        return ""
    status = path.stat()
    return f"{status.st_mtime_ns}/{status.st_ctime_ns}"


class FileKey(NamedTuple):
    device: int
    inode: int | str
    size_bytes: int
    mtime_ns: int


def file_key(path: Path) -> FileKey | None:
    """Return a key for caches in memory, equal for all links to a file; None if it is missing."""
    if not path.exists():
        return None
    status = path.stat()
    inode = status.st_ino or os.path.realpath(path)  # Some network drives have no inode numbers.
    return FileKey(status.st_dev, inode, status.st_size, status.st_mtime_ns)
