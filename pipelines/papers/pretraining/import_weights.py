"""Command: import published weights as a pretrained backbone.

The output is a model file like those of the pretraining commands, so any training run can start
from it. Checkpoint keys outside the backbone are skipped, logged and listed in the model's notes.
"""

from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import torch
from torch.nn import functional

from pipelines.io.command import Arguments, Output, log, run
from pipelines.io.errors import ConfigError, ContractError, listed
from pipelines.io.file_identity import file_digest
from pipelines.models.backbones import NUM_CHANNELS, Backbone
from pipelines.models.encoder_files import licence
from pipelines.models.factorised import S3D_STAGES
from pipelines.models.heads import build_classifier
from pipelines.models.own_backbone import OwnBackbone
from pipelines.models.published_encoder import encoder_backbone, load_encoder
from pipelines.models.transformers import MVIT_DEPTHS
from pipelines.models.weights import (
    ModelMeta,
    load_stored_model,
    read_checkpoint,
    save_model,
    unprefixed_keys,
)

# A key map translates module names of a published checkpoint to ours; tensor names (`weight`,
# `running_mean`, ...) are the same everywhere. Missing or unexpected backbone keys are an error.
# Keys outside the backbone (classifiers, projection heads) are skipped and reported.
#
# Layouts and their sources:
# - torchvision: torchvision.models.video, flat state dicts.
# - vcop: xudejing/video-clip-order-prediction; prefix `base_network.` if pretrained.
# - mosi: alibaba-mmai-research/TAdaConv, {"model_state": ...}, prefix `backbone.`.
# - hara: kenshohara/3D-ResNets-PyTorch, {"state_dict": ...}, and pvtokmakov/video_cluster,
#   {"model_state_dict": ...}; prefix `module.` if trained on several GPUs.
# - slowfast: facebookresearch/SlowFast, projects/contrastive_ssl: MoCo, BYOL, SimCLR and SwAV on
#   Slow-R50, {"model_state": ...}, prefix `backbone.`.
# - modist: amazon-science/self-supervised-maclr, as SlowFast's with the prefix `encoder_q.`.
# - severe: R(2+1)D-18 as read by fmthoker/SEVERE-BENCHMARK: GDT, SeLaVi, RSPNet, Pretext-Contrast,
#   MoCo, VideoMoCo, CtP and Tubelet-Contrast. (TCLR and AVID-CMA use other architectures.)
# - imagenet: 2D ResNets of torchvision.models, inflated: kernels are repeated over time and divided
#   by their length, so that a static clip gives the image's activations.
# - ours: this project's `model.pt`, for any RGB backbone.

STAGES = ("layer1", "layer2", "layer3", "layer4")
PROBLEMS_SHOWN = 8
OURS = "ours"
# Batch norm's step counter may be missing (before PyTorch 0.4.1); it doesn't affect the output.
OPTIONAL = "num_batches_tracked"


@dataclass(frozen=True)
class KeyMap:
    """Mapping from a published checkpoint layout to one architecture."""

    # Module name in the checkpoint -> module name in our backbone; the longest prefix wins.
    modules: Mapping[str, str]
    # Prefixes of the published keys, outermost first. If a file has several networks, such as
    # MoCo's query and key encoders, these prefixes select the network to load. Other prefixes are
    # detected automatically.
    wrappers: tuple[str, ...] = ("module.",)
    # Function that reshapes a checkpoint tensor to match the backbone's, as in kernel inflation.
    fit: Callable[[torch.Tensor, torch.Tensor], torch.Tensor] = lambda published, _: published
    # Keys that contain one of these strings belong to another network, and are skipped.
    foreign: tuple[str, ...] = ()

    @property
    def roots(self) -> frozenset[str]:
        """Top-level module names of the published backbone; all other keys belong to heads."""
        return frozenset(module.split(".")[0] for module in self.modules)

    def bare(self, key: str) -> str:
        """Strip the wrapper prefixes from a key."""
        for wrapper in self.wrappers:
            key = key.removeprefix(wrapper)
        return key

    def target(self, key: str) -> str | None:
        """Translate an unprefixed checkpoint key to the backbone's key; None if unmapped."""
        parts = key.split(".")
        for length in range(len(parts), 0, -1):
            module = self.modules.get(".".join(parts[:length]))
            if module is not None:
                return ".".join((module, *parts[length:]))
        return None


