"""Command: MotionFit's self-training on other pseudo-labels than those of a motion network.

Every clip of a video learns the cluster that the whole video lies in: of its trajectories' Fisher
vectors (the prior of Video LA + IDT), or of its centre clip's features under another recipe's
network. Combinations that none of the papers tried.

V labelled videos, D features.
"""

import dataclasses
from collections.abc import Mapping
from pathlib import Path

import numpy as np
import torch
from torch import Tensor

from pipelines.clustering.cluster_vectors import read_assignments
from pipelines.clustering.kmeans import assign, fit_kmeans
from pipelines.io.command import log, run
from pipelines.io.errors import ConfigError
from pipelines.models.heads import Classifier
from pipelines.pretraining import method
from pipelines.settings.pretraining import PseudoLabelOptions, PseudoLabelRecipe
from pipelines.training.clip_sources import (
    centre_features,
    training_batches,
    validation_score,
    videos_with,
)
from pipelines.training.tasks import Batch, Classification
from pipelines.training.trainer import Training


def trajectory_labels(assignments: Path, clustering: int) -> tuple[dict[str, int], int]:
    """Clusters of the videos' trajectories in one of several clusterings, and how many are used."""
    video_ids, clusters = read_assignments(assignments)
    if not 0 <= clustering < len(clusters):
        raise ConfigError(
            f"options.clustering: found {clustering}; {assignments} holds {len(clusters)} "
            f"clusterings, counted from 0"
        )
    used, labels = np.unique(clusters[clustering], return_inverse=True)
    return dict(zip(video_ids, labels.tolist(), strict=True)), len(used)


class VideoClassification(Classification):
    """Cross-entropy of every clip to the pseudo-label of its video.

    The labels are part of the task's state: a resumed run goes on with those that it began with,
    also on another machine, where clustering anew may number the clusters otherwise.
    """

    labels: Tensor

    def __init__(self, model: Classifier, label: Mapping[str, int]) -> None:
        super().__init__(model, "rgb")
        self._row = {video_id: row for row, video_id in enumerate(sorted(label))}
        self.register_buffer("labels", torch.tensor([label[video_id] for video_id in self._row]))

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        return super().forward(self._labelled(batch))

    def score(self, batch: Batch) -> Tensor:
        return super().score(self._labelled(batch))

    def _labelled(self, batch: Batch) -> Batch:
        rows = [self._row[video_id] for video_id in batch["video_id"]]
        return {**batch, "label": self.labels[rows][:, None].expand(-1, batch["rgb"].shape[1])}


class PretrainPseudoLabels(method.PretrainArguments, kw_only=True):
    recipe: PseudoLabelRecipe


def build(context: method.Context, recipe: PseudoLabelRecipe) -> Training:
    """Find a label for every video, then learn them."""
    options, clips, source = recipe.options, context.clips, context.source
    label, num_clusters = _labels(context, options)
    train = videos_with("pseudo-label", label, context.videos)
    held = [video_id for video_id in context.held if video_id in label]
    start = context
    if options.start == "random":
        start = dataclasses.replace(context, init_from=None)
    elif context.init_from is None:
        raise ConfigError("start is init_from, which is null: name another recipe there")
    return Training(
        clips=clips,
        num_videos=len(train),
        task=VideoClassification(method.build_model(start, num_clusters), label),
        batches=training_batches(source, train, clips, None, recipe, context.seed),
        validate=validation_score(source, held, clips, None),
    )


def _labels(context: method.Context, options: PseudoLabelOptions) -> tuple[dict[str, int], int]:
    """Cluster of every video that has one, and the number of clusters."""
    if options.labels_from == "trajectories":
        if context.assignments is None:
            raise ConfigError("labels_from: trajectories needs the recipe's prior: trajectories")
        return trajectory_labels(context.assignments, options.clustering)
    if context.init_from is None or context.source.frames is None:
        raise ConfigError(
            "labels_from: features needs the recipe's init_from, another recipe whose features are "
            "clustered, and rgb in its reads"
        )
    videos, kmeans = sorted([*context.videos, *context.held]), options.kmeans
    method.check_at_most("kmeans.num_clusters", kmeans.num_clusters, len(videos))
    log.info("features of the centre clips of %d videos", len(videos))
    model = context.init_from.eval().to(context.device)
    features = centre_features(model.features, videos, context.source.frames, context.clips).numpy()
    clustering = fit_kmeans(
        features, kmeans.num_clusters, kmeans, context.seed, kmeans.num_restarts
    )
    labels, _ = assign(features, clustering.centres)
    sizes = np.bincount(labels, minlength=kmeans.num_clusters)
    log.info(f"{clustering}: largest cluster {sizes.max()} videos, {(sizes == 0).sum()} empty")
    return dict(zip(videos, labels.tolist(), strict=True)), kmeans.num_clusters


def main(args: PretrainPseudoLabels) -> None:
    method.pretrain(args, build)


if __name__ == "__main__":
    run(main, PretrainPseudoLabels)
