"""Discovery of media files in a stable order, and lookup by name."""

import errno
import glob
import os
import re
import urllib.parse
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping
from functools import cache
from pathlib import Path
from typing import NamedTuple

from pipelines.io.csv_rows import composed
from pipelines.io.errors import DatasetError, listed
from pipelines.io.system import IS_WINDOWS, absolute, relative, slashed
from pipelines.video import simba_project
from pipelines.video.frame_folders import RATE_FILE, frame_sequences, without_extracted

# Paths are strings: creating Path objects for 240,000 files takes longer than listing them.
# ruff: noqa: PTH100, PTH110, PTH111, PTH112, PTH113, PTH116, PTH117, PTH118, PTH120, PTH122, PTH208


class Medium(NamedTuple):
    """The media type of a dataset: videos or images."""

    name: str  # "video" or "image", for messages.
    extensions: frozenset[str]  # File extensions in lower case, with the dot.
    min_frames: int  # Minimum number of frames in a usable file.
    # Also accept other extensions if FFmpeg finds a video stream.
    probe_other_extensions: bool = False


USUAL = frozenset(
    {".avi", ".flv", ".m4v", ".mkv", ".mov", ".mp4", ".mpeg", ".mpg", ".webm", ".wmv"}
)
# Less common video extensions: camcorders, phones, discs, broadcasts, camera traps, raw streams.
RARE = """
    .264 .265 .3g2 .3gp .asf .avc .divx .dv .f4v .gif .h264 .h265 .hevc .m1v .m2p .m2t .m2ts .m2v
    .mjpeg .mjpg .mod .mpe .mts .mxf .ogm .ogv .qt .rm .rmvb .tod .ts .vob .wtv
"""
VIDEOS = Medium("video", USUAL | {*RARE.split()}, min_frames=2, probe_other_extensions=True)
# Sidecar files: previews, backups and incomplete downloads.
SIDECAR_EXTENSIONS = frozenset(
    {".bak", ".crdownload", ".download", ".lrf", ".lrv", ".old", ".part", ".thm", ".tmp"}
    | {".icloud", ".nextcloud", ".owncloud"}  # cloud placeholders
)
_TABLE_BACKUP = re.compile(r"\.\d+\.bak$")  # Backups by `backups.back_up_file`.
# Matches low-resolution previews: ours, Insta360's lrv_*, or <original stem>_proxy and the like.
_PREVIEW = re.compile(
    r"(?:flow|edges)\.preview|(?:pro_)?lrv_\d.*|(.+)[ _-](?:thm|proxy|preview|lowres)"
)
# Matches video copies with a tracker's results drawn on them, capturing the original's file stem.
_DEEPLABCUT_OVERLAY = re.compile(
    r"(.+?)_?(?:dlc_|deepcut_|superanimal_).*_(?:labeled|full)(?:_(?:before|after)_adapt)?"
)
_NAMED_OVERLAY = re.compile(r"(.+)_(?:labell?ed|rendered)")
# SLEAP and idtracker.ai overlays are recognised by their path, without the extension.
_OVERLAY_PATH = re.compile(r"(\.slp|\.viz|/session_[^/]+/([^/]+_tracked|individual_videos/.+))$")
# Ultralytics' run folders, and the subfolder with one file of boxes per frame.
ULTRALYTICS_RUNS, ULTRALYTICS_FOLDER = "runs/*/*", "labels"
# System folders of NAS devices, Windows and cameras: thumbnails, snapshots and trash.
_SYSTEM_FOLDER = re.compile(
    r"/([@#$~][ .]?(ea_?dir|syno.*|te?mp|recycle.*|trash.*|deleted.*|.*snap(shots?)?|_*thumb.*)|"
    r"recycler|system volume information|lost\+found|__macosx|thmbnl|m4root/sub)$"
)
# Advice for files that may contain videos or photos but cannot be read directly.
_REMEDIES = {
    (".7z", ".gz", ".rar", ".tar", ".tgz", ".zip"): "unpack the archives",
    (".tif", ".tiff"): "convert TIFF stacks to videos (in Fiji: File > Save As > AVI)",
    (".avif", ".heic", ".heif"): "convert HEIC and AVIF photos to JPEG",
    (".icloud", ".nextcloud", ".owncloud"): "download the online-only files",
}
OUTPUT_FOLDERS = ("results", "scratch", "logs", "benchmarks")  # The workflow's output folders.
# Once FFmpeg has found no video in this many files with an unknown extension, other files with that
# extension are not opened.
NUM_OPENED = 10
# Extensions of both videos and other files. FFmpeg checks every file with one of them.
MIXED = frozenset({"", ".webp"})
# An image passes through all stages as a one-frame video.
IMAGES = Medium(
    "image", frozenset({".bmp", ".jpeg", ".jpg", ".png", ".tif", ".tiff", ".webp"}), min_frames=1
)


