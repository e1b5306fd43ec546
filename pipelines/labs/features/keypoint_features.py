"""Per-step features of pose tracks: distances, angles and speeds, within and between animals.

Lengths are in body lengths and positions are relative to the recording's median, so the features
don't depend on the tracks' unit or origin. No skeleton is needed: the heading points from an
animal's centroid to its first keypoint, which is usually the nose.

Shapes: A animals, F frames, P keypoints, D = 2 or 3 axes, T steps, S samples per step, C columns.
"""

import numpy as np
from numpy.typing import NDArray

from pipelines.io.arrays import DoubleArray, FloatArray, IntArray
from pipelines.labs.tracks.keypoints import Skeleton, allowing_all_nan, pose_length

# Larger skeletons are subsampled evenly, to bound the number of columns.
MAX_KEYPOINTS = 24
# A keypoint with one of these names is put first, to give the heading.
FRONT_NAMES = ("nose", "snout", "head")
# Tracks are resampled at this many times per step, both ends included, whatever the frame rate.
NUM_SAMPLES = 5
# Number of steps from which a recording's origin, body length and column medians are estimated.
NUM_REFERENCE_STEPS = 256
# Speeds are compressed with arcsinh, which is linear below this many body lengths per second.
SLOW_SPEED = 0.1


def select_keypoints(skeleton: Skeleton) -> Skeleton:
    """Return the keypoints that features are computed from, in their order."""
    names = sorted(skeleton.names, key=lambda name: name not in FRONT_NAMES)
    indices = _evenly_spaced(len(names), MAX_KEYPOINTS).tolist()
    return skeleton._replace(names=tuple(names[index] for index in indices)) if names else skeleton


def keypoint_features(
    points: FloatArray,
    times: DoubleArray,
    step_seconds: float,
    steps: range,
    animal: int | None = None,
    fallback_length: float = 1.0,
    completes_poses: bool = False,
) -> FloatArray:
    """Return an `animal`'s features (T, C); for None, their minima and maxima over all animals.

    `points` (A, F, P, D) cover the whole recording, with NaN where missing, and `times` (F,) are in
    seconds. Values that can't be computed are imputed with their median in the recording, so a
    step's columns don't depend on `steps`. `fallback_length` is the body length of animals with a
    single keypoint, in the unit of `points`. With `completes_poses`, missing keypoints are imputed
    first, so that they don't shift the centroid and all features that depend on it.
    """
    keypoints = _evenly_spaced(points.shape[2], MAX_KEYPOINTS)
    reference_steps = _evenly_spaced(int(times[-1] / step_seconds) + 1, NUM_REFERENCE_STEPS)
    indices = np.concatenate([reference_steps, np.arange(steps.start, steps.stop)])
    seconds = (indices[:, None] + np.linspace(0, 1, NUM_SAMPLES)) * step_seconds
    reference, requested = slice(len(reference_steps)), slice(len(reference_steps), None)
    with allowing_all_nan():
        poses = _resampled(points, times, seconds, keypoints)
        visible = np.isfinite(poses[..., 0]).all(axis=2).mean(axis=2)
        if completes_poses:
            poses = np.stack([_completed(samples, samples[reference, 0]) for samples in poses])
        poses = _normalised(poses, poses[:, reference, 0], fallback_length)
        animals = range(len(points)) if animal is None else [animal]
        by_animal = np.stack(
            [np.column_stack([visible[n], _columns(poses, n, step_seconds)]) for n in animals],
            dtype=np.float32,
        )
        extremes = [np.fmin.reduce(by_animal), np.fmax.reduce(by_animal)]
        columns = np.hstack(extremes) if animal is None else by_animal[0]
        medians = np.nan_to_num(np.nanmedian(columns[reference], axis=0))
    imputed = np.where(np.isfinite(columns[requested]), columns[requested], medians)
    return np.asarray(imputed.clip(-1e4, 1e4), np.float32)  # fits float16


def _evenly_spaced(num_items: int, max_items: int) -> IntArray:
    """Return up to `max_items` indices, including the first and the last."""
    return np.linspace(0, num_items - 1, min(num_items, max_items)).round().astype(np.int64)


def _resampled(
    points: FloatArray, times: DoubleArray, seconds: DoubleArray, keypoints: IntArray
) -> FloatArray:
    """Interpolate linearly at `seconds` (T, S); shape (A, T, S, P, D), NaN after the last frame."""
    before = (np.searchsorted(times, seconds, side="right") - 1).clip(0)
    after = np.minimum(before + 1, len(times) - 1)
    shares = (seconds - times[before]) / np.maximum(times[after] - times[before], 1e-9)
    shares = np.where(seconds > times[-1], np.nan, shares.clip(0, 1)).astype(np.float32)
    first, second = (points[:, frames[..., None], keypoints] for frames in (before, after))
    return np.asarray(first + shares[..., None, None] * (second - first))


def _completed(poses: FloatArray, reference: FloatArray) -> FloatArray:
    """Impute the missing keypoints of an animal's poses (..., P, D) from its visible ones.

    The median of the aligned `reference` poses (N, P, D) is fitted to each pose, and supplies the
    missing keypoints.
    """
    is_seen = np.isfinite(poses[..., 0])
    is_partial = is_seen.any(axis=-1) & ~is_seen.all(axis=-1)
    counts = np.isfinite(reference[..., 0]).sum(axis=1)
    if not is_partial.any() or counts.max() < 2:
        return poses
    typical = np.nanmedian(_superimposed(reference[counts > 1], reference[counts.argmax()]), axis=0)
    completed, partial = poses.copy(), poses[is_partial]
    completed[is_partial] = np.where(np.isnan(partial), _superimposed(typical, partial), partial)
    return completed


