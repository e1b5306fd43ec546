import math

import numpy as np
import pytest

from pipelines.papers.action_boxes.detection_store import (
    DetectionRow,
    ScoredFrame,
    average_precisions,
    frame_average_precisions,
    read_detections,
    write_detections,
)

LEFT, RIGHT = (0.0, 0.0, 0.4, 1.0), (0.5, 0.0, 1.0, 1.0)
NAMES = ["run", "sit", "stand"]


def detected(second, corners, *scores):
    return DetectionRow("v", second, False, *corners, NAMES, list(scores))


def annotated(second, corners, *names):
    return DetectionRow("v", second, True, *corners, list(names), [1.0] * len(names))


# "stand": ranked right, wrong, right of 2 true: (1 + 2/3) / 2. "sit": wrong, right of 1: 1/2.
ROWS = [
    annotated(902, LEFT, "stand", "sit"),
    annotated(903, RIGHT, "stand"),
    annotated(904, RIGHT),
    detected(902, LEFT, 0.25, 0.5, 0.75),
    detected(903, RIGHT, 0.0, 0.625, 0.25),
    detected(904, RIGHT, 0.0, 0.125, 0.5),
]


def test_hand_computed_precisions(tmp_path):
    path = tmp_path / "detections.parquet"
    write_detections(path, ROWS, {})

    found = average_precisions(read_detections(path))

    # "run" is shown by nobody.
    assert found == pytest.approx({"stand": (1 + 2 / 3) / 2, "sit": 0.5})


def frame(true_boxes, classes, boxes, scores):
    """A frame; `classes` are rows of zeros and ones."""
    num_classes = len((classes or scores)[0])
    return ScoredFrame(
        np.array(true_boxes, float).reshape(-1, 4),
        np.array(classes, bool).reshape(-1, num_classes),
        np.array(boxes, float).reshape(-1, 4),
        np.array(scores, float).reshape(-1, num_classes),
    )


def literal_average_precisions(frames, max_labels, threshold=0.5):
    """The official evaluation, step by step, over plain lists."""
    num_classes = frames[0].is_true.shape[1]
    answer = []
    for k in range(num_classes):
        judged, num_true = [], 0
        for found in frames:
            pairs = [
                (score, box, label)
                for box, row in zip(found.boxes.tolist(), found.scores.tolist(), strict=True)
                for label, score in enumerate(row)
            ]
            pairs.sort(key=lambda pair: -pair[0])
            truth = [
                b for b, t in zip(found.true_boxes.tolist(), found.is_true, strict=True) if t[k]
            ]
            num_true += len(truth)
            taken = [False] * len(truth)
            for score, box, label in pairs[:max_labels]:
                if label != k or box[0] >= box[2] or box[1] >= box[3]:
                    continue
                overlaps = [literal_iou(box, other) for other in truth]
                is_right = False
                if overlaps and max(overlaps) >= threshold:
                    best = overlaps.index(max(overlaps))
                    is_right, taken[best] = not taken[best], True
                judged.append((score, is_right))
        answer.append(literal_area(judged, num_true))
    return answer


def literal_iou(first, second):
    width = min(first[2], second[2]) - max(first[0], second[0])
    height = min(first[3], second[3]) - max(first[1], second[1])
    common = max(0.0, width) * max(0.0, height)
    areas = [(box[2] - box[0]) * (box[3] - box[1]) for box in (first, second)]
    return common / (sum(areas) - common)


def literal_area(judged, num_true):
    """Sum over recall steps of the highest precision from there on."""
    if num_true == 0:
        return math.nan
    judged.sort(key=lambda pair: -pair[0])
    recall, precision, right = [0.0], [0.0], 0
    for rank, (_, is_right) in enumerate(judged, start=1):
        right += is_right
        recall.append(right / num_true)
        precision.append(right / rank)
    recall.append(1.0)
    precision.append(0.0)
    for place in reversed(range(len(precision) - 1)):
        precision[place] = max(precision[place], precision[place + 1])
    return sum(
        (recall[place] - recall[place - 1]) * precision[place] for place in range(1, len(recall))
    )


def random_frames(seed, num_frames=12, num_classes=4):
    """Detections about the true boxes, some doubled, some astray, some without area."""
    rng = np.random.default_rng(seed)
    frames = []
    for _ in range(num_frames):
        corners = rng.uniform(0, 0.6, (rng.integers(0, 4), 2))
        true_boxes = np.hstack([corners, corners + rng.uniform(0.1, 0.4, corners.shape)])
        nearby = np.repeat(true_boxes, 2, axis=0) + rng.normal(0, 0.05, (2 * len(corners), 4))
        astray = rng.uniform(0, 1, (rng.integers(0, 3), 4))
        boxes = np.vstack([nearby, astray])
        scores = rng.permutation(len(boxes) * num_classes).reshape(-1, num_classes) + rng.uniform()
        frames.append(
            ScoredFrame(true_boxes, rng.random((len(corners), num_classes)) < 0.4, boxes, scores)
        )
    return frames


def test_iou_of_half_is_enough_and_less_is_not():
    truth = [(0.0, 0.0, 1.0, 1.0)]
    half, less = (0.0, 0.0, 0.5, 1.0), (0.0, 0.0, 0.49, 1.0)

    assert frame_average_precisions([frame(truth, [[1]], [half], [[0.1]])]) == [1]
    assert frame_average_precisions([frame(truth, [[1]], [less], [[0.1]])]) == [0]


def test_a_detection_whose_best_true_box_is_taken_takes_no_other():
    # COCO's matching would give the second detection the second box, which it overlaps by 0.6.
    truth = [(0.0, 0.0, 1.0, 1.0), (0.0, 0.0, 0.6, 1.0)]
    boxes = [(0.0, 0.0, 1.0, 1.0), (0.0, 0.0, 0.9, 1.0)]

    (found,) = frame_average_precisions([frame(truth, [[1], [1]], boxes, [[0.9], [0.8]])])
    assert found == pytest.approx(0.5)


@pytest.mark.parametrize("max_labels", [None, 5, 50])
@pytest.mark.parametrize("seed", range(6))
def test_agrees_with_a_literal_loop(seed, max_labels):
    frames = random_frames(seed)

    found = frame_average_precisions(frames, max_labels)
    np.testing.assert_allclose(found, literal_average_precisions(frames, max_labels), rtol=1e-12)