class VideoFile(NamedTuple):
    """A video or image file found in a folder."""

    path: str  # Relative to the folder that was searched, with `/` between parts.
    is_there: bool = True  # False for a broken symbolic link.
    is_frames: bool = False  # True for a folder of frames.

    @property
    def printable_path(self) -> str:
        """The path, with escapes for the bytes that are not UTF-8."""
        return self.path.encode("utf-8", "surrogateescape").decode("utf-8", "backslashreplace")

    @property
    def is_usable(self) -> bool:
        return self.is_there and self.printable_path == self.path


def find_video_files(
    root: Path, medium: Medium = VIDEOS, with_frames: bool = False
) -> Iterator[VideoFile]:
    """Yield the video files below `root`, folder by folder, sorted by name.

    Linked folders are visited once; hidden and special files are skipped. A file is a video if it
    has a known extension or FFmpeg finds a video stream in it; `probe_videos` checks later whether
    it is usable. An unreadable folder is an error, because its videos cannot be recorded as
    skipped.

    Folders of numbered JPEG frames count as videos if there are no video files, or if `with_frames`
    is set. The copies that `motion extract` made of such folders count only if `with_frames` is
    set, so that an annotation table can name them.
    """
    above, has_files = f"{slashed(root)}/", False
    frame_folders = []
    for files in _files_by_folder(root, medium):
        for file, is_video in files:
            if is_video:
                is_there = file.is_file(follow_symlinks=False) or os.path.isfile(file)
                if is_there or (file.is_symlink() and not os.path.exists(file)):
                    has_files = True
                    yield VideoFile(file.path.removeprefix(above), is_there)
        wants_frames = medium is VIDEOS and (with_frames or not has_files)
        if wants_frames and frame_sequences(file.name for file, is_video in files if not is_video):
            frame_folders.append(os.path.dirname(files[0][0].path))
    if with_frames or not has_files:
        paths = [path.removeprefix(above) for path in frame_folders if path != slashed(root)]
        for path in paths if with_frames else without_extracted(root, paths):
            yield VideoFile(path, is_frames=True)


def entries_below(root: Path) -> Iterator[os.DirEntry[str]]:
    for files in _walk(slashed(root)):
        yield from files


def files_below(root: Path) -> Iterator[Path]:
    return map(Path, entries_below(root))


def input_files(root: Path, without: Collection[str] = ()) -> Iterator[Path]:
    """Yield the files below `root`, except the workflow's outputs and the extensions `without`."""
    outputs = tuple(f"{Path.cwd() / name}{os.sep}" for name in OUTPUT_FOLDERS)
    files = (Path(e) for e in entries_below(root) if os.path.splitext(e.name)[1] not in without)
    return (file for file in files if not str(file.absolute()).startswith(outputs))


def describe_ignored_files(
    root: Path, medium: Medium = VIDEOS, expected: Collection[Path] = ()
) -> str:
    """Summarise the files that are neither videos nor `expected`; "" if there are none."""
    left_out = _list_ignored_files(root, medium, expected)
    if not left_out:
        return ""
    extensions = Counter(
        os.path.splitext(path)[1].lower() or "without extension" for path in left_out
    )
    counts = listed([f"{count} {extension}" for extension, count in extensions.most_common()], 8)
    first = left_out[0].removeprefix(f"{slashed(root)}/")
    remedies = [text for kinds, text in _REMEDIES.items() if extensions.keys() & {*kinds}]
    todo = f". To use them, {' and '.join(remedies)}" if remedies else ""
    return f"ignored files that are not {medium.name}s: {counts}; first {first}{todo}"


def _list_ignored_files(root: Path, medium: Medium, expected: Collection[Path]) -> list[str]:
    ignored = {os.path.abspath(path) for path in expected}
    files = [file for in_folder in _files_by_folder(root, medium) for file in in_folder]
    if not any(is_video for _, is_video in files):  # No video files: look for frame folders.
        folders = {f"{slashed(root)}/{video.path}" for video in find_video_files(root, medium)}
        files = [
            (file, os.path.dirname(file) in folders or (bool(folders) and file.name == RATE_FILE))
            for file, _ in files
        ]
    return [
        file.path
        for file, is_video in files
        if not is_video and os.path.abspath(file) not in ignored and os.path.isfile(file)
        if not _TABLE_BACKUP.search(file.name)
    ]


