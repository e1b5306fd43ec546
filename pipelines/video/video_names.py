"""Matching of the video names in annotation files to the videos in a folder.

An exact path wins. Otherwise the longest common suffix of the paths does, ignoring case, separators
and the extension, so a name may be a path on another computer, an upload URL, or the name before
the video was converted. A tie is refused. A recording without video is a track file, which also
answers to the name of the video that was tracked.
"""

import os
import re
import unicodedata
import urllib.parse
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache, cached_property, lru_cache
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
# ruff: noqa: PTH111, PTH113

# Maps (normalised file name, any number of trailing folders) to the paths of the matching videos.
_Index = Mapping[tuple[str, tuple[str, ...]], Sequence[str]]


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
    return _unify_separators(stem)


def _unify_separators(text: str) -> str:
    signs = unicodedata.normalize("NFKD", text.casefold())
    plain = "".join(sign for sign in signs if not unicodedata.combining(sign))
    return _SEPARATORS.sub("_", plain).strip("_")


@lru_cache(maxsize=4096)
def _without_separators(text: str) -> str:
    """Keep only the separators between digits: 1_11 is not 11_1."""
    return re.sub(r"(?<!\d)_|_(?!\d)", "", _unify_separators(text)) or text


def _key(name: str) -> str:
    return _without_separators(simplified(name)) or _stem(name)


def _number(name: str) -> str:
    """Return a numeric name as a spreadsheet stores it, such as 7 for 007; "" for other names."""
    match = _NUMBER.fullmatch(_stem(name))
    return match[1][:_MAX_DIGITS] + "0" * len(match[1][_MAX_DIGITS:]) if match else ""


def _prefix(name: str) -> str:
    """Return the stem. In this form, `day1` also matches a track file such as day1_boxes.csv."""
    return _stem(name)


_Form = Callable[[str], str]
# Normalisations of a file name, which are tried in this order until a video matches.
_KEYS: Sequence[_Form] = (_key, _as_uploaded, _number, _prefix)
# Normalisations from strict to loose. If the folders of several videos match a path equally well,
# the video whose file name matches under the strictest one wins.
_SPELLINGS: Sequence[_Form] = (_casefolded, _stem, simplified, _key)


class Fit(NamedTuple):
    """A matching video and the quality of the match; lower is better."""

    path: str
    spelling: int = 0  # Index of the first of `_SPELLINGS` in which the file names are equal.
    is_elsewhere: bool = False  # Whether the name's parent folders differ from the video's.


