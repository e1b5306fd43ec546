"""Command: take weights that others published as the result of a pretraining.

What it writes is a backbone as every pretraining command leaves it: recipes, teachers and rows
of the leaderboard start from it alike. Skipped keys are logged and kept in the model's notes.
"""

import hashlib
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path

import torch
from torch.nn import functional

from pipelines.io.command import Arguments, Output, log, run
from pipelines.io.errors import ConfigError, ContractError
from pipelines.models.backbones import NUM_CHANNELS, Backbone
from pipelines.models.encoder_files import licence
from pipelines.models.factorised import S3D_STAGES
from pipelines.models.heads import build_classifier
from pipelines.models.published_encoder import encoder_backbone, load_encoder
from pipelines.models.transformers import MVIT_DEPTHS
from pipelines.models.weights import ModelMeta, read_checkpoint, save_model

# A key map names, for each module of the published network, the module here that it fills; the
# tensors of a module (`weight`, `running_mean`, ...) have the same names everywhere. What belongs
# to the published backbone must land, and every parameter of the backbone must be filled, or the
# weights are refused; what lies outside of it (classifiers, projection heads) is skipped and
# reported.
#
# Layouts, and the code whose files they are
#     torchvision: torchvision.models.video, flat state dicts.
#     vcop: xudejing/video-clip-order-prediction; `base_network.` where pretrained.
#     mosi: alibaba-mmai-research/TAdaConv, {"model_state": ...}, `backbone.`.
#     hara: kenshohara/3D-ResNets-PyTorch, {"state_dict": ...}, and pvtokmakov/video_cluster,
#         {"model_state_dict": ...}; `module.` where trained on several GPUs.
#     slowfast: facebookresearch/SlowFast, projects/contrastive_ssl: MoCo, BYOL, SimCLR and SwAV on
#         Slow-R50, {"model_state": ...}, `backbone.`.
#     severe: R(2+1)D-18 as fmthoker/SEVERE-BENCHMARK reads it: GDT, SeLaVi, RSPNet,
#         Pretext-Contrast, MoCo, VideoMoCo, CtP and Tubelet-Contrast. (TCLR's and AVID-CMA's are
#         other networks.)
#     imagenet: 2D ResNets of torchvision.models, inflated: a kernel is repeated over time and
#         divided by its length, so that a clip without motion gives the image's activations.
#     ours: the `model.pt` of this project, of any backbone; whatever read RGB there.

STAGES = ("layer1", "layer2", "layer3", "layer4")
PROBLEMS_SHOWN = 8
OURS = "ours"
# Not in files older than PyTorch 0.4.1, and no part of what a network computes.
OPTIONAL = "num_batches_tracked"


@dataclass(frozen=True)
class KeyMap:
    """How one published layout fills one architecture."""

    # Published module -> module of the backbone; the longest match counts.
    modules: Mapping[str, str]
    # Prefixes that the published keys may have, outermost first.
    wrappers: tuple[str, ...] = ("module.",)
    # Makes a published tensor as large as ours.
    fit: Callable[[torch.Tensor, torch.Tensor], torch.Tensor] = lambda published, _: published

    @property
    def roots(self) -> frozenset[str]:
        """First names of the published backbone's keys; all other keys are heads."""
        return frozenset(module.split(".")[0] for module in self.modules)

    def bare(self, key: str) -> str:
        """The key without the wrappers."""
        for wrapper in self.wrappers:
            key = key.removeprefix(wrapper)
        return key

    def target(self, key: str) -> str | None:
        """Name in the backbone of a bare key, None where no module is mapped."""
        parts = key.split(".")
        for length in range(len(parts) - 1, 0, -1):
            module = self.modules.get(".".join(parts[:length]))
            if module is not None:
                return ".".join((module, *parts[length:]))
        return None


