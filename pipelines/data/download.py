"""Download a public dataset and unpack it, one archive at a time.

Each archive is deleted after extraction and recorded in the destination's `.downloads/` folder.
Archives that the user has saved in the destination are unpacked first. They, or videos that are
already there, may make downloads unnecessary. Existing files are never replaced.
"""

import csv
import io
import logging
import re
import shutil
import tempfile
import urllib.parse
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext, suppress
from itertools import chain
from pathlib import Path
from typing import TypeVar

from pipelines.data import catalog, kinetics
from pipelines.data.download_sources import (
    FINISHED,
    STATE,
    UNFINISHED,
    RemoteFile,
    Source,
    unfinished_marker,
)
from pipelines.data.listing import Adapter, nameable
from pipelines.io import archives
from pipelines.io.atomic import write_text
from pipelines.io.errors import ConfigError, DatasetError, MachineError, PipelineError, listed
from pipelines.io.fetching import (
    WEB_PAGE,
    DownloadError,
    UnreachableError,
    checksum_mismatch,
    fetch,
    is_web_page,
    partial_path,
    remote_size,
)
from pipelines.io.progress import Progress
from pipelines.settings.datasets import DatasetOptions
from pipelines.settings.values import MAX_SKIPPED_FRACTION
from pipelines.video.probed_files import are_too_many
from pipelines.video.video_files import VideoFile, find_video_files

T = TypeVar("T")

NUM_SIZE_REQUESTS = 8  # concurrent
MAX_UNREACHABLE = 3  # After this many files in a row, the network or the server is down.
# Suffix of the record of an unpacked archive that the user has brought from a mirror.
BROUGHT = ".brought"
# Matches one of the many archives of Kinetics-400, which is never the whole dataset.
_KINETICS_PART = re.compile(r"part_\d+\..*")

log = logging.getLogger(__name__)


def download(
    source: Source, root: Path, command: str, num_archives: int | None = None, is_dry: bool = False
) -> None:
    """Download the files of a dataset that are missing from `root`.

    `command` is the shell command that resumes the download, for error messages. `num_archives`
    limits how many archives are downloaded from each URL list in `source.archive_lists`.
    """
    brought = _brought_archives(source, root)
    if brought and is_dry:
        log.info(
            "Would unpack %s, and download what is then missing.", listed([*map(str, brought)])
        )
        return
    _try_each(lambda archive: _unpack_brought(archive, source, root, command), brought)
    try:
        if not (_has_brought(root) and _complete_brought(source, root, command, is_dry)):
            _download_missing(source, root, command, num_archives, is_dry)
            if source.is_part and not is_dry:
                _annotate_part(root)
    except DownloadError as error:
        raise DownloadError(f"{error}.\n{_mirror_advice(source, root)}") from error
    if not is_dry:
        write_text(root / STATE / FINISHED, "")
        for folder in {"", *(urls.folder for urls in source.archive_lists)}:
            (root / folder / STATE / UNFINISHED).unlink(missing_ok=True)


def _try_each(install: Callable[[T], None], archives_to_install: Iterable[T]) -> None:
    """Go on after a damaged or unavailable archive, and raise its error at the end."""
    errors: list[PipelineError] = []
    num_unreachable = 0
    for archive in archives_to_install:
        try:
            install(archive)
            num_unreachable = 0
        except (DownloadError, archives.DamagedArchiveError) as error:
            log.warning("%s", error)
            errors.append(error)
            num_unreachable += isinstance(error, UnreachableError)
            if num_unreachable == MAX_UNREACHABLE:
                break
    if len(errors) > 1:
        raise type(errors[0])(f"{len(errors)} files failed, see above. The first: {errors[0]}")
    if errors:
        raise errors[0]


