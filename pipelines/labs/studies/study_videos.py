"""Find the recordings that a study's annotation files name. `VideoNames` does the matching.

A recording is a video or, without one, a track file.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import cache, cached_property
from os.path import commonpath, isdir, isfile
from pathlib import Path

from pipelines.io.errors import DatasetError
from pipelines.io.system import relative
from pipelines.labs.annotations.assumptions import Assumption
from pipelines.labs.annotations.observation import Annotations, Observation, Origin, Readings
from pipelines.labs.annotations.observed_file import read_digests
from pipelines.labs.tracks.track_files import repeated_tracks, tracks_without_video
from pipelines.labs.tracks.track_reading import track_header
from pipelines.video.duplicates import backups
from pipelines.video.tracker_names import is_track_file
from pipelines.video.video_files import find_video_files, input_files, plain_path
from pipelines.video.video_names import Fit, VideoNames, ambiguous_name, is_rounded, videos_in

# `Path.is_file` raises for a name that is too long for a file, such as a signed URL.
# ruff: noqa: PTH113

# An annotation file, and a video's name in it.
Mention = tuple[Path, str]
MATCHED_BY_NAME = "matched by name, since the path differs"


class RecordingIndex:
    """The recordings below a folder, by their paths relative to it, without backup copies."""

    def __init__(self, root: Path, paths: Collection[str], reads_disk: bool = False) -> None:
        self.root = root
        self.paths = {*paths} - backups(root, paths).keys()
        self._names = VideoNames(self.paths, reads_disk)

    def fit(self, names: Iterable[str], file: Path) -> dict[str, Fit]:
        return self._names.fit(names, file, self.root)


class Matches:
    """The recording found for each video name in the annotations, and the assumptions made."""

    def __init__(self) -> None:
        self.paths: dict[Mention, Path] = {}
        self.assumptions: list[Assumption] = []
        # The index of the study's recordings, annotated or not.
        self.index = RecordingIndex(Path(), [])

    def list_unmatched(self, readings: Readings) -> dict[Path, set[str]]:
        names = {
            file: {name for name in reading.videos if (file, name) not in self.paths}
            for file, reading in readings.items()
        }
        return {file: of_file for file, of_file in names.items() if of_file}

    def add(self, file: Path, name: str, index: RecordingIndex, fit: Fit) -> None:
        """Record a match, and report it unless the name leaves no doubt."""
        path = self.paths[file, name] = index.root / fit.path
        written = Path(plain_path(name))
        literal_paths = [folder / written for folder in (file.parent, index.root, Path())]
        if any(is_same_entry(literal, path) for literal in literal_paths):
            return
        if len(written.parts) > 1 or fit.spelling or any(map(isfile, literal_paths[:2])):
            where = f"{name} as {path.as_posix()}"
            self.assumptions.append(Assumption("video", MATCHED_BY_NAME, where))


class VideoMatcher:
    """Finds the recordings that annotations name: first among `moved`, then below `root`.

    Unless `is_confined`, as in training, it then tries each name as a path relative to the
    annotation file, and to the working directory.
    """

    def __init__(self, root: Path, moved: Sequence[str] = (), is_confined: bool = False) -> None:
        self._root, self._is_confined, self._is_recursive = root, is_confined, True
        self._moved = {locate(Path(video)): Path(video) for video in moved}
        self._index_folder = cache(lambda folder: RecordingIndex(folder, videos_in(folder)))
        self._index_tracks = cache(_index_tracks)

    def match(self, readings: Readings) -> Matches:
        """Find the recordings of all files; raise a DatasetError if a name is ambiguous."""
        matches = Matches()
        if self._moved:
            self._match_moved(readings, matches)
        unmatched = matches.list_unmatched(readings)
        # Listing a folder may be slow. Skip it for a single annotation file whose video paths all
        # exist.
        if not self._is_confined and len(readings) == 1 and _are_exact_paths(unmatched):
            matches.paths |= {
                (file, name): file.parent / plain_path(name)
                for file, names in unmatched.items()
                for name in names
            }
        else:
            self._match_below_root(readings, unmatched, matches)
        if not self._is_confined:
            self._match_elsewhere(readings, matches)
            _match_by_checksum(readings, matches)
            matches.paths = _unify_paths(readings, matches.paths)
        return matches

    def find(self, file: Path, name: str) -> Path | None:
        return self.match({file: Annotations([Observation(name)])}).paths.get((file, name))

    def list_files_with_video(self, readings: Readings) -> set[Path]:
        return readings.keys() - self.match(readings).list_unmatched(readings).keys()

    @cached_property
    def _videos(self) -> RecordingIndex:
        try:
            paths = [file.path for file in find_video_files(self._root) if file.is_usable]
        except DatasetError:
            # An annotation file may be in a shared folder with unreadable subfolders. Then list
            # only the top level.
            if self._is_confined:
                raise
            self._is_recursive, paths = False, videos_in(self._root)
        return RecordingIndex(self._root, paths, reads_disk=True)

    @cached_property
    def _moved_videos(self) -> RecordingIndex:
        folder = Path(commonpath([video.parent for video in self._moved]))
        return RecordingIndex(
            folder, [video.relative_to(folder).as_posix() for video in self._moved]
        )

    def _match_moved(self, readings: Readings, matches: Matches) -> None:
        for file, reading in readings.items():
            # The folder of cam1/events.csv tells which top.mp4 it means, also after a move.
            full_names = {name: _prefix_folder(name, file, self._root) for name in reading.videos}
            fits = self._moved_videos.fit(full_names.values(), file)
            for name in sorted(name for name in full_names if full_names[name] in fits):
                matches.add(file, name, self._moved_videos, fits[full_names[name]])
                path = matches.paths[file, name]
                matches.paths[file, name] = self._moved.get(path, path)

    def _match_below_root(
        self, readings: Readings, names: Mapping[Path, set[str]], matches: Matches
    ) -> None:
        """Match names to the videos below the root or, if videos are missing, to track files.

        A model needs the same kind of input from all recordings, so videos and tracks don't mix.
        """
        if not (names or self._is_confined):
            return
        index, fits = self._videos, _fit_all(self._videos, names)
        # A name that is an absolute path may have matched a track file instead of a video.
        with_video = {mention for mention, fit in fits.items() if not is_track_file(fit.path)}
        origins = {
            observation.origin
            for file, reading in readings.items()
            for observation in reading.observations
            if (file, observation.video) in with_video
        }
        if origins <= {Origin.POSE_TABLE} and len(fits) < sum(map(len, names.values())):
            all_names = frozenset[str]().union(*names.values())
            tracks = self._index_tracks(self._root, all_names, self._is_recursive)
            track_fits = _fit_all(tracks, names)
            if _count_recordings(track_fits) > _count_recordings(fits):
                if with_video:
                    text = "Some annotated recordings have no video, so no video is used"
                    matches.assumptions.append(Assumption("video", text))
                index, fits = tracks, track_fits
        matches.index = index
        if len(readings) > 1:
            fits = _merge_backups(self._root, fits)
        for (file, name), fit in sorted(fits.items()):
            _check_working_directory(file, name, index, fit)
            matches.add(file, name, index, fit)

    def _match_elsewhere(self, readings: Readings, matches: Matches) -> None:
        unmatched = matches.list_unmatched(readings)
        all_names = frozenset[str]().union(*unmatched.values())
        taken = {(file, locate(path)) for (file, _), path in matches.paths.items()}
        mentions = sorted((file, name) for file in unmatched for name in unmatched[file])
        list_hashed = cache(read_digests)
        for file, name in mentions:
            from_file, from_here = file.parent / plain_path(name), Path(plain_path(name))
            if isfile(from_file):
                matches.paths[file, name] = from_file
                continue
            if isfile(from_here):
                matches.paths[file, name] = from_here
                # No warning if `motion find` stored a checksum: a wrong file is detected later.
                if name not in list_hashed(file):
                    text = "its path is taken from the working folder, since the study lacks it"
                    matches.assumptions.append(Assumption("video", text, name))
                continue
            for index in self._index_folders([from_file.parent, from_here.parent], all_names):
                fit = index.fit([from_here.name], file).get(from_here.name)
                if fit and (file, locate(index.root / fit.path)) not in taken:
                    matches.add(file, name, index, fit)
                    break
            if is_rounded(name) and (file, name) not in matches.paths:
                raise DatasetError(
                    f"{file}: expected the name of a video, found {name}, which may match several. "
                    "A spreadsheet has rounded it: format the column as text, and retype it"
                )

    def _index_folders(
        self, folders: Iterable[Path], names: frozenset[str]
    ) -> Iterator[RecordingIndex]:
        """Yield the videos of each folder, and then its track files, without subfolders."""
        existing = [*filter(isdir, dict.fromkeys(folders))]
        yield from map(self._index_folder, existing)
        yield from (self._index_tracks(folder, names, False) for folder in existing)


def match_given_videos(names: Iterable[str], videos: Sequence[str], file: Path) -> dict[str, str]:
    """Map the names in a file to recordings that are known already, and need not exist.

    >>> match_given_videos(["day1", "day3"], ["new/day1.mp4", "new/day2.mp4"], Path("mice.csv"))
    {'day1': 'new/day1.mp4'}
    """
    by_path = {relative(video): video for video in videos}
    paths = VideoNames(by_path).find(names, file, Path())
    return {name: by_path[path] for name, path in paths.items() if path in by_path}


def _index_tracks(root: Path, names: Collection[str], is_recursive: bool) -> RecordingIndex:
    """Index the track files below `root`. That is slow, so skip it if none fits any of `names`."""
    files = filter(is_track_file, input_files(root) if is_recursive else _list_near(root))
    tables = VideoNames(file.relative_to(root).as_posix() for file in files)
    candidates = {root / path for name in names for path in tables.list_candidates(name)}
    if not any(path.is_file() and track_header(path) for path in candidates):
        return RecordingIndex(root, [])
    tracks = tracks_without_video(root, is_recursive=is_recursive, named=names)
    return RecordingIndex(root, [path.relative_to(root).as_posix() for path in tracks])


def _list_near(folder: Path) -> list[Path]:
    """Return a folder's files, and the trajectory files in its idtracker.ai session folders."""
    return [*folder.iterdir(), *folder.glob("session_*/trajectories/**/*")]


