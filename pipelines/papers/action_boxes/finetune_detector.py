"""Command: train an action detector on annotated boxes, from random or pretrained weights.

This is MoDist's AVA experiment (section 4.4): a clip classifier applied to RoI-pooled features.
"""

import math
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional

from pipelines.io.command import run
from pipelines.io.errors import ConfigError, DatasetError
from pipelines.models.backbones import Backbone
from pipelines.models.device import constant
from pipelines.models.heads import Classifier
from pipelines.papers.action_boxes.key_frames import KeyFrame, KeyFrameDataset
from pipelines.papers.training import clip_sources
from pipelines.papers.training.finetune import starting_model
from pipelines.papers.training.tasks import Batch, Task
from pipelines.papers.training.trainer import (
    Training,
    TrainingArguments,
    prepare,
    train_and_publish,
)
from pipelines.papers.training.training_data import Sample, Samples
from pipelines.settings.clips import ClipConfig
from pipelines.settings.evaluation import DetectorRecipe
from pipelines.settings.training import ValidationConfig
from pipelines.video.datasets.listing import NO_ACTION, ActionBox, read_action_boxes
from pipelines.video.datasets.manifest import read_manifest
from pipelines.video.datasets.splits import hold_out, videos_in_role

# SlowFast's RoI head, on top of a clip classifier.
#
# Shapes: N clips, C channels, T frames, H x W px; B boxes, K classes.
#
# The last feature map is averaged over time, sampled at 7 x 7 cells per box (RoIAlign), max-pooled
# and passed to the linear layer. This adds no parameters, so the model is stored as a classifier.
#
# Source: MoDist section 4.4 follows Feichtenhofer et al., "SlowFast Networks", ICCV 2019;
# facebookresearch/SlowFast, slowfast/models/head_helper.py, ResNetRoIHead.

ROI_SIZE = 7
RESULTS_VERSION = 2


