"""What is learned: a task turns a batch into a loss; the engine knows no objective.

B videos in a batch, R clips per video, C channels, T frames, S pixels.
"""

import itertools
import math
from collections.abc import Callable, Mapping
from typing import Any, Literal

import torch
from torch import Tensor, nn
from torch.nn import functional

from pipelines.clips.colour import ClipColours
from pipelines.io.errors import ConfigError
from pipelines.models.backbones import Backbone
from pipelines.models.heads import Classifier, OrderHead

# MotionFit's losses of the clips of a video, of C classes or K clusters, and their labels: integers
# from 0. The clips of a video share the class of the teacher, while pseudo-labels may differ from
# clip to clip. The losses are scalars, in natural logarithms.

# Label of a neighbour that does not exist.
NO_LABEL = -1
# Place of the clip's own label between those of its neighbours.
CURRENT = 1


def multi_clip_loss(logits: torch.Tensor, labels: torch.Tensor) -> torch.Tensor:
    """Cross entropy averaged over the clips of a video, then over videos (Equation 1).

    Logits are (B, R, C), labels (B, R). Every video has the same number of clips, so the two means
    are one mean over all clips. The paper's text below the equation calls R the batch size; the
    formula and Table 1 show that B is meant.
    """
    return functional.cross_entropy(logits.flatten(0, 1), labels.flatten())


def neighbour_loss(logits: torch.Tensor, labels: torch.Tensor) -> torch.Tensor:
    """Cross entropies of a clip, of the one before and of the one after it, added; mean over clips.

    Logits are (B, R, 3, K), labels (B, R, 3), or `NO_LABEL` for a neighbour that does not exist.

    The paper adds "the loss for pseudo-label prediction of the next and previous clips" (section
    4.4) without weights: the clip's own term keeps the weight that it has alone, and a neighbour
    that does not exist adds nothing. A mean over clips, so that parts of a batch average to the
    whole.
    """
    total = functional.cross_entropy(
        logits.flatten(0, 2), labels.flatten(), ignore_index=NO_LABEL, reduction="sum"
    )
    return total / labels[:, :, CURRENT].numel()


Batch = Mapping[str, Any]
ClassScore = Literal["accuracy", "loss"]


class Task(nn.Module):
    """Batch in, scalars out.

    `forward` returns at least "loss". `score` returns, per clip, a number that is larger for
    better predictions; validation averages it. Everything that a resumed run needs stands in the
    state dict: what `before_step` and `after_step` change belongs into buffers.
    """

    # The part of the task that is published as the trained model.
    model: Classifier
    # Whether batch norm sees parts of a batch that the task chooses itself.
    has_own_norm_groups: bool = False

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        """Loss and logged scalars of one batch."""
        raise TypeError(f"{type(self).__name__} defines no loss")

    def score(self, batch: Batch) -> Tensor:
        """Scores of every clip of a batch, any shape."""
        raise TypeError(f"{type(self).__name__} defines no score")

    def before_step(self, step: int) -> None:
        """Get ready for step `step`, counted from 0; cluster anew at an epoch's start, say.

        A step is one of the optimiser: where gradients are accumulated, `forward` is called for
        several batches before `after_step`, and an epoch has as many steps fewer.
        """

    def after_step(self) -> None:
        """Follow the optimiser's step: momentum encoders, memory banks.

        Each of several processes has seen its own samples: join them with
        `pipelines.training.distributed.gather_rows`, so that all keep the same state.
        """


