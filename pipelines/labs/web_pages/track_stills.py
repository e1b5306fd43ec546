"""Frames of tracked recordings with each animal's box, for the training report."""

from collections.abc import Sequence
from pathlib import Path

import numpy as np

from pipelines.features.reports.clips import encoded
from pipelines.io.errors import DatasetError, UnreadableVideoError
from pipelines.labs.tracks.aligned_tracks import AlignedTracks, read_aligned_tracks
from pipelines.labs.tracks.track_files import find_track_files
from pipelines.labs.web_pages.ethogram import clock
from pipelines.video.film_strip import encode_strip, still
from pipelines.video.tracker_names import is_track_file

NUM_STILLS = 4
WIDTH_PX = 400


def track_stills(
    root: Path, paths: Sequence[str], landmarks: Sequence[str] = ()
) -> list[dict[str, object]]:
    """Return each recording's frames with boxes, and warnings; [] if any lacks video or tracks."""
    files = find_track_files(root / path for path in paths if not is_track_file(path))
    recordings: list[dict[str, object]] = []
    for path in paths if len(files) == len(paths) else ():
        video = root / path
        try:
            tracks = read_aligned_tracks(files[video], video, landmarks=landmarks)
            content = {"remarks": tracks.remarks, "stills": _stills(video, tracks)}
        except (DatasetError, UnreadableVideoError) as error:
            content = {"remarks": [str(error)], "stills": []}
        recordings.append({"name": path, "file": files[video].name, **content})
    return recordings


def _stills(video: Path, tracks: AlignedTracks) -> list[dict[str, object]]:
    """Sample stills evenly over the time in which any animal is tracked."""
    frames = np.arange(tracks.times.num_frames)
    if not tracks.is_fixed:
        frames = np.flatnonzero(~np.isnan(tracks.boxes[..., 0]).all(axis=0))
    shown = frames[((np.arange(NUM_STILLS) + 0.5) * len(frames) / NUM_STILLS).astype(int)]
    stills: list[dict[str, object]] = []
    for seconds in map(tracks.times.seconds, shown.tolist()):
        pixels = still(video, WIDTH_PX, max(0.0, seconds - 0.25 / tracks.times.fps))
        if pixels is None:
            continue
        height = max(1, round(WIDTH_PX * pixels.shape[0] / pixels.shape[1]))
        percents = 100 * tracks.at([seconds])[:, 0] / np.tile(tracks.frame_size, 2)
        boxes = [
            {"name": name, "hue": round(50 + 137.5 * index) % 360, "sides": sides.round(1).tolist()}
            for index, (name, sides) in enumerate(zip(tracks.subjects, percents, strict=True))
            if not np.isnan(sides).any()
        ]
        image = encoded(encode_strip([pixels], (height, WIDTH_PX)))
        stills.append({"image": image, "time": clock(seconds), "boxes": boxes})
    return stills
