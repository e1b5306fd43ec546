"""Migrate a stored file's content to the current format, in memory.

A kind of file has a sequence of migrations, of which number n turns format n into n + 1. Its
current format is their count, and a file that records none has format 0. A migration works on
plain dictionaries and arrays, and is never edited after its release.
"""

from collections.abc import Callable, Sequence
from typing import TypeVar

from pipelines.io.errors import PipelineError

Content = TypeVar("Content")


class NewerFormatError(PipelineError):
    """A later release wrote the file. It is not damaged, so it must not be replaced or skipped."""


def check_format(path: object, stored_format: int, current_format: int) -> None:
    """Refuse a file that a later release wrote."""
    if stored_format > current_format:
        raise NewerFormatError(
            f"{path}: expected format {current_format} or lower, found {stored_format}, which a "
            "later release wrote. Upgrade motion-pipelines to read it"
        )


def migrate(
    path: object,
    content: Content,
    stored_format: int,
    migrations: Sequence[Callable[[Content], Content]],
) -> Content:
    """Return the content of the file at `path` in the current format."""
    check_format(path, stored_format, len(migrations))
    for migration in migrations[stored_format:]:
        content = migration(content)
    return content