def _files_by_folder(root: Path, medium: Medium) -> Iterator[list[tuple[os.DirEntry[str], bool]]]:
    """Yield the files of each folder below `root`, and whether each is a video."""
    num_non_videos = Counter[str]()
    stems_above: set[str] = set()
    for files in _walk(slashed(root)):
        parts = [os.path.splitext(file.name) for file in files]
        usual = {stem for stem, extension in parts if extension.lower() in USUAL}
        lower = {stem.lower() for stem, _ in parts}
        in_folder = []
        videos = Counter(stem.lower() for stem, end in parts if end.lower() in VIDEOS.extensions)
        for file, (stem, extension) in zip(files, parts, strict=True):
            kind = extension.lower()
            is_video = kind in medium.extensions
            if medium.probe_other_extensions:
                # If a video exists in several formats, prefer the common extension.
                is_other = kind in SIDECAR_EXTENSIONS or (kind not in USUAL and stem in usual)
                is_video = not is_other and not _is_preview(stem.lower(), lower)
                if is_video and kind not in medium.extensions:
                    is_video = _contains_video(Path(file), kind, num_non_videos)
                is_video = is_video and not is_overlay(file.path, videos, stems_above)
            in_folder.append((file, is_video))
        yield in_folder
        stems_above.update(videos)


def is_overlay(path: str, beside: Mapping[str, int], elsewhere: Collection[str] = ()) -> bool:
    """Return whether a video is a copy with labels or a tracker's results drawn on it.

    `beside` counts the videos in its folder by lowercase stem; `elsewhere` has stems from other
    folders.
    """
    base, extension = os.path.splitext(slashed(path).lower())
    stem = base.rpartition("/")[2]
    if _OVERLAY_PATH.search(f"/{base}"):
        return True
    if match := _DEEPLABCUT_OVERLAY.fullmatch(stem):
        return any(name in beside or name in elsewhere for name in (match[1], f"{match[1]}_"))
    if match := _NAMED_OVERLAY.fullmatch(stem):
        return match[1] in beside or (stem.endswith("_labelled") and _is_labelled_video(path))
    # Ultralytics gives its annotated copy the original video's stem, and writes AVI except on
    # macOS.
    is_in_run = "runs/" in base and Path(path).parent.match(ULTRALYTICS_RUNS)
    if is_in_run or (extension == ".avi" and beside.get(stem, 0) > 1):
        labels = Path(path).with_name(ULTRALYTICS_FOLDER)
        return any(labels.glob(f"{glob.escape(Path(path).stem)}_*.txt"))
    return False


def _is_labelled_video(path: str) -> bool:
    from pipelines.video.media import is_labelled_video  # slow to import, and rarely needed

    return os.path.isfile(path) and is_labelled_video(Path(path))


def _is_preview(stem: str, beside: Collection[str]) -> bool:
    match = _PREVIEW.fullmatch(stem)
    return match is not None and (match[1] is None or match[1] in beside)


def _contains_video(path: Path, extension: str, num_non_videos: Counter[str]) -> bool:
    # FFmpeg is slow to reject a large table, such as a tracker's.
    if extension == ".csv" or num_non_videos[extension] >= NUM_OPENED or not path.is_file():
        return False
    from pipelines.video.media import has_video_stream  # slow to import, and rarely needed

    is_video = has_video_stream(path)
    if not is_video and extension not in MIXED:
        num_non_videos[extension] += 1
    return is_video


def _walk(root: str) -> Iterator[list[os.DirEntry[str]]]:
    """Yield the sorted, non-hidden files of each folder once, depth first."""
    pending, seen = [root], set[tuple[int, int]]()
    while pending:
        try:
            # With a final `/`, `scandir` joins paths by slashes on Windows too.
            status, entries = os.stat(folder := pending.pop()), [*os.scandir(f"{folder}/")]
        except OSError as error:
            if not isinstance(error, PermissionError) and error.errno != errno.ENAMETOOLONG:
                raise
            raise DatasetError(
                f"cannot read the folder {folder}: {str(error.strerror).lower()}; make it readable "
                "or move it out of the dataset"
            ) from error
        # Some network and cloud drives on Windows report inode 0 for all folders.
        if status.st_ino and (status.st_dev, status.st_ino) in seen:
            continue
        seen.add((status.st_dev, status.st_ino))
        visible = sorted(filter(is_shown, entries), key=lambda entry: entry.name)
        # Directory entries cache their type, so only symbolic links need a system call.
        subfolders = {
            entry.name: entry.path
            for entry in visible
            if (os.path.isdir(entry) if entry.is_symlink() else entry.is_dir())
        }
        yield [entry for entry in visible if entry.name not in subfolders]
        pending += (
            path
            for path in reversed(subfolders.values())
            if not ("csv" in subfolders and simba_project.is_output(Path(path)))
        )


def is_shown(entry: os.DirEntry[str]) -> bool:
    if entry.name[0] == ".":
        # iCloud placeholders are hidden but represent visible files.
        return entry.name.endswith(".icloud")
    return not (_SYSTEM_FOLDER.search(entry.path.lower()) and entry.is_dir())


