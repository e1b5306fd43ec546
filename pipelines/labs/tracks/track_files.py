"""Match tracker output files to their recordings.

Folder names follow idtrackerai/session.py (6.0) and ultralytics/engine/predictor.py (8.4).
"""

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path

from pipelines.io.errors import DatasetError, listed
from pipelines.labs.tracks.track_alignment import TRACK_SETTINGS
from pipelines.labs.tracks.track_copies import (
    have_same_tracks,
    have_similar_tracks,
    make_recording_test,
)
from pipelines.labs.tracks.track_reading import FOLDER_BOXES, read_tracks, track_header
from pipelines.labs.tracks.tracks import TrackHeader
from pipelines.labs.tracks.ultralytics_labels import ultralytics_files
from pipelines.video import simba_project
from pipelines.video.tracker_names import (
    SLEAP_VIDEO,
    STORES,
    TABLES,
    are_other_exports,
    is_track_file,
    list_added_steps,
    presumed_video,
    video_stems,
)
from pipelines.video.video_files import (
    ULTRALYTICS_FOLDER,
    ULTRALYTICS_RUNS,
    USUAL,
    find_video_files,
    input_files,
    plain_path,
)
from pipelines.video.video_names import Fit, VideoNames, videos_in

TRACK_FORMATS = (
    "A track file is a tracker's HDF5 or CSV export, or has the columns frame, nose_x, nose_y ..."
)
_IDTRACKER_FILES = ("trajectories.h5", "trajectories_tidy.csv", "*/trajectories.csv")


def find_track_files(videos: Iterable[Path]) -> dict[Path, Path]:
    """Return the tracks of the recordings that have any: a file, or Ultralytics' folder."""
    files = {}
    for video, headers in candidate_files(videos).items():
        boxes = video.with_name(FOLDER_BOXES)
        if boxes.is_file() and not any(header.is_readable for header in headers.values()):
            files[video] = boxes
        elif headers:
            files[video] = _choose_file(headers, video)
    return files


def _choose_file(headers: Mapping[Path, TrackHeader], video: Path) -> Path:
    """Choose a video's most processed track file, preferably in px; raise if tied files differ."""
    stages = (*simba_project.STAGES, "")
    ranks = {
        path: (
            not one.is_readable,
            not one.is_in_pixels,
            stages.index(simba_project.stage_of(path)),
        )
        for path, one in headers.items()
    }
    paths = [path for path in headers if ranks[path] == min(ranks.values())]
    paths = [path for path in paths if not any(_is_made_from(other, path) for other in paths)]
    first, *others = sorted(paths, key=lambda path: (path.suffix in STORES, len(path.stem), path))
    if differing := [str(other) for other in others if not have_same_tracks(first, other, video)]:
        raise DatasetError(
            f"expected one track file for {_stem(video)}, found different tracks in {first} and "
            f"{listed(differing, 3)}. Keep one file with all animals, and move the others away. If "
            "they are of other recordings, rename them or use a folder for each"
        )
    return first


def _is_made_from(file: Path, source: Path) -> bool:
    """Return whether a file is a converted, corrected or filtered version of `source`."""
    # A .nc file of the `movement` package names the file that it was converted from.
    if file.suffix == ".nc" != source.suffix:
        with suppress(DatasetError):
            return Path(read_tracks(file, file, 1).converted_from).stem == source.stem
    corrections, filters = list_added_steps(file, source)
    # Compare a filtered file's positions too: `source` may have been corrected after filtering.
    return bool(corrections or (filters and have_similar_tracks(file, source)))


def candidate_files(videos: Iterable[Path]) -> dict[Path, Mapping[Path, TrackHeader]]:
    """Return all track files of each recording."""
    by_folder = defaultdict(list)
    files: dict[Path, Mapping[Path, TrackHeader]] = {}
    for video in videos:
        if is_track_file(video):
            files[video] = {video: TrackHeader()}
        else:
            by_folder[video.parent].append(video)
    for folder, in_folder in by_folder.items():
        candidates = _candidates(folder, in_folder) if folder.is_dir() else {}
        stages = simba_project.stage_folders(folder)
        for video in in_folder:
            tables = filter(Path.is_file, (stage / f"{video.stem}.csv" for stage in stages))
            files[video] = candidates.get(video.stem) or dict.fromkeys(tables, TrackHeader())
    return files


def recordings_below(root: Path) -> list[Path]:
    """Return the videos below `root` or, if there are none, the track files."""
    return [root / file.path for file in find_video_files(root)] or tracks_without_video(root)


