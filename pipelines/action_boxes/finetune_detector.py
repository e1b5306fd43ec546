"""Command: train a detector of actions on the target's boxes, from random or pretrained weights.

MoDist section 4.4, AVA. The network is a classifier of clips whose linear layer looks at boxes.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional

from pipelines.action_boxes.key_frames import KeyFrame, KeyFrameDataset
from pipelines.data.listing import NO_ACTION, ActionBox, read_action_boxes
from pipelines.data.manifest import read_manifest
from pipelines.data.splits import hold_out, videos_in_role
from pipelines.io.command import run
from pipelines.io.errors import ConfigError, DatasetError
from pipelines.models.backbones import Backbone
from pipelines.models.heads import Classifier
from pipelines.settings.clips import ClipConfig
from pipelines.settings.evaluation import DetectorRecipe
from pipelines.settings.training import ValidationConfig
from pipelines.training import clip_sources
from pipelines.training.finetune import starting_model
from pipelines.training.tasks import Batch, Task
from pipelines.training.trainer import Training, TrainingArguments, prepare, train_and_publish

# Classifying boxes in a clip with a classifier of clips: the action head of SlowFast.
#
# N clips, C channels, T frames, H x W px; D features on a map of T' x H' x W'; B boxes, K classes.
#
# The feature map after the last stage is averaged over time, each box takes 7 x 7 cells of it
# (RoIAlign), of which every feature's maximum goes to the linear layer. No weight is new but the
# linear layer's, which a classifier has anyway: it is stored as any other.
#
# Source: MoDist section 4.4 follows Feichtenhofer et al., "SlowFast Networks", ICCV 2019;
# facebookresearch/SlowFast, slowfast/models/head_helper.py, ResNetRoIHead.

ROI_SIZE = 7


def widen_last_stage(backbone: Backbone) -> None:
    """Take the spatial stride from the last stage and dilate it by 2: the map is twice as fine.

    As SlowFast for AVA: spatial stride 1 and dilation 2 in the last stage's kernels over space;
    strides over time stay. The weights keep their shapes.
    """
    name = backbone.stage_names[-1]
    stage = backbone.get_submodule(name)
    layers = [layer for layer in stage.modules() if isinstance(layer, nn.Conv3d)]
    if not any(layer.stride[1:] == (2, 2) for layer in layers):
        raise ConfigError(
            f"the backbone's last stage {name} has no convolution of spatial stride 2 to take it "
            "from; set evaluation.detection.widen_last_stage: false"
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
    """Logits (B, K) of boxes in clips (N, C, T, H, W).

    Boxes are (B, 4): x1, y1, x2, y2 as shares of width and height; `clip_of_box` (B,) says in which
    clip each lies.
    """
    from torchvision.ops import roi_align

    planes = model.backbone.forward_map(clips).mean(dim=2).float()
    height, width = planes.shape[2:]
    scale = torch.tensor([width, height, width, height], device=planes.device)
    places = torch.cat([clip_of_box[:, None].to(planes), boxes.to(planes) * scale], dim=1)
    # With `aligned` a cell's value stands in its middle, as in SlowFast (ROIAlign v2).
    cells: torch.Tensor = roi_align(planes, places, ROI_SIZE, aligned=True)
    return model.classify(cells.amax(dim=(2, 3)))


@dataclass(frozen=True)
class AnnotatedFrames:
    classes: tuple[str, ...]  # every action of the split's training and test frames, sorted
    evaluated: frozenset[str]  # those that the official evaluation covers
    train: list[KeyFrame]
    validation: list[KeyFrame]  # frames of the films that are held out, maybe none
    test: list[KeyFrame]


class ActionDetection(Task):
    """Sigmoid of every class for every person, binary cross-entropy, mean over both.

    SlowFast takes the mean over the boxes of the whole batch, as here.
    """

    def __init__(self, model: Classifier) -> None:
        super().__init__()
        self.model = model

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        """Loss of a batch of `pipelines.action_boxes.key_frames`."""
        return {"loss": self._losses(batch).mean()}

    def score(self, batch: Batch) -> Tensor:
        """Negative loss of every box, (number of boxes,)."""
        return -self._losses(batch).mean(dim=1)

    def _losses(self, batch: Batch) -> Tensor:
        """(number of boxes, K); of a batch without any box, zeros, so that nothing is learned."""
        clip, place = batch["is_box"].nonzero(as_tuple=True)
        is_empty = not len(clip)
        if is_empty:
            clip = place = torch.zeros(1, dtype=torch.int64, device=batch["rgb"].device)
        logits = box_logits(self.model, batch["rgb"], batch["boxes"][clip, place], clip).float()
        losses = functional.binary_cross_entropy_with_logits(
            logits, batch["actions"][clip, place], reduction="none"
        )
        return losses * 0 if is_empty else losses


def annotated_frames(
    boxes: Sequence[ActionBox],
    manifest: Path,
    split: str,
    source: clip_sources.ClipSource,
    fraction: float,
    seed: int,
) -> AnnotatedFrames:
    """The boxes of a split, frame by frame; a share of the training films is held out.

    Only the source's videos are used.
    """
    everyone = read_manifest(manifest, "select_split")
    videos = [video for video in everyone if video.video_id in source.num_frames]
    kept, held = hold_out(videos_in_role(videos, split, ["train"]), fraction, seed)
    parts = (kept, held, videos_in_role(videos, split, ["test"]))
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
    return AnnotatedFrames(classes, evaluated, train, validation, test)


def key_frames(boxes: Iterable[ActionBox], classes: Sequence[str]) -> list[KeyFrame]:
    """Boxes by frame, by video and time; all actions of one person's box are one row."""
    position = {name: index for index, name in enumerate(classes)}
    people: dict[tuple[str, int, float], dict[tuple[float, ...], set[int]]] = defaultdict(dict)
    for box in boxes:
        frame = people[(box.video_id, box.timestamp, box.at_seconds)]
        person = (box.x1, box.y1, box.x2, box.y2, box.person_id)
        done = frame.setdefault(person, set())
        if box.action != NO_ACTION:
            done.add(position[box.action])
    annotated = []
    for (video_id, timestamp, at_seconds), persons in sorted(people.items()):
        actions = np.zeros((len(persons), len(classes)), dtype=bool)
        for row, done in enumerate(persons.values()):
            actions[row, list(done)] = True
        corners = np.array([person[:4] for person in persons], dtype=np.float64)
        annotated.append(KeyFrame(video_id, timestamp, at_seconds, corners, actions))
    return annotated


class FinetuneDetector(TrainingArguments, kw_only=True):
    manifest: Path
    boxes: Path
    split: str
    init_from: Path | None = None  # random weights without
    clips: ClipConfig
    validation: ValidationConfig
    widen_last_stage: bool  # its spatial stride becomes a dilation
    recipe: DetectorRecipe


def main(args: FinetuneDetector) -> None:
    """Train on the split's annotated frames; an epoch is counted in them."""
    prepare(args.seed)
    recipe, source = args.recipe, clip_sources.open_clip_source(args.index, args.frames)
    if source.frames is None:
        raise ConfigError("action detection reads RGB; give --frames")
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
        batches=clip_sources.sampled_batches(train, len(train), recipe.batch_size, args.seed),
        validate=clip_sources.sampled_score(held, len(held), args.seed),
        classes=annotated.classes,
    )
    train_and_publish(args, training)


if __name__ == "__main__":
    run(main, FinetuneDetector)
