"""The training loader on MotionFit's flow and on many shards, without the cache.

It counts the CPU time of the worker and of the training's process, up to the transfer to a GPU.
"""

from functools import partial
from itertools import count, cycle, islice
from pathlib import Path

import numpy as np

from pipelines.features.clips.clip_dataset import ClipDataset, step_batches
from pipelines.features.clips.loader import load_batches
from pipelines.features.flow.extract_flow import FlowShardWriter, FlowStore
from pipelines.settings.clips import ClipConfig, FramesConfig
from pipelines.settings.motion import FlowConfig
from pipelines.video.frame_store import FrameShardWriter, FrameStore
from tests.benchmarks.contest import Contest, benchmark, cpu_seconds
from tests.benchmarks.material import original, tvl1, videos

CLIPS, FRAMES = ClipConfig(), FramesConfig()
CLIPS_PER_VIDEO, BATCH_SIZE, NUM_BATCHES = 3, 16, 12
NUM_SHARDS, NUM_FRAMES = 8, 300
KINETICS_SHARDS = 480


def write_shards(codec):
    """Write shards with the videos looped to the length of Kinetics' videos."""
    paths = [Path(f"loader-{codec}-{number}.h5") for number in range(NUM_SHARDS)]
    shards = zip(
        paths, np.array_split([*islice(cycle(videos()), 2 * NUM_SHARDS)], NUM_SHARDS), strict=True
    )
    for path, files in shards:
        with FlowShardWriter(path, FRAMES.size, FlowConfig().bound_px, "", {}, "", codec) as writer:
            for number, file in enumerate(files):
                rows = islice(cycle(tvl1()(original(file, FRAMES.size, 17))), NUM_FRAMES)
                writer.add(f"{path}/{number}", 30.0, rows)
    return paths


def clips_per_cpu_second(dataset):
    keys = step_batches(2 * NUM_SHARDS, BATCH_SIZE, 0, 0, NUM_BATCHES)
    start = cpu_seconds()
    for _ in load_batches(dataset, keys, 1):
        pass
    return NUM_BATCHES * BATCH_SIZE * CLIPS_PER_VIDEO / (cpu_seconds() - start)


def contest(codec):
    store = FlowStore(write_shards(codec))
    dataset = ClipDataset([*store.num_frames], None, store, CLIPS, CLIPS_PER_VIDEO, raw=True)
    return Contest(partial(clips_per_cpu_second, dataset))


for codec in ("jpeg", "lossless"):
    benchmark(f"MotionFit's clips, flow {codec}", "clips/s")(partial(contest, codec))


def batches_from(num_shards):
    """Return the measurement of two batches, in a process that has loaded an epoch before."""
    frames = original(videos()[0], FRAMES.size, 2 * CLIPS.num_frames)
    paths = [Path(f"loader-{number}-of-{num_shards}.h5") for number in range(num_shards)]
    for number, path in enumerate(paths):
        with FrameShardWriter(path, FRAMES.size, FRAMES.jpeg_quality, {}) as writer:
            for video in range(number, KINETICS_SHARDS, num_shards):
                writer.add(str(video), 30.0, enumerate(frames))
    store, seeds = FrameStore(paths), count()
    # With one clip per video, a change of shard weighs most.
    dataset = ClipDataset(sorted(store.num_frames), store, None, CLIPS, 1, raw=True)

    def clips_per_second(num_steps=2):
        keys = step_batches(KINETICS_SHARDS, BATCH_SIZE, next(seeds), 0, num_steps)
        start = cpu_seconds()
        for _ in load_batches(dataset, keys, 0):
            pass
        return num_steps * BATCH_SIZE / (cpu_seconds() - start)

    clips_per_second(KINETICS_SHARDS // BATCH_SIZE)
    return clips_per_second


@benchmark("clips from 480 shards", "clips/s", "the same videos in 4 shards", 0.9)
def many_shards():
    return Contest(batches_from(KINETICS_SHARDS), batches_from(4), repetitions=40)