def _fit_all(index: RecordingIndex, names: Mapping[Path, set[str]]) -> dict[Mention, Fit]:
    return {
        (file, name): fit for file in names for name, fit in index.fit(names[file], file).items()
    }


def _merge_backups(root: Path, fits: Mapping[Mention, Fit]) -> dict[Mention, Fit]:
    """Make one recording of day1.mp4 and backup/day1.mp4, if files name both copies."""
    paths = {fit.path for fit in fits.values()}
    copies = backups(root, [path for path in paths if not Path(path).is_absolute()])
    originals = {path: path.removeprefix(f"{folder}/") for path, folder in copies.items()}
    for path in sorted(originals, key=len):  # Follow backups of backups.
        originals[path] = originals.get(originals[path], originals[path])
    return {key: fit._replace(path=originals.get(fit.path, fit.path)) for key, fit in fits.items()}


def _count_recordings(fits: Mapping[Mention, Fit]) -> int:
    return len({fit.path for fit in fits.values()})


def _are_exact_paths(names: Mapping[Path, set[str]]) -> bool:
    """Return whether each video name is the path of an existing file, not the annotation file."""
    paths = [(file, file.parent / plain_path(name)) for file in names for name in names[file]]
    return all(isfile(path) and path != file for file, path in paths)


def _prefix_folder(name: str, file: Path, root: Path) -> str:
    """Return the path from `root` of a video that is beside its annotation file; else its name."""
    path = file.parent / plain_path(name)
    is_below_root = not Path(plain_path(name)).is_absolute() and path.is_relative_to(root)
    return path.relative_to(root).as_posix() if is_below_root and isfile(path) else name


