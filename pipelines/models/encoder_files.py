"""Metadata and files of pretrained encoders (size, input, licence), without importing PyTorch."""

import json
import re
import sys
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Any, NamedTuple

from pipelines.io.errors import ConfigError, did_you_mean
from pipelines.io.file_identity import digest_of, file_digest, sampled_digest
from pipelines.models.hub import (
    NAME_PATTERN,
    fetched,
    size_to_fetch,
    split_revision,
    writable_cache,
)
from pipelines.settings.values import ENCODER_PREFIX

# Licence of the weights, by model type.
LICENCES = {
    "vjepa2": "MIT or Apache-2.0",
    "videomae": "CC BY-NC 4.0: not for commercial use",
    "xclip": "MIT",
    "dinov2": "Apache-2.0",
    "dinov3": "DINOv3 License",
}
TRAINABLE = ("vjepa2", "videomae")
# Image encoders, which encode NUM_IMAGES frames of a video independently.
IMAGE_ENCODERS = ("dinov2", "dinov2_with_registers", "dinov3_vit")
NUM_IMAGES = 8
PROCESSORS = ("video_preprocessor_config.json", "preprocessor_config.json")
# V-JEPA 2 accepts any number of frames; its authors fine-tune with this many.
TRAINED_FRAMES = 16
# Width / height of the frames that are stored for fine-tuning an encoder.
ASPECT_RATIO = 4 / 3


class EncoderInput(NamedTuple):
    """Overrides of an encoder's number of input frames and their side in px."""

    encoder_frames: int | None = None
    encoder_px: int | None = None

    @classmethod
    def of(cls, settings: Mapping[str, Any]) -> EncoderInput:
        return cls(*map(settings.get, cls._fields))

    def settings(self) -> dict[str, int]:
        """Return only the overrides that are set, so that unset ones change no content hash."""
        return {name: value for name, value in self._asdict().items() if value}


PUBLISHED_INPUT = EncoderInput()


def folder_name(encoder: str, input_size: EncoderInput = PUBLISHED_INPUT) -> str:
    """Return the name of the folder for an encoder's features.

    >>> folder_name("facebook/vjepa2-vitl-fpc64-256")
    'facebook-vjepa2-vitl-fpc64-256'
    >>> folder_name("my/encoder", EncoderInput(16, 128))
    'my-encoder-16frames-128px'
    """
    sizes = [
        f"{value}{name.removeprefix('encoder_')}" for name, value in input_size.settings().items()
    ]
    return "-".join([re.sub(r"[^A-Za-z0-9.]+", "-", encoder).strip("-."), *sizes])


def local_digests(encoder: str) -> list[str]:
    """Return digests of a local encoder's files; hub encoders are assumed not to change."""
    # Sort as strings, since Windows compares `Path` objects case-insensitively.
    files = sorted((path for path in Path(encoder).glob("*") if path.is_file()), key=str)
    # Ignore the metadata files that macOS adds, but only on macOS: ignoring them on other systems
    # would change existing content hashes.
    if sys.platform == "darwin":
        files = [path for path in files if not path.name.startswith(("._", ".DS_Store"))]
    return [f"{path.name} {sampled_digest(path)}" for path in files]


def weights_digest(folder: Path) -> str:
    """Hash the files from which transformers loads an encoder's weights; "" if there are none."""
    for stem, suffix in (("model", ".safetensors"), ("pytorch_model", ".bin")):
        shards = sorted(folder.glob(f"{stem}-*-of-*{suffix}"))
        if files := [*folder.glob(f"{stem}{suffix}")] or shards:
            return digest_of("".join(map(file_digest, files)).encode())
    return ""


def family(encoder: str) -> str:
    """Return an encoder's key in `LICENCES`, or "" if it has none. Nothing is downloaded."""
    is_local = Path(encoder).is_dir()
    kind = read_config(encoder)["model_type"] if is_local else encoder.lower()
    return next((name for name in LICENCES if name in kind), "")


def licence(encoder: str) -> str:
    """Return the licence of an encoder's weights, or "" if it is unknown."""
    return LICENCES.get(family(encoder), "")


