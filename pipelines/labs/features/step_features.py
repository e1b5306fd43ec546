"""Per-step features of a recording: motion, frame differences and appearance.

The recording is decoded once. Features cover the full frame, or a crop around each animal.

Shapes: A crops, T time steps, C columns of a field, D encoder features.
"""

from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain, islice
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import ArrayLike, NDArray
from threadpoolctl import threadpool_limits  # type: ignore[import-untyped]

from pipelines.features.descriptors import motion_windows
from pipelines.features.descriptors.flow_histograms import cell_motion
from pipelines.features.descriptors.motion_grid import NUM_COLUMNS, NUM_DIRECTIONS, NUM_ROWS
from pipelines.features.descriptors.motion_volume import frame_size, open_motion, usual_fps
from pipelines.features.descriptors.motion_windows import (
    BLOCK_STEPS,
    STEADY_STEPS,
    STEP_TOLERANCE,
    step_of,
)
from pipelines.io.arrays import FloatArray, GrayArray
from pipelines.io.threads import in_chunks, in_order
from pipelines.labs.features.keypoint_features import keypoint_features
from pipelines.labs.features.step_settings import StepSettings
from pipelines.labs.features.still_frames import Encoder, FrameReuse, LazyFeatures
from pipelines.labs.tracks.crops import Box, TrackCrop
from pipelines.settings.values import MOTION_HEIGHT
from pipelines.video.decoding import FrameArray, VideoReader, grey, resized

# One record per time step, see `step_features`.
StepFeatures = NDArray[np.void]

# (height, width) in px. Frame differences use larger frames than flow, to detect small animals.
MOTION_SIZE, CHANGE_SIZE, LOOKS_SIZE = frame_size(MOTION_HEIGHT), (120, 160), (126, 168)
# The encoder dominates the cost, so it sees one frame in each interval of this length.
LOOKS_SECONDS = 1.0
# Appearance features of a still scene are reused for at most this many intervals, so that the parts
# of a recording can be computed independently.
REUSE_INTERVALS = 20
# Limit on worker threads: one decoder feeds them all, and each buffers two seconds of frames.
MAX_THREADS = 6
# Rows and columns of the grid for frame differences.
GRID = (6, 8)
# Thresholds on the absolute frame difference, in grey levels.
LEVELS = (3, 6, 12, 24, 48)


def step_features(**fields: ArrayLike) -> StepFeatures:
    """Pack arrays of shape (T, C) into a record per step, in float16.

    | field | content |
    |---|---|
    | `motion` | flow and edge histograms, see `motion_windows.summaries` |
    | `absent` | 1 if the tracker lost the animal; the other fields are then invalid |
    | `places` | mean frame difference in each cell of `GRID` |
    | `brightness` | mean grey level in each cell of `GRID` |
    | `amounts` | percentage of pixels that change by each of `LEVELS`, per frame and per step |
    | `looks` | mean patch features, then the same weighted by frame difference; needs an encoder |
    | `keypoints` | distances, angles and speeds, see `keypoint_features`; needs tracks |

    Fields without columns are omitted.
    """
    columns = {name: np.asarray(values) for name, values in fields.items() if np.size(values)}
    record = np.dtype([(name, np.float16, values.shape[1:]) for name, values in columns.items()])
    features = np.empty(len(next(iter(columns.values()))), record)
    for name, values in columns.items():
        features[name] = values
    return features


def field_names(features: StepFeatures) -> tuple[str, ...]:
    return features.dtype.names or ()


class _Frame(NamedTuple):
    number: int  # Frame index in the recording.
    small: GrayArray  # Grey frame for optical flow, of MOTION_SIZE.
    large: GrayArray  # Grey frame of CHANGE_SIZE, or at full resolution if it will be cropped.
    colour: FrameArray | None  # Colour frame, only if the appearance encoder needs it.


class _View(NamedTuple):
    frames: Sequence[_Frame]
    box: Box | None = None  # The crop's box; None for the full frame.
    patches: LazyFeatures | None = None  # Appearance features, if a frame of the step is encoded.


class _Step(NamedTuple):
    cells: FloatArray  # flow and edge histograms, (12, 16, 16)
    places: FloatArray
    brightness: FloatArray
    amounts: FloatArray
    appearance: FloatArray | None  # None repeats the previous step's features
    is_absent: bool = False


