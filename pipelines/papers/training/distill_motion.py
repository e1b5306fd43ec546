"""Command: distil the motion teacher's flow features into an RGB network (MERS).

Baseline of MotionFit Table 5 (Crasto et al., MARS, 2019): mean squared error between the pooled
features of the RGB student and of the frozen flow teacher. No labels are read.
"""

from pathlib import Path

from pipelines.io.command import run
from pipelines.models.backbones import NUM_CHANNELS
from pipelines.models.heads import build_classifier
from pipelines.models.weights import load_classifier
from pipelines.papers.training.clip_sources import hold_out_at_random, open_clip_source
from pipelines.papers.training.tasks import FeatureDistillation
from pipelines.papers.training.trainer import ClipTrainingArguments, prepare, train_on_clips
from pipelines.settings.training import DistillationRecipe
from pipelines.video.datasets.select_source import read_source


class DistillMotion(ClipTrainingArguments, kw_only=True):
    source: Path  # Table of the pretraining videos.
    teacher: Path  # Trained optical flow network.
    recipe: DistillationRecipe

    is_pretraining = True


def main(args: DistillMotion) -> None:
    prepare(args.seed)
    recipe, source = args.recipe, open_clip_source(args.index, args.frames, args.flow)
    train, held = hold_out_at_random(
        source.usable(read_source(args.source)), recipe.held_fraction(args.validation), args.seed
    )
    teacher, _ = load_classifier(args.teacher, "train_teacher")
    # The single output is a placeholder: fine-tuning uses only the backbone.
    student = build_classifier(args.backbone, NUM_CHANNELS["rgb"], 1, recipe.dropout, args.seed)
    student.fc.requires_grad_(requires_grad=False)
    task = FeatureDistillation(student, teacher.backbone, recipe.distillation_weight)
    train_on_clips(args, source, task, train, held, label=None)


if __name__ == "__main__":
    run(main, DistillMotion)