class VideoNames:
    """Index of a folder's videos, given by their relative paths.

    With `reads_disk`, an exact path also finds a video that is not among them.
    """

    def __init__(self, paths: Iterable[str], reads_disk: bool = False) -> None:
        self.paths, self._reads_disk = {*paths}, reads_disk
        self._index = cache(self._make_index)

    def find(self, names: Iterable[str], file: Path, root: Path) -> dict[str, str]:
        return {name: fit.path for name, fit in self.fit(names, file, root).items()}

    def fit(self, names: Iterable[str], file: Path, root: Path) -> dict[str, Fit]:
        """Map the names in an annotation file to videos, omitting those without a match.

        Raises:
            DatasetError: If a name is ambiguous, or names of several recordings fit one video.
        """
        fits = {name: fit for name in sorted({*names}) if (fit := self.nearest(name, file, root))}
        best: dict[str, Fit] = {}
        for fit in fits.values():
            best[fit.path] = min(fit, best.get(fit.path, fit))
        # If several names match one video, keep only the best: the video cam1/day.mp4 goes to the
        # name cam1/day.mp4, not to the name cam2/day.mp4.
        kept = {name: fit for name, fit in fits.items() if fit == best[fit.path]}
        # If the annotations name both cam1/day.mp4 and cam2/day.mp4, these are distinct folders.
        # The name cam2/night.mp4 then need not mean the video cam1/night.mp4.
        name_of = {fit.path: name for name, fit in kept.items() if not fit.is_elsewhere}
        distinct_folders = {
            (_folder_of(name), _folder_of(fit.path))
            for name, fit in fits.items()
            if fit.is_elsewhere and are_in_sibling_folders(name, name_of.get(fit.path, name))
        }
        fits, names_by_path = kept, defaultdict(list)
        for name, fit in fits.items():
            if fit.is_elsewhere and (_folder_of(name), _folder_of(fit.path)) in distinct_folders:
                raise DatasetError(
                    f"{file}: {name} may be {fit.path} or a missing video, since the file names "
                    "both folders. If you renamed the folder, rename it in this file too. "
                    "Otherwise restore the video, or remove its annotations"
                )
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
        """Yield the videos whose file name matches that of `name`, regardless of their folders."""
        for path, form in product(_candidate_paths(name), _KEYS):
            index, key = self._look_up(PurePosixPath(path).name, form)
            yield from index.get((key, ()), ())

    def nearest(self, name: str, file: Path, root: Path) -> Fit | None:
        """Return the video that a name in `file` means; raise a DatasetError for a tie."""
        folder, readings = _folder_below(root, file), [*_candidate_paths(name)]
        if path := self._find_exact(readings[0], folder, root):
            return Fit(path)
        own_folders = (*map(_without_separators, folder),)
        for form, reading in product(_KEYS, readings):
            if fits := self._list_best(PurePosixPath(reading), form, own_folders):
                if len(fits) > 1:
                    raise ambiguous_name(name, [f"{root / fit.path}" for fit in fits], file)
                is_other = are_other_exports(Path(readings[0]).name, Path(fits[0].path).name)
                return None if is_other or self._is_namesake(reading, fits[0]) else fits[0]
        return None

    def _find_exact(self, written: str, folder: Sequence[str], root: Path) -> str:
        """Follow a path from the annotation file's folder, or from the root; "" if that fails."""
        beside = slashed(os.path.normpath(PurePosixPath(*folder, written)))
        is_video = Path(written).suffix.lower() in VIDEOS.extensions
        may_be_unlisted = Path(written).is_absolute() or (is_video and self._reads_disk)
        for path in (beside, written):
            if path in self.paths:
                return path
            if may_be_unlisted and os.path.isfile(root / path):
                return self._bring_inside(absolute(root / path), root)
        return ""

    def _bring_inside(self, full_path: str, root: Path) -> str:
        """Return a file's path relative to `root`.

        For a file outside `root`, return the path of its copy (same name and size) below `root`, if
        there is exactly one.
        """
        inner = full_path.removeprefix(f"{absolute(root)}/")
        if inner in self.paths or (self._reads_disk and inner != full_path):
            return inner
        name, size = _casefolded(Path(full_path).name), Path(full_path).stat().st_size
        namesakes = {path for path in self.list_candidates(name) if _spelling(name, path) == 0}
        copies = [path for path in namesakes if (root / path).stat().st_size == size]
        return copies[0] if len(copies) == 1 else inner

    def _list_best(self, written: PurePosixPath, form: _Form, own: tuple[str, ...]) -> list[Fit]:
        """Return the videos that share the most trailing folders with a path.

        Of these, prefer those nearest to the annotation file's `own` folders, and then the literal
        spelling of the folders and of the name.
        """
        index, key = self._look_up(written.name, form)
        if not key or (key, ()) not in index:
            return []
        folders = (*map(_without_separators, written.parts[:-1]),)
        suffixes = [folders[n:] for n in range(len(folders) + 1) if (key, folders[n:]) in index]
        literal = [*map(_casefolded, reversed(written.parts[:-1]))]
        fits, ranks = [], {}
        for suffix in suffixes:
            for path in (path for path in index[key, suffix] if path not in ranks):
                above = _folders_of(path)[: -len(suffix) or None]
                depth = count_shared(above, own)
                fits.append(fit := Fit(path, _spelling(written.name, path), depth < len(above)))
                num_literal = count_shared(literal, _casefolded(path).split("/")[-2::-1])
                ranks[path] = -len(suffix), -depth, -num_literal, fit.spelling, fit.is_elsewhere
            lowest = min(ranks.values())
            best = [fit for fit in fits if ranks[fit.path] == lowest]
            if not best[0].is_elsewhere:
                return best
        # The match is only partial, as with pilot/videos/a.mp4, so a plain a.mp4 ties with it.
        return best + [
            fit
            for fit in fits
            if not fit.is_elsewhere
            and (fit.spelling <= best[0].spelling or ranks[fit.path][1] < lowest[1])
        ]

    def _is_namesake(self, name: str, fit: Fit) -> bool:
        """Return whether `fit` is a different video that merely has the same file name as `name`.

        For example, control/a.mp4 is not the video drug/a.mp4 if the folder drug exists too.
        """
        if not fit.is_elsewhere:
            return False
        written, folders = _folders_of(name), _folders_of(fit.path)
        differing = count_shared(written[::-1], folders[::-1]) + 1
        if differing > len(written):
            return False
        return (*folders[:-differing], written[-differing]) in self._folders

    @cached_property
    def _folders(self) -> set[tuple[str, ...]]:
        innermost = {*map(_folders_of, self.paths)}
        return {folders[: n + 1] for folders in innermost for n in range(len(folders))}

    def _look_up(self, name: str, form: _Form) -> tuple[_Index, str]:
        """Return the videos indexed by the normalisation `form`, and the lookup key of `name`."""
        if form is _as_uploaded:
            name = _UPLOADED.sub("", name)
        if form is _number and (rounded := _ROUNDED.fullmatch(_stem(name))):
            digit, decimals, zeros = rounded.groups("")
            num_decimals = max(_MIN_DECIMALS, len(decimals))
            return self._index(
                form, num_decimals
            ), f"{digit}.{decimals:0<{num_decimals}}e+{zeros:0>2}"
        return self._index(form, 0), form(name)

    def _make_index(self, form: _Form, num_decimals: int) -> _Index:
        """Index the videos. With `num_decimals`, numeric names are in scientific notation."""
        index: dict[tuple[str, tuple[str, ...]], list[str]] = {}
        for path in sorted(self.paths):
            keys, folders = {*map(form, _names_of(path))} - {""}, _folders_of(path)
            if form is _prefix and is_track_file(path):
                keys = {*map(_casefolded, video_stems(PurePosixPath(path).stem))}
            elif num_decimals:
                keys = {f"{int(key):.{num_decimals}e}" for key in keys}
            for key, start in product(keys, range(len(folders) + 1)):
                index.setdefault((key, folders[start:]), []).append(path)
        return index