def _check_working_directory(file: Path, name: str, index: RecordingIndex, fit: Fit) -> None:
    """Raise if a name such as new/day1.mp4 is another file when read from the working directory."""
    written, path = Path(plain_path(name)), index.root / fit.path
    if len(written.parts) == 1 or not isfile(written):
        return
    is_exact = any(is_same_entry(folder / written, path) for folder in (file.parent, index.root))
    is_same_kind = is_track_file(written) == is_track_file(path)
    if not is_exact and is_same_kind and written.stat().st_size != path.stat().st_size:
        raise ambiguous_name(name, [written.as_posix(), path.as_posix()], file)


def _match_by_checksum(readings: Readings, matches: Matches) -> None:
    """Locate moved recordings by checksum, among those of a later run of `motion find`."""
    unmatched = matches.list_unmatched(readings)
    digests = {file: read_digests(file) for file in readings if unmatched and readings[file].search}
    by_digest = defaultdict[str, dict[Path, Path]](dict)
    for (file, name), path in matches.paths.items():
        if digest := digests.get(file, {}).get(name):
            by_digest[digest][locate(path)] = path
    for file in digests:
        counts = Counter(digests[file].values())
        for name in sorted(unmatched.get(file, set()) & digests[file].keys()):
            paths = [*by_digest[digests[file][name]].values()]
            if len(paths) > 1 or counts[digests[file][name]] > 1:  # links to one video
                paths = [path for path in paths if path.name == Path(name).name]
            if len(paths) == 1:
                matches.paths[file, name] = paths[0]


def _unify_paths(readings: Readings, paths: Mapping[Mention, Path]) -> dict[Mention, Path]:
    """Use one path per recording, even if annotation files refer to it in several ways."""
    spellings: dict[Path, Path] = {}
    for (_, name), path in paths.items():
        spellings.setdefault(locate(path), path)
        written = Path(plain_path(name))
        if written.is_absolute() and is_same_entry(written, path):  # Keep absolute paths as given.
            spellings[locate(path)] = written
    unified = {mention: spellings[locate(path)] for mention, path in paths.items()}
    labelled_by_frame = [
        unified[file, observation.video]
        for file, reading in readings.items()
        for observation in reading.observations
        if observation.origin and (file, observation.video) in unified
    ]
    originals = repeated_tracks([*dict.fromkeys(labelled_by_frame)])
    return {mention: originals.get(path, path) for mention, path in unified.items()}


def locate(path: Path) -> Path:
    """Resolve the folder alone, since two links to one video may be recordings of two cages."""
    return path.parent.resolve() / path.name


def is_same_entry(first: Path, second: Path) -> bool:
    return first.name == second.name and locate(first) == locate(second)
