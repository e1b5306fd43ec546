"""People in videos: finding them, and their boxes on disk, also those that others made.

Boxes of any other detector come as Parquet or CSV with the same columns; further ones are ignored.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, NamedTuple, cast

import cv2
import numpy as np
import pandas as pd
import pyarrow as pa

from pipelines.io.arrays import FloatArray
from pipelines.io.atomic import digest_of
from pipelines.io.errors import ConfigError, ContractError, raise_machine_error
from pipelines.io.parquet import Float32, Int64, read_table, schema_of, write_table
from pipelines.settings.motion import PeopleParameters
from pipelines.video.picture import FrameArray


class BoxRow(NamedTuple):
    """One row for each box of a person, sorted by video and frame.

    A frame without a row shows nobody. Frames that the detector skipped keep the boxes seen last.
    The stamp also has `detector` (none, or file for boxes made elsewhere), and the name, digest and
    licence of its weights or file: `weights`, `weights_sha256` (empty if built in) and
    `weights_licence`.
    """

    video_id: str
    frame: Int64  # Frame of the unthinned file, from 0.
    x1: Float32  # Left side, in px of the video as displayed at its own size.
    y1: Float32  # Top side, in px.
    x2: Float32  # Right side, in px.
    y2: Float32  # Bottom side, in px.
    score: Float32  # Score on the detector's own scale.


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
    """Boxes by video and frame: given ones, or those of a file that `write_boxes` wrote."""

    def __init__(self, source: Path | Iterable[FrameBoxes]) -> None:
        if isinstance(source, Path):
            source = _by_frame(read_table(source, BOXES_SCHEMA, RULE))
        self._by_video: defaultdict[str, dict[int, FloatArray]] = defaultdict(dict)
        for video_id, frame, boxes in source:
            self._by_video[video_id][frame] = boxes

    def boxes_of(self, video_id: str, scale: float = 1.0) -> list[FloatArray]:
        """A video's boxes, one array ``(M, 4)`` per frame up to the last frame with any.

        `scale` is px of the wanted frames per px of the video as displayed.
        """
        frames = self._by_video.get(video_id, {})
        nobody = np.empty((0, 5), np.float32)
        every = [frames.get(number, nobody) for number in range(max(frames, default=-1) + 1)]
        return [boxes[:, :4] * np.float32(scale) for boxes in every]


def read_external_boxes(path: Path, video_ids: Iterable[str], min_score: float) -> list[FrameBoxes]:
    """Boxes of some videos from a table that another detector made.

    It is Parquet or CSV, by its ending, with the columns of `BOXES_SCHEMA`.
    """
    try:
        if path.suffix == ".csv":
            table = pd.read_csv(path, dtype={"video_id": str})
        else:
            table = pd.read_parquet(path)
        table = table[BOXES_SCHEMA.names]
    except (OSError, ValueError, KeyError, pa.ArrowException) as error:
        raise_machine_error(error, path)
        raise ContractError(
            f"{path}: expected a Parquet or CSV table with the columns "
            f"{', '.join(BOXES_SCHEMA.names)} ({error})"
        ) from error
    wanted = list(video_ids)
    dataset = wanted[0][: wanted[0].find("/") + 1] if wanted else ""
    if len(table) and not table["video_id"].str.startswith(dataset).any():
        raise ContractError(
            f"{path}, column video_id: expected ids such as {wanted[0]}, found "
            f"{table['video_id'].iloc[0]}"
        )
    return [*_by_frame(table[(table["score"] >= min_score) & table["video_id"].isin(wanted)])]


def _by_frame(table: pd.DataFrame) -> Iterator[FrameBoxes]:
    """Boxes of every frame that has some, by video and time."""
    boxes = table[[*CORNERS, "score"]].to_numpy(np.float32)
    for key, rows in table.groupby(["video_id", "frame"]).indices.items():
        video_id, frame = cast("tuple[str, int]", key)
        yield FrameBoxes(str(video_id), int(frame), boxes[rows])


# Finding people in frames, so that their motion is not taken for the camera's.
#
# - A detector takes an RGB frame ``(H, W, 3)``, 0..255, and gives ``(M, 5)`` float32: left, top,
#   right and bottom in px of the frame, inside it, and the detector's own score.
# - Weights come from a path; nothing is fetched.
#
# References: Dalal and Triggs, CVPR 2005 (HOG); Ge et al., "YOLOX", arXiv 2107.08430; torchvision's
# detectors and their COCO labels, where a person is 1.

Detector = Callable[[FrameArray], FloatArray]

# The people detector of OpenCV sees people of about 100 px and more; small frames are enlarged.
HOG_HEIGHT_PX = 360
# Its window leaves 16 of 128 px above and below a person: the frame's borders are repeated so far.
HOG_MARGIN = 0.15
HOG_STRIDE_PX = 8
HOG_SCALE = 1.05

# YOLOX: side of its square input, strides of its three grids, grey around the picture, and boxes
# that mean the same person.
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
    """What found the people, for the boxes' provenance: name, file, checksum, licence."""
    name, checksum, licence = "", "", parameters.licence
    if parameters.path is not None:
        path = _existing(parameters)
        name, checksum = path.name, digest_of(path.read_bytes())
    elif parameters.detector == "hog":
        name, licence = f"OpenCV {cv2.__version__}, built in", "Apache-2.0"
    return {
        "detector": parameters.detector,
        "weights": name,
        "weights_sha256": checksum,
        "weights_licence": licence,
    }


