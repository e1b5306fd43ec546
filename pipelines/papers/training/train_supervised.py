"""Command: pretrain on the source dataset's labels, the upper bound in MotionFit's Table 5."""

from pathlib import Path

from pipelines.io.command import run
from pipelines.io.errors import DatasetError
from pipelines.models.backbones import NUM_CHANNELS
from pipelines.models.heads import build_classifier
from pipelines.models.resnet3d import zero_residual_branches
from pipelines.papers.training.clip_sources import hold_out_at_random, open_clip_source
from pipelines.papers.training.tasks import Classification
from pipelines.papers.training.trainer import ClipTrainingArguments, prepare, train_on_clips
from pipelines.settings.datasets import DemoConfig
from pipelines.settings.training import SupervisedRecipe
from pipelines.video.datasets.demo import true_motions
from pipelines.video.datasets.labelled_videos import LabelledVideos
from pipelines.video.datasets.select_source import read_source


class TrainSupervised(ClipTrainingArguments, kw_only=True):
    source: Path  # table of the pretraining videos
    recipe: SupervisedRecipe
    # The synthetic demo datasets, whose videos are labelled by their motion.
    synthetic: dict[str, DemoConfig] | None = None

    is_pretraining = True


def main(args: TrainSupervised) -> None:
    prepare(args.seed)
    recipe, source = args.recipe, open_clip_source(args.index, args.frames, args.flow)
    motions = {
        f"{dataset}/{video_id}": motion
        for dataset, config in (args.synthetic or {}).items()
        for video_id, motion in true_motions(config).items()
    }
    listed = read_source(args.source).items()
    labels = {key: name for key, label in listed if (name := label or motions.get(key))}
    videos = source.usable(labels)
    if not videos:
        raise DatasetError(
            f"{args.source}: no video has a label; remove `supervised` from the target's methods"
        )
    classes = tuple(sorted({labels[video_id] for video_id in videos}))
    position = {name: index for index, name in enumerate(classes)}
    train, held = hold_out_at_random(videos, recipe.held_fraction(args.validation), args.seed)
    indices = {video_id: position[labels[video_id]] for video_id in videos}
    labelled = LabelledVideos(classes, train, held, test=[], label=indices)
    model = build_classifier(
        args.backbone, NUM_CHANNELS["rgb"], len(classes), recipe.dropout, args.seed
    )
    if recipe.zero_init_residual:
        zero_residual_branches(model)
    task = Classification(model, "rgb")
    train_on_clips(args, source, task, train, held, labelled.of_clip, classes=classes)


if __name__ == "__main__":
    run(main, TrainSupervised)
