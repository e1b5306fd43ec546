"""Matching of the video names in annotation files to the videos in a folder.

A name may be a bare file name, a path on another computer, an upload URL, or the name before the
video was converted. A recording without video is a track file, which also answers to the name of
the video that was tracked.
"""

import os
import re
import unicodedata
import urllib.parse
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache
from itertools import combinations, product, takewhile
from operator import eq
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from pipelines.io.csv_rows import composed
from pipelines.io.errors import DatasetError, listed
from pipelines.io.system import absolute, slashed
from pipelines.video.tracker_names import (
    are_other_exports,
    is_track_file,
    presumed_video,
    video_stems,
)
from pipelines.video.video_files import VIDEOS, plain_path

# Label Studio prefixes uploads with eight hexadecimal digits.
_UPLOADED = re.compile(r"^[0-9a-f]{8}-")
# Suffixes that programs add when they convert a video without trimming it.
CONVERSION_SUFFIX = re.compile(
    r"[ ._-]+(re-?encoded(\.\d+px(\.\d+(k|mb))?)?|converted|compressed|transcoded|remuxed|resized|"
    r"downsampled|rotated-?\d*|[hx]\.?26[45]|\d{3,4}p)$"
)
_SEPARATORS = re.compile(r"[\s_.,;()\[\]{}'\"&-]+")
# Numeric video names: spreadsheets turn 0001 into 1, pandas into 1.0; only 15 digits survive.
_NUMBER = re.compile(r"0*(\d+)(?:[.,]0+)?")
_MAX_DIGITS = 15
# Spreadsheets show long numbers as 2.02504E+13: five decimals, without trailing zeros.
_ROUNDED = re.compile(r"(\d)(?:[.,](\d+))?e\+?(\d+)")
_MIN_DECIMALS = 5

# Paths are strings for speed; see `video_files`.
# ruff: noqa: PTH111

# Videos with the same name, keyed by their parent folders.
ByFolders = Mapping[tuple[str, ...], Sequence[str]]


def _casefolded(name: str) -> str:
    return composed(name).casefold()


def _stem(name: str) -> str:
    stem, dot, extension = _casefolded(name).rpartition(".")
    is_ending = f".{extension}" in VIDEOS.extensions or re.fullmatch(r"[a-z]\w{1,4}", extension)
    return stem if dot and stem and is_ending else _casefolded(name)


def _as_uploaded(name: str) -> str:
    """Normalise like Django's uploads: spaces become _, and special characters are dropped."""
    return re.sub(r"[^-\w.]", "", _stem(name).strip().replace(" ", "_"))


def simplified(name: str) -> str:
    """Remove accents and conversion suffixes, and unify separators.

    >>> simplified("Käfig 1 (a).mp4.re-encoded.640px.avi")
    'kafig_1_a'
    """
    stem, before = _stem(name), ""
    while stem != before:
        before, stem = stem, CONVERSION_SUFFIX.sub("", _stem(stem))
    plain = "".join(
        character for character in unicodedata.normalize("NFKD", stem) if not _is_accent(character)
    )
    return _SEPARATORS.sub("_", plain).strip("_")


def _is_accent(character: str) -> bool:
    return unicodedata.combining(character) > 0


def _number(name: str) -> str:
    """Return a numeric name as a spreadsheet stores it, such as 7 for 007; "" for other names."""
    match = _NUMBER.fullmatch(_stem(name))
    return match[1][:_MAX_DIGITS] + "0" * len(match[1][_MAX_DIGITS:]) if match else ""


def _prefix(name: str) -> str:
    """Like `_stem`, but track files are indexed by every beginning of their names."""
    return _stem(name)


# Name normalisations, tried in order until a video matches.
_FORMS: Sequence[Callable[[str], str]] = (
    _casefolded,
    _stem,
    _as_uploaded,
    simplified,
    _number,
    _prefix,
)


