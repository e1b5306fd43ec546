"""Command: self-train the appearance network on pseudo-labels (MotionFit section 3.2).

The RGB network predicts the cluster of the unit (clip, segment or video) that contains each clip.
The loss is cross-entropy, `multi_clip_loss` in tasks.py, plus the clip-order loss if `class_weight`
< 1. With `neighbour_labels` it also predicts the clusters of the previous and the next clip. The
source's class labels are not used.
"""

from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path

import torch
from torch import Tensor, nn

from pipelines.features.clustering.assign_pseudolabels import PseudoLabels
from pipelines.io.command import run
from pipelines.models.backbones import NUM_CHANNELS, initialise_weights
from pipelines.models.heads import Classifier, build_classifier, take_backbone
from pipelines.models.weights import load_classifier
from pipelines.papers.training.clip_sources import hold_out_at_random, open_clip_source
from pipelines.papers.training.tasks import CURRENT, NO_LABEL, Batch, Task, neighbour_loss
from pipelines.papers.training.train_teacher import ClassAndOrderArguments, train_classifier
from pipelines.papers.training.trainer import prepare, train_on_clips
from pipelines.settings.training import SelfTrainingRecipe


class SelfTrain(ClassAndOrderArguments, kw_only=True):
    pseudolabels: Path  # Cluster of each clip or segment of the pretraining videos.
    init_from: Path | None = None  # Checkpoint; random weights if omitted.
    recipe: SelfTrainingRecipe

    is_pretraining = True


def main(args: SelfTrain) -> None:
    prepare(args.seed)
    recipe, source = args.recipe, open_clip_source(args.index, args.frames, args.flow)
    labels = PseudoLabels(args.pseudolabels)
    videos = hold_out_at_random(
        source.usable(labels.video_ids), recipe.held_fraction(args.validation), args.seed
    )
    model = build_classifier(
        args.backbone, NUM_CHANNELS["rgb"], labels.num_clusters, recipe.dropout, args.seed
    )
    if args.init_from is not None:
        take_backbone(model, load_classifier(args.init_from, "import_weights or pretrain")[0])
    if recipe.neighbour_labels:
        task = NeighbourClassification(model, labels.num_clusters, args.seed)
        lookup = partial(labels_with_neighbours, labels.lookup, source.num_frames)
        train_on_clips(args, source, task, *videos, lookup)
    else:
        train_classifier(args, source, model, *videos, labels.lookup)


class NeighbourClassification(Task):
    """Pseudo-label prediction for the previous, current and next clip, with one head each.

    The current clip uses the classifier's head; the other two are not saved with the model.
    """

    def __init__(self, model: Classifier, num_clusters: int, seed: int) -> None:
        """Wrap an RGB classifier; `seed` initialises the two extra heads."""
        super().__init__()
        self.model = model
        with torch.random.fork_rng(devices=[]):
            self.previous = nn.Linear(model.backbone.num_features, num_clusters)
            self.next = nn.Linear(model.backbone.num_features, num_clusters)
        generator = torch.Generator().manual_seed(seed)
        for head in (self.previous, self.next):
            initialise_weights(head, generator)

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        """Return the loss and the current clip's top-1 accuracy."""
        clips = batch["rgb"]
        features = self.model.dropout(self.model.features(clips.flatten(0, 1)))
        logits = torch.stack(
            [self.previous(features), self.model.fc(features), self.next(features)], dim=1
        )
        logits = logits.reshape(*clips.shape[:2], *logits.shape[1:])
        is_correct = logits[:, :, CURRENT].argmax(-1) == batch["label"][..., CURRENT]
        self.chance_loss = neighbour_loss(torch.zeros_like(logits), batch["label"])
        return {"loss": neighbour_loss(logits, batch["label"]), "top1": is_correct.float().mean()}

    def score(self, batch: Batch) -> Tensor:
        """Return 1 for each correctly classified clip, else 0; shape (B, R)."""
        logits = self.model(batch["rgb"].flatten(0, 1))
        is_correct: Tensor = logits.argmax(-1) == batch["label"][..., CURRENT].flatten()
        return is_correct.float().reshape(batch["label"].shape[:2])


def labels_with_neighbours(
    lookup: Callable[[str, int, int], int],
    num_frames: Mapping[str, int],
    video_id: str,
    first: int,
    last: int,
) -> tuple[int, ...]:
    """Return the labels of the previous clip, of the clip itself and of the next clip.

    The neighbours are adjacent and of the same length. One that would extend beyond the video gets
    `NO_LABEL`.
    """
    span = last - first + 1
    spans = [(first - span, first - 1), (first, last), (last + 1, last + span)]
    return tuple(
        lookup(video_id, begin, end) if begin >= 0 and end < num_frames[video_id] else NO_LABEL
        for begin, end in spans
    )


if __name__ == "__main__":
    run(main, SelfTrain)