def clipped(boxes: FloatArray, height: int, width: int) -> FloatArray:
    """Boxes ``(M, 5)`` cut to the frame; those outside it are left out."""
    inside = np.asarray(boxes, np.float32).reshape(-1, 5).copy()
    inside[:, 0:4:2] = inside[:, 0:4:2].clip(0, width - 1)
    inside[:, 1:4:2] = inside[:, 1:4:2].clip(0, height - 1)
    return inside[(inside[:, 2] > inside[:, 0]) & (inside[:, 3] > inside[:, 1])]


def _existing(parameters: PeopleParameters) -> Path:
    if parameters.path is None:
        raise ConfigError(
            f"people.path: the detector {parameters.detector} needs a file; name it, or take the "
            "detector hog, which needs none"
        )
    path = Path(parameters.path)
    if not path.is_file():
        raise ConfigError(f"people.path: expected a file, found nothing at {path}")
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
        places = np.asarray(rectangles, np.float32).reshape(-1, 4)
        marks = np.asarray(scores, np.float32).reshape(-1, 1)
        corners = np.hstack([places[:, :2], places[:, :2] + places[:, 2:]]) - np.float32(margin)
        return np.hstack([corners / np.float32(factor), marks])

    return detect


def _build_onnx(parameters: PeopleParameters) -> Detector:
    path = _existing(parameters)
    try:
        network = cv2.dnn.readNetFromONNX(str(path))
    except cv2.error as error:
        raise ConfigError(f"people.path: {path} is no ONNX network: {error}") from error

    def detect(frame: FrameArray) -> FloatArray:
        # The frame at the top left of a grey square.
        height, width = frame.shape[:2]
        factor = min(YOLOX_SIDE / height, YOLOX_SIDE / width)
        small = cv2.resize(frame, (max(1, round(width * factor)), max(1, round(height * factor))))
        picture = np.full((YOLOX_SIDE, YOLOX_SIDE, 3), YOLOX_PADDING, np.uint8)
        picture[: small.shape[0], : small.shape[1]] = small
        network.setInput(cv2.dnn.blobFromImage(picture, swapRB=True))
        boxes = decode_yolox(np.asarray(network.forward(), np.float32))
        boxes[:, :4] /= factor
        return boxes

    return detect


def decode_yolox(raw: FloatArray) -> FloatArray:
    """People in a YOLOX network's output, (M, 5) in px of its input, each once.

    The output is (1, P, 85): per grid place the centre's offset and the logarithm of the size, both
    in strides, the objectness and 80 class scores; person is the first.
    """
    grids = [YOLOX_SIDE // stride for stride in YOLOX_STRIDES]
    expected = (1, sum(grid * grid for grid in grids), YOLOX_COLUMNS)
    if raw.shape != expected:
        raise ConfigError(
            f"people.path: expected a YOLOX network with output {expected}, found {raw.shape}"
        )
    places = [np.argwhere(np.ones((grid, grid)))[:, ::-1] for grid in grids]
    strides = np.repeat(YOLOX_STRIDES, [grid * grid for grid in grids])[:, None]
    centres = (raw[0, :, :2] + np.concatenate(places)) * strides
    halves = np.exp(raw[0, :, 2:4]) * strides / 2
    scores = raw[0, :, 4] * raw[0, :, 5]
    boxes = np.hstack([centres - halves, centres + halves, scores[:, None]]).astype(np.float32)
    corners = np.hstack([boxes[:, :2], boxes[:, 2:4] - boxes[:, :2]])
    kept = cv2.dnn.NMSBoxes(corners.tolist(), scores.tolist(), 0.05, YOLOX_OVERLAP)
    return boxes[np.asarray(kept, np.int64).reshape(-1)]


def _build_torchvision(parameters: PeopleParameters) -> Detector:
    import torch
    from torchvision.models import detection

    from pipelines.models.weights import read_checkpoint

    path = _existing(parameters)
    if not hasattr(detection, parameters.model):
        raise ConfigError(f"people.model: torchvision has no detector {parameters.model!r}")
    network: Any = getattr(detection, parameters.model)(weights=None, weights_backbone=None)
    try:
        network.load_state_dict(read_checkpoint(path))
    except RuntimeError as error:
        raise ConfigError(
            f"people.path: {path} does not fit {parameters.model}: {error}"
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
