"""Optical flow on a GPU: whole jobs of TV-L1 beside all cores alone, and RAFT by precision.

Skipped where there is no GPU. Set $BENCHMARK_CLASSES to a folder of real classes, since TV-L1's
time depends on the motion.
"""

import multiprocessing
import os
import timeit
from functools import cache, partial
from pathlib import Path
from unittest.mock import patch

import torch

from pipelines.features.flow import extract_flow
from pipelines.features.flow.batches import DEVICE_VARIABLE
from pipelines.features.flow.raft import RaftFlow, RaftNetwork
from pipelines.io.command import filled
from pipelines.io.threads import LIBRARY_THREADS, num_processors
from pipelines.settings.motion import RaftParameters
from pipelines.video import decode_frames
from pipelines.video.frame_store import FrameStore
from tests.benchmarks.contest import Contest, benchmark, rate
from tests.benchmarks.material import moving_texture, preset_value, probed_shard, videos

NUM_CORES = num_processors()
# The GPU's shard has each video this many times.
NUM_COPIES = 3
RAFT_SIZE, RAFT_PAIRS = (256, 344), 128


@cache
def cores():
    """A process for each core, in the environment of a job without a GPU."""
    environment = dict.fromkeys(LIBRARY_THREADS, "1") | {DEVICE_VARIABLE: "cpu"}
    with patch.dict(os.environ, environment):
        return multiprocessing.get_context("spawn").Pool(NUM_CORES)


class Shard:
    """Frames of some videos, which `cores` decodes in the background."""

    def __init__(self, name, paths, size, max_frames=None):
        self.config = preset_value("paper", "frames") | {"size": size, "max_frames": max_frames}
        self.files = {"root": "/", "videos": probed_shard(name, [*map(Path, paths)])}
        self.path = Path(f"{name}.h5")
        outputs = {"out": self.path, "skipped": f"{name}-skipped.parquet"}
        args = filled(decode_frames.DecodeFrames, self.files | outputs | {"frames": self.config})
        self.decoded = cores().apply_async(decode_frames.main, [args])

    @property
    def num_pairs(self):
        self.decoded.get()
        return sum(count - 1 for count in FrameStore([self.path]).num_frames.values())

    def job(self, method="tvl1", codec="jpeg", is_from_videos=False):
        """Return a call of `extract_flow`."""
        self.decoded.get()
        values = {"frames": self.path, "flow": {"source": method}, "codec": codec}
        values["out"] = self.path.with_suffix(".flow.h5")
        if is_from_videos:
            values |= self.files | {"decoding": self.config}
        return partial(extract_flow.main, filled(extract_flow.ExtractFlow, values))


@cache
def shards(size, max_frames=None):
    """Return the GPU's shard, and a shard of each video for the cores."""
    name = f"flow-{size[0]}"
    return Shard(name, videos() * NUM_COPIES, size, max_frames), [
        Shard(f"{name}-{number}", [path], size, max_frames) for number, path in enumerate(videos())
    ]


def gpu_rate(shard, num_cores=NUM_CORES, **options):
    environment = {DEVICE_VARIABLE: "cuda", "PIPELINE_NUM_WORKERS": str(num_cores - 1)}
    with patch.dict(os.environ, environment):
        return rate(shard.job(**options), shard.num_pairs)()


def cpu_rate(shards, **options):
    """Pairs per second of all cores, without the time that they wait for the last job."""
    seconds = cores().map(partial(timeit.timeit, number=1), [x.job(**options) for x in shards], 1)
    return NUM_CORES * sum(shard.num_pairs for shard in shards) / sum(seconds)


def jobs(size, max_frames=None, **options):
    whole, parts = shards(size, max_frames)
    return Contest(partial(gpu_rate, whole, **options), partial(cpu_rate, parts, **options), 3)


for name, target, set_up in (
    ("171x128", 3, partial(jobs, (128, 171))),
    ("171x128, from the videos", 3, partial(jobs, (128, 171), is_from_videos=True)),
    ("171x128, lossless", 1, partial(jobs, (128, 171), codec="lossless")),
    ("171x128, tvl1-dis", 1, partial(jobs, (128, 171), method="tvl1-dis")),
    ("341x256", 3, partial(jobs, (256, 341), 50)),
):
    benchmark(f"extract_flow, {name}", "pairs/s", f"{NUM_CORES} cores alone", target)(set_up)


@benchmark("RAFT, 20 updates, 344x256, half precision", "pairs/s", peer="float32", target=1.0)
def raft():
    """With random weights."""
    frames = [*moving_texture(RAFT_PAIRS + 1, RAFT_SIZE, 0)]

    def pairs(precision):
        flow = RaftFlow(RaftNetwork("things"), RaftParameters(), torch.device("cuda"), precision)
        return rate(lambda: [*flow.stream(frames)], RAFT_PAIRS)

    return Contest(pairs("float16"), pairs("float32"), 3)
