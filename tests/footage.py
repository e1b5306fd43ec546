"""Footage of one fixed camera, and the records of its files."""

from dataclasses import replace

import cv2
import numpy as np

from pipelines.video.datasets.manifest import ProbedVideo
from pipelines.video.probe_videos import probe_file
from pipelines.video.segments import frames_of, segment_ids
from tests.films import write_film

FPS = 20


def footage(seed, seconds, scene=0, speed=1):
    """Return the frames of a disc that wanders about; `seed` decides its path."""
    colours = np.random.default_rng(scene).integers(0, 150, (6, 8, 3), "u1")
    background = cv2.resize(colours, (96, 72))
    waypoints = np.random.default_rng(seed).uniform([20, 10], [76, 62], (int(3 * seconds) + 2, 2))
    times = 3 * speed * np.arange(round(seconds * FPS)) / FPS
    path = np.stack([np.interp(times, range(len(waypoints)), axis) for axis in waypoints.T], 1)
    return [cv2.circle(background.copy(), xy.astype(int), 9, (255, 255, 255), -1) for xy in path]


def write(path, frames, fps=FPS):
    path.parent.mkdir(parents=True, exist_ok=True)
    return write_film(path, frames, fps=fps)


def converted(frames, fps, size=(64, 48)):
    """Return the same footage at another frame rate and size."""
    indices = np.arange(0, len(frames) - 0.5, FPS / fps).round().astype(int)
    return [cv2.resize(frames[index], size, interpolation=cv2.INTER_AREA) for index in indices]


def probed(path, role="unlabelled", group=None):
    facts = vars(probe_file(path, 2)) | {"video_id": str(path.with_suffix("")), "path": str(path)}
    return ProbedVideo(label=None, group=group, roles={"s": role}, **facts)


def segments(video, seconds):
    ids = segment_ids(video.video_id, video.num_frames, video.fps, seconds)
    lengths = {key: len(frames_of(key, video.num_frames)) for key in ids}
    return [
        replace(video, video_id=key, num_frames=length, duration_seconds=length / video.fps)
        for key, length in lengths.items()
    ]
