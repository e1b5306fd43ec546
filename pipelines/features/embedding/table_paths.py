"""The paths in a table of features: relative to its folder, so that a project can move.

A row also records that folder. If the table is elsewhere now, the row's video is the nearest file
that has its content and the end of its recorded path.
"""

import os
from collections import defaultdict
from collections.abc import Callable, Iterable
from functools import cache, cached_property, lru_cache
from pathlib import Path

from pipelines.io.system import absolute, relative, slashed
from pipelines.video.video_versions import Version, version_of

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
    """Makes the paths of a table that is now in `folder` valid in the working directory.

    `sample` returns rows from all over the table. It is only called for a table that has moved.
    """

    def __init__(self, folder: Path, sample: Callable[[], Iterable[StoredPath]]) -> None:
        self._folder, self._sample, self._has_video = folder, sample, lru_cache(4096)(_has_video)
        self._prefixes = lru_cache(1024)(self._find_prefixes)
        self._starts = cache(self._find_starts)

    def read(self, recorded: str, video: str, digest: str, status: str) -> str:
        index = video.rfind("/") + 1
        *prefixes, default = self._prefixes(recorded, video[:index])
        for prefix in prefixes:
            if self._has_video(path := prefix + video[index:], Version(digest, status)):
                return path
        return default + video[index:]

    def _find_prefixes(self, recorded: str, prefix: str) -> list[str]:
        (num_levels, rest), here = _split(recorded, prefix), Path.cwd()
        if Path(rest).is_absolute():
            return [prefix]
        paths = (start / rest for start in self._starts(recorded, num_levels))
        unmoved = _above(here, num_levels) / rest
        return [
            _as_prefix(relative(path) if path == unmoved or path.is_relative_to(here) else path)
            for path in paths
        ]

    @cached_property
    def _sampled_videos(self) -> dict[tuple[str, int], set[tuple[str, Version]]]:
        videos = defaultdict(set)
        for recorded, video, version in self._sample():
            num_levels, rest = _split(recorded, video)
            videos[recorded, num_levels].add((rest, version))
        return videos

    def _find_starts(self, recorded: str, num_levels: int) -> list[Path]:
        """Return the folders that `num_levels` of `..` may lead to, the nearest first.

        The last one is for videos that the others lack. The sample saves looking for every video.
        """
        former, beside = _above(Path(recorded), num_levels), _above(self._folder, num_levels)
        if Path(recorded) == self._folder:
            return [former]
        ends = [Path(*former.parts[index:]) for index in range(1, len(former.parts) + 1)]
        nearby = [base / end for base in (self._folder, *self._folder.parents) for end in ends]
        folders = [*([] if former.is_relative_to(beside) else [beside]), *nearby, former]
        starts = [start for start in dict.fromkeys([*folders, Path.cwd()]) if start.is_dir()]
        if not (videos := self._sampled_videos[recorded, num_levels]):
            return [*starts, former]

        def matches(start: Path) -> Iterable[bool]:
            return (self._has_video(f"{start}/{rest}", version) for rest, version in videos)

        starts = [start for start in starts if any(matches(start))] or [former]
        if len(starts) == 1 or all(matches(starts[0])):
            return starts[:1]
        return [*starts, former if former in starts else starts[0]]


def _has_video(path: str, version: Version) -> bool:
    """Compare only the start of the digest, which needs just samples of the file."""
    digest = version_of(path, version, is_quick=True).digest if version.digest else ""
    return digest.startswith(version.digest[:32]) and os.access(path, os.F_OK)


def _split(recorded: str, path: str) -> tuple[int, str]:
    """Return the number of levels that a path goes up from `recorded`, and the rest of it."""
    parts = Path(os.path.normpath(path.removeprefix(f"{recorded}/"))).parts
    return parts.count(".."), str(Path(*parts[parts.count("..") :]))


def _above(folder: Path, num_levels: int) -> Path:
    return Path(absolute(folder / ("../" * num_levels)))


def _num_levels_up(path: str) -> float:
    return float("inf") if Path(path).is_absolute() else Path(path).parts.count("..")


def _as_prefix(folder: str | Path) -> str:
    return "" if Path(folder) == Path() else f"{slashed(folder).removesuffix('/')}/"
