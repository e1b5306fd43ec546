"""Frame-mAP for action detection, and Parquet storage of detections with their ground truth."""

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

# Frame-mAP follows AVA's official evaluation.
#
# Shapes: G ground-truth boxes and D detections per frame, K classes. Boxes are x1, y1, x2, y2.
#
# For each class, the detections of all frames are ranked by score. A detection is a true positive
# if its best-overlapping ground-truth box of that class reaches the IoU threshold and is not yet
# matched. Average precision uses all-point interpolation (Pascal VOC 2010, not COCO's 101 points).
# Classes without ground truth are ignored. Ties keep their order; the official order is arbitrary.
#
# Source: get_ava_performance.py and object_detection_evaluation of the ActivityNet challenge. It
# keeps the top 50 (box, class) pairs per frame; SlowFast's copy keeps all.

IOU_THRESHOLD = 0.5
MAX_LABELS_PER_FRAME = 50


@dataclass(frozen=True)
class ScoredFrame:
    true_boxes: DoubleArray  # Ground-truth boxes (G, 4).
    is_true: BoolArray  # Their multi-hot labels (G, K).
    boxes: DoubleArray  # Detected boxes (D, 4).
    scores: DoubleArray  # Their class scores (D, K).


def frame_average_precisions(
    frames: Sequence[ScoredFrame], max_labels_per_frame: int | None = MAX_LABELS_PER_FRAME
) -> DoubleArray:
    """Return the average precision (K,) of each class in 0..1, or NaN without ground truth.

    Pass all frames, including those without detections. Only the top `max_labels_per_frame` (box,
    class) pairs of each frame are evaluated, or all if it is None.
    """
    parts = [_match_frame(frame, max_labels_per_frame) for frame in frames]
    classes, scores, is_true_positive = map(np.concatenate, zip(*parts, strict=True))
    num_true = np.sum([frame.is_true.sum(axis=0) for frame in frames], axis=0)
    return np.array(
        [
            average_precision(scores[classes == k], is_true_positive[classes == k], int(count))
            for k, count in enumerate(num_true)
        ]
    )


def average_precision(scores: DoubleArray, is_true_positive: BoolArray, num_true: int) -> float:
    """Return the area under the interpolated precision-recall curve; NaN without ground truth."""
    if num_true == 0:
        return float("nan")
    order = np.argsort(-scores, kind="stable")
    true_positives = np.cumsum(is_true_positive[order])
    precision = true_positives / np.arange(1, len(order) + 1)
    envelope = np.maximum.accumulate(precision[::-1])[::-1]
    return float(np.sum(envelope * np.diff(true_positives, prepend=0)) / num_true)


def intersection_over_union(first: DoubleArray, second: DoubleArray) -> DoubleArray:
    """Return the pairwise IoU, (A, 4) and (B, 4) -> (A, B); 0 where both boxes are empty."""
    upper = np.maximum(first[:, None, :2], second[None, :, :2])
    lower = np.minimum(first[:, None, 2:], second[None, :, 2:])
    common = np.prod(np.clip(lower - upper, 0, None), axis=2)
    union = _areas(first)[:, None] + _areas(second)[None] - common
    return np.divide(common, union, out=np.zeros_like(common), where=union > 0)


def _match_frame(
    frame: ScoredFrame, max_labels: int | None
) -> tuple[NDArray[np.int64], DoubleArray, BoolArray]:
    """Return the class, score and true-positive flag of a frame's top (box, class) pairs."""
    if not (np.isfinite(frame.boxes).all() and np.isfinite(frame.scores).all()):
        raise ValueError("detected boxes or scores are not finite")
    boxes, scores = frame.boxes, frame.scores
    pairs = np.argsort(-scores, axis=None, kind="stable")[:max_labels]
    # As in the official script, boxes without area count towards the limit.
    pairs = pairs[_areas(boxes)[pairs // scores.shape[1]] > 0]
    rows, classes = np.divmod(pairs, frame.scores.shape[1])
    overlaps = intersection_over_union(boxes, frame.true_boxes)
    is_true_positive = np.zeros(len(pairs), dtype=bool)
    for k in np.flatnonzero(frame.is_true.any(axis=0)):
        in_class = np.flatnonzero(classes == k)
        is_true_positive[in_class] = _greedy_match(overlaps[rows[in_class]][:, frame.is_true[:, k]])
    return classes, scores[rows, classes], is_true_positive


def _greedy_match(overlaps: DoubleArray) -> BoolArray:
    """Flag true positives by greedy matching, given the IoU (detections by rank, true boxes)."""
    taken: set[int] = set()
    is_true_positive = np.zeros(len(overlaps), dtype=bool)
    for rank, overlap in enumerate(overlaps):
        best = int(overlap.argmax())
        if overlap[best] >= IOU_THRESHOLD and best not in taken:
            taken.add(best)
            is_true_positive[rank] = True
    return is_true_positive


def _areas(boxes: DoubleArray) -> DoubleArray:
    return np.prod(np.clip(boxes[:, 2:] - boxes[:, :2], 0, None), axis=1)


RULE = "detect_actions"
CORNERS = ["x1", "y1", "x2", "y2"]


class DetectionRow(NamedTuple):
    """Action detections and the ground truth of the same frames, for `average_precisions`.

    One row per box, sorted by video and time. Actions that are not evaluated are omitted.
    """

    video_id: str
    timestamp: int  # Time of the annotated frame in seconds, as in the action boxes.
    is_true: bool  # True for a ground-truth box, false for a detection.
    x1: float  # Left edge, as a fraction of the width.
    y1: float  # Top edge, as a fraction of the height.
    x2: float  # Right edge, as a fraction of the width.
    y2: float  # Bottom edge, as a fraction of the height.
    actions: list[str]  # The person's actions for ground truth; all actions for a detection.
    scores: list[float]  # Probability of each action; 1 for ground truth.


def write_detections(path: Path, rows: Iterable[DetectionRow], stamp: Mapping[str, str]) -> None:
    """Write rows, sorted by video and time, ground truth last."""
    ordered = sorted(rows, key=lambda row: (row.video_id, row.timestamp, row.is_true))
    write_rows(path, ordered, DetectionRow, stamp)


def read_detections(path: Path) -> pd.DataFrame:
    return read_table(path, schema_of(DetectionRow), RULE)


def average_precisions(
    detections: pd.DataFrame, max_labels_per_frame: int | None = MAX_LABELS_PER_FRAME
) -> dict[str, float]:
    """Return the average precision (0..1) of each class with ground truth; the mean is mAP."""
    if not detections["is_true"].any():
        raise ValueError("the detections table has no ground-truth box")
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
