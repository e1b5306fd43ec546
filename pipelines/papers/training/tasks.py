"""Training tasks, which map a batch to a loss, and MotionFit's losses.

Shapes: B videos per batch, R clips per video, C channels, T frames, S x S px.
"""

import itertools
import math
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any, Literal

import torch
from torch import Tensor, nn
from torch.nn import functional

from pipelines.io.errors import ConfigError
from pipelines.models.backbones import Backbone
from pipelines.models.device import constant
from pipelines.models.heads import Classifier, OrderHead
from pipelines.models.memory import Pass

# Labels are class or cluster indices from 0. All clips of a video share its class, while
# pseudo-labels may differ between clips. Losses are in nats.

# Label of a previous or next clip that would extend beyond the video; the loss ignores it.
NO_LABEL = -1
# Index of the current clip in (previous, current, next).
CURRENT = 1


def multi_clip_loss(logits: torch.Tensor, labels: torch.Tensor) -> torch.Tensor:
    """Return the cross-entropy averaged over clips and videos (MotionFit Equation 1).

    Logits are (B, R, C), labels (B, R). Every video has the same number of clips, so the two means
    are one mean over all clips. The paper's text below the equation calls R the batch size; the
    formula and Table 1 show that B is meant.
    """
    return functional.cross_entropy(logits.flatten(0, 1), labels.flatten())


def neighbour_loss(logits: torch.Tensor, labels: torch.Tensor) -> torch.Tensor:
    """Sum the cross-entropies of the previous, current and next clip, and average over clips.

    Logits are (B, R, 3, K) and labels (B, R, 3). Neighbours labelled `NO_LABEL` contribute 0.

    The paper adds "the loss for pseudo-label prediction of the next and previous clips" (section
    4.4) without weights, so each term has weight 1. Dividing by the number of clips, rather than of
    labels, keeps gradient accumulation exact.
    """
    total = functional.cross_entropy(
        logits.flatten(0, 2), labels.flatten(), ignore_index=NO_LABEL, reduction="sum"
    )
    return total / labels[:, :, CURRENT].numel()


Batch = Mapping[str, Any]
ClassScore = Literal["accuracy", "loss"]


