"""Reading and writing `model.pt`: a state dict with metadata and a checksum.

Equal weights, metadata and provenance give identical bytes.
"""

import hashlib
import io
import json
import zipfile
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import TypedDict, cast, get_args

import msgspec
import torch

from pipelines.io.atomic import write_bytes
from pipelines.io.errors import ContractError, listed, raise_machine_error, remedy
from pipelines.io.upgrade.checkpoints import MODEL_FORMAT
from pipelines.io.upgrade.formats import check_format
from pipelines.models.backbones import NUM_CHANNELS
from pipelines.models.heads import Classifier, build_classifier, load_state
from pipelines.settings.clips import ClipConfig
from pipelines.settings.training import KEPT_NOTE, KEPT_SETTINGS, Precision

ARTIFACT = "model"
VERSION = MODEL_FORMAT


class ModelFile(TypedDict):
    """Trained weights, without the state that is needed to continue training.

    The file is a `torch.save` dictionary that loads with `weights_only=True`.
    `pipelines.models.weights.load_classifier(path, "train_teacher")` gives the network and its
    `meta`. To use a model on videos, see docs/inference.md.

    A kept checkpoint's zip archive also has the training's settings, in `archive/training.json`.
    """

    artifact: str  # The text "model".
    version: int  # Version of this format.
    meta: str  # Model metadata, as JSON.
    stamp: str  # Provenance, as JSON.
    state: dict[str, torch.Tensor]  # The state dict: float32 tensors and int64 batch counters.
    digest: str  # SHA-256 over meta, stamp and the name, type, shape and bytes of every tensor.


