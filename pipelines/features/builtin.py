"""The `builtin` embedding: the default classifier's input features, which need no training.

A vector has two halves of equal length: flow histograms on a space-time grid, and five statistics
of DINOv2's patch features. Nothing is centred, so a vector depends on its video alone.
"""

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import numpy as np
import safetensors.numpy
from numpy.typing import NDArray

from pipelines.features.appearance import (
    NUM_FRAMES,
    AppearanceEncoder,
    ImageEncoder,
    join_statistics,
    pool_statistics,
    tap_frames,
)
from pipelines.features.encoder import Encoder
from pipelines.features.encoder_description import Description
from pipelines.features.encoder_names import BUILTIN
from pipelines.features.fetch_encoder import download_weights, read_weights
from pipelines.features.frame_sources import AppearanceSource, MotionSource
from pipelines.features.motion_grid import MOTION, NUM_DIRECTIONS, in_parts
from pipelines.features.motion_volume import frame_size, motion_volume, usual_fps, volume_of
from pipelines.features.windows import Part
from pipelines.io.arrays import Arrays, FloatArray, unit
from pipelines.io.atomic import write_bytes
from pipelines.io.errors import ConfigError, PipelineError
from pipelines.io.file_identity import digest_of, sampled_digest
from pipelines.io.user_cache import cache_folder
from pipelines.models import dinov2_int8
from pipelines.models.encoder_files import read_config
from pipelines.models.hub import REVISIONS
from pipelines.settings.values import MOTION_HEIGHT

# Stored embeddings carry this digest. If the vectors ever change, they need a new model name.
DIGEST = digest_of(b"builtin")
DINOV2 = "facebook/dinov2-small"
# Time bins, rows and columns of the flow histograms.
GRID = (4, 4, 4)
# The length of each half, so that both weigh the same in a dot product.
HALF_LENGTH = np.sqrt(np.float32(0.5))


class Builtin(Encoder):
    description = Description(BUILTIN, DIGEST)
    uses_onnx = True

    def __init__(self) -> None:
        self._motion = MotionSource(frame_size(MOTION_HEIGHT))
        self._appearance = AppearanceSource(AppearanceEncoder(_load_dinov2()))
        self.sources = self._motion, self._appearance

    def encode(self, path: Path) -> FloatArray:
        """Compute motion and appearance in one pass, since decoding large frames is slow."""
        with self._motion.open(path) as reader:
            sample = tap_frames(reader)
            volume = motion_volume(reader, usual_fps(reader.fps))
        return _join_halves(volume, self._appearance.encoder.encode(sample.frames))

    def encode_window(self, parts: Sequence[Part]) -> FloatArray:
        motion, appearance = parts
        volume = volume_of(self._motion.window_motion(motion))
        return _join_halves(volume, self._appearance.window_features(appearance))


def _join_halves(volume: FloatArray, patches: NDArray[np.float16]) -> FloatArray:
    halves = flow_vector(volume), join_statistics(pool_statistics(patches, NUM_FRAMES))
    # Normalise again, since a still video's motion half is zero.
    return unit(HALF_LENGTH * np.concatenate(halves))


def flow_vector(volume: NDArray[np.floating]) -> FloatArray:
    """Pool flow histograms on `GRID` and Hellinger-normalise them; all zeros if nothing moves."""
    flow = in_parts(np.asarray(volume[None, ..., MOTION], np.float32))[0, 0]
    blocks = [n for num, size in zip(GRID, flow.shape, strict=False) for n in (num, size // num)]
    return unit(np.sqrt(flow.reshape(*blocks, NUM_DIRECTIONS).sum(axis=(1, 3, 5))).ravel())


def _load_dinov2() -> ImageEncoder:
    try:
        weights = _quantised(download_weights(DINOV2))
    except OSError as error:
        raise ConfigError(
            f"builtin: expected {DINOV2} on huggingface.co or in its cache, found: {error}. "
            f"Offline, run `hf download {DINOV2} --revision {REVISIONS[DINOV2]}` "
            "elsewhere, and copy ~/.cache/huggingface (or $HF_HOME) to this machine"
        ) from error
    return ImageEncoder(DINOV2, "", read_config(DINOV2)["num_attention_heads"], weights)


def _quantised(published: Path) -> Arrays:
    """Return DINOv2's weights quantised to int8, which are cached in the user's cache folder.

    The cache file is named by a digest of the weights and the quantisation code. Its first line is
    a checksum of the rest.
    """
    key = Path(dinov2_int8.__file__).read_bytes() + sampled_digest(published).encode()
    path = cache_folder() / f"builtin-{digest_of(key)[:16]}"
    with suppress(OSError):
        checksum, _, content = path.read_bytes().partition(b"\n")
        if checksum.decode("latin-1") == digest_of(content):
            return safetensors.numpy.load(content)
    content = safetensors.numpy.save(read_weights(published, "int8"))
    # If the cache is not writable, each process quantises the weights again.
    with suppress(OSError, PipelineError):
        write_bytes(path, f"{digest_of(content)}\n".encode() + content)
    return safetensors.numpy.load(content)