def load_weights(
    backbone: Backbone, name: str, state: Mapping[str, torch.Tensor], layout: str
) -> tuple[str, ...]:
    """Load published weights into a backbone and return the skipped keys.

    `name` is the backbone's name, and `layout` a key of `KEY_MAPS[name]` or "ours". On a mismatch
    the backbone is left unchanged.
    """
    maps = {**KEY_MAPS.get(name, {}), OURS: KeyMap(_same(backbone.stage_names), ("backbone.",))}
    if isinstance(backbone, OwnBackbone):
        roots = {key.partition(".")[0] for key in backbone.network.state_dict()}
        maps[OURS] = KeyMap({root: f"network.{root}" for root in roots}, ("backbone.network.",))
    if layout not in maps:
        raise ConfigError(
            f"unknown layout {layout!r} of weights for {name}; choose one of {', '.join(maps)}"
        )
    key_map, expected_state = maps[layout], backbone.state_dict()
    bare_keys = {key: key_map.bare(key) for key in state}
    filled, skipped, problems = _mapped(key_map, state, bare_keys, expected_state)
    if problems:
        try:
            bare_keys = unprefixed_keys(state, lambda key: key_map.target(key) in expected_state)
        except ContractError as error:
            raise ContractError(f"architecture {name} (layout {layout}): {error}") from error
        filled, skipped, problems = _mapped(key_map, state, bare_keys, expected_state)
    if problems:
        more = len(problems) - PROBLEMS_SHOWN
        shown = problems[:PROBLEMS_SHOWN] + ([f"and {more} more"] if more > 0 else [])
        raise ContractError(
            f"weights do not match the architecture {name} (layout {layout}): {'; '.join(shown)}. "
            f"The file's keys are {listed([*state], 3)}"
        )
    backbone.load_state_dict(filled, strict=False)
    unused = f"; it does not use the file's {listed(skipped, 3)}" if skipped else ""
    log.info("The weights fit the backbone %s%s", name, unused)
    return tuple(skipped)


def _mapped(
    key_map: KeyMap,
    state: Mapping[str, torch.Tensor],
    bare_keys: Mapping[str, str],
    expected_state: Mapping[str, torch.Tensor],
) -> tuple[dict[str, torch.Tensor], list[str], list[str]]:
    """Rename checkpoint tensors to the backbone's keys; also list skipped keys and mismatches."""
    filled: dict[str, torch.Tensor] = {}
    skipped, problems = [], []
    for key, published in state.items():
        bare = bare_keys.get(key, "")
        if bare.split(".")[0] not in key_map.roots or any(part in bare for part in key_map.foreign):
            skipped.append(key)
            continue
        target = key_map.target(bare)
        if target is None or target not in expected_state:
            problems.append(f"{key} {tuple(published.shape)} is unexpected")
            continue
        value = key_map.fit(published, expected_state[target])
        if value.shape != expected_state[target].shape:
            expected = tuple(expected_state[target].shape)
            problems.append(f"{key} {tuple(published.shape)} does not match {target} {expected}")
            continue
        filled[target] = value
    problems += [
        f"{key} {tuple(value.shape)} is missing"
        for key, value in expected_state.items()
        if key not in filled and not key.endswith(OPTIONAL)
    ]
    return filled, skipped, problems


def _inflated(image: torch.Tensor, video: torch.Tensor) -> torch.Tensor:
    """Inflate a 2D kernel (D, C, H, W) by repeating it over T frames and dividing by T."""
    if image.dim() != 4 or video.dim() != 5:
        return image
    num_frames = video.shape[2]
    return image[:, :, None].expand(-1, -1, num_frames, -1, -1) / num_frames


