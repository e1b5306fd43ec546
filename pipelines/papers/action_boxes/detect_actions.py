"""Command: classify the actions in the person boxes of each key frame of the test videos.

Each frame is represented by a clip centred on it. The boxes are the ground truth or come from a
person detector.
"""

from collections.abc import Iterator, Sequence
from pathlib import Path

import numpy as np
import pandas as pd
import torch
from numpy.typing import NDArray

from pipelines.features.clips.clip_dataset import SampleKey
from pipelines.io.command import log, run
from pipelines.io.errors import ConfigError, ContractError, remedy
from pipelines.io.progress import counted
from pipelines.io.scores import score_text
from pipelines.models.heads import Classifier
from pipelines.models.weights import load_classifier
from pipelines.papers.action_boxes.detection_store import (
    DetectionRow,
    average_precisions,
    write_detections,
)
from pipelines.papers.action_boxes.finetune_detector import (
    AnnotatedFrames,
    annotated_frames,
    box_logits,
    key_frames,
    widen_last_stage,
)
from pipelines.papers.action_boxes.key_frames import KeyFrame, KeyFrameDataset, within_videos
from pipelines.papers.training.clip_sources import SplitArguments, loaded_items, open_clip_source
from pipelines.papers.training.trainer import prepare
from pipelines.settings.clips import ClipConfig
from pipelines.settings.datasets import AvaDemoOptions, AvaOptions
from pipelines.settings.evaluation import ANNOTATED
from pipelines.settings.training import ValidationConfig
from pipelines.settings.values import Count
from pipelines.video.datasets.ava import list_test_boxes
from pipelines.video.datasets.listing import read_action_boxes
from pipelines.video.frame_store import FrameStore

RESULTS_VERSION = 2


class DetectActions(SplitArguments, kw_only=True):
    annotated: Path
    model: Path
    validation: ValidationConfig
    widen_last_stage: bool
    boxes: str  # "annotated", or a CSV file of detected person boxes.
    entry: AvaOptions | AvaDemoOptions | None = None  # The dataset, if boxes are detected.
    min_box_score: float
    max_labels_per_frame: Count | None  # (box, class) pairs to evaluate; None for all


def main(args: DetectActions) -> None:
    """Score the boxes of every test frame and store them with the ground truth."""
    device = prepare(args.seed)
    source = open_clip_source(args.index, args.frames)
    if source.frames is None:
        raise ConfigError("action detection needs RGB frames; pass --frames")
    boxes, held = read_action_boxes(args.annotated), args.validation.fraction
    annotated = annotated_frames(boxes, args.manifest, args.split, source, held, args.seed)
    model, meta = load_classifier(args.model, "finetune_detector")
    if meta.classes != annotated.classes:
        raise ContractError(
            f"{args.model}: its classes differ from the {len(annotated.classes)} actions of "
            f"{args.annotated}; {remedy('finetune_detector')}"
        )
    if args.widen_last_stage:
        widen_last_stage(model.backbone)
    model.to(device).eval()
    is_evaluated = np.array([name in annotated.evaluated for name in annotated.classes])
    rows = []
    for frame in annotated.test:
        true_actions = [
            [annotated.classes[index] for index in np.flatnonzero(is_action)]
            for is_action in frame.actions & is_evaluated
        ]
        rows += _rows(frame, True, true_actions, [[1.0] * len(names) for names in true_actions])
    scored_frames = _scored_frames(annotated, source.frames, args)
    log.info("boxes: %s, in %d frames", args.boxes, len(scored_frames))
    if scored_frames:
        dataset = KeyFrameDataset(source.frames, scored_frames, args.clips, train=False)
        names = np.array(annotated.classes)[is_evaluated].tolist()
        all_scores = _scores(model, dataset, args.clips, device)
        for frame, scores in zip(scored_frames, all_scores, strict=True):
            # Drop the padding boxes.
            box_scores = scores[: len(frame.boxes), is_evaluated].tolist()
            rows += _rows(frame, False, [names] * len(frame.boxes), box_scores)
    table = pd.DataFrame(rows, columns=DetectionRow._fields)
    precisions = average_precisions(table, args.max_labels_per_frame)
    value = 100 * float(np.mean(list(precisions.values())))
    log.info("frame-mAP %s %% over %d classes", score_text(value, 2), len(precisions))
    write_detections(args.out, rows, args.stamp())


def _scored_frames(
    annotated: AnnotatedFrames, store: FrameStore, args: DetectActions
) -> list[KeyFrame]:
    """Return the key frames with their annotated or detected person boxes."""
    if args.boxes == ANNOTATED:
        return annotated.test
    if args.entry is None:
        raise ConfigError("detected boxes need the dataset's excluded timestamps; pass --entry")
    detected = list_test_boxes(
        Path(args.entry.root), args.entry, Path(args.boxes), args.min_box_score
    )
    ids = {video_id.partition("/")[2]: video_id for video_id in annotated.test_ids}
    boxes = (box._replace(video_id=ids[box.video_id]) for box in detected if box.video_id in ids)
    return within_videos(store, key_frames(boxes, annotated.classes), annotated.test)


@torch.inference_mode()
def _scores(
    model: Classifier, dataset: KeyFrameDataset, clips: ClipConfig, device: torch.device
) -> Iterator[NDArray[np.float32]]:
    """Yield each frame's class probabilities (M, K)."""
    items = loaded_items(dataset, clips, [SampleKey(index, 0) for index in range(len(dataset))])
    for item in counted(items, len(dataset), "detect", "frames"):
        boxes = item["boxes"].to(device)
        clip = torch.zeros(len(boxes), dtype=torch.int64, device=device)
        logits = box_logits(model, item["rgb"][None].to(device), boxes, clip)
        yield logits.float().sigmoid().cpu().numpy()


def _rows(
    frame: KeyFrame, is_true: bool, actions: Sequence[list[str]], scores: Sequence[list[float]]
) -> list[DetectionRow]:
    video_id, timestamp = frame.video_id, frame.timestamp
    return [
        DetectionRow(video_id, timestamp, is_true, x1, y1, x2, y2, names, values)
        for (x1, y1, x2, y2), names, values in zip(
            frame.boxes.tolist(), actions, scores, strict=True
        )
    ]


if __name__ == "__main__":
    run(main, DetectActions)
