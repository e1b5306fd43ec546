"""The hidden sidecar file of a table of clips: checksums, excluded and missing clips, settings."""

import os
from pathlib import Path

import msgspec

from pipelines.io.atomic import write_bytes
from pipelines.io.errors import DatasetError
from pipelines.io.file_identity import digest_if_present, digest_of
from pipelines.io.upgrade.clip_record import MIGRATIONS, read_stored
from pipelines.io.upgrade.formats import MALFORMED, migrate_json
from pipelines.labs.annotations.annotation_table import (
    is_user_written,
    read_annotations,
    record_path,
)


class Content(msgspec.Struct, frozen=True, array_like=True):
    digest: str = ""  # Content hash; "" if the file is empty or unreadable.
    size_bytes: int = 0  # File size; 0 for a folder of frames.
    state: str = ""  # File status at the time of hashing, to detect changes.

    @property
    def checksum(self) -> str:
        """The digest with the prefix c, so that no spreadsheet takes it for a number."""
        return self.digest and f"c{self.digest}"


class Implied(msgspec.Struct, frozen=True, array_like=True):
    """The label, group and train/test role inferred from a clip's path.

    If the clip's row in the table has other values, the user has edited the row.
    """

    label: str = ""
    group: str = ""
    role: str = ""


class Clip(msgspec.Struct, eq=False, omit_defaults=True):
    """A clip's path, checksum and table row at the last run."""

    path: str
    checksum: str = ""
    contents: dict[str, Content] = {}  # by `location_of` the root
    implied: Implied | None = None
    cells: dict[str, str] = {}  # The clip's latest row in the table.
    # The clip's label and split cells at the time when its splits were assigned.
    drawn: dict[str, str] = {}
    # The values of `implied` and `drawn` by former path, in case the user restores an old table.
    former_paths: dict[str, tuple[Implied | None, dict[str, str]]] = {}
    former_checksums: list[str] = []
    given_label: str = ""  # The label that was last entered in `motion label`.
    is_listed: bool = False  # Whether the table had a row for the clip after the last run.
    is_excluded: bool = False  # Whether the user has deleted the clip's row.
    is_absent: bool = False

    def move(self, path: str, implied: Implied | None) -> None:
        if path != self.path:
            self.former_paths[self.path] = self.implied, {**self.drawn}
        self.path, self.implied = path, implied

    def move_back(self, path: str) -> None:
        implied, drawn = self.former_paths.pop(path)
        self.move(path, implied)
        self.drawn = drawn


class Record(msgspec.Struct, omit_defaults=True):
    clips: list[Clip] = []
    unlisted: dict[str, Content] = {}  # Videos that are beside the table's clips but have no row.
    splits: list[str] = []  # Names of the generated splits.
    dropped: list[str] = []  # Splits whose columns were removed for lack of test clips.
    recording: str = ""  # The `recording` setting with which the splits were generated.
    class_folder: int | None = None
    non_classes: list[str] = []  # Folders at the depth `class_folder` that are not classes.
    # Write-ahead log: the digest of a table about to be written, and the `Record` that is valid
    # once the table has been written.
    pending: tuple[str, Record] | None = None


def location_of(root: Path, table: Path) -> str:
    """Return a key that identifies `root` in the sidecar file of `table`.

    Several dataset roots may share one table, such as a folder of clips and one of cropped copies.
    """
    folder, root = table.parent.resolve(), root.resolve()
    location = root.relative_to(folder) if root.is_relative_to(folder) else root
    return f"-{digest_of(os.fsencode(location.as_posix()))[:8]}" if location.parts else ""


def index_path(root: Path, table: Path) -> Path:
    """Return the path of the sidecar file with the clips' checksums for a user-written table."""
    return table.with_name(f".{table.name}.clips{location_of(root, table)}")


def path_of_record(root: Path, table: Path) -> Path:
    return index_path(root, table) if is_user_written(table) else record_path(table)


def read_record(root: Path, table: Path, path: Path) -> Record:
    if not path.exists():
        return Record()
    try:
        stored = read_stored(
            path, index_path(root, table), table, lambda csv: read_annotations(root, csv).by_clip()
        )
        content = migrate_json(path, stored, MIGRATIONS, location_of(root, table))
        record = msgspec.convert(content, Record)
    except MALFORMED as error:
        raise DatasetError(
            f"{path}: expected the record of the clips, found a damaged file. Delete it and any "
            f"{index_path(root, table).name}; {table} then counts as a table that you wrote"
        ) from error
    if record.pending and record.pending[0] == digest_if_present(table):
        return record.pending[1]
    return msgspec.structs.replace(record, pending=None)


def write_record(path: Path, record: Record) -> None:
    content = msgspec.json.encode({"format": len(MIGRATIONS), **msgspec.structs.asdict(record)})
    if not path.exists() or path.read_bytes() != content:
        write_bytes(path, content)