class Fit(NamedTuple):
    """A matching video and the quality of the match; lower is better."""

    path: str
    form: int = 0  # index of the first normalisation in `_FORMS` that matches
    is_elsewhere: bool = False  # the annotated path has different parent folders than the video


class VideoNames:
    """Index of a folder's videos, given by their relative paths."""

    def __init__(self, paths: Iterable[str]) -> None:
        self.paths = {*paths}
        self._by_form = cache(self._in_form)
        self._by_rounded = cache(self._rounded)

    def find(self, names: Iterable[str], file: Path, root: Path) -> dict[str, str]:
        return {name: fit.path for name, fit in self.fit(names, file, root).items()}

    def fit(self, names: Iterable[str], file: Path, root: Path) -> dict[str, Fit]:
        """Map the names in an annotation file to videos, omitting those without a match.

        Raises:
            DatasetError: If several videos fit a name, or names of several recordings fit one.
        """
        fits = {name: fit for name in sorted({*names}) if (fit := self.nearest(name, file, root))}
        best: dict[str, Fit] = {}
        for fit in fits.values():
            best[fit.path] = min(fit, best.get(fit.path, fit))
        # Keep only each video's best-matching names: cam1/day.mp4 matching rules out cam2/day.mp4.
        fits = {name: fit for name, fit in fits.items() if fit == best[fit.path]}
        names_by_path = defaultdict(list)
        for name, fit in fits.items():
            names_by_path[fit.path].append(name)
        for path, of_video in names_by_path.items():
            for first, second in combinations(of_video, 2):
                if are_in_sibling_folders(first, second) or _are_nested(first, second, root / path):
                    raise DatasetError(
                        f"{file}: expected a recording for each of {first} and {second}, found "
                        f"only {path} below {root}. Put each into its folder, or, if they are one "
                        "video, give both the same name"
                    )
        return fits

    def list_candidates(self, name: str) -> Iterator[str]:
        """Yield all videos that may be meant, in whatever folder."""
        for path, form in product(_candidate_paths(name), _FORMS):
            yield from _all(self._matches(PurePosixPath(path).name, form))

    def nearest(self, name: str, file: Path, root: Path) -> Fit | None:
        folder = _folders(file.parent, root)
        exact, *variants = _candidate_paths(name)
        beside = slashed(os.path.normpath("/".join([*folder, exact])))
        for path in (beside, exact):
            if path in self.paths:
                return Fit(path)
        if Path(exact).is_absolute() and Path(exact).is_file():
            return Fit(self._elsewhere(exact, root))
        for number, form in enumerate(_FORMS):
            for reading in (exact, *variants):
                if matches := self._matches(PurePosixPath(reading).name, form):
                    near, is_elsewhere = _nearest(matches, reading, folder)
                    if len(near) > 1:
                        raise ambiguous_name(name, [f"{root / path}" for path in near], file)
                    is_other = are_other_exports(Path(exact).name, Path(near[0]).name)
                    return None if is_other else Fit(near[0], number, is_elsewhere)
        return None

    def _elsewhere(self, full_path: str, root: Path) -> str:
        """Resolve an absolute path, preferring a unique copy (same name and size) in `root`."""
        inner = full_path.removeprefix(f"{root.absolute().as_posix()}/")
        if inner in self.paths:
            return inner
        size = Path(full_path).stat().st_size
        matches = self._matches(PurePosixPath(full_path).name, _casefolded)
        copies = [path for path in _all(matches) if (root / path).stat().st_size == size]
        return copies[0] if len(copies) == 1 else inner

    def _matches(self, name: str, form: Callable[[str], str]) -> ByFolders:
        """Return the videos whose names equal `name` after the normalisation `form`."""
        if form is _as_uploaded:
            name = _UPLOADED.sub("", name)
        if form is _number and (rounded := _ROUNDED.fullmatch(_stem(name))):
            digit, decimals, zeros = rounded.groups("")
            num_decimals = max(_MIN_DECIMALS, len(decimals))
            return self._by_rounded(num_decimals).get(
                f"{digit}.{decimals:0<{num_decimals}}e+{zeros:0>2}", {}
            )
        key = form(name)
        return self._by_form(form).get(key, {}) if key else {}

    def _in_form(self, form: Callable[[str], str]) -> Mapping[str, ByFolders]:
        index: dict[str, dict[tuple[str, ...], list[str]]] = {}
        for path in sorted(self.paths):
            *above, name = presumed_video(path).split("/")
            folders, keys = tuple(map(_casefolded, above)), {form(name)}
            if is_track_file(path):
                file = PurePosixPath(path)
                keys = (
                    {*map(_casefolded, video_stems(file.stem))}
                    if form is _prefix
                    else {*keys, form(file.name)}
                )
            for key in keys:
                index.setdefault(key, {}).setdefault(folders, []).append(path)
        # Names are often written without their extension.
        return {**self._by_form(_stem), **index} if form is _casefolded else index

    def _rounded(self, num_decimals: int) -> Mapping[str, ByFolders]:
        """Index videos with numeric names by their scientific notation."""
        index: dict[str, dict[tuple[str, ...], list[str]]] = {}
        for number, by_folders in self._by_form(_number).items():
            shown = index.setdefault(f"{int(number):.{num_decimals}e}" if number else "", {})
            for folders, paths in by_folders.items():
                shown.setdefault(folders, []).extend(paths)
        return index


