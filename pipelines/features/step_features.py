"""Reads a recording once and sums up each step of 0.2 s: its motion, its changes and its looks.

The whole picture is summed up, or a cut around each animal.

A cuts, T steps, S columns of a summary, D features of the encoder.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain
from pathlib import Path
from typing import NamedTuple, TypeVar

import cv2
import numpy as np
from numpy.typing import NDArray
from threadpoolctl import threadpool_limits  # type: ignore[import-untyped]

from pipelines.features import motion_windows
from pipelines.features.flow_histograms import NUM_COLUMNS, NUM_DIRECTIONS, NUM_ROWS, cell_motion
from pipelines.features.motion_volume import frame_size, open_motion, usual_fps
from pipelines.features.motion_windows import BLOCK_STEPS, STEADY_STEPS, STEP_SECONDS, step_of
from pipelines.io.arrays import FloatArray, GrayArray
from pipelines.io.threads import in_chunks, in_order
from pipelines.settings.values import MOTION_HEIGHT
from pipelines.tracks.crops import Box, Cut
from pipelines.video.decoding import FrameArray, VideoReader, grey, resized

# Gives the features (N, H, W, D) of the patches of RGB pictures (N, height, width, 3).
Encoder = Callable[[FrameArray], FloatArray]
Item = TypeVar("Item")

# Height and width in px. Changes are measured in larger frames than motion, for small animals.
MOTION_SIZE, CHANGE_SIZE, LOOKS_SIZE = frame_size(MOTION_HEIGHT), (120, 160), (126, 168)
# The encoder takes most of the time, so it sees one frame a second.
LOOKS_STEPS = 5
# One thread decodes for all others, and each holds two seconds of frames.
MAX_THREADS = 6
# Rows and columns of the places whose changes are told apart.
GRID = (6, 8)
# Pixels are counted whose grey level changes by at least so much.
LEVELS = (3, 6, 12, 24, 48)

# The columns of a summary. Without an encoder there are no looks.
MOTION = slice(0, motion_windows.NUM_SUMMARY)
ABSENT = MOTION.stop  # 1 where the tracker has lost the animal; the other columns say nothing then
PLACES = slice(ABSENT + 1, ABSENT + 1 + GRID[0] * GRID[1])  # mean change in grey levels
# Percent of the pixels above each level: from frame to frame, then over the whole step.
AMOUNTS = slice(PLACES.stop, PLACES.stop + 2 * len(LEVELS))
LOOKS = slice(AMOUNTS.stop, None)  # the mean of all patches, then that of the changing ones


class _Frame(NamedTuple):
    number: int  # among all frames of the recording
    small: GrayArray  # of MOTION_SIZE
    large: GrayArray  # of CHANGE_SIZE, or of the recording's own size where cuts are made
    colour: FrameArray | None  # of the frames that the encoder sees


class _Step(NamedTuple):
    cells: FloatArray  # motion, (12, 16, 16)
    changes: FloatArray  # the columns from ABSENT to AMOUNTS
    looks: FloatArray | None  # None where those of the step before still hold


def read_summaries(
    path: Path,
    cuts: Sequence[Cut] = (),
    encoder: Encoder | None = None,
    num_threads: int = 1,
    reached: Callable[[float], object] = float,
) -> Iterator[FloatArray]:
    """Blocks (A, T, S) of a few minutes each; without cuts A is 1, for the whole picture.

    `reached` is called with the time in the recording, in seconds, as reading goes on.
    """
    blank = np.zeros((1, *LOOKS_SIZE, 3), np.uint8)
    num_looks = 2 * encoder(blank).shape[-1] if encoder else 0
    with open_motion(path, MOTION_SIZE, STEP_SECONDS) as reader, threadpool_limits(1, "blas"):
        fps = usual_fps(reader.fps)

        def describe(second: Sequence[Sequence[_Frame]]) -> list[list[_Step]]:
            return [_describe(frames, cuts, encoder, fps) for frames in second]

        frames = _frames(reader, bool(cuts), encoder is not None, reached)
        seconds = in_chunks(frames_of_steps(frames), LOOKS_STEPS)
        num_threads = min(num_threads, MAX_THREADS)
        described = (
            in_order(describe, seconds, num_threads) if num_threads > 1 else map(describe, seconds)
        )
        steps = _with_held_looks(chain.from_iterable(described), num_looks)
        block_size = max(10 * STEADY_STEPS, BLOCK_STEPS // max(1, len(cuts)))
        yield from motion_windows.summary_blocks(steps, block_size, _summaries)


def motion_summary(frames: Iterable[FrameArray], fps: float) -> FloatArray:
    """The columns MOTION, (T, S), of evenly spaced RGB frames of `MOTION_SIZE`."""
    timed = ((number / fps, grey(frame)) for number, frame in enumerate(frames))
    cells = (_mean_motion(step, usual_fps(fps)) for step in frames_of_steps(timed))
    blocks = motion_windows.summary_blocks(
        cells, BLOCK_STEPS, lambda steps: motion_windows.summaries(np.stack(steps))
    )
    return np.concatenate([*blocks])


def frames_of_steps(frames: Iterable[tuple[float, Item]]) -> Iterator[list[Item]]:
    """The frames of each step, after the last one before it; they come with their times.

    Where frames are further apart than a step, the two around the gap stand for the steps in it.

    >>> times = [0, 0.1, 0.2, 0.3, 0.75, 0.8]
    >>> ["".join(step) for step in frames_of_steps(zip(times, "abcdef"))]
    ['abc', 'cd', 'de', 'def']
    """
    waiting: list[Item] = []
    step = 0
    for seconds, frame in frames:
        frame_step = step_of(seconds) if waiting else 0
        if frame_step > step and len(waiting) > 1:
            yield waiting
            waiting, step = waiting[-1:], step + 1
        for _ in range(step, frame_step):
            yield [waiting[-1], frame]
        step = max(step, frame_step)
        waiting.append(frame)
    if len(waiting) > 1:
        yield waiting


def absent_steps(summary: FloatArray) -> NDArray[np.bool_]:
    """Whether the tracker has lost the animal, for each step."""
    return np.asarray(summary[:, ABSENT : ABSENT + 1].any(axis=1))


def _frames(
    reader: VideoReader, is_cut: bool, has_looks: bool, reached: Callable[[float], object]
) -> Iterator[tuple[float, _Frame]]:
    last_look = -1
    for count, (seconds, pixels) in enumerate(reader.timed()):
        reached(seconds)
        colour, look = None, step_of(seconds) // LOOKS_STEPS
        # The first frame only precedes a step.
        if has_looks and count and look > last_look:
            colour, last_look = reader.colour(reader.stored_size() if is_cut else LOOKS_SIZE), look
        large = reader.grey(reader.stored_size() if is_cut else CHANGE_SIZE)
        yield seconds, _Frame(reader.number, grey(pixels), large, colour)


def _describe(
    frames: Sequence[_Frame], cuts: Sequence[Cut], encoder: Encoder | None, fps: float
) -> list[_Step]:
    colour = next((frame.colour for frame in frames[1:] if frame.colour is not None), None)
    if not cuts:
        small, large = [frame.small for frame in frames], [frame.large for frame in frames]
        return [_step(small, large, colour, encoder, fps)]
    # All frames of a step are cut alike, so that the tracker's jitter is no motion.
    boxes = (cut.box(frames[len(frames) // 2].number) for cut in cuts)
    return [_cut_step(frames, box, colour, encoder, fps) for box in boxes]


def _cut_step(
    frames: Sequence[_Frame],
    box: Box | None,
    colour: FrameArray | None,
    encoder: Encoder | None,
    fps: float,
) -> _Step:
    if box is None:
        cells = np.zeros((NUM_ROWS, NUM_COLUMNS, 2 * NUM_DIRECTIONS), np.float32)
        return _Step(cells, np.eye(1, AMOUNTS.stop - ABSENT, dtype=np.float32)[0], None)
    large = [resized(box.of(frame.large), *CHANGE_SIZE) for frame in frames]
    small = [resized(frame, *MOTION_SIZE) for frame in large]
    colour = None if colour is None else resized(box.of(colour), *LOOKS_SIZE)
    return _step(small, large, colour, encoder, fps)


def _step(
    small: Sequence[GrayArray],
    large: Sequence[GrayArray],
    colour: FrameArray | None,
    encoder: Encoder | None,
    fps: float,
) -> _Step:
    cells = _mean_motion(small, fps)
    stacked = np.concatenate(large)
    height = CHANGE_SIZE[0]
    fast = cv2.absdiff(stacked[height:], stacked[:-height])
    slow = cv2.absdiff(large[-1], large[0])
    change = fast.reshape(-1, *CHANGE_SIZE).mean(axis=0, dtype=np.float32)
    places = cv2.resize(change, GRID[::-1], interpolation=cv2.INTER_AREA).ravel()
    amounts = [
        100 * np.count_nonzero(difference >= level) / difference.size
        for difference in (fast, slow)
        for level in LEVELS
    ]
    looks = _looks(encoder(colour[None])[0], slow) if encoder and colour is not None else None
    return _Step(cells, np.concatenate([[0], places, amounts], dtype=np.float32), looks)


def _mean_motion(frames: Sequence[GrayArray], fps: float) -> FloatArray:
    return cell_motion(np.stack(frames), fps).mean(axis=0, dtype=np.float32)


def _looks(patches: FloatArray, change: np.ndarray) -> FloatArray:
    """The mean (2 D,) of all patches (H, W, D), and that of those in which something changes."""
    clear = np.maximum(change.astype(np.float32) - LEVELS[1], 0)
    weights = cv2.resize(clear, patches.shape[1::-1], interpolation=cv2.INTER_AREA) + 1e-3
    changing = np.tensordot(weights / weights.sum(), patches, 2)
    return np.concatenate([patches.mean(axis=(0, 1)), changing], dtype=np.float32)


def _with_held_looks(
    steps: Iterable[Sequence[_Step]], num_looks: int
) -> Iterator[tuple[FloatArray, FloatArray]]:
    """The motion (A, 12, 16, 16) of each step, and its other columns."""
    looks: dict[int, FloatArray] = {}
    unseen = np.zeros(num_looks, np.float32)
    for of_cuts in steps:
        looks |= {cut: step.looks for cut, step in enumerate(of_cuts) if step.looks is not None}
        columns = [np.append(step.changes, looks.get(n, unseen)) for n, step in enumerate(of_cuts)]
        yield np.stack([step.cells for step in of_cuts]), np.stack(columns)


def _summaries(steps: Sequence[tuple[FloatArray, FloatArray]]) -> FloatArray:
    cells, columns = (np.stack(part, axis=1) for part in zip(*steps, strict=True))
    motion = np.stack([*map(motion_windows.summaries, cells)])
    return np.concatenate([motion, columns], axis=2)
