"""The video network's inputs for each time step: motion maps and a tiny colour frame.

The maps are those of `pipelines.student.network`, computed with OpenCV so that `motion find` needs
no PyTorch. They cost less than decoding the video.

Shapes: A crops, T time steps.
"""

from collections.abc import Callable, Iterator, Sequence
from itertools import islice
from pathlib import Path

import cv2
import numpy as np

from pipelines.features.motion_volume import open_motion
from pipelines.features.motion_windows import STEP_TOLERANCE
from pipelines.features.step_features import GRID, StepFeatures, frames_of_steps
from pipelines.io.arrays import FloatArray, GrayArray
from pipelines.io.threads import in_chunks
from pipelines.tracks.crops import Box, TrackCrop
from pipelines.video.decoding import DeferredFrame, FrameArray, resized

MAP_SHAPE = (24, 32, 5)  # height, width and channels of a pair's motion map
HORIZONTAL_CHANNELS = slice(0, 4, 2)
NOISE_LEVELS = 4.0  # Gradients below this, of 255, count as noise.
MAP_SIZE, GREY_SIZE = MAP_SHAPE[:2], (96, 128)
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
# Two consecutive grey frames of `GREY_SIZE`, and the second in colour, of `MAP_SIZE`.
FramePair = tuple[GrayArray, GrayArray, FrameArray]


def read_network_inputs(
    path: Path,
    step_seconds: float,
    crops: Sequence[TrackCrop] = (),
    reached: Callable[[float], object] = float,
    start: int = 0,
    stop: int | None = None,
) -> Iterator[StepFeatures]:
    """Yield blocks (A, T) of `RECORD`, for the same steps as `read_step_features`."""
    with open_motion(path, GREY_SIZE, step_seconds) as reader:
        if start:
            reader.start_at((start + STEP_TOLERANCE) * step_seconds)
        groups = frames_of_steps(reader.deferred(), step_seconds, start)
        wanted = islice(groups, None if stop is None else stop - start)
        # Computing a block at once is faster, since the decoder would evict the caches in between.
        for block in in_chunks((_frame_pairs(frames, crops) for frames in wanted), BLOCK_STEPS):
            reached(reader.seconds)
            yield np.array([[*map(_record, by_crop)] for by_crop in block], RECORD).T


def _frame_pairs(
    frames: Sequence[DeferredFrame], crops: Sequence[TrackCrop]
) -> list[FramePair | None]:
    """Return a step's two middle frames, resized, for each crop; None without the animal."""
    first, second = frames[len(frames) // 2 - 1], frames[len(frames) // 2]
    if not crops:
        return [(first.grey(GREY_SIZE), second.grey(GREY_SIZE), second.colour(MAP_SIZE))]
    before, after, colour = first.grey(None), second.grey(None), second.colour(None)

    def cropped(box: Box) -> FramePair:
        small_before, small_after = (resized(box.of(one), *GREY_SIZE) for one in (before, after))
        return small_before, small_after, resized(box.of(colour), *MAP_SIZE)

    # One box for both frames, so that tracker jitter does not appear as motion.
    boxes = (crop.box(second.number) for crop in crops)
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
