"""Named keypoints of pose tracks, collected in bounded memory while a track file is read.

Shapes: A animals, N frames or rows, P keypoints, D = 2 or 3 axes.
"""

import threading
import warnings
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from pipelines.io.arrays import BoolArray, DoubleArray, FloatArray
from pipelines.io.csv_rows import composed

# Limit on animals * frames * keypoints: two animals with 20 keypoints for 12 hours at 30 frames per
# second. Above it, only every 2nd, 4th, ... frame is kept.
MAX_POINTS = 52_000_000
# Name of a pseudo-keypoint at the box's centre; tracks without poses have only this one.
CENTROID = "centroid"
# To estimate tracking noise, bursts of this many consecutive frames are sampled.
BURST_FRAMES = 16
# If less than this share of an animal's keypoints is detected, the detected ones count as stray
# points rather than a pose.
MIN_POSE_SHARE = 0.25
# Warning filters are process-wide, so one thread must not restore them while another needs them.
_FILTERS_LOCK = threading.RLock()


class Skeleton(NamedTuple):
    """The keypoints that a track file has, or that a model needs."""

    names: tuple[str, ...] = ()  # in lower case
    num_axes: int = 2


NO_KEYPOINTS = Skeleton()


class Poses(NamedTuple):
    """The keypoints of all animals of a recording, aligned with its video."""

    points: FloatArray  # Positions (A, N, P, D), NaN where missing; short gaps are interpolated.
    times: DoubleArray  # Frame times (N,) in seconds.
    body_length: float  # Body length of animals with a single keypoint, in the unit of `points`.


