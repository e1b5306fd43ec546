"""Which video of a folder is meant by what an annotation file calls it.

Often this is a name alone, a path on another computer, the address of an upload, or the name before
the video was converted.
"""

import os
import re
import unicodedata
import urllib.parse
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache
from itertools import takewhile
from operator import eq
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from pipelines.io.csv_rows import composed
from pipelines.io.errors import DatasetError, listed
from pipelines.video.video_files import VIDEOS, plain_path

# Label Studio puts eight digits before the name of an upload.
_UPLOADED = re.compile(r"^[0-9a-f]{8}-")
# What programs add to the name of a film that they convert without cutting it.
_CONVERTED = re.compile(
    r"[ ._-]+(re-?encoded(\.\d+px(\.\d+(k|mb))?)?|converted|compressed|transcoded|remuxed|resized|"
    r"downsampled|rotated-?\d*|[hx]\.?26[45]|\d{3,4}p)$"
)
_SEPARATORS = re.compile(r"[\s_.,;()\[\]{}'\"&-]+")
# Spreadsheets make 1 of 0001, pandas makes 1.0 of it, and both keep 15 digits.
_NUMBER = re.compile(r"0*(\d+)(?:[.,]0+)?")
_MAX_DIGITS = 15
# Long numbers are shown as 2.02504E+13, with five digits behind the point and no zeros at the end.
_ROUNDED = re.compile(r"(\d)(?:[.,](\d+))?e\+?(\d+)")
_MIN_DECIMALS = 5

# Plain text for paths: see `video_files`.
# ruff: noqa: PTH111

# Videos of one name, by the folders that they lie in.
ByFolders = Mapping[tuple[str, ...], Sequence[str]]


def _same(name: str) -> str:
    return composed(name).casefold()


def _stem(name: str) -> str:
    """A name without its extension, in small letters."""
    stem, dot, ending = _same(name).rpartition(".")
    is_ending = f".{ending}" in VIDEOS.extensions or re.fullmatch(r"[a-z]\w{1,4}", ending)
    return stem if dot and stem and is_ending else _same(name)


def _as_uploaded(name: str) -> str:
    """As Django stores uploads: blanks become _, and signs are dropped."""
    return re.sub(r"[^-\w.]", "", _stem(name).strip().replace(" ", "_"))


def _simplified(name: str) -> str:
    """Without accents, marks of a conversion and differences between separators.

    >>> _simplified("Käfig 1 (a).mp4.re-encoded.640px.avi")
    'kafig_1_a'
    """
    stem, before = _stem(name), ""
    while stem != before:
        before, stem = stem, _CONVERTED.sub("", _stem(stem))
    plain = "".join(sign for sign in unicodedata.normalize("NFKD", stem) if not _is_accent(sign))
    return _SEPARATORS.sub("_", plain).strip("_")


def _is_accent(sign: str) -> bool:
    return unicodedata.combining(sign) > 0


def _number(name: str) -> str:
    """The digits that a spreadsheet keeps of a number; "" for other names."""
    match = _NUMBER.fullmatch(_stem(name))
    return match[1][:_MAX_DIGITS] + "0" * len(match[1][_MAX_DIGITS:]) if match else ""


# In these forms names are compared, one after the other, until a video fits.
_FORMS: Sequence[Callable[[str], str]] = (_same, _stem, _as_uploaded, _simplified, _number)


class Fit(NamedTuple):
    """A video, and how far it is from what is written."""

    path: str
    form: int = 0  # number of the form in which the names are equal
    is_elsewhere: bool = False  # whether the folders that are written are others


class VideoNames:
    """Finds videos of a folder by their paths from there."""

    def __init__(self, paths: Iterable[str]) -> None:
        self.paths = {*paths}
        self._by_form = cache(self._in_form)
        self._by_rounded = cache(self._rounded)

    def find(self, names: Iterable[str], file: Path, root: Path) -> dict[str, str]:
        """The path of each video that a file names, without those that are missing.

        Raises:
            DatasetError: If several videos fit a name.
        """
        fits = {name: fit for name in {*names} if (fit := self.nearest(name, file, root))}
        best: dict[str, Fit] = {}
        for fit in fits.values():
            best[fit.path] = min(fit, best.get(fit.path, fit))
        # Where cam1/day.mp4 is there, cam2/day.mp4 is another one.
        return {name: fit.path for name, fit in fits.items() if fit == best[fit.path]}

    def nearest(self, name: str, file: Path, root: Path) -> Fit | None:
        """The video that one name fits best; see `find`."""
        folder = _folders(file.parent, root)
        exact, *variants = _readings(name)
        beside = os.path.normpath("/".join([*folder, exact]))
        for path in (beside, exact):
            if path in self.paths:
                return Fit(path)
        if Path(exact).is_absolute() and Path(exact).is_file():
            return Fit(self._elsewhere(exact, root))
        for number, form in enumerate(_FORMS):
            for reading in (exact, *variants):
                if alike := self._alike(PurePosixPath(reading).name, form):
                    near, is_elsewhere = _nearest(alike, reading, folder)
                    if len(near) > 1:
                        raise _ambiguous(name, near, file, root)
                    return Fit(near[0], number, is_elsewhere)
        return None

    def _elsewhere(self, whole: str, root: Path) -> str:
        """A video outside the folder, or the copy in the folder that is meant in its place."""
        inner = whole.removeprefix(f"{root.absolute()}/")
        if inner in self.paths:
            return inner
        size = Path(whole).stat().st_size
        alike = self._alike(PurePosixPath(whole).name, _same)
        copies = [path for path in _all(alike) if (root / path).stat().st_size == size]
        return copies[0] if len(copies) == 1 else inner

    def _alike(self, name: str, form: Callable[[str], str]) -> ByFolders:
        """Videos with a name that is equal in some form."""
        if form is _as_uploaded:
            name = _UPLOADED.sub("", name)
        if form is _number and (rounded := _ROUNDED.fullmatch(_stem(name))):
            digit, decimals, zeros = rounded.groups("")
            places = max(_MIN_DECIMALS, len(decimals))
            return self._by_rounded(places).get(f"{digit}.{decimals:0<{places}}e+{zeros:0>2}", {})
        key = form(name)
        return self._by_form(form).get(key, {}) if key else {}

    def _in_form(self, form: Callable[[str], str]) -> Mapping[str, ByFolders]:
        index: dict[str, dict[tuple[str, ...], list[str]]] = {}
        for path in sorted(self.paths):
            *above, name = path.split("/")
            folders = tuple(map(_same, above))
            index.setdefault(form(name), {}).setdefault(folders, []).append(path)
        # Names are often written without their extension.
        return {**self._by_form(_stem), **index} if form is _same else index

    def _rounded(self, places: int) -> Mapping[str, ByFolders]:
        """Videos whose names are numbers, by these as a spreadsheet shows them."""
        index: dict[str, dict[tuple[str, ...], list[str]]] = {}
        for number, by_folders in self._by_form(_number).items():
            shown = index.setdefault(f"{int(number):.{places}e}" if number else "", {})
            for folders, paths in by_folders.items():
                shown.setdefault(folders, []).extend(paths)
        return index


