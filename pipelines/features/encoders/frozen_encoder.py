"""Pooled features of a frozen pretrained encoder.

Shapes: T input frames, P space-time grid cells, D features.
"""

import threading
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import numpy as np
import torch
from numpy.typing import NDArray
from torch.nn.functional import adaptive_avg_pool3d, normalize

from pipelines.features.descriptors.appearance import spread, thinned
from pipelines.io.errors import ConfigError
from pipelines.models.device import exclusive
from pipelines.models.encoder_files import (
    IMAGE_ENCODERS,
    PUBLISHED_INPUT,
    EncoderInput,
    pretrained_arguments,
    read_config,
    tokenizer_path,
    transformer,
    unavailable,
)
from pipelines.models.published_encoder import encoder_backbone, load_encoder
from pipelines.video.decoding import FrameArray, VideoReader

# Rate at which frames are sampled. More would be wasted: encoders take 8 to 64 frames per clip.
FRAMES_PER_SECOND = 15.0
# Pooling grid in time, height and width. For V-JEPA 2 (ViT-L), it reduces 16 MB to 256 kB.
GRID = (8, 4, 4)


class FrozenEncoder:
    """A pretrained encoder with its published preprocessing, from a folder or the hub."""

    def __init__(
        self, name: str, device: torch.device, input_size: EncoderInput = PUBLISHED_INPUT
    ) -> None:
        size, kind = transformer(name, input_size), read_config(name)["model_type"]
        self.num_frames = size.num_frames
        self._processor = _processor(name, kind, size.side_px)
        # V-JEPA 2 derives the grid of its rotary position embeddings from crop_size, not from its
        # input. With the published value, patches of another input size would get wrong positions.
        config = {"crop_size": size.side_px} if kind == "vjepa2" else {}
        with exclusive(device):
            self._model = load_encoder(name, **config).to(device)
            self._extract = _feature_extractor(self._model)
        self._device = device
        # Threads decode in parallel, but encode one video at a time to limit memory.
        self._lock = threading.Lock()

    def open(self, path: Path) -> VideoReader:
        size = dict(self._processor.size)
        return VideoReader(path, size.get("shortest_edge") or min(size.values()), FRAMES_PER_SECOND)

    def encode_file(self, path: Path) -> NDArray[np.float16]:
        """Return the features (P, D) of a video file."""
        with self.open(path) as reader:
            return self.encode(reader)

    @torch.inference_mode()
    def encode(self, frames: Iterable[FrameArray]) -> NDArray[np.float16]:
        """Return the features (P, D) of T evenly spaced frames, ordered by time, row and column."""
        buffered = thinned(frames, self.num_frames)
        clip = torch.from_numpy(np.stack(spread(buffered, self.num_frames)))
        inputs = self._processor([clip.permute(0, 3, 1, 2)], return_tensors="pt")
        (pixels,) = inputs.values()
        with self._lock, exclusive(self._device):
            features = self._extract(pixels.to(self._device))
            if features.is_mps:
                features = features.cpu()  # MPS has no adaptive 3D pooling.
            time, height, width = map(min, GRID, features.shape[2:], strict=True)
            pooled = adaptive_avg_pool3d(features, (time, height, width))[0].flatten(1).T
            return pooled.half().cpu().numpy()

    @torch.inference_mode()
    def encode_text(self, tokens: list[int]) -> NDArray[np.float32]:
        """Return X-CLIP's unit vector (D,), without the prompts that need a video's patches."""
        with self._lock, exclusive(self._device):
            output = self._model.get_text_features(torch.tensor([tokens], device=self._device))
            return normalize(output.pooler_output)[0].cpu().numpy()


def tokenise(name: str, text: object) -> list[int]:
    # AutoTokenizer silently has an empty vocabulary if only the weights are cached.
    from transformers import PreTrainedTokenizerFast

    if not (isinstance(text, str) and text.strip() and "".join(text.split()).isprintable()):
        raise ConfigError(f"expected a text of one or more words, found {text!r}")
    tokens: list[int] = PreTrainedTokenizerFast(tokenizer_file=str(tokenizer_path(name))).encode(
        text
    )
    if len(tokens) > (limit := read_config(name)["text_config"]["max_position_embeddings"]):
        raise ConfigError(f"expected a text of at most {limit} tokens, found {len(tokens)}")
    return tokens


def _processor(name: str, kind: str, side_px: int) -> Any:  # noqa: ANN401 - any processor
    """Load the publisher's preprocessing, with its resize and crop scaled to `side_px`."""
    from transformers import AutoImageProcessor, AutoVideoProcessor, VideoMAEVideoProcessor

    # X-CLIP uses VideoMAE's preprocessing, under a name that AutoVideoProcessor does not recognise.
    video_processors = VideoMAEVideoProcessor if kind == "xclip" else AutoVideoProcessor
    processors: Any = AutoImageProcessor if kind in IMAGE_ENCODERS else video_processors
    try:
        processor = processors.from_pretrained(**pretrained_arguments(name))
    except (OSError, ValueError) as error:
        raise unavailable(name, error) from error
    published_px = transformer(name).side_px
    if side_px != published_px:
        for attribute in ("size", "crop_size"):
            if sizes := getattr(processor, attribute, None):
                scaled = {key: px * side_px // published_px for key, px in dict(sizes).items()}
                setattr(processor, attribute, type(sizes)(**scaled))
    return processor


def _feature_extractor(model: Any) -> Callable[[torch.Tensor], torch.Tensor]:  # noqa: ANN401 - any encoder
    """Return a function from preprocessed frames to a feature map (1, D, T', H', W')."""
    kind = model.config.model_type
    if kind == "xclip":
        # X-CLIP gives one vector for the whole clip.
        return lambda clips: model.get_video_features(clips).pooler_output[..., None, None, None]
    if kind in IMAGE_ENCODERS:
        return lambda images: _patch_features(model, images)
    backbone = encoder_backbone(model)
    return lambda clips: backbone.forward_map(clips.transpose(1, 2))


def _patch_features(model: Any, images: torch.Tensor) -> torch.Tensor:  # noqa: ANN401
    """Return an image encoder's patch features, (T, 3, H, W) -> (1, D, T, H', W')."""
    height, width = (side // model.config.patch_size for side in images.shape[2:])
    # Drop the class and register tokens, which precede the patch tokens.
    tokens: torch.Tensor = model(images).last_hidden_state[:, -height * width :]
    return tokens.reshape(1, len(tokens), height, width, -1).permute(0, 4, 1, 2, 3)
