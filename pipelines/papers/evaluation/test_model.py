"""Command: classify held-out videos by averaging predictions over several clips and crops.

MotionFit does not state its test protocol, so VCOP's is used: 10 evenly spaced clips with a centre
crop. See `pipelines.features.clips.clip_dataset` for the other papers' test protocols.
"""

from pathlib import Path

from pipelines.features.clips.clip_dataset import ViewDataset
from pipelines.features.clips.inference import clip_outputs
from pipelines.io.command import log, run
from pipelines.io.file_identity import file_digest
from pipelines.io.progress import counted
from pipelines.io.scores import score_text
from pipelines.models.heads import score_features
from pipelines.models.preparation import prepare_network
from pipelines.models.weights import load_classifier
from pipelines.papers.evaluation.prediction_store import (
    PredictionRow,
    top1_percent,
    write_predictions,
)
from pipelines.papers.training.clip_sources import SplitArguments, loaded_items, open_clip_source
from pipelines.papers.training.trainer import prepare
from pipelines.settings.evaluation import ScoredRole, ViewsConfig
from pipelines.settings.training import LabelsConfig, ValidationConfig
from pipelines.video.datasets.labelled_videos import read_labelled_videos, scored_videos


class TestModel(SplitArguments, kw_only=True):
    role: ScoredRole
    model: Path
    validation: ValidationConfig
    test: ViewsConfig
    labels: LabelsConfig = LabelsConfig()  # The subset of labelled videos, for validation.


def main(args: TestModel) -> None:
    device = prepare(args.seed)
    source = open_clip_source(args.index, args.frames, args.flow)
    videos = read_labelled_videos(
        args.manifest,
        args.split,
        source.num_frames,
        args.validation.fraction,
        args.seed,
        args.labels,
        args.validation.by_group,
    )
    video_ids = scored_videos(videos, args.role, args.manifest, args.split)
    model, meta = load_classifier(args.model, "finetune")
    precision = prepare_network(model.backbone, device, model.training_precision, is_brief=True)
    views = ViewDataset(
        video_ids, source.frames, source.flow, args.clips, views=args.test, seed=args.seed, raw=True
    )
    predictions = []
    items = counted(loaded_items(views, args.clips), len(video_ids), "test")
    for item, features in clip_outputs(model.backbone, items, precision, meta.modality):
        scores = score_features(model, features, args.test.average).probabilities
        label = videos.classes[videos.label[item["video_id"]]]
        predicted = meta.classes[int(scores.argmax())]
        predictions.append(PredictionRow(item["video_id"], label, predicted, scores.tolist()))
    top1 = top1_percent(predictions)
    log.info("top-1 %s %% on %d %s videos", score_text(top1, 2), len(predictions), args.role)
    stamp = args.stamp() | {"model_digest": file_digest(args.model)}
    write_predictions(args.out, predictions, stamp, meta.classes)


if __name__ == "__main__":
    run(main, TestModel)
