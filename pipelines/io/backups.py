"""Numbered backups of a user's file, made before a run rewrites it."""

import logging
from collections.abc import Iterable
from itertools import count
from pathlib import Path

from pipelines.io.atomic import sibling, write_bytes

log = logging.getLogger(__name__)


def back_up_file(path: Path, reason: str, companions: Iterable[Path] = ()) -> None:
    """Copy a file to NAME.1.bak or the next free number, and tell the user.

    Its `companions`, such as a sidecar file, get the same number. An identical backup is reused.
    The readers of videos and of annotations all skip files that end in .bak.
    """
    contents = {file: file.read_bytes() for file in (path, *companions)}
    for number in count(1):
        backups = {file: sibling(file, f"{file.name}.{number}.bak") for file in contents}
        if all(_is_free_for(backups[file], content) for file, content in contents.items()):
            for file, content in contents.items():
                write_bytes(backups[file], content)
            log.warning(f"{reason}; the previous file is kept as {backups[path]}")
            return


def _is_free_for(backup: Path, content: bytes) -> bool:
    if backup.is_file() and not backup.is_symlink():
        return backup.read_bytes() == content
    return not backup.exists(follow_symlinks=False)