def load_weights(
    backbone: Backbone, name: str, state: Mapping[str, torch.Tensor], layout: str
) -> tuple[str, ...]:
    """Fill a backbone with published weights; nothing is changed if they do not fit.

    `name` is that of the backbone, `layout` a key of `KEY_MAPS[name]`, or "ours". Returns the keys
    that were skipped.
    """
    maps = {**KEY_MAPS.get(name, {}), OURS: KeyMap(_same(backbone.stage_names), ("backbone.",))}
    if layout not in maps:
        raise ConfigError(
            f"unknown layout {layout!r} of weights for {name}; choose one of {', '.join(maps)}"
        )
    expected_state = backbone.state_dict()
    filled, skipped, problems = _mapped(maps[layout], state, expected_state)
    problems += [
        f"{key} {tuple(value.shape)} is missing"
        for key, value in expected_state.items()
        if key not in filled and not key.endswith(OPTIONAL)
    ]
    if problems:
        more = len(problems) - PROBLEMS_SHOWN
        shown = problems[:PROBLEMS_SHOWN] + ([f"and {more} more"] if more > 0 else [])
        raise ContractError(
            f"weights of another architecture than {name} (layout {layout}): {'; '.join(shown)}"
        )
    backbone.load_state_dict(filled, strict=False)
    log.info("%s: %d tensors loaded, skipped: %s", name, len(filled), skipped)
    return tuple(skipped)


def _mapped(
    key_map: KeyMap, state: Mapping[str, torch.Tensor], expected_state: Mapping[str, torch.Tensor]
) -> tuple[dict[str, torch.Tensor], list[str], list[str]]:
    """Tensors by our names, published keys that are skipped, and those that do not fit."""
    filled: dict[str, torch.Tensor] = {}
    skipped, problems = [], []
    for key, published in state.items():
        bare = key_map.bare(key)
        if bare.split(".")[0] not in key_map.roots:
            skipped.append(key)
            continue
        target = key_map.target(bare)
        if target is None or target not in expected_state:
            problems.append(f"{key} {tuple(published.shape)} has no place")
            continue
        value = key_map.fit(published, expected_state[target])
        if value.shape != expected_state[target].shape:
            expected = tuple(expected_state[target].shape)
            problems.append(f"{key} {tuple(published.shape)} does not fit {target} {expected}")
            continue
        filled[target] = value
    return filled, skipped, problems


def _inflated(image: torch.Tensor, video: torch.Tensor) -> torch.Tensor:
    """A 2D kernel (D, C, H, W) repeated over the T frames of the 3D one and divided by T."""
    if image.dim() != 4 or video.dim() != 5:
        return image
    num_frames = video.shape[2]
    return image[:, :, None].expand(-1, -1, num_frames, -1, -1) / num_frames


