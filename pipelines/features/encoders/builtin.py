"""The `builtin` embedding, which needs no training.

A vector has two halves of equal length: the `motion_vector`, and five statistics of DINOv2's patch
features. Nothing is fitted or centred, so a vector depends on its video alone.
"""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import chain, tee
from pathlib import Path
from typing import Any

import numpy as np
import safetensors.numpy
from numpy.typing import NDArray

from pipelines.features.descriptors.appearance import (
    NUM_FRAMES,
    AppearanceEncoder,
    EvenSample,
    ImageEncoder,
    join_statistics,
    pool_statistics,
    tap_frames,
)
from pipelines.features.descriptors.fetch_encoder import download_weights, read_weights
from pipelines.features.descriptors.motion_grid import in_parts
from pipelines.features.descriptors.motion_vector import (
    FRAME_SIZE,
    NUM_FEATURES,
    ZERO_MOTION,
    fine_histograms,
    motion_vector,
)
from pipelines.features.descriptors.motion_volume import (
    motion_between,
    motion_volume,
    open_motion,
    usual_fps,
)
from pipelines.features.descriptors.motion_windows import timed_motion
from pipelines.features.encoders.encoder import Encoder
from pipelines.features.encoders.encoder_description import Description
from pipelines.features.encoders.encoder_names import BUILTIN
from pipelines.features.encoders.frame_sources import AppearanceSource, FrameMotion, MotionSource
from pipelines.features.encoders.windows import Part
from pipelines.io.arrays import Arrays, FloatArray, unit
from pipelines.io.atomic import write_bytes
from pipelines.io.errors import ConfigError, PipelineError
from pipelines.io.file_identity import digest_of, sampled_digest
from pipelines.io.threads import num_processors
from pipelines.io.upgrade import builtin_vectors
from pipelines.io.user_cache import cache_folder
from pipelines.models import dinov2_int8
from pipelines.models.encoder_files import read_config
from pipelines.models.hub import REVISIONS
from pipelines.video.bars import content_region
from pipelines.video.decoding import TimedFrame, VideoReader

# If the vectors change, raise this, and keep the former version searchable in `for_table`.
VERSION = 2
DIGEST = digest_of(f"{BUILTIN} {VERSION}".encode())
DINOV2 = "facebook/dinov2-small"
NUM_STATISTICS, TEMPORAL_STATISTICS = 5, slice(1, 3)  # See `pool_statistics`.
# Motion that is too slow for the flow of consecutive frames is measured at this stride. Long videos
# get a larger one, which leaves up to `MAX_BUFFERED * SLOW_FRAMES` frames.
SLOW_STRIDE, SLOW_FRAMES = 3, 64


class _Motion(MotionSource):
    def open(self, path: Path, part_seconds: float | None = None) -> VideoReader:
        return super().open(path, part_seconds).crop(content_region(path))

    def stream(self, reader: VideoReader, seconds: float) -> Iterator[tuple[float, FrameMotion]]:
        return _timed_histograms(reader, num_processors())


class _Appearance(AppearanceSource):
    def open(self, path: Path, part_seconds: float | None = None) -> VideoReader:
        return super().open(path, part_seconds).crop(content_region(path))


class Builtin(Encoder):
    uses_onnx = True

    def __init__(self) -> None:
        self._motion = _Motion(FRAME_SIZE)
        self._appearance = _Appearance(AppearanceEncoder(_load_dinov2()))
        self.sources = self._motion, self._appearance
        end = NUM_FEATURES + NUM_STATISTICS * self._appearance.encoder.num_features
        halves = {"motion": [0, NUM_FEATURES], "appearance": [NUM_FEATURES, end]}
        self.description = Description(BUILTIN, DIGEST, {"version": VERSION}, halves=halves)

    def encode(self, path: Path) -> FloatArray:
        """Compute motion and appearance in one pass, since decoding large frames is slow."""
        with self._motion.open(path) as reader:
            sample = tap_frames(reader)
            motion = _motion_half((frame for _, frame in _timed_histograms(reader)), reader.fps)
        return _join_halves(motion, self._appearance.encoder.encode(sample.frames))

    def encode_window(self, parts: Sequence[Part]) -> FloatArray:
        flow, appearance = parts
        motion = _motion_half(flow.frames, flow.fps)
        return _join_halves(motion, self._appearance.window_features(appearance))

    def for_table(self, stored: Description) -> Encoder:
        if stored.digest != builtin_vectors.DIGEST:
            return self
        former = _FirstVersion()
        former.description = stored
        return former


class _FirstVersion(Builtin):
    """The encoder of queries for a table of version 1. Queries are whole videos."""

    def encode(self, path: Path) -> FloatArray:
        with open_motion(path, builtin_vectors.FRAME_SIZE) as reader:
            sample = tap_frames(reader)
            parts = in_parts(motion_volume(reader, usual_fps(reader.fps))[None])[0, 0]
        statistics = pool_statistics(self._appearance.encoder.encode(sample.frames), NUM_FRAMES)
        return builtin_vectors.first_version(parts, join_statistics(statistics))


def _timed_histograms(
    reader: VideoReader, num_threads: int = 1
) -> Iterator[tuple[float, FrameMotion]]:
    frames, copies = tee(TimedFrame(t, frame.grey(FRAME_SIZE)) for t, frame in reader.deferred())
    motion = timed_motion(frames, reader.fps, num_threads, fine_histograms)
    motion = chain([(0.0, ZERO_MOTION)], motion)
    for (seconds, histograms), frame in zip(motion, copies, strict=False):
        yield seconds, FrameMotion(histograms, frame.pixels)


def _motion_half(frames: Iterable[FrameMotion], fps: float) -> FloatArray:
    """Describe the motion; if that has mostly faded, try a time lapse of the frames."""
    lapse = EvenSample[Any](SLOW_FRAMES, SLOW_STRIDE)

    def histograms() -> Iterator[FloatArray]:
        for index, frame in enumerate(frames):
            lapse.add(frame.grey)
            if index:  # The first frame's flow comes from before a window.
                yield frame.motion

    vector = motion_vector(histograms())
    if np.linalg.norm(vector) > 0.5:
        return vector
    slow = motion_between(lapse.frames, usual_fps(fps), histograms=fine_histograms)
    return max(vector, motion_vector(slow, only_sustained=True), key=np.linalg.norm)


def _join_halves(motion: FloatArray, patches: NDArray[np.float16]) -> FloatArray:
    statistics = np.stack([*map(unit, pool_statistics(patches, NUM_FRAMES))])
    # In a still scene, the changes of appearance are noise too.
    statistics[TEMPORAL_STATISTICS] *= np.linalg.norm(motion)
    return unit(np.concatenate([motion, unit(statistics.ravel())]))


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
