"""Person detectors, and storage of their bounding boxes.

Boxes from an external detector can be read from Parquet or CSV with the columns of `BoxRow`; extra
columns are ignored.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, NamedTuple, cast

import cv2
import numpy as np
import pandas as pd

from pipelines.io.arrays import FloatArray
from pipelines.io.errors import ConfigError, ContractError
from pipelines.io.file_identity import file_digest
from pipelines.io.large_tables import read_in_chunks
from pipelines.io.parquet import Float32, Int64, read_table, schema_of, write_table
from pipelines.settings.motion import HOG_HEIGHT_PX, PeopleParameters
from pipelines.video.picture import FrameArray


class BoxRow(NamedTuple):
    """One row per person bounding box, sorted by video and frame.

    Frames without detections have no rows. Frames that the detector skipped repeat the latest
    boxes. The stamp also has `detector` (none, or file for external boxes), and the name, digest
    and licence of its weights or file: `weights`, `weights_sha256` (empty if built in) and
    `weights_licence`.
    """

    video_id: str
    frame: Int64  # Frame index in the original video, from 0.
    x1: Float32  # Left edge, in px at the video's original display size.
    y1: Float32  # Top edge, in px.
    x2: Float32  # Right edge, in px.
    y2: Float32  # Bottom edge, in px.
    score: Float32  # Detection score; its scale depends on the detector.


BOXES_SCHEMA = schema_of(BoxRow)
RULE = "detect_people"
CORNERS = ["x1", "y1", "x2", "y2"]


class FrameBoxes(NamedTuple):
    """Boxes of one frame: ``(M, 5)`` of x1, y1, x2, y2 and score."""

    video_id: str
    frame: int
    boxes: FloatArray


def write_boxes(path: Path, frames: Iterable[FrameBoxes], stamp: Mapping[str, str]) -> None:
    rows = [(video_id, frame, *box) for video_id, frame, boxes in frames for box in boxes.tolist()]
    write_table(path, pd.DataFrame(rows, columns=BOXES_SCHEMA.names), BOXES_SCHEMA, stamp)


class BoxesTable:
    """Lookup of boxes by video and frame, from an iterable or a file written by `write_boxes`."""

    def __init__(self, source: Path | Iterable[FrameBoxes]) -> None:
        if isinstance(source, Path):
            source = _by_frame(read_table(source, BOXES_SCHEMA, RULE))
        self._by_video: defaultdict[str, dict[int, FloatArray]] = defaultdict(dict)
        for video_id, frame, boxes in source:
            self._by_video[video_id][frame] = boxes

    def boxes_of(self, video_id: str, scale: float = 1.0) -> list[FloatArray]:
        """Return one array ``(M, 4)`` per frame, up to the video's last frame with a box.

        Coordinates are in px of the display size, multiplied by `scale`.
        """
        frames = self._by_video.get(video_id, {})
        no_boxes = np.empty((0, 5), np.float32)
        per_frame = [frames.get(number, no_boxes) for number in range(max(frames, default=-1) + 1)]
        return [boxes[:, :4] * np.float32(scale) for boxes in per_frame]


def read_external_boxes(path: Path, video_ids: Iterable[str], min_score: float) -> list[FrameBoxes]:
    """Read an external detector's boxes for the given videos, without holding those of others.

    The file is CSV or Parquet, depending on its suffix, with the columns of `BOXES_SCHEMA`.
    """
    ids, tables = list(video_ids), []
    for chunk in read_in_chunks(path, dict.fromkeys(BOXES_SCHEMA.names, float) | {"video_id": str}):
        # Compared in float64, a detector's float32 score of 0.7 would be below 0.7.
        is_confident = chunk["score"].to_numpy(np.float32) >= np.float32(min_score)
        rows = chunk[is_confident & chunk["video_id"].isin(ids)]
        if len(rows):
            tables.append(rows)
    return [*_by_frame(pd.concat(tables))] if tables else []


def _by_frame(table: pd.DataFrame) -> Iterator[FrameBoxes]:
    boxes = table[[*CORNERS, "score"]].to_numpy(np.float32)
    for key, rows in table.groupby(["video_id", "frame"]).indices.items():
        video_id, frame = cast("tuple[str, int]", key)
        yield FrameBoxes(str(video_id), int(frame), boxes[rows])


# People are detected so that camera motion estimation can mask them out.
#
# - A detector takes an RGB frame ``(H, W, 3)`` in 0..255 and returns ``(M, 5)`` float32: left, top,
#   right and bottom in px, clipped to the frame, and a score.
# - Weights are loaded from a local path, never downloaded.
#
# References: Dalal and Triggs, CVPR 2005 (HOG); Ge et al., "YOLOX", arXiv 2107.08430; torchvision's
# detectors, where person is COCO label 1.

Detector = Callable[[FrameArray], FloatArray]

# Relative padding of the frame: the 128 px HOG window extends 16 px above and below a person.
HOG_MARGIN = 0.15
HOG_STRIDE_PX = 8
HOG_SCALE = 1.05

# YOLOX: side of the square input, strides of the three output grids, grey level of the padding, and
# IoU threshold of non-maximum suppression.
YOLOX_SIDE = 416
YOLOX_STRIDES = (8, 16, 32)
YOLOX_PADDING = 114
YOLOX_OVERLAP = 0.45
YOLOX_COLUMNS = 85

TORCHVISION_PERSON = 1


def build_detector(parameters: PeopleParameters) -> Detector:
    detect = DETECTORS[parameters.detector](parameters)

    def confident(frame: FrameArray) -> FloatArray:
        boxes = clipped(detect(frame), *frame.shape[:2])
        return boxes[boxes[:, 4] >= parameters.min_score]

    return confident


def origin(parameters: PeopleParameters) -> dict[str, str]:
    """Return the detector's provenance: its name and its weights' name, checksum and licence."""
    name, checksum, licence = "", "", parameters.licence
    if parameters.path is not None:
        path = _existing(parameters)
        name, checksum = path.name, file_digest(path)
    elif parameters.detector == "hog":
        name, licence = f"OpenCV {cv2.__version__}, built in", "Apache-2.0"
    return {
        "detector": parameters.detector,
        "weights": name,
        "weights_sha256": checksum,
        "weights_licence": licence,
    }


def clipped(boxes: FloatArray, height: int, width: int) -> FloatArray:
    """Clip boxes ``(M, 5)`` to the frame, dropping those outside it."""
    inside = np.asarray(boxes, np.float32).reshape(-1, 5).copy()
    inside[:, 0:4:2] = inside[:, 0:4:2].clip(0, width - 1)
    inside[:, 1:4:2] = inside[:, 1:4:2].clip(0, height - 1)
    return inside[(inside[:, 2] > inside[:, 0]) & (inside[:, 3] > inside[:, 1])]


def _existing(parameters: PeopleParameters) -> Path:
    if parameters.path is None:
        raise ConfigError(
            f"people.path: the detector {parameters.detector} needs a file; set its path, or use "
            "the detector hog, which needs none"
        )
    path = Path(parameters.path)
    if not path.is_file():
        raise ConfigError(f"people.path: no such file: {path}")
    return path


def _build_hog(parameters: PeopleParameters) -> Detector:
    hog = cv2.HOGDescriptor()
    hog.setSVMDetector(np.array(cv2.HOGDescriptor.getDefaultPeopleDetector(), np.float32))
    window_width, window_height = hog.winSize

    def detect(frame: FrameArray) -> FloatArray:
        height, width = frame.shape[:2]
        factor = max(1.0, HOG_HEIGHT_PX / height)
        image = cv2.resize(frame, (round(width * factor), round(height * factor)))
        margin = round(HOG_MARGIN * image.shape[0])
        image = cv2.copyMakeBorder(image, margin, margin, margin, margin, cv2.BORDER_REPLICATE)
        if image.shape[0] < window_height or image.shape[1] < window_width:
            return np.empty((0, 5), np.float32)
        stride = (HOG_STRIDE_PX, HOG_STRIDE_PX)
        rectangles, scores = hog.detectMultiScale(image, winStride=stride, scale=HOG_SCALE)
        xywh = np.asarray(rectangles, np.float32).reshape(-1, 4)
        score_column = np.asarray(scores, np.float32).reshape(-1, 1)
        corners = np.hstack([xywh[:, :2], xywh[:, :2] + xywh[:, 2:]]) - np.float32(margin)
        return np.hstack([corners / np.float32(factor), score_column])

    return detect


def _build_onnx(parameters: PeopleParameters) -> Detector:
    path = _existing(parameters)
    try:
        network = cv2.dnn.readNetFromONNX(str(path))
    except cv2.error as error:
        raise ConfigError(f"people.path: {path} is not a valid ONNX model: {error}") from error

    def detect(frame: FrameArray) -> FloatArray:
        # Letterbox: resize the frame into the top left of a grey square.
        height, width = frame.shape[:2]
        factor = min(YOLOX_SIDE / height, YOLOX_SIDE / width)
        small = cv2.resize(frame, (max(1, round(width * factor)), max(1, round(height * factor))))
        canvas = np.full((YOLOX_SIDE, YOLOX_SIDE, 3), YOLOX_PADDING, np.uint8)
        canvas[: small.shape[0], : small.shape[1]] = small
        network.setInput(cv2.dnn.blobFromImage(canvas, swapRB=True))
        boxes = decode_yolox(np.asarray(network.forward(), np.float32))
        boxes[:, :4] /= factor
        return boxes

    return detect


def decode_yolox(raw: FloatArray) -> FloatArray:
    """Decode YOLOX output into person boxes (M, 5) in input px, after non-maximum suppression.

    `raw` is (1, P, 85). Each grid cell has a centre offset and a log size, both in strides, the
    objectness and 80 class scores, person first.
    """
    grids = [YOLOX_SIDE // stride for stride in YOLOX_STRIDES]
    expected = (1, sum(grid * grid for grid in grids), YOLOX_COLUMNS)
    if raw.shape != expected:
        raise ConfigError(
            f"people.path: expected a YOLOX network with output {expected}, found {raw.shape}"
        )
    cells = [np.argwhere(np.ones((grid, grid)))[:, ::-1] for grid in grids]
    strides = np.repeat(YOLOX_STRIDES, [grid * grid for grid in grids])[:, None]
    centres = (raw[0, :, :2] + np.concatenate(cells)) * strides
    halves = np.exp(raw[0, :, 2:4]) * strides / 2
    scores = raw[0, :, 4] * raw[0, :, 5]
    boxes = np.hstack([centres - halves, centres + halves, scores[:, None]]).astype(np.float32)
    corners = np.hstack([boxes[:, :2], boxes[:, 2:4] - boxes[:, :2]])
    keep = cv2.dnn.NMSBoxes(corners.tolist(), scores.tolist(), 0.05, YOLOX_OVERLAP)
    return boxes[np.asarray(keep, np.int64).reshape(-1)]


def _build_torchvision(parameters: PeopleParameters) -> Detector:
    import torch
    from torchvision.models import detection

    from pipelines.models.weights import read_state_of

    path = _existing(parameters)
    if not hasattr(detection, parameters.model):
        raise ConfigError(f"people.model: torchvision has no detector {parameters.model!r}")
    network: Any = getattr(detection, parameters.model)(weights=None, weights_backbone=None)
    try:
        network.load_state_dict(read_state_of(network, path))
    except (ContractError, RuntimeError) as error:
        raise ConfigError(
            f"people.path: {path} does not match {parameters.model}: {error}"
        ) from error
    network.eval()

    def detect(frame: FrameArray) -> FloatArray:
        image = torch.from_numpy(frame.copy()).permute(2, 0, 1).float() / 255
        with torch.inference_mode():
            detections = network([image])[0]
        people = detections["labels"] == TORCHVISION_PERSON
        rows = torch.cat(
            [detections["boxes"][people], detections["scores"][people][:, None]], dim=1
        )
        return np.asarray(rows.numpy(), np.float32)

    return detect


DETECTORS: dict[str, Callable[[PeopleParameters], Detector]] = {
    "hog": _build_hog,
    "onnx": _build_onnx,
    "torchvision": _build_torchvision,
}
