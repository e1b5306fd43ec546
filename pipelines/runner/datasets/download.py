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
from contextlib import nullcontext, suppress
from pathlib import Path

from pipelines.io import archives
from pipelines.io.atomic import write_text
from pipelines.io.errors import ConfigError, DatasetError, MachineError, PipelineError
from pipelines.io.fetching import (
    DownloadError,
    UnreachableError,
    checksum_mismatch,
    fetch,
    partial_path,
    remote_size,
)
from pipelines.io.progress import Progress
from pipelines.runner.datasets import catalog
from pipelines.runner.datasets.download_sources import (
    FINISHED,
    STATE,
    UNFINISHED,
    RemoteFile,
    Source,
    unfinished_marker,
)
from pipelines.video.video_files import find_video_files

NUM_SIZE_REQUESTS = 8  # Concurrent requests for file sizes.
MAX_UNREACHABLE = 3  # Give up after this many files in a row were unreachable.
# Suffixes of archives. A download is refused if its folder has an archive from another source.
_ANY_ARCHIVE = {".7z", ".bz2", ".gz", ".rar", ".tar", ".tgz", ".xz", ".zip", ".zst"}

log = logging.getLogger(__name__)


def download(
    source: Source, root: Path, command: str, num_archives: int | None = None, is_dry: bool = False
) -> None:
    """Download the files of a dataset that are missing from `root`.

    `command` is the shell command that resumes the download, for error messages. `num_archives`
    limits how many archives are downloaded from each URL list in `source.archive_lists`.
    """
    if not source.is_part and (root / "annotations/complete").is_dir():
        raise ConfigError(f"{root} has only a part of Kinetics; choose another --root")
    if (root / STATE / FINISHED).exists() and not unfinished_marker(root) and not source.is_part:
        log.info(f"Nothing to download. To restore deleted files, empty the {STATE} folders.")
        return
    is_users_copy = root.is_dir() and not (root / STATE).is_dir()
    try:
        # If the user's own copy has every video, download only the annotations. This is not tried
        # for Kinetics: no copy is complete, so the official tables would list missing videos.
        if is_users_copy and not source.archive_lists and _annotate_copy(source, root, is_dry):
            return
        files = [*source.files]
        for urls in source.archive_lists:
            files += _read_list(urls)[:num_archives]
        if is_users_copy:
            _check_no_other_copy(files, root)
        _download_files(source, files, root, command, is_dry)
    except DownloadError as error:
        raise DownloadError(
            f"{error}.\nTo use a copy from a mirror instead, unpack it into {root}, and delete the "
            f"{STATE} folders there. {source.mirrors}".strip()
        ) from error
    if source.is_part and not is_dry:
        _annotate_part(root)
    if not is_dry:
        write_text(root / STATE / FINISHED, "")
        for folder in {"", *(urls.folder for urls in source.archive_lists)}:
            (root / folder / STATE / UNFINISHED).unlink(missing_ok=True)


def _annotate_copy(source: Source, root: Path, is_dry: bool) -> bool:
    """Download the annotations that a user's copy lacks; return whether it has every video."""
    if not any(find_video_files(root, with_frames=True)):
        return False
    adapter, options = catalog.options_of("", {"adapter": source.adapter, "root": str(root)})
    if not all(path.exists() for path in adapter.required_paths(root, options)):
        annotations = [file for file in source.files if not file.has_videos]
        try:
            _download_files(source, annotations, root, "", is_dry)
        finally:
            # If the `STATE` folder stayed, the next run would download the publisher's videos into
            # the user's copy.
            shutil.rmtree(root / STATE, ignore_errors=True)
        if is_dry:
            return True
    try:
        listing = adapter.list_videos(root, options)
    except DatasetError, FileNotFoundError:
        return False
    return bool(listing.videos) and not any(problem.is_harmful for problem in listing.problems)


def _check_no_other_copy(files: Sequence[RemoteFile], root: Path) -> None:
    """Raise a ConfigError if the download would mix with videos or archives from elsewhere."""
    expected = {_saved_path(file, root) for file in files}
    conflicting = [
        path
        for folder in sorted({root, *(path.parent for path in expected)})
        for path in sorted(folder.glob("[!.]*"))
        if path.suffix.lower() in _ANY_ARCHIVE and path not in expected
    ]
    # kinetics400_val is downloaded into a subfolder of kinetics400.
    downloaded = {state.parent.name for state in root.glob(f"*/{STATE}")}
    videos = (video.path for video in find_video_files(root, with_frames=True))
    conflicting = conflicting or [
        root / path for path in videos if path.split("/")[0] not in downloaded
    ]
    if conflicting:
        urls = " ".join(file.url for file in files if not file.has_videos)
        raise ConfigError(
            f"no video was downloaded: found {conflicting[0]} of another copy, which may be "
            "incomplete. A copy that you unpack yourself needs no download"
            + (f"; if it lacks annotations, they are at {urls}" if urls else "")
            + ". To download the publisher's files, choose another --root; to add them here, "
            f"create the folder {root / STATE}"
        )


