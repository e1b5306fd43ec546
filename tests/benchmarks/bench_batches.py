"""The papers' whole batches: the CPU time of the training's own process, and a loader's memory."""

import time
from functools import cache, partial
from unittest.mock import patch

import psutil
import torch

from pipelines.features.clips.clip_dataset import SampleKey
from pipelines.features.clips.loader import load_batches
from pipelines.settings.loading import NUM_BUFFERS
from tests.benchmarks.contest import Contest, benchmark
from tests.benchmarks.paper_samples import PHASES, ROWS, dataset_of, stages

NUM_TIMED = 3


def batches_of(stage, num_videos, count):
    if "test" in stage.settings:
        return [[n % num_videos] for n in range(count)]
    size = stage.settings["recipe"]["batch_size"]
    return [[SampleKey(n % num_videos, n) for n in range(size)]] * count


def assembling_ms(paper, phase):
    """Return the time to receive one batch, into memory that is reused as pinned memory is."""
    stage, empty = stages(paper)[phase], torch.empty
    (keys,), reused = batches_of(stage, 1, 1), cache(empty)
    sample = dataset_of(stage, "jpeg")[keys[0]]

    def allocate(shape, **options):
        return (reused if "pin_memory" in options else empty)(shape, **options)

    with patch.object(torch, "empty", allocate):
        batches = load_batches([sample], [[0] * len(keys)] * (NUM_BUFFERS + NUM_TIMED), 1)
        times = [time.process_time() for _ in batches]
    return 1000 * (times[-1] - times[NUM_BUFFERS - 1]) / NUM_TIMED


@cache
def loader_mb(phase, num_workers):
    """Return the workers' private memory and their shared buffers, once all have been filled."""
    stage, process = stages("MoDist")[phase], psutil.Process()
    dataset = dataset_of(stage, "jpeg")
    batches = batches_of(stage, len(dataset), NUM_BUFFERS * num_workers if phase == "test" else 1)
    private = shared = 0
    for _ in load_batches(dataset, batches, num_workers):
        private = max(private, sum(child.memory_full_info().uss for child in process.children()))
        shared = sum(area.size for area in process.memory_maps() if "/torch_" in area.path)
    return {"private": private / 1e6, "shared": shared / 1e6}


def once(measure, *arguments):
    return Contest(partial(measure, *arguments), repetitions=1, has_warm_up=False)


def memory_mb(phase, num_workers, kind):
    return loader_mb(phase, num_workers)[kind]


for paper in ROWS:
    for phase in PHASES:
        name = f"{paper} {phase}, training process"
        benchmark(name, "ms")(partial(once, assembling_ms, paper, phase))
for phase in PHASES:
    for count in (2, 4):
        for kind in ("private", "shared"):
            name = f"MoDist {phase}, {count} workers, {kind} memory"
            benchmark(name, "MB")(partial(once, memory_mb, phase, count, kind))
