"""Tiny greyscale frames, by which `shared_footage` proposes matches, and their cache."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cache, partial
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from pipelines.io.arrays import Arrays, GrayArray
from pipelines.io.errors import PipelineError, UnreadableVideoError
from pipelines.io.features_store import CACHES, VideoFeatures, cached_arrays
from pipelines.io.provenance import results_version
from pipelines.video.bars import BAR_EDGE_PX, FRAME_SIZE, content_region
from pipelines.video.decoding import VideoReader, grey, resized
from pipelines.video.frame_store import FrameStore
from pipelines.video.picture import Region
from pipelines.video.probed_files import ProbedFile
from pipelines.video.segment_reader import SegmentReader, open_probed
from pipelines.video.segments import frames_of

SIDE_PX, READ_PX = 16, 48
CROPPED_PX = 240  # A crop is rounded to whole pixels, so it needs a larger frame.
# Clips are sampled densely, so that each frame of a sparsely sampled video has a counterpart.
CLIP_FPS, SEARCHED_FPS = 30.0, 6.0
# Thumbnails are made from a video's stored frames only if those have this minimum rate and count,
# and end at most `MAX_MISSING_SECONDS` early. Otherwise the video file is decoded.
MIN_STORED_FPS, MIN_STORED_FRAMES, MAX_MISSING_SECONDS = 4.0, 5, 0.5
WHOLE_FRAME = np.array([[0.0, 1.0], [0.0, 1.0]])

Floats = NDArray[np.floating]


class Thumbnails(NamedTuple):
    seconds: Floats  # Frame times (T,), ascending from 0.
    pixels: Floats  # (T, SIDE_PX ** 2), from 0 to 255; the aspect ratio is ignored.
    duration: float  # Seconds until the last frame ends.
    mean_frame: Floats | None = None  # (READ_PX, READ_PX); the rules don't store it.

    @classmethod
    def of_features(cls, rows: VideoFeatures, fps: float) -> Thumbnails:
        return cls(rows.first_frame / fps, rows.features, (int(rows.last_frame[-1]) + 1) / fps)

    def thinned(self, fps: float) -> Thumbnails:
        num_frames = max(fps * self.duration, 2 * MIN_STORED_FRAMES)
        step = max(1, round(len(self.seconds) / num_frames))
        return self._replace(seconds=self.seconds[::step], pixels=self.pixels[::step])

    def as_features(self, video: ProbedFile) -> VideoFeatures:
        """Convert to feature rows, with times expressed as frame numbers at the nominal rate."""
        bounds = np.rint(np.append(self.seconds, self.duration) * video.fps).astype(np.int64)
        return VideoFeatures(video.video_id, bounds[:-1], bounds[1:] - 1, self.pixels)


def decode_thumbnails(
    root: Path, video: ProbedFile, fps: float, region: Region | None = None
) -> Thumbnails:
    """Decode a video at about `fps`; raise an UnreadableVideoError if it is damaged."""
    fps = max(fps, 2 * MIN_STORED_FRAMES * video.fps / max(1, video.num_frames))
    side_px = READ_PX if region is None else CROPPED_PX
    with open_probed(root, video, (side_px, side_px), fps, region=region) as reader:
        return read_thumbnails(reader)


def cached_thumbnails(
    root: Path, video: ProbedFile, fps: float, is_cached: bool = True, region: Region | None = None
) -> Thumbnails | None:
    """Return `decode_thumbnails`, cached by content in scratch/; None if the video is damaged."""
    frames, suffix = frames_of(video.video_id), "" if region is None else "-cropped"
    name = f"{video.checksum}-{frames.start}-{frames.stop}-{video.fps:g}-{fps:g}{suffix}"
    with suppress(UnreadableVideoError):
        decode = partial(decode_thumbnails, root, video, fps, region)
        arrays = _cached(name, lambda: decode()._asdict(), is_cached)
        return Thumbnails._make(np.asarray(arrays[field])[()] for field in Thumbnails._fields)
    return None


def cached_region(root: Path, video: ProbedFile, is_cached: bool = True) -> Region | None:
    """Return the `content_region` of a video's file; None if it has no bars."""

    def detect() -> Arrays:
        region = content_region(root / video.path) if video.num_frames > 1 else None
        widths = abs(WHOLE_FRAME - (WHOLE_FRAME if region is None else region))
        # A bar beside a dark part of the picture goes unnoticed, but bars come in pairs.
        widths = np.where(widths, widths, widths[:, ::-1])
        # Without the safety margin, the region is that of a copy without bars.
        widths = (widths - BAR_EDGE_PX / 2 / np.array(FRAME_SIZE)[:, None]).clip(0)
        return {"region": abs(WHOLE_FRAME - widths)}

    region = np.asarray(_cached(f"{video.checksum}-region", detect, is_cached)["region"], float)
    return None if np.array_equal(region, WHOLE_FRAME) else region


def _cached(name: str, compute: Callable[[], Arrays], is_cached: bool) -> Arrays:
    folder, compute = (
        CACHES["extract_thumbnails"] / results_version("extract_thumbnails"),
        cache(compute),
    )
    with suppress(OSError, PipelineError):  # Planning also works in a read-only folder.
        return cached_arrays(folder / f"{name}.npz", compute) if is_cached else compute()
    return compute()


def read_thumbnails(reader: VideoReader | SegmentReader) -> Thumbnails:
    seconds, pixels, total = [], [], np.zeros((READ_PX, READ_PX))
    for frame in reader.timed():
        total += (luma := resized(grey(frame.pixels), READ_PX, READ_PX))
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
