"""Detection of duplicate videos in a folder."""

import filecmp
from collections import defaultdict
from collections.abc import Collection, Iterable
from pathlib import Path

from pipelines.video.frame_folders import frames_in

BEGINNING = 1 << 16  # number of leading bytes compared to find candidate duplicates


def pairs_of_copies(root: Path, paths: Iterable[str]) -> list[tuple[str, str]]:
    """Return (original, duplicate) pairs of videos with identical content."""
    by_size: dict[int, list[str]] = defaultdict(list)
    for path in paths:
        by_size[_size(root / path)].append(path)
    pairs = []
    for same_size in by_size.values():
        # Uncompressed clips often have equal sizes, so group by the first bytes too.
        first: dict[bytes, str] = {}
        for path in same_size if len(same_size) > 1 else ():
            other = first.setdefault(_beginning(root / path), path)
            if other != path and _are_equal(root / other, root / path):
                pairs.append((other, path))
    return pairs


def backups(root: Path, paths: Collection[str], min_folders: int = 0) -> dict[str, str]:
    """Map each video in a backup copy of the folder tree to its backup folder.

    `backup/wave/1.mp4` is a backup if `wave/1.mp4` has the same size and first bytes. The two paths
    must share at least `min_folders` trailing folders.
    """
    all_paths, backup_folders = {*paths}, {}
    for path in paths:
        parts = path.split("/")
        for depth in range(1, len(parts) - min_folders):
            original = "/".join(parts[depth:])
            if original in all_paths and are_alike(root / original, root / path):
                backup_folders[path] = "/".join(parts[:depth])
                break
    return backup_folders


def _files(video: Path) -> list[Path]:
    return frames_in(video, with_png=True) if video.is_dir() else [video]


def _size(video: Path) -> int:
    return sum(file.stat().st_size for file in _files(video))


def _are_equal(one: Path, other: Path) -> bool:
    pairs = zip(_files(one), _files(other), strict=False)
    return all(filecmp.cmp(first, second, shallow=False) for first, second in pairs)


def are_alike(one: Path, other: Path) -> bool:
    """Return whether two videos have the same size and first bytes."""
    return _size(one) == _size(other) > 0 and _beginning(one) == _beginning(other)


def _beginning(video: Path) -> bytes:
    with _files(video)[0].open("rb") as file:
        return file.read(BEGINNING)