def are_in_sibling_folders(first: str, second: str) -> bool:
    """Recognise day1/top.mp4 and day2/top.mp4, but not one video's paths on two computers."""
    folder, other_folder = _folder_of(first), _folder_of(second)
    if folder == other_folder or len(folder.parts) != len(other_folder.parts):
        return False
    if _UPLOADED.match(PurePosixPath(first).name):
        return False
    if _is_relative(folder):
        return True
    # C:/top.mp4 and D:/top.mp4 have become /mnt/c/top.mp4 and /mnt/d/top.mp4.
    is_drive = len(folder.name) <= 1
    return folder.parent == other_folder.parent and not is_drive


def _are_nested(first: str, second: str, video: Path) -> bool:
    """Recognise the names of a video and of another in a subfolder, unless both lead to `video`.

    >>> _are_nested("day1.mp4", "drug/day1.mp4", Path("study/day1.mp4"))
    True
    >>> _are_nested("day1.mp4", "study/day1.mp4", Path("study/day1.mp4"))
    False
    """
    outer, inner = sorted(map(_folder_of, (first, second)), key=lambda folder: len(folder.parts))
    if _is_relative(outer) != _is_relative(inner) or not inner.is_relative_to(outer):
        return False
    subfolders = tuple(part for part in inner.relative_to(outer).parts if part != "..")
    folders = tuple(map(_casefolded, Path(absolute(video)).parent.parts))
    return folders[len(folders) - len(subfolders) :] != subfolders


def _folder_of(name: str) -> PurePosixPath:
    return PurePosixPath(_casefolded(plain_path(name))).parent


def _is_relative(folder: PurePosixPath) -> bool:
    return not re.match(r"/|\w+:", str(folder))


def matching_names(first: Collection[str], second: Collection[str]) -> list[tuple[str, str]]:
    """Pair the video names of two files by mutual best match, without needing the videos."""

    def relative(name: str) -> str:
        """An absolute path, also one with a drive letter, would be looked up on disk."""
        return plain_path(name).lstrip("/").replace(":/", "/", 1)

    def best(names: Iterable[str], candidates: Iterable[str]) -> Iterator[tuple[str, str]]:
        by_path = {relative(name): name for name in candidates}
        index = VideoNames(by_path)
        for name in names:
            with suppress(DatasetError):  # ambiguous
                if fit := index.nearest(relative(name), Path(), Path()):
                    yield name, by_path[fit.path]

    backward = dict(best(second, first))
    return [(name, other) for name, other in best(first, second) if backward.get(other) == name]