def count_shared(first: Iterable[str], second: Iterable[str]) -> int:
    """Return the length of the common prefix."""
    return sum(takewhile(bool, map(eq, first, second, strict=False)))


def _names_of(path: str) -> set[str]:
    """Return a recording's file name and, for a track file, that of its video."""
    return {one.rpartition("/")[2] for one in (path, presumed_video(path))}


@lru_cache(maxsize=1 << 16)
def _folders_of(path: str) -> tuple[str, ...]:
    return (*map(_without_separators, presumed_video(path).split("/")[:-1]),)


@lru_cache(maxsize=1 << 16)
def _spelling(name: str, path: str) -> int:
    names = _names_of(path)
    if _casefolded(name) in map(_stem, names):  # Names are often written without their extension.
        return 0
    are_equal = [form(name) in map(form, names) for form in _SPELLINGS]
    return [*are_equal, True].index(True)


def are_in_sibling_folders(first: str, second: str) -> bool:
    """Return whether two paths are in sibling folders, like day1/top.mp4 and day2/top.mp4.

    The paths that one video has on two computers do not count.
    """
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
    """Return whether one path is in a subfolder of the other's folder.

    The result is False if both paths can be read as paths of `video`.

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


def is_on_another_computer(folder: PurePosixPath) -> bool:
    return not _is_relative(folder) and not os.path.isdir(folder)  # noqa: PTH112


def matching_names(first: Collection[str], second: Collection[str]) -> list[tuple[str, str]]:
    """Pair the video names of two files by mutual best match, without needing the videos."""

    def relative(name: str) -> str:
        """Strip the root and drive colon, so that matching doesn't look the path up on disk."""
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
    """Return the `names` in an annotation file that mean `video`, not another video beside it."""
    files = files_of_names(names, video, file)
    return {name for name in files if files[name] == video.name}


def files_of_names(names: Iterable[str], video: Path, file: Path) -> dict[str, str]:
    """Map each name in an annotation file to the file name of `video` or of a video beside it.

    A name that matches none of these videos maps to "".
    """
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
        spaced = text.replace("+", " ") if "://" in text else text  # CS+ is not CS-.
        for decoded in dict.fromkeys(map(urllib.parse.unquote, (text, spaced))):
            if decoded != plain:
                yield decoded


def _folder_below(root: Path, file: Path) -> Sequence[str]:
    """Return the path components from `root` to a file's folder; empty if it is outside."""
    folder, root = file.parent.absolute(), root.absolute()
    return folder.relative_to(root).parts if folder.is_relative_to(root) else ()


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