class Classification(Task):
    """Cross-entropy to labels or pseudo-labels, averaged over clips (MotionFit Eq. 1)."""

    def __init__(
        self,
        model: Classifier,
        modality: str,
        colours: ClipColours | None = None,
        scored_by: ClassScore = "accuracy",
    ) -> None:
        """Wrap a classifier of `batch[modality]`, (B, R, C, T, S, S); the modality is rgb or flow.

        Colours of training clips are jittered by `colours`, if given. `score` gives 1 for a clip
        that is classified rightly, else 0; or minus its cross-entropy.
        """
        super().__init__()
        self.model = model
        self.modality = modality
        self._colours, self._scored_by = colours, scored_by

    def shown(self, batch: Batch) -> Tensor:
        """A batch's training clips as the network sees them, shape (B, R, C, T, S, S)."""
        clips: Tensor = batch[self.modality]
        if self._colours is None:
            return clips
        index, seeds = clip_streams(batch, clips.shape[1])
        streams = torch.stack([seeds, index], dim=1).tolist()
        return self._colours(clips.flatten(0, 1), streams).reshape(clips.shape)

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        """Multi-clip loss and clip top-1."""
        logits = _per_clip(self.model, self.shown(batch))
        accuracy = (logits.argmax(-1) == batch["label"]).float().mean()
        return {"loss": multi_clip_loss(logits, batch["label"]), "top1": accuracy}

    def score(self, batch: Batch) -> Tensor:
        """Of every clip, see `scored_by`."""
        logits = _per_clip(self.model, batch[self.modality])
        if self._scored_by == "loss":
            return -functional.cross_entropy(
                logits.flatten(0, 1), batch["label"].flatten(), reduction="none"
            )
        right: Tensor = logits.argmax(-1) == batch["label"]
        return right.float()


class FrozenTeacher(nn.Module):
    """A backbone that is asked about flow, not trained, and always in evaluation mode."""

    def __init__(self, backbone: Backbone, student: Backbone) -> None:
        super().__init__()
        if backbone.num_features != student.num_features:
            raise ConfigError(
                f"expected equal numbers of features, found {backbone.num_features} in the motion "
                f"network and {student.num_features} in the one that learns from it; choose other "
                "backbones.motion and backbones.appearance"
            )
        self.backbone = backbone.requires_grad_(requires_grad=False)

    def train(self, mode: bool = True) -> "FrozenTeacher":
        """Stay as it is."""
        return super().train(False)

    @torch.no_grad()
    def forward(self, batch: Batch) -> Tensor:
        """Features of a batch's flow clips, (B * R, D)."""
        return self.backbone(batch["flow"].flatten(0, 1))


class FeatureDistillation(Task):
    """MERS: the student's RGB features follow the frozen teacher's flow features.

    Crasto et al., "MARS: Motion-Augmented RGB Stream for Action Recognition", CVPR 2019, and its
    code craston/MARS: the mean over all elements. In MotionFit's label-free use the second step,
    cross entropy on the last layer alone, is left out.
    """

    def __init__(self, student: Classifier, teacher: Backbone, alpha: float) -> None:
        super().__init__()
        self.model, self.alpha = student, alpha
        self.teacher = FrozenTeacher(teacher, student.backbone)

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        """Weighted mean squared error of the features."""
        student = self.model.features(batch["rgb"].flatten(0, 1))
        return {"loss": self.alpha * functional.mse_loss(student, self.teacher(batch))}

    def score(self, batch: Batch) -> Tensor:
        """Negative squared error per clip, shape (B * R,)."""
        student = self.model.features(batch["rgb"].flatten(0, 1))
        gap: Tensor = student - self.teacher(batch)
        return -gap.square().mean(dim=-1)


class Mars(Classification):
    """MARS: cross-entropy plus alpha times the feature error, on labelled videos."""

    def __init__(
        self,
        student: Classifier,
        teacher: Backbone,
        alpha: float,
        colours: ClipColours | None = None,
        scored_by: ClassScore = "accuracy",
    ) -> None:
        super().__init__(student, "rgb", colours, scored_by)
        self.teacher, self.alpha = FrozenTeacher(teacher, student.backbone), alpha

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        """Cross-entropy plus weighted feature error, and clip top-1."""
        student = self.model.features(self.shown(batch).flatten(0, 1))
        logits, labels = self.model.classify(student), batch["label"].flatten()
        accuracy = (logits.argmax(-1) == labels).float().mean()
        error = self.alpha * functional.mse_loss(student, self.teacher(batch))
        return {"loss": functional.cross_entropy(logits, labels) + error, "top1": accuracy}