def videos_in(folder: Path) -> list[str]:
    return [path.name for path in folder.iterdir() if path.suffix.lower() in VIDEOS.extensions]


def names_of_video(names: Iterable[str], video: Path, file: Path) -> set[str]:
    """Return the names in a file that refer to this video and not to another in its folder."""
    files = files_of_names(names, video, file)
    return {name for name in files if files[name] == video.name}


def files_of_names(names: Iterable[str], video: Path, file: Path) -> dict[str, str]:
    """Map the names in a file to this video's file name, to another in its folder, or to ""."""
    if not (names := {*names} - {""}):
        return {}
    folder, others = video.parent, videos_in(video.parent)
    if is_track_file(video):
        folder = Path(presumed_video(video.as_posix())).parent
        siblings = (path.name for path in folder.iterdir() if path.suffix == video.suffix)
        others = [name for name in siblings if presumed_video(name) != presumed_video(video.name)]
    own = video.relative_to(folder).as_posix()
    neighbours = VideoNames([own, *others])
    fits = {name: neighbours.nearest(name, file, folder) for name in names}
    return {name: Path(fit.path).name if fit else "" for name, fit in fits.items()}


def _all(by_folders: ByFolders) -> list[str]:
    return [path for paths in by_folders.values() for path in paths]


def _candidate_paths(name: str) -> Iterator[str]:
    """Yield the paths that a name may denote: itself, then those encoded in it as a URL."""
    plain = slashed(os.path.expanduser(plain_path(name))).removeprefix("./")
    yield plain
    if is_track_file(plain):
        yield presumed_video(plain)
    url, _, query = plain.partition("?")
    # A path in the query is the file, as in /data/local-files/?d=mice/day1.mp4.
    for _, value in urllib.parse.parse_qsl(query):
        if PurePosixPath(value).suffix.lower() in VIDEOS.extensions:
            yield value
    for text in dict.fromkeys([url, url.partition("#")[0]]):
        for decoded in dict.fromkeys([urllib.parse.unquote(text), urllib.parse.unquote_plus(text)]):
            if decoded != plain:
                yield decoded


def _folders(folder: Path, root: Path) -> Sequence[str]:
    """Return the path components from `root` to `folder`; empty if it is outside."""
    try:
        return [*map(_casefolded, folder.absolute().relative_to(root.absolute()).parts)]
    except ValueError:
        return ()


def _nearest(
    by_folders: ByFolders, written: str, folder: Sequence[str]
) -> tuple[Sequence[str], bool]:
    """Return (videos whose folders best match the path `written`, whether the match is partial).

    The path may be relative to the root, the annotation file's folder or any folder between them,
    and may come from another disk.
    """
    above = tuple(map(_casefolded, PurePosixPath(written).parts[:-1]))
    fits = [
        (length, depth, paths)
        for depth in range(len(folder) + 1)
        for length in range(len(above) + 1)
        if (paths := by_folders.get((*folder[:depth], *above[len(above) - length :])))
    ]
    if fits:
        return max(fits)[2], False
    # Fall back to the longest common suffix of folders, as for paths from another computer.
    num_shared = {
        folders: sum(takewhile(bool, map(eq, folders[::-1], above[::-1]))) for folders in by_folders
    }
    most = max(num_shared.values())
    return _all({key: by_folders[key] for key in by_folders if num_shared[key] == most}), True


def is_rounded(name: str) -> bool:
    """Return whether a spreadsheet has turned a name into a number such as 2.02504E+13."""
    return bool(_ROUNDED.fullmatch(_stem(name)))


def ambiguous_name(name: str, paths: Sequence[str], file: Path) -> DatasetError:
    remedy = (
        "Give its path relative to that file. For a budget or comparison, you can instead give the "
        "right folder with --videos (`videos` in Python)"
    )
    if is_rounded(name):
        remedy = "A spreadsheet has rounded the name: format its column as text and enter it again"
    return DatasetError(
        f"{file}: expected one video {name}, but found several: {listed(sorted(paths))}. {remedy}"
    )
