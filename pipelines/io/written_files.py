"""Write output files into users' folders, overwriting only earlier outputs of the same kind.

For an output that users may edit, a sidecar file in the hidden folder `.motion` beside it stores a
checksum. Such an output is overwritten only if it still has that checksum.
"""

import json
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

from pipelines.io.atomic import (
    atomic_path,
    check_closed,
    check_writable,
    link_target,
    rename,
    rewritten_path,
    sibling,
)
from pipelines.io.errors import ConfigError, PipelineError, raise_machine_error
from pipelines.io.file_identity import digest_of, file_digest

RECORDS = ".motion"


def _record_path(path: Path) -> Path:
    return sibling(path.parent / RECORDS / path.name, f"{path.name}.written")


def recorded_origin(path: Path) -> dict[str, Any]:
    """Return a file's origin without reading the file for edits; {} if it is missing or empty."""
    with suppress(FileNotFoundError, ValueError, KeyError, TypeError):
        if path.is_file() and path.stat().st_size:
            return dict(json.loads(_record_path(path).read_bytes())["origin"])
    return {}


def list_origins(folder: Path) -> Iterator[tuple[Path, dict[str, Any]]]:
    """Yield the files below a folder with their `recorded_origin`, if they have one."""
    for record in folder.glob(f"**/{RECORDS}/*.written"):
        if origin := recorded_origin(path := record.parents[1] / record.stem):
            yield path, origin


def adopt_file(source: Path, path: Path, origin: Mapping[str, Any]) -> None:
    """Rename a finished file to `path`, and record it like `write_files`.

    A file that is already there only gets the new origin, and is not read.
    """
    stored = json.loads(_record_path(path).read_bytes()) if source == path else {}
    record = {"sha256": stored.get("sha256") or file_digest(source), "origin": origin}
    with atomic_path(_record_path(path)) as partial:
        partial.write_bytes(json.dumps(record).encode())
        if source != path:
            path.unlink(missing_ok=True)
    rename(source, path)


def remove_file(path: Path) -> None:
    path.unlink(missing_ok=True)
    _record_path(path).unlink(missing_ok=True)


def origin_of(path: Path, may_be_edited: bool = False) -> dict[str, Any] | None:
    """Return the origin that `write_files` stored for a file, if the file is unedited, or None."""
    with suppress(FileNotFoundError, IsADirectoryError, ValueError, KeyError, TypeError):
        record = json.loads(_record_path(path).read_bytes())
        if may_be_edited or record["sha256"] == file_digest(path):
            return dict(record["origin"])
    return None


def check_output(path: Path, is_own_kind: Callable[[Path], bool]) -> None:
    """Raise a ConfigError unless a path is free, an empty file, or an output of the same kind.

    Commands call this before their work, for each file that they will write.
    """
    check_closed(path)
    try:
        if not path.exists():
            return
        if path.is_file() and (path.stat().st_size == 0 or is_own_kind(path)):
            return
    except OSError as error:
        raise_machine_error(error, path)
    raise ConfigError(
        f"{path} is {'a folder' if path.is_dir() else 'another file'}, not an earlier output of "
        "this command, and would be overwritten. Rename it, or choose another output name (-o)"
    )


def has_signature(path: Path, signature: bytes) -> bool:
    """Return whether `signature` is near the start of a file."""
    with path.open("rb") as file:
        return signature in file.read(4096)


def check_replaceable(path: Path, signature: bytes) -> None:
    """Refuse to overwrite a file unless it is an unedited output of `write_files`.

    A file without a stored checksum, such as a copy, is accepted if it has the `signature`.
    """
    check_writable(path)
    if origin_of(path) is not None:
        # The file is an unedited output, so accept a first line that merely starts with
        # `signature`.
        signature = signature.removesuffix(b"\n")
    elif path.exists() and _record_path(path).exists():
        raise PipelineError(
            f"{path} has been edited and would be overwritten. Rename it, or choose another output "
            "name (-o)"
        )
    check_output(path, lambda file: has_signature(file, signature))


def write_files(
    contents: Mapping[Path, bytes], origins: Mapping[Path, Mapping[str, Any]] | None = None
) -> None:
    """Write files that belong together, and record their checksums and `origins`.

    If the disk is full, no file is changed. The old files are deleted first, and the new ones then
    appear in order. So not even `kill -9` leaves a mix of old and new files, or a file without its
    stored checksum.
    """
    with ExitStack() as renames:
        for path, content in reversed([*contents.items()]):
            record = {"sha256": digest_of(content), "origin": (origins or {}).get(path, {})}
            renames.enter_context(rewritten_path(path)).write_bytes(content)
            renames.enter_context(atomic_path(_record_path(path))).write_bytes(
                json.dumps(record).encode()
            )
        for path in reversed([*contents]):
            link_target(path).unlink(missing_ok=True)
