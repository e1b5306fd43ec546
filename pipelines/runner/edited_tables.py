"""Back up the tables and model cards that a person has edited, before they are replaced."""

from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from pipelines.io.atomic import write_text
from pipelines.io.backups import back_up_file
from pipelines.io.file_identity import file_digest
from pipelines.io.former_outputs import digest_path

EDITABLE_RULES = {"join_events", "join_predictions"}
WRITTEN = ".written"  # Suffix of the file with an output's checksum before any manual edit.


def record_written(outputs: Iterable[str | Path]) -> None:
    for path in map(Path, outputs):
        with suppress(FileNotFoundError):
            write_text(digest_path(path, WRITTEN), file_digest(path))


def back_up_edited(outputs: Iterable[str | Path]) -> None:
    """Back up all outputs of a job if one was edited; a table of events needs its sidecar file."""
    paths = [path for path in map(Path, outputs) if path.is_file()]
    if edited := [path for path in paths if not _is_as_written(path)]:
        back_up_file(edited[0], f"{edited[0]} may have been edited", companions=paths)


def _is_as_written(path: Path) -> bool:
    record = digest_path(path, WRITTEN)
    return record.is_file() and record.read_text("utf-8") == file_digest(path)
