"""The section `storage` of the configuration."""

from typing import Literal

from pipelines.settings.values import Config

FrameCodec = Literal["jpeg", "h264"]
MotionCodec = Literal["lossless", "jpeg"]
# By key of `storage`. Stages don't name the plain codecs, which were the only ones until 0.7.
PLAIN_CODECS = {"motion": "lossless", "frames": "jpeg"}
COMPACT_CODECS = {"motion": "jpeg", "frames": "h264"}
# In place of a codec, in a stage of frames. One such stage serves all datasets.
H264_IF_LARGE = "h264 for large datasets"
MAX_SMALL_VIDEOS = 15_000  # UCF101 has 13,320.


class StorageConfig(Config):
    """Codecs of all presets' shards (docs/costs.md). With null, existing shards keep theirs.

    Changing a codec computes its shards again, and everything that was trained on them.
    """

    # The codec of flow and motion maps. `jpeg` is lossy and several times smaller. By default, new
    # shards are `jpeg` with the papers' presets, and `lossless` with the others.
    motion: MotionCodec | None = None
    # The codec of frames, by default `jpeg`. `h264` is several times smaller and slower to read,
    # and ignores `frames.jpeg_quality`.
    frames: FrameCodec | None = None
    # Unless `frames` is set, the codec of the frames of large datasets: AVA, and those of more than
    # 15,000 videos. It applies only to frames with settings that the project has not stored yet.
    large_datasets: FrameCodec = "jpeg"
