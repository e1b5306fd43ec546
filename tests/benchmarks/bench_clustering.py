"""Feature extraction for clustering."""

import torch

from pipelines.clips.clip_dataset import ClipReader
from pipelines.clips.sampling import dense_starts, span
from pipelines.clustering import extract_features
from pipelines.flow.extract_flow import FlowStore
from pipelines.models.weights import load_classifier
from tests.benchmarks.contest import Contest, benchmark, rate
from tests.benchmarks.material import demo_clips, demo_flow, saved_model, sections
from tests.commands import run_command


@benchmark(
    "extract_features, flow, demo preset",
    unit="clips/s",
    peer="bare forward on ready clips",
    target=0.7,
)
def extraction():
    told, clips = sections("demo", "clips", "clustering.features"), demo_clips()
    path, store = saved_model("flow", "0123456789"), FlowStore([demo_flow()])
    files = {"model": path, "shard": demo_flow(), "out": "benched.h5"}
    model, _ = load_classifier(path, "benchmark")
    reader, ready = ClipReader(None, store, clips, None), []
    for video_id, num_frames in store.num_frames.items():
        starts = dense_starts(
            span(clips.num_frames, clips.stride), told["features"]["step"], num_frames
        )
        ready.append(reader.read(video_id, starts, [reader.centre(video_id)] * len(starts))["flow"])

    @torch.inference_mode()
    def peer():
        for clip in ready:
            model.features(clip)

    num_clips = sum(map(len, ready))
    ours = rate(lambda: run_command(extract_features, **told, **files, modality="flow"), num_clips)
    return Contest(ours, rate(peer, num_clips))
