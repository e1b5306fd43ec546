"""The video network's inputs for each time step: motion maps and a tiny colour frame.

The motion maps are those of `pipelines.labs.student.network`, computed with OpenCV so that `motion
find` needs no PyTorch. Computing the maps takes less time than decoding the video.

Shapes: A crops, T time steps.
"""

from collections.abc import Callable, Iterator, Sequence
from itertools import count, islice
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np

from pipelines.features.descriptors.motion_volume import open_motion
from pipelines.features.descriptors.motion_windows import STEP_TOLERANCE, step_of
from pipelines.io.arrays import FloatArray, GrayArray
from pipelines.io.threads import in_chunks
from pipelines.labs.features import frame_pairs
from pipelines.labs.features.frame_pairs import GREY_SIZE, PAIR_SECONDS
from pipelines.labs.features.step_features import GRID, StepFeatures, frames_of_steps
from pipelines.labs.features.step_settings import StepSettings
from pipelines.labs.tracks.crops import Box, TrackCrop
from pipelines.video.decoding import DeferredFrame, FrameArray, VideoReader, resized
from pipelines.video.times import ROUNDING

MAP_SHAPE = (24, 32, 5)  # height, width and channels of a pair's motion map
HORIZONTAL_CHANNELS = slice(0, 4, 2)
NOISE_LEVELS = 4.0  # Gradients below this many grey levels (of 255) count as noise.
MAP_SIZE = MAP_SHAPE[:2]
INPUT_SHAPE, COLOURS = (*MAP_SIZE, MAP_SHAPE[2] + 3), slice(MAP_SHAPE[2], None)
# `maps` holds the signed square root of the motion maps times 127, and then RGB minus 128. The
# other fields are those of `step_features`.
RECORD = np.dtype(
    [
        ("maps", np.int8, INPUT_SHAPE),
        ("absent", np.float16, (1,)),
        ("places", np.float16, (GRID[0] * GRID[1],)),
        ("brightness", np.float16, (GRID[0] * GRID[1],)),
    ]
)
BLOCK_STEPS = 32
# Two grey frames of `GREY_SIZE`, and a colour frame of `MAP_SIZE`.
FramePair = tuple[GrayArray, GrayArray, FrameArray]


class _StepFrames(NamedTuple):
    first: DeferredFrame
    second: DeferredFrame
    weight: float  # Interpolation weight of the second frame.
    shown: DeferredFrame  # The frame that supplies the colours and the crop's box.


def read_video_inputs(
    path: Path,
    settings: StepSettings,
    crops: Sequence[TrackCrop] = (),
    reached: Callable[[float], object] = float,
    start: int = 0,
    stop: int | None = None,
) -> Iterator[StepFeatures]:
    """Yield blocks (A, T) of `RECORD`, for the steps of `read_step_features`.

    That function subsamples frames differently, so the number of steps may differ by one.
    """
    read_steps = _timed_steps if settings.has_timed_pairs else _consecutive_steps
    with open_motion(path, GREY_SIZE, settings.step_seconds) as reader:
        steps = read_steps(reader, settings.step_seconds, start)
        wanted = islice(steps, None if stop is None else stop - start)
        # Decode a block, then process it: alternating per step would thrash the CPU caches.
        for block in in_chunks((_resized_pairs(frames, crops) for frames in wanted), BLOCK_STEPS):
            reached(reader.seconds)
            yield np.array([[*map(_record, by_crop)] for by_crop in block], RECORD).T


def _timed_steps(reader: VideoReader, step_seconds: float, start: int) -> Iterator[_StepFrames]:
    """Yield for each step the pair of frames that spans `PAIR_SECONDS` around its middle."""
    reader.thin(2 / PAIR_SECONDS)
    if start:
        # Start decoding early: recognising a repeated frame needs the preceding frames.
        reader.start_at(max(0.0, start * step_seconds - 3 * frame_pairs.MAX_HOLD_SECONDS))
    times = ((step + 0.5) * step_seconds - PAIR_SECONDS / 2 + ROUNDING for step in count(start))
    pairs = frame_pairs.pairs_at(frame_pairs.read_frames(reader), times)
    for step, (first, second, weight) in enumerate(pairs, start):
        second_step = step_of(second.seconds, step_seconds)
        if second_step < step:  # The video has ended.
            return
        shown = second if second_step == step else first
        yield _StepFrames(first.content, second.content, weight, shown.content)


