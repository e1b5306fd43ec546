"""The training loader at the papers' clips, with one worker and without the frame cache.

It counts the CPU time of the worker and of the training's process, up to the transfer to a GPU.
"""

from functools import partial
from itertools import count, cycle, islice
from pathlib import Path

import av
import numpy as np
import torch
from torchvision.transforms import v2

from pipelines.clips.clip_dataset import ClipDataset, build_loader, step_batches
from pipelines.flow.extract_flow import FlowShardWriter, FlowStore
from pipelines.settings.clips import ClipConfig, FramesConfig
from pipelines.settings.motion import FlowConfig
from pipelines.video.frame_store import FrameShardWriter, FrameStore
from tests.benchmarks.contest import Contest, benchmark, cpu_seconds
from tests.benchmarks.material import original, tvl1, videos

CLIPS, FRAMES = ClipConfig(), FramesConfig()
CLIPS_PER_VIDEO, BATCH_SIZE, NUM_BATCHES = 3, 16, 12
NUM_SHARDS, NUM_FRAMES = 8, 300
KINETICS_SHARDS = 480


class Peer(torch.utils.data.Dataset):
    """Seek in the original video with PyAV, and use torchvision's transforms."""

    transform = v2.Compose(
        [
            *(v2.Resize(FRAMES.size), v2.RandomCrop(CLIPS.crop_px)),
            *(v2.ToDtype(torch.float32, scale=True), v2.Normalize(CLIPS.rgb_mean, CLIPS.rgb_std)),
        ]
    )

    def __getitem__(self, key):
        clips, reformatter = [], av.video.reformatter.VideoReformatter()
        with av.open(videos()[key.index % len(videos())]) as file:
            stream = file.streams.video[0]
            stream.thread_count = 1
            rng, step = np.random.default_rng(key.seed), 1 / stream.average_rate / stream.time_base
            for start in rng.integers(stream.frames - CLIPS.num_frames - 4, size=CLIPS_PER_VIDEO):
                file.seek(pts := int(start * step), stream=stream)
                frames = (frame for frame in file.decode(stream) if frame.pts >= pts)
                rgb = [
                    reformatter.reformat(frame, format="rgb24", threads=1).to_ndarray()
                    for frame in islice(frames, CLIPS.num_frames)
                ]
                clip = torch.from_numpy(np.stack(rgb)).permute(0, 3, 1, 2)
                clips.append(self.transform(clip).transpose(0, 1))
        return {"rgb": torch.stack(clips)}


def write_shards(name):
    """Write shards with the videos looped to the length of Kinetics' videos."""
    paths = [Path(f"loader-{name}-{number}.h5") for number in range(NUM_SHARDS)]
    shards = zip(
        paths, np.array_split([*islice(cycle(videos()), 2 * NUM_SHARDS)], NUM_SHARDS), strict=True
    )
    for path, files in shards:
        if name.startswith("flow"):
            codec, bound = name.removeprefix("flow "), FlowConfig().bound_px
            writer = FlowShardWriter(path, FRAMES.size, bound, "", {}, "", codec)
        else:
            writer = FrameShardWriter(path, FRAMES.size, FRAMES.jpeg_quality, {}, name)
        with writer:
            for number, file in enumerate(files):
                frames = original(file, FRAMES.size, NUM_FRAMES)
                if name.startswith("flow"):
                    rows = islice(cycle(tvl1()(frames[:17])), NUM_FRAMES)
                else:
                    rows = enumerate(islice(cycle(frames), NUM_FRAMES))
                writer.add(f"{path}/{number}", 30.0, rows)
    return paths


def clips_per_cpu_second(dataset):
    keys = step_batches(2 * NUM_SHARDS, BATCH_SIZE, 0, 0, NUM_BATCHES)
    start = cpu_seconds()
    for _ in build_loader(dataset, keys, 1, 0):
        pass
    return NUM_BATCHES * BATCH_SIZE * CLIPS_PER_VIDEO / (cpu_seconds() - start)


def contest(name):
    is_flow = name.startswith("flow")
    store = (FlowStore if is_flow else FrameStore)(write_shards(name))
    stores = (None, store) if is_flow else (store, None)
    dataset = ClipDataset([*store.num_frames], *stores, CLIPS, CLIPS_PER_VIDEO, raw=True)
    peer = None if is_flow else partial(clips_per_cpu_second, Peer())
    return Contest(partial(clips_per_cpu_second, dataset), peer)


for name, target in {"jpeg": 4, "h264": 3, "flow jpeg": None, "flow lossless": None}.items():
    peer = "PyAV and torchvision, from the videos" if target else ""
    benchmark(f"the papers' clips, {name}", "clips/s", peer, target)(partial(contest, name))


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
        for _ in build_loader(dataset, keys, 0, 0):
            pass
        return num_steps * BATCH_SIZE / (cpu_seconds() - start)

    clips_per_second(KINETICS_SHARDS // BATCH_SIZE)
    return clips_per_second


@benchmark("clips from 480 shards", "clips/s", "the same videos in 4 shards", 0.9)
def many_shards():
    return Contest(batches_from(KINETICS_SHARDS), batches_from(4), repetitions=40)