def _download_files(
    source: Source, files: Sequence[RemoteFile], root: Path, command: str, is_dry: bool
) -> None:
    """Download and unpack the missing `files`.

    A damaged or unavailable archive does not stop the other files; errors are raised at the end.
    """
    missing = [file for file in files if not _is_done(file, root)]
    if not missing:
        return
    _check_rar_program(missing)
    missing = _with_sizes(missing, root, is_dry)
    _announce(source, missing, len(files), root)
    if is_dry:
        return
    errors: list[PipelineError] = []
    num_unreachable = 0
    for number, file in enumerate(missing, start=len(files) - len(missing) + 1):
        try:
            _install(file, root, f"{number}/{len(files)} {_name(file)}", command)
            num_unreachable = 0
        except (DownloadError, archives.DamagedArchiveError) as error:
            errors.append(error)
            num_unreachable += isinstance(error, UnreachableError)
            if num_unreachable == MAX_UNREACHABLE:
                break
    if errors:
        raise type(errors[0])("\n".join(map(str, errors))) from errors[0]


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
    rar_names = [name for name in map(_name, files) if name.endswith(".rar")]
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


def _with_sizes(files: Sequence[RemoteFile], root: Path, is_dry: bool) -> list[RemoteFile]:
    """Return the files with their sizes. A dry run requests every URL, to check that it works."""

    def with_size(file: RemoteFile) -> RemoteFile:
        if (saved := _saved_path(file, root)).is_file():
            return file._replace(size_bytes=saved.stat().st_size)
        if is_dry or not file.size_bytes:
            # Outside a dry run, a failure is reported later, when that file is downloaded.
            with nullcontext() if is_dry else suppress(DownloadError):
                return file._replace(size_bytes=remote_size(file.url, file.checksum))
        return file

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
            f"No checksum is published for {num_unverified} of them. Their length is checked, and "
            "the CRC of compressed archives."
        )
    if needed > free:
        smaller = ", or `motion download kinetics400_part`" if source.archive_lists else ""
        raise MachineError(
            f"nothing was downloaded: expected {needed / 1e9:.1f} GB of free space for {root}, "
            f"found {free / 1e9:.1f} GB; free some space, choose another disk with --root{smaller}"
        )


def _install(file: RemoteFile, root: Path, label: str, command: str) -> None:
    saved, downloaded = _saved_path(file, root), _download_path(file, root)
    is_saved = saved.is_file()
    if is_saved and (mismatch := checksum_mismatch(saved, file.checksum)):
        raise archives.DamagedArchiveError(
            f"{saved} is not the publisher's file: {mismatch}. Move it away, or unpack it yourself"
        )
    if not is_saved and not downloaded.is_file():
        partial = partial_path(downloaded)
        done = partial.stat().st_size // 10**6 if partial.is_file() else 0
        total = (file.size_bytes or 0) // 10**6
        with Progress(label, total, "MB", min(done, total)) as progress:

            def report(num_bytes: int) -> None:
                progress.total = max(progress.total, num_bytes // 10**6)
                progress.reach(num_bytes // 10**6)

            fetch(file.url, downloaded, file.checksum, report)
    if not _is_archive(file):
        write_text(root / STATE / UNFINISHED, command)
        downloaded.replace(saved)
        return
    log.info("%s: unpacking", label)
    _unpack(saved if is_saved else downloaded, root, root / file.folder, command)
    write_text(_record_path(file, root), f"{file.url}\n")
    downloaded.unlink(missing_ok=True)


def _unpack(archive: Path, root: Path, folder: Path, command: str) -> None:
    """Unpack an archive into `folder`, and mark the dataset in `root` as unfinished."""
    staging = folder / STATE / "unpacked"
    try:
        archives.unpack(archive, staging)
        # Mark the dataset as unfinished only now, so that an existing copy stays usable if the
        # download fails before any file is added.
        write_text(root / STATE / UNFINISHED, command)
        _move_files(staging, folder)
    except archives.DamagedArchiveError as error:
        if archive.parent.name == STATE:
            archive.unlink()
            raise DownloadError(f"{error}; it was deleted. Run the same command again") from error
        raise archives.DamagedArchiveError(
            f"{error}. Replace it or move it away, and run the same command again"
        ) from error
    finally:
        shutil.rmtree(staging, ignore_errors=True)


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
