"""What the editor shows of a recording: its frames with the animals' names, or their keypoints.

Shapes: T times, A animals, P keypoints, D axes.
"""

import logging
from pathlib import Path

import numpy as np
from scipy.sparse.csgraph import minimum_spanning_tree

from pipelines.io.errors import DatasetError
from pipelines.labs.labelling.sprite_sheets import LAYOUTS, SpriteSheets, sheet_times
from pipelines.labs.tracks.aligned_tracks import AlignedTracks, read_aligned_tracks
from pipelines.labs.tracks.keypoint_survey import median_distances, survey_keypoints
from pipelines.labs.tracks.keypoints import NO_KEYPOINTS, Poses, allowing_all_nan
from pipelines.labs.tracks.recording_times import read_timeline, recording_times
from pipelines.labs.tracks.track_files import find_track_files
from pipelines.video.tracker_names import is_track_file

log = logging.getLogger(__name__)


class Playback:
    def __init__(self, path: Path) -> None:
        timeline = read_timeline(path)
        self.seconds, self._times = timeline.seconds, recording_times(path)
        self._gaps = [*timeline.gaps]
        if timeline.missing_seconds:
            self._gaps.append((self.seconds, self.seconds + timeline.missing_seconds))
        self.sheets = (
            []
            if is_track_file(path)
            else [SpriteSheets(path, self._times, layout) for layout in LAYOUTS]
        )
        self._tracks = None
        try:
            self._tracks = _read_tracks(path)
        except DatasetError as error:
            if not self.sheets:
                raise
            log.warning("Tracks are not used: %s", error)

    def describe(self) -> dict[str, object]:
        tracks, (starts, fps) = self._tracks, self._times
        is_constant = np.array_equal(starts, np.arange(len(starts)) / fps)
        return {
            "seconds": self.seconds,
            "fps": fps,
            "frameStarts": None if is_constant else starts.round(9).tolist(),
            "gaps": [{"start": start, "end": end} for start, end in self._gaps],
            "animals": tracks.subjects if tracks else (),
            "skeleton": _describe_skeleton(tracks.poses) if tracks and tracks.poses else None,
        }

    def locate_animals(self, layout: int, doublings: int, number: int) -> list[object]:
        """Return each animal's position in the frames of a sprite sheet.

        Without a video, the positions are keypoints, (times, animals, keypoints, axes). With a
        video, they are the top centres of the boxes, (times, animals, 2), as fractions of the frame
        size.
        """
        if not self._tracks:
            return []
        times = sheet_times(self._times, LAYOUTS[layout], doublings, number)
        if poses := self._tracks.poses:
            positions = poses.points[:, (np.searchsorted(poses.times, times) - 1).clip(0)].astype(
                float
            )
        else:
            boxes = self._tracks.at(times.tolist()).astype(float)
            positions = np.stack([boxes[..., ::2].mean(axis=2), boxes[..., 1]], axis=2)
            positions /= self._tracks.frame_size
        return positions.swapaxes(0, 1).round(5).tolist()


def _read_tracks(recording: Path) -> AlignedTracks | None:
    if not (path := find_track_files([recording]).get(recording)):
        return None
    survey, keypoints = survey_keypoints(path, recording), NO_KEYPOINTS
    landmarks = [name for name, is_static in survey.static_keypoints().items() if is_static]
    if is_track_file(recording):
        skeleton = survey.header.skeleton
        keypoints = skeleton._replace(
            names=tuple(name for name in skeleton.names if name not in landmarks)
        )
    tracks = read_aligned_tracks(path, recording, keypoints, landmarks)
    for remark in tracks.remarks:
        log.warning("%s", remark)
    return tracks


def _describe_skeleton(poses: Poses) -> dict[str, object]:
    """Return the extent of the arena and of a body, and bones from a minimum spanning tree."""
    sample = poses.points[:, :: 1 + len(poses.times) // 5000]
    with allowing_all_nan():
        distances = np.nan_to_num(median_distances(sample))
        low, high = np.nanquantile(sample, [0.001, 0.999], axis=(0, 1, 2)).tolist()
    bones = np.transpose(minimum_spanning_tree(distances).nonzero()).tolist()
    return {"low": low, "high": high, "length": float(distances.max()), "bones": bones}
