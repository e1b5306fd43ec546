"""Command: train the teacher whose features are clustered into pseudo-labels (MotionFit 3.1).

The teacher is trained on optical flow with cross-entropy (Eq. 1), plus the clip-order loss (Eq. 2,
3) if `class_weight` < 1. An RGB teacher is the baseline, and may start from pretrained weights.
"""

import functools
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from pipelines.features.clips.clip_dataset import ClipDataset, LabelFunction
from pipelines.features.clips.sampling import consecutive_starts
from pipelines.io.command import run
from pipelines.models.backbones import NUM_CHANNELS
from pipelines.models.heads import Classifier, build_classifier, take_backbone
from pipelines.models.weights import load_classifier
from pipelines.papers.training.clip_sources import (
    ClipSource,
    long_enough,
    open_clip_source,
    sampled_score,
)
from pipelines.papers.training.tasks import ClassAndOrder, Classification
from pipelines.papers.training.trainer import ClipTrainingArguments, prepare, train_on_clips
from pipelines.settings.training import AppearanceTeacherRecipe, ClassAndOrderRecipe
from pipelines.settings.values import Modality
from pipelines.video.datasets.labelled_videos import read_labelled_videos


class ClassAndOrderArguments(ClipTrainingArguments, kw_only=True):
    """Arguments of training commands that support the clip-order loss."""

    recipe: ClassAndOrderRecipe


class TrainTeacher(ClassAndOrderArguments, kw_only=True):
    manifest: Path  # Manifest of the split.
    split: str  # Split whose training labels are used.
    modality: Modality
    init_from: Path | None = None  # trained RGB network to start from
    recipe: AppearanceTeacherRecipe


def main(args: TrainTeacher) -> None:
    prepare(args.seed)
    source = open_clip_source(args.index, args.frames, args.flow)
    usable, held = source.num_frames, args.validation.fraction
    videos = read_labelled_videos(
        args.manifest,
        args.split,
        usable,
        held,
        args.seed,
        args.recipe.labels,
        args.validation.by_group,
    )
    channels, num_classes = NUM_CHANNELS[args.modality], len(videos.classes)
    model = build_classifier(args.backbone, channels, num_classes, args.recipe.dropout, args.seed)
    if args.init_from:
        take_backbone(model, load_classifier(args.init_from, "pretrain")[0])
    labelled = videos.train, videos.validation, videos.of_clip
    train_classifier(args, source, model, *labelled, args.modality, videos.classes)


def train_classifier(
    args: ClassAndOrderArguments,
    source: ClipSource,
    model: Classifier,
    train: Sequence[str],
    held: Sequence[str],
    label: LabelFunction,
    modality: str = "rgb",
    classes: tuple[str, ...] = (),
) -> None:
    """Train on independently sampled clips, or on consecutive ones if the order loss is used.

    MotionFit does not specify the spacing of clips; consecutive clips are spaced as in VCOP.
    """
    recipe = args.recipe
    options: dict[str, Any] = {"modality": modality, "classes": classes}
    if recipe.class_weight == 1:
        task = Classification(model, modality)
        train_on_clips(args, source, task, train, held, label, **options)
        return
    num_clips, gap = recipe.clips_per_video, recipe.clip_gap
    draw = functools.partial(consecutive_starts, gap=gap)
    tuple_spec = args.clips, num_clips, gap, "clip_gap"
    train = long_enough(train, source.num_frames, *tuple_spec)
    if recipe.class_weight == 0:
        held = long_enough(held, source.num_frames, *tuple_spec, may_be_none=True)
        stores = source.frames, source.flow
        tuples = ClipDataset(held, *stores, args.clips, num_clips, None, draw, raw=True)
        options["validate"] = sampled_score(tuples, len(held), args.seed, args.clips)
    task = ClassAndOrder(model, modality, recipe.class_weight, num_clips, args.seed)
    train_on_clips(args, source, task, train, held, label, draw, **options)


if __name__ == "__main__":
    run(main, TrainTeacher)
