"""Crops (regions of interest) that follow tracked animals through a recording.

Shapes: A animals, F frames.
"""

import logging
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np

from pipelines.io.arrays import BoolArray, FloatArray
from pipelines.io.errors import DatasetError
from pipelines.labs.tracks.aligned_tracks import body_length, read_aligned_tracks
from pipelines.labs.tracks.keypoints import NO_KEYPOINTS, Poses, Skeleton, boxes_around
from pipelines.labs.tracks.track_files import find_track_files
from pipelines.labs.tracks.track_reading import read_tracks
from pipelines.labs.tracks.tracks import CropMode
from pipelines.video.frame_times import FrameTimes

log = logging.getLogger(__name__)


# A crop's height in body lengths, and its minimum height in px.
BODY_LENGTHS, MIN_HEIGHT_PX = 3.0, 24


class Box(NamedTuple):
    """A rectangle in a frame, in px."""

    left: int
    top: int
    width: int
    height: int

    def of[Image: np.ndarray](self, image: Image) -> Image:
        return image[self.top : self.top + self.height, self.left : self.left + self.width]  # type: ignore[return-value]


class TrackCrop(NamedTuple):
    """A crop of fixed size whose position may change from frame to frame."""

    subject: str
    # Left and top in each frame, (F, 2), NaN where the animal is lost; (2,) for a static crop.
    corners: FloatArray
    size: tuple[int, int]  # width and height in px
    times: FrameTimes
    poses: Poses | None = None  # The keypoints of all animals, if requested.
    animal: int | None = None  # This crop's index in `poses`; None if it covers all animals.

    def box(self, frame: int) -> Box | None:
        if self.corners.ndim == 2 and frame >= len(self.corners):
            return None
        left, top = (self.corners[frame] if self.corners.ndim == 2 else self.corners).tolist()
        return None if np.isnan(left + top) else Box(round(left), round(top), *self.size)

    def has_pose(self, seconds: np.ndarray) -> BoolArray:
        """Return whether any keypoint is known at each time."""
        if self.poses is None:
            return np.zeros(len(seconds), bool)
        points, times, _ = self.poses
        rows = (np.searchsorted(times, seconds, side="right") - 1).clip(0)
        animals = slice(None) if self.animal is None else slice(self.animal, self.animal + 1)
        return np.asarray(
            np.isfinite(points[animals, rows]).any(axis=(0, 2, 3)) & (seconds <= times[-1])
        )

    def covering(self, start: float, end: float) -> Box | None:
        """Return the crop's bounding box over an interval; None if the animal is lost."""
        first, last = self.times.first_from([start, end]).tolist()
        frames = slice(first, last + 1)
        corners = self.corners[frames] if self.corners.ndim == 2 else self.corners[None]
        corners = corners[~np.isnan(corners).any(axis=1)]
        if not len(corners):
            return None
        first, last = corners.min(axis=0).round(), corners.max(axis=0).round()
        return Box(*map(int, (*first, *(last - first + self.size))))


def by_subject(crops: Sequence[TrackCrop]) -> Mapping[str, TrackCrop | None]:
    """Map each subject to its crop; without crops, return {"": None} for the whole frame."""
    return {crop.subject: crop for crop in crops} if crops else {"": None}


def required_tracks(
    videos: Sequence[Path], crop_mode: CropMode, keypoints: Skeleton = NO_KEYPOINTS
) -> tuple[dict[Path, Path], dict[Path, str]]:
    """Return the track file of each recording, and an error for each without a usable one.

    Both mappings are empty if the model uses whole frames.
    """
    if crop_mode == "whole":
        return {}, {}
    tracks, problems = find_track_files(videos), {}
    for video in videos:
        try:
            if video not in tracks:
                raise DatasetError(
                    "the model was trained on tracked animals: expected a track file beside the "
                    f"recording and named after it, such as {video.stem}_boxes.csv; found none"
                )
            read_tracks(tracks[video], video, max_rows=1, keypoints=keypoints)
        except DatasetError as error:
            problems[video] = str(error)
    return {video: tracks[video] for video in videos if video not in problems}, problems


def read_crops(
    tracks_path: Path,
    video: Path,
    crop_mode: CropMode,
    subjects: Sequence[str] | None = None,
    keypoints: Skeleton = NO_KEYPOINTS,
    landmarks: Collection[str] = (),
    drops_stray_points: bool = False,
    drops_stray_runs: bool = False,
) -> list[TrackCrop]:
    """Return one crop per animal (or only for `subjects`), or a single crop around all animals."""
    tracks = read_aligned_tracks(
        tracks_path, video, keypoints, landmarks, drops_stray_points, drops_stray_runs
    )
    for remark in tracks.remarks:
        log.warning("%s", remark)
    names, boxes, frame_size = tracks.subjects, tracks.boxes, tracks.frame_size
    body = body_length(boxes, frame_size)
    height = BODY_LENGTHS * body
    if crop_mode == "together" and len(names) == 1:
        names = ("",)
    elif crop_mode == "together":
        corners = boxes.swapaxes(0, 1).reshape(boxes.shape[1], -1, 2)
        names, boxes = ("",), boxes_around(corners)[None]
        height = max(height, body_length(boxes, frame_size) + body)
    crops = []
    for index, (name, track) in enumerate(zip(names, boxes, strict=True)):
        if subjects is not None and name not in subjects:
            continue
        animal = None if crop_mode == "together" else index
        if tracks.is_fixed:
            first, last = track[0].reshape(2, 2).round().clip([0, 0], [frame_size - 2, frame_size])
            width, height = np.maximum(last - first, 2).astype(int).tolist()
            crops.append(
                TrackCrop(name, first, (width, height), tracks.times, tracks.poses, animal)
            )
            continue
        size = np.minimum(np.round(max(height, MIN_HEIGHT_PX) * np.array([4 / 3, 1])), frame_size)
        # Keep the crop inside the frame.
        corners = ((track[:, :2] + track[:, 2:] - size) / 2).clip(0, frame_size - size)
        corners, size_px = corners.astype(np.float32), (int(size[0]), int(size[1]))
        crops.append(TrackCrop(name, corners, size_px, tracks.times, tracks.poses, animal))
    return crops