def _download_missing(
    source: Source, root: Path, command: str, num_archives: int | None, is_dry: bool
) -> None:
    archives_of = {urls: _read_list(urls)[:num_archives] for urls in source.archive_lists}
    files = [*source.files, *chain(*archives_of.values())]
    if not (missing := _missing(source, files, root)):
        log.info("Nothing to download. To check for deleted videos, delete the %s folders.", STATE)
        return
    needless: Collection[RemoteFile] = ()
    present = nameable(find_video_files(root, with_frames=True))[0] if root.is_dir() else []
    if present and not source.archive_lists:
        needless = _needless(source, missing, root, command, is_dry)
    elif present and not source.is_part:
        needless = _needless_of_kinetics(archives_of, missing, present, root)
    _download_files(source, [file for file in files if file not in needless], root, command, is_dry)


def _needless(
    source: Source, missing: Sequence[RemoteFile], root: Path, command: str, is_dry: bool
) -> Sequence[RemoteFile]:
    """Return the `missing` files of UCF101 or HMDB51 if `root` has all annotated videos.

    Only the annotations can tell, so this downloads them first.
    """
    if annotations := [file for file in missing if not file.has_videos]:
        was_unfinished = (marker := root / STATE / UNFINISHED).exists()
        _download_files(source, annotations, root, command, is_dry)
        if is_dry:
            log.info("The videos would then be downloaded too, unless %s has them all.", root)
            return missing
        if not was_unfinished:  # The user's videos stay usable if the rest is refused.
            marker.unlink()
    adapter, options = _adapter(source, root)
    try:
        listing = adapter.list_videos(root, options)
    except DatasetError as error:
        log.warning("The videos in %s can't be checked, so all are downloaded: %s", root, error)
        return []
    num_lacking = sum(problem.is_harmful for problem in listing.problems)
    _log_lack(root, num_lacking, num_lacking + len(listing.videos))
    return missing if listing.videos and not num_lacking else []


def _needless_of_kinetics(
    archives_of: Mapping[RemoteFile, Sequence[RemoteFile]],
    missing: Sequence[RemoteFile],
    present: Sequence[VideoFile],
    root: Path,
) -> set[RemoteFile]:
    """Return the `missing` archives of the parts that `root` has, unless the user has saved them.

    This writes nothing into `root`: tables would break a subset in class folders.
    """
    # CVDF lacks some videos too, so a small gap is filled only on request: that is, if the tables
    # are there and no finished download is on record, as after deleting the `.downloads` folders.
    has_tables = all(file.has_videos for file in missing)
    fills_gaps = has_tables and not (root / STATE / FINISHED).exists()
    max_lacking = 0.0 if fills_gaps else MAX_SKIPPED_FRACTION
    # No table lists the replacements, so any video in their folder stands for all.
    folders = set() if fills_gaps else {video.path.partition("/")[0] for video in present}
    folders -= {urls.folder for urls in archives_of}
    for urls, files in archives_of.items():
        num_done = sum(_is_done(file, root) for file in files)
        is_resumed = num_done and unfinished_marker(root / urls.folder)
        if num_done < len(files) and not is_resumed and _has_part(urls, present, root, max_lacking):
            folders.add(urls.folder)
    videos = (file for file in missing if file.has_videos and file.folder in folders)
    return {file for file in videos if not _saved_path(file, root).is_file()}


def _has_part(
    urls: RemoteFile, present: Sequence[VideoFile], root: Path, max_lacking: float
) -> bool:
    """Return whether at most a share of the publisher's table of an archive list is lacking."""
    with tempfile.TemporaryDirectory() as folder:
        fetch(urllib.parse.urljoin(urls.url, urls.table), table := Path(folder, "table.csv"))
        num_lacking, total = kinetics.count_lacking(table, [video.path for video in present])
    _log_lack(root, num_lacking, total, f" of {Path(urls.table).name}")
    is_enough = num_lacking <= max_lacking * total
    if is_enough and num_lacking:
        log.warning(
            "These are not downloaded, since CVDF lacks some too. To download the whole part, "
            f"delete the {STATE} folders in {root}, and run the same command again."
        )
    return is_enough