def _superimposed(poses: FloatArray, targets: FloatArray) -> FloatArray:
    """Rotate and shift poses (..., P, D) onto targets by their common points (Kabsch algorithm)."""
    is_common = np.isfinite(poses + targets)
    centre, target_centre = (
        np.nanmean(np.where(is_common, points, np.nan), axis=-2, keepdims=True)
        for points in (poses, targets)
    )
    source, target = (
        np.where(is_common, points, 0) for points in (poses - centre, targets - target_centre)
    )
    left, _, right = np.linalg.svd(source.swapaxes(-1, -2) @ target)
    left[..., -1] *= np.sign(np.linalg.det(left @ right))[..., None]  # no reflection
    return np.asarray((poses - centre) @ left @ right + target_centre, np.float32)


def _normalised(poses: FloatArray, reference: FloatArray, fallback_length: float) -> FloatArray:
    """Centre and scale poses by the median centroid and diameter of `reference` (A, N, P, D)."""
    centroids = np.nanmean(reference, axis=2, keepdims=True)
    origin = np.nan_to_num(np.nanmedian(centroids, axis=(0, 1, 2)))
    return np.asarray((poses - origin) / pose_length(reference, fallback_length), np.float32)


def _columns(poses: FloatArray, animal: int, step_seconds: float) -> FloatArray:
    """Return one animal's features (T, C), NaN where unknown, from all poses (A, T, S, P, D)."""
    samples, neighbour = poses[animal], _nearest_neighbour(poses, animal)
    pose, velocities = samples.mean(axis=1), (samples[:, -1] - samples[:, 0]) / step_seconds
    centroid, velocity = np.nanmean(pose, axis=1), np.nanmean(velocities, axis=1)
    offsets, headings = pose - centroid[:, None], _headings(samples)
    forward = _dot(velocity, headings[:, NUM_SAMPLES // 2])
    links = _unit(np.diff(pose, axis=1))
    posture = [
        centroid,
        offsets,
        _norm(offsets),
        _norm(pose[:, 1:] - pose[:, :1]),
        _dot(links[:, :-1], links[:, 1:]),  # cosine of the angle at each keypoint, in file order
    ]
    speeds = [
        velocities,
        _norm(velocities - velocity[:, None]),
        _norm(np.diff(samples, axis=1)).sum(axis=1) / step_seconds,  # includes oscillation
        _norm(velocity),
        forward,
        _norm(velocity - forward[:, None] * headings[:, NUM_SAMPLES // 2]),
        _norm(headings[:, -1] - headings[:, 0]) / step_seconds,  # turning rate
    ]
    parts = [*posture, *map(_compressed, speeds), _social(samples, neighbour, step_seconds)]
    return np.hstack([part.reshape(len(pose), -1) for part in parts], dtype=np.float32)


def _nearest_neighbour(poses: FloatArray, animal: int) -> FloatArray:
    """Return the poses (T, S, P, D) of the nearest other animal in each step; NaN if none."""
    centroids = np.nanmean(poses[:, :, NUM_SAMPLES // 2], axis=2)
    distances = np.nan_to_num(_norm(centroids - centroids[animal]), nan=np.inf, posinf=np.inf)
    distances[animal] = np.inf
    neighbour = poses[distances.argmin(axis=0), np.arange(poses.shape[1])]
    neighbour[np.isinf(distances.min(axis=0))] = np.nan
    return np.asarray(neighbour)


def _social(samples: FloatArray, neighbour: FloatArray, step_seconds: float) -> FloatArray:
    """Return the columns (T, C) of an animal relative to its neighbour; 0 if it has none."""
    middle = NUM_SAMPLES // 2
    pair = np.stack([samples, neighbour])
    poses, headings = pair[:, :, middle], _headings(pair)[:, :, middle]
    velocities = np.nanmean(pair[:, :, -1] - pair[:, :, 0], axis=2) / step_seconds
    centroids = np.nanmean(poses, axis=2)
    distance, direction = _norm(centroids[1] - centroids[0]), _unit(centroids[1] - centroids[0])
    # From each animal's first keypoint to all keypoints of the other, such as nose to tail.
    contacts = np.hstack([*_norm(poses[:, :, :1] - poses[::-1])])
    contacts = np.where(np.isnan(contacts), distance[:, None], contacts)
    columns = [
        # Proximity of the two animals; 0 is infinitely far.
        1 / (1 + np.column_stack([distance, contacts])),
        *_dot(headings, direction),  # Whether each of the two animals faces the other.
        _dot(*headings),
        *_compressed(_dot(velocities, direction)),  # approach and retreat
        _compressed(_norm(velocities[1])),
    ]
    return np.nan_to_num(np.column_stack(columns))


def _headings(samples: FloatArray) -> FloatArray:
    """Return unit vectors (..., S, D); with a single keypoint, the direction of its motion."""
    if samples.shape[-2] == 1:
        return _unit(np.gradient(samples[..., 0, :], axis=-2))
    return _unit(samples[..., 0, :] - np.nanmean(samples, axis=-2))


def _compressed(speeds: FloatArray) -> FloatArray:
    return np.arcsinh(speeds / SLOW_SPEED)


def _dot(first: NDArray[np.floating], second: NDArray[np.floating]) -> FloatArray:
    return np.asarray(np.einsum("...d,...d->...", first, second))


def _norm(vectors: NDArray[np.floating]) -> FloatArray:
    return np.sqrt(_dot(vectors, vectors))


def _unit(vectors: NDArray[np.floating]) -> FloatArray:
    return np.divide(vectors, _norm(vectors)[..., None] + 1e-6)