def tracks_without_video(
    root: Path, videos: Collection[Path] = (), is_recursive: bool = True, named: Iterable[str] = ()
) -> list[Path]:
    """Return one track file for each recording below `root` that has no video in `videos`.

    Of several copies of the same tracks, one that the annotations have `named` is preferred.
    """
    taken = {file for files in candidate_files(videos).values() for file in files}
    files = input_files(root) if is_recursive else (path for path, _ in _named_files(root))
    headers = {
        path: header
        for path in filter(is_track_file, files)
        if path not in taken and path.name != FOLDER_BOXES and path.is_file()
        if (header := track_header(path))
    }
    names = {Path(presumed_video(plain_path(name))) for name in named}
    stems = {stem for name in names for stem in (name.stem, name.name)}

    def rank(path: Path) -> tuple[int, ...]:
        video = Path(presumed_video(path.as_posix()))
        has_settings = simba_project.stage_of(path) or video.with_name(TRACK_SETTINGS).is_file()
        return video.stem not in stems, len(video.stem), not has_settings, len(video.parts)

    # Skip recordings that already have tracks in a SimBA project: SimBA keeps older versions of
    # their tables in subfolders.
    imported = {
        (simba_project.project_of(file), _stem(file))
        for file in taken
        if simba_project.stage_of(file)
    }
    recordings = []
    for copies in group_copies(headers):
        best = min(map(rank, copies))
        if (simba_project.project_of(copies[0]), _stem(copies[0])) not in imported:
            best_headers = {one: headers[one] for one in copies if rank(one) == best}
            recordings.append(_choose_file(best_headers, copies[0]))
    return sorted(recordings)


def _stem(path: Path) -> str:
    return Path(presumed_video(path.as_posix())).stem


def group_copies(headers: Mapping[Path, TrackHeader]) -> list[list[Path]]:
    """Group track files by recording; raise a DatasetError if one video's files disagree.

    Files in different folders or formats may be copies. Their positions are compared if the video
    names in their file names are equal, or if one is a prefix of the other.
    """
    by_video = defaultdict[str, list[Path]](list)
    groups = defaultdict[str, list[list[Path]]](list)
    show_one_recording, projects = make_recording_test(), cache(simba_project.project_of)

    def are_copies(first: Path, second: Path) -> bool:
        if projects(first) and projects(first) == projects(second):
            is_same_video = first.parent != second.parent and _stem(first) == _stem(second)
            return is_same_video or first.stem == second.stem
        return show_one_recording(first, second)

    for path in headers:
        by_video[presumed_video(path.as_posix())].append(path)
    for paths in sorted(by_video.values(), key=lambda paths: len(_stem(paths[0]))):
        stem = _stem(paths[0])
        names = dict.fromkeys([stem, *video_stems(stem)])
        for files in _split_by_source(paths, headers):
            file = _choose_file({path: headers[path] for path in files}, files[0])
            related = (group for name in names for group in groups[name])
            if copies := next((group for group in related if are_copies(group[0], file)), None):
                copies += files
            else:
                groups[stem].append(files)
    return [group for of_stem in groups.values() for group in of_stem]


def _split_by_source(
    paths: Iterable[Path], headers: Mapping[Path, TrackHeader]
) -> list[list[Path]]:
    """Split track files with matching names into groups by the video that their metadata name."""

    def differ(first: Path, second: Path) -> bool:
        videos = [{*headers[path].videos} - {"", "."} for path in (first, second)]
        are_disjoint = all(videos) and videos[0].isdisjoint(videos[1])
        return are_disjoint or are_other_exports(first.name, second.name)

    parts: list[list[Path]] = []
    for path in paths:
        if part := next((part for part in parts if not differ(part[0], path)), None):
            part.append(path)
        else:
            parts.append([path])
    return parts


def repeated_tracks(paths: Sequence[Path]) -> dict[Path, Path]:
    """Map each redundant track file to the video or earlier copy in `paths` that it repeats."""
    videos = [path for path in paths if not is_track_file(path)]
    tracks = [*filter(is_track_file, paths)]
    by_stem = {video.with_suffix(""): video for video in videos}
    firsts: dict[Path, Path] = {}
    for copies in group_copies({path: track_header(path) or TrackHeader() for path in tracks}):
        stem = Path(presumed_video(copies[0].as_posix())).with_suffix("")
        first = by_stem.pop(stem, copies[0])
        firsts |= {path: first for path in copies if path != first}
    return firsts


