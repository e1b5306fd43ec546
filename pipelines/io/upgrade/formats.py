"""Migrate a stored file's content to the current format, in memory.

Each kind of file has a list of migrations, where migration n turns format n into n + 1. So the
current format is the length of that list. A file without a format number has format 0. Migrations
work on plain dictionaries and arrays, and are never edited after their release.
"""

from collections.abc import Callable, Sequence
from typing import Any

import msgspec

from pipelines.io.errors import PipelineError

Json = dict[str, Any]
# The exceptions that reading a damaged JSON file can raise.
MALFORMED = (ValueError, msgspec.DecodeError)


class NewerFormatError(PipelineError):
    """A later release wrote the file. It is not damaged, so it must not be replaced or skipped."""


def check_format(path: object, stored_format: int, current_format: int) -> None:
    """Refuse a file that a later release wrote."""
    if stored_format > current_format:
        raise NewerFormatError(
            f"{path}: expected format {current_format} or lower, found {stored_format}, which a "
            "later release wrote. Upgrade motion-pipelines to read it"
        )


def migrate[Content](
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


def migrate_json(
    path: object, stored: object, migrations: Sequence[Callable[..., Json]], *context: object
) -> Json:
    """Migrate a JSON object with the key `format`; each migration also gets the `context`."""
    content = msgspec.convert(stored, Json)
    stored_format = msgspec.convert(content.get("format", 0), int)
    check_format(path, stored_format, len(migrations))
    try:
        for migration in migrations[stored_format:]:
            content = migration(content, *context)
    except (AttributeError, KeyError, TypeError) as error:
        raise ValueError(f"expected format {stored_format}, found {error!r}") from error
    return content | {"format": len(migrations)}