def _log_lack(root: Path, num_lacking: int, total: int, of_table: str = "") -> None:
    log.info(f"{root} lacks {num_lacking:,} of the {total:,} annotated videos{of_table}.")


def _mirror_advice(source: Source, root: Path) -> str:
    return (
        f"To use a copy from any mirror instead, save its archives in {root}, under any name and "
        "as ZIP, RAR, 7z or tar, and run the same command again. Annotations may also be put "
        f"there unpacked. {source.mirrors}"
    ).strip()


def _brought_archives(source: Source, root: Path) -> list[Path]:
    """Return the archives in `root` that are not the publisher's and have yet to be unpacked."""
    is_done = bool(source.files) and all(_is_done(file, root) for file in source.files)
    is_done = is_done or (root / STATE / FINISHED).exists()
    if is_done and not (root / STATE / UNFINISHED).exists():
        return []
    official = {_saved_path(file, root): file for file in source.files}
    return [
        path
        for folder in sorted({root, *(path.parent for path in official)})
        for path in sorted(filter(archives.is_archive, folder.glob("[!.]*")))
        if not (root / STATE / f"{path.name}{BROUGHT}").exists()
        and not _KINETICS_PART.fullmatch(path.name)
        and not (
            (file := official.get(path))
            and (_is_done(file, root) or not checksum_mismatch(path, file.checksum))
        )
    ]


def _has_brought(root: Path) -> bool:
    return any((root / STATE).glob(f"*{BROUGHT}"))


def _unpack_brought(archive: Path, source: Source, root: Path, command: str) -> None:
    _check_space(source, root, archive.stat().st_size)
    log.info("%s: unpacking. It can't be compared with a checksum of the publisher", archive)
    _unpack(archive, root, archive.parent, command)
    write_text(root / STATE / f"{archive.name}{BROUGHT}", "")


def _complete_brought(source: Source, root: Path, command: str, is_dry: bool) -> bool:
    """Download the annotations that a mirror's copy lacks; return whether it is then complete."""
    lack = _what_is_lacking(source, root)
    annotations = [file for file in _missing(source, source.files, root) if not file.has_videos]
    if lack and annotations:
        _download_files(source, annotations, root, command, is_dry)
        lack = "" if is_dry else _what_is_lacking(source, root)
    if lack:
        log.warning("The copy in %s is not complete, so the rest is downloaded: %s", root, lack)
    return not lack


def _adapter(source: Source, root: Path) -> tuple[Adapter, DatasetOptions]:
    return catalog.options_of("", {"adapter": source.adapter, "root": str(root)})


def _missing(source: Source, files: Sequence[RemoteFile], root: Path) -> list[RemoteFile]:
    """Return the files yet to be downloaded, without annotations that the user has brought."""
    adapter, options = _adapter(source, root)
    required = adapter.required_paths(root, options)
    has_annotations = bool(required) and all(path.exists() for path in required)
    return [
        file
        for file in files
        if not _is_done(file, root) and (file.has_videos or not has_annotations)
    ]


def _what_is_lacking(source: Source, root: Path) -> str:
    """Say why the workflow would refuse the files in `root` as the dataset; "" if it wouldn't."""
    for state in (root / urls.folder / STATE for urls in source.archive_lists):
        # Kinetics lacks some videos anyway, so a few missing archives would go unnoticed.
        if any(state.glob("*.done")) and not (state / FINISHED).exists():
            return f"{state.parent} has a partial download; delete it to use only the mirror"
    adapter, options = _adapter(source, root)
    if absent := [path for path in adapter.required_paths(root, options) if not path.exists()]:
        return f"no file {absent[0]}"
    try:
        listing = adapter.list_videos(root, options)
    except DatasetError as error:
        return str(error)
    num_skipped = sum(problem.is_harmful for problem in listing.problems)
    total = num_skipped + len(listing.videos)
    if not listing.videos or are_too_many(num_skipped, total, MAX_SKIPPED_FRACTION):
        return f"it has {len(listing.videos)} of the {total} annotated videos"
    # Kinetics in class folders has no annotations that would show a missing part.
    roles = {role for video in listing.videos for role in video.roles.values()}
    return "it has only one of train and val" if len(roles) < len(source.archive_lists) else ""


