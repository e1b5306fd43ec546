"""Match the videos in a public dataset's annotations to the files in the user's copy of it.

Copies differ in folders, containers and the spelling of names, and often lie side by side: the
original, a resized copy, frames, optical flow.
"""

import filecmp
import fnmatch
import json
import re
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import replace
from functools import cache, partial
from pathlib import Path

from pipelines.io.errors import DatasetError, listed
from pipelines.video.datasets import listing
from pipelines.video.datasets.spellings import Spellings
from pipelines.video.duplicates import are_alike
from pipelines.video.video_files import VIDEOS, find_video_files
from pipelines.video.video_names import CONVERSION_SUFFIX

# Matches the folders in which two-stream projects keep optical flow as grey images.
_FLOW_FOLDER = re.compile(r"(?:^|[^a-z])(?:(?:optical)?flows?|tvl1)(?:[^a-z/][^/]*)?/", re.I)
_SIZE_SUFFIX = re.compile(r"[ ._-](\d{3}|\d{3,4}x\d{3,4})$")
# Annotation files are searched in folders down to this depth below the root.
MAX_DEPTH = 3


def video_stem(path: str) -> str:
    """Return a video's name without extensions; youtube-dl can leave two.

    >>> video_stem("val/a.mp4.mkv"), video_stem("rawframes/Dr._No")
    ('a', 'Dr._No')
    """
    name = path.rpartition("/")[2]
    stem, _, extension = name.rpartition(".")
    return video_stem(stem) if stem and f".{extension.lower()}" in VIDEOS.extensions else name


class DatasetFiles:
    """The videos and folders of frames below a dataset's root.

    `prefer` is the dataset's setting of that name.

    Attributes:
        paths: The videos and folders of frames, without optical flow.
    """

    def __init__(self, root: Path, prefer: Sequence[str] | None) -> None:
        self._root, self._prefer = root, prefer or ()
        files, self._problems = listing.nameable(find_video_files(root, with_frames=True))
        self._frames = {file.path for file in files if file.is_frames}
        self._all_paths = paths = [file.path for file in files]
        if self._frames:
            extracted = self._frames & {path.rpartition(".")[0] for path in paths}
            paths = [path for path in paths if path not in extracted]
        is_flow = cache(lambda folder: bool(_FLOW_FOLDER.search(f"{folder}/")))
        self.paths = [
            path
            for path in paths
            if not is_flow(path.rpartition("/")[0]) or any(fits(p, path) for p in self._prefer)
        ] or paths
        self._by_name: dict[str, list[str]] = defaultdict(list)
        self._classes_of = cache(Spellings(()).find)
        # For each pair of folders with copies of the same videos, two example files for messages.
        self._ties: dict[tuple[str, str], tuple[str, str]] = {}
        self._passed_over: dict[tuple[str, str], tuple[str, str]] = {}

    def expect(self, names: Iterable[str], classes: Iterable[str] = ()) -> None:
        """Match the files on disk to the annotated video `names`, which have no extensions."""
        spellings, self._classes_of = Spellings(names), cache(Spellings(classes).find)
        for path in self.paths:
            stem = video_stem(path)
            matches = spellings.find(stem) or spellings.find(
                _SIZE_SUFFIX.sub("", CONVERSION_SUFFIX.sub("", stem))
            )
            if len(matches) == 1:
                self._by_name[matches[0]].append(path)

    def find(
        self, names: Sequence[str], label: str = "", extension: str = "", usual: Sequence[str] = ()
    ) -> tuple[str | None, str | None]:
        """Return a video's file or None, and a message if the file is in another class's folder.

        Args:
            names: The names that the file may have, the most specific first.
            label: The video's class.
            extension: The extension with which the video is listed.
            usual: Folders of the official layout, the best first.
        """
        paths = [path for name in names for path in self._by_name.get(name, ())]
        if not paths:
            return None, None
        path = self.choose(
            paths,
            [
                lambda path: bool(extension) and f"/{path}".endswith(f"/{names[0]}{extension}"),
                *(partial(_is_named, name) for name in names),
                *(partial(fits, pattern) for pattern in usual),
                lambda path: label in self._classes_of(_folder_name(path)),
                lambda path: not self._classes_of(_folder_name(path)),
            ],
        )
        folder = _folder_name(path)
        if (classes := self._classes_of(folder)) and label not in classes:
            # Do not reword: this text is hashed by `catalog.listing_digest`.
            return path, f"listed as {label} but the file stands in folder {folder}"
        return path, None

    def choose(self, paths: Sequence[str], criteria: Iterable[Callable[[str], bool]]) -> str:
        """Choose among copies of a video. If there is a tie, `merge` raises an error later.

        The setting `prefer` decides first. Then a video file beats a folder of frames, and then
        `criteria` apply in order.
        """
        if len(paths) == 1:
            return paths[0]
        for pattern in self._prefer:
            paths = [path for path in paths if fits(pattern, path)] or paths
        paths = best = sorted([path for path in paths if path not in self._frames] or paths)
        for criterion in criteria:
            best = [*filter(criterion, best)] or best
        for other in paths:
            pair = best[0], other
            pairs = self._ties if other in best else self._passed_over
            if other != best[0] and (key := _difference(*pair)) not in pairs:
                first, second = (self._root / path for path in pair)
                if other not in best or not (first.samefile(second) or are_alike(first, second)):
                    pairs[key] = pair
        return best[0]

    def merge(
        self,
        entries: Collection[listing.Entry],
        needs_labels: bool = True,
        report_broken_links: bool = False,
    ) -> listing.Listing:
        if self._ties:
            raise DatasetError(self._describe_ties())
        problems = [row for row in self._problems if report_broken_links or row.kind != "missing"]
        # Frames beside video files are extracted copies, and not worth reporting.
        files = [path for path in self._all_paths if path not in self._frames] or self._all_paths
        merged = listing.merge_entries(entries, problems, files, needs_labels)
        folders = (video.path for video in merged.videos if video.path in self._frames)
        by_parent = {path.rpartition("/")[0]: path for path in folders}
        merged = replace(merged, frame_folders=[*by_parent.values()])
        pairs = [f"{used} and not {other}" for used, other in self._passed_over.values()]
        remark = f"some videos have several files. Using {listed(pairs, 3)}; `prefer` changes this"
        return replace(merged, remark=remark) if pairs else merged

    def _describe_ties(self) -> str:
        pairs = listed([" or ".join(pair) for pair in self._ties.values()], 3)
        first, second = (
            json.dumps([*dict.fromkeys([*self._prefer, *patterns])][:6], ensure_ascii=False)
            for patterns in zip(*self._ties, strict=True)
        )
        return (
            f"expected one file for each video below {self._root}, found several: {pairs}. Choose "
            f"a copy in the dataset's settings, with `prefer: {first}` or `prefer: {second}`, or "
            "move the other away"
        )


