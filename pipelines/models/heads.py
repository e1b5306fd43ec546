"""Heads on a video backbone: classes of clips and videos, orders, and what of it is trained."""

import itertools
import math
from collections.abc import Mapping, Sequence
from typing import NamedTuple

import torch
from torch import Tensor, nn
from torch.nn import functional
from torch.nn.modules.batchnorm import _BatchNorm
from torch.nn.utils import parametrize

from pipelines.io.errors import ConfigError
from pipelines.models.backbones import Backbone, build_backbone, initialise_weights
from pipelines.settings.training import Trainable

HEAD = "fc"
LINEAR_PROBE = "linear_probe"

LAST = "last_"
# Of the hidden layer for each pair of clips.
ORDER_WIDTH = 512


class Classifier(nn.Module):
    """Backbone, dropout and one linear layer; with 0 classes a backbone alone.

    N clips, C channels, T x H x W positions, D features.

    Attributes:
        backbone: The stages.
        fc: The linear layer; the identity where there are no classes.
        frozen: Stages that are not trained; they stay in evaluation mode.
        is_updating_frozen: Whether BatchNorm of frozen stages normalises by the batch and moves
            its running statistics in training.
    """

    def __init__(self, backbone: Backbone, num_classes: int, dropout: float) -> None:
        super().__init__()
        self.backbone = backbone
        self.dropout = nn.Dropout(dropout)
        self.fc = nn.Linear(backbone.num_features, num_classes) if num_classes else nn.Identity()
        self.frozen: frozenset[str] = frozenset()
        self.is_updating_frozen = False

    @property
    def stage_names(self) -> tuple[str, ...]:
        """The backbone's stages from input to output, then "fc" where there is one."""
        head = (HEAD,) if isinstance(self.fc, nn.Linear) else ()
        return (*self.backbone.stage_names, *head)

    @property
    def num_classes(self) -> int:
        """Outputs; 0 for a backbone alone."""
        return self.fc.out_features if isinstance(self.fc, nn.Linear) else 0

    def stage(self, name: str) -> nn.Module:
        return self.fc if name == HEAD else self.backbone.get_submodule(name)

    def features(self, clips: torch.Tensor) -> torch.Tensor:
        """Pooled backbone features before dropout, (N, C, T, H, W) -> (N, D)."""
        return self.backbone(clips)

    def classify(self, features: torch.Tensor) -> torch.Tensor:
        """Logits from pooled features, (N, D) -> (N, num_classes); (N, D) without a head."""
        return self.fc(self.dropout(features))

    def forward(self, clips: torch.Tensor) -> torch.Tensor:
        """Logits, (N, C, T, H, W) -> (N, num_classes)."""
        return self.classify(self.features(clips))

    def train(self, mode: bool = True) -> "Classifier":
        """Switch between training and evaluation; frozen stages stay in evaluation mode.

        No paper says how BatchNorm of frozen stages behaves; updating its running statistics
        would change a stage that is said to be kept. The official code of Video LA does update
        them (pvtokmakov/video_cluster), which `is_updating_frozen` follows.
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
    """Build a classifier with random weights that depend on `seed` alone.

    With 0 classes it is a backbone without a head.
    """
    network = build_backbone(backbone, in_channels)
    with torch.random.fork_rng(devices=[]):
        model = Classifier(network, num_classes, dropout)
    initialise_weights(model, torch.Generator().manual_seed(seed))
    return model


def take_backbone(model: Classifier, trained: Classifier) -> None:
    """Copy a trained backbone's weights into a network of the same architecture; `fc` stays."""
    wanted, given = model.backbone.state_dict(), trained.backbone.state_dict()
    for key in sorted(wanted.keys() | given.keys()):
        ours, theirs = (
            tuple(state[key].shape) if key in state else None for state in (wanted, given)
        )
        if ours != theirs:
            raise ConfigError(
                f"weights of another architecture: {key} is {ours} in the network to train and "
                f"{theirs} in the trained one; use one backbone for both"
            )
    model.backbone.load_state_dict(given)


def trainable_stages(
    model: Classifier, trainable: Trainable, is_updating_frozen: bool = False
) -> None:
    """Choose which stages are trained; the others are frozen.

    MotionFit fine-tunes conv4, conv5 and fc: "last_2", layer3, layer4 and fc here. MoSI's Figure 6
    and Video LA freeze the first stages: conv1 is the stem, so {"freeze": 1} keeps conv1 and
    {"freeze": 2} keeps conv1 and conv2. All stages frozen are a linear probe.
    """
    chosen = set(_chosen_stages(model, trainable))
    unknown = sorted(chosen - set(model.stage_names))
    if unknown or not chosen:
        problem = f"unknown stages {', '.join(unknown)}" if unknown else "no stage"
        raise ConfigError(
            f"cannot train {problem}; expected 'all', 'linear_probe', 'last_2', {{freeze: k}} or a "
            f"list out of {', '.join(model.stage_names)}"
        )
    model.frozen = frozenset(model.stage_names) - chosen
    model.is_updating_frozen = is_updating_frozen
    for name in model.stage_names:
        model.stage(name).requires_grad_(name in chosen)
    model.train(model.training)