def _centred(published: torch.Tensor, expected: torch.Tensor) -> torch.Tensor:
    """Zero-pad a kernel (D, C, T, H, W) symmetrically in time, which preserves its output."""
    missing = (
        expected.shape[2] - published.shape[2] if published.dim() == expected.dim() == 5 else 0
    )
    if missing <= 0 or missing % 2:
        return published
    return functional.pad(published, (0, 0, 0, 0, missing // 2, missing // 2))


def _same(names: tuple[str, ...]) -> dict[str, str]:
    return {name: name for name in names}


def _vcop() -> dict[str, str]:
    """Map the module names of VCOP's R2Plus1DNet (models/r21d.py, one block per stage) to ours."""
    modules = {"bn1": "stem.4", **_factorised("conv1", "stem")}
    for index, stage in enumerate(STAGES, start=2):
        theirs, ours = f"conv{index}.block1", f"{stage}.0"
        modules |= _factorised(f"{theirs}.conv1", f"{ours}.conv1.0")
        modules |= _factorised(f"{theirs}.conv2", f"{ours}.conv2.0")
        modules |= _factorised(f"{theirs}.downsampleconv", f"{ours}.downsample.0")
        modules[f"{theirs}.bn1"] = f"{ours}.conv1.1"
        modules[f"{theirs}.bn2"] = f"{ours}.conv2.1"
        modules[f"{theirs}.downsamplebn"] = f"{ours}.downsample.1"
    return modules


def _factorised(theirs: str, ours: str) -> dict[str, str]:
    names = {"spatial_conv": 0, "bn": 1, "temporal_conv": 3}
    return {f"{theirs}.{name}": f"{ours}.{index}" for name, index in names.items()}


def _mosi_stages(num_blocks: int, branch: Mapping[str, str]) -> dict[str, str]:
    """Map the module names of TAdaConv's ResNet3D stages (conv2.res_1, ...) to ours."""
    modules: dict[str, str] = {}
    for index, stage in enumerate(STAGES, start=2):
        for block in range(num_blocks):
            theirs, ours = f"conv{index}.res_{block + 1}", f"{stage}.{block}"
            modules |= {f"{theirs}.conv_branch.{a}": f"{ours}.{b}" for a, b in branch.items()}
            modules[f"{theirs}.short_cut"] = f"{ours}.downsample.0"
            modules[f"{theirs}.short_cut_bn"] = f"{ours}.downsample.1"
    return modules


def _mosi_r2d3d() -> dict[str, str]:
    """Map the module names of MoSI's R-2D3D (TAdaConv's R2D3DBranch, DownSampleStem) to ours."""
    branch = {"a": "conv1", "a_bn": "bn1", "b": "conv2", "b_bn": "bn2"}
    return {"conv1.a": "stem.0", "conv1.a_bn": "stem.1", **_mosi_stages(2, branch)}


def _mosi_r2plus1d() -> dict[str, str]:
    """Map the module names of MoSI's R(2+1)D (TAdaConv's R2Plus1DBranch, R2Plus1DStem) to ours."""
    stem = {"a1": "stem.0", "a1_bn": "stem.1", "a2": "stem.3", "a2_bn": "stem.4"}
    branch: dict[str, str] = {}
    for letter, ours in (("a", "conv1"), ("b", "conv2")):
        branch |= {f"{letter}1": f"{ours}.0.0", f"{letter}1_bn": f"{ours}.0.1"}
        branch |= {f"{letter}2": f"{ours}.0.3", f"{letter}2_bn": f"{ours}.1"}
    return {f"conv1.{a}": b for a, b in stem.items()} | _mosi_stages(1, branch)


def _slowfast() -> dict[str, str]:
    """Map the module names of SlowFast's single-pathway ResNet (stages s1 to s5) to ours."""
    modules = {"s1.pathway0_stem.conv": "stem.0", "s1.pathway0_stem.bn": "stem.1"}
    for index, stage in enumerate(STAGES):
        for block in range(SLOW_R50_DEPTHS[index]):
            theirs, ours = f"s{index + 2}.pathway0_res{block}", f"{stage}.{block}"
            for number, letter in enumerate("abc", start=1):
                modules[f"{theirs}.branch2.{letter}"] = f"{ours}.conv{number}"
                modules[f"{theirs}.branch2.{letter}_bn"] = f"{ours}.bn{number}"
            modules[f"{theirs}.branch1"] = f"{ours}.downsample.0"
            modules[f"{theirs}.branch1_bn"] = f"{ours}.downsample.1"
    return modules


def _severe() -> dict[str, str]:
    """Map SEVERE's R(2+1)D-18 module names (torchvision's, numbered or CtP's) to ours."""
    parts = {"conv_s": "0", "bn_s": "1", "conv_t": "3"}
    modules = _same(("stem", *STAGES)) | {"stem.bn_t": "stem.4"}
    modules |= {str(number): stage for number, stage in enumerate(("stem", *STAGES))}
    modules |= {f"stem.{theirs}": f"stem.{ours}" for theirs, ours in parts.items()}
    for block in (f"{stage}.{number}" for stage in STAGES for number in range(2)):
        for number in (1, 2):
            conv = f"{block}.conv{number}"
            modules |= {f"{conv}.{theirs}": f"{conv}.0.{ours}" for theirs, ours in parts.items()}
            modules[f"{block}.bn{number}"] = f"{conv}.1"
        modules[f"{block}.downsample.conv"] = f"{block}.downsample.0"
        modules[f"{block}.downsample_bn"] = f"{block}.downsample.1"
    return modules


def _resnet() -> dict[str, str]:
    """Map the module names of torchvision's and Hara's ResNets to ours; only the stem differs."""
    return {"conv1": "stem.0", "bn1": "stem.1", **_same(STAGES)}


def _s3d() -> dict[str, str]:
    """Map the numbered layers of torchvision's `S3D.features` to our named stages."""
    return {
        f"features.{position}": f"{stage}.{position - span.start}"
        for stage, span in S3D_STAGES.items()
        for position in span
    }


def _mvit() -> dict[str, str]:
    modules = {"conv_proj": "stem.conv_proj", "pos_encoding": "stem.pos_encoding"}
    first = 0
    for stage, depth in zip(STAGES, MVIT_DEPTHS, strict=True):
        modules |= {f"blocks.{first + i}": f"{stage}.blocks.{i}" for i in range(depth)}
        first += depth
    return {**modules, "norm": "layer4.norm"}


def _swin() -> dict[str, str]:
    """Map torchvision's Video Swin module names to ours, where patch merging starts a stage."""
    modules = {"patch_embed": "stem.patch_embed", "features.0": "layer1.0"}
    for index, stage in enumerate(STAGES[1:], start=1):
        modules[f"features.{2 * index - 1}"] = f"{stage}.0"
        modules[f"features.{2 * index}"] = f"{stage}.1"
    return {**modules, "norm": "layer4.2"}


SLOW_R50_DEPTHS = (3, 4, 6, 3)
# Key prefixes in the checkpoints of the SEVERE benchmark's methods, outermost first.
SEVERE_WRAPPERS = (
    "module.",
    "encoder_q.",
    "encoder.",
    "base_network.",
    "video_network.",
    "base.",
    "backbone.",
)
_HARA = KeyMap(_resnet())
_IMAGENET = KeyMap(_resnet(), fit=_inflated)
_S3D = KeyMap(_s3d())

# Key maps by backbone name, then by checkpoint layout.
KEY_MAPS: dict[str, dict[str, KeyMap]] = {
    "r2plus1d-18": {
        "torchvision": KeyMap(_same(("stem", *STAGES))),
        "severe": KeyMap(_severe(), SEVERE_WRAPPERS),
    },
    "r2plus1d-10": {"vcop": KeyMap(_vcop(), ("module.", "base_network."))},
    "r2plus1d-10-mosi": {"mosi": KeyMap(_mosi_r2plus1d(), ("module.", "backbone."))},
    "r2d3d-18": {"mosi": KeyMap(_mosi_r2d3d(), ("module.", "backbone."))},
    "r3d-18": {"hara": _HARA, "imagenet": _IMAGENET},
    "r3d-34": {"hara": _HARA, "imagenet": _IMAGENET},
    "slow-r18": {"imagenet": _IMAGENET},
    "slow-r50": {
        "imagenet": _IMAGENET,
        # Our stem kernel spans five frames and SlowFast's one, so pad it with zeros in time.
        "slowfast": KeyMap(_slowfast(), ("module.", "backbone."), fit=_centred),
    },
    "modist-r18": {"imagenet": _IMAGENET},
    "modist-r50": {
        "imagenet": _IMAGENET,
        # In MoDist's two-stream network, pathway 1 is the motion pathway.
        "modist": KeyMap(_slowfast(), ("module.", "encoder_q."), foreign=(".pathway1_",)),
    },
    "s3d": {"torchvision": _S3D},
    "s3d-slow": {"torchvision": _S3D},
    "mvit-v2-s": {"torchvision": KeyMap(_mvit())},
    "swin3d-t": {"torchvision": KeyMap(_swin())},
}


class ImportWeights(Arguments, kw_only=True):
    weights: Path | None = None  # Checkpoint file, unless `encoder` is given.
    # For the layout "transformers": the encoder's folder, or its name on huggingface.co.
    encoder: str = ""
    backbone: str  # Network architecture.
    layout: str  # Key naming of the checkpoint, see `pipelines.papers.pretraining.import_weights`.
    out: Output  # Backbone to write, .pt.


def main(args: ImportWeights) -> None:
    model = build_classifier(args.backbone, NUM_CHANNELS["rgb"], 0, 0.0, seed=0)
    if args.weights:
        origin = load_file(model.backbone, args.backbone, args.layout, args.weights)
    else:
        published = encoder_backbone(load_encoder(args.encoder))
        model.backbone.load_state_dict(published.state_dict())
        origin = {"encoder": args.encoder, "licence": licence(args.encoder)}
    meta = ModelMeta(args.backbone, "rgb", 0, notes={"layout": args.layout, **origin})
    save_model(args.out, meta, model.state_dict(), args.stamp())


def load_file(backbone: Backbone, name: str, layout: str, path: Path) -> dict[str, str]:
    """Load a checkpoint into a backbone; return its checksum and the skipped keys."""
    state = read_checkpoint(path)
    _check_stride(name, layout, path, state)
    try:
        skipped = load_weights(backbone, name, state, layout)
    except ContractError as error:
        raise ContractError(f"{path}: {error}") from error
    return {"file_sha256": file_digest(path), "skipped": ", ".join(skipped)}


def _check_stride(name: str, layout: str, path: Path, state: Mapping[str, torch.Tensor]) -> None:
    """Refuse weights of modist-* for slow-* and vice versa: only the stem's stride differs."""
    stems = (state[key] for key in state if key.endswith("pathway0_stem.conv.weight"))
    if layout == "slowfast" and any(stem.shape[2:] == (5, 7, 7) for stem in stems):
        raise ConfigError(
            f"{path}: expected SlowFast's stem of one frame, found one of five. For MoDist's "
            "weights, set `layout: modist`, which has their temporal stride; I3D is not supported"
        )
    if layout == OURS and name.startswith(("slow-", "modist-")):
        with suppress(ContractError):  # A plain state dict does not name its backbone.
            meta = load_stored_model(path, "pretrain").meta
            if meta.backbone != name:
                raise ConfigError(
                    f"{path}: expected a {name}, found a {meta.backbone}; set "
                    f"backbones.appearance to {meta.backbone}"
                )


if __name__ == "__main__":
    run(main, ImportWeights)
