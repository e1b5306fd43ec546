"""Command: train a classifier on the target dataset, from random or pretrained weights.

MotionFit (section 4.2) trains conv4, conv5 and fc and freezes the rest. The other papers'
protocols, linear probing and few-label training are set in the config. With a teacher, the loss is
that of MARS: cross-entropy plus the weighted MSE between RGB and flow features.
"""

import os
from pathlib import Path

from pipelines.io.command import run
from pipelines.models import heads
from pipelines.models.backbones import NUM_CHANNELS
from pipelines.models.own_backbone import OwnBackbone
from pipelines.models.resnet3d import zero_residual_branches
from pipelines.models.weights import ModelMeta, load_classifier, save_model
from pipelines.papers.training.clip_sources import open_clip_source
from pipelines.papers.training.history_store import write_history
from pipelines.papers.training.monitors import weight_change
from pipelines.papers.training.probe_head import fit_head
from pipelines.papers.training.tasks import Classification, Mars
from pipelines.papers.training.trainer import ClipTrainingArguments, prepare, train_on_clips
from pipelines.settings.training import REGRESSION, FinetuningRecipe, LabelsConfig, TransferRecipe
from pipelines.video.datasets.labelled_videos import read_labelled_videos

PRETRAINING_RULES = "self_train, distill_motion, train_supervised or pretrain"


def starting_model(
    backbone: str, init_from: Path | None, num_classes: int, recipe: TransferRecipe, seed: int
) -> heads.Classifier:
    """Build an RGB classifier with only the recipe's stages trainable.

    The backbone is loaded from `init_from`, or randomly initialised if that is None.
    """
    model = heads.build_classifier(backbone, NUM_CHANNELS["rgb"], num_classes, recipe.dropout, seed)
    if init_from is not None:
        pretrained, _ = load_classifier(init_from, PRETRAINING_RULES)
        heads.take_backbone(model, pretrained)
    elif recipe.zero_init_residual:
        zero_residual_branches(model)
    heads.trainable_stages(model, recipe.trainable, recipe.frozen_statistics == "updated")
    return model


class Finetune(ClipTrainingArguments, kw_only=True):
    manifest: Path
    split: str
    init_from: Path | None = None  # Checkpoint; random weights if omitted.
    teacher: Path | None = None  # Optical flow network to distil from, as in MARS.
    labels: LabelsConfig = LabelsConfig()
    recipe: FinetuningRecipe


def main(args: Finetune) -> None:
    # Only rank 0 fits a linear probe. The others exit, since they would time out waiting for it.
    if args.recipe.trainable == REGRESSION:
        if int(os.environ.get("RANK", "0")):
            return
        os.environ.pop("WORLD_SIZE", None)
    prepare(args.seed)
    recipe, source = args.recipe, open_clip_source(args.index, args.frames, args.flow)
    usable, held = source.num_frames, args.validation.fraction
    videos = read_labelled_videos(
        args.manifest, args.split, usable, held, args.seed, args.labels, args.validation.by_group
    )
    model = starting_model(args.backbone, args.init_from, len(videos.classes), recipe, args.seed)
    if recipe.trainable == REGRESSION:
        row = fit_head(model, recipe.precision, source, args.clips, videos.train, videos.label)
        notes = {"num_videos": str(len(videos.train))}
        meta = ModelMeta(args.backbone, "rgb", model.num_classes, 0.0, videos.classes, notes)
        write_history(args.history, [row], args.stamp())
        save_model(args.out, meta, model.state_dict(), args.stamp())
        return
    if recipe.adapter_rank:
        heads.add_adapters(model, recipe.adapter_rank, args.seed)
    task = _task(model, args.teacher, recipe)
    training_data = videos.train, videos.validation, videos.of_clip
    measures = {}
    if isinstance(model.backbone, OwnBackbone) and model.frozen < {*model.backbone.stage_names}:
        # Log the weights' change, since the user's code may have frozen the trainable stages.
        measures["backbone_change"] = weight_change(model.backbone)
    train_on_clips(
        args,
        source,
        task,
        *training_data,
        colour=recipe.colour,
        classes=videos.classes,
        measures=measures,
        precise_bn_batches=recipe.precise_bn_batches,
    )


def _task(
    model: heads.Classifier, teacher: Path | None, recipe: FinetuningRecipe
) -> Classification:
    if teacher is None:
        return Classification(model, "rgb", recipe.validation_score)
    motion, _ = load_classifier(teacher, "train_teacher")
    return Mars(model, motion.backbone, recipe.distillation_weight, recipe.validation_score)


if __name__ == "__main__":
    run(main, Finetune)