def clip_streams(batch: Batch, num_clips: int) -> tuple[Tensor, Tensor]:
    """What seeds the random numbers of each clip of a batch: its video's row and a seed, (B R,).

    Neighbouring seeds give unrelated streams: they seed generators together with the row.
    """
    index = batch["index"].repeat_interleave(num_clips)
    seeds = (batch["seed"][:, None] + torch.arange(num_clips).to(batch["seed"])).flatten()
    return index, seeds


def _per_clip(model: Callable[[Tensor], Tensor], clips: Tensor) -> Tensor:
    """Logits (B, R, K), or features, of clips (B, R, C, T, S, S)."""
    return model(clips.flatten(0, 1)).reshape(*clips.shape[:2], -1)


# Clip order prediction (MotionFit section 3.1, Equation 2; VCOP, Xu et al. 2019).
#
# The loss is the cross entropy over the R! orders, each of which is a class: the place of the
# permutation among all permutations in lexicographic order, as VCOP's code has it
# (xudejing/video-clip-order-prediction, models/vcopn.py).


def permutations(num_clips: int) -> torch.Tensor:
    """Every order of R clips, lexicographic, (R!, R): the clip that is shown at each place."""
    return torch.tensor(list(itertools.permutations(range(num_clips))), dtype=torch.int64)


def orders_of(seeds: torch.Tensor, num_clips: int) -> torch.Tensor:
    """The order in which each sample's clips are shown, a function of its seed alone, (B,).

    Seeds are uniform over a range far larger than R!, and so are the orders, but for a bias of
    R! / 2^63.
    """
    return seeds % math.factorial(num_clips)


def shuffled(clips: torch.Tensor, orders: torch.Tensor) -> torch.Tensor:
    """Clips of each video, (B, R, ...) by time, in a given order, (B,)."""
    shown = permutations(clips.shape[1]).to(orders.device)[orders]
    rows = torch.arange(len(clips), device=clips.device)[:, None]
    return clips[rows, shown.to(clips.device)]


class ClassAndOrder(Classification):
    """lambda * L_mc + (1 - lambda) * L_co (MotionFit Eq. 3).

    The clips go through the backbone once, in the order of time; the order head sees their
    features in the sample's own order, which is what it would see of shuffled clips. With lambda
    = 0 no class is predicted, and on RGB the loss is that of the pretraining by clip order.
    """

    def __init__(
        self, model: Classifier, modality: str, class_weight: float, num_clips: int, seed: int
    ) -> None:
        """Wrap a classifier; the order head's weights depend on `seed` alone."""
        super().__init__(model, modality)
        self.class_weight = class_weight
        self.head = OrderHead(model.backbone.num_features, num_clips, seed)

    def forward(self, batch: Batch) -> dict[str, Tensor]:
        """Loss and top-1 of the clips' classes, or with lambda = 0 of the videos' orders."""
        features = self._features(batch)
        orders = orders_of(batch["seed"], features.shape[1])
        order_logits = self.head(shuffled(features, orders))
        order = functional.cross_entropy(order_logits, orders)
        ordered = (order_logits.argmax(-1) == orders).float().mean()
        if self.class_weight == 0:
            return {"loss": order, "top1": ordered}
        logits = self.model.classify(features.flatten(0, 1)).reshape(*features.shape[:2], -1)
        accuracy = (logits.argmax(-1) == batch["label"]).float().mean()
        classes = multi_clip_loss(logits, batch["label"])
        loss = self.class_weight * classes + (1 - self.class_weight) * order
        return {"loss": loss, "top1": accuracy, "order_top1": ordered}

    def score(self, batch: Batch) -> Tensor:
        """1 for what is predicted rightly, else 0: clips' classes or, with lambda = 0, orders."""
        if self.class_weight > 0:
            return super().score(batch)
        features = self._features(batch)
        orders = orders_of(batch["seed"], features.shape[1])
        right: Tensor = self.head(shuffled(features, orders)).argmax(-1) == orders
        return right.float()

    def _features(self, batch: Batch) -> Tensor:
        return _per_clip(self.model.features, batch[self.modality])