def _consecutive_steps(
    reader: VideoReader, step_seconds: float, start: int
) -> Iterator[_StepFrames]:
    """Yield the two middle frames of each step, whatever time lies between them."""
    if start:
        reader.start_at((start + STEP_TOLERANCE) * step_seconds)
    for frames in frames_of_steps(reader.deferred(), step_seconds, start):
        first, second = frames[len(frames) // 2 - 1], frames[len(frames) // 2]
        yield _StepFrames(first, second, 1.0, second)


def _resized_pairs(frames: _StepFrames, crops: Sequence[TrackCrop]) -> list[FramePair | None]:
    """Return a step's frame pair for each crop; None where the tracker lost the animal."""
    first, second, weight, shown = frames
    if not crops:
        before, after = first.grey(GREY_SIZE), second.grey(GREY_SIZE)
        return [(before, frame_pairs.interpolated(before, after, weight), shown.colour(MAP_SIZE))]
    greys, colour = (first.grey(None), second.grey(None)), shown.colour(None)

    def cropped(box: Box) -> FramePair:
        before, after = (resized(box.of(grey), *GREY_SIZE) for grey in greys)
        later = frame_pairs.interpolated(before, after, weight)
        return before, later, resized(box.of(colour), *MAP_SIZE)

    # One box for both frames, so that tracker jitter does not appear as motion.
    boxes = (crop.box(shown.number) for crop in crops)
    return [cropped(box) if box else None for box in boxes]


def _record(pair: FramePair | None) -> tuple[object, ...]:
    if pair is None:
        return 0, 1, 0, 0
    first, second, colour = pair
    motion = motion_maps(first, second)
    roots = np.rint(127 * np.copysign(np.sqrt(np.abs(motion)), motion))
    maps = cv2.merge([roots, colour - np.float32(128)])
    places = _shrunk(cv2.absdiff(first, second).astype(np.float32), GRID)
    return maps, 0, places.ravel(), _shrunk(second, GRID).ravel()


def motion_maps(first: GrayArray, second: GrayArray) -> FloatArray:
    """Map two grey frames of `GREY_SIZE` to space-time gradients at two scales, `MAP_SHAPE`."""
    before, after = first.astype(np.float32), second.astype(np.float32)
    fine = _structure_tensor(before, after, lambda image: _shrunk(image, MAP_SIZE))
    coarse = _structure_tensor(
        _shrunk(before, MAP_SIZE),
        _shrunk(after, MAP_SIZE),
        lambda image: cv2.blur(image, (3, 3), borderType=cv2.BORDER_CONSTANT),
    )
    return np.asarray(cv2.merge([*fine[:2], *coarse[:2], fine[2] / 2]), np.float32)


def _structure_tensor(
    first: FloatArray, second: FloatArray, pool: Callable[[np.ndarray], np.ndarray]
) -> list[FloatArray]:
    """Return the local means of It Ix, It Iy and It It, divided by the structure tensor's trace."""
    total, dt = cv2.addWeighted(first, 0.25, second, 0.25, 0), second - first
    dx = cv2.Sobel(total, -1, 1, 0, ksize=1, borderType=cv2.BORDER_REPLICATE)
    dy = cv2.Sobel(total, -1, 0, 1, ksize=1, borderType=cv2.BORDER_REPLICATE)
    products = [pool(dt * derivative) for derivative in (dx, dy, dt)]
    trace = pool(dx * dx + dy * dy) + products[2] + NOISE_LEVELS**2
    return [product / trace for product in products]


def _shrunk(image: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    return cv2.resize(image, size[::-1], interpolation=cv2.INTER_AREA)
