"""The `builtin` embedding: the default classifier's input features, which need no training.

A vector has two halves of equal length: flow histograms on a space-time grid, and five statistics
of DINOv2's patch features. Nothing is centred, so a vector depends on its video alone.
"""

from contextlib import suppress
from pathlib import Path

import numpy as np
import safetensors.numpy
from numpy.typing import NDArray

from pipelines.features.appearance import NUM_FRAMES
from pipelines.features.fetch_encoder import download_weights, read_weights
from pipelines.features.motion_grid import MOTION, NUM_DIRECTIONS, SHAPE
from pipelines.io.arrays import Arrays, FloatArray
from pipelines.io.atomic import write_bytes
from pipelines.io.errors import ConfigError, PipelineError
from pipelines.io.file_identity import digest_of, sampled_digest
from pipelines.io.user_cache import cache_folder
from pipelines.labs.classifiers.feature_classifier import Score, unit
from pipelines.labs.classifiers.motion_match import in_parts
from pipelines.labs.inference.members import ENCODER, LooksConfig, LooksMember, Motion, MotionConfig
from pipelines.models import dinov2_int8
from pipelines.models.encoder_files import read_config
from pipelines.models.hub import REVISIONS

# Stored embeddings carry this digest. If the vectors ever change, they need a new model name.
DIGEST = digest_of(b"builtin")
DINOV2 = "facebook/dinov2-small"
MOTION_CONFIG = MotionConfig("builtin")
NUM_STATISTICS = 5  # Number of statistics of DINOv2's patch features; see `pool_features`.
# Time bins, rows and columns of the flow histograms.
GRID = (4, 4, 4)


class FlowHistograms(Motion):
    """The motion half of the `builtin` embedding. It has no classifier."""

    def __init__(self) -> None:
        self._config = MOTION_CONFIG

    def score_features(self, features: NDArray[np.floating]) -> Score:
        return Score(np.ones(1, np.float32), flow_vector(features.reshape(SHAPE)))


def flow_vector(volume: NDArray[np.floating]) -> FloatArray:
    """Pool flow histograms on `GRID` and Hellinger-normalise them; all zeros if nothing moves."""
    flow = in_parts(np.asarray(volume[None, ..., MOTION], np.float32))[0, 0]
    blocks = [n for num, size in zip(GRID, flow.shape, strict=False) for n in (num, size // num)]
    return unit(np.sqrt(flow.reshape(*blocks, NUM_DIRECTIONS).sum(axis=(1, 3, 5))).ravel())


def load_appearance() -> tuple[LooksConfig, LooksMember]:
    """Load the appearance half of the `builtin` embedding: pooled, uncentred DINOv2 features."""
    try:
        weights = _quantised(download_weights(DINOV2))
    except OSError as error:
        raise ConfigError(
            f"builtin: expected {DINOV2} on huggingface.co or in its cache, found: {error}. "
            f"Offline, run `hf download {DINOV2} --revision {REVISIONS[DINOV2]}` "
            "elsewhere, and copy ~/.cache/huggingface (or $HF_HOME) to this machine"
        ) from error
    config = LooksConfig(DINOV2, read_config(DINOV2)["num_attention_heads"])
    zeros = np.zeros((1, NUM_STATISTICS * len(weights["layernorm.weight"])), np.float32)
    probe = {"mean": zeros[0], "weights": zeros, "bias": zeros[:, 0]}
    encoder = {f"{ENCODER}{name}": array for name, array in weights.items()}
    arrays = {**probe, **encoder, "num_frames": np.array([NUM_FRAMES])}
    return config, LooksMember(config, 1, arrays)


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
