"""Tell whether a video has changed since a command computed results from it."""

import os
from pathlib import Path
from typing import NamedTuple

from pipelines.io.file_identity import (
    digest_of,
    file_digest,
    file_state,
    header_digest,
    sampled_digest,
)
from pipelines.video.frame_folders import frames_in, is_raw_stream, rate_file


class Version(NamedTuple):
    """The content of a video; both fields are empty if the video can't be read."""

    # Hashes of samples (16 digits), of the header and any fps.txt (16), and of all bytes (32).
    digest: str = ""
    # Size, mtime and any fps.txt, then ";" and ctime. While they stay, the video is not read again.
    status: str = ""


UNKNOWN = Version()


def status_of(video: str) -> str:
    """Return the `status` of an ordinary file, without opening it; "" if it is missing."""
    try:
        status = os.stat(video)  # noqa: PTH116 - creating a `Path` takes longer than this
    except OSError:
        return ""
    return f"{status.st_size} {status.st_mtime_ns};{file_state(status).split()[-1]}"


def version_of(video: str, former: Version = UNKNOWN, is_quick: bool = False) -> Version:
    """Return a video's version, reading as little as its `former` version allows.

    With `is_quick`, the mtime replaces the hash of all bytes, so a touched video counts as changed.
    """
    if (status := status_of(video)) == former.status:
        return former
    try:
        return _read_version(Path(video), status, former, is_quick)
    except OSError:
        return UNKNOWN


def footage_digest(video: Path) -> str:
    """Return a quick digest that depends on no file's time, and of a folder only on its frames."""
    try:
        frames = frames_in(video, with_png=True) if video.is_dir() else None
        return _read_version(video, status_of(str(video)), UNKNOWN, True, frames).digest[:32]
    except OSError:
        return ""


def _read_version(
    path: Path, status: str, former: Version, is_quick: bool, frames: list[Path] | None = None
) -> Version:
    files, rate = [path], ""
    if is_folder := path.is_dir():
        visible = (file for file in path.iterdir() if file.name[0] != "." and file.is_file())
        files = frames or sorted(visible)
        parts = zip(*(status_of(str(file)).split(";") for file in files), strict=True)
        status = ";".join(digest_of(ascii(part).encode())[:16] for part in parts)
    elif not path.is_file():
        return UNKNOWN
    if is_folder or is_raw_stream(path):
        rate = file_digest(file)[:16] if (file := rate_file(path)) else "none"
        status = f"{rate} {status}"
    if status == former.status:
        return former
    if is_folder:
        sizes = sorted((file.name, file.stat().st_size) for file in files)
        samples, header = digest_of(ascii(sizes).encode())[:16], ""
    else:
        samples, header = sampled_digest(path), header_digest(path)
    quick = samples + digest_of(f"{header} {rate}".encode())[:16]
    # Moving a file to another disk changes only its ctime.
    if status.split(";")[0] == former.status.split(";")[0] and quick.startswith(former.digest[:32]):
        return Version(former.digest, status)
    whole = status.split(";")[0] if is_quick else "".join(map(file_digest, files))
    return Version(quick + digest_of(whole.encode())[:32], status)


def is_replaced(video: str, former: Version) -> bool:
    """Return whether a video's content has changed; False if it was only touched, or is missing."""
    if not former.digest:
        return False
    # A short digest, as in older files, has only the samples.
    digest = version_of(video, former, is_quick=len(former.digest) <= 16).digest
    return bool(digest) and not digest.startswith(former.digest)
