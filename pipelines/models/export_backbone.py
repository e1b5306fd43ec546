"""Export the backbone of any `model.pt` for other libraries, with a description of its input."""

import io
import json
from pathlib import Path
from typing import Any

import torch

from pipelines.io.atomic import write_bytes, write_text
from pipelines.io.errors import ConfigError
from pipelines.io.written_files import check_output, has_signature
from pipelines.models.backbones import NUM_CHANNELS, Backbone
from pipelines.models.frameworks import COUNTERPARTS, libraries_with
from pipelines.models.pretrained import RULE, build_backbone, describe_input
from pipelines.models.weights import load_stored_model
from pipelines.settings.clips import ClipConfig

# Name of the torch.export format, which stores the architecture with the weights.
PROGRAM = "pt2"
CHECKPOINT_SUFFIXES = (".pth", ".pyth", ".pt")


def export_backbone(path: Path, library: str, out: Path, code: str | None = None) -> Path:
    """Write a network without its classifier to `out`; return the JSON file that describes it."""
    description_path = out.with_suffix(".json")
    suffixes = (".pt2",) if library == PROGRAM else CHECKPOINT_SUFFIXES
    if out.suffix not in suffixes or out.resolve() == path.resolve():
        raise ConfigError(f"-o: expected a new file that ends in {suffixes[0]}, found {out}")
    check_output(description_path, _is_description)
    check_output(out, _is_exported)
    stored = load_stored_model(path, RULE)
    name, modality = stored.meta.backbone, stored.meta.modality
    libraries = libraries_with(name) if modality == "rgb" else []
    if library not in (*libraries, PROGRAM):
        raise ConfigError(
            f"{library} has {', '.join(COUNTERPARTS[library])} on RGB, but {path} is {name} on "
            f"{modality}; use --format {' or '.join([*libraries, PROGRAM])}. The format {PROGRAM} "
            "needs only PyTorch to load"
        )
    clips = stored.training_clips()
    backbone = build_backbone(path, stored, code)
    description = {
        "format": library,
        "backbone": name,
        "num_features": backbone.num_features,
        "input": describe_input(path, stored),
        "notes": stored.meta.notes,
    }
    buffer = io.BytesIO()
    if library == PROGRAM:
        torch.export.save(_program(backbone, modality, clips or ClipConfig()), buffer)
    else:
        counterpart = COUNTERPARTS[library][name]
        description["build"] = counterpart.build
        torch.save(_checkpoint(library, counterpart.state_dict(backbone.state_dict())), buffer)
    if clips and name == "mvit-v2-s":
        description["token_grid"] = _token_grid(backbone, clips)
    if library == "mmaction2" and clips:
        description["data_preprocessor"] = {
            "type": "ActionDataPreprocessor",
            "mean": [255 * value for value in clips.rgb_mean],
            "std": [255 * value for value in clips.rgb_std],
            "format_shape": "NCTHW",
        }
    for sibling in filter(Path.is_file, map(out.with_suffix, (".pt2", *CHECKPOINT_SUFFIXES))):
        if sibling != out and _is_exported(sibling) and not sibling.samefile(path):
            former = json.loads(description_path.read_bytes())
            description = former | json.loads(json.dumps(description))
            if any(description[key] != former[key] for key in former.keys() - {"format", "notes"}):
                raise ConfigError(
                    f"{description_path} describes {sibling}, whose architecture or input differs "
                    f"from that of {out}. Choose another output name (-o)"
                )
    write_text(description_path, json.dumps(description, indent=2) + "\n")
    write_bytes(out, buffer.getvalue())
    return description_path


def _is_description(path: Path) -> bool:
    keys = (b'"format": ', b'"backbone": ', b'"num_features": ')
    return all(has_signature(path, key) for key in keys)


def _is_exported(path: Path) -> bool:
    # Our exports are serialised in memory, so their zip archive's top folder is `archive/`. With a
    # file path, PyTorch would name that folder after the file.
    return path.with_suffix(".json").is_file() and has_signature(path, b"archive/")


def _token_grid(backbone: Backbone, clips: ClipConfig) -> dict[str, Any]:
    """Return the size of MViT's token grid, which torchvision and PySlowFast do not infer."""
    with torch.no_grad():
        clip = torch.zeros(1, NUM_CHANNELS["rgb"], clips.num_frames, clips.crop_px, clips.crop_px)
        _, (time, *space) = backbone.get_submodule("stem")(clip)
    return {"temporal_size": time, "spatial_size": space}


def _checkpoint(library: str, state: dict[str, torch.Tensor]) -> dict[str, Any]:
    """Wrap a backbone's tensors as the library's own checkpoints do."""
    if library == "mmaction2":
        return {"state_dict": {f"backbone.{name}": tensor for name, tensor in state.items()}}
    return {"model_state": state} if library == "slowfast" else state


def _program(backbone: Backbone, modality: str, clips: ClipConfig) -> torch.export.ExportedProgram:
    """Trace a backbone in evaluation mode, with a dynamic batch size and a fixed clip shape."""
    shape = NUM_CHANNELS[modality], clips.num_frames, clips.crop_px, clips.crop_px
    # torch.export.save mistakes channels-last weights for slices of other tensors.
    backbone.to(memory_format=torch.contiguous_format)
    program = torch.export.export(
        backbone, (torch.zeros(2, *shape),), dynamic_shapes=({0: torch.export.Dim.DYNAMIC},)
    )
    program.example_inputs = None
    return program