def read_step_features(
    path: Path,
    settings: StepSettings,
    crops: Sequence[TrackCrop] = (),
    encoder: Encoder | None = None,
    num_threads: int = 1,
    reached: Callable[[float], object] = float,
    start: int = 0,
    stop: int | None = None,
    ignores_noise: bool = False,
) -> Iterator[StepFeatures]:
    """Yield feature blocks (A, T) of a few minutes each; without crops, A is 1.

    `reached` is a progress callback that receives the position in seconds. Only the steps from
    `start` up to `stop` are computed; they equal those of a pass over the whole recording.
    With `ignores_noise`, frames that differ only by noise share their appearance features.
    """
    if not settings.uses_video:
        yield from pose_blocks(settings, crops, reached, start, stop)
        return
    step_seconds, looks_steps = settings.step_seconds, _looks_steps(settings.step_seconds)
    reuse_steps, num_crops = REUSE_INTERVALS * looks_steps, max(1, len(crops))
    # Start decoding early enough for temporal context, at a step that never reuses appearance
    # features.
    alignment = reuse_steps if ignores_noise else looks_steps
    first = max(0, start - STEADY_STEPS) // alignment * alignment
    last = None if stop is None else stop + STEADY_STEPS
    blank = np.zeros((1, *LOOKS_SIZE, 3), np.uint8)
    num_appearance = 2 * encoder(blank).shape[-1] if encoder else 0
    with open_motion(path, MOTION_SIZE, step_seconds) as reader, threadpool_limits(1, "blas"):
        fps = usual_fps(reader.fps)

        def describe(second: Sequence[Sequence[_View | None]]) -> list[list[_Step]]:
            return [[_describe(view, fps) for view in views] for views in second]

        def earlier_appearance(index: int) -> FloatArray:
            """Return an animal's appearance features at its last tracked step before `first`."""
            step = (
                _last_tracked_step(crops[index], first, step_seconds) if crops and encoder else None
            )
            if step is None:
                return np.zeros(num_appearance, np.float32)
            (block,) = read_step_features(
                path,
                settings,
                [crops[index]],
                encoder,
                start=step,
                stop=step + 1,
                ignores_noise=ignores_noise,
            )
            return np.asarray(block["looks"][0, 0], np.float32)

        if first:
            reader.start_at((first + STEP_TOLERANCE) * step_seconds)
        frames = _frames(reader, step_seconds, bool(crops), encoder is not None, reached)
        groups = islice(
            frames_of_steps(frames, step_seconds, first), None if last is None else last - first
        )
        reuses = [FrameReuse(encoder, ignores_noise) for _ in range(num_crops) if encoder]
        views = (
            _views(group, crops, reuses, step // reuse_steps)
            for step, group in enumerate(groups, first)
        )
        seconds = in_chunks(views, looks_steps)
        num_threads = min(num_threads, MAX_THREADS)
        described = (
            in_order(describe, seconds, num_threads) if num_threads > 1 else map(describe, seconds)
        )
        steps = _forward_filled(chain.from_iterable(described), earlier_appearance)
        block_size = max(10 * STEADY_STEPS, BLOCK_STEPS // num_crops)
        position = first
        for block in motion_windows.feature_blocks(steps, block_size, _packed):
            wanted = block[
                :, max(0, start - position) : None if stop is None else max(0, stop - position)
            ]
            if wanted.size:
                yield with_keypoints(wanted, settings, crops, max(start, position))
            position += block.shape[1]


def pose_blocks(
    settings: StepSettings,
    crops: Sequence[TrackCrop],
    reached: Callable[[float], object] = float,
    start: int = 0,
    stop: int | None = None,
) -> Iterator[StepFeatures]:
    """Yield blocks (A, T) with only the fields `absent` and `keypoints`."""
    num_steps = max(1, int(crops[0].times.starts[-1] / settings.step_seconds))
    steps = range(num_steps)[start:stop]
    for first in steps[::BLOCK_STEPS]:
        seconds = (
            np.arange(first, min(first + BLOCK_STEPS, steps.stop)) + 0.5
        ) * settings.step_seconds
        block = np.stack([step_features(absent=~crop.has_pose(seconds)[:, None]) for crop in crops])
        yield with_keypoints(block, settings, crops, first)
        reached(float(seconds[-1]))


def with_keypoints(
    block: StepFeatures, settings: StepSettings, crops: Sequence[TrackCrop], start: int = 0
) -> StepFeatures:
    """Add keypoint features, if the settings use any, to a block (A, T) from step `start` on."""
    if not settings.keypoints.names:
        return block
    steps, by_crop = range(start, start + block.shape[1]), []
    for features, crop in zip(block, crops, strict=True):
        if crop.poses is None:
            raise ValueError("expected crops that were read with the settings' keypoints")
        points, times, body_length = crop.poses
        columns = keypoint_features(
            points,
            times,
            settings.step_seconds,
            steps,
            crop.animal,
            body_length,
            settings.completes_poses,
        )
        fields = {name: features[name] for name in field_names(features)}
        by_crop.append(step_features(**fields, keypoints=columns))
    return np.stack(by_crop)


def step_motion(frames: Iterable[FrameArray], fps: float, step_seconds: float) -> StepFeatures:
    """Return the `motion` field for evenly spaced RGB frames of `MOTION_SIZE`."""
    timed = ((number / fps, grey(frame)) for number, frame in enumerate(frames))
    cells = (_mean_motion(step, usual_fps(fps)) for step in frames_of_steps(timed, step_seconds))
    blocks = motion_windows.feature_blocks(
        cells,
        BLOCK_STEPS,
        lambda steps: step_features(motion=motion_windows.summaries(np.stack(steps))),
    )
    return np.concatenate([*blocks])


def frames_of_steps[Item](
    frames: Iterable[tuple[float, Item]], step_seconds: float, first: int = 0
) -> Iterator[list[Item]]:
    """Group (time, frame) pairs by step; each group starts with the preceding frame.

    Steps without a frame get the two frames around the gap. Groups begin at step `first`; unless
    that is 0, the frames must begin with the last one before it.

    >>> times = [0, 0.1, 0.2, 0.3, 0.75, 0.8]
    >>> ["".join(step) for step in frames_of_steps(zip(times, "abcdef"), 0.2)]
    ['abc', 'cd', 'de', 'def']
    """
    pending: list[Item] = []
    step = first
    for seconds, frame in frames:
        frame_step = step_of(seconds, step_seconds) if pending else first
        if frame_step > step and len(pending) > 1:
            yield pending
            pending, step = pending[-1:], step + 1
        for _ in range(step, frame_step):
            yield [pending[-1], frame]
        step = max(step, frame_step)
        pending.append(frame)
    if len(pending) > 1:
        yield pending


def absent_steps(features: StepFeatures) -> NDArray[np.bool_]:
    if "absent" not in field_names(features):
        return np.zeros(len(features), bool)
    return np.asarray(features["absent"].any(axis=1))


def _looks_steps(step_seconds: float) -> int:
    return round(LOOKS_SECONDS / step_seconds)


def _frames(
    reader: VideoReader,
    step_seconds: float,
    is_cropped: bool,
    has_appearance: bool,
    reached: Callable[[float], object],
) -> Iterator[tuple[float, _Frame]]:
    last_interval = -1
    for count, (seconds, pixels) in enumerate(reader.timed()):
        reached(seconds)
        colour, interval = None, step_of(seconds, step_seconds) // _looks_steps(step_seconds)
        # The first frame is only the reference for the first step.
        if has_appearance and count and interval > last_interval:
            colour, last_interval = (
                reader.colour(reader.stored_size() if is_cropped else LOOKS_SIZE),
                interval,
            )
        large = reader.grey(reader.stored_size() if is_cropped else CHANGE_SIZE)
        yield seconds, _Frame(reader.number, grey(pixels), large, colour)


def _views(
    frames: Sequence[_Frame], crops: Sequence[TrackCrop], reuses: Sequence[FrameReuse], period: int
) -> list[_View | None]:
    """Return a step's frames for each crop; None if the tracker lost the animal."""
    colour = next((frame.colour for frame in frames[1:] if frame.colour is not None), None)

    def view(index: int, box: Box | None) -> _View:
        if colour is None:
            return _View(frames, box)
        image = colour if box is None else resized(box.of(colour), *LOOKS_SIZE)
        return _View(frames, box, reuses[index].features(image, period))

    if not crops:
        return [view(0, None)]
    # One box per step, so that tracker jitter does not appear as motion.
    boxes = (crop.box(frames[len(frames) // 2].number) for crop in crops)
    return [None if box is None else view(index, box) for index, box in enumerate(boxes)]


def _describe(view: _View | None, fps: float) -> _Step:
    if view is None:
        cells = np.zeros((NUM_ROWS, NUM_COLUMNS, 2 * NUM_DIRECTIONS), np.float32)
        places = np.zeros(GRID[0] * GRID[1], "f4")
        return _Step(cells, places, places, np.zeros(2 * len(LEVELS), "f4"), None, is_absent=True)
    small, large = [frame.small for frame in view.frames], [frame.large for frame in view.frames]
    if view.box is not None:
        large = [resized(view.box.of(frame), *CHANGE_SIZE) for frame in large]
        small = [resized(frame, *MOTION_SIZE) for frame in large]
    cells = _mean_motion(small, fps)
    stacked = np.concatenate(large)
    height = CHANGE_SIZE[0]
    fast = cv2.absdiff(stacked[height:], stacked[:-height])
    slow = cv2.absdiff(large[-1], large[0])
    change = fast.reshape(-1, *CHANGE_SIZE).mean(axis=0, dtype=np.float32)
    grid, brightness = (
        np.asarray(cv2.resize(image, GRID[::-1], interpolation=cv2.INTER_AREA), np.float32).ravel()
        for image in (change, small[-1])
    )
    amounts = [
        100 * np.count_nonzero(difference >= level) / difference.size
        for difference in (fast, slow)
        for level in LEVELS
    ]
    appearance = _pool_patches(view.patches(), slow) if view.patches else None
    return _Step(cells, grid, brightness, np.array(amounts, np.float32), appearance)


def _mean_motion(frames: Sequence[GrayArray], fps: float) -> FloatArray:
    return cell_motion(np.stack(frames), fps).mean(axis=0, dtype=np.float32)


def _pool_patches(patches: FloatArray, change: np.ndarray) -> FloatArray:
    """Pool patches (H, W, D) into their mean and their mean weighted by frame difference."""
    clear = np.maximum(change.astype(np.float32) - LEVELS[1], 0)
    weights = cv2.resize(clear, patches.shape[1::-1], interpolation=cv2.INTER_AREA) + 1e-3
    changing = np.tensordot(weights / weights.sum(), patches, 2)
    return np.concatenate([patches.mean(axis=(0, 1)), changing], dtype=np.float32)


def _forward_filled(
    steps: Iterable[Sequence[_Step]], initial: Callable[[int], FloatArray]
) -> Iterator[list[_Step]]:
    """Forward-fill each crop's appearance features over the steps without an encoded frame."""
    appearance: dict[int, FloatArray] = {}
    for crop_steps in steps:
        for crop, step in enumerate(crop_steps):
            if step.appearance is not None:
                appearance[crop] = step.appearance
            elif crop not in appearance:
                appearance[crop] = initial(crop)
        yield [step._replace(appearance=appearance[crop]) for crop, step in enumerate(crop_steps)]


def _last_tracked_step(crop: TrackCrop, stop: int, step_seconds: float) -> int | None:
    """Return the last step before `stop` in which the animal's appearance may have been encoded."""
    times = crop.times.starts[: len(crop.corners)]
    tracked = times[~np.isnan(crop.corners[: len(times), 0])] if crop.corners.ndim == 2 else times
    count = bisect_left(tracked, stop, key=lambda seconds: step_of(seconds, step_seconds))
    # A step may use the box of the previous step's last frame, hence the + 1.
    return min(step_of(tracked[count - 1], step_seconds) + 1, stop - 1) if count else None


def _packed(steps: Sequence[Sequence[_Step]]) -> StepFeatures:
    by_crop = []
    for of_crop in zip(*steps, strict=True):
        cells, places, brightness, amounts, looks, is_absent = map(
            np.stack, zip(*of_crop, strict=True)
        )
        motion = motion_windows.summaries(cells)
        by_crop.append(
            step_features(
                motion=motion,
                absent=is_absent[:, None],
                places=places,
                brightness=brightness,
                amounts=amounts,
                looks=looks,
            )
        )
    return np.stack(by_crop)