class ModelMeta(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The keys of `meta`, which describe the network."""

    backbone: str  # Name of the network.
    modality: str  # Input modality, rgb or flow.
    num_classes: int  # Number of outputs; 0 for a backbone without a head.
    dropout: float = 0.0  # Dropout before the classifier, in training.
    classes: tuple[str, ...] = ()  # Class name of each output; empty if the outputs are clusters.
    # Free-form strings. Training records step, num_videos, best_validation_score and, if it split
    # its batches, num_micro_batches; imported weights have layout, file_sha256 and skipped (keys).
    # A kept checkpoint also has checkpoint, such as epoch100.
    notes: dict[str, str] = {}


@dataclass(frozen=True)
class StoredModel:
    """Content of one `model.pt`."""

    meta: ModelMeta
    state: dict[str, torch.Tensor]
    stamp: dict[str, str]

    def training_clips(self) -> ClipConfig | None:
        """Return the clip settings that a network was trained with; None for imported weights."""
        settings = json.loads(self.stamp.get("config", "{}"))
        clips = settings.get("clips") or settings.get("recipe", {}).get("clips")
        return msgspec.convert(clips, ClipConfig) if clips else None

    def training_precision(self) -> Precision:
        """Return the precision that a network was trained in; float32 for imported weights."""
        recipe = json.loads(self.stamp.get("config", "{}")).get("recipe", {})
        precision = self.stamp.get("precision") or recipe.get("precision")
        # A training that has resumed on another kind of GPU records both of its precisions.
        return cast(Precision, precision) if precision in get_args(Precision) else "float32"


def save_model(
    path: Path, meta: ModelMeta, state: Mapping[str, torch.Tensor], stamp: Mapping[str, str]
) -> None:
    """Write the state dict of a `Classifier` atomically."""
    meta_text, stamp_text = msgspec.json.encode(meta).decode(), json.dumps(dict(stamp))
    tensors = {name: value.detach().cpu().contiguous() for name, value in state.items()}
    content = ModelFile(
        artifact=ARTIFACT,
        version=VERSION,
        meta=meta_text,
        stamp=stamp_text,
        state=tensors,
        digest=_digest(meta_text, stamp_text, tensors),
    )
    # Serialise in memory, because torch.save would store the file name in the archive.
    buffer = io.BytesIO()
    torch.save(content, buffer)
    if KEPT_NOTE in meta.notes:
        # Also store the settings as JSON, readable without torch. ZipInfo's fixed date is
        # reproducible.
        with zipfile.ZipFile(buffer, "a") as archive:
            archive.writestr(zipfile.ZipInfo(KEPT_SETTINGS), stamp["config"])
    write_bytes(path, buffer.getvalue())


def load_stored_model(path: Path, rule: str) -> StoredModel:
    """Read a model and verify its digest; errors name the rule that makes it."""
    if not path.is_file():
        raise ContractError(f"{path} is missing; rule {rule} makes it")
    try:
        content = torch.load(path, map_location="cpu", weights_only=True)
        identity = content.get("artifact"), content.get("version")
        if is_model := identity == (ARTIFACT, VERSION):
            digest = _digest(content["meta"], content["stamp"], content["state"])
            meta = msgspec.json.decode(content["meta"], type=ModelMeta)
            stored = StoredModel(meta, content["state"], json.loads(content["stamp"]))
            expected = str(content["digest"])
    except Exception as error:
        raise_machine_error(error, path)
        raise ContractError(
            f"{path} cannot be read ({type(error).__name__}); {remedy(rule)}"
        ) from error
    if not is_model:
        if identity[0] == ARTIFACT and isinstance(identity[1], int):
            check_format(path, identity[1], VERSION)
        raise ContractError(
            f"{path}: expected {ARTIFACT} version {VERSION}, found {identity[0]} version "
            f"{identity[1]}; {remedy(rule)}"
        )
    if digest != expected:
        raise ContractError(
            f"{path} is damaged: its content has digest {digest[:12]}, expected {expected[:12]}; "
            f"{remedy(rule)}"
        )
    return stored


def load_classifier(path: Path, rule: str) -> tuple[Classifier, ModelMeta]:
    """Read a model and rebuild its classifier on CPU, in evaluation mode."""
    stored = load_stored_model(path, rule)
    meta = stored.meta
    channels = NUM_CHANNELS[meta.modality]
    model = build_classifier(meta.backbone, channels, meta.num_classes, meta.dropout, seed=0)
    load_state(model, stored.state)
    model.eval().training_precision = stored.training_precision()
    return model, meta


def _digest(meta: str, stamp: str, state: Mapping[str, torch.Tensor]) -> str:
    content = hashlib.sha256(f"{meta}\n{stamp}\n".encode())
    for name in sorted(state):
        tensor = state[name].contiguous()
        content.update(f"{name} {tensor.dtype} {tuple(tensor.shape)}\n".encode())
        content.update(tensor.flatten().view(torch.uint8).numpy().data)
    return content.hexdigest()


# Keys under which third-party checkpoints store the state dict.
CONTAINERS = ("model_state", "state_dict", "model_state_dict", "state", "model")


def read_checkpoint(path: Path) -> dict[str, torch.Tensor]:
    """Read the state dict of a third-party checkpoint, ignoring optimizer state and the like.

    Only tensors and plain containers are unpickled.
    """
    if not path.is_file():
        raise ContractError(f"{path} is missing; put the published checkpoint there")
    try:
        content = torch.load(path, map_location="cpu", weights_only=True)
    except Exception as error:
        raise_machine_error(error, path)
        raise ContractError(
            f"{path} is damaged or contains pickled objects ({type(error).__name__}); if you "
            "trust it, load it yourself and save only the state dict with torch.save"
        ) from error
    for name in CONTAINERS:
        if isinstance(content, dict) and isinstance(content.get(name), dict):
            content = content[name]
    if not isinstance(content, dict) or not content:
        raise ContractError(f"{path}: expected a state dict, found {type(content).__name__}")
    non_tensors = [name for name, value in content.items() if not isinstance(value, torch.Tensor)]
    if non_tensors:
        raise ContractError(
            f"{path}: expected a state dict, possibly under {', '.join(CONTAINERS)}; found "
            f"{listed([*map(str, non_tensors)])}"
        )
    return content


# Modules that DataParallel, torch.compile, FSDP and activation checkpointing insert at any depth.
WRAPPERS = ("module", "_orig_mod", "_fsdp_wrapped_module", "_checkpoint_wrapped_module")


def unprefixed_keys(keys: Iterable[str], is_expected: Callable[[str], bool]) -> dict[str, str]:
    """Map a checkpoint's keys to the same keys without their wrapper prefix, such as `module.`.

    The prefix whose removal gives the most expected keys is chosen. Keys without it are omitted.

    >>> unprefixed_keys(["net._orig_mod.conv.bias", "head.bias"], lambda key: key == "conv.bias")
    {'net._orig_mod.conv.bias': 'conv.bias'}
    """
    paths = {key: tuple(name for name in key.split(".") if name not in WRAPPERS) for key in keys}
    counts = Counter(
        path[:depth]
        for path in paths.values()
        for depth in range(len(path))
        if is_expected(".".join(path[depth:]))
    )
    if not counts:
        raise ContractError(f"expected this network's keys, found others: {listed([*paths], 3)}")
    most = max(counts.values())
    prefix, *others = sorted(prefix for prefix, count in counts.items() if count == most)
    if prefix and others:
        names = listed([f"`{'.'.join(one)}.`" for one in (prefix, *others)])
        raise ContractError(
            f"expected one network, found its keys under {names}; save a state dict with only "
            "the network that you want"
        )
    depth = len(prefix)
    return {key: ".".join(path[depth:]) for key, path in paths.items() if path[:depth] == prefix}


def read_state_of(module: torch.nn.Module, path: Path) -> dict[str, torch.Tensor]:
    """Read a module's state dict from a third-party checkpoint, whatever prefix its keys have."""
    state, expected = read_checkpoint(path), module.state_dict()
    names = unprefixed_keys(state, lambda key: key in expected)
    return {name: state[key] for key, name in names.items()}
