"""Descriptions, warnings and errors from a test step of a user's backbone or objective."""

import math
import re
from pathlib import Path

import msgspec
import torch
from torch import Tensor, nn

from pipelines.io import code_loading
from pipelines.io.command import log
from pipelines.io.errors import ConfigError, ContractError, listed
from pipelines.models.heads import Classifier
from pipelines.models.inspection import MapLayer
from pipelines.models.own_backbone import OwnBackbone
from pipelines.models.pretrained import read_frames
from pipelines.models.weights import load_stored_model
from pipelines.papers.pretraining.pretrain_own import OwnTask
from pipelines.papers.training.tasks import Task
from pipelines.settings.clips import ClipConfig, FramesConfig
from pipelines.settings.sections import as_yaml

# What torchvision and timm call a network's classifier.
CLASSIFIER_NAMES = ("fc", "head", "classifier")
_BY_NAME = re.compile(r"backbone\.(named_(?:parameters|modules|children)|load_state_dict)\(")


def warn_of_other_clips(
    checkpoint: Path, clips: ClipConfig, frames: FramesConfig | None = None
) -> None:
    """Warn if a job's `clips` or frame rate differ from those that a `model.pt` was trained on."""
    try:
        stored = load_stored_model(checkpoint, "pretrain")
        trained = stored.training_clips()
    except ContractError, msgspec.ValidationError:  # A plain state dict records no clips.
        return
    differences = [
        f"{key} {getattr(clips, key)} instead of {getattr(trained, key)}"
        for key in ("num_frames", "stride", "sampling", "crop_px")
        if trained and getattr(trained, key) != getattr(clips, key)
    ]
    trained_frames = read_frames(checkpoint, stored)
    if frames and trained_frames and frames.target_fps != trained_frames.target_fps:
        rate, trained_rate = as_yaml(frames.target_fps), as_yaml(trained_frames.target_fps)
        differences.append(f"frames.target_fps {rate} instead of {trained_rate}")
    if differences:
        log.warning(
            f"The clips differ from those that {checkpoint} was trained on: "
            f"{', '.join(differences)}. Unless that is intended, use the settings of its training"
        )


def describe_backbone(reference: str, backbone: OwnBackbone) -> None:
    stages = (f"{name}: {listed(layers, 3)}" for name, layers in backbone.stage_layers.items())
    facts = [f"{reference} has {backbone.num_features} features", "; ".join(stages)]
    if isinstance(backbone.map_layer, MapLayer) and not hasattr(backbone.network, "forward_map"):
        facts.append(f"Its last feature map comes from {backbone.map_layer.name or 'forward'}")
    if frozen := [name.removeprefix("network.") for name in backbone.frozen_weights]:
        facts.append(f"Its builder has frozen {listed(frozen, 3)}, which will never be trained")
    log.info("%s.", ". ".join(facts))
    last_layer = backbone.stage_layers[backbone.stage_names[-1]][0]
    if last_layer.partition(".")[0] in CLASSIFIER_NAMES:
        log.warning(
            "%s ends with %s. If that is a classifier, replace it with nn.Identity()",
            reference,
            last_layer,
        )


def check_backbone_is_rebuilt(model: Classifier, rebuilt: Classifier, reference: str) -> None:
    """Refuse an objective that changes the backbone's architecture: later jobs get only weights."""

    def describe_weights(network: Classifier) -> set[tuple[str, torch.Size]]:
        return {(name, values.shape) for name, values in network.backbone.state_dict().items()}

    def describe_layers(network: Classifier) -> set[tuple[str, str]]:
        return {(name, type(layer).__name__) for name, layer in network.backbone.named_modules()}

    def list_activations(network: Classifier) -> set[str]:
        layers = network.backbone.named_modules()
        return {name for name, layer in layers if type(layer).__module__ == nn.ReLU.__module__}

    advice = "later jobs rebuild the original; make the change in the backbone's builder"
    if changed := sorted({name for name, _ in describe_weights(model) ^ describe_weights(rebuilt)}):
        raise ConfigError(f"{reference} changes {listed(changed, 3)} of the backbone, but {advice}")
    changed = sorted({name for name, _ in describe_layers(rebuilt) - describe_layers(model)})
    # Refuse a replaced activation function. Other replaced layers, such as a pooling layer, may
    # leave the weights valid, and only get a warning.
    if swapped := sorted(list_activations(model) & list_activations(rebuilt) & {*changed}):
        raise ConfigError(f"{reference} changes the activation {listed(swapped, 3)}, but {advice}")
    if changed:
        log.warning("%s replaces %s of the backbone, but %s", reference, listed(changed, 3), advice)


def has_gradient(module: nn.Module) -> bool:
    """Return whether the last training step gave a finite, nonzero gradient."""
    gradients = (weight.grad for weight in module.parameters() if weight.grad is not None)
    return 0 < sum(float(gradient.abs().sum()) for gradient in gradients) < math.inf


def warn_of_objective(task: OwnTask, loss: Tensor, reference: str) -> None:
    backbone, code = task.model.backbone, code_loading.allowed[reference]
    if not loss.isfinite():
        log.warning("%s: the loss on random clips is %s", reference, loss.item())
    if isinstance(backbone, OwnBackbone) and (match := _BY_NAME.search(code.files[code.path])):
        text = "%s: the names of backbone.%s() start with `network.`; call it on backbone.network"
        log.warning(text, reference, match[1])
    evaluated = [
        name
        for name, layer in task.objective.named_modules()
        if not layer.training and any(w.grad is not None for w in layer.parameters(recurse=False))
    ]
    if evaluated:
        text = "%s trains %s in evaluation mode; call train() on them unless that is intended"
        log.warning(text, reference, listed(evaluated, 3))


def warn_of_linear_probe(model: Classifier, reference: str, trainable: object) -> None:
    if model.frozen < {*model.backbone.stage_names} and not has_gradient(model.backbone):
        log.warning(
            f"with trainable: {trainable}, {reference} gets no gradient, as in a linear probe. "
            "Train more stages, or check for frozen layers, no_grad and reentrant checkpointing"
        )


def refuse_lack_of_negatives(task: Task, reference: str) -> None:
    """Refuse a loss that needs in-batch negatives: it has a gradient on two videos, not on one."""
    if has_gradient(task):
        raise ConfigError(
            f"{reference} gives no gradient for a single video, as with in-batch negatives. It "
            "needs at least two at a time, but each micro-batch would have only one; use smaller "
            "clips, a larger device or fewer processes"
        )
