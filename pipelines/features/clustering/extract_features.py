"""Command: extract features of densely sampled clips for one shard (MotionFit, section 3.2).

A clip's feature is the global average pool of the teacher's last stage. A video's features do not
depend on the rest of the shard.
"""

import functools
import itertools
import os
from collections.abc import Iterable
from pathlib import Path

import numpy as np
import torch
from torch import Tensor
from torch.utils.data import Dataset

from pipelines.features.clips.augment import Item, normalise_clips, staged
from pipelines.features.clips.clip_dataset import ClipReader
from pipelines.features.clips.inference import clip_outputs
from pipelines.features.clips.loader import load_items, num_workers
from pipelines.features.clips.sampling import dense_starts
from pipelines.features.flow.extract_flow import FlowStore
from pipelines.io.arrays import IntArray
from pipelines.io.command import Arguments, Output, run
from pipelines.io.errors import ConfigError
from pipelines.io.features_store import VideoFeatures, write_features
from pipelines.io.file_identity import file_digest
from pipelines.io.progress import counted
from pipelines.models.device import device
from pipelines.models.preparation import prepare_network
from pipelines.models.stages import Backbone
from pipelines.models.weights import load_classifier
from pipelines.settings.clips import ClipConfig
from pipelines.settings.clustering import SamplingConfig
from pipelines.settings.training import Precision
from pipelines.settings.values import Modality
from pipelines.video.frame_store import FrameStore

FRAMES = "first_frame", "last_frame"


class ExtractFeatures(Arguments):
    model: Path
    shard: Path
    modality: Modality
    clips: ClipConfig
    features: SamplingConfig
    out: Output


def main(args: ExtractFeatures) -> None:
    torch.set_num_threads(int(os.environ.get("OMP_NUM_THREADS", "1")))
    backbone, precision = _teacher(args.model, file_digest(args.model), args.modality)
    frames = FrameStore([args.shard]) if args.modality == "rgb" else None
    flow = None if frames else FlowStore([args.shard])
    reader = ClipReader(frames, flow, args.clips, label=None)
    raw = load_items(
        DenseClips(reader, args.features), num_workers(), pin_memory=device().type == "cuda"
    )
    items = staged(raw, functools.partial(normalise_clips, config=args.clips))
    outputs = clip_outputs(backbone, items, precision, args.modality)
    by_video = itertools.groupby(outputs, lambda output: output[0]["video_id"])
    videos = itertools.starmap(_video, counted(by_video, len(reader.video_ids), "extract features"))
    write_features(args.out, videos, backbone.num_features, args.stamp())


@functools.lru_cache(maxsize=1)  # On a GPU, one process extracts many shards.
def _teacher(path: Path, digest: str, modality: Modality) -> tuple[Backbone, Precision]:
    model, meta = load_classifier(path, "train_teacher")
    if meta.modality != modality:
        raise ConfigError(
            f"{path} was trained on {meta.modality}, but --modality is {modality}; "
            "use a model of that modality"
        )
    is_brief = device().type != "cuda"  # A job on the CPU takes one shard.
    return model.backbone, prepare_network(model, device(), model.training_precision, is_brief)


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
        item = self._reader.read(video_id, starts, crops, raw=True)
        # As lists, the frame indices stay on the host.
        return item | {name: item[name].tolist() for name in FRAMES}


def _video(video_id: str, outputs: Iterable[tuple[Item, Tensor]]) -> VideoFeatures:
    items, features = zip(*outputs, strict=True)
    first_frame, last_frame = (np.concatenate([item[name] for item in items]) for name in FRAMES)
    return VideoFeatures(video_id, first_frame, last_frame, torch.cat(features).numpy())


if __name__ == "__main__":
    run(main, ExtractFeatures)