def _folder_name(path: str) -> str:
    return path.rpartition("/")[0].rpartition("/")[2]


def _is_named(name: str, path: str) -> bool:
    return video_stem(path) == name


def fits(pattern: str, path: str) -> bool:
    """Return whether a path is, or is below, a path or a pattern such as `*.mp4`."""
    pattern = pattern.replace("\\", "/").removeprefix("./").rstrip("/")
    return f"{path}/".startswith(f"{pattern}/") or fnmatch.fnmatchcase(f"{path}/", f"{pattern}/*")


def _difference(first: str, second: str) -> tuple[str, str]:
    """Return two patterns for the setting `prefer`, each matching only one of two paths.

    >>> _difference("k/train/a.mp4", "k/train_256/a.mp4"), _difference("k/a.mp4", "k/a.mkv")
    (('k/train', 'k/train_256'), ('*.mp4', '*.mkv'))
    """

    def pattern(path: str, other: str) -> str:
        parts = path.split("/")
        for depth in range(1, len(parts)):
            if not other.startswith(f"{'/'.join(parts[:depth])}/"):
                return "/".join(parts[:depth])
        extension = parts[-1].removeprefix(video_stem(path))
        return path if other.endswith(extension) else f"*{extension}"

    return pattern(first, second), pattern(second, first)


def find_annotations(root: Path, pattern: str, usual: Sequence[str]) -> Path:
    """Return the folder with the annotation files that match a glob `pattern`.

    The `usual` folders are tried in order, and then the other folders below `root`. If no file
    matches, the first `usual` folder is returned.
    """
    for name in usual:
        if any((root / name).glob(pattern)):
            return root / name
    for depth in range(MAX_DEPTH + 1):
        if paths := sorted(root.glob("[!.]*/" * depth + pattern)):
            return one_of([path for path in paths if path.name == paths[0].name]).parent
    return root / usual[0]


def one_of(paths: Sequence[Path]) -> Path:
    """Return the first of several copies of an annotation file, which must be identical."""
    for other in paths[1:]:
        if not filecmp.cmp(paths[0], other, shallow=False):
            raise DatasetError(
                f"expected one set of annotations, found {paths[0]} and {other}, which differ; "
                "move the right files into annotations/, or the others out of the dataset"
            )
    return paths[0]