class Task(nn.Module):
    """Base class of training objectives.

    `forward` returns a dict with at least "loss". `score` returns per-clip values, higher is
    better, which validation averages. State changed by `before_step` or `after_step` must be in
    buffers, so that it is checkpointed. The training loop preserves each layer's train/eval mode,
    whether the task sets it in `train` or later.
    """

    # The submodule that is saved as the trained model.
    model: Classifier
    # Whether the task splits batches into its own batch norm groups.
    has_norm_groups: bool = False
    # Whether a frozen parameter may come to require a gradient during the training.
    may_release_weights: bool = False
    # Whether `score` takes one video at a time, also on a GPU.
    scores_single_videos: bool = False
    # The entry of a batch that holds the model's input.
    modality: str = "rgb"
    # The loss of a network that ignores its input, on the latest batch; NaN if unknown.
    chance_loss: float | Tensor = math.nan

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        """Return the loss and logged scalars of one batch."""
        raise TypeError(f"{type(self).__name__} defines no loss")

    def score(self, batch: Batch) -> Tensor:
        """Return a score for every clip of a batch, in any shape."""
        raise TypeError(f"{type(self).__name__} defines no score")

    def before_step(self, step: int) -> None:
        """Prepare optimiser step `step` (from 0), for example by reclustering at an epoch's start.

        With gradient accumulation, one step spans several calls of `forward`.
        """

    def reason_to_stop(self, row: Mapping[str, float], is_last: bool) -> str:
        """Return why the training is futile, given its latest history row, or ""."""
        return ""

    def after_step(self) -> None:
        """Update momentum encoders or memory banks after the optimiser step.

        In distributed training, combine the samples with
        `pipelines.research.gather_rows`, so that all processes keep the same state.
        """

    def passes(self, batch: Batch, num_videos: int) -> list[Pass]:
        """Return the forward passes for a batch's first `num_videos`, for the memory estimate."""
        batch = videos_of(batch, slice(num_videos))
        clips = batch[self.modality].flatten(0, -5)  # (N, C, T, H, W)
        teachers = [child for child in self.children() if isinstance(child, FrozenTeacher)]
        return [Pass(self.model.backbone, clips), *(Pass(teacher, batch) for teacher in teachers)]

    def projection_heads(self) -> list[nn.Module]:
        """Return layers to monitor for collapse, unless the task logs its embeddings' spread."""
        return []

    def norm_group_size(self, batch: Batch) -> int:
        """Return the number of consecutive videos that must share a micro-batch."""
        return 1

    def min_videos(self, batch: Batch) -> int:
        """Return the size of the smallest possible micro-batch."""
        # Batch norm of feature vectors, as in a projection head, fails on a single sample.
        if any(isinstance(layer, nn.BatchNorm1d) for layer in self.modules()):
            return min(2, len(batch["video_id"]))
        return self.norm_group_size(batch)

    def micro_batches(self, batch: Batch, num_parts: int) -> list[Batch]:
        """Split a batch into nearly equal parts, whose gradients are accumulated."""
        group_size = self.norm_group_size(batch)
        num_groups = len(batch["video_id"]) // group_size
        bounds = [group_size * (num_groups * part // num_parts) for part in range(num_parts + 1)]
        return [videos_of(batch, slice(*span)) for span in itertools.pairwise(bounds)]


@contextmanager
def evaluating(module: nn.Module) -> Iterator[None]:
    """Put a module into evaluation mode temporarily; restore each layer's mode on exit."""
    modes = [(layer, layer.training) for layer in module.modules()]
    module.eval()
    try:
        yield
    finally:
        for layer, mode in modes:
            layer.training = mode


def videos_of(batch: Batch, rows: slice) -> Batch:
    return {name: values[rows] for name, values in batch.items()}


class PretextClassification(Task):
    """Cross-entropy to targets that the task makes itself."""

    def predict(self, batch: Batch) -> tuple[Tensor, Tensor]:
        """Return logits (N, K), and their targets: classes (N,) or probabilities (N, K)."""
        raise TypeError(f"{type(self).__name__} defines no targets")

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        logits, targets = self.predict(batch)
        self.chance_loss = math.log(logits.shape[-1])
        loss = functional.cross_entropy(logits, targets)
        return {"loss": loss, "top1": _is_top1(logits, targets).mean()}

    def score(self, batch: Batch) -> Tensor:
        return _is_top1(*self.predict(batch))


def _is_top1(logits: Tensor, targets: Tensor) -> Tensor:
    return (logits.argmax(1) == (targets.argmax(1) if targets.ndim == 2 else targets)).float()


class Classification(Task):
    """Cross-entropy to labels or pseudo-labels, averaged over clips (MotionFit Eq. 1)."""

    def __init__(
        self, model: Classifier, modality: str, scored_by: ClassScore = "accuracy"
    ) -> None:
        """Wrap a classifier of `batch[modality]`, (B, R, C, T, S, S); the modality is rgb or flow.

        `scored_by` selects the validation score: per-clip accuracy or negative cross-entropy.
        """
        super().__init__()
        self.model, self.modality, self._scored_by = model, modality, scored_by

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        """Return the multi-clip loss and the top-1 accuracy over clips."""
        logits = _per_clip(self.model, batch[self.modality])
        accuracy = (logits.argmax(-1) == batch["label"]).float().mean()
        self.chance_loss = math.log(logits.shape[-1])
        return {"loss": multi_clip_loss(logits, batch["label"]), "top1": accuracy}

    def score(self, batch: Batch) -> Tensor:
        logits = _per_clip(self.model, batch[self.modality])
        if self._scored_by == "loss":
            return -functional.cross_entropy(
                logits.flatten(0, 1), batch["label"].flatten(), reduction="none"
            )
        is_correct: Tensor = logits.argmax(-1) == batch["label"]
        return is_correct.float()


class FrozenTeacher(nn.Module):
    """Frozen flow backbone that always stays in evaluation mode."""

    def __init__(self, backbone: Backbone, student: Backbone) -> None:
        super().__init__()
        if backbone.num_features != student.num_features:
            raise ConfigError(
                f"expected equal feature dimensions, found {backbone.num_features} in the motion "
                f"network and {student.num_features} in the student; choose matching "
                "backbones.motion and backbones.appearance"
            )
        self.backbone = backbone.requires_grad_(requires_grad=False)

    def train(self, mode: bool = True) -> FrozenTeacher:
        """Stay in evaluation mode, whatever `mode` is."""
        return super().train(False)

    @torch.no_grad()
    def forward(self, batch: Batch) -> Tensor:
        """Return the features of a batch's flow clips, (B * R, D)."""
        return self.backbone(batch["flow"].flatten(0, 1))


class FeatureDistillation(Task):
    """MERS: regress the student's RGB features onto the frozen teacher's flow features.

    Crasto et al., "MARS: Motion-Augmented RGB Stream for Action Recognition", CVPR 2019. The MSE is
    the mean over all elements, as in craston/MARS. MotionFit has no labels at this stage and omits
    the second step, which trains the last layer with cross-entropy.
    """

    def __init__(self, student: Classifier, teacher: Backbone, alpha: float) -> None:
        super().__init__()
        self.model, self.alpha = student, alpha
        self.teacher = FrozenTeacher(teacher, student.backbone)

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        """Return the weighted mean squared error of the features."""
        student = self.model.features(batch["rgb"].flatten(0, 1))
        targets = self.teacher(batch)
        self.chance_loss = self.alpha * _error_of_mean(targets)
        return {"loss": self.alpha * functional.mse_loss(student, targets)}

    def score(self, batch: Batch) -> Tensor:
        """Return the negative mean squared error per clip, shape (B * R,)."""
        student = self.model.features(batch["rgb"].flatten(0, 1))
        gap: Tensor = student - self.teacher(batch)
        return -gap.square().mean(dim=-1)


class Mars(Classification):
    """MARS: cross-entropy plus alpha times the feature MSE, on labelled videos."""

    def __init__(
        self,
        student: Classifier,
        teacher: Backbone,
        alpha: float,
        scored_by: ClassScore = "accuracy",
    ) -> None:
        super().__init__(student, "rgb", scored_by)
        self.teacher, self.alpha = FrozenTeacher(teacher, student.backbone), alpha

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        """Return the combined loss and the top-1 accuracy over clips."""
        student = self.model.features(batch["rgb"].flatten(0, 1))
        logits, labels = self.model.classify(student), batch["label"].flatten()
        accuracy = (logits.argmax(-1) == labels).float().mean()
        targets = self.teacher(batch)
        error = self.alpha * functional.mse_loss(student, targets)
        self.chance_loss = math.log(logits.shape[-1]) + self.alpha * _error_of_mean(targets)
        return {"loss": functional.cross_entropy(logits, labels) + error, "top1": accuracy}


def _error_of_mean(targets: Tensor) -> Tensor:
    """Return the MSE of predicting the batch's mean for all targets (N, D)."""
    return targets.float().var(dim=0, correction=0).mean()


def _per_clip(model: Callable[[Tensor], Tensor], clips: Tensor) -> Tensor:
    """Apply `model` to clips (B, R, C, T, S, S) and return (B, R, K)."""
    return model(clips.flatten(0, 1)).reshape(*clips.shape[:2], -1)


# Clip order prediction (MotionFit section 3.1, Equation 2; VCOP, Xu et al. 2019).
#
# The loss is the cross-entropy over the R! permutations, numbered in lexicographic order as in
# VCOP's code (xudejing/video-clip-order-prediction, models/vcopn.py).


def orders_of(seeds: torch.Tensor, num_clips: int) -> torch.Tensor:
    """Derive a permutation index (B,) from each sample's seed; the modulo bias is R! / 2^63."""
    return seeds % math.factorial(num_clips)


def shuffled(clips: torch.Tensor, orders: torch.Tensor) -> torch.Tensor:
    """Permute each video's clips (B, R, ...) by its permutation index (B,)."""
    permutations = tuple(itertools.permutations(range(clips.shape[1])))
    rows = torch.arange(len(clips), device=clips.device)[:, None]
    return clips[rows, constant(permutations, clips.device)[orders]]


class ClassAndOrder(Classification):
    """Class and clip-order loss, lambda * L_mc + (1 - lambda) * L_co (MotionFit Eq. 3).

    The backbone runs once, and its features are shuffled for the order head, which is equivalent to
    shuffling the clips. With lambda = 0 on RGB, this is clip-order pretraining.
    """

    def __init__(
        self, model: Classifier, modality: str, class_weight: float, num_clips: int, seed: int
    ) -> None:
        """Wrap a classifier; `seed` initialises the order head."""
        super().__init__(model, modality)
        self.class_weight = class_weight
        self.head = OrderHead(model.backbone.num_features, num_clips, seed)

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        """Return the loss and the top-1 class accuracy (order accuracy if `class_weight` is 0)."""
        features = self._features(batch)
        orders = orders_of(batch["seed"], features.shape[1])
        order_logits = self.head(shuffled(features, orders))
        order = functional.cross_entropy(order_logits, orders)
        ordered = (order_logits.argmax(-1) == orders).float().mean()
        self.chance_loss = (1 - self.class_weight) * math.log(order_logits.shape[-1])
        if self.class_weight == 0:
            return {"loss": order, "top1": ordered}
        logits = self.model.classify(features.flatten(0, 1)).reshape(*features.shape[:2], -1)
        accuracy = (logits.argmax(-1) == batch["label"]).float().mean()
        classes = multi_clip_loss(logits, batch["label"])
        self.chance_loss += self.class_weight * math.log(logits.shape[-1])
        loss = self.class_weight * classes + (1 - self.class_weight) * order
        return {"loss": loss, "top1": accuracy, "order_top1": ordered}

    def score(self, batch: Batch) -> Tensor:
        """Return 1 for each correctly predicted class (order if `class_weight` is 0), else 0."""
        if self.class_weight > 0:
            return super().score(batch)
        features = self._features(batch)
        orders = orders_of(batch["seed"], features.shape[1])
        is_correct: Tensor = self.head(shuffled(features, orders)).argmax(-1) == orders
        return is_correct.float()

    def _features(self, batch: Batch) -> Tensor:
        return _per_clip(self.model.features, batch[self.modality])
