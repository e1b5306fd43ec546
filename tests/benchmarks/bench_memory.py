"""Peak memory of commands over a dataset and over one four times as large.

No stage may hold all videos' data: the ratio is that of the smaller dataset's peak to the larger
one's, 1 where memory does not grow. Data that were held would lower it to a half or less. What may
grow is an id and some numbers of each video.
"""

import json
from dataclasses import asdict
from functools import partial
from pathlib import Path

import numpy as np

from pipelines.features.trajectories.boxes_store import write_boxes
from pipelines.features.trajectories.encode_fisher import VectorWriter, draw_sketch
from pipelines.features.trajectories.fit_encoder import PrincipalAxes, write_encoder
from pipelines.features.trajectories.mixture import DiagonalMixture, MixtureFit
from pipelines.features.trajectories.tracks import NUM_DESCRIPTORS
from pipelines.io.features_store import VideoFeatures, write_features
from pipelines.settings.motion import FisherConfig
from pipelines.video.datasets.manifest import ProbedVideo, write_manifest
from pipelines.video.datasets.select_source import write_source
from pipelines.video.frame_store import FrameStore
from pipelines.video.probed_files import read_probed, write_problems
from tests.benchmarks.contest import Contest, benchmark, peak_mb
from tests.benchmarks.material import (
    encoded_video,
    frame_shard,
    h264_encoder,
    made,
    preset_value,
    probed_shard,
    saved_model,
    sections,
    stored,
)

TIMES, NUM_FRAMES, TRACKED_FRAMES = 4, 120, 24
NUM_FEATURES, UNITS_PER_VIDEO, MAX_FIT_UNITS = 512, 250, 5000
NUM_AXES, NUM_COMPONENTS = 64, 32
VECTORS_PER_SHARD, MAX_FIT_VIDEOS = 250, 500
NUM_STEPS = 4


# Each of these functions makes a dataset of a size and says what a command is told of it.


def decoding(size):
    videos = probed_shard(f"decode{size}", copies(size))
    return sections("paper", "frames") | {
        "root": "/",
        "videos": videos,
        "skipped": "skipped.parquet",
    }


def copies(size, num_frames=NUM_FRAMES):
    """One video so many times."""
    return [encoded_video(h264_encoder(), num_frames)] * size


def frames(size):
    return frame_shard(f"frames{size}", "demo", copies(size))


def flow(size):
    return sections("demo", "motion.flow") | {"frames": frames(size)}


def tracking(size):
    boxes = made("boxes.parquet", lambda path: write_boxes(path, [], {}))
    videos = probed_shard(f"tracked{size}", copies(size, TRACKED_FRAMES))
    files = {"root": "/", "videos": videos, "boxes": boxes, "skipped": "skipped.parquet"}
    return sections("paper", "trajectories.max_height_px", "trajectories.tracks") | files


def encoding(size):
    """Of trajectories that the command computes itself."""
    own = "descriptors", "fisher", "sketch", "seed"
    told = sections("paper", *(f"encoding.{name}" for name in own)) | {"descriptors": "computed"}
    return tracking(size) | told | {"encoder": made("encoder.h5", random_encoder)}


def random_encoder(path):
    """What axes and components say costs no memory."""
    rng = np.random.default_rng(0)
    axes, _ = np.linalg.qr(rng.standard_normal((NUM_DESCRIPTORS, NUM_AXES)))
    middle, shares = np.zeros(NUM_DESCRIPTORS, np.float32), np.full(NUM_AXES, 1 / NUM_AXES)
    means = rng.standard_normal((NUM_COMPONENTS, NUM_AXES))
    weights = np.full(NUM_COMPONENTS, 1 / NUM_COMPONENTS)
    fit = MixtureFit(DiagonalMixture(weights, means, np.ones_like(means)), 0.0, 1, True)
    principal = PrincipalAxes(middle, axes.T.astype(np.float32), shares)
    write_encoder(path, principal, fit, {}, 1, 1)


def vectors(num_shards):
    """The command fits to as many videos of both."""
    shards = [made(f"vectors-{number}.h5", random_vectors) for number in range(num_shards)]
    skipped = made("no-problems.parquet", lambda path: write_problems(path, [], {}))
    ids = [f"{number}/{row}" for number in range(num_shards) for row in range(VECTORS_PER_SHARD)]
    size = {"max_fit_videos": MAX_FIT_VIDEOS}
    return {
        "vectors": shards,
        "skipped_tables": [skipped],
        "source": source(f"vectors{num_shards}", ids),
        "clustering": preset_value("demo", "clustering.vectors") | size,
        "assignments": "assignments.parquet",
        "diagnostics": "diagnostics.parquet",
    }


