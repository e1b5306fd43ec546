"""A file appears whole or not at all, also where several processes edit it."""

import codecs
import errno
import fcntl
import hashlib
import os
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO, TypeVar

from pipelines.io.errors import DatasetError, PipelineError, error_number

_CAUSES = {
    errno.ENAMETOOLONG: "the name is too long; choose a shorter one",
    errno.ENOSPC: "the disk is full; free space there and run the same command again",
    errno.EDQUOT: "the disk quota is used up; free space there and run the same command again",
    errno.EFBIG: "the file is larger than this disk or `ulimit -f` allows; use another disk",
    errno.EROFS: "the file system is read-only; make it writable or choose another folder",
    errno.EACCES: "permission denied; make the folder writable or choose another one",
    errno.EPERM: "permission denied; make the folder writable or choose another one",
    errno.EEXIST: "a file stands where its folder should be; choose another place",
    errno.ENOTDIR: "a file stands where its folder should be; choose another place",
}


# Of a file's name in bytes; a Chinese letter has three.
LONGEST_NAME = 255


def short_name(name: str) -> str:
    """A name that a file may have: one that is too long gets a digest in place of its middle."""
    if len(os.fsencode(name)) <= LONGEST_NAME:
        return name
    mark = f"~{hashlib.sha256(os.fsencode(name)).hexdigest()[:8]}~"
    start, end = name[: len(name) // 2], name[len(name) // 2 :]
    while len(os.fsencode(start + mark + end)) > LONGEST_NAME:
        start, end = start[:-1], end[1:]
    return start + mark + end


@contextmanager
def atomic_path(final: Path) -> Iterator[Path]:
    """Yield a sibling path that becomes `final` only if the block succeeds.

    Readers see either no file or a whole one, also after a crash or `kill -9`. The partial file's
    name carries the ids of process and thread: an orphan of a killed run and its successor, or
    threads that work on copies of one clip, never write the same file. It has the same suffix.
    The folder is made.

    Raises:
        PipelineError: If the folder is full, read-only or not ours; names the path. What the
            block could not read is its own error.
    """
    writer = f"{os.getpid()}-{threading.get_native_id()}"
    partial = final.with_name(short_name(f".partial-{writer}-{final.name}"))
    try:
        final.parent.mkdir(parents=True, exist_ok=True)
        yield partial
        with partial.open("rb") as handle:
            os.fsync(handle.fileno())
        partial.replace(final)
    except OSError as error:
        _explain(error, final, partial)
        raise
    finally:
        if final.parent.is_dir() and os.access(final.parent, os.W_OK):
            partial.unlink(missing_ok=True)


def remove_partial_files(folder: Path) -> None:
    """Remove what killed writers left, in all folders below; no other machine may be writing."""
    for partial in folder.rglob(".partial-[0-9]*"):
        if not _is_alive(int(partial.name.split("-")[1])):
            with suppress(OSError):
                partial.unlink()


def write_bytes(final: Path, content: bytes) -> None:
    """Publish `content` as `final`, see `atomic_path`.

    torch.save reports a full disk as a RuntimeError about positions in its archive; writing its
    bytes from memory keeps the cause readable.
    """
    with atomic_path(final) as partial:
        partial.write_bytes(content)


def write_text(final: Path, content: str) -> None:
    """Likewise, as UTF-8."""
    write_bytes(final, content.encode())


def open_to_append(path: Path) -> IO[str]:
    """Open a file that grows line by line, to read and to write; its folder is made."""
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        return path.open("a+", encoding="utf-8", errors="surrogateescape")
    except OSError as error:
        _explain(error, path, path)
        raise


@contextmanager
def explained_full_disk() -> Iterator[None]:
    """Say in plain words that the disk is full, whatever was being written."""
    try:
        yield
    except OSError as error:
        if error_number(error) not in (errno.ENOSPC, errno.EDQUOT):
            raise
        path = Path(os.fsdecode(error.filename or "a file"))
        _explain(error, path, path)


def _explain(error: OSError, final: Path, partial: Path) -> None:
    cause = _CAUSES.get(error_number(error) or 0)
    if cause and _is_about(error, partial):
        raise PipelineError(
            f"cannot write {final}: {cause}. What was finished before is kept"
        ) from error


def _is_about(error: OSError, partial: Path) -> bool:
    """Whether an error concerns a partial file or a folder that it stands in."""
    if error.filename is None:
        # Writes to an open file name none; h5py and pyarrow quote what they cannot open.
        is_denied = error.errno in (errno.EACCES, errno.EPERM)
        return not is_denied or "'" not in str(error) or str(partial) in str(error)
    named = Path(os.fsdecode(error.filename))
    is_orphan = named.parent == partial.parent and named.name.startswith(".partial-")
    return is_orphan or partial.is_relative_to(named)


def _is_alive(process_id: int) -> bool:
    try:
        os.kill(process_id, 0)
    except OSError as error:
        return isinstance(error, PermissionError)
    return True


Result = TypeVar("Result")

# Somebody would have to save the file as often while it is read.
MAX_TRIES = 20


class EditedMeanwhileError(Exception):
    """A file is no longer as it was read."""


def update_file(path: Path, update: Callable[[], Result]) -> Result:
    """Read, change and write a file while no other process does the same with it.

    `update` does all of it. It begins anew where it raises an `EditedMeanwhileError`, as it would
    write over changes that it has not read.
    """
    with _locked(next(folder for folder in path.absolute().parents if folder.is_dir())):
        for _ in range(MAX_TRIES):
            with suppress(EditedMeanwhileError):
                return update()
    raise PipelineError(
        f"{path} changes all the time; save it once, and run the same command again"
    )


def digest_of(content: bytes) -> str:
    """SHA-256, 64 hexadecimal digits: it changes with every edit of a file."""
    return hashlib.sha256(content).hexdigest()


def check_unedited(path: Path, digest: str) -> None:
    """Call just before a file is written, with the digest of what was read; "" if there was none.

    Raises:
        EditedMeanwhileError: If somebody has saved it since.
        DatasetError: If it is open in LibreOffice, which would write over the changes.
    """
    if digest != (digest_of(path.read_bytes()) if path.exists() else ""):
        raise EditedMeanwhileError
    mark = path.with_name(f".~lock.{path.name}#")
    if mark.exists():
        raise DatasetError(
            f"{path} is open in LibreOffice, and saving it there would undo what is written now. "
            "Save and close it, then run the same command again. If LibreOffice has crashed, open "
            "the table there and close it"
        )


@contextmanager
def _locked(folder: Path) -> Iterator[None]:
    """Hold the kernel's lock of a folder: it leaves no file, and ends with its process."""
    handle = os.open(folder, os.O_RDONLY)
    try:
        # Some network drives know no locks.
        with suppress(OSError):
            fcntl.flock(handle, fcntl.LOCK_EX)
        yield
    finally:
        os.close(handle)


# Text files as people's programs save them: UTF-8 or UTF-16, with a byte-order mark or without.

# Those of UTF-32 first: one of them begins like one of UTF-16.
_MARKS = {
    codecs.BOM_UTF32_LE: "utf-32",
    codecs.BOM_UTF32_BE: "utf-32",
    codecs.BOM_UTF16_LE: "utf-16",
    codecs.BOM_UTF16_BE: "utf-16",
    codecs.BOM_UTF8: "utf-8-sig",
}


def encoding_of(beginning: bytes) -> str:
    """Tell the encoding of a text file from its first four bytes."""
    encoding = next((name for mark, name in _MARKS.items() if beginning.startswith(mark)), "utf-8")
    if encoding == "utf-8" and b"\0" in beginning[:2]:
        # UTF-16 without its mark: every other byte of Latin letters is 0.
        return "utf-16-be" if beginning[:1] == b"\0" else "utf-16-le"
    return encoding


def decoded(
    path: Path, content: bytes, error: type[PipelineError] = PipelineError
) -> tuple[str, str]:
    """The text of a file, its line ends as they are, and the encoding that writes it as it was.

    An `error` is raised if the file has another encoding. Which one can't be known.
    """
    encoding = encoding_of(content)
    try:
        return content.decode(encoding), encoding
    except UnicodeDecodeError as failure:
        # Of bytes `splitlines` knows no other line ends than editors do.
        number = len((content[: failure.start] + b"_").splitlines())
        line = content.splitlines()[number - 1].decode("cp1252", "replace")
        raise error(
            f"{path} line {number}: expected text in UTF-8, found another encoding (perhaps "
            f"{line[:60]!r}). Save the file as UTF-8: in a spreadsheet as 'CSV UTF-8', in an "
            "editor by 'Save as' with encoding UTF-8"
        ) from failure