def _candidates(folder: Path, videos: Sequence[Path]) -> Mapping[str, dict[Path, TrackHeader]]:
    """Return the track files of a folder by the stem of their video."""
    stems = {Path(name).stem for name in videos_in(folder)} | {video.stem for video in videos}
    # Track file names omit the video's extension, so give every name the extension .mp4.
    names = VideoNames(f"{stem}.mp4" for stem in stems)

    def stem_of(readings: Iterable[str], file: Path) -> str | None:
        fits: list[Fit] = []
        for reading in filter(None, readings):
            with suppress(DatasetError):  # ambiguous: several videos match
                fits += filter(None, [names.nearest(reading, file, folder)])
        best = min(fits, key=lambda fit: (-len(fit.path), fit.spelling), default=None)
        return best and best.path.removesuffix(".mp4")

    by_stem: defaultdict[str, dict[Path, TrackHeader]] = defaultdict(dict)
    for path, readings in _named_files(folder):
        named = stem_of((f"{reading}.mp4" for reading in readings), path)
        # CSV and TSV track files don't record their video, so only the file name can match.
        is_unrelated = not named and path.parent == folder and path.suffix.lower() in TABLES
        if is_unrelated or not (header := track_header(path)):
            continue
        recorded = [*filter(None, (stem_of([name], path) for name in header.videos))]
        # Match a SLEAP export by its file name: its stored video path is wrong after a rename.
        is_named = named and (SLEAP_VIDEO.search(path.stem) or not recorded)
        for stem in filter(None, [named] if is_named else recorded):
            by_stem[stem][path] = header
    with_files = {*by_stem}
    for run in (folder, *folder.glob(ULTRALYTICS_RUNS)):
        labels = run / ULTRALYTICS_FOLDER
        for stem in (ultralytics_files(labels).keys() & stems) - with_files:
            by_stem[stem][labels] = TrackHeader()
    return by_stem


def _named_files(folder: Path) -> Iterator[tuple[Path, list[str]]]:
    """Yield candidate track files, each with the video stems that its name may refer to."""
    for path in sorted(folder.iterdir(), key=str):
        if path.name.startswith("session_") and path.is_dir():
            # idtracker.ai appends _1, _2, ... to the folders of a video's later sessions.
            name = path.name.removeprefix("session_")
            for pattern in _IDTRACKER_FILES:
                for file in (path / "trajectories").glob(pattern):
                    yield file, [name, re.sub(r"_\d+$", "", name)]
        elif path.suffix.lower() in (*TABLES, *STORES) and path.name[0] != "." and path.is_file():
            yield path, video_stems(path.stem)


def list_track_inputs(root: Path, recordings: Iterable[Path]) -> list[Path]:
    """Return the track files of the recordings below `root`, with their auxiliary files."""
    inputs = input_files(root, without=USUAL)
    tables = [file for file in inputs if is_track_file(file) or file.suffix == ".txt"]
    if not tables:
        return []  # Return early, since matching would be slow in a large dataset of clips.
    recordings = [*recordings]
    videos = {presumed_video(path.as_posix()) for path in filter(is_track_file, recordings)}
    paths = {path for files in candidate_files(recordings).values() for path in files}
    paths.update(file for file in tables if presumed_video(file.as_posix()) in videos)
    files = [file for path in paths for file in (path.iterdir() if path.is_dir() else [path])]
    beside = ("*meta*.pickle", "attributes*.json", TRACK_SETTINGS, FOLDER_BOXES)
    for folder in {path.parent for path in (*paths, *recordings)}:
        files += (file for pattern in beside for file in folder.glob(pattern))
    return files


def why_no_recordings(root: Path) -> str:
    """Explain that a folder has track files but no annotations; "" if it has no track files."""
    names = listed([path.relative_to(root).as_posix() for path in tracks_without_video(root)], 3)
    return names and (
        f"expected annotations of the track files in {root} ({names}), found none. Add "
        "annotations.csv with the columns video, start, end and label, or a 0/1 column for each "
        "behaviour to the tables. Name a separate table after its recording, as in day1_labels.csv"
    )


def without_track_files(paths: Iterable[Path]) -> list[Path]:
    """Drop files that can't hold events: Ultralytics labels, fixed boxes and track settings."""
    paths = [path for path in paths if path.name not in (FOLDER_BOXES, TRACK_SETTINGS)]
    folders = {path.parent for path in paths if path.parent.name == ULTRALYTICS_FOLDER}
    of_recordings = (files for folder in folders for files in ultralytics_files(folder).values())
    left_out = {path for files in of_recordings for path in files.values()}
    return [path for path in paths if path not in left_out]


def files_of(tracks: Path, video: Path) -> list[Path]:
    """Return the files that `read_tracks` reads positions from."""
    return sorted(ultralytics_files(tracks)[video.stem].values()) if tracks.is_dir() else [tracks]
