"""The paths in a table of features: relative to its folder, so that a project can move.

A row also records that folder, for a table that is saved elsewhere without its videos. Paths that
go up the same number of levels are taken to move together.
"""

import os
from collections.abc import Callable, Iterable
from functools import cache, cached_property, lru_cache
from pathlib import Path

from pipelines.io.system import absolute, relative, slashed
from pipelines.video.video_versions import Version, is_replaced

type StoredPath = tuple[str, str, Version]  # The recorded folder, the path, the video's version.


def path_writer(folder: Path) -> Callable[[str], str]:
    """Return a function that makes a video's path relative to a `folder` without links.

    Links are resolved where that gives a nearer path. A video on another drive, or with only the
    root in common, keeps its absolute path.
    """

    @lru_cache(1024)
    def prefix(parent: str) -> str:
        real = os.path.realpath(parent)
        written = absolute(parent) if os.path.realpath(absolute(parent)) == real else real
        path = min(relative(written, folder), relative(real, folder), key=_num_levels_up)
        return _as_prefix(written if _num_levels_up(path) >= len(folder.parents) > 0 else path)

    def write(video: str) -> str:
        parent, slash, name = video.rpartition("/")
        return write(absolute(video)) if name in ("", ".", "..") else prefix(parent + slash) + name

    return write


class PathReader:
    """Makes stored paths valid in the working directory.

    Args:
        folder: The table's folder at present, without links.
        sample: Returns rows from all over the table. It is only called for a table that has moved.
        is_beside: Whether the recorded folder was the table's, and not a working directory.
    """

    def __init__(
        self, folder: Path, sample: Callable[[], Iterable[StoredPath]], is_beside: bool
    ) -> None:
        self._folder, self._sample, self._is_beside = folder, sample, is_beside
        self._prefix, self.base = lru_cache(1024)(self._find_prefix), cache(self._find_base)
        self.has_left_videos = False  # Whether the paths so far show that it has moved alone.

    def read(self, recorded: str, video: str) -> str:
        index = video.rfind("/") + 1
        return self._prefix(recorded, video[:index]) + video[index:]

    def _find_prefix(self, recorded: str, prefix: str) -> str:
        if (path := Path(prefix.removeprefix(f"{recorded}/"))).is_absolute():
            return prefix
        base, here = self.base(recorded, _num_levels_up(str(path))), Path.cwd()
        if base == here:
            return prefix if Path(recorded) == here else _as_prefix(path)
        path = Path(absolute(base / path))
        return _as_prefix(path.relative_to(here) if path.is_relative_to(here) else path)

    @cached_property
    def _rows(self) -> list[StoredPath]:
        rows = self._sample()
        return [(base, video.removeprefix(f"{base}/"), version) for base, video, version in rows]

    def _find_base(self, recorded: str, num_levels: float) -> Path:
        """Return the folder in which the paths start that go up `num_levels` from `recorded`."""
        if (former := Path(recorded)) == (self._folder if self._is_beside else Path.cwd()):
            return former
        videos = {
            video: version
            for base, video, version in self._rows
            if (base, _num_levels_up(video)) == (recorded, num_levels)
        }
        # The rows of concatenated tables have not moved with this one.
        is_whole = all(base == recorded for base, *_ in self._rows)
        if is_whole and self._is_beside and any((self._folder / path).exists() for path in videos):
            return self._folder
        above = [self._folder, *self._folder.parents]
        copies = [base for base in above if is_whole and not former.is_relative_to(base)]
        for base in (*copies, former, *above, Path.cwd()):
            if any(
                (base / path).exists()
                and (base == former or not is_replaced(str(base / path), version))
                for path, version in videos.items()
            ):
                self.has_left_videos |= is_whole and self._is_beside
                return base
        return former


def _num_levels_up(path: str) -> float:
    return float("inf") if Path(path).is_absolute() else Path(path).parts.count("..")


def _as_prefix(folder: str | Path) -> str:
    return "" if Path(folder) == Path() else f"{slashed(folder).removesuffix('/')}/"
