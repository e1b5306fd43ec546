"""Testing a network on several views of each video, and looking up neighbours."""

import numpy as np
import torch
from sklearn.neighbors import NearestNeighbors

from pipelines.features.clips.clip_dataset import ViewDataset
from pipelines.models.weights import load_classifier
from pipelines.papers.evaluation import test_model
from pipelines.papers.evaluation.retrieve import nearest
from pipelines.video.datasets.manifest import read_manifest
from pipelines.video.datasets.splits import videos_in_role
from pipelines.video.frame_store import FrameStore
from tests.benchmarks.contest import Contest, benchmark, rate
from tests.benchmarks.material import (
    demo_clips,
    demo_frames,
    demo_manifest,
    saved_model,
    sections,
    stored,
)
from tests.commands import run_command

# A quarter of UCF101's split 1, in each direction; features of a global pool.
NUM_QUERIES, NUM_GALLERY, NUM_FEATURES, NUM_NEIGHBOURS = 945, 2384, 512, 50


@benchmark(
    "test_model, 10 views, demo preset",
    unit="views/s",
    peer="bare forward on ready views",
    target=0.7,
)
def views():
    videos = read_manifest(demo_manifest())
    tested = [video.video_id for video in videos_in_role(videos, "split1", ["test"])]
    path = saved_model("rgb", sorted({video.label for video in videos if video.label is not None}))
    told = sections("demo", "evaluation.clips", "validation", "evaluation.test")
    told |= {"manifest": demo_manifest(), "split": "split1", "role": "test", "seed": 0}
    told |= stored(demo_frames()) | {"model": path, "out": "test.parquet"}
    model, _ = load_classifier(path, "benchmark")
    num_clips, clips = told["test"]["num_clips"], demo_clips()
    dataset = ViewDataset(tested, FrameStore([demo_frames()]), None, clips, num_clips=num_clips)
    ready = [dataset[index]["rgb"] for index in range(len(dataset))]

    @torch.inference_mode()
    def peer():
        for clips in ready:
            model(clips)

    num_views = len(tested) * num_clips
    return Contest(rate(lambda: run_command(test_model, **told), num_views), rate(peer, num_views))


@benchmark(
    "retrieval, 945 x 2384 videos, 512 features",
    unit="queries/s",
    peer="scikit-learn NearestNeighbors, brute force",
    target=0.7,
)
def neighbours():
    rng = np.random.default_rng(0)
    queries = rng.normal(size=(NUM_QUERIES, NUM_FEATURES)).astype(np.float32)
    gallery = rng.normal(size=(NUM_GALLERY, NUM_FEATURES)).astype(np.float32)
    search = NearestNeighbors(
        n_neighbors=NUM_NEIGHBOURS, algorithm="brute", metric="cosine", n_jobs=1
    )
    return Contest(
        rate(lambda: nearest(queries, [gallery], "cosine", NUM_NEIGHBOURS), NUM_QUERIES),
        rate(lambda: search.fit(gallery).kneighbors(queries), NUM_QUERIES),
    )
