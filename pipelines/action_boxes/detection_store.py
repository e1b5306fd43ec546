"""Detected actions beside the true ones: all that frame-mAP needs."""

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd
from numpy.typing import NDArray

from pipelines.io.arrays import BoolArray, DoubleArray
from pipelines.io.parquet import read_table, schema_of, write_rows

# Frame-mAP of action detection, as AVA's official evaluation computes it.
#
# G true boxes and D detected ones in a frame, K classes. Boxes are x1, y1, x2, y2, in any one unit.
#
# Per class all detections of all frames are ranked by score. A detection is right if the true box
# of its class and frame that it overlaps most has an IoU of at least the threshold and no
# higher-ranked detection has taken it. Average precision is the area under the precision envelope
# at every recall (Pascal VOC 2010 and later, not COCO's 101 points); classes that no frame shows
# do not count. Of equal scores the earlier comes first; the official order there is arbitrary.
#
# Source: get_ava_performance.py and its object_detection_evaluation of the ActivityNet challenge.
# It keeps the 50 highest (box, class) pairs of a frame; SlowFast's copy keeps all.

IOU_THRESHOLD = 0.5
MAX_LABELS_PER_FRAME = 50


@dataclass(frozen=True)
class ScoredFrame:
    true_boxes: DoubleArray  # (G, 4)
    is_true: BoolArray  # (G, K), which classes each true box shows
    boxes: DoubleArray  # (D, 4)
    scores: DoubleArray  # (D, K)


def frame_average_precisions(
    frames: Sequence[ScoredFrame], max_labels_per_frame: int | None = MAX_LABELS_PER_FRAME
) -> DoubleArray:
    """Average precision of every class.

    Frames without detections count, too. Of each frame so many (box, class) pairs count; None for
    all. Gives (K,), in 0..1; NaN for a class without a true box.
    """
    parts = [_judged(frame, max_labels_per_frame) for frame in frames]
    classes, scores, is_right = map(np.concatenate, zip(*parts, strict=True))
    num_true = np.sum([frame.is_true.sum(axis=0) for frame in frames], axis=0)
    return np.array(
        [
            average_precision(scores[classes == k], is_right[classes == k], int(count))
            for k, count in enumerate(num_true)
        ]
    )


def average_precision(scores: DoubleArray, is_right: BoolArray, num_true: int) -> float:
    """Area under the envelope of precision over recall; NaN where there is no true box."""
    if num_true == 0:
        return float("nan")
    order = np.argsort(-scores, kind="stable")
    right = np.cumsum(is_right[order])
    precision = right / np.arange(1, len(order) + 1)
    envelope = np.maximum.accumulate(precision[::-1])[::-1]
    return float(np.sum(envelope * np.diff(right, prepend=0)) / num_true)


def intersection_over_union(first: DoubleArray, second: DoubleArray) -> DoubleArray:
    """IoU of every pair, (A, 4) and (B, 4) -> (A, B); 0 where neither box has an area."""
    upper = np.maximum(first[:, None, :2], second[None, :, :2])
    lower = np.minimum(first[:, None, 2:], second[None, :, 2:])
    common = np.prod(np.clip(lower - upper, 0, None), axis=2)
    union = _areas(first)[:, None] + _areas(second)[None] - common
    return np.divide(common, union, out=np.zeros_like(common), where=union > 0)


def _judged(
    frame: ScoredFrame, max_labels: int | None
) -> tuple[NDArray[np.int64], DoubleArray, BoolArray]:
    """Class, score and rightness of every (box, class) pair of a frame that counts."""
    if not (np.isfinite(frame.boxes).all() and np.isfinite(frame.scores).all()):
        raise ValueError("detected boxes or scores are not finite")
    has_area = (frame.boxes[:, 2:] > frame.boxes[:, :2]).all(axis=1)
    boxes, scores = frame.boxes[has_area], frame.scores[has_area]
    pairs = np.argsort(-scores, axis=None, kind="stable")[:max_labels]
    rows, classes = np.divmod(pairs, frame.scores.shape[1])
    overlaps = intersection_over_union(boxes, frame.true_boxes)
    is_right = np.zeros(len(pairs), dtype=bool)
    for k in np.flatnonzero(frame.is_true.any(axis=0)):
        ours = np.flatnonzero(classes == k)
        is_right[ours] = _matched(overlaps[rows[ours]][:, frame.is_true[:, k]])
    return classes, scores[rows, classes], is_right


def _matched(overlaps: DoubleArray) -> BoolArray:
    """Which detections, ranked, take a true box, from their IoU (D, G) with G > 0."""
    taken: set[int] = set()
    is_right = np.zeros(len(overlaps), dtype=bool)
    for rank, overlap in enumerate(overlaps):
        best = int(overlap.argmax())
        if overlap[best] >= IOU_THRESHOLD and best not in taken:
            taken.add(best)
            is_right[rank] = True
    return is_right


def _areas(boxes: DoubleArray) -> DoubleArray:
    return np.prod(np.clip(boxes[:, 2:] - boxes[:, :2], 0, None), axis=1)


RULE = "detect_actions"
CORNERS = ["x1", "y1", "x2", "y2"]


class DetectionRow(NamedTuple):
    """Detected actions beside the true ones of the same frames, for `average_precisions`.

    Each box has a row, sorted by video and time. Actions that are not evaluated are left out.
    """

    video_id: str
    timestamp: int  # Second of the annotated frame, as in the action boxes.
    is_true: bool  # Whether the box was annotated and not detected.
    x1: float  # Left side, as a share of the width.
    y1: float  # Top side, as a share of the height.
    x2: float  # Right side, as a share of the width.
    y2: float  # Bottom side, as a share of the height.
    actions: list[str]  # A true box lists the actions of its person, a detected box all actions.
    scores: list[float]  # Probability of each action; 1 in a true box.


def write_detections(path: Path, rows: Iterable[DetectionRow], stamp: Mapping[str, str]) -> None:
    """Write rows, sorted by video and time, true boxes last."""
    ordered = sorted(rows, key=lambda row: (row.video_id, row.timestamp, row.is_true))
    write_rows(path, ordered, DetectionRow, stamp)


def read_detections(path: Path) -> pd.DataFrame:
    return read_table(path, schema_of(DetectionRow), RULE)


def average_precisions(
    detections: pd.DataFrame, max_labels_per_frame: int | None = MAX_LABELS_PER_FRAME
) -> dict[str, float]:
    """Average precision of every class that some true box shows, 0..1; their mean is frame-mAP."""
    if not detections["is_true"].any():
        raise ValueError("no true box; expected those of the test frames among the detections")
    classes = sorted({name for names in detections["actions"] for name in names})
    position = {name: index for index, name in enumerate(classes)}
    frames = []
    for _, rows in detections.groupby(["video_id", "timestamp"]):
        is_true = rows["is_true"].to_numpy()
        boxes = rows[CORNERS].to_numpy(np.float64)
        scores = np.zeros((len(rows), len(classes)))
        for row, (names, values) in enumerate(zip(rows["actions"], rows["scores"], strict=True)):
            scores[row, [position[name] for name in names]] = values
        true_scores = scores[is_true] > 0
        frames.append(ScoredFrame(boxes[is_true], true_scores, boxes[~is_true], scores[~is_true]))
    precisions = frame_average_precisions(frames, max_labels_per_frame).tolist()
    return {
        name: value
        for name, value in zip(classes, precisions, strict=True)
        if not math.isnan(value)
    }
