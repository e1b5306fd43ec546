"""Media files below a folder: finding them, in a stable order, and looking them up by name."""

import glob
import os
import re
import urllib.parse
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from pipelines.io.csv_rows import composed
from pipelines.io.errors import DatasetError, listed
from pipelines.video.frame_folders import RATE_FILE, frame_names

# Plain text for the paths: objects for 240,000 files take longer than the disk.
# ruff: noqa: PTH100, PTH109, PTH110, PTH111, PTH112, PTH113, PTH116, PTH118, PTH120, PTH122, PTH208


class Medium(NamedTuple):
    """What the files of a dataset are."""

    name: str  # for messages
    extensions: frozenset[str]  # in lower case, with the dot
    min_frames: int  # below which a file cannot be used
    # Whether a file of any other extension counts where FFmpeg finds a film in it.
    may_be_called_otherwise: bool = False


USUAL = frozenset(
    {".avi", ".flv", ".m4v", ".mkv", ".mov", ".mp4", ".mpeg", ".mpg", ".webm", ".wmv"}
)
# Of camcorders, phones, discs, broadcasts, camera traps and bare streams.
RARER = """
    .264 .265 .3g2 .3gp .asf .avc .divx .dv .f4v .gif .h264 .h265 .hevc .m1v .m2p .m2t .m2ts .m2v
    .mjpeg .mjpg .mod .mpe .mts .mxf .ogm .ogv .qt .rm .rmvb .tod .ts .vob .wtv
"""
VIDEOS = Medium("video", USUAL | {*RARER.split()}, min_frames=2, may_be_called_otherwise=True)
# What cameras and programs write beside a film: previews, copies and unfinished files.
BESIDE_FILMS = frozenset(
    {".bak", ".crdownload", ".download", ".lrf", ".lrv", ".old", ".part", ".thm", ".tmp"}
    | {".icloud", ".nextcloud", ".owncloud"}  # in the place of films that lie in a cloud
)
# Previews are called so by Insta360, and by others beside a film with the first part of the name.
_PREVIEW = re.compile(r"(?:pro_)?lrv_\d.*|(.+)[ _-](?:thm|proxy|preview|lowres)")
# Trackers render their results onto a copy of the video. The group is the stem of the original.
_DEEPLABCUT_OVERLAY = re.compile(
    r"(.+?)_?(?:dlc_|deepcut_|superanimal_).*_(?:labeled|full)(?:_(?:before|after)_adapt)?"
)
_NAMED_OVERLAY = re.compile(r"(.+)_(?:labeled|rendered)")
# Those of SLEAP and idtracker.ai are known by their paths alone, here without the extension.
_OVERLAY_PATH = re.compile(r"(\.slp|\.viz|/session_[^/]+/([^/]+_tracked|individual_videos/.+))$")
# Where Ultralytics writes its runs, and the folder in each with a file of boxes for each frame.
ULTRALYTICS_RUNS, ULTRALYTICS_FOLDER = "runs/*/*", "labels"
# Folders of NAS systems, Windows and cameras with previews, snapshots, and files that were deleted.
_NO_CLIPS = re.compile(
    r"/([@#$~][ .]?(ea_?dir|syno.*|te?mp|recycle.*|trash.*|deleted.*|.*snap(shots?)?|_*thumb.*)|"
    r"recycler|system volume information|lost\+found|__macosx|thmbnl|m4root/sub)$"
)
# What to do with files that hold clips, but are none.
_REMEDIES = {
    (".7z", ".gz", ".rar", ".tar", ".tgz", ".zip"): "unpack the archives",
    (".tif", ".tiff"): "make films of TIFF stacks, in Fiji by File > Save As > AVI",
    (".icloud", ".nextcloud", ".owncloud"): "download what the cloud drive keeps elsewhere",
}
# After so many files without a film, others of their extension are not opened.
NUM_OPENED = 10
# Files of these say nothing of each other.
MIXED = frozenset({"", ".webp"})
# A single picture passes through all stages as a video of one frame.
IMAGES = Medium(
    "image", frozenset({".bmp", ".jpeg", ".jpg", ".png", ".tif", ".tiff", ".webp"}), min_frames=1
)


