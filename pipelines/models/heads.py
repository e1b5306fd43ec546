"""Classification and clip-order heads, layer freezing, LoRA adapters and multi-view scoring."""

import itertools
import math
import textwrap
from collections.abc import Mapping
from typing import NamedTuple

import torch
from torch import Tensor, nn
from torch.nn import functional
from torch.nn.modules.batchnorm import _BatchNorm
from torch.nn.utils import parametrize

from pipelines.io.errors import ConfigError
from pipelines.models.backbones import Backbone, build_backbone, initialise_weights
from pipelines.models.memory import forward_in_parts
from pipelines.settings.training import HEAD, Precision, Trainable, trained_stages

# Hidden width of `OrderHead` for each pair of clips.
ORDER_WIDTH = 512


class Classifier(nn.Module):
    """Backbone, dropout and a linear layer; with 0 classes, only the backbone.

    Shapes: N clips, C channels, T frames of H x W pixels, D features.

    Attributes:
        frozen: Names of the stages that are not trained and stay in evaluation mode.
        is_updating_frozen: Whether BatchNorm layers of frozen stages stay in training mode.
        training_precision: The precision in which a stored model was trained.
    """

    def __init__(self, backbone: Backbone, num_classes: int, dropout: float) -> None:
        super().__init__()
        self.backbone = backbone
        self.dropout = nn.Dropout(dropout)
        self.fc = nn.Linear(backbone.num_features, num_classes) if num_classes else nn.Identity()
        self.frozen: frozenset[str] = frozenset()
        self.is_updating_frozen = False
        self.training_precision: Precision = "float32"

    @property
    def stage_names(self) -> tuple[str, ...]:
        """The backbone's stages from input to output, then "fc" if there is a head."""
        head = (HEAD,) if isinstance(self.fc, nn.Linear) else ()
        return (*self.backbone.stage_names, *head)

    @property
    def num_classes(self) -> int:
        return self.fc.out_features if isinstance(self.fc, nn.Linear) else 0

    def stage(self, name: str) -> nn.Module:
        return self.fc if name == HEAD else self.backbone.stage(name)

    def features(self, clips: torch.Tensor) -> torch.Tensor:
        """Return pooled features before dropout, (N, C, T, H, W) -> (N, D)."""
        return self.backbone(clips)

    def classify(self, features: torch.Tensor) -> torch.Tensor:
        """Return logits, (N, D) -> (N, num_classes); without a head, the features."""
        return self.fc(self.dropout(features))

    def forward(self, clips: torch.Tensor) -> torch.Tensor:
        """Return logits, (N, C, T, H, W) -> (N, num_classes)."""
        return self.classify(self.features(clips))

    def train(self, mode: bool = True) -> Classifier:
        """Set the training mode; frozen stages stay in evaluation mode.

        The papers do not specify BatchNorm in frozen stages. We freeze its running statistics too,
        unless `is_updating_frozen` is set to follow Video LA's code (pvtokmakov/video_cluster).
        """
        super().train(mode)
        for name in self.frozen:
            stage = self.stage(name).eval()
            if self.is_updating_frozen:
                for layer in stage.modules():
                    if isinstance(layer, _BatchNorm):
                        layer.train(mode)
        return self


def build_classifier(
    backbone: str, in_channels: int, num_classes: int, dropout: float, seed: int
) -> Classifier:
    """Build a classifier whose initial weights depend only on `seed`."""
    network = build_backbone(backbone, in_channels, seed)
    with torch.random.fork_rng(devices=[]):
        model = Classifier(network, num_classes, dropout)
    initialise_weights(model, torch.Generator().manual_seed(seed))
    return model


def load_state(model: Classifier, state: Mapping[str, Tensor]) -> None:
    """Load stored weights, with a clear error if a user's edited backbone no longer fits them."""
    try:
        model.load_state_dict(state)
    except RuntimeError as error:
        raise ConfigError(
            "the stored weights do not fit the backbone; use the code that they were trained "
            f"with. {textwrap.shorten(str(error), 400)}"
        ) from error


def take_backbone(model: Classifier, trained: Classifier) -> None:
    """Copy the backbone weights of `trained` into `model`, leaving `fc` unchanged."""
    wanted, given = model.backbone.state_dict(), trained.backbone.state_dict()
    for key in sorted(wanted.keys() | given.keys()):
        ours, theirs = (
            tuple(state[key].shape) if key in state else None for state in (wanted, given)
        )
        if ours != theirs:
            raise ConfigError(
                f"architectures differ: {key} is {ours} in the network to train and "
                f"{theirs} in the trained one; use one backbone for both"
            )
    model.backbone.load_state_dict(given)


def trainable_stages(
    model: Classifier, trainable: Trainable, is_updating_frozen: bool = False
) -> None:
    """Freeze all stages except the `trainable` ones.

    MotionFit fine-tunes conv4, conv5 and fc, which is "last_2" (layer3, layer4 and fc). MoSI's
    Figure 6 and Video LA freeze the first stages: {"freeze": 1} freezes conv1 (the stem), and
    {"freeze": 2} conv1 and conv2.
    """
    selected = trained_stages(model.backbone.stage_names, trainable)
    if isinstance(trainable, str | Mapping) and not model.num_classes:
        selected.discard(HEAD)
    unknown = sorted(selected - set(model.stage_names))
    if unknown or not selected:
        problem = f"unknown stages {', '.join(unknown)}" if unknown else "no stage"
        raise ConfigError(
            f"cannot train {problem}; expected 'all', 'linear_probe', 'last_2', {{freeze: k}} or a "
            f"list out of {', '.join(model.stage_names)}"
        )
    model.frozen = frozenset(model.stage_names) - selected
    model.is_updating_frozen = is_updating_frozen
    for name in model.stage_names:
        model.stage(name).requires_grad_(name in selected)
    for name in model.backbone.frozen_weights:
        model.backbone.get_parameter(name).requires_grad = False
    model.train(model.training)


