"""Command: extract features of densely sampled clips for one shard (MotionFit, section 3.2).

A clip's feature is the global average pool of the teacher's last stage. Batches never mix videos,
so a video's features do not depend on the rest of the shard.
"""

import itertools
import os
from collections.abc import Iterable
from operator import itemgetter
from pathlib import Path

import numpy as np
import torch
from torch.utils.data import Dataset

from pipelines.features.clips.clip_dataset import (
    ClipReader,
    Item,
    normalise_clips,
)
from pipelines.features.clips.loader import load_items, num_workers
from pipelines.features.clips.sampling import dense_starts
from pipelines.features.flow.extract_flow import FlowStore
from pipelines.io.arrays import IntArray
from pipelines.io.command import Arguments, Output, run
from pipelines.io.errors import ConfigError
from pipelines.io.features_store import VideoFeatures, write_features
from pipelines.io.progress import counted
from pipelines.models.device import device
from pipelines.models.heads import Classifier
from pipelines.models.memory import forward_in_parts
from pipelines.models.weights import load_classifier
from pipelines.settings.clips import ClipConfig
from pipelines.settings.clustering import SamplingConfig
from pipelines.settings.values import Modality
from pipelines.video.frame_store import FrameStore


class ExtractFeatures(Arguments):
    model: Path
    shard: Path
    modality: Modality
    clips: ClipConfig
    features: SamplingConfig
    out: Output


def main(args: ExtractFeatures) -> None:
    torch.set_num_threads(int(os.environ.get("OMP_NUM_THREADS", "1")))
    model, meta = load_classifier(args.model, "train_teacher")
    if meta.modality != args.modality:
        raise ConfigError(
            f"{args.model} was trained on {meta.modality}, but --modality is {args.modality}; "
            "use a model of that modality"
        )
    frames = FrameStore([args.shard]) if args.modality == "rgb" else None
    flow = None if frames else FlowStore([args.shard])
    reader = ClipReader(frames, flow, args.clips, label=None)
    model.eval().to(device())
    batches = load_items(
        DenseClips(reader, args.features), num_workers(), pin_memory=device().type == "cuda"
    )
    by_video = itertools.groupby(batches, itemgetter("video_id"))
    videos = (
        _video(video_id, video_batches, model, args)
        for video_id, video_batches in counted(by_video, len(reader.video_ids), "extract features")
    )
    write_features(args.out, videos, model.backbone.num_features, args.stamp())


class DenseClips(Dataset[Item]):
    """Batches of raw, centre-cropped clips from a sliding window, video by video."""

    def __init__(self, reader: ClipReader, config: SamplingConfig) -> None:
        self._reader, self._batches = reader, list[tuple[str, IntArray]]()
        for video_id in reader.video_ids:
            length = reader.clip_frames(video_id).length
            starts = dense_starts(length, config.step or length, reader.num_frames(video_id))
            for first in range(0, len(starts), config.batch_size):
                self._batches.append((video_id, starts[first : first + config.batch_size]))

    def __len__(self) -> int:
        return len(self._batches)

    def __getitem__(self, index: int) -> Item:
        video_id, starts = self._batches[index]
        crops = [self._reader.centre(video_id)] * len(starts)
        return self._reader.read(video_id, starts, crops, raw=True)


@torch.inference_mode()
def _video(
    video_id: str, batches: Iterable[Item], model: Classifier, args: ExtractFeatures
) -> VideoFeatures:
    features, first_frame, last_frame = [], [], []
    for batch in batches:
        raw: Item = {args.modality: batch[args.modality].to(device())}
        clips = normalise_clips(raw, args.clips)[args.modality]
        features.append(forward_in_parts(model.backbone, clips).float())
        first_frame.append(batch["first_frame"].numpy())
        last_frame.append(batch["last_frame"].numpy())
    frames = np.concatenate(first_frame), np.concatenate(last_frame)
    return VideoFeatures(video_id, *frames, torch.cat(features).cpu().numpy())


if __name__ == "__main__":
    run(main, ExtractFeatures)
