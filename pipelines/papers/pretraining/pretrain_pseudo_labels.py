"""Command: MotionFit's self-training on clusters of Fisher vectors or of pretrained features.

Every clip is labelled with its video's cluster, computed either from the Fisher vectors (the prior
of Video LA + IDT) or from another recipe's features of the centre clip. None of the papers tries
these combinations.
"""

import dataclasses
import functools
from collections.abc import Mapping
from pathlib import Path

import numpy as np
import torch
from torch import Tensor

from pipelines.features.clustering.cluster_vectors import read_assignments
from pipelines.features.clustering.kmeans import assign, fit_kmeans
from pipelines.io.command import log, run
from pipelines.io.errors import ConfigError
from pipelines.models.heads import Classifier
from pipelines.models.preparation import prepare_network
from pipelines.papers.pretraining import method
from pipelines.papers.training.clip_sources import (
    centre_features,
    training_batches,
    validation_score,
)
from pipelines.papers.training.tasks import Batch, Classification
from pipelines.papers.training.trainer import Training
from pipelines.settings.pretraining import PseudoLabelOptions, PseudoLabelRecipe


def trajectory_labels(assignments: Path, clustering: int) -> tuple[dict[str, int], int]:
    """Return each video's label in one Fisher vector clustering, and the number of labels."""
    video_ids, clusters = read_assignments(assignments)
    if not 0 <= clustering < len(clusters):
        raise ConfigError(
            f"options.clustering: found {clustering}; {assignments} holds {len(clusters)} "
            f"clusterings, counted from 0"
        )
    used, labels = np.unique(clusters[clustering], return_inverse=True)
    return dict(zip(video_ids, labels.tolist(), strict=True)), len(used)


class VideoClassification(Classification):
    """Cross-entropy between every clip and its video's pseudo-label.

    The labels are checkpointed, because reclustering on resume could number the clusters
    differently on another machine. So a batch's `label` holds its videos' `rows` in that buffer.
    """

    labels: Tensor

    def __init__(self, model: Classifier, label: Mapping[str, int]) -> None:
        super().__init__(model, "rgb")
        self.rows = {video_id: row for row, video_id in enumerate(sorted(label))}
        self.register_buffer("labels", torch.tensor([label[video_id] for video_id in self.rows]))

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        return super().forward(self._labelled(batch))

    def score(self, batch: Batch) -> Tensor:
        return super().score(self._labelled(batch))

    def _labelled(self, batch: Batch) -> Batch:
        return {**batch, "label": self.labels[batch["label"]]}


def row_of(rows: Mapping[str, int], video_id: str, first_frame: int, last_frame: int) -> int:
    return rows[video_id]


class PretrainPseudoLabels(method.PretrainArguments, kw_only=True):
    recipe: PseudoLabelRecipe


def build(context: method.Context, recipe: PseudoLabelRecipe) -> Training:
    options, clips, source = recipe.options, context.clips, context.source
    label, num_clusters = _labels(context, options)
    context = context.with_videos("pseudo-label", label)
    train, held = context.videos, context.held
    start = context
    if options.start == "random":
        start = dataclasses.replace(context, init_from=None)
    elif context.init_from is None:
        raise ConfigError("options.start is init_from, but init_from is null; set it to a recipe")
    task = VideoClassification(method.build_model(start, num_clusters), label)
    row = functools.partial(row_of, task.rows)
    return Training(
        clips=clips,
        num_videos=len(train),
        task=task,
        batches=training_batches(source, train, clips, row, recipe, context.seed),
        validate=validation_score(source, held, clips, row),
    )


def _labels(context: method.Context, options: PseudoLabelOptions) -> tuple[dict[str, int], int]:
    """Return the cluster of each video that has one, and the number of clusters."""
    if options.labels_from == "trajectories":
        if context.assignments is None:
            raise ConfigError("labels_from: trajectories needs the recipe's prior: trajectories")
        return trajectory_labels(context.assignments, options.clustering)
    if context.init_from is None or context.source.frames is None:
        raise ConfigError(
            "labels_from: features needs init_from (the recipe whose features are clustered) "
            "and rgb in reads"
        )
    videos, kmeans = sorted([*context.videos, *context.held]), options.kmeans
    method.check_at_most("kmeans.num_clusters", kmeans.num_clusters, len(videos))
    log.info("computing features of the centre clips of %d videos", len(videos))
    model, frames = context.init_from.eval(), context.source.frames
    precision = prepare_network(model, context.device, model.training_precision, is_brief=True)
    features = centre_features(model.backbone, videos, frames, context.clips, precision).numpy()
    clustering = fit_kmeans(
        features,
        kmeans.num_clusters,
        kmeans,
        context.seed,
        kmeans.num_restarts,
        context.kmeans_device,
    )
    labels, _ = assign(features, clustering.centres, context.kmeans_device)
    sizes = np.bincount(labels, minlength=kmeans.num_clusters)
    log.info(f"{clustering}: largest cluster {sizes.max()} videos, {(sizes == 0).sum()} empty")
    return dict(zip(videos, labels.tolist(), strict=True)), kmeans.num_clusters


def main(args: PretrainPseudoLabels) -> None:
    method.pretrain(args, build)


if __name__ == "__main__":
    run(main, PretrainPseudoLabels)
