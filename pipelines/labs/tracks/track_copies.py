"""Decide whether two track files are of one recording, by their names, metadata and positions."""

from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import cache, lru_cache
from pathlib import Path
from typing import NamedTuple

import numpy as np

from pipelines.io.arrays import FloatArray
from pipelines.io.errors import DatasetError
from pipelines.io.file_identity import file_key
from pipelines.labs.tracks.keypoints import allowing_all_nan
from pipelines.labs.tracks.track_reading import read_tracks
from pipelines.labs.tracks.tracks import TrackHeader
from pipelines.video import simba_project
from pipelines.video.tracker_names import are_other_exports, presumed_video, tracker_run

# Files are compared at every `STRIDE`-th of their first rows, or of all if these show no animal.
NUM_ROWS, STRIDE = 3000, 5
# Tolerances for the median distance between two trajectories, relative to their spread. The loose
# one applies to standardised coordinates, so it allows for crops and other units.
STRICT, LOOSE = 0.05, 0.25


class _Trajectory(NamedTuple):
    centres: FloatArray  # (frames, 2), the mean of all animals
    body_length: float
    is_3d: bool


def are_copies(first: Path, second: Path, headers: Mapping[Path, TrackHeader]) -> bool | None:
    """Return whether two files with related names are of one recording; None if that is unclear."""
    video, other_video = (presumed_video(path.as_posix()) for path in (first, second))
    project = simba_project.project_of(first)
    if project and project == simba_project.project_of(second):
        return first.stem == second.stem or (
            first.parent != second.parent and Path(video).name == Path(other_video).name
        )
    if video != other_video or are_of_other_videos(first, second, headers):
        return _distances(first, second)[0] < STRICT
    runs = tracker_run(first.stem), tracker_run(second.stem)
    if runs[0] and runs[0] == runs[1]:
        return True
    trajectories = _read_trajectory(first), _read_trajectory(second)
    if trajectories[0] is None or trajectories[1] is None:
        return True  # The unreadable one is reported, whether it is used or not.
    if trajectories[0].is_3d != trajectories[1].is_3d:
        return len(trajectories[0].centres) == len(trajectories[1].centres) or None
    # Two networks agree on an animal that stays in place only up to their noise.
    return move_alike(first, second) or (all(runs) and _distances(first, second)[2] < LOOSE) or None


def are_of_other_videos(first: Path, second: Path, headers: Mapping[Path, TrackHeader]) -> bool:
    """Return whether the tracker has recorded different videos for two files."""
    videos = [{*headers[path].videos} - {"", "."} for path in (first, second)]
    are_disjoint = all(videos) and videos[0].isdisjoint(videos[1])
    return are_disjoint or are_other_exports(first.name, second.name)


def move_alike(first: Path, second: Path) -> bool:
    return _distances(first, second)[1] < LOOSE


def make_prefilter() -> Callable[[Path, Path], bool]:
    """Return a function that cheaply rules out two track files as copies of one recording.

    A study may have hundreds of files named tracks.csv, and `are_copies` is too slow for all pairs.
    Two files may be copies if their animals have nearly the same x in at least half of the frames.
    """

    @cache
    def read_x(file: Path) -> tuple[FloatArray, float]:
        """Return the x of the file's trajectory, and the distance that counts as the same."""
        if not (trajectory := _read_trajectory(file)):
            return np.zeros(1, np.float32), 0.0
        extent = float(np.nanmax(trajectory.centres) - np.nanmin(trajectory.centres))
        return trajectory.centres[:, 0], STRICT * extent

    def may_be_copies(first: Path, second: Path) -> bool:
        (first_x, tolerance), (second_x, _) = read_x(first), read_x(second)
        num_frames = min(len(first_x), len(second_x))
        distances = np.abs(first_x[:num_frames] - second_x[:num_frames])
        # A frame without an animal has NaN, and so is neither near nor far.
        return bool(
            np.count_nonzero(distances <= tolerance) >= np.count_nonzero(distances > tolerance)
        )

    return may_be_copies


def _distances(first: Path, second: Path) -> tuple[float, float, float]:
    """Return the median distance of trajectories: relative, standardised, in body lengths."""
    one, other = _read_trajectory(first), _read_trajectory(second)
    if one is None or other is None:
        return np.inf, np.inf, np.inf
    length = min(len(one.centres), len(other.centres))
    pair = np.stack([one.centres[:length], other.centres[:length]])
    pair = pair[:, np.isfinite(pair).all(axis=(0, 2))]
    with allowing_all_nan():
        centred = pair - np.median(pair, axis=1, keepdims=True)
        spreads = np.median(np.linalg.norm(centred, axis=2), axis=1)
        raw, standardised = (
            np.median(np.linalg.norm(trajectories[0] - trajectories[1], axis=1))
            for trajectories in (pair, centred / spreads[:, None, None])
        )
        return raw / spreads.min(), standardised if raw else 0.0, raw / one.body_length


def _read_trajectory(file: Path) -> _Trajectory | None:
    return _read_cached(file.absolute(), file_key(file))


@lru_cache(maxsize=4096)
def _read_cached(file: Path, _state: object) -> _Trajectory | None:
    with suppress(DatasetError), allowing_all_nan():
        for max_rows in (NUM_ROWS, None):
            tracks = read_tracks(file, file, max_rows)
            corners = tracks.boxes[:, ::STRIDE].reshape(len(tracks.subjects), -1, 2, 2)[
                :, : max_rows and max_rows // STRIDE
            ]
            if np.isfinite(corners).any():
                body_length = float(np.nanmedian(np.ptp(corners, axis=2).max(axis=2)))
                is_3d = tracks.skeleton.num_axes == 3
                return _Trajectory(np.nanmean(corners, axis=(0, 2)), body_length, is_3d)
    return None
