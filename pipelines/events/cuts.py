"""The parts of a recording's picture that are looked at: one that follows each tracked animal.

A animals, F frames.
"""

import logging
import warnings
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Literal, NamedTuple, TypeVar

import numpy as np

from pipelines.annotations.track_files import find_track_files, read_tracks
from pipelines.annotations.tracks import Tracks, boxes_around
from pipelines.io.arrays import FloatArray, IntArray
from pipelines.io.errors import DatasetError, listed
from pipelines.video.container import video_seconds
from pipelines.video.decoding import VideoReader

log = logging.getLogger(__name__)

# What a model looks at: the whole picture, a cut around each animal, or one around all of them.
Cutting = Literal["whole", "each", "together"]
Picture = TypeVar("Picture", bound=np.ndarray)

# The height of a cut in lengths of a body, and its least height in px.
BODY_LENGTHS, LEAST_PX = 3.0, 24
# Of single points nobody knows the body; it counts as this share of the picture's height.
USUAL_BODY = 0.08
# An animal that the tracker loses for no longer is taken to have moved in a straight line.
MAX_GAP_SECONDS = 1.0
# The user is warned of animals that are lost for more of the time.
MOST_LOST = 0.2
# Tracks may have this share of frames more than their video seems to have.
MOST_SURPLUS = 0.05


class Box(NamedTuple):
    """A part of a picture, in px."""

    left: int
    top: int
    width: int
    height: int

    def of(self, picture: Picture) -> Picture:
        return picture[self.top : self.top + self.height, self.left : self.left + self.width]  # type: ignore[return-value]


class Cut(NamedTuple):
    """A part of the picture that has one size and may move."""

    subject: str
    # Left and top in each frame, (F, 2), not a number where the animal is lost; (2,) if fixed.
    corners: FloatArray
    size: tuple[int, int]  # width and height in px
    fps: float  # of these frames

    def box(self, frame: int) -> Box | None:
        if self.corners.ndim == 2 and frame >= len(self.corners):
            return None
        left, top = (self.corners[frame] if self.corners.ndim == 2 else self.corners).tolist()
        return None if np.isnan(left + top) else Box(round(left), round(top), *self.size)

    def covering(self, start: float, end: float) -> Box | None:
        """The box around all of its places between two times; None if it has none."""
        frames = slice(max(0, round(start * self.fps)), max(0, round(end * self.fps)) + 1)
        corners = self.corners[frames] if self.corners.ndim == 2 else self.corners[None]
        corners = corners[~np.isnan(corners).any(axis=1)]
        if not len(corners):
            return None
        first, last = corners.min(axis=0).round(), corners.max(axis=0).round()
        return Box(*map(int, (*first, *(last - first + self.size))))


def by_subject(cuts: Sequence[Cut]) -> Mapping[str, Cut | None]:
    """What the summaries of a recording are of: the cuts, or else the whole picture."""
    return {cut.subject: cut for cut in cuts} if cuts else {"": None}


def required_tracks(videos: Sequence[Path], cutting: Cutting) -> dict[Path, Path]:
    """The file of tracks of each recording, if a model needs them; a DatasetError if one lacks."""
    if cutting == "whole":
        return {}
    tracks = find_track_files(videos)
    if untracked := [video for video in videos if video not in tracks]:
        raise DatasetError(
            "the model has learned from tracked animals: expected their tracks beside each "
            f"recording, called like it, such as {untracked[0].stem}_boxes.csv; found none for "
            f"{listed([*map(str, untracked)], 3)}"
        )
    for video in videos:
        read_tracks(tracks[video], video, max_rows=1)
    return tracks


def tracks_in_px(tracks_path: Path, video: Path) -> tuple[Tracks, IntArray, float]:
    """A recording's tracks without short gaps, its width and height, and its frame rate."""
    tracks = read_tracks(tracks_path, video)
    with VideoReader(video, (2, 2), min_frames=1) as reader:
        next(iter(reader))
        picture, fps = np.array(reader.stored_size()[::-1]), reader.recorded_fps
    _check_length(tracks.boxes.shape[1], fps, tracks_path, video)
    boxes = tracks.boxes * np.tile(picture, 2).astype("f4") if tracks.is_relative else tracks.boxes
    boxes = np.where(np.isfinite(boxes).all(axis=2, keepdims=True), boxes, np.float32("nan"))
    _check_in_picture(boxes, picture, tracks_path, video)
    if not tracks.is_fixed:
        boxes = np.stack([_without_gaps(track, round(MAX_GAP_SECONDS * fps)) for track in boxes])
    return tracks._replace(boxes=boxes, is_relative=False), picture, fps