_DRIVE = re.compile(r"^([A-Za-z]):/")
# Mount point of Windows drives in WSL.
WINDOWS_DRIVES = "/mnt"


class NamedFiles:
    """File lookup that ignores case and Unicode normalisation. Folder listings are cached."""

    def __init__(self) -> None:
        self._names: dict[str, Mapping[str, list[str]]] = {}
        self._entries = cache(_entry_names)

    def find(self, path: str) -> str | None:
        """Return the path as spelled on disk, or None if it is missing or ambiguous."""
        if (existing := self._spelled(slashed(path), os.path.isfile)) is None:
            return None
        folder, name = os.path.split(existing)
        return existing.removesuffix(name) + self.as_listed(folder or ".", name)

    def as_listed(self, folder: str, path: str) -> str:
        """Return an existing path, relative to `folder`, as directory listings spell it.

        macOS and Windows also open day1.mp4 as DAY1.MP4, which would count as a second
        video. Absolute paths are returned unchanged.
        """
        if os.path.isabs(path):
            return path
        names = []
        for name in path.split("/"):
            if name not in self._entries(folder):
                plain = composed(name).casefold()
                entries = self._listed(folder).get(plain, ())
                name = next((e for e in entries if composed(e).casefold() == plain), name)
            names.append(name)
            folder = f"{folder}/{name}"
        return "/".join(names)

    def _spelled(self, path: str, exists: Callable[[str], bool]) -> str | None:
        if exists(path):
            return path
        above, name = os.path.split(path.rstrip("/"))
        if not name:  # a drive that does not exist
            return None
        folder = self._spelled(above, os.path.isdir) if above else "."
        if folder is None:
            return None
        entries = self._listed(folder).get(composed(name).casefold(), ())
        matches = [*filter(exists, (slashed(os.path.join(folder, entry)) for entry in entries))]
        return matches[0] if len(matches) == 1 else None

    def _listed(self, folder: str) -> Mapping[str, list[str]]:
        """Index a folder's entries by case-folded name, and videos also by stem."""
        if folder not in self._names:
            names = self._names[folder] = defaultdict(list)
            for name in sorted(self._entries(folder)):
                plain = composed(name).casefold()
                names[plain].append(name)
                stem, extension = os.path.splitext(plain)
                if extension in VIDEOS.extensions:
                    names[stem].append(name)
        return self._names[folder]


def _entry_names(folder: str) -> frozenset[str]:
    try:
        return frozenset(os.listdir(folder))
    except OSError:
        return frozenset()


def plain_path(text: str) -> str:
    r"""Convert a Windows path or file URL to a path with `/`; outside Windows, C: is /mnt/c.

    >>> plain_path(r'"wave\1.mp4"'), plain_path("file:///a%20b.avi")
    ('wave/1.mp4', '/a b.avi')
    """
    text = text.strip("\"'“”„ ")
    if text[:5].lower() == "file:":
        url_path = urllib.parse.unquote(text[5:])
        text = re.sub(r"^/*(?=/|[A-Za-z]:)", "", url_path)
    text = text.replace("\\", "/")
    if IS_WINDOWS:
        return text
    return _DRIVE.sub(lambda drive: f"{WINDOWS_DRIVES}/{drive[1].lower()}/", text)


def path_below(root: Path, text: str) -> str:
    """Normalise a path, making it relative to `root` if it is inside."""
    path = slashed(os.path.normpath(os.path.expanduser(text) if text[0] == "~" else text))
    if os.path.isabs(path):
        return path.removeprefix(f"{absolute(root)}/")
    if path[:3] == "../":
        rel = absolute(os.path.join(root, path)).removeprefix(f"{absolute(root)}/")
        # If the root is a symbolic link, `..` leads to the parent of its target.
        return rel if not os.path.isabs(rel) and os.path.exists(os.path.join(root, rel)) else path
    return path


def path_cell(path: str) -> str:
    """Format a path for a CSV cell, adding `./` if it could be stripped or read as a formula."""
    return path if path[0] not in "~'\"=+-@" and path == path.strip() else f"./{path}"


def path_from(root: Path, path: str) -> str:
    """Return the path to store in an annotation table, relative to `root` where that is portable.

    It is relative if the file is below `root`, or if the file and `root` are both below the working
    directory. Otherwise it is absolute.
    """
    here, folder, file = absolute("."), absolute(root), absolute(path)
    if file.startswith(f"{folder}/"):
        return file.removeprefix(f"{folder}/")
    rel = relative(file, folder)
    is_in_project = file.startswith(f"{here}/") and f"{folder}/".startswith(f"{here}/")
    return rel if is_in_project and os.path.exists(os.path.join(folder, rel)) else file
