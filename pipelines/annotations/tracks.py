"""Where each animal is in each frame, whichever program has tracked it.

A animals, F frames, N rows of a file, P points of a body.
"""

import warnings
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from pipelines.io.arrays import FloatArray
from pipelines.io.errors import DatasetError

MAX_SUBJECTS = 100
# Of all animals together: 20 animals for a day at 30 frames a second.
MAX_BOXES = 52_000_000
# DeepLabCut also writes points that it has not seen. Those that are less likely are left out.
LEAST_LIKELIHOOD = 0.3


class Tracks(NamedTuple):
    subjects: tuple[str, ...]  # "" for the only animal, where it has no name
    # Left, top, right and bottom in px, (A, F, 4); not a number where the animal is not seen.
    boxes: FloatArray
    is_relative: bool = False  # whether they are shares of the picture's width and height instead
    is_fixed: bool = False  # whether F is 1 and these are parts of the picture, such as cages


def boxes_around(points: ArrayLike) -> FloatArray:
    """Boxes (..., 4) around the points (..., P, 2) that are known."""
    with warnings.catch_warnings(action="ignore", category=RuntimeWarning):
        corners = [extreme(points, axis=-2) for extreme in (np.nanmin, np.nanmax)]
    return np.concatenate(corners, axis=-1, dtype=np.float32)


def boxes_at(centres: FloatArray, sizes: FloatArray | float) -> FloatArray:
    """Boxes (..., 4) of their centres and their widths and heights, each (..., 2)."""
    return np.concatenate([centres - sizes / 2, centres + sizes / 2], axis=-1, dtype=np.float32)


def by_frame(path: Path, subjects: Sequence[str], frames: ArrayLike, boxes: FloatArray) -> Tracks:
    """Tracks of the boxes (A, N, 4) in some frames (N,)."""
    tracks, numbers = _empty(path, subjects, frames)
    tracks.boxes[:, numbers] = boxes
    return tracks


def by_row(path: Path, subjects: Sequence[str], frames: ArrayLike, boxes: FloatArray) -> Tracks:
    """Tracks of rows, each with a subject, a frame and a box."""
    places = {name: place for place, name in enumerate(dict.fromkeys(subjects))}
    tracks, numbers = _empty(path, [*places], frames)
    tracks.boxes[[places[name] for name in subjects], numbers] = boxes
    return tracks


def _empty(path: Path, subjects: Sequence[str], frames: ArrayLike) -> tuple[Tracks, np.ndarray]:
    numbers = np.asarray(frames, np.float64)
    if not len(numbers) or not subjects:
        raise DatasetError(f"{path}: expected the places of animals, found none")
    if len(subjects) > MAX_SUBJECTS:
        raise DatasetError(
            f"{path}: expected at most {MAX_SUBJECTS} animals, found {len(subjects)} tracks; join "
            "those of one animal in the program that tracked them"
        )
    is_usable = (
        (numbers >= 0) & (numbers == numbers.round()) & (numbers < MAX_BOXES / len(subjects))
    )
    if not is_usable.all():
        raise DatasetError(
            f"{path}: expected numbers of frames from 0 to {MAX_BOXES // len(subjects)}, found "
            f"{numbers[~is_usable][0]:g}"
        )
    boxes = np.full((len(subjects), int(numbers.max()) + 1, 4), np.nan, np.float32)
    return Tracks(tuple(subjects), boxes), numbers.astype(np.int64)


def deeplabcut_boxes(
    columns: Sequence[Sequence[str]], values: np.ndarray
) -> tuple[list[str], FloatArray]:
    """The animals and their boxes (A, N, 4) in rows of DeepLabCut's table.

    Its columns are called (scorer, bodypart, coordinate), with the individual after the scorer
    where there may be several. The individual `single` stands for parts of the arena.
    """
    places: dict[str, dict[str, dict[str, int]]] = {}
    for place, (*owner, part, coordinate) in enumerate(columns):
        subject = owner[1] if len(owner) > 1 else ""
        places.setdefault(subject, {}).setdefault(part, {})[coordinate] = place
    if len(places) > 1:
        places.pop("single", None)
    boxes = []
    for parts in places.values():
        points = values[:, [[part["x"], part["y"]] for part in parts.values()]].astype(np.float32)
        for number, axes in enumerate(parts.values()):
            if "z" in axes:
                raise ValueError("points in space; use the file of this camera")
            if "likelihood" in axes:
                points[values[:, axes["likelihood"]] < LEAST_LIKELIHOOD, number] = np.nan
        boxes.append(boxes_around(points))
    return [*places], np.stack(boxes)
