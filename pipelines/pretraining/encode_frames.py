"""Command: store the image teacher's features of every few frames of a shard's videos.

The teacher's soft labels follow from these features by its last layer.
"""

from collections.abc import Sequence
from functools import lru_cache
from itertools import islice
from pathlib import Path

import numpy as np
import torch
from torchvision.transforms.v2.functional import center_crop

from pipelines.io.arrays import FloatArray
from pipelines.io.command import run
from pipelines.io.features_store import FeatureStore, VideoFeatures, write_features
from pipelines.io.threads import in_chunks
from pipelines.models.device import device
from pipelines.models.image_network import ImageNetwork
from pipelines.models.memory import forward_in_parts
from pipelines.settings.clips import FramesConfig
from pipelines.video.decoding import open_video
from pipelines.video.probed_files import (
    ProbedFile,
    Problem,
    check_skipped_share,
    read_probed,
    write_problems,
)
from pipelines.video.shards import VideoArguments, each_usable

BATCH_SIZE = 16
# A video of Kinetics takes 150 kB.
MAX_CACHED_VIDEOS = 4096
# A mean feature takes up to 8 kB.
MAX_CACHED_CLIPS = 32_768


class EncodeFrames(VideoArguments):
    network: Path  # Output of `fetch_image_network`.
    frames: FramesConfig  # The timing of the stored frames, with the teacher's size.
    frame_step: int


def main(args: EncodeFrames) -> None:
    network = ImageNetwork(args.network).to(device())

    @torch.inference_mode()
    def encode(video: ProbedFile) -> VideoFeatures:
        batches = []
        with open_video(args.root / video.path, args.frames, min_frames=1) as reader:
            for frames in in_chunks(islice(reader, 0, None, args.frame_step), BATCH_SIZE):
                images = torch.from_numpy(np.stack(frames)).permute(0, 3, 1, 2)
                crops = center_crop(images, min(images.shape[2:]))
                batches.append(forward_in_parts(network, crops).cpu())
        features = torch.cat(batches).numpy()
        indices = args.frame_step * np.arange(len(features))
        return VideoFeatures(video.video_id, indices, indices, features)

    videos, skipped = {v.video_id: v for v in read_probed(args.videos)}, list[Problem]()
    encoded = each_usable(videos, "encode_frames", encode, skipped)
    write_features(args.out, encoded, network.classifier.in_features, args.stamp(), np.float16)
    check_skipped_share(skipped, len(videos) - len(skipped))
    write_problems(args.skipped, skipped, args.stamp())


class ImageTeacher:
    """The stored outputs of an image network.

    Attributes:
        classifier: The frozen layer that maps features to logits.
        video_ids: The videos that have features.
    """

    def __init__(self, network: Path, shards: Sequence[Path]) -> None:
        store = FeatureStore(shards)
        self.classifier, self.video_ids = ImageNetwork(network).classifier, store.video_ids
        self._read = lru_cache(MAX_CACHED_VIDEOS)(store.read)
        self.mean_features = lru_cache(MAX_CACHED_CLIPS)(self._mean_features)

    def features(self, video_id: str, first_frame: int, last_frame: int) -> FloatArray:
        """Return the features (N, D) of a clip's encoded frames, or else of the nearest one."""
        video = self._read(video_id)
        distances = np.abs(video.first_frame - video.first_frame.clip(first_frame, last_frame))
        return video.features[distances == distances.min()].astype(np.float32)

    def _mean_features(self, video_id: str, first_frame: int, last_frame: int) -> FloatArray:
        return self.features(video_id, first_frame, last_frame).mean(axis=0)


if __name__ == "__main__":
    run(main, EncodeFrames)