def source(name, ids):
    return made(f"{name}-source.parquet", lambda path: write_source(path, dict.fromkeys(ids), {}))


def random_vectors(path):
    size, rng = preset_value("paper", "encoding.sketch.size"), np.random.default_rng(0)
    sketch, shape = draw_sketch(size, size, 0), (size // 4, 2)
    number = path.stem.rpartition("-")[2]
    with VectorWriter(path, sketch, shape, FisherConfig(), {}) as writer:
        for row in range(VECTORS_PER_SHARD):
            vector = rng.standard_normal(size, dtype=np.float32)
            writer.add(f"{number}/{row}", vector, np.zeros(size, np.float32), 1)


def features(size):
    told = sections("demo", "clips", "clustering.features")
    return told | {"model": saved_model("rgb", "ab"), "shard": frames(size), "modality": "rgb"}


def clustering(size):
    """On a sample of as many units in both."""
    ids = [f"{number:05d}" for number in range(size)]
    shard = made(
        f"units{size}.h5",
        lambda path: write_features(path, map(random_features, ids), NUM_FEATURES, {}),
    )
    told = sections("demo", "clustering.units", "clustering.kmeans")
    told["kmeans"]["max_fit_units"] = MAX_FIT_UNITS
    return told | {"features": [shard], "source": source(f"units{size}", ids), "seed": 0}


def random_features(video_id):
    rng = np.random.default_rng(int(video_id))
    found = rng.standard_normal((UNITS_PER_VIDEO, NUM_FEATURES)).astype(np.float32)
    first = np.arange(UNITS_PER_VIDEO, dtype=np.int64)
    return VideoFeatures(video_id, first, first + 7, found)


def pretraining(size):
    """As many steps in both."""
    recipe, shard = preset_value("demo", "pretraining.vcop"), frames(size)
    recipe["schedule"] |= {"length": NUM_STEPS, "validate_every": NUM_STEPS, "warmup": 0}
    return stored(shard) | {
        "source": source(f"frames{size}", FrameStore([shard]).num_frames),
        "backbone": preset_value("demo", "backbones.appearance"),
        "recipe": recipe,
        "seed": 0,
        "state": f"state{size}",
        "history": "history.parquet",
    }


def testing(size):
    shard = frames(size)
    # One trains, as every split has some that do.
    used = [
        ProbedVideo(
            **asdict(video), label="a", group=None, roles={"split1": "test" if number else "train"}
        )
        for number, video in enumerate(read_probed(Path(f"frames{size}.parquet")))
    ]
    manifest = made(f"manifest{size}.parquet", lambda path: write_manifest(path, used, {}))
    told = sections("demo", "evaluation.clips", "validation", "evaluation.test") | stored(shard)
    split = {"manifest": manifest, "split": "split1", "role": "test", "seed": 0}
    return told | split | {"model": saved_model("rgb", "ab")}


def growth(command, tell, size):
    """Peaks of a command, the larger dataset as ours and the smaller one as the peer."""
    jobs = []
    for number in (TIMES * size, size):
        job = Path(f"{tell.__name__}{number}.json")
        out = f"{tell.__name__}{number}.out.{'pt' if tell is pretraining else 'h5'}"
        job.write_text(json.dumps(tell(number) | {"out": out}, default=str))
        jobs.append(partial(peak_mb, f"pipelines.{command}", job))
    # The first run may compile, which takes memory of its own.
    jobs[-1]()
    return Contest(*jobs, repetitions=1, has_warm_up=False)


for command, tell, size, what in (
    ("frames.decode_frames", decoding, 8, "videos"),
    ("motion.extract_flow", flow, 8, "videos"),
    ("features.trajectories.track_trajectories", tracking, 2, "videos"),
    ("encoding.encode_fisher", encoding, 2, "videos"),
    ("features.clustering.cluster_vectors", vectors, 10, f"shards of {VECTORS_PER_SHARD} videos"),
    ("features.clustering.extract_features", features, 8, "videos"),
    ("features.clustering.fit_clusters", clustering, 100, "videos"),
    ("papers.pretraining.pretrain_clip_order", pretraining, 32, "videos"),
    ("papers.evaluation.test_model", testing, 8, "videos"),
):
    benchmark(
        f"{command.rpartition('.')[2]}, peak over {TIMES * size} {what}",
        unit="MB",
        peer=f"the same over {size}",
        target=0.9,
    )(partial(growth, command, tell, size))
