"""The features of a published encoder, such as DINOv2 or V-JEPA 2: the mean over its patches."""

from collections.abc import Sequence
from functools import cached_property
from pathlib import Path
from threading import Lock

import numpy as np
from numpy.typing import NDArray

from pipelines.features.descriptors.appearance import join_statistics, pool_statistics
from pipelines.features.encoders.encoder import Encoder
from pipelines.features.encoders.encoder_description import Description
from pipelines.features.encoders.frozen_encoder import FrozenEncoder, tokenise
from pipelines.features.encoders.windows import FrameSource, Part
from pipelines.io.arrays import FloatArray
from pipelines.io.file_identity import digest_of
from pipelines.models import encoder_files
from pipelines.models.device import device as device_named
from pipelines.video.decoding import VideoReader


class PublishedEncoder(Encoder, FrameSource):
    """The weights are loaded on first use, which a finished table does not need."""

    uses_torch = True

    def __init__(self, name: str, device: str | None) -> None:
        encoder_files.transformer(name)  # Refuse an unknown architecture early.
        digest = encoder_files.weights_digest(Path(name)) or digest_of(name.encode())
        self.description, self.sources = Description(name, digest), [self]
        self._device, self._loading = device_named(device), Lock()

    @cached_property
    def _loaded(self) -> FrozenEncoder:
        return FrozenEncoder(self.description.name, self._device)

    @property
    def _frozen(self) -> FrozenEncoder:
        with self._loading:
            return self._loaded

    def open(self, path: Path, part_seconds: float | None = None) -> VideoReader:
        return self._frozen.open(path)

    def encode(self, path: Path) -> FloatArray:
        return _mean_vector(self._frozen.encode_file(path))

    def embed_text(self, text: str) -> FloatArray:
        if encoder_files.family(self.description.name) != "xclip":
            return super().embed_text(text)
        tokens = tokenise(self.description.name, text)  # before the weights are loaded
        return self._frozen.encode_text(tokens)

    def encode_window(self, parts: Sequence[Part]) -> FloatArray:
        return _mean_vector(self._frozen.encode(parts[0].clip_frames))


def _mean_vector(patches: NDArray[np.float16]) -> FloatArray:
    return join_statistics(pool_statistics(patches))