class Transformer(NamedTuple):
    """Size of a vision transformer."""

    num_frames: int  # Frames per video.
    tubelet: int  # Frames per patch.
    side_px: int
    patch_px: int
    width: int  # embedding dimension
    num_blocks: int
    expansion: float  # MLP ratio.
    num_sequences: int = 1  # Independent attention sequences per video.

    def tera_operations(self) -> float:
        """Estimate the TFLOPs for one video.

        With P patches, width D and S sequences, a block takes 2 P (4 + 2 expansion) D^2 operations
        in linear layers and 4 P^2 D / S in attention.

        >>> Transformer(64, 2, 256, 16, 1024, 24, 4).tera_operations()  # V-JEPA 2, ViT-L
        11.5
        """
        patches = self.num_frames // self.tubelet * (self.side_px // self.patch_px) ** 2
        weights = (4 + 2 * self.expansion) * self.width**2
        operations = 2 * patches * weights + 4 * patches**2 * self.width / self.num_sequences
        return float(f"{self.num_blocks * operations / 1e12:.3g}")


def transformer(encoder: str, input_size: EncoderInput = PUBLISHED_INPUT) -> Transformer:
    """Return an encoder's size for this input, or raise ConfigError if it is unsupported."""
    published = _published_transformer(encoder)
    size = published._replace(
        num_frames=input_size.encoder_frames or published.num_frames,
        side_px=input_size.encoder_px or published.side_px,
    )
    if size == published:
        return size
    if read_config(encoder)["model_type"] not in ("vjepa2", *IMAGE_ENCODERS):
        raise ConfigError(
            f"encoder {encoder} has position embeddings for {published.num_frames} frames of "
            f"{published.side_px} px only; remove encoder_frames and encoder_px"
        )
    if size.num_frames % size.tubelet or size.side_px % size.patch_px:
        raise ConfigError(
            f"encoder {encoder}: expected multiples of {size.tubelet} in encoder_frames and of "
            f"{size.patch_px} in encoder_px, found {size.num_frames} and {size.side_px}"
        )
    return size._replace(num_sequences=size.num_frames if published.num_sequences > 1 else 1)


def _published_transformer(encoder: str) -> Transformer:
    config = read_config(encoder)
    kind = config["model_type"]
    if kind not in (*TRAINABLE, "xclip", *IMAGE_ENCODERS):
        raise ConfigError(
            f"encoder {encoder}: expected V-JEPA 2, VideoMAE, X-CLIP, DINOv2 or DINOv3, "
            f"found {kind}"
        )
    frames, side = "num_frames", "image_size"
    if kind == "vjepa2":
        frames, side = "frames_per_clip", "crop_size"
    config = config.get("vision_config", config)
    if is_image_encoder := kind in IMAGE_ENCODERS:
        config = config | {frames: NUM_IMAGES, side: _image_side(encoder)}
    try:
        width = config["hidden_size"]
        return Transformer(
            num_frames=config[frames],
            tubelet=config.get("tubelet_size", 1),
            side_px=config[side],
            patch_px=config["patch_size"],
            width=width,
            num_blocks=config["num_hidden_layers"],
            expansion=config.get("mlp_ratio") or config["intermediate_size"] / width,
            # These encoders attend within each frame.
            num_sequences=config[frames] if kind == "xclip" or is_image_encoder else 1,
        )
    except KeyError as missing:
        raise ConfigError(
            f"encoder {encoder}: its config.json lacks {missing}; fetch its files again"
        ) from missing


def _image_side(encoder: str) -> int:
    """Return the input side in px from the preprocessor; config.json has the training size."""
    processor = read_processor(encoder)
    size = processor["crop_size"] if processor.get("do_center_crop") else processor["size"]
    return int(size["height"])


def why_frozen_only(encoder: str) -> str:
    """Return the reason why an encoder cannot be fine-tuned, or "" if it can."""
    kind = read_config(encoder)["model_type"]
    return "" if kind in TRAINABLE else f"{kind} can only be used frozen"