class _Rows(NamedTuple):
    keypoint: int
    animals: np.ndarray
    frames: np.ndarray
    positions: FloatArray

    def every(self, stride: int, burst_frames: int = 1) -> _Rows:
        """Keep every `stride`-th frame, and every `stride`-th burst of consecutive frames."""
        rows = (self.frames % stride == 0) | (self.frames // burst_frames % stride == 0)
        return _Rows(self.keypoint, self.animals[rows], self.frames[rows], self.positions[rows])


class KeypointBuffer:
    """Collects the names of all keypoints in a file, and the positions of the `wanted` ones.

    `landmarks` are keypoints of the arena, not of an animal. With `max_points`, frames are
    subsampled, and `bursts` of consecutive frames are kept too.
    """

    def __init__(
        self,
        wanted: Skeleton = NO_KEYPOINTS,
        landmarks: Collection[str] = (),
        max_points: int | None = None,
    ) -> None:
        self.wanted, self._landmarks, self._max_points = wanted, landmarks, max_points or MAX_POINTS
        self.unique_bodyparts: tuple[str, ...] = ()  # Landmarks declared by the file itself.
        self.has_3d_poses = False
        self.stride = 1  # tracked frames per kept frame
        self._burst_frames = BURST_FRAMES if max_points else 1
        self._axes_by_name: dict[str, int] = {}
        self._rows: list[_Rows] = []

    @property
    def skeleton(self) -> Skeleton:
        return Skeleton((*self._axes_by_name,), min(self._axes_by_name.values(), default=2))

    def add_poses(self, names: Sequence[str], frames: ArrayLike, points: np.ndarray) -> FloatArray:
        """Add points (A, N, P, D) at the frame numbers (N,); return the animals' boxes (A, N, 4).

        Unnamed keypoints are numbered.
        """
        points = without_placeholders(points)
        if len(names) != points.shape[2]:
            names = [CENTROID] if points.shape[2] == 1 else numbered(points.shape[2])
        self.has_3d_poses = points.shape[3] == 3
        for index, name in enumerate(names):
            self.add(name, np.arange(len(points))[:, None], frames, points[:, :, index])
        return self.body_boxes(names, points)

    def body_boxes(self, names: ArrayLike, points: FloatArray) -> FloatArray:
        """Return the boxes (..., 4) around points (..., P, D), ignoring the arena's landmarks."""
        if self._landmarks:
            is_landmark = np.vectorize(lambda name: keypoint_key(name) in self._landmarks)
            points = np.where(is_landmark(names)[..., None], np.nan, points)
        return boxes_around(points)

    def add(self, name: str, animals: ArrayLike, frames: ArrayLike, positions: np.ndarray) -> None:
        """Add a keypoint's positions (..., D), replacing any for the same animal and frame."""
        name = keypoint_key(name)
        self._axes_by_name[name] = positions.shape[-1]
        if name not in self.wanted.names or positions.shape[-1] < self.wanted.num_axes:
            return
        positions = positions[..., : self.wanted.num_axes].astype(np.float32)
        owners, numbers, _ = np.broadcast_arrays(animals, frames, positions[..., 0])
        # Skip invalid frame numbers here; the file format's reader reports them.
        is_kept = np.isfinite(positions).all(axis=-1) & (numbers >= 0) & (numbers < 2**31)
        if is_kept.any():
            owners, numbers = owners[is_kept].astype(np.int16), numbers[is_kept].astype(np.int32)
            self._fit(int(owners.max()) + 1, int(numbers.max()) + 1)
            rows = _Rows(self.wanted.names.index(name), owners, numbers, positions[is_kept])
            self._rows.append(rows.every(self.stride, self._burst_frames))

    def points(self, num_animals: int, num_frames: int) -> FloatArray:
        """Return the wanted keypoints (A, N, P, D) in every `stride`-th frame."""
        return self._gather(num_animals, num_frames, 1)[:, :, 0]

    def bursts(self, num_animals: int, num_frames: int) -> FloatArray | None:
        """Return every `stride`-th burst, (A, bursts, `BURST_FRAMES`, P, D); needs `max_points`."""
        if self._burst_frames == 1:
            return None
        return self._gather(num_animals, num_frames, self._burst_frames)

    def bursts_of(self, points: FloatArray) -> FloatArray:
        """Sample bursts of consecutive frames from points (A, N, P, D), such as box centres."""
        num_bursts, stride = points.shape[1] // BURST_FRAMES, 1 + points.size // self._max_points
        shape = len(points), num_bursts, BURST_FRAMES, *points.shape[2:]
        return points[:, : num_bursts * BURST_FRAMES].reshape(shape)[:, ::stride]

    def _gather(self, num_animals: int, num_frames: int, burst_frames: int) -> FloatArray:
        self._fit(num_animals, num_frames)
        period = self.stride * burst_frames
        shape = num_animals, -(-num_frames // period), burst_frames, len(self.wanted.names)
        points = np.full((*shape, self.wanted.num_axes), np.nan, np.float32)
        for keypoint, animals, frames, positions in self._rows:
            bursts, offsets = np.divmod(frames, period)
            rows = offsets < burst_frames
            points[animals[rows], bursts[rows], offsets[rows], keypoint] = positions[rows]
        return points

    def _fit(self, num_animals: int, num_frames: int) -> None:
        while num_animals * num_frames * len(self.wanted.names) > self._max_points * self.stride:
            self.stride *= 2
            # Subsample the stored rows in place: building a new list would need more memory.
            for index, rows in enumerate(self._rows):
                self._rows[index] = rows.every(self.stride, self._burst_frames)


def without_placeholders(points: np.ndarray) -> FloatArray:
    """Set all axes of missing points (..., D) to NaN, however the tracker wrote them.

    SimBA, JABS and Ultralytics write (0, 0), DeepLabCut (-1, -1), and other programs -999 or inf.

    >>> without_placeholders(np.array([[0, 0], [-1, -1], [np.inf, 5], [0, 5]])).tolist()
    [[nan, nan], [nan, nan], [nan, nan], [0.0, 5.0]]
    """
    is_placeholder = (points[..., 0] <= 0) & (points == points[..., :1]).all(axis=-1)
    is_missing = is_placeholder | ~np.isfinite(points[..., :2]).all(axis=-1)
    return np.where(is_missing[..., None], np.nan, points).astype(np.float32)


def has_only_stray_points(points: FloatArray) -> BoolArray:
    """Flag poses (..., P, D) with some keypoints, but too few for an animal, such as 1 of 8."""
    num_seen, num_keypoints = np.isfinite(points[..., 0]).sum(axis=-1), points.shape[-2]
    min_seen = max(2, MIN_POSE_SHARE * num_keypoints) if num_keypoints > 2 else 1
    return np.asarray((num_seen > 0) & (num_seen < min_seen))


def pose_length(points: FloatArray, fallback_length: float) -> float:
    """Return the median diameter of poses (A, N, P, D); `fallback_length` for single points."""
    with allowing_all_nan():
        offsets = points - np.nanmean(points, axis=2, keepdims=True)
        radii = np.nanmax(np.sqrt(np.einsum("...d,...d->...", offsets, offsets)), axis=2)
    return float(2 * np.median(radii[radii > 0])) if (radii > 0).any() else fallback_length


@contextmanager
def allowing_all_nan() -> Iterator[None]:
    """Silence NumPy's warnings about statistics of only missing values."""
    with _FILTERS_LOCK, warnings.catch_warnings(action="ignore", category=RuntimeWarning):
        yield


def boxes_around(points: ArrayLike) -> FloatArray:
    """Return the bounding boxes (..., 4) of points (..., P, D), ignoring NaN and z."""
    points = np.asarray(points)[..., :2]
    with allowing_all_nan():
        corners = [extreme(points, axis=-2) for extreme in (np.nanmin, np.nanmax)]
    return np.concatenate(corners, axis=-1, dtype=np.float32)


def keypoint_key(name: str) -> str:
    """Normalise a keypoint's name, so that it is the same in all formats."""
    return composed(name.strip().casefold()) or CENTROID


def numbered(count: int) -> list[str]:
    return [str(number + 1) for number in range(count)]
