"""The section `storage` of the configuration."""

from typing import Literal

from pipelines.settings.values import Config

FrameCodec = Literal["jpeg", "h264"]
MotionCodec = Literal["lossless", "jpeg"]
# By key of `storage`. Stages don't name the plain codecs, which were the only ones until 0.7.
PLAIN_CODECS = {"motion": "lossless", "frames": "jpeg"}
COMPACT_CODECS = {"motion": "jpeg", "frames": "h264"}


class StorageConfig(Config):
    """Codecs of all presets' shards (docs/storage.md). With null, existing shards keep theirs.

    Changing a codec computes its shards again, and everything that was trained on them.
    """

    # The codec of flow and motion maps. `jpeg` is lossy and several times smaller. By default, new
    # shards are `jpeg` with the papers' presets, and `lossless` with the others.
    motion: MotionCodec | None = None
    # The codec of frames, by default `jpeg`. `h264` is several times smaller and slower to read,
    # and ignores `frames.jpeg_quality`.
    frames: FrameCodec | None = None
