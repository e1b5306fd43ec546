"""What a published encoder sees in a video, small enough to keep.

T frames that the encoder takes, P places in time and picture, D numbers for each.
"""

import threading
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import numpy as np
import torch
from numpy.typing import NDArray
from torch.nn.functional import adaptive_avg_pool3d

from pipelines.features.appearance import spread, thinned
from pipelines.models.encoder_files import (
    PICTURE_ENCODERS,
    PUBLISHED_INPUT,
    EncoderInput,
    folder_or_name,
    read_config,
    transformer,
    unavailable,
)
from pipelines.models.published_encoder import encoder_backbone, load_encoder
from pipelines.video.decoding import FrameArray, VideoReader

# More frames of a clip would only be left out again: encoders take 8 to 64.
FRAMES_PER_SECOND = 15.0
# Features are averaged in so many parts of time, height and width. For V-JEPA 2 (ViT-L) that leaves
# 256 kB of a video's 16 MB.
GRID = (8, 4, 4)


class FrozenEncoder:
    """An encoder with the preprocessing that its publisher states, by folder or hub name."""

    def __init__(
        self, name: str, device: torch.device, shown: EncoderInput = PUBLISHED_INPUT
    ) -> None:
        size, kind = transformer(name, shown), read_config(name)["model_type"]
        self.num_frames = size.num_frames
        self._processor = _processor(name, kind, size.side_px)
        # V-JEPA 2 takes the rows and frames of its rotary positions from crop_size, not from its
        # input: with the published value it would silently misplace patches of another size.
        config = {"crop_size": size.side_px} if kind == "vjepa2" else {}
        self._see = _seeing(load_encoder(name, **config).to(device))
        self._device = device
        # Threads decode side by side; the encoder takes all memory for one video.
        self._turn = threading.Lock()

    def open(self, path: Path) -> VideoReader:
        """Reader of a video's frames as large as the encoder wants them."""
        size = dict(self._processor.size)
        return VideoReader(path, size.get("shortest_edge") or min(size.values()), FRAMES_PER_SECOND)

    def encode_file(self, path: Path) -> NDArray[np.float16]:
        """Features (P, D) of a video file."""
        with self.open(path) as reader:
            return self.encode(reader)

    @torch.inference_mode()
    def encode(self, frames: Iterable[FrameArray]) -> NDArray[np.float16]:
        """Features (P, D) of a video, from T frames spread evenly over those that `open` gives.

        Places are ordered by time, then by row.
        """
        kept = thinned(frames, self.num_frames)
        clip = torch.from_numpy(np.stack(spread(kept, self.num_frames)))
        shown = self._processor([clip.permute(0, 3, 1, 2)], return_tensors="pt")
        (pixels,) = (value.to(self._device) for value in shown.values())
        with self._turn:
            features = self._see(pixels)
        time, height, width = map(min, GRID, features.shape[2:])
        pooled = adaptive_avg_pool3d(features, (time, height, width))[0].flatten(1).T
        return pooled.half().cpu().numpy()


def _processor(name: str, kind: str, side_px: int) -> Any:  # noqa: ANN401 - any processor
    """Load the publisher's preprocessing, with its resize and crop scaled to `side_px`."""
    from transformers import AutoImageProcessor, AutoVideoProcessor, VideoMAEVideoProcessor

    # X-CLIP's files name VideoMAE's preprocessing in a form that AutoVideoProcessor doesn't know.
    of_videos = VideoMAEVideoProcessor if kind == "xclip" else AutoVideoProcessor
    processors: Any = AutoImageProcessor if kind in PICTURE_ENCODERS else of_videos
    try:
        processor = processors.from_pretrained(folder_or_name(name))
    except (OSError, ValueError) as error:
        raise unavailable(name, error) from error
    published_px = transformer(name).side_px
    if side_px != published_px:
        for attribute in ("size", "crop_size"):
            if sizes := getattr(processor, attribute, None):
                scaled = {key: px * side_px // published_px for key, px in dict(sizes).items()}
                setattr(processor, attribute, type(sizes)(**scaled))
    return processor


def _seeing(model: Any) -> Callable[[torch.Tensor], torch.Tensor]:  # noqa: ANN401 - any encoder
    """Function from prepared frames to what the encoder says of each place, (1, D, T', H', W')."""
    kind = model.config.model_type
    if kind == "xclip":
        # X-CLIP gives one vector for the whole clip.
        return lambda clips: model.get_video_features(clips).pooler_output[..., None, None, None]
    if kind in PICTURE_ENCODERS:
        return lambda pictures: _patches_of_pictures(model, pictures)
    backbone = encoder_backbone(model)
    return lambda clips: backbone.forward_map(clips.transpose(1, 2))


def _patches_of_pictures(model: Any, pictures: torch.Tensor) -> torch.Tensor:  # noqa: ANN401
    """What an encoder of pictures says of each patch, (T, 3, H, W) -> (1, D, T, H', W')."""
    height, width = (side // model.config.patch_size for side in pictures.shape[2:])
    # The class token and registers come first.
    tokens: torch.Tensor = model(pictures).last_hidden_state[:, -height * width :]
    return tokens.reshape(1, len(tokens), height, width, -1).permute(0, 4, 1, 2, 3)