def matching_names(first: Collection[str], second: Collection[str]) -> list[tuple[str, str]]:
    """Pair what two files call the same videos, without looking for the videos."""

    def best(names: Iterable[str], candidates: Iterable[str]) -> Iterator[tuple[str, str]]:
        by_path = {plain_path(name).lstrip("/"): name for name in candidates}
        index = VideoNames(by_path)
        for name in names:
            with suppress(DatasetError):  # several fit
                if fit := index.nearest(plain_path(name).lstrip("/"), Path(), Path()):
                    yield name, by_path[fit.path]

    backward = dict(best(second, first))
    return [(name, other) for name, other in best(first, second) if backward.get(other) == name]


def videos_in(folder: Path) -> list[str]:
    """Return the names of the videos directly in a folder, by their extensions."""
    return [path.name for path in folder.iterdir() if path.suffix.lower() in VIDEOS.extensions]


def names_of_video(names: Iterable[str], video: Path, file: Path) -> set[str]:
    """Return those of the names in a file that mean a video, rather than one beside it."""
    neighbours = VideoNames([video.name, *videos_in(video.parent)])
    fits = {name: neighbours.nearest(name, file, video.parent) for name in {*names} if name}
    return {name for name, fit in fits.items() if fit and Path(fit.path).name == video.name}


def _all(by_folders: ByFolders) -> list[str]:
    return [path for paths in by_folders.values() for path in paths]


def _readings(name: str) -> Iterator[str]:
    """Paths that a text may mean: itself, or what an address names."""
    plain = os.path.expanduser(plain_path(name)).removeprefix("./")
    yield plain
    address, _, query = plain.partition("?")
    # A path in the query is the file, as in /data/local-files/?d=mice/day1.mp4.
    for _, value in urllib.parse.parse_qsl(query):
        if PurePosixPath(value).suffix.lower() in VIDEOS.extensions:
            yield value
    for text in dict.fromkeys([address, address.partition("#")[0]]):
        for decoded in dict.fromkeys([urllib.parse.unquote(text), urllib.parse.unquote_plus(text)]):
            if decoded != plain:
                yield decoded


def _folders(folder: Path, root: Path) -> Sequence[str]:
    """The folders between a root and one that lies in it; none for one elsewhere."""
    try:
        return [*map(_same, folder.absolute().relative_to(root.absolute()).parts)]
    except ValueError:
        return ()


def _nearest(
    by_folders: ByFolders, written: str, folder: Sequence[str]
) -> tuple[Sequence[str], bool]:
    """Of videos with one name those in the folders that are written, and whether none is.

    Paths may have been written from the root, from the annotation file's folder or from any other
    one between them, on another disk.
    """
    above = tuple(map(_same, PurePosixPath(written).parts[:-1]))
    fits = [
        (length, depth, paths)
        for depth in range(len(folder) + 1)
        for length in range(len(above) + 1)
        if (paths := by_folders.get((*folder[:depth], *above[len(above) - length :])))
    ]
    if fits:
        return max(fits)[2], False
    # Both paths may go on above the folders that they share, as on two computers.
    num_shared = {
        folders: sum(takewhile(bool, map(eq, folders[::-1], above[::-1]))) for folders in by_folders
    }
    most = max(num_shared.values())
    return _all({key: by_folders[key] for key in by_folders if num_shared[key] == most}), True


def is_rounded(name: str) -> bool:
    """Return whether a spreadsheet has turned a name into a number such as 2.02504E+13."""
    return bool(_ROUNDED.fullmatch(_stem(name)))


def _ambiguous(name: str, paths: Sequence[str], file: Path, root: Path) -> DatasetError:
    remedy = "Write its path from there"
    if is_rounded(name):
        remedy = "A spreadsheet has rounded the name: format its column as text, and write it again"
    return DatasetError(
        f"{file}: expected one video {name} below {root}, found several: "
        f"{listed(sorted(paths))}. {remedy}"
    )