class VideoFile(NamedTuple):
    """A file that its name says is a video, or an image."""

    path: str  # relative to the folder that was searched, with `/` between parts
    is_there: bool = True  # False for a link that leads to nothing


def paths_by_name(files: Iterable[str], has_extension: bool = True) -> Mapping[str, list[str]]:
    """Sorted paths by file name, with or without its extension; none for other names."""
    by_name: dict[str, list[str]] = defaultdict(list)
    for path in sorted(files):
        name = PurePosixPath(path)
        by_name[name.name if has_extension else name.stem].append(path)
    return by_name


def find_video_files(root: Path, medium: Medium = VIDEOS) -> Iterator[VideoFile]:
    """Walk a folder and yield its video files, folder by folder, sorted by name in each.

    Links to folders are followed once; hidden and special files are left out. A file counts as a
    video by a usual extension, or if FFmpeg finds a film in it: whether it can be used is for the
    probe. A folder that may not be read is an error: its videos are not known, so none can be
    skipped.

    If there is no video file at all, the folders of numbered JPEG frames below `root` are videos.
    """
    above, has_files = f"{root}/", False
    frame_folders = []
    for files in _files_by_folder(root, medium):
        for file, is_video in files:
            if is_video:
                is_there = file.is_file(follow_symlinks=False) or os.path.isfile(file)
                if is_there or (file.is_symlink() and not os.path.exists(file)):
                    has_files = True
                    yield VideoFile(file.path.removeprefix(above), is_there)
        if not has_files and medium is VIDEOS and frame_names(file.name for file, _ in files):
            frame_folders.append(os.path.dirname(files[0][0].path))
    if not has_files:
        yield from (
            VideoFile(path.removeprefix(above)) for path in frame_folders if path != str(root)
        )


def files_below(root: Path) -> Iterator[Path]:
    """All files below a folder, as `find_video_files` walks it."""
    for files in _walk(str(root), set()):
        yield from map(Path, files)


def told_left_out(root: Path, medium: Medium = VIDEOS, expected: Collection[Path] = ()) -> str:
    """A sentence on the files below a folder that are no videos, nor known; "" for none."""
    ignored = {os.path.abspath(path) for path in expected}
    files = [file for in_folder in _files_by_folder(root, medium) for file in in_folder]
    if not any(is_video for _, is_video in files):
        folders = {os.path.join(root, video.path) for video in find_video_files(root, medium)}
        files = [
            (file, os.path.dirname(file) in folders or (bool(folders) and file.name == RATE_FILE))
            for file, _ in files
        ]
    left_out = [
        file.path
        for file, is_video in files
        if not is_video and os.path.abspath(file) not in ignored and os.path.isfile(file)
    ]
    if not left_out:
        return ""
    endings = Counter(os.path.splitext(path)[1].lower() or "without extension" for path in left_out)
    counts = listed([f"{count} {ending}" for ending, count in endings.most_common()], 8)
    first = left_out[0].removeprefix(f"{root}/")
    remedies = [text for kinds, text in _REMEDIES.items() if endings.keys() & {*kinds}]
    todo = f". To use them, {' and '.join(remedies)}" if remedies and medium is VIDEOS else ""
    return f"left out what is no {medium.name}: {counts}; first {first}{todo}"


def _files_by_folder(root: Path, medium: Medium) -> Iterator[list[tuple[os.DirEntry[str], bool]]]:
    """Yield the files of each folder below `root`, and whether each is a video."""
    num_without = Counter[str]()
    stems_above: set[str] = set()
    for files in _walk(str(root), set()):
        parts = [os.path.splitext(file.name) for file in files]
        usual = {stem for stem, ending in parts if ending.lower() in USUAL}
        lower = {stem.lower() for stem, _ in parts}
        in_folder = []
        videos = Counter(stem.lower() for stem, end in parts if end.lower() in VIDEOS.extensions)
        for file, (stem, ending) in zip(files, parts, strict=True):
            kind = ending.lower()
            is_video = kind in medium.extensions
            if medium.may_be_called_otherwise:
                # Of a film that is there with a usual ending, too, that one counts.
                is_other = kind in BESIDE_FILMS or (kind not in USUAL and stem in usual)
                is_video = not is_other and not _is_preview(stem.lower(), lower)
                if is_video and kind not in medium.extensions:
                    is_video = _has_film(Path(file), kind, num_without)
                is_video = is_video and not is_overlay(file.path, videos, stems_above)
            in_folder.append((file, is_video))
        yield in_folder
        stems_above.update(videos)


