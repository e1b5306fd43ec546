"""Videos that lie in a folder twice."""

import filecmp
from collections import defaultdict
from collections.abc import Collection, Iterable
from pathlib import Path

from pipelines.video.frame_folders import frames_in

BEGINNING = 1 << 16  # bytes


def pairs_of_copies(root: Path, paths: Iterable[str]) -> list[tuple[str, str]]:
    """Pairs of a video and a copy of it, whatever they are called."""
    by_size: dict[int, list[str]] = defaultdict(list)
    for path in paths:
        by_size[_size(root / path)].append(path)
    pairs = []
    for alike in by_size.values():
        # Uncompressed clips are often equally long, so their first bytes are compared, too.
        first: dict[bytes, str] = {}
        for path in alike if len(alike) > 1 else ():
            other = first.setdefault(_beginning(root / path), path)
            if other != path and _are_equal(root / other, root / path):
                pairs.append((other, path))
    return pairs


def backups(root: Path, paths: Collection[str], min_folders: int = 0) -> dict[str, str]:
    """Copies that lie as the originals do, in a folder of their own -> that folder.

    Where `wave/1.mp4` is there, `backup/wave/1.mp4` is one, if both begin with the same bytes. So
    many folders have to be the same.
    """
    all_paths, backup_folders = {*paths}, {}
    for path in paths:
        parts = path.split("/")
        for depth in range(1, len(parts) - min_folders):
            original = "/".join(parts[depth:])
            if original in all_paths and _are_alike(root / original, root / path):
                backup_folders[path] = "/".join(parts[:depth])
                break
    return backup_folders


def _files(video: Path) -> list[Path]:
    return frames_in(video) if video.is_dir() else [video]


def _size(video: Path) -> int:
    return sum(file.stat().st_size for file in _files(video))


def _are_equal(one: Path, other: Path) -> bool:
    pairs = zip(_files(one), _files(other), strict=False)
    return all(filecmp.cmp(first, second, shallow=False) for first, second in pairs)


def _are_alike(one: Path, other: Path) -> bool:
    return _size(one) == _size(other) > 0 and _beginning(one) == _beginning(other)


def _beginning(video: Path) -> bytes:
    with _files(video)[0].open("rb") as file:
        return file.read(BEGINNING)
