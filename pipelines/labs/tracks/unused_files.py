"""Find the files that look like tracks but are not used, and say why."""

import glob
import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from pathlib import Path

from pipelines.io.csv_rows import TABLE_ENDINGS, beginning_of, has_columns
from pipelines.io.errors import DatasetError, listed
from pipelines.labs.annotations.columns import event_columns
from pipelines.labs.tracks.track_alignment import TRACK_SETTINGS
from pipelines.labs.tracks.track_files import (
    candidate_files,
    find_track_files,
    group_copies,
    tracks_without_video,
)
from pipelines.labs.tracks.track_reading import track_header
from pipelines.labs.tracks.ultralytics_labels import ultralytics_files
from pipelines.video.tracker_names import STORES, TABLES, is_track_file, presumed_video, video_stems
from pipelines.video.video_files import ULTRALYTICS_FOLDER, input_files

_AS_TABLE = "save them as a table with the columns frame, subject, keypoint, x and y"
_TRACK_NAME = re.compile(r"(?i)DLC|track|traject|pose|keypoint|landmark|skeleton")
# Unsupported formats by extension. The ambiguous ones count if their name suggests tracks.
_UNSUPPORTED = {
    ".slp": "SLEAP's projects are not read; export an analysis file, as HDF5 or CSV",
    **dict.fromkeys((".nwb", ".trk", ".c3d"), f"the format is not supported; {_AS_TABLE}"),
}
_AMBIGUOUS = {
    **dict.fromkeys((".npy", ".pickle", ".pkl"), "pickles are never loaded; use HDF5 or CSV"),
    **dict.fromkeys(
        (".feather", ".mat", ".npz", ".parquet", ".xlsx"),
        f"the format is not supported; {_AS_TABLE}",
    ),
}
_ENDINGS = {*STORES, *TABLES, *TABLE_ENDINGS, ".txt", *_UNSUPPORTED, *_AMBIGUOUS}
# Column titles such as x and y, nose_x and nose_y, or "X center" and "Y center".
_COORDINATES = re.compile(r"(?i)(?<![a-z0-9])x\d*(?![a-z])[^\n]*(?<![a-z0-9])y\d*(?![a-z])")
_UNREADABLE = (
    "no positions were recognised; if the file is intact and has any, name its columns frame, "
    f"nose_x, nose_y and so on, or {_AS_TABLE}"
)
_UNMATCHED = "no video in the same folder has such a name; move or rename the files"
_SUPERSEDED = "another file of the same recording is used"


def track_files_below(root: Path, videos: Collection[Path]) -> tuple[list[Path], list[str]]:
    """Return all files that belong to tracks, and messages about those that no recording uses."""
    if not any(map(_may_have_tracks, input_files(root))):
        return [], []  # as in a large dataset of clips
    unused = unused_track_files(root, videos)
    paths = [*find_track_files(videos).values(), *unused]
    files = [file for path in {*paths} for file in (path.iterdir() if path.is_dir() else [path])]
    beside = ("*meta*.pickle", "attributes*.json", TRACK_SETTINGS)  # what the readers also open
    for folder in {path.parent for path in (*paths, *videos)} if paths else ():
        files += (file for pattern in beside for file in folder.glob(pattern))
    return files, describe_unused(root, unused)


def unused_track_files(root: Path, videos: Collection[Path]) -> dict[Path, str]:
    """Return the files below `root` that seem to have tracks but aren't a recording's, and why."""
    used = {*find_track_files(videos).values()}
    matched = {file for files in candidate_files(videos).values() for file in files}
    stems = {Path(presumed_video(video.as_posix())).stem for video in videos}
    files = [file for file in input_files(root) if file not in used and _may_have_tracks(file)]
    if alone := {*filter(is_track_file, videos)}:
        matched |= _copies_of(alone, {*files} - matched)
    reasons = {
        file: reason
        for file in files
        if file.parent.name != ULTRALYTICS_FOLDER or file.suffix != ".txt"
        if (reason := _SUPERSEDED if file in matched else _reason(file, stems))
    }
    folders = {file.parent for file in files if file.parent.name == ULTRALYTICS_FOLDER} - used
    return reasons | {
        folder: _SUPERSEDED if ultralytics_files(folder).keys() & stems else _UNMATCHED
        for folder in sorted(folders)
        if ultralytics_files(folder)
    }


def _copies_of(recordings: set[Path], files: set[Path]) -> set[Path]:
    paths = (path for path in sorted(recordings | files) if is_track_file(path) and path.is_file())
    with suppress(DatasetError):  # reported when the recordings are listed
        groups = group_copies({path: header for path in paths if (header := track_header(path))})
        return {path for group in groups if recordings.intersection(group) for path in group}
    return set()


def _may_have_tracks(file: Path) -> bool:
    return file.suffix.lower() in _ENDINGS


def _reason(file: Path, stems: set[str]) -> str:
    """Return why a file that belongs to no recording can't be used; "" if it has no tracks."""
    ending = file.suffix.lower()
    if file.name == TRACK_SETTINGS or file.stem.endswith(("_meta", "metadata")):
        return ""
    is_named = bool(_TRACK_NAME.search(file.stem) or stems.intersection(video_stems(file.stem)))
    if ending in (*STORES, *TABLES) and file.is_file() and track_header(file):
        return _UNMATCHED
    if ending in TABLE_ENDINGS:
        has_points = file.is_file() and _COORDINATES.search(beginning_of(file))
        is_damaged = "DLC" in file.stem and not file.stem.endswith("_skeleton")
        has_events = has_points and has_columns(beginning_of(file), ["start"], event_columns)
        return _UNREADABLE if (has_points or is_damaged) and not has_events else ""
    if ending in STORES:
        return _UNREADABLE if is_named else ""
    if is_named and ending in _AMBIGUOUS:
        return _AMBIGUOUS[ending]
    return _UNSUPPORTED.get(ending, "")


def describe_unused(root: Path, reasons: Mapping[Path, str], most: int = 5) -> list[str]:
    """Return a message for each reason, with at most `most` of its files."""
    return [
        f"Track files not used: {listed(names, most)} ({reason})"
        for reason, names in by_reason(
            ((file.relative_to(root) if file.is_relative_to(root) else file).as_posix(), reason)
            for file, reason in reasons.items()
        ).items()
    ]


def why_unread(recording: Path) -> str:
    """Explain why a table that is named after a missing recording is no track file; or ""."""
    for file in sorted(recording.parent.glob(f"{glob.escape(recording.stem)}*")):
        if recording.stem in video_stems(file.stem) and _reason(file, set()) == _UNREADABLE:
            return f"{file} is no track file: {_UNREADABLE}"
    return ""


def why_no_recordings(root: Path) -> str:
    """Explain why the track files of a folder without videos give no dataset; "" without any."""
    tracks = tracks_without_video(root)
    names = listed([path.relative_to(root).as_posix() for path in tracks], 3)
    unannotated = (
        f"expected annotations of the track files in {root} ({names}), found none. Add "
        "annotations.csv with the columns video, start, end and label, or a 0/1 column for each "
        "behaviour to the tables. Name a separate table after its recording, as in day1_labels.csv"
    )
    return unannotated if tracks else ". ".join(track_files_below(root, ())[1])


def by_reason(pairs: Iterable[tuple[str, str]]) -> Mapping[str, list[str]]:
    """Group (name, reason) pairs."""
    names = defaultdict(list)
    for name, reason in pairs:
        names[reason].append(name)
    return names
