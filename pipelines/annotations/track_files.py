"""Finds the file beside a recording that says where its animals are, and reads it."""

import csv
import re
from collections import defaultdict
from collections.abc import Iterable, Mapping
from pathlib import Path

from pipelines.annotations import track_tables
from pipelines.annotations.tracks import Tracks
from pipelines.io.csv_rows import composed
from pipelines.io.errors import DatasetError
from pipelines.video.video_files import VIDEOS

# Parts of the picture, such as cages, for all recordings of a folder that have no tracks.
FOLDER_BOXES = "boxes.csv"
ULTRALYTICS_FOLDER = "labels"
_ULTRALYTICS_FILE = re.compile(r"(.+)_(\d+)\.txt")
_STORES = (".h5", ".hdf5", ".nc")
# DeepLabCut appends the name of its network to that of the video.
_NAME_ENDS = re.compile(r"DLC|DeepCut|[._\- ]|$")
_MALFORMED = (ValueError, KeyError, IndexError, TypeError, AttributeError, csv.Error, OSError)


def find_track_files(videos: Iterable[Path]) -> dict[Path, Path]:
    """The tracks of the recordings that have any: a file, or Ultralytics' folder of files.

    Of several the newest counts, which is usually the filtered or corrected one.
    """
    by_folder = defaultdict(list)
    for video in videos:
        by_folder[video.parent].append(video)
    tracks = {}
    for folder, in_folder in by_folder.items():
        named = _by_recording(folder) if folder.is_dir() else {}
        labelled = _ultralytics_files(folder / ULTRALYTICS_FOLDER)
        for video in in_folder:
            session = folder / f"session_{video.stem}" / "trajectories"
            files = [session / "trajectories.h5", session / "trajectories_csv/trajectories.csv"]
            files = [
                path for path in (*files, *named.get(composed(video.stem), ())) if path.is_file()
            ]
            files.sort(key=lambda path: (-path.stat().st_mtime, path))
            if newest := next(filter(_has_tracks, files), None):
                tracks[video] = newest
            elif video.stem in labelled:
                tracks[video] = folder / ULTRALYTICS_FOLDER
            elif (folder / FOLDER_BOXES).is_file():
                tracks[video] = folder / FOLDER_BOXES
    return tracks


def _by_recording(folder: Path) -> Mapping[str, list[Path]]:
    """Tables and stores by the recording whose name is in theirs; of several the longest counts."""
    files = [path for path in folder.iterdir() if not path.name.startswith(".")]
    stems = {composed(path.stem) for path in files if path.suffix.lower() in VIDEOS.extensions}
    by_stem = defaultdict(list)
    for path in files:
        if path.suffix.lower() not in (".csv", *_STORES):
            continue
        name = composed(path.stem)
        # SLEAP begins with the name of its project and a number: labels.v001.000_day1.analysis.h5
        starts = [0, *(match.end() for match in re.finditer(r"\.\d{3}_", name))]
        parts = (name[start : end.start()] for start in starts for end in _NAME_ENDS.finditer(name))
        if fitting := stems.intersection(parts):
            by_stem[max(sorted(fitting), key=len)].append(path)
    return by_stem


def _ultralytics_files(folder: Path) -> Mapping[str, dict[int, Path]]:
    """The files of each recording by their frames, if the first has boxes."""
    files: defaultdict[str, dict[int, Path]] = defaultdict(dict)
    for path in folder.iterdir() if folder.is_dir() else ():
        if match := _ULTRALYTICS_FILE.fullmatch(path.name):
            files[match[1]][int(match[2])] = path
    return {stem: frames for stem, frames in files.items() if _has_boxes(frames[min(frames)])}


def _has_boxes(path: Path) -> bool:
    with path.open("rb") as file:
        return bool(re.match(rb"\d+( [\d.e-]+){4}", file.read(200)))


def without_frame_files(paths: Iterable[Path]) -> list[Path]:
    """Files without Ultralytics' thousands, which have no events."""
    paths = [*paths]
    folders = {path.parent for path in paths if path.parent.name == ULTRALYTICS_FOLDER}
    of_recordings = (files for folder in folders for files in _ultralytics_files(folder).values())
    left_out = {path for files in of_recordings for path in files.values()}
    return [path for path in paths if path not in left_out]


def _has_tracks(path: Path) -> bool:
    if path.suffix.lower() in _STORES:
        from pipelines.annotations import track_store

        return track_store.has_tracks(path)
    try:
        # A file named *boxes.csv always counts, so that its errors are reported.
        return path.name.endswith(FOLDER_BOXES) or track_tables.has_tracks(path)
    except csv.Error:
        return False


def files_of(tracks: Path, video: Path) -> list[Path]:
    """The files that `read_tracks` reads."""
    return sorted(_ultralytics_files(tracks)[video.stem].values()) if tracks.is_dir() else [tracks]


def read_tracks(path: Path, video: Path, max_rows: int | None = None) -> Tracks:
    """Read what `find_track_files` has found; for the names of the animals one row is enough."""
    try:
        if path.is_dir():
            return track_tables.read_ultralytics(path, _ultralytics_files(path)[video.stem])
        if path.suffix.lower() in _STORES:
            from pipelines.annotations.track_store import read_store

            return read_store(path, max_rows)
        return track_tables.read_table(path, max_rows)
    except _MALFORMED as error:
        raise DatasetError(
            f"{path}: expected the places of the animals in {video.name}, found "
            f"{'no ' * isinstance(error, KeyError)}{error}"
        ) from error