def _download_files(
    source: Source, files: Sequence[RemoteFile], root: Path, command: str, is_dry: bool
) -> None:
    missing = _missing(source, files, root)
    if not missing:
        return
    _check_rar_program(source, missing, root)
    missing = _with_sizes(missing, root, is_dry)
    _announce(source, missing, len(files), root)
    numbered = enumerate(missing, start=len(files) - len(missing) + 1)
    labels = {file: f"{number}/{len(files)} {_name(file)}" for number, file in numbered}
    if not is_dry:
        _try_each(lambda file: _install(file, root, labels[file], command), missing)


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


def _check_rar_program(source: Source, files: Sequence[RemoteFile], root: Path) -> None:
    names = (_name(file) for file in files if not _saved_path(file, root).is_file())
    rar_names = [name for name in names if name.endswith(".rar")]
    if rar_names and not archives.rar_programs():
        raise ConfigError(
            f"nothing was downloaded: {rar_names[-1]} is a RAR archive, and none of unrar, unar, "
            f"bsdtar and 7-Zip with RAR support was found; {archives.INSTALL_RAR}.\n"
            + _mirror_advice(source, root)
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
    """Ask the servers for the sizes. A dry run thereby checks every address."""

    def with_size(file: RemoteFile) -> RemoteFile:
        if (saved := _saved_path(file, root)).is_file():
            return file._replace(size_bytes=saved.stat().st_size)
        if is_dry or not file.size_bytes:
            # A real run gets as far as it can, and reports the failure at that file.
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
    at_least = "" if all(sizes) else "at least "
    log.info(
        f"{len(missing)} of {num_files} files are missing in {root}: {at_least}"
        f"{sum(sizes) / 1e9:.2f} GB. They need {at_least}{needed / 1e9:.2f} GB on disk, and "
        f"{_free_bytes(root) / 1e9:.0f} GB are free.\nTerms of use and citation: {source.page}"
    )
    if num_unverified := sum(not file.checksum for file in missing):
        log.info(
            f"No checksum is published for {num_unverified} of them. Their length is checked, and "
            "the CRC of compressed archives."
        )
    _check_space(source, root, needed)


def _free_bytes(root: Path) -> int:
    return shutil.disk_usage(next(filter(Path.exists, (root, *root.absolute().parents)))).free


def _check_space(source: Source, root: Path, needed: int) -> None:
    if needed > (free := _free_bytes(root)):
        smaller = ", or `motion download kinetics400_part`" if source.archive_lists else ""
        raise MachineError(
            f"nothing was downloaded: expected {needed / 1e9:.1f} GB of free space for {root}, "
            f"found {free / 1e9:.1f} GB; free some space, choose another disk with --root{smaller}"
        )


def _install(file: RemoteFile, root: Path, label: str, command: str) -> None:
    saved, downloaded = _saved_path(file, root), _download_path(file, root)
    is_saved = saved.is_file() and not (root / STATE / f"{saved.name}{BROUGHT}").exists()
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
        # Not earlier, so that a download that adds nothing does not block an existing copy.
        write_text(root / STATE / UNFINISHED, command)
        _move_files(staging, folder)
    except archives.DamagedArchiveError as error:
        if archive.parent.name == STATE:
            archive.unlink()
            raise DownloadError(f"{error}; it was deleted. Run the same command again") from error
        fault = f"{archive}: {WEB_PAGE}" if is_web_page(archive) else error
        raise archives.DamagedArchiveError(
            f"{fault}. Replace it or move it away, and run the same command again"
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