def read_cuts(
    tracks_path: Path, video: Path, cutting: Cutting, subjects: Sequence[str] | None = None
) -> list[Cut]:
    """The cuts of a recording: one for each of the `subjects`, or of all, or one around all."""
    tracks, picture, fps = tracks_in_px(tracks_path, video)
    boxes = tracks.boxes
    names, body = tracks.subjects, _usual_side(boxes) or USUAL_BODY * picture[1]
    height = BODY_LENGTHS * body
    if cutting == "together" and len(names) == 1:
        names = ("",)
    elif cutting == "together":
        corners = boxes.swapaxes(0, 1).reshape(boxes.shape[1], -1, 2)
        names, boxes = ("",), boxes_around(corners)[None]
        height = max(height, _usual_side(boxes) + body)
    cuts = []
    for name, track in zip(names, boxes, strict=True):
        if subjects is not None and name not in subjects:
            continue
        if tracks.is_fixed:
            first, last = track[0].reshape(2, 2).round().clip([0, 0], [picture - 2, picture])
            width, height = np.maximum(last - first, 2).astype(int).tolist()
            cuts.append(Cut(name, first, (width, height), fps))
            continue
        size = np.minimum(np.round(max(height, LEAST_PX) * np.array([4 / 3, 1])), picture)
        # At the edge the cut stays inside the picture.
        corners = ((track[:, :2] + track[:, 2:] - size) / 2).clip(0, picture - size)
        cuts.append(Cut(name, corners.astype(np.float32), (int(size[0]), int(size[1])), fps))
    return cuts


def warn_of_lost(video: Path, seconds: float, cuts: Sequence[Cut]) -> None:
    """Say which animals the tracks lack for much of a recording; no events are found then."""
    for cut in cuts:
        num_seen = np.count_nonzero(~np.isnan(cut.corners[..., 0]))
        lost = 1 - num_seen / max(1, seconds * cut.fps) if cut.corners.ndim == 2 else 0
        if lost > MOST_LOST:
            log.warning(
                f"{video}: the tracks lack {cut.subject or 'the animal'} for {100 * lost:.0f} % of "
                "the time, in which it has no events"
            )


def _check_length(num_tracked: int, fps: float, path: Path, video: Path) -> None:
    """Refuse the tracks of a copy with more frames; they would lag behind the animals."""
    num_frames = round(video_seconds(video) * fps)
    # The frame rate and the length that a file states are not exact.
    if 0 < num_frames < (num_tracked - fps) / (1 + MOST_SURPLUS):
        raise DatasetError(
            f"{path}: expected tracks of the {num_frames} frames of {video.name}, found "
            f"{num_tracked}. Track this very file, not a copy with another frame rate or length"
        )


def _check_in_picture(boxes: FloatArray, picture: IntArray, path: Path, video: Path) -> None:
    centres = ((boxes[..., :2] + boxes[..., 2:]) / 2)[~np.isnan(boxes[..., 0])]
    if not len(centres):
        raise DatasetError(f"{path}: expected the places of animals, found none in any frame")
    is_outside = ((centres < -0.05 * picture) | (centres > 1.05 * picture)).any(axis=1)
    if is_outside.mean() > 0.1 or centres.max() <= 1:
        right, down = centres.max(axis=0)
        raise DatasetError(
            f"{path}: expected places in the {picture[0]} x {picture[1]} px of {video.name}, found "
            f"them up to {right:g}, {down:g}. Track this very file, and keep the places in px"
        )


def _usual_side(boxes: FloatArray) -> float:
    """The longer side that nine of ten boxes don't exceed."""
    with warnings.catch_warnings(action="ignore", category=RuntimeWarning):
        return float(np.nanquantile((boxes[..., 2:] - boxes[..., :2]).max(axis=-1), 0.9))


def _without_gaps(track: FloatArray, max_frames: int) -> FloatArray:
    """A track (F, 4) in which short gaps are filled."""
    is_lost = np.isnan(track[:, 0])
    seen, lost = np.flatnonzero(~is_lost), np.flatnonzero(is_lost)
    if not len(seen):
        return track
    borders = np.concatenate([[-1], seen, [len(track)]])
    short = lost[np.diff(borders)[np.searchsorted(seen, lost)] <= max_frames + 1]
    filled = track.copy()
    filled[short] = np.stack([np.interp(short, seen, side) for side in track[seen].T], axis=1)
    return filled
