"""Download a public dataset and unpack it, one archive at a time.

Each archive is deleted after extraction and recorded in the destination's `.downloads/` folder.
Existing files are never replaced.
"""

import csv
import io
import logging
import shutil
import tempfile
import urllib.parse
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from pipelines.data.download_sources import STATE, UNFINISHED, RemoteFile, Source
from pipelines.io import archives
from pipelines.io.atomic import write_text
from pipelines.io.errors import ConfigError, MachineError, PipelineError
from pipelines.io.fetching import DownloadError, checksum_mismatch, fetch, partial_path, remote_size
from pipelines.io.progress import Progress

NUM_SIZE_REQUESTS = 8  # concurrent

log = logging.getLogger(__name__)


def download(
    source: Source, root: Path, command: str, num_archives: int | None = None, is_dry: bool = False
) -> None:
    """Download the files of a dataset that are missing from `root`.

    `command` is the shell command that resumes the download, for error messages. `num_archives`
    limits how many archives are downloaded from each URL list in `source.archive_lists`.
    """
    _check_rar_program([file for file in source.files if not _is_done(file, root)])
    listed = [file for urls in source.archive_lists for file in _read_list(urls)[:num_archives]]
    files = [*source.files, *listed]
    missing = _with_sizes([file for file in files if not _is_done(file, root)], root)
    if missing:
        _announce(source, missing, len(files), root)
    else:
        log.info("Already downloaded. To download again, delete the dataset's %s folders.", STATE)
    if is_dry:
        return
    marker = root / STATE / UNFINISHED
    if missing:
        write_text(marker, command)
    for number, file in enumerate(missing, start=len(files) - len(missing) + 1):
        try:
            _install(file, root, f"{number}/{len(files)} {_name(file)}")
        except DownloadError as error:
            raise DownloadError(
                f"{error}.\nThe same command resumes the download. Or get {_name(file)} from "
                f"{source.page}, save it as {_saved_path(file, root)}, and run the command again"
            ) from error
        finally:
            # If nothing was downloaded, do not flag existing data as incomplete.
            if len(missing) == len(files) and not _is_done(missing[0], root):
                marker.unlink()
    if source.is_part:
        _annotate_part(root)
    marker.unlink(missing_ok=True)


def _name(file: RemoteFile) -> str:
    path = urllib.parse.unquote(urllib.parse.urlsplit(file.url).path)
    return path.replace("\\", "/").rpartition("/")[2]


def _saved_path(file: RemoteFile, root: Path) -> Path:
    """Return the path at which users can save a manually downloaded file."""
    return root / file.folder / _name(file)


def _download_path(file: RemoteFile, root: Path) -> Path:
    return root / file.folder / STATE / _name(file)


def _record_path(file: RemoteFile, root: Path) -> Path:
    return root / file.folder / STATE / f"{_name(file)}.done"


def _is_archive(file: RemoteFile) -> bool:
    return _name(file).endswith(archives.SUFFIXES)


def _is_done(file: RemoteFile, root: Path) -> bool:
    return (_record_path if _is_archive(file) else _saved_path)(file, root).is_file()


def _check_rar_program(files: Sequence[RemoteFile]) -> None:
    rar_names = [_name(file) for file in files if _name(file).endswith(".rar")]
    if rar_names and not archives.rar_programs():
        raise ConfigError(
            f"nothing was downloaded: {rar_names[-1]} is a RAR archive, and none of unrar, unar, "
            f"bsdtar and 7-Zip with RAR support was found; {archives.INSTALL_RAR}"
        )


def _read_list(urls: RemoteFile) -> list[RemoteFile]:
    """Download a text file of archive URLs, which must point to the same server as that file."""
    with tempfile.TemporaryDirectory() as folder:
        fetch(urls.url, path := Path(folder, "list.txt"))
        lines = [line.strip() for line in path.read_text("utf-8", "replace").splitlines()]
    # The archives of Kinetics-600 have spaces in their names.
    files = [RemoteFile(urllib.parse.quote(line, "/:,%"), urls.folder) for line in lines if line]
    server = urllib.parse.urlsplit(urls.url).netloc
    for file in files or [RemoteFile("")]:
        parts = urllib.parse.urlsplit(file.url)
        if parts.scheme not in ("http", "https") or parts.netloc != server or not _is_archive(file):
            raise DownloadError(
                f"{urls.url}: expected URLs of archives on {server}, found {file.url[:100]!r}"
            )
    return files