def is_overlay(path: str, beside: Mapping[str, int], elsewhere: Collection[str] = ()) -> bool:
    """Tell whether a video is a tracker's rendering of another one.

    `beside` counts the videos of its folder by their lower-case stems; `elsewhere` has more stems.
    """
    base, ending = os.path.splitext(path.replace(os.sep, "/").lower())
    stem = base.rpartition("/")[2]
    if _OVERLAY_PATH.search(f"/{base}"):
        return True
    if match := _DEEPLABCUT_OVERLAY.fullmatch(stem):
        return any(name in beside or name in elsewhere for name in (match[1], f"{match[1]}_"))
    if match := _NAMED_OVERLAY.fullmatch(stem):
        return match[1] in beside
    # Ultralytics keeps the name, and writes AVI except on macOS.
    is_in_run = "runs/" in base and Path(path).parent.match(ULTRALYTICS_RUNS)
    if is_in_run or (ending == ".avi" and beside.get(stem, 0) > 1):
        labels = Path(path).with_name(ULTRALYTICS_FOLDER)
        return any(labels.glob(f"{glob.escape(Path(path).stem)}_*.txt"))
    return False


def _is_preview(stem: str, beside: Collection[str]) -> bool:
    match = _PREVIEW.fullmatch(stem)
    return match is not None and (match[1] is None or match[1] in beside)


def _has_film(path: Path, ending: str, num_without: Counter[str]) -> bool:
    if num_without[ending] >= NUM_OPENED or not path.is_file():
        return False
    from pipelines.video.media import has_film  # slow to import, and rarely needed

    is_film = has_film(path)
    num_without[ending] += not is_film and ending not in MIXED
    return is_film


def _walk(folder: str, seen: set[tuple[int, int]]) -> Iterator[list[os.DirEntry[str]]]:
    """The files of each folder that was not seen before, without the hidden ones, in order."""
    try:
        status, entries = os.stat(folder), [*os.scandir(folder)]
    except PermissionError as error:
        raise DatasetError(
            f"expected a folder that may be read, found {error.filename}: permission denied; make "
            "it readable or move it out of the dataset"
        ) from error
    if (status.st_dev, status.st_ino) in seen:
        return
    seen.add((status.st_dev, status.st_ino))
    shown = sorted(filter(is_shown, entries), key=lambda entry: entry.name)
    # What was listed knows what it is: the system is asked only where links lead.
    inner = {
        entry.name: entry.path
        for entry in shown
        if (os.path.isdir(entry) if entry.is_symlink() else entry.is_dir())
    }
    yield [entry for entry in shown if entry.name not in inner]
    for path in inner.values():
        yield from _walk(path, seen)


def is_shown(entry: os.DirEntry[str]) -> bool:
    """Whether a file or folder is the user's: neither hidden nor a system's."""
    if entry.name[0] == ".":
        # These are hidden, and stand for files that are not.
        return entry.name.endswith(".icloud")
    return not (_NO_CLIPS.search(entry.path.lower()) and entry.is_dir())


def choose_in_class_folder(
    candidates: Collection[str], label: str, classes: Collection[str]
) -> tuple[str | None, str | None]:
    """Choose among files of one name the one that stands in its class's folder.

    Names are compared without case and with `_` equal to a space. Gives the path, None if there is
    no candidate, and what contradicts the label, or None. A file outside any class's folder
    contradicts nothing.
    """
    folders = {path: folded(PurePosixPath(path).parent.name) for path in candidates}
    other_classes = {folded(name) for name in classes} - {folded(label)}
    free = [path for path, folder in folders.items() if folder not in other_classes]
    if free:
        return min(free, key=lambda path: (folders[path] != folded(label), path)), None
    if not folders:
        return None, None
    path = min(folders)
    folder = PurePosixPath(path).parent.name
    return path, f"listed as {label} but the file stands in folder {folder}"


