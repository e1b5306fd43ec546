"""Command: extract features of densely sampled clips for one shard (MotionFit, section 3.2).

A clip's feature is the global average pool of the teacher's last stage. Batches never mix videos,
so a video's features do not depend on the rest of the shard.
"""

import os
from pathlib import Path

import numpy as np
import torch

from pipelines.clips.clip_dataset import ClipReader
from pipelines.clips.sampling import dense_starts
from pipelines.flow.extract_flow import FlowStore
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
    ids = reader.video_ids
    videos = (
        _video(video_id, reader, model, args)
        for video_id in counted(ids, len(ids), "extract features")
    )
    write_features(args.out, videos, model.backbone.num_features, args.stamp())


@torch.inference_mode()
def _video(
    video_id: str, reader: ClipReader, model: Classifier, args: ExtractFeatures
) -> VideoFeatures:
    size, length = args.features.batch_size, reader.clip_frames(video_id).length
    step = args.features.step or length
    starts = dense_starts(length, step, reader.num_frames(video_id))
    features, first_frame, last_frame = [], [], []
    for at in range(0, len(starts), size):
        batch = starts[at : at + size]
        item = reader.read(video_id, batch, [reader.centre(video_id)] * len(batch))
        features.append(forward_in_parts(model.backbone, item[args.modality]).float().cpu().numpy())
        first_frame.append(item["first_frame"].numpy())
        last_frame.append(item["last_frame"].numpy())
    return VideoFeatures(
        video_id, np.concatenate(first_frame), np.concatenate(last_frame), np.concatenate(features)
    )


if __name__ == "__main__":
    run(main, ExtractFeatures)
