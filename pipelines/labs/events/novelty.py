"""Novelty detection for recordings: are the scene, flicker or frame rate unlike those of training?

A scene is described by its mean brightness on a coarse grid. Its novelty score is the distance to
the nearest training recording, relative to such distances among the training recordings.

Shapes: R recordings, C grid cells.
"""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path

import numpy as np

from pipelines.features.descriptors.motion_volume import open_motion
from pipelines.io.arrays import FloatArray
from pipelines.io.errors import UnreadableVideoError
from pipelines.labs.features.frame_pairs import GREY_SIZE
from pipelines.labs.features.frame_rates import SAMPLE_SECONDS, rate_at
from pipelines.labs.features.step_features import StepFeatures, absent_steps, field_names

# A scene counts as out of distribution if its novelty score is above this.
MAX_NOVELTY = 2.0
# The novelty score's denominator is this quantile of the nearest-neighbour distances among the
# training scenes, but at least this many grey levels.
USUAL_QUANTILE, MIN_USUAL_DISTANCE = 0.9, 4.0
# Flicker gets a warning above `FLICKER_FACTOR` times the training maximum plus `FLICKER_LEVELS`.
FLICKER_FACTOR, FLICKER_LEVELS = 2.0, 1.0
# The frame rate is measured in up to this many parts of a recording, of at least this duration.
MAX_RATE_SAMPLES, MIN_PART_SECONDS = 6, 10


def mean_scene(blocks: Iterable[StepFeatures]) -> FloatArray | None:
    """Return the mean brightness (C,) over the steps in which the animal is tracked, if any."""
    sums, num_steps = [], 0
    for block in blocks:
        if "brightness" in field_names(block):
            brightness = block["brightness"][~absent_steps(block)]
            sums.append(brightness.sum(axis=0, dtype=np.float64))
            num_steps += len(brightness)
    return np.asarray(np.sum(sums, axis=0) / num_steps, np.float32) if num_steps else None


def training_scenes(recordings: Sequence[StepFeatures]) -> FloatArray | None:
    """Return the scenes (R, C) of training recordings; None if they have no brightness field."""
    scenes = [scene for features in recordings if (scene := mean_scene([features])) is not None]
    return np.stack(scenes) if scenes else None


def novelty_score(scene: FloatArray, scenes: FloatArray) -> float:
    """Return the novelty score of a scene (C,); up to about 1, it resembles `scenes` (R, C)."""

    def distances(query: FloatArray) -> FloatArray:
        return np.sort(np.sqrt(np.square(scenes - query).mean(axis=1)))

    # Skip each scene's distance to itself. A hundred scenes suffice to estimate the quantile.
    nearest = [distances(query)[:2].max() for query in scenes[:: 1 + len(scenes) // 100]]
    usual = max(float(np.quantile(nearest, USUAL_QUANTILE)), MIN_USUAL_DISTANCE)
    return float(distances(scene)[0]) / usual


def flicker(blocks: Iterable[StepFeatures]) -> float:
    """Return the lower quartile of the grid cells' frame differences, averaged over time.

    Animals change only a part of the image, but flicker, noise and camera shake change all of it.
    The unit is grey levels.
    """
    total, num_steps = 0.0, 0
    for block in (block for block in blocks if "places" in field_names(block)):
        differences = block["places"][~absent_steps(block)].astype(np.float32)
        total += float(np.quantile(differences, 0.25, axis=1).sum())
        num_steps += len(differences)
    return total / max(num_steps, 1)


def sampled_frame_rates(
    video: Path, blocks: Iterable[StepFeatures], step_seconds: float
) -> list[float]:
    """Return the frame rate, after subsampling and without repeated frames, in a few equal parts.

    Repeated frames can be recognised only while something moves, so each part of the recording is
    measured where it is most active. Parts with under half the highest activity are left out.
    """
    grids = (
        block["brightness"].astype(np.float32)
        for block in blocks
        if "brightness" in field_names(block)
    )
    by_block = [abs(np.diff(grid, axis=0, prepend=grid[:1])).max(1) for grid in grids]
    if not by_block:
        return []
    changes = np.concatenate(by_block)
    sample_steps = min(round(SAMPLE_SECONDS / step_seconds), len(changes))
    activity = np.convolve(np.sqrt(changes), np.ones(sample_steps), "valid")
    num_parts = int(np.clip(len(changes) * step_seconds / MIN_PART_SECONDS, 1, MAX_RATE_SAMPLES))
    parts = np.array_split(np.arange(len(activity)), num_parts)
    peaks = np.array([steps[activity[steps].argmax()] for steps in parts])
    starts = (step_seconds * peaks[activity[peaks] >= activity.max() / 2]).tolist()
    with suppress(UnreadableVideoError), open_motion(video, GREY_SIZE, step_seconds) as subsampled:
        return [min(rate_at(video, start), subsampled.fps) for start in starts]
    return []
