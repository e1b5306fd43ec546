"""A video as a film strip: frames side by side in one small picture, which a page can play."""

import io
import math
from collections.abc import Generator, Sequence
from contextlib import suppress
from itertools import takewhile
from pathlib import Path

import numpy as np
from PIL import Image

from pipelines.io.errors import UnreadableVideoError
from pipelines.video.decoding import FrameArray, TimedFrame, VideoReader, resized

NUM_FRAMES = 12
# Of longer videos the beginning is shown.
MAX_SECONDS = 8.0
READ_FPS = 12.5
QUALITY = 60
# Of WebP: with 3 a strip takes twice the time and 7 % less space.
EFFORT = 2


def film_strip(
    path: Path, size: tuple[int, int], start: float = 0.0, end: float = math.inf
) -> bytes:
    """A WebP picture of `NUM_FRAMES` frames of a video; empty where none can be read.

    Frames of other shapes than `size`, height and width, get black borders. Of a recording the part
    between two times in seconds is shown.
    """
    frames = first_frames(path, min(size), start, end)
    if not frames:
        return b""
    return encode_strip([frames[place] for place in spread(len(frames))], size)


def first_frames(
    path: Path, short_side_px: int, start: float = 0.0, end: float = math.inf
) -> list[FrameArray]:
    """Frames of a video for `MAX_SECONDS`, as far as they can be read."""
    end = min(end, start + MAX_SECONDS)
    frames = frames_from(path, short_side_px, start, READ_FPS)
    early = takewhile(lambda frame: frame.seconds < end, frames)
    return [frame.pixels for frame in early if frame.seconds >= start]


def frames_from(
    path: Path, short_side_px: int, start: float, fps: float | None = None
) -> Generator[TimedFrame]:
    """Frames from a little before a time on; where the file is damaged, those before."""
    with suppress(UnreadableVideoError), VideoReader(path, short_side_px, fps) as reader:
        if start:
            reader.skip_to(start)
        yield from reader.timed()


def spread(num_frames: int) -> list[int]:
    """Which of so many frames a strip shows."""
    return [round(place) for place in np.linspace(0, num_frames - 1, NUM_FRAMES)]


def still(path: Path, short_side_px: int, seconds: float) -> FrameArray | None:
    """The frame of a recording at a time; None where none can be read."""
    pixels = None
    for frame in frames_from(path, short_side_px, seconds):
        pixels = frame.pixels
        if frame.seconds >= seconds:
            break
    return pixels


def encode_strip(frames: Sequence[FrameArray], size: tuple[int, int]) -> bytes:
    """Frames side by side as a WebP picture, each fitted into `size`."""
    buffer = io.BytesIO()
    strip = np.concatenate([boxed(frame, size) for frame in frames], axis=1)
    Image.fromarray(strip).save(buffer, "WEBP", quality=QUALITY, method=EFFORT)
    return buffer.getvalue()


def boxed(frame: FrameArray, size: tuple[int, int]) -> FrameArray:
    """A frame resized to lie inside a height and width, in its own shape, on black."""
    scale = min(size[0] / frame.shape[0], size[1] / frame.shape[1])
    height, width = (max(1, round(side * scale)) for side in frame.shape[:2])
    top, left = (size[0] - height) // 2, (size[1] - width) // 2
    box = np.zeros((*size, 3), np.uint8)
    box[top : top + height, left : left + width] = resized(frame, height, width)
    return box
