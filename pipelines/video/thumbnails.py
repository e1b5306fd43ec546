"""Tiny greyscale frames, by which `shared_footage` proposes matches, and their cache."""

from collections.abc import Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from pipelines.io.arrays import GrayArray
from pipelines.io.errors import PipelineError, UnreadableVideoError
from pipelines.io.features_store import CACHES, VideoFeatures, cached_arrays
from pipelines.io.provenance import results_version
from pipelines.video.decoding import VideoReader, grey
from pipelines.video.frame_store import FrameStore
from pipelines.video.probed_files import ProbedFile
from pipelines.video.segment_reader import SegmentReader, open_probed
from pipelines.video.segments import frames_of

SIDE_PX, READ_PX = 16, 48
# Clips are sampled densely, so that each frame of a sparsely sampled video has a counterpart.
CLIP_FPS, SEARCHED_FPS = 30.0, 6.0
# Thumbnails are made from a video's stored frames only if those have this minimum rate and count,
# and end at most `MAX_MISSING_SECONDS` early. Otherwise the video file is decoded.
MIN_STORED_FPS, MIN_STORED_FRAMES, MAX_MISSING_SECONDS = 4.0, 5, 0.5

Floats = NDArray[np.floating]


class Thumbnails(NamedTuple):
    seconds: Floats  # Frame times (T,), ascending from 0.
    pixels: Floats  # (T, SIDE_PX ** 2), from 0 to 255; the aspect ratio is ignored.
    duration: float  # Seconds until the last frame ends.
    mean_frame: Floats | None = None  # (READ_PX, READ_PX); the rules don't store it.

    @classmethod
    def of_features(cls, rows: VideoFeatures, fps: float) -> Thumbnails:
        return cls(rows.first_frame / fps, rows.features, (int(rows.last_frame[-1]) + 1) / fps)

    def as_features(self, video: ProbedFile) -> VideoFeatures:
        """Convert to feature rows, with times expressed as frame numbers at the nominal rate."""
        bounds = np.rint(np.append(self.seconds, self.duration) * video.fps).astype(np.int64)
        return VideoFeatures(video.video_id, bounds[:-1], bounds[1:] - 1, self.pixels)


def decode_thumbnails(root: Path, video: ProbedFile, fps: float) -> Thumbnails:
    """Decode a video at about `fps`; raise an UnreadableVideoError if it is damaged."""
    fps = max(fps, 2 * MIN_STORED_FRAMES * video.fps / max(1, video.num_frames))
    with open_probed(root, video, (READ_PX, READ_PX), fps) as reader:
        return read_thumbnails(reader)


def cached_thumbnails(
    root: Path, video: ProbedFile, fps: float, is_cached: bool = True
) -> Thumbnails | None:
    """Return `decode_thumbnails`, cached by content in scratch/; None if the video is damaged."""
    folder = CACHES["extract_thumbnails"] / results_version("extract_thumbnails")
    frames = frames_of(video.video_id)
    name = f"{video.checksum}-{frames.start}-{frames.stop}-{video.fps:g}-{fps:g}.npz"
    decode = cache(lambda: decode_thumbnails(root, video, fps)._asdict())
    with suppress(UnreadableVideoError):
        with suppress(OSError, PipelineError):  # Planning also works in a read-only folder.
            arrays = cached_arrays(folder / name, decode) if is_cached else decode()
            return Thumbnails._make(np.asarray(arrays[field])[()] for field in Thumbnails._fields)
        return Thumbnails(**decode())
    return None


def read_thumbnails(reader: VideoReader | SegmentReader) -> Thumbnails:
    seconds, pixels, total = [], [], np.zeros((READ_PX, READ_PX))
    for frame in reader.timed():
        total += (luma := grey(frame.pixels))
        seconds.append(frame.seconds)
        pixels.append(_shrunk(luma))
    mean_frame = (total / len(seconds)).astype(np.float16)
    return Thumbnails(np.array(seconds), np.array(pixels), seconds[-1] + 1 / reader.fps, mean_frame)


def stored_thumbnails(store: FrameStore, video: ProbedFile) -> Thumbnails | None:
    """Make thumbnails at about `SEARCHED_FPS` from a video's stored frames; None if too few."""
    if store.num_frames.get(video.video_id, 0) < MIN_STORED_FRAMES:
        return None
    fps, seconds = store.fps[video.video_id], store.times(video.video_id)
    duration = float(seconds[-1]) + 1 / fps
    if (
        fps < min(MIN_STORED_FPS, video.fps)
        or duration < video.duration_seconds - MAX_MISSING_SECONDS
    ):
        return None
    step = max(1, min(round(fps / SEARCHED_FPS), len(seconds) // MIN_STORED_FRAMES))
    indices = np.arange(0, len(seconds), step)
    pixels = np.array([*map(_shrunk, store.greys(video.video_id, indices, READ_PX))])
    return Thumbnails(seconds[indices], pixels, duration)


def joined(segments: Sequence[Thumbnails]) -> tuple[Thumbnails, Floats]:
    """Concatenate N consecutive segments; also return the N + 1 seconds that bound them."""
    bounds = np.cumsum([0.0, *(segment.duration for segment in segments)])
    seconds = [segment.seconds + start for segment, start in zip(segments, bounds, strict=False)]
    pixels = np.vstack([segment.pixels for segment in segments])
    mean_frame = segments[0].mean_frame if len(segments) == 1 else None
    return Thumbnails(np.concatenate(seconds), pixels, bounds[-1], mean_frame), bounds


def mirrored(pixels: Floats) -> Floats:
    return pixels.reshape(-1, SIDE_PX)[:, ::-1].reshape(pixels.shape)


def _shrunk(frame: GrayArray) -> Floats:
    small = cv2.resize(frame.astype(np.float32), (SIDE_PX, SIDE_PX), interpolation=cv2.INTER_AREA)
    return small.ravel().astype(np.float16)
