"""Footage of one fixed camera, and the records of its files."""

from dataclasses import replace

import av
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


def trial(seed, length_px, action, stimulus="", noise=0.0, num_frames=30):
    """Return grey frames of 320 x 240 px, at 15 fps, of a small animal in a round arena.

    `action` is still, turn or walk. The `stimulus`, a screen or a lamp, lights up after 0.5 s.
    """
    random = np.random.default_rng(seed)
    arena = cv2.circle(np.full((240, 320), 70, "u1"), (160, 120), 105, 180, -1, cv2.LINE_AA)
    position, angle = np.array([160, 120]) + random.uniform(-50, 50, 2), random.uniform(0, 6.28)
    frames = []
    for number in range(num_frames):
        frame = arena.copy()
        if stimulus and number >= 8:
            frame[{"screen": np.s_[:, :40], "lamp": np.s_[60:80, 10:30]}[stimulus]] = 220
        position += (action == "walk") * 1.5 * np.array([np.cos(angle), np.sin(angle)])
        angle += (action == "turn") * 0.35
        body = tuple(position), (length_px, 0.4 * length_px), np.degrees(angle)
        if length_px:
            cv2.ellipse(frame, body, 40, -1, cv2.LINE_AA)
        if noise:
            frame = np.clip(frame + noise * random.standard_normal(frame.shape, "f4"), 0, 255)
        frames.append(frame.astype("u1"))
    return frames


def write_h264(path, frames, fps=15, crf=20, preset="ultrafast"):
    path.parent.mkdir(parents=True, exist_ok=True)
    with av.open(str(path), "w") as file:
        stream = file.add_stream("libx264", fps, options={"preset": preset, "crf": str(crf)})
        stream.cctx.height, stream.cctx.width, stream.cctx.pix_fmt = *frames[0].shape, "yuv420p"
        for frame in frames:
            file.mux(stream.encode(av.VideoFrame.from_ndarray(frame.copy(), format="gray")))
        file.mux(stream.encode())
    return path


# The size, frame rate and CRF of a trial's copy, and whether it is mirrored.
CONVERSIONS = {
    "encoded": ((320, 240), 15, 28, False),
    "halved": ((160, 120), 15, 23, False),
    "resampled": ((240, 180), 10, 26, False),
    "enlarged": ((480, 360), 25, 23, False),
    "mirrored": ((320, 240), 15, 23, True),
}


def write_copy(path, original, conversion):
    size, fps, crf, is_mirrored = CONVERSIONS[conversion]
    with av.open(str(original)) as file:
        frames = [frame.to_ndarray(format="gray") for frame in file.decode(video=0)]
    indices = np.arange(0, len(frames) - 0.01, 15 / fps).astype(int)
    frames = [cv2.resize(frames[index], size, interpolation=cv2.INTER_AREA) for index in indices]
    return write_h264(
        path, [frame[:, ::-1] if is_mirrored else frame for frame in frames], fps, crf
    )