def folded(name: str) -> str:
    """A class name in the form in which names are compared."""
    return name.casefold().replace("_", " ")


_DRIVE = re.compile(r"^([A-Za-z]):/")
# Where Linux within Windows has its drives.
WINDOWS_DRIVES = "/mnt"


class NamedFiles:
    """Finds files whose names are spelled otherwise on the disk. Folders are listed once."""

    def __init__(self) -> None:
        self._names: dict[str, Mapping[str, list[str]]] = {}

    def find(self, path: str) -> str | None:
        """The path of a file as the disk spells it; None if there is none, or several."""
        return self._spelled(path, os.path.isfile)

    def _spelled(self, path: str, is_right: Callable[[str], bool]) -> str | None:
        if is_right(path):
            return path
        above, name = os.path.split(path.rstrip("/"))
        folder = self._spelled(above, os.path.isdir) if above else "."
        if not name or folder is None:
            return None
        alike = self._listed(folder).get(composed(name).casefold(), ())
        matches = [*filter(is_right, (os.path.join(folder, entry) for entry in alike))]
        return matches[0] if len(matches) == 1 else None

    def _listed(self, folder: str) -> Mapping[str, list[str]]:
        """File names in a folder, by their lower-case form; videos also by it without extension."""
        if folder not in self._names:
            names = self._names[folder] = defaultdict(list)
            for name in sorted(os.listdir(folder)) if os.access(folder, os.R_OK) else ():
                plain = composed(name).casefold()
                names[plain].append(name)
                stem, ending = os.path.splitext(plain)
                if ending in VIDEOS.extensions:
                    names[stem].append(name)
        return self._names[folder]


def plain_path(text: str) -> str:
    r"""A path as Linux writes it, of one that Windows or a browser has copied.

    >>> plain_path(r"wave\1.mp4"), plain_path('"C:\\clips\\1.mp4"'), plain_path("file:///a%20b.avi")
    ('wave/1.mp4', '/mnt/c/clips/1.mp4', '/a b.avi')
    """
    text = text.strip("\"'“”„ ")
    if text[:5].lower() == "file:":
        address = urllib.parse.unquote(text[5:])
        text = re.sub(r"^/*(?=/|[A-Za-z]:)", "", address)
    text = text.replace("\\", "/")
    return _DRIVE.sub(lambda drive: f"{WINDOWS_DRIVES}/{drive[1].lower()}/", text)


def path_below(root: Path, text: str) -> str:
    """A path from a root, without the root's own folders and steps back and forth."""
    path = os.path.normpath(os.path.expanduser(text) if text[0] == "~" else text)
    if path[0] == "/":
        return path.removeprefix(f"{os.path.abspath(root)}/")
    if path[:3] == "../":
        near = os.path.abspath(os.path.join(root, path)).removeprefix(f"{os.path.abspath(root)}/")
        # A root that is a link has other folders above it.
        return near if near[0] != "/" and os.path.exists(os.path.join(root, near)) else path
    return path


def path_cell(path: str) -> str:
    """A path as a cell: `./` keeps blanks around it, and what else would mean something there."""
    return path if path[0] not in "~'\"=+-@" and path == path.strip() else f"./{path}"


def path_from(root: Path, path: str) -> str:
    """The path of a file as tables have it: from the root where it moves with it.

    So do files below the root, and those of a project that has both. Others have their whole path.
    """
    here, folder, whole = os.getcwd(), os.path.abspath(root), os.path.abspath(path)
    if whole.startswith(f"{folder}/"):
        return whole.removeprefix(f"{folder}/")
    near = os.path.relpath(whole, folder)
    is_near = whole.startswith(f"{here}/") and f"{folder}/".startswith(f"{here}/")
    return near if is_near and os.path.exists(os.path.join(folder, near)) else whole
