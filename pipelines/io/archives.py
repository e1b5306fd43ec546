"""Extraction of the public datasets' ZIP, tar and RAR archives."""

import gzip
import shutil
import subprocess
import tarfile
import zipfile
import zlib
from pathlib import Path

from pipelines.io.errors import PipelineError

SUFFIXES = (".zip", ".rar", ".tar.gz", ".tgz")
_DAMAGE = (zipfile.BadZipFile, tarfile.TarError, gzip.BadGzipFile, zlib.error, EOFError)

_BSDTAR = ("-x", "-f", "{archive}")
_SEVEN_ZIP = ("x", "-y", "{archive}")
# Program -> (extraction arguments, optional check for RAR support). The check is an argument and a
# string that its output must contain: `tar` is bsdtar only on macOS and Windows, and Debian's 7-Zip
# lacks the RAR codecs.
RAR_PROGRAMS: dict[str, tuple[tuple[str, ...], tuple[str, str] | None]] = {
    "unrar": (("x", "-y", "{archive}"), None),
    "unar": (("-quiet", "-force-overwrite", "-no-directory", "-no-recursion", "{archive}"), None),
    "bsdtar": (_BSDTAR, None),
    "tar": (_BSDTAR, ("--version", "bsdtar")),
    "7zz": (_SEVEN_ZIP, ("i", "Rar3")),
    "7z": (_SEVEN_ZIP, ("i", "Rar3")),
}
INSTALL_RAR = (
    "install one: `sudo apt install unar` (Debian, Ubuntu), `sudo dnf install unar` (Fedora), "
    "`brew install unar` (macOS), or without root `conda install -c conda-forge libarchive`"
)


class DamagedArchiveError(PipelineError):
    """An archive is truncated or corrupt."""


def rar_programs() -> list[str]:
    programs = []
    for name, (_, check) in RAR_PROGRAMS.items():
        if shutil.which(name) and (not check or check[1] in _run([name, check[0]]).stdout):
            programs.append(name)
    return programs


def unpack(archive: Path, folder: Path) -> None:
    """Unpack an archive into a new folder."""
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    try:
        if archive.suffix == ".zip":
            with zipfile.ZipFile(archive) as opened:
                opened.extractall(folder)
        elif archive.suffix == ".rar":
            _unpack_rar(archive, folder)
            # HMDB51's archive contains one archive per class.
            for inner in sorted(folder.rglob("*.rar")):
                _unpack_rar(inner, inner.parent)
                inner.unlink()
        else:
            _unpack_tar(archive, folder)
    except _DAMAGE as error:
        raise DamagedArchiveError(f"{archive} is damaged or no archive ({error})") from error


def _unpack_tar(archive: Path, folder: Path) -> None:
    """Unpack a tar's regular files.

    `shutil.unpack_archive` would not notice a wrong CRC or a truncated archive.
    """
    # Compression is detected by content: one of Kinetics' .tar.gz files is uncompressed.
    with tarfile.open(archive) as opened:
        for member in opened:
            if member.isfile():
                opened.extract(member, folder, set_attrs=False)
        # A tar ends with two empty blocks. tarfile stops at the first of them, or at a missing
        # header.
        if opened.fileobj.read(tarfile.BLOCKSIZE) != bytes(tarfile.BLOCKSIZE):
            raise EOFError("no end-of-archive marker")
        while opened.fileobj.read(1 << 20):  # gzip compares the CRC at the end.
            pass


def _unpack_rar(archive: Path, folder: Path) -> None:
    """Unpack an archive with the first program that succeeds: none supports every method."""
    failures = []
    for name in rar_programs():
        arguments = [word.format(archive=archive.absolute()) for word in RAR_PROGRAMS[name][0]]
        result = _run([name, *arguments], folder)
        if not result.returncode:
            return
        failures.append(f"{name}: {' '.join(result.stdout.split())[-200:]}")
    raise PipelineError(
        f"cannot unpack {archive} ({'; '.join(failures)}). If the disk has space, the archive is "
        "damaged (delete it and run the same command again) or needs another program; "
        + INSTALL_RAR
    )


def _run(command: list[str], folder: Path | None = None) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        command,
        cwd=folder,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        encoding="utf-8",
        errors="replace",
        check=False,
    )