def _with_sizes(files: Sequence[RemoteFile], root: Path) -> list[RemoteFile]:
    def with_size(file: RemoteFile) -> RemoteFile:
        saved = _saved_path(file, root)
        size = saved.stat().st_size if saved.is_file() else file.size_bytes or remote_size(file.url)
        return file._replace(size_bytes=size)

    with ThreadPoolExecutor(NUM_SIZE_REQUESTS) as pool:
        return list(pool.map(with_size, files))


def _announce(source: Source, missing: Sequence[RemoteFile], num_files: int, root: Path) -> None:
    """Log the download size, and raise a MachineError if there is not enough disk space."""
    sizes = [file.size_bytes or 0 for file in missing]
    paths = [
        path
        for file in missing
        for path in (_saved_path(file, root), _download_path(file, root))
        for path in (path, partial_path(path))
    ]
    present = sum(path.stat().st_size for path in paths if path.is_file())
    # Videos barely compress, and an archive coexists with its extracted content.
    needed = sum(sizes) + max(sizes) - present
    free = shutil.disk_usage(next(filter(Path.exists, (root, *root.absolute().parents)))).free
    at_least = "" if all(sizes) else "at least "
    log.info(
        f"{len(missing)} of {num_files} files are missing in {root}: {at_least}"
        f"{sum(sizes) / 1e9:.2f} GB. They need {at_least}{needed / 1e9:.2f} GB on disk, and "
        f"{free / 1e9:.0f} GB are free.\nTerms of use and citation: {source.page}"
    )
    if num_unverified := sum(not file.checksum for file in missing):
        log.info(
            f"No checksum is published for {num_unverified} of them. Their length and each "
            "archive's own CRC are checked."
        )
    if needed > free:
        smaller = ", or `motion download kinetics400_part`" if source.archive_lists else ""
        raise MachineError(
            f"nothing was downloaded: expected {needed / 1e9:.1f} GB of free space for {root}, "
            f"found {free / 1e9:.1f} GB; free some space, choose another disk with --root{smaller}"
        )


def _install(file: RemoteFile, root: Path, label: str) -> None:
    saved, downloaded = _saved_path(file, root), _download_path(file, root)
    if saved.is_file():
        if mismatch := checksum_mismatch(saved, file.checksum):
            raise PipelineError(f"{saved}: {mismatch}; move it away and run the same command again")
    elif not downloaded.is_file():
        partial = partial_path(downloaded)
        done = partial.stat().st_size // 10**6 if partial.is_file() else 0
        total = (file.size_bytes or 0) // 10**6
        with Progress(label, total, "MB", min(done, total)) as progress:

            def report(num_bytes: int) -> None:
                progress.total = max(progress.total, num_bytes // 10**6)
                progress.reach(num_bytes // 10**6)

            fetch(file.url, downloaded, file.checksum, report)
    if not _is_archive(file):
        downloaded.replace(saved)
        return
    log.info("%s: unpacking", label)
    staging = downloaded.with_name("unpacked")
    try:
        archives.unpack(saved if saved.is_file() else downloaded, staging)
        _move_files(staging, root / file.folder)
    except archives.DamagedArchiveError as error:
        downloaded.unlink(missing_ok=True)
        remedy = "move it away" if saved.is_file() else "it was deleted"
        raise PipelineError(f"{error}; {remedy}. Run the same command again") from error
    finally:
        shutil.rmtree(staging, ignore_errors=True)
    write_text(_record_path(file, root), f"{file.url}\n")
    downloaded.unlink(missing_ok=True)


def _move_files(staging: Path, folder: Path) -> None:
    for path in sorted(staging.rglob("*")):
        target = folder / path.relative_to(staging)
        if path.is_file() and not path.is_symlink() and not target.exists():
            target.parent.mkdir(parents=True, exist_ok=True)
            path.replace(target)


def _annotate_part(root: Path) -> None:
    """Write an annotation table restricted to the downloaded Kinetics videos."""
    youtube_ids = {path.name[:11] for path in (root / "train").rglob("*.mp4")}
    with (root / "annotations/complete/train.csv").open(encoding="utf-8", newline="") as file:
        reader = csv.DictReader(file)
        text = io.StringIO()
        writer = csv.DictWriter(text, reader.fieldnames or (), lineterminator="\n")
        writer.writeheader()
        writer.writerows(row for row in reader if row.get("youtube_id") in youtube_ids)
    write_text(root / "annotations/train.csv", text.getvalue())
