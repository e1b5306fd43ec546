"""Tell whether a video has been replaced since it was embedded."""

import os
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from pipelines.io.file_identity import digest_of, sampled_digest, size_and_time

Version = Sequence[str | int]  # `video_digest`, then `size_and_time`


def video_digest(video: str) -> str:
    """Hash samples of a file, or the names and sizes in a folder of frames; "" if unreadable."""
    with suppress(OSError):
        if Path(video).is_file():
            return sampled_digest(Path(video))
        with os.scandir(video) as entries:
            sizes = sorted((one.name, one.stat().st_size) for one in entries if one.name[0] != ".")
        return digest_of(ascii(sizes).encode())[:16]
    return ""


def version_of(video: str) -> Version:
    # Omit size and mtime for a folder of frames: overwriting a frame changes neither.
    return [video_digest(video), *(size_and_time(video) if Path(video).is_file() else ())]


def is_replaced(video: str, version: Version) -> bool:
    """Return whether a video's content has changed; False if it was only touched, or is missing."""
    digest, *status = version
    return status != size_and_time(video) and video_digest(video) not in ("", digest)
