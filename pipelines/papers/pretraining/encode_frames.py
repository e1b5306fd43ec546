"""Command: store the image teacher's features of every few frames of a shard's videos.

Applying the teacher's last layer to these features gives its soft labels.
"""

from collections.abc import Collection, Sequence
from itertools import islice
from pathlib import Path

import numpy as np
import torch
from torchvision.transforms.v2.functional import center_crop

from pipelines.features.clips.loader import num_workers
from pipelines.io.arrays import FloatArray
from pipelines.io.command import run
from pipelines.io.features_store import FeatureStore, VideoFeatures, write_features
from pipelines.io.threads import in_chunks
from pipelines.models.device import device, exclusive
from pipelines.models.image_network import ImageNetwork
from pipelines.models.memory import forward_in_parts
from pipelines.papers.training.clip_sources import cache_mb
from pipelines.settings.clips import FramesConfig
from pipelines.video.probed_files import (
    ProbedFile,
    Problem,
    check_skipped_share,
    read_probed,
    write_problems,
)
from pipelines.video.ragged_store import RowCache
from pipelines.video.segment_reader import open_stored_frames
from pipelines.video.shards import VideoArguments, each_usable

BATCH_SIZE = 16


class EncodeFrames(VideoArguments):
    network: Path  # Output of `fetch_image_network`.
    frames: FramesConfig  # The frame store's sampling settings, with the teacher's input size.
    frame_step: int


def main(args: EncodeFrames) -> None:
    target = device()
    network = ImageNetwork(args.network).to(target)

    @torch.inference_mode()
    def encode(video: ProbedFile) -> VideoFeatures:
        batches = []
        with open_stored_frames(args.root, video, args.frames, min_frames=1) as reader:
            for frames in in_chunks(islice(reader, 0, None, args.frame_step), BATCH_SIZE):
                images = torch.from_numpy(np.stack(frames)).permute(0, 3, 1, 2)
                crops = center_crop(images, min(images.shape[2:]))
                with exclusive(target):
                    batches.append(forward_in_parts(network, crops).cpu())
        features = torch.cat(batches).numpy()
        indices = args.frame_step * np.arange(len(features))
        return VideoFeatures(video.video_id, indices, indices, features)

    videos, skipped = {v.video_id: v for v in read_probed(args.videos)}, list[Problem]()
    # The threads decode other videos while the GPU encodes one.
    encoded = each_usable(videos, "encode_frames", encode, skipped, 1 + num_workers())
    write_features(args.out, encoded, network.classifier.in_features, args.stamp(), np.float16)
    check_skipped_share(skipped, len(videos) - len(skipped))
    write_problems(args.skipped, skipped, args.stamp())


class ImageTeacher:
    """The stored outputs of an image network. Safe to pickle, for a loader's workers.

    Attributes:
        classifier: The frozen layer that maps features to logits.
    """

    def __init__(self, network: Path, shards: Sequence[Path]) -> None:
        self._store, self._cache = FeatureStore(shards), RowCache(cache_mb())
        self.classifier = ImageNetwork(network).classifier

    @property
    def video_ids(self) -> Collection[str]:
        """The videos that have features."""
        return self._store.video_ids

    def features(self, video_id: str, first_frame: int, last_frame: int) -> FloatArray:
        """Return the features (N, D) of a clip's encoded frames, or of the nearest one if none."""
        frames, features = (self._cache.get((video_id, name)) for name in ("frames", "features"))
        if frames is None or features is None:
            video = self._store.read(video_id)
            frames, features = video.first_frame, video.features
            self._cache.put((video_id, "frames"), frames)
            self._cache.put((video_id, "features"), features)
        distances = np.abs(frames - frames.clip(first_frame, last_frame))
        return features[distances == distances.min()].astype(np.float32)


if __name__ == "__main__":
    run(main, EncodeFrames)