def clip_settings(encoder: str) -> dict[str, Any]:
    """Return clip settings for fine-tuning that match an encoder's published preprocessing."""
    kind, size = read_config(encoder)["model_type"], transformer(encoder)
    if reason := why_frozen_only(encoder):
        raise ConfigError(f"encoder {encoder}: expected V-JEPA 2 or VideoMAE, {reason}")
    processor = read_processor(encoder)
    resized = processor.get("size", size.side_px)
    height = min(resized.values()) if isinstance(resized, dict) else resized
    num_frames = min(TRAINED_FRAMES, size.num_frames) if kind == "vjepa2" else size.num_frames
    return {
        "frame_size": [height, round(height * ASPECT_RATIO)],
        "num_frames": num_frames,
        "crop_px": size.side_px,
        "crop_scales": [],
        "rgb_mean": processor["image_mean"],
        "rgb_std": processor["image_std"],
    }


def read_config(encoder: str) -> dict[str, Any]:
    """Read an encoder's config.json, which defines its architecture."""
    config = _read(encoder, "config.json")
    if "model_type" not in config:
        raise ConfigError(
            f"encoder {encoder}: expected model_type in its config.json, found none; name the "
            "folder of a published encoder, or fetch its files again"
        )
    return config


def read_processor(encoder: str) -> dict[str, Any]:
    return _read(encoder, *PROCESSORS)


def tokenizer_path(encoder: str) -> Path:
    name = "tokenizer.json"
    if Path(encoder).is_dir() and not Path(encoder, name).exists():
        raise ConfigError(f"{encoder}: expected the model's {name} for a text, found no such file")
    _read(encoder, name)  # Refuse a damaged file, or one that can't be downloaded.
    return _path(encoder, name)


def check_name(setting: str, encoder: str) -> None:
    """Reject a mistyped folder before it is looked up on huggingface.co."""
    path = Path(encoder)
    if not path.is_dir() and not re.fullmatch(NAME_PATTERN, encoder):
        folders = (str(config.parent) for config in path.parent.glob("*/config.json"))
        raise ConfigError(
            f"{setting}: expected a folder, or a name on huggingface.co such as "
            f"facebook/dinov2-small, found no folder {encoder}{did_you_mean(encoder, folders)}"
        )


def architecture(backbone: str) -> dict[str, Any]:
    """Return the config.json of `encoder:NAME`, or {} for a built-in backbone."""
    is_published = backbone.startswith(ENCODER_PREFIX)
    return read_config(backbone.removeprefix(ENCODER_PREFIX)) if is_published else {}


@cache
def _read(encoder: str, *names: str) -> dict[str, Any]:
    """Read an encoder's JSON file, trying the given file names in order."""
    for name in names:
        try:
            content: dict[str, Any] = json.loads(_path(encoder, name).read_bytes())
        except (OSError, ValueError) as error:
            problem = error
        else:
            return content
    raise unavailable(encoder, problem)


def _path(encoder: str, name: str) -> Path:
    """Return the path of an encoder's file, downloading it if necessary."""
    # Fail fast: the hub's client retries for half a minute when it is offline.
    size_to_fetch(encoder, name)
    return fetched(encoder, name)


def folder_or_name(encoder: str) -> str:
    """Return an encoder's local or cached folder if it is complete, and otherwise its hub name.

    Given a name, transformers checks the hub for updates, which takes a minute when offline.
    """
    read_config(encoder)
    folder = _path(encoder, "config.json").parent
    has_weights = any(folder.glob("*.safetensors")) or any(folder.glob("*.bin"))
    is_complete = has_weights and any((folder / name).is_file() for name in PROCESSORS)
    return str(folder) if is_complete or Path(encoder).is_dir() else encoder


def pretrained_arguments(encoder: str) -> dict[str, Any]:
    """Return the arguments with which `from_pretrained` of transformers finds an encoder."""
    name, options = folder_or_name(encoder), {}
    if not Path(name).is_dir():
        name, revision = split_revision(encoder)
        options = {"revision": revision, "cache_dir": writable_cache()}
    return {"pretrained_model_name_or_path": name, **options}


def unavailable(encoder: str, error: Exception) -> ConfigError:
    repository, revision = split_revision(encoder)
    return ConfigError(
        f"encoder {encoder}: expected a folder with config.json, model.safetensors and "
        f"{PROCESSORS[0]} (or {PROCESSORS[1]}), or a name on huggingface.co. Where that cannot be "
        f"reached, fetch it elsewhere (hf download {repository} --revision {revision} --local-dir "
        f"FOLDER), copy the folder and name it instead. Found: {error}"
    )
