"""Expand the paths that a user gives into videos."""

import glob
import logging
import os
import re
from collections import Counter
from collections.abc import Callable, Sequence
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

from pipelines.io.atomic import decoded
from pipelines.io.curated_table import with_kept_videos
from pipelines.io.errors import ConfigError
from pipelines.io.system import IS_WINDOWS, slashed
from pipelines.video.frame_folders import frames_in
from pipelines.video.pause_setting import PAUSES_FILE
from pipelines.video.video_files import describe_ignored_files, find_video_files, is_overlay

LIST_SUFFIX = ".txt"

log = logging.getLogger(__name__)


class FolderContent(NamedTuple):
    recordings: list[str]
    companions: list[Path]  # Other files that belong there, and are not reported as ignored.


def _with_tables(folder: Path, videos: list[str]) -> FolderContent:
    return FolderContent(videos, [*folder.glob("*.csv")])


def listed_paths(paths: Sequence[str]) -> list[str]:
    """Replace text files with the paths in their lines, if all paths are text files."""
    if not all(path.lower().endswith(LIST_SUFFIX) and Path(path).is_file() for path in paths):
        return [*paths]
    if not (videos := [video for path in paths for video in _read_list(Path(path))]):
        raise ConfigError(f"expected the paths of videos in {', '.join(paths)}, found none")
    return videos


def _read_list(path: Path) -> list[str]:
    files, text = [], decoded(path, path.read_bytes(), ConfigError)[0]
    for number, line in enumerate(re.split(r"\r\n?|\n", text), 1):
        if file := _listed_file(line):
            files.append(file)
        elif line.strip() and not line.lstrip().startswith("#"):
            raise ConfigError(
                f"{path} line {number}: expected a path from the working folder, found no file or "
                f"folder {line.strip()!r}"
            )
    return files


def _listed_file(line: str) -> str | None:
    """Return the file that a line names, or on Windows a pattern that has matches."""
    texts = [line.strip()]
    while number := re.search(r"[\s,;]+-?\d+$", texts[-1]):  # A class, as in UCF101's lists.
        texts.append(texts[-1][: number.start()])
    for name in (line, *(text.strip("\"'").replace("\\", "/") for text in texts)):
        file = os.path.expanduser(name)  # noqa: PTH111 - for speed
        if "\0" not in file and os.access(_matches(file)[0] if IS_WINDOWS else file, os.F_OK):
            return file
    return None


def list_videos(
    paths: Sequence[str],
    complete: Callable[[Path, list[str]], FolderContent] = _with_tables,
    kind: str = "videos",
) -> list[str]:
    """Expand folders into the videos that they contain, each once; check that files exist.

    `complete` returns the content of a folder, given its videos.
    """
    videos: list[str] = []
    remarks = []
    paths = existing_paths(with_kept_videos(paths))
    # Count the file stems, to recognise a tracker's overlay video beside its original.
    stems = Counter(Path(path).stem.lower() for path in paths)
    for path in paths:
        if Path(path).is_dir():
            # Join strings: creating a `Path` takes longer than listing a file.
            start = slashed(Path(path, "_"))[:-1]
            in_folder = [start + file.path for file in find_video_files(Path(path))]
            if not in_folder and frames_in(Path(path)):
                videos.append(path)
                continue
            recordings, expected = complete(Path(path), in_folder)
            videos += recordings
            expected += (Path(name, PAUSES_FILE) for name in {*map(os.path.dirname, recordings)})
            remarks.append(describe_ignored_files(Path(path), expected=expected))
        elif len(paths) > 1 and is_overlay(path, stems):
            remarks.append(f"skipped {path}, a tracker's rendering of another video")
        else:
            videos.append(path)
    for line in filter(None, remarks):
        log.warning("%s", line)
    if not videos:
        raise ConfigError(f"expected {kind} in {', '.join(paths)}, found none")
    # A video may be named on its own and through its folder, or by different paths.
    by_location, locate = dict[str, str](), locator()
    for video in videos:
        by_location.setdefault(locate(video), slashed(video))
    return [*by_location.values()]


def locator() -> Callable[[str], str]:
    """Return a function that gives one text for all paths to a file, except for links to it."""
    resolve = lru_cache(1024)(os.path.realpath)

    def locate(video: str) -> str:
        folder, name = os.path.split(video)
        is_named = name not in ("", ".", "..")
        return os.path.normcase(f"{resolve(folder)}/{name}" if is_named else resolve(video))

    return locate


def existing_paths(paths: Sequence[str]) -> list[str]:
    """Check that files and folders exist, and expand wildcards on Windows."""
    if IS_WINDOWS:  # Windows shells don't expand patterns such as *.mp4.
        paths = [name for path in paths for name in _matches(path)]
    for path in paths:
        if not Path(path).exists():
            raise ConfigError(f"{path}: no such file or folder")
    return [*paths]


def _matches(pattern: str) -> list[str]:
    names = sorted(glob.glob(pattern.replace("[", "[[]")))  # noqa: PTH207 - it may be absolute
    return names or [pattern]