def _chosen_stages(model: Classifier, trainable: Trainable) -> Sequence[str]:
    names = model.backbone.stage_names
    if isinstance(trainable, Mapping):
        return model.stage_names[_checked(trainable["freeze"], "freeze the first", names) :]
    if isinstance(trainable, str) and trainable.removeprefix(LAST).isdecimal():
        count = _checked(int(trainable.removeprefix(LAST)), "train the last", names)
        return model.stage_names[len(names) - count :]
    if trainable == "all":
        return model.stage_names
    if trainable == LINEAR_PROBE:
        return (HEAD,)
    return (trainable,) if isinstance(trainable, str) else trainable


def _checked(count: int, asked: str, names: Sequence[str]) -> int:
    if not 0 <= count <= len(names):
        raise ConfigError(
            f"cannot {asked} {count} stages; the backbone has {len(names)}: {', '.join(names)}"
        )
    return count


class OrderHead(nn.Module):
    """Logits of the R! orders of R clips, from their features (VCOP, Xu et al. 2019, section 3.3).

    B videos, D features of a clip. After models/vcopn.py of xudejing/video-clip-order-prediction:
    every pair (i < j) of the shown clips is concatenated and goes through one shared linear layer
    and ReLU; the R (R - 1) / 2 results are concatenated, half of them dropped in training, and
    classified.
    """

    def __init__(self, num_features: int, num_clips: int, seed: int) -> None:
        """Make the layers for D features of each of R clips, at least 2."""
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


# Low-rank adapters (LoRA, Hu et al. 2021): large matrices stay, small ones beside them learn.

# Between a layer's name and those of its parts.
PARTS = ".parametrizations.weight."


class Adapter(nn.Module):
    """W + B A instead of W. B begins at zero, so that training begins with W."""

    def __init__(self, weight: Tensor, rank: int, generator: torch.Generator) -> None:
        super().__init__()
        num_outputs, num_inputs = weight.shape
        drawn = torch.randn(rank, num_inputs, generator=generator) / num_inputs**0.5
        self.a = nn.Parameter(drawn)
        self.b = nn.Parameter(torch.zeros(num_outputs, rank))

    def forward(self, weight: Tensor) -> Tensor:
        return weight + self.b @ self.a


def add_adapters(model: Classifier, rank: int, seed: int) -> None:
    """Train adapters of all linear layers of the backbone's trained stages, and nothing else there.

    The model is changed in place; its `fc` is trained as before. `rank` is the number of columns of
    B, `seed` that of the first weights.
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
    """A state dict without adapters: they are added to their matrices."""
    merged_state = {}
    for name, value in state.items():
        layer, is_adapted, part = name.partition(PARTS)
        if not is_adapted:
            merged_state[name] = value
        elif part == "original":
            b, a = (state[f"{layer}{PARTS}0.{letter}"] for letter in "ba")
            merged_state[f"{layer}.weight"] = value + b @ a
    return merged_state


# How a video becomes one prediction: its views pass the network and their scores are averaged.
#
# R views (clips, or windows of clips), K classes, D features.

# Views that pass the network together; more of one video are cut into such parts.
VIEWS_AT_ONCE = 10


class VideoScore(NamedTuple):
    """What a network makes of a video."""

    probabilities: Tensor  # shape (K,), sum 1
    embedding: Tensor  # mean features of the views at length 1, shape (D,)


@torch.inference_mode()
def score_video(model: Classifier, views: Tensor, average: str) -> VideoScore:
    """Show all views of one video to a network.

    Views are (R, C, T, S, S), the model is in evaluation mode.
    """
    device = next(model.parameters()).device
    features = [model.features(part.to(device)) for part in torch.split(views, VIEWS_AT_ONCE)]
    logits = torch.cat([model.classify(part) for part in features]).float().cpu()
    mean = torch.cat(features).float().mean(dim=0).cpu()
    return VideoScore(average_clips(logits, average), functional.normalize(mean, dim=0))


def average_clips(logits: Tensor, average: str) -> Tensor:
    """One score per class from the logits of a video's clips.

    Logits (R, K) give probabilities (K,), sum 1. "softmax" averages probabilities (MoSI and Video
    LA), "logits" averages logits (VCOP's test code) and takes the softmax of the mean.
    """
    if average == "logits":
        return logits.mean(dim=0).softmax(dim=-1)
    return logits.softmax(dim=-1).mean(dim=0)