class OrderHead(nn.Module):
    """Clip order prediction head (VCOP, Xu et al. 2019, section 3.3).

    Shapes: B videos, R clips, D features. As in models/vcopn.py of
    xudejing/video-clip-order-prediction, the features of each pair of clips (i < j) are
    concatenated and pass through a shared linear layer and ReLU. The R (R - 1) / 2 results are
    concatenated and, after dropout, classified into R! permutations.
    """

    def __init__(self, num_features: int, num_clips: int, seed: int) -> None:
        super().__init__()
        self.pairs = list(itertools.combinations(range(num_clips), 2))
        self.relu = nn.ReLU(inplace=True)
        self.dropout = nn.Dropout(0.5)
        with torch.random.fork_rng(devices=[]):
            torch.manual_seed(seed)
            self.pair = nn.Linear(2 * num_features, ORDER_WIDTH)
            self.order = nn.Linear(ORDER_WIDTH * len(self.pairs), math.factorial(num_clips))

    def forward(self, features: torch.Tensor) -> torch.Tensor:
        """(B, R, D) -> logits (B, R!)."""
        joined = [
            self.relu(self.pair(torch.cat([features[:, first], features[:, second]], dim=-1)))
            for first, second in self.pairs
        ]
        return self.order(self.dropout(torch.cat(joined, dim=-1)))


# Infix that `torch.nn.utils.parametrize` adds to the state dict keys of an adapted layer.
PARAMETRIZED = ".parametrizations.weight."


class Adapter(nn.Module):
    """Low-rank adapter (LoRA, Hu et al. 2021): W + B A, with B initialised to zero."""

    def __init__(self, weight: Tensor, rank: int, generator: torch.Generator) -> None:
        super().__init__()
        num_outputs, num_inputs = weight.shape
        initial = torch.randn(rank, num_inputs, generator=generator) / num_inputs**0.5
        self.a = nn.Parameter(initial)
        self.b = nn.Parameter(torch.zeros(num_outputs, rank))

    def forward(self, weight: Tensor) -> Tensor:
        return weight + self.b @ self.a


def add_adapters(model: Classifier, rank: int, seed: int) -> None:
    """Freeze the backbone and add LoRA adapters to the linear layers of its trainable stages.

    The model is modified in place, and `fc` is still trained.
    """
    generator = torch.Generator().manual_seed(seed)
    layers = [
        layer
        for layer in model.backbone.modules()
        if isinstance(layer, nn.Linear) and layer.weight.requires_grad
    ]
    if not layers:
        raise ConfigError(
            "adapter_rank: expected trained stages with linear layers, as transformers have, found "
            "none; set it to null or choose another backbone or `trainable`"
        )
    model.backbone.requires_grad_(requires_grad=False)
    for layer in layers:
        adapter = Adapter(layer.weight, rank, generator)
        parametrize.register_parametrization(layer, "weight", adapter)


def merged(state: Mapping[str, Tensor]) -> dict[str, Tensor]:
    """Return a state dict in which the adapters are merged into their weight matrices."""
    merged_state = {}
    for name, value in state.items():
        layer, is_adapted, part = name.partition(PARAMETRIZED)
        # A user's layer may have another parametrisation, such as weight normalisation.
        if not is_adapted or f"{layer}{PARAMETRIZED}0.b" not in state:
            merged_state[name] = value
        elif part == "original":
            b, a = (state[f"{layer}{PARAMETRIZED}0.{letter}"] for letter in "ba")
            merged_state[f"{layer}.weight"] = value + b @ a
    return merged_state


# Batch size for the views (clips or crops) of one video.
VIEW_BATCH_SIZE = 10


class VideoScore(NamedTuple):
    probabilities: Tensor  # Shape (K,), sum 1.
    embedding: Tensor  # L2-normalised mean features of the views, shape (D,).


@torch.inference_mode()
def score_video(model: Classifier, views: Tensor, average: str) -> VideoScore:
    """Average the predictions for a video's views (R, C, T, S, S); needs evaluation mode."""
    batches = torch.split(views, VIEW_BATCH_SIZE)
    features = [forward_in_parts(model, batch, model.features) for batch in batches]
    return score_features(model, torch.cat(features), average)


@torch.inference_mode()
def score_features(model: Classifier, features: Tensor, average: str) -> VideoScore:
    """Score a video by its views' features (R, D), which are on the device of the last layer."""
    inputs = as_embedding(features) if average == "embedding" else features
    logits, mean = model.classify(inputs).float().cpu(), features.float().mean(dim=0).cpu()
    return VideoScore(average_clips(logits, average), functional.normalize(mean, dim=0))


def as_embedding(features: Tensor) -> Tensor:
    """Return the L2-normalised mean of the views' features, (R, D) -> (1, D)."""
    return functional.normalize(features.mean(dim=0, keepdim=True), dim=1)


def average_clips(logits: Tensor, average: str) -> Tensor:
    """Combine the logits (R, K) of a video's clips into class probabilities (K,).

    "softmax" averages probabilities (MoSI, Video LA), and "logits" takes the softmax of the mean
    logits (VCOP's test code).
    """
    if average == "logits":
        return logits.mean(dim=0).softmax(dim=-1)
    return logits.softmax(dim=-1).mean(dim=0)