def widen_last_stage(backbone: Backbone) -> None:
    """Replace the last stage's spatial stride by a dilation of 2, as SlowFast does for AVA.

    This doubles the feature map's resolution. Temporal strides and weight shapes are unchanged.
    """
    name = backbone.stage_names[-1]
    stage = backbone.stage(name)
    layers = [layer for layer in stage.modules() if isinstance(layer, nn.Conv3d)]
    if not any(layer.stride[1:] == (2, 2) for layer in layers):
        raise ConfigError(
            f"the backbone's last stage {name} has no convolution with spatial stride 2; "
            "set evaluation.detection.widen_last_stage: false"
        )
    for layer in layers:
        layer.stride = (layer.stride[0], 1, 1)
        if layer.kernel_size[1] > 1:
            layer.dilation = (layer.dilation[0], 2, 2)
            time, height, width = layer.kernel_size
            layer.padding = (time // 2, height // 2 * 2, width // 2 * 2)


def box_logits(
    model: Classifier, clips: torch.Tensor, boxes: torch.Tensor, clip_of_box: torch.Tensor
) -> torch.Tensor:
    """Return the logits (B, K) of boxes in clips (N, C, T, H, W).

    `boxes` (B, 4) holds x1, y1, x2, y2 as fractions of width and height, and `clip_of_box` (B,) the
    clip index of each box.
    """
    from torchvision.ops import roi_align

    planes = model.backbone.forward_map(clips).mean(dim=2).float()
    height, width = map(_side_in_cells, clips.shape[3:], planes.shape[2:], strict=True)
    scale = constant((width, height, width, height), planes.device)
    rois = torch.cat([clip_of_box[:, None].to(planes), boxes.to(planes) * scale], dim=1)
    # `aligned` samples at cell centres, as in SlowFast (ROIAlign v2).
    cells: torch.Tensor = roi_align(planes, rois, ROI_SIZE, aligned=True)
    return model.classify(cells.amax(dim=(2, 3)))


def _side_in_cells(side_px: int, num_cells: int) -> float:
    """Return an image side's length in feature map cells; the last cell may be partial.

    >>> _side_in_cells(455, 29), _side_in_cells(224, 16)  # strides of 16 and 14
    (28.4375, 16)
    """
    side = side_px / 2.0 ** math.ceil(math.log2(side_px / num_cells))
    return side if math.ceil(side) == num_cells else num_cells


@dataclass(frozen=True)
class AnnotatedFrames:
    classes: tuple[str, ...]  # Every action of the split's training and test frames, sorted.
    evaluated: frozenset[str]  # Actions that the official evaluation covers.
    train: list[KeyFrame]
    validation: list[KeyFrame]  # frames of the held-out videos, may be empty
    test: list[KeyFrame]
    test_ids: set[str]  # Also lists the test videos without an annotated person.


class ActionDetection(Task):
    """Multi-label binary cross-entropy, averaged over classes and all boxes, as in SlowFast."""

    scores_single_videos = True  # Whole frames differ in size.

    def __init__(self, model: Classifier) -> None:
        super().__init__()
        self.model = model

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        """Return the loss of a batch from `pipelines.papers.action_boxes.key_frames`."""
        losses, is_box = self._losses(batch), batch["is_box"].flatten()
        return {"loss": (losses * is_box).sum() / is_box.sum().clamp(min=1)}

    def score(self, batch: Batch) -> Tensor:
        """Return the negative loss of each box."""
        return -self._losses(batch)[batch["is_box"].flatten()]

    def _losses(self, batch: Batch) -> Tensor:
        """Return each box's loss, also for the padding: dropping that would wait for a GPU."""
        boxes = batch["boxes"].flatten(0, 1)
        clip = torch.arange(len(boxes), device=boxes.device) // batch["boxes"].shape[1]
        logits = box_logits(self.model, batch["rgb"], boxes, clip).float()
        actions = batch["actions"].flatten(0, 1)
        losses = functional.binary_cross_entropy_with_logits(logits, actions, reduction="none")
        return losses.mean(dim=1)


def annotated_frames(
    boxes: Sequence[ActionBox],
    manifest: Path,
    split: str,
    source: clip_sources.ClipSource,
    fraction: float,
    seed: int,
) -> AnnotatedFrames:
    """Group a split's boxes by frame, holding out `fraction` of the training videos.

    Videos missing from `source` are ignored.
    """
    all_videos = read_manifest(manifest, "select_split")
    videos = [video for video in all_videos if video.video_id in source.num_frames]
    training, held = hold_out(videos_in_role(videos, split, ["train"]), fraction, seed)
    parts = (training, held, videos_in_role(videos, split, ["test"]))
    ids = [{video.video_id for video in part} for part in parts]
    used = [box for box in boxes if any(box.video_id in part for part in ids)]
    classes = tuple(sorted({box.action for box in used} - {NO_ACTION}))
    train, validation, test = (
        key_frames((box for box in used if box.video_id in part), classes) for part in ids
    )
    for name, role_frames in (("training", train), ("test", test)):
        if not role_frames:
            raise DatasetError(f"{manifest}: split {split} has no annotated {name} frame")
    evaluated = frozenset(box.action for box in used if box.is_evaluated)
    return AnnotatedFrames(classes, evaluated, train, validation, test, test_ids=ids[2])


def key_frames(boxes: Iterable[ActionBox], classes: Sequence[str]) -> list[KeyFrame]:
    """Group boxes into key frames, sorted by video and time, with one row per person."""
    position = {name: index for index, name in enumerate(classes)}
    people: dict[tuple[str, int, float], dict[tuple[float, ...], set[int]]] = defaultdict(dict)
    for box in boxes:
        frame = people[(box.video_id, box.timestamp, box.at_seconds)]
        person = (box.x1, box.y1, box.x2, box.y2, box.person_id)
        action_indices = frame.setdefault(person, set())
        if box.action != NO_ACTION:
            action_indices.add(position[box.action])
    annotated = []
    for (video_id, timestamp, at_seconds), persons in sorted(people.items()):
        actions = np.zeros((len(persons), len(classes)), dtype=bool)
        for row, action_indices in enumerate(persons.values()):
            actions[row, list(action_indices)] = True
        corners = np.array([person[:4] for person in persons], dtype=np.float64)
        annotated.append(KeyFrame(video_id, timestamp, at_seconds, corners, actions))
    return annotated


class FinetuneDetector(TrainingArguments, kw_only=True):
    manifest: Path
    boxes: Path
    split: str
    init_from: Path | None = None  # checkpoint; random weights if omitted
    clips: ClipConfig
    validation: ValidationConfig
    widen_last_stage: bool  # replace the last stage's spatial stride by a dilation
    recipe: DetectorRecipe


def main(args: FinetuneDetector) -> None:
    """Train on the split's annotated key frames; an epoch is one pass over these frames."""
    prepare(args.seed)
    recipe, source = args.recipe, clip_sources.open_clip_source(args.index, args.frames)
    if source.frames is None:
        raise ConfigError("action detection needs RGB frames; pass --frames")
    boxes, held_share = read_action_boxes(args.boxes), args.validation.fraction
    annotated = annotated_frames(boxes, args.manifest, args.split, source, held_share, args.seed)
    model = starting_model(args.backbone, args.init_from, len(annotated.classes), recipe, args.seed)
    if args.widen_last_stage:
        widen_last_stage(model.backbone)
    train = KeyFrameDataset(source.frames, annotated.train, args.clips, train=True)
    held = KeyFrameDataset(source.frames, annotated.validation, args.clips, train=False)
    training = Training(
        task=ActionDetection(model),
        clips=args.clips,
        num_videos=len(train),
        batches=clip_sources.sampled_batches(
            train, len(train), recipe.batch_size, args.seed, args.clips
        ),
        validate=clip_sources.sampled_score(held, len(held), args.seed, args.clips),
        classes=annotated.classes,
        samples=Samples([*map(_sample, annotated.train)], [*map(_sample, annotated.validation)]),
    )
    train_and_publish(args, training)


def _sample(frame: KeyFrame) -> Sample:
    actions = np.argwhere(frame.actions).tolist()
    return Sample(frame.video_id, (float(frame.at_seconds), frame.boxes.tolist(), actions))


if __name__ == "__main__":
    run(main, FinetuneDetector)
