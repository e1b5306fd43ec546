"""Save the editor's watched intervals and playhead in a hidden file. They affect no result."""

import time
from collections.abc import Collection, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path

import msgspec

from pipelines.io.atomic import write_bytes
from pipelines.io.errors import MachineError
from pipelines.io.file_identity import digest_of
from pipelines.io.system import relative
from pipelines.io.upgrade.formats import MALFORMED, migrate_json
from pipelines.io.upgrade.reviews import PROGRESS_MIGRATIONS
from pipelines.labs.annotations.observed_file import digest_recording
from pipelines.labs.annotations.search_record import digest_events
from pipelines.labs.annotations.timed_events import NOTHING
from pipelines.labs.labelling.playlist import PlaylistItem


class Interval(msgspec.Struct):
    start: float
    end: float


class RecordingProgress(msgspec.Struct, rename="camel"):
    watched: list[Interval]
    classes: frozenset[str]  # The classes that the editor offered while the user watched.
    time: float
    speed: float
    subject: str
    saved_at: float = 0
    content_digest: str = ""


class StoredProgress(msgspec.Struct):
    recordings: dict[str, RecordingProgress]
    format: int = len(PROGRESS_MIGRATIONS)


def save_progress(item: PlaylistItem, progress: RecordingProgress) -> None:
    progress.saved_at, progress.content_digest = time.time(), _digest_content(item)
    path = progress_path(item.table.path)
    stored = StoredProgress(_read(path) | {_name(item): progress})
    with suppress(OSError, MachineError):
        # Ignore write errors, so that recordings in a read-only folder can still be played.
        write_bytes(path, msgspec.json.encode(stored))


def load_progress(
    items: Sequence[PlaylistItem], classes: Collection[str]
) -> list[RecordingProgress | None]:
    """Return each recording's saved progress; None if its events changed outside the editor."""
    read = cache(_read)

    def load(item: PlaylistItem) -> RecordingProgress | None:
        progress = read(progress_path(item.table.path)).get(_name(item))
        if not progress or progress.content_digest != _digest_content(item):
            return None
        if not progress.classes.issuperset(classes):
            progress.watched = []
        return progress

    return [*map(load, items)]


def _digest_content(item: PlaylistItem) -> str:
    """Hash a recording's events, so that new detections reset its watched intervals."""
    events = [event for event in item.table.read(item.path) if event.label != NOTHING]
    content = [digest_recording(item.path), sorted(item.subjects), digest_events("", events)]
    return digest_of(ascii(content).encode())


def progress_path(table: Path) -> Path:
    return table.with_name(f".{table.name}.progress")


def _name(item: PlaylistItem) -> str:
    return ascii(relative(item.path, item.table.path.parent))


def _read(path: Path) -> dict[str, RecordingProgress]:
    try:
        content = migrate_json(path, msgspec.json.decode(path.read_bytes()), PROGRESS_MIGRATIONS)
        return msgspec.convert(content, StoredProgress).recordings
    except (OSError, *MALFORMED):
        return {}