def _centred(published: torch.Tensor, expected: torch.Tensor) -> torch.Tensor:
    """A kernel (D, C, T, H, W) in the middle of one that is longer in time: no output changes."""
    missing = (
        expected.shape[2] - published.shape[2] if published.dim() == expected.dim() == 5 else 0
    )
    if missing <= 0 or missing % 2:
        return published
    return functional.pad(published, (0, 0, 0, 0, missing // 2, missing // 2))


def _same(names: tuple[str, ...]) -> dict[str, str]:
    return {name: name for name in names}


def _vcop() -> dict[str, str]:
    """R2Plus1DNet of models/r21d.py; each stage is one `block1` and an empty `blocks`."""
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
    """ResNet3D of TAdaConv after its stem: conv2 to conv5 of res_1, res_2, ..."""
    modules: dict[str, str] = {}
    for index, stage in enumerate(STAGES, start=2):
        for block in range(num_blocks):
            theirs, ours = f"conv{index}.res_{block + 1}", f"{stage}.{block}"
            modules |= {f"{theirs}.conv_branch.{a}": f"{ours}.{b}" for a, b in branch.items()}
            modules[f"{theirs}.short_cut"] = f"{ours}.downsample.0"
            modules[f"{theirs}.short_cut_bn"] = f"{ours}.downsample.1"
    return modules


def _mosi_r2d3d() -> dict[str, str]:
    """R2D3DBranch with DownSampleStem."""
    branch = {"a": "conv1", "a_bn": "bn1", "b": "conv2", "b_bn": "bn2"}
    return {"conv1.a": "stem.0", "conv1.a_bn": "stem.1", **_mosi_stages(2, branch)}


def _mosi_r2plus1d() -> dict[str, str]:
    """R2Plus1DBranch with R2Plus1DStem."""
    stem = {"a1": "stem.0", "a1_bn": "stem.1", "a2": "stem.3", "a2_bn": "stem.4"}
    branch: dict[str, str] = {}
    for letter, ours in (("a", "conv1"), ("b", "conv2")):
        branch |= {f"{letter}1": f"{ours}.0.0", f"{letter}1_bn": f"{ours}.0.1"}
        branch |= {f"{letter}2": f"{ours}.0.3", f"{letter}2_bn": f"{ours}.1"}
    return {f"conv1.{a}": b for a, b in stem.items()} | _mosi_stages(1, branch)


def _slowfast() -> dict[str, str]:
    """ResNet of video_model_builder.py with one pathway: s1 to s5."""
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
    """Torchvision's names, numbers for the stages, or CtP's names of convolutions."""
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
    """2D ResNets of torchvision and 3D-ResNets name everything but the stem as we do."""
    return {"conv1": "stem.0", "bn1": "stem.1", **_same(STAGES)}


def _s3d() -> dict[str, str]:
    """S3D.features by its position; the pools between have no tensors."""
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
    """Features alternate stages and patch mergings; a merging begins our next stage."""
    modules = {"patch_embed": "stem.patch_embed", "features.0": "layer1.0"}
    for index, stage in enumerate(STAGES[1:], start=1):
        modules[f"features.{2 * index - 1}"] = f"{stage}.0"
        modules[f"features.{2 * index}"] = f"{stage}.1"
    return {**modules, "norm": "layer4.2"}


SLOW_R50_DEPTHS = (3, 4, 6, 3)
# What the methods put before the network's names, outermost first.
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

# Backbone -> layout -> map.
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
        # Our first kernel sees five frames, theirs one.
        "slowfast": KeyMap(_slowfast(), ("module.", "backbone."), fit=_centred),
    },
    "s3d": {"torchvision": _S3D},
    "s3d-slow": {"torchvision": _S3D},
    "mvit-v2-s": {"torchvision": KeyMap(_mvit())},
    "swin3d-t": {"torchvision": KeyMap(_swin())},
}


class ImportWeights(Arguments, kw_only=True):
    weights: Path | None = None  # the file, unless they are of an encoder
    # Where the layout is "transformers": the encoder's folder, or its name on huggingface.co.
    encoder: str = ""
    backbone: str  # name of the network that they are for
    layout: str  # how the file names them, see `pipelines.pretraining.import_weights`
    out: Output  # backbone to write, .pt


def main(args: ImportWeights) -> None:
    model = build_classifier(args.backbone, NUM_CHANNELS["rgb"], 0, 0.0, seed=0)
    if args.weights:
        origin = _load_file(model.backbone, args, args.weights)
    else:
        published = encoder_backbone(load_encoder(args.encoder))
        model.backbone.load_state_dict(published.state_dict())
        origin = {"encoder": args.encoder, "licence": licence(args.encoder)}
    meta = ModelMeta(args.backbone, "rgb", 0, notes={"layout": args.layout, **origin})
    save_model(args.out, meta, model.state_dict(), args.stamp())


def _load_file(backbone: Backbone, args: ImportWeights, path: Path) -> dict[str, str]:
    """Load a file into a backbone; its checksum and what was skipped."""
    state = read_checkpoint(path)
    try:
        skipped = load_weights(backbone, args.backbone, state, args.layout)
    except ContractError as error:
        raise ContractError(f"{path}: {error}") from error
    with path.open("rb") as file:
        checksum = hashlib.file_digest(file, "sha256").hexdigest()
    return {"file_sha256": checksum, "skipped": ", ".join(skipped)}


if __name__ == "__main__":
    run(main, ImportWeights)
